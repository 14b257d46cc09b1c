// Replaces the cluster-secret, or sets the first one, by rolling restarts, while a client writes through a node that is not restarting.
// Tier: all
import fs from 'node:fs';
import path from 'node:path';
import { expect, onTestFailed, onTestFinished, test } from 'vitest';
import { shareOfSlots, slotRangesText } from '../../src/base/slot-ranges.ts';
import { startCluster } from './lib/cluster.ts';
import type { TestNode } from './lib/node-process.ts';
import { Pace } from './lib/pace.ts';
import { SHARD_SECRET, Shards } from './lib/shards.ts';
import { until } from './lib/until.ts';

const [OLD, NEW] = ['the old secret of the cluster', 'the new secret of the cluster'];

const usersAt = async (node: TestNode): Promise<string | undefined> => (await node.info()).get('previous_secret_users');

/** Counts up through one node after another. Any error, or a count that is not the next, ends it. */
class Counter {
  count = 0;
  #through: TestNode | undefined;
  #failure: unknown;
  readonly #pace = new Pace();
  readonly #running: Promise<void>;

  constructor(through: TestNode) {
    this.#through = through;
    this.#running = this.#run().catch((thrown: unknown) => void (this.#failure = thrown));
  }

  async #run(): Promise<void> {
    for (let node = this.#through; node !== undefined; node = this.#through) {
      await node.withClient(async (client) => {
        while (this.#through === node) {
          expect(await client.ask('INCR', 'count')).toBe(this.count + 1);
          this.count++;
          await this.#pace.turn();
        }
      });
    }
  }

  async moveTo(node: TestNode): Promise<void> {
    this.#through = node;
    const wanted = this.count + 20;
    await this.#pace.full(until('more writes', () => this.#failure !== undefined || this.count >= wanted));
    expect(this.#failure).toBeUndefined();
  }

  async stop(): Promise<void> {
    this.#through = undefined;
    await this.#running;
    expect(this.#failure).toBeUndefined();
  }
}

test('no write fails while the members and their snapshotters get a new secret', async () => {
  // A busy machine must not cause an election, whose writes would be uncertain.
  const timing = ['--election-timeout-ms', '5000', '--uncertain-after-ms', '60000'];
  const cluster = await startCluster({ cold: true, ownStores: true, directives: timing });
  const store = path.join(cluster.dir, 'store');
  fs.mkdirSync(store);
  const start = (node: TestNode, secret: string, previous = '') =>
    node.start('--object-store', store, '--cluster-secret', secret, '--cluster-secret-previous', previous);
  await Promise.all(cluster.nodes.map((node) => node.init()));
  for (const node of cluster.nodes) start(node, OLD);
  await cluster.waitReady();
  const [first, second, third] = [cluster.node(0), cluster.node(1), cluster.node(2)];
  const counter = new Counter(second);
  const restart = async (node: TestNode, previous?: string): Promise<void> => {
    const other = node === second ? third : second;
    await counter.moveTo(other);
    await node.stop();
    start(node, NEW, previous);
    await node.waitReady();
    await until(`${node.name} to reach all`, async () => (await node.info()).get('raft_members_connected') === '3');
    await counter.moveTo(other);
  };

  await restart(first, OLD);
  await until('the users of the old secret', async () =>
    /^(n2,n3|n3,n2)(,snapshotter@127.0.0.1)?$/.test((await usersAt(first))!),
  );
  await restart(second, OLD);
  await until('the last user', async () => /^n3(,snapshotter@127.0.0.1)?$/.test((await usersAt(first))!));
  await second.save();
  await restart(third, OLD);
  for (const node of cluster.nodes) await until('no user of the old secret', async () => (await usersAt(node)) === '');
  for (const node of cluster.nodes) await restart(node);
  await counter.stop();
  console.log(`${counter.count} writes, none failed`);

  await third.stop();
  await start(third, OLD).says(/cluster-secret differs/);
  expect(await first.ask('GET', 'count')).toBe(String(counter.count));
});

test('a cluster with a password and no secret raises an alert, and gets one without a failed write', async () => {
  const timing = ['--election-timeout-ms', '5000', '--uncertain-after-ms', '60000'];
  const directives = [...timing, '--requirepass', 'sesame', '--cluster-secret', ''];
  const cluster = await startCluster({ cold: true, ownStores: true, directives });
  await Promise.all(cluster.nodes.map((node) => node.init('--requirepass', '')));
  for (const node of cluster.nodes) node.start();
  await cluster.waitReady();
  const [second, third] = [cluster.node(1), cluster.node(2)];
  const openPorts = (count: number): Promise<unknown> =>
    until(`${count} open peer ports`, async () => {
      const alerts = JSON.stringify(await second.ask('HOLDFAST', 'ALERTS'));
      return !/member-(down|silent)/.test(alerts) && alerts.split('open-peer-port').length - 1 === count;
    });
  const counter = new Counter(second);
  for (const previous of ['none', '']) {
    await openPorts(3);
    for (const node of cluster.nodes) {
      const other = node === second ? third : second;
      await counter.moveTo(other);
      await node.stop();
      node.start('--cluster-secret', NEW, '--cluster-secret-previous', previous);
      await node.waitReady();
      await until(`${node.name} to reach all`, async () => (await node.info()).get('raft_members_connected') === '3');
    }
  }
  await counter.moveTo(second);
  await counter.stop();
  await openPorts(0);
  await third.stop();
  await third.start().says(/cluster-secret differs/);
});

test('shards reach each other in both directions while only one has the new secret', async () => {
  const shards = new Shards();
  onTestFailed(() => console.error(shards.logs()));
  onTestFinished(() => shards.dispose());
  for (const place of [0, 1])
    await shards.add({ nodes: 1, directives: ['--shard-slots', slotRangesText([shareOfSlots(place, 2)])] });
  const [renewed, old] = [shards.shard(0).node(0), shards.shard(1).node(0)];
  await Promise.all([renewed.init(), old.init()]);
  const both = ['--cluster-secret', NEW, '--cluster-secret-previous', SHARD_SECRET];
  renewed.start(...both);
  old.start();
  await shards.whole();
  for (const [name, from, to] of [
    ['a', renewed, old],
    ['b', old, renewed],
  ] as const) {
    await from.ask('ACL', 'SETUSER', name, 'on', '>secret');
    await until(`user ${name} on the other shard`, async () => (await to.ask('AUTH', name, 'secret')) === 'OK');
  }
  await until('the shard with the old secret', async () => (await usersAt(renewed)) === 'shard@127.0.0.1');
  await old.stop();
  old.start(...both);
  await shards.whole();
  expect([await usersAt(renewed), await usersAt(old)]).toEqual(['', '']);
});
