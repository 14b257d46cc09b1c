// TIME: the counter that logged records share, and the node's own clock for everything that bypasses the log.
import { describe, expect, test } from 'vitest';
import { MACHINE_VERSION } from '../../src/base/machine-version.ts';
import { EntryKind, makeEntry } from '../../src/base/entry.ts';
import type { Machine } from '../../src/engine/machine/machine.ts';
import { commandFrame } from '../../src/resp/frame.ts';
import { decodeSidecar, encodeSidecar } from '../../src/snapshots/format/sidecar.ts';
import { beginNewCluster } from '../../src/snapshots/restore/restore.ts';
import { pair } from '../features/standby/regions.ts';
import { restored, sinkInto, snapshotOf } from '../snapshots/twins.ts';
import { ManualNode } from './manual-node.ts';

type Command = readonly string[];

const SOURCE = "return redis.call('TIME')";
const SCRIPT: Command = ['EVAL', SOURCE, '0'];
const READING_SCRIPT: Command = ['EVAL_RO', SOURCE, '0'];
const transaction = (...commands: Command[]): Command[] => [['MULTI'], ...commands, ['EXEC']];
const WRITE: Command = ['INCR', 'n'];

/** Returns the replies of TIME in this text, in microseconds. */
const timesIn = (text: string): number[] =>
  Array.from(text.matchAll(/\$10\r\n(\d{10})\r\n\$\d\r\n(\d{1,6})\r\n/g), ([, s, us]) => Number(s) * 1e6 + Number(us));

function ask(node: ManualNode, commands: readonly Command[]): string {
  const client = node.connect();
  client.sendBytes(Buffer.concat(commands.map((command) => commandFrame(command))));
  while (node.commitAll().length > 0);
  return client.take();
}

const repeated = (count: number, commands: readonly Command[]): Command[] =>
  Array.from({ length: count }, () => commands).flat();

function expectRising(times: readonly number[], count: number): void {
  expect(times).toHaveLength(count);
  expect(times.filter((time, i) => i > 0 && time <= times[i - 1]!)).toEqual([]);
}

/** Returns the records of these commands as a follower forwards them, in an entry with the given time. */
function entryOf(commands: readonly Command[], timeMs: number): Uint8Array {
  const follower = ManualNode.follower();
  follower.connect().sendBytes(Buffer.concat(commands.map((command) => commandFrame(command))));
  const { count, records } = follower.forwards[0]!;
  return makeEntry(EntryKind.commands, MACHINE_VERSION, count, timeMs, records);
}

/** Applies the commands at the machine's own time. Returns their times. */
function applyNow(machine: Machine, commands: readonly Command[], sink?: ReturnType<typeof sinkInto>): number[] {
  const replies: string[] = [];
  const { appliedIndex, timeMs } = machine;
  machine.apply(entryOf(commands, timeMs), appliedIndex + 1, 1, timeMs, sink ?? sinkInto(replies));
  return timesIn(replies.join(''));
}

/** Returns a node whose counter is ahead of log time, and the last TIME that it gave. */
function afterBurst(node = ManualNode.leader()): { node: ManualNode; lastUs: number } {
  const lastUs = timesIn(ask(node, repeated(3500, [SCRIPT]))).at(-1)!;
  expect(Math.floor(lastUs / 1000)).toBeGreaterThan(node.machine.timeMs);
  return { node, lastUs };
}

describe('in logged records', () => {
  test.each<[string, Command[]]>([
    ['scripts', [SCRIPT]],
    ['transactions', transaction(WRITE, ['TIME'])],
    ['read-only scripts in transactions', transaction(WRITE, READING_SCRIPT)],
  ])('TIME rises from one to the next: %s', (_, commands) => {
    expectRising(timesIn(ask(ManualNode.leader(), repeated(20, commands))), 20);
  });

  test('TIME rises over more than 1,000 records of one millisecond, and returns to log time afterwards', () => {
    const node = ManualNode.leader();
    const times = timesIn(ask(node, repeated(2500, [SCRIPT])));
    expectRising(times, 2500);
    expect(times.at(-1)! - times[0]!).toBe(2499);
    node.clock.pass(10);
    expect(timesIn(ask(node, [SCRIPT]))).toEqual([node.machine.timeMs * 1000]);
  });

  test('all calls of one record see the same time', () => {
    const twice = ['EVAL', "return {redis.call('TIME'), redis.call('TIME')}", '0'];
    const times = timesIn(ask(ManualNode.leader(), [SCRIPT, ...transaction(['TIME'], twice, READING_SCRIPT)]));
    expect(times.map((time) => time - times[0]!)).toEqual([0, 1, 1, 1, 1]);
  });

  test('a record that does not ask leaves the state alone', () => {
    const node = ManualNode.leader();
    ask(node, [SCRIPT, ['EVAL', 'return 1', '0']]);
    const digest = node.machine.digest();
    node.clock.pass(5);
    ask(node, [['EVAL', 'return 1', '0']]);
    expect(node.machine.digest()).toEqual(digest);
  });

  test('nodes without the client count alike, although they skip its reads', () => {
    const snapshot = snapshotOf(ManualNode.leader().machine);
    const [own, other] = [restored(snapshot), restored(snapshot)];
    const commands = transaction(WRITE, READING_SCRIPT);
    const [first] = applyNow(own, commands);
    applyNow(other, commands, { ...sinkInto([]), begin: () => undefined });
    expect(other.digest()).toEqual(own.digest());
    expect(applyNow(other, [SCRIPT])).toEqual([first! + 1]);
  });

  test('a new stream id is never from before a time that was given', () => {
    const { node, lastUs } = afterBurst();
    const [, idMs] = /(\d+)-0/.exec(ask(node, [['XADD', 'x', '*', 'f', 'v']]))!;
    expect(Number(idMs)).toBe(Math.floor(lastUs / 1000));
  });

  test('a key is not gone before the time has passed its deadline', () => {
    const { node, lastUs } = afterBurst();
    const deadlineMs = Math.floor(lastUs / 1000) + 2;
    ask(node, [['SET', 'k', 'v', 'PXAT', String(deadlineMs)]]);
    const whenGone = ['EVAL', `if redis.call('EXISTS', 'k') == 0 then ${SOURCE} end`, '0'];
    let times: number[] = [];
    while (times.length === 0) times = timesIn(ask(node, [whenGone]));
    expect(times[0]).toBeGreaterThan(deadlineMs * 1000);
  });
});

describe('the counter', () => {
  test('is in the digest', () => {
    const { machine } = afterBurst().node;
    const digest = machine.digest();
    applyNow(machine, [SCRIPT]);
    expect(machine.digest()).not.toEqual(digest);
  });

  test('survives a snapshot and a restore', () => {
    const { node, lastUs } = afterBurst();
    const machine = restored(snapshotOf(node.machine));
    expect(applyNow(machine, [SCRIPT])).toEqual([lastUs + 1]);
    beginNewCluster(machine);
    expect(applyNow(restored(snapshotOf(machine)), [SCRIPT])).toEqual([lastUs + 2]);
  });

  test('comes with a snapshot that a running node installs', () => {
    const { node, lastUs } = afterBurst();
    const { machine } = ManualNode.leader();
    machine.adopt(restored(snapshotOf(node.machine)));
    expect(applyNow(machine, [SCRIPT])).toEqual([lastUs + 1]);
  });

  test('is refused if the state file has no number for it', () => {
    const { rdb, sidecar } = snapshotOf(ManualNode.leader().machine);
    const { state, ...rest } = decodeSidecar(sidecar);
    const parts = { ...state.parts, fields: { ...state.parts.fields, timeUs: 'now' } };
    expect(() => restored({ rdb, sidecar: encodeSidecar({ ...rest, state: { ...state, parts } }) })).toThrow('TIME');
  });

  test.each(['HOLDFAST PROMOTE', 'HOLDFAST PROMOTE FORCE'])('reaches a standby before %s', async (promote) => {
    const { regions, a, b } = await pair();
    // No burst that a test can afford keeps the counter ahead for as long as a promotion takes.
    const lastUs = (a.node.machine.timeMs + 60_000) * 1000;
    a.node.machine.clock.raiseTo(lastUs);
    await regions.caughtUp(b, a);
    b.ask(promote);
    await regions.until('the promotion', () => b.role === 'primary');
    expect(timesIn(ask(b.node, [SCRIPT]))[0]).toBeGreaterThan(lastUs);
  });
});

describe('outside the log', () => {
  test.each<[string, Command[]]>([
    ['alone', [['TIME']]],
    ['in a transaction that only reads', transaction(['GET', 'k'], ['TIME'])],
    ['in a read-only script', [READING_SCRIPT]],
  ])('TIME rises while the clock stands still: %s', (_, commands) => {
    expectRising(timesIn(ask(ManualNode.leader(), repeated(1200, commands))), 1200);
  });

  test('TIME has the microseconds that have passed', () => {
    const node = ManualNode.leader();
    const client = node.connect();
    for (let i = 0; i < 6; i++) {
      client.send('TIME');
      node.clock.pass(0.25);
    }
    const times = timesIn(client.take());
    expect(times.map((time) => time - times[0]!)).toEqual([0, 250, 500, 750, 1000, 1250]);
  });

  test('TIME stands still within a script', () => {
    const twice = ['EVAL_RO', "return {redis.call('TIME'), redis.call('TIME')}", '0'];
    const [first, second] = timesIn(ask(ManualNode.leader(), [twice]));
    expect(second).toBe(first);
  });

  test('TIME is later than the records that the node has applied', () => {
    const { node, lastUs } = afterBurst();
    expectRising([lastUs, ...timesIn(ask(node, [['TIME'], READING_SCRIPT]))], 3);
  });

  test('TIME slows down after the wall clock was set back, until that has caught up', () => {
    const node = ManualNode.leader();
    const client = node.connect();
    const timeAfter = (ms: number): number => {
      node.clock.pass(ms);
      client.send('TIME');
      return timesIn(client.take())[0]!;
    };
    node.clock.wallErrorMs = 500;
    const aheadUs = timeAfter(0);
    node.clock.wallErrorMs = 0;
    expect(timeAfter(100)).toBe(aheadUs + 50_000);
    expect(Math.floor(timeAfter(1000) / 1000)).toBe(node.clock.wallMs());
  });
});
