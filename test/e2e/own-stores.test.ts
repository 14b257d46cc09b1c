// Nodes of which none has an object-store configured: one snapshotter does for all, every log is cut, and what a disk
// has spoiled or lost of a snapshot comes from a peer again.
// Tier: all
import fs from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { startCluster } from './lib/cluster.ts';
import type { TestNode } from './lib/node-process.ts';
import { until } from './lib/until.ts';

const CUT = /the log was compacted/;
const DIRECTIVES = ['--log-keep-bytes', '0', '--log-keep-bytes-max', '0'];

async function write(node: TestNode, keys: number): Promise<void> {
  await node.withClient((client) =>
    client.pipeline(Array.from({ length: keys }, (_, i) => ['SET', `key:${i}`, `${i}:${'x'.repeat(500)}`])),
  );
}

test('logs are cut without an object-store; a damaged snapshot and a lost one are fetched again', async () => {
  const cluster = await startCluster({ ownStores: true, directives: DIRECTIVES });
  const leader = await cluster.leader();
  await write(leader, 4000);
  // A follower that lags at the leader's cut would install the snapshot, and have nothing to cut.
  await cluster.agree();
  await leader.save();
  await until('every log to be cut', () => cluster.nodes.every((node) => CUT.test(node.output)));
  expect(cluster.nodes.filter((node) => /snapshotter started/.test(node.output))).toEqual([leader]);
  expect(leader.output).not.toMatch(/this node's object store/);
  await write(leader, 10);
  const { dump } = await cluster.agree();

  await Promise.all(cluster.nodes.map((node) => node.kill9()));
  const [spoiled, lost] = cluster.nodes.filter((node) => node !== leader) as [TestNode, TestNode];
  const root = path.join(spoiled.dir, 'fetched');
  const data = path.join(root, fs.readdirSync(root)[0]!, 'data');
  const bytes = fs.readFileSync(data);
  bytes[bytes.length >> 1]! ^= 1;
  fs.writeFileSync(data, bytes);
  removeWhole(path.join(lost.dir, 'fetched'));
  for (const node of cluster.nodes) node.start();
  await cluster.waitReady(90_000);
  for (const node of [spoiled, lost])
    expect(node.output).toMatch(/the snapshot that this node starts from is damaged or missing/);
  expect((await cluster.agree()).dump).toEqual(dump);
});

test('a node alone cuts its log too, and restarts from its own folder', async () => {
  const {
    nodes: [node],
  } = (await startCluster({ nodes: 1, ownStores: true, directives: DIRECTIVES })) as unknown as { nodes: [TestNode] };
  await write(node, 2000);
  await node.save();
  await until('its log to be cut', () => CUT.test(node.output));
  await node.kill9();
  node.start();
  await node.waitReady();
  expect(node.output).toMatch(/loading a snapshot.*from=\S*snapshots/);
  expect(await node.ask('DBSIZE')).toBe(2000);
});

test('a new password, and then a user of its own, reach the snapshotter that runs', async () => {
  const {
    nodes: [node],
  } = (await startCluster({ nodes: 1, ownStores: true })) as unknown as { nodes: [TestNode] };
  await write(node, 10);
  await node.save();
  const client = await node.connect();
  const savesAnew = async (): Promise<void> => {
    await client.ask('CLIENT', 'KILL', 'TYPE', 'normal');
    await client.ask('INCR', 'counter');
    expect(await client.ask('SAVE')).toBe('OK');
  };
  expect(await client.ask('CONFIG', 'SET', 'requirepass', 'first')).toBe('OK');
  await savesAnew();
  expect(await client.ask('ACL', 'SETUSER', 'keeper', 'on', '>second', '~*', '&*', '+@all')).toBe('OK');
  expect(await client.ask('CONFIG', 'SET', 'masteruser', 'keeper', 'masterauth', 'second')).toBe('OK');
  expect(await client.ask('ACL', 'SETUSER', 'default', 'resetpass', '>third')).toBe('OK');
  await savesAnew();
  client.close();
});
