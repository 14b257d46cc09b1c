// The pane beside the list of keys: one key with the actions on it, a key's history, or the form for a new key.
import { errorOf, run, runAll, Unreachable } from './api.js';
import { DICTIONARY, FILTER, JSON_DOCUMENT, KEY, TEXT } from './changes.js';
import { DOCUMENT, documentView } from './document.js';
import { BLOOM_FILTER, filterView } from './filter.js';
import { confirmed, copyButton, h, put } from './dom.js';
import { bytes, shown, some, span } from './format.js';
import { button, field, filledText, form, mayDrop, submit, ttlField, ttlIn } from './forms.js';
import { groupsView } from './groups.js';
import { HistoryView, historyRights } from './key-history.js';
import { linkOf } from './links.js';
import { newKey } from './new-key.js';
import { readAt } from './refresh.js';
import { rowsView } from './rows.js';
import { textView } from './text.js';
import { KINDS } from './values.js';
import { SUGGESTIONS, suggestionsView } from './suggestions.js';
import { allowedOf, Writer } from './writes.js';

/** @typedef {import('./app.js').App} App */
/** @typedef {import('./format.js').Bytes} Bytes */
/** @typedef {import('./dom.js').Child} Child */
/** @typedef {import('./rows.js').Position} Position */
/** @typedef {{ key: Bytes, db: number }} Place */
/**
 * The surroundings of a value's view. `may` has the names of the changes to offer, and is empty outside edit mode.
 * @typedef {{ app: App, at: Place, may: Set<string>, write: Writer['write'] }} View
 */
/**
 * `length` is in the type's unit, or in bytes.
 * @typedef {{ type: string, ttlMs: number, memory?: number, encoding?: string, length: number }} Facts
 */
/**
 * @typedef {{ measure: string[], unit?: string, changes: Record<string, import('./changes.js').MakeChange>,
 * view: (view: View, facts: Facts, position: Position) => Promise<Child[]> }} Type
 */

const STRETCH_BYTES = 512 * 1024;
const STRETCH_MAX = 100;

/** Types whose values are not shown as rows. @type {Record<string, Type>} */
const UNLISTED = {
  string: { measure: ['STRLEN'], changes: TEXT, view: textView },
  [DOCUMENT]: { measure: ['JSON.DEBUG', 'MEMORY'], changes: JSON_DOCUMENT, view: documentView },
  [BLOOM_FILTER]: { measure: ['BF.CARD'], unit: 'items', changes: FILTER, view: filterView },
  [SUGGESTIONS]: { measure: ['FT.SUGLEN'], unit: 'suggestions', changes: DICTIONARY, view: suggestionsView },
};

/** @param {string} name as TYPE replies @returns {Type} */
function typeOf(name) {
  const kind = KINDS[name];
  if (kind === undefined) return UNLISTED[name] ?? UNLISTED['string'];
  /** @type {Type['view']} */
  const view = (own, { length, memory }, position) => {
    const rowBytes = memory !== undefined && length > 0 ? memory / length : 100;
    return rowsView(own, kind, Math.max(1, Math.min(STRETCH_MAX, Math.floor(STRETCH_BYTES / rowBytes))), position);
  };
  return { measure: [kind.length], unit: kind.unit, changes: kind.changes, view };
}

export class KeyPane {
  node = h('div.value', { tabIndex: -1 });
  /** The key whose value or history is shown. @type {Place | undefined} */
  at;
  #app;
  #events;
  /** Counts the pane's contents, so that one that loads slowly does not replace a later one. */
  #contents = 0;
  /**
   * The last key's writer. It outlasts Refresh and Done, since it has the ids of writes whose outcome is unknown.
   * @type {{ link: string, writer: Writer } | undefined}
   */
  #last;

  /**
   * @param {App} app
   * @param {{ changed: () => void, moved: () => void }} events `changed`: keys have come or gone. `moved`: `at` is new.
   */
  constructor(app, events) {
    this.#app = app;
    this.#events = events;
    put(this.node, hint());
  }

  /** Shows a key, or none. Returns false if the user keeps typed text instead. @param {Place | undefined} at */
  async open(at) {
    if (!(await mayDrop(this.node))) return false;
    await (at === undefined ? this.#replace(at, async () => hint()) : this.#show(at));
    return true;
  }

  /** @param {number} db */
  async openNew(db) {
    if (await mayDrop(this.node)) await this.#replace(undefined, async () => newKey(this.#app, db, this.#showMade));
  }

  /** Returns the button that opens a key's history, if the user may see that. @param {Place} at */
  async historyButton(at) {
    const may = await allowedOf(at.db, historyRights(at.key));
    const open = async () => {
      if (!(await mayDrop(this.node))) return;
      const mayRestore = this.#app.mayWrite && may.has('restore');
      const history = new HistoryView(this.#app, at, mayRestore, { back: () => this.open(at), made: this.#showMade });
      await this.#replace(at, async () => history.node);
      await history.load();
    };
    return may.has('see') && button(this.#app, 'button.small.history', {}, 'History', open);
  }

  /** @param {Place | undefined} at @param {() => Promise<HTMLElement>} make */
  async #replace(at, make) {
    const own = ++this.#contents;
    const content = await make();
    if (own !== this.#contents) return;
    put(this.node, content);
    this.at = at;
    this.#events.moved();
  }

  /**
   * Shows a key that `maker` has written, unless the user has gone on to something else.
   * @param {Place} at @param {Element} maker
   */
  #showMade = async (at, maker) => {
    this.#events.changed();
    if (maker.isConnected) await this.#show(at);
  };

  /** @param {Place} at @param {boolean} [isEditing] @param {Position} [position] */
  #show(at, isEditing = false, position = { isReversed: true }) {
    return this.#replace(at, async () => {
      const facts = await factsOf(at);
      if (typeof facts === 'string') return h('p.none', facts);
      if (facts.type !== 'none') return this.#card(at, facts, isEditing, position);
      return h('p.none', `There is no key ${shown(at.key)} now. `, await this.historyButton(at));
    });
  }

  /** @param {Place} at @param {Facts} facts @param {boolean} isEditing @param {Position} position */
  async #card(at, facts, isEditing, position) {
    const app = this.#app;
    const { db, key } = at;
    const type = typeOf(facts.type);
    const samples = Object.entries({ ...KEY, ...type.changes }).map(([name, make]) => [name, make(key)]);
    const [allowed, past] = await Promise.all([
      app.mayWrite ? allowedOf(db, Object.fromEntries(samples)) : new Set(),
      this.historyButton(at),
    ]);
    const line = h('p.dim', { id: 'facts' }, factsText(facts));
    if (this.#last?.link !== linkOf(db, key)) this.#last = { link: linkOf(db, key), writer: new Writer(db) };
    const { writer } = this.#last;
    // Only the facts are read again after a write, so that text in the other fields stays. They also show that the key
    // was deleted or renamed.
    const showFacts = async () => {
      // A toast about the node would replace the one with the write's outcome.
      const now = await factsOf(at).catch((error) =>
        error instanceof Unreachable ? error.message : Promise.reject(error),
      );
      put(line, typeof now === 'string' ? now : factsText(now));
      if (typeof now === 'string') return;
      card.querySelector('#persist')?.toggleAttribute('hidden', now.ttlMs < 0);
      if (now.type === 'none') this.#events.changed();
    };
    /** @type {View['write']} */
    const write = (change) => writer.write(change).finally(() => void app.attempt(showFacts));
    const view = { app, at, may: isEditing ? allowed : new Set(), write };
    const reopen = async (edits = isEditing) => (await mayDrop(this.node)) && this.#show(at, edits, position);
    const toggle = () => reopen(!isEditing);
    const time = readAt();
    time.renew();
    const refresh = button(app, 'button.small', { id: 'refresh-key' }, 'Refresh', reopen);
    const link = copyButton(() => new URL(linkOf(db, key), location.href).href, 'Copy link');
    const edit = allowed.size > 0 && button(app, 'button.small', { id: 'edit' }, isEditing ? 'Done' : 'Edit', toggle);
    const card = h(
      'section.card',
      { id: 'key' },
      h('header', h('h2.mono', shown(key)), h('div.actions', time.node, refresh, link, past, edit)),
      line,
      this.#actions(view, facts, position),
      facts.type === 'stream' && (await groupsView(at)),
      h('div.content', { id: 'content' }, await type.view(view, facts, position)),
    );
    return card;
  }

  /**
   * Returns the actions that apply to keys of every type.
   * @param {View} view @param {Facts} facts @param {Position} position
   */
  #actions({ app, at, may, write }, { ttlMs }, position) {
    const { db, key } = at;
    const seconds = ttlField('TTL, seconds', { id: 'ttl' });
    const name = field('New name', { id: 'new-name' });
    const expire = async () => {
      await write(KEY.expire(key, ttlIn(seconds)));
      seconds['value'] = '';
    };
    const persist = () => write(KEY.persist(key));
    const rename = async () => {
      const other = filledText(name);
      if (!(await mayDrop(this.node, name))) return;
      await write(KEY.rename(key, other));
      name['value'] = '';
      if (node.isConnected) await this.#show({ db, key: other }, true, position);
    };
    const remove = async () => {
      if (!(await confirmed('Delete this key?', shown(key), 'Delete'))) return;
      await write(KEY.delete(key));
      if (node.isConnected) await this.#show(at);
    };
    const node = h(
      'div.actions.edit',
      may.has('expire') && form(app, 'form.actions', expire, seconds, submit('button', { id: 'expire' }, 'Expire')),
      may.has('persist') && button(app, 'button', { id: 'persist', hidden: ttlMs < 0 }, 'Persist', persist),
      may.has('rename') && form(app, 'form.actions', rename, name, submit('button', { id: 'rename' }, 'Rename')),
      may.has('delete') && button(app, 'button.danger', { id: 'delete' }, 'Delete', remove),
    );
    return node.childElementCount > 0 && node;
  }
}

const hint = () => h('p.none', 'Select a key to see its value.');

/** @param {Place} at @returns {Promise<Facts | string>} a string: why the node refuses to tell */
async function factsOf({ db, key }) {
  const [type, ttlMs, memory, encoding] = await runAll(
    [
      ['TYPE', key],
      ['PTTL', key],
      ['MEMORY', 'USAGE', key],
      ['OBJECT', 'ENCODING', key],
    ],
    { db },
  );
  return (
    errorOf(type) ?? {
      type,
      ttlMs,
      length: type === 'none' ? 0 : await run([...typeOf(type).measure, key], { db }),
      ...(typeof memory === 'number' && { memory }),
      ...(typeof encoding === 'string' && { encoding }),
    }
  );
}

/** @param {Facts} facts */
function factsText({ encoding, length, memory, ttlMs, type }) {
  if (type === 'none') return 'This key no longer exists.';
  const { unit } = typeOf(type);
  return [
    type,
    unit === undefined ? bytes(length) : some(length, unit),
    memory === undefined ? undefined : `${bytes(memory)} in memory`,
    encoding,
    ttlMs >= 0 ? `TTL ${span(ttlMs / 1000)}` : 'no TTL',
  ]
    .filter((fact) => fact !== undefined)
    .join(' · ');
}
