// min-replicas-to-write: a node takes its clients' writes only while so many other members are there.
import { expect, test } from 'vitest';
import { ManualNode, type ManualSocket, resp } from './manual-node.ts';

const REFUSED = '-NOREPLICAS Not enough good replicas to write.\r\n';

const ask = (client: ManualSocket, ...commands: string[]): string => {
  client.send(...commands);
  return client.take();
};

/** Lets the node hear, a second later, whether the two other members are connected. */
function deliver(node: ManualNode, connected: boolean): void {
  node.clock.pass(1500);
  node.answerStatus(connected);
}

function written(node: ManualNode, client: ManualSocket): string {
  client.send('SET key value');
  node.commitAll();
  return client.take();
}

test('writes are refused while fewer members are there than asked for', () => {
  const node = ManualNode.leader();
  const client = node.connect();
  deliver(node, false);
  expect(written(node, client)).toBe('+OK\r\n');
  expect(ask(client, 'CONFIG SET min-replicas-to-write 2')).toBe('+OK\r\n');
  expect(ask(client, 'SET key other', 'DEL key')).toBe(REFUSED + REFUSED);
  expect(ask(client, 'PING')).toBe('+PONG\r\n');
  deliver(node, true);
  expect(written(node, client)).toBe('+OK\r\n');
  expect(ask(client, 'CONFIG SET min-slaves-to-write 3')).toBe('+OK\r\n');
  expect(ask(client, 'SET key other')).toBe(REFUSED);
  expect(ask(client, 'CONFIG SET min-replicas-max-lag 0')).toBe('+OK\r\n');
  expect(written(node, client)).toBe('+OK\r\n');
});

test('a transaction whose writes were queued before is refused whole', () => {
  const node = ManualNode.leader('--min-replicas-to-write', '1');
  const client = node.connect();
  deliver(node, true);
  expect(ask(client, 'MULTI', 'INCR key')).toBe('+OK\r\n+QUEUED\r\n');
  deliver(node, false);
  expect(ask(client, 'EXEC')).toBe(
    '-EXECABORT Transaction discarded because of: NOREPLICAS Not enough good replicas to write.\r\n',
  );
  expect(ask(client, 'INCR key')).toBe(REFUSED);
});

test('scripts may read, and write once there are enough', () => {
  const node = ManualNode.leader('--min-replicas-to-write', '1');
  const client = node.connect();
  const run = (...args: string[]): string => {
    client.sendBytes(resp(['EVAL', ...args]));
    node.commitAll();
    return client.take();
  };
  deliver(node, true);
  expect(written(node, client)).toBe('+OK\r\n');
  const [read, write] = ['return redis.call("GET", "key")', 'return redis.call("SET", "key", "other")'];
  deliver(node, false);
  expect(run(read, '0')).toBe('$5\r\nvalue\r\n');
  expect(run(`#!lua flags=no-writes\n${read}`, '0')).toBe('$5\r\nvalue\r\n');
  expect(run(`#!lua\n${read}`, '0')).toBe(REFUSED);
  expect(run(write, '0')).toMatch(/^-NOREPLICAS Not enough good replicas to write\. script: /);
  deliver(node, true);
  expect(run(write, '0')).toBe('+OK\r\n');
});
