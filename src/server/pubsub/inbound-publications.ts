// Publications from other nodes. They wait here until this node has applied the log as far as their sender had.
//
// What must hold: each publication of a sender's boot is delivered once, in the order of the numbers, and not before
// this node has applied the log as far as its sender had when it was published.
import { MiB } from '../../base/limits.ts';
import type { Publication, PubSubMessage } from './messages.ts';

/** Limit for a sender's waiting publications. More are ignored, and it sends them again. */
const WAITING_BYTES_MAX = 64 * MiB;

interface Sender {
  boot: number;
  /** Earlier boots, which are random numbers. Their messages come too late and are ignored. */
  readonly former: Set<number>;
  next: number;
  waiting: Publication[];
  bytes: number;
}

/** Memory of a waiting publication beside its bytes. */
const PUBLICATION_BYTES = 300;
const bytesOf = ({ channel, message }: Publication): number => PUBLICATION_BYTES + channel.length + message.length;

export class InboundPublications {
  readonly #senders = new Map<number, Sender>();
  #waiting = 0;

  /**
   * Returns the number up to which all of the sender's publications have come, to be acknowledged; undefined if there
   * is none.
   */
  take(
    from: number,
    { boot, floor, first, publications }: Extract<PubSubMessage, { type: 'publications' }>,
  ): number | undefined {
    let sender = this.#senders.get(from);
    if (sender === undefined)
      this.#senders.set(from, (sender = { boot, former: new Set(), next: floor, waiting: [], bytes: 0 }));
    if (sender.former.has(boot)) return undefined;
    if (boot !== sender.boot) {
      sender.former.add(sender.boot);
      sender.boot = boot;
      sender.next = floor;
    }
    sender.next = Math.max(sender.next, floor);
    // The sender repeats what is missing, and this message with it.
    if (first > sender.next || sender.bytes > WAITING_BYTES_MAX) return undefined;
    for (const publication of publications.slice(sender.next - first)) {
      sender.waiting.push(publication);
      sender.bytes += bytesOf(publication);
      sender.next++;
      this.#waiting++;
    }
    return sender.next - 1;
  }

  deliver(index: number, deliver: (publication: Publication) => void): void {
    if (this.#waiting === 0) return;
    let publications: Publication[] = [];
    for (const sender of this.#senders.values()) {
      let due = 0;
      while (due < sender.waiting.length && sender.waiting[due]!.index <= index)
        sender.bytes -= bytesOf(sender.waiting[due++]!);
      if (due === 0) continue;
      publications = inLogOrder(publications, sender.waiting.splice(0, due));
      this.#waiting -= due;
    }
    for (const publication of publications) deliver(publication);
  }
}

/**
 * Merges the publications of two senders by their indexes, and keeps the order of each. Otherwise a node that catches up
 * could put a new leader's before its predecessor's, and would have to drop relayed ones (relay-order.ts).
 */
function inLogOrder(some: readonly Publication[], others: Publication[]): Publication[] {
  if (some.length === 0) return others;
  const merged: Publication[] = [];
  let at = 0;
  for (const other of others) {
    while (at < some.length && some[at]!.index <= other.index) merged.push(some[at++]!);
    merged.push(other);
  }
  return merged.concat(some.slice(at));
}
