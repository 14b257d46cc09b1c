// Client-side caching: who is notified that a key has changed, when, and never after what was read from the changed
// state.
import { describe, expect, test } from 'vitest';
import { Tracking } from '../../src/server/pubsub/tracking.ts';
import { ManualNode, type ManualSocket, resp } from './manual-node.ts';

const invalidate = (...keys: string[]): string =>
  `>2\r\n$10\r\ninvalidate\r\n*${keys.length}\r\n${keys.map((key) => `$${key.length}\r\n${key}\r\n`).join('')}`;
const ALL = '>2\r\n$10\r\ninvalidate\r\n_\r\n';

function caching(node: ManualNode, ...options: string[]): ManualSocket {
  const client = node.connect();
  client.send('HELLO 3', ['CLIENT TRACKING ON', ...options].join(' '));
  expect(client.take().endsWith('+OK\r\n')).toBe(true);
  return client;
}

function write(node: ManualNode, ...commands: string[]): void {
  node.connect().send(...commands);
  node.commitAll();
}

describe('on one node', () => {
  test('a client that has read a key is notified once that it has changed, and again when it has read it again', () => {
    const node = ManualNode.leader();
    const client = caching(node);
    client.send('GET a', 'MGET b c');
    client.take();
    write(node, 'SET a 1', 'SET a 2', 'DEL b', 'RPUSH c x', 'SET d 1');
    expect(client.take()).toBe(invalidate('a') + invalidate('c'));
    client.send('GET a');
    write(node, 'EXPIRE a 100');
    expect(client.take()).toBe(`$1\r\n2\r\n${invalidate('a')}`);
    expect([node.server.tracking.keys, node.server.tracking.items]).toEqual([1, 1]);
  });

  test('a client is notified of its own changes too, behind their replies, unless it has said NOLOOP', () => {
    const node = ManualNode.leader();
    const [client, quiet] = [caching(node), caching(node, 'NOLOOP')];
    for (const each of [client, quiet]) {
      each.send('GET a', 'SET a 1', 'PING');
      node.commitAll();
    }
    expect(client.take()).toBe(`_\r\n+OK\r\n${invalidate('a')}+PONG\r\n`);
    expect(quiet.take()).toBe('$1\r\n1\r\n+OK\r\n+PONG\r\n');
  });

  test('with the forms of Redis 7, a key that a script only declares counts too', () => {
    const node = ManualNode.leader('--reply-forms', 'redis-7');
    const client = caching(node, 'NOLOOP');
    client.sendBytes(resp(['EVAL', 'return redis.call("GET", "a")', '1', 'declared']));
    node.commitAll();
    client.take();
    write(node, 'SET a 1', 'SET declared 1');
    expect(client.take()).toBe(invalidate('a') + invalidate('declared'));
  });

  test('reads in transactions and scripts count; a flush, SWAPDB and what has expired concern everybody', () => {
    const node = ManualNode.leader();
    const client = caching(node, 'NOLOOP');
    client.send('MULTI', 'GET a', 'SET z 1', 'EXEC', 'MULTI', 'GET b', 'EXEC');
    client.sendBytes(
      resp(['EVAL', 'return redis.call("GET", "c")', '1', 'declared']),
      resp(['EVAL_RO', 'return redis.call("GET", "d")', '0']),
      resp(['EVAL_RO', 'return 1', '1', 'unused']),
    );
    while (node.commitAll().length > 0);
    client.take();
    write(node, ...['a', 'b', 'c', 'd', 'declared', 'unused'].map((key) => `SET ${key} 1`));
    expect(client.take()).toBe(['a', 'b', 'c', 'd'].map((key) => invalidate(key)).join(''));
    write(node, 'FLUSHDB', 'SWAPDB 0 1');
    expect(client.take()).toBe(ALL + ALL);
  });

  test('a key that a read finds expired is told of behind its reply, and what a blocked command changes behind its own', () => {
    const node = ManualNode.leader();
    const client = caching(node);
    write(node, 'SET y 1 PX 100');
    client.send('GET y', 'LRANGE to 0 -1', 'BLMOVE from to LEFT LEFT 0');
    node.commitAll();
    expect(client.take()).toBe('$1\r\n1\r\n*0\r\n');
    write(node, 'RPUSH from foo');
    expect(client.take()).toBe(`$3\r\nfoo\r\n${invalidate('to')}`);
    node.clock.pass(200);
    client.send('MGET x y');
    node.commitAll();
    expect(client.take()).toBe(`*2\r\n_\r\n_\r\n${invalidate('y')}`);
  });

  test('OPTIN: the next command after CACHING YES alone; OPTOUT: all but it', () => {
    const node = ManualNode.leader();
    const [optIn, optOut] = [caching(node, 'OPTIN'), caching(node, 'OPTOUT')];
    optIn.send('GET a', 'CLIENT CACHING YES', 'CLIENT ID', 'GET b', 'GET c');
    optOut.send('GET a', 'CLIENT CACHING NO', 'SET x 1', 'GET b', 'CLIENT CACHING NO', 'GET c', 'GET d');
    node.commitAll();
    for (const each of [optIn, optOut]) each.take();
    write(node, ...['a', 'b', 'c', 'd'].map((key) => `SET ${key} 1`));
    expect(optIn.take()).toBe(invalidate('b'));
    expect(optOut.take()).toBe(invalidate('a') + invalidate('b') + invalidate('d'));
  });

  test('BCAST: every key with the prefixes, once for a whole transaction', () => {
    const node = ManualNode.leader();
    const client = caching(node, 'BCAST PREFIX a: PREFIX b:');
    write(node, 'MULTI', 'SET a:1 1', 'SET a:1 2', 'SET a:2 1', 'SET c 1', 'SET b:1 1', 'EXEC', 'SET b:2 1');
    expect(client.take()).toBe(invalidate('a:1', 'a:2') + invalidate('b:1') + invalidate('b:2'));
    client.send('CLIENT TRACKING OFF');
    client.take();
    write(node, 'SET a:1 1');
    expect(client.take()).toBe('');
    expect(node.server.tracking.prefixes).toBe(0);
  });

  test('BCAST with prefixes of several lengths, and each client without what it did itself if it has said NOLOOP', () => {
    const node = ManualNode.leader();
    const [a, ab, quiet] = [
      caching(node, 'BCAST PREFIX a PREFIX b:'),
      caching(node, 'BCAST PREFIX ab'),
      caching(node, 'BCAST NOLOOP'),
    ];
    write(node, 'MSET a 1 abc 1 b 1 b: 1 c 1');
    expect([a.take(), ab.take(), quiet.take()]).toEqual([
      invalidate('a', 'abc') + invalidate('b:'),
      invalidate('abc'),
      invalidate('a', 'abc', 'b', 'b:', 'c'),
    ]);
    quiet.send('MSET a 1 abc 1');
    node.commitAll();
    expect([a.take(), ab.take(), quiet.take()]).toEqual([invalidate('a', 'abc'), invalidate('abc'), '+OK\r\n']);
    ab.send('CLIENT TRACKING OFF');
    ab.take();
    write(node, 'SET abc 1');
    expect([a.take(), ab.take()]).toEqual([invalidate('abc'), '']);
  });

  test('MSET of many keys costs no more for each than that of a few', { tags: 'timed' }, () => {
    const node = ManualNode.leader('--notify-keyspace-events', 'KEA');
    const client = caching(node, 'BCAST');
    const args = Array.from({ length: 100_000 }, (_, i) => `k${i >> 1}`);
    const { user } = process.cpuUsage();
    write(node, `MSET ${args.join(' ')}`);
    // 0.2 s; where each key was looked for among all of them, minutes.
    expect(process.cpuUsage().user - user).toBeLessThan(10_000_000);
    expect(client.take().startsWith('>2\r\n$10\r\ninvalidate\r\n*50000\r\n')).toBe(true);
  });

  test('REDIRECT: another connection hears it, in RESP2 as a message; once that is gone the client is told so', () => {
    const node = ManualNode.leader();
    const other = node.connect();
    other.send('CLIENT ID', 'SUBSCRIBE __redis__:invalidate');
    const id = /:(\d+)/.exec(other.take())![1]!;
    const client = caching(node, `REDIRECT ${id}`);
    client.send('GET a', 'GET b');
    client.take();
    write(node, 'SET a 1', 'FLUSHALL');
    expect(other.take()).toBe(
      '*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n*1\r\n$1\r\na\r\n*3\r\n$7\r\nmessage\r\n$20\r\n__redis__:invalidate\r\n$-1\r\n',
    );
    client.send('GET b');
    client.take();
    other.destroy();
    node.clock.endTurn();
    write(node, 'SET b 1');
    expect(client.take()).toBe(`>2\r\n$21\r\ntracking-redir-broken\r\n:${id}\r\n`);
  });

  test('beyond tracking-table-max-keys the oldest are given up, and called changed', () => {
    const node = ManualNode.leader('--tracking-table-max-keys', '2');
    const client = caching(node);
    client.send('GET a', 'GET b', 'GET c');
    expect(client.take()).toBe(`_\r\n_\r\n_\r\n${invalidate('a')}`);
    expect(node.server.tracking.keys).toBe(2);
    node.connect().send('CONFIG SET tracking-table-max-keys 1');
    expect(client.take()).toBe(invalidate('b'));
    client.destroy();
    node.clock.endTurn();
    expect([node.server.tracking.clients, node.server.tracking.keys]).toEqual([0, 0]);
  });
});

describe('the table', () => {
  interface Fake {
    readonly id: number;
    readonly protocol: 3;
    modes: number;
  }
  const clients = new Map<number, Fake>();
  const choice = { redirect: 0, isBroadcast: false, prefixes: [], isOptIn: false, isOptOut: false, isNoLoop: false };
  function connect(table: Tracking<Fake>, id: number): Fake {
    const client: Fake = { id, protocol: 3, modes: 0 };
    clients.set(id, client);
    table.start(client, choice);
    return client;
  }

  test('is bounded in bytes, however long the keys', () => {
    const reported: string[] = [];
    const table = new Tracking<Fake>(
      {
        keyRightsOf: () => undefined,
        client: (id) => clients.get(id),
        isSubscribed: () => false,
        push: (_, frame) => reported.push(Buffer.from(frame).toString()),
        keysMax: () => 0,
      },
      10_000,
    );
    const client = connect(table, 1);
    for (const letter of 'abcd') table.read(client, [letter.repeat(3000)], true);
    expect(reported).toEqual([invalidate('a'.repeat(3000))]);
    table.read(client, ['x'.repeat(20_000)], true);
    expect([reported.length, table.keys, table.items]).toEqual([5, 0, 0]);
  });

  test('does not grow by clients that come, read the same key and go', () => {
    const table = new Tracking<Fake>({
      keyRightsOf: () => undefined,
      client: (id) => clients.get(id),
      isSubscribed: () => false,
      push: () => undefined,
      keysMax: () => 0,
    });
    table.read(connect(table, 1), ['stays'], true);
    for (let id = 2; id < 1000; id++) {
      const client = connect(table, id);
      table.read(client, ['stays'], true);
      table.stop(client);
      clients.delete(id);
    }
    expect(table.items).toBeLessThan(20);
  });
});

describe('on a follower', () => {
  test('the invalidation comes when it applies the change, before anything that was read from the new state', () => {
    const node = ManualNode.follower();
    const client = caching(node);
    client.send('READONLY', 'GET a');
    expect(client.take()).toBe('+OK\r\n_\r\n');
    node.connect().send('SET a 1');
    expect(client.take()).toBe('');
    node.commitForward(node.forwards[0]!);
    client.send('GET a');
    expect(client.take()).toBe(`${invalidate('a')}$1\r\n1\r\n`);
  });
});
