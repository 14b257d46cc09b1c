// The view of a string: read in chunks, with JSON indented, and edited as a whole.
import { run } from './api.js';
import { TEXT } from './changes.js';
import { h } from './dom.js';
import { bytes, shown, wholeCharacters } from './format.js';
import { button, choice, editableLineEnd, form, submit, textEditor } from './forms.js';
import { indented } from './json-text.js';

const TEXT_BYTES = 32 * 1024;
/** Largest JSON document that is indented. Indenting needs the whole document. */
const JSON_BYTES_MAX = 512 * 1024;

/** @param {import('./key.js').View} view @param {import('./key.js').Facts} facts */
export async function textView(view, { length }) {
  const { app, at, may } = view;
  let end = 0;
  const pre = h('pre');
  const rest = button(app, 'button', {}, '', () => read(TEXT_BYTES));
  /** @param {number} most @returns {Promise<import('./format.js').Bytes>} */
  const read = async (most) => {
    const stretch = await run(['GETRANGE', at.key, end, end + most - 1], { db: at.db });
    const { part, size } = end + most < length ? wholeCharacters(stretch) : { part: stretch, size: most };
    end += size;
    pre.append(shown(part));
    rest.hidden = end >= length;
    rest.textContent = `More: ${bytes(length - end)} follow`;
    return part;
  };
  const part = await read(TEXT_BYTES);
  if (may.has('replace') && length <= TEXT_BYTES && editableLineEnd(part) !== undefined)
    return [editor(view, String(part))];
  if (typeof part === 'string' && /^\s*[{[]/.test(part) && length > TEXT_BYTES && length <= JSON_BYTES_MAX)
    await read(JSON_BYTES_MAX);
  return [
    may.has('replace') &&
      h('p.dim', 'Use commands to change long strings, binary strings, and strings with mixed line endings.'),
    end >= length && jsonSwitch(app, pre),
    pre,
    rest,
  ];
}

/** @param {import('./key.js').View} view @param {string} stored */
function editor({ app, at, write }, stored) {
  const { node, read } = textEditor('Value', stored);
  const save = async () => {
    const text = read();
    await write(TEXT.replace(at.key, text, stored));
    stored = text;
    node['defaultValue'] = node['value'];
  };
  return form(app, 'form.editor', save, node, submit('button.main', { id: 'save' }, 'Write'));
}

/**
 * Shows JSON indented, and returns a switch to the stored form.
 * @param {import('./app.js').App} app @param {HTMLElement} pre
 */
export function jsonSwitch(app, pre) {
  const stored = pre.textContent ?? '';
  const lines = indented(stored);
  if (lines === undefined) return null;
  pre.textContent = lines;
  return choice(app, 'Form', ['JSON, indented', 'as stored'], 0, (i) => void (pre.textContent = [lines, stored][i]));
}
