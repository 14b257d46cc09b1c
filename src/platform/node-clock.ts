// Clock of a real node. Both threads must agree on monotonicMs(), since the engine judges leases that consensus writes.
// performance.now() is cheap, but counts from its thread's start. So each thread measures its offset to the system's
// monotonic clock (process.hrtime) once.
import { performance } from 'node:perf_hooks';
import { assert } from '../base/assert.ts';
import type { Clock, Timer } from '../base/interfaces/clock.ts';

/** Longest delay of setTimeout, which treats longer ones as 1 ms. */
const DELAY_MS_MAX = 0x7fff_ffff;

export class NodeClock implements Clock {
  readonly #offsetMs = measureOffsetMs();
  #lastMs = performance.now() + this.#offsetMs;

  wallMs(): number {
    return Date.now();
  }

  monotonicMs(): number {
    return (this.#lastMs = performance.now() + this.#offsetMs);
  }

  /**
   * Last value of monotonicMs(): enough for callers that need only seconds, in a thread that reads the clock all the
   * time.
   */
  get lastMonotonicMs(): number {
    return this.#lastMs;
  }

  after(delayMs: number, callback: () => void): Timer {
    assert(delayMs <= DELAY_MS_MAX, () => `a timer of ${delayMs} ms exceeds the maximum delay`);
    return new NodeTimer(delayMs, callback);
  }

  endOfTurn(callback: () => void): void {
    setImmediate(callback);
  }
}

/**
 * Timer that never fires early, as setTimeout may by a millisecond: it counts whole ones from the loop's last update.
 */
class NodeTimer implements Timer {
  readonly #callback: () => void;
  readonly #dueMs: number;
  #handle: NodeJS.Timeout;

  constructor(delayMs: number, callback: () => void) {
    this.#callback = callback;
    this.#dueMs = performance.now() + delayMs;
    this.#handle = setTimeout(this.#fire, delayMs);
  }

  readonly #fire = (): void => {
    const leftMs = this.#dueMs - performance.now();
    if (leftMs > 0) this.#handle = setTimeout(this.#fire, Math.ceil(leftMs));
    else this.#callback();
  };

  cancel(): void {
    clearTimeout(this.#handle);
  }
}

/** Returns the offset of the closest pair of readings, which no preemption fell between. */
function measureOffsetMs(): number {
  let best = 0;
  let bestGapMs = Infinity;
  for (let i = 0; i < 16; i++) {
    const beforeMs = performance.now();
    const [seconds, nanoseconds] = process.hrtime();
    const gapMs = performance.now() - beforeMs;
    if (gapMs >= bestGapMs) continue;
    bestGapMs = gapMs;
    best = seconds * 1000 + nanoseconds / 1e6 - (beforeMs + gapMs / 2);
  }
  return best;
}
