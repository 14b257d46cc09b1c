// The promise behind the lease, between consensus, its disk and its peers. test/log/raft/scripts has the rules.
import { expect, test } from 'vitest';
import { incarnationFrom } from '../../../src/base/incarnation.ts';
import { promiseValue, storedPromiseMs } from '../../../src/log/consensus/stored-promise.ts';
import { MessageType } from '../../../src/log/raft/types.ts';
import { Follower, type MemoryStore } from './one-consensus.ts';

/** The test's nodes have 10 ticks of 50 ms. */
const OWN_MS = 450;
const LONG_MS = 3000;
const MEMBERS = [
  { kind: 'member', incarnation: '01'.repeat(16) },
  { kind: 'witness', incarnation: incarnationFrom('01'.repeat(16), false) },
];

const promised = (ms: number) => (store: MemoryStore) =>
  store.append({ entries: [], hardState: { term: 1, vote: 0, commit: 0 }, meta: new Map(promiseValue(ms)) }, () => {});

function answeredPromiseMs(node: Follower): number | undefined {
  node.receive(MessageType.heartbeat, 2, { term: 1, context: 1 });
  return node.sentOf(MessageType.heartbeatResponse).at(-1)?.timeMs;
}

function grantsVote(node: Follower): boolean {
  node.sent.length = 0;
  node.receive(MessageType.preVote, 3, { term: 2 });
  return node.sentOf(MessageType.preVoteResponse).some(({ reject }) => !reject);
}

test.each(MEMBERS)('a $kind promises nothing before its disk has the promise', ({ incarnation }) => {
  const node = new Follower(undefined, undefined, { incarnation });
  node.store.stall();
  expect(answeredPromiseMs(node)).toBe(0);
  node.store.resume();
  expect(storedPromiseMs(node.store)).toBe(OWN_MS);
  expect(answeredPromiseMs(node)).toBe(OWN_MS);
});

test('a node whose timeout has grown makes the old promise until its disk has the new one', () => {
  const node = new Follower(undefined, promised(200));
  node.store.stall();
  node.clock.pass(100);
  expect(answeredPromiseMs(node)).toBe(200);
  node.store.resume();
  expect(answeredPromiseMs(node)).toBe(OWN_MS);
});

test.each(MEMBERS)('a $kind whose timeout has shrunk keeps the old promise, and then forgets it', ({ incarnation }) => {
  const node = new Follower(undefined, promised(LONG_MS), { incarnation });
  expect(answeredPromiseMs(node)).toBe(OWN_MS);
  node.clock.pass(LONG_MS - 20);
  expect([grantsVote(node), storedPromiseMs(node.store)]).toEqual([false, LONG_MS]);
  node.clock.pass(100);
  expect([grantsVote(node), storedPromiseMs(node.store)]).toEqual([true, OWN_MS]);
});

test('a readmission does not shorten the wait for an old promise', () => {
  const { raft } = new Follower(undefined, promised(LONG_MS), { rejoining: true }).consensus;
  raft.setRejoining(false);
  for (let nowMs = 50; nowMs < LONG_MS; nowMs += 50) raft.tick(nowMs);
  expect(raft.isVoteBlocked).toBe(true);
});

test('a node that has always been alone stores no promise, and so leads at once after a restart', () => {
  const node = new Follower(['n1']);
  node.clock.pass(1000);
  const again = new Follower(['n1'], (store) => store.copyFrom(node.store));
  again.clock.pass(10);
  expect([storedPromiseMs(node.store), again.cell.leads]).toEqual([0, true]);
});
