// Runs one job at a time for each name. All who ask while one is running share the next run, so each gets a run that
// began after it had asked, and runs never pile up behind a silent shard.
import type { Job } from '../../../base/job.ts';
import { Task, type TaskHost } from '../../../server/links/jobs.ts';

interface Turn {
  readonly job: Job;
  readonly waiting: Array<() => void>;
}

export class Turns {
  readonly #server: TaskHost;
  /** Names that have a running job, each with its next turn if anybody has asked for one. */
  readonly #next = new Map<string, Turn | undefined>();

  constructor(server: TaskHost) {
    this.#server = server;
  }

  /** `job` is dropped if the name has a next turn already. `done` is called at the end of that turn. */
  run(name: string, job: Job, done?: () => void): void {
    const turn = this.#next.get(name) ?? { job, waiting: [] };
    if (done !== undefined) turn.waiting.push(done);
    if (this.#next.has(name)) this.#next.set(name, turn);
    else this.#start(name, turn);
  }

  #start(name: string, { job, waiting }: Turn): void {
    this.#next.set(name, undefined);
    new Task(this.#server, job, undefined, () => {
      const next = this.#next.get(name);
      if (next === undefined) this.#next.delete(name);
      else this.#start(name, next);
      for (const done of waiting) done();
    });
  }
}
