// Crosses every way to close a connection with every situation that the connection can be in.
import { expect, test, vi } from 'vitest';
import { MiB } from '../../../src/base/limits.ts';
import { drain } from '../../../src/server/sessions/drain.ts';
import type { Session } from '../../../src/server/sessions/session.ts';
import { ManualNode, ManualSocket, resp } from '../manual-node.ts';

/** Client that notes how the node closes its socket. A socket that was ended stays, as with a slow reader. */
class Client extends ManualSocket {
  readonly closes: string[] = [];
  readonly node: ManualNode;
  readonly session: Session;
  #hasEnded = false;

  constructor(node: ManualNode) {
    super(0, node);
    this.node = node;
    this.session = [...node.server.sessions.values()].at(-1)!;
  }

  override end(lingers = false): void {
    if (!this.closing) this.closes.push(lingers ? 'lingers' : 'ends');
    super.end();
  }

  override destroy(): void {
    this.closes.push('is destroyed');
    this.bufferedBytes = 0;
    super.destroy();
  }

  override sendBytes(...parts: Uint8Array[]): void {
    if (!this.#hasEnded) super.sendBytes(...parts);
  }

  endInput(): void {
    if (!this.closing && !this.#hasEnded) this.node.server.ended(this);
    this.#hasEnded = true;
  }

  reset(): void {
    if (!this.closing) this.closes.push('is gone');
    this.closing = true;
    this.node.server.closed(this);
  }
}

function settle(node: ManualNode): void {
  node.server.flush();
  node.clock.endTurn();
}

function commitAll(node: ManualNode): void {
  while (node.commitAll().length > 0);
}

/** Sends a command to a node that stops. The stop ends at once, so that other clients can release this one. */
function sendAtStop(client: Client, command: string): void {
  client.node.engine.gracefulStop.refusesWrites = true;
  client.send(command);
  client.node.engine.gracefulStop.refusesWrites = false;
}

type Act = (client: Client, node: ManualNode) => unknown;

const SITUATIONS = {
  idle: () => undefined,
  transaction: (client) => client.send('MULTI', 'INCR n'),
  pending: (client) => client.send('INCR n'),
  blocked: (client, node) => (client.send('BLPOP list 0'), commitAll(node)),
  paused: (client, node) => (node.connect().send('CLIENT PAUSE 100000 WRITE NODE'), client.send('INCR n')),
  deferred: (client) => client.send('DEBUG SLEEP 0.3'),
  'half-closed': (client) => (client.send('INCR n'), client.endInput()),
  draining: (client) => (client.send('INCR n'), client.session.drain()),
  'draining-transaction': (client) => (client.send('MULTI', 'INCR n'), client.session.drain()),
  finishing: (client) => (client.send('INCR n'), client.session.closeAfterReply()),
  dismissed: (client) => (client.send('INCR n'), sendAtStop(client, 'INCR n')),
  // Replies that are held back keep the connection open.
  'hanging-up': (client, node) => {
    client.send('INCR n');
    node.clock.after(300, client.session.order.holdUnsent());
    client.session.hangUp();
  },
  ended: (client) => client.endInput(),
  'ended-by-quit': (client) => client.send('QUIT'),
} satisfies Record<string, Act>;

const WAYS = {
  QUIT: (client) => client.send('QUIT'),
  'a protocol error': (client) => {
    client.sendBytes(Buffer.from('*x\r\n'));
    client.sendBytes(Buffer.from('*y\r\n'));
  },
  'the query buffer limit': (client) => client.sendBytes(resp(['ECHO', 'x'.repeat(2 * MiB)]).subarray(0, -9)),
  'a line of HTTP': (client) => client.send('POST /'),
  'the end of input': (client) => client.endInput(),
  'a reset by the client': (client) => client.reset(),
  'CLIENT KILL': (client, node) => node.connect().send(`CLIENT KILL ID ${client.session.clientId}`),
  'CLIENT KILL of itself': (client) => client.send(`CLIENT KILL ID ${client.session.clientId} SKIPME no`),
  'the output limit': (client, node) => node.server.clientMemory.closesForOutput(client.session, 2 * MiB),
  'the idle timeout': (client, node) => {
    client.session.lastActiveMs = -1e6;
    node.clock.pass(100);
  },
  'a request to close after the replies': (client) => client.session.closeAfterReply(),
  'the drain of a shutdown': (_, node) => drain(node.server, 0, () => undefined),
  'a write during a shutdown': (client) => sendAtStop(client, 'INCR n'),
  'a hang-up': (client) => client.session.hangUp(true),
} satisfies Record<string, Act>;

/** Returns a new node, and a function that lists what its sessions have thrown: the node catches failed assertions. */
function start(): { node: ManualNode; errors: () => unknown[] } {
  const node = ManualNode.leader(
    ...['--timeout', '100', '--client-query-buffer-limit', '1mb', '--maxmemory-clients', '8mb'],
    ...['--client-output-buffer-limit', 'normal', '1mb', '0', '0', '--enable-debug-command', 'yes'],
  );
  const failed = vi.spyOn(node.server, 'failed');
  return { node, errors: () => failed.mock.calls.map(([, thrown]) => thrown) };
}

/** Ends all that a connection can wait for. */
function release(client: Client, node: ManualNode): void {
  node.clock.pass(400);
  node.connect().send('CLIENT UNPAUSE', 'RPUSH list element');
  commitAll(node);
  client.send(client.session.inMulti ? 'EXEC' : 'PING');
  commitAll(node);
}

/**
 * Describes what becomes of the connection: how and when its socket closes, the first words of the replies that it still
 * gets, whether CLIENT LIST has the flag c, and whether the log warns of an unknown outcome.
 */
function outcome(node: ManualNode, situation: Act, way: Act): string {
  node.connect().send('FLUSHALL');
  commitAll(node);
  const client = new Client(node);
  situation(client, node);
  settle(node);
  client.take();
  const before = client.closes.length;
  const warn = vi.spyOn(node.server.log, 'warn');
  warn.mockClear();
  way(client, node);
  settle(node);
  const when = before > 0 ? 'before' : client.closes.length > 0 ? 'at once' : 'later';
  release(client, node);
  const replies = client.take().match(/^[-+:*]\w+/gm) ?? [];
  const text = [
    client.closes.length === 0 ? 'stays' : `${client.closes.join(' and ')} ${when}`,
    ...(replies.length > 0 ? [replies.join(' ')] : []),
    ...(client.session.info.flags.includes('c') ? ['flag c'] : []),
    ...(warn.mock.calls.some(([, text]) => text?.includes('may take effect')) ? ['warning'] : []),
  ].join(', ');
  client.reset();
  return text;
}

/** Outcomes of the connections that were closing already, if the way changes nothing for them. */
const UNCHANGED = {
  'ends later, :1': 'half-closed',
  'lingers later, :1': 'draining',
  'ends later, :1, flag c': 'finishing',
  'lingers later, :1, flag c': 'dismissed',
  'lingers later, flag c': 'hanging-up',
  'ends before': 'ended',
  'ends before, flag c': 'ended-by-quit',
};

/** Situations by their outcome, for each way. */
const EXPECTED: Record<keyof typeof WAYS, Record<string, string>> = {
  QUIT: {
    'ends at once, +OK, flag c': 'idle transaction',
    'ends later, :1 +OK, flag c': 'pending paused',
    'ends later, *2 +OK, flag c': 'blocked',
    'ends later, +OK +OK, flag c': 'deferred',
    'lingers at once, +OK, flag c': 'draining-transaction',
    ...UNCHANGED,
  },
  'a protocol error': {
    'ends at once, -ERR, flag c': 'idle transaction',
    'ends later, :1 -ERR, flag c': 'pending paused',
    'ends later, *2 -ERR, flag c': 'blocked',
    'ends later, +OK -ERR, flag c': 'deferred',
    'lingers at once, -ERR, flag c': 'draining-transaction',
    ...UNCHANGED,
  },
  'the query buffer limit': {
    'is destroyed at once': 'idle transaction pending blocked draining-transaction',
    'is destroyed later': 'paused deferred',
    ...UNCHANGED,
  },
  'a line of HTTP': {
    'is destroyed at once': 'idle transaction pending draining-transaction',
    'is destroyed later': 'blocked paused deferred',
    ...UNCHANGED,
  },
  'the end of input': {
    'ends at once': 'idle transaction',
    'ends later, :1': 'pending half-closed',
    'is destroyed at once': 'blocked paused',
    'ends later, +OK': 'deferred',
    'lingers later, :1': 'draining',
    'lingers at once': 'draining-transaction',
    'ends later, :1, flag c': 'finishing',
    'lingers later, :1, flag c': 'dismissed',
    'lingers later, flag c': 'hanging-up',
    'ends before': 'ended',
    'ends before, flag c': 'ended-by-quit',
  },
  'a reset by the client': {
    'is gone at once': 'idle transaction pending blocked paused deferred half-closed draining draining-transaction',
    'is gone at once, flag c': 'finishing dismissed hanging-up',
    'ends before': 'ended',
    'ends before, flag c': 'ended-by-quit',
  },
  'CLIENT KILL': {
    'is destroyed at once':
      'idle transaction pending blocked paused deferred half-closed draining draining-transaction',
    'is destroyed at once, flag c': 'finishing dismissed hanging-up',
    'ends before': 'ended',
    'ends before, flag c': 'ended-by-quit',
  },
  'CLIENT KILL of itself': {
    'ends at once, :1, flag c': 'idle',
    'ends later, +QUEUED *2 :1 :1, flag c': 'transaction',
    'ends later, :1 :1, flag c': 'pending paused',
    'ends later, *2 :1, flag c': 'blocked',
    'ends later, +OK :1, flag c': 'deferred',
    'lingers later, +QUEUED *2 :1 :1, flag c': 'draining-transaction',
    ...UNCHANGED,
  },
  'the output limit': {
    'is destroyed at once':
      'idle transaction pending blocked paused deferred half-closed draining draining-transaction',
    'is destroyed at once, flag c': 'finishing dismissed hanging-up',
    'ends before': 'ended',
    'ends before, flag c': 'ended-by-quit',
  },
  'the idle timeout': {
    'is destroyed at once': 'idle transaction deferred draining-transaction',
    'stays, :1 +PONG': 'pending paused',
    'stays, *2 +PONG': 'blocked',
    ...UNCHANGED,
  },
  'a request to close after the replies': {
    'ends at once, flag c': 'idle transaction paused deferred',
    'ends later, :1, flag c': 'pending half-closed finishing',
    'ends later, *2, flag c': 'blocked',
    'lingers later, :1, flag c': 'draining dismissed',
    'lingers at once, flag c': 'draining-transaction',
    'lingers later, flag c': 'hanging-up',
    'ends before, flag c': 'ended ended-by-quit',
  },
  'the drain of a shutdown': {
    'lingers at once': 'idle paused',
    'lingers later, *1 :1': 'transaction draining-transaction',
    'lingers later, :1': 'pending half-closed draining',
    'lingers later, *2': 'blocked',
    'lingers later, +OK': 'deferred',
    'lingers later, :1, flag c': 'finishing dismissed',
    'lingers later, flag c': 'hanging-up',
    'ends before': 'ended',
    'ends before, flag c': 'ended-by-quit',
  },
  'a write during a shutdown': {
    'lingers at once, flag c': 'idle transaction paused draining-transaction',
    'lingers later, :1, flag c': 'pending dismissed',
    'stays, *2 :1 +PONG': 'blocked',
    'stays, +OK :1 +PONG': 'deferred',
    'ends later, :1': 'half-closed',
    'lingers later, :1': 'draining',
    'ends later, :1, flag c': 'finishing',
    'lingers later, flag c': 'hanging-up',
    'ends before': 'ended',
    'ends before, flag c': 'ended-by-quit',
  },
  'a hang-up': {
    'lingers at once, flag c, warning':
      'idle transaction pending blocked paused deferred half-closed draining draining-transaction finishing dismissed',
    'lingers later, flag c': 'hanging-up',
    'ends before, flag c': 'ended ended-by-quit',
  },
};

test.each(Object.keys(WAYS) as (keyof typeof WAYS)[])('%s closes a connection as its situation demands', (way) => {
  const { node, errors } = start();
  const found: Record<string, string> = {};
  for (const [name, situation] of Object.entries(SITUATIONS)) {
    const text = outcome(node, situation, WAYS[way]);
    found[text] = found[text] === undefined ? name : `${found[text]} ${name}`;
  }
  expect(errors()).toEqual([]);
  expect(found).toEqual(EXPECTED[way]);
});

test.each(['half-closed', 'draining', 'finishing', 'dismissed'] as const)(
  'a %s connection that is evicted for its last reply closes once',
  (situation) => {
    const { node, errors } = start();
    const client = new Client(node);
    SITUATIONS[situation](client);
    settle(node);
    // The next unsent byte starts a check of all clients, in the middle of this client's flush.
    node.server.clientMemory.grew(64 * MiB - 1);
    Object.assign(client, { reads: false, bufferedBytes: 2 ** 32 });
    node.commitOne(node.proposals[0]!);
    expect([client.closes, node.server.stats.evictedClients, errors()]).toEqual([['is destroyed'], 1, []]);
  },
);

test('no order of four requests to close fails an assertion, or closes a socket twice', () => {
  const requests: Record<string, (client: Client) => void> = {
    drain: ({ session }) => session.drain(),
    closeAfterReply: ({ session }) => session.closeAfterReply(),
    hangUp: ({ session }) => session.hangUp(),
    close: ({ session }) => session.close(),
    flush: ({ session }) => session.flush(0),
    endInput: (client) => client.endInput(),
    reset: (client) => client.reset(),
  };
  const names = Object.keys(requests);
  let orders: string[][] = [[]];
  for (let i = 0; i < 4; i++) orders = orders.flatMap((order) => names.map((name) => [...order, name]));
  const { node, errors } = start();
  for (const order of orders) {
    const client = new Client(node);
    for (const name of order) requests[name]!(client);
    settle(node);
    const mayStay = order.every((name) => name === 'flush');
    expect(client.closes, order.join(' ')).toHaveLength(mayStay ? 0 : 1);
    client.reset();
  }
  expect(errors()).toEqual([]);
});
