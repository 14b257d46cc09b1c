// Moves between real shards that are hard to finish: a very large key, a killed command, and a dead shard.
// Tier: all
import { randomBytes } from 'node:crypto';
import { expect, onTestFinished, test } from 'vitest';
import { MiB } from '../../src/base/limits.ts';
import { HoldfastProcess, runHoldfast, type TestNode } from './lib/node-process.ts';
import { keyOfShard, slotOfKey, startShards } from './lib/shards.ts';
import { addressOf, holdfast } from './lib/standby.ts';
import { until } from './lib/until.ts';

const isOrdered = async (node: TestNode): Promise<boolean> =>
  String(await node.ask('HOLDFAST', 'SLOTS')).includes('"move"');

test('a key of 100 MiB moves', async () => {
  const shards = await startShards({ nodes: [1, 1], directives: ['--snapshotter', 'no'] });
  const [source, receiver] = [shards.shard(0).node(0), shards.shard(1).node(0)];
  const key = keyOfShard(0, 2);
  const part = randomBytes(0.75 * MiB).toString('base64');
  for (let i = 0; i < 100; i++) await source.ask('APPEND', key, part);
  await holdfast('shards', 'move', '--slots', String(slotOfKey(key)), '--into', 's2', '--to', addressOf(source));
  expect(await receiver.ask('STRLEN', key)).toBe(100 * MiB);
  expect(await receiver.ask('GETRANGE', key, -MiB, -1)).toBe(part);
});

test('all sources of a killed command go on', async () => {
  const shards = await startShards({ nodes: [1, 1, 1] });
  const [first, second, receiver] = [shards.shard(0).node(0), shards.shard(1).node(0), shards.shard(2).node(0)];
  const keys = [keyOfShard(0, 3), keyOfShard(1, 3)] as const;
  await first.ask('SET', keys[0], 'moved');
  await second.ask('SET', keys[1], 'moved');
  // Without the receiver no source can finish before the command is killed.
  await receiver.kill9();
  const slots = keys.map(slotOfKey).join();
  const move = new HoldfastProcess(['shards', 'move', '--slots', slots, '--into', 's3', '--to', addressOf(first)]);
  onTestFinished(() => move.kill('SIGKILL'));
  await until('the first order', () => isOrdered(first));
  await until('the second order', () => isOrdered(second));
  move.kill('SIGKILL');
  receiver.start();
  for (const key of keys) expect(await until(`${key} to arrive`, () => receiver.ask('GET', key))).toBe('moved');
});

test("a claim of a dead shard's slots can be cancelled, and blocks no later move", async () => {
  const shards = await startShards({ nodes: [1, 1, 1] });
  const [claimant, dead, receiver] = [shards.shard(0).node(0), shards.shard(1).node(0), shards.shard(2).node(0)];
  const key = keyOfShard(0, 3);
  await claimant.ask('SET', key, 'moved');
  await dead.kill9();
  expect(await claimant.ask('HOLDFAST', 'TAKESLOTS', slotOfKey(keyOfShard(1, 3)))).toBe('OK');
  expect(await claimant.ask('HOLDFAST', 'TAKESLOTS', 'CANCEL')).toBe('OK');
  expect(await claimant.ask('HOLDFAST', 'MOVESLOTS', 's3', slotOfKey(key))).toBe('OK');
  expect(await until('the key to arrive', () => receiver.ask('GET', key))).toBe('moved');
});

test('neither a move back nor --cancel reports success while the slots are still to leave', async () => {
  const shards = await startShards({ nodes: [1, 1, 1] });
  const [source, other, receiver] = [shards.shard(0).node(0), shards.shard(1).node(0), shards.shard(2).node(0)];
  const move = async (...args: string[]): Promise<string> => {
    const { exit, output } = await runHoldfast(['shards', 'move', ...args, '--to', addressOf(other)]);
    return `${exit.code} ${output}`;
  };
  await receiver.kill9();
  await source.ask('HOLDFAST', 'MOVESLOTS', 's3', '0-9');
  await until('the report', async () => String(await other.ask('HOLDFAST', 'SHARDS')).includes('"to":"s3"'));
  expect(await move('--slots', '5-20', '--into', 's1')).toMatch(/^[1-9].*is moving the slots 5-9 to shard s3/);
  await source.kill9();
  await until('the silence', async () => (await other.info('shards')).get('shards_silent')?.includes('s1'));
  expect(await move('--cancel')).toMatch(/^[1-9][^]*shard s1 goes on with its moves/);
});
