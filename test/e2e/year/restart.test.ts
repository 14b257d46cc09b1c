// Restarts of real nodes: the snapshot that each begins with, and what it does while the object store is away.
import fs from 'node:fs';
import net from 'node:net';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { filesBelow } from '../../../src/platform/changing-files.ts';
import { removeWhole } from '../../../src/platform/remove-whole.ts';
import { type Cluster, startCluster, tempDir } from '../lib/cluster.ts';
import { Load } from '../lib/load.ts';
import type { TestNode } from '../lib/node-process.ts';
import { until } from '../lib/until.ts';

const INSTALLED = /the snapshot is installed/;
const REPLAYS = /this node goes on without the snapshot that it had applied/;
const COPIED = /the object store is away, so this node has copied a peer's data/;
const SLOW_INCR = "local n = redis.call('INCR', KEYS[1]) for i = 1, 60000 do n = (n * 31 + i) % 1009 end return n";
const KEEPS_NO_LOG = ['--log-keep-bytes', '0', '--log-keep-bytes-max', '0'];

interface Stored {
  readonly cluster: Cluster;
  readonly store: string;
}

/** Starts a cluster whose first node has the only snapshotter. The nodes at the places `compacting` keep no old log. */
async function start(nodes: number, compacting: readonly number[]): Promise<Stored> {
  const folder = tempDir();
  onTestFinished(() => removeWhole(folder));
  const store = path.join(folder, 'store');
  const cluster = await startCluster({
    nodes,
    directives: ['--object-store', store],
    nodeDirectives: (place) => [
      ...['--snapshotter', place === 0 ? 'yes' : 'no'],
      ...(compacting.includes(place) ? KEEPS_NO_LOG : []),
    ],
  });
  return { cluster, store };
}

/** Makes a snapshot, and waits until the running nodes have applied its publication. */
async function save(cluster: Cluster): Promise<void> {
  await cluster.node(0).save();
  for (const node of cluster.alive) await node.ask('GET', 'any');
}

async function compact(cluster: Cluster, nodes: readonly TestNode[]): Promise<void> {
  // A log is compacted by whole segments.
  for (let i = 0; i < 10; i++) await cluster.node(0).ask('SET', 'filler', 'x'.repeat(2 ** 20));
  await cluster.node(0).ask('DEL', 'filler');
  await save(cluster);
  for (const node of nodes) await node.running.says(/the log was compacted/);
}

/** Starts a node, and returns a function that gives what it has logged since. */
function restart(node: TestNode, ...directives: string[]): () => string {
  const from = node.output.length;
  node.start(...directives);
  return () => node.output.slice(from);
}

/** Returns directives for an S3 store on this machine that accepts connections, and never answers. */
async function hangingStore({ nodes }: Cluster): Promise<string[]> {
  const sockets = new Set<net.Socket>();
  const server = net.createServer((socket) => sockets.add(socket.on('error', () => socket.destroy())));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  const credentials = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'key', AWS_EC2_METADATA_DISABLED: 'true' };
  for (const node of nodes) node.env = { ...process.env, ...credentials };
  const { port } = server.address() as net.AddressInfo;
  return ['--object-store', `s3://bucket/prefix?endpoint=http://127.0.0.1:${port}&region=us-east-1`];
}

test('a node with a whole log starts from its snapshot, and replays the log if the store or the snapshot fails', async () => {
  const { cluster, store } = await start(1, []);
  const node = cluster.node(0);
  // The replay must cost much more than the load, or it would win on a busy machine.
  for (let i = 0; i < 200; i++) await node.ask('EVAL', SLOW_INCR, 1, 'count');
  await save(cluster);
  await node.ask('INCR', 'count');
  const restarted = async (...directives: string[]): Promise<string> => {
    await node.kill9();
    const output = restart(node, '--snapshotter', 'no', ...directives);
    await node.waitReady();
    expect(await node.ask('GET', 'count')).toBe('201');
    await until('the outcome in the log', () => INSTALLED.test(output()) || REPLAYS.test(output()));
    expect(output()).not.toMatch(/the log was compacted/);
    return output();
  };
  await until('a start from the snapshot', async () => INSTALLED.test(await restarted()));

  expect(await restarted(...(await hangingStore(cluster)))).toMatch(REPLAYS);
  const rdb = filesBelow(store).find((name) => name.endsWith('data.rdb'))!;
  fs.truncateSync(rdb, 20);
  expect(await restarted()).toMatch(REPLAYS);
  removeWhole(store);
  expect(await restarted()).toMatch(REPLAYS);
});

test.each(['whole', 'compacted'] as const)(
  'a node with a %s log puts back an unanswered pop, although a later snapshot includes it',
  async (log) => {
    const { cluster } = await start(3, log === 'whole' ? [] : [2]);
    const [leader, successor, follower] = cluster.nodes as [TestNode, TestNode, TestNode];
    await (log === 'whole' ? save(cluster) : compact(cluster, [follower]));
    // The leader ends the waits of a silent node after some seconds, so a very slow machine needs another try.
    await until('a pop for a node that has died', async () => {
      await follower.waitReady();
      await cluster.lead(leader);
      await leader.ask('DEL', 'q');
      const answer = (await follower.connect()).ask('BRPOP', 'q', 0).catch(() => 'closed');
      await until('the worker to wait', async () => (await follower.info('clients')).get('blocked_clients') === '1');
      follower.running.kill('SIGSTOP');
      await leader.ask('RPUSH', 'q', 'job');
      const isPopped = (await leader.ask('LLEN', 'q')) === 0;
      // This leader would return the element by itself. Its successor leaves that to the follower.
      const [handover] = await Promise.allSettled([leader.ask('HOLDFAST', 'TRANSFER', successor.name)]);
      await follower.kill9();
      expect(await answer).toBe('closed');
      await save(cluster);
      follower.start();
      await follower.waitReady();
      await until('the job to be back', async () => (await leader.ask('LLEN', 'q')) === 1);
      return isPopped && handover.status === 'fulfilled';
    });
    expect(await follower.ask('LRANGE', 'q', 0, -1)).toEqual(['job']);
  },
);

async function restartInTurn(fault: 'refuses' | 'hangs'): Promise<void> {
  const { cluster, store } = await start(3, [0, 1, 2]);
  const load = new Load(cluster.nodes, { writersPerNode: 1, lanesPerWriter: 1 });
  onTestFinished(() => load.stop());
  load.start();
  await load.more(100);
  await compact(cluster, cluster.nodes);

  fs.renameSync(store, `${store}.away`);
  const directives = fault === 'hangs' ? await hangingStore(cluster) : [];
  for (const node of cluster.nodes) {
    await node.stop();
    const output = restart(node, ...directives);
    await until(`${node.name} to copy a peer's data`, () => COPIED.test(output()));
    await load.flowing(cluster.nodes);
  }

  // The copies are on the nodes' disks, so the cluster now survives a crash of all nodes too.
  await Promise.all(cluster.nodes.map((node) => node.kill9()));
  for (const node of cluster.nodes) node.start(...directives);
  await load.flowing(cluster.nodes);

  fs.renameSync(`${store}.away`, store);
  if (fault === 'hangs') {
    await Promise.all(cluster.nodes.map((node) => node.kill9()));
    for (const node of cluster.nodes) node.start();
    await load.flowing(cluster.nodes);
  }
  await until('a snapshot in the store that is back', async () => (await cluster.node(0).ask('SAVE')) === 'OK');
  for (const { name, dir } of cluster.nodes)
    await until(`${name} to remove its copy`, () => fs.readdirSync(path.join(dir, 'fetched')).length === 0);
  await load.stop();
  expect(load.faults((await cluster.agree()).dump)).toEqual([]);
}

test('a rolling restart loses no write while the object store refuses', () => restartInTurn('refuses'));

test('a rolling restart loses no write while the object store hangs', { tags: ['long'] }, () => restartInTurn('hangs'));
