// Parsers that several families share. They need no state, so `validate` and handlers both use them.
import { type Old, TODAY } from '../old/old.ts';
import type { Args } from '../resp/args.ts';
import type { ByteSpan } from '../store/keyspace/types.ts';
import { Errors, invalidExpire, lateExpire } from './errors.ts';

const INT64_MAX = 9223372036854775807n;
const INT64_MIN = -9223372036854775808n;
const INT32_MAX = 2147483647;
const INT32_MIN = -2147483648;

/** Redis allows up to 2^63 − 1. */
export const DEADLINE_MS_MAX = Number.MAX_SAFE_INTEGER;

/**
 * Returns a 64-bit number limited to ±(2^53 − 1), for offsets and counts that are compared with far smaller lengths.
 * NaN where Redis says "not an integer or out of range".
 */
export function integerClamped(args: Args, i: number): number {
  const value = args.integer(i);
  if (!Number.isNaN(value)) return value;
  const wide = args.integer64(i);
  if (wide === undefined) return NaN;
  return wide < 0n ? Number.MIN_SAFE_INTEGER : Number.MAX_SAFE_INTEGER;
}

/** Accepts the numbers that Redis's string2ll does. */
export function isInteger64(args: Args, i: number): boolean {
  return !Number.isNaN(args.integer(i)) || args.integer64(i) !== undefined;
}

/** Returns the argument for an error text: up to its first NUL, as C prints it. */
export function printed(args: Args, i: number): string {
  const text = args.latin1(i);
  const nul = text.indexOf('\0');
  return nul < 0 ? text : text.slice(0, nul);
}

const intRange = `ERR value is out of range, value must between ${INT32_MIN} and ${INT32_MAX}`;

/** Returns a C int, or an error text. */
export function int32(args: Args, i: number): number | string {
  const value = integerClamped(args, i);
  if (Number.isNaN(value)) return Errors.notInteger;
  return value < INT32_MIN || value > INT32_MAX ? intRange : value;
}

/** Fault of a deadline: no 64-bit integer. */
export const DEADLINE_NOT_INTEGER = NaN;
/** Fault of a deadline: Redis calls it an invalid expire time. */
export const DEADLINE_INVALID = Infinity;
/** Fault of a deadline: later than DEADLINE_MS_MAX, though Redis accepts it. */
const DEADLINE_TOO_LATE = 2 ** 63;
/**
 * Start of a time to live in checks before the log, where the log time is unknown but earlier (until the year 2248).
 */
export const SPAN_BASE_MS_MAX = 2 ** 43;

/**
 * Returns EXPIRE's deadline in absolute ms, possibly negative, or a DEADLINE_ fault. The argument counts `unitMs` (1 or
 * 1000) from `baseMs` (0 if it is absolute).
 */
export function deadline(args: Args, i: number, unitMs: number, baseMs: number): number {
  const value = args.integer(i);
  const quick = value * unitMs + baseMs;
  if (Number.isSafeInteger(quick)) return quick;
  const wide = args.integer64(i);
  if (wide === undefined) return DEADLINE_NOT_INTEGER;
  const unit = BigInt(unitMs);
  if (wide > INT64_MAX / unit || wide < INT64_MIN / unit) return DEADLINE_INVALID;
  const when = wide * unit;
  if (when > INT64_MAX - BigInt(baseMs)) return DEADLINE_INVALID;
  return when < 0n ? Number.MIN_SAFE_INTEGER : DEADLINE_TOO_LATE;
}

/** Requires a positive argument, as SET and GETEX do. */
export function positiveDeadline(args: Args, i: number, unitMs: number, baseMs: number): number {
  if (args.count > i && args.length(i) > 0 && args.bytes[args.start(i)] === 0x2d) {
    return isInteger64(args, i) ? DEADLINE_INVALID : DEADLINE_NOT_INTEGER;
  }
  return args.integer(i) === 0 ? DEADLINE_INVALID : deadline(args, i, unitMs, baseMs);
}

/** Returns an error text for a DEADLINE_ fault. */
export function deadlineError(whenMs: number, command: string, old: Old = TODAY): string | undefined {
  if (Number.isNaN(whenMs)) return Errors.notInteger;
  if (whenMs === DEADLINE_INVALID) return invalidExpire(command);
  return whenMs === DEADLINE_TOO_LATE && !old.lateDeadlineIsLowered ? lateExpire(command, DEADLINE_MS_MAX) : undefined;
}

export const keptDeadline = (whenMs: number): number => Math.min(whenMs, DEADLINE_MS_MAX);

/** Condition on a key's string, or on its digest. */
export interface Comparison {
  readonly keyword: string;
  readonly ofDigest: boolean;
  readonly wantsEqual: boolean;
}

const COMPARISONS: readonly Comparison[] = [
  { keyword: 'IFEQ', ofDigest: false, wantsEqual: true },
  { keyword: 'IFNE', ofDigest: false, wantsEqual: false },
  { keyword: 'IFDEQ', ofDigest: true, wantsEqual: true },
  { keyword: 'IFDNE', ofDigest: true, wantsEqual: false },
];

export const comparisonAt = (args: Args, i: number): Comparison | undefined =>
  COMPARISONS.find(({ keyword }) => args.is(i, keyword));

export class StringOptions {
  nx = false;
  xx = false;
  get = false;
  keepTtl = false;
  persist = false;
  /** Argument with the time, or 0. */
  expireAt = 0;
  unitMs = 1000;
  /** The time is a moment (EXAT, PXAT), not a time to live. */
  absolute = false;
  comparison: Comparison | undefined = undefined;
  /** Argument with the value or digest to compare. */
  comparedAt = 0;

  reset(): void {
    this.nx = this.xx = this.get = this.keepTtl = this.persist = this.absolute = false;
    this.expireAt = this.comparedAt = 0;
    this.comparison = undefined;
    this.unitMs = 1000;
  }
}

/** Result of the last parseStringOptions call. */
export const stringOptions = new StringOptions();

export interface TimeOption {
  readonly unitMs: number;
  readonly absolute: boolean;
}

export function timeOption(args: Args, i: number): TimeOption | undefined {
  if (args.is(i, 'EX')) return SECONDS;
  if (args.is(i, 'PX')) return MILLISECONDS;
  if (args.is(i, 'EXAT')) return UNIX_SECONDS;
  if (args.is(i, 'PXAT')) return UNIX_MILLISECONDS;
  return undefined;
}

const SECONDS = { unitMs: 1000, absolute: false };
const MILLISECONDS = { unitMs: 1, absolute: false };
const UNIX_SECONDS = { unitMs: 1000, absolute: true };
const UNIX_MILLISECONDS = { unitMs: 1, absolute: true };

/** Returns false for a syntax error. If a time option is repeated the last one counts, as in Redis. */
export function parseStringOptions(args: Args, from: number, command: 'set' | 'getex' | 'msetex'): boolean {
  const options = stringOptions;
  options.reset();
  let kind: object | undefined;
  for (let i = from; i < args.count; i++) {
    const time = timeOption(args, i);
    if (time !== undefined) {
      if (options.keepTtl || options.persist || (kind !== undefined && kind !== time) || i + 1 === args.count)
        return false;
      kind = time;
      options.unitMs = time.unitMs;
      options.absolute = time.absolute;
      options.expireAt = ++i;
    } else if (command === 'getex') {
      if (!args.is(i, 'PERSIST') || kind !== undefined) return false;
      options.persist = true;
    } else if (args.is(i, 'NX') && !options.xx) options.nx = true;
    else if (args.is(i, 'XX') && !options.nx) options.xx = true;
    else if (args.is(i, 'GET') && command === 'set') options.get = true;
    else if (args.is(i, 'KEEPTTL') && kind === undefined) options.keepTtl = true;
    else if (command === 'set' && takeComparison(args, i)) i++;
    else return false;
  }
  return true;
}

/** Returns the comparison of a well-formed SET, if it has one. Overwrites `stringOptions`. */
export const setComparison = (args: Args): Comparison | undefined =>
  args.count > 4 && parseStringOptions(args, 3, 'set') ? stringOptions.comparison : undefined;

/** Accepts one kind of comparison, which may be repeated. NX or XX after it are left to the handler of SET. */
function takeComparison(args: Args, i: number): boolean {
  const options = stringOptions;
  const comparison = comparisonAt(args, i);
  if (comparison === undefined || i + 1 === args.count || options.nx || options.xx) return false;
  if (comparison !== (options.comparison ?? comparison)) return false;
  options.comparison = comparison;
  options.comparedAt = i + 1;
  return true;
}

export const spanAt = (args: Args, i: number): ByteSpan => ({
  bytes: args.bytes,
  start: args.start(i),
  end: args.end(i),
});
