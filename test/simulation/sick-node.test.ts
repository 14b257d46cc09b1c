// One node of three is sick, and the clients of the other two are served meanwhile.
// Tier: ci
import { expect, test } from 'vitest';
import { mustHold, simulation } from './must-hold.ts';
import type { SickChoice } from './sick-node.ts';

const CASES = [
  ...simulation.ILLNESS_NAMES.map((illness): SickChoice => ({ illness, role: 'leader' })),
  { illness: 'log 300 ms slower', role: 'follower' },
  { illness: 'volume frozen', role: 'follower' },
  { illness: 'overload', role: 'follower' },
] satisfies SickChoice[];

test.each(CASES)('$illness, on the $role', (sick) => {
  expect(mustHold({ seed: 1, sick, workload: { clients: 1 } }).counts[sick.illness]).toBe(1);
});
