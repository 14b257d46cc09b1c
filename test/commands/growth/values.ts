// Calls that make a value of each type and form, of about a given size, and payloads that unpack to such values.
import type { Prng } from '../../../src/base/prng.ts';
import { TEMPLATES_VERSION } from '../../../src/store/rdb/format.ts';
import { sealed } from '../../lib/payloads.ts';

export type Call = (string | Buffer)[];

/** Most arguments of one call that builds a value. */
const BATCH = 6000;

export const times = <T>(count: number, make: (i: number) => T[]): T[] =>
  Array.from({ length: Math.max(1, Math.floor(count)) }, (_, i) => make(i)).flat();

/** Returns calls that begin with `head`, and together have so many elements. */
export function batched(head: Call, count: number, make: (i: number) => Call): Call[] {
  const perCall = Math.floor(BATCH / make(0).length);
  const total = Math.max(1, Math.floor(count));
  return times(Math.ceil(total / perCall), (n) => [
    [...head, ...times(Math.min(perCall, total - n * perCall), (i) => make(n * perCall + i))],
  ]);
}

export const text = (i: number, length: number): string => `m${i}`.padEnd(length, 'x');
export const filler = (length: number): Buffer => Buffer.alloc(Math.ceil(length), 'v');

/** Number and length of a collection's elements. */
export interface Size {
  readonly count: number;
  readonly length: number;
}

/** Picks tiny, middling or huge elements, so many that they take about `bytes` of memory. */
export function sizeFor(random: Prng, bytes: number): Size {
  const length = Math.min(random.pick([1, 8, 40, 65, 300, 1100, 4200, 33_000]), Math.ceil(bytes / 2));
  return { count: Math.max(2, Math.floor(bytes / (length + 40))), length };
}

type Builder = (key: string, size: Size) => Call[];

export const list: Builder = (key, { count, length }) => batched(['RPUSH', key], count, (i) => [text(i, length)]);
export const set: Builder = (key, { count, length }) => batched(['SADD', key], count, (i) => [text(i, length)]);
export const zset: Builder = (key, { count, length }) =>
  batched(['ZADD', key], count, (i) => [`${i}`, text(i, length)]);
export const hash: Builder = (key, { count, length }) =>
  batched(['HSET', key], count, (i) => [`f${i}`, text(i, length)]);
export const intset = (key: string, count: number): Call[] => batched(['SADD', key], count, (i) => [`${i}`]);
export const places: Builder = (key, { count, length }) =>
  batched(['GEOADD', key], count, (i) => [`${(i % 100) / 100}`, `${(i % 997) / 997}`, text(i, length)]);

/** Adds the entries by scripts, since XADD takes only one. */
export const stream: Builder = (key, { count, length }) =>
  times(Math.ceil(count / 1000), (n) => [
    [
      'EVAL',
      "for i = ARGV[1] + 1, ARGV[2] do redis.call('XADD', KEYS[1], i .. '-1', 'f', ARGV[3]) end",
      '1',
      key,
      `${n * 1000}`,
      `${Math.min(count, (n + 1) * 1000)}`,
      text(0, length),
    ],
  ]);

export const group = (key: string, name = 'g'): Call => ['XGROUP', 'CREATE', key, name, '0', 'MKSTREAM'];
export const readAll = (key: string, name = 'g'): Call => ['XREADGROUP', 'GROUP', name, 'c', 'STREAMS', key, '>'];

/** Builders of every type and form. */
export const VALUES: Readonly<Record<string, Builder>> = {
  string: (key, { count, length }) => [['SET', key, filler(count * length)]],
  'string with spare room': (key, { count, length }) => times(2, () => [['APPEND', key, filler((count * length) / 2)]]),
  list,
  set,
  zset,
  hash,
  stream,
  intset: (key) => intset(key, 500),
  'packed set': (key) => set(key, { count: 100, length: 30 }),
  'packed zset': (key) => zset(key, { count: 100, length: 30 }),
  'packed hash': (key) => hash(key, { count: 100, length: 30 }),
  'list with emptied blocks': (key, size) => [
    ...list(key, { count: 3000, length: 10 }),
    ['LSET', key, '1500', filler(size.count * size.length)],
    ['LSET', key, '1500', 'short'],
  ],
  'hash with deadlines': (key, size) => [
    ...hash(key, size),
    ...batched([], size.count, (i) => [`f${i}`]).map((fields) => [
      ...['HEXPIRE', key, '100000', 'FIELDS', `${fields.length}`],
      ...fields,
    ]),
  ],
  'stream with pending entries': (key, size) => [...stream(key, size), group(key), readAll(key)],
  'stream with many groups': (key) => [
    ...stream(key, { count: 2, length: 1 }),
    ...times(30, (i) => [group(key, `g${i}`), readAll(key, `g${i}`)]),
  ],
  'stream with receipts': (key) => times(40, (i) => [['XADD', key, 'IDMP', `p${i % 20}`, `${i}`, '*', 'f', 'v']]),
  filter: (key, { count, length }) => [['BF.RESERVE', key, '0.01', `${count * length}`]],
  'chain of filters': (key) => [
    ['BF.RESERVE', key, '0.01', '2', 'EXPANSION', '1'],
    ['BF.MADD', key, ...times(100, (i) => [`${i}`])],
  ],
  document: (key, { count }) => [['JSON.SET', key, '$', `[${times(Math.min(count, 200_000), () => ['[]']).join()}]`]],
  suggestions: (key, { length }) =>
    times(40, (i) => [['FT.SUGADD', key, text(i, Math.min(length, 250)).toUpperCase(), `${i}`]]),
};

function rdbLength(length: number): string {
  const bytes = Buffer.of(0x80, 0, 0, 0, 0);
  bytes.writeUInt32BE(length, 1);
  return bytes.toString('latin1');
}

/** Longest copy of LZF. */
const COPY_BYTES = 264;

/** Returns a compressed string of RDB: `head`, `unit` so many times, and `tail`. Each of them has at most 32 bytes. */
function compressed(head: string, unit: string, count: number, tail = ''): string {
  const literal = (part: string): string => (part === '' ? '' : String.fromCharCode(part.length - 1) + part);
  const repeatedBytes = unit.length * (count - 1);
  const copies = Math.floor(repeatedBytes / COPY_BYTES);
  const rest = unit
    .repeat(COPY_BYTES + 1)
    .slice((copies * COPY_BYTES) % unit.length)
    .slice(0, repeatedBytes % COPY_BYTES);
  const packed =
    literal(head) +
    literal(unit) +
    `\xe0\xff${String.fromCharCode(unit.length - 1)}`.repeat(copies) +
    [...rest].map(literal).join('') +
    literal(tail);
  return `\xc3${rdbLength(packed.length)}${rdbLength(head.length + unit.length * count + tail.length)}${packed}`;
}

/** Returns a compressed listpack of so many zeros. */
function packedZeros(count: number): string {
  const head = Buffer.alloc(6);
  head.writeUInt32LE(7 + 2 * count, 0);
  head.writeUInt16LE(count, 4);
  return compressed(head.toString('latin1'), '\x00\x01', count, '\xff');
}

const JSON_MODULE = '\x07\x81\x45\xe2\x52\x38\xdf\x91\x2c\x03';

/** Payloads that are far shorter than their values, which take about `bytes`. */
export const PAYLOADS: Readonly<Record<string, (bytes: number) => Buffer>> = {
  string: (bytes) => sealed(`\x00${compressed('', 'v', bytes)}`, 9),
  list: (bytes) => {
    const nodes = Math.ceil(bytes / 8000);
    return sealed(`\x12${rdbLength(nodes)}${`\x02${packedZeros(4000)}`.repeat(nodes)}`, 10);
  },
  set: (bytes) => sealed(`\x02\x08${times(8, (i) => [compressed(`${i}`, 'v', Math.ceil(bytes / 8))]).join('')}`, 9),
  'sorted set with scores as text': (bytes) =>
    sealed(`\x03\x02${compressed('a', 'v', bytes >>> 1)}\xfe${compressed('b', 'v', bytes >>> 1)}\x011`, 6),
  hash: (bytes) => sealed(`\x04\x01\x01f${compressed('', 'v', Math.min(bytes, 30 << 20))}`, 9),
  'compact hash': (bytes) =>
    sealed(`\x1f\x01\x01\x01f${compressed('', 'v', Math.min(bytes, 30 << 20))}`, TEMPLATES_VERSION),
  document: (bytes) =>
    sealed(`${JSON_MODULE}\x05${compressed('[', '[],', Math.min(Math.ceil(bytes / 7), 1 << 20), '1]')}\x00`, 9),
};
