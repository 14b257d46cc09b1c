// Shards as clients see them: the map, how it survives failures and new addresses, and what reaches all shards.
import { execFile, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { promisify } from 'node:util';
import { describe, expect, onTestFinished, test } from 'vitest';
import { SlotSet } from '../../src/base/slot-set.ts';
import { moveSlots } from '../../src/features/shards/cli/move.ts';
import { ioredisCluster, nodeRedisCluster, redisPyCluster } from './lib/led-clients.ts';
import { runHoldfast, type TestNode } from './lib/node-process.ts';
import { freePort } from './lib/ports.ts';
import { findPython } from './lib/redis-py.ts';
import { type Reply, RespClient } from './lib/resp.ts';
import { keyOfShard, sharedShards, slotOfKey } from './lib/shards.ts';
import { until } from './lib/until.ts';

const shards = sharedShards({ nodes: [3, 1, 1] });
/** Returns the first node of a shard. */
const nodeOf = (place: number): TestNode => shards.shard(place).node(0);
const MOVES = Number(process.env['SHARD_MOVES'] ?? 2);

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
    await until('the loss to be known', async () =>
      /state:ok[^]*slots_fail:5461/.test(String(await node.ask('CLUSTER', 'INFO'))),
    );
    expect((await mapAt(node)).slice(1)).toEqual(before.slice(1));
    const { exit, output } = await runHoldfast(['shards', '--to', at]);
    expect([exit.code, output]).toEqual([1, expect.stringContaining('problem: shard s3 has no leader that answers')]);
  });

  test('follows a shard to a new address, although its seed is gone', async () => {
    const [seed, moving] = [shards.shard(1).node(0), shards.shard(2).node(0)];
    await until('the addresses to be saved', () =>
      fs.readFileSync(`${moving.dir}/shards.json`, 'utf8').includes('"s1"'),
    );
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
  const errorOf = async (...args: string[]): Promise<unknown> => await client.send('HOLDFAST', ...args);
  expect(await errorOf('SHARDLOGIN', 'nonce', 'proof')).toMatchObject({ code: 'WRONGPASS' });
  expect(await errorOf('SHARDLOGIN')).toMatch(/^[0-9a-f]{32}$/);
  expect(await errorOf('SHARDLOGIN', 'nonce', 'proof')).toMatchObject({ code: 'WRONGPASS' });
  expect(await errorOf('SHARDASK', 'report', '[]')).toMatchObject({ code: 'NOPERM' });
  client.close();
});

/** Returns the list that gathers what the node sends after the subscription. */
async function subscriber(node: TestNode, ...command: readonly string[]): Promise<Reply[]> {
  const client = await node.connect();
  onTestFinished(() => client.close());
  const received: Reply[] = [];
  client.onMessage = (message) => void received.push(message);
  await client.ask(...command); // at most 2: the command and a channel
  return received;
}

/** Repeats a move that was given up, as one may be on a busy machine. */
async function move(slots: string, to: number): Promise<void> {
  const target = { host: '127.0.0.1', port: nodeOf(to).port, password: '' };
  await until(`the slots ${slots} to move`, async () => {
    await moveSlots(target, `s${to + 1}`, SlotSet.ofText(slots), () => undefined);
    return true;
  });
}

describe('all shards', () => {
  test('hear each publication once and in order, also from transactions', async () => {
    const received = await Promise.all(shards.alive.map((node) => subscriber(node, 'SUBSCRIBE', 'news')));
    const [follower] = await shards.shard(0).followers();
    const texts = Array.from({ length: 200 }, (_, i) => String(i));
    await follower!.withClient((client) =>
      client.pipeline([...texts.map((text) => ['PUBLISH', 'news', text]), ['PING']]),
    );
    await until('all messages', () => received.every((messages) => messages.length >= texts.length));
    await follower!.withClient((client) => client.pipeline([['MULTI'], ['PUBLISH', 'news', 'logged'], ['EXEC']]));
    await until('the logged message', () => received.every((messages) => messages.length > texts.length));
    await follower!.ask('PUBLISH', 'news', 'last');
    await until('the last message', () => received.every((messages) => messages.length > texts.length + 1));
    for (const messages of received)
      expect(messages).toEqual([...texts, 'logged', 'last'].map((text) => ['message', 'news', text]));
  });

  test('get users, functions and settings, also one that was down while its password changed', async () => {
    const library = "#!lua name=lib\nredis.register_function('f', function() return 7 end)";
    const everywhere = async (what: string, expected: unknown, ...args: string[]): Promise<void> => {
      for (const node of shards.alive)
        await until(`${what} at port ${node.port}`, async () => {
          expect(
            await node.withClient(async (client) => (await client.pipeline([['AUTH', 'admin', 'pw'], args]))[1]),
          ).toEqual(expected);
          return true;
        });
    };
    await nodeOf(2).ask('ACL', 'SETUSER', 'admin', 'on', '>pw', '~*', '&*', '+@all');
    await nodeOf(2).ask('ACL', 'SETUSER', 'gone', 'on');
    await nodeOf(1).ask('FUNCTION', 'LOAD', library);
    await everywhere('the users', ['admin', 'default', 'gone'], 'ACL', 'USERS');
    await everywhere('the function', 7, 'FCALL', 'f', '0');
    // A client that sends the library to every shard comes second here, but only once.
    expect(await nodeOf(0).ask('FUNCTION', 'LOAD', library)).toBe('lib');
    await expect(nodeOf(0).ask('FUNCTION', 'LOAD', library)).rejects.toThrow('already exists');

    await nodeOf(2).kill9();
    await nodeOf(0).ask('ACL', 'DELUSER', 'gone');
    await nodeOf(0).ask('FUNCTION', 'DELETE', 'lib');
    await nodeOf(1).ask('CONFIG', 'SET', 'maxmemory-samples', '9');
    await nodeOf(1).ask('ACL', 'SETUSER', 'default', 'off');
    nodeOf(2).start();
    await everywhere('the users', ['admin', 'default'], 'ACL', 'USERS');
    await everywhere('the deletion', [], 'FUNCTION', 'LIST');
    await everywhere('the setting', ['maxmemory-samples', '9'], 'CONFIG', 'GET', 'maxmemory-samples');
    await everywhere(
      'the default user',
      expect.arrayContaining([['off', 'nopass', 'sanitize-payload']]),
      'ACL',
      'GETUSER',
      'default',
    );
    await nodeOf(2).withClient((client) =>
      client.pipeline([
        ['AUTH', 'admin', 'pw'],
        ['ACL', 'SETUSER', 'default', 'on'],
      ]),
    );
    await everywhere(
      'the default user',
      expect.arrayContaining([['on', 'nopass', 'sanitize-payload']]),
      'ACL',
      'GETUSER',
      'default',
    );
  });
});

test('a shard channel lives with its slot', async () => {
  const channel = keyOfShard(1, 3);
  const slot = slotOfKey(channel);
  await expect(nodeOf(2).ask('SPUBLISH', channel, 'x')).rejects.toThrow(`MOVED ${slot} 127.0.0.1:${nodeOf(1).port}`);
  await expect(nodeOf(1).ask('SSUBSCRIBE', channel, 'other')).rejects.toThrow('CROSSSLOT');
  const received = await subscriber(nodeOf(1), 'SSUBSCRIBE', channel);
  await nodeOf(1).ask('SPUBLISH', channel, 'x');
  await move(String(slot), 2);
  await until('the end of the subscription', () => received.length > 1);
  expect(received).toEqual([
    ['smessage', channel, 'x'],
    ['sunsubscribe', channel, 0],
  ]);
  await move(String(slot), 1);
});

test("a backup's barrier stalls writes until its release, which fails once they have gone on", async () => {
  const key = keyOfShard(1, 3);
  await nodeOf(1).withClient(async (client) => {
    const index = Number(await client.ask('HOLDFAST', 'SHARDMARK', 'HOLD'));
    expect(
      await nodeOf(1).withClient((other) =>
        other.pipeline([
          ['SET', key, 1],
          ['HOLDFAST', 'INDEX'],
        ]),
      ),
    ).toEqual(['OK', expect.toSatisfy((written: number) => written > index)]);
    expect(await client.send('HOLDFAST', 'SHARDMARK', 'RELEASE')).toMatchObject({ code: 'TRYAGAIN' });
  });
});

test('libraries in cluster mode see no error and no old value while slots move', async () => {
  const ports = shards.alive.map(({ port }) => port);
  const opens = [ioredisCluster, nodeRedisCluster, ...(findPython() === undefined ? [] : [redisPyCluster])];
  const clients = await Promise.all(opens.map((open) => open(ports)));
  onTestFinished(() => clients.forEach((client) => client.close()));
  let isOver = false;
  const working = clients.map(async (client, id) => {
    const values = new Map<string, string>();
    for (let i = 0; !isOver || i < 100; i++) {
      // The keys lie in the shards of one node, where no election can cause an error.
      const key = keyOfShard(1 + (i % 2), 3, `client${id}:${i % 50}`);
      if (values.has(key)) expect(await client.get(key), `${client.name}: ${key}`).toBe(values.get(key));
      await client.set(key, String(i));
      values.set(key, String(i));
    }
  });
  const moving = async (): Promise<void> => {
    for (let moves = 0; moves < MOVES; moves += 2) {
      await move('6000-10000', 2);
      await move('6000-10000', 1);
    }
  };
  await Promise.all([...working, moving().finally(() => (isOver = true))]);
});
