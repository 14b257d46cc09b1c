// One cluster over three regions: real nodes with a relay between any two.
// Tier: all
import { expect, test } from 'vitest';
import { least } from '../../src/base/extremes.ts';
import { startCluster } from './lib/cluster.ts';
import type { TestNode } from './lib/node-process.ts';
import { delayingRelay } from './lib/relay.ts';
import { until } from './lib/until.ts';

const ROUND_TRIP_MS = 30;
/** A round trip beside which the delays of a busy machine are small. */
const LONG_TRIP_MS = 400;
const RETURN_WAIT_MS = 60_000;

/** A write that finds another entry in flight waits for that one first. A new cluster logs several of its own. */
async function isIdle(node: TestNode): Promise<boolean> {
  const index = await node.appliedIndex();
  // Unlike INFO, this command asks the consensus thread, so the last index is fresh afterwards.
  await node.ask('HOLDFAST', 'ALERTS');
  const info = await node.info();
  return Number(info.get('raft_last_index')) === index;
}

/**
 * Returns the least time of each command. A busy machine can only add to what the protocol needs. The commands take
 * turns: of reads in a row, each could find the round of the node's own health check under way.
 */
function leastMs(node: TestNode, ...commands: string[][]): Promise<number[]> {
  return node.withClient(async (client) => {
    const times = commands.map((): number[] => []);
    for (let tries = 0; tries < 4; tries++)
      for (const [at, command] of commands.entries()) {
        await until('no entry to be in flight', () => isIdle(node));
        const startMs = performance.now();
        expect(await client.ask(...command)).toBe('OK');
        times[at]!.push(performance.now() - startMs);
      }
    return times.map((all) => least(all));
  });
}

test('a read takes one round trip on any node, and a write one at the leader and two at a follower', async () => {
  const cluster = await startCluster({
    between: (port) => delayingRelay(port, LONG_TRIP_MS / 2),
    directives: ['--election-timeout-ms', String(10 * LONG_TRIP_MS)],
  });
  const leader = await cluster.leader();
  const [follower] = await cluster.followers();
  const times: number[][] = [];
  for (const node of [leader, follower!]) times.push(await leastMs(node, ['SET', 'k', 'OK'], ['GET', 'k']));
  expect(times.flat().map((ms) => Math.floor(ms / LONG_TRIP_MS + 0.1))).toEqual([1, 1, 2, 1]);
});

test("the loss of the leader's region heals within three seconds, and the leader returns", async () => {
  const cluster = await startCluster({
    between: (port) => delayingRelay(port, ROUND_TRIP_MS / 2),
    nodeDirectives: (place) => ['--availability-zone', `region-${place}`, '--leader-priority', place === 0 ? '1' : '0'],
  });
  const [home, other] = [cluster.node(0), cluster.node(1)];
  await cluster.lead(home);
  expect((await leastMs(home, ['SET', 'key', 'OK']))[0]).toBeGreaterThan(0.9 * ROUND_TRIP_MS);

  // A lost region closes no connection: it only falls silent.
  await home.ask('SET', 'last', 'acknowledged');
  home.running.kill('SIGSTOP');
  const lostMs = performance.now();
  await until('a write in another region', async () => (await other.ask('SET', 'key', 'later')) === 'OK');
  const healedMs = performance.now() - lostMs;
  expect(healedMs).toBeLessThan(3000);
  expect(await other.ask('GET', 'last')).toBe('acknowledged');

  home.running.kill('SIGCONT');
  const backMs = performance.now();
  await until('the old leader to follow', async () => (await home.info()).get('raft_state') === 'follower');
  // A busy machine may have moved the leadership before, which doubles the wait.
  const patience = { timeoutMs: 3 * RETURN_WAIT_MS, everyMs: 250 };
  await until('the leader to return', async () => (await home.info()).get('raft_state') === 'leader', patience);
  const returnedMs = performance.now() - backMs;
  expect(returnedMs).toBeGreaterThan(RETURN_WAIT_MS - 1000);
  expect(await home.ask('GET', 'key')).toBe('later');
});
