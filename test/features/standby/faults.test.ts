// Switchovers and forced failovers, at each crash point of docs/protocols.md and under random faults.
import { describe, expect, test } from 'vitest';
import { Prng } from '../../../src/base/prng.ts';
import { StandbyServer } from '../../../src/features/standby/server/standby-server.ts';
import type { Server } from '../../../src/server/server.ts';
import { pair, type Region, type Regions } from './regions.ts';

/** Gives the node a Follow that has not asked its standbys yet, as after a start. */
function restartStandby(server: Server): void {
  const standby = new StandbyServer(server);
  server.services = [...server.services, { applied: () => standby.reconcile(), tick: () => standby.reconcile() }];
}

const SEEDS = Array.from({ length: Number(process.env['STANDBY_SEEDS'] ?? 4) }, (_, i) => i + 1);

function expectOnePrimaryAtMost({ all }: Regions): void {
  expect(all.filter(({ role }) => role === 'primary').length).toBeLessThanOrEqual(1);
}

/** Has A yield to B, and cuts both off before B hears of it. */
async function yieldUnnoticed(regions: Regions, a: Region, b: Region): Promise<void> {
  regions.breaksAt = (args, before) => {
    if (!args.includes('YIELD') || before !== 'reply') return false;
    regions.unreachable.add(a.address).add(b.address);
    return true;
  };
  b.ask('HOLDFAST PROMOTE TIMEOUT 1000');
  await regions.until('the cut', () => regions.unreachable.size > 0);
  await regions.pass(2000);
  expect([a.role, b.role]).toEqual(['yielded', 'follower']);
}

describe('a switchover', () => {
  test('makes the old primary and its other standby replicate from the new one, without a copy', async () => {
    const { regions, a, b } = await pair();
    const c = regions.add('c');
    await regions.becomeStandby(c, a);
    regions.check = () => expectOnePrimaryAtMost(regions);
    const once = `HOLDFAST ONCE ${a.node.machine.timeMs}-x INCR k`;
    expect([a.ask(once), b.ask('HOLDFAST PROMOTE')]).toEqual([2, 'OK']);
    await regions.until('the takeover', () => b.role === 'primary');
    expect([b.ask('INCR k'), b.ask('HOLDFAST PROMOTE')]).toEqual([3, 'OK']);
    expect(b.ask(once)).toBe(2);
    for (const other of [a, c]) {
      await regions.caughtUp(other, b);
      expect(other.ask('GET k')).toBe('3');
      expect(other.ask('INCR k')).toMatch(/^READONLY .* b:6379$/);
    }
    expect([a.info('follow_copies'), c.info('follow_copies')]).toEqual(['0', '1']);
  });

  test('changes nothing if the primary is out of reach until the deadline', async () => {
    const { regions, a, b } = await pair();
    regions.cut(a);
    b.ask('HOLDFAST PROMOTE TIMEOUT 1000');
    await regions.pass(1100);
    regions.unreachable.clear();
    await regions.caughtUp(b, a);
    await regions.pass(500);
    expect([a.role, b.role]).toEqual(['primary', 'follower']);
  });

  test('ends after its deadline if the primary has yielded', async () => {
    const { regions, a, b } = await pair();
    await yieldUnnoticed(regions, a, b);
    regions.unreachable.clear();
    await regions.caughtUp(a, b);
    expect(b.ask('INCR k')).toBe(2);
  });

  test('ends by a copy if the old primary has lost its backlog', async () => {
    const { regions, a, b } = await pair();
    regions.cut(a);
    a.ask('INCR k');
    a.node.server.replicas.stream.clear();
    a.ask('HOLDFAST LINK YIELD b PLAIN b:6379 0 0');
    regions.unreachable.clear();
    await regions.caughtUp(a, b);
    expect([b.ask('GET k'), a.info('follow_copies')]).toEqual(['2', '0']);
  });

  test('is taken back by force on the old primary', async () => {
    const { regions, a, b } = await pair();
    await yieldUnnoticed(regions, a, b);
    regions.check = () => expectOnePrimaryAtMost(regions);
    expect(a.ask('HOLDFAST PROMOTE')).toMatch(/only with FORCE/);
    expect([a.ask('HOLDFAST PROMOTE FORCE'), a.ask('INCR k')]).toEqual(['OK', 2]);
    regions.unreachable.clear();
    await regions.caughtUp(b, a);
    expect(b.ask('GET k')).toBe('2');
  });

  test('fences a successor which had taken over, if it was taken back', async () => {
    const { regions, a, b } = await pair();
    await yieldUnnoticed(regions, a, b);
    regions.unreachable.delete(a.address);
    await regions.until('the takeover', () => b.role === 'primary');
    a.ask('HOLDFAST PROMOTE FORCE');
    regions.unreachable.clear();
    await regions.until('the fence', () => b.role === 'fenced');
    expect(a.role).toBe('primary');
  });

  test('can be forced on the successor: the old primary is fenced, and keeps its data', async () => {
    const { regions, a, b } = await pair();
    await yieldUnnoticed(regions, a, b);
    b.ask('HOLDFAST PROMOTE FORCE');
    b.ask('INCR k');
    regions.unreachable.delete(b.address);
    await regions.pass(8000);
    regions.unreachable.clear();
    await regions.until('the fence', () => a.role === 'fenced');
    expect(a.ask('GET k')).toBe('1');
  });

  test.each(SEEDS)('loses and repeats nothing while messages and leaders are lost: seed %i', async (seed) => {
    const random = new Prng(seed);
    const { regions, a, b } = await pair();
    let count = 1;
    regions.breaksAt = () => random.chance(0.05);
    regions.check = () => {
      expectOnePrimaryAtMost(regions);
      for (const region of [a, b]) {
        if (random.chance(0.02)) region.changeLeader();
        region.isStalled = random.chance(region.isStalled ? 0.7 : 0.05);
        const reply = region.isStalled ? undefined : region.ask('INCR k');
        if (typeof reply === 'number') expect(reply).toBe(++count);
        else if (!region.isStalled) expect(reply).toMatch(/^READONLY /);
      }
    };
    for (const next of [b, a, b, a, b, a]) {
      await regions.until('a follower', () => next.role === 'follower' && !next.isStalled);
      expect(next.ask('HOLDFAST PROMOTE')).toBe('OK');
      await regions.until('the takeover', () => next.role === 'primary');
      await regions.pass(random.below(200));
    }
    regions.check = () => undefined;
    a.isStalled = b.isStalled = false;
    await regions.caughtUp(b, a);
    expect([b.ask('GET k'), b.info('follow_copies')]).toEqual([String(count), '0']);
  });
});

describe('a forced failover', () => {
  test('fences the old primary once it is reached, and that one becomes a standby only with FLUSH', async () => {
    const { regions, a, b } = await pair();
    regions.cut(a);
    a.ask('SET unsent 1');
    expect([b.ask('HOLDFAST PROMOTE FORCE'), b.ask('INCR k'), b.info('follow_fencing')]).toEqual(['OK', 2, 'a:6379']);
    await regions.pass(3000);
    regions.unreachable.clear();
    await regions.until('the fence', () => b.info('follow_fencing') === undefined);
    expect(a.ask('INCR k')).toMatch(/^READONLY .* was replaced by the primary at b:6379$/);
    expect([a.ask('GET unsent'), b.info('follow_problem')]).toEqual(['1', undefined]);
    expect(await regions.ask(a, 'HOLDFAST FOLLOW b:6379')).toMatch(/has keys/);
    await regions.becomeStandby(a, b, ' FLUSH');
    a.ask('HOLDFAST PROMOTE');
    await regions.caughtUp(b, a);
    expect(a.ask('HOLDFAST LINK FENCE b PLAIN b:6379 1'), 'a late message').toMatch(/was promoted too/);
    expect(a.ask('INCR k')).toBe(3);
  });

  test('is over once the old primary has taken over again, even if its answer to the fence was lost', async () => {
    const { regions, a, b } = await pair();
    regions.breaksAt = (args, before) => args.includes('FENCE') && before === 'reply';
    b.ask('HOLDFAST PROMOTE FORCE');
    await regions.until('the fence', () => a.role === 'fenced');
    await regions.becomeStandby(a, b, ' FLUSH');
    a.ask('HOLDFAST PROMOTE');
    await regions.until('the takeover', () => a.role === 'primary');
    regions.breaksAt = () => false;
    await regions.caughtUp(b, a);
    await regions.pass(3000);
    expect([b.info('follow_fencing'), b.info('follow_problem')]).toEqual([undefined, undefined]);
  });

  test('is known to a node of the old primary before its first write after a start', async () => {
    const { regions, a, b } = await pair();
    regions.cut(a);
    b.ask('HOLDFAST PROMOTE FORCE');
    restartStandby(a.node.server);
    expect(await regions.ask(a, 'INCR k')).toMatch(/^READONLY .* was replaced/);
  });

  test('is not waited for long by a node whose standbys do not answer', async () => {
    const { regions, a, b } = await pair();
    b.node.server.data = () => undefined;
    restartStandby(a.node.server);
    expect(a.ask('INCR k')).toBeUndefined();
    await regions.pass(2100);
    expect(a.reply()).toBe(2);
  });

  test('on both sides of a planned change leaves the old primary with the writes, and no alarm', async () => {
    const { regions, a, b } = await pair();
    await yieldUnnoticed(regions, a, b);
    for (const region of [a, b]) region.ask('HOLDFAST PROMOTE FORCE');
    regions.unreachable.delete(a.address);
    await regions.until('the alarm', () => /was promoted too/.test(b.info('follow_problem') ?? ''));
    regions.unreachable.clear();
    await regions.until('the end', () => [a, b].every(({ state }) => state.fencing === undefined));
    expect([a.role, b.role, b.info('follow_problem')]).toEqual(['primary', 'fenced', undefined]);
  });

  test('with DETACH leaves the primary alone', async () => {
    const { regions, a, b } = await pair();
    b.ask('HOLDFAST PROMOTE DETACH');
    await regions.pass(1000);
    expect([a.ask('INCR k'), b.ask('INCR k'), a.ask('HOLDFAST LINK FORGET b')]).toEqual([2, 2, 'OK']);
    expect([a.info('follow_followers'), a.info('follow_backlog_bytes')]).toEqual(['0', '0']);
  });
});

/** Gives the region a full log for ten seconds once its next copy has begun. Returns the problems that it shows. */
function fillLogDuringCopy(regions: Regions, region: Region): Set<string> {
  const copies = Number(region.info('follow_copies') ?? 0) + 1;
  const problems = new Set<string>();
  let hasBegun = false;
  regions.check = () => {
    const problem = region.info('follow_problem');
    if (problem !== undefined) problems.add(problem);
    if (hasBegun || region.info('follow_copies') !== String(copies)) return;
    hasBegun = true;
    region.node.deliver({ type: 'log-room', isFull: true });
    region.node.clock.after(10_000, () => region.node.deliver({ type: 'log-room', isFull: false }));
  };
  return problems;
}

describe('a full copy that waits for room in the log', () => {
  const WAITS = "the copy waits for a snapshot, since this cluster's log has reached log-disk-bytes-max";

  test('says so, and does not begin anew', async () => {
    const { regions, a } = await pair();
    for (let i = 0; i < 12; i++) a.ask(['SET', `k${i}`, 'x'.repeat(200_000)]);
    const c = regions.add('c');
    const problems = fillLogDuringCopy(regions, c);
    await regions.becomeStandby(c, a);
    await regions.caughtUp(c, a);
    expect([[...problems], c.info('follow_problem'), c.info('follow_copies')]).toEqual([[WAITS], undefined, '1']);
  });

  test('keeps what it has staged beside the old data', async () => {
    const { regions, a, b } = await pair();
    for (let i = 0; i < 12; i++) a.ask(['SET', `k${i}`, 'x'.repeat(200_000)]);
    await regions.caughtUp(b, a);
    fillLogDuringCopy(regions, b);
    await regions.becomeStandby(b, a, ' FLUSH');
    expect([b.info('follow_link'), b.info('follow_copies')]).toEqual(['up', '2']);
  });
});
