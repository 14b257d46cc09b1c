// Plants bugs in the product, which the simulation must find. `npm run simulate -- --bugs` plants the slower ones too.
// Tier: all
import { describe, test } from 'vitest';
import { loadSimulation } from '../../scripts/simulation.mjs';

/** Fixed, so that no run fails because its seeds happen to miss a seeded bug. */
const HUNT_SEED = 1;

const { SEEDED_BUGS } = await loadSimulation();

describe('the simulation finds what was broken on purpose', () => {
  for (const { name, edits } of SEEDED_BUGS.filter(({ isQuick }) => isQuick === true)) {
    test(name, async () => {
      const { hunt, SEEDED_BUGS: bugs } = await loadSimulation(edits);
      hunt(
        bugs.find((bug) => bug.name === name)!,
        HUNT_SEED,
      );
    });
  }
});
