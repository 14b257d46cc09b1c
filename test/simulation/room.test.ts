// Runs the simulation at a low memory ceiling, where apply holds and refuses writes, and their nodes log them again.
// Tier: ci
import { expect, test } from 'vitest';
import { freshSeed } from '../lib/seeds.ts';
import { mustHold, simulation } from './must-hold.ts';

const SEEDS = Number(process.env['ROOM_SEEDS'] ?? 2);
/** Further seeds for a case whose runs have refused nothing, as when pauses took most of their time. */
const SPARE_SEEDS = 30;
const BUSY = {
  chaosMs: 3000,
  logOnly: false as const,
  workload: { clients: 4, thinkMs: 10, pipelineMax: 4, growthShare: 0.1 },
};

test.each([
  ['without faults', { nodes: 3, faults: [] }],
  ['through restarts, elections and snapshots', { snapshots: true, faults: ['crash', 'transfer', 'isolate-leader'] }],
  ['beside pauses', { nodes: 3, pauses: true, faults: ['transfer'] }],
] as const)('all members hold and refuse the same writes, and none is reordered, %s', (_, options) => {
  const totals = simulation.newTotals();
  const settings = { replicas: 0, replicated: [] };
  for (let i = 0; i < SEEDS || (!totals.counts['refusedForRoom'] && i < SEEDS + SPARE_SEEDS); i++)
    simulation.addTo(totals, mustHold({ ...BUSY, ...options, settings, seed: freshSeed(2 ** 40) }));
  for (const name of ['heldForRoom', 'refusedForRoom']) expect(totals.counts[name], name).toBeGreaterThan(0);
});
