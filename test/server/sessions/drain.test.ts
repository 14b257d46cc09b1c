// When a stopping node closes each connection.
import { expect, test, vi } from 'vitest';
import { drain } from '../../../src/server/sessions/drain.ts';
import { ManualNode } from '../manual-node.ts';

function draining(clients: number) {
  const node = ManualNode.leader();
  const sockets = Array.from({ length: clients }, () => node.connect());
  drain(node.server, 5000, vi.fn());
  node.clock.pass(100);
  return { node, sockets };
}

test('a command that arrives during the drain runs, and the connection closes in the pause after it', () => {
  const { node, sockets } = draining(2);
  const [active, idle] = [sockets[0]!, sockets[1]!];
  active.send('INCR n');
  node.clock.pass(100);
  expect(active.closing).toBe(false);
  node.commitAll();
  node.clock.pass(20);
  expect([active.take(), active.closing, idle.closing]).toEqual([':1\r\n', true, false]);
  node.clock.pass(1000);
  expect(idle.closing).toBe(true);
});

test('a client that never pauses is served for a second, and gets the reply of every command that ran', () => {
  const { node, sockets } = draining(1);
  const socket = sockets[0]!;
  let answered = 0;
  while (!socket.closing) {
    socket.send('INCR n');
    node.clock.pass(4);
    node.commitAll();
    if (socket.take() !== '') answered++;
  }
  expect(answered).toBeGreaterThan(200);
  const other = node.connect();
  other.send('INCR n');
  node.commitAll();
  expect(other.take()).toBe(`:${answered + 1}\r\n`);
});

test('a transaction is finished, and nothing behind it runs', () => {
  const { node, sockets } = draining(1);
  const socket = sockets[0]!;
  socket.send('MULTI', 'INCR n');
  node.clock.pass(2000);
  expect(socket.closing).toBe(false);
  socket.send('EXEC', 'INCR n');
  node.commitAll();
  expect([socket.take(), socket.closing]).toEqual(['+OK\r\n+QUEUED\r\n*1\r\n:1\r\n', true]);
});

test('input is no longer read while the last reply is awaited', () => {
  const { node, sockets } = draining(1);
  const socket = sockets[0]!;
  socket.send('INCR n');
  node.clock.pass(1000);
  socket.send(`SET k ${'v'.repeat(2 ** 21)}`);
  expect(socket.paused).toBe(true);
});
