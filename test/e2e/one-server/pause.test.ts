// CLIENT PAUSE with real nodes: one member takes the order, and all of them keep to it.
// Tier: all
import { expect, test } from 'vitest';
import { startCluster } from '../lib/cluster.ts';
import { until } from '../lib/until.ts';

test('no member acknowledges a write between CLIENT PAUSE on one and UNPAUSE on another', async () => {
  const cluster = await startCluster({});
  const [first, second] = await cluster.followers();
  expect(await first!.ask('CLIENT', 'PAUSE', 600_000, 'WRITE')).toBe('OK');
  const acknowledged: string[] = [];
  const writes = cluster.nodes.map((node) => node.ask('INCR', 'n').then(() => acknowledged.push(node.name)));
  for (const node of cluster.nodes)
    await until('the write to wait or to be answered', async () => {
      const clients = String(await node.ask('INFO', 'clients'));
      return acknowledged.includes(node.name) || clients.includes('blocked_clients:1');
    });
  expect([acknowledged, await second!.ask('GET', 'n')]).toEqual([[], null]);
  expect(await second!.ask('CLIENT', 'UNPAUSE')).toBe('OK');
  await Promise.all(writes);
  expect(await first!.ask('GET', 'n')).toBe('3');
});
