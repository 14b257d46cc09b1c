// Real workers and subscribers, with their libraries' defaults, while their node stops or is not there yet.
// Tier: all
import { spawn, spawnSync } from 'node:child_process';
import { Redis } from 'ioredis';
import { expect, onTestFinished, test } from 'vitest';
import { startCluster } from './lib/cluster.ts';
import { StatefulSet } from './lib/stateful-set.ts';
import { until } from './lib/until.ts';

const PYTHON = '/usr/bin/python3';
const RQ = `
import sys, redis, rq
queue = rq.Queue(connection=redis.Redis(host='127.0.0.1', port=int(sys.argv[1])))
if sys.argv[2] == 'work': rq.Worker([queue], connection=queue.connection).work()
else: queue.enqueue('os.getpid')`;

test('a worker of RQ outlives a clean stop of its node, and takes the next job', async (context) => {
  if (spawnSync(PYTHON, ['-c', 'import rq']).status !== 0) context.skip('python3-rq is not installed');
  const node = (await startCluster({ nodes: 1 })).node(0);
  const worker = spawn(PYTHON, ['-c', RQ, String(node.port), 'work'], { stdio: 'ignore' });
  onTestFinished(() => void worker.kill('SIGKILL'));
  const whileAlive = (what: string, condition: () => Promise<boolean>): Promise<unknown> =>
    until(what, async () => worker.exitCode !== null || (await condition())).then(() =>
      expect(worker.exitCode).toBeNull(),
    );
  const isWaiting = async (): Promise<boolean> => (await node.info('clients')).get('blocked_clients') === '1';

  await whileAlive('the worker to wait', isWaiting);
  await node.stop();
  node.start();
  await node.waitReady();
  await whileAlive('the worker to wait again', isWaiting);
  expect(spawnSync(PYTHON, ['-c', RQ, String(node.port), 'enqueue']).status).toBe(0);
  await whileAlive('the job to be done', async () => (await node.ask('ZCARD', 'rq:finished:default')) === 1);
});

test('ioredis keeps its commands and subscriptions back from a node that waits in holdfast start', async () => {
  const set = await StatefulSet.make(2);
  set.start(0);
  const connect = (): Redis => {
    // The port is closed for a while. BullMQ demands the same patience.
    const client = new Redis({ host: '127.0.0.1', port: set.port(0), maxRetriesPerRequest: null });
    client.on('error', () => undefined);
    onTestFinished(() => client.disconnect());
    return client;
  };
  const [client, subscriber] = [connect(), connect()];
  const heard: string[] = [];
  subscriber.on('message', (_channel: string, message: string) => heard.push(message));
  const answers = Promise.all([client.incr('n'), subscriber.subscribe('news')].map((one) => one.then(String, String)));
  await set.shows('ready', /^503 .*hf-1/, 0);
  await until('both to reach the waiting node', () =>
    [client, subscriber].every(({ status }) => status === 'connect' || status === 'ready'),
  );
  expect(await set.info(0, 'loading')).toBe('1');

  set.start(1);
  await set.voting(0, 1);
  // On a busy machine the new cluster opens its ports before it has a leader, and then applies its first entries.
  expect(await answers).toEqual([expect.stringMatching(/^1$|CLUSTERDOWN no leader|LOADING Holdfast is loading/), '1']);
  await until('a message', async () => (await client.publish('news', 'founded')) > 0 && heard.includes('founded'));
});

test.each(['leader', 'follower'] as const)('no job goes to the workers of a %s that was killed', async (role) => {
  const cluster = await startCluster({ nodes: 3 });
  const leader = await cluster.leader();
  const [first, second] = cluster.nodes.filter((node) => node !== leader);
  const [killed, survivor] = role === 'leader' ? [leader, first!] : [first!, second!];
  const workers = Array.from({ length: 10 }, () => new Redis({ port: killed.port, retryStrategy: () => null }));
  const popped = workers.map((worker) => worker.on('error', () => undefined).blpop('jobs', 0));
  const ended = Promise.allSettled(popped);
  await until('the workers to wait', async () => (await killed.info('clients')).get('blocked_clients') === '10');
  await killed.kill9();
  await ended;
  await until('the loss to be noticed', async () =>
    role === 'leader'
      ? (await survivor.info('raft')).get('raft_leader_id') !== leader.name
      : (await leader.info('raft')).get('raft_members_connected') === '2',
  );
  await until('a job to be taken', () => survivor.ask('RPUSH', 'jobs', 'job').then(() => true));
  expect(await survivor.ask('LLEN', 'jobs')).toBeGreaterThan(0);
});
