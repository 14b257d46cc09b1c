// Effects where features meet: fields with deadlines, streams, slow writes and large values, with a standby and the
// change stream.
import { afterEach, expect, test, vi } from 'vitest';
import { logStep } from '../../../src/server/links/steps.ts';
import { ManualShards } from '../../features/slots/manual-shards.ts';
import { pair, type Region } from '../../features/standby/regions.ts';
import { standbyOf } from '../../lib/features.ts';
import type { Arg } from '../../snapshots/any-command.ts';
import { differenceOf, observed } from './observed.ts';

afterEach(() => vi.restoreAllMocks());

const fieldsOf = (count: number): Arg[] => Array.from({ length: count }, (_, i) => [`f${i}`, 'v'.repeat(40)]).flat();
const difference = (a: Region, b: Region): string | undefined =>
  differenceOf(observed(a.node.machine), observed(b.node.machine));

/** Begins the change stream. Returns a function that gives the changes since then, as "event key: command". */
function changeStreamOf(ask: (command: string) => unknown): () => string[] {
  const [position] = ask('HOLDFAST CHANGES FROM $') as [string];
  return () => {
    const [, changes] = ask(`HOLDFAST CHANGES FROM ${position}`) as [string, string[][][]];
    return changes.map(([, , , , event, key, command]) => `${String(event)} ${String(key)}: ${command?.join(' ')}`);
  };
}

test('a session store with expiring fields keeps its standby', async () => {
  const { regions, a, b } = await pair('--standby-backlog-bytes', '4mb');
  a.ask(['HSET', 'sessions', ...fieldsOf(20_000)]);
  await regions.caughtUp(b, a);
  const changes = changeStreamOf((command) => a.ask(command));
  const before = standbyOf(a.node.server).source.backlogBytes;
  a.ask('MULTI');
  for (let i = 0; i < 100; i++) a.ask(`HSETEX sessions EX 3600 FIELDS 1 f${i} new`);
  a.ask('EXEC');
  for (let i = 0; i < 100; i++) a.ask(`HINCRBY sessions counter 1`);
  expect(standbyOf(a.node.server).source.backlogBytes - before).toBeLessThan(100_000);
  expect(changes()).toHaveLength(200);
  await regions.caughtUp(b, a);
  expect(b.state.role).toMatchObject({ copies: 1 });
  expect(difference(a, b)).toBeUndefined();
});

test('options after FIELDS propagate in the order that older servers take, behind the fields found expired', async () => {
  const { regions, a, b } = await pair();
  a.node.server.expiry.active = false;
  a.ask('HSET h stays 1');
  a.ask('HSETEX h PX 1 FIELDS 1 old 1');
  await regions.caughtUp(b, a);
  a.node.clock.pass(5);
  const changes = changeStreamOf((command) => a.ask(command));
  const laterMs = a.node.machine.timeMs + 1e6;
  a.ask(`HSETEX h FIELDS 1 a 5 PXAT ${laterMs} FNX`);
  a.ask(`HPEXPIREAT h ${laterMs + 1} FIELDS 1 a GT`);
  a.ask('HGETEX h FIELDS 2 a old PERSIST');
  expect(changes()).toEqual([
    `hsetex h: HSETEX h PXAT ${laterMs} FIELDS 1 a 5`,
    `hpexpireat h: HPEXPIREAT h ${laterMs + 1} FIELDS 1 a`,
    'hgetex h: HDEL h old',
    'hgetex h: HPERSIST h FIELDS 1 a',
  ]);
  await regions.caughtUp(b, a);
  expect(difference(a, b)).toBeUndefined();
});

test('the change stream has the fields that a command has changed, and calls their expiry hexpired', async () => {
  const { regions, a, b } = await pair();
  a.node.server.expiry.active = true;
  a.ask('HSET h a 1 b 2 c 3 d 4');
  const changes = changeStreamOf((command) => a.ask(command));
  const soonMs = a.node.machine.timeMs + 500;
  for (const command of [
    `HSETEX h PXAT ${soonMs} FIELDS 1 a 5`,
    'HINCRBY h a 1',
    `HPEXPIREAT h ${soonMs} NX FIELDS 3 a b missing`,
    'HGETEX h PERSIST FIELDS 2 b c',
    'HGETDEL h FIELDS 2 c missing',
  ])
    a.ask(command);
  await regions.until('the field to be deleted', () => changes().length > 5);
  expect(changes()).toEqual([
    `hsetex h: HSETEX h PXAT ${soonMs} FIELDS 1 a 5`,
    `hincrby h: HSETEX h PXAT ${soonMs} FIELDS 1 a 6`,
    `hpexpireat h: HPEXPIREAT h ${soonMs} FIELDS 1 b`,
    'hgetex h: HPERSIST h FIELDS 1 b',
    'hgetdel h: HDEL h c',
    'hexpired h: HDEL h a',
  ]);
  await regions.caughtUp(b, a);
  expect(difference(a, b)).toBeUndefined();
});

test("a promoted standby has a group's lag, and knows the idempotent adds", async () => {
  const { regions, a, b } = await pair();
  a.ask('XGROUP CREATE s g $ MKSTREAM');
  a.ask('XCFGSET s IDMP-DURATION 3000 IDMP-MAXSIZE 7');
  const ids = [1, 2, 3].map((n) => a.ask(`XADD s IDMP producer job${n} * n ${n}`));
  a.ask('XREADGROUP GROUP g alice COUNT 2 STREAMS s >');
  const [groups, stream] = [a.ask('XINFO GROUPS s'), a.ask('XINFO STREAM s FULL')];
  expect(groups).toEqual([expect.arrayContaining(['entries-read', 2, 'lag', 1])]);
  expect(await regions.ask(b, 'HOLDFAST PROMOTE')).toBe('OK');
  await regions.until('the switchover', () => b.role === 'primary');
  expect([b.ask('XINFO GROUPS s'), b.ask('XINFO STREAM s FULL')]).toEqual([groups, stream]);
  expect(b.ask('XADD s IDMP producer job2 * n 2')).toBe(ids[1]);
});

test('a trim that leaves pending entries has the same result on a standby whose blocks differ', async () => {
  const { regions, a, b } = await pair();
  a.ask('CONFIG SET stream-node-max-entries 10');
  await regions.caughtUp(b, a);
  b.node.machine.settings['stream-node-max-entries'] = 7;
  for (let i = 1; i <= 40; i++) a.ask(`XADD s ${i} f v`);
  a.ask('XGROUP CREATE s g 0');
  a.ask('XREADGROUP GROUP g alice COUNT 3 STREAMS s >');
  a.ask('XREADGROUP GROUP g alice NOACK STREAMS s >');
  expect(a.ask('XTRIM s MAXLEN ~ 0 LIMIT 18 ACKED')).toBe(17);
  await regions.caughtUp(b, a);
  expect(b.ask('XRANGE s - +')).toEqual(a.ask('XRANGE s - +'));
});

test("a standby's steps are cut by the work of the primary's records, and never inside one", async () => {
  const { regions, a, b } = await pair();
  a.ask(['RPUSH', 'jobs', ...Array.from({ length: 200 }, (_, i) => i)]);
  await regions.caughtUp(b, a);
  // Each LREM takes the primary 10 ms.
  const { server } = a.node;
  let spentMs = 0;
  vi.spyOn(server, 'monotonicMs').mockImplementation(() => server.options.clock.monotonicMs() + spentMs);
  const { effects } = server;
  const ran = effects.ran.bind(effects);
  effects.ran = (context, cause) => {
    if (context.command?.name === 'lrem') spentMs += 10;
    ran(context, cause);
  };
  for (let i = 0; i < 60; i++) a.ask(`LREM jobs 1 ${i}`);
  for (const command of ['MULTI', ...Array.from({ length: 20 }, (_, i) => `LREM jobs 1 ${60 + i}`), 'EXEC'])
    a.ask(command);
  const lengths = new Set<unknown>();
  const { listener } = b.node.machine;
  const recordEnded = listener!.recordEnded.bind(listener);
  listener!.recordEnded = () => {
    lengths.add((JSON.parse(observed(b.node.machine).get('0 jobs')!) as [string, number, string[]])[2].length);
    recordEnded();
  };
  await regions.caughtUp(b, a);
  lengths.delete(200);
  expect([...lengths]).toEqual([...Array.from({ length: 20 }, (_, i) => 197 - 3 * i), 120]);
});

test('a large result reaches a standby in parts, and shows only with the rest of its transaction', async () => {
  const { regions, a, b } = await pair();
  a.ask(['SADD', 'members', ...Array.from({ length: 30_000 }, (_, i) => `member-${i}`)]);
  await regions.caughtUp(b, a);
  const { steps } = b.state;
  for (const command of ['MULTI', 'SET before 1', 'SUNIONSTORE union members', 'SREM union member-1', 'EXEC'])
    a.ask(command);
  const seen = new Set<string>();
  const script = "return (redis.call('GET', 'before') or 'null') .. ' ' .. redis.call('SCARD', 'union')";
  regions.check = () => void seen.add(String(b.ask(['EVAL_RO', script, 0])));
  await regions.caughtUp(b, a);
  regions.check();
  expect([...seen]).toEqual(['null 0', '1 29999']);
  expect(b.state.steps - steps).toBeGreaterThan(4);
  expect(b.state.role).toMatchObject({ copies: 1 });
});

test('the change stream of a shard does not show a library that it takes from another', () => {
  const shards = new ManualShards({ one: '0-16383' });
  const changes = changeStreamOf((command) => shards.ask('one', command));
  const source = "#!lua name=taken\nredis.register_function('taken', function() return 1 end)";
  const node = shards.node('one');
  const errors: unknown[] = [];
  logStep(node.engine, ['HOLDFAST', 'SHARDTAKE', 'library', 'taken', 0, 1, source], new Uint8Array(0), (error) =>
    errors.push(error),
  );
  shards.runUntil(() => errors.length > 0);
  expect([errors, node.machine.scripting.libraries.size]).toEqual([[undefined], 1]);
  shards.ask('one', 'SET k v');
  expect(changes()).toEqual(['set k: SET k v']);
});

test('a sorted set keeps its form on a standby, since only a tree keeps a score of -0', async () => {
  const { regions, a, b } = await pair();
  const long = 'm'.repeat(100);
  for (const write of [`ZADD small 1 ${long} -0 zero`, `ZREM small ${long}`, 'COPY small tree']) a.ask(write);
  a.ask(['RESTORE', 'packed', 0, Buffer.from(String(a.ask('DUMP small')), 'latin1')]);
  a.ask('ZADD packed -0 later');
  expect(await regions.ask(b, 'HOLDFAST FOLLOW a:6379 FLUSH')).toBe('OK');
  await regions.until('the new copy', () => b.info('follow_copies') === '2');
  a.ask(['RESTORE', 'again', 0, Buffer.from(String(a.ask('DUMP small')), 'latin1')]);
  a.ask('ZADD small -0 later');
  await regions.caughtUp(b, a);
  expect(['small', 'packed', 'again'].map((key) => b.ask(`ZSCORE ${key} zero`))).toEqual(['-0', '0', '0']);
  expect(difference(a, b)).toBeUndefined();
});

test('a sorted set that reaches a standby in parts keeps a score of -0', async () => {
  const { regions, a, b } = await pair();
  a.ask(['ZADD', 'large', ...Array.from({ length: 50_000 }, (_, i) => [5, `member ${i}`]).flat()]);
  a.ask('ZADD large -0 zero');
  expect(await regions.ask(b, 'HOLDFAST FOLLOW a:6379 FLUSH')).toBe('OK');
  await regions.until('the new copy', () => b.info('follow_copies') === '2');
  await regions.caughtUp(b, a);
  expect([b.ask('ZSCORE large zero'), b.ask('ZCARD large')]).toEqual(['-0', 50_001]);
});

test('FOLLOW with FLUSH gives a standby of that primary one new copy', async () => {
  const { regions, a, b } = await pair();
  const stray = Buffer.from('stray');
  b.node.machine.keyspace.database(0).setString(stray, 0, stray.length, stray, 0, stray.length, -1);
  await regions.becomeStandby(b, a);
  expect(b.state.role).toMatchObject({ copies: 1 });
  await regions.becomeStandby(b, a, ' FLUSH');
  await regions.pass(2000);
  expect(b.state.role).toMatchObject({ copies: 2, needsCopy: undefined });
  expect(difference(a, b)).toBeUndefined();
});
