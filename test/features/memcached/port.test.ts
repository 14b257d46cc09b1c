// memcached's clients on one node: what differential.test.ts can't show beside memcached itself.
import { describe, expect, test } from 'vitest';
import { MiB } from '../../../src/base/limits.ts';
import { Prng } from '../../../src/base/prng.ts';
import { digestText } from '../../../src/engine/machine/machine.ts';
import { LINE_BYTES_MAX, RETRIEVAL_BYTES_MAX } from '../../../src/features/memcached/server/text-protocol.ts';
import { ITEM_BYTES_MAX } from '../../../src/store/keyspace/item.ts';
import { ManualNode, sentBy } from '../../server/manual-node.ts';
import { restored, snapshotOf } from '../../snapshots/twins.ts';
import { pair } from '../standby/regions.ts';
import { bytesOf, CacheNode, Client, MEMCACHED_PORT, WITH_PORT } from './cache-node.ts';
import { numbers, packet, responses } from './packets.ts';

const binarySet = (opcode: number, key: string, opaque = 0): string =>
  packet(opcode, { key, value: 'v', extras: numbers(0, 0), opaque });

describe('values are shared with Redis clients', () => {
  test('in memcached-database, which is all that flush_all empties', () => {
    const { cache, redis } = new CacheNode();
    expect(cache.ask('set k 7 100 2', '41')).toBe('STORED');
    expect(redis.ask('GET k', 'STRLEN k', 'TTL k', 'TYPE k', 'OBJECT ENCODING k', 'GETRANGE k -1 -1')).toBe(
      '$2 | 41 | :2 | :100 | +string | $3 | raw | $1 | 1',
    );
    redis.ask('SET other hello', 'SELECT 0', 'SET primary 1');
    expect(cache.ask('get other primary')).toBe('VALUE other 0 5 | hello | END');
    expect(cache.ask('flush_all', 'get k other')).toBe('OK | END');
    expect(redis.ask('GET primary')).toBe('$1 | 1');
  });

  test.for([
    ['SET k 41', '41'],
    ['INCR k', '42'],
    ['APPEND k 0', '410'],
    ['SETRANGE k 1 2', '42'],
    ['SETBIT k 15 0', '40'],
  ] as const)('%s makes an ordinary string with flags 0 and another cas', ([command, value]) => {
    const one = new CacheNode();
    one.cache.ask('set k 7 0 2', '41');
    const cas = one.casOf('k');
    one.redis.ask(command);
    expect(one.cache.ask('get k', `cas k 0 0 1 ${cas}`, 'x')).toBe(
      `VALUE k 0 ${value.length} | ${value} | END | EXISTS`,
    );
    const { keyspace } = one.node.machine;
    expect(keyspace.digest()).toEqual(keyspace.digestSlow());
  });

  test('an ordinary string has a cas that follows its value', () => {
    const one = new CacheNode();
    one.redis.ask('SET k 1');
    const first = one.casOf('k');
    one.redis.ask('INCR k');
    expect(one.cache.ask(`cas k 5 0 1 ${first}`, 'x')).toBe('EXISTS');
    one.redis.ask('EXPIRE k 100');
    expect(one.cache.ask(`cas k 5 0 1 ${one.casOf('k')}`, 'y', 'get k')).toBe('STORED | VALUE k 5 1 | y | END');
  });

  test('a string that is too long for an item is served, and no cas matches it', () => {
    const one = new CacheNode();
    one.redis.ask(`SETRANGE k ${MiB} x`);
    expect(one.cache.ask('mg k s c', 'cas k 0 0 0 0', '', 'md k C0', 'md k I', 'mg k')).toBe(
      `HD s${MiB + 1} c0 | EXISTS | EX | HD | EN`,
    );
  });

  test('RENAME, COPY, MOVE and EXPIRE keep flags and cas; DUMP loses them', () => {
    const one = new CacheNode();
    one.cache.ask('set k 7 0 2', 'hi');
    const cas = one.casOf('k');
    one.redis.ask('RENAME k l', 'COPY l m', 'EXPIRE m 9', 'MOVE l 1', 'SELECT 1', 'MOVE l 15', 'SELECT 15');
    expect(one.cache.ask('gets l m')).toBe(`VALUE l 7 2 ${cas} | hi | VALUE m 7 2 ${cas} | hi | END`);
    one.redis.ask('SET plain hi');
    expect(one.redis.ask('DUMP l')).toBe(one.redis.ask('DUMP plain'));
  });

  test('keys of other types are misses, and only set and delete change them', () => {
    const { cache, redis } = new CacheNode();
    redis.ask('HSET h f v', 'SADD s m');
    expect(cache.ask('get h', 'touch h 1', 'mg h N1', 'add h 0 0 1', 'x')).toBe('END | NOT_FOUND | EN | NOT_STORED');
    expect(cache.ask('incr h 1', 'append h 0 0 1', 'x')).toMatch(
      /^SERVER_ERROR WRONGTYPE .* \| SERVER_ERROR WRONGTYPE /,
    );
    expect(cache.ask('set h 0 0 1', 'x', 'delete s')).toBe('STORED | DELETED');
  });

  test('subscribers and the change stream are notified of them', () => {
    const one = new CacheNode('--notify-keyspace-events', 'EA');
    const subscriber = new Client(one.node);
    subscriber.ask('PSUBSCRIBE __keyevent@15__:*');
    const position = /\d+-\d+@\w+/.exec(one.redis.ask('HOLDFAST CHANGES FROM $'))?.[0];
    one.cache.ask('set k 7 100 1', '1', 'incr k 1', 'touch k 0', 'delete k');
    const events = [...subscriber.socket.take().matchAll(/@15__:(\w+)/g)].map(([, event]) => event);
    expect(events).toEqual(['set', 'expire', 'incrby', 'persist', 'del']);
    const commands = one.redis.ask(`HOLDFAST CHANGES FROM ${position}`).match(/\b(SET|PXAT|PERSIST|DEL)\b/g);
    expect(commands).toEqual(['SET', 'PXAT', 'SET', 'PXAT', 'PERSIST', 'DEL']);
  });
});

test('flags, cas and state are in the digest and come back from a snapshot', () => {
  const { cache, node, redis } = new CacheNode();
  // The trailer of the long value lies in two chunks of the digest.
  cache.ask('set n 4294967295 100 2', '12', 'set long 1 0 4090', 'x'.repeat(4090), 'set empty 2 0 0', '');
  redis.ask('SET plain 1', 'COPY n copy DB 3');
  const digests = new Set<string>();
  for (const line of ['md long I', 'mg long', 'md plain I', 'flush_all 100']) {
    cache.ask(line);
    const { keyspace } = node.machine;
    expect(keyspace.digest()).toEqual(keyspace.digestSlow());
    digests.add(digestText(node.machine.digest()));
    expect(restored(snapshotOf(node.machine)).digest()).toEqual(node.machine.digest());
  }
  expect(digests.size).toBe(4);
});

test('a standby serves items with their flags, and refuses writes', async () => {
  const { regions, a, b } = await pair(...WITH_PORT);
  a.node.connect(MEMCACHED_PORT).sendBytes(bytesOf('set k 7 0 2\r\nhi\r\n'));
  a.commit();
  await regions.caughtUp(b, a);
  expect(new Client(b.node, MEMCACHED_PORT).ask('get k', 'delete k')).toMatch(
    /^VALUE k 7 2 \| hi \| END \| SERVER_ERROR READONLY /,
  );
});

test('an item that grows by append keeps its flags, deadline and digest', () => {
  const { cache, node } = new CacheNode();
  cache.ask('set k 7 100 0', '');
  let value = '';
  for (const length of [0, 1, 11, 500, 600, 2970, 5, 20, 9000]) {
    const part = String(length % 7).repeat(length);
    value += part;
    expect(cache.ask(`append k 0 0 ${length}`, part, 'mg k v f t')).toBe(
      `STORED | VA ${value.length} f7 t100 | ${value}`,
    );
    expect(node.machine.keyspace.digest()).toEqual(node.machine.keyspace.digestSlow());
  }
  expect(restored(snapshotOf(node.machine)).digest()).toEqual(node.machine.digest());
});

describe('time', () => {
  test('an exptime is seconds up to thirty days, and a Unix time above', () => {
    const one = new CacheNode();
    const now = Math.floor(one.node.clock.wallMs() / 1000);
    for (const [key, exptime] of Object.entries({ soon: 2, month: 2_592_000, past: 2_592_001, at: now + 5, gone: -1 }))
      expect(one.cache.ask(`set ${key} 0 ${exptime} 0`, '')).toBe('STORED');
    const keys = (): unknown => one.cache.ask('get soon month past at gone').match(/(?<=VALUE )\w+/g);
    expect(keys()).toEqual(['soon', 'month', 'at']);
    one.pass(2100);
    expect(keys()).toEqual(['month', 'at']);
    one.pass(3000);
    expect(keys()).toEqual(['month']);
  });

  test('flush_all N empties the database then, unless a later flush_all replaces it', () => {
    const one = new CacheNode();
    one.cache.ask('set a 0 0 0', '', 'flush_all 2', 'flush_all 5');
    one.pass(4000);
    expect(one.cache.ask('set b 0 0 0', '', 'mg a')).toBe('STORED | HD');
    one.pass(1200);
    expect(one.cache.ask('mg a', 'mg b', 'set c 0 0 0', '')).toBe('EN | EN | STORED');
    one.pass(10_000);
    expect(one.redis.ask('DBSIZE')).toBe(':1');
  });

  test.for(['COPY "holdfast flush_all" "holdfast flush_all" DB 0', 'MOVE "holdfast flush_all" 0', 'SWAPDB 0 15'])(
    'a delayed flush empties no other database after %s',
    (command) => {
      const one = new CacheNode();
      one.cache.ask('flush_all 1');
      one.redis.ask(command, 'SELECT 0', 'SET primary 1');
      one.pass(2000);
      expect(one.redis.ask('EXISTS primary "holdfast flush_all"')).toBe(':2');
    },
  );

  test("a client's own key cannot pass for a delayed flush", () => {
    const one = new CacheNode();
    one.cache.ask(`ms ${btoa('holdfast flush_all')} 1 b`, '1');
    one.pass(1000);
    expect(one.redis.ask('DBSIZE')).toBe(':1');
  });
});

describe('meta commands', () => {
  test('work as Dalli 5 sends them', () => {
    const { cache } = new CacheNode();
    const key = btoa('with space');
    expect(cache.ask('version', 'ms a 2 c F1 T60 MS', 'hi')).toMatch(/^VERSION 1\.6\.\d+ \| HD c\d+$/);
    expect(cache.ask(`ms ${key} 1 b F0 T0 MS q`, 'x', 'ms a 1 ME q', 'y', 'mn')).toBe('NS | MN');
    expect(cache.ask('mg a v f k q s', 'mg none v f k q s', `mg ${key} v f b k q s`, 'mn')).toBe(
      `VA 2 f1 ka s2 | hi | VA 1 f0 k${key} b s1 | x | MN`,
    );
    expect(cache.ask('ma n v D5 J10 N60 MI', 'ma n v D20 MD', 'mg a v f T30', 'md a q', 'md a q', 'mn')).toBe(
      'VA 2 | 10 | VA 1 | 0 | VA 2 f1 | hi | NF | MN',
    );
  });

  test('a single client wins a stale item, also right behind the command that invalidates it', () => {
    const one = new CacheNode();
    expect(one.cache.ask('ms k 1', 'v', 'md k I', 'mg k v', 'mg k v')).toBe('HD | HD | VA 1 X W | v | VA 1 Z X | v');
    one.cache.ask('md k I');
    const sockets = [one.connect().socket, one.connect().socket];
    for (const socket of sockets) socket.sendBytes(bytesOf('mg k\r\n'));
    one.node.commitAll();
    one.pass(1);
    expect(sockets.map((socket) => socket.take())).toEqual(['HD X W\r\n', 'HD Z X\r\n']);
  });

  test('a read stays out of the log, and h is logged once', () => {
    const one = new CacheNode();
    one.cache.ask('ms k 1', 'v');
    expect([one.cache.ask('mg k h u'), one.cache.ask('mg k h')]).toEqual(['HD h0', 'HD h0']);
    const { appliedIndex } = one.node.machine;
    one.node.clock.pass(3000);
    expect(one.cache.ask('mg k h l', 'mg k l', 'get k')).toBe('HD h1 l3 | HD l0 | VALUE k 0 1 | v | END');
    expect(one.node.machine.appliedIndex).toBe(appliedIndex);
  });
});

describe('errors of the cluster', () => {
  test('become SERVER_ERROR, and noreply gets nothing', () => {
    const node = ManualNode.leader(...WITH_PORT);
    const socket = node.connect(MEMCACHED_PORT);
    socket.sendBytes(bytesOf('set a 0 0 1 noreply\r\nx\r\nincr a 1\r\nmn\r\n'));
    node.clock.pass(1);
    for (const { id } of node.proposals) node.deliver({ type: 'appended', id, term: 1, index: 9 });
    node.state('follower', 0, 2);
    node.clock.pass(5000);
    expect(socket.take()).toMatch(/^SERVER_ERROR UNCERTAIN [^\n]*\nMN\r\n$/);
    socket.sendBytes(bytesOf('delete a noreply\r\nget a b c\r\nmn\r\n'));
    node.clock.pass(10_000);
    expect(socket.take()).toMatch(/^SERVER_ERROR CLUSTERDOWN [^\n]*\nMN\r\n$/);
  });

  test('keep the opaque of a binary request, also of a quiet one', () => {
    const node = ManualNode.leader(...WITH_PORT);
    const socket = node.connect(MEMCACHED_PORT);
    node.state('follower', 0, 2);
    socket.sendBytes(bytesOf(binarySet(0x11, 'a', 7) + packet(0x0d, { key: 'a', opaque: 8 }) + packet(0x0a)));
    node.clock.pass(10_000);
    expect(responses(socket.take())).toMatchObject([
      { opcode: 0x11, opaque: 7, status: 0x86, value: expect.stringMatching(/^CLUSTERDOWN/) as string },
      { opcode: 0x0d, opaque: 8, status: 0x86 },
      { opcode: 0x0a, status: 0 },
    ]);
  });

  test('a follower forwards writes, and answers in order', () => {
    const node = ManualNode.follower(...WITH_PORT);
    const socket = node.connect(MEMCACHED_PORT);
    socket.sendBytes(bytesOf('set a 1 0 1\r\nx\r\nbogus\r\nget a\r\n'));
    node.clock.pass(1);
    expect(socket.take()).toBe('');
    node.commitForward(node.forwards[0]!);
    node.answerRead();
    expect(socket.take()).toBe('STORED\r\nERROR\r\nVALUE a 1 1\r\nx\r\nEND\r\n');
  });

  test('a database that the cluster lacks is never logged', () => {
    const { cache, node } = new CacheNode();
    node.machine.settings['memcached-database'] = 16;
    expect(cache.ask('set a 0 0 1', 'x', 'mn')).toBe(
      'SERVER_ERROR ERR memcached-database is 16, but the cluster has 16 databases | MN',
    );
  });

  test('a client beyond maxclients is told so in its protocol', () => {
    const one = new CacheNode('--maxclients', '2');
    expect(one.connect().ask('get a')).toBe('SERVER_ERROR ERR max number of clients reached');
  });
});

describe('logins', () => {
  test('text: a first set with user and password', () => {
    const { cache } = new CacheNode('--requirepass', 'two words');
    expect(cache.ask('get a', 'stats', 'config get cluster', 'add a 0 0 2', 'mn', 'incr a 1 noreply')).toBe(
      Array(4).fill('CLIENT_ERROR unauthenticated').join(' | '),
    );
    expect(cache.ask('set a 0 0 9', 'default x')).toBe('CLIENT_ERROR authentication failure');
    expect(cache.ask('set a 0 0 17', 'default two words', 'get a')).toBe('STORED | END');
  });

  test('a node that does not know its users yet asks to try again, and not for a login', () => {
    const connect = (): Client =>
      new Client(ManualNode.leader(...WITH_PORT, '--user', 'default', 'on', 'nopass', '~*', '+@all'), MEMCACHED_PORT);
    expect(connect().ask('get a', 'set a 0 0 1', 'x')).toMatch(/^SERVER_ERROR LOADING .* \| SERVER_ERROR LOADING /);
    expect(responses(connect().send(packet(0, { key: 'a' })))).toMatchObject([{ status: 0x86 }]);
  });

  test('binary: SASL PLAIN', () => {
    const one = new CacheNode('--requirepass', 'secret');
    const plain = (password: string): string => packet(0x21, { key: 'PLAIN', value: `\0default\0${password}` });
    expect(responses(one.cache.send(packet(0x20) + plain('x') + plain('secret') + binarySet(1, 'a')))).toMatchObject([
      { status: 0, value: 'PLAIN' },
      { status: 0x20 },
      { status: 0, value: 'Authenticated' },
      { status: 0 },
    ]);
    const stranger = one.connect();
    expect(responses(stranger.send(packet(0, { key: 'a' }) + packet(0x0b)))).toMatchObject([{ status: 0x20 }]);
    expect(stranger.socket.closing).toBe(true);
  });

  test("a user's rules hold", () => {
    const one = new CacheNode();
    one.redis.ask('ACL SETUSER app on >pw ~app:* +@read +@write -@dangerous', 'ACL SETUSER default resetpass >root');
    const app = one.connect();
    expect(app.ask('set x 0 0 6', 'app pw', 'set app:1 0 0 1', 'x', 'mg app:1')).toBe('STORED | STORED | HD');
    for (const line of ['get other', 'delete other', 'flush_all', 'flush_all 10'])
      expect(app.ask(line), line).toMatch(/^CLIENT_ERROR NOPERM [^|]*(\|\w+' command)?$/);
  });
});

test('auto discovery lists every member, under a version', () => {
  const one = new CacheNode();
  const text = '1\n127.0.0.1|127.0.0.1|11211 127.0.0.1|127.0.0.1|11212 127.0.0.1|127.0.0.1|11213\n';
  expect(one.cache.send('config get cluster\r\n')).toBe(`CONFIG cluster 0 ${text.length}\r\n${text}\r\nEND\r\n`);
  expect(one.cache.send('get AmazonElastiCache:cluster\r\n')).toBe(
    `VALUE AmazonElastiCache:cluster 0 ${text.length}\r\n${text}\r\nEND\r\n`,
  );
  expect(responses(one.connect().send(packet(0x60, { key: 'cluster' })))).toMatchObject([
    { status: 0, extras: numbers(0), value: text },
  ]);
});

test('stats counts the requests before it', () => {
  const { cache } = new CacheNode('--memcached-maxmemory', '8mb');
  const stats = cache.ask('set a 0 0 1', 'x', 'get a b c', 'stats');
  for (const field of [
    'curr_items 1',
    'cmd_get 3',
    'get_hits 1',
    'get_misses 2',
    'cmd_set 1',
    `limit_maxbytes ${8 * MiB}`,
  ])
    expect(stats).toContain(`STAT ${field} |`);
  expect(cache.ask('stats reset', 'stats')).toMatch(/^RESET .* cmd_get 0 .* END$/);
});

test('stats counts the open connections of its port', () => {
  const { cache, node } = new CacheNode();
  const [gone] = [node.connect(MEMCACHED_PORT), node.connect(MEMCACHED_PORT)];
  node.server.closed(gone);
  node.server.closed(node.connect());
  expect(cache.ask('stats')).toContain('STAT curr_connections 2 |');
});

describe('memcached-maxmemory', () => {
  const value = 'x'.repeat(10_000);

  test('evicts the least recently used keys of its database, and no others', () => {
    const one = new CacheNode('--memcached-maxmemory', '1mb');
    one.redis.ask('SELECT 0', ...Array.from({ length: 200 }, (_, i) => `SET primary${i} ${value}`));
    // The last batch may wait a millisecond for more writes.
    one.pass(1);
    one.redis.socket.take();
    one.cache.ask('flush_all 100000', 'ms hot 1', 'x');
    for (let i = 0; i < 400; i++) {
      if (i % 10 === 0) one.pass(1000);
      expect(one.cache.ask(`ms k${i} ${value.length}`, value, 'mg hot')).toBe('HD | HD');
    }
    one.pass(200);
    const { keyspace } = one.node.machine;
    expect(keyspace.database(15).keyBytes).toBeLessThanOrEqual(MiB);
    expect(keyspace.database(15).keyBytes).toBeGreaterThan(0.9 * MiB);
    expect(one.redis.ask('DBSIZE', 'SELECT 15', 'EXISTS "holdfast flush_all"')).toBe(':200 | +OK | :1');
    expect(one.cache.ask('stats')).toContain(`STAT evictions ${keyspace.evictedKeys} `);
  });

  test.for(['the leader', 'a follower'])('evicts for scripts that are sent to %s', (where) => {
    const one = new CacheNode('--memcached-maxmemory', '200kb');
    const { node } = one;
    const peer = ManualNode.follower();
    const client = where === 'the leader' ? one.redis : new Client(peer);
    client.ask('SELECT 15');
    let forwards = 0;
    for (let i = 0; i < 100; i++) {
      const call = `EVAL "return redis.call('SET', KEYS[1], ARGV[1])" 1 k${i} ${value}`;
      client.ask(call, 'MULTI', call, 'EXEC');
      for (const forward of peer.forwards) {
        const { count, records } = forward;
        node.deliver({ type: 'forwarded', from: 2, id: ++forwards, term: 1, count, records: sentBy(2, records) });
        peer.commitForward(forward);
      }
      node.commitAll();
    }
    // No time has passed, so the writes themselves have caused the evictions.
    const { keyspace } = node.machine;
    expect(keyspace.database(15).keyBytes).toBeLessThan(300_000);
    expect(keyspace.evictedKeys).toBeGreaterThan(50);
    expect(node.threw).toEqual([]);
  });

  test('can be lowered while the node runs, and refuses a value that can never fit', () => {
    const one = new CacheNode();
    for (let i = 0; i < 50; i++) one.cache.ask(`ms k${i} ${value.length}`, value);
    one.redis.ask('CONFIG SET memcached-maxmemory 50000');
    one.pass(500);
    expect(one.redis.ask('DBSIZE')).toBe(':4');
    expect(one.cache.ask('ms big 60000', value.repeat(6))).toBe('SERVER_ERROR out of memory storing object');
  });
});

describe('no client harms the node', () => {
  const memoryOf = ({ node }: CacheNode): number =>
    [...node.server.sessions.values()].reduce((sum, { decoder }) => sum + decoder.memoryBytes, 0);

  test('a value of 1 MiB is passed over, and deletes the old one', () => {
    const one = new CacheNode();
    expect(one.cache.ask(`set k 0 0 ${MiB - 1}`, 'x'.repeat(MiB - 1), 'append k 0 0 1', 'x')).toBe(
      'STORED | NOT_STORED',
    );
    expect(one.cache.ask(`set k 0 0 ${MiB}`, 'x'.repeat(MiB), 'get k')).toBe(
      'SERVER_ERROR object too large for cache | END',
    );
  });

  test.for([
    'set k 0 0 2000000000\r\n',
    'set k 0 0 1000000\r\n',
    packet(1).slice(0, 8).replace('\0\0\0', '\0\x01\x08') + numbers(0xffff_ffff, 0, 0n),
  ])('an announced length takes no memory: %j', (head) => {
    const one = new CacheNode();
    one.cache.send(head);
    one.cache.send('x'.repeat(1000));
    expect(memoryOf(one)).toBeLessThan(8000);
    expect(one.cache.socket.closing).toBe(false);
  });

  test.for([
    ['set ', LINE_BYTES_MAX],
    ['get ', RETRIEVAL_BYTES_MAX],
  ] as const)('an endless line that begins with %j ends the connection', ([start, limit]) => {
    const { cache } = new CacheNode();
    expect(cache.send(start + 'k '.repeat(limit / 2 - 2))).toBe('');
    expect(cache.send('k')).toBe('CLIENT_ERROR line too long\r\n');
    expect(cache.socket.closing).toBe(true);
  });

  test('the values of a long get wait until the client reads', () => {
    const one = new CacheNode();
    one.cache.ask('set k 0 0 500000', 'x'.repeat(500_000));
    const { socket } = one.cache;
    socket.reads = false;
    one.cache.ask(`get${' k'.repeat(100_000)}`);
    expect(socket.paused).toBe(true);
    expect(socket.bufferedBytes).toBeLessThan(100 * MiB);
    socket.drain();
    one.node.server.flush();
    expect(socket.bufferedBytes).toBeGreaterThan(0);
  });

  test('noise gets errors or ends its own connection', () => {
    const one = new CacheNode();
    const random = new Prng(5);
    const args =
      'set ms mg ma md gat get cas k 0 1 -1 2 noreply b I T1 N1 \r\n \r\n \n \0 \x80 \x80\x01\0\x01\x08'.split(' ');
    for (let i = 0; i < 500; i++) {
      const client = one.connect();
      client.send(Array.from({ length: 60 }, () => random.pick(args)).join(' '));
      one.node.server.closed(client.socket);
    }
    expect(one.node.threw).toEqual([]);
    expect(one.cache.ask('set a 0 0 1', 'x', 'get a')).toBe('STORED | VALUE a 0 1 | x | END');
  });

  test('the commands behind the port refuse bad options, transactions, scripts and ONCE', () => {
    const { node, redis } = new CacheNode();
    for (const args of ['STORE k v F-1', 'STORE k v MX', 'STORE k v T1e99', 'COUNT k', 'FETCH k N1', 'READ k ""'])
      expect(redis.ask(`MEMCACHED ${args}`), args).toBe('-ERR syntax error');
    expect(redis.ask('MULTI', 'MEMCACHED STORE k v', 'DISCARD')).toContain('not allowed inside a transaction');
    expect(redis.ask(`EVAL "return redis.call('MEMCACHED','STORE','k','v')" 0`)).toContain('not allowed from script');
    expect(redis.ask(`HOLDFAST ONCE ${node.clock.wallMs()}-a MEMCACHED FETCH k l`)).toContain(
      'not allowed in HOLDFAST ONCE',
    );
  });
});

test('the longest requests fit the least budget of connections, and a longer item is refused unread', () => {
  const { budget } = ManualNode.leader('--memory-limit', '64mb').server.clientMemory;
  expect(Math.max(RETRIEVAL_BYTES_MAX, ITEM_BYTES_MAX + LINE_BYTES_MAX)).toBeLessThan(budget.commandBytesMax);
  const { cache } = new CacheNode('--memory-limit', '64mb');
  expect(cache.ask(`set k 0 0 ${12 * MiB}`)).toBe('SERVER_ERROR object too large for cache');
  expect(cache.ask('x'.repeat(12 * MiB), 'get k')).toBe('END');
});
