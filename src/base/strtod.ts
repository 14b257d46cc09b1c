// Doubles as C's strtod reads them, in time linear in the text, however long a client made it. Pure.
//
// The first 768 significant digits decide a double, together with whether any later digit is not 0. Long texts are
// therefore read digit by digit, and only the digits that count become a number.
import { latin1Of } from './latin1.ts';

const DECIMAL = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?$/i;
const HEXADECIMAL = /^([+-]?)0x(?:([\da-f]+)(?:\.([\da-f]*))?|\.([\da-f]+))(?:p([+-]?\d+))?$/i;
const INFINITE = /^[+-]?inf(?:inity)?$/i;
/** Length above which texts are read digit by digit. */
const SHORT_BYTES_MAX = 400;
const DECIMAL_DIGITS_KEPT = 800;
/** Significant digits above which a hexadecimal mantissa counts as infinite: 2^1024 has 257. */
const HEXADECIMAL_DIGITS_MAX = 256;
/** Limit of exponents; the digits of no text can compensate a larger one. */
const EXPONENT_CLAMP = 1e12;

const POINT = 0x2e;
const MINUS = 0x2d;
const PLUS = 0x2b;
const DIGIT_0 = 0x30;

/** Returns the end of the text as C sees it: at its first NUL. */
export function textEnd(bytes: Uint8Array, start: number, end: number): number {
  const nul = bytes.subarray(start, end).indexOf(0);
  return nul < 0 ? end : start + nul;
}

/** True for the blanks that C skips before a number. */
export const isBlank = (c: number): boolean => c === 0x20 || (c >= 0x09 && c <= 0x0d);

const lower = (c: number | undefined): string => String.fromCharCode((c ?? 0) | 0x20);

const afterSign = (bytes: Uint8Array, start: number, end: number): number =>
  start < end && (bytes[start] === MINUS || bytes[start] === PLUS) ? start + 1 : start;

/** True if the text has the prefix of a hexadecimal number. */
export function isHexadecimal(bytes: Uint8Array, start: number, end: number): boolean {
  const at = afterSign(bytes, start, end);
  return at + 1 < end && bytes[at] === DIGIT_0 && lower(bytes[at + 1]) === 'x';
}

/** Returns the value of the digit `c`, or −1. */
function digitOf(c: number, isHex: boolean): number {
  if (c >= DIGIT_0 && c <= 0x39) return c - DIGIT_0;
  const letter = c | 0x20;
  return isHex && letter >= 0x61 && letter <= 0x66 ? letter - 0x57 : -1;
}

const scaled = (mantissa: number, exponent: number): number => {
  // Two steps: 2^exponent alone may not be a double even if the product is one.
  const half = Math.trunc(exponent / 2);
  return mantissa === 0 ? 0 : mantissa * 2 ** half * 2 ** (exponent - half);
};

/** Returns the exponent that begins with its sign, or NaN. */
function exponentFrom(bytes: Uint8Array, start: number, end: number): number {
  let at = afterSign(bytes, start, end);
  if (at === end) return NaN;
  const isNegative = bytes[start] === MINUS;
  let value = 0;
  for (; at < end; at++) {
    const digit = digitOf(bytes[at]!, false);
    if (digit < 0) return NaN;
    value = value * 10 + digit;
  }
  return isNegative ? -value : value;
}

/** Does the work of `strtod` digit by digit, for texts of any length. */
function readLong(bytes: Uint8Array, start: number, end: number): number {
  const isHex = isHexadecimal(bytes, start, end);
  const keptMax = isHex ? HEXADECIMAL_DIGITS_MAX : DECIMAL_DIGITS_KEPT;
  const first = afterSign(bytes, start, end) + (isHex ? 2 : 0);
  const kept = new Uint8Array(keptMax);
  let count = 0;
  let point = -1;
  let hasRest = false;
  let at = first;
  for (; at < end; at++) {
    const c = bytes[at]!;
    if (c === POINT && point < 0) {
      point = at;
      continue;
    }
    const digit = digitOf(c, isHex);
    if (digit < 0) break;
    if (count < keptMax) {
      if (count > 0 || digit > 0) kept[count++] = c;
    } else {
      count++;
      hasRest ||= digit > 0;
    }
  }
  if (at - first - (point < 0 ? 0 : 1) === 0) return NaN;
  const given = at === end ? 0 : lower(bytes[at]) === (isHex ? 'p' : 'e') ? exponentFrom(bytes, at + 1, end) : NaN;
  if (Number.isNaN(given)) return NaN;
  const places = point < 0 ? 0 : at - point - 1;
  const digits = count === 0 ? '0' : latin1Of(kept, 0, Math.min(count, keptMax));
  const dropped = Math.max(0, count - keptMax);
  const exponent = Math.max(-EXPONENT_CLAMP, Math.min(EXPONENT_CLAMP, given)) - places + dropped;
  const value = isHex
    ? scaled(dropped > 0 ? Infinity : Number(BigInt(`0x${digits}`)), given - 4 * places)
    : Number(hasRest ? `${digits}1e${exponent - 1}` : `${digits}e${exponent}`);
  return bytes[start] === MINUS ? -value : value;
}

/**
 * Reads bytes[start, end) as C's strtod does. Returns NaN if strtod would not read all of it, or if the text says nan.
 */
export function strtod(bytes: Uint8Array, start: number, end: number): number {
  if (end - start > SHORT_BYTES_MAX) return readLong(bytes, start, end);
  const text = latin1Of(bytes, start, end);
  if (DECIMAL.test(text)) return Number(text);
  if (INFINITE.test(text)) return text.startsWith('-') ? -Infinity : Infinity;
  const hexadecimal = HEXADECIMAL.exec(text);
  if (hexadecimal === null) return NaN;
  const fraction = hexadecimal[3] ?? hexadecimal[4] ?? '';
  const value = scaled(
    Number(BigInt(`0x${hexadecimal[2] ?? ''}${fraction}`)),
    Number(hexadecimal[5] ?? '0') - 4 * fraction.length,
  );
  return hexadecimal[1] === '-' ? -value : value;
}

/** Calls `strtod`, but also returns NaN if a finite number became infinite, or one other than 0 became 0. */
export function exactStrtod(bytes: Uint8Array, start: number, end: number): number {
  const value = strtod(bytes, start, end);
  const first = afterSign(bytes, start, end);
  if (value === Infinity || value === -Infinity) return lower(bytes[first]) === 'i' ? value : NaN;
  return value === 0 && hasDigits(bytes, first, end) ? NaN : value;
}

/** True if a number that begins at `first`, after its sign, has a digit other than 0 before its exponent. */
function hasDigits(bytes: Uint8Array, first: number, end: number): boolean {
  const isHex = isHexadecimal(bytes, first, end);
  for (let at = isHex ? first + 2 : first; at < end; at++) {
    const digit = digitOf(bytes[at]!, isHex);
    if (digit > 0) return true;
    if (digit < 0 && bytes[at] !== POINT) return false;
  }
  return false;
}
