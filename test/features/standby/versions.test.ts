// A standby and its primary at different machine versions.
import { expect, type MockInstance, test, vi } from 'vitest';
import { MACHINE_VERSION, MACHINE_VERSION_FLOOR } from '../../../src/base/machine-version.ts';
import { STANDBY_API } from '../../../src/features/standby/machine/api.ts';
import { logStep } from '../../../src/server/links/steps.ts';
import { ManualNode } from '../../server/manual-node.ts';
import { pair, type Region, Regions } from './regions.ts';

const TOO_OLD = /a:6379 has machine version 16, .* finish its upgrade with holdfast upgrade --finish/;

/** Makes the region tell other clusters this version, until the mock is restored. */
function pretend({ node }: Region, machineVersion: number): MockInstance {
  const api = node.server.apis.get(STANDBY_API);
  const report = api.report.bind(api);
  return vi.spyOn(api, 'report').mockImplementation((...args) => ({ ...report(...args), machineVersion }));
}

async function pairAtFloor(): ReturnType<typeof pair> {
  ManualNode.othersVersion = MACHINE_VERSION_FLOOR;
  const made = await pair().finally(() => (ManualNode.othersVersion = MACHINE_VERSION));
  expect([made.a, made.b].map(({ node }) => node.machine.version)).toEqual(Array(2).fill(MACHINE_VERSION_FLOOR));
  return made;
}

function finishUpgrade(region: Region): void {
  region.node.othersRun(MACHINE_VERSION);
  region.commit();
  expect(region.node.machine.version).toBe(MACHINE_VERSION);
}

const untilProblem = (regions: Regions, standby: Region, problem: RegExp): Promise<void> =>
  regions.until('the problem', () => problem.test(standby.info('follow_problem') ?? ''));

test('a standby that is upgraded first gets all changes, also over the upgrade of its primary', async () => {
  const { regions, a, b } = await pairAtFloor();
  for (const region of [b, a]) {
    finishUpgrade(region);
    a.ask('INCR n');
    await regions.caughtUp(b, a);
  }
  expect([b.ask('GET n'), b.info('follow_copies')]).toEqual(['2', '1']);
});

test('a standby stops and keeps its data when its primary is upgraded first, and resumes after its own upgrade', async () => {
  const { regions, a, b } = await pairAtFloor();
  finishUpgrade(a);
  a.ask('INCR k');
  await untilProblem(regions, b, /upgrade this cluster/);
  expect(b.ask('GET k')).toBe('1');
  finishUpgrade(b);
  await regions.caughtUp(b, a);
  expect([b.ask('GET k'), b.info('follow_copies')]).toEqual(['2', '1']);
});

test('a cluster does not become the standby of a primary below the floor', async () => {
  const regions = new Regions();
  const [a, b] = [regions.add('a'), regions.add('b')];
  b.ask('SET own 1');
  pretend(a, MACHINE_VERSION_FLOOR - 1);
  expect(await regions.ask(b, `HOLDFAST FOLLOW ${a.address} FLUSH`)).toMatch(TOO_OLD);
  expect([b.role, b.ask('GET own')]).toEqual(['primary', '1']);
});

test('a standby of a primary below the floor keeps its data, and resumes once that has risen', async () => {
  const { regions, a, b } = await pair();
  const old = pretend(a, MACHINE_VERSION_FLOOR - 1);
  regions.cut(a);
  regions.unreachable.clear();
  a.ask('INCR k');
  await untilProblem(regions, b, TOO_OLD);
  expect(b.ask('GET k')).toBe('1');
  old.mockRestore();
  await regions.caughtUp(b, a);
  expect([b.ask('GET k'), b.info('follow_copies')]).toEqual(['2', '1']);
});

test('a failover still fences a primary below the floor', async () => {
  const { regions, a, b } = await pair();
  pretend(a, MACHINE_VERSION_FLOOR - 1);
  expect(b.ask('HOLDFAST PROMOTE FORCE')).toBe('OK');
  await regions.until('the fence', () => a.role === 'fenced');
});

test('a standby that last saw its primary at version 6 loads a new copy, since that version kept state back', async () => {
  const { regions, a, b } = await pair();
  regions.cut(a);
  await regions.pass(100);
  const { role, steps } = b.state;
  const primary = { ...(role.kind === 'follower' && role.primary), machineVersion: 6 };
  const guard = ['HOLDFAST', 'STEP', steps, JSON.stringify({ kind: 'primary', primary })];
  logStep(b.node.engine, guard, new Uint8Array(0), () => undefined);
  await regions.pass(100);
  regions.unreachable.clear();
  await regions.until('a new copy', () => b.info('follow_copies') === '2');
  await regions.caughtUp(b, a);
  expect(b.digest).toEqual(a.digest);
});
