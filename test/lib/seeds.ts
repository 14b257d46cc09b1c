// Seeds of random tests. TEST_SEED fixes them all: the first two tiers always set the same one, and test:all draws and
// prints a new one. Without the variable they are fresh in every run.
import { createHash, randomInt } from 'node:crypto';
import path from 'node:path';
import { expect } from 'vitest';

const drawn = new Map<string, number>();

/** Returns a seed below `bound`, which is at most 2^47. Every failure message must include it. */
export function freshSeed(bound = 2 ** 32): number {
  const runSeed = process.env['TEST_SEED'];
  if (runSeed === undefined) return randomInt(bound);
  const { testPath = '', currentTestName = '' } = expect.getState();
  const test = `${path.relative(import.meta.dirname, testPath)} ${currentTestName}`;
  const count = drawn.get(test) ?? 0;
  drawn.set(test, count + 1);
  return createHash('sha256').update(`${runSeed} ${test} ${count}`).digest().readUIntBE(0, 6) % bound;
}
