// Sums over the keys of one table: digest, memory, and the counts by size. The journal saves and restores them as one.
import type { Lanes } from './digest.ts';
import { KeySizes } from './key-sizes.ts';
import { LARGE_VALUE_BYTES, LargeValues, packedLoadBytes } from './large-values.ts';
import { LongDigests } from './long-digests.ts';
import type { Records } from './record.ts';
import type { Handle } from './types.ts';

/** Part of the keyspace's context that is read here. */
export interface TotalsContext {
  readonly records: Records;
  readonly rdbBytesPerByte: readonly (number | undefined)[];
}

export class TableTotals {
  readonly longDigests: LongDigests;
  /** Counts them by the memory that loading one takes. */
  readonly largeValues = new LargeValues();
  readonly sizes: KeySizes;
  readonly #internals: TotalsContext;
  /** Sum of the keys' digests, without what is in `longDigests`. */
  #digestLow = 0;
  #digestHigh = 0;
  /** Sum of `memoryUsage` over all keys. An array, since changing a double in a field allocates. */
  readonly #keyBytes = new Float64Array(1);

  constructor(internals: TotalsContext) {
    this.#internals = internals;
    this.longDigests = new LongDigests(internals.records);
    this.sizes = new KeySizes(internals.records);
  }

  get keyBytes(): number {
    return this.#keyBytes[0]!;
  }

  digestTo(lanes: Lanes): void {
    lanes.seed(this.#digestLow, this.#digestHigh);
    this.longDigests.addTo(lanes);
  }

  addDigest(low: number, high: number): void {
    this.#digestLow = (this.#digestLow + low) | 0;
    this.#digestHigh = (this.#digestHigh + high) | 0;
  }

  /** Adds or subtracts a key's memory and size. */
  count(h: Handle, sign: 1 | -1): void {
    const { records } = this.#internals;
    const bytes = records.memoryUsage(h);
    this.#keyBytes[0]! += sign * bytes;
    this.sizes.count(h, sign);
    if (bytes < LARGE_VALUE_BYTES) return;
    const kind = records.kind(h);
    const loadBytes =
      kind === undefined
        ? packedLoadBytes(bytes, this.#internals.rdbBytesPerByte[records.type(h)])
        : Math.min(bytes, kind.checkBytes?.(records.rootWords(h), records.rootAt(h)) ?? bytes);
    this.largeValues.count(loadBytes, sign);
  }

  clear(): void {
    this.#digestLow = this.#digestHigh = this.#keyBytes[0] = 0;
    this.longDigests.clear();
    this.largeValues.clear();
    this.sizes.clear();
  }

  copyFrom(other: TableTotals): void {
    this.#digestLow = other.#digestLow;
    this.#digestHigh = other.#digestHigh;
    this.#keyBytes[0] = other.#keyBytes[0]!;
    this.longDigests.copyFrom(other.longDigests);
    this.largeValues.copyFrom(other.largeValues);
    this.sizes.copyFrom(other.sizes);
  }
}
