// Publications from another shard whose link moves from one node of this shard to another.
import { pack, unpack } from 'msgpackr';
import { expect, test } from 'vitest';
import { begun } from '../../../src/base/job.ts';
import { ShardPublications } from '../../../src/features/shards/server/publications.ts';
import type { RespValue } from '../../../src/resp/reply-parser.ts';
import type { Arg } from '../../../src/server/links/connection.ts';
import { decodePubSubMessage, encodeBatch, encodePublications } from '../../../src/server/pubsub/messages.ts';
import { type ManualClock, ManualNode, resp } from '../../server/manual-node.ts';

const progress = { acknowledged: 0, answered: 0 };

const IN_SHARD = ['--shard', 'a', '--cluster-secret', 'the-same-on-all-shards'];

/** Node of another shard, which publishes to shard a. */
class Sender {
  /** Commands that it has sent, answered or not. */
  readonly sent: string[][] = [];
  readonly clock: ManualClock;
  readonly publications: ShardPublications;
  readonly known = ['a'];
  isAnswered = true;

  constructor(name: string) {
    const { clock, server } = ManualNode.leader();
    const textOf = (arg: Arg): string => (typeof arg === 'object' ? Buffer.from(arg).toString() : String(arg));
    this.clock = clock;
    this.publications = new ShardPublications(server, {
      name,
      knownNames: this.known,
      answerWith: () => undefined,
      ask: (_shard, args) => {
        this.sent.push(args.map(textOf));
        const answer = this.isAnswered ? { kind: 'bulk' as const, bytes: new Uint8Array(0) } : new Error('no answer');
        return begun<RespValue>((done) => done(answer));
      },
    });
  }

  publish(message: string): void {
    this.publications.add(Buffer.from('news'), Buffer.from(message));
    this.clock.endTurn();
  }
}

/** Returns the commands by which a node of another shard sends these messages, each in a batch of its own. */
function batchesOf(shard: string, ...messages: string[]): string[][] {
  const sender = new Sender(shard);
  for (const message of messages) sender.publish(message);
  return sender.sent;
}

/** Node of the receiving shard, with a subscriber and a link from another shard. */
class Member {
  readonly node = ManualNode.leader(...IN_SHARD);
  readonly #subscriber = this.node.connect();
  readonly link = this.node.connect();

  constructor() {
    const { accounts, sessions } = this.node.server;
    accounts.logInLink([...sessions.values()].at(-1)!, true);
    this.#subscriber.send('SUBSCRIBE news');
    this.#subscriber.take();
  }

  /** Takes a batch from the link. Returns what the node sends to each other member for it. */
  relay(batch: readonly string[]): Uint8Array {
    this.node.outbox.length = 0;
    this.link.sendBytes(resp(batch));
    expect(this.link.take()).toBe('$0\r\n\r\n');
    const [sent] = this.node.outbox.filter((message) => message.type === 'to-engine');
    return sent?.payload ?? new Uint8Array(0);
  }

  receive(from: number, payload: Uint8Array): void {
    this.node.deliver({ type: 'from-engine', from, payload });
  }

  get heard(): string[] {
    return Array.from(this.#subscriber.take().matchAll(/news\r\n\$\d+\r\n(\w+)/g), ([, message]) => message!);
  }

  get isClosed(): boolean {
    return this.#subscriber.closing;
  }

  get lost(): string | undefined {
    const client = this.node.connect();
    client.send('INFO shards');
    return /shard_publications_lost:(\d+)/.exec(client.take())?.[1];
  }
}

test('a batch that a later one has overtaken is dropped and counted on every node, which closes its subscribers', () => {
  const [first, second] = batchesOf('b', 'first', 'second') as [string[], string[]];
  const [before, after, third] = [new Member(), new Member(), new Member()];
  const [late, early] = [before.relay(first), after.relay(second)];
  before.receive(3, early);
  after.receive(2, late);
  third.receive(3, early);
  third.receive(2, late);
  expect([before, after, third].map(({ heard, lost, isClosed }) => [heard, lost, isClosed])).toEqual([
    [['first', 'second'], '0', false],
    [['second'], '1', true],
    [['second'], '1', true],
  ]);
});

test('a batch without an answer is sent again, and heard once through whichever nodes it came', () => {
  const sender = new Sender('b');
  sender.isAnswered = false;
  sender.publish('first');
  sender.publish('second');
  sender.isAnswered = true;
  sender.clock.pass(1000);
  const [first, again, second] = sender.sent as [string[], string[], string[]];
  const [before, after, third] = [new Member(), new Member(), new Member()];
  const late = before.relay(first);
  after.receive(2, late);
  for (const batch of [again, second]) third.receive(3, after.relay(batch));
  third.receive(2, late);
  expect([after, third].map(({ heard, lost, isClosed }) => [heard, lost, isClosed])).toEqual([
    [['first', 'second'], '0', false],
    [['first', 'second'], '0', false],
  ]);
  expect(sender.publications.lost).toBe(0);
});

test('a batch is answered once the other members have delivered it', () => {
  const { node, link } = new Member();
  node.othersDeliver = false;
  link.sendBytes(resp(batchesOf('b', 'first')[0]!));
  expect(link.take()).toBe('');
  node.clock.pass(1000);
  expect(link.take()).toBe('$0\r\n\r\n');
});

test('a shard that was out of reach for long is told of the loss, and every node closes its subscribers', () => {
  const sender = new Sender('b');
  sender.isAnswered = false;
  sender.publish('lost');
  sender.clock.pass(11_000);
  sender.isAnswered = true;
  sender.sent.length = 0;
  sender.clock.pass(1000);
  const [asked, other] = [new Member(), new Member()];
  other.receive(2, asked.relay(sender.sent[0]!));
  expect([sender.sent.length, sender.publications.lost, asked.isClosed, other.isClosed]).toEqual([1, 1, true, true]);
});

test('a sender gives up on a shard that it has forgotten', () => {
  const sender = new Sender('b');
  sender.isAnswered = false;
  sender.publish('lost');
  sender.known.length = 0;
  for (let i = 0; i < 8; i++) sender.clock.pass(250);
  expect([sender.sent.length, sender.publications.lost]).toEqual([2, 1]);
});

test('a node that reads a batch after its sender has given up does not publish it behind later ones', () => {
  const [first, second] = batchesOf('b', 'first', 'second') as [string[], string[]];
  const stalled = new Member();
  stalled.receive(3, new Member().relay(second));
  stalled.relay(first);
  expect([stalled.heard, stalled.lost]).toEqual([['second'], '1']);
});

test('a node that catches up with the log delivers the publications of other nodes in the order of the log', () => {
  const member = new Member();
  const { appliedIndex } = member.node.machine;
  const take = (from: number, ...offsets: number[]): void => {
    const publications = offsets.map((offset) => ({
      index: appliedIndex + offset,
      kind: 'channel' as const,
      channel: Buffer.from('news'),
      message: Buffer.from(String(offset)),
    }));
    member.receive(from, encodePublications(1, 1, 1, encodeBatch(publications), progress));
  };
  take(3, 2, 5, 9);
  take(2, 1, 3, 4);
  for (let i = 0; i < 8; i++) member.node.noop();
  expect(member.heard).toEqual(['1', '2', '3', '4', '5']);
});

test('a message between nodes says which of its publications are relayed', () => {
  const [one, other] = [1, 2].map((batch) => ({ sender: 'b/1/7', batch }));
  const bytes = Buffer.from('x');
  const plain = { index: 1, kind: 'channel' as const, channel: bytes, message: bytes };
  const sent = [undefined, one, one, other, undefined, other].map((relayed) => ({ ...plain, relayed }));
  const message = encodePublications(7, 1, 1, encodeBatch(sent), progress);
  expect(decodePubSubMessage(message)).toEqual({
    type: 'publications',
    boot: 7,
    floor: 1,
    first: 1,
    publications: sent,
    progress,
  });
  expect(decodePubSubMessage(pack((unpack(message) as unknown[]).with(5, [5, 2, 'b/1/7', 1])))).toBeUndefined();
});

test('batches of other senders are never dropped', () => {
  const member = new Member();
  member.relay(batchesOf('b', 'unused', 'b2')[1]!);
  member.relay(batchesOf('c', 'c1')[0]!);
  expect([member.heard, member.lost]).toEqual([['b2', 'c1'], '0']);
});
