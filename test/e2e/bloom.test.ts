// Bloom filters on real nodes: import, node-redis through a follower, restart, and export.
// Tier: all
import { fileURLToPath } from 'node:url';
import { createClient } from 'redis';
import { expect, onTestFinished, test } from 'vitest';
import { Oracle, oracleMissing } from '../commands/oracle.ts';
import { DUMP_FILE, numbered } from '../features/bloom/recorded.ts';
import { startCluster } from './lib/cluster.ts';
import { HoldfastProcess, runHoldfast } from './lib/node-process.ts';

test('filters are imported, used through a follower, and kept when all nodes are killed', async () => {
  const cluster = await startCluster({ nodes: 3 });
  const leader = await cluster.leader();
  const follower = cluster.nodes.find((node) => node !== leader)!;
  const imported = await runHoldfast(['import', fileURLToPath(DUMP_FILE), '--to', `127.0.0.1:${leader.port}`]);
  expect(imported.exit.code, imported.output).toBe(0);

  const client = await createClient({ url: `redis://127.0.0.1:${follower.port}` }).connect();
  onTestFinished(() => (client.isOpen ? client.destroy() : undefined));
  const { bf } = client;
  expect(await bf.mExists('grown', numbered(200))).not.toContain(false);
  expect(await bf.reserve('seen', 0.001, 2, { EXPANSION: 4 })).toBe('OK');
  expect([await bf.add('seen', 'a'), await bf.mAdd('seen', ['a', 'b'])]).toEqual([true, [false, true]]);
  expect(await bf.insert('seen', ['c'], { NOCREATE: true })).toEqual([true]);
  expect([await bf.exists('seen', 'c'), await bf.exists('seen', 'd'), await bf.card('seen')]).toEqual([true, false, 3]);
  expect(await bf.info('seen')).toMatchObject({ Capacity: 10, 'Number of filters': 2, 'Expansion rate': 4 });
  client.destroy();

  const before = await leader.ask('BF.DEBUG', 'seen');
  await Promise.all(cluster.nodes.map((node) => node.kill9()));
  for (const node of cluster.nodes) node.start();
  await cluster.waitReady();
  for (const node of cluster.nodes) {
    expect(await node.ask('BF.DEBUG', 'seen')).toEqual(before);
    expect(await node.ask('BF.MEXISTS', 'seen', 'a', 'b', 'c', 'd')).toEqual([1, 1, 1, 0]);
  }
});

test.skipIf(oracleMissing !== undefined)(
  'an export does not cut over to a server that has missed a filter',
  async () => {
    const node = (await startCluster({ nodes: 1 })).node(0);
    const target = await Oracle.start('--dir', node.dir);
    onTestFinished(() => target.stop());
    const run = new HoldfastProcess(['export', `redis://127.0.0.1:${target.port}`, '--from', `127.0.0.1:${node.port}`]);
    onTestFinished(() => run.kill('SIGKILL'));
    await run.says(/all data are copied/);
    await node.ask('BF.ADD', 'seen', 'a');
    run.kill('SIGUSR2');
    expect((await run.exited).code, run.output).toBe(1);
    expect(run.output).toContain('has refused changes and lacks data');
    expect(await target.one('INFO', 'replication')).toContain('role:slave');
    expect(await node.ask('BF.ADD', 'seen', 'b')).toBe(1);
  },
);
