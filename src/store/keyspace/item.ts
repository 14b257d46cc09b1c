// Item: a string that a memcached client has stored. Its record has the encoding `item`, and a trailer behind the
// string's bytes. The trailer counts as part of the value, so it is digested, copied and moved with it.
//
// Trailer, little-endian:
//    0   4   flags of the client
//    4   7   cas, below 2^53
//   11   1   state (ItemState)
import { assert } from '../../base/assert.ts';
import { MiB } from '../../base/limits.ts';
import { BIG_BYTES } from '../memory/allocator.ts';
import { Encoding } from './types.ts';

export const ITEM_TRAILER_BYTES = 12;
/** Longest string of an item. */
export const ITEM_BYTES_MAX = MiB - 1;

assert(ITEM_BYTES_MAX + ITEM_TRAILER_BYTES <= BIG_BYTES, 'an item never has a buffer of its own');

export const trailerBytes = (encoding: Encoding): number => (encoding === Encoding.item ? ITEM_TRAILER_BYTES : 0);

export const ItemState = {
  /** The item was invalidated, and is served until a client replaces it. */
  stale: 1,
  /** A client was told to compute the value anew. */
  won: 2,
  /** A logged command has fetched the item. */
  fetched: 4,
  /** The item stands for a delayed flush; its cas is the time, and its flags are the database. */
  flush: 8,
} as const;

export const ITEM_STATE_MAX = 15;

export interface ItemTrailer {
  readonly flags: number;
  readonly cas: number;
  readonly state: number;
}

const TWO_32 = 0x1_0000_0000;

export function readTrailer(bytes: Uint8Array, at: number): ItemTrailer {
  const high = wordAt(bytes, at + 8);
  return { flags: wordAt(bytes, at), cas: (high & 0xff_ffff) * TWO_32 + wordAt(bytes, at + 4), state: high >>> 24 };
}

export function writeTrailer(bytes: Uint8Array, at: number, { flags, cas, state }: ItemTrailer): void {
  putWord(bytes, at, flags);
  putWord(bytes, at + 4, cas >>> 0);
  putWord(bytes, at + 8, Math.floor(cas / TWO_32) | (state << 24));
}

function wordAt(bytes: Uint8Array, at: number): number {
  return (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)) >>> 0;
}

function putWord(bytes: Uint8Array, at: number, word: number): void {
  for (let i = 0; i < 4; i++) bytes[at + i] = word >>> (8 * i);
}
