// Values of many blocks under the key `k`, of each type, and random writes to them.
import type { Prng } from '../../src/base/prng.ts';

export type ArgList = readonly unknown[];

export const SIZE = 3000;
export const PAD = 'x'.repeat(20);
const many = (count: number, one: (i: number) => unknown[]): unknown[] =>
  Array.from({ length: count }, (_, i) => one(i)).flat();
const text = (random: Prng): string => 'y'.repeat(random.pick([1, 20, 20, 20, 300, random.chance(0.1) ? 40_000 : 3]));
const some = (random: Prng, one: (i: number) => unknown[]): unknown[] => {
  const first = random.below(SIZE + 500);
  return many(random.pick([1, 3, 100]), (i) => one(first + i));
};
const counted = (args: unknown[]): unknown[] => [args.length, ...args];
const id = (i: number): unknown[] => [`${i + 1}-1`];

export interface Kind {
  readonly make: readonly ArgList[];
  /** The first is in the middle of the value. */
  readonly writes: (random: Prng, step: number) => readonly ArgList[];
}

export const stringOf = (bytes: number): Kind => ({
  make: [['SETRANGE', 'k', bytes, 'end']],
  writes: (random) => [
    ['SETRANGE', 'k', random.below(bytes), text(random)],
    ['SETBIT', 'k', random.below(8 * bytes), 1],
    ['BITFIELD', 'k', 'INCRBY', 'u8', random.below(8 * bytes), 3],
    ['APPEND', 'k', text(random)],
    random.chance(0.1) ? ['SET', 'k', 'z'.repeat(random.pick([5, 300_003]))] : ['SETRANGE', 'k', bytes, text(random)],
  ],
});

export const filterOf = (capacity: number): Kind => ({
  make: [['BF.RESERVE', 'k', 0.001, capacity, 'EXPANSION', 1]],
  writes: (random) => [['BF.MADD', 'k', ...some(random, () => [random.uint32()])]],
});

export const KINDS: Record<string, Kind> = {
  string: stringOf(300_000),
  'growing Bloom filter': filterOf(50),
  'Bloom filter': filterOf(100_000),
  suggestions: {
    make: Array.from({ length: SIZE }, (_, i) => ['FT.SUGADD', 'k', i, 1 + (i % 40), 'PAYLOAD', PAD]),
    writes: (random) => [
      ['FT.SUGADD', 'k', random.below(SIZE + 500), 20, 'INCR'],
      ['FT.SUGADD', 'k', random.below(SIZE + 500), 1, 'PAYLOAD', text(random)],
      ['FT.SUGDEL', 'k', random.below(SIZE)],
    ],
  },
  hash: {
    make: [['HSET', 'k', ...many(SIZE, (i) => [i, PAD])]],
    writes: (random) => [
      ['HSET', 'k', ...some(random, (i) => [i, 'z'.repeat(20)])],
      ['HSET', 'k', ...some(random, (i) => [i, text(random)])],
      ['HDEL', 'k', ...some(random, (i) => [i])],
      ['HPEXPIRE', 'k', random.pick([50, 1e6]) + random.below(50), 'FIELDS', ...counted(some(random, (i) => [i]))],
      ['HPERSIST', 'k', 'FIELDS', ...counted(some(random, (i) => [i]))],
    ],
  },
  set: {
    make: [['SADD', 'k', ...many(SIZE, (i) => [PAD + i])]],
    writes: (random) => [
      ['SPOP', 'k', random.pick([1, 50])],
      ['SADD', 'k', ...some(random, (i) => [text(random) + i])],
      ['SREM', 'k', ...some(random, (i) => [PAD + i])],
      ['SPOP', 'k', random.chance(0.05) ? 2000 : 1],
    ],
  },
  'sorted set': {
    make: [['ZADD', 'k', ...many(SIZE, (i) => [i % 100 === 0 ? '-0' : i - 50, PAD + i])]],
    writes: (random) => [
      ['ZINCRBY', 'k', 0.25, PAD + random.below(SIZE)],
      ['ZADD', 'k', ...some(random, (i) => [random.below(SIZE), PAD + i])],
      ['ZADD', 'k', ...some(random, (i) => [i, text(random) + i])],
      ['ZREM', 'k', ...some(random, (i) => [PAD + i])],
      [random.pick(['ZPOPMIN', 'ZPOPMAX']), 'k', random.pick([1, 80])],
      ['ZREMRANGEBYRANK', 'k', 700, random.chance(0.05) ? -100 : 760],
    ],
  },
  list: {
    make: Array.from({ length: 6 }, () => ['RPUSH', 'k', ...many(SIZE, (i) => [PAD + PAD + i])]),
    writes: (random) => [
      ['LSET', 'k', random.below(SIZE), text(random)],
      [random.pick(['LPUSH', 'RPUSH']), 'k', ...some(random, () => [text(random)])],
      [random.pick(['LPOP', 'RPOP']), 'k', random.pick([1, 300])],
      ['LINSERT', 'k', random.pick(['BEFORE', 'AFTER']), PAD + PAD + random.below(SIZE), text(random)],
      ['LREM', 'k', random.pick([-2, 0, 2]), PAD + PAD + random.below(SIZE)],
      ['LMOVE', 'k', 'k', 'LEFT', 'RIGHT'],
      random.chance(0.1)
        ? [
            'LTRIM',
            'k',
            ...random.pick([
              [13_000, -1],
              [0, 2000],
            ]),
          ]
        : ['LTRIM', 'k', 200, -200],
    ],
  },
  stream: {
    make: [
      ...Array.from({ length: SIZE }, (_, i) => ['XADD', 'k', ...id(i), 'f', PAD]),
      ...['g', 'h'].flatMap((group) => [
        ['XGROUP', 'CREATE', 'k', group, 0],
        ['XREADGROUP', 'GROUP', group, 'a', 'COUNT', 1000, 'STREAMS', 'k', '>'],
      ]),
    ],
    writes: (random, step) => {
      const [group, consumer] = [random.pick(['g', 'h']), random.pick(['a', 'b', ''])];
      return [
        ['XDEL', 'k', ...some(random, id)],
        ['XADD', 'k', '*', random.pick(['f', 'other']), text(random)],
        ['XADD', 'k', 'IDMP', random.pick(['p', 'q']), step, '*', 'f', step],
        ['XREADGROUP', 'GROUP', group, consumer, 'COUNT', 50, 'STREAMS', 'k', random.pick(['>', '>', '0'])],
        ['XACK', 'k', group, ...some(random, id)],
        ['XNACK', 'k', group, 'FAIL', 'IDS', ...counted(some(random, id))],
        ['XCLAIM', 'k', group, consumer, 0, ...some(random, id)],
        ['XAUTOCLAIM', 'k', group, consumer, 0, random.below(SIZE), 'COUNT', 30],
        ['XTRIM', 'k', 'MINID', ...random.pick([['~'], []]), 5 * step],
        random.pick([
          ['XGROUP', 'DELCONSUMER', 'k', group, consumer],
          ['XGROUP', 'SETID', 'k', group, random.below(SIZE)],
          ['XGROUP', random.chance(0.3) ? 'DESTROY' : 'CREATECONSUMER', 'k', group, 'c'].slice(0, random.pick([4, 5])),
          ['XGROUP', 'CREATE', 'k', group, 0],
          ['XCFGSET', 'k', 'IDMP-MAXSIZE', random.between(1, 5)],
        ]),
      ];
    },
  },
};

export const MOVES: readonly (readonly ArgList[])[] = [
  [['PEXPIRE', 'k', 1e9]],
  [['PERSIST', 'k']],
  [
    ['RENAME', 'k', 'a longer name'],
    ['RENAME', 'a longer name', 'k'],
  ],
  [
    ['MOVE', 'k', 1],
    ['SWAPDB', 0, 1],
  ],
];
