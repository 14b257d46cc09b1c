// Access clocks of keys, 24 bits in each record, as in Redis: seconds of the last access (lru), or minutes of the last
// decay and a logarithmic counter (lfu). Local to the node: replicated code must neither read nor depend on them.
import { Prng } from '../../base/prng.ts';

export type AccessPolicy = 'lru' | 'lfu';

/**
 * The seconds wrap after 194 days, and the minutes of lfu after 45, as in Redis. A key that was unused for longer looks
 * younger than it is, which only makes eviction choose less well, and OBJECT IDLETIME too low.
 */
const CLOCK_MASK = 0xff_ffff;
const LFU_COUNTER_INITIAL = 5;
const LFU_COUNTER_MAX = 255;

export class AccessClock {
  policy: AccessPolicy = 'lru';
  /** Settings lfu-log-factor and lfu-decay-time. */
  lfuLogFactor = 10;
  lfuDecayMinutes = 1;
  readonly #clockMs: () => number;
  /** Decides when a counter rises. Replicated code never sees the result, so a fixed seed is enough. */
  readonly #random = new Prng(1);

  constructor(clockMs: () => number) {
    this.#clockMs = clockMs;
  }

  initial(): number {
    return this.policy === 'lru' ? this.#seconds() : (this.#minutes() << 8) | LFU_COUNTER_INITIAL;
  }

  /** Returns the clock after an access. */
  touched(clock: number): number {
    if (this.policy === 'lru') return this.#seconds();
    let counter = this.#decayed(clock);
    if (counter < LFU_COUNTER_MAX && this.#random.chance(1 / this.#usesPerIncrement(counter))) counter++;
    return (this.#minutes() << 8) | counter;
  }

  /** Returns the clock after many accesses. Each step of the counter takes its average number of them. */
  touchedOften(clock: number, uses: number): number {
    if (this.policy === 'lru') return this.#seconds();
    let counter = this.#decayed(clock);
    for (let left = uses; left > 0 && counter < LFU_COUNTER_MAX;) {
      const needed = this.#usesPerIncrement(counter);
      if (left >= needed || this.#random.chance(left / needed)) counter++;
      left -= needed;
    }
    return (this.#minutes() << 8) | counter;
  }

  idleMs(clock: number): number {
    return ((this.#seconds() - clock) & CLOCK_MASK) * 1000;
  }

  frequency(clock: number): number {
    return this.#decayed(clock);
  }

  /** Returns a clock with this idle time, for RESTORE's IDLETIME; `fromFrequency` does it for FREQ. */
  fromIdleSeconds(seconds: number): number {
    return (this.#seconds() - seconds) & CLOCK_MASK;
  }

  fromFrequency(frequency: number): number {
    return (this.#minutes() << 8) | frequency;
  }

  #usesPerIncrement(counter: number): number {
    return Math.max(0, counter - LFU_COUNTER_INITIAL) * this.lfuLogFactor + 1;
  }

  #decayed(clock: number): number {
    const elapsed = (this.#minutes() - (clock >>> 8)) & 0xffff;
    const periods = this.lfuDecayMinutes > 0 ? Math.floor(elapsed / this.lfuDecayMinutes) : 0;
    return Math.max(0, (clock & 0xff) - periods);
  }

  #seconds(): number {
    return Math.floor(this.#clockMs() / 1000) & CLOCK_MASK;
  }

  #minutes(): number {
    return Math.floor(this.#clockMs() / 60_000) & 0xffff;
  }
}
