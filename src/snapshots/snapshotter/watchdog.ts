// Reports a fault for a snapshotter whose work stands still without an error, as on a hung mount or behind a firewall.
// Its reports go on meanwhile, so without that fault a SAVE would wait for ever, and no other one might take over.
import type { Logger } from '../../base/interfaces/logger.ts';

/** Time without an answer from any member: more than a restart or an election takes. */
const UNFED_MS = 30_000;
/** Time without progress: more than a slow store takes for a large part of an upload. */
const STALLED_MINUTES = 5;

const UNFED = "no member gives the snapshotter its log: check that it reaches the members' peer ports";
const STALLED =
  `the snapshotter has made no progress for ${STALLED_MINUTES} minutes: check whether its object store hangs, or ` +
  'restart it';

export class Watchdog {
  readonly #logger: Logger;
  /** Monotonic time since which no member answers; Infinity while one does. */
  #unfedSinceMs = Infinity;
  #position: string | undefined;
  /** Monotonic time at which the position last changed. */
  #movedMs = 0;
  isStalled = false;
  fault = '';

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  /** Updates the verdict. `position`: text that changes with each step towards a snapshot; undefined if none is due. */
  check(nowMs: number, isUnfed: boolean, position: string | undefined): void {
    this.#unfedSinceMs = isUnfed ? Math.min(this.#unfedSinceMs, nowMs) : Infinity;
    if (position === undefined || position !== this.#position) this.#movedMs = nowMs;
    this.#position = position;
    this.isStalled = nowMs - this.#movedMs >= STALLED_MINUTES * 60_000;
    const reason = nowMs - this.#unfedSinceMs >= UNFED_MS ? UNFED : this.isStalled ? STALLED : '';
    if (reason !== '' && reason !== this.fault) this.#logger.warn({ reason }, 'the snapshotter makes no progress');
    this.fault = reason;
  }
}
