// Judges the service during a fault: with one sick node, clients of the others are served within five seconds, then with
// a median write within twice the usual one, and the sick node says that it is sick.
//
// The machine that runs the test may stall too. A breach that its own measured delays explain is undecided.
import { greatest } from '../../base/extremes.ts';
import type { ServiceLine } from './history-file.ts';
import { quantile } from './run-summary.ts';

export const GAP_MS_MAX = 5000;
/** Length of the time over which a median is taken. */
export const WINDOW_MS = 2000;
const MEDIAN_RATIO_MAX = 2;
/** Time from which a sync of the machine counts as a stall. */
const STALL_MS = 250;
/** Median sync of the machine from which a slow disk may no longer stand out among the others. */
const SLOW_MACHINE_MS = 20;

/** Time from a request to its acknowledgement, or any other span. */
export interface Interval {
  readonly fromMs: number;
  readonly toMs: number;
}

/** Acknowledged writes of one client, in order. */
export type Writes = readonly Interval[];

export interface Recording {
  readonly fault: Interval;
  /** Times without any fault, just before this one or after it. The slowest counts as usual. */
  readonly baselines: readonly Interval[];
  readonly healthy: readonly Writes[];
  readonly sick: Writes;
  /** Synced writes of the chaos process itself, which no fault touches. */
  readonly machine: Writes;
  /** True if the node must say that it is sick even while it serves its own clients. */
  readonly mustSay: boolean;
  readonly said: ServiceLine['said'];
}

/** Returns undefined if no write was acknowledged in that time. */
function medianMs(writes: Writes, { fromMs, toMs }: Interval): number | undefined {
  const within = writes.filter((write) => write.toMs > fromMs && write.toMs <= toMs);
  return quantile(Float64Array.from(within, (write) => write.toMs - write.fromMs).sort(), 0.5);
}

export function longestGapMs(writes: Writes, { fromMs, toMs }: Interval): number {
  const times = [fromMs, ...writes.map((write) => write.toMs).filter((ms) => ms > fromMs && ms < toMs), toMs];
  return greatest(times.map((ms, i) => ms - (times[i - 1] ?? ms)));
}

const overlapMs = (a: Interval, b: Interval): number =>
  Math.max(0, Math.min(a.toMs, b.toMs) - Math.max(a.fromMs, b.fromMs));

/** Returns for how long the machine has stalled during the fault, by its own synced writes. */
export const stalledMsOf = (machine: Writes, fault: Interval): number =>
  machine
    .filter(({ fromMs, toMs }) => toMs - fromMs >= STALL_MS)
    .reduce((sum, write) => sum + overlapMs(write, fault), 0);

const rounded = (ms: number): number => Math.round(ms * 10) / 10;

/** Judges the gaps of the whole fault, and the medians of its last WINDOW_MS. */
export function judgeService({ fault, baselines, healthy, sick, machine, mustSay, said }: Recording): ServiceLine {
  const window = { fromMs: fault.toMs - WINDOW_MS, toMs: fault.toMs };
  const medians = (writes: Writes): { nowMs: number; usualMs: number; ratio: number } => {
    const nowMs = medianMs(writes, window) ?? Infinity;
    const usualMs = greatest(
      baselines.map((baseline) => medianMs(writes, baseline) ?? 0),
      0,
    );
    return { nowMs, usualMs, ratio: nowMs === Infinity ? Infinity : nowMs / usualMs };
  };
  const gapMs = greatest(healthy.map((writes) => longestGapMs(writes, fault)));
  const worst = healthy.map(medians).reduce((a, b) => (b.ratio > a.ratio ? b : a));
  const own = medians(machine);
  const stalledMs = stalledMsOf(machine, fault);
  const isSickUnserved = longestGapMs(sick, { fromMs: fault.toMs - GAP_MS_MAX, toMs: fault.toMs }) >= GAP_MS_MAX - 1;
  const breaches = [
    gapMs > GAP_MS_MAX && {
      text: `a healthy node took no write for ${(gapMs / 1000).toFixed(1)} s`,
      isExplained: gapMs - stalledMs <= GAP_MS_MAX,
    },
    worst.ratio > MEDIAN_RATIO_MAX && {
      text:
        worst.nowMs === Infinity
          ? 'a healthy node took no write at the end'
          : `the median write of a healthy node took ${rounded(worst.nowMs)} ms, and usually ${rounded(worst.usualMs)} ms`,
      isExplained: worst.usualMs === 0 || worst.ratio <= MEDIAN_RATIO_MAX * own.ratio,
    },
    said === undefined &&
      (mustSay || isSickUnserved) && {
        text: 'the node has not logged that it is sick, and its /ready is 200',
        isExplained: stalledMs > WINDOW_MS || own.nowMs > SLOW_MACHINE_MS,
      },
  ].filter((breach) => breach !== false);
  const certain = breaches.filter(({ isExplained }) => !isExplained);
  return {
    verdict: certain.length > 0 ? 'broken' : breaches.length > 0 ? 'undecided' : 'kept',
    breaches: (certain.length > 0 ? certain : breaches).map(({ text }) => text),
    gapMs: rounded(gapMs),
    ...(worst.nowMs === Infinity ? {} : { medianMs: rounded(worst.nowMs) }),
    usualMs: rounded(worst.usualMs),
    sickGapMs: rounded(longestGapMs(sick, fault)),
    ...(said === undefined ? {} : { said }),
  };
}
