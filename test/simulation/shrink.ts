// Shrinks a failing run to the fewest faults, nodes and clients that still violate the same rule.
import { ruleOf } from './hunt.ts';
import { runSeed } from './run-seed.ts';
import type { RunOptions, RunResult } from './simulator.ts';

export interface Shrunk {
  readonly options: RunOptions;
  readonly result: RunResult;
  readonly runs: number;
}

/** Shrinks for at most `seconds` of real time. */
export function shrink(options: RunOptions, result: RunResult, seconds: number): Shrunk {
  const rule = ruleOf(result.failure!);
  const untilMs = Date.now() + seconds * 1000;
  let best: Shrunk = { options, result, runs: 0 };
  const smaller = (change: Partial<RunOptions>): boolean => {
    if (Date.now() > untilMs) return false;
    const tried = { ...best.options, ...change };
    const next = runSeed(tried);
    const isSame = next.failure !== undefined && ruleOf(next.failure) === rule;
    best = isSame ? { options: tried, result: next, runs: best.runs + 1 } : { ...best, runs: best.runs + 1 };
    return isSame;
  };
  smaller({ membership: false });
  smaller({ snapshots: false });
  if (options.standby === true) smaller({ forces: false });
  if (best.result.nodes > 3) smaller({ nodes: 3 });
  withoutFaults(best.result.faults, (without) => smaller({ without }));
  for (const clients of [1, 2, 4]) if (smaller({ workload: { ...best.options.workload, clients } })) break;
  return best;
}

/** Leaves out halves, then quarters, and so on down to single ones. */
function withoutFaults(count: number, fails: (without: readonly number[]) => boolean): void {
  let left = Array.from({ length: count }, (_, number) => number);
  const removed = (): number[] =>
    Array.from({ length: count }, (_, number) => number).filter((number) => !left.includes(number));
  for (let size = left.length; size >= 1; size = size >> 1) {
    for (let at = 0; at < left.length;) {
      const part = left.slice(at, at + size);
      if (fails([...removed(), ...part].sort((a, b) => a - b))) left = left.filter((number) => !part.includes(number));
      else at += size;
    }
  }
}
