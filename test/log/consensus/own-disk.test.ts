// The room that a node finds on its own disk, and the entries that it declines.
import { describe, expect, test } from 'vitest';
import { KiB, MiB } from '../../../src/base/limits.ts';
import { OwnDisk } from '../../../src/log/consensus/own-disk.ts';
import { StepClock } from '../../engine/step-clock.ts';
import { entry, MemoryStore } from './one-consensus.ts';

/** The reserve of this disk is 1 MiB, and a log of 8 KiB is worth a snapshot. */
const DISK = { totalBytes: 8 * MiB, preparedBytes: 0, segmentBytes: 64 * KiB };
const NEEDS = { snapshotBytes: 0, index: 0, archivedIndex: 0, isSaving: false, hasSnapshotter: true };

/** Returns a disk with so many free bytes beside a log of about `logBytes`. */
function measured(freeBytes: number, logBytes = 0, preparedBytes = 0) {
  const store = new MemoryStore(new StepClock());
  store.disk = { ...DISK, freeBytes };
  if (logBytes > 0) store.entries = [entry(1, 1, 'x'.repeat(logBytes)).bytes];
  const disk = new OwnDisk(store);
  const free = (bytes: number): void => {
    store.disk = { ...DISK, preparedBytes, freeBytes: bytes + store.behind(0) };
    disk.measure();
  };
  free(freeBytes);
  return { store, disk, free };
}

describe('[reserve-left] the room for writes', () => {
  test('leaves the reserve, of which preallocated segments can be half at most', () => {
    const rooms = [0, 100 * KiB, 4 * MiB].map((prepared) => measured(2 * MiB, 0, prepared).disk.roomBytes);
    expect(rooms).toEqual([MiB, MiB + 100 * KiB, MiB + 512 * KiB]);
  });

  test('leaves space for the entries that the next snapshot and the archive lack, and for three copies of a write', () => {
    const { store, disk } = measured(2 * MiB, 100 * KiB);
    const roomWith = (index: number, archivedIndex: number): number => {
      disk.snapshotNeeds = { ...NEEDS, index, archivedIndex };
      disk.measure();
      return disk.roomBytes;
    };
    const expected = [0, 1, 1, 2].map((logs) => Math.floor((MiB - DISK.segmentBytes - logs * store.behind(0)) / 3));
    expect([roomWith(1, 1), roomWith(0, 1), roomWith(1, 0), roomWith(0, 0)]).toEqual(expected);
  });

  test('does not grow while a snapshot is stored', () => {
    const { disk, free } = measured(0);
    disk.snapshotNeeds = { ...NEEDS, snapshotBytes: 300 * KiB };
    free(2 * MiB);
    const before = disk.roomBytes;
    disk.snapshotNeeds = { ...disk.snapshotNeeds, isSaving: true };
    free(2 * MiB - 30 * KiB);
    expect(disk.roomBytes).toBe(before);
  });
});

describe('[declines-early] a follower', () => {
  test('declines entries that would leave no space for the start of a new log', () => {
    expect([100, 220].map((free) => measured(free * KiB).disk.takes(100 * KiB))).toEqual([false, true]);
    expect([16 * KiB, 17 * KiB].map((free) => measured(free).disk.takes(100))).toEqual([false, true]);
  });

  test('counts the entries that it has taken since it measured, unless the log had them already', () => {
    const { store, disk } = measured(220 * KiB);
    expect([disk.takes(100 * KiB), disk.takes(100 * KiB)]).toEqual([true, true]);
    store.entries = [entry(1, 1, 'x'.repeat(100 * KiB)).bytes];
    expect(disk.takes(100 * KiB)).toBe(false);
  });

  test('takes an entry that is larger than the reserve if it fits', () => {
    expect(measured(4 * MiB).disk.takes(3 * MiB)).toBe(true);
  });

  test.each<[string, (node: ReturnType<typeof measured>) => void]>([
    ['space is freed', ({ free }) => free(MiB)],
    ['a snapshot has replaced its log', ({ store }) => (store.base = { index: 9, term: 0, timeMs: 0 })],
    ['the term changes', ({ store }) => (store.hardState = { term: 2, vote: 0, commit: 0 })],
  ])('goes on declining until %s', (_what, happen) => {
    const node = measured(100 * KiB);
    const { disk } = node;
    disk.takes(100 * KiB);
    disk.measure();
    expect([disk.isDeclining, disk.takes(1)]).toEqual([true, false]);
    happen(node);
    disk.measure();
    expect([disk.isDeclining, disk.takes(1)]).toEqual([false, true]);
  });

  test('asks for a snapshot only while it declines, and the snapshot would free enough', () => {
    const needsSnapshot = (logBytes: number, offeredBytes: number): boolean | undefined => {
      const { disk } = measured(17 * KiB, logBytes);
      disk.takes(offeredBytes);
      disk.measure();
      return disk.report?.needsSnapshot;
    };
    expect([needsSnapshot(8 * KiB, KiB), needsSnapshot(8 * KiB, 1), needsSnapshot(0, KiB)]).toEqual([
      true,
      false,
      false,
    ]);
  });
});

test('[minority-without-room] a disk holds writes back only for a snapshotter that works on it, and can free it', () => {
  const holdsBack = (needs: Partial<typeof NEEDS>): boolean | undefined => {
    const { disk } = measured(2 * MiB, 2 * MiB);
    disk.snapshotNeeds = { ...NEEDS, index: 1, archivedIndex: 1, ...needs };
    disk.measure();
    return disk.report?.hasSnapshotter;
  };
  expect([{}, { hasSnapshotter: false }, { snapshotBytes: 3 * MiB }].map(holdsBack)).toEqual([true, false, false]);
});
