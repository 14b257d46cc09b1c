// A form that creates a key, unless the name is taken.
import { creation, NEW_TYPES } from './changes.js';
import { card, h, put } from './dom.js';
import { field, filledText, form, mayDrop, optionalTtlIn, submit, textArea, ttlField } from './forms.js';
import { KINDS, rowFields } from './values.js';
import { Writer } from './writes.js';

/** @typedef {import('./app.js').App} App */

/** Returns the types of which the user may make some key. @param {App} app */
export const newTypesOf = (app) =>
  NEW_TYPES.filter((type) => {
    const { commands, seen } = creation('', type, []);
    const needed = seen === undefined ? [] : ['WATCH', 'EXISTS', 'MULTI', 'EXEC'];
    return app.may(...commands.map(([name]) => String(name)), ...needed);
  });

/** @param {string} type */
function valueFields(type) {
  const kind = KINDS[type];
  if (kind !== undefined) return rowFields(kind);
  const text = textArea('Value');
  return { inputs: [text], read: () => [text['value']] };
}

/**
 * @param {App} app @param {number} db
 * @param {(at: import('./key.js').Place, maker: Element) => Promise<void>} made is called once the key is written
 */
export function newKey(app, db, made) {
  const writer = new Writer(db);
  const types = newTypesOf(app);
  let [chosen = ''] = types;
  let fields = valueFields(chosen);
  const name = field('Name', { id: 'name' });
  const seconds = ttlField('TTL, seconds (optional)');
  const value = h('div.actions.fields', fields.inputs);
  const onchange = async () => {
    if (await mayDrop(value)) {
      chosen = type['value'];
      fields = valueFields(chosen);
      put(value, fields.inputs);
    } else type['value'] = chosen;
  };
  const type = h(
    'select',
    { id: 'type', 'aria-label': 'Type of the new key', onchange },
    types.map((one) => h('option', { value: one }, one)),
  );
  const make = async () => {
    const key = filledText(name);
    await writer.write(creation(key, chosen, fields.read(), optionalTtlIn(seconds)));
    for (const input of [name, seconds, ...fields.inputs]) input['value'] = '';
    await made({ key, db }, value);
  };
  const create = submit('button.main', { id: 'make' }, 'Create');
  return card(
    `New key in db ${db}`,
    form(app, 'form.content', make, h('div.actions', name, type), value, h('div.actions', seconds, create)),
  );
}
