// A node whose sync never returns ends itself. frozen-volume.test.ts has the cases that need root.
import { expect, test } from 'vitest';
import { needs } from '../lib/needs.ts';
import { startCluster } from './lib/cluster.ts';
import { until } from './lib/until.ts';

test('a member that hangs in a sync is killed by itself, and serves again after a restart', async (context) => {
  needs(context, 'procfs');
  const cluster = await startCluster();
  const sick = (await cluster.followers())[0]!;
  await sick.stop();
  await (await cluster.leader()).ask('SET', 'k', 'v');
  const run = sick.start('--failpoint', 'log-fsync-ms 600000', '--disk-hang-seconds-max', '1');
  expect(await until('the member to end', () => run.exit)).toEqual({ code: null, signal: 'SIGKILL' });
  expect(run.output).toMatch(/ERROR watch: a disk call takes longer than disk-hang-seconds-max.*hangs=\S+/);
  sick.start();
  await sick.waitReady();
  expect(String(await sick.ask('GET', 'k'))).toBe('v');
});
