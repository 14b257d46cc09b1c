// Idle workers on a node that freezes swallow no element, on keys that `reliable-pops` does not cover.
import { expect, test } from 'vitest';
import { startCluster } from './lib/cluster.ts';
import { ConnectionLost } from './lib/resp.ts';
import { until } from './lib/until.ts';

const WORKERS = 8;

test('elements that are pushed while a follower is frozen come back, and its workers never get them', async () => {
  const cluster = await startCluster();
  const leader = await cluster.leader();
  const frozen = (await cluster.followers())[0]!;
  const workers = await Promise.all(Array.from({ length: WORKERS }, () => frozen.connect()));
  const wait = async () => {
    const replies = workers.map((worker) => worker.send('BLPOP', 'tokens', 0).catch((error: unknown) => error));
    await until('all wait', async () => (await frozen.info('clients')).get('blocked_clients') === String(WORKERS));
    return { replies: Promise.all(replies) };
  };
  const tokens = Array.from({ length: WORKERS }, (_, i) => `t${i}`);

  const served = await wait();
  await leader.ask('RPUSH', 'tokens', ...tokens);
  expect(new Set(await served.replies)).toEqual(new Set(tokens.map((token) => ['tokens', token])));

  const idle = await wait();
  frozen.running.kill('SIGSTOP');
  try {
    await leader.ask('RPUSH', 'tokens', ...tokens);
    await until('the elements are back', async () => (await leader.ask('LLEN', 'tokens')) === WORKERS);
  } finally {
    frozen.running.kill('SIGCONT');
  }
  for (const reply of await idle.replies) expect(reply).toBeInstanceOf(ConnectionLost);
  expect(await frozen.ask('LRANGE', 'tokens', 0, -1)).toEqual(tokens);
});
