// HOLDFAST TRANSFER on its way from a follower to the leader, and back.
import { pack } from 'msgpackr';
import { expect, test } from 'vitest';
import {
  encodeSelfReport,
  encodeTransferMessage,
  type TransferMessage,
} from '../../../src/log/consensus/peer-message.ts';
import { MessageType } from '../../../src/log/raft/types.ts';
import { entry, Follower } from './one-consensus.ts';

const REPORT = encodeSelfReport(1000, true, { through: 0, namings: [] });

function connected(report: Uint8Array): Follower {
  const node = new Follower(undefined, (store) => {
    store.entries = [entry(1, 1, 'a').bytes];
    store.hardState = { term: 1, vote: 2, commit: 1 };
  });
  for (const id of [2, 3]) {
    node.connect(id);
    node.receiveBytes(id, report, []);
  }
  return node;
}

/** Returns a node that follows n2 in term 1. */
function follower(report = REPORT): Follower {
  const node = connected(report);
  node.append(2, 1, 1, 1, [], 1);
  return node;
}

/** Returns the leader of term 2, whose followers have its whole log. */
function leader(): Follower {
  const node = connected(REPORT);
  while (node.sentOf(MessageType.preVote).length === 0) node.clock.pass(50);
  node.receive(MessageType.preVoteResponse, 2, { term: 2 });
  node.receive(MessageType.voteResponse, 2, { term: 2 });
  for (const id of [2, 3])
    node.receive(MessageType.appendResponse, id, { term: 2, index: node.consensus.raft.lastIndex });
  return node;
}

const tell = (node: Follower, from: number, message: TransferMessage): void =>
  node.receiveBytes(from, encodeTransferMessage(message), []);
const sent = (node: Follower): unknown[] =>
  node.wire.flatMap(({ to, message }) => (message.kind === 'transfer' ? [{ to, ...message.message }] : []));
const told = (node: Follower, type: string): unknown[] =>
  node.reported.flatMap(({ message }) => (message.type === type ? [message] : []));
const successors = (node: Follower): number[] => node.sentOf(MessageType.timeoutNow).map(({ to }) => to);

test('a follower asks its leader, and takes the outcome only from there', () => {
  const node = follower();
  node.fromEngine({ type: 'ask-transfer', id: 7, target: 3 });
  expect(sent(node)).toEqual([{ to: 2, what: 'request', id: 7, term: 1, target: 3 }]);
  tell(node, 3, { what: 'outcome', id: 7, error: 'not from the leader' });
  tell(node, 2, { what: 'outcome', id: 7, error: undefined });
  node.clock.pass(10_000);
  expect(told(node, 'transferred')).toEqual([{ type: 'transferred', id: 7, error: undefined }]);
});

test('a follower says so if its leader does not answer, or if it has none', () => {
  const node = follower();
  node.fromEngine({ type: 'ask-transfer', id: 7, target: 0 });
  node.clock.pass(10_000);
  node.fromEngine({ type: 'ask-transfer', id: 8, target: 0 });
  expect(told(node, 'transferred')).toMatchObject([
    { id: 7, error: 'the leader n2 has not answered: the outcome is unknown' },
    { id: 8, error: 'this node is not the leader, and is connected to none' },
  ]);
});

test('a stopping node that has just lost the leadership leaves its successor alone', () => {
  const node = follower();
  node.fromEngine({ type: 'transfer', id: 7, target: 0 });
  expect(sent(node)).toEqual([]);
  expect(told(node, 'transferred')).toMatchObject([{ error: 'this node is not the leader' }]);
});

test('[hold-if-alive] the transfer begins once the engine holds its batches, and both get the outcome', () => {
  const node = leader();
  tell(node, 2, { what: 'request', id: 7, term: 2, target: 3 });
  expect(told(node, 'hold-for-transfer')).toMatchObject([{ ticket: 1 }]);
  expect(successors(node)).toEqual([]);
  node.fromEngine({ type: 'holding', id: 4, ticket: 1 });
  expect(successors(node)).toEqual([3]);
  node.append(3, 3, 1, 1, [], 1);
  node.clock.pass(300);
  expect(sent(node)).toEqual([{ to: 2, what: 'outcome', id: 7, error: undefined }]);
  expect(told(node, 'transferred')).toMatchObject([{ id: 4, error: undefined }]);
});

test('[hold-if-alive] [one-transfer-a-request] a stuck engine is not awaited, and starts nothing when it wakes', () => {
  const node = leader();
  tell(node, 2, { what: 'request', id: 7, term: 2, target: 3 });
  node.clock.pass(250);
  expect(successors(node)).toEqual([3]);
  node.fromEngine({ type: 'holding', id: 4, ticket: 1 });
  expect(successors(node)).toEqual([3]);
  // An error ends the engine's hold.
  expect(told(node, 'transferred')).toMatchObject([{ id: 4, error: expect.any(String) as string }]);
});

test('[one-transfer-a-request] a request from an earlier term is refused', () => {
  const node = leader();
  tell(node, 2, { what: 'request', id: 7, term: 1, target: 3 });
  node.clock.pass(250);
  expect(successors(node)).toEqual([]);
  expect(sent(node)).toMatchObject([{ error: 'the leader has changed meanwhile' }]);
});

test.each([[[14, 1, 2]], [[14, -1, 2, 3]], [[15, 1, 2]]])('the malformed message %j is ignored', (head) => {
  const node = leader();
  node.receiveBytes(2, pack(head), []);
  expect(node.lines.join()).toContain('transfer message is malformed');
});
