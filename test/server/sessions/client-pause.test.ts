// CLIENT PAUSE WRITE: what waits, what does not, and what INFO and CLIENT LIST say of those who do.
import { expect, test } from 'vitest';
import { clientId, ManualNode, resp, type ManualSocket } from '../manual-node.ts';

const READS = '#!lua flags=no-writes\nreturn 12';
const WRITES = '#!lua\nreturn 13';
const LIBRARY = `#!lua name=both
redis.register_function{function_name='reads', callback=function() return 14 end, flags={'no-writes'}}
redis.register_function('writes', function() return 15 end)`;

interface Paused {
  readonly node: ManualNode;
  readonly control: ManualSocket;
  readonly client: ManualSocket;
  /** Sends these commands, and returns what comes of them before the pause ends. */
  readonly send: (...commands: string[][]) => string;
  readonly blocked: () => number;
}

function paused(): Paused {
  const node = ManualNode.leader();
  const control = node.connect();
  const client = node.connect();
  const run = (socket: ManualSocket, ...commands: string[][]): string => {
    socket.sendBytes(...commands.map(resp));
    node.commitAll();
    return socket.take();
  };
  const [, sha] = run(control, ['SCRIPT', 'LOAD', READS]).split('\r\n');
  run(control, ['SCRIPT', 'LOAD', WRITES], ['FUNCTION', 'LOAD', LIBRARY], ['SET', 'key', 'x'], ['PFADD', 'hll', 'x']);
  run(client, ['SCRIPT', 'EXISTS', sha!]);
  run(control, ['CLIENT', 'PAUSE', '60000', 'WRITE']);
  return {
    node,
    control,
    client,
    send: (...commands) => run(client, ...commands),
    blocked: () => Number(/blocked_clients:(\d+)/.exec(run(control, ['INFO', 'clients']))![1]),
  };
}

const stalled: readonly (readonly [string, string[][]])[] = [
  ['SET', [['SET', 'key', 'y']]],
  ['PFCOUNT', [['PFCOUNT', 'hll']]],
  ['PUBLISH', [['PUBLISH', 'channel', 'x']]],
  ['EVAL', [['EVAL', 'return 1', '0']]],
  ['EVAL of a script with a first line', [['EVAL', WRITES, '0']]],
  ['EVALSHA of an unknown script', [['EVALSHA', 'f'.repeat(40), '0']]],
  ['FCALL', [['FCALL', 'writes', '0']]],
];
test.each(stalled)('%s waits for the end of the pause, and is counted as blocked', (_, commands) => {
  const { node, control, client, send, blocked } = paused();
  expect([send(...commands), blocked()]).toEqual(['', 1]);
  control.send(`CLIENT LIST ID ${clientId(2)}`);
  expect(control.take()).toMatch(/ flags=b /);
  control.send('CLIENT UNPAUSE');
  node.commitAll();
  node.commitAll();
  expect(client.take()).not.toBe('');
  expect(blocked()).toBe(0);
});

test.each(stalled)('%s is queued meanwhile, and its EXEC waits', (_, commands) => {
  const { send, blocked } = paused();
  expect([send(['MULTI'], ['GET', 'key'], ...commands), blocked()]).toEqual(['+OK\r\n+QUEUED\r\n+QUEUED\r\n', 0]);
  expect([send(['EXEC']), blocked()]).toEqual(['', 1]);
});

const goesOn: readonly (readonly [string, string[][], string])[] = [
  ['GET', [['GET', 'key']], '$1\r\nx\r\n'],
  ['SCRIPT LOAD', [['SCRIPT', 'LOAD', 'return 2']], '$40'],
  ['EVAL of a script that writes nothing', [['EVAL', READS, '0']], ':12'],
  ['EVAL_RO', [['EVAL_RO', 'return 1', '0']], ':1'],
  ['FCALL of a function that writes nothing', [['FCALL', 'reads', '0']], ':14'],
  ['a transaction of such', [['MULTI'], ['GET', 'key'], ['EVAL', READS, '0'], ['EXEC']], ':12'],
];
test.each(goesOn)('%s goes on', (_, commands, expected) => {
  const { send, blocked } = paused();
  expect(send(...commands)).toContain(expected);
  expect(blocked()).toBe(0);
});

test('a client that waits and goes is not counted any more', () => {
  const { node, client, send, blocked } = paused();
  send(['SET', 'key', 'y']);
  expect(blocked()).toBe(1);
  client.destroy();
  node.clock.endTurn();
  expect(blocked()).toBe(0);
});

test('the answer to a pause of one node comes once the writes before it are applied', () => {
  const node = ManualNode.leader();
  const [control, client, waiting] = [node.connect(), node.connect(), node.connect()];
  waiting.send('BLPOP list 0');
  node.commitAll();
  client.send('SET key 1');
  control.send('CLIENT PAUSE 60000 WRITE NODE');
  node.clock.pass(20);
  expect([client.take(), control.take()]).toEqual(['', '']);
  node.commitAll();
  node.clock.pass(20);
  expect([client.take(), control.take(), waiting.take()]).toEqual(['+OK\r\n', '+OK\r\n', '']);
});

test('a command that waits for the end of the pause is dropped with its client, as in Redis', () => {
  const { node, control, client } = paused();
  client.send('SET key gone', 'SET key gone');
  node.server.ended(client);
  control.send('CLIENT UNPAUSE', 'GET key');
  node.clock.endTurn();
  node.commitAll();
  control.send('GET key');
  expect(control.take()).toMatch(/\$1\r\nx\r\n$/);
  expect(client.closing).toBe(true);
});

test('a pause that ends at once shows a blocked reader no half of its transaction', () => {
  const node = ManualNode.leader();
  const [reader, writer] = [node.connect(), node.connect()];
  reader.send('XREAD BLOCK 0 STREAMS s 0');
  node.commitAll();
  writer.send('MULTI', 'XADD s 1-1 f v', 'CLIENT PAUSE 0', 'XADD s 2-1 f v', 'EXEC');
  node.commitAll();
  expect(reader.take().match(/\d-1/g)).toEqual(['1-1', '2-1']);
});

test('a pause that ends at once is answered, alone and in a transaction that only reads', () => {
  const node = ManualNode.leader();
  const client = node.connect();
  client.send('CLIENT PAUSE 0', 'MULTI', 'ECHO a', 'CLIENT PAUSE 0', 'ECHO b', 'EXEC');
  node.commitAll();
  node.commitAll();
  expect(client.take()).toBe(`+OK\r\n+OK\r\n${'+QUEUED\r\n'.repeat(3)}*3\r\n$1\r\na\r\n+OK\r\n$1\r\nb\r\n`);
});
