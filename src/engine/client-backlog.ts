// Limit on how far a client's writes may run ahead of apply. Every linearizable read, and everybody else's writes, wait
// for the entries that are committed and not applied; so the time to apply those is limited. Owns its measurement.
//
// What must hold:
// - A client with few writes under way is never held back here. The server bounds the sum over many such clients.
// - A client that is held back has writes under way, whose answers let it continue: no other wake-up is needed.
// - Clients that are held back get equal shares.

/** Time to apply all records under way, if they are on disk: two turns of the event loop. */
const AHEAD_MS = 6;
/**
 * Longest fsync that adds to that time, so that apply does not run dry meanwhile. A slower disk must not delay others
 * further.
 */
const SYNC_MS_MAX = 10;
/** Writes under way below which a client's pipeline is not long. */
const ALWAYS = 32;
/** Assumed time for a record before any measurement: cold code. */
const RECORD_MS_FIRST = 0.02;
const SYNC_MS_FIRST = 2;
/** Largest factor by which one measurement changes the average: other processes may take the processor meanwhile. */
const CHANGE_FACTOR_MAX = 1.25;

export class ClientBacklog {
  /** Returns the number of records on their way to apply. */
  readonly #underWay: () => number;
  /** Records applied since apply began to run. */
  records = 0;
  /** Records that this node has taken into a batch since its start. */
  taken = 0;
  /** Recent time to apply a record, its reply included. */
  recordMs = RECORD_MS_FIRST;
  /** Recent time from the log's taking an entry to its commit. */
  #syncMs = SYNC_MS_FIRST;

  constructor(underWay: () => number) {
    this.#underWay = underWay;
  }

  get underWay(): number {
    return this.#underWay();
  }

  /** Number of taken records that are applied, refused or given up. It falls when a leader is found, since records count only then. */
  get settled(): number {
    return this.taken - this.underWay;
  }

  /** Records that apply ran for `ms`. */
  ran(ms: number): void {
    if (this.records > 0) this.recordMs = towards(this.recordMs, ms / this.records);
    this.records = 0;
  }

  committed(ms: number): void {
    this.#syncMs = towards(this.#syncMs, Math.max(ms, 0.1));
  }

  /**
   * Returns true if a client with `own` writes under way must wait for answers before it sends more, like `waiting`
   * others. `share` is the part of the limit that this node's clients may use.
   */
  stalls(own: number, waiting: number, share: number): boolean {
    if (own < ALWAYS) return false;
    const recordsMax = (share * (AHEAD_MS + Math.min(this.#syncMs, SYNC_MS_MAX))) / this.recordMs;
    return this.underWay >= recordsMax && own >= recordsMax / (waiting + 1);
  }
}

function towards(measure: number, seen: number): number {
  return Math.min(Math.max(seen, measure / CHANGE_FACTOR_MAX), measure * CHANGE_FACTOR_MAX);
}
