// Counts the large values of a database by size, so that the largest is known without a search. Local to the node.
import { MiB } from '../../base/limits.ts';

/** Size from which a value counts, and the unit in which it does. */
export const LARGE_VALUE_BYTES = 16 * MiB;

export class LargeValues {
  /** Numbers of values by their size in units, rounded down. */
  readonly #counts = new Map<number, number>();

  count(bytes: number, change: 1 | -1): void {
    const units = Math.floor(bytes / LARGE_VALUE_BYTES);
    this.#counts.set(units, (this.#counts.get(units) ?? 0) + change);
  }

  clear(): void {
    this.#counts.clear();
  }

  /** Rounded down to the unit. */
  get largestBytes(): number {
    let largest = 0;
    for (const [units, count] of this.#counts) {
      if (count === 0) this.#counts.delete(units);
      else largest = Math.max(largest, units);
    }
    return largest * LARGE_VALUE_BYTES;
  }
}
