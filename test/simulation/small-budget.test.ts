import { expect, test } from 'vitest';
import { mustHold } from './must-hold.ts';
import type { Simulator } from './simulator.ts';

test('connections that wait for their budget all go on, across failovers', () => {
  const seen = { reservations: 0, waiting: 0 };
  const script = (sim: Simulator): void =>
    void sim.scheduler.after(2, () => {
      for (const { life } of sim.nodes) {
        if (life === undefined) continue;
        const { budget, waiting } = life.server.clientMemory;
        if (budget.sharedBytes > 0) seen.reservations++;
        if (waiting > 0) seen.waiting++;
      }
      script(sim);
    });
  mustHold({
    seed: 1,
    nodes: 3,
    smallBudget: true,
    faults: ['transfer', 'isolate-leader', 'crash'],
    faultGapMs: 1000,
    chaosMs: 3000,
    workload: { clients: 9, thinkMs: 10, pipelineMax: 8 },
    script,
  });
  expect(seen.reservations).toBeGreaterThan(0);
  expect(seen.waiting).toBeGreaterThan(0);
});
