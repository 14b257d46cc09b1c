// Writes numbers like C's printf and reads them like strtod, to the digit: ties round to even.

const DIGIT_0 = 0x30;
/** No double is this close to a tie without being one. */
const TIE_DIGITS = 40;
const EXPONENTIAL_DIGITS_MAX = 100;
const TO_STRING_DIGITS = 14;
const TO_STRING_INTEGER_MAX = 1e14;
/** Text of 0/0 on x86-64, used for every NaN. */
export const NAN_TEXT = '-nan';

/** Formats like tostring() and `..`: "%.14g". */
export function numberToString(value: number): string {
  if (Number.isInteger(value) && value < TO_STRING_INTEGER_MAX && value > -TO_STRING_INTEGER_MAX)
    return Object.is(value, -0) ? '-0' : String(value);
  return formatGeneral(value, TO_STRING_DIGITS, false);
}

/** Returns undefined for a finite number. */
export function notFinite(value: number): string | undefined {
  if (Number.isFinite(value)) return undefined;
  return Number.isNaN(value) ? NAN_TEXT : value < 0 ? '-inf' : 'inf';
}

/** Returns the digits nearest to `value` > 0, and the first one's exponent. JavaScript rounds ties up, C to even. */
function nearestDigits(value: number, count: number): [digits: string, exponent: number] {
  const places = Math.min(count - 1, EXPONENTIAL_DIGITS_MAX);
  const [digits, exponent] = split(value.toExponential(places));
  const last = digits.charCodeAt(places) - DIGIT_0;
  if (last % 2 === 1 || last === 0) {
    // After rounding up from a tie, C would have kept even digits.
    const [exact, exactExponent] = split(value.toExponential(Math.min(places + TIE_DIGITS, EXPONENTIAL_DIGITS_MAX)));
    const isEven = (exact.charCodeAt(places) - DIGIT_0) % 2 === 0;
    if (isEven && withoutZeros(exact.slice(places + 1)) === '5') return [exact.slice(0, places + 1), exactExponent];
  }
  return [digits, exponent];
}

function withoutZeros(digits: string): string {
  let end = digits.length;
  while (digits.charAt(end - 1) === '0') end--;
  return digits.slice(0, end);
}

function split(text: string): [digits: string, exponent: number] {
  const e = text.indexOf('e');
  return [text.slice(0, 1) + text.slice(2, e), Number(text.slice(e + 1))];
}

function exponentText(exponent: number): string {
  return `e${exponent < 0 ? '-' : '+'}${String(Math.abs(exponent)).padStart(2, '0')}`;
}

const isNegative = (value: number): boolean => value < 0 || Object.is(value, -0);

/** Formats "%.{precision}e"; `keepPoint`: "%#". */
export function formatExponential(value: number, precision: number, keepPoint: boolean): string {
  const special = notFinite(value);
  if (special !== undefined) return special;
  const [digits, exponent] =
    value === 0 ? ['0'.repeat(precision + 1), 0] : nearestDigits(Math.abs(value), precision + 1);
  const point = precision > 0 || keepPoint ? '.' : '';
  return `${isNegative(value) ? '-' : ''}${digits[0]}${point}${digits.slice(1)}${exponentText(exponent)}`;
}

/** Formats "%.{precision}f". */
export function formatFixed(value: number, precision: number, keepPoint: boolean): string {
  const special = notFinite(value);
  if (special !== undefined) return special;
  const size = Math.abs(value);
  const text = isFixedTie(size, precision) || size >= 1e21 ? exactFixed(size, precision) : size.toFixed(precision);
  return `${isNegative(value) ? '-' : ''}${text}${precision === 0 && keepPoint ? '.' : ''}`;
}

/** Only numbers with at most `precision` + 1 binary places can lie between two results. */
function isFixedTie(size: number, precision: number): boolean {
  let scaled = size;
  for (let i = 0; i <= precision; i++) scaled *= 2;
  return Number.isInteger(scaled);
}

/** Requires at most `precision` + 1 binary places. */
function exactFixed(size: number, precision: number): string {
  let scaled = size;
  let places = 0;
  while (!Number.isInteger(scaled)) {
    scaled *= 2;
    places++;
  }
  const numerator = BigInt(scaled) * 10n ** BigInt(precision);
  const denominator = 1n << BigInt(places);
  let quotient = numerator / denominator;
  const rest = (numerator % denominator) * 2n;
  if (rest > denominator || (rest === denominator && quotient % 2n === 1n)) quotient++;
  const digits = quotient.toString().padStart(precision + 1, '0');
  return precision === 0 ? digits : `${digits.slice(0, -precision)}.${digits.slice(-precision)}`;
}

/** Formats "%.{precision}g"; `keepZeros`: "%#". */
export function formatGeneral(value: number, precision: number, keepZeros: boolean): string {
  const special = notFinite(value);
  if (special !== undefined) return special;
  const count = precision === 0 ? 1 : precision;
  const sign = isNegative(value) ? '-' : '';
  const [digits, exponent] = value === 0 ? ['0'.repeat(count), 0] : nearestDigits(Math.abs(value), count);
  const fraction = (text: string): string => {
    const kept = keepZeros ? text : withoutZeros(text);
    return kept === '' && !keepZeros ? '' : `.${kept}`;
  };
  if (exponent < -4 || exponent >= count)
    return `${sign}${digits[0]}${fraction(digits.slice(1))}${exponentText(exponent)}`;
  if (exponent < 0) return `${sign}0${fraction('0'.repeat(-exponent - 1) + digits)}`;
  return `${sign}${digits.slice(0, exponent + 1)}${fraction(digits.slice(exponent + 1))}`;
}

const BINARY_EXPONENT_MAX = 5000;
/** Hexadecimal digits that affect a double; one more stands for the rest. */
const HEX_DIGITS_KEPT = 16;

const isDigit = (code: number): boolean => code >= 0x30 && code <= 0x39;
const isBlank = (code: number): boolean => code === 0x20 || (code >= 0x09 && code <= 0x0d);
const isSign = (code: number): boolean => code === 0x2b || code === 0x2d;
/** Converts letters, and keeps signs and digits. */
const lower = (code: number): number => code | 0x20;
const isHexDigit = (code: number): boolean => isDigit(code) || (lower(code) >= 0x61 && lower(code) <= 0x66);
const isNamePart = (code: number): boolean =>
  isDigit(code) || (lower(code) >= 0x61 && lower(code) <= 0x7a) || code === 0x5f;
const POINT = 0x2e;
const [E, P, X] = [0x65, 0x70, 0x78];

/** Parses digits, few enough to be exact; -1: any other text. */
function shortWhole(text: string): number {
  if (text.length === 0 || text.length > SHORT_DIGITS_MAX) return -1;
  let value = 0;
  for (let i = 0; i < text.length; i++) {
    const digit = text.charCodeAt(i) - 0x30;
    if (!(digit >= 0 && digit <= 9)) return -1;
    value = value * 10 + digit;
  }
  return value;
}
const SHORT_DIGITS_MAX = 15;

function skip(text: string, from: number, isSkipped: (code: number) => boolean): number {
  let at = from;
  while (isSkipped(text.charCodeAt(at))) at++;
  return at;
}

/** Returns the end of digits with an optional point; `from`: none. */
function digitsEnd(text: string, from: number, isOne: (code: number) => boolean): number {
  const whole = skip(text, from, isOne);
  if (text.charCodeAt(whole) !== POINT) return whole;
  const end = skip(text, whole + 1, isOne);
  return end === from + 1 ? from : end;
}

/** Returns the exponent's end; `at`: none. */
function exponentEnd(text: string, at: number, letter: number): number {
  if (lower(text.charCodeAt(at)) !== letter) return at;
  const digits = at + (isSign(text.charCodeAt(at + 1)) ? 2 : 1);
  return isDigit(text.charCodeAt(digits)) ? skip(text, digits, isDigit) : at;
}

/** Looks for "0x" and a digit. */
function isHexadecimal(text: string, at: number): boolean {
  return (
    text.charCodeAt(at) === 0x30 && lower(text.charCodeAt(at + 1)) === X && digitsEnd(text, at + 2, isHexDigit) > at + 2
  );
}

/**
 * Returns the end of the longest number for strtod; `from`: none. A single scan by hand, since a regular expression
 * needs stack or time for each digit that it may give back.
 */
export function numberEnd(text: string, from: number): number {
  const at = isSign(text.charCodeAt(from)) ? from + 1 : from;
  if (isHexadecimal(text, at)) return exponentEnd(text, digitsEnd(text, at + 2, isHexDigit), P);
  const end = digitsEnd(text, at, isDigit);
  if (end > at) return exponentEnd(text, end, E);
  const name = text.slice(at, at + 'infinity'.length).toLowerCase();
  if (name === 'infinity') return at + name.length;
  if (name.startsWith('inf')) return at + 3;
  if (!name.startsWith('nan')) return from;
  if (text.charAt(at + 3) !== '(') return at + 3;
  const close = skip(text, at + 4, isNamePart);
  return text.charAt(close) === ')' ? close + 1 : at + 3;
}

/** Returns the value of what numberEnd() found. */
export function numberAt(text: string, from: number, end: number): number {
  const isMinus = text.charAt(from) === '-';
  const at = isSign(text.charCodeAt(from)) ? from + 1 : from;
  const first = text.charCodeAt(at);
  if (!isDigit(first) && first !== POINT) return lower(first) === 0x6e ? NaN : isMinus ? -Infinity : Infinity;
  if (!isHexadecimal(text, at)) return Number(text.slice(from, end));
  const value = readHexadecimal(text, at + 2, end);
  return isMinus ? -value : value;
}

/** Converts like Lua: strtod with blanks around, up to the first zero byte. */
export function stringToNumber(text: string): number | undefined {
  const short = shortWhole(text);
  if (short !== -1) return short;
  const from = skip(text, 0, isBlank);
  const end = numberEnd(text, from);
  if (end === from) return undefined;
  const rest = skip(text, end, isBlank);
  return rest === text.length || text.charCodeAt(rest) === 0 ? numberAt(text, from, end) : undefined;
}

/** Parses digits, an optional point and a binary exponent. Rounds once: dropped digits count as a last digit 1. */
function readHexadecimal(text: string, from: number, end: number): number {
  const digits = digitsEnd(text, from, isHexDigit);
  let head = '';
  let dropped = 0;
  let isInexact = false;
  let point = digits;
  for (let i = from; i < digits; i++) {
    const digit = text.charAt(i);
    if (digit === '.') point = i + 1;
    else if (head.length < HEX_DIGITS_KEPT) head = head === '0' ? digit : head + digit;
    else {
      dropped++;
      isInexact ||= digit !== '0';
    }
  }
  const exponent = digits === end ? 0 : Number(text.slice(digits + 1, end));
  const value = scaleByTwo(Number(BigInt(`0x${head}${isInexact ? '1' : '0'}`)), (dropped - 1) * 4);
  return scaleByTwo(
    value,
    Math.max(-BINARY_EXPONENT_MAX, Math.min(exponent, BINARY_EXPONENT_MAX)) - (digits - point) * 4,
  );
}

function scaleByTwo(from: number, power: number): number {
  let value = from;
  for (let i = 0; i < power && Number.isFinite(value); i++) value *= 2;
  // Subnormal numbers have fewer bits: the last halving rounds.
  for (let i = 0; i > power && value !== 0 && Number.isFinite(value); i--) value /= 2;
  return value;
}

/** Returns NaN for anything but digits and letters. */
function digitWorth(code: number): number {
  if (isDigit(code)) return code - 0x30;
  const letter = lower(code) - 0x61;
  return letter >= 0 && letter < 26 ? letter + 10 : NaN;
}

/** Parses like strtoul for tonumber() with a base: 64 bits, where a minus gives the complement. */
export function stringToInteger(text: string, base: number): number | undefined {
  let at = skip(text, 0, isBlank);
  const isMinus = text.charAt(at) === '-';
  if (isSign(text.charCodeAt(at))) at++;
  if (
    base === 16 &&
    text.charCodeAt(at) === 0x30 &&
    lower(text.charCodeAt(at + 1)) === X &&
    isHexDigit(text.charCodeAt(at + 2))
  )
    at += 2;
  const from = at;
  let value = 0n;
  for (; ; at++) {
    const worth = digitWorth(text.charCodeAt(at));
    if (!(worth < base)) break;
    if (value <= UNSIGNED_MAX) value = value * BigInt(base) + BigInt(worth);
  }
  const rest = skip(text, at, isBlank);
  if (at === from || (rest < text.length && text.charCodeAt(rest) !== 0)) return undefined;
  if (value > UNSIGNED_MAX) return Number(UNSIGNED_MAX);
  return Number(isMinus ? BigInt.asUintN(64, -value) : value);
}
const UNSIGNED_MAX = (1n << 64n) - 1n;
