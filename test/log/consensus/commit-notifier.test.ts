// When followers are notified of a commit that no entry has carried.
import { expect, test } from 'vitest';
import { CommitNotifier } from '../../../src/log/consensus/commit-notifier.ts';
import type { RaftNode } from '../../../src/log/raft/raft.ts';
import { StepClock } from '../../engine/step-clock.ts';

function leader() {
  const clock = new StepClock();
  /** Time and recipient of each message; recipient 0 is everybody. */
  const reported: Array<[number, number]> = [];
  const raft = { commit: 0, sendCommit: (to = 0) => void reported.push([clock.nowMs, to]) };
  const notifier = new CommitNotifier(raft as unknown as RaftNode, clock, (input) => input());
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
