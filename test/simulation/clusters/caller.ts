// Base of the simulated clients of several clusters. It sends one operation at a time, often to a node that does not lead.
import type { Prng } from '../../../src/base/prng.ts';
import type { Arg } from '../../../src/server/links/connection.ts';
import type { Plain } from '../checkers/model.ts';
import { ON_PURPOSE } from '../commands.ts';
import type { Scheduler } from '../scheduler.ts';
import type { Simulator } from '../simulator.ts';
import { Violation } from '../trace.ts';
import { Connection, WorkerConnection } from './connection.ts';
import type { Fate } from './ledger.ts';

export interface World {
  readonly scheduler: Scheduler;
  readonly clusters: ReadonlyMap<string, Simulator>;
  /** True once clients are to begin nothing new. */
  readonly isCalm: boolean;
  trace(text: string): void;
}

/** Program of a client. At each yield it waits, and goes on with the replies that have come, if any. */
export type Routine<Result = void> = Generator<
  (resume: (replies?: readonly Plain[]) => void) => void,
  Result,
  readonly Plain[] | undefined
>;

export type Commands = ReadonlyArray<readonly Arg[]>;

export interface Outcome {
  readonly fate: Fate;
  /** Reply to the last command. */
  readonly reply: Plain;
  /** First error among the replies. */
  readonly error?: string;
}

/** Errors that say that nothing was applied. */
const REFUSAL =
  /^-(?:MOVED|CLUSTERDOWN|LOADING|MISCONF|EXECABORT|UNBLOCKED|BUSY|TRYAGAIN|READONLY) |machine version|not have the slots|not a shard|was removed/;
export const RETRY_MS = 20;

export abstract class Caller<W extends World> {
  protected readonly world: W;
  readonly #name: string;
  protected readonly prng: Prng;
  readonly #leaderShare: number;
  readonly #connections = new Map<string, Connection | undefined>();
  #values = 0;
  isBusy = false;
  /** True for a client that pops jobs under `reliable-pops`. */
  protected isWorker = false;

  constructor(world: W, name: string, prng: Prng) {
    this.world = world;
    this.#name = name;
    this.prng = prng;
    this.#leaderShare = prng.pick([0, 0.5, 1]);
  }

  /** Returns the name of the cluster to ask for the tag. */
  protected abstract clusterOf(tag: string): string;
  /** Learns from an error reply. */
  protected abstract refused(tag: string, error: string): void;

  protected connect(cluster: Simulator, leaderShare: number): Connection | undefined {
    return (this.isWorker ? WorkerConnection : Connection).to(cluster, this.prng, leaderShare);
  }

  protected isRefusal(error: string): boolean {
    return REFUSAL.test(error);
  }

  start(routine: Routine): void {
    this.isBusy = true;
    const resume = (replies?: readonly Plain[]): void => {
      const next = routine.next(replies);
      if (next.done === true) this.isBusy = false;
      else next.value(resume);
    };
    resume();
  }

  protected get nowMs(): number {
    return this.world.scheduler.nowMs;
  }

  protected *sleep(delayMs: number): Routine {
    yield (resume) => void this.world.scheduler.after(delayMs, resume);
  }

  /** Sends commands to the tag's cluster. With `goesOn` they need the connection of the commands before them. */
  protected *ask(tag: string, commands: Commands, goesOn = false): Routine<Outcome> {
    const outcome = yield* this.askCluster(this.clusterOf(tag), commands, goesOn);
    if (outcome.error !== undefined) this.refused(tag, outcome.error);
    return outcome;
  }

  protected *askCluster(name: string, commands: Commands, goesOn = false): Routine<Outcome> {
    let connection = this.#connections.get(name);
    if (!goesOn && (connection?.isOpen !== true || this.prng.chance(0.03))) {
      connection?.close();
      connection = this.connect(this.world.clusters.get(name)!, this.#leaderShare);
      this.#connections.set(name, connection);
    }
    if (connection?.isOpen !== true) return { fate: 'refused', reply: null };
    const replies = yield (resume) => connection.ask(commands, resume);
    this.world.trace(
      `${this.#name} → ${name} ${commands
        .map((args) => args.map((arg) => String(arg).slice(0, 160)).join(' '))
        .join('; ')
        .slice(0, 160)} ← ${JSON.stringify(replies)?.slice(0, 120)}`,
    );
    if (replies === undefined) return { fate: 'unknown', reply: null };
    const reply = replies.at(-1)!;
    const error = replies.find((one): one is string => typeof one === 'string' && one.startsWith('-'));
    if (error === undefined) return { fate: 'done', reply };
    if (error === reply && error.includes(ON_PURPOSE)) return { fate: 'done', reply };
    // A connection that has seen an error may be inside a transaction.
    connection.close();
    if (error.startsWith('-UNCERTAIN ')) return { fate: 'unknown', reply, error };
    if (!this.isRefusal(error)) throw new Violation('reply', `${commands.join('; ')} was answered ${error}`);
    // A refused WATCH or MULTI does not stop the commands behind it.
    return { fate: typeof reply === 'string' && this.isRefusal(reply) ? 'refused' : 'unknown', reply, error };
  }

  /** Asks until the commands are answered. */
  protected *insist(tag: string, commands: Commands): Routine<Plain> {
    for (;;) {
      const { fate, reply } = yield* this.ask(tag, commands);
      if (fate === 'done') return reply;
      yield* this.sleep(RETRY_MS);
    }
  }

  protected hangUp(): void {
    for (const connection of this.#connections.values()) connection?.close();
  }

  protected value(): string {
    return `${this.#name}-${++this.#values}`;
  }
}
