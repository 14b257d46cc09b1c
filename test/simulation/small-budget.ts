// Gives the nodes of some seeds a budget of connections that the simulation's short commands exhaust. A command that
// arrives in parts must then reserve its memory, a held connection is not read, and replies leave one at a time.
import { KiB } from '../../src/base/limits.ts';
import type { Server } from '../../src/server/server.ts';

const BUDGET_BYTES = 60 * KiB;
const ALLOWANCE_BYTES = 16;

export function narrowBudget({ ceiling, clientMemory: { budget } }: Server): void {
  ceiling.budgetBytes = () => BUDGET_BYTES;
  const resize = budget.resize.bind(budget);
  budget.resize = (limitBytes, connections) => {
    resize(limitBytes, connections);
    budget.allowanceBytes = ALLOWANCE_BYTES;
  };
}
