// Versions for WATCH keep only some bits of the log index. No outcome may depend on when a node has loaded its data.
import { describe, expect, test } from 'vitest';
import { MACHINE_VERSION } from '../../../src/base/machine-version.ts';
import { Prng } from '../../../src/base/prng.ts';
import type { Machine } from '../../../src/engine/machine/machine.ts';
import { DEFINITION } from '../../../src/features/all.ts';
import { SnapshotWriter } from '../../../src/snapshots/format/machine-snapshot.ts';
import { NO_EXPIRY } from '../../../src/store/keyspace/record.ts';
import { VERSION_BUCKETS } from '../../../src/store/keyspace/versions.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { MemorySpill } from '../../snapshots/live/memory-spill.ts';
import { restored, snapshotOf } from '../../snapshots/twins.ts';
import { eagerTier, MemoryDisk } from '../../store/tier/memory-disk.ts';
import { apply, command, machineAt, pass, watchedExec } from './aged-machine.ts';

const [RAN, ABORTED] = ['*1\r\n:1\r\n', '*-1\r\n'];
const VERSIONS_PER_ENTRY = 2 ** 17;
const MACHINE_VERSIONS = [1, 12, MACHINE_VERSION];

const restarted = (machine: Machine): Machine => restored(snapshotOf(machine), undefined, machine.definition);

describe.each(MACHINE_VERSIONS)('at machine version %i', (version) => {
  test.each(['price', 'missing'])('a version that gets 2^32 entries old aborts no EXEC: key %s', (name) => {
    const machine = machineAt(2 ** 32 + 1000, version);
    const { keyspace } = machine;
    const [key, old] = [Buffer.from('price'), 1005 * VERSIONS_PER_ENTRY];
    keyspace.restoreKeyVersion(keyspace.database(0).setString(key, 0, key.length, key, 0, 1, NO_EXPIRY), old);
    for (let bucket = 0; bucket < VERSION_BUCKETS; bucket++) keyspace.restoreAbsentVersion(bucket, old + 1);
    const other = restarted(machine);
    for (const each of [machine, other]) pass(each, 10);
    const exec = watchedExec(machine, name);
    expect([apply(machine, exec), apply(other, exec)]).toEqual([[RAN], [RAN]]);
  });

  test('a change is seen, and only a change, while the index passes 2^31, 2^32 and 2^37', () => {
    for (const edge of [2 ** 31, 2 ** 32, 2 ** 37]) {
      const machine = machineAt(edge - 3, version);
      apply(machine, command('SET', 'price', 1), command('SET', 'stock', 1));
      const changed = watchedExec(machine, 'price');
      pass(machine, 2);
      const unchanged = watchedExec(machine, 'stock');
      apply(machine, command('SET', 'price', 2));
      for (const each of [restarted(machine), machine])
        expect(apply(each, changed, unchanged), `at ${edge}`).toEqual([ABORTED, RAN]);
    }
  });
});

test('a record is not taken for the one that was applied 2^32 entries before it', () => {
  const machine = machineAt(1000);
  const stale = watchedExec(machine, 'price');
  expect(apply(machine, command('SET', 'price', 1), stale)[1]).toBe(ABORTED);
  machine.adopt(machineAt(2 ** 32 + 1000));
  expect(apply(machine, command('SET', 'price', 1), watchedExec(machine, 'stock'))[1]).toBe(RAN);
  expect(machine.watches.hasAborted).toBe(false);
});

describe('with versions of 6 bits', () => {
  const [PERIOD, SPAN] = [64, 8];
  const definition = { ...DEFINITION, versionBits: 6 };
  const withTier = () => ({ ...definition, tier: eagerTier(new MemoryDisk(512)) });

  function oldestAge({ appliedIndex, keyspace }: Machine): number {
    const versions = Array.from({ length: VERSION_BUCKETS }, (_, bucket) => keyspace.absentVersion(bucket));
    for (const db of keyspace.allDatabases)
      for (let position = 0; position < db.size; position++) versions.push(keyspace.keyVersion(db.at(position)));
    const ageOf = (version: number): number => (appliedIndex - Math.floor(version / VERSIONS_PER_ENTRY)) % PERIOD;
    return versions.reduce((oldest, version) => Math.max(oldest, ageOf(version)), 0);
  }

  test('no version grows older than three spans, while keys come, go, go cold and change their databases', () => {
    const seed = freshSeed();
    const prng = new Prng(seed);
    const machine = machineAt(1000, MACHINE_VERSION, withTier());
    const { hidden } = machine.keyspace;
    const name = Buffer.from('hidden');
    hidden.silently(() => hidden.staged(1).setString(name, 0, name.length, name, 0, 1, NO_EXPIRY));
    const anyRecord = (growth: number) => {
      const key = `k${prng.below(400)}`;
      if (prng.chance(0.01)) return command('SWAPDB', 0, 1);
      if (prng.chance(0.05)) return command('MOVE', key, 1);
      return prng.chance(growth) ? command('SET', key, 'v'.repeat(100)) : command('DEL', key);
    };
    for (let entry = 0; entry < 10 * PERIOD; entry++) {
      const records = prng.chance(0.05) ? 300 : prng.below(4);
      const growth = prng.unit();
      apply(machine, ...Array.from({ length: records }, () => anyRecord(growth))); // at most 300
      expect(oldestAge(machine), `seed ${seed}, entry ${entry}`).toBeLessThanOrEqual(3 * SPAN);
    }
    expect(machine.definition.tier!.counts.cooled).toBeGreaterThan(0);
  });

  test.each(['price', 'missing'])(
    'an EXEC of any delay runs on all nodes or on none, without checkpoints: %s',
    (name) => {
      const machine = machineAt(1000, MACHINE_VERSION, definition);
      apply(machine, command('SET', 'price', 1), command('SET', 'missing', 1), command('DEL', 'missing'));
      const execs = [];
      let other = restarted(machine);
      for (let entry = 0; entry < 3 * PERIOD; entry++) {
        if (entry % 11 === 0) other = restarted(machine);
        execs.push(watchedExec(entry % 2 === 0 ? machine : other, name));
        const replies = apply(machine, ...execs); // at most 192
        expect(apply(other, ...execs)).toEqual(replies); // at most 192
        expect(other.digest()).toEqual(machine.digest());
        expect(replies.at(-1) === ABORTED).toBe(machine.appliedIndex % PERIOD === 0);
      }
    },
  );

  test.each([
    ['hot', () => definition],
    ['cold', withTier],
  ])('a snapshot that takes many laps has the versions of its own entry: %s keys', (_, define) => {
    const machine = machineAt(1000, MACHINE_VERSION, define());
    for (let i = 0; i < 20; i++) apply(machine, command('SET', `k${i}`, 'v'.repeat(100)));
    const atOnce = snapshotOf(machine).sidecar;
    const writer = new SnapshotWriter(machine, 1_700_000_000_000, { spill: new MemorySpill() });
    pass(machine, PERIOD + 3);
    expect([...writer.chunks()]).not.toEqual([]);
    expect(writer.sidecar()).toEqual(atOnce);
    writer.frozen!.close();
  });
});
