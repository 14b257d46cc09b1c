import { expect, test } from 'vitest';
import { Findings } from '../../../src/cli/chaos/findings.ts';

test('a workload with many violations hides none of the others, and all are counted', () => {
  const findings = new Findings();
  for (let key = 1; key <= 150; key++) findings.add({ workload: 'expiry', text: `expiry:${key} was gone` });
  findings.add({ workload: 'counter', text: 'the history of counter:4 is not linearizable' });
  expect(findings.count).toBe(151);
  expect(findings.lines()).toEqual([
    ...Array.from({ length: 10 }, (_, i) => `VIOLATED expiry: expiry:${i + 1} was gone`),
    'and 140 more of expiry, in the history',
    'VIOLATED counter: the history of counter:4 is not linearizable',
  ]);
});

test('nothing is said to be left out when all violations are shown', () => {
  const findings = new Findings();
  expect(findings.lines()).toEqual([]);
  for (let key = 1; key <= 10; key++) findings.add({ workload: 'set', text: `set:${key}` });
  expect(findings.lines()).toEqual(Array.from({ length: 10 }, (_, i) => `VIOLATED set: set:${i + 1}`));
});
