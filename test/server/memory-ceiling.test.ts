// The memory ceiling: how a node finds its own and the lowest one, and what is refused above it.
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { GiB, KiB, MiB } from '../../src/base/limits.ts';
import { ceilingBytesOf, fittingBytes, neededBytes } from '../../src/base/memory-needs.ts';
import { metricsSource } from '../../src/server/info/metrics-source.ts';
import { metricsText } from '../../src/server/info/metrics.ts';
import type { Profile } from '../../src/server/member-profiles.ts';
import { Tier } from '../../src/store/tier/tier.ts';
import { pair } from '../features/standby/regions.ts';
import { MemoryDisk } from '../store/tier/memory-disk.ts';
import { ManualNode, resp, sentBy } from './manual-node.ts';
import { MemoryFiles } from './memory-files.ts';

/** Limit whose ceiling is 1 MiB. */
const TINY = ['--memory-limit', '16mb'];
const VALUE = 'v'.repeat(16 * KiB);
const OOM = /^-OOM command not allowed when used memory > the memory ceiling of node n\d \(1 MiB\)/;

afterEach(() => {
  ManualNode.serverOptions = {};
  ManualNode.files = undefined;
  ManualNode.tier = undefined;
});

function ask(node: ManualNode, ...commands: string[]): string {
  const client = node.connect();
  client.sendBytes(Buffer.concat(commands.map((command) => resp(command.split(' ')))));
  while (node.commitAll().length > 0);
  return client.take();
}

/** Returns the own ceiling and the lowest in MiB, and the member that has the lowest. */
function ceilings(node: ManualNode): unknown[] {
  const [own, lowest, member] = Array.from(
    node.server.info(undefined, ['memory']).matchAll(/^memory_ceiling\w*:(.*)\r$/gm),
    ([, value]) => value,
  );
  return [Number(own) / MiB, Number(lowest) / MiB, member];
}

function deliver(node: ManualNode, from: number, ...profiles: Profile[]): void {
  const question = JSON.stringify({ cluster: 'c', from, profiles });
  node.server.fromEngine(from, Buffer.from(JSON.stringify(['ask', 1, 'profiles', question])));
}

const sent = (node: ManualNode): unknown[][] =>
  node.outbox
    .splice(0)
    .flatMap((message) =>
      message.type === 'to-engine' ? [JSON.parse(Buffer.from(message.payload).toString()) as unknown[]] : [],
    );

const disconnect = (node: ManualNode): void => node.othersRun(0);

function fill(node: ManualNode): string {
  return ask(node, ...Array.from({ length: 200 }, (_, i) => `SET k${i} ${VALUE}`)).replaceAll('+OK\r\n', '');
}

test.each(['none', 'node', 'replay'] as const)(
  'the ceiling is the most that fits; with a snapshotter: %s',
  (snapshotter) => {
    for (const limit of [400 * MiB, GiB, 64 * GiB]) {
      const ceiling = ceilingBytesOf(limit, snapshotter);
      expect(neededBytes(ceiling, snapshotter)).toBeLessThanOrEqual(limit);
      expect(neededBytes(ceiling + MiB, snapshotter)).toBeGreaterThan(limit);
    }
    expect([fittingBytes(128 * MiB, snapshotter), ceilingBytesOf(128 * MiB, snapshotter)]).toEqual([0, 8 * MiB]);
  },
);

test('a node follows the limit of its control group, unless memory-limit is set', () => {
  let groupBytes = GiB;
  ManualNode.serverOptions = { groupMemoryBytes: () => groupBytes, hasSnapshotter: true };
  const node = ManualNode.leader();
  expect(ceilings(node)).toEqual([607, 607, 'n1']);
  groupBytes = 0;
  node.clock.pass(11_000);
  expect(ceilings(node)).toEqual([0, 0, '']);
  groupBytes = GiB;
  ask(node, 'CONFIG SET memory-limit 2gb');
  expect(ceilings(node)).toEqual([1509, 1509, 'n1']);
  deliver(node, 2, { id: 2, sinceMs: 1, ceilingBytes: MiB });
  const metrics = metricsText(metricsSource(node.server));
  expect(metrics).toContain(`\nholdfast_memory_ceiling_bytes ${1509 * MiB}\n`);
  expect(metrics).toContain(`\nholdfast_memory_limit_bytes ${MiB}\n`);
});

test('the ceiling leaves a snapshotter room to check the largest value, while that exists', () => {
  ManualNode.serverOptions = { groupMemoryBytes: () => GiB, hasSnapshotter: true };
  const node = ManualNode.leader();
  const after = (...commands: string[]): unknown => {
    ask(node, ...commands);
    node.clock.pass(200);
    return ceilings(node)[0];
  };
  expect(after(`SETRANGE long ${50 * MiB} x`)).toBe(447);
  expect(after('RENAME long moved', 'EXPIRE moved 1000', 'SWAPDB 0 1', 'SELECT 1', 'APPEND moved y')).toBe(447);
  expect(after('SELECT 1', 'DEL moved')).toBe(607);
  expect(after(...Array.from({ length: 40 }, () => `RPUSH list ${'v'.repeat(MiB)}`))).toBe(563);
  expect(after('FLUSHALL')).toBe(607);
  expect(after(`SET short ${'v'.repeat(3 * MiB)}`)).toBe(607);
  expect(after(`SET short ${'v'.repeat(8 * MiB)}`)).toBe(520);
  // A document's text may be six times its size.
  expect(after(`JSON.SET document $ "${'v'.repeat(8 * MiB)}"`)).toBe(490);
});

test('the error names the largest value while that lowers the ceiling, also of another member', () => {
  ManualNode.serverOptions = { groupMemoryBytes: () => 400 * MiB, hasSnapshotter: true };
  const node = ManualNode.leader();
  ask(node, `SETRANGE long ${30 * MiB} x`);
  node.clock.pass(200);
  expect(ask(node, 'SET a b')).toMatch(/^-OOM .* node n1 \(25 MiB, lowered by the largest value.*split that value/);
  expect(node.server.profiles.of(1)?.ceilingLimit).toBe('largest-value');
  ask(node, 'DEL long');
  node.clock.pass(200);
  expect(node.server.ceiling.error).toMatch(/ node n1 \(54 MiB\): delete data/);
  deliver(node, 2, { id: 2, sinceMs: 1, ceilingBytes: MiB, ceilingLimit: 'largest-value' });
  expect(node.server.ceiling.error).toMatch(/ node n2 \(1 MiB, lowered by the largest value/);
});

test('a memory-limit without its unit is refused', () => {
  expect(() => ManualNode.leader('--memory-limit', '400')).toThrow(/memory-limit: 400 bytes hold no node/);
  expect(ask(ManualNode.leader(), 'CONFIG SET memory-limit 400')).toMatch(/^-ERR .*400 bytes hold no node/);
});

test('a cache whose maxmemory is above the ceiling is warned once before it is full, and told what to do', () => {
  const node = ManualNode.leader(...TINY, '--maxmemory-policy', 'allkeys-lru', '--maxmemory', '1mb');
  const warn = vi.spyOn(node.server.log, 'warn');
  onTestFinished(() => warn.mockRestore());
  const warnings = (): unknown[] => {
    node.clock.pass(1000);
    return warn.mock.calls.filter(([, message]) => message.startsWith('maxmemory is above the memory ceiling'));
  };
  expect(warnings()).toHaveLength(0);
  ask(node, 'CONFIG SET maxmemory 2mb');
  expect(warnings()).toHaveLength(1);
  expect(fill(node)).toMatch(/^-OOM .*: lower maxmemory to it/);
  ask(node, 'CONFIG SET maxmemory 1mb');
  expect(fill(node)).toBe('');
});

test('the log tells of a ceiling at which large writes are refused, though the data stay below it', () => {
  const node = ManualNode.leader(...TINY);
  const warn = vi.spyOn(node.server.log, 'warn');
  onTestFinished(() => warn.mockRestore());
  const { ceiling } = node.server;
  for (let i = 0; node.machine.keyspace.usedBytes < 0.98 * MiB; i++) ask(node, `SET k${i} ${'v'.repeat(KiB)}`);
  node.clock.pass(1000);
  expect(ceiling.isReached).toBe(false);
  expect(warn.mock.calls.map(([, message]) => message)).toContainEqual(expect.stringContaining('the memory ceiling'));
});

test("a tier at its disk's ceiling is not called full once a maxmemory rules there", () => {
  const disk = new MemoryDisk(64 * KiB);
  ManualNode.tier = new Tier(disk, 16 * MiB);
  const node = ManualNode.leader('--tier-dir', 'tier', '--tier-memory', '16mb', '--tier-disk-max', '32mb');
  const full = (): string | undefined => /^tier_full:(.)/m.exec(node.server.info(undefined, ['tier']))?.[1];
  node.clock.pass(1000);
  for (let i = 0; ask(node, `SET k${i} ${VALUE}`) === '+OK\r\n'; i++) disk.settle();
  expect(full()).toBe('1');
  ask(node, `CONFIG SET maxmemory ${node.server.ceiling.own.bytes}`);
  expect(full()).toBe('0');
});

describe('above the ceiling', () => {
  test('writes that need memory are refused, nothing is evicted, and the rest goes on', () => {
    const node = ManualNode.leader(...TINY, '--maxmemory-policy', 'allkeys-lru', '--maxmemory', '1gb');
    const once = `HOLDFAST ONCE ${node.machine.timeMs}-a INCR n`;
    ask(node, once);
    expect(fill(node)).toMatch(OOM);
    const { keyspace } = node.machine;
    expect(keyspace.usedBytes).toBeLessThan(1.5 * MiB);
    expect(ask(node, 'MULTI', 'SET a 1', 'EXEC')).toMatch(/-OOM .*\r\n-EXECABORT/);
    expect(ask(node, "EVAL return(redis.call('set','a',1)) 0")).toMatch(/OOM/);
    expect(ask(node, once, 'STRLEN k0', 'CONFIG GET maxmemory')).toMatch(/^:1\r\n:16384\r\n.*\n1073741824\r\n$/s);
    node.clock.pass(1000);
    node.commitAll();
    expect(keyspace.evictedKeys).toBe(0);
    expect(ask(node, `DEL ${Array.from({ length: 40 }, (_, i) => `k${i}`).join(' ')}`)).toBe(':40\r\n');
    expect(ask(node, 'SET a 1')).toBe('+OK\r\n');
  });

  test('a maxmemory that equals the ceiling evicts as ever', () => {
    const node = ManualNode.leader(...TINY, '--maxmemory-policy', 'allkeys-lru', '--maxmemory', '1mb');
    expect(fill(node)).toBe('');
    expect(node.machine.keyspace.evictedKeys).toBeGreaterThan(100);
  });

  test('the leader refuses the writes of a follower that knows no ceiling', () => {
    const [leader, follower] = [ManualNode.leader(), ManualNode.follower()];
    deliver(leader, 3, { id: 3, sinceMs: 1, ceilingBytes: MiB });
    expect(fill(leader)).toMatch(OOM);
    const client = follower.connect();
    client.send('SET a 1');
    const { count, records } = follower.forwards[0]!;
    leader.deliver({ type: 'forwarded', from: 2, id: 1, term: 1, count, records: sentBy(2, records) });
    leader.clock.pass(1);
    expect(Buffer.from(leader.proposals[0]!.entry).toString()).toContain('the memory ceiling of node n3');
    leader.commitAll();
    expect(ask(leader, 'EXISTS a')).toBe(':0\r\n');
  });
});

describe('the ceiling of another member', () => {
  const small = { id: 2, sinceMs: 5, ceilingBytes: MiB };

  test('holds while that member is down, also after a restart of this node, until it is removed', () => {
    ManualNode.files = new MemoryFiles();
    const before = ManualNode.leader('--dir', '/data');
    deliver(before, 2, small);
    disconnect(before);
    before.clock.pass(60_000);
    expect(ceilings(before)).toEqual([0, 1, 'n2']);
    const node = ManualNode.leader('--dir', '/data');
    expect(ceilings(node)).toEqual([0, 1, 'n2']);
    node.deliver({ type: 'members', members: node.server.options.members.filter(({ id }) => id !== 2) });
    expect(ceilings(node)).toEqual([0, 0, '']);
  });

  test.each([
    ['is damaged', '{"cluster":"c","from":1,"profiles":[{"id":2,"sinceMs":1,"ceilingBytes":-1}]}', 0],
    ['is cut off', '{"cluster', 0],
    ['is of another cluster', JSON.stringify({ cluster: 'd', from: 1, profiles: [small] }), 0],
    ['has a BOM and CRLF', `\uFEFF${JSON.stringify({ cluster: 'c', from: 1, profiles: [small] })}\r\n`, 1],
  ])('in a file that %s', (_what, text, lowest) => {
    ManualNode.files = new MemoryFiles({ '/data/profiles.json': text });
    expect(ceilings(ManualNode.leader('--dir', '/data'))[1]).toBe(lowest);
  });

  test("is learned from a third one, but the member's own report counts while it is connected", () => {
    const node = ManualNode.leader();
    deliver(node, 3, small, { id: 1, sinceMs: 9e12, ceilingBytes: MiB });
    expect(ceilings(node)).toEqual([0, 1, 'n2']);
    deliver(node, 2, { id: 2, sinceMs: 4, ceilingBytes: 2 * MiB });
    deliver(node, 3, small);
    expect(ceilings(node)).toEqual([0, 2, 'n2']);
    disconnect(node);
    deliver(node, 3, { ...small, sinceMs: 3 });
    expect(ceilings(node)).toEqual([0, 2, 'n2']);
    deliver(node, 3, { id: 2, sinceMs: 6 });
    expect(ceilings(node)).toEqual([0, 0, '']);
  });

  test('ends when it comes back without a profile, and then nothing more is sent', () => {
    const node = ManualNode.leader();
    deliver(node, 2, small);
    node.clock.pass(1100);
    const [, id] = sent(node).findLast(([kind]) => kind === 'ask')!;
    node.server.fromEngine(2, Buffer.from(JSON.stringify(['answer', id, ''])));
    expect(ceilings(node)).toEqual([0, 0, '']);
    node.clock.pass(5000);
    expect(sent(node)).toEqual([]);
  });
});

describe('a standby', () => {
  const LARGE = 'v'.repeat(200 * KiB);

  test('with the ceiling of its full primary keeps up, and gets the deletions', async () => {
    const { regions, a, b } = await pair(...TINY);
    expect(fill(a.node)).toMatch(OOM);
    await regions.caughtUp(b, a);
    a.ask('FLUSHALL');
    await regions.caughtUp(b, a);
    expect(b.ask('DBSIZE')).toBe(0);
  });

  test.each([
    ['behind the changes', '64mb'],
    ['before a copy', '1mb'],
  ])('a standby that is too small stays %s with its data, and goes on with more memory', async (_where, backlog) => {
    const { regions, a, b } = await pair('--standby-backlog-bytes', backlog);
    b.ask('CONFIG SET memory-limit 16mb');
    regions.cut(a);
    for (let i = 0; i < 60; i++) a.ask(['SET', `k${i}`, LARGE]);
    regions.unreachable.clear();
    await regions.until('the reason', () =>
      b.node.server.info(undefined, ['following']).includes('exceed the memory ceiling of node n1'),
    );
    await regions.pass(2000);
    expect(b.node.machine.keyspace.usedBytes).toBeLessThan(8 * MiB);
    expect([b.ask('GET k'), b.info('follow_data')]).toEqual(['1', 'whole']);
    b.ask('CONFIG SET memory-limit 0');
    await regions.caughtUp(b, a);
    expect(b.digest).toBe(a.digest);
  });
});
