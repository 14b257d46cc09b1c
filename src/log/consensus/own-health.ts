// Measures this node's disk and its engine thread, at each tick of consensus. sickness.ts acts on the results.
//
// What must hold:
// - [pause-is-no-hang] Durations are counted in ticks, so a pause of the whole process adds nothing to them.
// - [records-may-take-long] An engine that computes a logged record is not stuck: every member must compute it too.
// - [busy-is-not-sick] An engine that goes from one command to the next is in no long read, however long its turn
//   takes. Its clients would keep the next leader just as busy.
import type { ApplyHistory, EngineActivity } from '../../base/interfaces/apply-marks.ts';
import type { SyncCounts } from '../../base/interfaces/log-store.ts';

/** Time without a sync after which the last ones no longer say anything about the disk. */
const SYNCS_KNOWN_MS = 10_000;
/** Silence of the engine up to which the system is not asked about it. The engine beats every 50 ms. */
const SILENCE_MS_USUAL = 150;
/**
 * Work after a wait of the engine from which the sum of its waits shrinks. It does so gradually, so that members with
 * equally slow tiers report similar sums.
 */
const CALM_MS = 300;

export class DiskHealth {
  readonly #syncs: SyncCounts | undefined;
  readonly #tickMs: number;
  #ended = 0;
  #delayMs = 0;
  #meanMs = 0;
  #idleMs = 0;
  #wasPending = false;
  /** Age of the sync that is under way. */
  pendingMs = 0;

  constructor(syncs: SyncCounts | undefined, tickMs: number) {
    this.#syncs = syncs;
    this.#tickMs = tickMs;
  }

  /** Time of the latest syncs. A pending one counts with its age. */
  get syncMs(): number {
    return Math.round(Math.max(this.#meanMs, this.pendingMs));
  }

  /** Returns the number of syncs that have ended since the last tick. */
  tick(): number {
    if (this.#syncs === undefined) return 0;
    const { ended, delayMs, isPending } = this.#syncs;
    const count = ended - this.#ended;
    this.pendingMs = count === 0 && isPending && this.#wasPending ? this.pendingMs + this.#tickMs : 0;
    this.#idleMs = count === 0 ? this.#idleMs + this.#tickMs : 0;
    if (count > 0) this.#meanMs = (delayMs - this.#delayMs) / count;
    else if (this.#idleMs >= SYNCS_KNOWN_MS) this.#meanMs = 0;
    this.#ended = ended;
    this.#delayMs = delayMs;
    this.#wasPending = isPending;
    return count;
  }
}

export interface EngineHealthOptions {
  readonly marks?: Pick<ApplyHistory, 'engine'> | undefined;
  readonly engineActivity?: (() => EngineActivity) | undefined;
  readonly tickMs: number;
}

export class EngineHealth {
  readonly #options: EngineHealthOptions;
  readonly #hungMs: number;
  #seen: ApplyHistory['engine'] | undefined;
  #silentMs = 0;
  #blockedMs = 0;
  /** Time for which the engine's loop has turned without applying the entries that it has. */
  #unappliedMs = 0;
  /** Sum of the waits that have come one after the other, as with a slow tier, and the time since the last. */
  #waitsMs = 0;
  #calmMs = 0;
  /** Time for which the engine has computed one thing other than a logged record, such as a read. */
  readingMs = 0;

  /** `hungMs`: time from which the engine counts as stuck. */
  constructor(options: EngineHealthOptions, hungMs: number) {
    this.#options = options;
    this.#hungMs = hungMs;
  }

  /** Age of the engine's present wait for something, most likely a disk. */
  get waitMs(): number {
    return Math.max(this.#blockedMs, this.#unappliedMs);
  }

  /** Time for which the engine has waited, in one piece or again and again. */
  get stuckMs(): number {
    return Math.max(this.waitMs, this.#waitsMs);
  }

  /** `delivered`: last entry that the engine should apply by itself; 0 while it waits for a snapshot. */
  tick(delivered: number): void {
    const { marks, engineActivity, tickMs } = this.#options;
    const now = marks?.engine;
    const seen = this.#seen;
    this.#seen = now;
    // An engine that has not started yet is merely not ready.
    if (now === undefined || seen === undefined || now.beats === 0) return;
    const hasApplied = now.index !== seen.index || now.record !== seen.record;
    this.#silentMs = hasApplied || now.beats !== seen.beats ? 0 : this.#silentMs + tickMs;
    if (this.#silentMs === 0) this.#blockedMs = 0;
    if (this.#silentMs === 0 || now.served !== seen.served) this.readingMs = 0;
    if (hasApplied || now.index > delivered || delivered === 0) this.#unappliedMs = 0;
    else if (this.#silentMs <= SILENCE_MS_USUAL) this.#unappliedMs += tickMs;
    const activity = this.#silentMs <= SILENCE_MS_USUAL ? undefined : (engineActivity?.() ?? 'computing');
    if (activity === 'blocked') {
      this.#waited(this.#blockedMs === 0 ? SILENCE_MS_USUAL : tickMs);
      this.#blockedMs += tickMs;
    } else {
      // A follower that nobody uses lets entries lie for one tick.
      this.#waited(this.#silentMs === 0 && this.#unappliedMs > tickMs ? tickMs : 0);
    }
    if (activity !== 'computing') return;
    this.#blockedMs = 0;
    if (!now.isApplying) this.readingMs += tickMs;
  }

  #waited(ms: number): void {
    const { tickMs } = this.#options;
    this.#calmMs = ms > 0 ? 0 : this.#calmMs + tickMs;
    const sumMs = this.#waitsMs + (this.#calmMs >= CALM_MS ? -2 * tickMs : ms);
    // The room above the limit keeps the trouble from coming and going with each short calm.
    this.#waitsMs = Math.max(0, Math.min(sumMs, 1.25 * this.#hungMs));
  }
}
