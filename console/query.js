// A query on one index, and its results in pages. The URL holds the query, so that Back returns to it from a key.
import { fieldsOf, Refused, run, TooLarge } from './api.js';
import { card, h, put, table } from './dom.js';
import { short, shown } from './format.js';
import { form, submit } from './forms.js';
import { matchesText } from './json-text.js';
import { otherShardsOf } from './keys.js';
import { linkOf } from './links.js';

/** @typedef {import('./app.js').App} App */
/** @typedef {import('./format.js').Bytes} Bytes */
/** @typedef {import('./indexes.js').Info} Info */
/**
 * `index` and `sort` are names as they are shown; no `sort` means by score.
 * @typedef {{ index: string, text: string, sort: string, order: string, offset: number }} Query
 */

const RESULTS_A_PAGE = 20;
const COLUMNS_MAX = 6;
/** The default of 30 s is longer than the console waits for an answer. */
const TIMEOUT_MS = 5000;

/** @param {Partial<Query>} query */
export const queryLink = (query) =>
  `#indexes/${new URLSearchParams(Object.entries(query).map(([name, value]) => [name, String(value)]))}`;

/** @param {string} hash @returns {Query} */
export function linkedQuery(hash) {
  const given = Object.fromEntries(new URLSearchParams(hash.slice('#indexes/'.length)));
  const { index = '', text = '', sort = '', order, offset } = given;
  return { index, text, sort, order: order === 'DESC' ? order : 'ASC', offset: Number(offset) || 0 };
}

/** @param {App} app @param {Bytes} name @param {Info} info @param {Query} linked is run at once */
export function queryCard(app, name, { fields, keyType }, linked) {
  const readable = fields.filter(({ type }) => type !== 'VECTOR').map((field) => field.name);
  let searches = 0;
  const results = h('div', { id: 'results' });
  const text = h('input.mono', {
    id: 'query',
    type: 'search',
    value: linked.text,
    placeholder: 'words @tag:{a|b} @number:[1 9]',
    'aria-label': 'Query',
    autocapitalize: 'none',
    spellcheck: false,
  });
  const searchAnew = () =>
    show({ index: linked.index, text: text['value'], sort: sort['value'], order: order['value'], offset: 0 });
  /** @param {string} id @param {string} label @param {string[][]} options values and their texts @param {string} chosen */
  const select = (id, label, options, chosen) =>
    h(
      'select',
      { id, 'aria-label': label, onchange: searchAnew },
      options.map(([value, said]) => h('option', { value, selected: value === chosen }, said)),
    );
  const sorts = [['', 'best match first'], ...readable.map(shown).map((field) => [field, `by ${field}`])];
  const sort = select('sort', 'Sort', sorts, linked.sort);
  const orders = Object.entries({ ASC: 'ascending', DESC: 'descending' });
  const order = select('order', 'Order', orders, linked.order);
  const status = h('span.dim', { role: 'status' });
  const [previous, next] = ['Previous', 'Next'].map((label) => h('button.small', { disabled: true }, label));

  /** @param {Query} query */
  const search = async (query) => {
    const own = ++searches;
    order.hidden = query.sort === '';
    status.textContent = 'Searching…';
    const { total, keys, node } = await resultsOf(app, name, readable, keyType === 'JSON', query).catch((error) => {
      if (!(error instanceof Refused)) throw error;
      return { total: 0, keys: 0, node: h('p.fault', { role: 'alert' }, error.message) };
    });
    if (own !== searches) return;
    const { offset } = query;
    put(results, node);
    status.textContent = keys === 0 ? '' : `${offset + 1}–${offset + keys} of ${total.toLocaleString('en-US')}`;
    previous.disabled = offset <= 0;
    next.disabled = offset + keys >= total;
    previous.onclick = () => show({ ...query, offset: Math.max(0, offset - RESULTS_A_PAGE) });
    next.onclick = () => show({ ...query, offset: offset + RESULTS_A_PAGE });
  };
  /** @param {Query} query */
  const show = (query) => {
    history.replaceState(null, '', queryLink(query));
    void app.attempt(() => search(query));
  };
  void app.attempt(() => search(linked));
  return card(
    `Query ${short(name)}`,
    [h('div.actions', { id: 'pages' }, status, previous, next)],
    form(app, 'form.search', searchAnew, text, sort, order, submit('button.main', { id: 'find' }, 'Search')),
    results,
  );
}

/**
 * Returns a page as a table, with the number of its keys and of all matches.
 * @param {App} app @param {Bytes} name @param {Bytes[]} fields @param {boolean} isJson @param {Query} query
 */
async function resultsOf(app, name, fields, isJson, query) {
  const sort = fields.filter((field) => shown(field) === query.sort);
  // Dialect 3 reads queries as 2 does, but returns all matches of a path, not only the first.
  const command = [
    ...['FT.SEARCH', name, query.text.trim() || '*', 'DIALECT', 3, 'TIMEOUT', TIMEOUT_MS],
    ...['LIMIT', query.offset, RESULTS_A_PAGE, ...sort.flatMap((field) => ['SORTBY', field, query.order])],
  ];
  let columns = [...new Set([...fields.slice(0, COLUMNS_MAX), ...sort])];
  // Columns come back under their numbers, since a name may have any bytes.
  const ask = () => run([...command, 'RETURN', 3 * columns.length, ...columns.flatMap((one, i) => [one, 'AS', i])]);
  const [total, ...items] = await ask().catch((error) => {
    if (!(error instanceof TooLarge)) throw error;
    columns = [];
    return ask();
  });
  /** @type {Bytes[]} */
  const keys =
    columns.length === 0 ? items : items.filter((/** @type {any} */ _, /** @type {number} */ i) => i % 2 === 0);
  const shards = await otherShardsOf(app, keys);
  const cellText = (/** @type {Bytes | undefined} */ value) =>
    short(isJson && typeof value === 'string' ? matchesText(value) : value);
  const rows = keys.map((key, i) => {
    const [shard, link, values] = [shards[i], linkOf(0, key), fieldsOf(items[2 * i + 1])];
    return [
      h('a.mono.cell', { href: shard ? app.consoleOfShard(shard, link) : link }, short(key)),
      ...columns.map((_, column) => h('span.mono.cell', cellText(values[column]))),
    ];
  });
  const note = columns.length === 0 && fields.length > 0 && h('p.dim', 'The values are too large to show here.');
  return {
    total,
    keys: keys.length,
    node: h('div', note, table(['Key', ...columns.map(short)], rows, 'No key matches.')),
  };
}
