import { runHoldfast } from './node-process.ts';
import { until } from './until.ts';

/** Runs doctor until one report has all these lines: it waits only two seconds for a node, and a busy machine is slower. */
export function doctorSays(directives: readonly string[], ...lines: RegExp[]): ReturnType<typeof runHoldfast> {
  let report = '';
  return until(
    () => `doctor to say ${lines.join(' and ')}; it said:\n${report}`,
    async () => {
      const result = await runHoldfast(['doctor', ...directives]);
      report = result.output;
      return lines.every((line) => line.test(report)) && result;
    },
  );
}
