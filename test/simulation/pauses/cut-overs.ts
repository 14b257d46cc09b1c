// Adds the orders of exports, through any node, and an operator who lets the cluster take writes again after each. Some
// exports are killed or called off, and the pauses of pauses.ts interrupt others.
//
// Rules:
// - A cut-over succeeds only if the log has no write of a client since its BEGIN was answered.
// - From then on until WRITABLE or CANCEL, the log applies no write of a client, and the data do not change.
// - At any other time, no write is refused for a cut-over.
import { Prng } from '../../../src/base/prng.ts';
import type { Operation } from '../checkers/history.ts';
import type { Plain } from '../checkers/model.ts';
import type { Simulator } from '../simulator.ts';
import { Violation } from '../trace.ts';
import { Orders } from './orders.ts';

const PAUSES_MS = [100, 1000, 3000];
/** Times for which a cluster stays cut over. The longer ones have room for restarts and snapshots. */
const READ_ONLY_MS = [20, 500, 4000];
const POLL_MS = 200;

export class CutOvers {
  readonly counts = { 'cut-overs': 0, 'cut-overs interrupted': 0, 'records refused after a cut-over': 0 };
  readonly #sim: Simulator;
  readonly #prng: Prng;
  readonly #orders: Orders;
  #lastId = 0;
  /** Ids whose BEGIN has been answered, with the first write that was applied since then. */
  readonly #begun = new Map<string, Operation | undefined>();
  /** Ids that the log has finished. */
  readonly #finished = new Set<string>();
  /** Cut-over that is in force by the log, with the digest of the data at its end. */
  #inForce: { readonly id: string; readonly digest: string } | undefined;

  constructor(sim: Simulator) {
    this.#sim = sim;
    this.#prng = new Prng(sim.seed, 1129);
    this.#orders = new Orders(sim, this.#prng);
  }

  // --- The log

  ordered([, name, action, id = '']: readonly string[], reply: Plain): void {
    if (reply !== 'OK') return;
    if (name === 'WRITABLE' || (action === 'CANCEL' && id === this.#inForce?.id)) this.#inForce = undefined;
    if (action !== 'FINISH') return;
    const missed = this.#begun.get(id);
    if (missed !== undefined && this.#inForce?.id !== id)
      throw new Violation('cut-over', `${id} succeeds, although operation ${missed.id} was applied since it began`);
    this.#finished.add(id);
    this.#inForce ??= { id, digest: this.#sim.history.dataDigest };
  }

  wrote(operation: Operation): void {
    // A script that only reads goes on. The digest shows whether it has written.
    if (this.#inForce !== undefined && operation.commands[0]![0] === 'EVAL') return;
    if (this.#inForce !== undefined)
      throw new Violation('cut-over', `operation ${operation.id} is applied after ${this.#inForce.id}`);
    for (const [id, first] of this.#begun) this.#begun.set(id, first ?? operation);
  }

  refused(operation: Operation): void {
    this.counts['records refused after a cut-over']++;
    if (this.#inForce === undefined)
      throw new Violation('cut-over', `operation ${operation.id} is refused without a cut-over`);
  }

  recordApplied(): void {
    if (this.#inForce !== undefined && this.#inForce.digest !== this.#sim.history.dataDigest)
      throw new Violation('cut-over', `the data change after ${this.#inForce.id}`);
  }

  // --- The orders

  start(): void {
    this.#orders.soon(1500, () => this.#begin());
    this.#reopenInTheEnd();
  }

  /** Takes a new id for each try, as an export does once a BEGIN may be under way. */
  #begin(): void {
    const prng = this.#prng;
    const [id, pauseMs] = [`export${++this.#lastId}`, String(prng.pick(PAUSES_MS))];
    this.#order(['BEGIN', id, pauseMs], (reply) => {
      if (reply !== 'OK') return this.#cancel(id);
      this.#begun.set(id, undefined);
      this.#orders.soon(prng.pick([1, 200]), () => {
        // The export is killed.
        if (prng.chance(0.1)) this.#orders.soon(2 * Number(pauseMs), () => this.#begin());
        else if (prng.chance(0.1)) this.#cancel(id);
        else if (prng.chance(0.5)) this.#finish(id);
        // An export goes on after a failed renewal.
        else this.#order(['RENEW', id, pauseMs], () => this.#finish(id));
      });
    });
  }

  #finish(id: string): void {
    this.#order(['FINISH', id, 'target:6379'], (reply) => {
      if (reply === 'OK') {
        if (!this.#finished.has(id)) throw new Violation('cut-over', `${id} is answered OK, and is not in the log`);
        this.counts['cut-overs']++;
        return this.#orders.soon(this.#prng.pick(READ_ONLY_MS), () => this.#reopen());
      }
      const isInterrupted = typeof reply === 'string' && reply.startsWith('-ERR');
      if (isInterrupted) this.counts['cut-overs interrupted']++;
      if (isInterrupted || this.#prng.chance(0.3)) this.#cancel(id);
      else this.#orders.soon(50, () => this.#finish(id));
    });
  }

  #cancel(id: string): void {
    this.#order(['CANCEL', id], () => this.#orders.soon(300, () => this.#begin()));
  }

  #reopen(): void {
    this.#orders.ask(['HOLDFAST', 'WRITABLE'], () => this.#orders.soon(1500, () => this.#begin()));
  }

  /** Lets the cluster take writes once the faults have ended. */
  #reopenInTheEnd(): void {
    this.#sim.scheduler.after(POLL_MS, () => {
      if (!this.#sim.workload.stopped || this.#inForce === undefined) this.#reopenInTheEnd();
      else this.#orders.ask(['HOLDFAST', 'WRITABLE'], () => this.#reopenInTheEnd());
    });
  }

  #order(order: readonly string[], done: (reply: Plain | undefined) => void): void {
    this.#orders.ask(['HOLDFAST', 'CUTOVER', ...order], done);
  }
}
