// Who is to lead next: a member that can serve, rather than one that still applies its log after a start.
import { expect, test } from 'vitest';
import { encodeSelfReport } from '../../../src/log/consensus/peer-message.ts';
import { MessageType } from '../../../src/log/raft/types.ts';
import { entry, Follower } from './one-consensus.ts';

/** Leads term 2. n2 has the whole log, n3 all but the last entry. */
function leader(): Follower {
  const node = new Follower(['n1', 'n2', 'n3'], (store) => {
    store.entries = [entry(1, 1, 'a').bytes];
    store.hardState = { term: 1, vote: 2, commit: 1 };
  });
  for (const id of [2, 3]) node.connect(id);
  while (node.sentOf(MessageType.preVote).length === 0) node.clock.pass(50);
  node.receive(MessageType.preVoteResponse, 2, { term: 2 });
  node.receive(MessageType.voteResponse, 2, { term: 2 });
  expect(node.consensus.raft.role).toBe('leader');
  const { lastIndex } = node.consensus.raft;
  node.receive(MessageType.appendResponse, 2, { term: 2, index: lastIndex });
  node.receive(MessageType.appendResponse, 3, { term: 2, index: lastIndex - 1 });
  return node;
}

const say = (node: Follower, from: number, isReady: boolean): void =>
  node.receiveBytes(from, encodeSelfReport(1000, isReady, { through: 0, namings: [] }), []);

/** Whom it tells to take over, once that one has the whole log. */
function successor(node: Follower): number | undefined {
  for (const id of [2, 3])
    node.receive(MessageType.appendResponse, id, { term: 2, index: node.consensus.raft.lastIndex });
  return node.sentOf(MessageType.timeoutNow)[0]?.to;
}

test('a leader that stops hands over to a member that is ready, even if another has more of the log', () => {
  const node = leader();
  say(node, 3, true);
  node.fromEngine({ type: 'shutdown' });
  expect(successor(node)).toBe(3);
});

test('and to one that is not where there is no other', () => {
  const node = leader();
  node.fromEngine({ type: 'shutdown' });
  expect(successor(node)).toBe(2);
});

test('a member that connects again is not ready until it says so', () => {
  const node = leader();
  say(node, 2, true);
  say(node, 3, true);
  node.disconnect(2);
  node.connect(2);
  node.fromEngine({ type: 'shutdown' });
  expect(successor(node)).toBe(3);
});

test('a transfer to a member that is not ready waits a moment for it, and is refused', () => {
  const node = leader();
  say(node, 3, true);
  const outcome = (id: number): unknown =>
    node.reported.find(({ message }) => message.type === 'transferred' && message.id === id)?.message;
  node.fromEngine({ type: 'transfer', id: 7, target: 2 });
  expect(outcome(7)).toBeUndefined();
  for (let ms = 0; ms < 1200; ms += 50) {
    for (const id of [2, 3])
      node.receive(MessageType.heartbeatResponse, id, {
        term: 2,
        context: node.sentOf(MessageType.heartbeat).at(-1)!.context,
      });
    node.clock.pass(45);
  }
  expect(outcome(7)).toMatchObject({ error: expect.stringMatching(/not ready/) as string });
  node.fromEngine({ type: 'transfer', id: 8, target: 2 });
  say(node, 2, true);
  expect(successor(node)).toBe(2);
});

test('each change is told to the others at once', () => {
  const node = leader();
  node.sent.length = 0;
  node.fromEngine({ type: 'readiness', isReady: false });
  expect(node.sent).toMatchObject(
    [2, 3].map(() => ({ kind: 'self', wallMs: expect.any(Number) as number, isReady: false })),
  );
});
