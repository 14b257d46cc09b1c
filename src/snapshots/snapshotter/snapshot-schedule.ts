// Decides when the next snapshot is due: by the log since the last one, its age, requests, disks that fill, and the
// time that a node would need to replay that log (src/server/restart-cost.ts).
import type { SnapshotterOrders } from '../../base/interfaces/publisher.ts';

export interface ScheduleRules {
  /** Bytes of log after which a snapshot is due. */
  readonly logBytes: number;
  /** True if that grows with the last snapshot's size, so that snapshots take no more of the store than the log. */
  readonly growsLog?: boolean;
  /** Age of the last snapshot at which the next is due, if data have changed. */
  readonly intervalMs: number;
}

export class SnapshotSchedule {
  readonly #rules: ScheduleRules;
  /** Index of the last snapshot; 0 if there is none. */
  #index = 0;
  /** Wall clock at the last snapshot, or at the log's beginning; undefined: unknown. */
  #sinceMs: number | undefined;
  /** Text for the data at the last snapshot (dataOf). */
  #data = '';
  #orders: SnapshotterOrders = { snapshotIndexMin: 0 };
  /** Entry that the oldest open request wants; orders name only the newest. */
  #firstWanted = 0;
  /** Bytes applied since the last snapshot. */
  logBytes = 0;
  /** Size of the last snapshot. */
  snapshotBytes = 0;
  /** Wall clock before which no snapshot begins, after a failure or a takeover. */
  notBeforeMs = 0;
  /** Wall clock before which no snapshot begins that would only shorten a restart. */
  restedMs = 0;

  constructor(rules: ScheduleRules) {
    this.#rules = rules;
  }

  get index(): number {
    return this.#index;
  }

  /** Notes the last snapshot. `data`: text that differs if the data do; `logBytes`: bytes already applied after it. */
  begin(index: number, madeMs: number | undefined, data: string, logBytes: number): void {
    this.#index = index;
    this.#sinceMs = madeMs;
    this.#data = data;
    this.logBytes = logBytes;
  }

  /**
   * Notes the time of an entry; 0: it has none, like the first of a new cluster. Without a snapshot, the interval
   * begins at the first time.
   */
  logBegan(ms: number): void {
    if (ms > 0) this.#sinceMs ??= ms;
  }

  order(orders: SnapshotterOrders): void {
    this.#orders = orders;
    if (this.#firstWanted <= this.#index) this.#firstWanted = orders.snapshotIndexMin;
  }

  /** Entry that somebody wants in a snapshot, and that the last one lacks; 0: none. */
  get wantedIndex(): number {
    return this.#isRequested() ? this.#orders.snapshotIndexMin : 0;
  }

  /**
   * Entry that the next snapshot waits for, by request or because a node finds one due; 0: none. The later of the two
   * counts: a snapshot at the earlier one would need a second at once.
   */
  get awaitedIndex(): number {
    const { snapshotIndexMin, dueIndex = 0 } = this.#orders;
    const index = Math.max(snapshotIndexMin, dueIndex);
    return index > this.#index ? index : 0;
  }

  /**
   * Returns true if a snapshot is due. A machine behind the archive catches up first, unless a lot of log has gathered.
   */
  isDue(nowMs: number, appliedIndex: number, isCaughtUp: boolean, data: () => string): boolean {
    if (nowMs < this.notBeforeMs || appliedIndex <= this.#index) return false;
    const mustRest = this.#isOrderedForRestart && nowMs < this.restedMs;
    if (this.awaitedIndex > 0 && appliedIndex >= this.awaitedIndex && isCaughtUp && !mustRest) return true;
    return this.#isDueByRules(nowMs, isCaughtUp, data);
  }

  /** Returns true if a snapshot that begins now has no other reason than the time of a restart. */
  isInterim(nowMs: number, data: () => string): boolean {
    return this.#isOrderedForRestart && !this.#isDueByRules(nowMs, true, data);
  }

  get #isOrderedForRestart(): boolean {
    return this.#orders.isForRestart === true && this.awaitedIndex > 0 && !this.#isRequested();
  }

  #isDueByRules(nowMs: number, isCaughtUp: boolean, data: () => string): boolean {
    const { logBytes: logBytesMin, growsLog, intervalMs } = this.#rules;
    const logBytesMax = growsLog === true ? (this.#orders.logBytesMax ?? 0) : 0;
    const logBytes = Math.max(logBytesMin, Math.min(this.snapshotBytes, logBytesMax));
    if (this.logBytes >= (isCaughtUp ? logBytes : 2 * logBytes)) return true;
    return isCaughtUp && this.#sinceMs !== undefined && nowMs - this.#sinceMs >= intervalMs && data() !== this.#data;
  }

  /** Returns true if a snapshot at this index is one that somebody waits for. */
  isAskedFor(index: number): boolean {
    return [this.#firstWanted, this.#orders.snapshotIndexMin].some((wanted) => wanted > this.#index && index >= wanted);
  }

  #isRequested(): boolean {
    return this.#orders.snapshotIndexMin > this.#index;
  }
}
