// Queue of publications for the other nodes. Links may lose, repeat and reorder messages, so publications are numbered
// and kept until every member has acknowledged them.
//
// What must hold:
// - Numbers rise by one with each publication of this process. A node gets them in order, and again until it
//   acknowledges them.
// - The queue takes at most QUEUE_BYTES_MAX beside the newest batch, and keeps nothing for a node that has been away for
//   AWAY_MS_MAX. The floor of each message tells its receiver which publications were dropped.
// - A node is told of dropped publications even if no other follows. While it does not answer, the other nodes are
//   asked to tell it how many there are, since this one may never reach it again.
import { copyBytes } from '../../base/bytes.ts';
import { HeldQueue } from '../../base/held-bytes.ts';
import { MiB } from '../../base/limits.ts';
import { encodeBatch, type EncodedBatch, encodePublications, encodeRumour, type Publication } from './messages.ts';

const QUEUE_BYTES_MAX = 64 * MiB;
/** Most unacknowledged bytes on their way to one node. */
const IN_FLIGHT_BYTES_MAX = 8 * MiB;
const RESEND_MS = 500;
export const AWAY_MS_MAX = 10_000;

const NO_PUBLICATIONS = encodeBatch([]);

/** Other member that has data. */
export interface Receiver {
  readonly id: number;
  readonly isConnected: boolean;
}

interface Batch extends EncodedBatch {
  readonly first: number;
  readonly last: number;
}

/** Progress of a receiver: acknowledged ≤ passed ≤ sent. */
interface Peer {
  readonly id: number;
  /** Last number that the node has acknowledged, in any of its boots. */
  acknowledged: number;
  /** Last number that is not kept for the node any more: it is acknowledged or dropped. */
  passed: number;
  sent: number;
  inFlightBytes: number;
  /** Time of its last acknowledgement, of the last repetition, or of the first message after an idle time. */
  progressMs: number;
  awaySinceMs: number | undefined;
}

export interface OutboundOptions {
  readonly node: number;
  readonly boot: number;
  monotonicMs(): number;
  endOfTurn(callback: () => void): void;
  send(to: number, bytes: Uint8Array): void;
  /** Returns the number up to which no client waits for a count. */
  answered(): number;
  /** Returns the number up to which this connected node is known to have delivered. */
  deliveredBy(node: number): number;
}

export class OutboundPublications {
  readonly #options: OutboundOptions;
  readonly #peers = new Map<number, Peer>();
  /** Publications of this turn, which are in no batch yet. */
  #open: Publication[] = [];
  readonly #batches = new HeldQueue<Batch>();
  /** Number of the newest publication. */
  last = 0;

  constructor(options: OutboundOptions) {
    this.#options = options;
  }

  get #lastClosed(): number {
    return this.last - this.#open.length;
  }

  /** Sends the publication at the end of this turn, together with others. Returns its number. */
  add(publication: Publication): number {
    const isWanted = this.#peers.size > 0 || this.#open.length > 0;
    if (isWanted && this.#open.push(publication) === 1) this.#options.endOfTurn(this.#close);
    return ++this.last;
  }

  readonly #close = (): void => {
    const { bytes, runs } = encodeBatch(this.#open);
    // The encoder returns a view of its buffer, which stays larger than the largest message that it has ever packed.
    this.#batches.push({ first: this.#lastClosed + 1, last: this.last, bytes: copyBytes(bytes), runs });
    this.#open = [];
    for (const peer of this.#peers.values()) this.#send(peer);
    while (this.#batches.heldBytes > QUEUE_BYTES_MAX && this.#batches.length > 1) {
      for (const peer of this.#peers.values()) this.#pass(peer, this.#batches.first!.last);
      this.#forget();
    }
  };

  /** Finds the first by bisection, since a node that is away keeps tens of thousands of older ones in the queue. */
  *#batchesAfter(number: number): Generator<Batch> {
    const batches = this.#batches;
    let [low, high] = [0, batches.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (batches.at(middle)!.last <= number) low = middle + 1;
      else high = middle;
    }
    for (; low < batches.length; low++) yield batches.at(low)!;
  }

  /** Keeps the publications up to `number` no longer for this node. */
  #pass(peer: Peer, number: number): void {
    for (const { last, bytes } of this.#batchesAfter(peer.passed)) {
      if (last > Math.min(number, peer.sent)) break;
      peer.inFlightBytes -= bytes.length;
    }
    peer.passed = Math.max(peer.passed, number);
    peer.sent = Math.max(peer.sent, number);
  }

  #forget(): void {
    let common = Infinity;
    for (const { passed } of this.#peers.values()) common = Math.min(common, passed);
    while (this.#batches.length > 0 && this.#batches.first!.last <= common) this.#batches.shift();
  }

  setReceivers(receivers: readonly Receiver[]): void {
    const nowMs = this.#options.monotonicMs();
    for (const id of this.#peers.keys()) if (!receivers.some((each) => each.id === id)) this.#peers.delete(id);
    for (const { id, isConnected } of receivers) {
      const peer = this.#peers.get(id) ?? this.#addPeer(id, nowMs);
      const isBack = isConnected && peer.awaySinceMs !== undefined;
      peer.awaySinceMs = isConnected ? undefined : (peer.awaySinceMs ?? nowMs);
      if (isBack && peer.acknowledged < this.#lastClosed) this.#sendAgain(peer);
    }
  }

  #addPeer(id: number, nowMs: number): Peer {
    const passed = this.#lastClosed;
    const peer: Peer = {
      id,
      acknowledged: 0,
      passed,
      sent: passed,
      inFlightBytes: 0,
      progressMs: nowMs,
      awaySinceMs: nowMs,
    };
    this.#peers.set(id, peer);
    return peer;
  }

  isConnected(id: number): boolean {
    const peer = this.#peers.get(id);
    return peer !== undefined && peer.awaySinceMs === undefined;
  }

  acknowledged(from: number, number: number): void {
    const peer = this.#peers.get(from);
    if (peer === undefined || number <= peer.acknowledged || number > this.#lastClosed) return;
    this.#pass(peer, number);
    peer.acknowledged = number;
    peer.progressMs = this.#options.monotonicMs();
    this.#send(peer);
    this.#forget();
  }

  #send(peer: Peer): void {
    if (peer.awaySinceMs !== undefined) return;
    for (const batch of this.#batchesAfter(peer.sent)) {
      if (peer.inFlightBytes > IN_FLIGHT_BYTES_MAX) return;
      if (peer.inFlightBytes === 0) peer.progressMs = this.#options.monotonicMs();
      this.#post(peer, batch.first, batch);
      peer.sent = batch.last;
      peer.inFlightBytes += batch.bytes.length;
    }
  }

  #post({ id, acknowledged, passed }: Peer, first: number, batch: EncodedBatch): void {
    const options = this.#options;
    const progress = { acknowledged, answered: options.answered() };
    options.send(id, encodePublications(options.boot, passed + 1, first, batch, progress));
  }

  /** Tells a node the floor, and asks it for a whole report. */
  probe(id: number): void {
    const peer = this.#peers.get(id);
    if (peer !== undefined && peer.awaySinceMs === undefined) this.#post(peer, peer.sent + 1, NO_PUBLICATIONS);
  }

  #sendAgain(peer: Peer): void {
    peer.sent = peer.passed;
    peer.inFlightBytes = 0;
    peer.progressMs = this.#options.monotonicMs();
    this.#send(peer);
    this.probe(peer.id);
  }

  #spreadRumour({ id: receiver, acknowledged }: Peer): void {
    const { node: sender, boot } = this.#options;
    const rumour = encodeRumour({ sender, receiver, boot, acknowledged, last: this.#lastClosed });
    for (const id of this.#peers.keys()) if (this.isConnected(id) && id !== receiver) this.#options.send(id, rumour);
  }

  cron(nowMs: number): void {
    const last = this.#lastClosed;
    for (const peer of this.#peers.values()) {
      if (peer.awaySinceMs !== undefined && nowMs - peer.awaySinceMs > AWAY_MS_MAX) this.#pass(peer, last);
      if (nowMs - peer.progressMs <= RESEND_MS) continue;
      const isLacking = peer.acknowledged < last;
      if (isLacking) this.#spreadRumour(peer);
      if (isLacking || (this.isConnected(peer.id) && this.#options.deliveredBy(peer.id) < last)) this.#sendAgain(peer);
    }
    this.#forget();
  }
}
