// `holdfast import` from all masters of a Redis Cluster, and into shards.
// Tier: all
import fs from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { VALKEY_9, whyMissing } from '../../scripts/newer-servers.mjs';
import { Prng } from '../../src/base/prng.ts';
import { DIGEST_AS_REDIS_7, Oracle, oracleMissing } from '../commands/oracle.ts';
import { freshSeed } from '../lib/seeds.ts';
import { startCluster, tempDir } from './lib/cluster.ts';
import { runHoldfast, type TestNode } from './lib/node-process.ts';
import {
  cutOver,
  ended,
  expectSameData,
  RedisCluster,
  type RedisNode,
  writeToAll,
  startImport,
  startRedisCluster,
} from './lib/redis-cluster.ts';
import { RespClient } from './lib/resp.ts';
import { keyOfShard, sharedShards, slotOfKey } from './lib/shards.ts';
import { until } from './lib/until.ts';

const library = (name: string, result: number): string =>
  `#!lua name=${name}\nredis.register_function{function_name='${name}', callback=function() return ${result} end, flags={'no-writes'}}`;

async function startServer(): Promise<{ server: Oracle; client: RespClient; dir: string }> {
  const dir = tempDir();
  const server = await Oracle.start('--dir', dir, '--repl-diskless-sync-delay', '0');
  onTestFinished(() => server.stop().then(() => fs.rmSync(dir, { recursive: true, maxRetries: 10 })));
  return { server, dir, client: await RespClient.connect(server.port) };
}

const count = async (cluster: RedisCluster, keys = 200): Promise<void> =>
  void (await Promise.all(Array.from({ length: keys }, (_, i) => cluster.ask('INCR', `counter:${i}`))));

describe.skipIf(oracleMissing !== undefined)('a live import', () => {
  const shards = sharedShards({ nodes: [3, 1], directives: DIGEST_AS_REDIS_7 });
  const source = new RedisCluster();
  beforeAll(async () => void (await source.start(3)));
  beforeEach(() => source.renew());
  afterAll(() => source.dispose());
  const entry = (): TestNode => shards.shard(1).node(0);
  const targets = (): TestNode[] => shards.clusters.map((cluster) => cluster.alive[0]!);
  const arrived = (node: TestNode, key: string, value: string | null): Promise<boolean> =>
    until(`${key} to be ${value}`, async () => (await node.ask('GET', key)) === value);

  test('moves three masters into two shards under random writes, while a leader and the import itself are killed', async () => {
    const seed = Number(process.env['SEED'] ?? freshSeed());
    const random = new Prng(seed);
    const clients = source.masters.map(({ client }) => client);
    const write = (): Promise<void> => writeToAll(clients, random);
    await write();
    const first = startImport(source.masters[1]!, entry());
    await write();
    await first.says(/keys were copied; replicating from the 3 masters of/);
    await Promise.all([
      write(),
      shards
        .shard(0)
        .leader()
        .then((leader) => leader.kill9()),
    ]);
    await write();
    first.kill('SIGKILL');
    await first.exited;
    await write();
    const second = startImport(source.masters[2]!, entry());
    await second.says(/resuming the import/);
    await write();
    expect(await cutOver(second)).toContain('Writes are paused on every master');
    for (const { client, port } of source.masters) {
      const writer = await RespClient.connect(port);
      writer.send('FLUSHALL').catch(() => 'the connection is closed below');
      await until('a write to wait', async () =>
        ((await client.ask('INFO', 'clients')) as string).includes('blocked_clients:1'),
      );
      writer.close();
      await until('it to be gone', async () =>
        ((await client.ask('INFO', 'clients')) as string).includes('blocked_clients:0'),
      );
    }
    await source.onAll('CLIENT', 'UNPAUSE');
    await expectSameData(source.masters, targets(), `with seed ${seed}`);
  });

  test("takes one master's FLUSHALL for its slots only, leaves expiry to the source, and copies libraries once", async () => {
    const [flushed, other] = [source.masters[1]!, keyOfShard(0, 3, 'other')];
    const lapsed = keyOfShard(1, 3, 'lapsed');
    await source.onAll('FUNCTION', 'LOAD', library('old', 1));
    await count(source);
    const run = startImport(flushed, entry());
    await run.says(/200 keys were copied/);
    await flushed.client.ask('DEBUG', 'SET-ACTIVE-EXPIRE', 0);
    onTestFinished(async () => void (await flushed.client.ask('DEBUG', 'SET-ACTIVE-EXPIRE', 1)));
    await source.ask('SET', lapsed, 5, 'PX', 1);
    const probe = `{${lapsed}}:mark`;
    await source.ask('SET', probe, 1);
    await arrived(targets()[slotOfKey(probe) < 8192 ? 0 : 1]!, probe, '1');
    // A read meets the expired key, which stays. Each shard also has two keys of the import.
    await arrived(targets()[slotOfKey(probe) < 8192 ? 0 : 1]!, lapsed, null);
    const sizes = await Promise.all(targets().map((node) => node.ask('DBSIZE')));
    expect(Number(sizes[0]) + Number(sizes[1])).toBe(202 + 4);
    await flushed.client.pipeline([['MULTI'], ['SET', probe, 2], ['FLUSHALL'], ['INCR', lapsed], ['EXEC']]);
    await source.ask('SET', other, 1);
    await source.onAll('FUNCTION', 'LOAD', library('all', 2));
    await source.onAll('FUNCTION', 'DELETE', 'old');
    await source.masters[2]!.client.ask('FUNCTION', 'LOAD', library('one', 3));
    await flushed.client.ask('FUNCTION', 'LOAD', library('one', 4));
    run.kill('SIGUSR2');
    await run.says(/waiting: .* have different code for the library one/);
    await flushed.client.ask('FUNCTION', 'DELETE', 'one');
    await ended(run, 0);
    await expectSameData(source.masters, targets());
    for (const node of targets()) {
      expect(await Promise.all(['all', 'one'].map((name) => node.ask('FCALL_RO', name, 0)))).toEqual([2, 3]);
      await expect(node.ask('FCALL_RO', 'old', 0)).rejects.toThrow('Function not found');
    }
  });

  test('stops when a key migrates between masters, and begins again with --flush', async () => {
    const [sourceShard, taker] = source.masters as [RedisNode, RedisNode];
    const key = keyOfShard(0, 3);
    await source.ask('SET', key, 1);
    const run = startImport(sourceShard, entry());
    await run.says(/1 keys were copied/);
    await taker.client.ask('CLUSTER', 'SETSLOT', slotOfKey(key), 'IMPORTING', sourceShard.id);
    await sourceShard.client.ask('CLUSTER', 'SETSLOT', slotOfKey(key), 'MIGRATING', taker.id);
    await sourceShard.client.ask('MIGRATE', '127.0.0.1', taker.port, key, 0, 60_000);
    expect(await ended(run, 1)).toMatch(/Keys can't be replicated while their slots move, so nothing was cut over/);
    expect(await ended(startImport(sourceShard, entry(), '--flush'), 1)).toMatch(/slot \d+ is migrating from or to/);

    // The move is called off, so the slots are as before, and only the streams show what has happened.
    await taker.client.pipeline([['ASKING'], ['DEL', key]]);
    for (const { client } of [sourceShard, taker]) await client.ask('CLUSTER', 'SETSLOT', slotOfKey(key), 'STABLE');
    await source.ask('SET', key, 2);
    expect(await ended(startImport(sourceShard, entry(), '--cut-over'), 1)).toMatch(
      /has got a key of slot \d+, which was not its own/,
    );
    expect(await ended(startImport(sourceShard, entry(), '--cut-over', '--flush'), 0)).toMatch(/^1 keys were copied/);
    await expectSameData(source.masters, targets());
  });

  test('divides the commands of one redis-server among shards, and stops at one that needs two of them', async () => {
    const { server, client } = await startServer();
    const [low, high, gone] = [keyOfShard(0, 2), keyOfShard(1, 2), keyOfShard(0, 2, 'gone')];
    await client.pipeline([
      ['SET', gone, 1],
      ['SELECT', 1],
      ['SET', low, 1],
    ]);
    expect(await ended(startImport(server, entry()), 1)).toContain(
      'uses database 1, and the target has only database 0',
    );
    await client.pipeline([['FLUSHDB'], ['SELECT', 0], ['SETRANGE', 'large', 2_000_000, 'x']]);
    const run = startImport(server, entry());
    await run.says(/2 keys were copied/);
    await client.pipeline([
      ['MSET', low, 1, high, 1],
      ['MULTI'],
      ['INCR', low],
      ['DEL', gone, high],
      ['INCR', high],
      ['EXEC'],
    ]);
    await run.says(/warning: a client of the source sends MSET with keys of several slots/);
    await arrived(targets()[0]!, low, '2');
    expect([await targets()[0]!.ask('EXISTS', gone), await arrived(entry(), high, '1')]).toEqual([0, true]);
    await client.ask('RENAME', low, high);
    expect(await ended(run, 1)).toContain(`has sent RENAME ${low} ${high}, whose keys lie on different shards`);

    const anew = startImport(server, entry(), '--flush');
    await anew.says(/2 keys were copied/);
    await client.pipeline([['FLUSHALL'], ['SET', low, 3]]);
    await cutOver(anew);
    await expectSameData([server], targets());
  });

  test('moves a Redis Cluster, and one redis-server, into one cluster in cluster mode', async () => {
    const [cluster, { server, client }] = await Promise.all([
      startCluster({ nodes: 1, directives: ['--cluster-enabled', 'yes', ...DIGEST_AS_REDIS_7] }),
      startServer(),
    ]);
    await client.ask('SET', 'k', 'v');
    await ended(startImport(server, cluster.node(0), '--cut-over'), 0);
    await expectSameData([server], cluster.nodes);
    await count(source);
    await ended(startImport(source.masters[0]!, cluster.node(0), '--cut-over', '--flush'), 0);
    await expectSameData(source.masters, cluster.nodes);
  });

  test('follows a failover, from the address of a replica, in a Valkey Cluster if Valkey is installed', async () => {
    const cluster = await startRedisCluster(2, whyMissing(VALKEY_9) === undefined ? VALKEY_9.program : undefined);
    const old = cluster.masters[0]!;
    const replica = await cluster.addReplica(old);
    await count(cluster);
    const run = startImport(replica, entry());
    await run.says(/200 keys were copied/);
    await count(cluster);
    await old.client.ask('WAIT', 2, 0);
    await old.server.stop();
    await replica.client.ask('CLUSTER', 'FAILOVER', 'TAKEOVER');
    cluster.masters[0] = replica;
    await count(cluster);
    await cutOver(run);
    await expectSameData(cluster.masters, targets());
  });

  test('divides a file among the shards, which must be empty if they get keys', async () => {
    const { client, dir } = await startServer();
    const args = ['import', path.join(dir, 'dump.rdb'), '--to', `127.0.0.1:${entry().port}`];
    await client.pipeline([['MSET', keyOfShard(0, 2), 1, keyOfShard(1, 2), 2], ['SAVE']]);
    expect((await runHoldfast(args)).output).toContain('imported 2 keys');
    expect(await Promise.all(targets().map((node) => node.ask('DBSIZE')))).toEqual([1, 1]);
    await entry().ask('FLUSHALL');
    await targets()[0]!.ask('SET', keyOfShard(0, 2), 1);
    expect((await runHoldfast(args)).output).toContain('is not empty');
    // A shard that gets no keys may have some.
    await client.pipeline([['DEL', keyOfShard(0, 2)], ['SAVE']]);
    expect((await runHoldfast(args)).output).toContain('imported 1 keys');
  });

  // Last, since it changes the shared shards.
  test('stops when slots of the target move, and begins again with --flush', async () => {
    await count(source);
    const run = startImport(source.masters[0]!, entry());
    await run.says(/200 keys were copied/);
    await entry().ask('HOLDFAST', 'MOVESLOTS', 's1', '8192-9000');
    await count(source);
    expect(await ended(run, 1)).toMatch(/slots of shard s\d (are moving|have changed)/);
    await until('the move to end', async () => {
      const states = await Promise.all(targets().map((node) => node.ask('HOLDFAST', 'SLOTS')));
      return !/"(move|giving|taking|strays)"/.test(states.join());
    });
    expect(await ended(startImport(source.masters[0]!, entry()), 1)).toContain('--flush');
    await ended(startImport(source.masters[0]!, entry(), '--flush', '--cut-over'), 0);
    await expectSameData(source.masters, targets());
  });
});
