// One member applies a write differently, among all other faults, and the cluster heals without an operator.
// Tier: ci
import { expect, test } from 'vitest';
import { mustHold } from './must-hold.ts';

const SEEDS_MAX = 40;

test('leaders and followers that differ are outvoted, and get a snapshot or a copy', () => {
  const missing = new Set([
    'odd leaders',
    'odd followers',
    'waits for a majority',
    'healed by a snapshot',
    'healed by a copy',
  ]);
  for (let seed = 1; seed <= SEEDS_MAX && missing.size > 0; seed++) {
    const { counts } = mustHold({ oddMember: true, seed });
    for (const name of missing) if ((counts[name] ?? 0) > 0) missing.delete(name);
  }
  expect([...missing]).toEqual([]);
});
