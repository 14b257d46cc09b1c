// Starts and asks a process that replays the log beside a node, and gives that process its end of the channel.
//
// What must hold:
// - The process only reads, so it may be killed at any time, which frees its copy of the data. It ends with its node.
// - Subcommands and messages stay as they are: after an upgrade in place, a running node of the previous release starts this build.
import type { ChildProcess } from 'node:child_process';
import { OperationalError } from '../base/errors.ts';
import { unblockStdio } from '../platform/log-output.ts';
import type { OpenReplayer, Replayer, ReplayFailure } from '../server/replayer.ts';
import { spawnHoldfast } from './secret-args.ts';

const IDLE_MS = 30_000;

interface Question<Request> {
  readonly id: number;
  readonly request: Request;
}

type Response<Answer, Progress> = { readonly id: number } & (
  { readonly answer: Answer } | { readonly progress: Progress }
);

export interface ProcessEnd {
  /** Why the process could not be started or reached. */
  readonly error: string | undefined;
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

interface Asker<Answer, Progress> {
  answer(answer: Answer): void;
  progress?(progress: Progress): void;
  /** Called in place of `answer` if the process ends first. */
  lost?(end: ProcessEnd): void;
}

export class ReplayProcess<Request, Answer, Progress = never> {
  /** Settles once the process has given back its memory. */
  readonly ended: Promise<ProcessEnd>;
  readonly #child: ChildProcess;
  readonly #spawned: Promise<void>;
  readonly #askers = new Map<number, Asker<Answer, Progress>>();
  #nextId = 1;
  #isEnding = false;

  /** `args`: subcommand and its arguments. */
  constructor(args: readonly string[]) {
    const child = (this.#child = spawnHoldfast(args, {
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
      serialization: 'advanced',
    }));
    unblockStdio();
    let error: string | undefined;
    child.on('error', ({ message }) => {
      error ??= message;
      this.kill();
    });
    child.on('message', (response: Response<Answer, Progress>) => {
      const asker = this.#askers.get(response.id);
      if ('progress' in response) return asker?.progress?.(response.progress);
      this.#askers.delete(response.id);
      asker?.answer(response.answer);
    });
    // A process that could not be started may have no channel.
    this.#spawned = new Promise((resolve) => child.once('spawn', resolve));
    this.ended = new Promise((resolve) =>
      child.once('close', (code, signal) => {
        this.#isEnding = true;
        for (const asker of this.#askers.values()) asker.lost?.({ error, code, signal });
        resolve({ error, code, signal });
      }),
    );
  }

  get pid(): number | undefined {
    return this.#child.pid;
  }

  /** True once the process takes no more questions. */
  get isEnding(): boolean {
    return this.#isEnding;
  }

  get isIdle(): boolean {
    return this.#askers.size === 0;
  }

  ask(request: Request, asker: Asker<Answer, Progress>): void {
    const id = this.#nextId++;
    this.#askers.set(id, asker);
    void this.#spawned.then(() => this.#child.send({ id, request } satisfies Question<Request>));
  }

  kill(): void {
    this.#isEnding = true;
    if (this.pid !== undefined) this.#child.kill('SIGKILL');
  }
}

const failureAt = ({ error, code, signal }: ProcessEnd): ReplayFailure => ({
  kind: 'failed',
  reason: `the process that replays the log has ended (${error ?? signal ?? `code ${code}`})`,
});

/** `args`: configuration file and directives. */
export const replayerWith =
  (args: readonly string[]): OpenReplayer =>
  <Request, Answer>(subcommand: string, started: (pid: number | undefined) => void): Replayer<Request, Answer> => {
    let running: ReplayProcess<Request, Answer> | undefined;
    let idle: NodeJS.Timeout | undefined;
    return (request, done) => {
      clearTimeout(idle);
      if (running?.isEnding !== false) {
        running = new ReplayProcess([subcommand, ...args]);
        started(running.pid);
      }
      const child = running;
      child.ask(request, {
        answer: (answer) => {
          if (child.isIdle) idle = setTimeout(() => child.kill(), IDLE_MS);
          done(answer);
        },
        lost: (end) => done(failureAt(end)),
      });
    };
  };

/** Answers one request, in the replay process. */
export type Answerer<Request, Answer, Progress = never> = (
  request: Request,
  done: (answer: Answer) => void,
  progress: (progress: Progress) => void,
) => void;

/** Makes this process answer the node that has started it. Without one, `usage` is the error. */
export async function answerNode<Request, Answer, Progress = never>(
  usage: string,
  prepare: () => Answerer<Request, Answer, Progress> | Promise<Answerer<Request, Answer, Progress>>,
): Promise<void> {
  if (process.send === undefined) throw new OperationalError('CONFIG', `command line: ${usage}`);
  for (const event of ['disconnect', 'error']) process.once(event, () => process.exit(0));
  const answerer = await prepare();
  const send = (message: Response<Answer, Progress>): void => void process.send?.(message);
  process.on('message', ({ id, request }: Question<Request>) => {
    answerer(
      request,
      (answer) => send({ id, answer }),
      (progress) => send({ id, progress }),
    );
  });
}
