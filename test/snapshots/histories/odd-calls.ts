// Calls beyond those of any-command.ts, which names a few small values and keeps to what redis-server specifies: values
// of every size, arguments that reach into them, and the misuses that Redis tolerates.
import type { Prng } from '../../../src/base/prng.ts';
import type { Make, Situation, Arg } from '../any-command.ts';

/** Most elements that one call adds. A tree of 2,051 has three levels even if all its nodes are full. */
const MANY = 3000;

/** Limits of the packed forms that a run may choose, with Redis's defaults. */
export const LIMITS = {
  'hash-max-listpack-entries': [0, 6, 128, 512],
  'hash-max-listpack-value': [8, 64],
  'zset-max-listpack-entries': [0, 6, 128, 512],
  'zset-max-listpack-value': [8, 64],
  'set-max-intset-entries': [0, 6, 512],
  'set-max-listpack-entries': [0, 6, 128, 512],
  'set-max-listpack-value': [8, 64, 100],
  'list-max-listpack-size': [1, 6, 128, -1, -2],
  'stream-node-max-entries': [1, 1, 2, 6, 100],
  'stream-node-max-bytes': [0, 200, 4096],
  'hll-sparse-max-bytes': [50, 3000],
} as const;

const times = (count: number, make: (i: number) => Arg[]): Arg[] =>
  Array.from({ length: count }, (_, i) => make(i)).flat();
/** Returns the key of a type that grows, or now and then the one with an earlier large value. */
const key = (prefix: string, { random }: Pick<Situation, 'random'>): string => prefix + (random.chance(0.8) ? 0 : 1);

/** Value that a call is to change. */
export interface Target extends Situation {
  readonly key: string;
  /** Number of elements at which the value changes its form, or begins another block; undefined for a large value. */
  readonly limit: number | undefined;
}

/** Returns a number of elements: just below, at or above the limit, or enough for a tree of several levels. */
const size = ({ random, limit }: Target): number =>
  limit === undefined ? random.pick([700, MANY]) : Math.max(1, limit + random.between(-1, 1));

/** Returns different numbers below the count, or below twice as much: rising, falling or shuffled. */
function numbers(at: Target): number[] {
  const step = at.random.between(1, 2);
  const all = Array.from({ length: size(at) }, (_, i) => i * step);
  return at.random.pick([() => all, () => all.reverse(), () => at.random.shuffle(all)])();
}

/** Returns a maker of texts, of which a few may be as long as a packed value allows, or longer. */
function texts({ random }: Situation, letter: string): (n: number) => string {
  const length = random.pick([0, 0, 0, 0, 0, 8, 9, 64, 65, 300]);
  return (n) => `${letter}${n}`.padEnd(n % 20 === 5 ? length : 0, '.');
}

/** Returns a script that calls a command for each of the numbers, which it has as `n`. */
const forEach = (call: string, name: string, all: readonly number[], after = ''): Arg[] => [
  ...['EVAL', `for _, n in ipairs(ARGV) do redis.pcall(${call}) end ${after}`, 1, name],
  ...all,
];

const scoreMaker = ({ random }: Situation): ((n: number) => Arg) =>
  random.pick<(n: number) => Arg>([
    () => random.below(100_000),
    () => random.below(3),
    () => random.pick(['0', '-0']),
    () => random.pick(['inf', '-inf', '0.1', '1e300']),
    (n) => n,
  ]);

function zadd(at: Target): Arg[] {
  const [score, member] = [scoreMaker(at), texts(at, 'm')];
  return ['ZADD', at.key, ...numbers(at).flatMap((n) => [score(n), member(n)])];
}

function hset(at: Target): Arg[] {
  const value = texts(at, 'v');
  return ['HSET', at.key, ...numbers(at).flatMap((n) => [`f${n}`, n % 3 === 0 ? n : value(n)])];
}

function hpexpire(at: Target): Arg[] {
  const call = `'HPEXPIRE', KEYS[1], ${at.random.pick(['n % 7 * 3000 + 1', '1e7 - n'])}, 'FIELDS', 1, 'f' .. n`;
  return forEach(call, at.key, numbers(at));
}

function members(at: Target): Arg[] {
  const factor = at.random.pick([1, 1, 70_000, 2 ** 33]);
  return numbers(at).map<Arg>(at.random.chance(0.5) ? texts(at, 'e') : (n) => n * factor);
}

function document(at: Target): string {
  const all = numbers(at);
  const value = texts(at, 'v');
  const list = all.map((n) => (n % 3 === 0 ? value(n) : n / 2));
  return JSON.stringify({ n: 1, s: 'x', list, o: Object.fromEntries(all.slice(0, 200).map((n) => [`k${n}`, n])) });
}

function xadd(at: Target): Arg[] {
  const id = at.random.pick(["n .. '-0'", "n .. '-0'", "n .. '-*'", "'IDMP', 'p' .. n % 70, n, '*'"]);
  const rising = numbers(at).sort((a, b) => a - b);
  const groups = "for i = 1, 2 do redis.pcall('XGROUP', 'CREATE', KEYS[1], 'g' .. i, 0) end";
  return forEach(`'XADD', KEYS[1], ${id}, 'f' .. n % 2, n`, at.key, rising, groups);
}

function xreadgroup(at: Target): Arg[] {
  const consumer = at.random.pick(["'alice'", "'c' .. n"]);
  const call = `'XREADGROUP', 'GROUP', 'g1', ${consumer}, 'COUNT', 1, 'STREAMS', KEYS[1], '>'`;
  return forEach(call, at.key, numbers(at));
}

/** Returns ids of entries, with runs of neighbours so that whole blocks go. */
function ids(at: Target): Arg[] {
  const run = at.random.pick([1, 25]);
  return numbers(at).map((n) => `${n + Math.floor(n / run) * run}-0`);
}

const xdel = (at: Target): Arg[] => ['XDEL', at.key, ...ids(at)];
const place = ({ random }: Situation): Arg[] => [13 + random.below(200) / 100, 37 + random.below(140) / 100];
const stringBytes = ({ random }: Situation): number => random.pick([44, 256, 4096, 70_000]) + random.between(-1, 1);

/** Values of one type. */
export interface Family {
  /** Groups of their commands. */
  readonly groups: readonly string[];
  /** First letters of the keys. */
  readonly prefix: string;
  readonly limits: ReadonlyArray<keyof typeof LIMITS>;
  /** Calls that add many elements, and calls that then remove or change many. */
  readonly grow: ReadonlyArray<(at: Target) => Arg[]>;
  readonly churn: ReadonlyArray<(at: Target) => Arg[]>;
}

export const FAMILIES: readonly Family[] = [
  {
    groups: ['sorted-set', 'geo'],
    prefix: 'z',
    limits: ['zset-max-listpack-entries', 'zset-max-listpack-value'],
    grow: [zadd, zadd, (at) => ['GEOADD', at.key, ...numbers(at).flatMap((n) => [...place(at), `m${n}`])]],
    churn: [(at) => ['ZREM', at.key, ...numbers(at).map((n) => `m${n}`)]],
  },
  {
    groups: ['stream'],
    prefix: 'x',
    limits: ['stream-node-max-entries', 'stream-node-max-bytes'],
    grow: [xadd],
    churn: [
      xreadgroup,
      xreadgroup,
      xdel,
      xdel,
      (at) => ['XTRIM', at.key, 'MINID', at.random.below(300)],
      (at) => ['XACK', at.key, 'g1', ...ids(at)],
    ],
  },
  {
    groups: ['hash'],
    prefix: 'h',
    limits: ['hash-max-listpack-entries', 'hash-max-listpack-value'],
    grow: [hset],
    churn: [hpexpire, (at) => ['HDEL', at.key, ...numbers(at).map((n) => `f${n}`)]],
  },
  {
    groups: ['set'],
    prefix: 'set',
    limits: ['set-max-intset-entries', 'set-max-listpack-entries', 'set-max-listpack-value'],
    grow: [(at) => ['SADD', at.key, ...members(at)]],
    churn: [(at) => ['SREM', at.key, ...members(at)], (at) => ['SPOP', at.key, size(at)]],
  },
  {
    groups: ['list'],
    prefix: 'l',
    limits: ['list-max-listpack-size'],
    grow: [(at) => [at.random.pick(['LPUSH', 'RPUSH']), at.key, ...members(at)]],
    churn: [
      (at) => forEach("'LREM', KEYS[1], 1, n", at.key, numbers(at).slice(0, 100)),
      (at) => ['LPOP', at.key, size(at)],
    ],
  },
  {
    groups: ['string', 'bitmap', 'memcached'],
    prefix: 's',
    limits: [],
    grow: [
      (at) => [at.random.pick(['SET', 'APPEND']), at.key, 'v'.repeat(stringBytes(at))],
      (at) => ['SETRANGE', at.key, stringBytes(at), 'x'],
    ],
    churn: [(at) => ['SET', at.key, at.random.below(100)]],
  },
  {
    groups: ['generic'],
    prefix: 'k',
    limits: [],
    grow: [(at) => ['MSET', ...numbers(at).flatMap((n) => [`k${n}`, n])]],
    churn: [(at) => ['DEL', ...numbers(at).map((n) => `k${n}`)]],
  },
  {
    groups: ['hyperloglog'],
    prefix: 'hll',
    limits: ['hll-sparse-max-bytes'],
    grow: [(at) => ['PFADD', at.key, ...members(at)]],
    churn: [],
  },
  { groups: ['bf'], prefix: 'bf', limits: [], grow: [(at) => ['BF.MADD', at.key, ...members(at)]], churn: [] },
  {
    groups: ['json'],
    prefix: 'j',
    limits: [],
    grow: [
      (at) => ['JSON.SET', at.key, '$', document(at)],
      (at) => ['JSON.ARRAPPEND', at.key, '$.list', ...times(size(at), (i) => [i])],
    ],
    churn: [(at) => ['JSON.DEL', at.key, `$.list[0:${size(at)}:2]`]],
  },
  {
    groups: ['search'],
    prefix: 'sug',
    limits: [],
    grow: [(at) => forEach("'FT.SUGADD', KEYS[1], 'm' .. n, n % 300 + 1", at.key, numbers(at))],
    churn: [(at) => forEach("'FT.SUGDEL', KEYS[1], 'm' .. n", at.key, numbers(at))],
  },
];

const z = (at: Situation): string => key('z', at);
const lexEnd = ({ random }: Situation): string =>
  random.chance(0.15) ? random.pick(['-', '+']) : `${random.pick(['[', '('])}m${random.below(MANY)}`;
const limit = ({ random }: Situation): Arg[] => (random.chance(0.5) ? [] : ['LIMIT', random.between(-1, 9), 20]);
const stop = ({ random }: Situation): number => random.pick([1, 50, 600]);
const sortable = (at: Situation): string => key(at.random.pick(['z', 'set', 'l']), at);
const RESTORE_DUMP = "return redis.pcall('RESTORE', KEYS[2], 0, redis.call('DUMP', KEYS[1]) or '', 'REPLACE')";
const WHOLE_SCAN = `local cursor, pages = '0', {}
  repeat
    local page = redis.call(ARGV[1], KEYS[1], cursor, 'COUNT', ARGV[2])
    cursor, pages[#pages + 1] = page[1], page
  until cursor == '0'
  return pages`;
const scan =
  (name: string, prefix: string): Make =>
  (at) => [...['EVAL', WHOLE_SCAN, 1, key(prefix, at)], ...[name, at.random.pick([7, 100])]];

/** Calls whose result Redis leaves open, or takes from the layout of its own structures. */
export const MISUSES: readonly Make[] = [
  // Ranges by member, whatever the scores are.
  (at) => [at.random.pick(['ZRANGEBYLEX', 'ZREVRANGEBYLEX']), z(at), lexEnd(at), lexEnd(at), ...limit(at)],
  (at) => [at.random.pick(['ZLEXCOUNT', 'ZREMRANGEBYLEX']), z(at), lexEnd(at), lexEnd(at)],
  (at) => ['ZRANGE', z(at), lexEnd(at), lexEnd(at), 'BYLEX', ...at.random.pick([[], ['REV']]), ...limit(at)],
  (at) => ['ZRANGESTORE', z(at), z(at), lexEnd(at), lexEnd(at), 'BYLEX', ...limit(at)],
  // Places in any sorted set; the first that are found; ties in distance.
  (at) => ['GEOSEARCH', z(at), 'FROMLONLAT', ...place(at), 'BYRADIUS', 30_000, 'km', 'COUNT', 9, 'ANY'],
  (at) => ['GEOSEARCHSTORE', z(at), z(at), 'FROMLONLAT', ...place(at), 'BYBOX', 90, 90, 'km', 'DESC', 'COUNT', 9],
  // Sums that depend on the order of their terms.
  (at) => [
    ...[at.random.pick(['ZUNIONSTORE', 'ZINTERSTORE']), z(at), 3, z(at), key('set', at), z(at)],
    ...['WEIGHTS', ...times(3, () => [at.random.pick(['inf', '-inf', '0', '0.1', '1e300'])])],
  ],
  // Sorting without an order, or with ties.
  (at) => ['SORT_RO', sortable(at), 'BY', at.random.pick(['nosort', 'none*', 'k*']), ...limit(at)],
  (at) => ['SORT', sortable(at), 'BY', at.random.pick(['nosort', 'none*']), ...limit(at), 'STORE', key('l', at)],
  // Work that stops at a limit, or goes by blocks.
  (at) => ['SINTERCARD', 2, key('set', at), key('set', at), 'LIMIT', stop(at)],
  (at) => ['ZINTERCARD', 2, z(at), key('set', at), 'LIMIT', stop(at)],
  (at) => ['LPOS', key('l', at), at.random.below(MANY), 'RANK', -1, 'MAXLEN', stop(at)],
  (at) => ['XTRIM', key('x', at), 'MAXLEN', '~', stop(at), 'LIMIT', at.random.pick([0, 5, 150])],
  (at) => ['XTRIM', key('x', at), 'MINID', '~', at.random.below(MANY)],
  (at) => ['XINFO', 'STREAM', key('x', at), 'FULL', 'COUNT', at.random.pick([0, 3])],
  // Scans to their end, and from cursors that no scan gave.
  ...[scan('HSCAN', 'h'), scan('SSCAN', 'set'), scan('ZSCAN', 'z')],
  (at) => ['ZSCAN', z(at), at.random.below(2 ** 32), 'COUNT', at.random.pick([1, 10, 100])],
  (at) => ['SCAN', at.random.pick([0, 5, 2 ** 32 + 5]), 'MATCH', '*1', 'COUNT', 50],
  // Values that are built anew from their own bytes.
  (at) => ['EVAL', RESTORE_DUMP, 2, ...times(2, () => [key(at.random.pick(FAMILIES).prefix, at)])],
];

const NUMBERS = [0, 1, -1, 2, 41, 42, 128, 129, 700, -700, MANY, 2 ** 31, 2 ** 32 + 1, '9223372036854775807'];
const OTHER_ARGS = ['', '-0', 'inf', '-inf', '1e3', '0x10', ' 1', '+', '-', '*', '$'];
const KEY = /^(?:s|h|z|set|l|x|hll|bf|j|sug)\d$/;

/** Returns the argument, or one of its kind that names a key that grows, or any element of a large value. */
function widenedArg(random: Prng, arg: Arg): Arg {
  if (typeof arg !== 'string' || random.chance(0.05)) return arg;
  if (KEY.test(arg)) return key(arg.slice(0, -1), { random });
  if (random.chance(0.3)) return arg;
  if (/^[[(]?[mfe]\d+$/.test(arg)) return arg.replace(/\d+/, String(random.below(random.pick([140, MANY]))));
  return /^\d{1,2}-[01]$/.test(arg) ? `${random.below(random.pick([140, MANY]))}-0` : arg;
}

/** Aims a call of any-command.ts at the large values. Commands for any type get keys with this prefix too. */
export function widened(random: Prng, args: readonly Arg[], prefix: string | undefined): Arg[] {
  return args.map((arg) =>
    prefix !== undefined && typeof arg === 'string' && KEY.test(arg) && random.chance(0.7)
      ? key(prefix, { random })
      : widenedArg(random, arg),
  );
}

/**
 * Changes one argument as a careless client might, or adds any option of the command's `usage`. Many results are errors,
 * which must be alike too.
 */
export function misused(random: Prng, args: readonly Arg[], usage: string): Arg[] {
  const options = [...usage.matchAll(/\b([A-Z]{2,20})\b( [a-z])?/g)];
  if (options.length > 0 && random.chance(0.4)) {
    const [, option, value] = random.pick(options);
    return [...args, option!, ...(value === undefined ? [] : [random.pick(NUMBERS)])];
  }
  if (args.length < 2) return [...args];
  const i = random.between(1, args.length - 1);
  const numeric = args.flatMap((arg, at) => (Number.isFinite(Number(arg)) ? [at] : []));
  if (numeric.length > 0 && random.chance(0.6)) return args.with(random.pick(numeric), random.pick(NUMBERS));
  return random.pick([
    () => args.with(i, random.pick(OTHER_ARGS)),
    () => args.with(i, args[random.between(1, args.length - 1)]!),
    () => [...args, ...args.slice(i)],
    () => args.slice(0, i),
  ])();
}
