// The data directory of a node that could never start again: its log has an entry that says one record more than it
// has, as builds up to 1eb260c wrote where a script ran while keys were evicted.
// Tier: all
import fs from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { startCluster, type Cluster } from './lib/cluster.ts';
import { unpack } from './lib/older-data.ts';

const KEYS = 200;
const valueOf = (i: number): string => `value ${i} ${'x'.repeat(i)}`;

const alone = (): Promise<Cluster> =>
  startCluster({ nodes: 1, cold: true, directives: ['--maxmemory', '2mb', '--maxmemory-policy', 'volatile-lru'] });

test('a node starts again that an entry without its last record had ended for good', async () => {
  const cluster = await alone();
  unpack('dead/1eb260cd', cluster.dir);
  expect(fs.existsSync(path.join(cluster.dir, 'n1/log'))).toBe(true);
  const node = cluster.node(0);
  node.start();
  await node.waitReady();
  await node.withClient(async (client) => {
    for (let i = 0; i < KEYS; i++) expect(await client.ask('GET', `kept:${i}`)).toBe(valueOf(i));
    expect(await client.ask('SET', 'after', 'all')).toBe('OK');
  });
});
