// Stock redis-servers as read replicas of a node: whatever is written, also while they are sent all data, they end with
// the same.
// Tier: all
import { randomUUID } from 'node:crypto';
import { expect, onTestFinished, test } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import { DIGEST_AS_REDIS_7, Oracle, oracleMissing } from '../commands/oracle.ts';
import { freshSeed } from '../lib/seeds.ts';
import { anyWrites } from './lib/any-writes.ts';
import { startCluster } from './lib/cluster.ts';
import type { TestNode } from './lib/node-process.ts';
import { until } from './lib/until.ts';

/** What it is sent it keeps in a file. */
async function startReplica(node: TestNode): Promise<Oracle> {
  const replica = await Oracle.start(
    '--dir',
    node.dir,
    '--dbfilename',
    `${randomUUID()}.rdb`,
    '--replicaof',
    `127.0.0.1 ${node.port}`,
  );
  onTestFinished(() => replica.stop());
  return replica;
}

async function hasSame(replica: Oracle, node: TestNode): Promise<boolean> {
  const digest = await node.ask('DEBUG', 'DIGEST');
  return (await replica.one('DEBUG', 'DIGEST')).includes(String(digest));
}

test.skipIf(oracleMissing !== undefined)(
  'a redis-server that replicates from a node ends with the same data, whenever it begins',
  async () => {
    const node = (await startCluster({ nodes: 1, directives: DIGEST_AS_REDIS_7 })).node(0);
    const seed = Number(process.env['SEED'] ?? freshSeed());
    const random = new Prng(seed);
    const client = await node.connect();
    // Enough for a dump of many slices.
    for (let i = 0; i < 60_000; i += 1000) {
      await Promise.all(
        Array.from({ length: 1000 }, (_, n) =>
          n % 2 === 0
            ? client.ask('SET', `many${i + n}`, 'x'.repeat(n))
            : client.ask('RPUSH', `many${i + n}`, n, 'a', 'b'),
        ),
      );
    }
    const starting: Promise<Oracle>[] = [];
    const rounds = Number(process.env['ROUNDS'] ?? 300);
    for (let round = 0; round < rounds; round++) {
      if (round % 60 === 0) starting.push(startReplica(node));
      const at = { random, timeMs: Date.now(), appliedIndex: 1 };
      const commands = Array.from({ length: 30 }, () => anyWrites(at)).flat();
      // Old keys too, whose place in the dump may have passed or not.
      for (let n = 0; n < 30; n++) {
        const key = `many${random.below(60_000)}`;
        commands.push(
          random.pick([
            ['DEL', key],
            ['RPUSH', key, n],
            ['APPEND', key, n],
            ['RENAME', key, `many${random.below(60_000)}`],
            ['LPOP', key],
            ['COPY', key, `copy${n}`, 'REPLACE'],
            ['SELECT', random.below(3)],
          ]),
        );
      }
      await Promise.all(commands.map((args) => client.send(...args)));
    }
    for (const replica of await Promise.all(starting)) {
      await until(`seed ${seed}: the replica has the same data`, () => hasSame(replica, node));
      expect(await replica.one('INFO', 'stats'), `seed ${seed}: commands that failed on the replica`).toContain(
        'unexpected_error_replies:0\r\n',
      );
    }
  },
);
