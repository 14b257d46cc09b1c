// Entry point for scripts/simulate.mjs and the tests: run a seed, describe its result, and search for seeded bugs.
import type { RunOptions, RunResult } from './simulator.ts';

export { hunt } from './hunt.ts';
export { CLOCKS_MODES, STALE_RUNS } from './member-clocks.ts';
export { runSeed } from './run-seed.ts';
export { SEEDED_BUGS } from './seeded-bugs.ts';
export { shrink } from './shrink.ts';
export { ILLNESS_NAMES } from './sick-node.ts';

export interface Totals {
  seeds: number;
  steps: number;
  simulatedMs: number;
  entries: number;
  faults: number;
  readonly counts: Record<string, number>;
}

export const newTotals = (): Totals => ({ seeds: 0, steps: 0, simulatedMs: 0, entries: 0, faults: 0, counts: {} });

export function addTo(totals: Totals, result: RunResult): void {
  totals.seeds++;
  totals.steps += result.steps;
  totals.simulatedMs += result.simulatedMs;
  totals.entries += result.entries;
  totals.faults += result.faults;
  for (const [name, count] of Object.entries(result.counts)) totals.counts[name] = (totals.counts[name] ?? 0) + count;
}

export function describeTotals({ seeds, steps, simulatedMs, entries, faults, counts: each }: Totals): string {
  const counts = Object.entries(each)
    .map(([name, count]) => `${name} ${count}`)
    .join(', ');
  return `${seeds} seeds, ${steps} events, ${(simulatedMs / 1000).toFixed(0)} simulated seconds, ${entries} log entries, ${faults} faults; ${counts}`;
}

/** Describes a failing seed: the violation, the command to reproduce it, and the events before it. */
export function describeFailure(
  result: RunResult,
  { seed, ...options }: RunOptions,
  commit: string,
  tailLines = 60,
): string {
  const again = Object.keys(options).length === 0 ? '' : ` --options '${JSON.stringify(options)}'`;
  return [
    `seed ${seed} FAILED at ${result.simulatedMs.toFixed(1)} simulated ms (commit ${commit}): ${result.failure?.message}`,
    `again: npm run simulate -- --seed ${seed}${again}`,
    ...result.tail.slice(-tailLines),
    result.failure?.stack ?? '',
  ].join('\n');
}
