// Times the log's syncs, and decides whether the next one may hold the consensus thread. On a fast disk that saves two
// switches between threads. On a slow one it would delay heartbeats, read indexes and the commit of other entries.
import { must } from '../../base/assert.ts';
import { KiB } from '../../base/limits.ts';
import type { SyncCounts } from '../../base/interfaces/log-store.ts';

/** Delay above which a sync is slow. A busy machine often takes the processor away for half as long. */
const SLOW_MS = 8;
/** Speed below which a large write counts as delayed: 50 MB a second. */
const BYTES_PER_MS = 50 * KiB;
/**
 * Multiple of a slow sync's delay for which syncs stay off the thread. A disk that is slow only now and then can
 * therefore hold the thread for about a tenth of the time at most.
 */
const WARY_FACTOR = 10;
const WARY_MS_MAX = 60_000;

export class SyncMeter implements SyncCounts {
  ended = 0;
  delayMs = 0;
  /** Start of the sync that is under way. */
  #begunMs: number | undefined;
  /** Set from a slow sync until a fast one ends after this time. */
  #waryUntilMs: number | undefined;

  get isPending(): boolean {
    return this.#begunMs !== undefined;
  }

  get isSlow(): boolean {
    return this.#waryUntilMs !== undefined;
  }

  begin(nowMs: number): void {
    this.#begunMs = nowMs;
  }

  /** Forgets the sync that is under way, if any. The time until an error says nothing about the disk's speed. */
  fail(): void {
    this.#begunMs = undefined;
  }

  end(nowMs: number, bytes: number): void {
    const delayMs = Math.max(0, nowMs - must(this.#begunMs) - bytes / BYTES_PER_MS);
    this.#begunMs = undefined;
    this.ended++;
    this.delayMs += delayMs;
    const untilMs = this.#waryUntilMs ?? 0;
    if (delayMs > SLOW_MS) this.#waryUntilMs = Math.max(untilMs, nowMs + Math.min(WARY_MS_MAX, WARY_FACTOR * delayMs));
    else if (nowMs >= untilMs) this.#waryUntilMs = undefined;
  }
}
