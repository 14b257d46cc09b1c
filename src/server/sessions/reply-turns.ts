// Makes large replies wait for their turn while the budget of connections is used. A connection with nothing unsent
// may otherwise always make one reply, and thousands of them could ask for a megabyte each.
//
// What must hold:
// - Connections go on in the order in which they began to wait, and no newcomer overtakes them.
// - A reply that is expected to be short never waits here, and neither does a link or a client with CLIENT NO-EVICT.
import { KiB } from '../../base/limits.ts';
import type { ConnectionBudget } from './connection-budget.ts';

/** Length up to which a reply never waits. */
export const SHORT_REPLY_BYTES = 16 * KiB;

export interface TurnSession {
  readonly isLink: boolean;
  readonly noEvict: boolean;
}

interface Host {
  readonly clientMemory: { readonly budget: ConnectionBudget };
}

export class ReplyTurns<S extends TurnSession> {
  readonly #server: Host;
  readonly #run: (session: S) => void;
  readonly #waiting = new Set<S>();
  #served: S | undefined;

  /** `run` continues with a session's waiting reads and input at once. */
  constructor(server: Host, run: (session: S) => void) {
    this.#server = server;
    this.#run = run;
  }

  get waiting(): ReadonlySet<S> {
    return this.#waiting;
  }

  /** False while no reply would have to wait, so that none needs a forecast. */
  get areTaken(): boolean {
    return this.#waiting.size > 0 || this.#server.clientMemory.budget.isUsed;
  }

  /** A budget that input alone has used stops no reply: that input may belong to the sessions that wait here. */
  get #isFull(): boolean {
    const { budget } = this.#server.clientMemory;
    return budget.isUsed && budget.outputBytes > 0;
  }

  /** Returns whether a reply of this expected length must wait. The session is then run again at its turn. */
  stalls(session: S, bytes: number): boolean {
    if (bytes <= SHORT_REPLY_BYTES || session.isLink || session.noEvict || !this.areTaken) return false;
    if (session === this.#served && !this.#isFull) return false;
    this.#waiting.add(session);
    return true;
  }

  /** Lets sessions go on while the budget has room. Must not run inside apply. */
  serve(): void {
    if (this.#waiting.size === 0 || this.#served !== undefined) return;
    for (const session of this.#waiting) {
      if (this.#isFull) return;
      this.#waiting.delete(session);
      this.#served = session;
      this.#run(session);
      this.#served = undefined;
    }
  }

  closed(session: S): void {
    this.#waiting.delete(session);
  }
}
