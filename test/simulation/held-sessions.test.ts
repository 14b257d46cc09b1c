import { expect, test } from 'vitest';
import { mustHold } from './must-hold.ts';
import type { Simulator } from './simulator.ts';

test.each([1, 2])('writers that wait for their turn all go on, across failovers (seed %i)', (seed) => {
  let longestQueue = 0;
  const script = (sim: Simulator): void =>
    void sim.scheduler.after(5, () => {
      for (const { life } of sim.nodes)
        longestQueue = Math.max(longestQueue, life?.server.gates.heldBy('log').size ?? 0);
      script(sim);
    });
  mustHold({
    seed,
    nodes: 3,
    writeWindowBytes: 1,
    faults: ['transfer', 'isolate-leader', 'crash'],
    faultGapMs: 1000,
    chaosMs: 3000,
    workload: { clients: 9, thinkMs: 10, pipelineMax: 8 },
    script,
  });
  expect(longestQueue).toBeGreaterThan(1);
});
