// Decides whether a snapshotter works or idles. Of those that share an object store one is enough, and each other one
// would store everything again.
//
// What must hold:
// - A snapshotter idles only while another one works without a fault, is not stuck, and has its newest segment in
//   this very store. One that is only slow keeps the work: others would store the same, and add to the load.
// - Of two that work on one store, exactly one stops. Safety never depends on this: two writers do no harm.
import type { Clock } from '../../base/interfaces/clock.ts';
import type { ObjectStore } from '../../base/interfaces/object-store.ts';
import type { OtherSnapshotter } from '../../base/interfaces/publisher.ts';
import { segmentKey } from '../archive/catalog.ts';
import { isStoreTrouble } from './change-signal.ts';
import type { SnapshotterIdentity, SnapshotterOptions } from './snapshotter-options.ts';

/** Silence after which another snapshotter counts as gone. */
export const OTHER_SILENT_MS = 10_000;
/** Archive intervals, beyond OTHER_SILENT_MS, for which an archive must lag and stand still to count as stuck. */
const STUCK_INTERVALS = 4;

export class TurnTaking {
  readonly #self: SnapshotterIdentity;
  readonly #store: ObjectStore;
  readonly #clusterId: string;
  readonly #clock: Clock;
  readonly #lagMsMax: number;
  /** End of each other snapshotter's archive, and the monotonic time at which it was first seen there. */
  readonly #ends = new Map<string, { readonly index: number; readonly sinceMs: number }>();
  /** Newest segment of each other snapshotter that was found in this store. */
  readonly #found = new Map<string, string>();
  /** Snapshotters that have another store. */
  readonly #foreign = new Set<string>();

  constructor(self: SnapshotterIdentity, { store, clusterId, clock, rules }: SnapshotterOptions) {
    this.#self = self;
    this.#clock = clock;
    this.#store = store;
    this.#clusterId = clusterId;
    this.#lagMsMax = OTHER_SILENT_MS + STUCK_INTERVALS * rules.archiveIntervalMs;
  }

  /** Returns the name of the snapshotter that this one leaves the work to, if any. */
  async worker(others: readonly OtherSnapshotter[], isIdle: boolean): Promise<string | undefined> {
    const self = this.#self;
    for (const other of others.filter((each) => !this.#isStuck(each))) {
      const { name, rank, isWorking, silentMs } = other;
      if (name === self.name || !isWorking || silentMs > OTHER_SILENT_MS) continue;
      const goesFirst = rank === self.rank ? isIdle || name < self.name : rank < self.rank;
      // One that is starting archives nothing yet, and may never get that far.
      if (goesFirst && (isIdle || other.segment !== undefined) && (await this.#sharesStore(other))) return name;
    }
    return undefined;
  }

  #isStuck({ name, lagMs, segment }: OtherSnapshotter): boolean {
    if (segment === undefined) return lagMs > this.#lagMsMax;
    const nowMs = this.#clock.monotonicMs();
    let end = this.#ends.get(name);
    if (end?.index !== segment.lastIndex) this.#ends.set(name, (end = { index: segment.lastIndex, sinceMs: nowMs }));
    return Math.min(lagMs, nowMs - end.sinceMs) > this.#lagMsMax;
  }

  /**
   * Returns true until a segment of the other is found missing. Two that work may store the same segments, so only an
   * idle snapshotter can be sure of a find.
   */
  async #sharesStore({ name, segment }: OtherSnapshotter): Promise<boolean> {
    if (this.#foreign.has(name)) return false;
    if (segment === undefined) return true;
    const key = segmentKey(this.#clusterId, segment.firstIndex, segment.lastIndex);
    if (this.#found.get(name) === key) return true;
    try {
      if ((await this.#store.head(key)) === undefined) this.#foreign.add(name);
      else this.#found.set(name, key);
    } catch (thrown) {
      // Working shows the operator what is wrong with the store.
      if (!isStoreTrouble(thrown)) throw thrown;
    }
    return this.#found.get(name) === key;
  }
}
