// The memcached port of three nodes with I/O threads: a long pipeline, a restart from a snapshot, and a change of the
// members.
// Tier: all
import net from 'node:net';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { CACHE_NODES, cachePort } from './lib/cache-nodes.ts';
import { Cluster } from './lib/cluster.ts';
import type { TestNode } from './lib/node-process.ts';
import { until } from './lib/until.ts';

let cluster: Cluster;

/** Sends lines, ends the input, and returns all replies. */
function ask(node: TestNode, ...lines: readonly string[]): Promise<string> {
  return new Promise((resolve, reject) => {
    let received = '';
    const socket = net.connect(cachePort(node), '127.0.0.1').setEncoding('latin1');
    socket.on('data', (data: string) => (received += data));
    socket.on('error', reject).on('close', () => resolve(received));
    socket.end(`${lines.join('\r\n')}\r\n`, 'latin1');
  });
}

const follower = async (): Promise<TestNode> => (await cluster.followers())[0]!;

beforeAll(async () => {
  cluster = await Cluster.make(CACHE_NODES);
  await cluster.initAndStart();
});

afterAll(async () => {
  await cluster?.dispose();
});

test('a long pipeline of noreply writes through a follower counts once each, for a Redis client too', async () => {
  const writes = Array.from({ length: 5000 }, () => 'incr n 1 noreply');
  expect(await ask(await follower(), 'set n 5 0 1 noreply', '0', ...writes, 'get n')).toBe(
    'VALUE n 5 4\r\n5000\r\nEND\r\n',
  );
  const leader = await cluster.leader();
  await leader.withClient(async (client) => {
    await client.ask('SELECT', 15);
    expect(await client.ask('GET', 'n')).toBe('5000');
  });
});

test('flags and cas come back from a snapshot after all nodes were killed', async () => {
  const before = await ask(await follower(), 'ms kept 2 F77', 'hi', 'md kept I', 'mg kept', 'mg kept v f c');
  const item = before.slice(before.indexOf('VA '));
  expect(item).toMatch(/^VA 2 f77 c\d+ Z X\r\nhi\r\n$/);
  const leader = await cluster.leader();
  const index = await leader.appliedIndex();
  // The log is cut by whole segments of 16 MiB.
  for (let i = 0; i < 18; i++) expect(await ask(leader, 'ms filler 1000000', 'x'.repeat(1_000_000))).toBe('HD\r\n');
  await until('a snapshot', async () => (await leader.ask('SAVE').catch(() => undefined)) === 'OK');
  await until('a log without the item', async () => Number((await leader.info()).get('raft_log_first_index')) > index);
  await Promise.all(cluster.nodes.map((node) => node.kill9()));
  for (const node of cluster.nodes) node.start();
  await cluster.waitReady();
  for (const node of cluster.nodes) expect(await ask(node, 'mg kept v f c')).toBe(item);
  expect(leader.output).toContain('loading a snapshot');
});

test('the version of auto discovery rises when a member is removed', async () => {
  const leader = await cluster.leader();
  const discover = async (): Promise<{ version: number; ports: number[] }> => {
    const [, version, nodes = ''] = (await ask(leader, 'config get cluster')).split(/\r?\n/);
    return { version: Number(version), ports: nodes.split(' ').map((node) => Number(node.split('|')[2])) };
  };
  const before = await discover();
  expect(before.ports).toEqual(cluster.nodes.map(cachePort));
  const removed = await follower();
  await leader.ask('HOLDFAST', 'REMOVENODE', removed.name);
  const after = await until('two nodes', async () => {
    const found = await discover();
    return found.ports.length === 2 && found.version > before.version && found;
  });
  expect(after.ports).not.toContain(cachePort(removed));
});
