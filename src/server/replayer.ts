// Way to a process beside the node that replays the log, for answers that need a second copy of the data. Real:
// src/node/replay-process.ts.

export interface ReplayFailure {
  readonly kind: 'failed';
  readonly reason: string;
}

/** Calls `done` once, in a later turn. */
export type Replayer<Request, Answer> = (request: Request, done: (answer: Answer | ReplayFailure) => void) => void;

/**
 * Returns the way to a hidden subcommand, which gets the node's configuration. Its process starts on demand, which
 * `started` reports, and ends when it is idle.
 */
export type OpenReplayer = <Request, Answer>(
  subcommand: string,
  started: (pid: number | undefined) => void,
) => Replayer<Request, Answer>;
