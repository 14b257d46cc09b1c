// Undoes random writes to values of every type. A twin that never ran them must have the same bytes.
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { KiB, MiB } from '../../../src/base/limits.ts';
import { Prng } from '../../../src/base/prng.ts';
import type { Machine } from '../../../src/engine/machine/machine.ts';
import { DEFINITION } from '../../../src/features/all.ts';
import { AuxField, SnapshotWriter } from '../../../src/snapshots/format/machine-snapshot.ts';
import { Memory } from '../../../src/store/memory/allocator.ts';
import { BlockJournal } from '../../../src/store/memory/block-journal.ts';
import { PAGE_BYTES, SEGMENT_SHIFT, UNIT_BYTES, UNIT_MASK } from '../../../src/store/memory/segments.ts';
import { apply, command, machineAt } from '../../engine/machine/aged-machine.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { MemorySpill } from '../../snapshots/live/memory-spill.ts';
import { snapshotOf } from '../../snapshots/twins.ts';
import { type ArgList, filterOf, type Kind, KINDS, stringOf } from '../large-kinds.ts';
import { Witness } from '../pins/witness.ts';
import { eagerTier, MemoryDisk } from '../tier/memory-disk.ts';

const ROUNDS = Number(process.env['JOURNAL_ROUNDS'] ?? 12);
const KEY = Buffer.from('k');
const GO_COLD = ['string', 'hash', 'set', 'stream'];
const NO_WRITE = ['DEL', 'missing'];

/** Writes of the whole key. Most leave a value under `k`. */
const OF_THE_KEY: readonly (readonly ArgList[])[] = [
  [['PEXPIRE', 'k', 1e9]],
  [['PERSIST', 'k']],
  [
    ['RENAME', 'k', 'a longer name'],
    ['RENAME', 'a longer name', 'k'],
  ],
  [
    ['COPY', 'k', 'copy', 'REPLACE'],
    ['RENAME', 'copy', 'k'],
  ],
  [
    ['COPY', 'k', 'copy'],
    ['DEL', 'copy'],
  ],
];
const ENDS: readonly ArgList[] = [['DEL', 'k'], ['SET', 'k', 'small'], ['MOVE', 'k', 1], NO_WRITE, NO_WRITE, NO_WRITE];

/** Values in one piece. The hash and the set change their encodings on the way. */
const PACKED_KINDS: Record<string, Kind> = {
  'JSON document': {
    make: [['JSON.SET', 'k', '$', JSON.stringify({ n: 0, list: [], text: 'x'.repeat(900) })]],
    writes: (random) => [
      ['JSON.NUMINCRBY', 'k', '$.n', 1],
      ['JSON.ARRAPPEND', 'k', '$.list', JSON.stringify('y'.repeat(random.below(300)))],
      ['JSON.ARRTRIM', 'k', '$.list', 1, -1],
      ['JSON.CLEAR', 'k', '$.list'],
    ],
  },
  'small hash': {
    make: [['HSET', 'k', 'first', 1]],
    writes: (random) => [
      ['HSET', 'k', random.below(60), 'v'.repeat(random.chance(0.05) ? 100 : 60)],
      ['HINCRBY', 'k', 'first', 1000],
      ['HDEL', 'k', random.below(60)],
    ],
  },
  'small set': {
    make: [['SADD', 'k', 1000]],
    writes: (random) => [
      ['SADD', 'k', random.below(20), random.pick([1, 2, 2 ** 20, 2 ** 40])],
      ['SADD', 'k', random.chance(0.2) ? 'm'.repeat(random.pick([5, 100])) : 0],
      ['SREM', 'k', random.below(20)],
      ['SUNIONSTORE', 'k', 'k', 'missing'],
    ],
  },
};

const run = (machine: Machine, args: ArgList): string =>
  apply(machine, command(...(args as readonly (string | number)[])))[0]!;
const find = ({ keyspace }: Machine): number => keyspace.database(0).find(KEY, 0, KEY.length);
const isSame = (a: Uint8Array, b: Uint8Array): boolean => Buffer.compare(a, b) === 0;

/** Returns the keys in RDB form, without the head, which states the used memory, and the checksum. */
function dataOf(machine: Machine): Uint8Array {
  const rdb = Buffer.from(snapshotOf(machine).rdb);
  return rdb.subarray(rdb.indexOf(AuxField.digest), -8);
}

function made({ make }: Kind, definition = DEFINITION): Machine {
  const machine = machineAt(10, undefined, definition);
  for (const args of make) run(machine, args);
  return machine;
}

function someWrites(kind: Kind, random: Prng, round: number): ArgList[] {
  return Array.from({ length: random.pick([1, 1, 3, 8]) }, () =>
    random.chance(0.15) ? random.pick(OF_THE_KEY) : [random.pick(kind.writes(random, round))],
  ).flat();
}

/** Deletes all keys one by one, since a flush would hide a leak. Returns what is left. */
function leftOver({ keyspace }: Machine): number[] {
  for (const db of keyspace.allDatabases) while (db.size > 0) db.remove(db.at(0));
  while (keyspace.rehashStep(10_000));
  const { cold, pendingFreeBytes, pins, usedBytes } = keyspace;
  return [usedBytes, pendingFreeBytes, pins.count, cold?.count ?? 0, cold?.copyBytes ?? 0];
}

/** Runs two nested levels in each round, most of them beside a pin or a snapshot. */
function compareWithTwin(kind: Kind, rounds: number, hasTier: boolean): void {
  const seed = freshSeed();
  const random = new Prng(seed);
  const disk = new MemoryDisk(64 * KiB);
  const [machine, twin] = [made(kind, hasTier ? { ...DEFINITION, tier: eagerTier(disk) } : DEFINITION), made(kind)];
  const { journal } = machine.keyspace;
  const write = (writes: readonly ArgList[], stays: boolean): void => {
    for (const args of writes) {
      const [reply, wanted] = [run(machine, args), run(twin, stays ? args : NO_WRITE)];
      if (stays) expect(reply, `seed ${seed}`).toBe(wanted);
    }
  };
  const end = (stays: boolean): void => {
    if (stays) return journal.commit();
    write([random.pick(ENDS)], false);
    journal.undo();
  };
  for (let round = 1; round <= rounds; round++) {
    machine.keyspace.pins.bytesMin = random.pick([0, 2000, MiB]);
    const check = random.pick([undefined, pinned, frozen])?.(machine);
    const [outerStays, innerStays] = [random.chance(0.5), random.chance(0.5)];
    journal.begin();
    if (random.chance(0.7)) write(someWrites(kind, random, round), outerStays);
    journal.begin();
    write(someWrites(kind, random, round), outerStays && innerStays);
    end(innerStays);
    if (random.chance(0.7)) write(someWrites(kind, random, round), outerStays);
    end(outerStays);
    // A pin must also survive the writes that follow an undo.
    write(someWrites(kind, random, round), true);
    check?.();
    disk.settle();
    expect(isSame(dataOf(machine), dataOf(twin)), `seed ${seed}, round ${round}`).toBe(true);
    expect(machine.keyspace.digest(), `seed ${seed}`).toEqual(twin.keyspace.digest());
    if (find(twin) === 0) write(kind.make, true);
  }
  expect(machine.keyspace.digestSlow(), `seed ${seed}`).toEqual(machine.keyspace.digest());
  expect(leftOver(machine), `seed ${seed}`).toEqual([0, 0, 0, 0, 0]);
}

// Readers beside the journal. Each returns its check.

function pinned(machine: Machine): () => void {
  const witness = new Witness(machine.keyspace, find(machine));
  return () => witness.finish();
}

function frozen(machine: Machine): () => void {
  const { rdb } = snapshotOf(machine);
  const writer = new SnapshotWriter(machine, 1_700_000_000_000, { spill: new MemorySpill() });
  return () => {
    expect(isSame(Buffer.concat([...writer.chunks()]), rdb)).toBe(true);
    writer.frozen!.close();
  };
}

describe.each(Object.entries({ ...KINDS, ...PACKED_KINDS }))(
  'an undone %s',
  { timeout: 10_000 * ROUNDS },
  (name, kind) => {
    test('equals its twin', () => compareWithTwin(kind, ROUNDS, false));

    if (GO_COLD.includes(name) || name in PACKED_KINDS)
      test('equals its twin on a tier', () => compareWithTwin(kind, ROUNDS, true));

    // Strings and growing filters write to spare room, whose bytes are undefined.
    if (/string|growing/.test(name)) return;

    test('leaves every older byte of the memory as it was', () => {
      const seed = freshSeed();
      const random = new Prng(seed);
      const machine = made(kind);
      const { journal } = machine.keyspace;
      const segment = find(machine) >>> SEGMENT_SHIFT;
      const spy = vi.spyOn(Memory.prototype, 'allocate');
      onTestFinished(() => spy.mockRestore());
      run(machine, ['SET', 'other', 'key']);
      const memory = spy.mock.contexts[0] as Memory;
      for (let round = 1; round <= 2 * ROUNDS; round++) {
        while (machine.keyspace.rehashStep(10_000));
        const before = memory.bytes[segment]!.slice(0, memory.segments.pages[segment]!.touched * PAGE_BYTES);
        const writes = [...someWrites(kind, random, round), random.pick(ENDS)];
        spy.mockClear();
        journal.begin();
        for (const args of writes) run(machine, args);
        journal.undo();
        const after = memory.bytes[segment]!.slice(0, before.length);
        for (const [i, [bytes]] of spy.mock.calls.entries()) {
          const at = ((spy.mock.results[i]!.value as number) & UNIT_MASK) * UNIT_BYTES;
          for (const copy of [before, after]) copy.fill(0, at, at + memory.roundUp(bytes));
        }
        expect(isSame(before, after), `seed ${seed}: ${writes.map(([name]) => name).join()}`).toBe(true);
        run(machine, random.pick(kind.writes(random, round)));
        if (find(machine) === 0) return;
      }
    });
  },
);

test.each([
  ['string', stringOf(17 * MiB)],
  ['Bloom filter', filterOf(10_000_000)],
])('an undone %s with a buffer of its own equals its twin', { timeout: 60_000 }, (_, kind) => {
  compareWithTwin(kind, 3, false);
});

test('a string with a buffer of its own gives back the memory by which it has grown', () => {
  const machine = made(stringOf(17 * MiB));
  const { keyspace } = machine;
  run(machine, ['APPEND', 'k', 'x'.repeat(8 * KiB)]);
  const before = [keyspace.usedBytes, keyspace.memoryUsage(find(machine))];
  keyspace.journal.begin();
  run(machine, ['SETRANGE', 'k', 20 * MiB, 'x']);
  keyspace.journal.undo();
  expect([keyspace.usedBytes, keyspace.memoryUsage(find(machine))]).toEqual(before);
});

test.each(Object.entries(KINDS))('the deletion of a %s costs nothing, and copies none of the value', (_, kind) => {
  const machine = made(kind);
  const { journal } = machine.keyspace;
  const keep = vi.spyOn(BlockJournal.prototype, 'keepWhole');
  onTestFinished(() => keep.mockRestore());
  journal.begin();
  run(machine, ['DEL', 'k']);
  expect(journal.priceBytes).toBe(0);
  // The one block is a page of the table of keys.
  expect(keep).toHaveBeenCalledTimes(1);
  journal.commit();
  expect(leftOver(machine)).toEqual([0, 0, 0, 0, 0]);
});
