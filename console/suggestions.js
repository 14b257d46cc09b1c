// The value of a dictionary of suggestions: the best completions of a prefix, and a button that adds one.
import { run } from './api.js';
import { DICTIONARY } from './changes.js';
import { h, put, table } from './dom.js';
import { shown } from './format.js';
import { button, filledText, form, lookupField, submit } from './forms.js';

/** Name that TYPE replies, as in Redis 8. */
export const SUGGESTIONS = 'trietype0';
const SHOWN_MAX = 20;

/** @param {import('./key.js').View} view */
export async function suggestionsView({ app, at: { key, db }, may, write }) {
  const prefix = lookupField('Prefix', { id: 'prefix' });
  const found = h('div', { 'aria-live': 'polite' });
  const complete = async () => {
    const words = await run(['FT.SUGGET', key, prefix['value'], 'WITHSCORES', 'MAX', SHOWN_MAX], { db });
    const rows = Array.from({ length: words.length / 2 }, (_, i) => [shown(words[2 * i]), String(words[2 * i + 1])]);
    put(found, table(['Suggestion', 'Score'], rows));
  };
  const add = async () => {
    await write(DICTIONARY.add(key, filledText(prefix)));
    await complete();
  };
  const buttons = [
    submit('button', { id: 'complete' }, 'Complete'),
    may.has('add') && button(app, 'button.main', { id: 'add-suggestion' }, 'Add', add),
  ];
  await complete();
  return [form(app, 'form.actions', complete, prefix, buttons), found];
}
