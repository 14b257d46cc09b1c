// Values of many blocks under random writes, with several readers that have pinned them at different moments.
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { KiB, MiB } from '../../../src/base/limits.ts';
import { Prng } from '../../../src/base/prng.ts';
import { trailerOf } from '../../../src/commands/string/items.ts';
import { DEFINITION } from '../../../src/features/all.ts';
import { SnapshotRestore, SnapshotWriter } from '../../../src/snapshots/format/machine-snapshot.ts';
import { Memory } from '../../../src/store/memory/allocator.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { MemorySpill } from '../../snapshots/live/memory-spill.ts';
import { LogModel, silentReport } from '../../snapshots/log-model.ts';
import { Witness } from './witness.ts';

type ArgList = readonly unknown[];

const SIZE = 3000;
const PAD = 'x'.repeat(20);
const many = (count: number, one: (i: number) => unknown[]): unknown[] =>
  Array.from({ length: count }, (_, i) => one(i)).flat();
const text = (random: Prng): string => 'y'.repeat(random.pick([1, 20, 20, 20, 300, random.chance(0.1) ? 40_000 : 3]));
const some = (random: Prng, one: (i: number) => unknown[]): unknown[] => {
  const first = random.below(SIZE + 500);
  return many(random.pick([1, 3, 100]), (i) => one(first + i));
};
const counted = (args: unknown[]): unknown[] => [args.length, ...args];
const id = (i: number): unknown[] => [`${i + 1}-1`];

interface Kind {
  readonly make: readonly ArgList[];
  /** The first is in the middle of the value. */
  readonly writes: (random: Prng, step: number) => readonly ArgList[];
}

const stringOf = (bytes: number): Kind => ({
  make: [['SETRANGE', 'k', bytes, 'end']],
  writes: (random) => [
    ['SETRANGE', 'k', random.below(bytes), text(random)],
    ['SETBIT', 'k', random.below(8 * bytes), 1],
    ['BITFIELD', 'k', 'INCRBY', 'u8', random.below(8 * bytes), 3],
    ['APPEND', 'k', text(random)],
    random.chance(0.1) ? ['SET', 'k', 'z'.repeat(random.pick([5, 300_003]))] : ['SETRANGE', 'k', bytes, text(random)],
  ],
});

const filterOf = (capacity: number): Kind => ({
  make: [['BF.RESERVE', 'k', 0.001, capacity, 'EXPANSION', 1]],
  writes: (random) => [['BF.MADD', 'k', ...some(random, () => [random.uint32()])]],
});

const KINDS: Record<string, Kind> = {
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

const MOVES: readonly (readonly ArgList[])[] = [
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
const ENDS: readonly ArgList[] = [['DEL', 'k'], ['FLUSHALL'], ['SET', 'k', 'small'], ['FLUSHDB', 'ASYNC']];

const KEY = Buffer.from('k');
const find = ({ machine }: LogModel): number => machine.keyspace.database(0).find(KEY, 0, KEY.length);

function made({ make }: Kind): LogModel {
  const log = new LogModel(new Prng(1));
  for (const args of make) log.run(0, args);
  return log;
}

function freeAll({ machine }: LogModel): number[] {
  while (machine.keyspace.rehashStep(10_000));
  const { usedBytes, pendingFreeBytes, pins } = machine.keyspace;
  return [usedBytes, pendingFreeBytes, pins.count];
}

test.each(Object.entries(KINDS))('each reader finds its own %s, and nothing is left', (_, kind) => {
  const seed = freshSeed();
  const random = new Prng(seed);
  const [log, twin] = [made(kind), made(kind)];
  const { keyspace } = log.machine;
  const run = (args: ArgList): void => {
    for (const one of [log, twin]) {
      one.timeMs++;
      one.run(0, args);
    }
  };
  let witnesses: Witness[] = [];
  let finished = 0;
  for (let step = 1; step <= 450; step++) {
    keyspace.pins.bytesMin = random.pick([0, 2000, MiB]);
    if (witnesses.length < 3 && find(log) !== 0 && random.chance(0.1))
      witnesses.push(new Witness(keyspace, find(log), `seed ${seed}:`));
    run(random.pick(kind.writes(random, step)));
    if (random.chance(0.05)) random.pick(MOVES).forEach(run);
    if (step % 150 === 0) [random.pick(ENDS), ['DEL', 'k'], ...kind.make].forEach(run);
    keyspace.rehashStep(random.pick([1, 10_000]));
    keyspace.defragStep(KiB);
    for (let steps = random.below(8); steps > 0; steps--) {
      const count = witnesses.length;
      witnesses = witnesses.filter((witness) => !witness.step());
      finished += count - witnesses.length;
    }
    if (find(log) !== 0) expect(keyspace.memoryUsage(find(log))).toBe(twin.machine.keyspace.memoryUsage(find(twin)));
  }
  for (const witness of witnesses) witness.finish();
  expect(finished + witnesses.length).toBeGreaterThan(2);
  expect(log.digests).toEqual(twin.digests);
  expect(keyspace.digestSlow()).toEqual(keyspace.digest());
  expect(freeAll(log)).toEqual(freeAll(twin));
});

describe.each([
  ['string', stringOf(20 * MiB)],
  ['Bloom filter', filterOf(10_000_000)],
])('a %s with a buffer of its own', (_, kind) => {
  test('keeps only the pages that change, and is held, not copied, when it goes', () => {
    const log = made(kind);
    const { keyspace } = log.machine;
    const witness = new Witness(keyspace, find(log));
    log.run(0, kind.make[0]![0] === 'SETRANGE' ? ['SETRANGE', 'k', 10 * MiB - 2, 'four'] : ['BF.ADD', 'k', 'item']);
    log.run(0, ['SET', 'k', 'small']);
    expect(freeAll(log)[1]).toBeGreaterThan(16 * MiB);
    expect(keyspace.usedBytes).toBeGreaterThan(keyspace.heldBytes);
    witness.finish();
    expect(witness.spill.length).toBeGreaterThan(0);
    expect(witness.spill.length).toBeLessThan(64 * KiB);
    expect(freeAll(log)).toEqual([expect.toSatisfy((bytes: number) => bytes < 64 * KiB), 0, 0]);
  });
});

test.each([
  ['DEL', 'k'],
  ['SET', 'k', 'small'],
])('a string of one block is copied, not held, after %s', (...args) => {
  const log = made(stringOf(3 * MiB));
  const witness = new Witness(log.machine.keyspace, find(log));
  log.run(0, args);
  expect(log.machine.keyspace.usedBytes).toBeLessThan(MiB);
  witness.finish();
});

test('the trailer of an item stays, although it lies in a page of its own when APPEND drops it', () => {
  const log = new LogModel(new Prng(1));
  const { keyspace } = log.machine;
  log.run(0, ['MEMCACHED', 'STORE', 'k', 'x'.repeat(512 * KiB), 'F7']);
  const { key } = new Witness(keyspace, find(log));
  log.run(0, ['APPEND', 'k', 'y'.repeat(20)]);
  expect(key.read((h) => trailerOf(keyspace, h, false).flags)).toBe(7);
});

test('data that are dropped for a snapshot are freed at once, and their pins end', () => {
  const log = made(KINDS['list']!);
  const { keyspace } = log.machine;
  const witness = new Witness(keyspace, find(log));
  log.machine.drop();
  expect(keyspace.usedBytes).toBe(0);
  expect(() => witness.step()).toThrow('a value is read while it is pinned');
  witness.key.close();
});

test('a trim of many blocks copies a MiB of them, and holds the others', () => {
  const log = new LogModel(new Prng(1));
  for (let i = 0; i < 1500; i++) log.run(0, ['XADD', 'k', '*', 'f', PAD.repeat(200)]);
  const witness = new Witness(log.machine.keyspace, find(log));
  log.run(0, ['XTRIM', 'k', 'MAXLEN', 0]);
  expect(witness.spill.length).toBeLessThan(1.1 * MiB);
  expect(log.machine.keyspace.heldBytes).toBeGreaterThan(4 * MiB);
  witness.finish();
  expect(freeAll(log)[1]).toBe(0);
});

test('members that are larger than the room for copies, all together, are read a few at a time', () => {
  const log = new LogModel(new Prng(1));
  const member = (i: number): string => String(i).padEnd(700 * KiB);
  for (let i = 0; i < 100; i++) log.run(0, ['ZADD', 'k', i, member(i)]);
  const writer = new SnapshotWriter(log.machine, 0, { spill: new MemorySpill() });
  for (let i = 0; i < 100; i++) log.run(0, ['ZPOPMIN', 'k']);
  expect([...writer.chunks()].reduce((sum, { length }) => sum + length, 0)).toBeGreaterThan(100 * 700 * KiB);
});

test.each([0, 100_000])('with room for %i bytes on disk, the other blocks wait in memory', (lengthMax) => {
  const log = made(KINDS['list']!);
  const witness = new Witness(log.machine.keyspace, find(log));
  witness.spill.lengthMax = lengthMax;
  for (let i = 0; i < 6 * SIZE; i += 100) log.run(0, ['LSET', 'k', i, 'changed']);
  witness.finish();
  expect(witness.spill.length).toBeGreaterThanOrEqual(lengthMax / 2);
});

describe.each(Object.entries(KINDS).filter(([name]) => !/string|growing/.test(name)))(
  'a forgotten keep in a %s',
  (_, kind) => {
    function forget(log: LogModel): void {
      const keep = vi.spyOn(Memory.prototype, 'keep').mockReturnValue();
      onTestFinished(() => keep.mockRestore());
      const random = new Prng(1);
      for (let step = 0; step < 10; step++) log.run(0, kind.writes(random, step)[0]!);
      keep.mockRestore();
    }

    test('fails the check of a copy', () => {
      const log = made(kind);
      const { key } = new Witness(log.machine.keyspace, find(log));
      forget(log);
      expect(() => key.read((h) => [...key.check(h, MiB)])).toThrow();
    });

    test('fails the check of a snapshot', () => {
      const log = made(kind);
      log.machine.keyspace.pins.bytesMin = 0;
      const writer = new SnapshotWriter(log.machine, 0, { spill: new MemorySpill() });
      forget(log);
      expect(() => {
        const chunks = [...writer.chunks()];
        const restore = new SnapshotRestore(DEFINITION, silentReport, () => 0, writer.sidecar());
        for (const chunk of chunks) restore.feed(chunk);
        restore.end();
      }).toThrow();
    });
  },
);
