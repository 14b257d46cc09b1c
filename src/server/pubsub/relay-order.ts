// Keeps the order of publications that come from another cluster. Their sender may change to another node of this one
// at any time, and two nodes' publications reach a third in any order. So the sender numbers its batches, and each node
// drops a batch that a later one has overtaken: PUBLISH may lose messages, but must not reorder them.
import type { Relayed } from './messages.ts';

/** Most senders that are remembered. Each start of a node in another cluster makes a new one. */
const SENDERS_MAX = 4096;

export class RelayOrder {
  /** Latest batch of each sender, with the sender that has been silent for longest first. */
  readonly #latest = new Map<string, number>();
  /** Publications that this node has dropped. */
  overtaken = 0;

  /** Returns whether a publication of this batch may be delivered, and notes that it is. */
  admits({ sender, batch }: Relayed): boolean {
    const latest = this.#latest.get(sender) ?? -1;
    if (batch < latest) this.overtaken++;
    if (batch <= latest) return batch === latest;
    this.#latest.delete(sender);
    this.#latest.set(sender, batch);
    if (this.#latest.size > SENDERS_MAX) this.#latest.delete(this.#latest.keys().next().value!);
    return true;
  }
}
