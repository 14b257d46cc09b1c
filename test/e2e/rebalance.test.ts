// holdfast shards rebalance and drain between real processes.
// Tier: all
import { Cluster as ClusterClient } from 'ioredis';
import { expect, onTestFinished, test } from 'vitest';
import { slotCount } from '../../src/base/slot-ranges.ts';
import { askShards } from '../../src/features/shards/cli/reach.ts';
import { parseOwnership } from '../../src/features/shards/machine/record.ts';
import { HoldfastProcess, runHoldfast } from './lib/node-process.ts';
import { slotOfKey, startShards } from './lib/shards.ts';
import { until } from './lib/until.ts';

test('shards are drained and evened out by memory and by slots, also after a killed command', async () => {
  const shards = await startShards({ nodes: [1, 1, 1] });
  const [s1, s2, s3] = [shards.shard(0).node(0), shards.shard(1).node(0), shards.shard(2).node(0)];
  const args = (line: string): string[] => ['shards', ...line.split(' '), '--to', `127.0.0.1:${s1.port}`];
  const run = async (line: string): Promise<string> => {
    const { exit, output } = await runHoldfast(args(line));
    expect(exit.code, output).toBe(0);
    return output;
  };
  const start = (line: string): HoldfastProcess => {
    const command = new HoldfastProcess(args(line));
    onTestFinished(() => command.kill('SIGKILL'));
    return command;
  };
  const slotCounts = async (): Promise<number[]> =>
    (await askShards({ host: '127.0.0.1', port: s1.port, password: '' })).map(({ slots }) => slotCount(slots));

  // All keys lie in the first shard, so that even slots are not even memory.
  const keys = Array.from({ length: 900 }, (_, i) => `key:${i}`).filter((key) => slotOfKey(key) < 5000);
  const valueOf = (key: string): string => key.padEnd(10_000, '.');
  await s1.withClient((client) => Promise.all(keys.map((key) => client.send('SET', key, valueOf(key)))));
  expect(await run('rebalance')).toBe('the slots are spread evenly\n');
  expect(await run('rebalance --by memory --apply')).toMatch(/s1 to s3: (\d+) of \1 slots[^]*memory is as even as/);
  for (const node of [s1, s2, s3])
    expect(Math.abs(Number(await node.ask('DBSIZE')) - keys.length / 3)).toBeLessThan(keys.length / 60);

  // The receiver is down, so the first source cannot finish before the command is killed.
  await s3.kill9();
  const move = start('move --slots 0,8000 --into s3');
  for (const source of [s1, s2])
    await until('the order', async () => parseOwnership(String(await source.ask('HOLDFAST', 'SLOTS')))?.move);
  move.kill('SIGKILL');
  expect(await run('rebalance')).toMatch(/under way:[^]*s1 +s3 +1 [^]*s2 +s3 +1 [^]*no plan is made until they end/);
  const rebalance = start('rebalance --apply');
  await rebalance.says(/s2 to s3: 0 of 1 slots/);
  s3.start();
  await rebalance.says(/the slots are spread evenly/);
  expect((await slotCounts()).sort()).toEqual([5461, 5461, 5462]);

  await s1.ask('CONFIG', 'SET', 'maxmemory', '1mb');
  expect(await run('drain s1 s2')).toMatch(/warning: shard s3 would exceed maxmemory[^]*nothing was changed/);
  await s1.ask('CONFIG', 'SET', 'maxmemory', '0');
  for (const node of [s2, s3])
    await until('no limit', async () => {
      const [report, ...others] = await askShards({ host: '127.0.0.1', port: node.port, password: '' });
      return others.every(({ items }) => items === report!.items);
    });
  expect(await run('drain s1 --apply')).toContain('shard s1 has no slots');
  expect(await slotCounts()).toEqual([0, 8192, 8192]);
  expect(await s1.ask('DBSIZE')).toBe(0);
  const client = new ClusterClient([{ host: '127.0.0.1', port: s2.port }]);
  onTestFinished(() => client.disconnect());
  expect(await Promise.all(keys.map((key) => client.get(key)))).toEqual(keys.map(valueOf));

  for (const [line, text] of [
    ['drain', 'needs the NAME of a shard'],
    ['drain s9', "no shard is named 's9'; the shards are s1, s2, s3"],
    ['drain s1 s2 s3', 'no shard would be left'],
    ['rebalance --by keys', '--by keys: expected slots or memory'],
  ] as const) {
    const { exit, output } = await runHoldfast(args(line));
    expect([exit.code === 0, output]).toEqual([false, expect.stringContaining(text)]);
  }
});
