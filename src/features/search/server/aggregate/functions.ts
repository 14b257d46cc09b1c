// Values of FT.AGGREGATE, and the functions of its expressions. Text is latin1.
import { exponential, logarithm } from '../../../../base/exponential.ts';
import { MiB } from '../../../../base/limits.ts';
import { distance } from '../../../../commands/geo/area.ts';
import { numberOf, SearchError, shown } from '../../machine/arg-reader.ts';
import { numberText } from '../content.ts';
import { decoded, lowered, trimmed } from '../index/text.ts';
import { compare } from '../query/ranking.ts';

/** A bigint is a whole number that a double would round, such as an id of 19 digits. */
export type Value = number | bigint | string | null | readonly Value[];

/** Longest text that a function takes or makes. */
const TEXT_BYTES_MAX = 1 * MiB;
const COMPARED_BYTES_MAX = 16 * MiB;
const [MINUTE, HOUR, DAY] = [60, 3600, 86_400];

export const isNumeric = (value: Value | undefined): value is number | bigint =>
  typeof value === 'number' || typeof value === 'bigint';

export const toNumber = (value: Value): number =>
  isNumeric(value) ? Number(value) : typeof value === 'string' ? numberOf(value) : NaN;

/** Does what `toNumber` does, but keeps all digits of a whole number. */
export function toExact(value: Value): number | bigint {
  if (isNumeric(value)) return value;
  const number = toNumber(value);
  return Math.abs(number) > Number.MAX_SAFE_INTEGER && /^-?\d{16,20}$/.test(value as string)
    ? BigInt(value as string)
    : number;
}

/** Throws unless the value is a number, or the text of one. */
export function needNumber(value: Value): number {
  const number = toNumber(value);
  if (typeof value === 'number' || !Number.isNaN(number)) return number;
  throw new SearchError(`ERR Could not convert value ${shown(String(value))} to a number`);
}

export function needExact(value: Value): number | bigint {
  const exact = toExact(value);
  return Number.isNaN(exact) ? needNumber(value) : exact;
}

export const toText = (value: Value): string =>
  typeof value === 'number'
    ? numberText(value)
    : typeof value !== 'object'
      ? String(value)
      : value === null
        ? '(null)'
        : value.map(toText).join();

function checkLength(bytes: number): void {
  if (bytes > TEXT_BYTES_MAX) throw new SearchError(`ERR a text in an expression may have ${TEXT_BYTES_MAX / MiB} MiB`);
}

function checked(text: string): string {
  checkLength(text.length);
  return text;
}

function needText(value: Value | undefined): string {
  if (typeof value !== 'string')
    throw new SearchError(`ERR Invalid type of the argument ${shown(String(value))}: expected a text`);
  return checked(value);
}

export const isTrue = (value: Value): boolean => (isNumeric(value) ? value !== 0 : value !== null && value.length > 0);

/** Orders nothing before numbers, and those before texts. */
export function compareValues(a: Value, b: Value): number {
  const orderOf = (value: Value): number => (value === null ? 0 : !isNumeric(value) ? 3 : Number.isNaN(value) ? 1 : 2);
  if (orderOf(a) !== orderOf(b)) return orderOf(a) - orderOf(b);
  return isNumeric(a) ? compare(a, b as number | bigint) : compare(toText(a), toText(b));
}

/** Returns the heap that a value takes. */
export const bytesOf = (value: Value | undefined): number =>
  typeof value === 'string'
    ? 24 + value.length
    : Array.isArray(value)
      ? (value as Value[]).reduce<number>((sum, item) => sum + bytesOf(item), 24)
      : 16;

/** Returns the day of the calendar for a number of days since 1970 (Hinnant, "chrono-Compatible Low-Level Date Algorithms"). */
function civilOf(days: number): { year: number; month: number; day: number; dayOfYear: number } {
  const era = Math.floor((days + 719_468) / 146_097);
  const ofEra = days + 719_468 - era * 146_097;
  const years = Math.floor(
    (ofEra - Math.floor(ofEra / 1460) + Math.floor(ofEra / 36_524) - Math.floor(ofEra / 146_096)) / 365,
  );
  const sinceMarch = ofEra - (365 * years + Math.floor(years / 4) - Math.floor(years / 100));
  const months = Math.floor((5 * sinceMarch + 2) / 153);
  const year = years + era * 400 + Number(months >= 10);
  const isLeap = year % 4 === 0 && (year % 100 !== 0 || year % 400 === 0);
  const dayOfYear = months >= 10 ? sinceMarch - 306 : sinceMarch + 59 + Number(isLeap);
  return { year, month: (months + 2) % 12, day: sinceMarch - Math.floor((153 * months + 2) / 5) + 1, dayOfYear };
}

function timeText(seconds: number, format: string): string {
  const { year, month, day } = civilOf(Math.floor(seconds / DAY));
  const two = (value: number): string => String(Math.floor(value)).padStart(2, '0');
  const parts: Readonly<Record<string, string>> = {
    Y: String(year),
    m: two(month + 1),
    d: two(day),
    H: two((seconds % DAY) / HOUR),
    M: two((seconds % HOUR) / MINUTE),
    S: two(seconds % MINUTE),
    '%': '%',
  };
  const whole: Readonly<Record<string, string>> = { F: '%Y-%m-%d', T: '%H:%M:%S' };
  return format.replace(/%([^])/g, (all, letter: string) => {
    if (letter in whole) return timeText(seconds, whole[letter]!);
    if (letter in parts) return parts[letter]!;
    throw new SearchError(`ERR timefmt has no ${shown(all)}`);
  });
}

function substring([value, from, count]: readonly Value[]): string {
  const text = needText(value);
  const [offset, length] = [Math.trunc(needNumber(from!)), Math.trunc(needNumber(count!))];
  const start = Math.max(0, Math.min(text.length, offset < 0 ? text.length + offset : offset));
  return text.slice(start, Math.max(start, length < 0 ? text.length + length : start + length));
}

/** Counts occurrences, which may overlap. */
function contains([value, part]: readonly Value[]): number {
  const [text, sought] = [needText(value), needText(part)];
  if (sought === '') return text.length + 1;
  if (text.length * sought.length > COMPARED_BYTES_MAX)
    throw new SearchError('ERR the texts are too long for contains');
  let count = 0;
  for (let at = text.indexOf(sought); at >= 0; at = text.indexOf(sought, at + 1)) count++;
  return count;
}

function format([template, ...values]: readonly Value[]): string {
  let [next, bytes] = [0, 0];
  return needText(template).replace(/%([^]?)/g, (all, letter: string) => {
    if (letter === '%') return '%';
    if (letter !== 's' || next === values.length) throw new SearchError(`ERR format has no value for ${shown(all)}`);
    const text = toText(values[next++]!);
    bytes += text.length;
    checkLength(bytes);
    return text;
  });
}

function split([value, separators = ',', blanks = ' ']: readonly Value[]): string[] {
  const [text, between, around] = [needText(value), new Set(needText(separators)), new Set(needText(blanks))];
  const parts: string[] = [];
  for (let start = 0, at = 0; at <= text.length; at++) {
    if (at < text.length && !between.has(text[at]!)) continue;
    let end = at;
    while (start < end && around.has(text[start]!)) start++;
    while (end > start && around.has(text[end - 1]!)) end--;
    if (end > start) parts.push(text.slice(start, end));
    start = at + 1;
  }
  return parts;
}

/** Takes two places, each as "longitude,latitude" or as two numbers. Returns metres. */
function geoDistance(values: readonly Value[]): Value {
  const numbers = values.flatMap((value) =>
    typeof value === 'string' ? trimmed(checked(value)).split(/[ ,]+/, 3).map(numberOf) : toNumber(value),
  );
  const [a = NaN, b = NaN, c = NaN, d = NaN] = numbers;
  return numbers.length === 4 && numbers.every(Number.isFinite) ? Math.round(100 * distance(a, b, c, d)) / 100 : NaN;
}

export interface Callable {
  readonly arity: readonly [min: number, max: number];
  readonly call: (values: readonly Value[]) => Value;
}

const ofNumber = (call: (value: number) => Value): Callable => ({
  arity: [1, 1],
  call: ([value]) => call(toNumber(value!)),
});
const ofText = (call: (text: string) => Value): Callable => ({
  arity: [1, 1],
  call: ([value]) => (typeof value === 'string' ? call(checked(value)) : null),
});
const isTime = (seconds: number): boolean => seconds >= 0 && seconds < 2 ** 48;
const ofTime = (call: (seconds: number) => Value): Callable =>
  ofNumber((seconds) => (isTime(seconds) ? call(Math.floor(seconds)) : null));
const ofDate = (call: (date: ReturnType<typeof civilOf>, days: number) => Value): Callable =>
  ofTime((seconds) => call(civilOf(Math.floor(seconds / DAY)), Math.floor(seconds / DAY)));

export const FUNCTIONS: ReadonlyMap<string, Callable> = new Map(
  Object.entries<Callable>({
    abs: ofNumber(Math.abs),
    ceil: ofNumber(Math.ceil),
    floor: ofNumber(Math.floor),
    sqrt: ofNumber(Math.sqrt),
    exp: ofNumber(exponential),
    log: ofNumber(logarithm),
    log2: ofNumber((value) => logarithm(value) / Math.LN2),
    lower: ofText(lowered),
    upper: ofText((text) => Buffer.from(decoded(text).toUpperCase()).toString('latin1')),
    strlen: { arity: [1, 1], call: ([text]) => needText(text).length },
    startswith: { arity: [2, 2], call: ([text, start]) => Number(needText(text).startsWith(needText(start))) },
    contains: { arity: [2, 2], call: contains },
    substr: { arity: [3, 3], call: substring },
    format: { arity: [1, 256], call: format },
    split: { arity: [1, 3], call: split },
    to_number: { arity: [1, 1], call: ([value]) => needExact(value!) },
    to_str: { arity: [1, 1], call: ([value]) => toText(value!) },
    exists: { arity: [1, 1], call: ([value]) => Number(value !== null) },
    case: { arity: [3, 3], call: ([test, then, otherwise]) => (isTrue(test!) ? then! : otherwise!) },
    geodistance: { arity: [2, 4], call: geoDistance },
    timefmt: {
      arity: [1, 2],
      call: ([time, layout = '%FT%TZ']) => {
        const [seconds, text] = [Math.trunc(toNumber(time!)), needText(layout)];
        return (isTime(seconds) && timeText(seconds, text)) || null;
      },
    },
    minute: ofTime((seconds) => seconds - (seconds % MINUTE)),
    hour: ofTime((seconds) => seconds - (seconds % HOUR)),
    day: ofTime((seconds) => seconds - (seconds % DAY)),
    month: ofDate(({ day }, days) => (days - day + 1) * DAY),
    year: ofDate(({ year }) => year),
    dayofweek: ofDate((_date, days) => (days + 4) % 7),
    dayofmonth: ofDate(({ day }) => day),
    dayofyear: ofDate(({ dayOfYear }) => dayOfYear),
    monthofyear: ofDate(({ month }) => month),
  }),
);
