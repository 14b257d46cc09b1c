// A standby words its replies as its primary does.
import { expect, test } from 'vitest';
import { MACHINE_VERSION } from '../../../src/base/machine-version.ts';
import { AS_REDIS_7, AS_REDIS_8, BY_DEFAULT, type Dialect } from '../../commands/dialects.ts';
import { ManualNode } from '../../server/manual-node.ts';
import { type Region, Regions } from './regions.ts';

function add(regions: Regions, name: string, { machineVersion, forms }: Dialect): Region {
  ManualNode.othersVersion = machineVersion;
  const region = regions.add(name, '--reply-forms', forms);
  ManualNode.othersVersion = MACHINE_VERSION;
  return region;
}

const formsOf = (region: Region): unknown => (region.ask('CONFIG GET reply-forms') as unknown[])[1];

test.each([
  [AS_REDIS_8, BY_DEFAULT],
  [BY_DEFAULT, AS_REDIS_8],
  [AS_REDIS_7, AS_REDIS_8],
])('a primary with %j gives its forms to a standby with %j', async (primary, standby) => {
  const regions = new Regions();
  const [a, b] = [add(regions, 'a', primary), add(regions, 'b', standby)];
  await regions.becomeStandby(b, a);
  expect(formsOf(b)).toBe(primary.forms);
});

test('a standby of an older primary has the default of each setting that the primary lacks', async () => {
  const regions = new Regions();
  const [a, b] = [add(regions, 'a', AS_REDIS_7), regions.add('b', '--set-max-listpack-entries', '0')];
  await regions.becomeStandby(b, a);
  expect(b.node.machine.settings).toEqual(a.node.machine.settings);
});

test("the primary's upgrade decides the forms, and the standby's does not", async () => {
  const regions = new Regions();
  const waiting: Dialect = { ...AS_REDIS_7, forms: 'redis-8' };
  const [a, b] = [add(regions, 'a', waiting), add(regions, 'b', waiting)];
  await regions.becomeStandby(b, a);
  b.node.othersRun(MACHINE_VERSION);
  await regions.caughtUp(b, a);
  expect(formsOf(b)).toBe('redis-7');
  a.node.othersRun(MACHINE_VERSION);
  await regions.caughtUp(b, a);
  expect([a, b].map(formsOf)).toEqual(['redis-8', 'redis-8']);
});
