// The producers and workers of a run. Their programs are in test/programs/ledger, and read these variables:
//
//   LEDGER  the file to which they append their entries
//   WHO     their name in those entries
//   PORTS   a worker's port; or a list with the port of each producer, since all producers share one process
//   PERIOD  the seconds whose delayed jobs fall due together
//   SEED    the id of the job that the role `seed` stores for the backlog
//
// The role `produce` reads one job a line from stdin, as JSON. It offers a refused job again after a second.
import { spawnSync } from 'node:child_process';
import path from 'node:path';
import { within } from '../e2e/lib/until.ts';
import type { Ledger } from './entries.ts';
import type { Job } from './jobs.ts';
import type { Command, Library } from './libraries.ts';
import { ENVIRONMENT, Program, PROGRAMS } from './program.ts';
import { SEED_ID } from './stored.ts';

/** A worker that exits at once would otherwise be started until the run gives up. Each fault counts anew. */
const STARTS_MAX = 4;
const SEED_MS_MAX = 180_000;

/** Returns the version of a library, or why it cannot run on this machine. */
export function findLibrary({ program: [program, ...args] }: Library): { version: string } | { missing: string } {
  const options = { cwd: PROGRAMS, env: ENVIRONMENT, encoding: 'utf8' } as const;
  const { status, error, stdout, stderr } = spawnSync(program, [...args, 'version'], options);
  if (status === 0) return { version: stdout.trim() };
  if (error !== undefined) return { missing: error.message };
  const missing = /^.*(?:ModuleNotFoundError|LoadError|ERR_MODULE_NOT_FOUND).*$/m.exec(stderr)?.[0];
  if (missing === undefined) throw new Error(`${args.join(' ')} version has failed:\n${stderr}`);
  return { missing };
}

interface Worker {
  readonly who: string;
  readonly port: number;
  starts: number;
  program?: Program;
}

export class Crew {
  readonly #library: Library;
  readonly #ledger: Ledger;
  readonly #ports: readonly number[];
  readonly #periodSeconds: number;
  #workers: Worker[] = [];
  #producers: Program | undefined;
  #isEnding = false;

  constructor(library: Library, ledger: Ledger, ports: readonly number[], periodSeconds: number) {
    this.#library = library;
    this.#ledger = ledger;
    this.#ports = ports;
    this.#periodSeconds = periodSeconds;
  }

  #start(command: Command, who: string, ports: readonly number[]): Program {
    const { file } = this.#ledger;
    const variables = {
      LEDGER: file,
      WHO: who,
      PORTS: ports.join(','),
      PERIOD: `${this.#periodSeconds}`,
      SEED: SEED_ID,
    };
    return new Program(command, path.join(path.dirname(file), `${who}.log`), variables);
  }

  #spread(count: number): number[] {
    return Array.from({ length: count }, (_, i) => this.#ports[i % this.#ports.length]!);
  }

  async seed(): Promise<void> {
    const program = this.#start([...this.#library.program, 'seed'], 'seed', this.#spread(1));
    const end = await within('the seed job to be stored', SEED_MS_MAX, program.ended).finally(() => program.kill());
    if (end !== 'code 0') throw new Error(`the seed job was not stored (${end}): see seed.log`);
  }

  start(producers: number, workers: number): void {
    this.#producers = this.#start([...this.#library.program, 'produce'], 'producers', this.#spread(producers));
    this.#workers = this.#spread(workers).map((port, i) => ({ who: `worker-${i + 1}`, port, starts: 0 }));
    this.supervise();
  }

  /** Starts the workers that do not run, as a service manager would. Call it only while all servers are up. */
  supervise(): void {
    const end = this.#producers?.end;
    if (end !== undefined) throw new Error(`the producers have exited (${end}): see producers.log`);
    for (const worker of this.#workers) {
      const { who, port, program } = worker;
      if ((program !== undefined && program.end === undefined) || worker.starts === STARTS_MAX) continue;
      worker.starts++;
      worker.program = this.#start(this.#library.worker(who), who, [port]);
      void worker.program.ended.then((end) => {
        if (!this.#isEnding) this.#ledger.note(who, 'exited', end);
      });
    }
  }

  /** Lets each worker be started as often as at the beginning, for the next round of a fault. */
  forgetExits(): void {
    for (const worker of this.#workers) worker.starts = 1;
  }

  offer(jobs: readonly Job[]): void {
    if (jobs.length > 0) this.#producers?.write(jobs.map((job) => `${JSON.stringify(job)}\n`).join(''));
  }

  /** Kills all processes. A worker that could stop cleanly would move jobs, and so change the evidence. */
  async end(): Promise<void> {
    this.#isEnding = true;
    const programs = [this.#producers, ...this.#workers.map(({ program }) => program)];
    await Promise.all(programs.map(async (program) => program?.kill()));
  }
}
