// A restarted engine whose log is whole loads a snapshot beside the replay. Whichever is faster gives the same data.
import { afterEach, expect, test } from 'vitest';
import { entryIndex, entryTerm, entryTimeMs } from '../../src/base/entry.ts';
import { heldBytesOf } from '../../src/base/held-bytes.ts';
import type { CommittedEntry } from '../../src/base/interfaces/link.ts';
import { MiB } from '../../src/base/limits.ts';
import { Prng } from '../../src/base/prng.ts';
import { digestText, Machine } from '../../src/engine/machine/machine.ts';
import { DEFINITION } from '../../src/features/all.ts';
import { applyEntry } from '../../src/snapshots/restore/replay.ts';
import { ManualNode } from '../server/manual-node.ts';
import { LogModel, silentReport } from '../snapshots/log-model.ts';

const SNAPSHOT_INDEX = 20;
const CHECK_MS = 500;

afterEach(() => (ManualNode.loadApplied = undefined));

class Restart {
  readonly log = new LogModel(new Prng(1));
  readonly load = {
    index: SNAPSHOT_INDEX,
    bytes: 0,
    isShort: false,
    isCancelled: false,
    isShortOfMemory: (): boolean => this.load.isShort,
    cancel: (): void => void (this.load.isCancelled = true),
  };
  readonly node: ManualNode;
  done: (result: Machine | string) => void = () => expect.unreachable();

  constructor() {
    this.log.write(2 * SNAPSHOT_INDEX);
    ManualNode.loadApplied = (done) => ((this.done = done), this.load);
    this.node = new ManualNode();
  }

  /** Delivers the entries after `after` up to `to`, and returns their size. */
  deliver(after: number, to = this.log.lastIndex): number {
    const entries = this.log.entries.slice(after, to).map((bytes): CommittedEntry => {
      const place = { index: entryIndex(bytes), term: entryTerm(bytes), timeMs: entryTimeMs(bytes) };
      return { ...place, proposal: 0, bytes: bytes.slice(), takenMs: 0, persistedMs: 0, committedMs: 0 };
    });
    this.node.cell.commit = to;
    this.node.deliver({ type: 'committed', entries });
    return entries.reduce((sum, { bytes }) => sum + heldBytesOf(bytes), 0);
  }

  finishLoad(): void {
    const machine = new Machine(DEFINITION, silentReport, () => 0);
    for (const entry of this.log.entries.slice(0, SNAPSHOT_INDEX)) applyEntry(machine, entry, 'log');
    this.done(machine);
    this.node.clock.endTurn();
  }

  expectWhole(takeovers: number): void {
    const { machine, engine } = this.node;
    expect([machine.appliedIndex, engine.takeovers]).toEqual([this.log.lastIndex, takeovers]);
    expect(digestText(machine.digest())).toBe(this.log.digests[this.log.lastIndex]);
    expect(engine.snapshotInstall.isBusy).toBe(false);
  }
}

test('apply pauses while the load makes progress, and the node learns its role meanwhile', () => {
  const restart = new Restart();
  const { node, load } = restart;
  const bytes = restart.deliver(0, 10);
  for (let checks = 0; checks < 5; checks++) {
    load.bytes += 10 * MiB;
    node.clock.pass(CHECK_MS);
  }
  node.state('follower', 2, 2);
  expect([node.machine.appliedIndex, node.engine.leader]).toEqual([0, 2]);
  restart.finishLoad();
  // Consensus has not shown the snapshot's entry as committed yet.
  expect(node.machine.appliedIndex).toBe(0);
  node.install(SNAPSHOT_INDEX);
  expect(node.appliedBytes).toBe(bytes);
  restart.deliver(SNAPSHOT_INDEX);
  restart.expectWhole(1);
});

test('the snapshot takes over also if consensus has delivered the entries after it', () => {
  const restart = new Restart();
  restart.deliver(0);
  restart.finishLoad();
  restart.node.deliver({ type: 'installed', index: SNAPSHOT_INDEX, accepted: false });
  restart.expectWhole(1);
});

test('the replay begins at once if the load fails', () => {
  const restart = new Restart();
  restart.deliver(0);
  restart.done('the store is away');
  restart.node.clock.endTurn();
  restart.expectWhole(0);
});

test('the replay goes on beside a load that hangs, and ends it at the entry of the snapshot', () => {
  const restart = new Restart();
  restart.deliver(0, 10);
  restart.node.clock.pass(CHECK_MS);
  expect([restart.node.machine.appliedIndex, restart.load.isCancelled]).toEqual([10, false]);
  restart.deliver(10);
  expect(restart.load.isCancelled).toBe(true);
  restart.expectWhole(0);
});

test('a slow load still takes over from a replay that is slower', () => {
  const restart = new Restart();
  restart.deliver(0, 10);
  restart.node.clock.pass(10 * CHECK_MS);
  restart.finishLoad();
  restart.node.install(SNAPSHOT_INDEX);
  restart.deliver(SNAPSHOT_INDEX);
  restart.expectWhole(1);
});

test('a slow load ends if it does not fit beside the replayed data', () => {
  const { node, load } = new Restart();
  load.isShort = true;
  node.clock.pass(2 * CHECK_MS);
  expect(load.isCancelled).toBe(true);
});

test("a leader's offer ends the load", () => {
  const restart = new Restart();
  restart.deliver(0, 10);
  restart.node.deliver({ type: 'restore', snapshot: { index: 99, term: 1, reference: new Uint8Array(3) } });
  expect([restart.load.isCancelled, restart.node.restores.map(({ index }) => index)]).toEqual([true, [99]]);
});
