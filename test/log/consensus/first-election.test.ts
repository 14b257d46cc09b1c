// A cluster that is new need not wait for an election timeout: its first member seeks election once a majority is
// there.
import { expect, test } from 'vitest';
import { MessageType } from '../../../src/log/raft/types.ts';
import { entry, Follower } from './one-consensus.ts';

/** Well below the election timeout of half a second. */
const SOON_MS = 150;

const preVotes = ({ sent }: Follower): number =>
  sent.filter(
    (message) => typeof message !== 'string' && message.kind === 'raft' && message.message.type === MessageType.preVote,
  ).length;

test('the first member of a new cluster asks for votes as soon as a majority is connected', () => {
  const node = new Follower();
  node.clock.pass(SOON_MS);
  expect(preVotes(node)).toBe(0);
  node.connect(2);
  node.clock.pass(SOON_MS);
  expect(preVotes(node)).toBeGreaterThan(0);
});

test('the timeout applies if there ever was a term', () => {
  const node = new Follower(['n1', 'n2', 'n3'], (store) => {
    store.entries = [entry(1, 1, 'a').bytes];
    store.hardState = { term: 1, vote: 2, commit: 1 };
  });
  node.connect(2);
  node.clock.pass(SOON_MS);
  expect(preVotes(node)).toBe(0);
});
