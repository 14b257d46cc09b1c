// What this node's clients hear of apply, and the replies that they get, may fail: then their connections end, and the
// node goes on with the same state.
import { afterEach, describe, expect, test, vi } from 'vitest';
import { LocalFault } from '../../src/base/assert.ts';
import { digestText } from '../../src/engine/machine/machine.ts';
import { ManualNode, type ManualSocket, resp } from './manual-node.ts';

afterEach(() => vi.restoreAllMocks());

const fails = (): never => {
  throw new RangeError('Array buffer allocation failed');
};

function write(node: ManualNode, ...commands: string[]): ManualSocket {
  const client = node.connect();
  client.send(...commands);
  node.commitAll();
  return client;
}

describe('a part of the listener that fails', () => {
  const listeners: ReadonlyArray<readonly [who: string, begin: string, breaks: (node: ManualNode) => void]> = [
    ['monitors', 'MONITOR', (node) => vi.spyOn(node.server.watching.monitors, 'feed').mockImplementation(fails)],
    ['replicas', 'SYNC', (node) => vi.spyOn(node.server.replicas.stream, 'onEffects').mockImplementation(fails)],
    ['subscribers', 'SUBSCRIBE c', (node) => vi.spyOn(node.server.pubsub.local, 'deliver').mockImplementation(fails)],
    [
      'clients that cache',
      'CLIENT TRACKING on BCAST',
      (node) => vi.spyOn(node.server.tracking, 'recordEnded').mockImplementation(fails),
    ],
    [
      'subscribers (a change cannot be noted)',
      'SUBSCRIBE c',
      (node) => vi.spyOn(node.machine.keyspace, 'keySpan').mockImplementation(fails),
    ],
  ];

  test.each(listeners)('costs %s their connections', (_who, begin, breaks) => {
    const node = ManualNode.leader('--notify-keyspace-events', 'KEA');
    const [listener, other] = [node.connect(), node.connect()];
    listener.sendBytes(resp(['HELLO', '3']), resp(begin.split(' ')));
    node.clock.pass(100);
    breaks(node);
    write(node, 'SET a 1', 'MULTI', 'SET b 2', 'PUBLISH c x', 'EXEC');
    vi.restoreAllMocks();
    expect(listener.closing).toBe(true);
    other.send('MGET a b', 'PING');
    expect(other.take()).toBe('*2\r\n$1\r\n1\r\n$1\r\n2\r\n+PONG\r\n');
    expect(node.threw).toEqual([]);
  });

  test('costs monitors and subscribers theirs where it fails between records', () => {
    const node = ManualNode.leader();
    const [monitor, subscriber, other] = [node.connect(), node.connect(), node.connect()];
    monitor.send('MONITOR');
    subscriber.send('SUBSCRIBE c');
    vi.spyOn(node.server.watching.monitors, 'send').mockImplementation(fails);
    vi.spyOn(node.server.pubsub, 'applied').mockImplementation(fails);
    write(node, 'SET a 1');
    vi.restoreAllMocks();
    other.send('GET a');
    expect([monitor.closing, subscriber.closing, other.take()]).toEqual([true, true, '$1\r\n1\r\n']);
  });

  test('ends the node only where the memory of the keyspace is damaged', () => {
    const node = ManualNode.leader('--notify-keyspace-events', 'KEA');
    node.connect().send('SUBSCRIBE c');
    write(node, 'SET a 1');
    vi.spyOn(node.machine.keyspace, 'keySpan').mockImplementation(() => {
      throw new LocalFault('a handle is of no record');
    });
    expect(() => write(node, 'SET a 2')).toThrow(/cannot be applied on this node/);
  });
});

describe('a reply that cannot be written', () => {
  const LONG = 'x'.repeat(60_000);

  /** A node where no reply may be longer than 200 KB, and one without the client. */
  function nodes(): { node: ManualNode; digestOf: (...commands: string[][]) => string } {
    const node = ManualNode.leader();
    vi.spyOn(node.server.clientMemory, 'replyBytesMax', 'get').mockReturnValue(200_000);
    const digestOf = (...commands: string[][]): string => {
      const other = ManualNode.leader();
      other.connect().sendBytes(...commands.map(resp));
      while (other.commitAll().length > 0);
      return digestText(other.machine.keyspace.digest());
    };
    return { node, digestOf };
  }

  test('the reply of a write costs its client the connection, and the write is whole', () => {
    const { node, digestOf } = nodes();
    const client = node.connect();
    const commands = [
      ['RPUSH', 'l', ...Array.from({ length: 10 }, () => LONG)],
      ['MULTI'],
      ['SET', 'a', '1'],
      ['LPOP', 'l', '9'],
      ['LRANGE', 'l', '0', '-1'],
      ['SET', 'b', '1'],
      ['EXEC'],
    ];
    client.sendBytes(...commands.map(resp));
    while (node.commitAll().length > 0);
    expect(client.closing).toBe(true);
    expect(digestText(node.machine.keyspace.digest())).toBe(digestOf(...commands));
    expect(node.threw).toEqual([]);
  });

  test('the reply of a script ends with what has room', () => {
    const { node } = nodes();
    const client = node.connect();
    client.sendBytes(
      resp(['EVAL', 'redis.call("SET", "a", 1) local t = {} for i = 1, 100 do t[i] = ARGV[1] end return t', '0', LONG]),
    );
    node.commitAll();
    expect(client.closing).toBe(true);
    expect(node.machine.keyspace.database(0).size).toBe(1);
  });

  test('the reply of a table that holds itself very often is an error', () => {
    const node = ManualNode.leader();
    const client = node.connect();
    client.sendBytes(resp(['EVAL', 'local t = {} for i = 1, 1000000 do t[i] = t end return t', '0']));
    node.commitAll();
    expect(client.take()).toMatch(/^-ERR a script's reply has at most \d+ MiB\r\n$/);
  });

  test('the reply of a read is an error, and the connection goes on', () => {
    const { node } = nodes();
    const client = node.connect();
    client.sendBytes(resp(['RPUSH', 'l', ...Array.from({ length: 10 }, () => LONG)]));
    node.commitAll();
    client.take();
    client.sendBytes(
      resp(['LRANGE', 'l', '0', '-1']),
      resp(['EVAL_RO', 'return {redis.call("LRANGE", KEYS[1], 0, -1), 1}', '1', 'l']),
      resp(['EVAL_RO', 'return {1, {2}}', '0']),
      resp(['PING']),
    );
    const error =
      '-ERR a reply is longer than 200000 bytes; ask for less at a time, try again when other replies have left, or give the node more memory\r\n';
    expect(client.take()).toBe(`${error}${error}*2\r\n:1\r\n*1\r\n:2\r\n+PONG\r\n`);
  });
});
