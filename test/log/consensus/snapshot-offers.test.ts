// The snapshot that a leader offers to a follower whose entries are gone.
import { expect, test } from 'vitest';
import { MessageType } from '../../../src/log/raft/types.ts';
import { Follower } from './one-consensus.ts';

test('a published snapshot replaces the offer of the same state that this node had rebuilt', () => {
  const base = { index: 5, term: 1, timeMs: 0 };
  const node = new Follower(undefined, (store) =>
    Object.assign(store, { base, hardState: { term: 1, vote: 0, commit: 5 } }),
  );
  const offer = (text: string) => ({ index: 5, term: 1, reference: Buffer.from(text) });
  node.fromEngine({ type: 'restored', base, configuration: undefined, snapshot: offer('unstored') });
  node.fromEngine({ type: 'published', snapshot: offer('published') });
  node.connect(2);
  node.clock.pass(2000);
  node.receive(MessageType.preVoteResponse, 2, { term: 2 });
  node.receive(MessageType.voteResponse, 2, { term: 2 });
  const { index, context } = node.sentOf(MessageType.append).at(-1)!;
  for (const from of [2, 3]) node.receive(MessageType.appendResponse, from, { term: 2, index, context, reject: true });
  expect(Buffer.from(node.sentOf(MessageType.snapshot).at(-1)!.reference).toString()).toBe('published');
});
