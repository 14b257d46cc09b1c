// Shape of a scalable Bloom filter (Almeida et al., 2007): a chain of sub-filters, each larger than the one before by
// the expansion, and with half its error rate. Formulas and constants are those of Redis 8, to the last digit, so that
// both servers make the same filter from the same commands.
import { logarithm, powerOfTwo } from '../../../base/exponential.ts';

/** Bits of a filter's options, as in dumps. */
export const Option = {
  /** Sub-filters have as many bits as they need. Without it, as before RedisBloom 2.2, the next power of two. */
  exactSize: 1,
  /** Items are hashed to 64 bits. Only RedisBloom 1.0 made filters without it, and Holdfast refuses them. */
  wideHashes: 4,
  nonScaling: 8,
} as const;

export interface SubFilter {
  /** Items after which the next sub-filter begins. */
  readonly capacity: number;
  readonly items: number;
  readonly errorRate: number;
  readonly bitsPerItem: number;
  /** Bits that an item sets. */
  readonly hashes: number;
  readonly bytes: number;
  /** Only the first 2^bitsLog2 bits are used; 0: all are. */
  readonly bitsLog2: number;
}

export interface Shape {
  readonly options: number;
  readonly expansion: number;
  /** Oldest first; at least one. */
  readonly subFilters: readonly SubFilter[];
}

/** A client's wishes for a new filter. */
export interface Reservation {
  readonly errorRate: number;
  readonly capacity: number;
  readonly expansion: number;
  readonly isScaling: boolean;
}

/** Most sub-filters, and most hashes of one: an error rate that is halved so often is 0. */
export const HALVINGS_MAX = 1075;
/** Most items of a sub-filter: far more than its bits allow, and so few that all sums are exact. */
const ITEMS_MAX = 2 ** 40;
const EXPANSION_STORED_MAX = 0xffff_ffff;

/** ln 2 and its square, cut off as in Redis: the nearest doubles would give some filters another number of hashes. */
const LN_2 = 0.693147180559945;
const LN_2_SQUARED = 0.480453013918201;

/** Bytes that BF.INFO counts besides the bits. */
const HEAD_BYTES = 32;
const SUB_FILTER_HEAD_BYTES = 64;

/** Returns undefined if the error rate is too small to be halved. */
export function newShape({ errorRate, capacity, expansion, isScaling }: Reservation): Shape | undefined {
  const options = Option.exactSize | Option.wideHashes | (isScaling ? 0 : Option.nonScaling);
  // The rates of all sub-filters, a half, a quarter and so on, add up to the one that was asked for.
  const first = subFilterFor(capacity, isScaling ? errorRate / 2 : errorRate, options);
  return first && { options, expansion, subFilters: [first] };
}

/** Returns the sub-filter that follows a full one, or undefined if none can. */
export function nextSubFilter(full: SubFilter, options: number, expansion: number): SubFilter | undefined {
  return subFilterFor(full.capacity * expansion, full.errorRate / 2, options);
}

function subFilterFor(wanted: number, errorRate: number, options: number): SubFilter | undefined {
  if (wanted === 0 || errorRate === 0) return undefined;
  const bitsPerItem = -logarithm(errorRate) / LN_2_SQUARED;
  const needed = wanted * bitsPerItem;
  let bits = Math.floor(needed);
  let bitsLog2 = 0;
  let capacity = wanted;
  if ((options & Option.exactSize) === 0) {
    while (powerOfTwo(bitsLog2) <= needed) bitsLog2++;
    bits = powerOfTwo(bitsLog2);
    capacity += Math.floor(Math.floor(bits - needed) / bitsPerItem);
  }
  const bytes = Math.ceil(bits / 64) * 8;
  return { capacity, items: 0, errorRate, bitsPerItem, hashes: hashesFor(bitsPerItem), bytes, bitsLog2 };
}

const hashesFor = (bitsPerItem: number): number => Math.ceil(LN_2 * bitsPerItem);

export function sumOf(subFilters: readonly SubFilter[], field: 'capacity' | 'items' | 'bytes'): number {
  return subFilters.reduce((sum, subFilter) => sum + subFilter[field], 0);
}

/** Returns the size that BF.INFO reports, and that proto-max-bulk-len limits. */
export function sizeOf(subFilters: number, bytes: number): number {
  return HEAD_BYTES + subFilters * SUB_FILTER_HEAD_BYTES + bytes;
}

/** Checks the head of a filter that comes from outside. */
export function isValidHead(options: number, expansion: number, subFilters: number): boolean {
  const isKnown = options <= 0xf && (options & ~(Option.exactSize | Option.nonScaling)) === Option.wideHashes;
  return isKnown && expansion <= EXPANSION_STORED_MAX && subFilters >= 1 && subFilters <= HALVINGS_MAX;
}

/** Checks a sub-filter that comes from outside: no probe may leave its bytes, and an item's cost must be bounded. */
export function isValidSubFilter(subFilter: SubFilter, bits: number): boolean {
  const { capacity, items, errorRate, bitsPerItem, hashes, bytes, bitsLog2 } = subFilter;
  return (
    capacity <= ITEMS_MAX &&
    items <= ITEMS_MAX &&
    errorRate > 0 &&
    errorRate < 1 &&
    hashes >= 1 &&
    hashes <= HALVINGS_MAX &&
    hashes === hashesFor(bitsPerItem) &&
    bytes > 0 &&
    bits === bytes * 8 &&
    bitsLog2 < 64 &&
    powerOfTwo(bitsLog2) <= bits
  );
}
