// What confirms a read with the default settings, and what that costs in messages, syncs and wakes.
import { expect, test } from 'vitest';
import { NARROW_ROUND_MS } from '../../../src/log/consensus/read-requests.ts';
import { MessageType, type Message } from '../../../src/log/raft/types.ts';
import { defaultValues } from '../../../src/server/config/directives.ts';
import { entry, type Follower } from './one-consensus.ts';
import { following, leading, NEW, propose, told, VERSION } from './situations.ts';

const DEFAULTS = { readConsistency: defaultValues()['read-consistency'] };

/** Returns a leader that has just had a tick, whose round these followers have answered in this order. */
function leader(ids: readonly number[] = [2, 3]): Follower {
  const node = leading(ids.length + 1, DEFAULTS);
  node.sent.length = 0;
  while (heartbeats(node).length === 0) node.clock.pass(1);
  const sent = heartbeats(node);
  for (const id of ids)
    answer(
      node,
      sent.find(({ to }) => to === id)!,
    );
  node.sent.length = 0;
  return node;
}

const heartbeats = (node: Follower): Message[] => node.sentOf(MessageType.heartbeat);
const asked = (node: Follower): number[] => heartbeats(node).map(({ to }) => to);
const confirmed = (node: Follower): number[] => told(node, 'read-state').map(({ id }) => id);
const read = (node: Follower, id: number): void => node.fromEngine({ type: 'read-index', id });
const answer = (node: Follower, { to, term, context }: Message): void =>
  node.arrive(MessageType.heartbeatResponse, to, { term, context });

test('a leader whose clock has stood still confirms no read, and fails it when it hears of its successor', () => {
  const node = leader();
  read(node, 1);
  expect([node.cell.leaseUntilMs, confirmed(node)]).toEqual([0, []]);
  node.arrive(MessageType.heartbeatResponse, 2, { term: 2 });
  expect([confirmed(node), told(node, 'read-failed')]).toEqual([[], [{ type: 'read-failed', id: 1 }]]);
});

test('a round confirms only the reads that came before it, and later ones share the next', () => {
  const node = leader();
  for (const id of [1, 2, 3]) read(node, id);
  const first = heartbeats(node)[0]!;
  for (const to of [2, 2, 3]) answer(node, { ...first, to });
  expect(confirmed(node)).toEqual([1]);
  answer(node, heartbeats(node)[1]!);
  expect([confirmed(node), asked(node)]).toEqual([
    [1, 2, 3],
    [2, 2],
  ]);
});

test.each([
  [[3, 2], [3]],
  [
    [5, 3, 2, 4],
    [3, 5],
  ],
])('after answers in the order %j, a round goes to %j only', (order, expected) => {
  const node = leader(order);
  read(node, 1);
  for (const heartbeat of heartbeats(node)) answer(node, heartbeat);
  node.clock.pass(3 * NARROW_ROUND_MS);
  expect([asked(node), confirmed(node)]).toEqual([expected, [1]]);
});

test('[no-wait-for-one] a silent follower delays one round for a moment, and is then left out', () => {
  const node = leader();
  read(node, 1);
  node.clock.pass(NARROW_ROUND_MS);
  expect(asked(node)).toEqual([2, 2, 3]);
  answer(node, heartbeats(node).at(-1)!);
  read(node, 2);
  expect([confirmed(node), asked(node)]).toEqual([[1], [2, 2, 3, 3]]);
});

test('[no-wait-for-one] the timer of an earlier round covers a later one', () => {
  const node = leader();
  read(node, 1);
  answer(node, heartbeats(node)[0]!);
  read(node, 2);
  node.clock.pass(2 * NARROW_ROUND_MS);
  expect(asked(node)).toEqual([2, 2, 2, 3]);
});

test('a round for reads brings no news of a commit', () => {
  const node = leader();
  const before = node.consensus.raft.commit;
  propose(node, 1);
  for (const id of [2, 3])
    node.arrive(MessageType.appendResponse, id, {
      term: 1,
      index: before + 1,
      context: node.sentOf(MessageType.append).at(-1)!.context,
    });
  read(node, 1);
  expect([node.consensus.raft.commit, heartbeats(node)[0]!.commit]).toEqual([before + 1, before]);
});

test('a follower answers a round while its disk hangs, and tells its engine nothing', () => {
  const node = following([], DEFAULTS);
  node.store.stall();
  node.append(2, 1, 1, 1, [entry(2, 1, 'b')], 1);
  node.reported.length = 0;
  node.arrive(MessageType.heartbeat, 2, { term: 1, commit: 1, context: 7 });
  expect(node.sentOf(MessageType.heartbeatResponse)).toMatchObject([{ to: 2, context: 7 }]);
  expect([node.store.stalledWrites, node.reported]).toEqual([1, []]);
});

test("a follower's request confirms its own read among three voters, but none of the leader's", () => {
  const node = leader();
  read(node, 1);
  node.arrive(MessageType.readIndex, 3, { term: 1, context: 9 });
  expect(node.sentOf(MessageType.readIndexResponse)).toMatchObject([{ to: 3, context: 9, reject: false }]);
  expect([confirmed(node), asked(node)]).toEqual([[], [2]]);
});

test("a follower's request needs a round among five voters", () => {
  const node = leader([2, 3, 4, 5]);
  node.arrive(MessageType.readIndex, 5, { term: 1, context: 9 });
  expect(node.sentOf(MessageType.readIndexResponse)).toEqual([]);
  for (const heartbeat of heartbeats(node)) answer(node, heartbeat);
  expect(node.sentOf(MessageType.readIndexResponse)).toMatchObject([{ to: 5, context: 9, reject: false }]);
});

test('the request of a member that rejoins needs a round', () => {
  const node = leader();
  node.meet(3, NEW, true, VERSION);
  node.arrive(MessageType.readIndex, 3, { term: 1, context: 9 });
  expect(node.sentOf(MessageType.readIndexResponse)).toEqual([]);
});
