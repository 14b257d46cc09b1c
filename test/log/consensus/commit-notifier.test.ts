// When followers are notified of a commit that no entry has carried.
import { expect, test } from 'vitest';
import { CommitNotifier } from '../../../src/log/consensus/commit-notifier.ts';
import type { RaftNode } from '../../../src/log/raft/raft.ts';
import { StepClock } from '../../engine/step-clock.ts';
import { entry, Follower } from './one-consensus.ts';

function leader() {
  const clock = new StepClock();
  /** Time and recipient of each message; recipient 0 is everybody. */
  const reported: Array<[number, number]> = [];
  const raft = { commit: 0, sendCommit: (to = 0) => void reported.push([clock.nowMs, to]) };
  const notifier = new CommitNotifier(raft as unknown as RaftNode, clock, (input) => input());
  notifier.acknowledged(2, false);
  notifier.acknowledged(3, true);
  const commit = (records: number): void => {
    raft.commit++;
    notifier.committed(records);
    notifier.held();
  };
  return { clock, reported, notifier, commit };
}

test("a single client's write is told after a millisecond", () => {
  const { clock, reported, commit } = leader();
  commit(1);
  clock.pass(100);
  expect(reported).toEqual([[1, 0]]);
});

test('while full entries follow one another, only the last commit gets a message', () => {
  const { clock, reported, commit } = leader();
  for (let entry = 0; entry < 10; entry++) {
    commit(50);
    clock.pass(5);
  }
  clock.pass(100);
  expect(reported).toEqual([[45 + 8, 0]]);
});

test('other events do not postpone the message', () => {
  const { clock, reported, notifier, commit } = leader();
  commit(50);
  for (let ms = 0; ms < 7; ms++) {
    clock.pass(1);
    notifier.held();
  }
  clock.pass(1);
  expect(reported).toEqual([[8, 0]]);
});

test('a follower that has just forwarded writes is notified at once, however busy the leader is', () => {
  const { reported, notifier, commit } = leader();
  notifier.forwarded(3);
  commit(50);
  expect(reported).toEqual([[0, 3]]);
});

test.each([
  ['is unused', (notifier: CommitNotifier) => notifier.acknowledged(2, true)],
  ['has gone', (notifier: CommitNotifier) => notifier.disconnected(2)],
])("once the last follower with clients %s, a single client's writes carry each other's commits", (_, leave) => {
  const { clock, reported, notifier, commit } = leader();
  leave(notifier);
  for (let entry = 0; entry < 10; entry++) {
    commit(1);
    clock.pass(3);
  }
  clock.pass(100);
  expect(reported).toEqual([[27 + 8, 0]]);
});

test('a follower says in its acknowledgements whether it is unused', () => {
  const follower = new Follower();
  for (const [index, isUnused] of [true, false].entries()) {
    follower.fromEngine({ type: 'unused', isUnused });
    follower.append(2, 1, index, index, [entry(index + 1, 1, 'a')], 0);
    follower.clock.pass(20);
    expect(follower.sent.findLast((sent) => typeof sent !== 'string' && sent.kind === 'raft')).toMatchObject({
      message: { index: index + 1 },
      isUnused,
    });
  }
});
