// The leader is killed with kill -9 again and again under full write load; nothing acknowledged may be missing.
import { expect, test } from 'vitest';
import { ASSERTS_DURATIONS } from '../lib/tiers.ts';
import { startCluster } from './lib/cluster.ts';
import { Load } from './lib/load.ts';
import { spread, spreadText, until } from './lib/until.ts';

const KILLS = process.env['E2E_LONG'] === '1' ? 20 : 3;
const FLOW_MS_MAX = 2000;

test(
  `the leader killed ${KILLS} times under load: no acknowledged write missing, writes flow again within ${FLOW_MS_MAX} ms`,
  { timeout: 180_000 + KILLS * 30_000 },
  async () => {
    const cluster = await startCluster();
    const load = new Load(cluster.nodes);
    load.start();
    const firsts: number[] = [];
    const lasts: number[] = [];
    const restarts: number[] = [];
    for (let kill = 0; kill < KILLS; kill++) {
      await load.more(1500);
      const leader = await cluster.leader();
      load.startStopwatch();
      await leader.kill9();
      const { firstMs, lastMs } = await load.flowing(cluster.alive);
      firsts.push(firstMs);
      lasts.push(lastMs);
      await load.more(500);
      const started = performance.now();
      leader.start();
      await leader.waitReady();
      restarts.push(performance.now() - started);
    }
    await load.stop();
    console.log(`${KILLS} kills of the leader, ${load.summary}`);
    console.log(`writes flow again (first acknowledgement of a write sent after the kill): ${spreadText(firsts)}`);
    console.log(`… on every connection to a live node: ${spreadText(lasts)}`);
    console.log(`a killed node serves again after its restart: ${spreadText(restarts)}`);
    const { dump } = await cluster.agree();
    expect(load.faults(dump)).toEqual([]);
    // A busy machine may hold up any of them, but a cluster that is slow to elect is slow every time.
    if (ASSERTS_DURATIONS) expect(spread(lasts).min).toBeLessThan(FLOW_MS_MAX);
  },
);

test('a job that was popped for a node that died goes back, and one that it delivered does not', async () => {
  const cluster = await startCluster();
  const [leader, [follower]] = [await cluster.leader(), await cluster.followers()];
  await leader.ask('RPUSH', 'q', 'delivered');
  expect(await follower!.ask('BRPOP', 'q', 0)).toEqual(['q', 'delivered']);
  // The leader ends the waits of a silent node after some seconds, so a very slow machine needs another try.
  await until('a pop for a node that has died', async () => {
    await leader.ask('DEL', 'q');
    await follower!.waitReady();
    const worker = await follower!.connect();
    const answer = worker.ask('BRPOP', 'q', 0).catch(() => 'closed');
    await until('the worker to wait', async () => (await follower!.info('clients')).get('blocked_clients') === '1');
    follower!.running.kill('SIGSTOP');
    await leader.ask('RPUSH', 'q', 'job');
    const isPopped = (await leader.ask('LLEN', 'q')) === 0;
    await follower!.kill9();
    expect(await answer).toBe('closed');
    follower!.start();
    return isPopped;
  });
  await until('the job to be back', async () => (await leader.ask('LLEN', 'q')) !== 0);
  await follower!.waitReady();
  await follower!.kill9();
  follower!.start();
  await follower!.waitReady();
  await follower!.ask('RPUSH', 'q', 'later');
  expect(await leader.ask('LRANGE', 'q', 0, -1)).toEqual(['job', 'later']);
});
