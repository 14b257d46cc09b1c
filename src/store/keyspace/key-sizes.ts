// Counts the keys of a database by type and size, for INFO keysizes. A size is the length of a string, or the number of
// elements of a list, set, sorted set or hash. As in Redis, each bin begins at a power of two, and other types are left
// out. Local to the node.
//
// What must hold: a key is counted out before its value changes, and counted in once the value is complete. Hot: indexes
// typed arrays directly.
import { intsetCount } from '../memory/intset.ts';
import { listpackCount } from '../memory/listpack.ts';
import { trailerBytes } from './item.ts';
import type { Records } from './record.ts';
import { Encoding, type Handle, ValueType } from './types.ts';

/** Bins of a type: one for the size 0, and one for each power of two below 2^32. */
const BINS = 33;
const TYPES = ValueType.hash + 1;

/** Number of keys whose size is at least `from`, and less than twice that. */
export type SizeBin = readonly [from: number, keys: number];

export class KeySizes {
  readonly #records: Records;
  readonly #bins = new Int32Array(TYPES * BINS);
  /** Number of hashes in which a field has a deadline. */
  datedHashes = 0;

  constructor(records: Records) {
    this.#records = records;
  }

  count(h: Handle, change: 1 | -1): void {
    const records = this.#records;
    const type = records.type(h);
    if (type >= TYPES) return;
    this.#bins[type * BINS + this.binOf(h)]! += change;
    if (type === ValueType.hash && records.hasRunOut(h, Infinity)) this.datedHashes += change;
  }

  /** Returns the number of bits in the key's size; 0 for a type that is left out. Reads no cold value. */
  binOf(h: Handle): number {
    const records = this.#records;
    const type = records.type(h);
    if (type === ValueType.string) return 32 - Math.clz32(stringSize(records, h));
    if (type >= TYPES) return 0;
    return records.isCold(h) ? records.cold!.countBitsOf(records.stub(h)) : 32 - Math.clz32(this.#elementsOf(h, type));
  }

  #elementsOf(h: Handle, type: ValueType): number {
    const records = this.#records;
    if (records.kind(h) !== undefined) return records.rootCount(h);
    records.locate(h);
    const { valueBytes, valueAt } = records;
    if (records.encoding(h) === Encoding.intset) return intsetCount(valueBytes, valueAt);
    const entries = listpackCount(valueBytes, valueAt);
    return type === ValueType.set ? entries : entries >>> 1;
  }

  clear(): void {
    this.#bins.fill(0);
    this.datedHashes = 0;
  }

  copyFrom(other: KeySizes): void {
    this.#bins.set(other.#bins);
    this.datedHashes = other.datedHashes;
  }

  /** Returns the bins that have keys, the smallest first. */
  binsOf(type: ValueType): SizeBin[] {
    const bins: SizeBin[] = [];
    for (let bin = 0; bin < BINS; bin++) {
      const keys = this.#bins[type * BINS + bin]!;
      if (keys !== 0) bins.push([bin === 0 ? 0 : 2 ** (bin - 1), keys]);
    }
    return bins;
  }
}

/** Returns a size in the bin of the string's length. An int is not formatted for that. */
function stringSize(records: Records, h: Handle): number {
  const encoding = records.encoding(h);
  if (encoding !== Encoding.int) return records.length(h) - trailerBytes(encoding);
  const { high, low } = records.integer(h);
  const value = high * 2 ** 32 + low;
  // A minus takes the place of one digit.
  const padded = value < 0 ? -10 * value : value;
  return padded < 10 ? 1 : padded < 1e3 ? 2 : padded < 1e7 ? 4 : padded < 1e15 ? 8 : 16;
}
