// Shards as clients and operators see them: the map, and how it survives failures and new addresses.
import { execFile, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { promisify } from 'node:util';
import { describe, expect, test } from 'vitest';
import { runHoldfast, type TestNode } from './lib/node-process.ts';
import { freePort } from './lib/ports.ts';
import { RespClient } from './lib/resp.ts';
import { sharedShards } from './lib/shards.ts';
import { until } from './lib/until.ts';

const shards = sharedShards({ nodes: [3, 1, 1] });

const hasNoCli = spawnSync('redis-cli', ['--version']).status !== 0;

type SlotsReply = [first: number, last: number, ...nodes: [host: string, port: number, id: string][]][];

/** Returns each range with the port of its master. */
async function mapAt(node: TestNode): Promise<string[]> {
  const reply = (await node.ask('CLUSTER', 'SLOTS')) as SlotsReply;
  return reply.map(([first, last, master]) => `${first}-${last} ${master?.[1]}`);
}

async function trueMap(): Promise<string[]> {
  const [a, b, c] = await Promise.all(shards.clusters.map((cluster) => cluster.leader()));
  return [`0-5460 ${a?.port}`, `5461-10922 ${b?.port}`, `10923-16383 ${c?.port}`];
}

async function untilAllAgree(): Promise<void> {
  for (const node of shards.alive)
    await until(`the map at port ${node.port}`, async () => {
      expect(await mapAt(node)).toEqual(await trueMap());
      return true;
    });
}

describe('the map', () => {
  test('is whole on every node, although each shard was told of one other only', async () => {
    await untilAllAgree();
    const node = shards.shard(2).node(0);
    const lines = String(await node.ask('CLUSTER', 'NODES'))
      .trim()
      .split('\n');
    const ids = await Promise.all(shards.alive.map((one) => one.ask('CLUSTER', 'MYID')));
    expect(lines.map((line) => line.split(' ')[0]).sort()).toEqual(ids.sort());
    expect(lines.filter((line) => line.includes('myself'))).toEqual([expect.stringMatching(/ 10923-16383$/)]);
    expect(await node.ask('CLUSTER', 'INFO')).toMatch(/state:ok[^]*known_nodes:5\r\ncluster_size:3/);
    expect(await node.ask('CLUSTER', 'SHARDS')).toHaveLength(3);
  });

  test.skipIf(hasNoCli)('passes redis-cli --cluster check and info', async () => {
    await untilAllAgree();
    const cli = async (verb: string): Promise<string> =>
      (await promisify(execFile)('redis-cli', ['--cluster', verb, `127.0.0.1:${shards.shard(1).node(0).port}`])).stdout;
    expect(await cli('check')).toMatch(/All nodes agree about slots configuration[^]*All 16384 slots covered/);
    expect(await cli('info')).toContain('0 keys in 3 masters');
  });

  test('names the next leader of a shard whose leader was killed', async () => {
    await (await shards.shard(0).leader()).kill9();
    await untilAllAgree();
  });

  test('keeps the slots of a shard that is down, and holdfast shards says so', async () => {
    const before = await trueMap();
    const at = `127.0.0.1:${shards.shard(1).node(0).port}`;
    const whole = await runHoldfast(['shards', '--to', at]);
    expect(whole.output).toMatch(/^s3 +5461 +10923-16383 +0 /m);
    await shards.shard(2).node(0).kill9();
    const node = shards.shard(1).node(0);
    expect((await mapAt(node)).slice(1)).toEqual(before.slice(1));
    expect(await node.ask('CLUSTER', 'INFO')).toMatch(/state:ok[^]*slots_fail:\d{4}/);
    const { exit, output } = await runHoldfast(['shards', '--to', at]);
    expect([exit.code, output]).toEqual([1, expect.stringContaining('problem: shard s3 has no leader that answers')]);
  });

  test('follows a shard to a new address, although its seed is gone', async () => {
    const [seed, moving] = [shards.shard(1).node(0), shards.shard(2).node(0)];
    await until('the addresses to be saved', () => fs.existsSync(`${moving.dir}/shards.json`));
    await Promise.all([seed.kill9(), moving.kill9()]);
    const port = await freePort();
    const moved = moving.start('--port', String(port));
    await until('the new address', async () => (await mapAt(shards.shard(0).node(0))).includes(`10923-16383 ${port}`));
    moved.kill('SIGKILL');
    await until('its end', () => !moving.alive);
  });
});

test('a client cannot speak as a shard', async () => {
  const client = await RespClient.connect(shards.shard(1).node(0).port);
  const errorOf = async (...words: string[]): Promise<unknown> => await client.send('HOLDFAST', ...words);
  expect(await errorOf('SHARDLOGIN', 'nonce', 'proof')).toMatchObject({ code: 'WRONGPASS' });
  expect(await errorOf('SHARDLOGIN')).toMatch(/^[0-9a-f]{32}$/);
  expect(await errorOf('SHARDLOGIN', 'nonce', 'proof')).toMatchObject({ code: 'WRONGPASS' });
  expect(await errorOf('SHARDASK', 'report', '[]')).toMatchObject({ code: 'NOPERM' });
  client.close();
});
