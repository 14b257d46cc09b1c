// holdfast shards move between real processes, under a cluster client.
// Tier: all
import { Cluster as ClusterClient } from 'ioredis';
import { expect, onTestFinished, test } from 'vitest';
import { parseOwnership } from '../../src/features/shards/machine/record.ts';
import { runHoldfast } from './lib/node-process.ts';
import { keyOfShard, sharedShards, slotOfKey } from './lib/shards.ts';
import { until } from './lib/until.ts';

const shards = sharedShards({ nodes: [3, 1] });

const move = (...options: string[]): ReturnType<typeof runHoldfast> =>
  runHoldfast(['shards', 'move', '--to', `127.0.0.1:${shards.shard(1).node(0).port}`, ...options]);

test('slots move there and back under a client, whose every write counts once', async () => {
  const client = new ClusterClient([{ host: '127.0.0.1', port: shards.shard(1).node(0).port }]);
  onTestFinished(() => client.disconnect());
  const keys = Array.from({ length: 200 }, (_, i) => `counter:${i}`);
  const large = keyOfShard(0, 2);
  await client.set(large, 'x'.repeat(5_000_000));
  let rounds = 0;
  let isMoving = true;
  const moves = (async () => {
    try {
      return [await move('--slots', '0-8191', '--into', 's2'), await move('--slots', '0-8191', '--into', 's1')];
    } finally {
      isMoving = false;
    }
  })();
  // A busy machine may cause a failover: the id makes it harmless to send the write again.
  const once = (key: string): Promise<unknown> => {
    const id = `${Date.now()}-${key}-${rounds}`;
    return until(`INCR ${key}`, () => client.call('HOLDFAST', 'ONCE', id, 'INCR', key));
  };
  for (; isMoving; rounds++) await Promise.all(keys.map(once));
  expect((await moves).map(({ exit, output }) => [exit.code, output.trim().split('\n').at(-1)])).toEqual([
    [0, 'shard s2 has the slots 0-8191'],
    [0, 'shard s1 has the slots 0-8191'],
  ]);
  expect(await Promise.all(keys.map((key) => client.get(key)))).toEqual(keys.map(() => String(rounds)));
  expect(await client.strlen(large)).toBe(5_000_000);
  expect(await shards.shard(1).node(0).ask('DBSIZE')).toBe(keys.filter((key) => slotOfKey(key) > 8191).length);
});

test('a move waits for its receiver with open slots, and goes on under the next leader', async () => {
  const key = keyOfShard(0, 2);
  const [leader, receiver] = [await shards.shard(0).leader(), shards.shard(1).node(0)];
  await receiver.kill9();
  expect(await leader.ask('HOLDFAST', 'MOVESLOTS', 's2', String(slotOfKey(key)))).toBe('OK');
  await until('an attempt', async () => parseOwnership(String(await leader.ask('HOLDFAST', 'SLOTS')))?.giving);
  expect(await leader.ask('SET', key, 'kept')).toBe('OK');
  await leader.kill9();
  receiver.start();
  await until('the key on the receiver', async () => (await receiver.ask('GET', key)) === 'kept');
  const next = await shards.shard(0).leader();
  await until('the redirect', async () => {
    await expect(next.ask('GET', key)).rejects.toThrow(`MOVED ${slotOfKey(key)} 127.0.0.1:${receiver.port}`);
    return true;
  });
});

test('a faulty command line is refused', async () => {
  for (const [options, text] of [
    ['--slots 1', 'needs --slots and --into'],
    ['--slots 1-x --into s2', '--slots 1-x: expected numbers'],
    ['--slots 1 --into s9', "no shard is named 's9'; the shards are s1, s2"],
  ] as const) {
    const { exit, output } = await move(...options.split(' ')); // at most 4: the options above
    expect([exit.code === 0, output]).toEqual([false, expect.stringContaining(text)]);
  }
});
