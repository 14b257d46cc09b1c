// Keys that expired and that nobody reads: how fast the leader has them deleted, and what that may cost.
import { expect, test } from 'vitest';
import { ManualNode, resp, type ManualSocket } from './manual-node.ts';

const TTL_MS = 200;

function active(...directives: string[]): { node: ManualNode; client: ManualSocket } {
  const node = ManualNode.leader(...directives);
  node.server.expiry.active = true;
  return { node, client: node.connect() };
}

function write(client: ManualSocket, from: number, count: number, ttlMs: number): void {
  client.sendBytes(
    ...Array.from({ length: count }, (_, i) => resp(['SET', `key:${from + i}`, 'value', 'PX', String(ttlMs)])),
  );
  client.take();
}

/** Lets time pass a millisecond at a time; what is proposed is committed at once. */
function run(node: ManualNode, ms: number): void {
  for (let passed = 0; passed < ms; passed++) {
    node.clock.pass(1);
    if (node.proposals.length > 0) node.commitAll();
  }
}

test('10,000 short-lived keys a second: what has expired does not pile up', () => {
  const { node, client } = active();
  const db = node.machine.keyspace.database(0);
  const sizes: number[] = [];
  for (let turn = 0; turn < 16; turn++) {
    write(client, turn * 1000, 1000, TTL_MS);
    run(node, 100);
    if (turn >= 5) sizes.push(db.volatileSize);
  }
  // Two or three thousand of them are alive at any time.
  expect(Math.max(...sizes)).toBeLessThan(4000);
  run(node, 2000);
  expect(db.volatileSize).toBeLessThan(400);
});

test('keys that are alive stay, however many have expired beside them, in every database', () => {
  const { node, client } = active();
  write(client, 0, 2000, TTL_MS);
  write(client, 5000, 100, 1_000_000);
  client.send('SELECT 3');
  write(client, 0, 1000, TTL_MS);
  client.send('SET stays 1');
  run(node, 2000);
  const { keyspace } = node.machine;
  expect(keyspace.database(0).size).toBeLessThan(120);
  for (let i = 5000; i < 5100; i++) expect(keyspace.database(0).find(Buffer.from(`key:${i}`), 0, 8)).not.toBe(0);
  expect(keyspace.database(3).size).toBeLessThan(5);
});

test('expiry takes a share of the time, and more with more effort', () => {
  const share = (effort: string): number => {
    const { node, client } = active('--active-expire-effort', effort);
    for (let from = 0; from < 15_000; from += 5000) write(client, from, 5000, TTL_MS);
    run(node, 1);
    const db = node.machine.keyspace.database(0);
    const isExpired = db.isExpired.bind(db);
    let spentMs = 0;
    db.isExpired = (key, nowMs) => {
      spentMs += 0.002;
      node.clock.nowMs += 0.002;
      return isExpired(key, nowMs);
    };
    node.clock.pass(TTL_MS);
    while (db.size === 15_000) run(node, 1);
    spentMs = 0;
    const fromMs = node.clock.nowMs;
    while (db.size > 5000) run(node, 1);
    return spentMs / (node.clock.nowMs - fromMs);
  };
  const [least, most] = [share('1'), share('10')];
  expect(least).toBeGreaterThan(0.15);
  expect(least).toBeLessThan(0.3);
  expect(most).toBeGreaterThan(1.3 * least);
  expect(most).toBeLessThan(0.5);
});

test.each([
  { read: ['GET', 'gone'], expected: '$-1' },
  { read: ['SCAN', '0'], expected: 'later' },
  { read: ['KEYS', '*'], expected: 'later' },
  { read: ['EVAL_RO', "return redis.call('EXISTS', KEYS[1])", '1', 'gone'], expected: ':0' },
])('a key that is gone for all is deleted once $read.0 has met it, and nobody waits for that', ({ read, expected }) => {
  const node = ManualNode.leader();
  const client = node.connect();
  const { keyspace } = node.machine;
  node.server.expiry.active = false;
  client.send('SET gone x PX 5');
  node.commitAll();
  node.clock.pass(10);
  client.send('SET later x');
  node.commitAll();
  client.take();
  expect([keyspace.database(0).size, node.proposals.length]).toEqual([2, 0]);
  client.sendBytes(resp(read), resp(read));
  expect(client.take()).toContain(expected);
  expect(node.proposals).toHaveLength(1);
  node.commitAll();
  expect([keyspace.database(0).size, keyspace.expiredKeys]).toEqual([1, 1]);
});

test.each([['GET k'], ['FT.SEARCH i *']])('%s is refused if the deletion that it waits for is uncertain', (read) => {
  const node = ManualNode.leader();
  const client = node.connect();
  run(node, 200);
  client.send('FT.CREATE i SCHEMA t TAG', 'HSET k t a', `PEXPIRE k ${TTL_MS}`);
  run(node, 50);
  node.clock.pass(TTL_MS);
  expect(client.take()).toBe('+OK\r\n:1\r\n:1\r\n');
  client.send(read);
  node.state('follower', 0, 2);
  node.clock.pass(1500);
  expect(client.take()).toMatch(/^-CLUSTERDOWN /);
});
