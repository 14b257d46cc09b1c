// The data directory of a node that could never start again: its log has an entry that says one record more than it
// has, as builds up to 1eb260c wrote where a script ran while keys were evicted. MAKE_DEAD_DATA=1eb260cd npx vitest run
// test/e2e/dead-directory.test.ts makes it.
// Tier: all
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { startCluster, type Cluster } from './lib/cluster.ts';
import { olderBuild } from './lib/older-build.ts';
import { until } from './lib/until.ts';

const ARCHIVE = fileURLToPath(new URL('fixtures/dead/1eb260cd.tar.gz', import.meta.url));
const KEYS = 200;
const valueOf = (i: number): string => `value ${i} ${'x'.repeat(i)}`;

const alone = (): Promise<Cluster> =>
  startCluster({ nodes: 1, cold: true, directives: ['--maxmemory', '2mb', '--maxmemory-policy', 'volatile-lru'] });

test.runIf(process.env['MAKE_DEAD_DATA'] !== undefined)('a node of an older build ends for good', async () => {
  const cluster = await alone();
  const node = cluster.node(0);
  node.main = olderBuild(process.env['MAKE_DEAD_DATA']!);
  await node.init();
  node.start();
  await node.waitReady();
  await node.withClient(async (client) => {
    for (let i = 0; i < KEYS; i++) await client.ask('SET', `kept:${i}`, valueOf(i));
    const fill = "redis.call('SET', KEYS[1], ARGV[1], 'EX', 1000000)";
    await until('the node to end', async () => {
      for (let i = 0; i < 100 && node.alive; i++)
        await client.send('EVAL', fill, 1, `short:${i}`, 'y'.repeat(30_000)).catch(() => undefined);
      return !node.alive;
    });
  });
  execFileSync('tar', ['--sparse', '--owner=0', '--group=0', '-C', cluster.dir, '-czf', ARCHIVE, 'n1']);
});

test('a node starts again that an entry without its last record had ended for good', async () => {
  const cluster = await alone();
  execFileSync('tar', ['-xzf', ARCHIVE, '-C', cluster.dir]);
  expect(fs.existsSync(path.join(cluster.dir, 'n1/log'))).toBe(true);
  const node = cluster.node(0);
  node.start();
  await node.waitReady();
  await node.withClient(async (client) => {
    for (let i = 0; i < KEYS; i++) expect(await client.ask('GET', `kept:${i}`)).toBe(valueOf(i));
    expect(await client.ask('SET', 'after', 'all')).toBe('OK');
  });
});
