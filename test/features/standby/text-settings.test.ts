// A standby has its primary's reliable-pops, the setting whose value is a text.
import { expect, test } from 'vitest';
import { type Region, Regions } from './regions.ts';

const patternsOf = ({ node }: Region): string => node.machine.settings['reliable-pops'];

test('a standby gets the patterns with its copy, and each later change', async () => {
  const regions = new Regions();
  const [a, b] = [regions.add('a', '--reliable-pops', 'ä:*'), regions.add('b', '--reliable-pops', 'own')];
  await regions.becomeStandby(b, a);
  expect(patternsOf(b)).toBe('\xc3\xa4:*');
  for (const patterns of ['017', 'a b', 'none', 'auto a', 'auto']) {
    expect(a.ask(['CONFIG', 'SET', 'reliable-pops', patterns])).toBe('OK');
    await regions.caughtUp(b, a);
    expect(patternsOf(b)).toBe(patterns === 'auto' ? '' : patterns);
  }
});
