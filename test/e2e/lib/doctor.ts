import { expect } from 'vitest';
import { runHoldfast } from './node-process.ts';
import { PATIENCE_MS } from './until.ts';

const SILENCE = /does not answer|no answer/;

/** Expects these lines in doctor's report. Repeats a run that timed out on a node: a busy one takes over two seconds. */
export async function doctorSaysIn(
  cwd: string,
  directives: readonly string[],
  ...lines: RegExp[]
): ReturnType<typeof runHoldfast> {
  const endMs = performance.now() + PATIENCE_MS;
  for (;;) {
    const result = await runHoldfast(['doctor', ...directives], PATIENCE_MS, undefined, cwd);
    if (SILENCE.test(result.output) && performance.now() < endMs) continue;
    for (const line of lines) expect(result.output).toMatch(line);
    return result;
  }
}

export const doctorSays = (directives: readonly string[], ...lines: RegExp[]): ReturnType<typeof runHoldfast> =>
  doctorSaysIn(process.cwd(), directives, ...lines);
