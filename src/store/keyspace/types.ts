// Value types and encodings, and small shapes that the keyspace and its users share. The numbers are part of the digest
// and of records: never change one. A new encoding takes the next free number.
import { assert } from '../../base/assert.ts';

/** Handle of a key's record, 32 bits unsigned; 0 is none. Changes when the record is rewritten. */
export type Handle = number;

/** Types with a value of their own in the three bits that a record has for its type. Further ones are extended. */
export const ValueType = { string: 0, list: 1, set: 2, zset: 3, hash: 4, stream: 5, bloom: 6 } as const;
export type ValueType = (typeof ValueType)[keyof typeof ValueType] | ExtendedType;

/** Last value of a record's type bits. The bits of the encoding then say which extended type the record has. */
export const EXTENDED = 7;
export const EXTENDED_TYPES_MAX = 16;

/**
 * Type made by `extendedType`: all seven bits of type and encoding. Its values have one form, packed or rooted, and the
 * encoding `raw`, as a module's values have in Redis.
 */
export type ExtendedType = number & { readonly brand: 'ExtendedType' };

/** Returns the extended type with this number, from 0 on. A keyspace refuses two definitions with one number. */
export function extendedType(number: number): ExtendedType {
  assert(
    Number.isInteger(number) && number >= 0 && number < EXTENDED_TYPES_MAX,
    () => `extended type ${number} is one of 0 to ${EXTENDED_TYPES_MAX - 1}`,
  );
  return (EXTENDED | (number << ENCODING_SHIFT)) as ExtendedType;
}

/** Asserts that a record can have both: any encoding but `raw` would turn an extended type into another one. */
export function assertEncoding(type: ValueType, encoding: Encoding): void {
  assert((type & TYPE_MASK) !== EXTENDED || encoding === Encoding.raw, 'an extended type has the encoding raw');
}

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
export const TYPE_MASK = (1 << ENCODING_SHIFT) - 1;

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
