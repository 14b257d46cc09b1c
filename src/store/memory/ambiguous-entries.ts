// Listpack entries whose backlen has two forms. An entry of 16,383, 2,097,151 or 268,435,455 bytes is ambiguous: most
// releases of Redis and Valkey begin its backlen with a byte of zeros (the long form), and some leave that byte out (the
// short form; redis#16099, valkey#4819). A server that knows only one form loads the other unchecked, and aborts at
// the first read.
//
// What must hold: a listpack in a keyspace has only long backlens. One for another server has no ambiguous entry, or
// has a form that this server reads or refuses.
import { backlenBytes, contentBytes, HEADER_BYTES, isWholeListpack, type Listpack, writeUint32 } from './listpack.ts';

export type BacklenForm = 'long' | 'short';

/** Bytes of encoding and content that make an entry ambiguous. */
const AMBIGUOUS_BYTES: readonly number[] = [2 ** 14 - 1, 2 ** 21 - 1, 2 ** 28 - 1];
/** Size below which a listpack has no ambiguous entry. */
export const AMBIGUOUS_BYTES_MIN = AMBIGUOUS_BYTES[0]!;
/** Bytes with which the ambiguous entries that a keyspace can hold begin: 0xf0, and the length of their text. */
export const AMBIGUOUS_ENTRY_HEADS: readonly Uint8Array[] = [
  Uint8Array.of(0xf0, 0xfa, 0x3f, 0x00, 0x00),
  Uint8Array.of(0xf0, 0xfa, 0xff, 0x1f, 0x00),
];
/** Bytes with which each form of a backlen begins. All other bytes of both are 0xff. */
const HEADS: Readonly<Record<BacklenForm, Uint8Array>> = { long: Uint8Array.of(0, 0xff), short: Uint8Array.of(0x7f) };

/** Mean size of entries below which a walk takes longer than a search. */
const DENSE_ENTRY_BYTES = 64;

/** Returns false if uncompressed bytes have no ambiguous entry. */
export const mayHaveAmbiguousEntry = (bytes: Buffer): boolean =>
  AMBIGUOUS_ENTRY_HEADS.some((head) => bytes.includes(head));

export const isAmbiguous = (list: Listpack, p: number): boolean =>
  AMBIGUOUS_BYTES.includes(contentBytes(list.bytes, p));

export function hasAmbiguousEntry(list: Listpack): boolean {
  const { bytes, start, totalBytes } = list;
  if (totalBytes < AMBIGUOUS_BYTES_MIN) return false;
  // A native search of the bytes is far quicker than a walk over thousands of small entries.
  const isDense = list.count * DENSE_ENTRY_BYTES > totalBytes;
  if (isDense && !mayHaveAmbiguousEntry(Buffer.from(bytes.buffer, bytes.byteOffset + start, totalBytes))) return false;
  for (let p = list.first(); p !== 0; p = list.next(p)) if (isAmbiguous(list, p)) return true;
  return false;
}

/**
 * Returns a copy of a listpack from outside in which every ambiguous entry has a backlen of this form. Returns undefined
 * if none has the other form, or if the lengths do not add up. Other damage is copied, for `isListpack` to find.
 */
export function withBacklens(form: BacklenForm, bytes: Uint8Array, start: number, end: number): Uint8Array | undefined {
  if (end - start < AMBIGUOUS_BYTES_MIN || !isWholeListpack(bytes, start, end)) return undefined;
  const other = HEADS[form === 'long' ? 'short' : 'long'];
  const pieces: Uint8Array[] = [];
  let copied = start;
  let p = start + HEADER_BYTES;
  while (p < end - 1) {
    const content = contentBytes(bytes, p);
    const backlenAt = p + content;
    p = backlenAt + backlenBytes(content);
    if (!AMBIGUOUS_BYTES.includes(content)) continue;
    if (bytes[backlenAt] === HEADS.short[0]) p--;
    if (!other.every((byte, i) => bytes[backlenAt + i] === byte)) continue;
    pieces.push(bytes.subarray(copied, backlenAt), HEADS[form]);
    copied = backlenAt + other.length;
  }
  if (pieces.length === 0 || p !== end - 1) return undefined;
  const copy = Buffer.concat([...pieces, bytes.subarray(copied, end)]);
  writeUint32(copy, 0, copy.length);
  return copy;
}
