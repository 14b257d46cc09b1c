// A snapshot that is written while commands go on has the bytes of one that was written at once, and changes no reply.
import { describe, expect, test } from 'vitest';
import { Prng } from '../../../src/base/prng.ts';
import { digestText, type Machine } from '../../../src/engine/machine/machine.ts';
import { DEFINITION } from '../../../src/features/all.ts';
import { keysOf } from '../../../src/snapshots/format/machine-facts.ts';
import { SnapshotRestore, SnapshotWriter } from '../../../src/snapshots/format/machine-snapshot.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { LogModel, silentReport } from '../log-model.ts';
import { namesOf, snapshotOf, Twins } from '../twins.ts';
import { MemorySpill } from './memory-spill.ts';

const CREATED_MS = 1_700_000_000_000;
/** Fewest snapshots that must have had a pin while commands ran. */
const PINNED_SNAPSHOTS = Number(process.env['PINNED_SNAPSHOTS'] ?? 10);

class Comparison {
  readonly spill = new MemorySpill();
  readonly writer: SnapshotWriter;
  readonly #wanted: ReturnType<typeof snapshotOf>;
  readonly #chunks: Uint8Array[] = [];

  constructor(machine: Machine, chunkBytes = 65_536) {
    machine.keyspace.pins.bytesMin = 65_536;
    this.#wanted = snapshotOf(machine);
    this.writer = new SnapshotWriter(machine, CREATED_MS, { spill: this.spill, chunkBytes });
  }

  /** Writes one chunk. Returns true, and compares, after the last. */
  step(what = ''): boolean {
    const chunk = this.writer.next();
    if (chunk !== undefined) {
      this.#chunks.push(chunk);
      return false;
    }
    this.writer.frozen!.close();
    expect(Buffer.concat(this.#chunks).equals(this.#wanted.rdb), `${what}: the RDB files are equal`).toBe(true);
    expect(Buffer.from(this.writer.sidecar()).equals(this.#wanted.sidecar), `${what}: the sidecars are equal`).toBe(
      true,
    );
    return true;
  }

  finish(): void {
    while (!this.step());
  }
}

/** Checks a snapshot as the snapshotter does, in very small batches. */
function checked({ rdb, sidecar }: ReturnType<typeof snapshotOf>, batchBytes: number): Machine {
  const restore = new SnapshotRestore(DEFINITION, silentReport, () => 0, sidecar, {
    isSummedElsewhere: false,
    batchBytes,
  });
  for (let at = 0; at < rdb.length; at += 3000) restore.feed(rdb.subarray(at, at + 3000));
  return restore.end();
}

test('under every write of the command table', { timeout: 300_000 + 1000 * PINNED_SNAPSHOTS }, () => {
  const called = new Set<string>();
  let [compared, pinned] = [0, 0];
  for (let round = 0; round < 4 || called.size < namesOf('write').length || pinned < PINNED_SNAPSHOTS; round++) {
    const seed = freshSeed();
    const random = new Prng(seed, 1);
    let running: Comparison | undefined;
    let hadPins = false;
    const twins = new Twins({
      seed,
      steps: 500,
      sought: round === 0 ? [] : namesOf('write').filter((name) => !called.has(name)),
      // The first machine never writes one, so its replies are the reference.
      afterStep: ([, second]) => {
        if (second === undefined) return;
        second.keyspace.pins.bytesMin = random.pick([0, 200, 65_536]);
        hadPins ||= second.keyspace.pins.count > 0;
        running ??= new Comparison(second, random.pick([200, 1000, 65_536]));
        if (!random.chance(0.5) || !running.step(`seed ${seed}`)) return;
        running = undefined;
        compared++;
        if (hadPins) pinned++;
        hadPins = false;
        if (compared % 8 !== 0) return;
        const machine = checked(snapshotOf(second), 20_000);
        expect([digestText(machine.digest()), keysOf(machine)]).toEqual([digestText(second.digest()), keysOf(second)]);
      },
    });
    expect(twins.run()).toBeUndefined();
    for (const name of twins.called.keys()) called.add(name);
  }
  expect(compared).toBeGreaterThan(30);
});

const PAD = 'x'.repeat(200);
const many = <T>(count: number, one: (i: number) => T[]): T[] => Array.from({ length: count }, (_, i) => one(i)).flat();

/** Commands that make a value of several chunks, and one that changes it. */
const LARGE: Record<string, { make: (key: string) => unknown[][]; change: (key: string, i: number) => unknown[] }> = {
  string: {
    make: (key) => [['SET', key, PAD.repeat(1500)]],
    change: (key, i) => ['SETRANGE', key, (i * 7919) % 300_000, `changed ${i}`],
  },
  hash: {
    make: (key) => [['HSET', key, ...many(1500, (i) => [`f${i}`, PAD])]],
    change: (key, i) => ['HDEL', key, `f${(i * 7) % 1500}`],
  },
  set: {
    make: (key) => [['SADD', key, ...many(1500, (i) => [PAD + i])]],
    change: (key) => ['SPOP', key],
  },
  zset: {
    make: (key) => [['ZADD', key, ...many<unknown>(1500, (i) => [i, PAD + i])]],
    change: (key, i) => ['ZINCRBY', key, 700, PAD + (i % 1500)],
  },
  list: {
    make: (key) => [['RPUSH', key, ...many(1500, (i) => [PAD + i])]],
    change: (key, i) => (i % 2 === 0 ? ['RPOP', key, 50] : ['LPUSH', key, i]),
  },
  stream: {
    make: (key) => many(300, (i) => [['XADD', key, `${i + 1}-1`, 'f', PAD.repeat(5)]]),
    change: (key, i) => ['XDEL', key, `${300 - (i % 300)}-1`],
  },
  bloom: {
    make: (key) => [['BF.RESERVE', key, 0.001, 200_000]],
    change: (key, i) => ['BF.ADD', key, i],
  },
};

function filled(random: Prng): LogModel {
  const log = new LogModel(random);
  for (const db of [0, 1]) {
    for (const [key, { make }] of Object.entries(LARGE)) {
      log.run(db, ['MSET', ...many(300, (i) => [`${key}${i}`, PAD + i])]);
      for (const args of make(key)) log.run(db, args);
    }
  }
  return log;
}

test('with large values of every type that change, move and go while they are half written', () => {
  for (let round = 0; round < 6; round++) {
    const seed = freshSeed();
    const random = new Prng(seed);
    const log = filled(random);
    const comparison = new Comparison(log.machine);
    const { keyspace } = log.machine;
    for (let i = 0; !comparison.step(`seed ${seed}`); i++) {
      const [key, { change }] = random.pick(Object.entries(LARGE));
      const db = random.below(2);
      const small = key + random.below(300);
      if (random.chance(0.3)) log.run(db, change(key, i));
      log.run(
        db,
        random.pick([
          ['DEL', small],
          ['SET', small, PAD + i],
          ['EXPIRE', small, 1000],
          ['SET', `new${i}`, i],
        ]),
      );
      if (random.chance(0.04))
        log.run(
          db,
          random.pick([['SWAPDB', 0, 1], ['FLUSHDB'], ['DEL', key], ['RENAME', key, 'other'], ['MOVE', key, 2]]),
        );
      keyspace.rehashStep(1000);
    }
    expect(keyspace.digestSlow()).toEqual(keyspace.digest());
  }
});

test.each(Object.entries(LARGE))(
  'a half-written %s is finished as it was, with a copy of its changed blocks only',
  (key, { make, change }) => {
    const log = new LogModel(new Prng(1));
    for (const args of make(key)) log.run(0, args);
    const comparison = new Comparison(log.machine);
    comparison.step();
    comparison.step();
    log.run(0, change(key, 1));
    const { spilledBytes } = comparison.writer.frozen!;
    log.run(0, ['DEL', key]);
    comparison.finish();
    expect(spilledBytes).toBeGreaterThan(0);
    expect(spilledBytes).toBeLessThan(50_000);
  },
);

describe('flushed keys', () => {
  test('are not copied, count as freed for maxmemory, and are freed after the snapshot', () => {
    const log = filled(new Prng(1));
    const { keyspace } = log.machine;
    const comparison = new Comparison(log.machine);
    const { usedBytes } = keyspace;
    log.run(0, ['FLUSHALL']);
    expect([comparison.spill.length, keyspace.usedBytes > 0.9 * usedBytes]).toEqual([0, true]);
    expect(keyspace.pendingFreeBytes).toBeGreaterThan(0.9 * usedBytes);
    comparison.finish();
    expect([keyspace.usedBytes, keyspace.pendingFreeBytes]).toEqual([0, 0]);
  });

  test('are freed if the snapshot is abandoned, and later keys stay', () => {
    const log = filled(new Prng(1));
    const { keyspace } = log.machine;
    const comparison = new Comparison(log.machine);
    log.run(0, ['FLUSHALL']);
    log.run(0, ['SET', 'later', 'yes']);
    comparison.writer.frozen!.close();
    while (keyspace.rehashStep(1000));
    expect([keysOf(log.machine), keyspace.pendingFreeBytes, comparison.spill.isClosed]).toEqual([1, 0, true]);
    expect(keyspace.usedBytes).toBeLessThan(100_000);
    expect(keyspace.digestSlow()).toEqual(keyspace.digest());
  });
});

test('a spill file that fails ends the snapshot, and no command notices', () => {
  const [log, twin] = [filled(new Prng(1)), filled(new Prng(1))];
  const comparison = new Comparison(log.machine);
  comparison.spill.lengthMax = 0;
  for (const one of [log, twin])
    for (let i = 0; i < 10; i++) for (const [key, { change }] of Object.entries(LARGE)) one.run(0, change(key, i));
  expect(log.digests).toEqual(twin.digests);
  expect(() => comparison.finish()).toThrow('its spill file has failed: no space left on device');
});

test('the check in batches needs memory for one batch and one value, and finds a wrong value', () => {
  const log = filled(new Prng(1));
  const snapshot = snapshotOf(log.machine);
  const restore = new SnapshotRestore(DEFINITION, silentReport, () => 0, snapshot.sidecar, {
    isSummedElsewhere: false,
    batchBytes: 100_000,
  });
  let peakBytes = 0;
  for (let at = 0; at < snapshot.rdb.length; at += 10_000) {
    restore.feed(snapshot.rdb.subarray(at, at + 10_000));
    peakBytes = Math.max(peakBytes, restore.usedBytes);
  }
  expect(digestText(restore.end().digest())).toBe(log.digests.at(-1));
  expect(peakBytes).toBeLessThan(log.machine.keyspace.usedBytes / 5);

  // A writer whose memory has a flipped bit gives a file with a valid checksum.
  const { bytes, start } = log.machine.keyspace.keySpan(log.machine.keyspace.database(0).at(5));
  bytes[start + 20]! ^= 1;
  expect(() => checked(snapshotOf(log.machine), 100_000)).toThrow(/has digest \w+ once loaded, and was written with/);
});
