// A standby has its primary's reliable-pops, the setting whose value is a text.
import { expect, test } from 'vitest';
import { MACHINE_VERSION, RELIABLE_POPS_MACHINE_VERSION } from '../../../src/base/machine-version.ts';
import { ManualNode } from '../../server/manual-node.ts';
import { type Region, Regions } from './regions.ts';

const OLDER = RELIABLE_POPS_MACHINE_VERSION - 1;

function add(regions: Regions, name: string, version: number, patterns: string): Region {
  ManualNode.othersVersion = version;
  const region = regions.add(name, '--reliable-pops', patterns);
  ManualNode.othersVersion = MACHINE_VERSION;
  return region;
}

const patternsOf = ({ node }: Region): string => node.machine.settings['reliable-pops'];

test('a standby gets the patterns with its copy, and each later change', async () => {
  const regions = new Regions();
  const [a, b] = [add(regions, 'a', MACHINE_VERSION, 'ä:*'), add(regions, 'b', MACHINE_VERSION, 'own')];
  await regions.becomeStandby(b, a);
  expect(patternsOf(b)).toBe('\xc3\xa4:*');
  for (const patterns of ['017', 'a b', '']) {
    expect(a.ask(['CONFIG', 'SET', 'reliable-pops', patterns])).toBe('OK');
    await regions.caughtUp(b, a);
    expect(patternsOf(b)).toBe(patterns);
  }
});

test.each([OLDER, MACHINE_VERSION])(
  'a standby that begins at version %i has no patterns until its older primary is upgraded',
  async (version) => {
    const regions = new Regions();
    const [a, b] = [add(regions, 'a', OLDER, 'jobs'), add(regions, 'b', version, 'own')];
    await regions.becomeStandby(b, a);
    b.node.othersRun(MACHINE_VERSION);
    await regions.caughtUp(b, a);
    expect(patternsOf(b)).toBe('');
    a.node.othersRun(MACHINE_VERSION);
    a.commit();
    await regions.caughtUp(b, a);
    expect(patternsOf(b)).toBe('jobs');
  },
);

test('a standby that is upgraded after its primary says that it is too old, and then gets the patterns', async () => {
  const regions = new Regions();
  const [a, b] = [add(regions, 'a', OLDER, 'jobs'), add(regions, 'b', OLDER, 'own')];
  await regions.becomeStandby(b, a);
  a.node.othersRun(MACHINE_VERSION);
  await regions.until('the standby to say why it waits', () =>
    String(b.ask('INFO everything')).includes('upgrade this cluster'),
  );
  expect(patternsOf(b)).toBe('');
  b.node.othersRun(MACHINE_VERSION);
  await regions.caughtUp(b, a);
  expect(patternsOf(b)).toBe('jobs');
});
