// Clock of a real node. Both threads must agree on monotonicMs(), since the engine judges leases that consensus writes.
// performance.now() is cheap, but counts from its thread's start. So each thread measures its offset to the system's
// monotonic clock (process.hrtime) once.
import { performance } from 'node:perf_hooks';
import { assert } from '../base/assert.ts';
import type { Clock, Timer } from '../base/interfaces/clock.ts';

/** Longest delay of setTimeout, which treats longer ones as 1 ms. */
const DELAY_MS_MAX = 0x7fff_ffff;
/** Most time by which `extendTurn` delays the end of a turn: enough to accept about a hundred connections. */
const EXTENSION_MS_MAX = 8;

export class NodeClock implements Clock {
  readonly #offsetMs = measureOffsetMs();
  #lastMs = performance.now() + this.#offsetMs;
  /** Callbacks that wait for the end of an extended turn; undefined in any other turn. */
  #held: Array<() => void> | undefined;
  #extendedUntilMs = 0;
  /** True if `extendTurn` was called in the present poll of the sockets. */
  #pollsAgain = false;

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
    setImmediate(this.#runOrHold, callback);
  }

  readonly #runOrHold = (callback: () => void): void => {
    if (this.#held === undefined) callback();
    else this.#held.push(callback);
  };

  /**
   * Polls the sockets once more before this turn ends. Call it for each accepted connection: libuv accepts only one in
   * a poll, so a node whose turns are long would take minutes for thousands that wait.
   */
  extendTurn(): void {
    this.#pollsAgain = true;
    if (this.#held !== undefined) return;
    this.#held = [];
    this.#extendedUntilMs = this.monotonicMs() + EXTENSION_MS_MAX;
    setImmediate(this.#afterPoll, this.#held);
  }

  readonly #afterPoll = (held: ReadonlyArray<() => void>): void => {
    const goesOn = this.#pollsAgain && this.monotonicMs() < this.#extendedUntilMs;
    this.#pollsAgain = false;
    if (goesOn) return void setImmediate(this.#afterPoll, held);
    this.#held = undefined;
    for (const callback of held) callback();
  };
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
