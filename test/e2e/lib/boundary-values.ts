// Values of every type whose elements lie on both sides of each boundary of the listpack, ziplist and RDB encodings.
import type { Prng } from '../../../src/base/prng.ts';

export type Command = (string | number)[];

/** Lengths of the texts whose listpack entries have two forms of their backlen. */
export const AMBIGUOUS_LENGTHS = [16_378, 2_097_146] as const;

const around = (...lengths: number[]): number[] => lengths.flatMap((length) => [length - 1, length, length + 1]);

/**
 * Boundaries: of a length in 6, 12, 14 and 16 bits; of a backlen in one and two bytes; of a ziplist's length of the
 * previous entry; of compression; and of the default size of a list's and a stream's block.
 */
const LENGTHS = around(1, 20, 64, 125, 251, 254, 4096, 8192, AMBIGUOUS_LENGTHS[0], 16_384, 65_536);

/** Boundaries of the integers of listpacks, ziplists, intsets and RDB. */
const INTEGERS = [0n, 12n, ...[7n, 12n, 15n, 23n, 31n, 63n].flatMap((bits) => [1n << bits, -(1n << bits)])]
  .flatMap((number) => [number - 1n, number, number + 1n])
  .map(String);

/** Settings under which hashes, sets and sorted sets stay listpacks, and a list's block takes several large elements. */
export const WIDE_LISTPACKS: ReadonlyArray<readonly [string, number]> = [
  ['hash-max-listpack-value', 3_000_000],
  ['set-max-listpack-value', 3_000_000],
  ['zset-max-listpack-value', 3_000_000],
  ['list-max-listpack-size', -5],
];

/** Returns a text that RDB compresses, or one that it does not. */
function textOf(random: Prng, length: number): string {
  if (random.below(2) === 0) return String.fromCharCode(97 + random.below(26)).repeat(length);
  return Buffer.from(Uint8Array.from({ length }, () => random.below(256))).toString('latin1');
}

function streamOf(key: string, texts: readonly string[]): Command[] {
  const last = 2 * texts.length + 1;
  return [
    ['XADD', key, '1-1', 'trimmed', 'entry'],
    ...texts.flatMap((text, i) => [
      ['XADD', key, `${2 * i + 2}-1`, 'value', text],
      ['XADD', key, `${2 * i + 3}-1`, text, 'field'],
    ]),
    ['XADD', key, `${last}-2`, 'deleted', texts.at(-1)!],
    ['XGROUP', 'CREATE', key, 'workers', 0],
    ['XGROUP', 'CREATECONSUMER', key, 'workers', 'idle'],
    ['XREADGROUP', 'GROUP', 'workers', 'busy', 'STREAMS', key, '>'],
    ['XACK', key, 'workers', '2-1'],
    ['XTRIM', key, 'MINID', '2-0'],
    ['XDEL', key, `${last}-2`],
  ];
}

function valuesOf(name: string, texts: readonly string[]): Command[] {
  return [
    ['SET', `string:${name}`, texts.at(-1)!],
    ['RPUSH', `list:${name}`, ...texts],
    ['SADD', `set:${name}`, ...texts],
    ['HSET', `hash:${name}`, ...texts.flatMap((text, i) => [text, `of ${i}`, `field ${i}`, text])],
    ['ZADD', `zset:${name}`, ...texts.flatMap((text, i) => [i / 4, text])],
    ...streamOf(`stream:${name}`, texts),
  ];
}

/**
 * Returns commands that make the values, by the names of keys that begin with their type. `longLengths` are lengths of
 * megabytes, which only a long run can afford in numbers.
 */
export function boundaryValues(random: Prng, longLengths: readonly number[]): Command[] {
  const some = (count: number): string[] => Array.from({ length: count }, () => textOf(random, random.pick(LENGTHS)));
  const ambiguous = (): string => textOf(random, AMBIGUOUS_LENGTHS[0]);
  return [
    ...[...LENGTHS, ...longLengths].flatMap((length) => valuesOf(String(length), ['first', textOf(random, length)])),
    ...valuesOf('integers', INTEGERS),
    ...INTEGERS.flatMap((number) => [
      ['SET', `string:=${number}`, number],
      ['SADD', `set:=${number}`, 1, number],
    ]),
    ...valuesOf('mixed', [ambiguous(), '', ambiguous(), ambiguous(), '7', ...some(12), ambiguous(), 'last']),
    ...['list', 'stream'].map((type) => ['PEXPIREAT', `${type}:mixed`, 4_000_000_000_000]),
  ];
}
