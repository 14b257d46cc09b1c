// Cuts long work into slices. Work is a generator that yields whenever the slice is over.

/** Work that may pause. It goes on in a later slice, after other commands have run. */
export type Work<Result = void> = Generator<void, Result, void>;

/** Returns work that has its result already. */
export function* ready<Result>(result: Result): Work<Result> {
  return result;
}

/** Units between two readings of the clock. A unit is about 10 ns. */
const CHECK_UNITS = 4096;
const UNITS_PER_MS = 100_000;

export class Pace {
  /** The slice is over. */
  isDue = false;
  readonly #monotonicMs: () => number;
  readonly #unitsPerMs: number;
  #beganMs = 0;
  #lengthMs = 0;
  /** Units until the next check, and behind it. They end a slice where the clock stands still, as in the simulation. */
  #beforeCheck = 0;
  #afterCheck = 0;

  /** Tests lower `unitsPerMs`, to get many slices from few documents. */
  constructor(monotonicMs: () => number, unitsPerMs = 2 * UNITS_PER_MS) {
    this.#monotonicMs = monotonicMs;
    this.#unitsPerMs = unitsPerMs;
  }

  begin(ms: number, nowMs = this.#monotonicMs()): void {
    this.#beganMs = nowMs;
    this.#lengthMs = ms;
    this.#allow(ms * this.#unitsPerMs);
  }

  /** Lets the present slice last this long from its beginning, for work that a pause would set back. */
  extend(ms: number): void {
    if (ms <= this.#lengthMs) return;
    this.#allow(Math.max(0, this.#beforeCheck + this.#afterCheck) + (ms - this.#lengthMs) * this.#unitsPerMs);
    this.#lengthMs = ms;
  }

  #allow(units: number): void {
    this.isDue = false;
    this.#beforeCheck = Math.min(Math.ceil(units), CHECK_UNITS);
    this.#afterCheck = units - this.#beforeCheck;
  }

  /** Counts work that was done. Returns `isDue`. */
  spend(units: number): boolean {
    this.#beforeCheck -= units;
    if (this.#beforeCheck <= 0) this.#check();
    return this.isDue;
  }

  #check(): void {
    const left = this.#afterCheck + this.#beforeCheck;
    this.isDue ||= left <= 0 || this.#monotonicMs() >= this.#beganMs + this.#lengthMs;
    this.#beforeCheck = CHECK_UNITS;
    this.#afterCheck = left - CHECK_UNITS;
  }
}
