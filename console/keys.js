// The key browser: shows keys in folders, finds them by a part of their name or by a pattern, and opens one.
import { errorOf, infoOf, run, runAll } from './api.js';
import { DOCUMENT } from './document.js';
import { h, icon, put } from './dom.js';
import { foldersAlong, latin1Of, Listing } from './folders.js';
import { count, short, shown, some, span } from './format.js';
import { button, draftsIn, form, mayDrop, submit } from './forms.js';
import { KeyPane } from './key.js';
import { addressOf, hashOf, linkOf } from './links.js';
import { newTypesOf } from './new-key.js';
import { readAt } from './refresh.js';
import { searchOf } from './search.js';
import { ownerOf } from './shard-facts.js';
import { BLOOM_FILTER } from './filter.js';
import { KINDS } from './values.js';
import { SUGGESTIONS } from './suggestions.js';

/** @typedef {import('./format.js').Bytes} Bytes */
/** @typedef {{ key: Bytes, db: number, type: string, ttlMs: number }} Described */

const KEYS_A_PAGE = 50;
const KEYS_A_STEP = 2000;
/** Keys after which a page of folders ends, even if it has few rows. */
const SORTED_A_PAGE = 10_000;
/** Keys whose type and TTL one request asks for. A request has at most 2000 commands. */
const KEYS_A_REQUEST = 1000;
/** Time limit for one search, which matters when few keys match. */
const SEARCH_MS = 30_000;

/** @param {import('./app.js').App} app */
export function keys(app) {
  const { shard } = app.who;
  const linked = addressOf(location.hash);
  /** The database being searched. An open key keeps its own database. */
  let chosen = linked.db;
  /** Number of keys in each database, if the user may see it. @type {Map<number, number>} */
  let sizes = new Map();
  /** @type {string | null} */
  let cursor = '0';
  let searches = 0;
  /** Keys scanned by the whole search so far. */
  let scanned = 0;
  /** Name that is being searched for. @type {ReturnType<typeof searchOf>} */
  let wanted;
  /** Path of the open folder. A search by name covers all folders. */
  let { folder } = linked;
  /** Undefined during a search by name, whose results are flat. @type {Listing | undefined} */
  let listing;
  /**
   * The listed keys by `latin1Of` their names, in the order of the scan.
   * @type {Map<string, { at: Described, row: HTMLElement }>}
   */
  const rows = new Map();
  let isClosed = false;
  const trail = h('div.trail');
  const time = readAt();
  const refresh = h('button.small', { id: 'refresh-keys', onclick: () => changed() }, 'Refresh');
  const list = h('ul.keys', { tabIndex: -1 });
  const searchAnew = () => void app.attempt(() => search(true));
  const more = button(app, 'button', { id: 'more-keys' }, 'More keys', () => search(false));
  const note = h('p.dim.note', { role: 'status' });
  const pane = new KeyPane(app, { changed: () => changed(), moved: () => showAddress() });
  const databases = h('select', {
    'aria-label': 'Database',
    onchange: () => {
      chosen = Number(databases['value']);
      enter('');
    },
  });
  const pattern = h('input', {
    type: 'search',
    placeholder: 'Part of a name, or a pattern: user:*',
    'aria-label': 'Part of a name, or a pattern',
    autocapitalize: 'none',
    spellcheck: false,
  });
  const type = h(
    'select',
    { 'aria-label': 'Type', onchange: searchAnew },
    h('option', { value: '' }, 'all types'),
    ['string', ...Object.keys(KINDS), DOCUMENT, BLOOM_FILTER, SUGGESTIONS].map((one) =>
      h('option', { value: one }, one),
    ),
  );

  const loadDatabases = async () => {
    const [info] = await runAll([['INFO', 'keyspace']]);
    const mayKnow = errorOf(info) === undefined;
    sizes = new Map(
      Object.entries(mayKnow ? infoOf(info) : {}).map(([name, text]) => [
        Number(name.slice(2)),
        Number(/keys=(\d+)/.exec(text)?.[1]),
      ]),
    );
    const shownSizes = [...(sizes.has(chosen) ? [] : [/** @type {const} */ ([chosen, 0])]), ...sizes];
    put(
      databases,
      shownSizes.map(([number, size]) => {
        const name = shard === '' ? `db ${number}` : `shard ${shard}`;
        const text = mayKnow ? `${name} · ${some(size, 'keys')}` : name;
        return h('option', { value: String(number), selected: number === chosen }, text);
      }),
    );
  };

  /** @param {boolean} isNew */
  const search = async (isNew) => {
    const own = ++searches;
    const db = chosen;
    if (isNew) {
      wanted = searchOf(pattern['value']);
      cursor = '0';
      scanned = 0;
      rows.clear();
      time.renew();
      listing = wanted === undefined ? new Listing(folder) : undefined;
      draw();
    }
    more.hidden = true;
    note.textContent = 'Searching…';
    const match = wanted?.match ?? listing?.match;
    const isFiltered = match !== '*' || type['value'] !== '';
    const rowsBefore = list.childElementCount;
    let sorted = 0;
    const isPageFull = () => list.childElementCount - rowsBefore >= KEYS_A_PAGE || sorted >= SORTED_A_PAGE;
    let step = wanted === undefined ? KEYS_A_PAGE : KEYS_A_STEP;
    const startedMs = Date.now();
    const [elsewhere] = isNew && wanted !== undefined ? await otherShardsOf(app, [wanted.key]) : [];
    if (own === searches && isNew && wanted !== undefined && elsewhere === undefined) await add([wanted.key], db, own);
    if (own !== searches) return;
    const isThere = rows.size > 0;
    while (cursor !== null && !isPageFull() && Date.now() - startedMs < SEARCH_MS) {
      /** @type {[string, Bytes[]]} */
      const [next, names] = await run(
        [
          'SCAN',
          cursor,
          'COUNT',
          step,
          ...(match === undefined || match === '*' ? [] : ['MATCH', match]),
          ...(type['value'] === '' ? [] : ['TYPE', type['value']]),
        ],
        { db },
      );
      if (own !== searches) return;
      cursor = next === '0' ? null : next;
      scanned += step;
      // Many keys may make few folders, so the steps grow until the page is full.
      step = Math.min(2 * step, KEYS_A_STEP);
      sorted += names.length;
      listing?.add(names);
      await add(
        names.filter((name) => name !== wanted?.key && listing?.hides(name) !== true),
        db,
        own,
      );
      if (own !== searches) return;
      if (isFiltered) note.textContent = `Searching… ${passed(db)}`;
    }
    if (own !== searches) return;
    more.hidden = cursor === null;
    more.textContent = isPageFull() ? 'More keys' : 'Continue search';
    note.textContent =
      list.childElementCount > 0
        ? ''
        : cursor !== null
          ? `None so far: ${passed(db)}.`
          : !isFiltered
            ? `There are no keys ${shard === '' ? 'here' : 'in this shard'}.`
            : wanted?.match === pattern['value'].trim()
              ? 'No key matches. To find *, ?, [ or \\ itself, write \\ before it.'
              : 'No key matches.';
    // A deleted key is in no list, so its history is reached by its name.
    if (!isNew || wanted === undefined || isThere || wanted.match === wanted.key.trim()) return;
    if (elsewhere === undefined) {
      const past = await pane.historyButton({ db, key: wanted.key });
      if (past && own === searches) note.append(` Was ${wanted.key} deleted? `, past);
    } else {
      const link = h('a', { href: app.consoleOfShard(elsewhere, linkOf(0, wanted.key)) }, `shard ${elsewhere.name}`);
      note.append(` A key named ${wanted.key} belongs to `, link, '.');
    }
  };

  /** Describes the progress of the search. @param {number} db */
  const passed = (db) => {
    const size = sizes.get(db) ?? scanned;
    return `${count(Math.min(scanned, size))} of ${some(size, 'keys')}`;
  };

  /** Adds the keys that still exist to the list. @param {Bytes[]} names @param {number} db @param {number} own */
  const add = async (names, db, own) => {
    const there = await described(names, db);
    if (own !== searches) return;
    for (const one of there)
      if (type['value'] === '' || type['value'] === one.type)
        rows.set(latin1Of(one.key), { at: one, row: keyRow(one) });
    draw();
  };

  /** @param {Described} one */
  const keyRow = (one) =>
    h(
      'li',
      h(
        'button',
        { title: shown(one.key), onclick: () => void app.attempt(() => open({ db: one.db, key: one.key })) },
        h(`i.type.${one.type}`, one.type),
        one.key === '' ? h('span.dim', '(empty name)') : h('span.mono', shown(one.key)),
        one.ttlMs >= 0 ? h('small', span(one.ttlMs / 1000)) : null,
      ),
    );

  const draw = () => {
    // A key that was alone in its folder may have got company.
    for (const [name, { at }] of rows) if (listing?.hides(at.key) === true) rows.delete(name);
    // The results of a search keep their order, in which an exact match is first.
    const listed = listing === undefined ? [...rows] : [...rows].sort(([a], [b]) => (a < b ? -1 : 1));
    const folders = (listing?.folders ?? []).map(({ keys: size, name, path }) =>
      h(
        'li',
        h(
          'button.folder',
          { title: shown(name), onclick: () => enter(path) },
          icon('folder'),
          h('span.mono', shown(name)),
          h('small', `${cursor === null ? '' : 'at least '}${some(size, 'keys')}`),
        ),
      ),
    );
    put(
      list,
      folders,
      listed.map(([, { row }]) => row),
    );
    showCurrent();
    const along =
      listing === undefined || folder === '' ? [] : [{ path: '', name: 'All keys' }, ...foldersAlong(folder)];
    put(
      trail,
      along.map(({ name, path }) => h('button.small', { onclick: () => enter(path) }, short(name))),
    );
  };

  const showCurrent = () => {
    const current = pane.at && rows.get(latin1Of(pane.at.key));
    for (const other of list.querySelectorAll('[aria-current]')) other.removeAttribute('aria-current');
    if (current?.at.db === pane.at?.db) current?.row.firstElementChild?.setAttribute('aria-current', 'true');
  };

  const address = () => hashOf({ at: pane.at, db: chosen, folder });

  /** Puts the open key into the URL, so that it can be copied or bookmarked. */
  const showAddress = () => {
    if (!isClosed) history.replaceState(null, '', address());
    showCurrent();
  };

  /** Opens a folder as a new entry of the browser's history, so that Back leaves it. @param {string} path */
  const enter = (path) => {
    folder = path;
    if (address() !== location.hash) history.pushState(null, '', address());
    if (document.activeElement !== databases) list.focus({ preventScroll: true });
    searchAnew();
  };

  /** Shows what the URL names, after Back, Forward or a link. */
  const follow = async () => {
    const { at, db, folder: path } = addressOf(location.hash);
    if (db !== chosen || path !== folder) {
      [chosen, folder] = [db, path];
      pattern['value'] = '';
      changed();
    }
    const isOpen = JSON.stringify([at?.db, at?.key]) === JSON.stringify([pane.at?.db, pane.at?.key]);
    if (!isOpen) await open(at);
  };

  const changed = () =>
    void app.attempt(async () => {
      await loadDatabases();
      await search(true);
    });

  /** @param {import('./key.js').Place | undefined} at */
  const open = async (at) => {
    if (!(await pane.open(at))) showAddress();
    else if (at !== undefined) bringIntoView();
  };
  /** Scrolls to the value on a narrow page, where it is below the list. */
  const bringIntoView = () => innerWidth < 900 && pane.node.scrollIntoView({ behavior: 'smooth' });
  const make = button(app, 'button', { id: 'new' }, 'New key', async () => {
    await pane.openNew(chosen);
    bringIntoView();
    pane.node.querySelector('input')?.focus({ preventScroll: true });
  });
  /** Has the browser ask before a reload drops typed text. @param {Event} event */
  const guard = (event) => pane.node.isConnected && draftsIn(pane.node).length > 0 && event.preventDefault();
  addEventListener('beforeunload', guard);

  return {
    node: h(
      'div.page',
      h(
        'div.bar',
        h('h1', shard === '' ? 'Keys' : `Keys of shard ${shard}`),
        h('div.actions', time.node, refresh, databases, newTypesOf(app).length > 0 && make),
      ),
      form(app, 'form.search', searchAnew, pattern, type, submit('button.main', {}, 'Find')),
      h('div.browser', h('div.card.found', trail, list, note, more), pane.node),
    ),
    update: once(async () => {
      // A linked key does not wait for the list, whose scan may be long.
      const opened = linked.at === undefined || pane.at !== undefined ? undefined : pane.open(linked.at);
      await Promise.all([opened, loadDatabases().then(() => search(true))]);
      if (opened !== undefined) bringIntoView();
    }),
    follow: () => void app.attempt(follow),
    mayLeave: () => mayDrop(pane.node),
    close: () => {
      isClosed = true;
      // Cancel a running search.
      searches++;
      removeEventListener('beforeunload', guard);
    },
  };
}

/** Returns the keys that still exist, with their types and TTLs. @param {Bytes[]} names @param {number} db */
async function described(names, db) {
  /** @type {Described[]} */
  const there = [];
  for (let at = 0; at < names.length; at += KEYS_A_REQUEST) {
    const part = names.slice(at, at + KEYS_A_REQUEST);
    const replies = await runAll(
      part.flatMap((key) => [
        ['TYPE', key],
        ['PTTL', key],
      ]),
      { db },
    );
    for (const [i, key] of part.entries()) {
      const type = errorOf(replies[2 * i]) === undefined ? String(replies[2 * i]) : '?';
      if (type !== 'none') there.push({ key, db, type, ttlMs: Number(replies[2 * i + 1]) });
    }
  }
  return there;
}

/**
 * Returns for each key the shard that has its slot, unless it is this one.
 * @param {import('./app.js').App} app @param {Bytes[]} names
 */
export async function otherShardsOf(app, names) {
  if (app.who.shard === '') return [];
  return (await runAll(names.map((key) => ['TYPE', key]))).map((reply) => {
    const [, slot] = /^MOVED (\d+) /.exec(String(reply?.error)) ?? [];
    const owner = slot === undefined ? undefined : ownerOf(app.shards, Number(slot));
    return owner?.name === app.who.shard ? undefined : owner;
  });
}

/** Wraps an action so that it is skipped after its first success. @param {() => Promise<void>} what */
export function once(what) {
  let isDone = false;
  return async () => {
    if (isDone) return;
    isDone = true;
    try {
      await what();
    } catch (error) {
      isDone = false;
      throw error;
    }
  };
}
