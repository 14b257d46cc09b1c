// Rules from the opening comments of src/snapshots/snapshotter that whole runs do not show, or show only by chance.
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { EntryKind, entryTerm, makeEntry, sealEntry } from '../../src/base/entry.ts';
import { OperationalError } from '../../src/base/errors.ts';
import type { ObjectStore } from '../../src/base/interfaces/object-store.ts';
import { MiB, SEGMENT_TARGET_BYTES } from '../../src/base/limits.ts';
import { Prng } from '../../src/base/prng.ts';
import { putVerdict } from '../../src/engine/machine/checkpoints.ts';
import { Machine, MACHINE_VERSION } from '../../src/engine/machine/machine.ts';
import { RecordBuilder, RecordKind } from '../../src/engine/machine/record-codec.ts';
import { readCatalog, segmentChain, segmentKey } from '../../src/snapshots/archive/catalog.ts';
import { Archiver } from '../../src/snapshots/snapshotter/archiver.ts';
import { ChangeSignal, Retries, Stopped } from '../../src/snapshots/snapshotter/change-signal.ts';
import { LogTracker } from '../../src/snapshots/snapshotter/log-tracker.ts';
import { paced } from '../../src/snapshots/snapshotter/pacing.ts';
import { SameLog } from '../../src/snapshots/snapshotter/same-log.ts';
import type { SnapshotterOptions } from '../../src/snapshots/snapshotter/snapshotter-options.ts';
import { TurnTaking } from '../../src/snapshots/snapshotter/turn-taking.ts';
import { Keyspace } from '../../src/store/keyspace/keyspace.ts';
import { FastClock } from './fast-clock.ts';
import { LogModel, silentLogger } from './log-model.ts';
import { Crash, MemoryStore } from './memory-store.ts';
import { HOUR, type Started, withPut, World } from './snapshotter-world.ts';

const SOURCES = [
  ['replays', []],
  ['pulls from a node', ['n1']],
] as const;

async function save(world: World, started: Started): Promise<void> {
  world.order();
  const wanted = world.log.lastIndex;
  await world.until('published', started, () => world.publishedIndex >= wanted);
}

describe.each(SOURCES)('a snapshotter that %s', (_, nodes) => {
  test('publishes nothing while the checkpoint that confirms the snapshot is not archived', async () => {
    const world = new World(1, {}, nodes);
    const { store, log } = world;
    let isWritten = false;
    let refusals = 0;
    const refusing = withPut(store, (key, source, options) => {
      if (key.endsWith('data.rdb')) isWritten = true;
      const isConfirming = log.machine.confirmedIndex > 0 && Number(/(\d+)\.segment$/.exec(key)?.[1]) === log.lastIndex;
      if (!isConfirming || ++refusals > 10) return store.put(key, source, options);
      return Promise.reject(new OperationalError('OBJECT_STORE_FULL', 'no room'));
    });
    log.run(0, ['SET', 'a', 1]);
    world.order();
    const started = world.start(refusing);
    await world.until('ten refusals', started, () => refusals === 10 || log.published.length > 0);
    expect([isWritten, log.published]).toEqual([true, []]);
    await world.until('published', started, () => log.published.length > 0);
    await world.stop(started);
  });

  test('publishes the snapshot that was confirmed before a crash, and writes no other', async () => {
    const world = new World(1, {}, nodes);
    const { store, log } = world;
    log.write(10);
    world.order();
    const crashing = { ...log.publisher, publish: () => Promise.reject(new Crash('after the manifest')) };
    expect(await world.start(store, crashing).ended).toBeInstanceOf(Crash);
    const manifests = [...store.objects.keys()].filter((key) => key.endsWith('manifest.json'));
    const started = world.start();
    await world.until('published', started, () => log.published.length > 0 || world.clock.monotonicMs() > 60_000);
    expect(log.published.map(({ manifestKey }) => manifestKey)).toEqual(manifests);
    await world.stop(started);
  });

  test('writes no snapshot before the log has a checkpoint', async () => {
    const world = new World(1, {}, nodes);
    world.log.givesCheckpoints = false;
    world.order();
    const started = world.start();
    await world.until('a fault', started, () => /waiting for a log checkpoint/.test(world.log.progress?.fault ?? ''));
    expect((await readCatalog(world.store, 'c')).snapshots).toEqual([]);
    await world.stop(started);
  });

  test('does not publish a confirmed snapshot that was damaged after a crash', async () => {
    const world = new World(1, {}, nodes);
    const { store, log } = world;
    log.write(10);
    world.order();
    const crashing = { ...log.publisher, publish: () => Promise.reject(new Crash('after the manifest')) };
    expect(await world.start(store, crashing).ended).toBeInstanceOf(Crash);
    const { folder } = (await readCatalog(store, 'c')).snapshots[0]!;
    store.damage(`${folder}data.rdb`, 100);
    const started = world.start();
    await world.until('published', started, () => log.published.length > 0);
    expect(log.published[0]!.manifestKey).not.toContain(folder);
    await world.stop(started);
  });

  test('stores the entries again that are missing from the archive, also before its end', async () => {
    const world = new World(1, {}, nodes);
    const { store, log } = world;
    const first = world.start();
    for (let round = 0; round < 3; round++) {
      log.write(5);
      await world.until('archived', first, () => log.progress?.archivedIndex === log.lastIndex);
    }
    await world.stop(first);
    await store.delete((await readCatalog(store, 'c')).segments[1]!.key);
    const started = world.start();
    await save(world, started);
    expect(segmentChain((await readCatalog(store, 'c')).segments, 0).hasGap).toBe(false);
    await world.stop(started);
  });

  test('leaves a snapshot that a crash has left incomplete to the retention', async () => {
    const world = new World(1, { retention: { windowMs: Infinity, snapshotsMin: 2, unpublishedMs: HOUR } }, nodes);
    const { store, log, clock } = world;
    let file = '';
    const crashing = withPut(store, (key, source, options) => {
      if (key.endsWith('data.rdb')) file = key;
      return key.endsWith('/state') ? Promise.reject(new Crash('after the file')) : store.put(key, source, options);
    });
    log.write(5);
    world.order();
    expect(await world.start(crashing).ended).toBeInstanceOf(Crash);
    const started = world.start();
    await save(world, started);
    expect(store.objects.has(file)).toBe(true);
    await world.stop(started);
    await new Promise<void>((resolve) => clock.after(2 * HOUR, resolve));
    const later = world.start();
    await world.until('deleted', later, () => !store.objects.has(file));
    await world.stop(later);
  });

  test("neither publishes nor deletes before it has found the archive's last entry in the log", async () => {
    const world = new World(1, {}, nodes);
    const first = world.start();
    for (let round = 0; round < 3; round++) {
      world.log.write(5);
      await save(world, first);
    }
    await world.stop(first);
    const before = [...world.store.objects.keys()];
    const other = new LogModel(new Prng(2));
    const rules = { ...world.rules, retention: { windowMs: 0, snapshotsMin: 1, unpublishedMs: 0 } };
    const started = world.start(world.store, other.publisher, { openFeed: () => other.feed(), rules });
    await world.until('a fault', started, () => /the archive ends at entry/.test(other.progress?.fault ?? ''));
    expect([other.published, [...world.store.objects.keys()]]).toEqual([[], before]);
    await world.stop(started);
  });
});

test.each(['term', 'timeMs'] as const)('an entry with another %s shows that the archive is of another log', (field) => {
  const log = new LogModel(new Prng(1));
  const place = { index: 2, term: entryTerm(log.entries[1]!), timeMs: log.timeAt(2) };
  const sameLog = new SameLog({ ...place, [field]: place[field] + 1 });
  return expect(sameLog.prove(log.feed(), 'the archive')).rejects.toThrow('belongs to another log');
});

test.each([
  ['majority', 7],
  ['disputed', 0],
  ['undecided', 0],
] as const)('a checkpoint confirms no digest on which the members do not agree: %s', (basis, previous) => {
  const builder = new RecordBuilder(0, 1024);
  builder.begin(RecordKind.checkpoint, 2, 0, { node: 1, boot: 1 }, 0, 1);
  putVerdict(builder, { index: 7, digest: { low: 1, high: 2 }, basis });
  builder.end();
  const entry = makeEntry(EntryKind.commands, MACHINE_VERSION, 1, 0, builder.bytes.slice(0, builder.length));
  sealEntry(entry, 1, 1, 0);
  const tracker = new LogTracker();
  tracker.take(entry, 'the archive');
  expect(tracker.checkpoint?.previous).toBe(previous);
});

test('two snapshotters that write at one checkpoint do not overwrite each other', async () => {
  const world = new World(1);
  const { store, log } = world;
  const files: string[] = [];
  const noting = withPut(store, (key, source, options) => {
    if (key.endsWith('data.rdb')) files.push(key);
    return store.put(key, source, options);
  });
  log.givesCheckpoints = false;
  world.order();
  const both = [world.start(noting), world.start(noting)];
  const haveAsked = (): boolean => both.every(({ snapshotter }) => (snapshotter.progress()?.checkpointBehind ?? 0) > 0);
  await world.until('both ask', both[0]!, haveAsked);
  log.checkpoint();
  await world.until('both write', both[0]!, () => files.length === 2);
  expect(new Set(files).size).toBe(2);
  for (const started of both) await world.stop(started);
});

test('a snapshotter that replays frees the machine that wrote before it loads the snapshot', async () => {
  const world = new World(1);
  const abandon = vi.spyOn(Machine.prototype, 'abandon');
  onTestFinished(() => abandon.mockRestore());
  const freedAtLoad: number[] = [];
  const started = world.start({
    ...withPut(world.store, (...put) => world.store.put(...put)),
    get: (key, options) => {
      if (key.endsWith('data.rdb')) freedAtLoad.push(abandon.mock.calls.length);
      return world.store.get(key, options);
    },
  });
  await save(world, started);
  expect(freedAtLoad).toEqual([1]);
  await world.stop(started);
});

test('a pulled snapshot is loaded in batches that are dropped, as it passes and from the store', async () => {
  const world = new World(1, {}, ['n1']);
  for (let i = 0; i < 10; i++) world.log.run(0, ['SET', `k${i}`, 'v'.repeat(MiB)]);
  // Only the sidecar has this key's encoding, so the stored file is loaded too.
  world.log.run(0, ['SETRANGE', 'raw', 1, 'a']);
  const forget = vi.spyOn(Keyspace.prototype, 'forgetBatch');
  onTestFinished(() => forget.mockRestore());
  const started = world.start();
  await save(world, started);
  expect(new Set(forget.mock.contexts).size).toBe(2);
  await world.stop(started);
});

describe('the archiver', () => {
  const INTERVAL_MS = 2000;

  function start(put: (signal: ChangeSignal) => Promise<void>): { archiver: Archiver; signal: ChangeSignal } {
    const signal = new ChangeSignal(new FastClock());
    const store: ObjectStore = withPut(new MemoryStore(), async () => {
      await put(signal);
      return { bytes: 0, sha256: '', etag: '' };
    });
    const retries = new Retries(signal, silentLogger);
    const options = { store, signal, retries, logger: silentLogger, intervalMs: INTERVAL_MS };
    const archiver = new Archiver({ ...options, clusterId: 'c', damaged: new Set() }, [], 0);
    const ended = archiver.run().catch((thrown: unknown) => thrown);
    onTestFinished(async () => {
      signal.stop();
      expect(await ended).toBeInstanceOf(Stopped);
    });
    return { archiver, signal };
  }

  function entryAt(index: number, bytes: number): Uint8Array {
    const entry = makeEntry(EntryKind.noop, 0, 0, 0, new Uint8Array(bytes));
    sealEntry(entry, 1, index, 0);
    return entry;
  }

  test('stores each entry within the interval, once it knows how long the store takes', async () => {
    const { archiver, signal } = start((each) => each.sleep(300));
    const lagsMs: number[] = [];
    for (let index = 1; index <= 100; index++) {
      await archiver.add([entryAt(index, 0)]);
      await signal.sleep(100);
      if (archiver.lastIndex > 0) lagsMs.push(archiver.lagMs);
    }
    expect(lagsMs.length).toBeGreaterThan(70);
    expect(lagsMs.filter((ms) => ms > INTERVAL_MS)).toEqual([]);
  });

  test('holds two segments at most while the store fails, and makes the feed wait', async () => {
    let isDown = true;
    const failure = new OperationalError('OBJECT_STORE_UNREACHABLE', 'no answer');
    const { archiver, signal } = start(() => (isDown ? Promise.reject(failure) : Promise.resolve()));
    const entriesMax = (2 * SEGMENT_TARGET_BYTES) / MiB;
    const added = archiver.add(Array.from({ length: entriesMax + 2 }, (_, i) => entryAt(i + 1, MiB)));
    await signal.sleep(600_000);
    expect([archiver.lastIndex, archiver.receivedIndex]).toEqual([0, entriesMax]);
    isDown = false;
    await added;
  });

  test('counts the objects of small entries toward a segment', async () => {
    let isDown = true;
    const failure = new OperationalError('OBJECT_STORE_UNREACHABLE', 'no answer');
    const { archiver, signal } = start(() => (isDown ? Promise.reject(failure) : Promise.resolve()));
    const added = archiver.add(Array.from({ length: 30_000 }, (_, i) => entryAt(i + 1, 60)));
    await signal.sleep(1000);
    expect(archiver.receivedIndex).toBeLessThan(30_000);
    isDown = false;
    await added;
  });

  test('asserts that no entry is left out', async () => {
    const { archiver } = start(() => Promise.resolve());
    await expect(archiver.add([entryAt(1, 0), entryAt(3, 0)])).rejects.toThrow('entry 3 does not follow 1');
  });
});

describe('turns on one store', () => {
  /** Returns whether `name` leaves the work to the other, which has stored a segment. */
  async function leaves(name: string, other: string, isIdle: boolean, isWorking = true): Promise<boolean> {
    const { clock, store, rules } = new World(1);
    await store.put(segmentKey('c', 1, 1), []);
    const options = { clock, clusterId: 'c', rules, store } as unknown as SnapshotterOptions;
    const report = { name: other, rank: 2, isWorking, silentMs: 0, lagMs: 0, segment: { firstIndex: 1, lastIndex: 1 } };
    return (await new TurnTaking({ name, rank: 2 }, options).worker([report], isIdle)) === other;
  }

  test('exactly one of two working snapshotters stops', async () => {
    expect([await leaves('a', 'b', false), await leaves('b', 'a', false)]).toEqual([false, true]);
  });

  test('an idle snapshotter takes over as soon as the other has a fault', async () => {
    expect([await leaves('b', 'a', true), await leaves('b', 'a', true, false)]).toEqual([true, false]);
  });
});

test('a stop rejects every wait at once, whether it began before or after', async () => {
  const clock = new FastClock();
  const signal = new ChangeSignal(clock);
  const waits = (): Promise<void>[] => [signal.wait(), signal.sleep(1000), signal.turn()];
  const before = waits();
  signal.stop();
  const ends = await Promise.allSettled([...before, ...waits()]);
  expect(ends.map((end) => end.status === 'rejected' && end.reason instanceof Stopped)).not.toContain(false);
  expect(clock.monotonicMs()).toBe(0);
});

test('pacing passes chunks whole and in order', async () => {
  const chunks = [3, 2000, 1].map((length, i) => new Uint8Array(length).fill(i));
  const passed: Uint8Array[] = [];
  for await (const chunk of paced(chunks, 1000, new ChangeSignal(new FastClock()), () => undefined)) passed.push(chunk);
  expect(passed).toEqual(chunks);
});
