// Keys that clients use through one node count as used on all: for eviction, and for OBJECT.
import { describe, expect, test } from 'vitest';
import { sharedCluster } from '../lib/cluster.ts';
import type { TestNode } from '../lib/node-process.ts';
import { until } from '../lib/until.ts';

/** The counter of LFU rises with each use, and never decays. */
const DIRECTIVES = ['--enable-debug-command', 'yes', '--lfu-log-factor', '0', '--lfu-decay-time', '0'];
const VALUE = 'v'.repeat(1000);
const names = (prefix: string, count: number): string[] => Array.from({ length: count }, (_, i) => `${prefix}:${i}`);
const [HOT, COLD] = [names('hot', 100), names('cold', 2000)];

/** Sends a command that may run twice until it succeeds, since an election may fail it. */
const insist = (node: TestNode, ...args: (string | number)[]): Promise<unknown> =>
  until(`${args[0]} to succeed`, async () => ({ reply: await node.ask(...args) })).then(({ reply }) => reply);

/** Returns this node's own access clock of the key, without a use. */
async function ownClock(node: TestNode, key: string): Promise<{ idleSeconds: number; frequency: number }> {
  const [, clock, idle] = /lru:(\d+) lru_seconds_idle:(\d+)/.exec(String(await node.ask('DEBUG', 'OBJECT', key)))!;
  return { idleSeconds: Number(idle), frequency: Number(clock) & 0xff };
}

describe.each([
  ['allkeys-lru', 'the leader'],
  ['allkeys-lfu', 'the next leader'],
])('under %s', (policy, evicting) => {
  const shared = sharedCluster({ directives: [...DIRECTIVES, '--maxmemory-policy', policy] });

  test('OBJECT on each node counts the reads through another, also without a limit', async () => {
    const cluster = shared();
    const reader = cluster.node(1);
    await insist(reader, 'MSET', 'read', 1, 'unread', 1);
    for (const node of [cluster.node(0), cluster.node(2)])
      await until(`${node.name} to show the reads`, async () => {
        await reader.ask('GET', 'read');
        const figureOf = async (key: string): Promise<number> =>
          Number(await node.ask('OBJECT', policy === 'allkeys-lru' ? 'IDLETIME' : 'FREQ', key));
        // The unread key is asked first, so the passing of time cannot make it look older.
        const [unread, read] = [await figureOf('unread'), await figureOf('read')];
        return policy === 'allkeys-lru' ? read < unread : read > unread;
      });
  });

  test(`keys that are read through a follower survive on ${evicting}`, async () => {
    const cluster = shared();
    const [leader, reader] = [cluster.node(0), cluster.node(1)];
    const judge = evicting === 'the leader' ? leader : cluster.node(2);
    await insist(reader, 'CONFIG', 'SET', 'maxmemory', '1gb', 'maxmemory-samples', 20);
    // The hot keys are the oldest, so only their reads can save them.
    for (const keys of [HOT, COLD]) await insist(reader, 'MSET', ...keys.flatMap((key) => [key, VALUE]));
    await until(`${judge.name} to count the reads`, async () => {
      await cluster.lead(leader);
      await reader.ask('MGET', ...HOT);
      const [hot, cold] = [await ownClock(judge, HOT.at(-1)!), await ownClock(judge, COLD.at(-1)!)];
      return policy === 'allkeys-lru' ? hot.idleSeconds + 1 < cold.idleSeconds : hot.frequency > cold.frequency + 5;
    });
    await cluster.lead(judge);
    await insist(reader, 'CONFIG', 'SET', 'maxmemory', '1mb');
    await until('half of the keys to be evicted', async () => Number(await reader.ask('DBSIZE')) < COLD.length / 2);
    expect(await insist(reader, 'EXISTS', ...HOT)).toBeGreaterThanOrEqual(95);
  });
});
