// Libraries in the mode in which the cluster says where the leader is: all of them beside one another while it is
// killed.
import { isDeepStrictEqual } from 'node:util';
import { Redis } from 'ioredis';
import { expect, onTestFinished, test } from 'vitest';
import { startCluster } from '../e2e/lib/cluster.ts';
import {
  glideCluster,
  hasGlide,
  ioredisCluster,
  ioredisSentinel,
  nodeRedisCluster,
  nodeRedisSentinel,
  redisPyCluster,
  redisPySentinel,
} from '../e2e/lib/led-clients.ts';
import { choices, everyLibrary } from '../e2e/lib/library-asks.ts';
import { freePort } from '../e2e/lib/ports.ts';
import { findPython } from '../e2e/lib/redis-py.ts';
import { RespClient } from '../e2e/lib/resp.ts';
import { until } from '../e2e/lib/until.ts';

test('clients in cluster mode and in Sentinel mode follow a kill -9 of the leader', async () => {
  const sentinels = [await freePort(), await freePort(), await freePort()];
  const cluster = await startCluster({
    directives: ['--cluster-enabled', 'yes'],
    nodeDirectives: (place) => ['--sentinel-port', String(sentinels[place])],
  });
  const ports = cluster.nodes.map(({ port }) => port);
  const sentinelOf = new Map(cluster.nodes.map(({ port }, place) => [port, sentinels[place]!]));
  const hasPython = findPython() !== undefined;
  const clients = await Promise.all([
    ...[
      ioredisCluster,
      nodeRedisCluster,
      ...(hasPython ? [redisPyCluster] : []),
      ...(hasGlide() ? [glideCluster] : []),
    ].map((open) => open(ports)),
    ...[ioredisSentinel, nodeRedisSentinel, ...(hasPython ? [redisPySentinel] : [])].map((open) => open(sentinels)),
  ]);
  onTestFinished(() => clients.forEach((client) => client.close()));
  const first = await cluster.leader();
  for (const client of clients) {
    await client.set(client.name.replaceAll(' ', '-'), 'before');
    expect(await client.master(), client.name).toBe(first.port);
  }
  // Over several slots, as everywhere else.
  expect(await first.ask('MSET', 'a', 1, 'b', 2, 'c', 3)).toBe('OK');

  const follower = cluster.nodes.findIndex((node) => node !== first);
  const watcher = new Redis({ port: sentinels[follower]! });
  onTestFinished(() => watcher.disconnect());
  const switches: string[] = [];
  watcher.on('message', (_channel, message) => switches.push(message));
  await watcher.subscribe('+switch-master');

  // Libraries that write to masters only ask so when they connect; others do not ask.
  const followers = cluster.nodes.filter((node) => node !== first);
  expect(await choices(cluster.alive, sentinelOf)).toEqual(everyLibrary(first.port));
  const askers = await Promise.all(
    followers.map(async (node) => ({ node, client: await RespClient.connect(node.port) })),
  );
  const plain = await Promise.all(followers.map(({ port }) => RespClient.connect(port)));
  onTestFinished(() => [...askers.map(({ client }) => client), ...plain].forEach((client) => client.close()));
  for (const { client } of askers) expect(await client.ask('INFO', 'replication')).toContain('role:slave');
  await Promise.all(plain.map((client) => client.ask('INFO')));

  await first.kill9();
  const killedMs = performance.now();
  const tookMs = await Promise.all(
    clients.map(async (client) => {
      const key = client.name.replaceAll(' ', '-');
      await until(`${client.name} to write again`, async () => (await client.set(key, 'after')) !== undefined);
      return `${client.name} ${Math.round(performance.now() - killedMs)} ms`;
    }),
  );
  console.log(`writes again after a kill -9 of the leader: ${tookMs.join(', ')}`);
  const second = await cluster.leader();
  expect(switches).toEqual([`mymaster 127.0.0.1 ${first.port} 127.0.0.1 ${second.port}`]);
  await until(
    'the new leader to close the connection that took it for a replica',
    () => askers.find(({ node }) => node === second)!.client.isClosed,
  );
  // The others stay, and go on writing through their node.
  expect(await Promise.all(plain.map((client) => client.ask('SET', 'k', 'v')))).toEqual(['OK', 'OK']);
  // A node may hear of the new leader a moment later.
  await until('every library to choose the new leader', async () =>
    isDeepStrictEqual(await choices(cluster.alive, sentinelOf), everyLibrary(second.port)),
  );
  for (const client of clients) {
    expect(await client.get(client.name.replaceAll(' ', '-')), client.name).toBe('after');
    await until(`${client.name} to take ${second.name} for the master`, async () => {
      // What tells some of them is a write that is sent elsewhere.
      await client.set('k', 'v');
      return (await client.master()) === second.port;
    });
  }
});
