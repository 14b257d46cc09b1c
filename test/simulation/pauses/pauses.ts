// Adds an operator who pauses the writes of all members, through any node, and ends the pause through another or lets it
// run out. The history checker sees to it that the writes which wait run once and in order.
//
// Rules:
// - From the answer OK on, the log has no write of a client, until it has an UNPAUSE or has reached the deadline.
// - In a run without faults, no write gets an error.
import { MACHINE_VERSION } from '../../../src/base/machine-version.ts';
import { Prng } from '../../../src/base/prng.ts';
import { ADMIN_SCOPES } from '../../../src/base/replicated-settings.ts';
import type { Operation } from '../checkers/history.ts';
import type { Plain } from '../checkers/model.ts';
import { Line } from '../line.ts';
import type { RunOptions, Settings, Simulator } from '../simulator.ts';
import { Violation } from '../trace.ts';
import { encodeCommand } from '../workload.ts';

/** Longest wait for a reply, after which the operator goes on. */
const PATIENCE_MS = 1500;
const PAUSES_MS = [5, 50, 400, 2000];
/** Writes of the workload that a pause lets pass, as Redis does. */
const PASSING = ['ACL', 'SCRIPT'];

const STARTING = /LOADING |has no log yet|previous errors/;

export class Pauses {
  readonly enabled: boolean;
  readonly counts = { pauses: 0, unpauses: 0, 'records held': 0 };
  readonly #sim: Simulator;
  readonly #prng: Prng;
  readonly #isCalm: boolean;
  /** Log time before which no write may be applied, by what the operator has been told. */
  #untilMs = 0;
  /** Number of UNPAUSEs in the log. */
  #ends = 0;

  constructor(sim: Simulator, { pauses, seed }: RunOptions) {
    this.#sim = sim;
    this.#prng = new Prng(seed, 1128);
    this.enabled = pauses !== undefined;
    this.#isCalm = pauses === 'calm';
  }

  start(): void {
    if (!this.enabled) return;
    this.#sim.history.watcher = {
      wrote: (operation, timeMs) => this.#wrote(operation, timeMs),
      ownCommand: (args) => {
        if (args.join(' ') !== 'HOLDFAST PAUSE END') return;
        this.#ends++;
        this.#untilMs = 0;
      },
      held: () => void this.counts['records held']++,
    };
    this.#soon(1000, () => this.#pause());
  }

  #wrote({ commands, id, kind }: Operation, timeMs: number): void {
    if (timeMs >= this.#untilMs || (kind === 'write' && PASSING.includes(commands[0]![0]!))) return;
    const what = `operation ${id} (${commands.join(';').slice(0, 80)})`;
    throw new Violation('pause', `${what} is applied ${this.#untilMs - timeMs} ms before the end of a pause`);
  }

  #soon(delayMsMax: number, then: () => void): void {
    this.#sim.scheduler.after(this.#prng.unit() * delayMsMax, () => {
      if (!this.#sim.workload.stopped) then();
    });
  }

  #pause(): void {
    const prng = this.#prng;
    const durationMs = prng.pick(PAUSES_MS);
    // The pause's own entry is no earlier than the present one.
    const [untilMs, ends] = [this.#sim.history.timeMs + durationMs, this.#ends];
    this.#ask(['CLIENT', 'PAUSE', String(durationMs), prng.chance(0.8) ? 'WRITE' : 'ALL'], (reply) => {
      if (reply === 'OK') this.counts.pauses++;
      if (reply === 'OK' && ends === this.#ends) this.#untilMs = Math.max(this.#untilMs, untilMs);
      if (prng.chance(0.3)) this.#soon(2 * durationMs + 300, () => this.#pause());
      else this.#soon(prng.pick([1, durationMs]), () => this.#unpause());
    });
  }

  #unpause(): void {
    this.#ask(['CLIENT', 'UNPAUSE'], (reply) => {
      if (reply === 'OK') this.counts.unpauses++;
      this.#soon(this.#prng.pick([5, 400]), () => this.#pause());
    });
  }

  /** Sends a command to any node. `done` gets undefined if no reply comes. */
  #ask(command: readonly string[], done: (reply: Plain | undefined) => void): void {
    const sim = this.#sim;
    const lives = sim.nodes.flatMap(({ life }) => (life?.serves === true ? life : []));
    let isOver = false;
    const end = (reply: Plain | undefined): void => {
      if (isOver) return;
      isOver = true;
      line?.close();
      sim.note(`${command.join(' ')} at n${line?.life.node.id ?? 0}: ${JSON.stringify(reply)}`);
      done(reply);
    };
    const line = lives.length === 0 ? undefined : new Line(this.#prng.pick(lives), end);
    line?.open(() => encodeCommand(command));
    sim.scheduler.after(line === undefined ? 50 : PATIENCE_MS, () => end(undefined));
  }

  /** Checks a run without faults. A node that has not got its first data refuses for that reason. */
  check(): void {
    if (!this.#isCalm) return;
    const failed = this.#sim.history.operations.find(
      ({ expected, kind, reply }) =>
        (kind === 'write' || kind === 'exec') &&
        typeof reply === 'string' &&
        reply.startsWith('-') &&
        reply !== expected &&
        !STARTING.test(reply),
    );
    if (failed !== undefined)
      throw new Violation('pause', `operation ${failed.id} has got ${JSON.stringify(failed.reply)} instead of waiting`);
  }
}

export const withClusterScope = (settings: Settings): Settings => ({
  ...settings,
  replicated: [...settings.replicated, ['admin-scope', ADMIN_SCOPES.indexOf('cluster')]],
});

/** Leaves a calm run nothing else that could refuse a write. */
export function withPauses(given: RunOptions): RunOptions {
  if (given.pauses === undefined) return given;
  // A log from before `admin-scope` keeps the scope `node`.
  const options = { startVersion: MACHINE_VERSION, ...given };
  if (options.pauses !== 'calm') return options;
  return {
    faults: [],
    membership: false,
    fatalRecords: false,
    filling: false,
    snapshots: false,
    settings: { replicas: 0, replicated: [] },
    network: { lossChance: 0, slowChance: 0, reorder: false },
    ...options,
  };
}
