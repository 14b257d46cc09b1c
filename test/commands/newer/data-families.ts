// Random commands on strings, hashes, sorted sets and places that came with Redis 7.2 to 8.8 or with Valkey, among
// older ones that prepare and show the data.
import { REDIS_8, VALKEY_9 } from '../../../scripts/newer-servers.mjs';
import type { Prng } from '../../../src/base/prng.ts';
import type { Command, Family } from './compare.ts';

type Maker = () => Command;

/** Values with their digests, as redis-server 8.8 replies them. Some look like options. */
const DIGESTS: Readonly<Record<string, string>> = {
  '': '2d06800538d394c2',
  '12': '7ecd2e572c949f74',
  EX: '71dc18d5e3f6dd9b',
  KEEPTTL: 'c7e2522f88cd9937',
  ['x'.repeat(50)]: '8b44109c1def7e61',
};
const VALUES = Object.keys(DIGESTS);
/** Absolute deadlines are later than this, and times to live end earlier. */
const FAR_MS = 4e12;
const TTL_STEP_MS = 1e8;

const some = (random: Prng, min: number, max: number, make: Maker): Command =>
  Array.from({ length: random.between(min, max) }, make).flat();
const maybe = (random: Prng, chance: number, ...args: Command): Command => (random.chance(chance) ? args : []);

/** Returns a source that picks a maker, and now and then adds or drops a last argument. */
function picking(random: Prng, makers: readonly Maker[]): Maker {
  return () => {
    const command = random.pick(makers)();
    if (random.chance(0.02)) command.push(random.pick(['x', '', 1]));
    if (random.chance(0.02) && command.length > 1) command.pop();
    return command;
  };
}

function deadline(random: Prng): Command {
  if (random.chance(0.1)) return [random.pick(['EX', 'PX', 'EXAT']), random.pick([0, -1, 'x', '1.5'])];
  return random.pick<Command>([
    ['EX', TTL_STEP_MS / 1000],
    ['px', 2 * TTL_STEP_MS],
    ['EXAT', FAR_MS / 1000 + random.below(9)],
    ['PXAT', FAR_MS + random.below(9)],
    ['PXAT', 5],
    ['EX', '9223372036854775807'],
  ]);
}

/** Rounds times to live, since the two servers read their clocks at different moments. */
function withoutClock(reply: string, [name]: Command): string {
  const ms = name === 'PEXPIRETIME' ? Number(reply.slice(1)) : NaN;
  return ms > 0 && ms < FAR_MS ? `in ${Math.round((ms - Date.now()) / TTL_STEP_MS)} steps` : reply;
}

/**
 * Rounds fractions to whole numbers, since the last bit of a distance may differ from the C library's. Replaces
 * Valkey's own text for a missing member with Redis's.
 */
const roughly = (reply: string): string =>
  reply
    .replace(
      /(?:\$\d+\r\n|,)(-?\d+(?:\.\d+)?(?:e[+-]\d+)?)\r\n/g,
      (whole, digits) => `${whole[0]}${Math.round(Number(digits))}\r\n`,
    )
    .replace('member m1 does not exist', 'could not decode requested zset member');

function stringBasics(random: Prng, key: () => string): Maker[] {
  return [
    () => ['SET', key(), random.pick(VALUES)],
    () => ['GET', key()],
    () => ['PEXPIRETIME', key()],
    () => (random.chance(0.2) ? ['RPUSH', key(), 'x'] : ['DEL', key()]),
  ];
}

/** Redis sends two replies to a SET with GET and a digest of the wrong length. */
const getsTwoReplies = (command: Command): boolean =>
  command.includes('GET') && command.some((arg, i) => /^IFD/.test(String(arg)) && String(command[i + 1]).length !== 16);

/** Redis 8.8.0 takes NX or XX after a comparison in SET, which later releases refuse. */
function hasTwoConditions(command: Command): boolean {
  const at = command.findIndex((arg) => /^IF/i.test(String(arg)));
  return command[0] === 'SET' && at >= 0 && command.slice(at).some((arg) => arg === 'NX' || arg === 'XX');
}

function conditions(random: Prng): Maker {
  const key = (): string => `k${random.below(4)}`;
  const digest = (): string => {
    const text = DIGESTS[random.pick(VALUES)]!;
    return random.pick([text, text, text, text.toUpperCase(), text.slice(1), 'z'.repeat(16)]);
  };
  const comparison = (): Command =>
    random.chance(0.5)
      ? [random.pick(['IFEQ', 'IFNE', 'ifeq']), random.pick(VALUES)]
      : [random.pick(['IFDEQ', 'IFDNE']), digest()];
  const option = (): Command => random.pick<Command>([['NX'], ['XX'], ['GET'], ['KEEPTTL'], deadline(random)]);
  const setOption = (): Command => (random.chance(0.5) ? comparison() : option());
  const setMany = (): Command => {
    const pairs = some(random, 1, 3, () => [key(), random.pick(VALUES)]);
    const count = random.chance(0.1) ? random.pick([0, -1, 1, 4, 'x', 2 ** 31 - 1, 2 ** 31]) : pairs.length / 2;
    return ['MSETEX', count, ...pairs, ...some(random, 0, 2, option), ...maybe(random, 0.03, ...comparison())];
  };
  const next = picking(random, [
    ...stringBasics(random, key),
    () => ['SET', key(), random.pick(VALUES), ...comparison()],
    () => ['SET', key(), random.pick(VALUES), ...some(random, 1, 3, setOption)],
    () => ['DELEX', key(), ...random.pick<Command>([[], ['IF', 1], comparison(), comparison(), comparison()])],
    () => ['DIGEST', key()],
    setMany,
  ]);
  return function allowed(): Command {
    const command = next();
    return getsTwoReplies(command) || hasTwoConditions(command) ? allowed() : command;
  };
}

/** Alternates SET and DIGEST, with lengths around every change of XXH3's method. */
function digests(random: Prng): Maker {
  let isSet = false;
  return () => {
    isSet = !isSet;
    if (!isSet) return ['DIGEST', 'k'];
    const length = random.chance(0.3)
      ? random.pick([16, 128, 240, 256, 1024, 1088, 2048]) + random.between(-1, 1)
      : random.below(random.pick([20, 260, 2500]));
    const highest = random.chance(0.1);
    const bytes = Buffer.alloc(length).map(() => (highest ? 0xff : random.below(256)));
    return ['SET', 'k', Buffer.from(bytes).toString('latin1')];
  };
}

const WIDE_INTEGERS = ['9223372036854775807', '-9223372036854775808', '9223372036854775800', '9007199254740993'];
const ODD_FLOATS = ['inf', '-inf', '1e4932', '-1e4932', '1e30', '1e-30', '-0', '0x10', 'nan'];

function counters(random: Prng): Maker {
  const key = (): string => `k${random.below(4)}`;
  const integer = (): string | number => {
    if (random.chance(0.03)) return random.pick(['x', '', '1.5', '9223372036854775808']);
    return random.chance(0.15) ? random.pick(WIDE_INTEGERS) : random.between(-20, 20);
  };
  const float = (): string | number => (random.chance(0.1) ? random.pick(ODD_FLOATS) : random.between(-200, 200) / 10);
  const increment = (by: string, number: () => string | number): Command => {
    const options = [
      maybe(random, by === 'BYINT' ? 0.7 : 1, by, number()),
      maybe(random, 0.3, 'LBOUND', number()),
      maybe(random, 0.3, 'UBOUND', number()),
      maybe(random, 0.4, 'SATURATE'),
      maybe(random, 0.3, ...deadline(random)),
      maybe(random, 0.1, 'PERSIST'),
      maybe(random, 0.1, 'enx'),
    ];
    if (random.chance(0.05)) options.push(random.pick([...options, ['BYINT', 1], deadline(random)]));
    return ['INCREX', key(), ...random.shuffle(options).flat()];
  };
  return picking(random, [
    ...stringBasics(random, key).slice(1),
    () => ['SET', key(), random.pick([integer, integer, float])()],
    () => increment('BYINT', integer),
    () => increment('BYINT', integer),
    () => increment('BYFLOAT', float),
  ]);
}

function bits(random: Prng): Maker {
  const key = (): string => `k${random.below(6)}`;
  const bytes = (): string => String.fromCharCode(...Array.from({ length: random.below(9) }, () => random.below(256)));
  const operation = (): string => random.pick(['DIFF', 'diff1', 'ANDOR', 'ONE', 'AND', 'OR', 'XOR', 'NOT', 'DIFF2']);
  return picking(random, [
    ...stringBasics(random, key),
    () => ['SET', key(), bytes()],
    () => ['GET', key()],
    () => ['BITOP', operation(), key(), ...some(random, 1, 4, () => [key()])],
    () => ['BITOP', operation(), key(), key(), key()],
  ]);
}

/** Makes commands on deadlines of fields, with their options in any order. Some fields look like options. */
function datedFields(random: Prng): Maker {
  const key = (): string => `k${random.below(3)}`;
  const field = (): string => random.pick(['a', 'b', 'c', 'NX', 'FIELDS']);
  const list = (step: number): Command => {
    const args = some(random, 1, 3, () => [field(), random.pick(VALUES)].slice(0, step));
    return ['FIELDS', random.chance(0.05) ? random.pick([0, -1, 2, 9, 'x', 2 ** 31]) : args.length / step, ...args];
  };
  const mixed = (step: number, ...options: Command[]): Command => {
    const lists = Array.from({ length: random.chance(0.05) ? random.below(3) : 1 }, () => list(step));
    const odd = maybe(random, 0.1, random.pick(['NX', 'GT', 'FXX', 'PERSIST', 'KEEPTTL', 'FIELDS']));
    return random.shuffle([...lists, odd, ...options.filter(() => random.chance(0.6))]).flat();
  };
  const time = (unitMs: number): string | number =>
    random.chance(0.3) ? random.pick([0, 5, 5, -1, 'x', 2 ** 46]) : FAR_MS / unitMs + random.below(3);
  const timeOr = (flag: string): Command => random.pick<Command>([[flag], ['PXAT', time(1)], ['exat', time(1000)]]);
  const condition = (): Command => [random.pick(['NX', 'xx', 'GT', 'LT'])];
  return picking(random, [
    () =>
      random.chance(0.1) ? ['SET', key(), 1] : random.chance(0.4) ? ['DEL', key()] : ['HDEL', key(), field(), field()],
    () => ['HSET', key(), field(), 1, field(), 2],
    () => ['HPEXPIREAT', key(), time(1), ...mixed(1, condition())],
    () => ['HEXPIREAT', key(), time(1000), ...mixed(1, condition())],
    () => ['HGETEX', key(), ...mixed(1, timeOr('PERSIST'))],
    () => ['HSETEX', key(), ...mixed(2, timeOr('KEEPTTL'), maybe(random, 0.5, random.pick(['FXX', 'FNX'])))],
    () => [random.pick(['HPEXPIRETIME', 'HEXPIRETIME', 'HPERSIST', 'HGETDEL']), key(), ...mixed(1)],
  ]);
}

export const FIELD_FAMILY: Family = {
  name: 'deadlines of fields',
  server: REDIS_8,
  ownOptions: ['--reply-forms', 'redis-8'],
  commands: datedFields,
};

/** Returns makers of scans. Values stay packed, so both servers reply all elements, in the same order. */
function scans(random: Prng, key: () => string, namesOnly: string): Maker[] {
  const option = (): Command =>
    random.pick<Command>([
      [namesOnly],
      [namesOnly.toLowerCase()],
      ['MATCH', 'm[1-4]'],
      ['MATCH', namesOnly],
      ['COUNT', 3],
    ]);
  return [
    () => ['HSET', 'hash', `m${random.below(9)}`, random.below(9)],
    () => ['HSCAN', random.pick(['hash', 'hash', key()]), 0, ...some(random, 0, 3, option)],
    () => ['ZSCAN', key(), 0, ...some(random, 0, 3, option)],
    () => [...random.pick([['SCAN'], ['SSCAN', key()]]), 0, namesOnly, 'COUNT', 5],
  ];
}

function sortedSets(random: Prng): Maker {
  const key = (): string => (random.chance(0.02) ? 'hash' : `z${random.below(4)}`);
  const member = (): string => `m${random.below(9)}`;
  const combine = (): Command => {
    const keys = some(random, 1, 4, () => [random.chance(0.2) ? 'set' : key()]);
    const weights = keys.map(() => random.pick([1, 2, -3, 0.5, 'inf', '-inf']));
    const aggregate = ['AGGREGATE', random.pick(['COUNT', 'COUNT', 'count', 'SUM', 'MAX'])];
    return [keys.length, ...keys, ...maybe(random, 0.4, 'WEIGHTS', ...weights), ...aggregate];
  };
  return picking(random, [
    ...scans(random, key, 'NOVALUES'),
    () => ['ZADD', key(), ...some(random, 1, 4, () => [random.between(1, 40) / 4, member()])],
    () => ['SADD', 'set', member()],
    () => [random.pick(['ZRANK', 'ZREVRANK']), key(), member(), ...maybe(random, 0.8, 'WITHSCORE')],
    () => [random.pick(['ZUNION', 'ZINTER', 'ZINTER', 'ZDIFF']), ...combine(), 'WITHSCORES'],
    () => [random.pick(['ZUNIONSTORE', 'ZINTERSTORE']), 'stored', ...combine()],
    () => ['ZRANGE', 'stored', 0, -1, 'WITHSCORES'],
    () => (random.chance(0.3) ? ['DEL', key()] : ['ZREM', key(), member()]),
  ]);
}

function valkeyOnly(random: Prng): Maker {
  const key = (): string => `k${random.below(4)}`;
  return picking(random, [
    ...stringBasics(random, key),
    ...scans(random, () => 'zset', 'NOSCORES'),
    () => ['ZADD', 'zset', random.between(1, 40) / 4, `m${random.below(9)}`],
    () => ['DELIFEQ', key(), random.pick(VALUES)],
    () => ['DELIFEQ', key(), random.pick(VALUES)],
  ]);
}

function polygons(random: Prng): Maker {
  const origin = [random.between(-175, 175), random.between(-60, 60)] as const;
  const near = (middle: number, size: number, max: number): number => {
    const [from, to] = [Math.max(-max, middle - size), Math.min(max, middle + size)];
    return from + (to - from) * random.unit();
  };
  const anySize = (): number => random.pick([0.05, 2, 50]);
  const place = (size: number): Command => [near(origin[0], size, 180), near(origin[1], size, 80)];
  const key = (): string => (random.chance(0.05) ? random.pick(['none', 'string']) : 'places');
  const polygon = (): Command => {
    const size = anySize();
    const vertices = some(random, 3, 7, () => (random.chance(0.005) ? [random.pick(['x', 181]), 0] : place(size)));
    const count = random.chance(0.05) ? random.pick([2, 0, -1, 99, 'x', 2 ** 31, 2 ** 32 + 3]) : vertices.length / 2;
    return ['BYPOLYGON', count, ...vertices];
  };
  const other = (): Command =>
    random.pick<Command>([
      ['FROMMEMBER', 'm1'],
      ['FROMLONLAT', 1, 1],
      ['BYRADIUS', 1, 'km'],
      ['BYBOX', 1, 1, 'm'],
      polygon(),
    ]);
  const search = (...more: string[]): Command => {
    const options = [
      polygon(),
      maybe(random, 0.05, ...other()),
      maybe(random, 0.4, random.pick(['ASC', 'DESC'])),
      maybe(random, 0.3, 'COUNT', random.between(1, 4), ...maybe(random, 0.3, 'ANY')),
      ...more.map((arg) => maybe(random, 0.3, arg)),
    ];
    return random.shuffle(options).flat();
  };
  return picking(random, [
    () => ['GEOADD', 'places', ...some(random, 1, 3, () => [...place(anySize()), `m${random.below(60)}`])],
    () => ['GEOSEARCH', key(), ...search('WITHDIST', 'WITHCOORD', 'WITHHASH')],
    () => ['GEOSEARCHSTORE', 'stored', key(), ...search('STOREDIST')],
    () => (random.chance(0.9) ? ['ZRANGE', 'stored', 0, -1, 'WITHSCORES'] : ['SET', 'string', 1]),
  ]);
}

export const STRING_FAMILIES: readonly Family[] = [
  { name: 'conditions of SET, DELEX, MSETEX', server: REDIS_8, commands: conditions, comparable: withoutClock },
  { name: 'INCREX', server: REDIS_8, commands: counters, comparable: withoutClock },
  { name: 'BITOP', server: REDIS_8, commands: bits },
  { name: 'DELIFEQ, ZSCAN NOSCORES', server: VALKEY_9, commands: valkeyOnly },
];

export const DATA_FAMILIES: readonly Family[] = [
  ...STRING_FAMILIES,
  FIELD_FAMILY,
  { name: 'DIGEST', server: REDIS_8, commands: digests },
  { name: 'WITHSCORE, NOVALUES, AGGREGATE COUNT', server: REDIS_8, commands: sortedSets },
  { name: 'BYPOLYGON', server: VALKEY_9, commands: polygons, comparable: roughly },
];
