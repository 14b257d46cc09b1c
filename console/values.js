// The types of collections, and how their rows are read and found. Values are read in pages, never whole.
import { HASH, LIST, SET, SORTED_SET, STREAM } from './changes.js';
import { field, filledText, invalid, scoreIn } from './forms.js';
import { shown } from './format.js';

/** @typedef {import('./format.js').Bytes} Bytes */
/** @typedef {import('./api.js').Command} Command */
/** @typedef {import('./forms.js').Control} Control */
/**
 * A field, an index, a member or an id, with its value or score.
 * @typedef {{ name: Bytes, value?: Bytes, rank?: number }} Row
 */
/**
 * Start of a page: a cursor, an index or a bound of a range, or the one row to read.
 * @typedef {string | number | { only: string }} From
 */
/**
 * A page of rows, and the start of the next page; null: there is none.
 * @typedef {{ rows: Row[], next: From | null }} Stretch
 */
/** @typedef {{ key: Bytes, isReversed: boolean, ask: (command: Command) => Promise<any> }} Source */
/**
 * `orders` names the reversed order, which is shown first, and the stored one. `read` begins at the first row if `from`
 * is undefined. `find` returns the start of a page with the row that was typed into `input`, if there is such a row.
 * `fields` are the labels of a new row's fields, and `verb` is that of its button. `ttls` reads TTLs of rows in ms.
 * @typedef {{
 *   length: string, unit: string, heads: string[], orders?: [string, string],
 *   read: (source: Source, from: From | undefined, count: number) => Promise<Stretch>,
 *   finds: string, find: (source: Source, input: Control) => Promise<From | undefined>,
 *   fields: string[], verb: string, changes: import('./changes.js').RowChanges,
 *   ttls?: (key: Bytes, names: Bytes[]) => Command,
 * }} Kind
 */

export const SCORE = 'Score';
/** Members shown above one that was found: its neighbours, and a margin for ranks that change meanwhile. */
const NEIGHBOURS = 3;

/** @param {Bytes[]} list @returns {Row[]} */
const pairs = (list) =>
  Array.from({ length: list.length / 2 }, (_, i) => ({ name: list[2 * i], value: list[2 * i + 1] }));
/** @param {string} cursor */
const after = (cursor) => (cursor === '0' ? null : cursor);
/** @param {Row[]} rows @param {From} from @param {number} count @returns {Stretch} */
const indexed = (rows, from, count) => ({ rows, next: rows.length < count ? null : Number(from) + count });

/** Returns the fields of a stream's entry, a line for each. @param {Bytes[]} fields */
export const entryText = (fields) =>
  pairs(fields)
    .map(({ name, value }) => `${shown(name)}: ${shown(value)}`)
    .join('\n');

/** @type {Kind['read']} */
async function readEntries({ ask, isReversed, key }, from, count) {
  const [command, first, last] = isReversed ? ['XREVRANGE', '+', '-'] : ['XRANGE', '-', '+'];
  /** @type {[string, Bytes[]][]} */
  const list = await ask([command, key, String(from ?? first), last, 'COUNT', count + 1]);
  const rows = list.slice(0, count).map(([name, fields]) => ({ name, value: entryText(fields) }));
  return { rows, next: list[count]?.[0] ?? null };
}

/** @type {Record<string, Kind>} */
export const KINDS = {
  hash: {
    length: 'HLEN',
    unit: 'fields',
    heads: ['Field', 'Value'],
    async read({ ask, key }, from = 0, count) {
      if (typeof from === 'object') {
        const value = await ask(['HGET', key, from.only]);
        return { rows: value === null ? [] : [{ name: from.only, value }], next: null };
      }
      const [cursor, list] = await ask(['HSCAN', key, from, 'COUNT', count]);
      return { rows: pairs(list), next: after(cursor) };
    },
    finds: 'field',
    find: async ({ ask, key }, { value: only }) => ((await ask(['HEXISTS', key, only])) === 1 ? { only } : undefined),
    fields: ['Field', 'Value'],
    verb: 'Set',
    changes: HASH,
    ttls: (key, names) => ['HPTTL', key, 'FIELDS', names.length, ...names],
  },
  list: {
    length: 'LLEN',
    unit: 'elements',
    heads: ['Index', 'Element'],
    async read({ ask, key }, from = 0, count) {
      /** @type {Bytes[]} */
      const list = await ask(['LRANGE', key, Number(from), Number(from) + count - 1]);
      const rows = list.map((value, i) => ({ name: String(Number(from) + i), value }));
      return indexed(rows, from, count);
    },
    finds: 'index',
    async find({ ask, key }, input) {
      if (!/^\s*-?\d+\s*$/.test(input['value'])) throw invalid(input, 'An index is a whole number; -1 is the last.');
      const [typed, length] = [Number(input['value']), await ask(['LLEN', key])];
      const index = typed < 0 ? length + typed : typed;
      return index >= 0 && index < length ? index : undefined;
    },
    fields: ['Element, at the end'],
    verb: 'Add',
    changes: LIST,
  },
  set: {
    length: 'SCARD',
    unit: 'members',
    heads: ['Member'],
    async read({ ask, key }, from = 0, count) {
      if (typeof from === 'object')
        return { rows: (await ask(['SISMEMBER', key, from.only])) === 1 ? [{ name: from.only }] : [], next: null };
      const [cursor, list] = await ask(['SSCAN', key, from, 'COUNT', count]);
      return { rows: list.map((/** @type {Bytes} */ name) => ({ name })), next: after(cursor) };
    },
    finds: 'member',
    find: async ({ ask, key }, { value: only }) => ((await ask(['SISMEMBER', key, only])) === 1 ? { only } : undefined),
    fields: ['Member'],
    verb: 'Add',
    changes: SET,
  },
  zset: {
    length: 'ZCARD',
    unit: 'members',
    heads: ['Member', SCORE],
    orders: ['Highest first', 'Lowest first'],
    async read({ ask, isReversed, key }, from = 0, count) {
      const range = [Number(from), Number(from) + count - 1, ...(isReversed ? ['REV'] : [])];
      const rows = pairs(await ask(['ZRANGE', key, ...range, 'WITHSCORES']));
      rows.forEach((row, i) => (row.rank = Number(from) + i + 1));
      return indexed(rows, from, count);
    },
    finds: 'member',
    async find({ ask, isReversed, key }, { value: member }) {
      const rank = await ask([isReversed ? 'ZREVRANK' : 'ZRANK', key, member]);
      return rank === null ? undefined : Math.max(0, rank - NEIGHBOURS);
    },
    fields: ['Member', SCORE],
    verb: 'Set',
    changes: SORTED_SET,
  },
  stream: {
    length: 'XLEN',
    unit: 'entries',
    heads: ['Id', 'Fields'],
    orders: ['Newest first', 'Oldest first'],
    read: readEntries,
    finds: 'id',
    async find(source, input) {
      const id = String(input['value']).trim();
      if (!/^\d+(-\d+)?$/.test(id)) throw invalid(input, 'An id is a Unix time in ms, alone or with -number.');
      return (await readEntries(source, id, 1)).rows.length === 0 ? undefined : id;
    },
    fields: ['Field', 'Value'],
    verb: 'Add',
    changes: STREAM,
  },
};

/** Returns the fields for a new row, and a function that checks and returns their values. @param {Kind} kind */
export function rowFields({ fields }) {
  const inputs = fields.map((label) => field(label));
  /** @returns {string[]} */
  const read = () =>
    inputs.map((input, i) => (i === 0 ? filledText(input) : fields[i] === SCORE ? scoreIn(input) : input['value']));
  return { inputs, read };
}
