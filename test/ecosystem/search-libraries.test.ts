// Libraries that need JSON and search (test/programs/search). Each writes through both followers of three nodes while
// the leader is killed, and must then find all its writes, also through the killed node once that is back.
import { expect, test } from 'vitest';
import { REDIS_PY_7, whyMissing } from '../../scripts/newer-servers.mjs';
import { sharedCluster } from '../e2e/lib/cluster.ts';
import { until } from '../e2e/lib/until.ts';
import { expectToWork } from './lib/programs.ts';

/** The program retries nothing. So commands must wait out an election, also on a busy machine. */
const PATIENT = ['--election-timeout-ms', '3000', '--uncertain-after-ms', '60000'];

const shared = sharedCluster({ directives: [...PATIENT, '--enable-debug-command', 'yes'] });

test('LangGraph, LangChain, redis-om and mem0 find every write after a kill -9 of the leader', async (context) => {
  const cluster = shared();
  // mem0 would write a user's id into the home directory.
  const run = (variables: Readonly<Record<string, string>>): Promise<void> =>
    expectToWork('search/failover.mjs', { MEM0_DIR: cluster.dir, ...variables }, context);
  const leader = await cluster.leader();
  const followers = cluster.nodes.filter((node) => node !== leader);

  await run({ PORTS: followers.map(({ port }) => port).join(','), LEADER_PID: String(leader.running.pid) });
  await until('the end of the leader', () => !leader.alive);
  expect(leader.running.exit).toEqual({ code: null, signal: 'SIGKILL' });
  leader.start();
  await leader.waitReady();
  await cluster.sameDigest();
  await run({ PORTS: String(leader.port) });
});

// programs.test.ts runs the same program with Debian's redis-py, which has no RESP3.
test("redis-py 7's json and ft work through a follower, in RESP2 and RESP3", async (context) => {
  const missing = whyMissing(REDIS_PY_7);
  if (missing !== undefined) context.skip(missing);
  const [follower] = await shared().followers();
  await expectToWork('py_search.py', { PORT: String(follower!.port), PYTHONPATH: REDIS_PY_7.prefix }, context);
});
