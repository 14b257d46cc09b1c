// The value of a Bloom filter: its figures, and a field to ask for an item or add one. The items can't be listed.
import { fieldsOf, run } from './api.js';
import { h, put, table } from './dom.js';
import { bytes, count } from './format.js';

/** Name that TYPE replies, as in Redis 8. */
export const BLOOM_FILTER = 'MBbloom--';

/**
 * @param {import('./app.js').App} app @param {HTMLElement} place @param {import('./key.js').Place} at
 * @param {import('./key.js').Write | undefined} write
 */
export async function showFilter(app, place, { key, db }, write) {
  const info = fieldsOf(await run(['BF.INFO', key], { db }));
  const figures = [
    count(info['Capacity']),
    bytes(info['Size']),
    count(info['Number of filters']),
    info['Expansion rate'] === null ? 'does not grow' : count(info['Expansion rate']),
  ];
  const item = h('input', { id: 'item', placeholder: 'Item', 'aria-label': 'Item', autocapitalize: 'none' });
  const answer = h('p.dim', { 'aria-live': 'polite' });
  const check = async () => {
    const exists = await run(['BF.EXISTS', key, item['value']], { db });
    answer.textContent = exists === 1 ? 'This item was probably added.' : 'This item was never added.';
  };
  const add = () => write?.([['BF.INSERT', key, 'NOCREATE', 'ITEMS', item['value']]], 'Added.');
  put(
    place,
    table(['Capacity', 'Size', 'Sub-filters', 'Expansion'], [figures]),
    h(
      'div.actions',
      item,
      h('button', { id: 'check-item', onclick: () => app.attempt(check) }, 'Check'),
      write === undefined ? null : h('button.main', { id: 'add-item', onclick: add }, 'Add'),
    ),
    answer,
  );
}
