import { expect, test } from 'vitest';
import { mustHold, simulation } from '../must-hold.ts';

const SEEDS = 2;
const BUSY = { nodes: 3, chaosMs: 4000, logOnly: false, workload: { clients: 4, thinkMs: 5, pipelineMax: 4 } } as const;

test.each([
  ['without faults, and gives no write an error', { pauses: 'calm' }],
  ['through restarts and elections', { pauses: true, faults: ['crash', 'transfer', 'isolate-leader'] }],
] as const)('a pause holds for all members %s', (_, options) => {
  const totals = simulation.newTotals();
  for (let seed = 1; seed <= SEEDS; seed++) simulation.addTo(totals, mustHold({ ...BUSY, ...options, seed }));
  for (const name of ['pauses', 'unpauses', 'records held']) expect(totals.counts[name], name).toBeGreaterThan(0);
});

test('a cluster that was cut over takes no write, through restarts, elections and snapshots', () => {
  const totals = simulation.newTotals();
  const options = {
    ...BUSY,
    cutOvers: true,
    snapshots: true,
    faults: ['crash', 'transfer', 'isolate-leader'],
  } as const;
  for (let seed = 1; seed <= SEEDS; seed++) simulation.addTo(totals, mustHold({ ...options, seed }));
  expect(totals.counts['cut-overs']).toBeGreaterThan(0);
});

test.each(['shards', 'standby'])('a pause stays in its cluster and stalls no internal work, with %s', (layout) => {
  const { counts } = mustHold({ [layout]: true, pauses: true, secondDay: false, jobs: false, chaosMs: 2000, seed: 1 });
  expect(counts['pauses']).toBeGreaterThan(0);
});
