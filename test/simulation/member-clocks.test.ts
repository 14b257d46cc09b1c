// Members have different timeouts, and their machines are suspended. `npm run simulate -- --clocks MODE` runs more seeds.
// Tier: ci
import { expect, test } from 'vitest';
import { FEW_KEYS } from './member-clock-bugs.ts';
import { type ClocksMode, STALE_RUNS } from './member-clocks.ts';
import { mustHold, simulation } from './must-hold.ts';

const SEEDS = 4;

function countsOf(clocks: ClocksMode): Record<string, number> {
  const totals = simulation.newTotals();
  for (let seed = 1; seed <= SEEDS; seed++)
    simulation.addTo(totals, mustHold({ ...FEW_KEYS, faults: ['suspend', 'hasty-restart'], seed, clocks, bugs: {} }));
  for (const name of ['reads', 'suspend', 'hasty-restart']) expect(totals.counts[name], name).toBeGreaterThan(0);
  return totals.counts;
}

test('no read is stale by default, though clocks stop and timeouts differ', () => {
  expect(countsOf('default')['stopped clocks']).toBeGreaterThan(0);
});

test('no read under the lease is stale while clocks run, though timeouts differ', () => {
  expect(countsOf('lease')['stopped clocks']).toBeUndefined();
});

test('the same seeds find stale reads under the lease once clocks stop', () => {
  expect(countsOf('stopped-lease')[STALE_RUNS]).toBeGreaterThan(0);
});
