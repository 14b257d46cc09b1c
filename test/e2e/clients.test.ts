// The libraries that people use, against the leader and against followers.
// Tier: all
import { spawnSync } from 'node:child_process';
import { Redis } from 'ioredis';
import { createClient, RESP_TYPES } from 'redis';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { attempt, connectLibrary, LIBRARIES } from './lib/clients.ts';
import { Cluster } from './lib/cluster.ts';
import { outcomeOf } from './lib/load.ts';
import type { TestNode } from './lib/node-process.ts';
import type { ErrorReply } from './lib/resp.ts';
import { until } from './lib/until.ts';

let cluster: Cluster;
let leader: TestNode;
let follower: TestNode;

beforeAll(async () => {
  cluster = await Cluster.make();
  await cluster.initAndStart();
  leader = await cluster.leader();
  follower = (await cluster.followers())[0] ?? leader;
  expect(follower).not.toBe(leader);
});

afterAll(async () => {
  await cluster?.dispose();
});

const ROLES = ['leader', 'follower'] as const;
const nodeOf = (role: (typeof ROLES)[number]): TestNode => (role === 'leader' ? leader : follower);

describe.each(ROLES)('on the %s', (role) => {
  test.each(LIBRARIES)('%s: basic commands, SELECT, expiry', async (library) => {
    const client = await connectLibrary(library, nodeOf(role));
    await client.call('FLUSHALL');
    expect(await client.call('SET', 'a', '1')).toBe('OK');
    expect(await client.call('GET', 'a')).toBe('1');
    expect(await client.call('GET', 'missing')).toBeNull();
    expect(await client.call('INCRBY', 'a', '41')).toBe(42);
    expect(await client.call('APPEND', 's', 'héllo')).toBe(6);
    expect(await client.call('GETRANGE', 's', '0', '2')).toBe('hé');
    expect(await client.call('MSET', 'x', '1', 'y', '2')).toBe('OK');
    expect(await client.call('MGET', 'x', 'nothing', 'y')).toEqual(['1', null, '2']);
    expect(await client.call('DEL', 'x', 'y', 'z')).toBe(2);
    expect(await client.call('EXISTS', 'a', 'a')).toBe(2);
    expect(await client.call('TYPE', 'a')).toBe('string');
    await expect(client.call('INCR', 's')).rejects.toThrow('ERR value is not an integer or out of range');
    await expect(client.call('NONSENSE', 's')).rejects.toThrow("ERR unknown command 'NONSENSE'");
    expect(await client.call('SELECT', '3')).toBe('OK');
    expect(await client.call('GET', 'a')).toBeNull();
    expect(await client.call('SET', 'only', 'in three')).toBe('OK');
    expect(await client.call('DBSIZE')).toBe(1);
    expect(await client.call('SELECT', '0')).toBe('OK');
    expect(await client.call('GET', 'only')).toBeNull();
    expect(await client.call('SET', 'short', 'lived', 'PX', '600000')).toBe('OK');
    expect(await client.call('GET', 'short')).toBe('lived');
    expect(await client.call('SET', 'short', 'lived', 'PX', '60')).toBe('OK');
    await until('the key to expire', async () => (await client.call('GET', 'short')) === null);
    expect(await client.call('PTTL', 'short')).toBe(-2);
  });

  test.each(LIBRARIES)('%s: MULTI/EXEC, and WATCH that sees a conflict', async (library) => {
    const node = nodeOf(role);
    const one = await connectLibrary(library, node);
    const other = await connectLibrary(library, cluster.nodes.find((candidate) => candidate !== node) ?? node);
    await one.call('SET', 'w', '1');
    expect(
      await one.multi([
        ['INCR', 'w'],
        ['GET', 'w'],
        ['SET', 'q', 'x'],
        ['GET', 'nothing'],
      ]),
    ).toEqual([2, '2', 'OK', null]);
    await one.watch('w');
    await other.call('SET', 'w', '10');
    expect(await one.multi([['SET', 'w', '3']])).toBeNull();
    expect(await one.call('GET', 'w')).toBe('10');
    await one.watch('w');
    expect(await one.multi([['SET', 'w', '4']])).toEqual(['OK']);
    // A watched key that is read only is watched as well.
    await one.watch('w');
    await other.call('DEL', 'w');
    expect(await one.multi([['GET', 'w']])).toBeNull();
  });

  test('ioredis: pipelines, scanning, buffers', async () => {
    const redis = new Redis({ port: nodeOf(role).port, maxRetriesPerRequest: 0, autoResendUnfulfilledCommands: false });
    onTestFinished(() => redis.disconnect());
    await redis.flushall();
    const results = await redis.pipeline().set('p', 1).incr('p').get('p').incr('missing:type').lpush('p', 'x').exec();
    expect(results?.slice(0, 4)).toEqual([
      [null, 'OK'],
      [null, 2],
      [null, '2'],
      [null, 1],
    ]);
    expect(results?.[4]?.[0]).toBeInstanceOf(Error);
    const bytes = Buffer.from(Array.from({ length: 256 }, (_, i) => i));
    await redis.set(Buffer.from([0, 255, 13, 10]), bytes);
    expect(await redis.getBuffer(Buffer.from([0, 255, 13, 10]))).toEqual(bytes);
    await redis.mset(Object.fromEntries(Array.from({ length: 500 }, (_, i) => [`scan:${i}`, i])));
    const found = new Set<string>();
    for await (const page of redis.scanStream({ match: 'scan:*', count: 50 }))
      for (const key of page as string[]) found.add(key);
    expect(found.size).toBe(500);
  });

  test('node-redis with RESP3: types, pipelines, transactions, HELLO', async () => {
    const client = createClient({
      socket: { port: nodeOf(role).port, reconnectStrategy: false },
      RESP: 3,
      disableOfflineQueue: true,
    });
    client.on('error', () => undefined);
    await client.connect();
    onTestFinished(() => client.destroy());
    await client.flushAll();
    const replies = await Promise.all([
      client.set('a', '1'),
      client.incr('a'),
      client.get('a'),
      client.mGet(['a', 'b']),
      client.getDel('a'),
      client.get('a'),
    ]);
    expect(replies).toEqual(['OK', 2, '2', ['2', null], '2', null]);
    expect(await client.multi().set('t', '5').incrByFloat('t', 0.5).get('t').exec()).toEqual(['OK', '5.5', '5.5']);
    expect(await client.hello()).toMatchObject({ proto: 3 });
    const config = await client.configGet('maxmemory');
    expect(config).toEqual(expect.objectContaining({ maxmemory: '0' }));
    const binary = client.withTypeMapping({ [RESP_TYPES.BLOB_STRING]: Buffer });
    await client.set('bin', Buffer.from([0, 1, 254, 255]));
    expect(await binary.get('bin')).toEqual(Buffer.from([0, 1, 254, 255]));
  });

  test('1000 commands in one pipeline, reads and writes mixed: answered in order, each read after the write before it', async () => {
    const client = await nodeOf(role).connect();
    await client.ask('DEL', 'mix');
    const commands: (readonly (string | number)[])[] = [];
    const expected: (number | string)[] = [];
    let value = 0;
    for (let i = 0; i < 1000; i++) {
      switch (i % 4) {
        case 0:
          commands.push(['INCR', 'mix']);
          expected.push(++value);
          break;
        case 1:
          commands.push(['GET', 'mix']);
          expected.push(String(value));
          break;
        case 2:
          commands.push(['ECHO', `e${i}`]);
          expected.push(`e${i}`);
          break;
        default:
          commands.push(['STRLEN', 'mix']);
          expected.push(String(value).length);
      }
    }
    expect(await client.pipeline(commands)).toEqual(expected);
    client.close();
  });

  test('a transaction, SELECT and reads inside one pipeline', async () => {
    const client = await nodeOf(role).connect();
    const replies = await client.pipeline([
      ['SELECT', 5],
      ['SET', 'k', 1],
      ['MULTI'],
      ['INCR', 'k'],
      ['GET', 'k'],
      ['SELECT', 6],
      ['SET', 'k', 'six'],
      ['EXEC'],
      ['GET', 'k'],
      ['SELECT', 5],
      ['GET', 'k'],
      ['FLUSHALL'],
      ['DBSIZE'],
    ]);
    expect(replies).toEqual([
      'OK',
      'OK',
      'OK',
      'QUEUED',
      'QUEUED',
      'QUEUED',
      'QUEUED',
      [2, '2', 'OK', 'OK'],
      'six',
      'OK',
      '2',
      'OK',
      0,
    ]);
    client.close();
  });

  test('inline commands', async () => {
    const client = await nodeOf(role).connect();
    expect(await client.sendRaw('SET inline "a \\"quoted\\" \\x41"\r\n')).toBe('OK');
    expect(await client.sendRaw("GET 'inline'\r\n")).toBe('a "quoted" A');
    expect(await client.sendRaw('PING\n')).toBe('PONG');
    const reply = await client.sendRaw('SET "unbalanced\r\n');
    expect((reply as ErrorReply).text).toBe('ERR Protocol error: unbalanced quotes in request');
    await client.closed;
  });

  test('a value of 100 MB goes in and comes out; writes of others wait behind it and are answered', async () => {
    const node = nodeOf(role);
    const redis = new Redis({ port: node.port, maxRetriesPerRequest: 0, autoResendUnfulfilledCommands: false });
    onTestFinished(() => redis.disconnect());
    const value = Buffer.alloc(100 * 1024 * 1024);
    for (let i = 0; i < value.length; i += 4096) value.writeUInt32LE(i, i);
    const started = performance.now();
    let writing = true;
    let slowestMs = 0;
    let served = 0;
    const others = (async () => {
      const client = await node.connect();
      while (writing) {
        const from = performance.now();
        outcomeOf(await client.send('SET', 'meanwhile', 'x'));
        slowestMs = Math.max(slowestMs, performance.now() - from);
        served++;
      }
      client.close();
    })();
    // On a machine that is busy with other things the leadership may move; the write is the same, sent again.
    let attempts = 0;
    for (let done = false; !done;) {
      if (++attempts > 5) throw new Error('100 MB cannot be written in 5 attempts');
      done = (await attempt(() => redis.set('big', value))).outcome === 'acked';
    }
    writing = false;
    const wroteMs = performance.now() - started;
    await others;
    console.log(
      `100 MB through the ${role}: SET ${Math.round(wroteMs)} ms in ${attempts} attempts; ${served} other SETs meanwhile, the slowest ${Math.round(slowestMs)} ms`,
    );
    const back = await redis.getBuffer('big');
    expect(back?.length).toBe(value.length);
    expect(back !== null && value.equals(back)).toBe(true);
    expect(await redis.del('big')).toBe(1);
  });

  test('redis-py', (context) => {
    const python = ['/usr/bin/python3', 'python3'].find(
      (candidate) => spawnSync(candidate, ['-c', 'import redis']).status === 0,
    );
    if (python === undefined) return context.skip('redis-py is not installed (python3-redis)');
    const script = `
import redis, sys
r = redis.Redis(port=int(sys.argv[1]), decode_responses=True, retry_on_timeout=False)
r.flushall()
assert r.set('a', 1) is True and r.incr('a') == 2 and r.get('a') == '2' and r.get('none') is None
assert r.mset({'x': 1, 'y': 2}) and r.mget('x', 'none', 'y') == ['1', None, '2']
p = r.pipeline(transaction=True)
assert p.set('t', 1).incr('t').get('t').execute() == [True, 2, '2']
p = r.pipeline(transaction=False)
assert p.set('u', 'v').get('u').exists('u').execute() == [True, 'v', 1]
with r.pipeline() as p:
    p.watch('a'); r.set('a', 100); p.multi(); p.set('a', 3)
    try: p.execute(); raise SystemExit('no WatchError')
    except redis.WatchError: pass
assert r.set('n', 1, nx=True, ex=100) and r.set('n', 2, nx=True) is None and 90 < r.ttl('n') <= 100
assert sorted(r.scan_iter(match='?')) == ['a', 'n', 't', 'u', 'x', 'y']
assert r.info('server')['redis_version'] and r.config_get('maxmemory') == {'maxmemory': '0'}
assert r.client_setname('py') and r.client_getname() == 'py'
big = 'x' * 5000000
assert r.set('big', big) and r.get('big') == big and r.strlen('big') == 5000000
try: r.execute_command('INCR', 'u'); raise SystemExit('no ResponseError')
except redis.ResponseError as e: assert 'not an integer' in str(e)
print('fine')
`;
    const run = spawnSync(python, ['-c', script, String(nodeOf(role).port)], { encoding: 'utf8', timeout: 60_000 });
    expect(run.stderr).toBe('');
    expect(run.stdout).toBe('fine\n');
  });
});

test('all nodes hold the same at the end', async () => {
  await cluster.agree();
});

test('a write that CLIENT PAUSE stalls does not run once its client has gone', async () => {
  await leader.ask('CLIENT', 'PAUSE', 60_000, 'WRITE');
  const gone = await leader.connect();
  gone.send('SET', 'held', 'yes').catch(() => undefined);
  const blocked = async (count: number): Promise<boolean> =>
    String(await leader.ask('INFO', 'clients')).includes(`blocked_clients:${count}\r`);
  await until('the write to be held', () => blocked(1));
  gone.close();
  await until('its client to be gone', () => blocked(0));
  await leader.ask('CLIENT', 'UNPAUSE');
  expect(await leader.ask('SET', 'after', 'yes')).toBe('OK');
  expect(await leader.ask('GET', 'held')).toBeNull();
});
