// A switchover with real processes, while a pop is kept for a lost node of the primary.
// Tier: all
import { expect, test } from 'vitest';
import { startCluster } from './lib/cluster.ts';
import { runHoldfast } from './lib/node-process.ts';
import { ConnectionLost, RespClient } from './lib/resp.ts';
import { addressOf, caughtUp, holdfast } from './lib/standby.ts';
import { until } from './lib/until.ts';

// The first switchover must begin within the ten seconds after which the pop returns.
test('a switchover says that it timed out on a pop, and the next one has its job', { tags: 'timed' }, async () => {
  const [east, west] = await Promise.all([
    startCluster({ directives: ['--reliable-pops', 'queue'] }),
    startCluster({ nodes: 1 }),
  ]);
  const leader = await east.leader();
  const lost = east.nodes.find((node) => node !== leader)!;
  const standby = addressOf(west.node(0));
  await holdfast('standby', addressOf(leader), '--to', standby);
  await caughtUp(west, east);

  const worker = await RespClient.connect(lost.port);
  const popped = worker.ask('BLPOP', 'queue', 0).catch((thrown: unknown) => thrown);
  await until('the worker to wait', async () => (await lost.info('clients')).get('blocked_clients') === '1');
  lost.running.kill('SIGSTOP');
  await leader.ask('RPUSH', 'queue', 'job');
  await lost.kill9();
  expect([await popped, await leader.ask('LLEN', 'queue')]).toEqual([expect.any(ConnectionLost), 0]);

  const { exit, output } = await runHoldfast(['promote', '--timeout', '3', '--to', standby]);
  expect(output).toMatch(/not taken over in time: .* 1 unconfirmed pop \(reliable-pops\).* longer --timeout/);
  expect(exit.code).toBe(1);
  expect(await holdfast('promote', '--to', standby)).toContain('Nothing was lost');
  expect(await west.node(0).ask('LRANGE', 'queue', 0, -1)).toEqual(['job']);
});
