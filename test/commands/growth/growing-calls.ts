// Generates, for each write that declares a bound of its own, calls that make it grow as much as it can. They use only
// clients' commands and their own keys, so they run on a real cluster too.
import type { Prng } from '../../../src/base/prng.ts';
import { newShape } from '../../../src/features/bloom/machine/shape.ts';
import { headerOf } from '../../../src/features/bloom/machine/header.ts';
import { PAGE_BYTES } from '../../../src/store/memory/segments.ts';
import {
  type Call,
  filler,
  group,
  hash,
  intset,
  list,
  PAYLOADS,
  places,
  readAll,
  set,
  type Size,
  sizeFor,
  stream,
  text,
  times,
  VALUES,
  zset,
} from './values.ts';

export type { Call };

export interface GrowingCase {
  /** Full name of the command. */
  readonly name: string;
  /** Calls that make its inputs. */
  readonly setup: readonly Call[];
  readonly call: Call;
}

interface Scale {
  readonly random: Prng;
  /** Keys that no other case has: two sources, and a destination. */
  readonly a: string;
  readonly b: string;
  readonly to: string;
  readonly bytes: number;
  /** Elements that take about `bytes`. */
  readonly size: Size;
}

/** Returns the setup, and last the growing call. */
type Maker = (scale: Scale) => Call[];

/** Limit of an element in most types, and of a document. */
const ELEMENT_BYTES_MAX = 8 << 20;
const element = ({ bytes }: Scale): Buffer => filler(Math.min(bytes, ELEMENT_BYTES_MAX));
/** Number of small elements that one call may name. */
const many = ({ bytes }: Scale): number => Math.min(Math.ceil(bytes / 100), 20_000);
const ids = (count: number): string[] => times(count, (i) => [`${i + 1}-1`]);
const entries = (s: Scale): Call[] => [...stream(s.a, { count: many(s), length: 1 }), group(s.a)];
const dense = (key: string): Call => ['PFADD', key, ...times(3000, (i) => [`${i}`])];

/** Returns makers that run a call on a missing key, on a packed value at its limit, and on a large one. */
const onEveryForm = (build: typeof hash, call: (s: Scale) => Call): Maker[] => [
  (s) => [call(s)],
  (s) => [...build(s.a, { count: s.random.pick([127, 128, 511, 512]), length: s.random.pick([1, 64]) }), call(s)],
  (s) => [...build(s.a, s.size), call(s)],
];

/** Returns makers that add one new element, or many. */
const adding = (build: typeof hash, name: string, of: (member: string) => Call): Maker[] => [
  ...onEveryForm(build, (s) => [name, s.a, ...of('new')]),
  ...onEveryForm(build, (s) => [name, s.a, ...times(many(s), (i) => of(`n${i}`))]),
];

const dating = (name: string, ...options: string[]): Maker[] =>
  [100, 1000].flatMap((count) =>
    [1, 64, 4080].map((length): Maker => (s) => {
      const fields = Math.min(count, Math.ceil(s.bytes / length));
      return [
        ...hash(s.a, { count: fields, length }),
        [name, s.a, ...options, 'FIELDS', `${fields}`, ...times(fields, (i) => [`f${i}`])],
      ];
    }),
  );

/** Returns makers that combine sources which are equal, apart, or one of them small. */
const combining = (builds: ReadonlyArray<typeof set>, head: (s: Scale) => Call): Maker[] =>
  builds.flatMap((build): Maker[] => [
    (s) => [...build(s.a, s.size), ...build(s.b, s.size), [...head(s), s.a, s.b]],
    (s) => [...build(s.a, s.size), ...build(s.b, { ...s.size, length: s.size.length + 9 }), [...head(s), s.a, s.b]],
    (s) => [...build(s.a, s.size), ...intset(s.b, 500), [...head(s), s.a, s.b]],
  ]);

const pushing = (name: string): Maker[] => [
  (s) => [...list(s.a, s.size), [name, s.a, 'new']],
  (s) => [...list(s.a, s.size), [name, s.a, ...times(many(s), (i) => [text(i, s.random.pick([1, 70]))])]],
];

const moving = (name: string, ...options: string[]): Maker[] => [
  (s) => [
    ['RPUSH', s.a, 'a', 'b'],
    ['LSET', s.a, '-1', element(s)],
    ['LSET', s.a, '0', element(s)],
    [name, s.a, s.to, ...options],
  ],
];

const searching = (call: (s: Scale) => Call): Maker[] => [(s) => [...places(s.a, s.size), call(s)]];

/** Returns makers that change every one of many places in a document by one short value. */
const everywhere = (name: string, item: string, path: string, ...rest: string[]): Maker[] => [
  (s) => [
    ['JSON.SET', s.a, '$', `[${times(many(s), () => [item]).join()}]`],
    [name, s.a, path, ...rest],
  ],
];

const LONG_TEXT = `"${'t'.repeat(98)}"`;
const anyValue = (call: (s: Scale) => Call): Maker[] =>
  Object.values(VALUES).map((build) => (s) => [...build(s.a, s.size), call(s)]);
const onString = (...call: string[]): Maker[] => [
  (s) => [
    ['SET', s.a, filler(Math.min(s.bytes, 1_000_000))],
    ['MEMCACHED', call[0]!, s.a, ...call.slice(1)],
  ],
];
const scaling = (name: string, ...items: string[]): Maker[] => [
  (s) => {
    const capacity = Math.min(Math.ceil(s.bytes / 32_768), 1000);
    return [
      ['BF.RESERVE', s.a, '0.000001', `${capacity}`, 'EXPANSION', '8000'],
      ['BF.MADD', s.a, ...times(capacity, (i) => [`${i}`])],
      [name, s.a, ...items],
    ];
  },
];
const part = (s: Scale, number: number, ...rest: Call): Call => ['HOLDFAST', 'PART', s.to, s.to, `${number}`, ...rest];

const STRINGS: Readonly<Record<string, readonly Maker[]>> = {
  set: [(s) => [['SET', s.to, filler(s.bytes)]]],
  mset: [(s) => [['MSET', ...times(many(s), (i) => [`${s.to}${i}`, ''])]]],
  msetex: [(s) => [['MSETEX', `${many(s)}`, ...times(many(s), (i) => [`${s.to}${i}`, '']), 'EX', '100000']]],
  append: [
    (s) => [
      ['SET', s.a, filler(PAGE_BYTES * Math.ceil(s.bytes / PAGE_BYTES))],
      ['APPEND', s.a, 'x'],
    ],
  ],
  setbit: [
    (s) => [['SETBIT', s.to, `${8 * s.bytes}`, '1']],
    (s) => [
      ['SET', s.a, filler(s.bytes)],
      ['SETBIT', s.a, `${16 * s.bytes}`, '1'],
    ],
  ],
  setrange: [(s) => [['SETRANGE', s.to, `${s.bytes}`, 'x']]],
  bitfield: [(s) => [['BITFIELD', s.to, 'SET', 'u8', '0', '1', 'INCRBY', 'i64', `#${s.bytes >>> 3}`, '1']]],
  bitop: ['OR', 'AND', 'ONE', 'DIFF'].map((operation) => (s) => [
    ['SET', s.a, 'short'],
    ['SETBIT', s.b, `${8 * s.bytes}`, '1'],
    ['BITOP', operation, s.to, s.a, s.b],
  ]),
  incrbyfloat: [(s) => [['INCRBYFLOAT', s.to, '1e4900']]],
  increx: [(s) => [['INCREX', s.to, 'BYFLOAT', '1e4900']]],
  pfadd: [
    (s) => [['PFADD', s.to, 'one']],
    (s) => [
      ['PFADD', s.a, ...times(1600, (i) => [`${i}`])],
      ['PFADD', s.a, ...times(80, (i) => [`n${i}`])],
    ],
  ],
  pfmerge: [(s) => [dense(s.a), ['PFMERGE', s.to, s.a]]],
  pfdebug: [
    (s) => [
      ['PFADD', s.a, 'one'],
      ['PFDEBUG', 'TODENSE', s.a],
    ],
  ],
  'memcached|store': onString('STORE', 'tail', 'MA').concat(onString('STORE', 'head', 'MP')),
  'memcached|fetch': onString('FETCH', 'T1000', 'W', 'R2000'),
  'memcached|flags': onString('FLAGS', 'F7'),
  'memcached|remove': onString('REMOVE', 'I'),
  'memcached|count': [(s) => [['MEMCACHED', 'COUNT', s.to, 'MI', 'N0', 'J7']]],
  'memcached|vivify': [(s) => [['MEMCACHED', 'VIVIFY', s.to, 'c', 'W', 'N1000']]],
  'holdfast|effect': [
    (s) => [
      ['SET', s.a, filler(32_768)],
      ['HOLDFAST', 'EFFECT', 'ITEM', s.a, '1', '2', '0'],
    ],
  ],
};

const KEYS: Readonly<Record<string, readonly Maker[]>> = {
  copy: anyValue((s) => ['COPY', s.a, s.to]),
  rename: [(s) => [...hash(s.a, s.size), ['RENAME', s.a, s.to.padEnd(5000, 'k')]]],
  renamenx: [(s) => [...hash(s.a, s.size), ['RENAMENX', s.a, s.to.padEnd(5000, 'k')]]],
  move: [(s) => [...hash(s.a, s.size), ['MOVE', s.a, '1']]],
  restore: Object.values(PAYLOADS).map((payload) => (s) => [['RESTORE', s.to, '0', payload(s.bytes)]]),
  sort: [list, set, zset].flatMap((build): Maker[] => [
    (s) => [
      ['MSET', ...times(100, (i) => [`${s.b}m${i}`, filler((s.bytes * i) / 2500)])],
      ...build(s.a, { count: 100, length: 1 }),
      ['SORT', s.a, 'BY', `${s.b}*`, 'ALPHA', 'DESC', 'LIMIT', '0', '20', 'GET', `${s.b}*`, 'GET', '#', 'STORE', s.to],
    ],
    (s) => [...build(s.a, s.size), ['SORT', s.a, 'ALPHA', 'STORE', s.to]],
    (s) => [...build(s.a, s.size), ['SORT', s.a, 'BY', 'nosort', 'DESC', 'LIMIT', '1', '5', 'GET', '#', 'STORE', s.to]],
    (s) => [
      ['SET', `${s.b}m0`, filler(s.bytes / 64)],
      ...build(s.a, { count: 2, length: 1 }),
      ['SORT', s.a, 'ALPHA', ...times(64, () => ['GET', `${s.b}*`]), 'STORE', s.to],
    ],
  ]),
  'holdfast|part': [
    (s) => [part(s, 0, 'APPEND', filler(s.bytes)), part(s, 1, 'APPEND', 'x')],
    (s) => [part(s, 0, 'HSET', ...times(128, (i) => [`f${i}`, ''])), part(s, 1, 'HSET', 'long', filler(100))],
    (s) => [part(s, 0, 'HSET', ...times(128, (i) => [`f${i}`, ''])), part(s, 1, 'DEADLINES', 'f0', '9999999999999')],
    (s) => [part(s, 0, 'FT.SUGADD', ...times(100, (i) => [text(i, 250).toUpperCase(), '1', '']))],
  ],
  'holdfast|install': [(s) => [part(s, 0, 'SADD', 'a'), ['HOLDFAST', 'INSTALL', s.to, s.to, '1', '-1']]],
};

const COLLECTIONS: Readonly<Record<string, readonly Maker[]>> = {
  hset: adding(hash, 'HSET', (field) => [field, '']),
  hmset: onEveryForm(hash, (s) => ['HMSET', s.a, 'f0', filler(65)]),
  hsetnx: onEveryForm(hash, (s) => ['HSETNX', s.a, 'new', element(s)]),
  hincrby: onEveryForm(hash, (s) => ['HINCRBY', s.a, 'new', '1']),
  hincrbyfloat: onEveryForm(hash, (s) => ['HINCRBYFLOAT', s.a, 'new', '1e4900']),
  hsetex: onEveryForm(hash, (s) => ['HSETEX', s.a, 'EX', '100000', 'FIELDS', '1', 'new', '']),
  hexpire: dating('HEXPIRE', '100000'),
  hpexpire: dating('HPEXPIRE', '100000000').slice(0, 1),
  hexpireat: dating('HEXPIREAT', '9999999999').slice(0, 1),
  hpexpireat: dating('HPEXPIREAT', '9999999999999').slice(0, 1),
  hgetex: dating('HGETEX', 'EX', '100000').slice(0, 3),
  sadd: [
    ...adding(set, 'SADD', (member) => [member]),
    ...['text', '5000000000', '600'].map((member): Maker => (s) => [
      ...intset(s.a, s.random.pick([100, 511, 512])),
      ['SADD', s.a, member],
    ]),
  ],
  smove: [(s) => [['SADD', s.a, 'text'], ...intset(s.to, 512), ['SMOVE', s.a, s.to, 'text']]],
  sunionstore: combining([set], (s) => ['SUNIONSTORE', s.to]),
  sinterstore: combining([set], (s) => ['SINTERSTORE', s.to]).slice(0, 1),
  sdiffstore: combining([set], (s) => ['SDIFFSTORE', s.to]).slice(2),
  zadd: adding(zset, 'ZADD', (member) => ['1', member]),
  zincrby: onEveryForm(zset, (s) => ['ZINCRBY', s.a, '1', filler(65)]),
  zunionstore: combining([zset, set], (s) => ['ZUNIONSTORE', s.to, '2']),
  zinterstore: combining([zset], (s) => ['ZINTERSTORE', s.to, '2']).slice(0, 1),
  zdiffstore: combining([zset], (s) => ['ZDIFFSTORE', s.to, '2']).slice(2),
  zrangestore: [
    ['0', '-1'],
    ['0', '3', 'REV'],
    ['-inf', '+inf', 'BYSCORE', 'LIMIT', '1', '200'],
    ['-', '+', 'BYLEX'],
  ].map((range) => (s) => [...zset(s.a, s.size), ['ZRANGESTORE', s.to, s.a, ...range]]),
  geoadd: adding(places, 'GEOADD', (member) => ['1', '2', member]),
  georadius: searching((s) => ['GEORADIUS', s.a, '0', '0', '500', 'km', 'STORE', s.to]),
  georadiusbymember: searching((s) => [
    'GEORADIUSBYMEMBER',
    s.a,
    text(0, s.size.length),
    '60',
    'km',
    'STOREDIST',
    s.to,
  ]),
  geosearchstore: searching((s) => [
    'GEOSEARCHSTORE',
    s.to,
    s.a,
    'FROMLONLAT',
    '0',
    '0',
    'BYBOX',
    '900',
    '900',
    'km',
    'COUNT',
    '300',
  ]),
  lpush: pushing('LPUSH'),
  rpush: pushing('RPUSH'),
  lpushx: pushing('LPUSHX'),
  rpushx: pushing('RPUSHX'),
  lset: [(s) => [...list(s.a, s.size), ['LSET', s.a, '1', element(s)]]],
  linsert: [
    (s) => [
      ...list(s.a, { count: 4000, length: 10 }),
      ['LSET', s.a, '2001', element(s)],
      ['LINSERT', s.a, 'AFTER', text(2000, 10), 'new'],
    ],
  ],
  lmove: moving('LMOVE', 'LEFT', 'RIGHT'),
  blmove: moving('BLMOVE', 'RIGHT', 'LEFT', '1'),
  rpoplpush: moving('RPOPLPUSH'),
  brpoplpush: moving('BRPOPLPUSH', '1'),
};

const STREAMS: Readonly<Record<string, readonly Maker[]>> = {
  xadd: [
    (s) => [['XADD', s.to, 'IDMP', 'producer', 'id', '*', 'f', 'v']],
    (s) => [...stream(s.a, { count: 100 * s.random.between(8, 45), length: 20 }), ['XADD', s.a, '*', 'f', 'v']],
    (s) => [['XADD', s.to, '*', ...times(many(s), (i) => [`f${i}`, ''])]],
  ],
  xidmprecord: [(s) => [...entries(s), ['XIDMPRECORD', s.a, 'producer', 'id', '1-1']]],
  'xgroup|create': [(s) => [group(s.to)]],
  'xgroup|createconsumer': [(s) => [group(s.a), ['XGROUP', 'CREATECONSUMER', s.a, 'g', 'c']]],
  xreadgroup: [
    (s) => [...entries(s), readAll(s.a)],
    (s) => [...entries(s), ['XREADGROUP', 'GROUP', 'g', 'c', 'COUNT', '50', 'STREAMS', s.a, '>']],
    (s) => [
      ...entries(s),
      ['XREADGROUP', 'GROUP', 'g', 'c', 'STREAMS', s.a, '18446744073709551615-18446744073709551615'],
    ],
    (s) => {
      const keys = times(16, (i) => [`${s.a}${i}`]);
      return [
        ...keys.flatMap((key) => [...stream(key, { count: 1, length: 1 }), group(key)]),
        [
          'XREADGROUP',
          'GROUP',
          'g',
          filler(Math.min(s.bytes / 16, 1 << 20)),
          'STREAMS',
          ...keys,
          ...keys.map(() => '>'),
        ],
      ];
    },
  ],
  xclaim: [(s) => [...entries(s), ['XCLAIM', s.a, 'g', 'c', '0', ...ids(many(s)), 'FORCE', 'JUSTID']]],
  xautoclaim: [
    (s) => [...entries(s), readAll(s.a), ['XAUTOCLAIM', s.a, 'g', 'other', '0', '0', 'COUNT', '40', 'JUSTID']],
  ],
  xnack: [(s) => [...entries(s), ['XNACK', s.a, 'g', 'FAIL', 'IDS', `${many(s)}`, ...ids(many(s)), 'FORCE']]],
};

const MODULES: Readonly<Record<string, readonly Maker[]>> = {
  'bf.reserve': [(s) => [['BF.RESERVE', s.to, '0.01', `${s.bytes}`]]],
  'bf.add': scaling('BF.ADD', 'new'),
  'bf.madd': [...scaling('BF.MADD', 'new', 'other'), (s) => [['BF.MADD', s.to, ...times(many(s), (i) => [`${i}`])]]],
  'bf.insert': [
    (s) => [['BF.INSERT', s.to, 'CAPACITY', `${s.bytes}`, 'ITEMS', 'one']],
    ...scaling('BF.INSERT', 'ITEMS', 'new'),
  ],
  'bf.loadchunk': [
    (s) => {
      const shape = newShape({ errorRate: 0.01, capacity: s.bytes, expansion: 2, isScaling: true })!;
      return [['BF.LOADCHUNK', s.to, '1', Buffer.from(headerOf(shape))]];
    },
  ],
  'json.set': [
    ...everywhere('JSON.SET', '0', '$[*]', LONG_TEXT),
    ...everywhere('JSON.SET', '{}', `$[*].${'n'.repeat(100)}`, '0'),
    ...everywhere('JSON.SET', '{"a":0}', '$..a', LONG_TEXT),
    (s) => [['JSON.SET', s.to, '$', `[${times(10 * many(s), () => ['[]']).join()}]`]],
    (s) => [['JSON.SET', s.to, '$', `[${times(5 * many(s), () => ['0.1']).join()}]`, 'FPHA', 'BF16']],
  ],
  'json.mset': [
    ...everywhere('JSON.MSET', '0', '$[*]', LONG_TEXT),
    (s) => [['JSON.MSET', s.to, '$', `[${times(many(s), () => ['0']).join()}]`, s.to, '$[*]', LONG_TEXT]],
  ],
  'json.merge': everywhere('JSON.MERGE', '{}', '$[*]', `{"a":${LONG_TEXT}}`),
  'json.numincrby': everywhere('JSON.NUMINCRBY', '1', '$[*]', '0.1234567890123456'),
  'json.nummultby': everywhere('JSON.NUMMULTBY', '3', '$[*]', '1.1e-300'),
  'json.strappend': everywhere('JSON.STRAPPEND', '""', '$[*]', LONG_TEXT),
  'json.arrappend': everywhere('JSON.ARRAPPEND', '[]', '$[*]', LONG_TEXT, '[]'),
  'json.arrinsert': everywhere('JSON.ARRINSERT', '[]', '$[*]', '0', LONG_TEXT),
  'ft.sugadd': [(s) => [['FT.SUGADD', s.to, 'T'.repeat(250), '1', 'PAYLOAD', element(s)]]],
};

/** Yields a case for each maker. Most calls make about `scaleBytes`, as far as their type allows. */
export function* growingCases(random: Prng, scaleBytes: number): Generator<GrowingCase> {
  const prefix = `grow:${random.below(1e9)}`;
  let number = 0;
  for (const [name, makers] of Object.entries({ ...STRINGS, ...KEYS, ...COLLECTIONS, ...STREAMS, ...MODULES }))
    for (const make of makers) {
      const [a, b, to] = ['a', 'b', 'to'].map((role) => `${prefix}:${number}:${role}`) as [string, string, string];
      const bytes = Math.ceil(scaleBytes * (0.5 + random.unit() / 2));
      const calls = make({ random, a, b, to, bytes, size: sizeFor(random, bytes) });
      number++;
      yield { name, setup: calls.slice(0, -1), call: calls.at(-1)! };
    }
}
