// Snapshots without a second copy of the data, on real processes.
// Tier: all
import fs from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { KiB, MiB } from '../../src/base/limits.ts';
import { filesBelow } from '../../src/platform/changing-files.ts';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { needs } from '../lib/needs.ts';
import { flipBit } from '../lib/temp-dir.ts';
import { type Cluster, startCluster, tempDir } from './lib/cluster.ts';
import { runHoldfast, type TestNode } from './lib/node-process.ts';
import { until } from './lib/until.ts';

const WRITTEN = /this node has written a snapshot/;
const CUT = /the log was compacted/;
const PATIENT = ['--election-timeout-ms', '3000'];

function sharedStore(): string {
  const dir = tempDir();
  onTestFinished(() => removeWhole(dir));
  return dir;
}

/** Adds keys of 64 KiB by a script, which spares the log and the network the bytes. */
async function fill(node: TestNode, megabytes: number, prefix = 'k'): Promise<void> {
  const script = `for i = 1, 160 do redis.call('SET', ARGV[1] .. i, string.rep(ARGV[1], 65536 / #ARGV[1])) end`;
  for (let i = 0; i < megabytes / 10; i++) await node.ask('EVAL', script, 0, `${prefix}${i}:`);
}

const snapshotterOf = (node: TestNode): number =>
  Number([...node.output.matchAll(/snapshotter started.* pid=(\d+)/g)].at(-1)?.[1]);

const peakBytes = (pid: number): number =>
  Number(/^VmHWM:\s+(\d+) kB/m.exec(fs.readFileSync(`/proc/${pid}/status`, 'latin1'))![1]) * KiB;

const snapshotsIn = (store: string): string[] => filesBelow(store).filter((name) => name.endsWith('manifest.json'));

const damageNewest = (store: string): void =>
  flipBit(path.join(path.dirname(snapshotsIn(store).at(-1)!), 'data.rdb'), MiB, 0);

async function verified(store: string, ...more: string[]): Promise<void> {
  const { exit, output } = await runHoldfast(['snapshot', 'verify', '--store', store, ...more]);
  expect(exit.code, output).toBe(0);
}

/** Returns the nodes whose snapshotter last logged this state; one that is still starting has neither. */
const inState = (cluster: Cluster, state: string): TestNode[] =>
  cluster.alive.filter(({ output }) => output.match(/tailing the log(?! of)|this one idles/g)?.at(-1) === state);
const working = (cluster: Cluster): TestNode[] => inState(cluster, 'tailing the log');
const idling = (cluster: Cluster): TestNode[] => inState(cluster, 'this one idles');

test(
  'a follower writes the snapshot under writes, one snapshotter stores it, and none holds the data',
  { timeout: 900_000 },
  async (context) => {
    needs(context, 'procfs');
    const store = sharedStore();
    const keyFile = path.join(sharedStore(), 'keys');
    fs.writeFileSync(keyFile, `one ${'ab'.repeat(32)}\n`, { mode: 0o600 });
    const cluster = await startCluster({
      directives: [...PATIENT, '--object-store', store, '--object-store-key-file', keyFile, '--disk-encryption', 'yes'],
    });
    await fill(await cluster.leader(), 250);
    await until('one snapshotter to work', () => working(cluster).length === 1 && idling(cluster).length === 2);
    const leader = await cluster.leader();
    let isSaved = false;
    const writing = (async () => {
      for (let i = 0; !isSaved; i++) await leader.ask('APPEND', `k${24 - (i % 25)}:${1 + (i % 160)}`, 'more');
    })();
    await leader.save().finally(() => (isSaved = true));
    await writing;
    const writers = cluster.nodes.filter(({ output }) => WRITTEN.test(output));
    expect([writers.length, writers.includes(leader), snapshotsIn(store).length]).toEqual([1, false, 1]);
    expect(writers[0]!.output).toMatch(/has written a snapshot.* spilledBytes=[1-9]/);
    expect(fs.readdirSync(writers[0]!.dir).filter((name) => name.includes('spill'))).toEqual([]);
    for (const node of cluster.nodes) expect(peakBytes(snapshotterOf(node))).toBeLessThan(220 * MiB);

    // Another snapshotter takes over when the working one's machine is lost.
    await working(cluster)[0]!.kill9();
    await cluster.leader();
    await until('another snapshotter to work', () => working(cluster).length === 1);
    await (await cluster.leader()).ask('FLUSHALL');
    await until('a second snapshot', async () => (await (await cluster.leader()).ask('SAVE')) === 'OK');
    await verified(store, '--key-file', keyFile);
    expect((await runHoldfast(['snapshot', 'verify', '--store', store])).output).toContain('use --key-file');
    expect((await runHoldfast(['snapshot', 'verify', '--all', '--store', store])).output).toContain(
      'give a --key-file',
    );
  },
);

test('a single node writes its own snapshots', async () => {
  const node = (await startCluster({ nodes: 1, ownStores: true })).node(0);
  await fill(node, 10);
  await node.save();
  expect(node.output).toMatch(WRITTEN);
  await verified(path.join(node.dir, 'objects'));
});

test('a member without memory for two copies drops its data for a snapshot, but has a damaged one replaced', async () => {
  const store = sharedStore();
  const cluster = await startCluster({
    directives: [
      ...PATIENT,
      '--object-store',
      store,
      '--enable-debug-command',
      'yes',
      '--log-keep-bytes',
      '0',
      '--log-keep-bytes-max',
      '0',
    ],
    nodeDirectives: (place) =>
      place === 0 ? [] : ['--snapshotter', 'no', ...(place === 2 ? ['--memory-limit', '330mb'] : [])],
  });
  const [first, , small] = cluster.nodes as [TestNode, TestNode, TestNode];
  await cluster.lead(first);
  await fill(first, 50);
  await cluster.sameDigest();
  await small.kill9();
  // A log of a few bytes is not compacted.
  for (const value of ['v'.repeat(MiB), 'w'.repeat(MiB), 'yes']) await first.ask('SET', 'missed', value);
  await first.save();
  await first.running.says(CUT);
  damageNewest(store);
  const running = small.start();
  await running.says(/dropping them[^]*replaced by a copy of a peer's data.*does not match the SHA-256/);
  await running.says(/the snapshot is installed/);
  await small.waitReady();
  expect(await small.ask('GET', 'missed')).toBe('yes');
  await cluster.sameDigest();

  await until('a replacement', () => snapshotsIn(store).length > 1);
  await small.kill9();
  // Without its copy, the node must start from the store.
  removeWhole(path.join(small.dir, 'fetched'));
  damageNewest(store);
  await small.start().says(/a damaged or lost snapshot was rebuilt/);
  await until('a replacement', () => snapshotsIn(store).length > 2);
  await small.running.says(/the snapshot is installed/);
  await small.waitReady();
  await cluster.sameDigest();
  expect(snapshotsIn(store)).toHaveLength(3);
});

/** Starts nodes whose logs begin behind a snapshot. Only the first has a snapshotter. */
async function compactedCluster(nodes = 3): Promise<{ cluster: Cluster; store: string }> {
  const store = sharedStore();
  const cluster = await startCluster({
    nodes,
    directives: [...PATIENT, '--object-store', store, '--log-keep-bytes', '0', '--log-keep-bytes-max', '0'],
    nodeDirectives: (place) => (place === 0 ? [] : ['--snapshotter', 'no']),
  });
  const first = cluster.node(0);
  for (const key of ['a', 'b', 'c']) await first.ask('SET', key, key.repeat(MiB));
  await cluster.agree();
  await first.save();
  for (const node of cluster.nodes) await node.running.says(CUT);
  await first.ask('SET', 'later', 'yes');
  return { cluster, store };
}

test('a node that restarts on a damaged snapshot and a gap in the archive waits for a new snapshot', async () => {
  const { cluster, store } = await compactedCluster();
  const { dump } = await cluster.agree();
  const node = cluster.node(2);
  await node.kill9();
  damageNewest(store);
  fs.rmSync(filesBelow(store).find((name) => name.endsWith('.segment'))!);
  await node.start().says(/this node needs a snapshot to start[^]*the snapshot is installed/);
  await node.waitReady();
  expect((await cluster.agree()).dump).toEqual(dump);
  await until('a replacement', () => snapshotsIn(store).length === 2);
});

test('a cluster whose nodes all restart on a damaged snapshot rebuilds it from the archive', async () => {
  const { cluster, store } = await compactedCluster();
  const { dump } = await cluster.agree();
  await Promise.all(cluster.nodes.map((node) => node.kill9()));
  damageNewest(store);
  for (const node of cluster.nodes) node.start();
  await cluster.waitReady();
  expect((await cluster.agree()).dump).toEqual(dump);
  expect(cluster.nodes.map(({ output }) => output).join()).toContain('a damaged or lost snapshot was rebuilt');
  await until('a new snapshot', async () => (await cluster.node(0).ask('SAVE')) === 'OK');
  await verified(store);
});

test('a node that has rebuilt a lost snapshot has a new one made', async () => {
  const { cluster, store } = await compactedCluster(1);
  const { dump } = await cluster.agree();
  await cluster.node(0).kill9();
  removeWhole(path.dirname(snapshotsIn(store)[0]!));
  cluster.node(0).start();
  await cluster.waitReady();
  await until('a new snapshot', () => snapshotsIn(store).length > 0);
  expect((await cluster.agree()).dump).toEqual(dump);
});

test('a snapshotter that hangs ends with its node', async () => {
  const cluster = await startCluster({ nodes: 1, directives: ['--object-store', sharedStore()] });
  const node = await cluster.leader();
  const { running } = node;
  await running.says(/snapshotter started.* pid=\d+\s/);
  const pid = snapshotterOf(node);
  process.kill(pid, 'SIGSTOP');
  onTestFinished(() => {
    if (running.exit === undefined) process.kill(pid, 'SIGKILL');
  });
  // The node counts as stopped once its output is closed, which the snapshotter shares.
  expect(await node.stop()).toEqual({ code: 0, signal: null });
});
