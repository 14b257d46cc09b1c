// Joins promises with the jobs of replayer.ts and recovery.ts.
import { errorText, OperationalError } from '../../base/errors.ts';
import { begun, type Job } from '../../base/job.ts';

/** Returns the job that waits for a promise. A failure of this node's disk becomes an OperationalError. */
export function awaited<Result>(promise: Promise<Result>): Job<Result> {
  return begun((done) => {
    promise.then(done, (thrown: NodeJS.ErrnoException) =>
      done(
        thrown.syscall === undefined ? thrown : new OperationalError('DATA_DIR', errorText(thrown), { cause: thrown }),
      ),
    );
  });
}

export async function finished<Result>(job: Job<Result>): Promise<Result> {
  for (;;) {
    const next = job.next();
    if (next.done === true) return next.value;
    await new Promise<void>(next.value);
  }
}
