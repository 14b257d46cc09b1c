// memcached's client libraries (test/programs/memcached) on three nodes with I/O threads, also through a failover.
import { afterAll, beforeAll, describe, test } from 'vitest';
import { CACHE_NODES, cachePort } from '../e2e/lib/cache-nodes.ts';
import { Cluster } from '../e2e/lib/cluster.ts';
import type { TestNode } from '../e2e/lib/node-process.ts';
import { until } from '../e2e/lib/until.ts';
import { expectToWork, programsIn } from './lib/programs.ts';

const DISCOVERY = 'discovery.mjs';
let cluster: Cluster;

const follower = async (): Promise<TestNode> => (await cluster.followers())[0]!;

beforeAll(async () => {
  cluster = await Cluster.make(CACHE_NODES);
  await cluster.initAndStart();
  await (await cluster.leader()).ask('ACL', 'SETUSER', 'app', 'on', '>secret', '~app:*', '+@read', '+@write');
});

afterAll(async () => {
  await cluster?.dispose();
});

describe('through a follower, a program over', () => {
  test.for(programsIn('memcached').filter((file) => file !== DISCOVERY))('%s', async (file, context) => {
    const variables = { PORT: String(cachePort(await follower())), CACHE_USER: 'app', CACHE_PASSWORD: 'secret' };
    await expectToWork(`memcached/${file}`, variables, context);
  });
});

test('a client with auto discovery goes on after kill -9 of the leader, which it asked first', async (context) => {
  const leader = await cluster.leader();
  const variables = { PORT: String(cachePort(leader)), PID: String(leader.running.pid) };
  await expectToWork(`memcached/${DISCOVERY}`, variables, context);
  await until('the end of the leader', () => !leader.alive);
  leader.start();
  await cluster.waitReady();
});
