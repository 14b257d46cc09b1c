// Chunks of snapshots for observers, which the engine reads. Owns the pace.
//
// What must hold:
// - [chunks-paced] All observers together get `snapshotBytesPerSecond`, and each has one request under way, so that
//   they overload neither disk, network nor threads. Raft does not wait for them: they have connections of their own.
import type { Clock } from '../../base/interfaces/clock.ts';
import type { ConsensusLink } from '../../base/interfaces/link.ts';
import type { ObserverTransport } from '../../base/interfaces/observers.ts';
import {
  type ChunkAnswer,
  type ChunkRequest,
  SNAPSHOT_BYTES_PER_SECOND,
} from '../../base/interfaces/snapshot-chunks.ts';

export interface ChunkServerOptions {
  readonly observers: ObserverTransport;
  readonly link: ConsensusLink;
  readonly clock: Clock;
  readonly isHalted: () => boolean;
  readonly snapshotBytesPerSecond?: number | undefined;
}

export class ChunkServer {
  readonly #options: ChunkServerOptions;
  /** Observers that wait for an answer. */
  readonly #asking = new Set<number>();
  /** Time at which all chunks requested so far fit the limit of bytes per second. */
  #paidMs = 0;

  constructor(options: ChunkServerOptions) {
    this.#options = options;
  }

  ask(observer: number, request: ChunkRequest): void {
    const { clock, link, isHalted, snapshotBytesPerSecond = SNAPSHOT_BYTES_PER_SECOND } = this.#options;
    this.#asking.add(observer);
    const now = clock.monotonicMs();
    const startMs = Math.max(now, this.#paidMs);
    // Reserves time for the largest possible answer, so that simultaneous requests are served one after another.
    this.#paidMs = startMs + (1000 * request.bytesMax) / snapshotBytesPerSecond;
    clock.after(startMs - now, () => {
      if (this.#asking.has(observer) && !isHalted()) link.send({ type: 'chunk-asked', id: observer, request });
    });
  }

  /** Passes on the engine's answer. */
  answered(observer: number, answer: ChunkAnswer): void {
    if (this.#asking.delete(observer)) this.#options.observers.answerChunk(observer, answer);
  }

  gone(observer: number): void {
    this.#asking.delete(observer);
  }
}
