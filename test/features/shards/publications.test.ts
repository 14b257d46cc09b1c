// Publications from another shard whose link moves from one node of this shard to another.
import { pack, unpack } from 'msgpackr';
import { expect, test } from 'vitest';
import { begun } from '../../../src/base/job.ts';
import { ShardPublications } from '../../../src/features/shards/server/publications.ts';
import type { RespValue } from '../../../src/resp/reply-parser.ts';
import type { Word } from '../../../src/server/links/connection.ts';
import { InboundPublications } from '../../../src/server/pubsub/inbound-publications.ts';
import { decodePubSubMessage, encodeBatch, encodePublications } from '../../../src/server/pubsub/messages.ts';
import { ManualNode, resp } from '../../server/manual-node.ts';

const IN_SHARD = ['--shard', 'a', '--cluster-secret', 'the-same-on-all-shards'];

/** Returns the commands by which a node of another shard sends these messages, each in a batch of its own. */
function batchesOf(shard: string, ...messages: string[]): string[][] {
  const { clock, server } = ManualNode.leader();
  const sent: string[][] = [];
  const textOf = (word: Word): string => (typeof word === 'object' ? Buffer.from(word).toString() : String(word));
  const publications = new ShardPublications(server, {
    name: shard,
    knownNames: ['a'],
    answerWith: () => undefined,
    ask: (_shard, words) => {
      sent.push(words.map(textOf));
      return begun<RespValue>((done) => done({ kind: 'bulk', bytes: new Uint8Array(0) }));
    },
  });
  for (const message of messages) {
    publications.add(Buffer.from('news'), Buffer.from(message));
    clock.endTurn();
  }
  return sent;
}

/** Node of the receiving shard, with a subscriber and a link from another shard. */
class Member {
  readonly node = ManualNode.leader(...IN_SHARD);
  readonly #subscriber = this.node.connect();
  readonly #link = this.node.connect();

  constructor() {
    const { accounts, sessions } = this.node.server;
    accounts.logInLink([...sessions.values()].at(-1)!, true);
    this.#subscriber.send('SUBSCRIBE news');
    this.#subscriber.take();
  }

  /** Takes a batch from the link. Returns what the node sends to each other member for it. */
  relay(batch: readonly string[]): Uint8Array {
    this.node.outbox.length = 0;
    this.#link.sendBytes(resp(batch));
    expect(this.#link.take()).toBe('$0\r\n\r\n');
    const [sent] = this.node.outbox.filter((message) => message.type === 'to-engine');
    return sent?.payload ?? new Uint8Array(0);
  }

  receive(from: number, payload: Uint8Array): void {
    this.node.deliver({ type: 'from-engine', from, payload });
  }

  get heard(): string[] {
    return Array.from(this.#subscriber.take().matchAll(/news\r\n\$\d+\r\n(\w+)/g), ([, message]) => message!);
  }

  get lost(): string | undefined {
    const client = this.node.connect();
    client.send('INFO shards');
    return /shard_publications_lost:(\d+)/.exec(client.take())?.[1];
  }
}

test('a batch that a later one has overtaken is dropped and counted, on every node', () => {
  const [first, second] = batchesOf('b', 'first', 'second') as [string[], string[]];
  const [before, after, third] = [new Member(), new Member(), new Member()];
  const [late, early] = [before.relay(first), after.relay(second)];
  before.receive(3, early);
  after.receive(2, late);
  third.receive(3, early);
  third.receive(2, late);
  expect([before, after, third].map(({ heard, lost }) => [heard, lost])).toEqual([
    [['first', 'second'], '0'],
    [['second'], '1'],
    [['second'], '1'],
  ]);
});

test('a node that reads a batch after its sender has given up does not publish it behind later ones', () => {
  const [first, second] = batchesOf('b', 'first', 'second') as [string[], string[]];
  const stalled = new Member();
  stalled.receive(3, new Member().relay(second));
  stalled.relay(first);
  expect([stalled.heard, stalled.lost]).toEqual([['second'], '1']);
});

test('a node that catches up with the log delivers the publications of other nodes in the order of the log', () => {
  const inbound = new InboundPublications();
  const take = (from: number, ...indexes: number[]): unknown => {
    const bytes = new Uint8Array(0);
    const publications = indexes.map((index) => ({ index, kind: 'channel' as const, channel: bytes, message: bytes }));
    return inbound.take(from, { type: 'publications', boot: 1, floor: 1, first: 1, publications });
  };
  take(3, 2, 5, 9);
  take(2, 1, 3, 4);
  const delivered: number[] = [];
  inbound.deliver(8, ({ index }) => delivered.push(index));
  expect(delivered).toEqual([1, 2, 3, 4, 5]);
});

test('a message between nodes says which of its publications are relayed, in a field that older releases ignore', () => {
  const [one, other] = [1, 2].map((batch) => ({ sender: 'b/1/7', batch }));
  const bytes = Buffer.from('x');
  const plain = { index: 1, kind: 'channel' as const, channel: bytes, message: bytes };
  const sent = [undefined, one, one, other, undefined, other].map((relayed) => ({ ...plain, relayed }));
  const message = encodePublications(7, 1, 1, encodeBatch(sent));
  expect(decodePubSubMessage(message)).toEqual({
    type: 'publications',
    boot: 7,
    floor: 1,
    first: 1,
    publications: sent,
  });
  const older = unpack(encodePublications(7, 1, 1, encodeBatch(sent.map(() => plain)))) as unknown[];
  expect((unpack(message) as unknown[]).slice(0, -1)).toEqual(older);
  expect(decodePubSubMessage(pack([...older, [5, 2, 'b/1/7', 1]]))).toBeUndefined();
});

test('batches of other senders, and those of older releases without a number, are never dropped', () => {
  const member = new Member();
  member.relay(batchesOf('b', 'unused', 'b2')[1]!);
  member.relay(batchesOf('c', 'c1')[0]!);
  member.relay(['HOLDFAST', 'SHARDASK', 'publish', 'news', 'old']);
  expect([member.heard, member.lost]).toEqual([['b2', 'c1', 'old'], '0']);
});
