// Value types and encodings, and small shapes that the keyspace and its users share. The numbers are part of the digest
// and of records: never change one. A new encoding takes the next free number.

/** Handle of a key's record, 32 bits unsigned; 0 is none. Changes when the record is rewritten. */
export type Handle = number;

export const ValueType = { string: 0, list: 1, set: 2, zset: 3, hash: 4, stream: 5, bloom: 6 } as const;
export type ValueType = (typeof ValueType)[keyof typeof ValueType];

/** Encodings; at most 16, since a record has four bits for them. */
export const Encoding = {
  raw: 0,
  int: 1,
  embstr: 2,
  listpack: 3,
  intset: 4,
  hashtable: 5,
  quicklist: 6,
  skiplist: 7,
  stream: 8,
  /** String with a trailer (item.ts). */
  item: 9,
} as const;
export type Encoding = (typeof Encoding)[keyof typeof Encoding];

/** Position of the encoding in a record's word, above the type. */
export const ENCODING_SHIFT = 3;

/** Returns type and encoding as one number, as records and digests use them. */
export function typeAndEncodingOf(type: ValueType, encoding: Encoding): number {
  return type | (encoding << ENCODING_SHIFT);
}

const ENCODING_NAMES = Object.keys(Encoding) as readonly (keyof typeof Encoding)[];

/** Returns the name for OBJECT ENCODING. */
export function encodingName(encoding: Encoding): string {
  return encoding === Encoding.item ? 'raw' : (ENCODING_NAMES[encoding] ?? 'unknown');
}

/** Range of bytes. Producers reuse the object: read it before the next call or change. */
export interface ByteSpan {
  bytes: Uint8Array;
  start: number;
  end: number;
}

/** Digest of 64 bits, as two unsigned halves. */
export interface Digest {
  low: number;
  high: number;
}
