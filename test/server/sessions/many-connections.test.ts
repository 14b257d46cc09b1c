// A connection costs no more among many others than among few. Otherwise thousands that connect together, as after a
// failover, cost the square of their number.
import { describe, expect, test } from 'vitest';
import { ManualNode, type ManualSocket } from '../manual-node.ts';

const FEW = 200;
const MANY = 1200;
const LIVES = 10;

/** States in which the other connections are. */
const OTHERS = [
  ['PING'],
  ['SUBSCRIBE news-#', 'PSUBSCRIBE news-#-*'],
  ['WATCH stock-#'],
  ['BLPOP queue-# 0'],
  ['XREAD BLOCK 0 STREAMS events-# $'],
  ['HELLO 3', 'CLIENT TRACKING on', 'GET cached-#'],
];

/** Commands that libraries send when they connect, and the first work of a connection. */
const LIVES_BY_NAME = {
  'a silent connection': [],
  INFO: ['INFO', 'INFO everything', 'INFO clients', 'MEMORY STATS'],
  'a login': ['AUTH app secret', 'HELLO 3 AUTH app secret SETNAME worker', 'ACL WHOAMI', 'RESET', 'QUIT'],
  CLIENT: ['CLIENT SETINFO LIB-NAME ioredis', 'CLIENT SETNAME worker', 'CLIENT ID', 'CLIENT INFO', 'CLIENT KILL ID 1'],
  'questions about the server': ['SELECT 1', 'ROLE', 'CONFIG GET maxmemory-policy', 'COMMAND COUNT', 'DBSIZE'],
  'a subscriber': ['SUBSCRIBE own', 'PSUBSCRIBE own*', 'SSUBSCRIBE own'],
  'a caching client': ['HELLO 3', 'CLIENT TRACKING on', 'GET own'],
  'a transaction': ['WATCH own', 'GET own', 'MULTI', 'SET own 1', 'EXEC', 'WATCH own'],
  'a blocked worker': ['BLPOP empty 0'],
  'a blocked reader': ['XREAD BLOCK 0 STREAMS empty $'],
};

/** Returns how many elements of maps, sets and arrays `work` visits by iterators, or by forEach of a map or a set. */
function visitsOf(work: () => void): number {
  type Method = (this: { size?: number }, ...args: unknown[]) => unknown;
  // Iteration stays slow after this, so the file needs a process of its own. Naming globalThis gives it one.
  const { Map, Set } = globalThis;
  const iterators = [new Map(), new Set(), []].map((each) => Object.getPrototypeOf(each.values()) as object);
  const places = [
    ...iterators.map((owner) => ({ owner, name: 'next' })),
    ...[Map, Set].map(({ prototype }) => ({ owner: prototype, name: 'forEach' })),
  ].map(({ owner, name }) => ({ owner, name, original: Reflect.get(owner, name) as Method }));
  let visits = 0;
  places.forEach(({ owner, name, original }) => {
    const counted: Method = function (...args) {
      visits += this.size ?? 1;
      return Reflect.apply(original, this, args);
    };
    Reflect.set(owner, name, counted);
  });
  try {
    work();
    return visits;
  } finally {
    places.forEach(({ owner, name, original }) => Reflect.set(owner, name, original));
  }
}

function connect(node: ManualNode, commands: readonly string[]): ManualSocket {
  const client = node.connect();
  for (const command of commands) {
    client.send(command);
    node.commitAll();
  }
  return client;
}

function nodeWith(others: number): ManualNode {
  const node = ManualNode.leader();
  connect(node, ['ACL SETUSER app on >secret ~* &* +@all']);
  for (let i = 0; i < others; i++)
    connect(
      node,
      OTHERS[i % OTHERS.length]!.map((command) => command.replaceAll('#', String(i))),
    );
  return node;
}

function live(node: ManualNode, commands: readonly string[]): void {
  const client = connect(node, commands);
  expect(client.take()).not.toMatch(/^-/m);
  client.destroy();
  node.clock.endTurn();
  node.commitAll();
}

function field(node: ManualNode, name: string): number {
  return Number(new RegExp(`^${name}:(?:clients=)?(\\d+)`, 'm').exec(node.server.info(undefined, []))![1]);
}

describe('among many connections', () => {
  const [few, many] = [nodeWith(FEW), nodeWith(MANY)];

  test.each(Object.entries(LIVES_BY_NAME))('%s costs as much as among few', (_name, commands) => {
    const [amongFew, amongMany] = [few, many].map((node) => {
      const visits = Array.from({ length: LIVES }, () => visitsOf(() => live(node, commands)));
      // The median leaves out the lives in which a timer has walked the connections.
      return visits.sort((a, b) => a - b)[LIVES >> 1];
    });
    expect(amongMany! - amongFew!).toBeLessThan((MANY - FEW) / OTHERS.length / 2);
  });

  test('the count of visits sees a walk', () => {
    expect(visitsOf(() => live(many, ['CLIENT LIST']))).toBeGreaterThan(MANY);
  });

  test('INFO shows at once what a client has done, and takes it back when the client leaves', () => {
    const names = ['connected_clients', 'io_thread_0', 'watching_clients', 'total_watched_keys', 'pubsub_clients'];
    const before = names.map((name) => field(many, name));
    const changes = (): number[] => names.map((name, i) => field(many, name) - before[i]!);
    const clients = [connect(many, ['WATCH stock-2 a b']), connect(many, ['WATCH b', 'SUBSCRIBE own'])];
    expect(changes()).toEqual([2, 2, 2, 2, 1]);
    for (const client of clients) client.destroy();
    many.clock.endTurn();
    expect(changes()).toEqual([0, 0, 0, 0, 0]);
  });

  test('INFO shows a large buffer after a tenth of a second', () => {
    const node = nodeWith(FEW);
    const before = field(node, 'mem_clients_normal');
    node.connect().sendBytes(Buffer.from(`*2\r\n$4\r\nECHO\r\n$9000\r\n${'x'.repeat(5000)}`));
    node.clock.pass(100);
    expect(field(node, 'client_recent_max_input_buffer')).toBeGreaterThanOrEqual(5000);
    expect(field(node, 'mem_clients_normal')).toBeGreaterThanOrEqual(before + 5000);
  });
});

test('a client that leaves while its WATCH waits is not counted as watching', () => {
  const node = ManualNode.follower();
  const client = node.connect();
  client.send('WATCH a');
  client.destroy();
  node.clock.endTurn();
  node.answerRead();
  expect([field(node, 'watching_clients'), node.machine.watches.table.size]).toEqual([0, 0]);
});
