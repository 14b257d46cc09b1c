// A member's disk becomes slow: the cluster leaves it behind.
import { expect, test } from 'vitest';
import { tempDir } from '../lib/temp-dir.ts';
import { startCluster } from './lib/cluster.ts';
import { Load } from './lib/load.ts';
import { until } from './lib/until.ts';

test('a leader whose syncs take half a second hands over, and keeps up as a follower', async () => {
  // A transfer to the slow member takes it several syncs, which must fit into an election timeout.
  const directives = ['--election-timeout-ms', '2000', '--object-store', tempDir(), '--snapshotter', 'no'];
  const cluster = await startCluster({ directives });
  const slow = (await cluster.followers())[0]!;
  await slow.stop();
  // With a tier, the log's slow syncs run on a thread of their own.
  slow.start('--failpoint', 'log-fsync-ms 500', '--tier-dir', `${slow.dir}-tier`, '--tier-memory', '64mb');
  await slow.waitReady();
  const lead = async (): Promise<unknown> =>
    (await cluster.leader()) === slow || slow.ask('HOLDFAST', 'TRANSFER', slow.name);
  await until('a transfer to the slow member', lead);
  const load = new Load(cluster.nodes);
  load.start();
  await until('the slow member to hand over', async () => {
    if (slow.output.includes('this leader has handed over')) return true;
    // An election on a starved machine may have deposed it first.
    await lead();
    return false;
  });
  expect(slow.output).toMatch(/this node is sick.*trouble=slow-disk/);
  await load.more(500);
  await load.stop();
  expect(load.faults((await cluster.agree()).dump)).toEqual([]);
});
