// A move of slots into a shard whose log has no room until its next snapshot.
import { expect, test } from 'vitest';
import { slotOfName } from '../../../src/commands/cluster/slots.ts';
import { Errors } from '../../../src/commands/errors.ts';
import { ownershipOf } from '../../../src/features/shards/machine/part.ts';
import { ManualShards } from './manual-shards.ts';

/** Begins a move of the key `b`, and takes the receiver's room away before the first data arrive. */
function begin() {
  const shards = new ManualShards({ from: '0-8191', to: '8192-16383' });
  const [source, receiver] = [shards.node('from'), shards.node('to')];
  const setRoom = (bytes: number) => receiver.deliver({ type: 'disk-room', bytes });
  shards.ask('from', 'SET b 1');
  shards.ask('from', `HOLDFAST MOVESLOTS to ${slotOfName('b')}`);
  shards.runToStep('RECEIVE');
  setRoom(0);
  const { attempt } = ownershipOf(source.machine).giving!;
  const wait = (ms: number) => {
    const untilMs = receiver.clock.nowMs + ms;
    shards.runUntil(() => receiver.clock.nowMs >= untilMs);
  };
  const expectMovedAtFirstAttempt = () => {
    shards.runToEnd();
    expect(ownershipOf(source.machine).lastAttempt).toBe(attempt);
    expect(shards.ask('to', 'EXISTS b')).toBe(1);
  };
  return { shards, source, receiver, setRoom, wait, expectMovedAtFirstAttempt };
}

test('both shards wait for the room, and do not begin anew', () => {
  const { setRoom, wait, expectMovedAtFirstAttempt } = begin();
  wait(30_000);
  setRoom(Infinity);
  expectMovedAtFirstAttempt();
});

test.each(['logFull', 'clusterDown'] as const)('a step is sent again after such a wait and the error %s', (error) => {
  const { shards, setRoom, wait, expectMovedAtFirstAttempt } = begin();
  wait(5000);
  shards.runToStep('RECEIVE');
  shards.sent.shift()!.done(`-${Errors[error]}`);
  setRoom(Infinity);
  expectMovedAtFirstAttempt();
});

test('a source waits for room by the code of the error, whatever its sentence says', () => {
  const { shards, source, setRoom, expectMovedAtFirstAttempt } = begin();
  for (const untilMs = source.clock.nowMs + 5000; source.clock.nowMs < untilMs; shards.runToStep('RECEIVE'))
    shards.sent.shift()!.done('-MISCONF [no-room] in other words');
  setRoom(Infinity);
  expectMovedAtFirstAttempt();
});

test('changes that were made during the wait are sent before the slots close', () => {
  const { shards, source, setRoom, wait } = begin();
  for (const value of ['first', 'second']) {
    setRoom(0);
    wait(1000);
    shards.ask('from', `SET {b}${value} ${value}`);
    shards.runToStep('RECEIVE');
    setRoom(Infinity);
    const { args, done } = shards.sent.shift()!;
    done(String(shards.ask('to', args, true)));
  }
  shards.runUntil(() => ownershipOf(source.machine).giving!.isClosed);
  shards.runUntil(() => shards.sent.length > 0);
  expect(shards.sent[0]!.args.slice(1, 3)).toEqual(['HANDOVER', 'OPEN']);
});

test("a receiver that refuses its own clients' writes still gives up a silent source", () => {
  const { shards, receiver } = begin();
  for (let seconds = 0; seconds < 20; seconds += 5) {
    expect(shards.ask('to', 'SET a 1')).toMatch(/^-MISCONF/);
    shards.pass(5000);
  }
  expect(ownershipOf(receiver.machine).taking).toBeUndefined();
});

test('a source asks slowly for its turn at a receiver that was short of room', () => {
  const { shards, source } = begin();
  shards.sent.shift()!.done(`-${Errors.disksFull}`);
  shards.runToStep('RECEIVE');
  shards.sent.shift()!.done('-TRYAGAIN shard to is taking slots from shard other');
  const refusedMs = source.clock.nowMs;
  shards.runToStep('RECEIVE');
  expect(source.clock.nowMs - refusedMs).toBeGreaterThanOrEqual(500);
});

test('a step that fails for another reason whenever there is room is given up', () => {
  const { shards } = begin();
  for (let tries = 0; shards.sent[0]!.args[1] === 'RECEIVE'; tries++) {
    expect(tries).toBeLessThan(20);
    shards.sent.shift()!.done(`-${tries % 2 === 0 ? Errors.disksFull : Errors.clusterDown}`);
    shards.runUntil(() => shards.sent.length > 0);
  }
  expect(shards.sent[0]!.args.slice(1, 3)).toEqual(['HANDOVER', 'REFUSE']);
});
