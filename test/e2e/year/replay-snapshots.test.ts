// Snapshots that restart-replay-seconds makes due, in real processes.
import { expect, onTestFinished, test } from 'vitest';
import { filesBelow } from '../../../src/platform/changing-files.ts';
import { removeWhole } from '../../../src/platform/remove-whole.ts';
import { startCluster, tempDir } from '../lib/cluster.ts';
import { until } from '../lib/until.ts';
import { figure, writeUntilDue } from './slow-writes.ts';

async function snapshotsAfterRestart(source: string): Promise<void> {
  const store = tempDir();
  onTestFinished(() => removeWhole(store));
  const cluster = await startCluster({
    nodes: 1,
    directives: ['--object-store', store, '--snapshot-source', source],
  });
  const node = cluster.node(0);
  expect(await figure(node, 'restart_expected_seconds')).toBeGreaterThan(0);
  await writeUntilDue(node);
  expect(await figure(node, 'snapshot_index')).toBe(0);
  await node.kill9();

  node.start('--restart-replay-seconds', '1');
  await node.waitReady();
  await until(
    'the replay',
    async () =>
      (await figure(node, 'restart_expected_replay_seconds')) > 0.1 || (await figure(node, 'snapshot_index')) > 0,
  );
  await writeUntilDue(node);
  await until('a snapshot', async () => (await figure(node, 'snapshot_index')) > 0);
  expect(await figure(node, 'restart_expected_replay_seconds')).toBeLessThan(1);
  expect(filesBelow(store).filter((file) => file.endsWith('/interim'))).toHaveLength(1);
}

test('a log that is short but slow to apply gets a snapshot, also if it dates from before a restart', () =>
  snapshotsAfterRestart('node'));

test('such a log also gets one with snapshot-source replay', { tags: ['long'] }, () => snapshotsAfterRestart('replay'));
