// The snapshot that a leader offers to a follower whose entries are gone.
import { describe, expect, test } from 'vitest';
import { incarnationFrom } from '../../../src/base/incarnation.ts';
import { decodeLogStart } from '../../../src/log/consensus/log-start.ts';
import { encodeSnapshotHead } from '../../../src/log/consensus/peer-message.ts';
import { MessageType } from '../../../src/log/raft/types.ts';
import { entry, Follower } from './one-consensus.ts';
import { elect, following, LEADER, OLD, OWN, sentKind, VERSION } from './situations.ts';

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

describe('a follower whose entries are gone', () => {
  const base = { index: 5, term: 1, timeMs: 77 };

  /** Returns a leader that has loaded a snapshot, and has just offered it to n3. */
  function offering(incarnation: string): Follower {
    const node = new Follower(undefined, (store) =>
      Object.assign(store, { base, hardState: { term: 1, vote: 0, commit: 5 } }),
    );
    node.fromEngine({
      type: 'restored',
      base,
      configuration: undefined,
      snapshot: { ...base, reference: Buffer.of(9) },
    });
    node.meet(2, LEADER, false, VERSION);
    node.meet(3, incarnation, false, VERSION);
    elect(node, [2]);
    node.wire.length = 0;
    node.receive(MessageType.appendResponse, 3, { term: 2, index: 5, reject: true });
    return node;
  }

  test('hears of the members’ directories before it is offered the loaded snapshot, which has none', () => {
    const node = offering(OLD);
    expect(node.wire.slice(0, 4).map(({ message }) => message.kind)).toEqual(['member', 'member', 'member', 'raft']);
    expect([...node.sentOf(MessageType.snapshot)[0]!.reference]).toEqual([9]);
  });

  test('is given the start of a new log in place of the snapshot, if it is a witness', () => {
    const node = offering(incarnationFrom(OLD, false));
    expect(decodeLogStart(node.sentOf(MessageType.snapshot)[0]!.reference)).toMatchObject({ timeMs: 77 });
  });
});

test('[chosen-stored] a witness serves no observer, and offers after a restart the snapshot that all others have', () => {
  const options = { incarnation: incarnationFrom(OWN, false) };
  const node = following([entry(2, 1, 'b')], options);
  node.append(2, 1, 2, 1, [], 2);
  const snapshot = { index: 2, term: 1, reference: Buffer.of(9), isInStore: false };
  for (const from of [2, 3]) node.receiveBytes(from, encodeSnapshotHead(snapshot), [snapshot.reference]);
  expect([node.observers.admit()?.code, following().observers.admit()]).toEqual(['no-data', undefined]);
  const next = new Follower(undefined, (store) => store.copyFrom(node.store), options);
  next.meet(2, LEADER, false, VERSION);
  elect(next, [2]);
  next.receive(MessageType.appendResponse, 3, { term: 2, index: 2, reject: true });
  expect(next.sentOf(MessageType.snapshot)).toMatchObject([{ to: 3, index: 2 }]);
});

test.each([true, false])('a member tells a witness whether it found its snapshot in the store: %s', (isInStore) => {
  const node = new Follower();
  node.meet(3, incarnationFrom(OLD, false), false, VERSION);
  node.append(2, 1, 0, 0, [entry(1, 1, 'a')], 1);
  node.fromEngine({ type: 'published', snapshot: { index: 1, term: 1, reference: Buffer.of(9) }, isInStore });
  node.clock.pass(600);
  expect(sentKind(node, 'snapshot')).toMatchObject([{ to: 3, snapshot: { isInStore } }]);
});
