// StallMeter of a real node: Node's event loop delay monitor, a libuv timer that records when it fires late. Its
// histogram is shared memory under a lock, so a clone posted to another thread is the same one.
//
// What must hold: the watching thread keeps a reference to the histogram, or the monitor stops.
//
// The true stall is up to `resolutionMs` longer than the value read. A stall in the first `resolutionMs` after a reset
// is missed, since the first firing only starts the measurement. At 5 ms the timer costs 0.4 % of a core per thread,
// and wakes idle machines.
import { monitorEventLoopDelay, type Histogram } from 'node:perf_hooks';
import type { StallMeter } from '../base/interfaces/stall-meter.ts';

const NS_PER_MS = 1e6;

/** Watches the calling thread's event loop. The histogram may be posted to another thread. */
export function watchStalls(resolutionMs: number): Histogram {
  const histogram = monitorEventLoopDelay({ resolution: resolutionMs });
  histogram.enable();
  return histogram;
}

/** Reads the histogram of `watchStalls`, on any thread. */
export class StallWatch implements StallMeter {
  readonly #histogram: Histogram;
  readonly #resolutionMs: number;

  constructor(histogram: Histogram, resolutionMs: number) {
    this.#histogram = histogram;
    this.#resolutionMs = resolutionMs;
  }

  get stallMsMax(): number {
    if (this.#histogram.count === 0) return 0;
    return Math.max(0, this.#histogram.max / NS_PER_MS - this.#resolutionMs);
  }

  reset(): void {
    this.#histogram.reset();
  }
}
