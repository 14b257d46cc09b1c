// Readings of a part of the catalog agree with a full one, and the retention is safe while its kept catalog is stale.
import { expect, onTestFailed, test } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import { NodeClock } from '../../src/platform/node-clock.ts';
import { listEnds, readNewestSnapshots, segmentsBehind } from '../../src/snapshots/archive/catalog-ends.ts';
import { hasArchived, MANIFEST, readCatalog, segmentChain, segmentKey } from '../../src/snapshots/archive/catalog.ts';
import { soundSnapshots } from '../../src/snapshots/archive/stored-snapshot.ts';
import { ChangeSignal } from '../../src/snapshots/snapshotter/change-signal.ts';
import { Retention } from '../../src/snapshots/snapshotter/retention.ts';
import { freshSeed } from '../lib/seeds.ts';
import { silentLogger } from './log-model.ts';
import { CountingStore, placeSegments, placeSnapshot } from './old-archive.ts';

/** Log time between two entries. */
const ENTRY_MS = 10_000;

function randomness(): Prng {
  const seed = freshSeed();
  onTestFailed(() => console.error(`seed ${seed}`));
  return new Prng(seed);
}

test('the newest valid snapshot is found however indexes are spread, and however short the pages are', async () => {
  const random = randomness();
  for (let round = 0; round < 50; round++) {
    const store = new CountingStore();
    store.pageObjects = random.pick([1, 2, 7, 50]);
    const unfinished = random.pick([0, 0.5, 0.95]);
    for (let left = random.below(60), index = 0; left > 0; left--) {
      index += 1 + random.below(random.pick([1, 1000, 2 ** 30]));
      const folder = placeSnapshot(store, { index, timeMs: 0, isScheduled: random.chance(0.5) });
      if (random.chance(unfinished)) await store.delete(folder + MANIFEST);
    }
    const { snapshots } = await readCatalog(store, 'c');
    const at = snapshots.findLastIndex(({ manifest }) => manifest !== undefined);
    for (const guess of [0, 1, snapshots[random.below(60)]?.index ?? 2 ** 45])
      expect(await readNewestSnapshots(store, 'c', guess)).toEqual(snapshots.slice(Math.max(0, at)));
    expect((await listEnds(store, 'c')).snapshots[0]?.folder).toBe(snapshots[at]?.folder);
  }
});

test('the segment with an entry is found however long before the entry it begins', async () => {
  const store = new CountingStore();
  placeSegments(store, 1, 500);
  for (const [first, last] of [
    [501, 250_000],
    [200_001, 200_002],
    [250_001, 250_005],
  ] as const)
    store.place(segmentKey('c', first, last), new Uint8Array(1));
  const { segments } = await readCatalog(store, 'c');
  for (const index of [0, 499, 500, 501, 900, 5000, 200_000, 200_001, 249_999, 250_000, 250_005, 2 ** 40])
    expect(segmentChain(await segmentsBehind(store, 'c', index), index)).toEqual(segmentChain(segments, index));
});

test('the question whether a cluster has archived something takes one request', async () => {
  const store = new CountingStore();
  placeSegments(store, 1, 5000);
  expect([await hasArchived(store, 'c'), store.requests.length]).toEqual([true, 1]);
});

/** Archive that is too large to be listed after each snapshot. A snapshot is as large as some 400 segments. */
class Large {
  readonly store = new CountingStore();
  readonly retention: Retention;
  lastIndex = 1;

  constructor(windowMs: number) {
    const nowMs = (): number => this.lastIndex * ENTRY_MS;
    const clock = Object.assign(new NodeClock(), { wallMs: nowMs, monotonicMs: nowMs });
    const rules = { windowMs, snapshotsMin: 2, unpublishedMs: 1e12 };
    const signal = new ChangeSignal(clock);
    this.retention = new Retention({ store: this.store, clusterId: 'c', logger: silentLogger, clock, signal, rules });
    for (let i = 0; i < 6; i++) this.grow(500);
  }

  /** Adds segments and a snapshot behind them, as any snapshotter may. */
  grow(entries: number): string {
    placeSegments(this.store, this.lastIndex + 1, (this.lastIndex += entries));
    const index = this.lastIndex;
    return placeSnapshot(this.store, { index, timeMs: index * ENTRY_MS, isScheduled: true, bytes: 50 });
  }

  async indexes(): Promise<number[]> {
    return (await readCatalog(this.store, 'c')).snapshots.map(({ index }) => index);
  }

  /** Returns the entries from `fromIndex` on that can be restored. */
  async restorable(fromIndex: number): Promise<number[]> {
    const catalog = await readCatalog(this.store, 'c');
    const found: number[] = [];
    for (const { index } of soundSnapshots(catalog).reverse()) {
      const { lastIndex } = segmentChain(catalog.segments, index);
      for (let i = Math.max(index, fromIndex, (found.at(-1) ?? 0) + 1); i <= lastIndex; i++) found.push(i);
    }
    return found;
  }
}

test('a pass after a snapshot thins out the recent ones, and leaves the old objects to the hourly pass', async () => {
  const large = new Large(2500 * ENTRY_MS);
  await large.retention.once(large.lastIndex);
  expect(await large.indexes()).toEqual([501, 1001, 1501, 2001, 2501, 3001]);
  large.grow(500);
  for (let i = 0; i < 5; i++) {
    large.grow(10);
    large.store.requests.length = 0;
    await large.retention.once(large.lastIndex, false);
    // The oldest snapshot is read once, not before each deletion.
    if (i > 2) expect(large.store.requests.filter((one) => /^get .*data$/.test(one))).toEqual([]);
  }
  expect(await large.indexes()).toEqual([501, 1001, 1501, 2001, 2501, 3001, 3501, 3541, 3551]);
  await large.retention.once(large.lastIndex);
  expect(await large.indexes()).toEqual([1001, 1501, 2001, 2501, 3001, 3501, 3541, 3551]);
});

test('a short retention deletes after each snapshot, however many objects there are', async () => {
  const large = new Large(0);
  large.grow(2500);
  await large.retention.once(large.lastIndex);
  large.grow(10);
  await large.retention.once(large.lastIndex, false);
  expect(await large.indexes()).toEqual([5501, 5511]);
});

test('older backups stay if the kept manifest of the oldest snapshot has been damaged since', async () => {
  const large = new Large(2500 * ENTRY_MS);
  await large.retention.once(large.lastIndex);
  large.store.damage(`${(await readCatalog(large.store, 'c')).snapshots[1]!.folder}${MANIFEST}`, 40);
  large.grow(600);
  await large.retention.once(large.lastIndex);
  expect((await large.indexes())[0]).toBe(501);
});

test('no pass loses a moment of the window, whatever others have added and deleted since the last', async () => {
  const random = randomness();
  const windowEntries = 2800;
  const large = new Large(windowEntries * ENTRY_MS);
  const { store, retention } = large;
  let thinned = 0;
  for (let step = 0; step < 45; step++) {
    for (let left = random.between(1, 3); left > 0; left--) large.grow(random.between(7, 40));
    const { snapshots, segments } = await readCatalog(store, 'c');
    if (random.chance(0.3)) await store.delete(random.pick(segments.slice(-random.pick([50, 500]))).key);
    if (random.chance(0.3)) await store.delete(random.pick([...random.pick(snapshots.slice(-8)).objects]).key);
    const before = await large.restorable(large.lastIndex - windowEntries);
    const [objects, isFull] = [store.objects.size, step % 20 === 0];
    await retention.once(large.lastIndex, isFull);
    if (!isFull) thinned += objects - store.objects.size;
    expect((await large.restorable(large.lastIndex - windowEntries)).join(), `step ${step}`).toBe(before.join());
  }
  expect(thinned).toBeGreaterThan(0);
});
