// When a stopping node waits for the archive, for whom, and what it says in the end.
import { expect, test, vi } from 'vitest';
import type { SnapshotterOrders, SnapshotterProgress } from '../../src/base/interfaces/publisher.ts';
import type { Machine } from '../../src/engine/machine/machine.ts';
import { FinalArchive } from '../../src/node/snapshotter/final-archive.ts';
import { Snapshots } from '../../src/server/snapshots.ts';
import type { TailState } from '../../src/snapshots/snapshotter/tail-archiver.ts';
import { StepClock } from '../engine/step-clock.ts';
import { silentLogger } from '../snapshots/log-model.ts';

const WAIT_MS_MAX = 9500;

class StoppingNode {
  readonly clock = new StepClock();
  readonly warn = vi.fn();
  readonly process = { archive: vi.fn(), tail: undefined as TailState | undefined };
  writtenIndex = 100;
  isDone = false;
  readonly #snapshots = new Snapshots({
    machine: () => ({ seenIndex: this.writtenIndex, publishing: { index: 0 } }) as Machine,
    hasObjectStore: true,
    startedAtMs: 0,
    monotonicMs: () => this.clock.monotonicMs(),
    hasLeader: () => true,
    electionTimeoutMs: () => 500,
    logBytesMax: () => 0,
  });

  report(name: string, progress: Partial<SnapshotterProgress>): SnapshotterOrders {
    const json = JSON.stringify({ name, state: 'following', fault: '', ...progress });
    return JSON.parse(this.#snapshots.report(json)!) as SnapshotterOrders;
  }

  tail(restorableIndex: number, more: Partial<TailState> = {}): void {
    this.process.tail = { restorableIndex, isAwaited: false, fault: '', hasFailed: false, ...more };
  }

  begin(hasOwn: boolean): FinalArchive {
    return new FinalArchive({
      clock: this.clock,
      logger: { ...silentLogger, warn: this.warn },
      writtenIndex: () => this.writtenIndex,
      snapshots: this.#snapshots,
      own: hasOwn ? { name: 'own', process: this.process } : undefined,
      waitMsMax: WAIT_MS_MAX,
    });
  }

  /** Begins a stop in which no client writes any more. */
  stop(hasOwn: boolean): FinalArchive {
    const archive = this.begin(hasOwn);
    archive.complete(() => (this.isDone = true));
    return archive;
  }

  isDoneAfter(ms: number): boolean {
    this.clock.pass(ms);
    return this.isDone;
  }
}

const warningWith = (fields: object): unknown[][] => [
  [expect.objectContaining(fields), expect.stringMatching(/lacks/)],
];

test('the stop waits for the last acknowledged write, and not for later ones of other nodes', () => {
  const node = new StoppingNode();
  const archive = node.begin(true);
  node.tail(100);
  node.writtenIndex = 110;
  archive.complete(() => (node.isDone = true));
  node.writtenIndex = 120;
  expect(node.isDoneAfter(100)).toBe(false);
  expect(node.process.archive.mock.calls).toEqual([[100], [110]]);
  node.tail(110);
  expect([node.isDoneAfter(10), archive.conclude(), node.warn.mock.calls]).toEqual([true, 0, []]);
});

test('a stop that never settles has ordered the writes that were acknowledged meanwhile', () => {
  const node = new StoppingNode();
  const archive = node.begin(true);
  node.writtenIndex = 110;
  node.clock.pass(500);
  expect(node.process.archive).toHaveBeenLastCalledWith(110);
  node.tail(100);
  expect(archive.conclude()).toBe(3);
  expect(node.warn.mock.calls).toEqual(warningWith({ archivedIndex: 100, writtenIndex: 110 }));
});

test.each([
  ['idles', { state: 'idle' }, true],
  ['works on another store', { restorableIndex: 50 }, false],
] as const)("another snapshotter's archive may do if the node's own one %s", (_, own, counts) => {
  const node = new StoppingNode();
  node.report('own', own);
  node.report('other', { restorableIndex: 100 });
  node.stop(true);
  expect([node.isDoneAfter(10), node.process.archive.mock.calls.length === 0]).toEqual([counts, counts]);
});

test("another snapshotter's archive does not count once the node's own one has failed", () => {
  const node = new StoppingNode();
  node.tail(0, { fault: 'another log', hasFailed: true });
  node.report('own', { state: 'idle' });
  node.report('other', { restorableIndex: 100 });
  expect(node.stop(true).conclude()).toBe(3);
});

test('a failing store is waited for until the time is up, and a lasting fault not at all', () => {
  const [failing, failed] = [new StoppingNode(), new StoppingNode()];
  failing.tail(90, { fault: 'the bucket is full' });
  const archive = failing.stop(true);
  expect([failing.isDoneAfter(WAIT_MS_MAX - 10), failing.isDoneAfter(10), archive.conclude()]).toEqual([
    false,
    true,
    3,
  ]);
  expect(failing.warn.mock.calls).toEqual(warningWith({ archivedIndex: 90, reason: 'the bucket is full' }));
  failed.tail(0, { fault: 'another log', hasFailed: true });
  expect([failed.stop(true).conclude(), failed.isDoneAfter(10)]).toEqual([3, true]);
});

test('a node stays while others that stop rely on its snapshotter', () => {
  const node = new StoppingNode();
  node.tail(100, { isAwaited: true });
  node.stop(true);
  expect(node.isDoneAfter(1000)).toBe(false);
  node.tail(105);
  expect(node.isDoneAfter(10)).toBe(true);
});

test('a node without a snapshotter orders the archive from one that reports, until it is complete', () => {
  const node = new StoppingNode();
  expect(node.report('apart', { restorableIndex: 90 }).archiveIndex).toBeUndefined();
  const archive = node.stop(false);
  expect([node.isDoneAfter(1000), node.report('apart', { restorableIndex: 100 }).archiveIndex]).toEqual([false, 100]);
  expect([node.isDoneAfter(10), archive.conclude()]).toEqual([true, 0]);
  expect(node.report('apart', { restorableIndex: 100 }).archiveIndex).toBeUndefined();
});

test.each([
  ['has never reported', undefined, 10, 0, 1],
  ['falls silent', { restorableIndex: 90 }, 3010, 3, 1],
  ['is of release 0.17.1 and behind', { rank: 1, segmentIndex: 1, archivedIndex: 90 }, 10, 3, 1],
  ['is of release 0.17.1 and has all', { rank: 1, segmentIndex: 1, archivedIndex: 100 }, 10, 0, 0],
  ["works on a node's own folder", { rank: 0, segmentIndex: 1, archivedIndex: 100 }, 10, 3, 1],
] as const)('a node without a snapshotter does not wait for one that %s', (_, report, ms, code, warnings) => {
  const node = new StoppingNode();
  if (report !== undefined) node.report('apart', report);
  const archive = node.stop(false);
  expect([node.isDoneAfter(ms), archive.conclude(), node.warn.mock.calls.length]).toEqual([true, code, warnings]);
});
