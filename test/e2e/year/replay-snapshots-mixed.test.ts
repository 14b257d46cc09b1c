// restart-replay-seconds on one member, beside members and a snapshotter of a release that lacks it.
// Tier: all
import { expect, onTestFinished, test } from 'vitest';
import { filesBelow } from '../../../src/platform/changing-files.ts';
import { removeWhole } from '../../../src/platform/remove-whole.ts';
import { Cluster, tempDir } from '../lib/cluster.ts';
import { runHoldfast } from '../lib/node-process.ts';
import { olderBuild, VERSION_12_COMMIT } from '../lib/older-build.ts';
import { PATIENCE_MS, until } from '../lib/until.ts';
import { figure, writeUntilDue } from './slow-writes.ts';

test('an older snapshotter makes the snapshot that a member orders, and so does a newer one that takes over', async (context) => {
  const main = olderBuild(VERSION_12_COMMIT);
  if (main === undefined) return context.skip(`the git history has no ${VERSION_12_COMMIT}`);
  const store = tempDir();
  onTestFinished(() => removeWhole(store));
  const cluster = await Cluster.make({
    directives: ['--object-store', store],
    nodeDirectives: (place) => [
      ...['--snapshotter', place === 0 ? 'yes' : 'no'],
      ...(place === 1 ? ['--restart-replay-seconds', '1'] : []),
    ],
  });
  onTestFinished(() => cluster.dispose());
  const [older, newer] = [cluster.node(0), cluster.node(1)];
  older.main = cluster.node(2).main = main;
  await cluster.initAndStart();
  const flags = (name: string): number => filesBelow(store).filter((file) => file.endsWith(`/${name}`)).length;
  const snapshotAfter = async (index: number): Promise<number> => {
    await writeUntilDue(newer, index);
    await until('a snapshot', async () => (await figure(newer, 'snapshot_index')) > index);
    return figure(newer, 'snapshot_index');
  };

  const first = await snapshotAfter(0);
  expect([flags('scheduled'), flags('interim')]).toEqual([1, 0]);

  await Promise.all([older.kill9(), newer.kill9()]);
  older.start('--snapshotter', 'no');
  newer.start('--snapshotter', 'yes');
  await cluster.waitReady();
  await snapshotAfter(first);
  expect([flags('scheduled'), flags('interim')]).toEqual([2, 1]);
  const { exit, output } = await runHoldfast(['snapshot', 'verify', '--all', '--store', store], PATIENCE_MS, main);
  expect(exit.code, output).toBe(0);
});
