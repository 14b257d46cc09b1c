// Runs a job that talks to another cluster, while this node leads and the job is wanted. Runs it again after it ends or
// fails. A deposed leader's job may overlap with its successor's, so the machine must judge what either logs.
import { errorText, OperationalError } from '../../base/errors.ts';
import type { ServerHost } from '../host.ts';
import type { Remote } from './remote.ts';

type Host = Pick<ServerHost, 'engine' | 'log' | 'monotonicMs' | 'options'>;

const RETRY_MS_MIN = 50;
const RETRY_MS_MAX = 1000;

/** Single run of a job. Once it is over, its connections are closed and its waits reject. */
export class Turn {
  readonly #server: Host;
  readonly #remotes = new Set<Remote>();
  isOver = false;

  constructor(server: Host) {
    this.#server = server;
  }

  /** Connects for the time of `use`. */
  async with<T>(address: string, isTls: boolean, use: (remote: Remote) => Promise<T>): Promise<T> {
    const { dial } = this.#server.options;
    if (dial === undefined) throw new OperationalError('CONFIG', 'this node cannot connect to other clusters');
    const remote = await dial(address, isTls);
    this.#remotes.add(remote);
    try {
      this.check();
      return await use(remote);
    } finally {
      this.#remotes.delete(remote);
      remote.close();
    }
  }

  /** Returns the result at the first address that gives one. Rejects with the errors of all. */
  async withAny<T>(addresses: readonly string[], isTls: boolean, use: (remote: Remote) => Promise<T>): Promise<T> {
    const problems: string[] = [];
    for (const address of addresses) {
      try {
        return await this.with(address, isTls, use);
      } catch (thrown) {
        if (this.isOver || !(thrown instanceof OperationalError)) throw thrown;
        problems.push(thrown.message);
      }
    }
    throw new OperationalError('PEER', problems.sort().join('. ') || 'no address of the other cluster is known');
  }

  async pause(ms: number): Promise<void> {
    await new Promise<void>((resolve) => this.#server.options.clock.after(ms, resolve));
    this.check();
  }

  check(): void {
    if (this.isOver) throw new OperationalError('PEER', 'this node has stopped its work for the other cluster');
  }

  end(): void {
    this.isOver = true;
    for (const remote of this.#remotes) remote.close();
  }
}

export interface Job {
  /** Returns what the job is about; a run ends when that changes. Undefined: there is nothing to do. */
  subject(): unknown;
  run(turn: Turn): Promise<void>;
  failed(problem: string): void;
}

export class LeaderTask {
  readonly #server: Host;
  readonly #job: Job;
  #running: { readonly turn: Turn; readonly subject: unknown } | undefined;

  constructor(server: Host, job: Job) {
    this.#server = server;
    this.#job = job;
  }

  /** Begins or ends the job. Must not run inside apply. */
  look(): void {
    const { engine } = this.#server;
    const subject = engine.isLeader && !engine.loading ? this.#job.subject() : undefined;
    if (subject === this.#running?.subject) return;
    this.stop();
    if (subject === undefined) return;
    this.#running = { turn: new Turn(this.#server), subject };
    void this.#repeat(this.#running.turn);
  }

  stop(): void {
    this.#running?.turn.end();
    this.#running = undefined;
  }

  async #repeat(turn: Turn): Promise<void> {
    const server = this.#server;
    for (let retryMs = RETRY_MS_MIN; !turn.isOver; retryMs = Math.min(2 * retryMs, RETRY_MS_MAX)) {
      const startedMs = server.monotonicMs();
      try {
        await this.#job.run(turn);
      } catch (thrown) {
        if (!(thrown instanceof OperationalError))
          server.log.error({ error: thrown }, 'internal error in the link to another cluster: please report this');
        if (!turn.isOver) this.#job.failed(errorText(thrown));
      }
      if (server.monotonicMs() - startedMs > RETRY_MS_MAX) retryMs = RETRY_MS_MIN;
      await new Promise<void>((resolve) => server.options.clock.after(retryMs, resolve));
    }
  }
}
