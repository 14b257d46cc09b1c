// Messages between the clients of three nodes, while one of the nodes is killed and comes back.
// Tier: all
import { expect, test } from 'vitest';
import { type Cluster, startCluster } from './lib/cluster.ts';
import type { TestNode } from './lib/node-process.ts';
import { ConnectionLost, type RespClient } from './lib/resp.ts';
import { until } from './lib/until.ts';

const BETWEEN = 100;

/** Who listens on one node: what it has heard of each publisher, and whether it could read what was written before. */
class Listener {
  readonly received = new Map<string, number[]>();
  readonly stale: { readonly publisher: string; readonly n: number; readonly value: unknown }[] = [];
  /** Looks at the node's own state, however far that is. */
  readonly #reader: RespClient;
  readonly checks: Promise<void>[] = [];

  private constructor(reader: RespClient) {
    this.#reader = reader;
  }

  static async on(node: TestNode): Promise<Listener> {
    const [client, reader] = [await node.connect(), await node.connect()];
    await reader.ask('READONLY');
    const listener = new Listener(reader);
    client.onMessage = (message) => listener.#receive((message as string[])[2]!);
    await client.ask('SUBSCRIBE', 'news');
    return listener;
  }

  #receive(text: string): void {
    const [publisher, n] = [text.split(':')[0]!, Number(text.split(':')[1])];
    this.received.set(publisher, [...(this.received.get(publisher) ?? []), n]);
    const check = this.#reader.ask('GET', publisher).then((value) => {
      if (Number(value) < n) this.stale.push({ publisher, n, value });
    });
    this.checks.push(
      check.catch((thrown: unknown) => {
        if (!(thrown instanceof ConnectionLost)) throw thrown;
      }),
    );
  }
}

/** Writes and publishes 1, 2, 3… until it is stopped or its node is killed. */
class Publisher {
  readonly name: string;
  /** Up to here each was answered. */
  last = 0;
  /** Writes that were refused or whose outcome was not known, when the leader was killed. */
  readonly unwritten = new Set<number>();
  stopped = false;
  readonly done: Promise<void>;

  constructor(name: string, node: TestNode) {
    this.name = name;
    this.done = this.#run(node);
  }

  async #run(node: TestNode): Promise<void> {
    const client = await node.connect();
    try {
      for (let n = 1; !this.stopped; n++) {
        const replies = await client.pipeline([
          ['SET', this.name, n],
          ['PUBLISH', 'news', `${this.name}:${n}`],
        ]);
        expect(replies[1]).toBeTypeOf('number');
        if (replies[0] !== 'OK') this.unwritten.add(n);
        this.last = n;
      }
    } catch (thrown) {
      if (!(thrown instanceof ConnectionLost)) throw thrown;
    }
    client.close();
  }
}

const upTo = (last: number, first = 1): number[] => Array.from({ length: last - first + 1 }, (_, i) => first + i);

const allConnected = (cluster: Cluster): Promise<boolean> =>
  until('every node to reach the others', async () => {
    const infos = await Promise.all(cluster.nodes.map((node) => node.info()));
    return infos.every((info) => info.get('raft_members_connected') === '3');
  });

/** Publishes 1, 2, 3… through the nodes in turn, each after the reply before. Returns the replies. */
async function publishInTurn(cluster: Cluster, last: number): Promise<Set<unknown>> {
  const pool = await Promise.all(cluster.nodes.map((node) => node.connect()));
  const replies = new Set<unknown>();
  for (const n of upTo(last)) {
    const pair = await pool[n % pool.length]!.pipeline([
      ['SET', 'pool', n],
      ['PUBLISH', 'news', `pool:${n}`],
    ]);
    replies.add(pair[1]);
  }
  return replies;
}

const timeoutsOf = (nodes: readonly TestNode[]): Promise<(string | undefined)[]> =>
  Promise.all(nodes.map(async (node) => (await node.info('stats')).get('pubsub_publish_timeouts')));

test(
  'a pool over three nodes keeps its order, and each PUBLISH counts all subscribers',
  { tags: 'timed' },
  async () => {
    const cluster = await startCluster();
    await allConnected(cluster);
    const listeners = await Promise.all(cluster.nodes.map((node) => Listener.on(node)));
    const replies = await publishInTurn(cluster, BETWEEN);
    expect([replies, await timeoutsOf(cluster.nodes)]).toEqual([new Set([3]), ['0', '0', '0']]);
    await until('all to be heard', () => listeners.every(({ received }) => received.get('pool')?.length === BETWEEN));
    for (const { received } of listeners) expect(received.get('pool')).toEqual(upTo(BETWEEN));
    await Promise.all(listeners.flatMap(({ checks }) => checks));
  },
);

test('published on any node, heard on every node once, in order and after the writes before it, also past kill -9 of the leader', async () => {
  const cluster = await startCluster();
  await allConnected(cluster);
  const killed = await cluster.leader();
  const others = await cluster.followers();
  const [doomed, ...listeners] = await Promise.all([killed, ...others].map((node) => Listener.on(node)));
  const publishers = [killed, ...others].map((node, i) => new Publisher(`p${i}`, node));
  const [lost, ...staying] = publishers as [Publisher, ...Publisher[]];
  const more = async (): Promise<void> => {
    const targets = staying.map(({ last }) => last + BETWEEN);
    await until('more messages', () => staying.every(({ last }, i) => last >= targets[i]!));
  };
  await more();
  await killed.kill9();
  await more();
  killed.start();
  await killed.waitReady();
  await allConnected(cluster);
  const late = await Listener.on(killed);
  const back = new Publisher('back', killed);
  await more();
  for (const publisher of [back, ...staying]) publisher.stopped = true;
  await Promise.all([back, ...publishers].map(({ done }) => done));

  const receivedAll = (listener: Listener): boolean =>
    [back, ...staying].every(({ name, last }) => listener.received.get(name)?.at(-1) === last);
  await until('all to be heard', () => [late, ...listeners].every(receivedAll));
  for (const listener of listeners) {
    for (const { name, last } of [back, ...staying]) expect(listener.received.get(name)).toEqual(upTo(last));
    const ofLost = listener.received.get(lost.name)!;
    expect(ofLost).toEqual(upTo(ofLost.length));
  }
  // What was published since it has subscribed, without a gap.
  for (const received of late.received.values()) expect(received).toEqual(upTo(received.at(-1)!, received[0]));
  expect(late.received.get(back.name)![0]).toBe(1);
  await Promise.all([late, doomed!, ...listeners].flatMap(({ checks }) => checks));
  const unwritten = (name: string, n: number): boolean =>
    publishers.some((publisher) => publisher.name === name && publisher.unwritten.has(n));
  expect(
    [late, doomed!, ...listeners].flatMap(({ stale }) => stale).filter(({ publisher, n }) => !unwritten(publisher, n)),
  ).toEqual([]);
  console.log([lost, ...staying, back].map(({ name, last }) => `${name}: ${last} messages`).join(', '));
});
