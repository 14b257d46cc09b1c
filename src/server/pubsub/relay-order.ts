// Keeps the order of publications that come from another cluster. Their sender may change to another node of this one
// at any time, may send a batch again, and two nodes' publications reach a third in any order. So the sender numbers
// its batches, and each node drops a batch that it has had, or that a later one has overtaken.
//
// What must hold: no batch is admitted twice or behind a later one, and `onGap` is called for one that is missed.
import type { Relayed } from './messages.ts';

/** Most senders that are remembered. Each start of a node in another cluster makes a new one. */
const SENDERS_MAX = 4096;

/** Batches of one sender that were admitted last, without a gap between them. */
interface Run {
  readonly first: number;
  /** Newest batch. A repetition of it is another object. */
  readonly latest: Relayed;
}

export class RelayOrder {
  /** Runs by sender, with the sender that has been silent for longest first. */
  readonly #runs = new Map<string, Run>();
  readonly #onGap: () => void;
  /** Publications that this node has dropped without having had them. */
  overtaken = 0;

  constructor(onGap: () => void) {
    this.#onGap = onGap;
  }

  /** Returns whether a publication of this batch may be delivered, and notes that it is. */
  admits(relayed: Relayed): boolean {
    const { sender, batch } = relayed;
    const run = this.#runs.get(sender);
    if (run !== undefined && batch <= run.latest.batch) {
      if (batch >= run.first) return relayed === run.latest;
      this.overtaken++;
      this.#onGap();
      return false;
    }
    const isNext = run !== undefined && batch === run.latest.batch + 1;
    this.#runs.delete(sender);
    this.#runs.set(sender, { first: isNext ? run.first : batch, latest: relayed });
    if (this.#runs.size > SENDERS_MAX) this.#runs.delete(this.#runs.keys().next().value!);
    if (run !== undefined && !isNext) this.#onGap();
    return true;
  }
}
