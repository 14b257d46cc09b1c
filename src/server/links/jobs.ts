// Runs the longer jobs between clusters (src/base/job.ts): a standby's replication, and all that shards
// ask each other.
//
// What must hold:
// - A job never runs inside apply.
// - A job that is ended early runs its `finally` blocks and nothing else, so these must not wait.
// - A deposed leader's job may overlap with its successor's, so the machine must judge what either logs.
import { LocalFault } from '../../base/assert.ts';
import { OperationalError } from '../../base/errors.ts';
import type { Clock } from '../../base/interfaces/clock.ts';
import { begun, type Job, sleepOn } from '../../base/job.ts';
import type { ServerHost } from '../host.ts';

/** Part of the server that runs a job. */
export type TaskHost = Pick<ServerHost, 'flush' | 'log'> & { readonly options: { readonly clock: Clock } };
export type JobHost = Pick<ServerHost, 'engine' | 'flush' | 'log' | 'monotonicMs' | 'options'>;

/** Pause after a job that could not do its work. */
export const REST_MS = 500;

export const sleep = ({ options }: Pick<TaskHost, 'options'>, delayMs: number): Job => sleepOn(options.clock, delayMs);

/** Runs a job, and returns what it threw, if anything. Errors that are bugs are logged. */
export function* failureOf({ log }: Pick<JobHost, 'log'>, job: Job): Job<Error | undefined> {
  try {
    yield* job;
    return undefined;
  } catch (thrown) {
    if (thrown instanceof LocalFault) throw thrown;
    if (thrown instanceof OperationalError) return thrown;
    const error = thrown instanceof Error ? thrown : new Error(String(thrown));
    log.error({ error: error.stack }, 'internal error in the link to another cluster: please report this');
    return error;
  }
}

/** Single run of a job, which begins at the end of the turn. */
export class Task {
  readonly #server: TaskHost;
  readonly #job: Job;
  readonly #isWanted: () => boolean;
  readonly #onEnd: () => void;
  #isCancelled = false;

  /** `isWanted` is asked after each wait, and ends the job by false. `onEnd` is not called after `cancel`. */
  constructor(server: TaskHost, job: Job, isWanted = (): boolean => true, onEnd = (): void => undefined) {
    this.#server = server;
    this.#job = restingAfterFailure(server, job);
    this.#isWanted = isWanted;
    this.#onEnd = onEnd;
    this.#wake();
  }

  /** Must not be called by the job itself. */
  cancel(): void {
    this.#isCancelled = true;
    this.#job.return();
  }

  readonly #wake = (): void => {
    this.#server.options.clock.endOfTurn(() => {
      if (this.#isCancelled) return;
      const next = this.#isWanted() ? this.#job.next() : this.#job.return();
      if (next.done === true) this.#onEnd();
      else next.value(this.#wake);
      this.#server.flush();
    });
  };
}

/** Keeps a failing job from running in a tight loop. The log says how to go on, as after a crash. */
function* restingAfterFailure(server: TaskHost, job: Job): Job {
  if ((yield* failureOf(server, job)) !== undefined) yield* sleep(server, REST_MS);
}

/** Runs a job as a task of its own. `done` gets its result, or the error that it threw. */
export function runJob<Result>(server: TaskHost, job: Job<Result>, done: (outcome: Result | Error) => void): void {
  function* run(): Job {
    let outcome: Result | Error;
    try {
      outcome = yield* job;
    } catch (thrown) {
      if (thrown instanceof LocalFault || !(thrown instanceof Error)) throw thrown;
      outcome = thrown;
    }
    done(outcome);
  }
  new Task(server, run());
}

/** Starts all jobs at once, and returns their results in order. The first error is thrown at once; the others run on. */
export function allResults<Result>(server: TaskHost, jobs: readonly Job<Result>[]): Job<Result[]> {
  return begun((done) => {
    const results: Result[] = [];
    let left = jobs.length;
    if (left === 0) done(results);
    for (const [i, job] of jobs.entries())
      runJob(server, job, (outcome) => {
        if (outcome instanceof Error) return done(outcome);
        results[i] = outcome;
        if (--left === 0) done(results);
      });
  });
}

/** Starts all jobs at once. The result is that of the first to succeed; undefined if none does within `msMax`. */
export function firstResult<Result>(
  server: JobHost,
  jobs: readonly Job<Result>[],
  msMax: number,
): Job<Result | undefined> {
  return begun((done) => {
    let [left, isOver] = [jobs.length, false];
    const end = (result?: Result): void => {
      if (isOver) return;
      isOver = true;
      timer.cancel();
      server.options.clock.endOfTurn(() => tasks.forEach((task) => task.cancel()));
      done(result);
    };
    function* race(job: Job<Result>): Job {
      try {
        end(yield* job);
      } finally {
        if (--left === 0) end();
      }
    }
    const timer = server.options.clock.after(jobs.length === 0 ? 0 : msMax, () => end());
    const tasks = jobs.map((job) => new Task(server, race(job)));
  });
}

/** Work that the machine's state asks of a leader. */
export interface Duty {
  /** Returns the job that is due; undefined if there is nothing to do. */
  next(): Job | undefined;
  /** Returns what the jobs are about. A job ends when that changes. */
  subject?(): unknown;
}

/** Runs the jobs of a duty one after another, while this node leads. */
export class LeaderJobs {
  readonly #server: JobHost;
  readonly #duty: Duty;
  #running: { readonly task: Task; readonly isWanted: () => boolean } | undefined;
  #isStopped = false;

  constructor(server: JobHost, duty: Duty) {
    this.#server = server;
    this.#duty = duty;
  }

  get #leads(): boolean {
    const { engine } = this.#server;
    return engine.isLeader && !engine.loading && !this.#isStopped;
  }

  /** Ends a job that is no longer wanted, and begins the one that is due. Must not run inside apply. */
  reconcile(): void {
    if (this.#running?.isWanted() === true) return;
    this.#running?.task.cancel();
    this.#running = undefined;
    const job = this.#leads ? this.#duty.next() : undefined;
    if (job === undefined) return;
    const subject = this.#duty.subject?.();
    const isWanted = (): boolean => this.#leads && this.#duty.subject?.() === subject;
    const onEnd = (): void => {
      this.#running = undefined;
      this.reconcile();
    };
    this.#running = { task: new Task(this.#server, job, isWanted, onEnd), isWanted };
  }

  stop(): void {
    this.#isStopped = true;
    this.reconcile();
  }
}
