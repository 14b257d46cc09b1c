import { expect, test } from 'vitest';
import { mustHold, simulation } from '../must-hold.ts';

const SEEDS = 3;
const RULES = ['blocked read', 'last message', 'last invalidation', 'publish', 'setting', 'key count', 'prompt'];
/** Clients and network that leave the probes most of the time. */
const QUIET = {
  order: true,
  nodes: 3,
  membership: false,
  fatalRecords: false,
  filling: false,
  logOnly: false,
  network: { meanMs: 1, lossChance: 0, slowChance: 0 },
  workload: { clients: 2, thinkMs: 20 },
} as const;

test('followers keep pipelines linearizable, and the rules of order, across failovers', () => {
  const totals = simulation.newTotals();
  for (let seed = 1; seed <= SEEDS; seed++) {
    const faults = ['transfer', 'isolate-leader', 'crash'] as const;
    simulation.addTo(totals, mustHold({ ...QUIET, seed, faults, faultGapMs: 1000, chaosMs: 5000 }));
  }
  const pipelined = ['pipelines', 'chunks behind unanswered commands', 'timeouts in pipelines'];
  for (const name of [...pipelined, ...RULES.map((rule) => `held: ${rule}`), 'acts on questions'])
    expect(totals.counts[name], name).toBeGreaterThan(0);
  expect(totals.counts['leaders']).toBeGreaterThan(SEEDS);
});
