// With one member down and another behind the log, no new snapshot can be made: its checkpoint would have no majority.
// The member that is behind must get its data although the newest snapshot is damaged or lost.
// Tier: all
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { MiB } from '../../src/base/limits.ts';
import { filesBelow } from '../../src/platform/changing-files.ts';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { flipBit } from '../lib/temp-dir.ts';
import { type Cluster, type ClusterOptions, startCluster, tempDir } from './lib/cluster.ts';
import type { TestNode } from './lib/node-process.ts';
import { until } from './lib/until.ts';

const COMPACTING = ['--log-keep-bytes', '0', '--log-keep-bytes-max', '0'];
const NO_SNAPSHOTTER = ['--snapshotter', 'no'];
const REBUILT = /a damaged or lost snapshot was rebuilt/;

/** Returns the files below a folder whose paths match. */
const partsIn = (folder: string, name: RegExp): string[] => filesBelow(folder).filter((file) => name.test(file));

const compactedTo = ({ output }: TestNode): number =>
  Number([...output.matchAll(/compacted up to a published snapshot to=(\d+)/g)].at(-1)?.[1] ?? 0);

/** Repeats the write while a new leader is elected. */
const write = (node: TestNode, key: string, value: string): Promise<unknown> =>
  until('a write', async () => (await node.ask('SET', key, value)) === 'OK');

/** Starts three nodes. Only the first has a snapshotter, so that no snapshot waits for the node that is stopped. */
async function start(options: ClusterOptions): Promise<Cluster> {
  const cluster = await startCluster({ ...options, nodeDirectives: (place) => (place === 0 ? [] : NO_SNAPSHOTTER) });
  await cluster.lead(cluster.node(0));
  return cluster;
}

/** Stops the third node, compacts the other logs behind a snapshot that it lacks, and stops the first. */
async function leaveBehind({ nodes }: Cluster): Promise<[TestNode, TestNode, TestNode]> {
  const [n1, n2, n3] = nodes as [TestNode, TestNode, TestNode];
  await n3.kill9();
  await write(n1, 'missed', 'yes');
  const missedIndex = await n1.appliedIndex();
  for (const key of ['a', 'b', 'c']) await write(n1, key, key.repeat(MiB));
  await n1.save();
  await until('the logs to be compacted', () => [n1, n2].every((node) => compactedTo(node) >= missedIndex));
  await n1.kill9();
  return [n1, n2, n3];
}

async function expectServing(node: TestNode): Promise<void> {
  await node.waitReady(90_000);
  await write(node, 'later', 'yes');
  expect(await node.ask('STRLEN', 'c')).toBe(MiB);
}

function sharedStore(): string {
  const dir = tempDir();
  onTestFinished(() => removeWhole(dir));
  return dir;
}

test('a follower rebuilds a damaged snapshot from the archive', async () => {
  const store = sharedStore();
  const [, , n3] = await leaveBehind(await start({ directives: [...COMPACTING, '--object-store', store] }));
  for (const file of partsIn(store, /data\.rdb$/)) flipBit(file, MiB, 0);
  await n3.start().says(REBUILT);
  await expectServing(n3);
});

test('a witness that leads offers a damaged snapshot, and the only member with data rebuilds it', async () => {
  const store = sharedStore();
  const cluster = await startCluster({
    cold: true,
    directives: [...COMPACTING, '--object-store', store],
    nodeDirectives: (place) => [[], ['--member-data', 'no'], NO_SNAPSHOTTER][place]!,
  });
  const [n1, witness, n3] = cluster.nodes as [TestNode, TestNode, TestNode];
  for (const node of cluster.nodes) await node.init();
  for (const node of cluster.nodes) node.start();
  await Promise.all([n1.waitReady(), n3.waitReady()]);
  // The witness compacts without the third node only once it knows that the store is shared.
  await n1.ask('SET', 'first', 'f'.repeat(2 * MiB));
  await n1.save();
  await witness.running.says(/the log was compacted/);
  await leaveBehind(cluster);
  flipBit(partsIn(store, /data\.rdb$/).at(-1)!, MiB, 0);
  await n3.start().says(REBUILT);
  await expectServing(n3);
});

test('a leader that has rebuilt a lost snapshot still brings a follower up to date', async () => {
  const store = sharedStore();
  const [, n2, n3] = await leaveBehind(await start({ directives: [...COMPACTING, '--object-store', store] }));
  await n2.kill9();
  for (const file of partsIn(store, /manifest\.json$/)) removeWhole(path.dirname(file));
  await n2.start().says(REBUILT);
  n3.start();
  await expectServing(n3);
});

test("without a shared store, a follower copies the leader's data, and restarts from the copy", async () => {
  const [, n2, n3] = await leaveBehind(await start({ ownStores: true, directives: COMPACTING }));
  for (const file of partsIn(n2.dir, /\/data(\.rdb)?$/)) flipBit(file, MiB, 0);
  n3.start();
  await expectServing(n3);
  expect(n3.output).toMatch(/replaced by a copy of a peer's data/);
  await Promise.all([n2.kill9(), n3.kill9()]);
  for (const node of [n2, n3]) node.start();
  await expectServing(n2);
});
