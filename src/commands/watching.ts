// Interfaces of SLOWLOG and LATENCY, implemented by src/server.

export interface SlowEntry {
  readonly id: number;
  readonly atSeconds: number;
  readonly tookUs: number;
  /** Arguments as latin1; long ones are cut. */
  readonly words: readonly string[];
  readonly addr: string;
  readonly name: string;
}

export interface SlowLogApi {
  readonly length: number;
  /** Returns them newest first. */
  newest(count: number): readonly SlowEntry[];
  reset(): void;
}

export interface LatencySample {
  readonly atSeconds: number;
  readonly ms: number;
}

/** Event that has taken longer than latency-monitor-threshold at least once. */
export interface LatencyEvent {
  readonly name: string;
  /** Never empty: at most one sample a second, oldest first. */
  readonly samples: readonly LatencySample[];
  readonly highestMs: number;
}

export interface CommandHistogram {
  readonly name: string;
  readonly calls: number;
  /** Upper limits in microseconds, each with the number of calls within it. */
  readonly steps: ReadonlyArray<readonly [us: number, calls: number]>;
}

export interface LatencyApi {
  readonly isOn: boolean;
  readonly events: readonly LatencyEvent[];
  /** Forgets these events, or all; returns their number. */
  reset(names?: readonly string[]): number;
}
