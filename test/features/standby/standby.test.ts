// A standby: what it gets, what it refuses, and how it starts over.
import { describe, expect, test } from 'vitest';
import { Prng } from '../../../src/base/prng.ts';
import { DEFINITION } from '../../../src/features/all.ts';
import { clusterRoleOf } from '../../../src/features/standby/machine/part.ts';
import { commandFrame } from '../../../src/resp/frame.ts';
import { logStep } from '../../../src/server/links/steps.ts';
import { beginNewCluster } from '../../../src/snapshots/restore/restore.ts';
import { RARE, WRITES } from '../../snapshots/any-command.ts';
import { restored, snapshotOf } from '../../snapshots/twins.ts';
import { pair, type Region, Regions } from './regions.ts';

const READONLY = /^READONLY .* follows the primary at a:6379$/;
const LIBRARY =
  "#!lua name=lib\nredis.register_function{function_name='one', callback=function() return 1 end, flags={'no-writes'}}";
const SEEDS = Array.from({ length: Number(process.env['STANDBY_SEEDS'] ?? 1) }, (_, i) => i + 1);
const LARGE = 'x'.repeat(300_000);

function fill(region: Region, prefix: string): void {
  for (let i = 0; i < 8; i++) region.ask(['SET', `${prefix}${i}`, LARGE]);
}

describe('a standby', () => {
  test.each(SEEDS)(
    'has the data of a primary that takes random writes, also during the copy: seed %i',
    async (seed) => {
      const random = new Prng(seed);
      const regions = new Regions();
      const [a, b] = [regions.add('a'), regions.add('b')];
      a.node.server.expiry.active = b.node.server.expiry.active = true;
      const makes = Object.entries(WRITES).filter(([name]) => !/^(holdfast|acl)/.test(name));
      const write = (count: number): void => {
        for (let i = 0; i < count; i++) {
          const [name, make] = random.pick(makes);
          const { timeMs, appliedIndex } = a.node.machine;
          if (random.chance(0.05)) a.ask(['SELECT', random.below(3)]);
          if (RARE.has(name) && !random.chance(0.1)) continue;
          // Commands do not block in a transaction.
          const isQueued = /^(b[lrz].*(pop|move)|xread)/.test(name);
          if (isQueued) a.ask('MULTI');
          a.ask(make({ random, timeMs, appliedIndex }));
          if (isQueued) a.ask('EXEC');
        }
      };
      write(500);
      fill(a, 'large');
      regions.check = () => write(20);
      await regions.becomeStandby(b, a);
      await regions.pass(500);
      regions.check = () => undefined;
      a.node.server.expiry.active = false;
      await regions.caughtUp(b, a);
      expect([b.digest, b.info('follow_copies'), b.node.threw]).toEqual([a.digest, '1', []]);
      expect(b.node.machine.scripting.libraries.records).toEqual(a.node.machine.scripting.libraries.records);
    },
  );

  test('gets users, functions and settings, by the copy and afterwards', async () => {
    const regions = new Regions();
    const [a, b] = [regions.add('a'), regions.add('b')];
    for (const command of [
      'ACL SETUSER ann on >pw ~a* +get (+set ~b*)',
      'ACL SETUSER bob',
      'CONFIG SET maxmemory 100mb',
    ])
      a.ask(command.split(/ (?!~b)/));
    a.ask(['FUNCTION', 'LOAD', LIBRARY]);
    b.ask('ACL SETUSER stranger on nopass');
    const shared = (region: Region): unknown[] =>
      ['ACL LIST', 'FUNCTION LIST', 'CONFIG GET maxmemory*'].map((command) => region.ask(command));
    await regions.becomeStandby(b, a);
    expect(shared(b)).toEqual(shared(a));
    expect([b.ask('ACL USERS'), b.ask('FCALL one 0')]).toEqual([['ann', 'bob', 'default'], 1]);
    for (const command of ['ACL SETUSER ann -get', 'ACL DELUSER bob', 'ACL DELUSER default', 'ACL SETUSER ann <wrong'])
      a.ask(command);
    a.ask('CONFIG SET maxmemory-policy allkeys-lru');
    a.ask('FUNCTION DELETE lib');
    await regions.caughtUp(b, a);
    expect(shared(b)).toEqual(shared(a));
    expect([b.ask('ACL USERS'), b.info('follow_copies')]).toEqual([['ann', 'default'], '1']);
  });

  test('serves reads, and refuses every way to write with the name of the primary', async () => {
    const { b } = await pair();
    expect([b.ask('GET k'), b.ask(['EVAL', "return redis.call('GET', 'k')", 0])]).toEqual(['1', '1']);
    const once = `HOLDFAST ONCE ${b.node.machine.timeMs}-x`;
    for (const command of [
      'SET k 2',
      'FLUSHALL',
      'BLPOP l 0',
      'ACL SETUSER x',
      'FUNCTION FLUSH',
      'CONFIG SET maxmemory 1gb',
      'HOLDFAST IMPORTED',
      `${once} INCR k`,
      `${once} EVAL return 0`,
    ])
      expect(b.ask(command), command).toMatch(READONLY);
    expect(b.ask(['EVAL', "return redis.call('SET', 'k', 2)", 0])).toMatch(/^READONLY .* a:6379/);
    expect(b.ask('HOLDFAST STEP PROBLEM x')).toMatch(/for the nodes themselves/);
    const taken = DEFINITION.table.specs
      .flatMap((spec) => spec.subcommands ?? [spec])
      .filter(
        (spec) =>
          spec.class === 'write' &&
          spec.group !== 'holdfast' &&
          clusterRoleOf(b.node.machine).refusalOf(spec) === undefined,
      );
    expect(
      taken
        .map(({ name }) => name)
        .sort()
        .join(' '),
    ).toBe('eval evalsha fcall flush load publish spublish');
  });

  test('refuses at apply what passed the gate before it became a standby, and ends waits', async () => {
    const regions = new Regions();
    const [a, b] = [regions.add('a'), regions.add('b')];
    const [waiting, writing] = [b.node.connect(), b.node.connect()];
    waiting.send('BLPOP l 0');
    b.commit();
    b.isStalled = true;
    b.ask(`HOLDFAST FOLLOW ${a.address}`);
    await regions.until('the record', () => b.node.proposals.length > 0);
    writing.send('SET x 1', 'MULTI', 'SET y 1', 'EXEC');
    b.isStalled = false;
    a.ask('RPUSH l job');
    await regions.caughtUp(b, a);
    expect(waiting.take()).toMatch(/^-UNBLOCKED /);
    expect(writing.take()).toMatch(/^-READONLY .*\r\n\+OK\r\n(\+QUEUED|-READONLY .*)\r\n-EXECABORT /);
    expect(b.digest).toBe(a.digest);
  });

  test('deletes only what the primary deletes', async () => {
    const { regions, a, b } = await pair();
    b.node.server.expiry.active = true;
    a.ask('SET extended 1 PX 2000');
    a.ask('SET over 1 PX 2000');
    await regions.caughtUp(b, a);
    regions.cut(a);
    a.ask('PEXPIRE extended 100000');
    await regions.pass(3000);
    expect([b.ask('GET extended'), b.node.machine.keyspace.database(0).size]).toEqual([null, 3]);
    a.ask('GET over');
    regions.unreachable.clear();
    await regions.caughtUp(b, a);
    expect([b.ask('GET extended'), b.node.machine.keyspace.database(0).size]).toEqual(['1', 2]);
  });

  test('tells its lag, and why the link is down', async () => {
    const { regions, a, b } = await pair();
    const reported = (): unknown[] =>
      ['follow_link', 'follow_lag_seconds', 'follow_problem'].map((name) => b.info(name));
    expect([...reported(), a.info('follow_followers')]).toEqual(['up', '0', undefined, '1']);
    regions.cut(a);
    await regions.pass(3000);
    expect(reported()).toEqual(['down', '3', 'no connection to a:6379']);
    for (const prefix of 'xyz') fill(a, prefix);
    regions.unreachable.clear();
    await regions.until('a part', () => Number(b.info('follow_lag_entries')) > 10);
    await regions.caughtUp(b, a);
    expect([...reported(), b.info('follow_lag_entries')]).toEqual(['up', '0', undefined, '0']);
  });

  test('applies a step once, however often it is logged', async () => {
    const { regions, a, b } = await pair();
    regions.cut(a);
    await regions.pass(100);
    const { role, epoch, steps } = b.state;
    const head = { position: role.kind === 'follower' ? role.position : undefined, epoch, asOfMs: 1, behindEntries: 0 };
    const errors: unknown[] = [];
    for (let i = 0; i < 2; i++)
      logStep(
        b.node.engine,
        ['HOLDFAST', 'STEP', steps, JSON.stringify({ kind: 'page', head })],
        commandFrame(['INCR', 'k']),
        (error) => errors.push(error),
      );
    await regions.pass(20);
    expect([b.ask('GET k'), ...errors]).toEqual(['2', undefined, 'ERR this step was made for an earlier state']);
  });
});

describe('a new copy', () => {
  test('is loaded when the backlog has moved on, and without memory for both no key is served until it is whole', async () => {
    const { regions, a, b } = await pair('--standby-backlog-bytes', '1mb');
    a.ask('CONFIG SET maxmemory 1');
    await regions.caughtUp(b, a);
    regions.cut(a);
    a.ask('CONFIG SET maxmemory 0');
    for (const prefix of 'xyz') fill(a, prefix);
    regions.unreachable.clear();
    await regions.until(
      'a part',
      () => b.info('follow_link') === 'copying' && b.node.machine.keyspace.database(0).size > 0,
    );
    regions.cut(a);
    for (const command of ['GET k', 'DBSIZE', 'SCAN 0', 'SYNC']) expect(b.ask(command), command).toMatch(/^LOADING /);
    expect(b.ask(['EVAL', "return redis.call('GET', 'k')", 0])).toMatch(/^LOADING /);
    expect(b.node.server.info(undefined, ['persistence'])).toContain('\nloading:1');
    expect(b.ask('HOLDFAST PROMOTE FORCE')).toMatch(/only a part/);
    const half = restored(snapshotOf(b.node.machine));
    expect([clusterRoleOf(half).isCopying, half.digest()]).toEqual([true, b.node.machine.digest()]);
    expect(() => beginNewCluster(half)).toThrow(/only a part/);
    regions.unreachable.clear();
    await regions.caughtUp(b, a);
    expect([b.digest, b.info('follow_copies')]).toEqual([a.digest, '3']);
    expect(b.node.server.info(undefined, ['persistence'])).toContain('\nloading:0');
  });

  test('is loaded after a command of the primary has failed', async () => {
    const { regions, a, b } = await pair();
    const db = b.node.machine.keyspace.database(0);
    a.ask('RPUSH l x');
    await regions.caughtUp(b, a);
    db.remove(db.find(Buffer.from('l'), 0, 1));
    a.ask('LSET l 0 y');
    await regions.until('the fault', () => /LSET: ERR no such key/.test(b.info('follow_problem') ?? ''));
    expect(b.ask('GET k')).toMatch(/^LOADING /);
    await regions.caughtUp(b, a);
    expect(b.digest).toBe(a.digest);
  });
});

test('HOLDFAST FOLLOW changes nothing unless the cluster can be a standby of the primary', async () => {
  const { regions, a, b } = await pair();
  const c = regions.add('c');
  regions.add('small', '--databases', '2');
  c.ask('SET own 1');
  for (const [args, error] of [
    ['a', /host:port/],
    ['a:6379 NOW', /syntax/],
    ['nowhere:6379', /^ERR no connection to nowhere:6379/],
    ['c:6379', /this very cluster/],
    [b.address, /no primary: its primary is at a:6379/],
    ['small:6379', /has 2 databases/],
    [a.address, /has keys/],
  ] as const)
    expect(await regions.ask(c, `HOLDFAST FOLLOW ${args}`), args).toMatch(error);
  expect([c.role, c.ask('GET own')]).toEqual(['primary', '1']);
  expect(await regions.ask(b, 'HOLDFAST FOLLOW c:6379'), 'its copy may be the last').toMatch(/has keys/);
  await regions.becomeStandby(c, a, ' FLUSH');
  expect(c.digest).toBe(a.digest);
});

test('each role is in snapshots and in the digest, and a cluster restored from any is a primary on its own', async () => {
  const { regions, a, b } = await pair();
  const roles: string[] = [];
  const check = ({ node, state, role }: Region): void => {
    const machine = restored(snapshotOf(node.machine));
    expect(clusterRoleOf(machine).state).toEqual(state);
    clusterRoleOf(machine).restore({ ...state, epoch: 99 });
    expect(machine.digest()).not.toEqual(node.machine.digest());
    beginNewCluster(machine);
    expect([clusterRoleOf(machine).record, clusterRoleOf(machine).writeRefusal]).toEqual([undefined, undefined]);
    roles.push(state.fencing === undefined ? role : 'fencing');
  };
  check(a);
  check(b);
  regions.cut(a);
  a.ask('HOLDFAST LINK YIELD b PLAIN b:6379 0 0');
  check(a);
  b.ask('HOLDFAST PROMOTE FORCE');
  check(b);
  regions.unreachable.clear();
  await regions.until('the fence', () => a.role === 'fenced');
  check(a);
  expect(roles).toEqual(['primary', 'follower', 'yielded', 'fencing', 'fenced']);
});

test('another cluster at the address of the primary is neither replicated from nor fenced', async () => {
  const { regions, a, b } = await pair();
  Object.assign(a.node.server.options, { clusterId: 'restored' });
  regions.cut(a);
  regions.unreachable.clear();
  a.ask('FLUSHALL');
  await regions.until('the problem', () => /of cluster restored, not of a/.test(b.info('follow_problem') ?? ''));
  expect([b.ask('GET k'), b.ask('HOLDFAST PROMOTE FORCE')]).toEqual(['1', 'OK']);
  await regions.pass(2000);
  expect(a.role).toBe('primary');
});

test('users with @read and @write can neither pull nor stop the writes', async () => {
  const { a } = await pair();
  a.ask('ACL SETUSER app on nopass ~* +@read +@write');
  a.ask('AUTH app x');
  for (const args of ['PULL COPY', 'LINK FENCE x PLAIN x:1 9', 'PROMOTE', 'FOLLOW b:6379'])
    expect(a.ask(`HOLDFAST ${args}`), args).toMatch(/^NOPERM /);
});

test('malformed requests of another cluster get errors', async () => {
  const { a } = await pair();
  const before = a.state;
  for (const args of [
    'PULL FROM x 0',
    'PULL MORE',
    'PULL FROM 1 0',
    'PULL FROM 999999 0',
    'LINK JOIN x',
    'LINK JOIN x TLS nowhere',
    'LINK FENCE x TLS x:1 -1',
    'LINK FENCE x TLS x:1 9007199254740991',
    'LINK YIELD x TLS x:1 7 0',
    'LINK FORGET x',
    'PROMOTE TIMEOUT -1',
    'PROMOTE INCOMPLETE',
  ])
    expect(a.ask(`HOLDFAST ${args}`), args).toMatch(/^(ERR|GONE) /);
  expect([a.state, a.node.threw]).toEqual([before, []]);
});
