// Gives each life of a node timeouts of its own, and lets suspended machines stop their clocks. Reads by a quorum must
// depend on neither, and the lease only on running clocks. The usual checks of reads and leases show that.
import { Prng } from '../../src/base/prng.ts';
import { defaultValues } from '../../src/server/config/directives.ts';
import type { FaultKind } from './faults.ts';
import type { RunOptions, RunResult, Timing } from './simulator.ts';
import { Violation } from './trace.ts';

/**
 * Reads of a run. default: those of the product's default, and clocks stop. lease: clocks run. stopped-lease: clocks
 * stop under the lease, which breaks its assumption, so stale reads are counted and fail no run.
 */
export const CLOCKS_MODES = ['default', 'lease', 'stopped-lease'] as const;
export type ClocksMode = (typeof CLOCKS_MODES)[number];

/** Rules that a stale read violates. */
export const STALE = ['linearizability', 'session order', 'WATCH', 'monotonic reads', 'real time'];
export const STALE_RUNS = 'runs with a stale read';

/** Options that only size, trace or shrink a run. With any other, the seed chooses no mode. */
const ORDINARY_OPTIONS = ['seed', 'until', 'nodes', 'onTrace', 'without', 'membership', 'snapshots', 'workload'];
const ORDINARY_SHARE = 1 / 3;
const FAULTS: readonly FaultKind[] = ['suspend', 'hasty-restart'];
/**
 * Options for half of the runs that name their mode. A stale read needs a write on another leader during the suspension,
 * for which dense faults seldom leave time.
 */
const FOCUSED: Partial<RunOptions> = {
  faults: [...FAULTS, 'transfer', 'slow-link'],
  faultGapMs: 1200,
  fatalRecords: false,
  filling: false,
  snapshotDamage: false,
};
/** Every heartbeat interval stays below every election timeout, as the manual asks. */
const TICKS_MS = [10, 20, 25];
/** Factors on the run's election timeout. */
const STRETCHES = [1, 1, 2, 4];
/** Two clocks drift apart by up to 3 %. */
const DRIFT_SHARE = 0.04;

function drawnMode(options: RunOptions): ClocksMode | false {
  const prng = new Prng(options.seed, 1281);
  const isOrdinary = Object.keys(options).every((name) => ORDINARY_OPTIONS.includes(name));
  return isOrdinary && prng.chance(ORDINARY_SHARE) && prng.pick(['default', 'lease'] as const);
}

/** Returns the options with the mode that the seed chooses, and with the reads of that mode. */
export function withClocks(options: RunOptions): RunOptions {
  const clocks = options.clocks ?? drawnMode(options);
  if (clocks === false) return options;
  const readConsistency = clocks === 'default' ? defaultValues()['read-consistency'] : 'lease';
  const isFocused = options.clocks !== undefined && new Prng(options.seed, 1280).chance(0.5);
  return { ...(isFocused && FOCUSED), ...options, clocks, timing: { ...options.timing, readConsistency } };
}

/** Returns the result of a run, in which a stale read is no failure if the run has asked for one. */
export function withStaleReadCounted({ clocks }: RunOptions, result: RunResult): RunResult {
  const { failure, counts } = result;
  if (clocks !== 'stopped-lease' || !(failure instanceof Violation) || !STALE.includes(failure.rule)) return result;
  return { ...result, failure: undefined, counts: { ...counts, [STALE_RUNS]: 1 } };
}

export class MemberClocks {
  readonly #seed: number;
  readonly #timing: Timing;
  readonly enabled: boolean;
  /** True if the clocks of a suspended machine stop. Otherwise it is only paused. */
  readonly stop: boolean;
  /** True if leases may overlap, so that only the clients' replies can be judged. */
  readonly breaksLease: boolean;

  constructor({ seed, clocks = false }: RunOptions, timing: Timing) {
    this.#seed = seed;
    this.#timing = timing;
    this.enabled = clocks !== false;
    this.stop = this.enabled && clocks !== 'lease';
    this.breaksLease = clocks === 'stopped-lease';
  }

  /** Kinds of faults that the run has beside those of its seed. */
  get faults(): readonly FaultKind[] {
    return this.enabled ? FAULTS : [];
  }

  get electionMsMax(): number {
    return this.#timing.electionTicks * this.#timing.tickMs * (this.enabled ? STRETCHES.at(-1)! : 1);
  }

  timingOf(node: number, life: number): Timing {
    const timing = this.#timing;
    if (!this.enabled) return timing;
    const prng = new Prng(this.#seed, 1282 + node * 100_000 + life);
    const electionMs = timing.electionTicks * timing.tickMs * prng.pick(STRETCHES);
    const tickMs = prng.pick(TICKS_MS);
    const leaseDriftMs = Math.ceil(DRIFT_SHARE * electionMs);
    return { ...timing, tickMs, electionTicks: Math.round(electionMs / tickMs), leaseDriftMs };
  }
}
