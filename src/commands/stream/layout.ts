// Memory layout of a stream, in 32-bit words, native order. Numbers of 64 bits take two words, high first; ids four
// (ids.ts); trees as in store/memory/btree.ts.
//
// Root, after the header, whose count has everything attached, as a measure for freeing:
//   entries; entries ever added; ids: last added, first existing, highest deleted (XDEL); tree of blocks, last block;
//   tree of groups; for idempotent adds: seconds and number of receipts to keep (0: the default), receipts ever added,
//   duplicates refused, trees of producers by name and by their oldest receipt, tree of receipts
// Block: id of its first entry; sum of hashes; then a listpack, byte for byte that of Redis:
//   master entry   live entries, deleted entries, number of fields, fields, 0
//   each entry     flags, milliseconds and sequence minus the block's id, [number of fields], values or fields and
//                  values, items before this
// Cold block: id and sum; 0, with which no listpack begins; the stub of its listpack (src/store/tier); its number of live
//   entries and the id of its last one, so that a trim need not read it
// Group: length of name; last delivered id; entries read, −1: unknown; trees of pending entries, of consumers, of owned
//   entries by delivery time and of released entries; seed and sum of hashes; name
// Consumer: length of name; last seen, ms; last given an entry, ms, −1: never; tree of pending entries; seed of hashes;
//   name
// Pending entry: id; last delivery, ms, 48 bits; number of deliveries, 48 bits; consumer; 16 more bits of that number.
//   A released entry (XNACK) has no consumer, and its place in the queue instead of a time.
// Producer: length of name; first and last receipt; number of receipts; seed of hashes; name
// Receipt: length of the producer's own id for an entry; the entry's id; next receipt; the producer's id
import { MiB } from '../../base/limits.ts';
import type { Old } from '../../old/old.ts';
import { ROOT_HEADER_WORDS } from '../../store/keyspace/value-kinds.ts';
import { TREE_WORDS } from '../../store/memory/btree.ts';
import { ID_WORDS } from './ids.ts';

export const LENGTH = ROOT_HEADER_WORDS;
export const ADDED = LENGTH + 1;
export const LAST_ID = ADDED + 2;
export const FIRST_ID = LAST_ID + ID_WORDS;
export const DELETED_ID = FIRST_ID + ID_WORDS;
export const BLOCKS = DELETED_ID + ID_WORDS;
export const LAST_BLOCK = BLOCKS + TREE_WORDS;
export const GROUPS = LAST_BLOCK + 1;
export const IDMP_SECONDS = GROUPS + TREE_WORDS;
export const IDMP_SIZE = IDMP_SECONDS + 1;
export const IDMP_ADDED = IDMP_SIZE + 1;
export const IDMP_DUPLICATES = IDMP_ADDED + 2;
export const PRODUCERS = IDMP_DUPLICATES + 2;
export const PRODUCERS_BY_AGE = PRODUCERS + TREE_WORDS;
export const RECEIPTS = PRODUCERS_BY_AGE + TREE_WORDS;
export const STREAM_WORDS = RECEIPTS + TREE_WORDS;

export const BLOCK_SUM = ID_WORDS;
export const BLOCK_LISTPACK = BLOCK_SUM + 2;
export const BLOCK_HEAD_BYTES = BLOCK_LISTPACK * 4;
export const BLOCK_STUB = BLOCK_LISTPACK + 1;
export const BLOCK_LIVE = BLOCK_STUB + 1;
export const BLOCK_LAST_ID = BLOCK_LIVE + 1;
export const COLD_BLOCK_BYTES = (BLOCK_LAST_ID + ID_WORDS) * 4;

/** Largest entry, and largest listpack read from RDB, that fits in a memory block. */
export const STREAM_ENTRY_BYTES_MAX = 31 * MiB;

export const NAME_LENGTH = 0;
export const GROUP_LAST_ID = 1;
export const GROUP_READ = GROUP_LAST_ID + ID_WORDS;
export const GROUP_PENDING = GROUP_READ + 2;
export const GROUP_CONSUMERS = GROUP_PENDING + TREE_WORDS;
export const GROUP_BY_TIME = GROUP_CONSUMERS + TREE_WORDS;
export const GROUP_RELEASED = GROUP_BY_TIME + TREE_WORDS;
export const GROUP_SEED = GROUP_RELEASED + TREE_WORDS;
export const GROUP_SUM = GROUP_SEED + 2;
export const GROUP_WORDS = GROUP_SUM + 2;

export const CONSUMER_SEEN = 1;
export const CONSUMER_ACTIVE = CONSUMER_SEEN + 2;
export const CONSUMER_PENDING = CONSUMER_ACTIVE + 2;
export const CONSUMER_SEED = CONSUMER_PENDING + TREE_WORDS;
export const CONSUMER_WORDS = CONSUMER_SEED + 2;

export const PENDING_TIME = ID_WORDS;
export const PENDING_CONSUMER = PENDING_TIME + 3;
export const PENDING_COUNT_TOP = PENDING_CONSUMER + 1;
export const PENDING_WORDS = PENDING_COUNT_TOP + 1;

/** Active time of a consumer that was never given an entry. */
export const NEVER = -1;
/** Highest number of deliveries, which XNACK FATAL sets. */
export const DELIVERIES_MAX = 2n ** 63n - 1n;

export function limitDeliveries(count: bigint, old: Old): bigint {
  const max = old.deliveriesHave48Bits ? 2n ** 48n - 1n : DELIVERIES_MAX;
  return count > max ? max : count;
}

export const PRODUCER_FIRST = 1;
export const PRODUCER_LAST = PRODUCER_FIRST + 1;
export const PRODUCER_COUNT = PRODUCER_LAST + 1;
export const PRODUCER_SEED = PRODUCER_COUNT + 1;
export const PRODUCER_WORDS = PRODUCER_SEED + 2;

export const RECEIPT_ID = 1;
export const RECEIPT_NEXT = RECEIPT_ID + ID_WORDS;
export const RECEIPT_WORDS = RECEIPT_NEXT + 1;

/** RDB types of Redis 5.0, 7.0, 7.2, 8.6 and 8.8. */
export const RdbStream = { version1: 15, version2: 19, version3: 21, version4: 26, version5: 27 } as const;

/** Flags of an entry. */
export const DELETED = 1;
export const SAME_FIELDS = 2;

const TWO_32 = 0x1_0000_0000;

/** Returns whether 64 bits are 2^63 − 1. */
export const isLargest = (words: Uint32Array, at: number): boolean =>
  words[at] === 0x7fff_ffff && words[at + 1] === 0xffff_ffff;

/** Increments 64 bits. */
export function addOne(words: Uint32Array, at: number): void {
  if (words[at + 1]!++ === 0xffff_ffff) words[at]!++;
}

/** Subtracts in 64 bits. `by` lies between −2^32 and 2^32. */
export function setLess(words: Uint32Array, at: number, source: Uint32Array, from: number, by: number): void {
  const low = source[from + 1]! - by;
  words[at] = source[from]! - (low < 0 ? 1 : low >= TWO_32 ? -1 : 0);
  words[at + 1] = low;
}

export function setNumber(words: Uint32Array, at: number, value: number): void {
  words[at] = Math.floor(value / TWO_32);
  words[at + 1] = value;
}

/** Reads 64 bits, signed. */
export function bigintAt(words: Uint32Array, at: number): bigint {
  return (BigInt(words[at]! | 0) << 32n) | BigInt(words[at + 1]!);
}

export function setBigint(words: Uint32Array, at: number, value: bigint): void {
  words[at] = Number(BigInt.asUintN(32, value >> 32n));
  words[at + 1] = Number(BigInt.asUintN(32, value));
}

/** Reads a number below 2^53. */
export function numberAt(words: Uint32Array, at: number): number {
  return words[at]! * TWO_32 + words[at + 1]!;
}
