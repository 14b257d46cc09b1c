// Job queues in the simulation: `reliable-pops` loses no job, and no job is doubled without a cause.
// Tier: ci
import { expect, test } from 'vitest';
import { mustHold, simulation } from '../must-hold.ts';
import type { RunOptions } from '../simulator.ts';

function countsOf(seeds: number, options: Partial<RunOptions>): Record<string, number> {
  const totals = simulation.newTotals();
  for (let seed = 1; seed <= seeds; seed++) simulation.addTo(totals, mustHold({ seed, nodes: 3, ...options }));
  return totals.counts;
}

test.each([
  ['calm', 'jobs returned by its process'],
  ['elections', 'transfer'],
  ['restarts', 'clean restarts'],
] as const)('in %s runs only a reset doubles a job', (pops, event) => {
  const counts = countsOf(2, { pops, faultGapMs: 400 });
  for (const name of ['jobs confirmed', event]) expect(counts[name], name).toBeGreaterThan(0);
});

test('the idle workers of a silent node swallow no job', () => {
  const counts = countsOf(3, {
    pops: 'faults',
    faults: [],
    alsoFaults: [],
    membership: false,
    filling: false,
    chaosMs: 500,
  });
  for (const name of ['jobs popped for a silent node', 'woken jobs returned by the leader', 'woken jobs released'])
    expect(counts[name], name).toBeGreaterThan(0);
});

test('lost machines, cuts and lost page caches lose no kept job, and double no other', () => {
  const counts = countsOf(4, {
    pops: 'faults',
    faults: ['crash', 'replace', 'partition'],
    faultGapMs: 600,
    crashes: ['remount', 'dropped pages', 'kill'],
    snapshots: true,
    membership: false,
    fatalRecords: false,
    filling: false,
  });
  const returns = ['its process', 'a later process', 'the leader'].map((by) => `jobs returned by ${by}`);
  for (const name of [...returns, 'plain jobs put back', 'snapshots loaded with kept pops'])
    expect(counts[name], name).toBeGreaterThan(0);
});
