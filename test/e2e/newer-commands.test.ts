// Commands that Redis 7.0 lacks, sent through a follower: the same replies as the newer server that has them, and the
// same data on all nodes.
// Tier: all
import { onTestFinished, test } from 'vitest';
import { besideNewer } from '../commands/beside-redis.ts';
import { expectSameReplies, WAYS } from '../commands/newer/compare.ts';
import { FAMILIES } from '../commands/newer/families.ts';
import { freshSeed } from '../lib/seeds.ts';
import { sharedCluster, startCluster } from './lib/cluster.ts';

const COMMANDS = Number(process.env['NEWER_COMMANDS'] ?? 150);
const DEBUG = ['--enable-debug-command', 'yes'];
const shared = sharedCluster({ directives: DEBUG });

for (const family of FAMILIES) {
  const { options = [], ownOptions = [] } = family;
  const directives = [...options, ...ownOptions];
  besideNewer(family.server, family.name, options, (oracle) => {
    test('through a follower', async () => {
      const seed = Number(process.env['SEED'] ?? freshSeed());
      const cluster =
        directives.length === 0 ? shared() : await startCluster({ directives: [...DEBUG, ...directives] });
      const [follower] = await cluster.followers();
      const ours = await oracle().connect(follower!.port);
      onTestFinished(() => ours.close());
      for (const way of WAYS) await expectSameReplies(ours, oracle(), { family, way, seed, count: COMMANDS });
      await cluster.sameDigest(`(seed ${seed})`);
    });
  });
}
