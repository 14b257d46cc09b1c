// Reports that reach a node which does not know the id of its own cluster yet.
import { expect, test } from 'vitest';
import { begun } from '../../../src/base/job.ts';
import { Prng } from '../../../src/base/prng.ts';
import { Roster } from '../../../src/features/shards/machine/roster.ts';
import { OtherShards } from '../../../src/features/shards/server/other-shards.ts';
import type { ShardReport } from '../../../src/features/shards/server/report.ts';
import { ManualJobs } from '../../lib/manual-jobs.ts';
import { ManualNode } from '../../server/manual-node.ts';

const reportOf = (name: string): ShardReport => ({
  ...{ name, clusterId: name, rosterId: `${name}-1`, reporter: 1, leader: 1, term: 5, index: 100 },
  ...{ items: '', keys: 0, usedBytes: 0, slots: [] },
  members: [
    {
      ...{ id: 1, name: 'n1', host: name, role: 'voter', health: 'online', matchIndex: 0, silentMs: 0 },
      ...{ plainPort: 6379, tlsPort: 0, peerPort: 16379 },
    },
  ],
});

test('a node that has heard of its own cluster before its log named the id does not take it for another shard', () => {
  const jobs = new ManualJobs();
  const { config } = ManualNode.leader('--shard', 'a', '--cluster-secret', 'the-same-on-all-shards').server.options;
  const options = { config, clock: jobs.clock, entropy: new Prng(1), logger: jobs.log, clusterId: 'a' };
  const roster = new Roster();
  const others = new OtherShards(
    { flush: jobs.flush, log: jobs.log, options },
    {
      state: () => 'follower',
      report: () => begun((done) => done(reportOf('a'))),
      slots: () => [],
      roster: () => roster,
      id: () => roster.id ?? 'a',
      askMembers: () => begun((done) => done([])),
      hostOf: () => 'b',
    },
  );
  others.answer('report', [Buffer.from(JSON.stringify([reportOf('b'), reportOf('a')]))], 1, () => undefined);
  jobs.clock.endTurn();

  roster.restore({ id: 'a-1', lines: ['a', 'b'].map((name) => ({ name, ids: [`${name}-1`] })) });
  expect([...others.knownNames]).toEqual(['b']);
  others.cron(jobs.clock.nowMs);
  expect(others.clusters()).toEqual([{ name: 'b', id: 'b-1' }]);
});
