// Thousands of clients connect at once and send INFO, as ioredis does after a deploy or a failover.
import fs from 'node:fs';
import { expect, test } from 'vitest';
import { openFilesMax } from '../../src/platform/open-files.ts';
import { needs } from '../lib/needs.ts';
import { startCluster } from './lib/cluster.ts';
import type { TestNode } from './lib/node-process.ts';
import { RespClient } from './lib/resp.ts';
import { until } from './lib/until.ts';

const FEW = 250;
const MANY = 4000;
/** Most that a client may cost among many, as a multiple of its cost among few. With a walk it is about seven. */
const COST_RATIO_MAX = 3;

/** Returns the processor time of a node's engine thread, which a busy machine hardly changes. */
const engineMs = ({ running: { pid } }: TestNode): number =>
  parseInt(fs.readFileSync(`/proc/${pid}/task/${pid}/schedstat`, 'latin1'), 10) / 1e6;

/** Connects so many clients together, lets each send INFO, and closes them. Resolves to the engine's time for one. */
async function msOfEach(node: TestNode, count: number): Promise<number> {
  const beforeMs = engineMs(node);
  const clients = await Promise.all(Array.from({ length: count }, () => RespClient.connect(node.port)));
  try {
    const replies = await Promise.all(clients.map((client) => client.ask('INFO')));
    expect(replies.filter((reply) => typeof reply !== 'string' || !reply.includes('loading:0'))).toEqual([]);
  } finally {
    for (const client of clients) client.close();
  }
  await until('the clients to be gone', async () => Number((await node.info('clients')).get('connected_clients')) < 10);
  return (engineMs(node) - beforeMs) / count;
}

test('a client that connects and sends INFO costs no more among thousands, and the leader stays', async (context) => {
  needs(context, 'procfs');
  context.skip(openFilesMax() < 2 * MANY, 'this test needs more open files than ulimit -n allows');
  const cluster = await startCluster({ directives: ['--election-timeout-ms', '2000'] });
  const leader = await cluster.leader();
  const term = (await leader.info()).get('raft_term');
  await msOfEach(leader, FEW);
  const amongFewMs = await msOfEach(leader, FEW);
  const amongManyMs = await msOfEach(leader, MANY);
  expect(amongManyMs / amongFewMs).toBeLessThan(COST_RATIO_MAX);
  expect((await leader.info()).get('raft_term')).toBe(term);
});
