// Commands outside the log that first catch up with it, and those that never wait.
import { describe, expect, test } from 'vitest';
import { CommandTable } from '../../../src/commands/table.ts';
import { CATCH_UP_MS_MAX } from '../../../src/server/sessions/catch-up.ts';
import { ManualNode, type ManualSocket, resp } from '../manual-node.ts';
import { heard, statOf, subscriber } from '../pubsub/trio.ts';

const rounds = (node: ManualNode): number => node.outbox.filter(({ type }) => type === 'read-index').length;
const missed = (node: ManualNode): number => statOf(node, 'missed_catch_ups');

function sent(node: ManualNode, ...commands: string[]): ManualSocket {
  const client = node.connect();
  client.send(...commands);
  return client;
}

const waits = (node: ManualNode): boolean => sent(node, 'UNSUBSCRIBE').take() === '';

const CATCHING_UP = [
  'UNSUBSCRIBE',
  'PUNSUBSCRIBE',
  'SUNSUBSCRIBE',
  'PUBLISH c m',
  'SPUBLISH c m',
  'RESET',
  'QUIT',
  'CLIENT TRACKING off',
  'CONFIG GET maxmemory',
  'CONFIG SET hz 20',
  'CONFIG RESETSTAT',
  'MEMORY STATS',
  'INFO Keyspace',
  'INFO server keyspace',
];
const LISTENING = ['SUBSCRIBE c', 'PSUBSCRIBE c*', 'SSUBSCRIBE c', 'MONITOR', 'CLIENT TRACKING on'];

describe('on a follower', () => {
  test.each(CATCHING_UP)('%s waits for a round', (command) => {
    const node = ManualNode.follower();
    const client = sent(node, command);
    expect(client.take()).toBe('');
    node.answerRead();
    expect(client.take()).toMatch(/^[^-]/);
    expect(missed(node)).toBe(0);
  });

  test.each([...LISTENING, 'PING', 'INFO', 'INFO all', 'TIME'])('%s never waits', (command) => {
    const node = ManualNode.follower();
    expect(sent(node, command).take()).toMatch(/^[^-]/);
    expect(rounds(node)).toBe(0);
  });

  test.each(LISTENING)('PING waits after %s', (command) => {
    const node = ManualNode.follower();
    const client = subscriber(node, command);
    client.send('PING');
    expect(client.take()).toBe('');
    node.answerRead();
    expect(client.take()).toMatch(/pong/i);
  });

  test('UNSUBSCRIBE follows the message of a transaction that is committed, but not applied here', () => {
    const node = ManualNode.follower();
    const listener = subscriber(node);
    sent(node, 'MULTI', 'PUBLISH c early', 'EXEC');
    listener.send('UNSUBSCRIBE');
    const round = node.outbox.find((message) => message.type === 'read-index')!;
    node.deliver({ type: 'read-state', id: round.id, index: node.machine.appliedIndex + 1, timeMs: 0 });
    expect(listener.received).toBe('');
    node.commitForward(node.forwards[0]!);
    expect(listener.take()).toMatch(/early.*unsubscribe/s);
  });

  test("a listener's PING follows the message of a transaction before it in the pipeline", () => {
    const node = ManualNode.follower();
    const client = sent(node, 'HELLO 3', 'SUBSCRIBE c');
    client.send('MULTI', 'PUBLISH c own', 'EXEC', 'PING');
    node.answerRead();
    node.commitForward(node.forwards[0]!);
    expect(client.take()).toMatch(/own.*PONG/s);
  });

  test('a pipeline needs one round, and connections share the next', () => {
    const node = ManualNode.follower();
    const listener = subscriber(node);
    sent(node, ...Array<string>(100).fill('PUBLISH c first'));
    for (let i = 0; i < 10; i++) sent(node, 'PUBLISH c next');
    node.answerRead();
    expect(heard(listener)).toEqual(Array(100).fill('first'));
    node.answerRead();
    expect([heard(listener), rounds(node)]).toEqual([Array(10).fill('next'), 0]);
  });

  test('a command that arrives during a round waits for the next', () => {
    const node = ManualNode.follower();
    const client = sent(node, 'PUBLISH c m');
    client.send('PUBLISH c m');
    node.answerRead();
    expect(client.take()).toBe(':0\r\n');
    node.answerRead();
    expect(client.take()).toBe(':0\r\n');
  });

  test('a command behind a blocking one catches up after that has ended', () => {
    const node = ManualNode.follower();
    const client = sent(node, 'PUBLISH c m', 'XREAD BLOCK 50 STREAMS s $', 'PUBLISH c m');
    node.answerRead();
    node.answerRead();
    node.clock.pass(50);
    expect(client.take()).toBe(':0\r\n*-1\r\n');
    node.answerRead();
    expect(client.take()).toBe(':0\r\n');
  });
});

test.each(CATCHING_UP)('a leader with a lease answers %s at once', (command) => {
  const node = ManualNode.leader();
  expect(sent(node, command).take()).toMatch(/^[^-]/);
  expect([rounds(node), missed(node)]).toEqual([0, 0]);
});

describe('a wait ends', () => {
  test.each(LISTENING)('when %s arrives behind it, byte by byte', (command) => {
    const node = ManualNode.follower();
    const client = sent(node, 'PUBLISH c m', 'PUBLISH c m');
    for (const byte of resp(command.split(' '))) {
      expect(client.received).toBe('');
      client.sendBytes(Uint8Array.of(byte));
    }
    expect(client.take()).toMatch(/^:0\r\n:0\r\n[+*]/);
    expect(missed(node)).toBe(0);
  });

  test('for an inline subscribe, but not for the commands behind it', () => {
    const node = ManualNode.follower();
    const client = node.connect();
    client.sendBytes(Buffer.from('UNSUBSCRIBE a\r\nSUBSCRIBE b\r\nUNSUBSCRIBE b\r\n'));
    expect(client.take().match(/\w*subscribe/g)).toEqual(['unsubscribe', 'subscribe']);
    node.answerRead();
    expect(client.take()).toContain('unsubscribe');
  });

  test('not for an argument that looks like a subscribe, nor for malformed input', () => {
    const node = ManualNode.follower();
    const client = sent(node, 'PUBLISH c m', 'ECHO \r\nSUBSCRIBE\r\n', 'CLIENT TRACKING', 'SUBSCRIBE');
    client.sendBytes(Buffer.from('*1\r\n?\r\n'));
    client.send('SUBSCRIBE c');
    expect(client.take()).toBe('');
    node.answerRead();
    expect(client.take()).toMatch(/^:0\r\n.*Protocol error[^\n]*\n$/s);
  });

  test('when the connection is reset, so that a client need not read the replies to its last commands', () => {
    const node = ManualNode.follower();
    const listener = subscriber(node);
    const client = sent(node, ...Array<string>(50).fill('PUBLISH c first'), 'SET k v');
    node.clock.pass(10);
    node.server.closed(client);
    node.clock.endTurn();
    expect(heard(listener)).toEqual(Array(50).fill('first'));
    expect(node.forwards.map(({ count }) => count)).toEqual([1]);
  });

  test('without running the command if the node closes the connection', () => {
    const node = ManualNode.follower();
    const listener = subscriber(node);
    const client = sent(node, 'PUBLISH c m');
    [...node.server.sessions.values()].find(({ socket }) => socket === client)!.close();
    node.clock.endTurn();
    node.answerRead();
    expect(heard(listener)).toEqual([]);
  });

  test('when the leader is lost, and none begins without one', () => {
    const node = ManualNode.follower();
    const client = sent(node, 'UNSUBSCRIBE');
    node.state('follower', 0, 3);
    expect([client.take() !== '', missed(node)]).toEqual([true, 1]);
    expect([waits(node), missed(node)]).toEqual([false, 2]);
  });

  test('at its own deadline, not at that of an earlier wait', () => {
    const node = ManualNode.follower();
    sent(node, 'UNSUBSCRIBE');
    node.answerRead();
    node.clock.pass(100);
    const client = sent(node, 'UNSUBSCRIBE');
    node.clock.pass(CATCH_UP_MS_MAX - 1);
    expect(client.take()).toBe('');
    node.clock.pass(1);
    expect([client.take() !== '', missed(node)]).toEqual([true, 1]);
  });
});

describe('after a wait was given up', () => {
  function suspended(): ManualNode {
    const node = ManualNode.follower();
    sent(node, 'UNSUBSCRIBE');
    node.clock.pass(CATCH_UP_MS_MAX);
    return node;
  }

  test('no command waits until a new round has succeeded', () => {
    const node = suspended();
    expect([waits(node), missed(node)]).toEqual([false, 2]);
    node.answerRead();
    expect([waits(node), missed(node)]).toEqual([false, 3]);
    node.answerRead();
    expect([waits(node), missed(node)]).toEqual([true, 3]);
  });

  test('rounds that are too slow for a wait do not count', () => {
    const node = suspended();
    for (let i = 0; i < 4; i++) {
      node.answerRead();
      expect(waits(node)).toBe(false);
      node.clock.pass(CATCH_UP_MS_MAX + 1);
    }
    node.answerRead();
    node.answerRead();
    expect(waits(node)).toBe(true);
  });

  test('the node recovers by itself from an outage that outlasts its tickets', () => {
    const node = suspended();
    node.clock.pass(10_000);
    while (rounds(node) > 0) node.answerRead();
    node.clock.pass(100);
    while (rounds(node) > 0) node.answerRead();
    expect([waits(node), missed(node)]).toEqual([true, 1]);
  });
});

test('the table refuses a session command that does not say what it concerns', () => {
  const ping = ManualNode.leader().machine.table.lookupName('ping')!;
  expect(() => new CommandTable([{ ...ping, outsideLog: undefined }])).toThrow('must declare outsideLog');
});
