// The view of a JSON document: a tree whose branches are read when they are opened. A small one is edited as a whole.
import { run } from './api.js';
import { JSON_DOCUMENT } from './changes.js';
import { inquire, READ_BYTES_MAX, readElements, readMembers, readRoot, readTexts } from './document-parts.js';
import { h, put } from './dom.js';
import { bytes, clipped } from './format.js';
import { form, lookupField, submit, textArea } from './forms.js';
import { indented } from './json-text.js';

/** @typedef {import('./app.js').App} App */
/** @typedef {import('./key.js').Place} Place */
/** @typedef {import('./document-parts.js').Part} Part */

/** Name that TYPE replies, as in Redis 8. */
export const DOCUMENT = 'ReJSON-RL';

/** Most rows below one branch. More items are grouped into ranges, and those into ranges again. */
const ROWS_MAX = 100;
const ROW_CHARS = 200;
/** Largest object whose members are listed. JSON.OBJKEYS has no cursor, and each lookup goes through the object. */
const MEMBERS_MAX = 10_000;
const EDITED_BYTES_MAX = 32 * 1024;

/** @param {import('./key.js').View} view @param {import('./key.js').Facts} facts */
export async function documentView(view, { length }) {
  const { app, at, may } = view;
  const isEditable = may.has('replace') && length <= EDITED_BYTES_MAX;
  const stored = isEditable ? await run(['JSON.GET', at.key], { db: at.db }) : undefined;
  if (typeof stored === 'string') return [editor(view, stored)];
  const tree = h('div.tree.mono', rowsOf(app, at, await readRoot(at)));
  tree.querySelector('details')?.toggleAttribute('open');
  return [may.has('replace') && h('p.dim', 'Use JSON.SET to change a large document.'), tree];
}

/** @param {import('./key.js').View} view @param {string} stored */
function editor({ app, at, write }, stored) {
  const text = textArea('Document', indented(stored) ?? stored);
  const save = async () => {
    [, stored] = await write(JSON_DOCUMENT.replace(at.key, text['value'], stored));
    text['defaultValue'] = text['value'];
  };
  return form(app, 'form.editor', save, text, submit('button.main', { id: 'save' }, 'Write'));
}

/** @param {App} app @param {Place} at @param {Part[]} parts @returns {HTMLElement[]} */
const rowsOf = (app, at, parts) =>
  parts.map((part) => {
    const { label, path, size, text, type } = part;
    const name = h('b', { title: path }, clipped(label, ROW_CHARS));
    if (type === undefined) return h('div', name, ' ', h('span.dim', 'not found'));
    const hasItems = (type === 'array' || type === 'object') && text !== '[]' && text !== '{}';
    if (!hasItems && text !== undefined && text.length <= ROW_CHARS) return h('div', name, ' ', h('span', text));
    const preview = h('span.dim', text === undefined ? `${type}, ${bytes(size)}` : clipped(text, ROW_CHARS));
    return branch(app, [name, ' ', preview], () => contentOf(app, at, part));
  });

/** @param {App} app @param {Place} at @param {Part} part @returns {Promise<HTMLElement[]>} */
async function contentOf(app, at, { path, size, type }) {
  if (type === 'array') {
    const length = await inquire(at, 'JSON.ARRLEN', path);
    return ranged(app, 0, length, async (from, to) => rowsOf(app, at, await readElements(at, path, from, to)));
  }
  if (type !== 'object')
    return size > READ_BYTES_MAX
      ? [h('p.dim', 'This value is too large to show. Read it with JSON.GET in redis-cli.')]
      : [h('pre', await readTexts(at, path))];
  const length = await inquire(at, 'JSON.OBJLEN', path);
  if (length > MEMBERS_MAX) return memberFinder(app, at, path, length);
  const names = await inquire(at, 'JSON.OBJKEYS', path);
  return ranged(app, 0, names.length, async (from, to) =>
    rowsOf(app, at, await readMembers(at, path, names.slice(from, to))),
  );
}

/**
 * Returns the rows of the items [from, to), or branches for ranges of them if they are too many.
 * @param {App} app @param {number} from @param {number} to
 * @param {(from: number, to: number) => Promise<HTMLElement[]>} read @returns {Promise<HTMLElement[]>}
 */
async function ranged(app, from, to, read) {
  if (to - from <= ROWS_MAX) return read(from, to);
  let step = ROWS_MAX;
  while (step * ROWS_MAX < to - from) step *= ROWS_MAX;
  return Array.from({ length: Math.ceil((to - from) / step) }, (_, i) => {
    const [first, end] = [from + i * step, Math.min(to, from + (i + 1) * step)];
    return branch(app, [h('span.dim', `${first} … ${end - 1}`)], () => ranged(app, first, end, read));
  });
}

/** @param {App} app @param {Place} at @param {string} path @param {number} length */
function memberFinder(app, at, path, length) {
  const name = lookupField('Name of a member');
  const found = h('div');
  const find = async () => put(found, rowsOf(app, at, await readMembers(at, path, [name['value']])));
  return [
    h('p.dim', `${length.toLocaleString('en-US')} members are too many to list.`),
    form(app, 'form.actions', find, name, submit('button', {}, 'Show')),
    found,
  ];
}

/**
 * Returns a row that reads its content whenever it is opened, and drops it when it is closed. As a `details` element it
 * works by keyboard and with screen readers.
 * @param {App} app @param {import('./dom.js').Child[]} summary @param {() => Promise<HTMLElement[]>} read
 */
function branch(app, summary, read) {
  const content = h('div');
  const ontoggle = async () => {
    put(content);
    if (!node['open']) return;
    const isRead = await app.attempt(async () => {
      const rows = await read();
      if (node['open']) put(content, rows);
    });
    if (!isRead) node['open'] = false;
  };
  const node = h('details', { ontoggle }, h('summary', summary), content);
  return node;
}
