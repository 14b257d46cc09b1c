// Queue of publications for the other nodes. Links may lose, repeat and reorder messages, so publications are numbered
// and kept until every connected node has acknowledged them.
//
// What must hold:
// - Numbers rise by one with each publication of this process. A node gets them in order, and again until it
//   acknowledges them.
// - The queue has at most QUEUE_BYTES_MAX beside the newest batch. Older publications are lost for nodes that lack
//   them, and the floor tells these nodes.
// - No node waits for a disconnected one. A node that was away for AWAY_MS_MAX begins anew.
import { MiB } from '../../base/limits.ts';
import { encodeBatch, type EncodedBatch, encodePublications, type Publication } from './messages.ts';

const QUEUE_BYTES_MAX = 64 * MiB;
/** Most unacknowledged bytes on their way to one node. */
const IN_FLIGHT_BYTES_MAX = 8 * MiB;
const RESEND_MS = 500;
const AWAY_MS_MAX = 10_000;

interface Batch extends EncodedBatch {
  readonly first: number;
  readonly count: number;
}

interface Peer {
  /** Last number that the node has acknowledged, and last number sent to it. */
  acknowledged: number;
  sent: number;
  inFlightBytes: number;
  /** Time of its last acknowledgement, or of the first message after an idle time. */
  progressMs: number;
  awaySinceMs: number | undefined;
}

export interface OutboundOptions {
  readonly boot: number;
  monotonicMs(): number;
  endOfTurn(callback: () => void): void;
  send(to: number, bytes: Uint8Array): void;
}

export class OutboundPublications {
  readonly #options: OutboundOptions;
  readonly #peers = new Map<number, Peer>();
  #open: Publication[] = [];
  #next = 1;
  readonly #batches: Batch[] = [];
  #bytes = 0;
  /** Publications dropped before every node had them. */
  lost = 0;

  constructor(options: OutboundOptions) {
    this.#options = options;
  }

  /** Sends the publication at the end of this turn, together with others. */
  add(publication: Publication): void {
    if (this.#peers.size === 0) return;
    if (this.#open.push(publication) === 1) this.#options.endOfTurn(this.#close);
  }

  readonly #close = (): void => {
    const count = this.#open.length;
    const { bytes, runs } = encodeBatch(this.#open);
    this.#open = [];
    this.#batches.push({ first: this.#next, count, bytes, runs });
    this.#next += count;
    this.#bytes += bytes.length;
    for (const [id, peer] of this.#peers) this.#send(id, peer);
    while (this.#bytes > QUEUE_BYTES_MAX && this.#batches.length > 1) this.#dropFirst();
  };

  #dropFirst(): void {
    const batch = this.#batches.shift()!;
    this.#bytes -= batch.bytes.length;
    const last = batch.first + batch.count - 1;
    for (const peer of this.#peers.values()) {
      if (peer.acknowledged >= last) continue;
      this.lost += last - Math.max(peer.acknowledged, batch.first - 1);
      if (peer.sent >= last) peer.inFlightBytes -= batch.bytes.length;
    }
  }

  /** Takes the connected nodes that understand publications. */
  connected(ids: readonly number[]): void {
    const nowMs = this.#options.monotonicMs();
    for (const [id, peer] of this.#peers) if (!ids.includes(id)) peer.awaySinceMs ??= nowMs;
    for (const id of ids) {
      const peer = this.#peers.get(id);
      if (peer === undefined) {
        const last = this.#next - 1;
        this.#peers.set(id, {
          acknowledged: last,
          sent: last,
          inFlightBytes: 0,
          progressMs: nowMs,
          awaySinceMs: undefined,
        });
      } else if (peer.awaySinceMs !== undefined) {
        peer.awaySinceMs = undefined;
        this.#sendAgain(id, peer);
      }
    }
  }

  acknowledged(from: number, boot: number, number: number): void {
    const peer = this.#peers.get(from);
    if (peer === undefined || boot !== this.#options.boot || number <= peer.acknowledged || number >= this.#next)
      return;
    for (const { first, count, bytes } of this.#batches) {
      const last = first + count - 1;
      if (last > peer.acknowledged && last <= number && last <= peer.sent) peer.inFlightBytes -= bytes.length;
    }
    peer.acknowledged = number;
    peer.sent = Math.max(peer.sent, number);
    peer.progressMs = this.#options.monotonicMs();
    this.#send(from, peer);
    this.#forget();
  }

  #forget(): void {
    let common = Infinity;
    for (const { acknowledged } of this.#peers.values()) common = Math.min(common, acknowledged);
    while (this.#batches.length > 0 && this.#batches[0]!.first + this.#batches[0]!.count - 1 <= common)
      this.#bytes -= this.#batches.shift()!.bytes.length;
  }

  #send(id: number, peer: Peer): void {
    if (peer.awaySinceMs !== undefined) return;
    for (const batch of this.#batches) {
      const { first, count, bytes } = batch;
      const last = first + count - 1;
      if (last <= peer.sent) continue;
      if (peer.inFlightBytes > IN_FLIGHT_BYTES_MAX) return;
      if (peer.inFlightBytes === 0) peer.progressMs = this.#options.monotonicMs();
      const floor = Math.max(peer.acknowledged + 1, this.#batches[0]!.first);
      this.#options.send(id, encodePublications(this.#options.boot, floor, first, batch));
      peer.sent = last;
      peer.inFlightBytes += bytes.length;
    }
  }

  #sendAgain(id: number, peer: Peer): void {
    peer.sent = peer.acknowledged;
    peer.inFlightBytes = 0;
    this.#send(id, peer);
  }

  cron(nowMs: number): void {
    for (const [id, peer] of this.#peers) {
      if (peer.awaySinceMs !== undefined) {
        if (nowMs - peer.awaySinceMs > AWAY_MS_MAX) this.#peers.delete(id);
      } else if (peer.sent > peer.acknowledged && nowMs - peer.progressMs > RESEND_MS) this.#sendAgain(id, peer);
    }
    this.#forget();
  }
}
