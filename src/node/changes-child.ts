// Runs the process that replays older changes for this node's consumers (changes-process.ts): one for all, started on
// demand, and ended when it has had no request for a while, which frees its copy of the data.
import { spawn, type ChildProcess } from 'node:child_process';
import type { Logger } from '../base/interfaces/logger.ts';
import type { OlderAnswer, OlderRequest, OlderSource } from '../features/changes/server/older-changes.ts';
import { MAIN } from './parent.ts';

const IDLE_MS = 30_000;

export interface ToChangesProcess {
  readonly id: number;
  readonly request: OlderRequest;
}

export interface FromChangesProcess {
  readonly id: number;
  readonly answer: OlderAnswer;
}

export class ChangesChild {
  readonly #args: readonly string[];
  readonly #logger: Logger;
  readonly #open = new Map<number, (answer: OlderAnswer) => void>();
  #child: ChildProcess | undefined;
  #idle: NodeJS.Timeout | undefined;
  #next = 1;

  /** `args`: configuration file and directives. */
  constructor(args: readonly string[], logger: Logger) {
    this.#args = args;
    this.#logger = logger;
  }

  readonly ask: OlderSource = (request, done) => {
    clearTimeout(this.#idle);
    const id = this.#next++;
    this.#open.set(id, done);
    this.#child ??= this.#start();
    this.#child.send({ id, request } satisfies ToChangesProcess);
  };

  #start(): ChildProcess {
    const child = spawn(process.execPath, [MAIN, 'changes-replay', ...this.#args], {
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
      serialization: 'advanced',
    });
    this.#logger.info({ pid: child.pid }, 'replaying the log for a consumer of older changes');
    child.on('message', ({ id, answer }: FromChangesProcess) => {
      const done = this.#open.get(id);
      if (!this.#open.delete(id)) return;
      if (this.#open.size === 0) this.#idle = setTimeout(() => this.#end(child, 'it was idle'), IDLE_MS);
      done?.(answer);
    });
    child.on('error', (error) => this.#end(child, error.message));
    child.on('exit', (code, signal) => this.#end(child, signal ?? `code ${code}`));
    return child;
  }

  #end(child: ChildProcess, why: string): void {
    if (this.#child !== child) return;
    this.#child = undefined;
    clearTimeout(this.#idle);
    child.kill('SIGKILL');
    const open = [...this.#open.values()];
    this.#open.clear();
    for (const done of open) done({ kind: 'failed', reason: `the process that replays the log has ended (${why})` });
  }
}
