// Runs the longer jobs of a shard's leader as generators. Promises would not do: the simulation must decide when each
// job goes on.
//
// What must hold: a job never runs inside apply, and ends at its next wait once this node no longer leads.
import { LocalFault } from '../../base/assert.ts';
import { RecordKind } from '../../engine/machine/record-codec.ts';
import { commandFrame } from '../../resp/frame.ts';
import type { ServerHost } from '../host.ts';
import type { ShardLink, Word } from './shard-options.ts';

/** Wait of a job, which goes on with a reply. */
type Wait = (resume: (reply: string) => void) => void;
export type Job<Result = void> = Generator<Wait, Result, string>;

export type ErrandHost = Pick<ServerHost, 'engine' | 'flush' | 'log' | 'monotonicMs' | 'options'>;

/** Rest after a job that could not do its work. */
export const REST_MS = 500;

export class Errands {
  readonly #server: ErrandHost;
  readonly link: ShardLink;
  readonly #onIdle: () => void;
  isBusy = false;
  isStopped = false;

  /** `onIdle` is called when a job has ended. */
  constructor(server: ErrandHost, link: ShardLink, onIdle: () => void) {
    this.#server = server;
    this.link = link;
    this.#onIdle = onIdle;
  }

  start(job: Job): void {
    this.isBusy = true;
    this.#resume(job, '');
  }

  #resume(job: Job, reply: string): void {
    this.#server.options.clock.endOfTurn(() => {
      if (this.isStopped) return;
      const wait = this.#next(job, reply);
      if (wait !== undefined) wait((next) => this.#resume(job, next));
      else {
        this.isBusy = false;
        this.#onIdle();
      }
      this.#server.flush();
    });
  }

  /** Returns undefined once the job has ended. */
  #next(job: Job, reply: string): Wait | undefined {
    try {
      const step = this.#server.engine.isLeader ? job.next(reply) : job.return();
      return step.done === true ? undefined : step.value;
    } catch (thrown) {
      if (thrown instanceof LocalFault) throw thrown;
      // The log says how to go on, as after a crash.
      this.#server.log.error(
        { error: thrown instanceof Error ? thrown.stack : String(thrown) },
        'internal error while moving slots: please report this',
      );
      return this.sleep(REST_MS);
    }
  }

  /** Logs a step of HOLDFAST HANDOVER in this shard. Only the state tells whether it took effect. */
  *log(...words: readonly Word[]): Job {
    const command = commandFrame(['HOLDFAST', 'HANDOVER', ...words]);
    const error = yield (resume) =>
      this.#server.engine.submitInternal(
        RecordKind.command,
        0,
        (builder) => builder.put(command, 0, command.length),
        (text) => resume(text ?? ''),
      );
    if (error !== '') yield this.sleep(REST_MS);
  }

  /** Sends a subcommand of HOLDFAST to another shard. */
  ask(shard: string, words: readonly Word[]): Wait {
    return (resume) => this.link.ask(shard, ['HOLDFAST', ...words], resume);
  }

  sleep(delayMs: number): Wait {
    return (resume) => void this.#server.options.clock.after(delayMs, () => resume(''));
  }
}
