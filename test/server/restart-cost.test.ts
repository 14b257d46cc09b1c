// The expected time of a restart, and the snapshots that bound it, on a real server whose records take a set time.
import { expect, test, vi } from 'vitest';
import { MiB } from '../../src/base/limits.ts';
import { RestartCost } from '../../src/server/restart-cost.ts';
import { ManualNode } from './manual-node.ts';

class SlowNode {
  readonly node = ManualNode.leader('--object-store', '/var/lib/objects', '--restart-replay-seconds', '5');
  readonly #client = this.node.connect();

  ask(command: string): string {
    this.#client.send(command);
    this.node.commitAll();
    return this.#client.take();
  }

  /** Applies a write that takes this long. */
  apply(ms: number): void {
    const { machine, clock } = this.node;
    const proceed = machine.proceed.bind(machine);
    const slow = vi.spyOn(machine, 'proceed').mockImplementationOnce((sink, bytes) => {
      clock.nowMs += ms;
      return proceed(sink, bytes);
    });
    expect(this.ask('SET a 1')).toBe('+OK\r\n');
    slow.mockRestore();
  }

  orders(fields: object = {}): object {
    return JSON.parse(
      this.node.server.snapshots.report(JSON.stringify({ state: 'following', fault: '', ...fields }))!,
    ) as object;
  }

  /** Has a checkpoint logged, as a snapshotter does. Returns its index. */
  checkpoint(): number {
    const { machine, clock } = this.node;
    const checkpointBehind = machine.appliedIndex;
    this.orders({ checkpointBehind });
    for (let tries = 0; tries < 100 && machine.lastCheckpointIndex <= checkpointBehind; tries++) {
      clock.pass(100);
      this.node.commitAll();
    }
    expect(machine.lastCheckpointIndex).toBeGreaterThan(checkpointBehind);
    return machine.lastCheckpointIndex;
  }

  publish(index: number): void {
    expect(this.ask(`HOLDFAST PUBLISH ${index} 1 snapshots/${index} ${'ab'.repeat(32)} 0123456789abcdef`)).toBe(
      '+OK\r\n',
    );
  }

  seconds(field: string): number {
    return Number(new RegExp(`${field}:(.*)`).exec(this.ask('INFO persistence'))?.[1]);
  }
}

test('a snapshot is due once the replay exceeds restart-replay-seconds, and 0 turns that off', () => {
  const slow = new SlowNode();
  slow.apply(4000);
  slow.node.clock.pass(20_000);
  expect(slow.seconds('restart_expected_replay_seconds')).toBe(4);
  expect(slow.orders()).not.toHaveProperty('dueIndex');
  slow.apply(1500);
  expect(slow.orders()).toMatchObject({ dueIndex: 1, isForRestart: true, snapshotIndexMin: 0 });
  expect(slow.ask('CONFIG SET restart-replay-seconds 0')).toBe('+OK\r\n');
  expect(slow.orders()).not.toHaveProperty('dueIndex');
  expect(slow.seconds('restart_expected_seconds')).toBe(5.5);
});

test('the replay counts from the entry of the published snapshot, and the load by its size', () => {
  const slow = new SlowNode();
  slow.apply(6000);
  const index = slow.checkpoint();
  slow.apply(2000);
  slow.checkpoint();
  expect(slow.seconds('restart_expected_replay_seconds')).toBe(8);
  slow.publish(index);
  expect(slow.orders({ snapshotBytes: 400 * MiB })).not.toHaveProperty('dueIndex');
  expect(['restart_expected_replay_seconds', 'restart_expected_seconds'].map((name) => slow.seconds(name))).toEqual([
    2, 13,
  ]);
  slow.node.server.restartCost.noteLoad(400 * MiB, 41_200);
  expect(slow.seconds('restart_expected_seconds')).toBe(43);
});

test('after a snapshot of ten seconds, the next one for a restart waits for ninety', () => {
  const slow = new SlowNode();
  const index = slow.checkpoint();
  slow.node.clock.pass(10_000);
  slow.publish(index);
  slow.apply(6000);
  slow.node.clock.pass(83_000);
  expect(slow.orders()).not.toHaveProperty('dueIndex');
  slow.node.clock.pass(3000);
  expect(slow.orders()).toMatchObject({ dueIndex: index + 1, isForRestart: true });
});

test('time in which apply had no processor is no part of the replay', () => {
  const machine = { appliedIndex: 1, timeMs: 0, publishing: { newest: undefined } };
  let [applyMs, share] = [60_000, 0.001];
  const cost = new RestartCost({
    machine: () => machine,
    applyMs: () => applyMs,
    processorShare: () => share,
    startMs: 0,
    logTimeMs: () => 0,
    replayMsMax: () => 5000,
  });
  expect([cost.replayMs(), cost.isSnapshotDue()]).toEqual([60, false]);
  [applyMs, share] = [70_000, 0.5];
  expect([cost.replayMs(), cost.isSnapshotDue()]).toEqual([5060, true]);
});
