// An upgrade with machine-version-hold: forward, back to the previous release, forward again, and finished.
// Tier: all
import fs from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { MACHINE_VERSION, MACHINE_VERSION_FLOOR } from '../../src/base/machine-version.ts';
import { Prng } from '../../src/base/prng.ts';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { freshSeed } from '../lib/seeds.ts';
import { anyWrites } from './lib/any-writes.ts';
import { startCluster } from './lib/cluster.ts';
import { Load } from './lib/load.ts';
import { runHoldfast, type TestNode } from './lib/node-process.ts';
import { previousRelease } from './lib/older-build.ts';
import { Shards } from './lib/shards.ts';
import { until } from './lib/until.ts';
import {
  complaintsOf,
  finishAt,
  HOLD,
  restartWith,
  untilFinished,
  untilUnencrypted,
  untilVersion,
} from './lib/upgrades.ts';

const HELD_BY_ALL = `${MACHINE_VERSION_FLOOR} n1,n2,n3`;

const versionsOf = async (node: TestNode): Promise<unknown[]> => {
  const info = await node.info();
  return ['machine_version', 'machine_version_held_by'].map((name) => info.get(name));
};

/** Sends writes of every kind in a database that the load does not use. */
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
  const older = previousRelease(context);
  const seed = freshSeed();
  const directives = ['--enable-debug-command', 'local', '--cluster-secret', 'a secret of this test'];
  const cluster = await startCluster({ cold: true, directives, ownStores: true });
  const store = path.join(cluster.dir, 'store');
  fs.mkdirSync(store);
  const withStore = ['--object-store', store, '--archive-interval-seconds', '1'];
  const start = (node: TestNode): unknown => node.start(...withStore);
  for (const node of cluster.nodes) [node.main, node.env] = [older, HOLD];
  await Promise.all(cluster.nodes.map((node) => node.init()));
  cluster.nodes.forEach(start);
  await cluster.waitReady();
  const [first, second] = [cluster.node(0), cluster.node(1)];
  await untilVersion(cluster.nodes, MACHINE_VERSION_FLOOR);
  const load = new Load(cluster.nodes, { writersPerNode: 1, lanesPerWriter: 3 });
  load.start();
  const restart = async (node: TestNode, main: string | undefined): Promise<void> => {
    await restartWith(node, main, ...withStore);
    await load.more(100);
  };

  /** Lets a node lead members of the other release, through a snapshot and its checkpoint. */
  const leadOthers = async (node: TestNode): Promise<void> => {
    await cluster.lead(node);
    await load.more(100);
    await node.save();
  };

  await restart(first, undefined);
  await leadOthers(first);
  expect(await finishAt(first)).toMatch(/cannot be finished, and nothing was changed/);
  for (const node of cluster.nodes.slice(1)) await restart(node, undefined);
  await until('all holds', async () => (await versionsOf(first)).join(' ') === HELD_BY_ALL);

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

  await untilUnencrypted(second, []);
  await restart(first, older);
  await leadOthers(first);
  await untilUnencrypted(second, [first]);
  for (const node of cluster.nodes.slice(1)) await restart(node, older);
  await writeEverything(first, seed + 2);
  const restored = await until('the archive to have the proof', async () => {
    const dir = path.join(cluster.dir, `restored-${performance.now()}`);
    const args = ['restore', '--store', store, '--at', String(proofIndex), '--dir', dir];
    const { exit, output } = await runHoldfast(args, undefined, older);
    if (exit.code !== 0) throw new Error(output);
    return output;
  });
  expect(restored).toMatch(new RegExp(`from snapshot at entry [^]*restored to entry ${proofIndex} `));
  expect(restored).not.toMatch(/damaged|cannot/);

  for (const node of cluster.nodes) await restart(node, undefined);
  await until('all holds', async () => (await versionsOf(first)).join(' ') === HELD_BY_ALL);
  await untilFinished(first);
  expect(await finishAt(first)).toBe(`0 the cluster was already at machine version ${MACHINE_VERSION}`);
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
  expect(complaintsOf(cluster.nodes)).toEqual([]);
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
