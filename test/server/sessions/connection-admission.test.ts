// Who is let in where every place is taken.
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { UNKNOWN_ADDRESS } from '../../../src/base/interfaces/client-listener.ts';
import { GUEST_MS_MAX, GUESTS_MAX } from '../../../src/server/sessions/connection-admission.ts';
import { ManualNode } from '../manual-node.ts';

const FULL = '-ERR max number of clients reached\r\n';
const REPORT = 'HOLDFAST SNAPSHOTTER {"state":"following","fault":""}';

function fullNode(...directives: string[]): ManualNode {
  const node = ManualNode.leader('--maxclients', '2', ...directives);
  node.connect();
  node.connect();
  return node;
}

test.each([
  ['192.0.2.1:50000', 1],
  [UNKNOWN_ADDRESS, 0],
])('protected mode refuses a client from %s with %d warnings', (remoteAddr, warnings) => {
  const { server } = ManualNode.leader();
  const warn = vi.spyOn(server.options.logger, 'warn');
  onTestFinished(() => warn.mockRestore());
  const socket = { remoteAddr, localAddr: '127.0.0.1:6379', isLoopback: false, writeShort: vi.fn(), end: vi.fn() };
  server.connected(socket as unknown as Parameters<typeof server.connected>[0]);
  expect(socket.end).toHaveBeenCalledOnce();
  expect(warn).toHaveBeenCalledTimes(warnings);
});

describe('with maxclients connected', () => {
  test('a client hears so in reply to its first command, and is closed', () => {
    const node = fullNode();
    const client = node.connect();
    client.send('PING', 'PING');
    expect([client.received, client.closing]).toEqual([FULL, true]);
    expect(node.server.stats.rejectedConnections).toBe(1);
  });

  test('a client that says nothing is refused after a moment, and one too many of them at once', () => {
    const node = fullNode();
    const silent = Array.from({ length: GUESTS_MAX }, () => node.connect());
    const next = node.connect();
    expect([next.received, next.closing]).toEqual([FULL, true]);
    expect(silent.map(({ received }) => received)).toEqual(silent.map(() => ''));
    node.clock.pass(GUEST_MS_MAX + 200);
    expect(silent.map(({ received, closing }) => [received, closing])).toEqual(silent.map(() => [FULL, true]));
  });

  test('a client that comes in as another leaves is admitted', () => {
    const node = fullNode();
    const client = node.connect();
    const [first] = node.server.sessions.values();
    first?.close();
    node.clock.endTurn();
    client.send('PING');
    expect([client.received, client.closing]).toEqual(['+PONG\r\n', false]);
  });

  test("the snapshotter comes in with the password, and takes nobody's place", () => {
    const node = fullNode('--requirepass', 'sesame');
    const stranger = node.connect();
    stranger.send(REPORT);
    expect([stranger.received, stranger.closing]).toEqual([FULL, true]);
    const snapshotter = node.connect();
    snapshotter.send('AUTH sesame', REPORT);
    expect(snapshotter.received).toMatch(/^\+OK\r\n\$\d+\r\n\{/);
    const [first] = node.server.sessions.values();
    first?.close();
    node.clock.endTurn();
    const client = node.connect();
    client.send('AUTH sesame', 'PING');
    expect([client.received, client.closing, snapshotter.closing]).toEqual(['+OK\r\n+PONG\r\n', false, false]);
  });
});

describe('an HTTP request', () => {
  const closed = (request: string): { received: string; keys: number } => {
    const node = ManualNode.leader();
    const warn = vi.spyOn(node.server.log, 'warn');
    const client = node.connect();
    client.sendBytes(Buffer.from(request));
    node.commitAll();
    expect(client.closing).toBe(true);
    expect(warn.mock.calls.map(([, message]) => message)).toEqual([expect.stringContaining('possible attack')]);
    warn.mockRestore();
    return { received: client.received, keys: node.machine.keyspace.database(0).size };
  };

  test('is closed at its first line, and what follows is not run', () => {
    expect(closed('POST / HTTP/1.1\r\nHost: localhost:6379\r\n\r\nSET k v\r\n')).toEqual({ received: '', keys: 0 });
  });

  test('or at its Host, whatever its method', () => {
    expect(closed('PUT / HTTP/1.1\r\nhOST: localhost:6379\r\n\r\nSET k v\r\n')).toEqual({ received: '', keys: 0 });
  });

  test('also behind commands that wait for their answers', () => {
    const node = ManualNode.leader();
    const client = node.connect();
    client.send('SET a 1', 'POST /', 'SET k v');
    node.commitAll();
    expect([client.closing, node.machine.keyspace.database(0).size]).toEqual([true, 1]);
  });
});
