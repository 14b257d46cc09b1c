// The value of a Bloom filter: its figures, and a field to ask for an item or add one. The items can't be listed.
import { fieldsOf, run } from './api.js';
import { FILTER } from './changes.js';
import { h, table } from './dom.js';
import { bytes, count } from './format.js';
import { button, filledText, form, lookupField, submit } from './forms.js';

/** Name that TYPE replies, as in Redis 8. */
export const BLOOM_FILTER = 'MBbloom--';

/** @param {import('./key.js').View} view */
export async function filterView({ app, at: { key, db }, may, write }) {
  const info = fieldsOf(await run(['BF.INFO', key], { db }));
  const figures = [
    count(info['Capacity']),
    bytes(info['Size']),
    count(info['Number of filters']),
    info['Expansion rate'] === null ? 'does not grow' : count(info['Expansion rate']),
  ];
  const item = lookupField('Item', { id: 'item' });
  const answer = h('p.dim', { 'aria-live': 'polite' });
  const check = async () => {
    const exists = await run(['BF.EXISTS', key, item['value']], { db });
    answer.textContent = exists === 1 ? 'This item was probably added.' : 'This item was never added.';
  };
  const add = async () => {
    await write(FILTER.add(key, filledText(item)));
    await check();
  };
  const buttons = [
    submit('button', { id: 'check-item' }, 'Check'),
    may.has('add') && button(app, 'button.main', { id: 'add-item' }, 'Add', add),
  ];
  return [
    table(['Capacity', 'Size', 'Sub-filters', 'Expansion'], [figures]),
    form(app, 'form.actions', check, item, buttons),
    answer,
  ];
}
