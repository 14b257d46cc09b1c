// Cuts long work into slices. Work is a generator that yields whenever the slice is over.

/** Work that may pause. It goes on in a later slice, after other commands have run. */
export type Work<Result = void> = Generator<void, Result, void>;

/** Units between two readings of the clock. A unit is about 10 ns. */
const CHECK_UNITS = 4096;
const UNITS_PER_MS = 100_000;

export class Pace {
  /** The slice is over. */
  isDue = false;
  readonly #monotonicMs: () => number;
  readonly #unitsPerMs: number;
  #untilMs = 0;
  /** Units until the next check, and behind it. They end a slice where the clock stands still, as in the simulation. */
  #beforeCheck = 0;
  #afterCheck = 0;

  /** Tests lower `unitsPerMs`, to get many slices from few documents. */
  constructor(monotonicMs: () => number, unitsPerMs = 2 * UNITS_PER_MS) {
    this.#monotonicMs = monotonicMs;
    this.#unitsPerMs = unitsPerMs;
  }

  begin(ms: number, nowMs = this.#monotonicMs()): void {
    this.#begin(nowMs + ms, ms * this.#unitsPerMs);
  }

  /** Begins a slice that only its work ends, so that a busy machine gives the same outcome. */
  beginCounted(ms: number): void {
    this.#begin(Infinity, ms * UNITS_PER_MS);
  }

  #begin(untilMs: number, units: number): void {
    this.isDue = false;
    this.#untilMs = untilMs;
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
    this.isDue ||= left <= 0 || this.#monotonicMs() >= this.#untilMs;
    this.#beforeCheck = CHECK_UNITS;
    this.#afterCheck = left - CHECK_UNITS;
  }
}
