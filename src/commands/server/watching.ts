// Interfaces of COMMANDLOG, SLOWLOG, LATENCY, HOTKEYS and CLUSTER SLOT-STATS, implemented by src/server.

export const COMMAND_LOG_TYPES = ['slow', 'large-request', 'large-reply'] as const;
export type CommandLogType = (typeof COMMAND_LOG_TYPES)[number];

export interface CommandLogEntry {
  readonly id: number;
  readonly atSeconds: number;
  /** Microseconds in the slow log, bytes in the others. */
  readonly amount: number;
  /** Arguments as latin1; long ones are cut. */
  readonly args: readonly string[];
  readonly addr: string;
  readonly name: string;
}

export interface CommandLogApi {
  readonly length: number;
  /** Returns them newest first. */
  newest(count: number): readonly CommandLogEntry[];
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
  readonly buckets: ReadonlyArray<readonly [us: number, calls: number]>;
}

export interface LatencyApi {
  readonly isOn: boolean;
  readonly events: readonly LatencyEvent[];
  /** Forgets these events, or all; returns their number. */
  reset(names?: readonly string[]): number;
}

export interface HotKeysOptions {
  readonly byCpu: boolean;
  readonly byNet: boolean;
  /** Keys to report. */
  readonly count: number;
  /** 0: until it is stopped. */
  readonly seconds: number;
  /** Number of commands for each one that is looked at. */
  readonly sampleRatio: number;
  /** Undefined: all slots. */
  readonly slots: ReadonlySet<number> | undefined;
}

export interface WeightedKey {
  /** Name as latin1. */
  readonly key: string;
  readonly weight: number;
}

interface Cost {
  readonly us: number;
  /** Bytes of requests and replies. */
  readonly bytes: number;
}

export interface HotKeysReport {
  readonly options: HotKeysOptions;
  /** Costs of all commands with keys, of those in the selected slots, and of the sample of these. */
  readonly all: Cost;
  readonly selected: Cost;
  readonly sampled: Cost;
  /** Bytes given to keys: those of the sample, without the remainders of splitting them. */
  readonly keysBytes: number;
  readonly startedMs: number;
  readonly durationMs: number;
  /** Processor time of the whole process meanwhile. */
  readonly cpu: { readonly userMs: number; readonly systemMs: number };
  readonly keysByCpu: readonly WeightedKey[];
  readonly keysByNet: readonly WeightedKey[];
}

export interface HotKeysApi {
  readonly isActive: boolean;
  /** Starts a search. None may be active. */
  start(options: HotKeysOptions): void;
  stop(): void;
  /** Forgets the last search. */
  reset(): void;
  /** Returns the results of the active search, or of the last one. */
  report(): HotKeysReport | undefined;
}

export interface SlotUsageApi {
  /** Enabled metrics by their names in CLUSTER SLOT-STATS, each with a sum for every slot. */
  readonly metrics: ReadonlyMap<string, Float64Array>;
  reset(): void;
}
