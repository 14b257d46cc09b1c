// Commands to read and change values of each type. Values are read in pages, never whole.

/** @typedef {import('./format.js').Bytes} Bytes */
/** @typedef {import('./api.js').Command} Command */
/**
 * A page of rows, and the start of the next page; null: there is none.
 * @typedef {{ rows: Bytes[][], next: string | number |
 * null }} Stretch
 */
/**
 * `one` reads a row's value, so that it can be shown before it is replaced. `ttls` reads the rows' remaining TTLs in
 * ms, and `expire` sets one.
 * @typedef {{
 *   length: string, unit: string, heads: string[],
 *   read: (key: Bytes, from: string | number, count: number) => Command,
 *   rows: (reply: any, from: any, count: number) => Stretch,
 *   fields: string[],
 *   add: (key: Bytes, values: string[]) => Command,
 *   remove?: (key: Bytes, row: Bytes[]) => Command,
 *   one?: (key: Bytes, name: Bytes) => Command,
 *   ttls?: (key: Bytes, names: Bytes[]) => Command,
 *   expire?: (key: Bytes, name: Bytes, seconds: string) => Command,
 * }} Kind
 */

/** @param {Bytes[]} list @returns {Bytes[][]} */
const pairs = (list) => Array.from({ length: list.length / 2 }, (_, i) => list.slice(2 * i, 2 * i + 2));
/** @param {string} cursor */
const after = (cursor) => (cursor === '0' ? null : cursor);

/** @type {Record<string, Kind>} */
export const KINDS = {
  hash: {
    length: 'HLEN',
    unit: 'fields',
    heads: ['Field', 'Value'],
    read: (key, from, count) => ['HSCAN', key, from, 'COUNT', count],
    rows: ([cursor, list]) => ({ rows: pairs(list), next: after(cursor) }),
    fields: ['Field', 'Value'],
    add: (key, [field = '', value = '']) => ['HSET', key, field, value],
    remove: (key, [field = '']) => ['HDEL', key, field],
    one: (key, field) => ['HGET', key, field],
    ttls: (key, names) => ['HPTTL', key, 'FIELDS', names.length, ...names],
    expire: (key, name, seconds) => ['HEXPIRE', key, seconds, 'FIELDS', 1, name],
  },
  list: {
    length: 'LLEN',
    unit: 'elements',
    heads: ['Place', 'Element'],
    read: (key, from, count) => ['LRANGE', key, from, Number(from) + count - 1],
    rows: (list, from, count) => ({
      rows: list.map((/** @type {Bytes} */ one, /** @type {number} */ i) => [String(Number(from) + i), one]),
      next: list.length < count ? null : Number(from) + count,
    }),
    fields: ['Element, at the end'],
    add: (key, [value = '']) => ['RPUSH', key, value],
  },
  set: {
    length: 'SCARD',
    unit: 'members',
    heads: ['Member'],
    read: (key, from, count) => ['SSCAN', key, from, 'COUNT', count],
    rows: ([cursor, list]) => ({ rows: list.map((/** @type {Bytes} */ one) => [one]), next: after(cursor) }),
    fields: ['Member'],
    add: (key, [member = '']) => ['SADD', key, member],
    remove: (key, [member = '']) => ['SREM', key, member],
  },
  zset: {
    length: 'ZCARD',
    unit: 'members',
    heads: ['Member', 'Score'],
    read: (key, from, count) => ['ZRANGE', key, from, Number(from) + count - 1, 'WITHSCORES'],
    rows: (list, from, count) => ({ rows: pairs(list), next: list.length < 2 * count ? null : Number(from) + count }),
    fields: ['Member', 'Score'],
    add: (key, [member = '', score = '']) => ['ZADD', key, score, member],
    remove: (key, [member = '']) => ['ZREM', key, member],
    one: (key, member) => ['ZSCORE', key, member],
  },
  stream: {
    length: 'XLEN',
    unit: 'entries',
    heads: ['Id', 'Fields'],
    read: (key, from, count) => ['XRANGE', key, from === 0 ? '-' : `(${from}`, '+', 'COUNT', count],
    rows: (list, _from, count) => ({
      rows: list.map((/** @type {[string, Bytes[]]} */ [id, fields]) => [
        id,
        pairs(fields)
          .map(([name, value]) => `${text(name)}: ${text(value)}`)
          .join('\n'),
      ]),
      next: list.length < count ? null : list.at(-1)[0],
    }),
    fields: ['Field', 'Value'],
    add: (key, [field = '', value = '']) => ['XADD', key, '*', field, value],
    remove: (key, [id = '']) => ['XDEL', key, id],
  },
};

/** @param {Bytes | undefined} bytes */
const text = (bytes) => (typeof bytes === 'object' ? `(${atob(bytes.base64).length} bytes)` : bytes);
