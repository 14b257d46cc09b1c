// Work that is small in bytes and large in time, on real processes: no record of it may run so long that a node ends.
// Tier: all
import { expect, test } from 'vitest';
import { startCluster } from './lib/cluster.ts';
import type { TestNode } from './lib/node-process.ts';
import { ErrorReply } from './lib/resp.ts';
import { addressOf, fieldOf, holdfast } from './lib/standby.ts';
import { until } from './lib/until.ts';

const RECORD_SECONDS = 3;
const JOBS = 300_000;

const userSecondsOf = async (node: TestNode): Promise<number> => Number((await node.info('cpu')).get('used_cpu_user'));

test('a standby catches up with more work than one record may take', async () => {
  const options = { nodes: 1, directives: ['--snapshotter', 'no', '--record-seconds-max', String(RECORD_SECONDS)] };
  const [primary, standby] = [(await startCluster(options)).node(0), (await startCluster(options)).node(0)];
  const jobs = Array.from({ length: JOBS }, (_, i) => `job:${i}`);
  for (let from = 0; from < JOBS; from += 10_000)
    await primary.ask('RPUSH', 'jobs', ...jobs.slice(from, from + 10_000));
  await holdfast('standby', addressOf(primary), '--to', addressOf(standby));
  await until('the copy', async () => (await standby.ask('LLEN', 'jobs')) === JOBS);
  const copies = await fieldOf(standby, 'follow_copies');

  standby.running.kill('SIGSTOP');
  // Each LREM searches the whole list.
  for (const enough = (await userSecondsOf(primary)) + 2 * RECORD_SECONDS; (await userSecondsOf(primary)) < enough;)
    await primary.withClient((client) => client.pipeline(jobs.splice(-10).map((job) => ['LREM', 'jobs', 1, job])));
  standby.running.kill('SIGCONT');

  const isLevel = async (): Promise<boolean> => (await standby.ask('LLEN', 'jobs')) === jobs.length;
  await until('the standby to catch up', async () => !standby.alive || (await isLevel()), { timeoutMs: 120_000 });
  expect(standby.alive).toBe(true);
  expect([copies, await fieldOf(standby, 'follow_copies')]).toEqual(['1', '1']);
});

test('a BF.INSERT whose filter grows by a sub-filter for every few items is refused', async () => {
  const node = (await startCluster({ nodes: 1 })).node(0);
  const items = Array.from({ length: 400_000 }, (_, i) => `item${i}`);
  const [reply] = await node.withClient((client) =>
    client.pipeline([['BF.INSERT', 'b', 'CAPACITY', 1, 'EXPANSION', 1, 'ITEMS', ...items]]),
  );
  expect(reply instanceof ErrorReply ? reply.text : JSON.stringify(reply).slice(-200)).toContain('too much work');
  expect(await node.ask('PING')).toBe('PONG');
});
