// A majority serves again although its snapshots are damaged or lost, while the other members stay down.
import { expect, test } from 'vitest';
import { mustHold } from './must-hold.ts';
import { DAMAGED_SNAPSHOTS } from './snapshot-damage-bugs.ts';

const SEEDS_MAX = 30;

test("members get their data from the archive, and from a peer's memory", () => {
  const missing = new Set(['archive rebuilds', 'peer copies', 'trials without a minority']);
  for (let seed = 1; seed <= SEEDS_MAX && missing.size > 0; seed++) {
    const { counts } = mustHold({ ...DAMAGED_SNAPSHOTS, seed });
    for (const name of missing) if ((counts[name] ?? 0) > 0) missing.delete(name);
  }
  expect([...missing]).toEqual([]);
});
