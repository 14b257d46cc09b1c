// Meter of how long one thread's event loop was blocked. Real: src/platform/stall-watch.ts. Simulations have none.

export interface StallMeter {
  /** Longest stall in ms since the start or the last `reset`; 0 if there was none. */
  readonly stallMsMax: number;
  reset(): void;
}

/** Meters of a node's two threads; the engine thread reads both. */
export interface NodeStalls {
  readonly engine: StallMeter;
  readonly consensus: StallMeter;
}
