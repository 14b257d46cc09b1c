// Counts the large values of a database by size, so that the largest is known without a search. Local to the node.
import { MiB } from '../../base/limits.ts';

/** Size from which a value counts. */
export const LARGE_VALUE_BYTES = 4 * MiB;
export const LARGE_UNIT_BYTES = 16 * MiB;

/** Measured: copies of entries of several MiB that a node and its snapshotter hold while they catch up. */
const PASSING_BYTES = 64 * MiB;

/**
 * Returns the memory to reserve for a value in one piece, such as a long string: its RDB form is read whole before it is
 * loaded, and it may be logged as one entry.
 */
export const packedLoadBytes = (bytes: number, rdbBytesPerByte = 1): number =>
  (rdbBytesPerByte + 1) * bytes + PASSING_BYTES;

export class LargeValues {
  /** Numbers of values by their size in units, rounded up. */
  #counts = new Map<number, number>();
  /** True if another object may have the same map, which is then copied before it changes. */
  #isShared = false;

  count(bytes: number, change: 1 | -1): void {
    const units = Math.ceil(bytes / LARGE_UNIT_BYTES);
    if (this.#isShared) this.#counts = new Map(this.#counts);
    this.#isShared = false;
    this.#counts.set(units, (this.#counts.get(units) ?? 0) + change);
  }

  clear(): void {
    this.#counts = new Map();
  }

  copyFrom(other: LargeValues): void {
    this.#counts = other.#counts;
    this.#isShared = other.#isShared = true;
  }

  /** Rounded up to the unit. */
  get largestBytes(): number {
    let largest = 0;
    for (const [units, count] of this.#counts) {
      if (count === 0) this.#counts.delete(units);
      else largest = Math.max(largest, units);
    }
    return largest * LARGE_UNIT_BYTES;
  }
}
