// Adds an operator who pauses the writes of all members, through any node, and ends the pause through another or lets it
// run out. The history checker sees to it that the writes which wait run once and in order.
//
// Rules:
// - From the answer OK on, the log has no write of a client, until it has an UNPAUSE or has reached the deadline.
// - In a run without faults, no write gets an error.
// - Among several clusters, some have no such operator, and never get a pause. The first rule is not checked there.
import { MACHINE_VERSION } from '../../../src/base/machine-version.ts';
import { Prng } from '../../../src/base/prng.ts';
import { ADMIN_SCOPES } from '../../../src/base/replicated-settings.ts';
import type { Operation } from '../checkers/history.ts';
import type { RunOptions, Settings, Simulator } from '../simulator.ts';
import { Violation } from '../trace.ts';
import { CutOvers } from './cut-overs.ts';
import { Orders } from './orders.ts';

const RETRY_MS = 100;
/** Share of the clusters without an operator, in a run with several. */
const SPARED_SHARE = 0.3;
const PAUSES_MS = [5, 50, 400, 2000];
/** Writes of the workload that a pause lets pass, as Redis does. */
const PASSING = ['ACL', 'SCRIPT'];

const STARTING = /LOADING |has no log yet|previous errors/;

export class Pauses {
  readonly enabled: boolean;
  readonly counts = { pauses: 0, unpauses: 0, 'records held': 0 };
  readonly cutOvers: CutOvers | undefined;
  readonly #sim: Simulator;
  readonly #prng: Prng;
  readonly #orders: Orders;
  readonly #isCalm: boolean;
  readonly #isSpared: boolean;
  /** Log time before which no write may be applied, by what the operator has been told. */
  #untilMs = 0;
  /** Number of UNPAUSEs in the log. */
  #ends = 0;

  constructor(sim: Simulator, { cutOvers, part, pauses, seed }: RunOptions) {
    this.#sim = sim;
    this.#prng = new Prng(seed, 1128);
    this.#orders = new Orders(sim, this.#prng);
    this.#isSpared = pauses !== undefined && part !== undefined && this.#prng.chance(SPARED_SHARE);
    this.enabled = pauses !== undefined && !this.#isSpared;
    this.cutOvers = cutOvers === true ? new CutOvers(sim) : undefined;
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
      ordered: (args, reply) => this.cutOvers?.ordered(args, reply),
      refused: (operation) => this.cutOvers?.refused(operation),
      recordApplied: () => this.cutOvers?.recordApplied(),
    };
    this.cutOvers?.start();
    this.#orders.soon(1000, () => this.#pause());
  }

  #wrote(operation: Operation, timeMs: number): void {
    const { commands, id, kind } = operation;
    if (kind === 'write' && PASSING.includes(commands[0]![0]!)) return;
    this.cutOvers?.wrote(operation);
    if (timeMs >= this.#untilMs) return;
    const what = `operation ${id} (${commands.join(';').slice(0, 80)})`;
    throw new Violation('pause', `${what} is applied ${this.#untilMs - timeMs} ms before the end of a pause`);
  }

  #pause(): void {
    const prng = this.#prng;
    const durationMs = prng.pick(PAUSES_MS);
    // The pause's own entry is no earlier than the present one.
    const [untilMs, ends] = [this.#sim.history.timeMs + durationMs, this.#ends];
    this.#orders.ask(['CLIENT', 'PAUSE', String(durationMs), prng.chance(0.8) ? 'WRITE' : 'ALL'], (reply) => {
      if (reply === 'OK') this.counts.pauses++;
      if (reply === 'OK' && ends === this.#ends) this.#untilMs = Math.max(this.#untilMs, untilMs);
      if (prng.chance(0.3)) this.#orders.soon(2 * durationMs + 300, () => this.#pause());
      else this.#orders.soon(prng.pick([1, durationMs]), () => this.#unpause());
    });
  }

  #unpause(): void {
    this.#orders.ask(['CLIENT', 'UNPAUSE'], (reply) => {
      if (reply === 'OK') this.counts.unpauses++;
      this.#orders.soon(this.#prng.pick([5, 400]), () => this.#pause());
    });
  }

  /** Checks, at each commit, that a cluster without an operator has no pause. */
  committed(): void {
    if (!this.#isSpared) return;
    const paused = this.#sim.nodes.find(({ hasData, life }) => hasData && life?.machine.pause.present !== undefined);
    if (paused !== undefined) throw new Violation('pause', `node ${paused.id} has the pause of another cluster`);
  }

  /** True if no node has a pause. */
  get isOver(): boolean {
    return this.#sim.nodes.every(({ hasData, life }) => !hasData || life?.machine.pause.present === undefined);
  }

  /** Repeats the command until it is answered OK, if this cluster has an operator. Returns a test for that. */
  insist(...command: readonly string[]): () => boolean {
    let isDone = !this.enabled;
    const ask = (): void =>
      this.#orders.ask(command, (reply) => {
        isDone = reply === 'OK';
        if (!isDone) this.#sim.scheduler.after(RETRY_MS, ask);
      });
    if (!isDone) ask();
    return () => isDone;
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
  if (given.pauses === undefined && given.cutOvers !== true) return given;
  // A log from before `admin-scope` keeps the scope `node`.
  const options: RunOptions = { startVersion: MACHINE_VERSION, pauses: true, ...given };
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
