// INFO and ROLE as monitors of Sentinels and replicas read them. Names and order are those of redis-server 8.8.
import { expect, test } from 'vitest';
import { loadConfig } from '../../../src/node/load-config.ts';
import { ManualNode } from '../manual-node.ts';
import { MemoryFiles } from '../memory-files.ts';

const SENTINEL = 26379;
const DIRECTIVES = ['--sentinel-port', String(SENTINEL), '--sentinel-master-name', 'shop'];

function ask(node: ManualNode, command: string, port?: number): string {
  const client = node.connect(port);
  client.send(command);
  return client.take();
}

const titlesOf = (info: string): string[] => Array.from(info.matchAll(/^# (\w+)/gm), ([, title]) => title!);
const master0 = (node: ManualNode): string | undefined => /^master0:(\S+)/m.exec(ask(node, 'INFO', SENTINEL))?.[1];
const replication = (node: ManualNode): Record<string, string> =>
  Object.fromEntries(
    Array.from(ask(node, 'INFO replication').matchAll(/^(\w+):(\S*)/gm), ([, name, value]) => [name!, value!]),
  );

test('INFO on sentinel-port has the sections of a Sentinel, and others only by name', () => {
  const node = ManualNode.follower(...DIRECTIVES);
  for (const command of ['INFO', 'INFO all', 'INFO everything'])
    expect(titlesOf(ask(node, command, SENTINEL))).toEqual(['Server', 'Clients', 'Stats', 'CPU', 'Sentinel']);
  expect(ask(node, 'INFO server', SENTINEL)).toContain(`tcp_port:${SENTINEL}\r\n`);
  expect(titlesOf(ask(node, 'INFO raft', SENTINEL))).toEqual(['Raft']);
  expect(ask(node, 'INFO sentinel', SENTINEL).split('\r\n').slice(1, -2)).toEqual([
    '# Sentinel',
    'sentinel_masters:1',
    'sentinel_tilt:0',
    'sentinel_tilt_since_seconds:-1',
    'sentinel_total_tilt:0',
    'sentinel_running_scripts:0',
    'sentinel_scripts_queue_length:0',
    'sentinel_simulate_failure_flags:0',
    'master0:name=shop,status=ok,address=127.0.0.1:6380,slaves=2,sentinels=3',
  ]);
  // redis_exporter takes any server with that title for a Sentinel.
  expect(ask(node, 'INFO all sentinel')).not.toContain('# Sentinel');
});

test('the master is down while there is no leader, and witnesses are not counted', () => {
  const node = ManualNode.follower(...DIRECTIVES);
  node.witnesses = [3];
  node.clock.pass(1500);
  node.answerStatus(true);
  node.state('follower', 0, 3);
  expect(master0(node)).toBe('name=shop,status=odown,address=127.0.0.1:6380,slaves=1,sentinels=2');
  node.state('leader', 1, 4);
  expect(master0(node)).toBe('name=shop,status=ok,address=127.0.0.1:6379,slaves=1,sentinels=2');
});

test('ROLE says sentinel only on sentinel-port, and that connection stays when the node begins to lead', () => {
  const node = ManualNode.follower(...DIRECTIVES);
  expect(ask(node, 'ROLE')).toContain('slave');
  const client = node.connect(SENTINEL);
  client.send('ROLE');
  expect(client.take()).toBe('*2\r\n$8\r\nsentinel\r\n*1\r\n$4\r\nshop\r\n');
  node.state('leader', 1, 3);
  expect(client.closing).toBe(false);
});

test.each([
  ['--port 26379', 'client port in port'],
  ['--node-id a --peers a=127.0.0.1:16379/26379', 'client port in peers'],
])('%s is refused, since clients would be sent to sentinel-port', (args, problem) => {
  expect(() => loadConfig(new MemoryFiles(), undefined, [...DIRECTIVES, ...args.split(' ')])).toThrow(problem);
});

test.each([
  '--replica-announce-port 26379',
  '--cluster-announce-port 26379',
  '--cluster-announce-tls-port 26379',
  '--port 0 --unixsocket /run/s',
])('%s is no clash with sentinel-port', (args) => {
  expect(() => loadConfig(new MemoryFiles(), undefined, [...DIRECTIVES, ...args.split(' ')])).not.toThrow();
});

test('a follower shows the age and the silence of its link to the leader', () => {
  const node = ManualNode.follower();
  node.states = { 2: { silentMs: 2500 } };
  node.clock.pass(1500);
  node.answerStatus(true);
  expect(replication(node)).toMatchObject({
    master_last_io_seconds_ago: '2',
    master_link_up_since_seconds: '1',
    slave_priority: '100',
    replica_announced: '1',
  });
  // No status comes from a consensus thread that hangs.
  for (let i = 0; i < 50; i++) node.clock.pass(100);
  expect(Number(replication(node)['master_last_io_seconds_ago'])).toBeGreaterThanOrEqual(6);

  node.state('follower', 0, 3);
  node.clock.pass(3000);
  expect(replication(node)).toMatchObject({ master_last_io_seconds_ago: '-1', master_link_down_since_seconds: '3' });
  expect(replication(node)).not.toHaveProperty('master_link_up_since_seconds');
});

test('a learner has priority 0 also while it is disconnected', () => {
  const node = ManualNode.follower();
  node.states = { 3: { role: 'learner', connected: false } };
  const client = node.connect();
  client.send('SENTINEL REPLICAS mymaster');
  node.clock.pass(1500);
  node.answerStatus(true);
  expect(client.take()).toContain('slave-priority\r\n$1\r\n0\r\n');
});

test.each([{ role: 'learner' as const }, { rejoining: true }])('a member with %j has priority 0', (state) => {
  const node = ManualNode.follower();
  node.states = { 1: state, 3: { connected: false, silentMs: 7000 } };
  const client = node.connect();
  client.send('SENTINEL REPLICAS mymaster');
  node.clock.pass(1500);
  node.answerStatus(true);
  expect(replication(node)['slave_priority']).toBe('0');
  const replicas = client.take();
  const valuesOf = (name: string): string[] =>
    Array.from(replicas.matchAll(new RegExp(`${name}\\r\\n\\$\\d+\\r\\n(\\d+)`, 'g')), ([, value]) => value!);
  expect(valuesOf('slave-priority')).toEqual(['0', '100']);
  expect(valuesOf('master-link-down-time')).toEqual(['0', '7000']);
});
