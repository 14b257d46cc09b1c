// Retention over simulated days: a snapshot an hour, and a plan after each.
import { expect, test } from 'vitest';
import { GiB, MiB } from '../../src/base/limits.ts';
import { Prng } from '../../src/base/prng.ts';
import {
  type Catalog,
  INTERIM_FLAG,
  SCHEDULED_FLAG,
  segmentChain,
  segmentKey,
  snapshotFolder,
  type StoredSnapshot,
} from '../../src/snapshots/archive/catalog.ts';
import { planRetention } from '../../src/snapshots/archive/retention-plan.ts';
import type { SnapshotManifest } from '../../src/snapshots/format/manifest.ts';
import { freshSeed } from '../lib/seeds.ts';

const HOUR = 3_600_000;
const WEEK = 168 * HOUR;
const DATA_BYTES = GiB;

class Store {
  catalog: Catalog = { snapshots: [], segments: [] };
  hour = 0;
  windowMs = WEEK;
  schedule = { intervalMs: HOUR, logBytes: GiB };

  /** An hour has ten entries, in one segment. */
  pass({ logBytes = MiB, isAsked = false, isArchived = true, isInterim = false } = {}): void {
    const index = 10 * ++this.hour;
    const timeMs = this.hour * HOUR;
    const folder = snapshotFolder('c', index, 'aaaaaaaa');
    const flags = isInterim ? [SCHEDULED_FLAG, INTERIM_FLAG] : [SCHEDULED_FLAG];
    const objects = ['data.rdb', 'manifest.json', ...(isAsked ? [] : flags)].map((name) => ({
      key: folder + name,
      storedBytes: name === 'data.rdb' ? DATA_BYTES : 0,
      modifiedMs: timeMs,
    }));
    const manifest = { index, timeMs } as SnapshotManifest;
    const snapshots = [
      ...this.catalog.snapshots,
      { folder, index, objects, modifiedMs: timeMs, manifest, fault: undefined },
    ];
    const segment = { key: segmentKey('c', index - 9, index), firstIndex: index - 9, lastIndex: index };
    const segments = [
      ...this.catalog.segments,
      ...(isArchived ? [{ ...segment, storedBytes: logBytes, modifiedMs: timeMs }] : []),
    ];
    const rules = { windowMs: this.windowMs, snapshotsMin: 2, unpublishedMs: HOUR, schedule: this.schedule };
    const { deletions, kept } = planRetention({ snapshots, segments }, index, rules, timeMs);
    this.catalog = { snapshots: kept, segments: segments.filter(({ key }) => !deletions.includes(key)) };
  }

  get hours(): number[] {
    return this.catalog.snapshots.map(({ index }) => index / 10);
  }

  /** Returns the stored bytes as a multiple of the data. */
  get size(): number {
    const { snapshots, segments } = this.catalog;
    return snapshots.length + segments.reduce((sum, { storedBytes }) => sum + storedBytes, 0) / DATA_BYTES;
  }

  /** Returns the snapshot from which a restore to this entry begins, if the log leads from there to it. */
  baseOf(index: number): StoredSnapshot | undefined {
    const base = this.catalog.snapshots.findLast((snapshot) => snapshot.index <= index);
    return base && segmentChain(this.catalog.segments, base.index).lastIndex >= index ? base : undefined;
  }
}

test.each([
  { logBytes: MiB, most: 10.2 },
  { logBytes: 100 * MiB, most: 36.5 },
])(
  'a week of hourly snapshots with $logBytes bytes of log each takes at most $most times the data',
  ({ logBytes, most }) => {
    const store = new Store();
    let peak = 0;
    for (let hour = 0; hour < 3 * 168; hour++) {
      store.pass({ logBytes });
      peak = Math.max(peak, store.size);
    }
    expect(peak).toBeLessThan(most);
    expect(peak).toBeGreaterThan(0.9 * most);
  },
);

test('a snapshot a day stays, with the newest two and those that somebody asked for', () => {
  const store = new Store();
  for (let hour = 1; hour <= 80; hour++) store.pass({ isAsked: hour === 30 });
  expect(store.hours).toEqual([1, 25, 30, 54, 78, 79, 80]);
});

test('interim snapshots stay only where the schedule would have made one, although each follows more log than its size', () => {
  const hoursOf = (isInterim: boolean, schedule: Store['schedule']): number[] => {
    const store = Object.assign(new Store(), { schedule });
    for (let hour = 1; hour <= 12; hour++) store.pass({ logBytes: 2 * DATA_BYTES, isInterim });
    return store.hours;
  };
  expect(hoursOf(false, { intervalMs: 4 * HOUR, logBytes: 100 * GiB })).toHaveLength(12);
  expect(hoursOf(true, { intervalMs: 4 * HOUR, logBytes: 100 * GiB })).toEqual([1, 5, 9, 11, 12]);
  expect(hoursOf(true, { intervalMs: WEEK, logBytes: 6 * GiB })).toEqual([1, 4, 7, 10, 11, 12]);
});

test('with snapshot-retention 0 all stay', () => {
  const store = Object.assign(new Store(), { windowMs: Infinity });
  for (let hour = 1; hour <= 30; hour++) store.pass();
  expect(store.hours).toHaveLength(30);
});

test('every moment of the retention stays restorable as it was without thinning, also around gaps', () => {
  const seed = freshSeed();
  const random = new Prng(seed);
  const [thin, full] = [new Store(), new Store()];
  thin.windowMs = full.windowMs = 60 * HOUR;
  thin.schedule = { intervalMs: WEEK, logBytes: 2 * GiB };
  for (let hour = 1; hour <= 200; hour++) {
    const facts = { logBytes: random.pick([MiB, MiB, 300 * MiB]), isArchived: !random.chance(0.05) };
    thin.pass({ ...facts, isAsked: random.chance(0.03), isInterim: random.chance(0.5) });
    full.pass({ ...facts, isAsked: true });
    for (let index = 10 * Math.max(1, hour - 60); index <= 10 * hour; index += 5) {
      const base = thin.baseOf(index);
      expect(base !== undefined, `seed ${seed}: entry ${index} in hour ${hour}`).toBe(full.baseOf(index) !== undefined);
      expect(index - (base?.index ?? index)).toBeLessThan(240);
    }
  }
  expect(thin.hours.length).toBeLessThan(full.hours.length / 2);
});
