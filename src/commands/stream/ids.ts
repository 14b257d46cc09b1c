// Ids of entries: 64 bits of milliseconds and 64 of sequence, in four words, the most significant first. Parsed and
// formatted as in Redis.
import { latin1Of } from '../../base/latin1.ts';
import { Int64 } from '../../store/memory/integer.ts';

export type Id = Uint32Array;
export const ID_WORDS = 4;
export const ID_BYTES = ID_WORDS * 4;

export const newId = (): Id => new Uint32Array(ID_WORDS);
export const ID_MIN: Id = newId();
export const ID_MAX: Id = newId().fill(0xffff_ffff);

const DIGIT_0 = 0x30;
const MINUS = 0x2d;
const PLUS = 0x2b;
const STAR = 0x2a;
const TWO_32 = 0x1_0000_0000;
const TWO_64 = 1n << 64n;
/** Longest text of an id. */
const TEXT_BYTES_MAX = 127;
/** Digits that a number holds exactly. */
const SAFE_DIGITS = 15;

/** Returns a negative number if the first id is lower. */
export function compareIds(a: Uint32Array, at: number, b: Uint32Array, from: number): number {
  for (let i = 0; i < ID_WORDS; i++) {
    const difference = a[at + i]! - b[from + i]!;
    if (difference !== 0) return difference;
  }
  return 0;
}

export function copyId(source: Uint32Array, from: number, target: Uint32Array, to: number): void {
  for (let i = 0; i < ID_WORDS; i++) target[to + i] = source[from + i]!;
}

export function isZeroId(words: Uint32Array, at: number): boolean {
  return (words[at]! | words[at + 1]! | words[at + 2]! | words[at + 3]!) === 0;
}

/** Moves to the next id. Returns false after the last, with the first. */
export function increment(id: Id): boolean {
  // The comparison sees the old value; the word wraps to 0.
  for (let i = ID_WORDS - 1; i >= 0; i--) if (id[i]!++ !== 0xffff_ffff) return true;
  return false;
}

/** Moves to the previous id. Returns false before the first, with the last. */
export function decrement(id: Id): boolean {
  for (let i = ID_WORDS - 1; i >= 0; i--) if (id[i]!-- !== 0) return true;
  return false;
}

/** Sets the millisecond's first id. */
export function setMilliseconds(id: Id, ms: number): void {
  id[0] = Math.floor(ms / TWO_32);
  id[1] = ms;
  id[2] = 0;
  id[3] = 0;
}

/** Result of parsing an id. */
export const IdForm = { none: 0, whole: 1, withoutSequence: 2 } as const;
export type IdForm = (typeof IdForm)[keyof typeof IdForm];

/** Parses `ms-sequence`, or `ms` with the first sequence (`isEnd`: the last). Also `-` and `+` unless `isStrict`. */
export function parseId(
  bytes: Uint8Array,
  start: number,
  end: number,
  id: Id,
  isEnd: boolean,
  isStrict: boolean,
): boolean {
  return parse(bytes, start, end, id, isEnd, isStrict, false) !== IdForm.none;
}

/** Parses a new entry's id, where `ms-*` leaves the sequence open. */
export function parseNewId(bytes: Uint8Array, start: number, end: number, id: Id): IdForm {
  return parse(bytes, start, end, id, false, true, true);
}

function parse(
  bytes: Uint8Array,
  start: number,
  end: number,
  id: Id,
  isEnd: boolean,
  isStrict: boolean,
  mayLack: boolean,
): IdForm {
  if (end - start > TEXT_BYTES_MAX) return IdForm.none;
  // A C string ends at its first NUL.
  let stop = start;
  while (stop < end && bytes[stop] !== 0) stop++;
  if (stop === start + 1 && (bytes[start] === MINUS || bytes[start] === PLUS)) {
    if (isStrict) return IdForm.none;
    id.set(bytes[start] === MINUS ? ID_MIN : ID_MAX);
    return IdForm.whole;
  }
  let dash = start;
  while (dash < stop && bytes[dash] !== MINUS) dash++;
  if (!parseUnsigned(bytes, start, dash, id, 0)) return IdForm.none;
  if (dash === stop) {
    id.fill(isEnd ? 0xffff_ffff : 0, 2);
    return IdForm.whole;
  }
  if (mayLack && stop === dash + 2 && bytes[dash + 1] === STAR) {
    id.fill(0, 2);
    return IdForm.withoutSequence;
  }
  return parseUnsigned(bytes, dash + 1, stop, id, 2) ? IdForm.whole : IdForm.none;
}

function parseUnsigned(bytes: Uint8Array, start: number, end: number, words: Uint32Array, at: number): boolean {
  if (end === start) return false;
  let value = 0;
  let i = start;
  for (; i < end && i - start < SAFE_DIGITS; i++) {
    const digit = bytes[i]! - DIGIT_0;
    if (digit < 0 || digit > 9) break;
    value = value * 10 + digit;
  }
  if (i < end) return parseAsC(latin1Of(bytes, start, end), words, at);
  words[at] = Math.floor(value / TWO_32);
  words[at + 1] = value;
  return true;
}

/** Parses like strtoull: skips spaces, a sign and zeros; a minus wraps around. */
function parseAsC(text: string, words: Uint32Array, at: number): boolean {
  const [, sign, digits] = /^[ \t-\r]*([+-]?)(\d+)$/.exec(text) ?? [];
  if (digits === undefined) return false;
  let value = BigInt(digits);
  if (value >= TWO_64) return false;
  if (sign === '-') {
    // Redis's own parser comes first and refuses such negative numbers.
    if (text.startsWith('-') && !digits.startsWith('0') && value <= 1n << 63n) return false;
    value = BigInt.asUintN(64, -value);
  }
  words[at] = Number(value >> 32n);
  words[at + 1] = Number(value & 0xffff_ffffn);
  return true;
}

/** Text of an id: bytes[start, end). Reused. */
export class IdText {
  readonly bytes = new Uint8Array(48);
  start = 0;
  readonly end = 48;
  readonly #int = new Int64();

  write(words: Uint32Array, at: number, separator = MINUS): void {
    const { bytes } = this;
    this.start = this.#digits(words[at + 2]!, words[at + 3]!, this.end) - 1;
    bytes[this.start] = separator;
    this.start = this.#digits(words[at]!, words[at + 1]!, this.start);
  }

  #digits(high: number, low: number, end: number): number {
    if (high < 0x8000_0000) {
      this.#int.high = high;
      this.#int.low = low;
      return this.#int.format(this.bytes, end);
    }
    const text = ((BigInt(high) << 32n) | BigInt(low)).toString();
    for (let i = 0; i < text.length; i++) this.bytes[end - text.length + i] = text.charCodeAt(i);
    return end - text.length;
  }
}
