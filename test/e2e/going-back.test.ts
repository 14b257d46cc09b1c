// An upgrade with machine-version-hold: forward, back to the earlier release, forward again, and finished.
// Tier: all
import fs from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { MACHINE_VERSION } from '../../src/base/machine-version.ts';
import { Prng } from '../../src/base/prng.ts';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { freshSeed } from '../lib/seeds.ts';
import { anyWrites } from './lib/any-writes.ts';
import { startCluster } from './lib/cluster.ts';
import { Load } from './lib/load.ts';
import { runHoldfast, type TestNode } from './lib/node-process.ts';
import { olderBuild, VERSION_10_COMMIT, VERSION_12_COMMIT, VERSION_14_COMMIT } from './lib/older-build.ts';
import { keyOfShard, Shards } from './lib/shards.ts';
import { until } from './lib/until.ts';

const HOLD = { ...process.env, HOLDFAST_MACHINE_VERSION_HOLD: 'yes' };

const versionsOf = async (node: TestNode): Promise<unknown[]> => {
  const info = await node.info();
  return ['machine_version', 'machine_version_held_by'].map((name) => info.get(name));
};

/** Sends writes of every kind in a database that the load does not use, and the ones that version 11 has changed. */
async function writeEverything(node: TestNode, seed: number): Promise<void> {
  const random = new Prng(seed, 1);
  await node.withClient(async (client) => {
    const groups = Array.from({ length: 200 }, () => anyWrites({ random, timeMs: Date.now(), appliedIndex: 1 }));
    const harmless = groups.filter((commands) => !/FLUSH|SWAPDB|\b(MOVE|DB|SELECT|CONFIG)\b/i.test(commands.join(' ')));
    await client.pipeline([['SELECT', 5], ...harmless.flat()]);
    await client.pipeline([
      ['WATCH', 'watched'],
      ['MULTI'],
      ['SET', 'watched', 1],
      ['PUBLISH', 'news', 'in a transaction'],
      ['EXEC'],
      ['EVAL', "return redis.call('XADD', KEYS[1], '*', 'at', redis.call('TIME')[2])", 1, 'events'],
      ['JSON.SET', 'document', '$', '{"a":[1,2]}'],
      ['HOLDFAST', 'ONCE', `id-${seed}`, 'INCR', 'once'],
    ]);
  });
}

test('under load, a held upgrade goes back and forward without losing a write, until it is finished', async (context) => {
  const older = olderBuild(VERSION_10_COMMIT);
  if (older === undefined) context.skip(`the git history has no ${VERSION_10_COMMIT}`);
  const seed = freshSeed();
  const cluster = await startCluster({ cold: true, directives: ['--enable-debug-command', 'local'], ownStores: true });
  const store = path.join(cluster.dir, 'store');
  fs.mkdirSync(store);
  const start = (node: TestNode): unknown => node.start('--object-store', store, '--archive-interval-seconds', '1');
  for (const node of cluster.nodes) [node.main, node.env] = [older, HOLD];
  await Promise.all(cluster.nodes.map((node) => node.init()));
  cluster.nodes.forEach(start);
  await cluster.waitReady();
  const [first, second] = [cluster.node(0), cluster.node(1)];
  await until('machine version 10', async () => (await versionsOf(first))[0] === '10');
  const load = new Load(cluster.nodes, { writersPerNode: 1, lanesPerWriter: 3 });
  load.start();
  const finish = (): ReturnType<typeof runHoldfast> =>
    runHoldfast(['upgrade', '--finish', '--to', `127.0.0.1:${first.port}`]);
  const restart = async (node: TestNode, main: string | undefined): Promise<void> => {
    await node.stop();
    node.main = main;
    start(node);
    await node.waitReady();
    await load.more(100);
  };

  await restart(first, undefined);
  expect((await finish()).output).toMatch(/cannot be finished, and nothing was changed/);
  for (const node of cluster.nodes.slice(1)) await restart(node, undefined);
  await until('all holds', async () => (await versionsOf(first)).join(' ') === '10 n1,n2,n3');

  // The new release writes all that it can: entries, a snapshot, the archive, and a whole directory.
  await writeEverything(first, seed);
  const blocked = await second.connect();
  const popped = blocked.send('BLPOP', 'nothing', 0).catch(() => 'closed');
  await first.save();
  await writeEverything(second, seed + 1);
  await second.kill9();
  expect(await popped).toBe('closed');
  removeWhole(second.dir);
  await second.init('--rejoin', 'yes');
  start(second);
  await second.running.says(/this node is a full member again/);
  await first.ask('SET', 'proof', 'written by the new release');
  const proofIndex = await first.appliedIndex();

  for (const node of cluster.nodes) await restart(node, older);
  await writeEverything(first, seed + 2);
  const restored = await until('the archive to have the proof', async () => {
    const dir = path.join(cluster.dir, `restored-${performance.now()}`);
    const args = ['restore', '--from', store, '--to-index', String(proofIndex), '--dir', dir];
    const { exit, output } = await runHoldfast(args, undefined, older);
    if (exit.code !== 0) throw new Error(output);
    return output;
  });
  expect(restored).toMatch(new RegExp(`from snapshot at entry [^]*restored to entry ${proofIndex} `));
  expect(restored).not.toMatch(/damaged|cannot/);

  for (const node of cluster.nodes) await restart(node, undefined);
  await until('all holds', async () => (await versionsOf(first)).join(' ') === '10 n1,n2,n3');
  await until('the upgrade to be finished', async () => (await finish()).exit.code === 0);
  expect((await finish()).output).toBe(`the cluster was already at machine version ${MACHINE_VERSION}\n`);
  await load.more(100);
  await load.stop();
  for (const node of cluster.nodes)
    await until('the version to rise', async () => (await versionsOf(node)).join(' ') === `${MACHINE_VERSION} `);
  console.log(`seed ${seed}: ${load.summary}`);
  await cluster.sameDigest();
  // Keys that expire meanwhile would make the dumps differ.
  await first.withClient((client) => client.pipeline([['SELECT', 5], ['FLUSHDB']]));
  const { dump } = await cluster.agree();
  expect(load.faults(dump)).toEqual([]);
  expect(dump.get('0/proof')).toBe('-1 written by the new release');
  // An old process that cannot read a file would say so, and might recover from its peers.
  expect(cluster.nodes.flatMap(({ output }) => output.match(/.*(damaged|malformed|differ from).*/g) ?? [])).toEqual([]);
});

test.for([VERSION_12_COMMIT, VERSION_14_COMMIT])(
  'reliable-pops waits for the end of the upgrade, so that %s can still take over',
  async (commit, context) => {
    const older = olderBuild(commit);
    if (older === undefined) context.skip(`the git history has no ${commit}`);
    const cluster = await startCluster({ nodes: 1, cold: true, ownStores: true });
    const node = cluster.node(0);
    [node.main, node.env] = [older, { ...HOLD, HOLDFAST_RELIABLE_POPS: 'queue:* other' }];
    await cluster.initAndStart();
    const restart = async (main: string | undefined): Promise<void> => {
      await node.ask('INCR', 'restarts');
      await node.ask('SAVE');
      await node.stop();
      node.main = main;
      node.start();
      await node.waitReady();
    };
    const patterns = async (): Promise<unknown> => ((await node.ask('CONFIG', 'GET', 'reliable-pops')) as unknown[])[1];

    await restart(undefined);
    await node.running.says(/reliable-pops is not in force yet/);
    expect(await patterns()).toBe('');
    await restart(older);
    await restart(undefined);
    expect((await runHoldfast(['upgrade', '--finish', '--to', `127.0.0.1:${node.port}`])).exit.code).toBe(0);
    expect(await patterns()).toBe('queue:* other');
    node.env = HOLD;
    await restart(undefined);
    expect([await patterns(), await node.ask('GET', 'restarts')]).toEqual(['queue:* other', '4']);
    expect(node.output).not.toMatch(/damaged|malformed|differ from/);
  },
);

test('a held upgrade of shards is finished in all of them, or in none', async (context) => {
  const older = olderBuild(VERSION_10_COMMIT);
  if (older === undefined) context.skip(`the git history has no ${VERSION_10_COMMIT}`);
  const shards = new Shards();
  onTestFinished(() => shards.dispose());
  for (const slots of ['0-8191', '8192-16383'])
    await shards.add({ nodes: 1, cold: true, directives: ['--shard-slots', slots] });
  const nodes = shards.clusters.map((cluster) => cluster.node(0));
  for (const node of nodes) [node.main, node.env] = [older, HOLD];
  await Promise.all(shards.clusters.map((cluster) => cluster.initAndStart()));
  await shards.whole();
  for (const [place, node] of nodes.entries()) {
    await until('machine version 10', async () => (await versionsOf(node))[0] === '10');
    await node.ask('SET', keyOfShard(place, 2), 'kept');
  }
  const finish = (): ReturnType<typeof runHoldfast> =>
    runHoldfast(['upgrade', '--finish', '--to', `127.0.0.1:${nodes[0]!.port}`]);
  const upgrade = async (node: TestNode): Promise<void> => {
    await node.stop();
    node.main = undefined;
    node.start();
    await node.waitReady();
    await shards.whole();
    await until('its hold', async () => (await versionsOf(node)).join(' ') === '10 n1');
  };

  await upgrade(nodes[0]!);
  expect((await finish()).output).toMatch(/cannot be finished, and nothing was changed: .*s2/);
  expect(await versionsOf(nodes[0]!)).toEqual(['10', 'n1']);
  await upgrade(nodes[1]!);
  expect((await finish()).output.trim().split('\n')).toEqual(
    ['s1', 's2'].map((name) => `shard ${name} has risen to machine version ${MACHINE_VERSION}`),
  );
  for (const [place, node] of nodes.entries()) {
    expect(await versionsOf(node)).toEqual([String(MACHINE_VERSION), '']);
    expect(await node.ask('GET', keyOfShard(place, 2))).toBe('kept');
  }
});

test('an upgrade is not finished while some slots are with a shard that nobody knows', async () => {
  const shards = new Shards();
  onTestFinished(() => shards.dispose());
  const cluster = await shards.add({ nodes: 1, directives: ['--shard-slots', '0-8191'] });
  await cluster.initAndStart();
  const finish = ['upgrade', '--finish', '--to', `127.0.0.1:${cluster.node(0).port}`];
  await until('the refusal', async () =>
    (await runHoldfast(finish)).output.includes('nothing was changed: no shard has the slots 8192-16383'),
  );
});
