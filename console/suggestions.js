// The value of a dictionary of suggestions: the best completions of a prefix, and a button that adds one.
import { run } from './api.js';
import { h, put, table } from './dom.js';
import { shown } from './format.js';

/** Name that TYPE replies, as in Redis 8. */
export const SUGGESTIONS = 'trietype0';
const SHOWN_MAX = 20;

/**
 * @param {import('./app.js').App} app @param {HTMLElement} place @param {import('./key.js').Place} at
 * @param {import('./key.js').Write | undefined} write
 */
export async function showSuggestions(app, place, { key, db }, write) {
  const prefix = h('input', { id: 'prefix', placeholder: 'Prefix', 'aria-label': 'Prefix', autocapitalize: 'none' });
  const found = h('div', { 'aria-live': 'polite' });
  const complete = async () => {
    const words = await run(['FT.SUGGET', key, prefix['value'], 'WITHSCORES', 'MAX', SHOWN_MAX], { db });
    const rows = Array.from({ length: words.length / 2 }, (_, i) => [shown(words[2 * i]), String(words[2 * i + 1])]);
    put(found, table(['Suggestion', 'Score'], rows));
  };
  const add = () => write?.([['FT.SUGADD', key, prefix['value'], '1', 'INCR']], 'Added.');
  const buttons = [
    h('button', { id: 'complete', onclick: () => app.attempt(complete) }, 'Complete'),
    write === undefined ? null : h('button.main', { id: 'add-suggestion', onclick: add }, 'Add'),
  ];
  put(place, h('div.actions', prefix, buttons), found);
  await complete();
}
