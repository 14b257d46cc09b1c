// Record of a hash's field, in 32-bit words:
//   0–2     as in store/memory/dictionary.ts, the field being the key; bits 16–31 of word 2: length of the value, or
//           0xffff
//   [3–5]   only if the field has a deadline: deadline in ms, low and high; place among the fields with deadlines
//           (field-deadlines.ts). The field then begins at word 6 or later
//   [next]  length of the value, only if word 2 has 0xffff for it
//   [next]  length of the field, only if word 2 has 0xfff for it
//   field, from the start of a word; the value directly behind it
// Functions take the segment's view and `word`, the index of the record's first word in it. Hot.
import { KEY_LENGTH_LONG, KEY_LENGTH_SHIFT, KEY_WORD_MASK } from '../memory/linear-hash-table.ts';

export const HASH = 0;
const DESCRIPTOR = 2;
const PLAIN_WORDS = 3;
const DEADLINE = 3;
const PLACE = 5;
const DATED_WORDS = 6;
/** Bytes at a record's beginning that include deadline and place. */
export const DATED_HEAD_BYTES = 4 * DATED_WORDS;
const VALUE_LENGTH_SHIFT = 16;
const VALUE_LENGTH_LONG = 0xffff;
const TWO_32 = 0x1_0000_0000;

export function recordBytes(fieldBytes: number, valueBytes: number, isDated: boolean): number {
  const words =
    (isDated ? DATED_WORDS : PLAIN_WORDS) +
    (valueBytes >= VALUE_LENGTH_LONG ? 1 : 0) +
    (fieldBytes >= KEY_LENGTH_LONG ? 1 : 0);
  return words * 4 + fieldBytes + valueBytes;
}

/** Writes the record except deadline, place and both texts. Returns the word at which the texts begin. */
export function writeHead(
  words: Uint32Array,
  word: number,
  hash: number,
  fieldBytes: number,
  valueBytes: number,
  isDated: boolean,
): number {
  let fieldWord = isDated ? DATED_WORDS : PLAIN_WORDS;
  if (valueBytes >= VALUE_LENGTH_LONG) words[word + fieldWord++] = valueBytes;
  if (fieldBytes >= KEY_LENGTH_LONG) words[word + fieldWord++] = fieldBytes;
  words[word + HASH] = hash;
  words[word + DESCRIPTOR] =
    fieldWord |
    (Math.min(fieldBytes, KEY_LENGTH_LONG) << KEY_LENGTH_SHIFT) |
    (Math.min(valueBytes, VALUE_LENGTH_LONG) << VALUE_LENGTH_SHIFT);
  return word + fieldWord;
}

export function isDated(words: Uint32Array, word: number): boolean {
  return (words[word + DESCRIPTOR]! & KEY_WORD_MASK) >= DATED_WORDS;
}

/** Returns the deadline, or 0. */
export function deadlineOf(words: Uint32Array, word: number): number {
  return isDated(words, word) ? words[word + DEADLINE + 1]! * TWO_32 + words[word + DEADLINE]! : 0;
}

/** Sets the deadline of a record that has room for one. */
export function setDeadline(words: Uint32Array, word: number, deadlineMs: number): void {
  words[word + DEADLINE] = deadlineMs >>> 0;
  words[word + DEADLINE + 1] = Math.floor(deadlineMs / TWO_32);
}

export const placeOf = (words: Uint32Array, word: number): number => words[word + PLACE]!;

export function setPlace(words: Uint32Array, word: number, place: number): void {
  words[word + PLACE] = place;
}

/** Returns the byte index of the field in the segment's view. */
export function fieldAt(words: Uint32Array, word: number): number {
  return (word + (words[word + DESCRIPTOR]! & KEY_WORD_MASK)) << 2;
}

export function fieldLength(words: Uint32Array, word: number): number {
  const descriptor = words[word + DESCRIPTOR]!;
  const length = (descriptor >>> KEY_LENGTH_SHIFT) & KEY_LENGTH_LONG;
  return length === KEY_LENGTH_LONG ? words[word + (descriptor & KEY_WORD_MASK) - 1]! : length;
}

export function valueLength(words: Uint32Array, word: number): number {
  const length = words[word + DESCRIPTOR]! >>> VALUE_LENGTH_SHIFT;
  if (length !== VALUE_LENGTH_LONG) return length;
  return words[word + (isDated(words, word) ? DATED_WORDS : PLAIN_WORDS)]!;
}
