// Jobs: work that waits, written as generators. Promises would not do, since the simulation must decide when each job
// goes on.

/** Pause of a job, which goes on after `wake` is called. */
type Wait = (wake: () => void) => void;
/** Work that may wait. Jobs run one another with `yield*`. */
export type Job<Result = void> = Generator<Wait, Result, void>;

/**
 * Calls `start` at once, and returns the job that waits for its result, or throws its error. The caller may do other
 * work before it runs that job, or drop it. Only the first call of `done` counts.
 */
export function begun<Result>(start: (done: (outcome: Result | Error) => void) => void): Job<Result> {
  let settled: { readonly outcome: Result | Error } | undefined;
  let wake: (() => void) | undefined;
  start((outcome) => {
    if (settled !== undefined) return;
    settled = { outcome };
    wake?.();
  });
  return (function* (): Job<Result> {
    while (settled === undefined) yield (resume) => (wake = resume);
    if (settled.outcome instanceof Error) throw settled.outcome;
    return settled.outcome;
  })();
}

export function* sleepOn(clock: { after(delayMs: number, callback: () => void): unknown }, delayMs: number): Job {
  yield (wake) => clock.after(delayMs, wake);
}

/** Runs a job to its end beside the caller. Each of its steps begins in a later turn. */
export function runOn(clock: { endOfTurn(callback: () => void): void }, job: Job): void {
  const wake = (): void =>
    clock.endOfTurn(() => {
      const next = job.next();
      if (next.done !== true) next.value(wake);
    });
  wake();
}
