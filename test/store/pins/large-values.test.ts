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
import { type ArgList, filterOf, type Kind, KINDS, MOVES, PAD, SIZE, stringOf } from '../large-kinds.ts';
import { Witness } from './witness.ts';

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
