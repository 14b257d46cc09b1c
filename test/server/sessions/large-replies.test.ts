// Pipelines with large replies that cannot be written at once: they wait for a ticket, or for a write.
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { MiB } from '../../../src/base/limits.ts';
import { Errors } from '../../../src/commands/errors.ts';
import { OUTPUT_ALLOWANCE_BYTES } from '../../../src/server/sessions/client-memory.ts';
import { CONNECTION_FORECAST_BYTES, NODE_FORECAST_BYTES } from '../../../src/server/sessions/reply-forecast.ts';
import { ManualNode, type ManualSocket, resp } from '../manual-node.ts';

type Command = readonly string[];

const VALUE = 'v'.repeat(MiB);
const BULK_BYTES = `$${MiB}\r\n`.length + MiB + 2;
const ROUNDS = 60;
const UNSENT_BYTES_MAX = OUTPUT_ALLOWANCE_BYTES + CONNECTION_FORECAST_BYTES + 2 * MiB;
const GET = ['GET', 'big'];
const SET = ['SET', 'a', '1'];

const repeated = (count: number, ...commands: Command[]): Command[] =>
  Array.from({ length: count }, () => commands).flat();

/** Answers whatever the node has asked of consensus. */
function settle(node: ManualNode): void {
  // A batch may wait some milliseconds for more writes.
  for (let idleMs = 0; idleMs <= 6;) {
    node.clock.endTurn();
    const [[proposal], [forward]] = [node.proposals, node.forwards];
    if (node.outbox.some(({ type }) => type === 'read-index')) node.answerRead();
    else if (forward !== undefined) node.commitForward(forward);
    else if (proposal !== undefined) node.commitOne(proposal);
    else node.clock.pass(1);
    idleMs = forward === undefined && proposal === undefined ? idleMs + 1 : 0;
  }
}

function nodeWith(role: 'leader' | 'follower', ...commands: Command[]): ManualNode {
  const node = ManualNode[role]();
  node.connect().sendBytes(...commands.map(resp));
  settle(node);
  return node;
}

function sendUnread(node: ManualNode, commands: readonly Command[]): ManualSocket {
  const client = node.connect();
  client.reads = false;
  client.sendBytes(...commands.map(resp));
  return client;
}

/** Reads all replies, each time that the node has stopped. Returns their length, and the most that was unsent. */
function readAll(node: ManualNode, client: ManualSocket): { bytes: number; peakBytes: number } {
  let [bytes, peakBytes] = [0, 0];
  for (settle(node); client.bufferedBytes > 0; settle(node)) {
    peakBytes = Math.max(peakBytes, client.bufferedBytes);
    bytes += client.drain();
  }
  return { bytes, peakBytes };
}

describe.each(['leader', 'follower'] as const)('on a %s', (role) => {
  test.each<[string, Command[]]>([
    ['reads', repeated(ROUNDS, GET)],
    ['reads behind a write', [SET, ...repeated(ROUNDS, GET)]],
    ['reads before a write', [SET, ...repeated(ROUNDS, GET), SET]],
    ['reads between writes', repeated(ROUNDS, SET, GET)],
    ['reads of a value that the pipeline makes', [['SET', 'new', VALUE], ...repeated(ROUNDS, ['GET', 'new'], SET)]],
    ['writes that return a value', repeated(ROUNDS, ['GETEX', 'big', 'EX', '1000'])],
    ['SET with GET', repeated(ROUNDS, ['SET', 'big', 'x', 'NX', 'GET'], SET)],
    ['pops with a count', repeated(ROUNDS / 2, ['LPOP', 'list', '2'])],
    ['scripts', repeated(ROUNDS, ['EVAL', 'redis.call("SET", "a", 1) return redis.call("GET", KEYS[1])', '1', 'big'])],
    ['transactions that write', repeated(ROUNDS / 2, ['MULTI'], GET, SET, GET, ['EXEC'])],
    ['transactions that read, between writes', repeated(ROUNDS / 2, SET, ['MULTI'], GET, GET, ['EXEC'])],
  ])('%s are answered only as fast as the client reads', (name, commands) => {
    const pushes = repeated(name.startsWith('pops') ? ROUNDS : 0, ['RPUSH', 'list', VALUE]);
    const node = nodeWith(role, ['SET', 'big', VALUE], ...pushes);
    const client = sendUnread(node, commands);
    const { bytes, peakBytes } = readAll(node, client);
    expect(Math.floor(bytes / BULK_BYTES)).toBe(ROUNDS);
    expect(peakBytes).toBeLessThan(UNSENT_BYTES_MAX);
    expect(node.server.forecasts.expectedBytes).toBe(0);
  });
});

test('a read that waits for room does not see the write behind it, and delays no other client', () => {
  const node = nodeWith('leader', ['SET', 'big', VALUE]);
  const client = sendUnread(node, [SET, ...repeated(ROUNDS, GET), ['DEL', 'big']]);
  settle(node);
  const other = node.connect();
  other.send('STRLEN big', 'INCR n');
  settle(node);
  expect(other.take()).toBe(`:${MiB}\r\n:1\r\n`);
  expect(readAll(node, client).bytes).toBe('+OK\r\n:1\r\n'.length + ROUNDS * BULK_BYTES);
});

test('a client that reads only after it has sent everything, and has ended its input, gets every reply', () => {
  const node = nodeWith('follower', ['SET', 'big', VALUE]);
  const client = sendUnread(node, [...repeated(ROUNDS, GET), ['QUIT']]);
  node.server.ended(client);
  expect(readAll(node, client).bytes).toBe(ROUNDS * BULK_BYTES + '+OK\r\n'.length);
  expect(client.closing).toBe(true);
});

test('short replies about a large key share an entry, once one was seen', () => {
  const node = nodeWith('leader', ...repeated(8, ['RPUSH', 'list', VALUE]));
  const client = node.connect();
  const pipeline = repeated(20, ['LLEN', 'list'], ['RPUSH', 'list', 'x'], ['RPOP', 'list']);
  client.sendBytes(...pipeline.map(resp));
  settle(node);
  node.clock.pass(10);
  client.sendBytes(...pipeline.slice(0, 45).map(resp));
  expect(node.commitAll()).toEqual([30]);
});

test('a write that replies with a number costs no forecast', () => {
  const node = nodeWith('leader', ['HSET', 'hash', 'f', VALUE]);
  node.connect().send('HINCRBY hash n 1');
  expect(node.server.forecasts.expectedBytes).toBe(0);
});

describe('many connections with a large reply each', () => {
  const CONNECTIONS = 40;
  const GETEX = ['GETEX', 'big', 'EX', '1000'];

  test('send their writes in turn, while small ones pass', () => {
    const node = nodeWith('leader', ['SET', 'big', VALUE]);
    const clients = Array.from({ length: CONNECTIONS }, () => node.connect());
    for (const client of clients) client.sendBytes(resp(GETEX));
    expect(node.server.forecasts.expectedBytes).toBeLessThan(NODE_FORECAST_BYTES + 2 * MiB);
    const held = node.server.gates.heldBy('reply-size').size;
    node.connect().send('INCR n');
    expect(node.server.gates.heldBy('reply-size').size).toBe(held);
    settle(node);
    expect(clients.map((client) => client.take().length)).toEqual(clients.map(() => BULK_BYTES));
  });

  test.each<['leader' | 'follower', Command[]]>([
    ['leader', [GET]],
    ['follower', [GET]],
    ['leader', [['MULTI'], GET, ['EXEC']]],
    ['leader', [GETEX]],
  ])('stay near the budget on a %s with %j, while short replies pass', (role, commands) => {
    const node = nodeWith(role, ['SET', 'big', VALUE]);
    const { clientMemory } = node.server;
    vi.spyOn(node.server.ceiling, 'budgetBytes').mockReturnValue(8 * MiB);
    clientMemory.renew();
    const clients = Array.from({ length: CONNECTIONS }, () => sendUnread(node, commands));
    settle(node);
    const unsentBytes = (): number => clients.reduce((sum, { bufferedBytes }) => sum + bufferedBytes, 0);
    const other = node.connect();
    other.send('STRLEN big', 'INCR n');
    settle(node);
    expect(other.take()).toBe(`:${MiB}\r\n:1\r\n`);
    for (const client of clients) {
      expect(unsentBytes()).toBeLessThan(11 * MiB + (commands[0] === GETEX ? NODE_FORECAST_BYTES : 0));
      expect(client.drain()).toBeGreaterThanOrEqual(BULK_BYTES);
      settle(node);
    }
  });

  test('do not wait for one that has closed, or that is blocked', () => {
    const node = nodeWith('leader', ['XADD', 's', '*', 'f', VALUE], ['XGROUP', 'CREATE', 's', 'g', '$']);
    const [blocked, closed] = [node.connect(), node.connect()];
    blocked.send('XREADGROUP GROUP g c BLOCK 0 STREAMS s >');
    expect(node.server.forecasts.expectedBytes).toBeGreaterThan(MiB);
    settle(node);
    expect(node.server.forecasts.expectedBytes).toBe(0);
    closed.send('SET a 1', 'XRANGE s - +', 'SET a 2');
    expect(node.server.forecasts.expectedBytes).toBeGreaterThan(MiB);
    node.server.closed(closed);
    expect(node.server.forecasts.expectedBytes).toBe(0);
  });
});

test('reads between writes that are far larger than forecast get an error, and the writes their replies', () => {
  const node = nodeWith('leader');
  vi.spyOn(node.server.clientMemory, 'replyBytesMax', 'get').mockReturnValue(24 * MiB);
  onTestFinished(() => void vi.restoreAllMocks());
  const client = node.connect();
  const grows = ['SETRANGE', 'big', String(4 * MiB - 1), 'v'];
  client.sendBytes(...[grows, ...repeated(10, GET, ['INCR', 'n'])].map(resp));
  settle(node);
  expect(client.take().endsWith(`-${Errors.unreadReplies}\r\n:10\r\n`)).toBe(true);
  expect(client.closing).toBe(false);
});

describe('replies that no forecast has seen stay within the room for all clients, also in one entry', () => {
  const ROOM_BYTES = 44 * MiB;

  /** Sends the commands from ten clients. Returns these, and the most that the node has held for them. */
  function run(commands: readonly Command[]): { clients: ManualSocket[]; peakBytes: number } {
    const node = nodeWith('leader');
    vi.spyOn(node.server.ceiling, 'budgetBytes').mockReturnValue(12 * MiB);
    node.server.clientMemory.renew();
    vi.spyOn(node.server.clientMemory, 'roomBytes', 'get').mockReturnValue(ROOM_BYTES);
    const endReply = node.server.endReply.bind(node.server);
    let peakBytes = 0;
    vi.spyOn(node.server, 'endReply').mockImplementation((session, sequence) => {
      endReply(session, sequence);
      const bytes = node.server.sessions.values().reduce((sum, { writer }) => sum + writer.pendingBytes, 0);
      peakBytes = Math.max(peakBytes, bytes);
    });
    onTestFinished(() => void vi.restoreAllMocks());
    const clients = Array.from({ length: 10 }, () => node.connect());
    for (const client of clients) client.sendBytes(...commands.map(resp));
    settle(node);
    return { clients, peakBytes };
  }

  const GROWS = ['SETRANGE', 'big', String(MiB - 1), 'v'];

  test('reads get errors', () => {
    const { clients, peakBytes } = run([GROWS, ...repeated(10, GET, SET)]);
    expect(peakBytes).toBeLessThan(ROOM_BYTES);
    expect(clients.map(({ closing }) => closing)).not.toContain(true);
    expect(clients.map((client) => client.take()).join('')).toContain(Errors.unreadReplies);
  });

  test('writes lose their connections', () => {
    const { clients, peakBytes } = run([GROWS, ...repeated(10, ['GETEX', 'big', 'EX', '1000'])]);
    expect(peakBytes).toBeLessThan(ROOM_BYTES);
    expect(clients[0]!.take().length).toBeGreaterThan(10 * MiB);
    expect(clients.at(-1)!.closing).toBe(true);
  });
});
