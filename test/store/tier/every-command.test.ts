// Runs every command of the table on machines whose values all go cold before each command, beside one without a tier.
import { expect, test } from 'vitest';
import { Prng } from '../../../src/base/prng.ts';
import type { Machine } from '../../../src/engine/machine/machine.ts';
import { DEFINITION } from '../../../src/features/all.ts';
import { SnapshotWriter } from '../../../src/snapshots/format/machine-snapshot.ts';
import type { Keyspace } from '../../../src/store/keyspace/keyspace.ts';
import { ValueType } from '../../../src/store/keyspace/types.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { MemorySpill } from '../../snapshots/live/memory-spill.ts';
import { namesOf, snapshotOf, Twins } from '../../snapshots/twins.ts';
import { Witness } from '../pins/witness.ts';
import { eagerTier, MemoryDisk } from './memory-disk.ts';

const ROUNDS = Number(process.env['TIER_ROUNDS'] ?? 3);
/** Settings under which few elements need a table, or several blocks. */
const SMALL_BLOCKS = {
  'stream-node-max-entries': 2,
  'set-max-intset-entries': 1,
  'set-max-listpack-entries': 1,
  'hash-max-listpack-entries': 1,
};

const keysOf = (keyspace: Keyspace): number[] =>
  keyspace.allDatabases.flatMap((db) => Array.from({ length: db.size }, (_, position) => db.at(position)));

/** Returns what INFO and `maxmemory` count, as kept by the changes and as found in the keys. */
function accountsOf({ keyspace }: Machine) {
  return {
    kept: keyspace.allDatabases.reduce((sum, { keyBytes }) => sum + keyBytes, 0),
    found: keysOf(keyspace).reduce((sum, h) => sum + keyspace.memoryUsage(h), 0),
    sizes: keyspace.allDatabases.map(({ sizes }) =>
      [ValueType.string, ValueType.set, ValueType.hash].map((type) => sizes.binsOf(type)),
    ),
  };
}

/** Runs rounds until every write was called. `check` makes the function for each step of the machine with a tier. */
function runRounds(check: (random: Prng, what: string) => (machine: Machine) => void): void {
  const called = new Set<string>();
  let [cooled, read] = [0, 0];
  for (let round = 0; round < ROUNDS || called.size < namesOf('write').length; round++) {
    const seed = freshSeed();
    const random = new Prng(seed, 1);
    const disk = new MemoryDisk(random.pick([512, 4096]));
    const tier = eagerTier(disk);
    const afterStep = check(random, `seed ${seed}`);
    const twins = new Twins({
      seed,
      steps: 400,
      settings: round % 2 === 0 ? SMALL_BLOCKS : {},
      sought: round === 0 ? [] : namesOf('write').filter((name) => !called.has(name)),
      definition: { ...DEFINITION, tier },
      afterStep: ([plain, tiered]) => {
        if (random.chance(0.3)) disk.settle();
        if (random.chance(0.02)) disk.bytesMax = random.chance(0.3) ? disk.usedBytes : Infinity;
        if (random.chance(0.1)) tiered!.keyspace.cold!.extents.tend();
        tiered!.keyspace.relieve();
        const { kept, found, sizes } = accountsOf(tiered!);
        expect({ kept, sizes }, `seed ${seed}`).toEqual({ kept: found, sizes: accountsOf(plain!).sizes });
        afterStep(tiered!);
      },
    });
    expect(twins.run()).toBeUndefined();
    for (const name of twins.called.keys()) called.add(name);
    cooled += tier.counts.cooled;
    read += tier.counts.readAtOnce;
  }
  expect(Math.min(cooled, read)).toBeGreaterThan(100);
}

const TIMEOUT = { timeout: 100_000 * ROUNDS };

test('replies, digests, orders, encodings and versions are those of a machine without a tier', TIMEOUT, () => {
  runRounds((random) => ({ keyspace }) => {
    const stubs = keysOf(keyspace).flatMap((h) => (random.chance(0.2) && keyspace.missingStub(h)) || []);
    // These arrive at some later step, when their keys may have changed.
    keyspace.cold!.fetch(stubs, () => undefined);
  });
});

test('no write, and no cooling, reaches a pinned value', TIMEOUT, () => {
  runRounds((random, what) => {
    let witnesses: Witness[] = [];
    return ({ keyspace }) => {
      if (random.chance(0.7)) return;
      for (const witness of witnesses) witness.finish();
      keyspace.pins.bytesMin = random.pick([0, 1000]);
      witnesses = keysOf(keyspace).map((h) => new Witness(keyspace, h, what));
    };
  });
});

test('a snapshot that is written meanwhile has the bytes of one that was written at once', TIMEOUT, () => {
  let compared = 0;
  runRounds((random, what) => {
    let running: { writer: SnapshotWriter; wanted: Uint8Array[]; chunks: Uint8Array[] } | undefined;
    return (machine) => {
      machine.keyspace.pins.bytesMin = random.pick([0, 200, 65_536]);
      const { writer, wanted, chunks } = (running ??= {
        wanted: Object.values(snapshotOf(machine)),
        writer: new SnapshotWriter(machine, 1_700_000_000_000, { spill: new MemorySpill(), chunkBytes: 500 }),
        chunks: [],
      });
      writer.frozen!.fetchAhead(() => undefined);
      const chunk = writer.next();
      if (chunk !== undefined && random.chance(0.99)) return void chunks.push(chunk);
      writer.frozen!.close();
      running = undefined;
      if (chunk !== undefined) return;
      expect(Buffer.concat([...chunks, writer.sidecar()]).equals(Buffer.concat(wanted)), what).toBe(true);
      compared++;
    };
  });
  expect(compared).toBeGreaterThan(5);
});
