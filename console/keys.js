// The key browser: shows keys in folders, finds them by a part of their name or by a pattern, and opens one.
import { errorOf, infoOf, run, runAll } from './api.js';
import { DOCUMENT } from './document.js';
import { h, icon, put } from './dom.js';
import { foldersAlong, Listing } from './folders.js';
import { count, short, shown, some, span } from './format.js';
import { historyButton, showKey } from './key.js';
import { linkedKey, linkOf } from './links.js';
import { newKey } from './new-key.js';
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
  const linked = linkedKey(location.hash);
  /** The database being searched. An open key keeps its own database. */
  let chosen = linked?.db ?? 0;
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
  let folder = '';
  /** Undefined during a search by name, whose results are flat. @type {Listing | undefined} */
  let listing;
  /** Rows of the listed keys, in the order of the scan. @type {{ key: Bytes, row: HTMLElement }[]} */
  let rows = [];
  const trail = h('div.trail');
  const list = h('ul.keys');
  const more = h('button', { onclick: () => void app.attempt(() => search(false)) }, 'More keys');
  const note = h('p.dim.note', { role: 'status' });
  const value = h('div.value', h('p.none', 'Select a key to see its value.'));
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
    { 'aria-label': 'Type', onchange: () => void app.attempt(() => search(true)) },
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
      rows = [];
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
    const isThere = rows.length > 0;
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
    if (elsewhere === undefined)
      note.append(` Was ${wanted.key} deleted? `, historyButton(app, value, { db, key: wanted.key }, changed));
    else {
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
      if (type['value'] === '' || type['value'] === one.type) rows.push({ key: one.key, row: keyRow(one) });
    draw();
  };

  /** @param {Described} one */
  const keyRow = (one) =>
    h(
      'li',
      h(
        'button',
        {
          title: shown(one.key),
          onclick: (/** @type {Event} */ event) => {
            for (const other of list.querySelectorAll('[aria-current]')) other.removeAttribute('aria-current');
            /** @type {HTMLElement} */ (event.currentTarget).setAttribute('aria-current', 'true');
            void app.attempt(() => open(one));
          },
        },
        h(`i.type.${one.type}`, one.type),
        h('span.mono', shown(one.key)),
        one.ttlMs >= 0 ? h('small', span(one.ttlMs / 1000)) : null,
      ),
    );

  const draw = () => {
    // A key that was alone in its folder may have got company.
    rows = rows.filter(({ key }) => listing?.hides(key) !== true);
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
      rows.map(({ row }) => row),
    );
    const along =
      listing === undefined || folder === '' ? [] : [{ path: '', name: 'All keys' }, ...foldersAlong(folder)];
    put(
      trail,
      along.map(({ name, path }) => h('button.small', { onclick: () => enter(path) }, short(name))),
    );
  };

  /** @param {string} path */
  const enter = (path) => {
    folder = path;
    void app.attempt(() => search(true));
  };

  const changed = () =>
    void app.attempt(async () => {
      await loadDatabases();
      await search(true);
    });

  /** @param {import('./key.js').Place} at */
  const open = async (at) => {
    // Put the key into the URL, so that it can be copied or bookmarked, without reloading.
    history.replaceState(null, '', linkOf(at.db, at.key));
    await showKey(app, value, at, changed);
    bringIntoView();
  };
  /** Scrolls to the value on a narrow page, where it is below the list. */
  const bringIntoView = () => innerWidth < 900 && value.scrollIntoView({ behavior: 'smooth' });
  const make = h(
    'button',
    {
      id: 'new',
      onclick: () => {
        put(
          value,
          newKey(app, chosen, (at) => {
            changed();
            void app.attempt(() => open(at));
          }),
        );
        bringIntoView();
        value.querySelector('input')?.focus({ preventScroll: true });
      },
    },
    'New key',
  );

  return {
    node: h(
      'div.page',
      h(
        'div.bar',
        h('h1', shard === '' ? 'Keys' : `Keys of shard ${shard}`),
        h('div.actions', databases, app.mayWrite && make),
      ),
      h(
        'form.search',
        {
          onsubmit: (/** @type {Event} */ event) => {
            event.preventDefault();
            void app.attempt(() => search(true));
          },
        },
        pattern,
        type,
        h('button.main', { type: 'submit' }, 'Find'),
      ),
      h('div.browser', h('div.card.found', trail, list, note, more), value),
    ),
    update: once(async () => {
      await loadDatabases();
      await search(true);
      if (linked !== undefined) await open(linked);
    }),
    // Cancels a running search.
    close: () => searches++,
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
