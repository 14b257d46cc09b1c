// The view of a string: read in chunks, with JSON indented, and edited as a whole.
import { run } from './api.js';
import { h, put } from './dom.js';
import { bytes, shown, wholeCharacters } from './format.js';
import { indented } from './json-text.js';

const TEXT_BYTES = 32 * 1024;
/** Largest JSON document that is indented. Indenting needs the whole document. */
const JSON_BYTES_MAX = 512 * 1024;

/**
 * @param {import('./app.js').App} app @param {HTMLElement} place @param {import('./key.js').Place} at @param {number}
 * length @param {import('./key.js').Write | undefined} write
 */
export async function showText(app, place, { key, db }, length, write) {
  let end = 0;
  const pre = h('pre');
  const rest = h('button', { onclick: () => void app.attempt(next) });
  /** @param {number} most */
  const read = async (most) => {
    const stretch = await run(['GETRANGE', key, end, end + most - 1], { db });
    const { part, size } = end + most < length ? wholeCharacters(stretch) : { part: stretch, size: most };
    end += size;
    pre.append(shown(part));
    rest.hidden = end >= length;
    rest.textContent = `More: ${bytes(length - end)} follow`;
    return part;
  };
  const next = () => read(TEXT_BYTES);
  const part = await next();
  const lineEnd = typeof part === 'string' ? lineEndOf(part) : undefined;
  if (write !== undefined && length <= TEXT_BYTES && lineEnd !== undefined) {
    const text = h('textarea', { rows: Math.min(20, part.split('\n').length + 2), 'aria-label': 'Value', value: part });
    put(
      place,
      text,
      h(
        'div.actions',
        h(
          'button.main',
          {
            id: 'save',
            onclick: () =>
              write([['SET', key, text['value'].replaceAll('\n', lineEnd), 'XX', 'KEEPTTL']], 'Written.', {
                read: ['GETRANGE', key, 0, TEXT_BYTES],
                reply: part,
              }),
          },
          'Write',
        ),
      ),
    );
    return;
  }
  if (typeof part === 'string' && /^\s*[{[]/.test(part) && length > TEXT_BYTES && length <= JSON_BYTES_MAX)
    await read(JSON_BYTES_MAX);
  put(
    place,
    write === undefined
      ? null
      : h('p.dim', 'Use commands to change long strings, binary strings, and strings with mixed line endings.'),
    form(pre, end >= length),
    pre,
    rest,
  );
}

/** Shows JSON indented, with a switch to the stored form. @param {HTMLElement} pre @param {boolean} isWhole */
function form(pre, isWhole) {
  const stored = pre.textContent ?? '';
  const lines = isWhole ? indented(stored) : undefined;
  if (lines === undefined) return null;
  pre.textContent = lines;
  const forms = /** @type {const} */ ([
    ['JSON, indented', lines],
    ['as stored', stored],
  ]);
  const choice = h(
    'div.choice',
    { role: 'group', 'aria-label': 'Form' },
    forms.map(([label, text], i) =>
      h(
        'button',
        {
          'aria-pressed': String(i === 0),
          onclick: (/** @type {Event} */ event) => {
            for (const button of choice.children)
              button.setAttribute('aria-pressed', String(button === event.currentTarget));
            pre.textContent = text;
          },
        },
        label,
      ),
    ),
  );
  return choice;
}

/**
 * Returns the text's line ending, or undefined if it has several kinds. A textarea keeps only line feeds.
 * @param {string}
 * text
 */
function lineEndOf(text) {
  const others = text.replaceAll('\r\n', '');
  if (others.includes('\r')) return undefined;
  if (others.length === text.length) return '\n';
  return others.includes('\n') ? undefined : '\r\n';
}
