// Followers tell the other members which keys their clients use, so that eviction spares those keys.
import { afterEach, describe, expect, test } from 'vitest';
import { KiB, MiB } from '../../src/base/limits.ts';
import { KEY_BYTES_MAX, REPORT_BYTES_MAX, REPORT_MS } from '../../src/server/access-reports.ts';
import { decodePubSubMessage } from '../../src/server/pubsub/messages.ts';
import { Tier } from '../../src/store/tier/tier.ts';
import { MemoryDisk } from '../store/tier/memory-disk.ts';
import { ManualNode, resp } from './manual-node.ts';

const limit = (policy: string): string[] => ['--maxmemory', '1gb', '--maxmemory-policy', policy];
const LRU = limit('allkeys-lru');
/** With this factor, the counter rises by one for each use. */
const LFU = [...limit('allkeys-lfu'), '--lfu-log-factor', '0'];
const NEW_KEY_FREQUENCY = 5;

afterEach(() => void (ManualNode.tier = undefined));

/** Returns a node that has applied these commands as the leader, a while ago. */
function nodeWith(role: 'leader' | 'follower', directives: readonly string[], ...commands: string[]): ManualNode {
  const node = ManualNode.leader(...directives);
  node.clock.pass(100);
  node.connect().send(...commands); // at most 5: the cases below
  node.commitAll();
  node.clock.nowMs += 10_000;
  if (role === 'follower') {
    node.state('follower', 2, 2);
    node.noop();
  }
  return node;
}

/** Runs the commands one by one on a connection, and returns the last reply. */
function run(node: ManualNode, ...commands: (string | string[])[]): string {
  const client = node.connect();
  let reply = '';
  for (const command of commands) {
    client.sendBytes(resp(typeof command === 'string' ? command.split(' ') : command));
    while (node.outbox.some(({ type }) => type === 'read-index')) node.answerRead();
    for (const forward of node.forwards) node.commitForward(forward);
    reply = client.take();
  }
  return reply;
}

/** Lets the interval pass, and returns the reports that the node has sent to this member. */
function reportsOf(node: ManualNode, member = 2): Uint8Array[] {
  node.clock.pass(REPORT_MS);
  const isReport = (payload: Uint8Array): boolean => payload[0] === 'A'.charCodeAt(0);
  return node.outbox
    .splice(0)
    .flatMap((sent) => (sent.type === 'to-engine' && sent.to === member && isReport(sent.payload) ? sent.payload : []));
}

function carry(from: ManualNode, to: ManualNode, member = 2): void {
  for (const payload of reportsOf(from, member)) to.deliver({ type: 'from-engine', from: 3, payload });
}

function handleOf({ machine }: ManualNode, name: string, db = 0): number {
  const key = Buffer.from(name);
  return machine.keyspace.database(db).find(key, 0, key.length);
}

const usesOf = (node: ManualNode, name: string, db = 0): number =>
  node.machine.keyspace.lfuFrequency(handleOf(node, name, db)) - NEW_KEY_FREQUENCY;

const READ_IN_SCRIPT = "return redis.call('GET', KEYS[1])";

describe('the leader counts', () => {
  test.each<[string, number, (string | string[])[]]>([
    ['each read', 3, ['GET k', 'MGET k k']],
    ['a read in a transaction', 1, ['MULTI', 'GET k', 'EXEC']],
    ['a read beside a write, which only its own node runs', 1, ['MULTI', 'SET other 1', 'GET k', 'EXEC']],
    ['a read of a read-only script', 1, [['EVAL_RO', READ_IN_SCRIPT, '1', 'k']]],
    ['a write that was answered without the log', 1, ['SET k 2 NX']],
    ['TOUCH under NO-TOUCH', 1, ['CLIENT NO-TOUCH ON', 'TOUCH k']],
    ['no read under NO-TOUCH', 0, ['CLIENT NO-TOUCH ON', 'GET k', 'MULTI', 'SET other 1', 'GET k', 'EXEC']],
    ['no command that only peeks', 0, ['TTL k', 'EXISTS k', 'TYPE k', 'OBJECT ENCODING k']],
    ['no write, which it applies itself', 0, ['APPEND k 1', 'SET k 3']],
    ['no read of a logged script', 0, [['EVAL', `redis.call('SET', 'other', 1) ${READ_IN_SCRIPT}`, '1', 'k']]],
  ])('%s', (_, uses, commands) => {
    const [leader, follower] = [nodeWith('leader', LFU, 'SET k 1'), nodeWith('follower', LFU, 'SET k 1')];
    expect(run(follower, ...commands)).toMatch(/^[$*:+]/); // at most 6: the cases above
    carry(follower, leader);
    expect(usesOf(leader, 'k')).toBe(uses);
  });

  test('a use once, and for the key of the right database', () => {
    const data = ['SET k 1', 'SELECT 1', 'SET k 1'];
    const [leader, follower] = [nodeWith('leader', LFU, ...data), nodeWith('follower', LFU, ...data)];
    run(follower, 'GET k', 'SELECT 1', 'GET k', 'GET k');
    carry(follower, leader);
    run(follower, 'GET k');
    carry(follower, leader);
    expect(reportsOf(follower)).toEqual([]);
    expect([usesOf(leader, 'k', 0), usesOf(leader, 'k', 1)]).toEqual([2, 2]);
  });

  test('many uses on the logarithmic scale of its own reads', () => {
    const lfu = limit('allkeys-lfu');
    const [leader, follower] = [nodeWith('leader', lfu, 'SET k 1'), nodeWith('follower', lfu, 'SET k 1')];
    run(follower, ['MGET', ...Array<string>(10_000).fill('k')]);
    carry(follower, leader);
    // Step n takes 10 n + 1 uses, so 10,000 uses make 45 steps.
    expect([45, 46]).toContain(usesOf(leader, 'k'));
    expect(Math.abs(usesOf(follower, 'k') - 45)).toBeLessThan(10);
  });
});

test('another follower is told too, and passes nothing on', () => {
  const [next, follower] = [nodeWith('follower', LRU, 'MSET k 1 idle 1'), nodeWith('follower', LRU, 'SET k 1')];
  run(follower, 'GET k');
  carry(follower, next, 3);
  expect(['k', 'idle'].map((name) => next.machine.keyspace.idleMs(handleOf(next, name)))).toEqual([0, 10_000]);
  expect(reportsOf(next)).toEqual([]);
});

test.each([
  ['allkeys-lru', '1gb', 'k', 1],
  ['allkeys-lru', '0', 'k', 0],
  ['noeviction', '1gb', 'k', 0],
  ['allkeys-random', '1gb', 'k', 0],
  ['volatile-ttl', '1gb', 'volatile', 0],
  ['volatile-lfu', '1gb', 'volatile', 1],
  ['volatile-lfu', '1gb', 'k', 0],
])('under %s and maxmemory %s, a read of %s makes %i reports', (policy, bytes, key, count) => {
  const directives = ['--maxmemory', bytes, '--maxmemory-policy', policy];
  const follower = nodeWith('follower', directives, 'SET k 1', 'SET volatile 1 EX 1000');
  run(follower, `GET ${key}`);
  expect(reportsOf(follower)).toHaveLength(count);
});

test("memcached's limit has the keys of its database reported, and no others", () => {
  const directives = ['--memcached-port', '11211', '--memcached-database', '1', '--memcached-maxmemory', '1gb'];
  const follower = nodeWith('follower', directives, 'SET k 1', 'SELECT 1', 'SET k 1');
  run(follower, 'GET k');
  expect(reportsOf(follower)).toHaveLength(0);
  run(follower, 'SELECT 1', 'GET k');
  expect(reportsOf(follower)).toHaveLength(1);
});

test('reports begin with a limit that is set later, and end when the node leads', () => {
  const node = nodeWith('follower', ['--maxmemory-policy', 'allkeys-lru'], 'SET k 1');
  expect(node.machine.keyspace.onLocalUse).toBeUndefined();
  run(node, 'CONFIG SET maxmemory 1gb');
  node.clock.pass(100);
  run(node, 'GET k');
  expect(reportsOf(node)).toHaveLength(1);
  node.state('leader', 1, 3);
  expect(node.machine.keyspace.onLocalUse).toBeUndefined();
});

test('a full report takes no further keys, and still counts those that it has', () => {
  const names = Array.from({ length: 200 }, (_, i) => String(i).padEnd(KiB, '.'));
  const long = 'k'.repeat(KEY_BYTES_MAX + 1);
  const data = `MSET ${[long, ...names].map((name) => `${name} 1`).join(' ')}`;
  const [leader, follower] = [nodeWith('leader', LFU, data), nodeWith('follower', LFU, data)];
  run(follower, ['MGET', long, ...names, names[0]!]);
  const reports = reportsOf(follower);
  expect(reports.map(({ length }) => length <= REPORT_BYTES_MAX && length > REPORT_BYTES_MAX - 2 * KiB)).toEqual([
    true,
  ]);
  leader.deliver({ type: 'from-engine', from: 3, payload: reports[0]! });
  expect([long, names[0]!, names[1]!, names[199]!].map((name) => usesOf(leader, name))).toEqual([0, 2, 1, 0]);
  run(follower, ['GET', names[199]!]);
  carry(follower, leader);
  expect(usesOf(leader, names[199]!)).toBe(1);
});

test('reports neither fetch a cold value nor mark it as used', () => {
  const follower = nodeWith('follower', LFU, 'SET k1 1');
  const disk = new MemoryDisk(64 * KiB);
  const { counts } = (ManualNode.tier = new Tier(disk, 16 * MiB));
  const leader = nodeWith('leader', [...LFU, '--tier-dir', 'tier', '--tier-memory', '16mb'], 'PING');
  run(leader, ['EVAL', "for i = 1, 2000 do redis.call('SET', 'k' .. i, string.rep('.', 20000)) end", '0']);
  leader.commitAll();
  disk.settle();
  const { keyspace } = leader.machine;
  for (let i = 0; i < 3; i++) {
    run(follower, 'GET k1');
    carry(follower, leader);
    disk.settle();
  }
  const stub = keyspace.missingStub(handleOf(leader, 'k1'));
  expect(stub).not.toBe(0);
  expect([usesOf(leader, 'k1'), keyspace.cold!.isUsed(stub), counts.fetched + counts.readAtOnce]).toEqual([
    3,
    false,
    0,
  ]);
});

test('a report that is cut short or names what the node lacks is harmless', () => {
  const leader = nodeWith('leader', [...LFU, '--databases', '2'], 'SET k 1');
  const follower = nodeWith('follower', LFU, 'MSET k 1 gone 1', 'SELECT 9', 'SET k 1');
  run(follower, 'GET gone', 'SELECT 9', 'GET k', 'SELECT 0', 'GET k');
  const [report] = reportsOf(follower);
  for (let end = 1; end <= report!.length; end++)
    leader.deliver({ type: 'from-engine', from: 3, payload: report!.subarray(0, end) });
  expect(usesOf(leader, 'k')).toBe(1);
  expect(decodePubSubMessage(report!)).toBeUndefined();
});
