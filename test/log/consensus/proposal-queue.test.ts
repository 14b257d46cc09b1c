// Proposals that come while the leadership is handed over: they wait, and nobody's writes are dropped unsaid.
import { expect, test } from 'vitest';
import { EntryKind, makeEntry } from '../../../src/base/entry.ts';
import { MessageType } from '../../../src/log/raft/types.ts';
import { Follower } from './one-consensus.ts';

const ELECTION_MS = 500;

/** Node 1 leads term 1, and node 2 has all of its log. */
function leader(): Follower {
  const node = new Follower();
  node.connect(2);
  node.sayReady(2);
  node.clock.pass(ELECTION_MS);
  node.receive(MessageType.preVoteResponse, 2, { term: 1 });
  node.receive(MessageType.voteResponse, 2, { term: 1 });
  acknowledge(node);
  expect(node.reported.findLast(({ message }) => message.type === 'state')?.message).toMatchObject({
    role: 'leader',
    term: 1,
  });
  return node;
}

/** Node 2 has everything that it was sent. */
function acknowledge(node: Follower): void {
  const last = node.sentOf(MessageType.append).findLast(({ to }) => to === 2)!;
  node.receive(MessageType.appendResponse, 2, {
    term: 1,
    index: last.index + last.entries.length,
    context: last.context,
  });
}

const propose = (node: Follower, id: number): void =>
  node.fromEngine({
    type: 'propose',
    id,
    term: 1,
    entry: makeEntry(EntryKind.commands, 1, 1, 1000 + id, Buffer.from(`entry ${id}`)),
  });

const refusals = ({ reported }: Follower): unknown[] =>
  reported.flatMap(({ message }) => (message.type === 'refused' ? [[message.id, message.reason]] : []));

const texts = ({ store }: Follower): string[] =>
  store.entries.map((bytes) => Buffer.from(bytes.subarray(40)).toString()).filter((text) => text.startsWith('entry'));

test('[refused-is-unlogged] a handover that comes to nothing costs them its time, and no more', () => {
  const node = leader();
  node.fromEngine({ type: 'transfer', id: 1, target: 2 });
  propose(node, 1);
  propose(node, 2);
  node.clock.pass(50);
  expect(texts(node)).toEqual([]);
  for (let ms = 0; ms < 2 * ELECTION_MS; ms += 50) {
    node.clock.pass(50);
    node.receive(MessageType.heartbeatResponse, 2, {
      term: 1,
      context: node.sentOf(MessageType.heartbeat).at(-1)?.context ?? 0,
    });
  }
  expect(texts(node)).toEqual(['entry 1', 'entry 2']);
  expect(refusals(node)).toEqual([]);
});

test('a transfer that succeeds refuses them, for another term has begun', () => {
  const node = leader();
  node.fromEngine({ type: 'transfer', id: 1, target: 2 });
  propose(node, 1);
  node.receive(MessageType.vote, 2, { term: 2, index: 1, logTerm: 1, transfer: true });
  expect(refusals(node)).toEqual([[1, 'the term is over']]);
  expect(texts(node)).toEqual([]);
});
