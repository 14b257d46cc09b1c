// A move between real shards whose link is so slow that one step takes longer than any time limit.
// Tier: all
import { randomBytes } from 'node:crypto';
import { expect, onTestFinished, test } from 'vitest';
import { KiB } from '../../src/base/limits.ts';
import { OUTSIDE, SECOND_HOST } from '../../src/cli/chaos/network.ts';
import type { ChaosNodes } from '../../src/cli/chaos/nodes.ts';
import { ChaosShards } from '../../src/features/shards/cli/chaos.ts';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { needs } from '../lib/needs.ts';
import { tempDir } from './lib/cluster.ts';
import { freePorts } from './lib/ports.ts';
import { keyOfShard, slotOfKey } from './lib/shards.ts';
import { until } from './lib/until.ts';

test('a key moves although its step takes twelve seconds to arrive', async (context) => {
  needs(context, 'loopback range');
  const dir = tempDir();
  onTestFinished(() => removeWhole(dir));
  const plan = { dir, nodes: 1, port: await freePorts(2), snapshots: false, directives: [] };
  const shards = await ChaosShards.start(plan, 2, SECOND_HOST);
  onTestFinished(() => shards.end());
  const [source, receiver] = shards.groups as [ChaosNodes, ChaosNodes];
  await shards.settle();
  const [key, value] = [keyOfShard(0, 2), randomBytes(270 * KiB).toString('base64')];
  await source.askLeader('SET', key, value);
  await until('the giver to know the receiver', async () =>
    (await source.askLeader('HOLDFAST', 'SHARDS')).includes('"s2"'),
  );
  receiver.network.trouble(OUTSIDE, 0, { bytesPerSecond: 30 * KiB });
  const orderedMs = performance.now();
  await source.askLeader('HOLDFAST', 'MOVESLOTS', 's2', String(slotOfKey(key)));
  expect(await until('the key to arrive', () => receiver.askLeader('GET', key))).toBe(value);
  // Otherwise the step has gone around the proxy.
  expect(performance.now() - orderedMs).toBeGreaterThan(10_000);
});
