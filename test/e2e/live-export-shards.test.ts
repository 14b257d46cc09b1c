// `holdfast export` from shards, and into a Redis Cluster.
// Tier: all
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import { DIGEST_AS_REDIS_7, Oracle, oracleMissing } from '../commands/oracle.ts';
import { freshSeed } from '../lib/seeds.ts';
import { startCluster } from './lib/cluster.ts';
import type { TestNode } from './lib/node-process.ts';
import { cutOver, ended, expectSameData, RedisCluster, writeToAll, startExport } from './lib/redis-cluster.ts';
import { keyOfShard, sharedShards, slotOfKey } from './lib/shards.ts';
import { until } from './lib/until.ts';

const LIBRARY = "#!lua name=lib\nredis.register_function('seven', function() return 7 end)";

/** Exports under random writes, which every node of `nodes` is sent. */
async function exportUnderWrites(nodes: readonly TestNode[], target: RedisCluster): Promise<void> {
  const seed = Number(process.env['SEED'] ?? freshSeed());
  const random = new Prng(seed);
  const clients = await Promise.all(nodes.map((node) => node.connect()));
  const write = (): Promise<void> => writeToAll(clients, random);
  await write();
  const run = startExport(nodes.at(-1)!, target.masters[1]!);
  await write();
  await run.says(/all data are copied to the 3 masters of/);
  for (let round = 0; round < 4; round++) await write();
  await cutOver(run);
  await expectSameData(nodes, target.masters, `with seed ${seed}`);
}

describe.skipIf(oracleMissing !== undefined)('a live export', () => {
  const shards = sharedShards({ nodes: [1, 1], directives: DIGEST_AS_REDIS_7 });
  const target = new RedisCluster();
  const nodes = (): TestNode[] => shards.alive;
  beforeAll(async () => void (await target.start(3)));
  beforeEach(async () => {
    await target.renew();
    onTestFinished(async () => void (await Promise.all(nodes().map((node) => node.ask('HOLDFAST', 'WRITABLE')))));
  });
  afterAll(() => target.dispose());

  test('moves two shards into three masters under random writes', () => exportUnderWrites(nodes(), target));

  test('moves one cluster, whose commands cross slots, into three masters', async () => {
    const cluster = await startCluster({ nodes: 1, directives: ['--cluster-enabled', 'yes', ...DIGEST_AS_REDIS_7] });
    await exportUnderWrites(cluster.nodes, target);
  });

  test("moves shards into one redis-server, with a lost connection, one shard's FLUSHALL, and a key that has expired there too early", async () => {
    const server = await Oracle.start();
    onTestFinished(() => server.stop());
    const [[first, second], low, high] = [nodes() as [TestNode, TestNode], keyOfShard(0, 2), keyOfShard(1, 2)];
    await server.one('SET', 'stray', 1);
    expect(await ended(startExport(first, server), 1)).toContain('is not empty; --flush deletes its data');
    await Promise.all([first.ask('SET', low, 1), second.ask('SET', high, 1)]);
    const run = startExport(first, server, '--flush');
    await run.says(/all data are copied .* replicating from the 2 shards of/);
    const from = run.output.length;
    await second.ask('CLIENT', 'KILL', 'TYPE', 'replica');
    await run.says(/is lost[^]*all data are copied/, { from });
    await first.ask('FLUSHALL');
    await first.ask('FUNCTION', 'LOAD', 'REPLACE', LIBRARY);
    // The export stands still between a deadline and its extension, which the source applies in time.
    const client = await second.connect();
    run.kill('SIGSTOP');
    const deadlineMs = await until('a deadline that is extended in time', async () => {
      const atMs = Date.now() + 300;
      await client.ask('SET', high, 5, 'PXAT', atMs);
      return (await client.ask('PERSIST', high)) === 1 && atMs;
    });
    await client.ask('INCR', high);
    await until('the first deadline', () => Date.now() > deadlineMs);
    run.kill('SIGCONT');
    await cutOver(run);
    expect(await server.wire([['GET', high], ['DBSIZE'], ['FCALL', 'seven', 0]])).toEqual([
      '$1\r\n6\r\n',
      ':1\r\n',
      ':7\r\n',
    ]);
  });

  test('stops when a slot of the target migrates, and lets the source go on', async () => {
    const [source, taker] = [target.masters[0]!, target.masters[1]!];
    const key = keyOfShard(0, 3);
    const run = startExport(nodes()[0]!, source);
    await run.says(/all data are copied/);
    await source.client.ask('CLUSTER', 'SETSLOT', slotOfKey(key), 'MIGRATING', taker.id);
    onTestFinished(async () => void (await source.client.ask('CLUSTER', 'SETSLOT', slotOfKey(key), 'STABLE')));
    await nodes()[0]!.ask('SET', key, 1);
    run.kill('SIGUSR2');
    expect(await ended(run, 1)).toMatch(/slot \d+ is migrating from or to .* nothing was cut over/);
    expect(await nodes()[0]!.ask('INCR', key)).toBe(2);
  });
});
