// Timing of a write on the leader, from the moment when its batch opens until its reply is with the socket. Owns a
// histogram for each step; a step's share is its part of the total. Times are of the monotonic clock that both threads
// share.
//
//  batch     the batch's first record is in → the batch leaves for consensus
//  to_log    → consensus takes it up
//  fsync     → it is on this node's disk
//  peers     → a majority has it (0 if this node's fsync was the last of the majority; both run at the same time)
//  to_apply  → the engine takes it up
//  apply     → it is applied and its replies are written
//  reply     → the replies are with the sockets
//
// What must hold: a wrong time (a clock that jumped) may spoil a figure, never a write. Histograms are exact to a
// sixteenth.

export const WRITE_STEPS = ['batch', 'to_log', 'fsync', 'peers', 'to_apply', 'apply', 'reply', 'total'] as const;
export type WriteStep = (typeof WRITE_STEPS)[number];

export interface StepFigures {
  readonly step: WriteStep;
  readonly entries: number;
  readonly meanUs: number;
  readonly p50Us: number;
  readonly p99Us: number;
  /** Share of the mean total, 0 to 1. */
  readonly share: number;
}

/** Monotonic times at which consensus took up a proposal, had it on disk, and saw it committed. */
export interface LogTimes {
  readonly takenMs: number;
  readonly persistedMs: number;
  readonly committedMs: number;
}

/** Buckets for each doubling of the time, from 1 µs to over an hour. */
const BUCKETS_A_DOUBLING = 16;
const BUCKETS = 32 * BUCKETS_A_DOUBLING;

class Histogram {
  readonly #counts = new Float64Array(BUCKETS);
  count = 0;
  sumUs = 0;

  add(us: number): void {
    const bucket = us <= 1 ? 0 : Math.min(BUCKETS - 1, Math.floor(Math.log2(us) * BUCKETS_A_DOUBLING));
    this.#counts[bucket]!++;
    this.count++;
    this.sumUs += us;
  }

  quantile(q: number): number {
    if (this.count === 0) return 0;
    let left = q * this.count;
    for (let bucket = 0; bucket < BUCKETS; bucket++) {
      left -= this.#counts[bucket]!;
      if (left <= 0) return 2 ** ((bucket + 0.5) / BUCKETS_A_DOUBLING);
    }
    return 2 ** (BUCKETS / BUCKETS_A_DOUBLING);
  }

  reset(): void {
    this.#counts.fill(0);
    this.count = 0;
    this.sumUs = 0;
  }
}

export class WriteTimings {
  readonly #steps = WRITE_STEPS.map(() => new Histogram());
  /** Times of the newest entry, which is applied but whose replies are not sent yet. */
  readonly #timesMs = new Float64Array(WRITE_STEPS.length);
  #open = false;
  #slowestSyncMs = 0;

  /** Records the times of an applied entry of this node; `sent` follows when its replies are with the sockets. */
  applied(openedMs: number, proposedMs: number, log: LogTimes, receivedMs: number, appliedMs: number): void {
    const timesMs = this.#timesMs;
    timesMs[0] = openedMs;
    timesMs[1] = proposedMs;
    timesMs[2] = log.takenMs;
    // If the others had the entry first, this node's disk was not waited for.
    timesMs[3] = Math.min(log.persistedMs, log.committedMs);
    timesMs[4] = log.committedMs;
    timesMs[5] = receivedMs;
    timesMs[6] = appliedMs;
    this.#open = true;
    this.#slowestSyncMs = Math.max(this.#slowestSyncMs, timesMs[3] - timesMs[2]);
  }

  /** Returns the longest time that an entry waited for this node's disk since the last call. */
  takeSlowestSyncMs(): number {
    const ms = this.#slowestSyncMs;
    this.#slowestSyncMs = 0;
    return ms;
  }

  /** Sum over all steps, since the start or the last reset. */
  get total(): { readonly count: number; readonly sumUs: number } {
    return this.#steps[7]!;
  }

  get fsync(): { readonly count: number; readonly sumUs: number } {
    return this.#steps[2]!;
  }

  sent(nowMs: number): void {
    if (!this.#open) return;
    this.#open = false;
    const timesMs = this.#timesMs;
    timesMs[7] = nowMs;
    for (let i = 0; i < 7; i++) this.#steps[i]!.add(Math.max(0, timesMs[i + 1]! - timesMs[i]!) * 1000);
    this.#steps[7]!.add(Math.max(0, nowMs - timesMs[0]!) * 1000);
  }

  figures(): StepFigures[] {
    const total = this.#steps[7]!;
    return WRITE_STEPS.map((step, i) => {
      const histogram = this.#steps[i]!;
      return {
        step,
        entries: histogram.count,
        meanUs: histogram.count === 0 ? 0 : histogram.sumUs / histogram.count,
        p50Us: histogram.quantile(0.5),
        p99Us: histogram.quantile(0.99),
        share: total.sumUs === 0 ? 0 : histogram.sumUs / total.sumUs,
      };
    });
  }

  reset(): void {
    for (const histogram of this.#steps) histogram.reset();
    this.#open = false;
  }
}
