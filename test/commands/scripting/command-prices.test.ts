// Every command that scripts may call, on values of several shapes: its price in steps is within ten times the work
// that it does, in both directions. The calls come from the command table, so a new command is measured too.
//
// Work is counted and not timed, so the result is the same on every machine. runaway.test.ts ties steps to the clock.
// SCRIPT_COSTS=4 prints the calls that are off by more than four times.
// Tier: all
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { runCounted } from '../../lib/counted-code.ts';
import type { BenchOptions, Cost } from './price-bench.ts';

const TIMES_MAX = 10;
/** Operations in a step: 20 ns at 3 GHz. */
const STEP_OPERATIONS = 60;
const { SCRIPT_COSTS, SCRIPTS_SAMPLES = '2', SCRIPTS_SEED = '1' } = process.env;

const workOf = ({ operations }: Cost): number => Math.round(operations / STEP_OPERATIONS);
const timesOff = (cost: Cost): number => Math.max(workOf(cost) / cost.steps, cost.steps / workOf(cost));
const described = (cost: Cost): string => `${cost.shape}: ${cost.steps} steps for ${workOf(cost)}: ${cost.call}`;

test('a call costs a script about as many steps as it does work', { timeout: 600_000 }, async () => {
  const options: BenchOptions = { seed: Number(SCRIPTS_SEED), samples: Number(SCRIPTS_SAMPLES) };
  const costs = await runCounted<Cost[]>(fileURLToPath(new URL('price-bench.ts', import.meta.url)), options);
  const offBy = (times: number): string[] => costs.filter((cost) => timesOff(cost) > times).map(described);
  if (SCRIPT_COSTS !== undefined) console.log(offBy(Number(SCRIPT_COSTS)).join('\n'));
  expect(costs.length).toBeGreaterThan(2000);
  expect(offBy(TIMES_MAX), `seed ${SCRIPTS_SEED}`).toEqual([]);
});
