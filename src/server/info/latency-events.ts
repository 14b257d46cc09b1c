// Keeps the latency monitor's samples: events longer than latency-monitor-threshold, one a second of each kind.
import type { LatencyEvent, LatencyApi, LatencySample } from '../../commands/server/watching.ts';

/** Samples of a kind, as in Redis. */
const SAMPLES_MAX = 160;

export type LatencyKind = 'command' | 'fast-command' | 'aof-fsync-always';

interface Series {
  readonly samples: LatencySample[];
  highestMs: number;
}

export class LatencyEvents implements LatencyApi {
  readonly #series = new Map<LatencyKind, Series>();
  readonly #thresholdMs: () => number;
  readonly #wallMs: () => number;

  constructor(thresholdMs: () => number, wallMs: () => number) {
    this.#thresholdMs = thresholdMs;
    this.#wallMs = wallMs;
  }

  get isOn(): boolean {
    return this.#thresholdMs() > 0;
  }

  get events(): readonly LatencyEvent[] {
    return Array.from(this.#series, ([name, { samples, highestMs }]) => ({ name, samples, highestMs }));
  }

  took(kind: LatencyKind, elapsedMs: number): void {
    const ms = Math.floor(elapsedMs);
    if (!this.isOn || ms < this.#thresholdMs()) return;
    const atSeconds = Math.floor(this.#wallMs() / 1000);
    let series = this.#series.get(kind);
    if (series === undefined) this.#series.set(kind, (series = { samples: [], highestMs: 0 }));
    series.highestMs = Math.max(series.highestMs, ms);
    const { samples } = series;
    const last = samples.at(-1);
    if (last?.atSeconds === atSeconds) samples.pop();
    samples.push({ atSeconds, ms: last?.atSeconds === atSeconds ? Math.max(last.ms, ms) : ms });
    if (samples.length > SAMPLES_MAX) samples.shift();
  }

  reset(names?: readonly string[]): number {
    const wanted = names?.map((name) => name.toLowerCase());
    let count = 0;
    for (const kind of [...this.#series.keys()])
      if (wanted?.includes(kind) ?? true) count += Number(this.#series.delete(kind));
    return count;
  }
}
