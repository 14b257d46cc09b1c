// Keyspace events of each command, as in Redis 7.0. Most commands have one event for each key that they change.
// test/commands/differential-notifications.test.ts compares all write commands with redis-server.
import type { NotificationClass } from '../../base/notification-classes.ts';
import { parseStringOptions, stringOptions } from '../../commands/arguments.ts';
import type { Args } from '../../resp/args.ts';

export interface ChangedKey {
  readonly db: number;
  /** Latin1. */
  readonly key: string;
  readonly isNew: boolean;
  isGone: boolean;
  readonly hasDeadline: boolean;
}

export type Tell = (letter: NotificationClass, event: string, key: ChangedKey) => void;
type Rule = (tell: Tell, args: Args, keys: readonly ChangedKey[]) => void;

/** Publishes the event, and "del" after it if the key is gone. */
const each =
  (letter: NotificationClass, event: string | ((args: Args) => string)): Rule =>
  (tell, args, keys) => {
    const name = typeof event === 'string' ? event : event(args);
    for (const key of keys) {
      if (key.isNew) tell('n', 'new', key);
      tell(letter, name, key);
      if (key.isGone) tell('g', 'del', key);
    }
  };

/** Publishes the event, or only "del" if the key is gone. */
const either =
  (letter: NotificationClass, event: string | ((args: Args) => string)): Rule =>
  (tell, args, keys) => {
    for (const key of keys) {
      if (key.isNew) tell('n', 'new', key);
      if (key.isGone) tell('g', 'del', key);
      else tell(letter, typeof event === 'string' ? event : event(args), key);
    }
  };

const hasWord = (args: Args, from: number, ...words: string[]): boolean => {
  for (let i = from; i < args.count; i++) if (words.some((word) => args.is(i, word))) return true;
  return false;
};

const set =
  (expires: (args: Args) => boolean): Rule =>
  (tell, args, keys) => {
    for (const key of keys) {
      if (key.isNew) tell('n', 'new', key);
      tell('$', 'set', key);
      if (expires(args)) tell('g', 'expire', key);
    }
  };

const setFields: Rule = (tell, _args, keys) => {
  for (const key of keys) {
    if (key.isNew) tell('n', 'new', key);
    tell('h', 'hset', key);
  }
};

/** Publishes an event for each value, even of the same key. MSETEX counts its pairs, and may set a deadline. */
const setMany: Rule = (tell, args, keys) => {
  const byName = new Map(keys.map((key) => [key.key, key]));
  const known = new Set<ChangedKey>();
  const [from, to] = args.is(0, 'MSETEX') ? [2, 2 + 2 * args.integer(1)] : [1, args.count];
  const expires = hasWord(args, to, 'EX', 'PX', 'EXAT', 'PXAT');
  for (let i = from; i < to; i += 2) {
    const key = byName.get(args.latin1(i));
    if (key === undefined) continue;
    if (key.isNew && !known.has(key)) tell('n', 'new', key);
    known.add(key);
    if (expires) tell('g', 'expire', key);
    tell('$', 'set', key);
  }
};

/**
 * Publishes the events of an element that moves between the ends `from` and `to` of two lists, at arguments 1 and 2.
 * The target's event comes first.
 */
const moveElement =
  (from: (args: Args) => string, to: (args: Args) => string): Rule =>
  (tell, args, keys) => {
    const target = keys.find(({ key }) => key === args.latin1(2));
    const source = keys.find(({ key }) => key === args.latin1(1));
    if (target === undefined || source === undefined) return;
    if (target.isNew) tell('n', 'new', target);
    tell('l', `${to(args)}push`, target);
    tell('l', `${from(args)}pop`, source);
    if (source.isGone) tell('g', 'del', source);
  };

const arrive = (tell: Tell, letter: NotificationClass, event: string, key: ChangedKey | undefined): void => {
  if (key === undefined) return;
  tell('n', 'new', key);
  tell(letter, event, key);
};

const rename: Rule = (tell, args, keys) => {
  const target = keys.find(({ key }) => key === args.latin1(2));
  const source = keys.find(({ key }) => key === args.latin1(1));
  if (target === undefined || source === undefined || target === source) return;
  tell('n', 'new', target);
  tell('g', 'rename_from', source);
  tell('g', 'rename_to', target);
};

const move: Rule = (tell, _args, keys) => {
  const target = keys.find(({ isGone }) => !isGone);
  const source = keys.find(({ isGone }) => isGone);
  if (target === undefined || source === undefined) return;
  tell('n', 'new', target);
  tell('g', 'move_from', source);
  tell('g', 'move_to', target);
};

const moveMember: Rule = (tell, args, keys) => {
  for (const key of keys) each('s', key.key === args.latin1(1) ? 'srem' : 'sadd')(tell, args, [key]);
};

/** Publishes the events of an expired key, or of a hash with expired fields. The key is gone with the last field. */
export const tellExpired = (tell: Tell, key: ChangedKey): void => {
  if (key.isGone && key.hasDeadline) return tell('x', 'expired', key);
  tell('h', 'hexpired', key);
  if (key.isGone) tell('g', 'del', key);
};

const left = (): string => 'l';
const right = (): string => 'r';
const side =
  (at: number) =>
  (args: Args): string =>
    args.is(at, 'LEFT') ? 'l' : 'r';
/** Finds the event by the end that LMPOP and its like name after the keys. */
const popped =
  (from: number, word: string, one: string, other: string) =>
  (args: Args): string =>
    args.is(from + 1 + args.integer(from), word) ? one : other;
const nothing: Rule = () => undefined;

/** Bloom filters have no events of their own, as in Redis 8. */
const onlyNew: Rule = (tell, _args, keys) => {
  for (const key of keys) if (key.isNew) tell('n', 'new', key);
};
const expire = either('g', 'expire');
const del = either('g', 'del');

/** Publishes the events of a value that a memcached client has stored. An exptime in the past deletes the key. */
const storeItem =
  (event: string): Rule =>
  (tell, args, keys) => {
    either('$', event)(tell, args, keys);
    for (const key of keys) if (event === 'set' && key.hasDeadline && !key.isGone) tell('g', 'expire', key);
  };

/** An item that is only marked stale has no event, unless the option T gives it a deadline. */
const removeItem: Rule = (tell, args, keys) => {
  const setsDeadline = [3, 4, 5].some((i) => i < args.count && args.latin1(i).startsWith('T'));
  if (keys[0]?.isGone === true || setsDeadline) touchItem(tell, args, keys);
};

const touchItem: Rule = (tell, args, keys) =>
  either('g', keys[0]?.hasDeadline === true ? 'expire' : 'persist')(tell, args, keys);

/** Rules by command name; for a subcommand its own word. */
export const EVENT_RULES: Readonly<Record<string, Rule>> = {
  set: set((args) => parseStringOptions(args, 3, 'set') && stringOptions.expireAt !== 0),
  setex: set(() => true),
  psetex: set(() => true),
  setnx: set(() => false),
  getset: set(() => false),
  mset: setMany,
  msetnx: setMany,
  msetex: setMany,
  getex: either('g', (args) => (hasWord(args, 2, 'PERSIST') ? 'persist' : 'expire')),
  getdel: del,
  delex: del,
  delifeq: del,
  append: each('$', 'append'),
  setrange: each('$', 'setrange'),
  incr: each('$', 'incrby'),
  decr: each('$', 'incrby'),
  incrby: each('$', 'incrby'),
  decrby: each('$', 'incrby'),
  incrbyfloat: each('$', 'incrbyfloat'),
  // INCREX reports a change of the deadline itself.
  increx: either('$', (args) => (hasWord(args, 2, 'BYFLOAT') ? 'incrbyfloat' : 'incrby')),
  setbit: each('$', 'setbit'),
  bitfield: each('$', 'setbit'),
  bitop: either('$', 'set'),
  pfadd: each('$', 'pfadd'),
  pfmerge: each('$', 'pfadd'),
  pfdebug: nothing,

  hset: each('h', 'hset'),
  hmset: each('h', 'hset'),
  hsetnx: each('h', 'hset'),
  hincrby: each('h', 'hincrby'),
  hincrbyfloat: each('h', 'hincrbyfloat'),
  hdel: each('h', 'hdel'),
  // These commands report changes of deadlines and fields themselves.
  hsetex: setFields,
  hexpire: nothing,
  hexpireat: nothing,
  hpexpire: nothing,
  hpexpireat: nothing,
  hpersist: nothing,
  hgetdel: nothing,
  hgetex: nothing,

  lpush: each('l', 'lpush'),
  lpushx: each('l', 'lpush'),
  rpush: each('l', 'rpush'),
  rpushx: each('l', 'rpush'),
  linsert: each('l', 'linsert'),
  lset: each('l', 'lset'),
  lrem: each('l', 'lrem'),
  ltrim: each('l', 'ltrim'),
  lpop: each('l', 'lpop'),
  blpop: each('l', 'lpop'),
  rpop: each('l', 'rpop'),
  brpop: each('l', 'rpop'),
  lmpop: each('l', popped(1, 'LEFT', 'lpop', 'rpop')),
  blmpop: each('l', popped(2, 'LEFT', 'lpop', 'rpop')),
  rpoplpush: moveElement(right, left),
  brpoplpush: moveElement(right, left),
  lmove: moveElement(side(3), side(4)),
  blmove: moveElement(side(3), side(4)),

  sadd: each('s', 'sadd'),
  srem: each('s', 'srem'),
  spop: each('s', 'spop'),
  smove: moveMember,
  sinterstore: either('s', 'sinterstore'),
  sunionstore: either('s', 'sunionstore'),
  sdiffstore: either('s', 'sdiffstore'),

  zadd: each('z', (args) => (hasWord(args, 2, 'INCR') ? 'zincr' : 'zadd')),
  zincrby: each('z', 'zincr'),
  geoadd: each('z', 'zadd'),
  zrem: each('z', 'zrem'),
  zremrangebyrank: each('z', 'zremrangebyrank'),
  zremrangebyscore: each('z', 'zremrangebyscore'),
  zremrangebylex: each('z', 'zremrangebylex'),
  zpopmin: each('z', 'zpopmin'),
  bzpopmin: each('z', 'zpopmin'),
  zpopmax: each('z', 'zpopmax'),
  bzpopmax: each('z', 'zpopmax'),
  zmpop: each('z', popped(1, 'MIN', 'zpopmin', 'zpopmax')),
  bzmpop: each('z', popped(2, 'MIN', 'zpopmin', 'zpopmax')),
  zunionstore: either('z', 'zunionstore'),
  zinterstore: either('z', 'zinterstore'),
  zdiffstore: either('z', 'zdiffstore'),
  zrangestore: either('z', 'zrangestore'),
  geosearchstore: either('z', 'geosearchstore'),
  georadius: either('z', 'georadiusstore'),
  georadiusbymember: either('z', 'georadiusstore'),

  xadd: each('t', 'xadd'),
  xdel: each('t', 'xdel'),
  // These commands report deleted entries themselves.
  xdelex: nothing,
  xackdel: nothing,
  xtrim: each('t', 'xtrim'),
  xsetid: each('t', 'xsetid'),
  // These commands change only who has read what. New consumers are reported by themselves.
  xack: nothing,
  xnack: nothing,
  xcfgset: nothing,
  xidmprecord: nothing,
  xclaim: nothing,
  xautoclaim: nothing,
  xreadgroup: nothing,
  createconsumer: nothing,
  create: each('t', 'xgroup-create'),
  delconsumer: each('t', 'xgroup-delconsumer'),
  destroy: each('t', 'xgroup-destroy'),
  setid: each('t', 'xgroup-setid'),

  'bf.reserve': onlyNew,
  'bf.add': onlyNew,
  'bf.madd': onlyNew,
  'bf.insert': onlyNew,
  'bf.loadchunk': onlyNew,

  // Subcommands of MEMCACHED.
  store: storeItem('set'),
  count: storeItem('incrby'),
  vivify: (tell, args, keys) => (keys[0]?.isNew === true ? storeItem('set') : touchItem)(tell, args, keys),
  fetch: touchItem,
  remove: removeItem,
  flags: nothing,
  flush: nothing,

  del,
  unlink: del,
  expire,
  expireat: expire,
  pexpire: expire,
  pexpireat: expire,
  persist: each('g', 'persist'),
  rename,
  renamenx: rename,
  move,
  copy: (tell, _args, keys) => arrive(tell, 'g', 'copy_to', keys[0]),
  restore: (tell, args, keys) =>
    keys[0]?.isGone === true ? del(tell, args, keys) : arrive(tell, 'g', 'restore', keys[0]),
  sort: either('l', 'sortstore'),
  flushall: nothing,
  flushdb: nothing,
  swapdb: nothing,
  // Records of the nodes' own, for expired and evicted keys.
  expired: (tell, _args, keys) => keys.forEach((key) => tellExpired(tell, key)),
  evicted: (tell, _args, keys) => keys.forEach((key) => tell('e', 'evicted', key)),
};
