// A way to call every command on the data, as any client may: one maker of arguments a command, by its full name.
// Whoever uses them checks against the command table that none is missing.
import type { Prng } from '../../src/base/prng.ts';
import { anyScript } from './any-script.ts';

export type Arg = string | number | Uint8Array;

export interface Situation {
  readonly random: Prng;
  /** Log time and index of the machine. */
  readonly timeMs: number;
  readonly appliedIndex: number;
}

export type Make = (s: Situation) => Arg[];

const KEYS = 8;
const TEXTS = [
  '',
  '1',
  '-7',
  '12',
  '3.0',
  '0',
  '9223372036854775807',
  '12345678901234567890',
  'abc',
  'x'.repeat(44),
  'x'.repeat(45),
  'y'.repeat(65),
  'z'.repeat(300),
  'bin\x00\xff',
];
const SCORES = ['0', '-0', '1', '-1.5', '3.25', 'inf', '-inf', '1e300', '7', '2'];

function key(prefix: string, { random }: Situation): string {
  // Now and then another type's, so that WRONGTYPE and overwriting come about.
  const own = random.chance(0.93) ? prefix : random.pick(['s', 'h', 'z', 'set', 'l', 'x']);
  return own + random.below(KEYS);
}

const s = (at: Situation): string => key('s', at);
const h = (at: Situation): string => key('h', at);
const z = (at: Situation): string => key('z', at);
const set = (at: Situation): string => key('set', at);
const l = (at: Situation): string => key('l', at);
const x = (at: Situation): string => key('x', at);
const hll = (at: Situation): string => key('hll', at);
const filter = (at: Situation): string => key('bf', at);
const j = (at: Situation): string => key('j', at);
const index = ({ random }: Situation): string => `i${random.below(3)}`;
const path = ({ random }: Situation): string => random.pick(['$.*', '$..*', '$.list', '.list', '$.list[0]', '$.o.new']);
const json = ({ random }: Situation): string =>
  random.pick(['1', '0.5', '"x"', 'true', 'null', '[1,[]]', '{"a":null}']);
const DOCUMENT = '{"n":1,"s":"\\u00fc","t":false,"list":[1,2,[3],4],"o":{"a":1}}';
const any = (at: Situation): string => at.random.pick([s, h, z, set, l, x])(at);
const text = ({ random }: Situation): string => random.pick(TEXTS);
const whole = ({ random }: Situation): string => random.pick(['1', '-1', '100', '-70000', String(random.below(1e9))]);
const decimal = ({ random }: Situation): string => random.pick(['0.5', '-1', '3', '1e3', '0.1']);
const score = ({ random }: Situation): string => random.pick(SCORES);
const field = ({ random }: Situation): string => `f${random.below(14)}`;
const member = ({ random }: Situation): string => `m${random.below(14)}`;
/** Numbers alone, numbers and others, long ones: so that sets take all forms. */
const element = ({ random }: Situation): string =>
  random.pick([String(random.below(12)), String(random.below(12)), `e${random.below(9)}`, '70000', 'long'.repeat(20)]);
const elements = (at: Situation): string[] =>
  at.random.chance(0.03) ? Array.from({ length: 140 }, (_, i) => `e${i}`) : many(at, 5, () => [element(at)]);
/** Seconds until a blocking command gives up; 0: never. */
const wait = ({ random }: Situation): string => random.pick(['0', '0.01', '5']);
const side = ({ random }: Situation): string => random.pick(['LEFT', 'RIGHT']);
/** Of an entry that there may be: few are added under other ids. */
const entry = ({ random }: Situation): string => `${1 + random.below(40)}-${random.below(2)}`;
const group = ({ random }: Situation): string => random.pick(['g1', 'g2']);
const consumer = ({ random }: Situation): string => random.pick(['alice', 'bob']);
const references = ({ random }: Situation): Arg[] => random.pick([[], [], [], ['KEEPREF'], ['DELREF'], ['ACKED']]);
function countedEntries(at: Situation): Arg[] {
  const ids = many(at, 20, () => [entry(at)]);
  return ['IDS', ids.length, ...ids];
}
const many = <T>(at: Situation, max: number, make: (at: Situation) => T[]): T[] =>
  Array.from({ length: at.random.between(1, max) }, () => make(at)).flat();
const maybe = ({ random }: Situation, ...args: Arg[]): Arg[] => (random.chance(0.4) ? args : []);
const soonMs = ({ random }: Situation): number => random.pick([1, 50, 500, 5000, 1e6]);
const exptime = ({ random }: Situation): string => random.pick(['T0', 'T1', 'T1000', 'T-1']);
const lex = ({ random }: Situation): [string, string] =>
  random.pick([
    ['-', '+'],
    ['[m1', '(m5'],
    ['(m3', '+'],
    ['-', '[m2'],
  ]);
const scores = ({ random }: Situation): [string, string] =>
  random.pick([
    ['-inf', '+inf'],
    ['(0', '3'],
    ['1', '(7'],
    ['-2', 'inf'],
  ]);
const ranks = ({ random }: Situation): [number, number] =>
  random.pick([
    [0, 1],
    [-2, -1],
    [1, 3],
    [0, -1],
  ]);
const town = ({ random }: Situation): [string, string] => [
  `${13 + random.below(1000) / 500}`,
  `${37 + random.below(1000) / 700}`,
];
const condition = ({ random }: Situation): Arg[] => random.pick([[], [], ['NX'], ['XX'], ['GT'], ['LT']]);
const sources = (at: Situation): Arg[] => [
  2,
  z(at),
  at.random.pick([z, z, set])(at),
  ...maybe(at, 'WEIGHTS', 2, '0.5'),
  ...maybe(at, 'AGGREGATE', at.random.pick(['SUM', 'MIN', 'MAX', 'COUNT'])),
];
const fields = (at: Situation): Arg[] => ['FIELDS', 3, field(at), field(at), field(at)];
const seconds = (at: Situation): number => Math.ceil((at.timeMs + soonMs(at)) / 1000);

function expiryOption(at: Situation): Arg[] {
  return at.random.pick<Arg[]>([
    ['EX', 2],
    ['PX', soonMs(at)],
    ['EXAT', seconds(at) + 1],
    ['PXAT', at.timeMs + soonMs(at)],
  ]);
}

/** The digest is that of "12". */
const comparison = (at: Situation): Arg[] =>
  at.random.pick<Arg[]>([
    ['IFEQ', text(at)],
    ['IFNE', at.random.pick([text(at), 'KEEPTTL'])],
    [at.random.pick(['IFDEQ', 'IFDNE']), '7ecd2e572c949f74'],
  ]);
const triangle = (at: Situation): Arg[] => ['BYPOLYGON', 3, 12, 36, 16, 36, ...town(at)];

/** What redis-server 7.0 gives for a string, a packed hash and a list. */
const PAYLOADS = [
  'AAlzb21lIHRleHQKANT0dQBLFonc',
  'EBYWAAAABACCZjEDAQGCZjIDg3R3bwT/CgBKtakFnYlxYA==',
  'EgECDw8AAAADAIF4AgwBgXkC/woAJTNR0XQb6FU=',
].map((text) => Buffer.from(text, 'base64'));

/** Scripts call any of the others. */
const called = (makes: Readonly<Record<string, Make>>): Make[] =>
  Object.entries(makes)
    .filter(([name]) => !RARE.has(name) && !/^(eval|fcall|script|function)/.test(name))
    .map(([, make]) => make);
const script = (at: Situation): string => anyScript(at, [...called(WRITES), ...called(READS)]);
const reader = (at: Situation): string => anyScript(at, called(READS));
/** A few scripts that come again, so that they are found by their SHA-1: "return 1" to "return 4". */
const KNOWN = [
  'e0e1f9fabfc9d4800c877a703b823ac0578ff8db',
  '7f923f79fe76194c868d7e1d0820de36700eb649',
  '09d3822de862f46d784e6a36848b4f0736dda47a',
  'ff408129b095e878eae274cc5f315244f0b5360f',
];
const known = ({ random }: Situation): string => random.pick(KNOWN);
const simple = ({ random }: Situation): string => `return ${random.between(1, 4)}`;
function library(at: Situation): string {
  const name = at.random.pick(['one', 'two']);
  return [
    `#!lua name=${name}`,
    `local function body(keys, args)\n${script(at)}\nend`,
    `redis.register_function('${name}', body)`,
    `redis.register_function{function_name='${name}_ro', callback=function(keys, args) return #args end, flags={'no-writes'}}`,
  ].join('\n');
}
/** What redis-server 7.0 gives for a library with one function, which calls INCR. */
const LIBRARIES = Buffer.from(
  '9cNAZEBrHyMhbHVhIG5hbWU9dGhyZWUKcmVkaXMucmVnaXN0ZXJfCWZ1bmN0aW9uKCdgHgInLCDgABERa2V5cywgYXJncykgcmV0dXJuIAZAPAljYWxsKCdJTkNSIC4JJ3MxJykgZW5kKQoAZSzcnSR2+so=',
  'base64',
);

const rules = (at: Situation): string[] =>
  many(at, 4, ({ random }) => [
    random.pick([
      'on',
      'off',
      'reset',
      'resetkeys',
      '~a*',
      '%R~b*',
      '+get',
      '-@write',
      '+@all',
      '+select|0',
      'nopass',
      `#${'1'.repeat(64)}`,
      `!${'1'.repeat(64)}`,
      '(+set ~c)',
      'clearselectors',
      '&news',
      'resetchannels',
      'db=2,0',
      '(db=1 +@all)',
      'resetdbs',
      'alldbs',
    ]),
  ]);
const user = ({ random }: Situation): string => random.pick(['ann', 'ben', 'default']);

export const WRITES: Readonly<Record<string, Make>> = {
  'acl|setuser': (at) => ['ACL', 'SETUSER', user(at), ...rules(at)],
  'acl|deluser': (at) => ['ACL', 'DELUSER', ...many(at, 2, (each) => [user(each)])],
  'acl|load': (at) => ['ACL', 'LOAD', ...maybe(at, 'IF-NONE'), `user ${user(at)} ${rules(at).join(' ')}`],
  eval: (at) => ['EVAL', at.random.chance(0.1) ? simple(at) : script(at), 0],
  evalsha: (at) => ['EVALSHA', known(at), 0],
  'script|load': (at) => ['SCRIPT', 'LOAD', simple(at)],
  'script|flush': () => ['SCRIPT', 'FLUSH'],
  fcall: (at) => ['FCALL', at.random.pick(['one', 'two', 'one_ro', 'three']), 0, text(at)],
  'function|load': (at) => ['FUNCTION', 'LOAD', ...maybe(at, 'REPLACE'), library(at)],
  'function|delete': (at) => ['FUNCTION', 'DELETE', at.random.pick(['one', 'two'])],
  'function|restore': (at) => ['FUNCTION', 'RESTORE', LIBRARIES, at.random.pick(['APPEND', 'REPLACE', 'FLUSH'])],
  getdel: (at) => ['GETDEL', s(at)],
  getex: (at) => ['GETEX', s(at), ...at.random.pick([[], ['PERSIST'], expiryOption(at)])],
  getset: (at) => ['GETSET', s(at), text(at)],
  mset: (at) => ['MSET', ...many(at, 3, () => [s(at), text(at)])],
  msetex: (at) => [
    'MSETEX',
    ...[2, s(at), text(at), s(at), text(at)],
    ...at.random.pick([[], [], ['NX'], ['XX']]),
    ...at.random.pick([[], ['KEEPTTL'], expiryOption(at)]),
  ],
  delex: (at) => ['DELEX', s(at), ...maybe(at, ...comparison(at))],
  delifeq: (at) => ['DELIFEQ', s(at), at.random.pick(['1', '1', text(at)])],
  increx: (at) => [
    'INCREX',
    s(at),
    ...at.random.pick([[], ['BYINT', whole(at)], ['BYFLOAT', decimal(at)]]),
    ...maybe(at, 'LBOUND', -5, 'UBOUND', 50),
    ...maybe(at, 'SATURATE'),
    ...at.random.pick([[], ['PERSIST'], ['PXAT', 1], [...expiryOption(at), ...maybe(at, 'ENX')]]),
  ],
  msetnx: (at) => ['MSETNX', ...many(at, 2, () => [s(at), text(at)])],
  psetex: (at) => ['PSETEX', s(at), soonMs(at), text(at)],
  set: (at) => [
    'SET',
    s(at),
    text(at),
    ...at.random.pick([[], [], ['NX'], ['XX'], ['GET'], ['KEEPTTL'], expiryOption(at)]),
    ...(at.random.chance(0.2) ? comparison(at) : []),
  ],
  setex: (at) => ['SETEX', s(at), 1, text(at)],
  setnx: (at) => ['SETNX', s(at), text(at)],
  append: (at) => ['APPEND', s(at), text(at)],
  setrange: (at) => ['SETRANGE', s(at), at.random.below(60), text(at)],
  incr: (at) => ['INCR', s(at)],
  incrby: (at) => ['INCRBY', s(at), whole(at)],
  decr: (at) => ['DECR', s(at)],
  decrby: (at) => ['DECRBY', s(at), whole(at)],
  incrbyfloat: (at) => ['INCRBYFLOAT', s(at), decimal(at)],
  hdel: (at) => ['HDEL', h(at), ...many(at, 3, () => [field(at)])],
  hexpire: (at) => ['HEXPIRE', h(at), soonMs(at), ...condition(at), ...fields(at)],
  hexpireat: (at) => ['HEXPIREAT', h(at), seconds(at), ...fields(at)],
  hgetdel: (at) => ['HGETDEL', h(at), ...fields(at)],
  hgetex: (at) => [
    'HGETEX',
    h(at),
    ...at.random.pick([[], ['PERSIST'], ['PX', soonMs(at)], ['EXAT', seconds(at)]]),
    ...fields(at),
  ],
  hincrby: (at) => ['HINCRBY', h(at), field(at), whole(at)],
  hincrbyfloat: (at) => ['HINCRBYFLOAT', h(at), field(at), decimal(at)],
  hmset: (at) => ['HMSET', h(at), ...many(at, 4, () => [field(at), text(at)])],
  hpersist: (at) => ['HPERSIST', h(at), ...fields(at)],
  hpexpire: (at) => ['HPEXPIRE', h(at), soonMs(at), ...condition(at), ...fields(at)],
  hpexpireat: (at) => ['HPEXPIREAT', h(at), at.timeMs + soonMs(at), ...fields(at)],
  hsetex: (at) => [
    'HSETEX',
    h(at),
    ...maybe(at, at.random.pick(['FNX', 'FXX'])),
    ...at.random.pick([[], ['KEEPTTL'], ['PX', soonMs(at)], ['PXAT', at.timeMs + soonMs(at)]]),
    'FIELDS',
    2,
    field(at),
    text(at),
    field(at),
    text(at),
  ],
  hset: (at) => ['HSET', h(at), ...many(at, 6, () => [field(at), text(at)])],
  hsetnx: (at) => ['HSETNX', h(at), field(at), text(at)],
  zadd: (at) => ['ZADD', z(at), ...condition(at), ...maybe(at, 'CH'), ...many(at, 6, () => [score(at), member(at)])],
  zincrby: (at) => ['ZINCRBY', z(at), decimal(at), member(at)],
  zrem: (at) => ['ZREM', z(at), ...many(at, 3, () => [member(at)])],
  zpopmin: (at) => ['ZPOPMIN', z(at), ...maybe(at, 2)],
  zpopmax: (at) => ['ZPOPMAX', z(at), ...maybe(at, 2)],
  zmpop: (at) => ['ZMPOP', 2, z(at), z(at), at.random.pick(['MIN', 'MAX']), ...maybe(at, 'COUNT', 2)],
  zremrangebylex: (at) => ['ZREMRANGEBYLEX', z(at), ...lex(at)],
  zremrangebyrank: (at) => ['ZREMRANGEBYRANK', z(at), ...ranks(at)],
  zremrangebyscore: (at) => ['ZREMRANGEBYSCORE', z(at), ...scores(at)],
  zrangestore: (at) => ['ZRANGESTORE', z(at), z(at), ...ranks(at), ...maybe(at, 'REV')],
  zunionstore: (at) => ['ZUNIONSTORE', z(at), ...sources(at)],
  zinterstore: (at) => ['ZINTERSTORE', z(at), ...sources(at)],
  zdiffstore: (at) => ['ZDIFFSTORE', z(at), 2, z(at), z(at)],
  geoadd: (at) => ['GEOADD', z(at), ...many(at, 3, () => [...town(at), member(at)])],
  geosearchstore: (at) => [
    'GEOSEARCHSTORE',
    z(at),
    z(at),
    ...(at.random.chance(0.3) ? triangle(at) : ['FROMLONLAT', ...town(at), 'BYRADIUS', at.random.below(200), 'km']),
    ...maybe(at, 'COUNT', 3),
    ...maybe(at, 'STOREDIST'),
  ],
  georadius: (at) => ['GEORADIUS', z(at), ...town(at), 70, 'mi', ...maybe(at, 'STORE', z(at))],
  georadiusbymember: (at) => ['GEORADIUSBYMEMBER', z(at), member(at), 90000, 'm', ...maybe(at, 'STOREDIST', z(at))],
  xadd: (at) => [
    'XADD',
    x(at),
    ...maybe(at, 'MAXLEN', at.random.pick(['~', '=']), at.random.pick([3, 20])),
    ...references(at),
    ...at.random.pick<Arg[]>([
      [entry(at)],
      [entry(at)],
      ['*'],
      ['7-*'],
      ['IDMP', consumer(at), at.random.below(4), '*'],
      ['IDMPAUTO', 'bob', '*'],
    ]),
    ...many(at, 3, () => [field(at), text(at)]),
  ],
  xdel: (at) => ['XDEL', x(at), ...many(at, 8, () => [entry(at)])],
  xtrim: (at) => [
    'XTRIM',
    x(at),
    ...at.random.pick([
      ['MAXLEN', 2],
      ['MINID', entry(at)],
    ]),
    ...references(at),
  ],
  xdelex: (at) => ['XDELEX', x(at), ...references(at), ...countedEntries(at)],
  xackdel: (at) => ['XACKDEL', x(at), group(at), ...references(at), ...countedEntries(at)],
  xnack: (at) => [
    'XNACK',
    x(at),
    group(at),
    at.random.pick(['SILENT', 'FAIL', 'FATAL']),
    ...countedEntries(at),
    ...maybe(at, 'FORCE'),
  ],
  xcfgset: (at) => ['XCFGSET', x(at), at.random.pick(['IDMP-DURATION', 'IDMP-MAXSIZE']), at.random.pick([1, 2, 100])],
  xidmprecord: (at) => [
    'XIDMPRECORD',
    x(at),
    consumer(at),
    at.random.below(4),
    at.random.pick(['7-0', '7-0', entry(at)]),
  ],
  xsetid: (at) => ['XSETID', x(at), at.random.pick(['41-0', '18446744073709551615-1', `${at.timeMs}-0`])],
  xack: (at) => ['XACK', x(at), group(at), ...many(at, 8, () => [entry(at)])],
  xclaim: (at) => [
    'XCLAIM',
    x(at),
    group(at),
    consumer(at),
    0,
    ...many(at, 8, () => [entry(at)]),
    ...maybe(at, 'FORCE'),
    ...maybe(at, 'JUSTID'),
  ],
  xautoclaim: (at) => [
    'XAUTOCLAIM',
    x(at),
    group(at),
    consumer(at),
    at.random.pick([0, 100]),
    0,
    ...maybe(at, 'COUNT', 3),
  ],
  xreadgroup: (at) => [
    'XREADGROUP',
    'GROUP',
    group(at),
    consumer(at),
    ...maybe(at, 'COUNT', 3),
    ...maybe(at, 'BLOCK', at.random.pick([0, 10])),
    ...maybe(at, 'CLAIM', at.random.pick([0, 100])),
    'STREAMS',
    x(at),
    at.random.pick(['>', '>', '0']),
  ],
  'xgroup|create': (at) => [
    'XGROUP',
    'CREATE',
    x(at),
    group(at),
    at.random.pick(['0', '$', entry(at)]),
    ...maybe(at, 'MKSTREAM'),
  ],
  'xgroup|createconsumer': (at) => ['XGROUP', 'CREATECONSUMER', x(at), group(at), consumer(at)],
  'xgroup|delconsumer': (at) => ['XGROUP', 'DELCONSUMER', x(at), group(at), consumer(at)],
  'xgroup|destroy': (at) => ['XGROUP', 'DESTROY', x(at), group(at)],
  'xgroup|setid': (at) => ['XGROUP', 'SETID', x(at), group(at), at.random.pick(['0', '$'])],
  setbit: (at) => ['SETBIT', s(at), at.random.below(300), at.random.below(2)],
  bitop: (at) => ['BITOP', at.random.pick(['AND', 'OR', 'XOR', 'DIFF', 'DIFF1', 'ANDOR', 'ONE']), s(at), s(at), s(at)],
  bitfield: (at) => ['BITFIELD', s(at), 'INCRBY', 'i13', at.random.below(90), 77, 'SET', 'u5', 3, 9],
  pfadd: (at) => ['PFADD', hll(at), ...elements(at)],
  pfmerge: (at) => ['PFMERGE', hll(at), hll(at), hll(at)],
  pfdebug: (at) => ['PFDEBUG', at.random.chance(0.1) ? 'TODENSE' : 'ENCODING', hll(at)],
  lpush: (at) => ['LPUSH', l(at), ...elements(at)],
  rpush: (at) => ['RPUSH', l(at), ...elements(at), ...maybe(at, 'b'.repeat(3000))],
  lpushx: (at) => ['LPUSHX', l(at), ...elements(at)],
  rpushx: (at) => ['RPUSHX', l(at), ...elements(at)],
  lpop: (at) => ['LPOP', l(at), ...maybe(at, 3)],
  rpop: (at) => ['RPOP', l(at), ...maybe(at, 3)],
  lmpop: (at) => ['LMPOP', 2, l(at), l(at), side(at), ...maybe(at, 'COUNT', 2)],
  rpoplpush: (at) => ['RPOPLPUSH', l(at), l(at)],
  lmove: (at) => ['LMOVE', l(at), l(at), side(at), side(at)],
  blpop: (at) => ['BLPOP', l(at), l(at), wait(at)],
  brpop: (at) => ['BRPOP', l(at), wait(at)],
  blmpop: (at) => ['BLMPOP', wait(at), 2, l(at), l(at), side(at), ...maybe(at, 'COUNT', 2)],
  brpoplpush: (at) => ['BRPOPLPUSH', l(at), l(at), wait(at)],
  blmove: (at) => ['BLMOVE', l(at), l(at), side(at), side(at), wait(at)],
  bzpopmin: (at) => ['BZPOPMIN', z(at), z(at), wait(at)],
  bzpopmax: (at) => ['BZPOPMAX', z(at), wait(at)],
  bzmpop: (at) => ['BZMPOP', wait(at), 2, z(at), z(at), at.random.pick(['MIN', 'MAX']), ...maybe(at, 'COUNT', 2)],
  ltrim: (at) => ['LTRIM', l(at), at.random.pick([0, 1]), at.random.pick([-1, -2, 50])],
  lset: (at) => ['LSET', l(at), at.random.below(3), element(at)],
  linsert: (at) => ['LINSERT', l(at), at.random.pick(['BEFORE', 'AFTER']), element(at), element(at)],
  lrem: (at) => ['LREM', l(at), at.random.pick([0, 1, -1]), element(at)],
  publish: (at) => ['PUBLISH', text(at), text(at)],
  spublish: (at) => ['SPUBLISH', text(at), text(at)],
  restore: (at) => ['RESTORE', any(at), at.random.pick([0, 5000]), at.random.pick(PAYLOADS), 'REPLACE'],
  sort: (at) => [
    'SORT',
    at.random.pick([l, set, z])(at),
    ...maybe(at, 'BY', at.random.pick(['s*', 'h*->f1', 'none'])),
    ...maybe(at, 'LIMIT', 1, 9),
    ...maybe(at, 'GET', '#', 'GET', 's*'),
    ...maybe(at, 'DESC'),
    'ALPHA',
    'STORE',
    any(at),
  ],
  'bf.reserve': (at) => ['BF.RESERVE', filter(at), '0.05', at.random.between(1, 9), ...maybe(at, 'NONSCALING')],
  'bf.add': (at) => ['BF.ADD', filter(at), text(at)],
  'bf.madd': (at) => ['BF.MADD', filter(at), ...elements(at)],
  'bf.insert': (at) => ['BF.INSERT', filter(at), 'CAPACITY', 2, ...maybe(at, 'EXPANSION', 1), 'ITEMS', ...elements(at)],
  'bf.loadchunk': (at) => ['BF.LOADCHUNK', filter(at), at.random.between(4, 9), member(at)],
  'ft.sugadd': (at) => [
    'FT.SUGADD',
    key('sug', at),
    member(at),
    at.random.pick([1, -1, '0.1', 300]),
    ...maybe(at, 'INCR'),
    ...maybe(at, 'PAYLOAD', text(at)),
  ],
  'ft.sugdel': (at) => ['FT.SUGDEL', key('sug', at), member(at)],
  'json.set': (at) => ['JSON.SET', j(at), ...(at.random.chance(0.7) ? ['$', DOCUMENT] : [path(at), json(at)])],
  'json.mset': (at) => ['JSON.MSET', j(at), '$', DOCUMENT, j(at), at.random.pick(['$', path(at)]), DOCUMENT],
  'json.merge': (at) => ['JSON.MERGE', j(at), at.random.pick(['$', '$.o']), at.random.pick([DOCUMENT, '{"a":null}'])],
  'json.del': (at) => ['JSON.DEL', j(at), ...maybe(at, path(at))],
  'json.forget': (at) => ['JSON.FORGET', j(at), path(at)],
  'json.clear': (at) => ['JSON.CLEAR', j(at), path(at)],
  'json.numincrby': (at) => ['JSON.NUMINCRBY', j(at), path(at), decimal(at)],
  'json.nummultby': (at) => ['JSON.NUMMULTBY', j(at), path(at), decimal(at)],
  'json.strappend': (at) => ['JSON.STRAPPEND', j(at), '$..*', '"more"'],
  'json.toggle': (at) => ['JSON.TOGGLE', j(at), '$..*'],
  'json.arrappend': (at) => ['JSON.ARRAPPEND', j(at), path(at), json(at)],
  'json.arrinsert': (at) => ['JSON.ARRINSERT', j(at), path(at), at.random.pick([0, -1]), json(at)],
  'json.arrpop': (at) => ['JSON.ARRPOP', j(at), path(at), ...maybe(at, 0)],
  'json.arrtrim': (at) => ['JSON.ARRTRIM', j(at), path(at), 1, -1],
  'ft.create': (at) => [
    'FT.CREATE',
    index(at),
    ...maybe(at, 'ON', 'JSON'),
    'PREFIX',
    2,
    'h1',
    'j1',
    'SCHEMA',
    'f1',
    'TAG',
  ],
  'ft.alter': (at) => ['FT.ALTER', index(at), 'SCHEMA', 'ADD', field(at), 'TEXT'],
  'ft.dropindex': (at) => ['FT.DROPINDEX', index(at), ...maybe(at, 'DD')],
  'ft.drop': (at) => ['FT.DROP', index(at), ...maybe(at, 'KEEPDOCS')],
  'ft.aliasadd': (at) => ['FT.ALIASADD', 'alias', index(at)],
  'ft.aliasupdate': (at) => ['FT.ALIASUPDATE', 'alias', index(at)],
  'ft.aliasdel': () => ['FT.ALIASDEL', 'alias'],
  sadd: (at) => ['SADD', set(at), ...elements(at)],
  srem: (at) => ['SREM', set(at), ...elements(at)],
  smove: (at) => ['SMOVE', set(at), set(at), element(at)],
  spop: (at) => ['SPOP', set(at), ...maybe(at, at.random.pick([1, 3, 135]))],
  sunionstore: (at) => ['SUNIONSTORE', set(at), set(at), set(at)],
  sinterstore: (at) => ['SINTERSTORE', set(at), set(at), set(at)],
  sdiffstore: (at) => ['SDIFFSTORE', set(at), set(at), set(at)],
  copy: (at) => ['COPY', any(at), any(at), ...maybe(at, 'DB', at.random.below(3)), ...maybe(at, 'REPLACE')],
  del: (at) => ['DEL', any(at), ...maybe(at, any(at))],
  unlink: (at) => ['UNLINK', any(at)],
  rename: (at) => ['RENAME', any(at), any(at)],
  renamenx: (at) => ['RENAMENX', any(at), any(at)],
  move: (at) => ['MOVE', any(at), at.random.below(3)],
  expire: (at) => ['EXPIRE', any(at), at.random.pick([1, 2, 1000, -1]), ...condition(at)],
  expireat: (at) => ['EXPIREAT', any(at), seconds(at), ...condition(at)],
  pexpire: (at) => ['PEXPIRE', any(at), soonMs(at), ...condition(at)],
  pexpireat: (at) => ['PEXPIREAT', any(at), at.timeMs + soonMs(at), ...condition(at)],
  persist: (at) => ['PERSIST', any(at)],
  flushall: (at) => ['FLUSHALL', ...maybe(at, 'ASYNC')],
  flushdb: (at) => ['FLUSHDB', ...maybe(at, 'SYNC')],
  swapdb: (at) => ['SWAPDB', at.random.below(3), at.random.below(3)],
  'function|flush': () => ['FUNCTION', 'FLUSH'],
  'memcached|store': (at) => [
    'MEMCACHED',
    'STORE',
    s(at),
    text(at),
    ...maybe(at, at.random.pick(['ME', 'MR', 'MA', 'MP'])),
    ...maybe(at, 'F4294967295'),
    ...maybe(at, exptime(at)),
  ],
  'memcached|count': (at) => ['MEMCACHED', 'COUNT', s(at), at.random.pick(['MI', 'MD']), ...maybe(at, 'N0', 'J7')],
  'memcached|fetch': (at) => ['MEMCACHED', 'FETCH', s(at), 'v', 'c', exptime(at), ...maybe(at, 'W', 'R2000')],
  'memcached|vivify': (at) => ['MEMCACHED', 'VIVIFY', s(at), 'c', 'W', 'N1000', 't'],
  'memcached|remove': (at) => ['MEMCACHED', 'REMOVE', s(at), ...maybe(at, 'I'), ...maybe(at, exptime(at))],
  'memcached|flags': (at) => ['MEMCACHED', 'FLAGS', s(at), `F${at.random.below(3)}`, ...maybe(at, 'I')],
  'memcached|flush': () => ['MEMCACHED', 'FLUSH', 100_000],
  'holdfast|shardtake': (at) => [
    'HOLDFAST',
    'SHARDTAKE',
    ...at.random.pick([
      ['user', 'cid', 0, at.timeMs, 'on nopass ~* +get'],
      ['user', user(at), 0, at.timeMs],
      ['library', 'taken', 0, at.timeMs, "#!lua name=taken\nredis.register_function('taken', function() return 1 end)"],
      ['setting', 'maxmemory-samples', 0, at.timeMs, 7],
    ]),
  ],
  'holdfast|part': ({ random }) => [
    ...['HOLDFAST', 'PART', 'k', random.below(2), random.pick([0, 0, 1])],
    ...random.pick([
      ['APPEND', 'x'],
      ['HSET', 'f', random.below(9)],
      ['RPUSH', 'a', 'b'],
    ]),
  ],
  'holdfast|install': ({ random }) => ['HOLDFAST', 'INSTALL', `s${random.below(10)}`, random.below(2), 1, -1],
  'holdfast|effect': (at) => ['HOLDFAST', 'EFFECT', 'DUPLICATE', x(at)],
  'holdfast|imported': () => ['HOLDFAST', 'IMPORTED'],
  // A group without shards refuses these. test/features/slots has the snapshots of shards.
  'holdfast|handover': () => ['HOLDFAST', 'HANDOVER', 'REFUSE', 'a', 'b', 1],
  'holdfast|moveslots': () => ['HOLDFAST', 'MOVESLOTS', 'b', 1],
  'holdfast|receive': () => ['HOLDFAST', 'RECEIVE', 'a', 'b', 1, 1, 'IDS'],
  'holdfast|replaceshard': () => ['HOLDFAST', 'REPLACESHARD', 'other'],
  'holdfast|removeshard': () => ['HOLDFAST', 'REMOVESHARD', 'other'],
  'holdfast|searchpurge': (at) => ['HOLDFAST', 'SEARCHPURGE', index(at), 'none'],
  'holdfast|takeslots': () => ['HOLDFAST', 'TAKESLOTS', 1],
  'holdfast|link': () => ['HOLDFAST', 'LINK', 'FORGET', 'nobody'],
  'holdfast|cutover': () => ['HOLDFAST', 'CUTOVER', 'CANCEL', 'none'],
  'holdfast|pause': () => ['HOLDFAST', 'PAUSE', 'END'],
  'holdfast|writable': () => ['HOLDFAST', 'WRITABLE'],
  'holdfast|promote': () => ['HOLDFAST', 'PROMOTE'],
  'holdfast|step': () => ['HOLDFAST', 'STEP', 'PROBLEM', 'none'],
  'holdfast|publish': ({ random, appliedIndex }) => [
    'HOLDFAST',
    'PUBLISH',
    Math.max(1, appliedIndex - random.below(10)),
    1,
    `snapshots/${appliedIndex}`,
    'ab'.repeat(32),
    '0123456789abcdef',
  ],
};

/** They would leave little to compare. */
export const RARE: ReadonlySet<string> = new Set(['flushall', 'flushdb', 'swapdb', 'script|flush']);

/** Reads of what is each node's own: when a key was last used, what its tables take, and its indexes. */
export const LOCAL_READS: ReadonlySet<string> = new Set([
  'ft.aggregate',
  'ft.cursor|del',
  'ft.cursor|read',
  'ft.hybrid',
  'ft.info',
  'ft.search',
  'ft.tagvals',
  'holdfast|searchpart',
  'holdfast|searchrows',
  'holdfast|changes',
  'holdfast|following',
  'holdfast|pull',
  'object|freq',
  'object|idletime',
  'memory|usage',
  'cluster|countkeysinslot',
  'cluster|getkeysinslot',
]);

/**
 * Of these the order is that of a hash table, which is each node's own; what they give, and their cursors (hashes), are
 * not.
 */
export const UNORDERED_READS: ReadonlySet<string> = new Set(['hscan', 'scan', 'sscan', 'zscan']);

/**
 * All at once, since machines may cut the order of a hash table into other pages; or by positions, as scripts go on.
 */
const SCANS = [
  [0, 'COUNT', 1000],
  [3, 'COUNT', 2],
  [7, 'COUNT', 5],
] as const;

export const READS: Readonly<Record<string, Make>> = {
  'memcached|read': (at) => ['MEMCACHED', 'READ', s(at), 'v', 'c'],
  'acl|dryrun': (at) => ['ACL', 'DRYRUN', user(at), 'GET', 'a'],
  'holdfast|slots': () => ['HOLDFAST', 'SLOTS'],
  'acl|getuser': (at) => ['ACL', 'GETUSER', user(at)],
  'acl|list': () => ['ACL', 'LIST'],
  'acl|users': () => ['ACL', 'USERS'],
  eval_ro: (at) => ['EVAL_RO', reader(at), 0],
  evalsha_ro: (at) => ['EVALSHA_RO', known(at), 0],
  fcall_ro: (at) => ['FCALL_RO', at.random.pick(['one_ro', 'two_ro', 'one']), 0, 'a'],
  'script|show': (at) => ['SCRIPT', 'SHOW', known(at)],
  'script|exists': () => ['SCRIPT', 'EXISTS', ...KNOWN],
  'function|list': () => ['FUNCTION', 'LIST', 'WITHCODE'],
  'function|dump': () => ['FUNCTION', 'DUMP'],
  'function|stats': () => ['FUNCTION', 'STATS'],
  get: (at) => ['GET', s(at)],
  digest: (at) => ['DIGEST', s(at)],
  mget: (at) => ['MGET', s(at), s(at)],
  getrange: (at) => ['GETRANGE', s(at), 0, 50],
  substr: (at) => ['SUBSTR', s(at), -3, -1],
  strlen: (at) => ['STRLEN', s(at)],
  lcs: (at) => ['LCS', s(at), s(at)],
  hexists: (at) => ['HEXISTS', h(at), field(at)],
  hexpiretime: (at) => ['HEXPIRETIME', h(at), ...fields(at)],
  hpexpiretime: (at) => ['HPEXPIRETIME', h(at), ...fields(at)],
  hpttl: (at) => ['HPTTL', h(at), ...fields(at)],
  httl: (at) => ['HTTL', h(at), ...fields(at)],
  hget: (at) => ['HGET', h(at), field(at)],
  hgetall: (at) => ['HGETALL', h(at)],
  hkeys: (at) => ['HKEYS', h(at)],
  hlen: (at) => ['HLEN', h(at)],
  hmget: (at) => ['HMGET', h(at), field(at), field(at)],
  hstrlen: (at) => ['HSTRLEN', h(at), field(at)],
  hvals: (at) => ['HVALS', h(at)],
  hrandfield: (at) => ['HRANDFIELD', h(at), at.random.pick([3, -3, 20]), ...maybe(at, 'WITHVALUES')],
  hscan: (at) => ['HSCAN', h(at), ...at.random.pick(SCANS), ...maybe(at, 'NOVALUES')],
  zcard: (at) => ['ZCARD', z(at)],
  zscore: (at) => ['ZSCORE', z(at), member(at)],
  zmscore: (at) => ['ZMSCORE', z(at), member(at), member(at)],
  zrank: (at) => ['ZRANK', z(at), member(at), ...maybe(at, 'WITHSCORE')],
  zrevrank: (at) => ['ZREVRANK', z(at), member(at), ...maybe(at, 'WITHSCORE')],
  zrange: (at) => ['ZRANGE', z(at), ...ranks(at), 'WITHSCORES'],
  zrangebylex: (at) => ['ZRANGEBYLEX', z(at), ...lex(at)],
  zrangebyscore: (at) => ['ZRANGEBYSCORE', z(at), ...scores(at)],
  zrevrange: (at) => ['ZREVRANGE', z(at), ...ranks(at)],
  zrevrangebylex: (at) => ['ZREVRANGEBYLEX', z(at), '+', '-'],
  zrevrangebyscore: (at) => ['ZREVRANGEBYSCORE', z(at), '+inf', '-inf'],
  zcount: (at) => ['ZCOUNT', z(at), ...scores(at)],
  zlexcount: (at) => ['ZLEXCOUNT', z(at), ...lex(at)],
  zunion: (at) => ['ZUNION', ...sources(at)],
  zinter: (at) => ['ZINTER', ...sources(at)],
  zintercard: (at) => ['ZINTERCARD', 2, z(at), z(at)],
  zdiff: (at) => ['ZDIFF', 2, z(at), z(at)],
  zrandmember: (at) => ['ZRANDMEMBER', z(at), at.random.pick([3, -3, 20])],
  zscan: (at) => ['ZSCAN', z(at), 0, 'COUNT', 1000, ...maybe(at, 'NOSCORES')],
  geodist: (at) => ['GEODIST', z(at), member(at), member(at)],
  geohash: (at) => ['GEOHASH', z(at), member(at)],
  geopos: (at) => ['GEOPOS', z(at), member(at)],
  geosearch: (at) => ['GEOSEARCH', z(at), 'FROMMEMBER', member(at), 'BYBOX', 100, 150, 'km', 'ASC', 'WITHDIST'],
  georadius_ro: (at) => ['GEORADIUS_RO', z(at), ...town(at), 70, 'km', 'WITHCOORD'],
  georadiusbymember_ro: (at) => ['GEORADIUSBYMEMBER_RO', z(at), member(at), 90, 'km'],
  xlen: (at) => ['XLEN', x(at)],
  xrange: (at) => ['XRANGE', x(at), '-', '+', ...maybe(at, 'COUNT', 5)],
  xrevrange: (at) => ['XREVRANGE', x(at), '+', '-', ...maybe(at, 'COUNT', 5)],
  xread: (at) => ['XREAD', ...maybe(at, 'COUNT', 2), 'STREAMS', x(at), x(at), 0, at.random.pick(['$', '+'])],
  xpending: (at) => ['XPENDING', x(at), group(at), ...maybe(at, '-', '+', 10)],
  'xinfo|consumers': (at) => ['XINFO', 'CONSUMERS', x(at), group(at)],
  'xinfo|groups': (at) => ['XINFO', 'GROUPS', x(at)],
  'xinfo|stream': (at) => ['XINFO', 'STREAM', x(at), ...maybe(at, 'FULL')],
  getbit: (at) => ['GETBIT', s(at), 9],
  bitcount: (at) => ['BITCOUNT', s(at)],
  bitpos: (at) => ['BITPOS', s(at), 1],
  bitfield_ro: (at) => ['BITFIELD_RO', s(at), 'GET', 'i13', at.random.below(90)],
  pfcount: (at) => ['PFCOUNT', hll(at), ...maybe(at, hll(at))],
  'bf.exists': (at) => ['BF.EXISTS', filter(at), element(at)],
  'bf.mexists': (at) => ['BF.MEXISTS', filter(at), ...elements(at)],
  'bf.card': (at) => ['BF.CARD', filter(at)],
  'bf.info': (at) => ['BF.INFO', filter(at), ...maybe(at, 'SIZE')],
  'bf.debug': (at) => ['BF.DEBUG', filter(at)],
  'bf.scandump': (at) => ['BF.SCANDUMP', filter(at), at.random.pick([0, 1, 9])],
  'ft.sugget': (at) => ['FT.SUGGET', key('sug', at), member(at), ...maybe(at, 'FUZZY'), ...maybe(at, 'WITHSCORES')],
  'ft.suglen': (at) => ['FT.SUGLEN', key('sug', at)],
  'json.get': (at) => ['JSON.GET', j(at), ...maybe(at, path(at))],
  'json.mget': (at) => ['JSON.MGET', j(at), j(at), path(at)],
  'json.type': (at) => ['JSON.TYPE', j(at), path(at)],
  'json.arrindex': (at) => ['JSON.ARRINDEX', j(at), path(at), json(at)],
  'json.strlen': (at) => ['JSON.STRLEN', j(at), path(at)],
  'json.arrlen': (at) => ['JSON.ARRLEN', j(at), path(at)],
  'json.objlen': (at) => ['JSON.OBJLEN', j(at), path(at)],
  'json.objkeys': (at) => ['JSON.OBJKEYS', j(at), path(at)],
  'json.resp': (at) => ['JSON.RESP', j(at), path(at)],
  'json.debug|depth': (at) => ['JSON.DEBUG', 'DEPTH', j(at)],
  'json.debug|fields': (at) => ['JSON.DEBUG', 'FIELDS', j(at), path(at)],
  'json.debug|memory': (at) => ['JSON.DEBUG', 'MEMORY', j(at), path(at)],
  'ft._list': () => ['FT._LIST'],
  llen: (at) => ['LLEN', l(at)],
  lindex: (at) => ['LINDEX', l(at), at.random.pick([0, -1, 3])],
  lrange: (at) => ['LRANGE', l(at), 0, -1],
  lpos: (at) => ['LPOS', l(at), element(at), 'COUNT', 0],
  scard: (at) => ['SCARD', set(at)],
  sismember: (at) => ['SISMEMBER', set(at), element(at)],
  smismember: (at) => ['SMISMEMBER', set(at), element(at), element(at)],
  smembers: (at) => ['SMEMBERS', set(at)],
  srandmember: (at) => ['SRANDMEMBER', set(at), at.random.pick([3, -3, 20])],
  sscan: (at) => ['SSCAN', set(at), ...at.random.pick(SCANS)],
  dump: (at) => ['DUMP', any(at)],
  sort_ro: (at) => ['SORT_RO', at.random.pick([l, set, z])(at), 'ALPHA'],
  sunion: (at) => ['SUNION', set(at), set(at)],
  sinter: (at) => ['SINTER', set(at), set(at)],
  sintercard: (at) => ['SINTERCARD', 2, set(at), set(at), ...maybe(at, 'LIMIT', 2)],
  sdiff: (at) => ['SDIFF', set(at), set(at)],
  exists: (at) => ['EXISTS', any(at), any(at)],
  touch: (at) => ['TOUCH', any(at)],
  type: (at) => ['TYPE', any(at)],
  ttl: (at) => ['TTL', any(at)],
  pttl: (at) => ['PTTL', any(at)],
  expiretime: (at) => ['EXPIRETIME', any(at)],
  pexpiretime: (at) => ['PEXPIRETIME', any(at)],
  keys: () => ['KEYS', '*'],
  randomkey: () => ['RANDOMKEY'],
  scan: (at) => ['SCAN', ...at.random.pick(SCANS)],
  'object|encoding': (at) => ['OBJECT', 'ENCODING', any(at)],
  'object|refcount': (at) => ['OBJECT', 'REFCOUNT', any(at)],
  dbsize: () => ['DBSIZE'],
};

/** Calls of the commands that scripts may use beside those above. Most are about a node, and have a stand-in there. */
export const ONLY_IN_SCRIPTS: Readonly<Record<string, Make>> = {
  'commandlog|get': () => ['COMMANDLOG', 'GET', 5, 'slow'],
  'commandlog|len': () => ['COMMANDLOG', 'LEN', 'slow'],
  debug: ({ random }) => ['DEBUG', ...random.pick([['PROTOCOL', 'map'], ['SLEEP', 0], ['DIGEST']])],
  echo: (at) => ['ECHO', text(at)],
  info: (at) => ['INFO', ...maybe(at, 'memory')],
  lastsave: () => ['LASTSAVE'],
  'memory|usage': (at) => ['MEMORY', 'USAGE', any(at), ...maybe(at, 'SAMPLES', at.random.pick([0, 1, 50]))],
  'object|idletime': (at) => ['OBJECT', 'IDLETIME', any(at)],
  ping: () => ['PING'],
  'pubsub|channels': () => ['PUBSUB', 'CHANNELS'],
  select: ({ random }) => ['SELECT', random.below(3)],
  'slowlog|get': () => ['SLOWLOG', 'GET'],
  'slowlog|len': () => ['SLOWLOG', 'LEN'],
  time: () => ['TIME'],
  wait: () => ['WAIT', 1, 0],
  waitaof: () => ['WAITAOF', 0, 1, 0],
};
