// Time and timers. Real: src/platform/node-clock.ts. Simulations have their own.

export interface Timer {
  cancel(): void;
}

export interface Clock {
  /** Returns the wall clock in whole milliseconds since the epoch. May jump in either direction. */
  wallMs(): number;
  /**
   * Returns monotonic milliseconds with a fraction. Both threads of a node have the same origin; it is unrelated to the
   * wall clock.
   */
  monotonicMs(): number;
  /** Runs `callback` once, no sooner than `delayMs` from now. */
  after(delayMs: number, callback: () => void): Timer;
  /** Runs `callback` at the end of this turn of the event loop, after all available input has been read. */
  endOfTurn(callback: () => void): void;
}
