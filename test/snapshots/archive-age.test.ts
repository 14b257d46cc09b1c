// Routine work takes about as many requests with an archive of 200,000 objects as with one of 1,000.
// PRINT_REQUESTS=1 prints the counts.
import { expect, test } from 'vitest';
import type { Publisher } from '../../src/base/interfaces/publisher.ts';
import { DEFINITION } from '../../src/features/all.ts';
import { DataFiles } from '../../src/log/disk/data-files.ts';
import { LogKeys } from '../../src/log/disk/log-keys.ts';
import { NodeClock } from '../../src/platform/node-clock.ts';
import { manifestKeyOf } from '../../src/snapshots/archive/catalog.ts';
import { storedClusters } from '../../src/snapshots/archive/cluster-records.ts';
import { lastArchivedMs } from '../../src/snapshots/archive/restorable-span.ts';
import { contentOf, writeSnapshot } from '../../src/snapshots/archive/stored-snapshot.ts';
import { encodeManifest } from '../../src/snapshots/format/manifest.ts';
import { StoredSnapshots } from '../../src/snapshots/install/snapshot-installer.ts';
import { tempDir } from '../lib/temp-dir.ts';
import { silentLogger, silentReport } from './log-model.ts';
import { CountingStore, placeSegments, placeSnapshot } from './old-archive.ts';
import { HOUR, sha256, type Started, World } from './snapshotter-world.ts';

const WEEK = 7 * 24 * HOUR;
const SEGMENTS_PER_SNAPSHOT = 97;

class Aged {
  readonly world = new World(1, {
    intervalMs: WEEK,
    retention: { windowMs: WEEK, snapshotsMin: 2, unpublishedMs: HOUR },
  });
  readonly store = new CountingStore();
  oldSnapshots = 0;

  /** Fills the store with a week's objects, whose oldest are about to expire, and publishes a real snapshot. */
  async fill(objects: number): Promise<void> {
    const { store, world } = this;
    const { log } = world;
    this.oldSnapshots = objects / (SEGMENTS_PER_SNAPSHOT + 3);
    log.idleUntil(this.oldSnapshots * SEGMENTS_PER_SNAPSHOT);
    log.checkpoint();
    placeSegments(store, 2, log.lastIndex);
    for (let i = 0; i < this.oldSnapshots; i++) {
      const timeMs = log.timeMs - Math.round(WEEK * (1 - i / this.oldSnapshots));
      placeSnapshot(store, { index: 1 + i * SEGMENTS_PER_SNAPSHOT, timeMs, isScheduled: false });
    }
    const origin = {
      clusterId: 'c',
      attempt: 'bbbbbbbb',
      release: 'test',
      encryptionKeyId: null,
      createdMs: log.timeMs,
    };
    const { manifest } = await writeSnapshot(store, contentOf(log.machine, log.timeMs), origin);
    const [manifestKey, bytes] = [manifestKeyOf(manifest), encodeManifest(manifest)];
    await store.put(manifestKey, [bytes]);
    await log.publisher.publish({ ...manifest, manifestKey, manifestSha256: sha256(bytes) });
    const started = world.start(store);
    await this.pass(started, 10_000);
    await world.stop(started);
  }

  async pass(started: Started, ms: number): Promise<void> {
    const untilMs = this.world.clock.monotonicMs() + ms;
    await this.world.until('the time', started, () => this.world.clock.monotonicMs() >= untilMs);
  }

  async counted(work: () => Promise<unknown>): Promise<number> {
    this.store.requests.length = 0;
    await work();
    return this.store.requests.length;
  }

  /** Starts a snapshotter, which idles for `idleMs`. Counts the requests until it tails the log, and those after. */
  async start(idleMs: number): Promise<{ started: Started; toTail: number; background: number }> {
    const { store, world } = this;
    const untilMs = world.clock.monotonicMs() + idleMs;
    const other = { name: 'a', rank: 1, isWorking: true, silentMs: 0, lagMs: 0 };
    const publisher: Publisher = {
      ...world.log.publisher,
      report: async (progress) => ({
        ...(await world.log.publisher.report(progress)),
        publishedIndex: world.publishedIndex,
        others: world.clock.monotonicMs() < untilMs ? [other] : [],
      }),
    };
    let toTail = NaN;
    const info = (_: object, line: string): void =>
      void (line === 'tailing the log' && (toTail = store.requests.length));
    store.requests.length = 0;
    const started = world.start(store, publisher, {
      logger: { ...silentLogger, info },
      identity: { name: 'b', rank: 1 },
    });
    await this.pass(started, idleMs + 10_000);
    expect(world.log.progress?.backup?.span).toBeDefined();
    return { started, toTail, background: store.requests.length - toTail };
  }

  /** Makes a snapshot, and waits for the retention and the report that come after it. */
  async snapshot(started: Started): Promise<void> {
    const { world } = this;
    const before = world.publishedIndex;
    world.log.timeMs = world.clock.wallMs();
    world.log.run(0, ['INCR', 'counter']);
    world.order();
    await world.until('published', started, () => world.publishedIndex > before);
    await this.pass(started, 10_000);
  }

  async startNode(): Promise<void> {
    const { world, store } = this;
    const installer = new StoredSnapshots({
      dir: tempDir(),
      clusterId: 'c',
      files: new DataFiles(LogKeys.none),
      openStore: () => Promise.resolve(store),
      definition: DEFINITION,
      report: silentReport,
      accessClockMs: () => 0,
      clock: new NodeClock(),
      logger: silentLogger,
    });
    const { index, term } = world.log.published.at(-1)!;
    const machine = await new Promise((done) => installer.start({ index, term, timeMs: 0 }, done));
    expect(machine).toMatchObject({ appliedIndex: index });
  }
}

async function requestsWith(objects: number) {
  const aged = new Aged();
  const { store, world } = aged;
  await aged.fill(objects);
  expect(store.objects.size).toBeGreaterThanOrEqual(objects);
  const first = await aged.start(0);
  await world.stop(first.started);
  const { started, toTail: takeover, background } = await aged.start(20_000);
  const snapshot = await aged.counted(() => aged.snapshot(started));
  const node = await aged.counted(() => aged.startNode());
  const emptyNode = await aged.counted(() => storedClusters(store, { name: '', shard: '' }));
  const lastWrite = await aged.counted(async () => expect(await lastArchivedMs(store, 'c')).toBe(world.log.timeMs));
  store.requests.length = 0;
  for (let i = 0; i < 4; i++) {
    await aged.pass(started, HOUR / 3);
    await aged.snapshot(started);
  }
  await world.stop(started);
  world.clock.close();
  const count = (pattern: RegExp): number => store.requests.filter((request) => pattern.test(request)).length;
  return {
    routine: { start: first.toTail, takeover, snapshot, node, emptyNode },
    lastWrite,
    background,
    pagesAndManifests: objects / 1000 + aged.oldSnapshots,
    in80Minutes: {
      fullListings: count(/^list .*log\/ after (.*\/0{16})?$/),
      oldManifests: count(/^get .*-a+\/manifest/),
      oldDownloads: count(/^get .*-a+\/data/),
      deletedSegments: count(/^delete .*segment$/),
    },
  };
}

async function compareWith(objects: number): Promise<void> {
  const [young, old] = [await requestsWith(1000), await requestsWith(objects)];
  if (process.env['PRINT_REQUESTS'] === '1') console.log({ young, old });
  for (const [name, requests] of Object.entries(old.routine)) {
    const few = young.routine[name as keyof typeof young.routine];
    expect(requests, name).toBeLessThanOrEqual(2 * few);
    expect(few, name).toBeLessThanOrEqual(2 * requests);
  }
  expect(old.lastWrite).toBeLessThan(old.routine.emptyNode);
  // The first full listing is shared by the retention and the report, and fetches each manifest once.
  expect(old.background).toBeLessThan(old.pagesAndManifests + 30);
  expect(old.in80Minutes).toMatchObject({ fullListings: 1, oldManifests: 1, oldDownloads: 1 });
  expect(old.in80Minutes.deletedSegments).toBeGreaterThan(0);
}

test('a start, a takeover and a snapshot take at most twice the requests with 40 times the objects', () =>
  compareWith(40_000));

test(
  'a start, a takeover and a snapshot take at most twice the requests with 200 times the objects',
  { tags: ['long'], timeout: 300_000 },
  () => compareWith(200_000),
);
