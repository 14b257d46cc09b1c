// Keeps the catalog of the object store between the snapshotter's passes, so that a pass lists only its recent part.
//
// What must hold: another snapshotter or an operator may add and delete objects at any time. So a listing says which
// part of it was read just now, and that part begins with a valid snapshot, from which all later moments are restored.
import type { Clock } from '../../base/interfaces/clock.ts';
import type { ObjectStore } from '../../base/interfaces/object-store.ts';
import { segmentsBehind } from '../archive/catalog-ends.ts';
import { type Catalog, readCatalog, readSnapshots } from '../archive/catalog.ts';
import type { ChangeSignal } from './change-signal.ts';

/** Number of objects before the recent part up to which everything is listed each time: that takes about two pages. */
const FEW_OBJECTS = 2000;
/** Age up to which a full listing counts as read just now. A long one takes as long as this itself. */
const FRESH_MS = 60_000;

export interface Listing {
  readonly catalog: Catalog;
  /** Index of the valid snapshot from which on the catalog was read just now; undefined: all of it was. */
  readonly freshFrom: number | undefined;
}

export class KeptCatalog {
  readonly #store: ObjectStore;
  readonly #clusterId: string;
  readonly #clock: Clock;
  readonly #check: () => void;
  #catalog: Catalog = { snapshots: [], segments: [] };
  /** Index of the newest valid snapshot in the last full listing, and the monotonic time at which that ended. */
  #full = { index: 0, endedMs: -Infinity };
  /** End of the last change of `#catalog` that was asked for. Changes take turns, so that two tasks share a listing. */
  #queue: Promise<unknown> = Promise.resolve();

  constructor(store: ObjectStore, clusterId: string, signal: ChangeSignal) {
    this.#store = store;
    this.#clusterId = clusterId;
    this.#clock = signal.clock;
    this.#check = () => signal.check();
  }

  /** Lists the recent part: all since the newest snapshot of the last full listing. */
  readRecent(): Promise<Listing> {
    return this.#inTurn(() => this.#readRecent());
  }

  /** Lists everything, unless that has just been done. */
  readAll(): Promise<Listing> {
    return this.#inTurn(async () => {
      if (this.#clock.monotonicMs() - this.#full.endedMs > FRESH_MS) return this.#readAll();
      return { catalog: (await this.#readRecent()).catalog, freshFrom: undefined };
    });
  }

  /** Has the next reading list everything, since objects may be missing. */
  distrust(): Promise<void> {
    return this.#inTurn(() => void (this.#full = { index: 0, endedMs: -Infinity }));
  }

  /** Drops the snapshots and segments of which this snapshotter has deleted objects. */
  forget(keys: ReadonlySet<string>): Promise<void> {
    return this.#inTurn(() => {
      const { snapshots, segments } = this.#catalog;
      const hasSegments = [...keys].some((key) => key.endsWith('.segment'));
      this.#catalog = {
        snapshots: snapshots.filter(({ objects }) => !objects.some(({ key }) => keys.has(key))),
        segments: hasSegments ? segments.filter(({ key }) => !keys.has(key)) : segments,
      };
    });
  }

  #inTurn<Result>(change: () => Result | Promise<Result>): Promise<Result> {
    const result = this.#queue.then(change);
    // The caller gets the error; the next change only waits for the end.
    this.#queue = Promise.allSettled([result]);
    return result;
  }

  async #readAll(): Promise<Listing> {
    const known = this.#catalog.snapshots;
    // The old segments go first, or they would double the memory. So a listing that fails must be followed by a full one.
    this.#catalog = { snapshots: known, segments: [] };
    this.#full = { index: 0, endedMs: -Infinity };
    const catalog = (this.#catalog = await readCatalog(this.#store, this.#clusterId, { known, check: this.#check }));
    const index = catalog.snapshots.findLast(({ manifest }) => manifest !== undefined)?.index ?? 0;
    this.#full = { index, endedMs: this.#clock.monotonicMs() };
    return { catalog, freshFrom: undefined };
  }

  async #readRecent(): Promise<Listing> {
    const { snapshots: known, segments: kept } = this.#catalog;
    const fromIndex =
      known.findLast(({ index, manifest }) => manifest !== undefined && index <= this.#full.index)?.index ?? 0;
    const older = known.filter(({ index }) => index < fromIndex);
    const olderObjects = older.reduce(
      (sum, { objects }) => sum + objects.length,
      kept.findLastIndex(({ lastIndex }) => lastIndex <= fromIndex) + 1,
    );
    if (olderObjects <= FEW_OBJECTS) return this.#readAll();
    const snapshots = await readSnapshots(this.#store, this.#clusterId, { fromIndex, known, check: this.#check });
    if (!snapshots.some(({ index, manifest }) => index === fromIndex && manifest !== undefined)) return this.#readAll();
    const behind = await segmentsBehind(this.#store, this.#clusterId, fromIndex, this.#check);
    const listedFrom = behind[0]?.firstIndex ?? Infinity;
    const before = kept.filter(({ firstIndex, lastIndex }) => firstIndex < listedFrom && lastIndex <= fromIndex);
    this.#catalog = { snapshots: [...older, ...snapshots], segments: before.concat(behind) };
    return { catalog: this.#catalog, freshFrom: fromIndex };
  }
}
