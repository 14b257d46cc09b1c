// Gives each index a Store of its own, so that a dropped index returns all its memory: a WebAssembly memory never
// shrinks, and a segment goes back only with its last block. Each store reserves gigabytes of addresses and has holes
// of its own, so beyond a certain number the indexes share them.
import { MiB } from '../../../../base/limits.ts';
import type { Pace } from '../pace.ts';
import { type CellPolicy, Store } from './store.ts';

const STORES_MAX = 16;
/** Abandoned vectors from which a full garbage collection is worth its pause. */
const GARBAGE_BYTES_MIN = 2 * MiB;
/** Holes that even a store which was just filled may have: its page tables, and a partly filled slab of each size. */
const FRESH_WASTE_BYTES = 2 * MiB;

export class Stores {
  /** Sums over all stores at the last `count`. */
  usedBytes = 0;
  vacantBytes = 0;
  holeBytes = 0;
  readonly #pace: Pace;
  readonly #cellPolicy: CellPolicy;
  /** Stores, with the numbers of their indexes. */
  readonly #users = new Map<Store, number>();
  /** Memory of abandoned vectors, which only a full garbage collection gives back. */
  #garbageBytes = 0;

  constructor(pace: Pace, cellPolicy: CellPolicy) {
    this.#pace = pace;
    this.#cellPolicy = cellPolicy;
  }

  /** Store in which a new fill would save the most memory, if it would save any. */
  get mostWasteful(): Store | undefined {
    return [...this.#users.keys()]
      .filter(({ wasteBytes }) => wasteBytes > FRESH_WASTE_BYTES)
      .sort((a, b) => b.wasteBytes - a.wasteBytes)[0];
  }

  /**
   * Returns the store for a new index. The holes of fresh stores stay within half of `marginBytes`, since they would
   * lower the memory ceiling for good.
   */
  take(marginBytes: number): Store {
    const users = this.#users;
    const storesMax = Math.min(STORES_MAX, Math.floor(marginBytes / 2 / FRESH_WASTE_BYTES));
    const store =
      users.size < Math.max(1, storesMax)
        ? new Store(this.#pace, this.#cellPolicy)
        : [...users.keys()].sort((a, b) => a.usedBytes - b.usedBytes)[0]!;
    users.set(store, (users.get(store) ?? 0) + 1);
    return store;
  }

  /** Reports an index that is gone. The store is abandoned with its last one; otherwise the caller frees the index. */
  leave(store: Store): void {
    const users = this.#users.get(store)! - 1;
    if (users > 0) this.#users.set(store, users);
    else this.#abandon(store);
  }

  abandonAll(): void {
    for (const store of this.#users.keys()) this.#abandon(store);
  }

  #abandon(store: Store): void {
    this.#garbageBytes += store.vectors.usedBytes + store.vectors.holeBytes;
    this.#users.delete(store);
    store.abandon();
  }

  /** Calls `collect` if enough vectors were abandoned since the last time. */
  collectWith(collect: (() => void) | undefined): void {
    if (this.#garbageBytes < GARBAGE_BYTES_MIN) return;
    this.#garbageBytes = 0;
    collect?.();
  }

  count(): void {
    let [usedBytes, vacantBytes, holeBytes] = [0, 0, 0];
    for (const store of this.#users.keys()) {
      usedBytes += store.usedBytes;
      vacantBytes += store.vacantBytes;
      holeBytes += store.holeBytes;
    }
    this.usedBytes = usedBytes;
    this.vacantBytes = vacantBytes;
    this.holeBytes = holeBytes;
  }
}
