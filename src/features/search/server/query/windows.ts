// Arrays that a search keeps for windows of ordinals. Later searches use them again: new ones for each would keep the
// garbage collector busy. Hot: indexes typed arrays directly.
import { WINDOW_MASK, WINDOW_SHIFT, WINDOW_SIZE } from '../index/posting-lists.ts';
import type { Ordinal } from '../index/store.ts';

/** Most arrays of scores for one search. Its further conditions read the documents' lists. */
const SCORES_MAX = 128;
const SPARE_SCORES_MAX = 32;
const SPARE_FLAGS_MAX = 512;
const spareScores: Float64Array[] = [];
const spareFlags: Int32Array[] = [];

/** Lends arrays with a score for each document of a window. */
export class Windows {
  /** Number of windows in the index when the search began. */
  readonly count: number;
  readonly #lent: Float64Array[] = [];

  constructor(limit: Ordinal) {
    this.count = (limit >>> WINDOW_SHIFT) + 1;
  }

  lend(): Float64Array | undefined {
    if (this.#lent.length === SCORES_MAX) return undefined;
    this.#lent.push(spareScores.pop() ?? new Float64Array(WINDOW_SIZE));
    return this.#lent.at(-1);
  }

  /** Takes all arrays back. */
  release(): void {
    for (const scores of this.#lent.splice(0)) if (spareScores.length < SPARE_SCORES_MAX) spareScores.push(scores);
  }
}

/** Four bits for each ordinal, all zeros at first. */
export class OrdinalFlags {
  bytes = 0;
  #pages: Array<Int32Array | undefined> = [];

  get(ordinal: Ordinal): number {
    const page = this.#pages[ordinal >>> WINDOW_SHIFT];
    return page === undefined ? 0 : (page[(ordinal & WINDOW_MASK) >>> 3]! >>> ((ordinal & 7) << 2)) & 15;
  }

  set(ordinal: Ordinal, bits: number): void {
    const page = this.#pages[ordinal >>> WINDOW_SHIFT] ?? this.#addPage(ordinal >>> WINDOW_SHIFT);
    const at = (ordinal & WINDOW_MASK) >>> 3;
    const shift = (ordinal & 7) << 2;
    page[at] = (page[at]! & ~(15 << shift)) | (bits << shift);
  }

  #addPage(window: number): Int32Array {
    while (this.#pages.length < window) this.#pages.push(undefined);
    this.bytes += WINDOW_SIZE / 2;
    return (this.#pages[window] = spareFlags.pop()?.fill(0) ?? new Int32Array(WINDOW_SIZE / 8));
  }

  /** Returns the first ordinal from `from` on that has any bits, or one that is not below `limit`. */
  next(from: Ordinal, limit: Ordinal): Ordinal {
    for (let ordinal = from; ordinal < limit; ordinal = (ordinal | WINDOW_MASK) + 1) {
      const page = this.#pages[ordinal >>> WINDOW_SHIFT];
      if (page === undefined) continue;
      let at = (ordinal & WINDOW_MASK) >>> 3;
      let bits = page[at]! & (-1 << ((ordinal & 7) << 2));
      while (bits === 0 && ++at < page.length) bits = page[at]!;
      if (bits !== 0) return (ordinal & ~WINDOW_MASK) + 8 * at + ((31 - Math.clz32(bits & -bits)) >>> 2);
    }
    return limit;
  }

  release(): void {
    for (const page of this.#pages)
      if (page !== undefined && spareFlags.length < SPARE_FLAGS_MAX) spareFlags.push(page);
    this.#pages = [];
  }
}
