// Runs a seed of the simulation in a test. A failure prints the command that runs it again.
import { execFileSync } from 'node:child_process';
import { loadSimulation } from '../../scripts/simulation.mjs';
import type { RunOptions } from './simulator.ts';

export const simulation = await loadSimulation();
const { describeFailure, runSeed } = simulation;

function commit(): string {
  try {
    return execFileSync('git', ['rev-parse', '--short', 'HEAD'], { encoding: 'utf8' }).trim();
  } catch {
    return 'unknown';
  }
}

export function mustHold(options: RunOptions): ReturnType<typeof runSeed> {
  const result = runSeed(options);
  if (result.failure !== undefined) throw new Error(describeFailure(result, options, commit()));
  return result;
}
