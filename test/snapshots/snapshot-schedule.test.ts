import { expect, test } from 'vitest';
import { SnapshotSchedule } from '../../src/snapshots/snapshotter/snapshot-schedule.ts';

const HOUR = 3_600_000;

test("the first snapshot's age counts from the first entry that has a time; a new cluster's first one has none", () => {
  const schedule = new SnapshotSchedule({ logBytes: 1e9, intervalMs: HOUR });
  const beganMs = Date.UTC(2026, 11, 18);
  for (const timeMs of [0, beganMs, beganMs + 5]) schedule.logBegan(timeMs);
  const isDue = (nowMs: number): boolean => schedule.isDue(nowMs, 5, true, () => 'changed');
  expect([beganMs + 1000, beganMs + HOUR - 1, beganMs + HOUR].map(isDue)).toEqual([false, false, true]);
});

test("the log between two snapshots grows with their size, up to the members' room, unless it is set", () => {
  const dueAt = (snapshotBytes: number, logBytesMax: number, growsLog = true): number | undefined => {
    const schedule = Object.assign(new SnapshotSchedule({ logBytes: 10, growsLog, intervalMs: HOUR }), {
      snapshotBytes,
    });
    schedule.order({ snapshotIndexMin: 0, logBytesMax });
    return Array.from({ length: 100 }, (_, i) => i).find((logBytes) =>
      Object.assign(schedule, { logBytes }).isDue(0, 5, true, () => ''),
    );
  };
  expect([dueAt(5, 50), dueAt(30, 50), dueAt(80, 50), dueAt(80, 0), dueAt(80, 50, false)]).toEqual([
    10, 30, 50, 10, 10,
  ]);
});

test('a snapshot counts as asked for although a later request overtakes the one that it answers', () => {
  const schedule = new SnapshotSchedule({ logBytes: 1e9, intervalMs: 1e9 });
  for (const snapshotIndexMin of [100, 110]) schedule.order({ snapshotIndexMin });
  expect([schedule.isAskedFor(99), schedule.isAskedFor(105)]).toEqual([false, true]);
  schedule.begin(105, 0, '', 0);
  expect([schedule.isAskedFor(109), schedule.isAskedFor(112)]).toEqual([false, true]);
  schedule.begin(112, 0, '', 0);
  expect(schedule.isAskedFor(120)).toBe(false);
});

test('a snapshot for filling disks is due at once, and is not kept as one that somebody asked for', () => {
  const schedule = new SnapshotSchedule({ logBytes: 1e9, intervalMs: 1e9 });
  schedule.order({ snapshotIndexMin: 0, dueIndex: 5 });
  expect([4, 5].map((applied) => schedule.isDue(0, applied, true, () => ''))).toEqual([false, true]);
  expect([schedule.isAskedFor(5), schedule.wantedIndex]).toEqual([false, 0]);
  schedule.begin(5, 0, '', 0);
  expect(schedule.isDue(0, 9, true, () => '')).toBe(false);
});

test.each([
  { snapshotIndexMin: 5, dueIndex: 8 },
  { snapshotIndexMin: 8, dueIndex: 5 },
])('a request and filling disks share a snapshot: %o', (orders) => {
  const schedule = new SnapshotSchedule({ logBytes: 1e9, intervalMs: 1e9 });
  schedule.order(orders);
  expect([5, 8].map((applied) => schedule.isDue(0, applied, true, () => ''))).toEqual([false, true]);
});

test('only a snapshot that has no other reason than a restart waits for its rest, and is interim', () => {
  const schedule = Object.assign(new SnapshotSchedule({ logBytes: 10, intervalMs: HOUR }), { restedMs: 100 });
  const at = (nowMs: number): boolean[] => [
    schedule.isDue(nowMs, 9, true, () => ''),
    schedule.isInterim(nowMs, () => ''),
  ];
  schedule.order({ snapshotIndexMin: 0, dueIndex: 1, isForRestart: true });
  expect([at(99)[0], at(100)]).toEqual([false, [true, true]]);
  schedule.logBytes = 10;
  expect(at(99)).toEqual([true, false]);
  schedule.logBytes = 0;
  schedule.order({ snapshotIndexMin: 5, dueIndex: 1, isForRestart: true });
  expect(at(99)).toEqual([true, false]);
});
