// The view of one key: its value and, in edit mode, the actions on it.
import { errorOf, Refused, run, runAll } from './api.js';
import { DOCUMENT, showDocument } from './document.js';
import { BLOOM_FILTER, showFilter } from './filter.js';
import { confirmed, copyButton, h, put, toast } from './dom.js';
import { bytes, shown, some, span } from './format.js';
import { showGroups } from './groups.js';
import { showHistory } from './key-history.js';
import { linkOf } from './links.js';
import { showRows } from './rows.js';
import { showText } from './text.js';
import { KINDS } from './values.js';
import { showSuggestions, SUGGESTIONS } from './suggestions.js';

/**
 * Types whose elements are counted, but not shown as rows.
 * @type {Record<string, { length: string, unit: string }>}
 */
const UNLISTED = {
  [BLOOM_FILTER]: { length: 'BF.CARD', unit: 'items' },
  [SUGGESTIONS]: { length: 'FT.SUGLEN', unit: 'suggestions' },
};

/** @typedef {import('./format.js').Bytes} Bytes */
/** @typedef {{ key: Bytes, db: number }} Place */
/**
 * A Write runs commands atomically and shows the key again. With `seen`, it writes only if that precondition still
 * holds. It returns false if nothing was written.
 */
/**
 * @typedef {(commands: import('./api.js').Command[], said: string, seen?: Omit<import('./api.js').Seen, 'key'>) =>
 * Promise<boolean>} Write
 */

const STRETCH_BYTES = 512 * 1024;
const STRETCH_MAX = 100;

/**
 * @param {import('./app.js').App} app @param {HTMLElement} place where it is shown @param {Place} at
 * @param {() => void} changed is called when keys have come or gone
 * @param {boolean} [isEditing]
 */
export async function showKey(app, place, at, changed, isEditing = false) {
  const { key, db } = at;
  const [type, ttl, memory, encoding] = await runAll(
    [
      ['TYPE', key],
      ['PTTL', key],
      ['MEMORY', 'USAGE', key],
      ['OBJECT', 'ENCODING', key],
    ],
    { db },
  );
  const refused = errorOf(type);
  const past = historyButton(app, place, at, changed);
  if (refused !== undefined || type === 'none') {
    put(place, h('p.none', refused ?? [`There is no key ${shown(key)} now. `, past]));
    return;
  }
  const kind = KINDS[type];
  const counted = kind ?? UNLISTED[type];
  const measure = type === DOCUMENT ? ['JSON.DEBUG', 'MEMORY'] : [counted?.length ?? 'STRLEN'];
  const length = await run([...measure, key], { db });
  const unit = counted?.unit;
  /** @type {Write} */
  const write = (commands, said, seen) =>
    app.attempt(async () => {
      await writeAll(commands, db, seen && { key, ...seen });
      await showKey(app, place, at, changed, true);
      toast(said);
    });
  const facts = [
    type,
    unit === undefined ? bytes(length) : some(length, unit),
    typeof memory === 'number' ? `${bytes(memory)} in memory` : '',
    errorOf(encoding) === undefined ? String(encoding) : '',
    ttl >= 0 ? `TTL ${span(ttl / 1000)}` : 'no TTL',
  ];
  const link = copyButton(() => new URL(linkOf(db, key), location.href).href, 'Copy link');
  const edit = h(
    'button.small',
    { id: 'edit', onclick: () => app.attempt(() => showKey(app, place, at, changed, !isEditing)) },
    isEditing ? 'Done' : 'Edit',
  );
  const content = h('div.content', { id: 'content' });
  const groups = h('div');
  put(
    place,
    h(
      'section.card',
      { id: 'key' },
      h('header', h('h2.mono', shown(key)), h('div.actions', link, past, app.mayWrite && edit)),
      h('p.dim', facts.filter((fact) => fact !== '').join(' · ')),
      isEditing ? changes(app, place, at, changed, write, ttl) : null,
      groups,
      content,
    ),
  );
  const size = typeof memory === 'number' && length > 0 ? memory / length : 100;
  if (kind !== undefined)
    await showRows(
      app,
      content,
      at,
      kind,
      Math.max(1, Math.min(STRETCH_MAX, Math.floor(STRETCH_BYTES / size))),
      isEditing ? write : undefined,
    );
  else if (type === SUGGESTIONS) await showSuggestions(app, content, at, isEditing ? write : undefined);
  else if (type === BLOOM_FILTER) await showFilter(app, content, at, isEditing ? write : undefined);
  else if (type === DOCUMENT) await showDocument(app, content, at, length, isEditing ? write : undefined);
  else await showText(app, content, at, length, isEditing ? write : undefined);
  if (type === 'stream') await showGroups(groups, at);
}

/**
 * @param {import('./app.js').App} app @param {HTMLElement} place @param {Place} at @param {() => void} changed
 */
export function historyButton(app, place, at, changed) {
  const open = (/** @type {Place} */ key) => showKey(app, place, key, changed);
  const onclick = () => app.attempt(() => showHistory(app, place, at, open, changed));
  return h('button.small.history', { onclick }, 'History');
}

/**
 * @param {import('./api.js').Command[]} commands @param {number} db @param {import('./api.js').Seen | undefined} seen
 */
export async function writeAll(commands, db, seen) {
  for (const reply of await runAll(commands, { db, write: true, seen })) {
    const error = errorOf(reply);
    if (error !== undefined) throw new Refused(error);
    if (reply === null) throw new Refused('This key no longer exists. Nothing was written.');
  }
}

/**
 * Returns the actions that apply to keys of every type.
 * @param {import('./app.js').App} app @param {HTMLElement} place @param {Place} at
 * @param {() => void} changed @param {Write} write @param {number} ttl
 */
function changes(app, place, { key, db }, changed, write, ttl) {
  const seconds = h('input', { type: 'number', min: '1', placeholder: 'TTL, seconds', 'aria-label': 'TTL, seconds' });
  const name = h('input', {
    id: 'new-name',
    placeholder: 'New name',
    'aria-label': 'New name',
    autocapitalize: 'none',
    spellcheck: false,
  });
  const rename = () =>
    app.attempt(async () => {
      if (name['value'] === '') return;
      if ((await run(['RENAMENX', key, name['value']], { db, write: true })) === 0)
        throw new Refused(`The key ${name['value']} already exists. Nothing was renamed.`);
      changed();
      await showKey(app, place, { db, key: name['value'] }, changed, true);
      toast('Renamed.');
    });
  return h(
    'div.actions.edit',
    seconds,
    h(
      'button',
      { onclick: () => seconds['value'] !== '' && write([['EXPIRE', key, seconds['value']]], 'The TTL is set.') },
      'Expire',
    ),
    ttl >= 0 ? h('button', { onclick: () => write([['PERSIST', key]], 'The TTL is removed.') }, 'Persist') : null,
    name,
    h('button', { id: 'rename', onclick: rename }, 'Rename'),
    h(
      'button.danger',
      {
        id: 'delete',
        onclick: async () => {
          if (!(await confirmed('Delete this key?', shown(key), 'Delete'))) return;
          await write([['UNLINK', key]], 'Deleted.');
          changed();
        },
      },
      'Delete',
    ),
  );
}
