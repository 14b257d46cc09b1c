// Connections that have asked a node for its role, when that role changes.
// Tier: all
import { expect, onTestFinished, test } from 'vitest';
import { startCluster } from './lib/cluster.ts';
import { RespClient } from './lib/resp.ts';
import { until } from './lib/until.ts';

test('in a planned change of leader, no connection closes that waits for a reply', async () => {
  // Long enough for the leader to change by hand only, however busy the machine is.
  const cluster = await startCluster({ directives: ['--election-timeout-ms', '2000'] });
  const [next] = await cluster.followers();
  const [waiting, idle] = [await RespClient.connect(next!.port), await RespClient.connect(next!.port)];
  onTestFinished(() => [waiting, idle].forEach((client) => client.close()));
  for (const client of [waiting, idle]) await client.ask('ROLE');
  const popped = waiting.ask('BLPOP', 'jobs', 0);
  await until('BLPOP to wait', async () => /blocked_clients:1\b/.test(String(await next!.ask('INFO', 'clients'))));
  await cluster.lead(next!);
  await until('the idle connection to be closed', () => idle.isClosed);
  expect(waiting.isClosed).toBe(false);
  await next!.ask('RPUSH', 'jobs', 'one');
  expect(await popped).toEqual(['jobs', 'one']);
  await until('the other one to be closed behind its reply', () => waiting.isClosed);
});
