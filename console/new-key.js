// A form that creates a key, unless the name is taken.
import { Refused, run } from './api.js';
import { DOCUMENT } from './document.js';
import { card, h, put, toast } from './dom.js';
import { writeAll } from './key.js';
import { KINDS } from './values.js';

/**
 * @param {import('./app.js').App} app @param {number} db @param {(at: import('./key.js').Place) => void} made
 * is called with its place
 */
export function newKey(app, db, made) {
  const name = h('input', {
    id: 'name',
    placeholder: 'Name',
    'aria-label': 'Name',
    autocapitalize: 'none',
    spellcheck: false,
    required: true,
  });
  const type = h(
    'select',
    { id: 'type', 'aria-label': 'Type of the new key', onchange: () => choose() },
    ['string', ...Object.keys(KINDS), DOCUMENT].map((one) => h('option', { value: one }, one)),
  );
  const seconds = h('input', {
    type: 'number',
    min: '1',
    placeholder: 'TTL, seconds (optional)',
    'aria-label': 'TTL, seconds (optional)',
  });
  const value = h('div.actions');
  /** @type {(HTMLElement & Record<string, any>)[]} */
  let inputs = [];
  const choose = () => {
    const fields = KINDS[type['value']]?.fields;
    inputs =
      fields === undefined
        ? [h('textarea', { rows: 5, placeholder: 'Value', 'aria-label': 'Value' })]
        : fields.map((field) => h('input', { placeholder: field, 'aria-label': field }));
    put(value, inputs);
  };
  choose();
  const make = async () => {
    const key = name['value'];
    const values = inputs.map((input) => input['value']);
    if ((await run(['EXISTS', key], { db })) !== 0)
      throw new Refused(`The key ${key} already exists. Nothing was written.`);
    const ends = seconds['value'] === '' ? [] : [['EXPIRE', key, seconds['value']]];
    const set = type['value'] === DOCUMENT ? ['JSON.SET', key, '$'] : ['SET', key];
    await writeAll([KINDS[type['value']]?.add(key, values) ?? [...set, values[0] ?? ''], ...ends], db, {
      key,
      read: ['EXISTS', key],
      reply: 0,
    });
    toast('Written.');
    made({ key, db });
  };
  return card(
    `New key in db ${db}`,
    h(
      'form.content',
      {
        onsubmit: (/** @type {Event} */ event) => {
          event.preventDefault();
          void app.attempt(make);
        },
      },
      h('div.actions', name, type),
      value,
      h('div.actions', seconds, h('button.main', { type: 'submit', id: 'make' }, 'Create')),
    ),
  );
}
