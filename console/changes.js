// The changes that the key browser can make: the commands of each, and what their replies mean. Every argument but the
// key has a default, so that the node can be asked whether the user may make a change before anything is typed.
import { shown } from './format.js';

/** @typedef {import('./format.js').Bytes} Bytes */
/** @typedef {import('./api.js').Command} Command */
/**
 * A precondition: nothing is written unless `read` still gives `reply`. `failure` gives the message for another reply.
 * `isOptional` says that the commands name their target, and so hit no other one without the precondition.
 * @typedef {{ key: Bytes, read: Command, reply: any, failure: (now: any) => string, isOptional?: boolean }} Seen
 */
/**
 * One atomic write. `said` turns its replies into a message. `whyNot` is there if the first command replies 0 or nil
 * when it does nothing, and is the message for that case. `accumulates` says that the change is not idempotent.
 * @typedef {{ commands: Command[], seen?: Seen | undefined, said: (replies: any[]) => string, whyNot?: string,
 * accumulates?: boolean }} Change
 */
/** @typedef {(key: Bytes, ...rest: any[]) => Change} MakeChange */

const NO_SUCH_KEY = 'There is no such key: it was deleted, or has expired.';
const CHANGED = 'Another client has changed this value. Refresh shows it.';
const CHANGED_OR_GONE = 'Another client has changed this value, or there is no such key any more. Refresh shows which.';
/** Largest value that is sent back as a precondition. With every byte escaped it still fits into a request. */
const SEEN_CHARS_MAX = 128 * 1024;
/** Redis removes elements of a list only by value, so the element first gets a value that no other one has. */
const REMOVED = `holdfast-console-removed-${crypto.getRandomValues(new Uint32Array(4)).join('-')}`;

/** @param {Command} command @param {string} done @param {string} whyNot @param {Seen} [seen] @returns {Change} */
const single = (command, done, whyNot, seen) => ({ commands: [command], seen, said: () => done, whyNot });

/**
 * Returns the precondition that a row still has the value shown, or none if the page does not show the row.
 * @param {'HGET' | 'ZSCORE'} read @param {Bytes} key @param {Bytes} name @param {Bytes | undefined} reply
 * @returns {Seen | undefined}
 */
function rowSeen(read, key, name, reply) {
  if (reply === undefined || JSON.stringify(reply).length > SEEN_CHARS_MAX) return undefined;
  const failure = (/** @type {any} */ now) =>
    now === null
      ? `${shown(name)} no longer exists.`
      : `${shown(name)} was changed by another client: the table now shows its value.`;
  return { key, read: [read, key, name], reply, failure, isOptional: true };
}

/**
 * Returns the precondition that the key still exists. Without it, a new row would make the key again, with no TTL.
 * @param {Bytes} key @param {string} type @returns {Seen}
 */
const keySeen = (key, type) => ({
  key,
  read: ['TYPE', key],
  reply: type,
  failure: () => NO_SUCH_KEY,
  isOptional: true,
});

/** @param {Bytes} key @param {Bytes} index @param {Bytes} reply @returns {Seen} */
const elementSeen = (key, index, reply) => ({
  key,
  read: ['LINDEX', key, index],
  reply,
  failure: () => `The element at ${shown(index)} was changed by another client: the table now shows the list as it is.`,
});

/** Changes that apply to keys of every type. @satisfies {Record<string, MakeChange>} */
export const KEY = {
  expire: (key, seconds = 1) => single(['EXPIRE', key, seconds], 'The TTL is set.', NO_SUCH_KEY),
  persist: (key) => single(['PERSIST', key], 'The TTL is removed.', 'The key has no TTL, or there is no such key.'),
  rename: (key, name = key) => single(['RENAMENX', key, name], 'Renamed.', `The key ${shown(name)} already exists.`),
  delete: (key) => single(['UNLINK', key], 'Deleted.', NO_SUCH_KEY),
};

/** @satisfies {Record<string, MakeChange>} */
export const TEXT = {
  replace: (key, text = '', old = '') =>
    single(['SET', key, text, 'IFEQ', old, 'KEEPTTL'], 'Written.', CHANGED_OR_GONE),
};

/** @satisfies {Record<string, MakeChange>} */
export const JSON_DOCUMENT = {
  // The second reply is the text as the node has stored it, which the next precondition needs.
  replace: (key, text = '', old = '') => ({
    commands: [
      ['JSON.SET', key, '$', text, 'XX'],
      ['JSON.GET', key],
    ],
    seen: { key, read: ['JSON.GET', key], reply: old, failure: (now) => (now === null ? NO_SUCH_KEY : CHANGED) },
    said: () => 'Written.',
  }),
};

/** @satisfies {Record<string, MakeChange>} */
export const FILTER = {
  add: (key, item = '') => ({
    commands: [['BF.INSERT', key, 'NOCREATE', 'ITEMS', item]],
    said: ([[isNew]]) => (isNew === 1 ? 'Added.' : 'This item was probably added before.'),
  }),
};

/** @satisfies {Record<string, MakeChange>} */
export const DICTIONARY = {
  add: (key, text = '') => ({
    commands: [['FT.SUGADD', key, text, '1', 'INCR']],
    said: () => 'Added.',
    accumulates: true,
  }),
};

/**
 * Changes of a collection's rows. `add` takes the form's values, the value that the table shows under the same name,
 * and a TTL. `edit` takes a row's name, the value shown and the new one; `remove` takes the first two.
 * @typedef {{ add: MakeChange, edit?: MakeChange, remove: MakeChange }} RowChanges
 */

/** @type {RowChanges} */
export const HASH = {
  add: (key, [name, value] = ['', ''], old, seconds) => ({
    commands: [['HSETEX', key, ...(seconds === undefined ? ['KEEPTTL'] : ['EX', seconds]), 'FIELDS', 1, name, value]],
    seen: rowSeen('HGET', key, name, old) ?? keySeen(key, 'hash'),
    said: () => 'Written.',
  }),
  edit: (key, name = '', old = '', value = '') =>
    single(
      ['HSETEX', key, 'FXX', 'KEEPTTL', 'FIELDS', 1, name, value],
      'Written.',
      'There is no such field.',
      rowSeen('HGET', key, name, old),
    ),
  remove: (key, name = '', old = '') =>
    single(['HDEL', key, name], 'Removed.', 'There is no such field.', rowSeen('HGET', key, name, old)),
};

/** @type {RowChanges} */
export const LIST = {
  add: (key, [element] = ['']) => ({
    ...single(['RPUSHX', key, element], 'Added at the end.', NO_SUCH_KEY),
    accumulates: true,
  }),
  edit: (key, index = '0', old = '', element = '') =>
    single(['LSET', key, index, element], 'Written.', NO_SUCH_KEY, elementSeen(key, index, old)),
  remove: (key, index = '0', old = '') => ({
    commands: [
      ['LSET', key, index, REMOVED],
      ['LREM', key, 1, REMOVED],
    ],
    seen: elementSeen(key, index, old),
    said: () => 'Removed.',
    accumulates: true,
  }),
};

/** @type {RowChanges} */
export const SET = {
  add: (key, [member] = ['']) =>
    single(['SADD', key, member], 'Added.', 'The set has this member already.', keySeen(key, 'set')),
  remove: (key, member = '') => single(['SREM', key, member], 'Removed.', 'There is no such member.'),
};

/** @type {RowChanges} */
export const SORTED_SET = {
  add: (key, [member, score] = ['', '0'], old) => ({
    commands: [['ZADD', key, score, member]],
    seen: rowSeen('ZSCORE', key, member, old) ?? keySeen(key, 'zset'),
    said: ([added]) => (added === 1 ? 'Added.' : 'The score is set.'),
  }),
  edit: (key, member = '', old = '0', score = '0') =>
    single(
      ['ZADD', key, 'XX', 'CH', score, member],
      'The score is set.',
      'The member has this score already, or no longer exists.',
      rowSeen('ZSCORE', key, member, old),
    ),
  remove: (key, member = '') => single(['ZREM', key, member], 'Removed.', 'There is no such member.'),
};

/** @type {RowChanges} */
export const STREAM = {
  add: (key, [name, value] = ['', '']) => ({
    commands: [['XADD', key, 'NOMKSTREAM', '*', name, value]],
    said: ([id]) => `Added as ${id}.`,
    whyNot: NO_SUCH_KEY,
    accumulates: true,
  }),
  remove: (key, id = '0') => single(['XDEL', key, id], 'Removed.', 'There is no such entry.'),
};

/**
 * Commands that make a key of each type but string.
 * @type {Record<string, (key: Bytes, values: string[]) => Command>}
 */
const FIRST_WRITES = {
  hash: (key, [name = '', value = '']) => ['HSET', key, name, value],
  list: (key, [element = '']) => ['RPUSH', key, element],
  set: (key, [member = '']) => ['SADD', key, member],
  zset: (key, [member = '', score = '']) => ['ZADD', key, score, member],
  stream: (key, [name = '', value = '']) => ['XADD', key, '*', name, value],
  'ReJSON-RL': (key, [text = '']) => ['JSON.SET', key, '$', text],
};

export const NEW_TYPES = ['string', ...Object.keys(FIRST_WRITES)];

/**
 * Returns the change that makes a key, unless its name is taken.
 * @param {Bytes} key @param {string} type @param {string[]} values @param {number} [seconds] @returns {Change}
 */
export function creation(key, type, values, seconds) {
  const taken = `The key ${shown(key)} already exists.`;
  const first = FIRST_WRITES[type]?.(key, values);
  if (first === undefined)
    return single(['SET', key, values[0] ?? '', 'NX', ...(seconds ? ['EX', seconds] : [])], 'Written.', taken);
  return {
    commands: [first, ...(seconds ? [['EXPIRE', key, seconds]] : [])],
    seen: { key, read: ['EXISTS', key], reply: 0, failure: () => taken },
    said: () => 'Written.',
  };
}
