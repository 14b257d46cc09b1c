// Looks for a seeded bug with fresh seeds, for at most a minute.
import { runSeed } from './run-seed.ts';
import type { SeededBug } from './seeded-bugs.ts';
import { Violation } from './trace.ts';

const LIMIT_SECONDS = 60;
const OTHERS_REPORTED = 3;

export interface Catch {
  readonly seed: number;
  readonly runs: number;
  readonly seconds: number;
  readonly failure: Error;
}

/** Returns the rule that a failed run violated. */
export const ruleOf = (failure: Error): string => (failure instanceof Violation ? failure.rule : 'assertion');

/** Returns this process's CPU time, which other load on the machine does not affect. */
function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1e6;
}

/**
 * Runs seeds until one fails with a rule expected for the bug; other failures do not count. Throws when the time is up.
 */
export function hunt(
  { name, bugs, options, rules }: SeededBug,
  firstSeed: number,
  limitSeconds = LIMIT_SECONDS,
): Catch {
  const started = cpuSeconds();
  const others: string[] = [];
  let runs = 0;
  while (cpuSeconds() - started < limitSeconds) {
    const seed = firstSeed + runs++;
    const { failure } = runSeed({ ...options, seed, bugs: bugs ?? {} });
    if (failure === undefined) continue;
    if (rules.includes(ruleOf(failure))) return { seed, runs, seconds: cpuSeconds() - started, failure };
    others.push(`seed ${seed}: ${failure.stack}`);
  }
  throw new Error(
    `${name}: not found by ${runs} seeds from ${firstSeed} on; others ended with\n${others.slice(0, OTHERS_REPORTED).join('\n') || 'nothing'}`,
  );
}
