// Packed form of a JSON value. The digest covers these bytes, so they never change, and a text has only one packed form.
//
// The low three bits of a value's first byte are its kind. Lengths have three bytes, little-endian.
//   null, false, true   nothing more
//   number, string      the upper five bits are the length; if they are 31, the length follows. Then the bytes: a
//                       number's text as it was written, or a string's UTF-8 without escapes
//   array, object       the length of the contents, the number of items, and the contents. A member of an object is its
//                       name, as a string, and its value
//
// What must hold: the names in an object differ; a document has at most DEPTH_MAX levels of containers. Hot: indexes
// typed arrays directly.
import { type ByteWriter } from '../../../base/byte-writer.ts';
import { latin1Of } from '../../../base/latin1.ts';
import { MiB } from '../../../base/limits.ts';
import { parseInteger64, parseSafeInteger } from '../../../resp/args.ts';

export const Kind = { null: 0, false: 1, true: 2, number: 3, string: 4, array: 5, object: 6 } as const;
export type Kind = (typeof Kind)[keyof typeof Kind];

export const DOCUMENT_BYTES_MAX = 16 * MiB;
/** Deepest nesting, as in Redis and Valkey, which could not load a deeper document. */
export const DEPTH_MAX = 128;
export const CONTAINER_HEAD_BYTES = 7;

const LONG = 31;

/** Value that begins at bytes[at]. */
export interface Value {
  readonly bytes: Uint8Array;
  readonly at: number;
}

const uint24 = (bytes: Uint8Array, at: number): number => bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16);

function setUint24(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value;
  bytes[at + 1] = value >>> 8;
  bytes[at + 2] = value >>> 16;
}

export const kindAt = (bytes: Uint8Array, at: number): Kind => (bytes[at]! & 7) as Kind;

export const isContainer = (bytes: Uint8Array, at: number): boolean => kindAt(bytes, at) >= Kind.array;

/** Returns the position behind the value. */
export function endOf(bytes: Uint8Array, at: number): number {
  const first = bytes[at]!;
  if ((first & 7) >= Kind.array) return at + CONTAINER_HEAD_BYTES + uint24(bytes, at + 1);
  return first >>> 3 === LONG ? at + 4 + uint24(bytes, at + 1) : at + 1 + (first >>> 3);
}

/** Returns the position of a number's or string's bytes. */
export const textAt = (bytes: Uint8Array, at: number): number => at + (bytes[at]! >>> 3 === LONG ? 4 : 1);

/** Returns the number of a container's elements or members. */
export const countAt = (bytes: Uint8Array, at: number): number => uint24(bytes, at + 4);

/** Returns the position of an array's element; the array's end if `index` is its count. */
export function elementAt(bytes: Uint8Array, array: number, index: number): number {
  if (index === countAt(bytes, array)) return endOf(bytes, array);
  let at = array + CONTAINER_HEAD_BYTES;
  for (let i = 0; i < index; i++) at = endOf(bytes, at);
  return at;
}

export function setContainerHead(bytes: Uint8Array, at: number, end: number, count: number): void {
  setUint24(bytes, at + 1, end - at - CONTAINER_HEAD_BYTES);
  setUint24(bytes, at + 4, count);
}

/** Writes an empty container. Returns its position, for `setContainerHead`. */
export function putContainer(out: ByteWriter, kind: Kind): number {
  const at = out.skip(CONTAINER_HEAD_BYTES);
  out.bytes[at] = kind;
  setContainerHead(out.bytes, at, out.length, 0);
  return at;
}

/** Writes the head of a number or string of this length. */
export function putTextHead(out: ByteWriter, kind: Kind, length: number): void {
  out.byte(kind | (Math.min(length, LONG) << 3));
  if (length < LONG) return;
  const at = out.skip(3);
  setUint24(out.bytes, at, length);
}

export function putText(out: ByteWriter, kind: Kind, bytes: Uint8Array, start = 0, end = bytes.length): void {
  putTextHead(out, kind, end - start);
  out.put(bytes, start, end);
}

export function putNumber(out: ByteWriter, text: string): void {
  putTextHead(out, Kind.number, text.length);
  out.latin1(text);
}

export function numberAt(bytes: Uint8Array, at: number): number {
  const [start, end] = [textAt(bytes, at), endOf(bytes, at)];
  const whole = parseSafeInteger(bytes, start, end);
  return Number.isNaN(whole) ? Number(latin1Of(bytes, start, end)) : whole;
}

/** Returns a number that is written as an integer of 64 bits; otherwise undefined. */
export const integerAt = (bytes: Uint8Array, at: number): bigint | undefined =>
  parseInteger64(bytes, textAt(bytes, at), endOf(bytes, at));

/** Compares the bytes of two strings, like memcmp and then by length. */
export function compareTexts(a: Uint8Array, aAt: number, b: Uint8Array, bAt: number): number {
  const aEnd = endOf(a, aAt);
  const bEnd = endOf(b, bAt);
  let i = textAt(a, aAt);
  let k = textAt(b, bAt);
  for (; i < aEnd && k < bEnd; i++, k++) if (a[i] !== b[k]) return a[i]! - b[k]!;
  return aEnd - i - (bEnd - k);
}
