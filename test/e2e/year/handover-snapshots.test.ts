// Snapshots of nodes with a tier, each of which is elected while it writes one. bench/handovers.mjs does it with 1 GiB.
// Tier: all
import { randomBytes } from 'node:crypto';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { removeWhole } from '../../../src/platform/remove-whole.ts';
import { startCluster, tempDir } from '../lib/cluster.ts';
import type { TestNode } from '../lib/node-process.ts';
import { until } from '../lib/until.ts';

const KEYS = 3000;

const begun = (node: TestNode): number => node.output.split('this node is writing a snapshot').length - 1;
const snapshotIndex = async (node: TestNode): Promise<number> =>
  Number((await node.info('persistence')).get('snapshot_index'));

test('two snapshots complete although their writers become the leader, and a node starts from one', async () => {
  const folder = tempDir();
  onTestFinished(() => removeWhole(folder));
  const cluster = await startCluster({
    directives: [
      '--object-store',
      path.join(folder, 'store'),
      '--snapshot-bytes-per-second',
      '4mb',
      '--log-keep-bytes',
      '0',
    ],
    nodeDirectives: (place) => [
      ...['--tier-dir', path.join(folder, `tier${place}`), '--tier-memory', '16mb'],
      ...['--snapshotter', place === 0 ? 'yes' : 'no'],
    ],
  });
  await (
    await cluster.leader()
  ).withClient(async (client) => {
    for (let key = 0; key < KEYS; key += 100)
      await client.pipeline(
        Array.from({ length: 100 }, (_, i) => ['SET', `key:${key + i}`, randomBytes(6000).toString('base64')]),
      );
  });
  const first = cluster.node(0);
  for (let round = 0; round < 2; round++) {
    const [before, index] = [cluster.nodes.map(begun), await snapshotIndex(first)];
    await until('BGSAVE', async () => (await first.ask('BGSAVE')) === 'Background saving started');
    await cluster.lead(await until('a writer', () => cluster.nodes.find((node, i) => begun(node) > before[i]!)));
    await until('the snapshot', async () => (await snapshotIndex(first)) > index);
    expect(cluster.nodes.filter(({ output }) => output.includes('this node has abandoned a snapshot'))).toHaveLength(0);
  }

  const last = cluster.node(2);
  await last.running.says(/the log was compacted/);
  await last.kill9();
  await last.start().says(/the snapshot is installed/);
  await last.waitReady();
  expect(await last.ask('DBSIZE')).toBe(KEYS);
  await cluster.agree();
});
