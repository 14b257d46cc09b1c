// Runs jobs (src/base/job.ts) on a clock that the test moves.
import type { Job } from '../../src/base/job.ts';
import { runJob, type TaskHost } from '../../src/server/links/jobs.ts';
import { ManualClock } from '../server/manual-node.ts';

export const WAITS = Symbol('the job has not ended');

const nothing = (): void => undefined;

export class ManualJobs implements TaskHost {
  readonly clock = new ManualClock();
  readonly options = { clock: this.clock };
  readonly flush = nothing;
  readonly log = {
    debug: nothing,
    info: nothing,
    warn: nothing,
    error: (fields: object, message: string): never => {
      throw new Error(`${message}: ${JSON.stringify(fields)}`);
    },
  };

  /** Starts a job. The returned function lets `ms` pass, and then tells its outcome. */
  start<Result>(job: Job<Result>): (ms?: number) => Result | Error | typeof WAITS {
    let outcome: Result | Error | typeof WAITS = WAITS;
    runJob(this, job, (ended) => (outcome = ended));
    return (ms = 0) => {
      this.clock.endTurn();
      this.clock.pass(ms);
      return outcome;
    };
  }
}
