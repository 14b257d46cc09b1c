// Fields past their deadlines on one node under the test's thumb: the leader's log deletes them, whoever notices first,
// and each node tells its subscribers.
import { expect, test } from 'vitest';
import { ManualNode, type ManualSocket } from './manual-node.ts';

const received = (socket: ManualSocket): string[] =>
  Array.from(
    socket.take().matchAll(/__keyevent@0__:(.*)\r\n\$\d+\r\n(.*)\r\n/g),
    ([, event, key]) => `${event} ${key}`,
  );

function listen(node: ManualNode): ManualSocket {
  const client = node.connect();
  client.send('PSUBSCRIBE __key*');
  client.take();
  return client;
}

/** Fields that are kept, deleted or not. */
function kept(node: ManualNode, key: string): number {
  const { keyspace } = node.machine;
  const handle = keyspace.database(0).find(Buffer.from(key), 0, key.length);
  return handle === 0 ? 0 : [...keyspace.values(keyspace.type(handle)).elements(handle)].length / 2;
}

test('the leader deletes fields that nobody reads, and the key with the last', () => {
  const node = ManualNode.leader('--notify-keyspace-events', 'EA');
  const listener = listen(node);
  const client = node.connect();
  client.send(
    'HSET h a 1 b 2 c 3',
    'HPEXPIRE h 200 FIELDS 2 a b',
    'HSETEX all PX 200 FIELDS 1 f v',
    'SET other 1',
    'HGETEX h PERSIST FIELDS 1 b',
  );
  node.commitAll();
  expect(received(listener)).toEqual(['hset h', 'hexpire h', 'hset all', 'hexpire all', 'set other', 'hpersist h']);
  node.server.expiry.active = true;
  for (let passed = 0; passed < 600; passed++) {
    node.clock.pass(1);
    if (node.proposals.length > 0) node.commitAll();
  }
  expect([kept(node, 'h'), kept(node, 'all')]).toEqual([2, 0]);
  expect(received(listener).sort()).toEqual(['del all', 'hexpired all', 'hexpired h']);
});

test('a field that a read finds past its deadline is deleted before the answer, and stays gone when the clock goes back', () => {
  const node = ManualNode.leader('--notify-keyspace-events', 'EA');
  const client = node.connect();
  client.send('HSET h a 1 b 2', 'HPEXPIRE h 200 FIELDS 1 a');
  node.commitAll();
  client.take();
  const listener = listen(node);
  node.clock.pass(300);
  client.send('HGET h a');
  expect(client.take()).toBe('');
  node.commitAll();
  expect(client.take()).toBe('$-1\r\n');
  expect([kept(node, 'h'), received(listener)]).toEqual([1, ['hexpired h']]);
  node.clock.wallErrorMs = -10_000;
  client.send('HGET h a', 'HLEN h');
  expect(client.take()).toBe('$-1\r\n:1\r\n');
});

test('a follower judges by the log, or by the leader’s time, never by its own clock', () => {
  const node = ManualNode.follower();
  const client = node.connect();
  client.send('HSET h a 1 b 2', 'HPEXPIRE h 200 FIELDS 1 a');
  while (node.forwards.length > 0) node.commitForward(node.forwards[0]!);
  client.take();
  const writtenMs = node.clock.wallMs();
  node.clock.wallErrorMs = 10_000;
  client.send('HGET h a');
  node.answerRead(writtenMs + 100);
  expect(client.take()).toBe('$1\r\n1\r\n');
  client.send('HOLDFAST READ eventual', 'HGET h a', 'HOLDFAST READ linearizable');
  expect(client.take()).toBe('+OK\r\n$1\r\n1\r\n+OK\r\n');
  client.send('HGET h a');
  node.answerRead(writtenMs + 300);
  expect(client.take()).toBe('');
  node.clock.wallErrorMs = 300;
  node.commitForward(node.forwards[0]!);
  node.clock.endTurn();
  expect([client.take(), kept(node, 'h')]).toEqual(['$-1\r\n', 1]);
});
