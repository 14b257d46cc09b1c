// Adds up time and bytes by slot for CLUSTER SLOT-STATS. A command over several slots counts for that of its first key.
import { SLOTS } from '../../commands/cluster/slots.ts';
import type { SlotUsageApi } from '../../commands/server/watching.ts';
import { type CommandUse, slotOfUse, type Usage } from './usage.ts';

/** `keyword` enables the metric in cluster-slot-stats-enabled. */
const METRICS = [
  { name: 'cpu-usec', keyword: 'cpu', field: 'us' },
  { name: 'network-bytes-in', keyword: 'net', field: 'requestBytes' },
  { name: 'network-bytes-out', keyword: 'net', field: 'replyBytes' },
] as const;

export class SlotUsage implements SlotUsageApi {
  readonly #usage: Usage;
  metrics: ReadonlyMap<string, Float64Array> = new Map();
  #stop: (() => void) | undefined;

  constructor(usage: Usage) {
    this.#usage = usage;
  }

  /** Takes the keywords of cluster-slot-stats-enabled. Metrics that stay enabled keep their sums. */
  enable(args: readonly string[]): void {
    const enabled = METRICS.filter(({ keyword }) => args.includes(keyword) || args.includes('yes'));
    this.metrics = new Map(enabled.map(({ name }) => [name, this.metrics.get(name) ?? new Float64Array(SLOTS)]));
    this.#stop?.();
    this.#stop = enabled.length === 0 ? undefined : this.#usage.observe((use) => this.#add(use));
  }

  #add(use: CommandUse): void {
    const slot = use.isInScript ? undefined : slotOfUse(use);
    if (slot === undefined) return;
    for (const { name, field } of METRICS) {
      const sums = this.metrics.get(name);
      if (sums !== undefined) sums[slot]! += use[field];
    }
  }

  reset(): void {
    for (const sums of this.metrics.values()) sums.fill(0);
  }
}
