// Announced addresses on real processes. Nothing listens at them, so a node that dialled one would fail.
// Tier: all
import { expect, test } from 'vitest';
import { startCluster } from './lib/cluster.ts';
import type { TestNode } from './lib/node-process.ts';
import type { ErrorReply } from './lib/resp.ts';
import { keyOfShard, startShards } from './lib/shards.ts';
import { until } from './lib/until.ts';

const errorOf = (node: TestNode, ...args: (string | number)[]): Promise<string> =>
  node.withClient(async (client) => ((await client.send(...args)) as ErrorReply).text);

const knows = (node: TestNode, pattern: RegExp, count = 1): Promise<boolean> =>
  until(`${node.name} to know ${pattern}`, async () => {
    const lines = String(await node.ask('CLUSTER', 'NODES')).split('\n');
    return lines.filter((line) => pattern.test(line)).length === count;
  });

test('every node tells the addresses that each member announces, also while that member is down', async () => {
  const cluster = await startCluster({
    directives: ['--cluster-enabled', 'yes', '--follower-writes', 'moved'],
    nodeDirectives: (place) => [
      ...['--cluster-announce-ip', `127.0.1.${place + 1}`, '--cluster-announce-port', `${101 + place}`],
      ...['--cluster-announce-hostname', `n${place + 1}.invalid`],
      ...['--replica-announce-ip', `127.0.2.${place + 1}`, '--replica-announce-port', `${201 + place}`],
      ...['--election-timeout-ms', '2000'],
    ],
  });
  const [leader, follower, third] = [cluster.node(0), cluster.node(1), cluster.node(2)];
  await cluster.lead(leader);
  for (const node of cluster.nodes) await knows(node, / 127\.0\.1\.(\d):10\1@\d+,n\1\.invalid /, 3);
  await knows(follower, /n1\.invalid master/);
  const master = async (): Promise<unknown> => ((await follower.ask('CLUSTER', 'SLOTS')) as unknown[][])[0]![2];
  const id = await leader.ask('CLUSTER', 'MYID');

  expect(await errorOf(follower, 'SET', 'a', 1)).toBe('MOVED 15495 127.0.1.1:101');
  expect(await master()).toEqual(['127.0.1.1', 101, id, ['hostname', 'n1.invalid']]);
  expect(String(await follower.ask('CLUSTER', 'SHARDS'))).toContain(
    'port,103,ip,127.0.1.3,endpoint,127.0.1.3,hostname,n3.invalid,role,replica',
  );
  expect(await follower.ask('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'mymaster')).toEqual(['127.0.2.1', '201']);
  expect(String(await follower.ask('ROLE'))).toMatch(/^slave,127\.0\.2\.1,201,/);
  expect(await follower.ask('INFO', 'replication')).toContain('master_host:127.0.2.1\r\nmaster_port:201\r\n');
  expect(await leader.ask('INFO', 'replication')).toContain('ip=127.0.2.3,port=203,');
  await until('the replicas in ROLE', async () => String(await leader.ask('ROLE')).includes('127.0.2.2,202,'));
  const publish = ['HOLDFAST', 'PUBLISH', 1, 1, 'key', '0'.repeat(64), '0'.repeat(16)];
  expect(await errorOf(follower, ...publish)).toMatch(new RegExp(`^MOVED \\d+ 127\\.0\\.0\\.1:${leader.port}$`));

  await follower.ask('CONFIG', 'SET', 'cluster-preferred-endpoint-type', 'hostname');
  expect(await errorOf(follower, 'SET', 'a', 1)).toBe('MOVED 15495 n1.invalid:101');
  expect(await master()).toEqual(['n1.invalid', 101, id, ['ip', '127.0.1.1']]);
  await follower.ask('CONFIG', 'SET', 'cluster-preferred-endpoint-type', 'unknown-endpoint');
  expect(await errorOf(follower, 'SET', 'a', 1)).toBe('MOVED 15495 :101');
  expect(await master()).toEqual([null, 101, id, ['ip', '127.0.1.1', 'hostname', 'n1.invalid']]);

  await third.ask('CONFIG', 'SET', 'cluster-announce-port', 333);
  await knows(follower, /127\.0\.1\.3:333@/);
  await Promise.all([third.kill9(), follower.kill9()]);
  follower.start();
  await follower.waitReady();
  expect(String(await follower.ask('SENTINEL', 'SENTINELS', 'mymaster'))).toContain('ip,127.0.2.3,port,203,');
});

test('a shard sends clients to the address that another one announces, and reaches it at its real one', async () => {
  const shards = await startShards({ nodes: [1, 1], directives: ['--cluster-announce-ip', '127.0.1.1'] });
  const [one, two] = [shards.shard(0).node(0), shards.shard(1).node(0)];
  await two.ask('CONFIG', 'SET', 'cluster-announce-ip', '127.0.1.2', 'cluster-announce-port', 102);
  await knows(one, / 127\.0\.1\.2:102@/);
  expect(await errorOf(one, 'GET', keyOfShard(1, 2))).toMatch(/^MOVED \d+ 127\.0\.1\.2:102$/);
  await two.kill9();
  two.start('--cluster-announce-port', '103');
  await knows(one, / 127\.0\.1\.1:103@.* master .* connected/);
});
