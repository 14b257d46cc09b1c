// The jobs of a run. A job's number decides its kind, so that the verdict knows how often it must begin.

export interface Job {
  readonly name: string;
  readonly isDelayed: boolean;
  /** 1 is the most urgent of three. */
  readonly priority: number;
  /** The job's first try fails, and the library must try it again. */
  readonly failsOnce: boolean;
}

/** Matches a job's name in any library's form of the job. */
export const JOB_NAME = /job-\d+/;

/** Returns jobs of every combination of kinds: the three periods have no common factor. */
export const makeJobs = (count: number): Job[] =>
  Array.from({ length: count }, (_, n) => ({
    name: `job-${n}`,
    isDelayed: n % 4 === 3,
    priority: 1 + (n % 3),
    failsOnce: n % 11 === 10,
  }));

/**
 * Returns the period whose delayed jobs fall due together. In the full run it is a minute, so that a library moves
 * about a thousand jobs in one script or transaction, even if the producers are slow.
 */
export const periodSeconds = (jobs: number): number => Math.min(Math.max(Math.round(0.003 * jobs), 5), 60);
