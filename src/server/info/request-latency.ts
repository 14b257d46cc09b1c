// Measures latency as clients see it: from the moment when a request is read until its reply goes to the socket.
//
// Commands are timed in runs, those of one connection that were dispatched together. A run shares the clock reading
// that its input needed anyway, and all replies of a flush share one more. So a command costs no reading of its own.

/** Upper limits of the buckets in µs: five for each power of ten, from 100 µs to 10 s. One more bucket is open. */
export const REQUEST_BUCKETS_US: readonly number[] = [
  ...[1, 10, 100, 1000, 10_000].flatMap((scale) => [100, 160, 250, 400, 630].map((us) => us * scale)),
  10_000_000,
];

export class RequestHistogram {
  /** Requests in each bucket alone. */
  readonly counts = new Float64Array(REQUEST_BUCKETS_US.length + 1);
  count = 0;
  sumUs = 0;

  add(us: number, requests: number): void {
    let bucket = 0;
    while (bucket < REQUEST_BUCKETS_US.length && us > REQUEST_BUCKETS_US[bucket]!) bucket++;
    this.counts[bucket]! += requests;
    this.count += requests;
    this.sumUs += us * requests;
  }

  reset(): void {
    this.counts.fill(0);
    this.count = this.sumUs = 0;
  }
}

/** A request is a write if it goes through the log. A write that is answered without the log counts as a read. */
export type RequestLatency = Readonly<Record<'read' | 'write', RequestHistogram>>;

/** Arrival time of requests that are left out. */
const UNTIMED = -1;

/** Arrival times of one connection's unanswered reads, or of its writes. Both are numbered, and answered, in order. */
class Arrivals {
  readonly #histogram: RequestHistogram;
  /** Two numbers for each run, from #head to #tail: its last request, and its arrival time. */
  readonly #runs: number[] = [];
  #head = 0;
  #tail = 0;
  /** Last requests that were noted and counted: #counted <= #noted. */
  #noted = 0;
  #counted = 0;

  constructor(histogram: RequestHistogram) {
    this.#histogram = histogram;
  }

  arrived(last: number, atMs: number): void {
    if (last <= this.#noted) return;
    this.#noted = this.#runs[this.#tail++] = last;
    this.#runs[this.#tail++] = atMs;
  }

  answered(last: number, nowMs: number): void {
    if (last <= this.#counted) return;
    const runs = this.#runs;
    while (this.#head < this.#tail && this.#counted < last) {
      const end = runs[this.#head]!;
      const atMs = runs[this.#head + 1]!;
      const upTo = Math.min(end, last);
      if (atMs !== UNTIMED) this.#histogram.add((nowMs - atMs) * 1000, upTo - this.#counted);
      this.#counted = upTo;
      if (upTo === end) this.#head += 2;
    }
    // A watched EXEC that the node has sent again has a number, but was no request.
    if (last > this.#noted) this.#noted = this.#counted = last;
    if (2 * this.#head < this.#tail) return;
    if (this.#head < this.#tail) runs.copyWithin(0, this.#head, this.#tail);
    this.#tail -= this.#head;
    this.#head = 0;
  }
}

interface Numbered {
  /** Number of the last request, and of the last one that is answered. */
  readonly sent: number;
  readonly answered: number;
}

/** Times the requests of one connection. */
export class RequestTimer {
  readonly #reads: Numbered;
  readonly #writes: Numbered;
  readonly #readArrivals: Arrivals;
  readonly #writeArrivals: Arrivals;
  /** Arrival of the oldest input that has not been dispatched. Input that piles up behind it shares this time. */
  arrivedMs = 0;

  constructor(latency: RequestLatency, reads: Numbered, writes: Numbered) {
    this.#reads = reads;
    this.#writes = writes;
    this.#readArrivals = new Arrivals(latency.read);
    this.#writeArrivals = new Arrivals(latency.write);
  }

  /** Ends a run. The remaining input has arrived by `lastInputMs`. */
  dispatched(lastInputMs: number): void {
    this.#readArrivals.arrived(this.#reads.sent, this.arrivedMs);
    this.#writeArrivals.arrived(this.#writes.sent, this.arrivedMs);
    this.arrivedMs = lastInputMs;
  }

  /** Leaves out the last write, which may block: its client wants to wait. */
  skipLastWrite(): void {
    this.#writeArrivals.arrived(this.#writes.sent - 1, this.arrivedMs);
    this.#writeArrivals.arrived(this.#writes.sent, UNTIMED);
  }

  /** Counts the requests whose replies go to the socket now. */
  flushed(nowMs: number): void {
    this.#readArrivals.answered(this.#reads.answered, nowMs);
    this.#writeArrivals.answered(this.#writes.answered, nowMs);
  }
}
