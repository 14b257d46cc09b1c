// Log time: the time with which the leader stamps entries and by which it judges expiry. It is the wall clock if that
// is ahead of the last entry; if the wall clock has jumped back, log time continues by the monotonic clock, so it never
// stands still. The leader's engine uses one clock for stamps and reads: two threads would disagree on whether a key
// has expired while a message is between them.
//
// What must hold:
// - Only a leader's stamps move log time. Reading this clock has no effect, whatever the wall clock says.
// - Log time is at most CLOCK_AHEAD_MS_MAX ahead of a majority's clocks, unless the log already is: a leader with a
//   wrong clock deletes no key that has time left.
// - Log time is never behind a majority's clocks: keys would age suddenly when a leader with a right clock takes over.

export interface ClockReadings {
  wallMs(): number;
  monotonicMs(): number;
}

/** Clocks of the members, less this node's monotonic clock, in ms, so that they advance without updates. */
export interface MajorityClocks {
  /** Time that a majority's clocks have reached, this node's counted as if it had too; Infinity while unknown. */
  readonly withThisMs: number;
  /** Time that the clocks of a majority without this node have reached; −Infinity while unknown. */
  readonly ofOthersMs: number;
}

/**
 * Most that log time may be ahead of a majority's clocks; a key may expire this much too early. Longer than a message
 * between nodes takes, unless the machine is overloaded.
 */
export const CLOCK_AHEAD_MS_MAX = 1000;

export class LogClock {
  readonly #clock: ClockReadings;
  /** Newest log time known, and the monotonic time at which it was valid. */
  #baseMs = 0;
  #baseAtMs = 0;
  /** Last clocks from consensus (peer-clocks.ts). */
  #majority: MajorityClocks = { withThisMs: Infinity, ofOthersMs: -Infinity };

  constructor(clock: ClockReadings) {
    this.#clock = clock;
    this.#baseAtMs = clock.monotonicMs();
  }

  /** Returns the log time in whole milliseconds since the epoch. A caller that has just read the clock passes that. */
  nowMs(monotonic = this.#clock.monotonicMs()): number {
    const continued = this.#baseMs + Math.floor(monotonic - this.#baseAtMs);
    const wall = this.#clock.wallMs();
    const { withThisMs, ofOthersMs } = this.#majority;
    const most = monotonic + withThisMs + CLOCK_AHEAD_MS_MAX;
    const least = monotonic + ofOthersMs;
    return Math.max(continued, wall > most ? Math.floor(most) : wall < least ? Math.floor(least) : wall);
  }

  /** Notes a leader's stamp; log time continues from there if it is ahead. */
  observe(timeMs: number): void {
    const monotonic = this.#clock.monotonicMs();
    if (timeMs > this.#baseMs + Math.floor(monotonic - this.#baseAtMs)) {
      this.#baseMs = timeMs;
      this.#baseAtMs = monotonic;
    }
  }

  follow(majority: MajorityClocks): void {
    this.#majority = majority;
  }

  /** How far the wall clock is ahead of a majority's clocks; negative if behind, 0 while they are unknown. */
  get aheadMs(): number {
    const { withThisMs, ofOthersMs } = this.#majority;
    if (withThisMs === Infinity) return 0;
    const ownMs = this.#clock.wallMs() - this.#clock.monotonicMs();
    // If only two clocks are known and they differ, either may be wrong.
    const leastMs = ofOthersMs === -Infinity ? withThisMs : ofOthersMs;
    return Math.round(ownMs > withThisMs ? ownMs - withThisMs : Math.min(0, ownMs - leastMs));
  }
}
