// Command INCREX: adds to a number within bounds and sets its deadline in one step, as rate limiters need.
import { type Args, parseInteger64 } from '../../resp/args.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import { NO_EXPIRY } from '../../store/keyspace/record.ts';
import { deadlineError, positiveDeadline, SPAN_BASE_MS_MAX, timeOption, type TimeOption } from '../arguments.ts';
import {
  addLongDoubles,
  formatLongDouble,
  isLongDoubleLess,
  type LongDouble,
  longDoubleMax,
  longDoubleZero,
  negated,
  parseLongDouble,
} from '../common/float.ts';
import type { CommandContext } from '../context.ts';
import { eventOrDel, hasKeyword } from '../effects/events.ts';
import { Errors } from '../errors.ts';
import { type CommandSpec, family, ONE_KEY } from '../spec.ts';
import { writingFloat } from './growth.ts';
import { asString } from './propagation.ts';
import { expireAtOnce, isString, stringsOf } from './values.ts';

/** Arithmetic and error texts of one kind of number. */
interface Numbers<T> {
  readonly zero: T;
  readonly min: T;
  readonly max: T;
  parse(bytes: Uint8Array, start: number, end: number): T | undefined;
  isInfinite(value: T): boolean;
  isLess(a: T, b: T): boolean;
  /** Returns undefined on overflow. */
  add(a: T, b: T): T | undefined;
  /** Returns undefined on overflow. */
  subtract(a: T, b: T): T | undefined;
  format(value: T): string;
  reply(context: CommandContext, value: T): void;
  /** Ends the error about an argument that `parse` refuses. */
  readonly invalid: string;
  readonly valueError: string;
  readonly overflowError: string;
}

const within64 = (value: bigint): bigint | undefined => (value === BigInt.asIntN(64, value) ? value : undefined);

const INTEGERS: Numbers<bigint> = {
  zero: 0n,
  min: -(1n << 63n),
  max: (1n << 63n) - 1n,
  parse: parseInteger64,
  isInfinite: () => false,
  isLess: (a, b) => a < b,
  add: (a, b) => within64(a + b),
  subtract: (a, b) => within64(a - b),
  format: String,
  reply: ({ reply }, value) => reply.bigInteger(value),
  invalid: 'is not an integer or out of range',
  valueError: Errors.notInteger,
  overflowError: 'ERR applied increment would overflow',
};

const FLOATS: Numbers<LongDouble> = {
  zero: longDoubleZero,
  min: negated(longDoubleMax),
  max: longDoubleMax,
  parse: parseLongDouble,
  isInfinite: ({ infinite }) => infinite,
  isLess: isLongDoubleLess,
  add: addLongDoubles,
  subtract: (a, b) => addLongDoubles(a, negated(b)),
  format: formatLongDouble,
  reply: ({ reply }, value) => reply.doubleText(formatLongDouble(value)),
  invalid: 'is not a valid float',
  valueError: Errors.notFloat,
  overflowError: 'ERR applied increment would be Infinity',
};

/** Options of a call. Fields that end in At are positions of arguments; 0: none. */
class Options {
  isFloat = false;
  byAt = 0;
  lowerAt = 0;
  upperAt = 0;
  saturates = false;
  time: TimeOption | undefined = undefined;
  timeAt = 0;
  persists = false;
  /** ENX: a key that has a deadline keeps it. */
  keepsDeadline = false;
}

const parseAt = <T>(numbers: Numbers<T>, args: Args, i: number): T | undefined =>
  numbers.parse(args.bytes, args.start(i), args.end(i));

function incrementError<T>(numbers: Numbers<T>, args: Args, i: number): string | undefined {
  const by = parseAt(numbers, args, i);
  if (by === undefined) return `ERR Increment ${numbers.invalid}`;
  return numbers.isInfinite(by) ? 'ERR BYFLOAT increment cannot be Infinity' : undefined;
}

/** Returns errors as text. No option may be repeated. */
function parseOptions(args: Args): Options | string {
  const options = new Options();
  for (let i = 2; i < args.count; i++) {
    const hasValue = i + 1 < args.count;
    const mayExpire = options.time === undefined && !options.persists;
    const time = timeOption(args, i);
    if (hasValue && options.byAt === 0 && (args.is(i, 'BYINT') || args.is(i, 'BYFLOAT'))) {
      options.isFloat = args.is(i, 'BYFLOAT');
      options.byAt = ++i;
      const error = options.isFloat ? incrementError(FLOATS, args, i) : incrementError(INTEGERS, args, i);
      if (error !== undefined) return error;
    } else if (hasValue && mayExpire && time !== undefined) {
      options.time = time;
      options.timeAt = ++i;
    } else if (hasValue && options.lowerAt === 0 && args.is(i, 'LBOUND')) options.lowerAt = ++i;
    else if (hasValue && options.upperAt === 0 && args.is(i, 'UBOUND')) options.upperAt = ++i;
    else if (!options.saturates && args.is(i, 'SATURATE')) options.saturates = true;
    else if (mayExpire && !options.keepsDeadline && args.is(i, 'PERSIST')) options.persists = true;
    else if (!options.persists && !options.keepsDeadline && args.is(i, 'ENX')) options.keepsDeadline = true;
    else return Errors.syntax;
  }
  return options;
}

interface Request<T> {
  readonly by: T;
  readonly lower: T;
  readonly upper: T;
  /** NO_EXPIRY: none is given. */
  readonly deadlineMs: number;
}

const ONE = Buffer.from('1');

/** Returns errors as text. A time to live counts from `nowMs`. */
function parseRequest<T>(numbers: Numbers<T>, args: Args, options: Options, nowMs: number): Request<T> | string {
  const { byAt, lowerAt, upperAt, time, timeAt } = options;
  const lower = lowerAt === 0 ? numbers.min : parseAt(numbers, args, lowerAt);
  if (lower === undefined) return `ERR LBOUND ${numbers.invalid}`;
  const upper = upperAt === 0 ? numbers.max : parseAt(numbers, args, upperAt);
  if (upper === undefined) return `ERR UBOUND ${numbers.invalid}`;
  if (numbers.isLess(upper, lower)) return "ERR LBOUND can't be greater than UBOUND";
  if (options.keepsDeadline && time === undefined) return 'ERR ENX flag requires an expiration';
  const deadlineMs =
    time === undefined ? NO_EXPIRY : positiveDeadline(args, timeAt, time.unitMs, time.absolute ? 0 : nowMs);
  const by = (byAt === 0 ? numbers.parse(ONE, 0, 1) : parseAt(numbers, args, byAt))!;
  return deadlineError(deadlineMs, 'increx') ?? { by, lower, upper, deadlineMs };
}

/** Returns the number at a key, 0 for a missing key, or an error text. */
function valueAt<T extends bigint | object>(numbers: Numbers<T>, context: CommandContext, key: Handle): T | string {
  if (key === 0) return numbers.zero;
  const { bytes, start, end } = stringsOf(context.keyspace).span(key);
  const value = numbers.parse(bytes, start, end);
  if (value === undefined) return numbers.valueError;
  return numbers.isInfinite(value) ? 'ERR value cannot be Infinity' : value;
}

/** Returns the bound that the sum passes, if any. An undefined sum has overflowed. */
function passedBound<T>(numbers: Numbers<T>, sum: T | undefined, { by, lower, upper }: Request<T>): T | undefined {
  if (sum === undefined) return numbers.isLess(by, numbers.zero) ? lower : upper;
  if (numbers.isLess(upper, sum)) return upper;
  return numbers.isLess(sum, lower) ? lower : undefined;
}

/** Stores the new number. A deadline that has passed deletes the key. */
function store(context: CommandContext, key: Handle, text: string, options: Options, askedMs: number): void {
  const { args, db, keyspace } = context;
  const oldMs = key === 0 ? NO_EXPIRY : keyspace.expiryMs(key);
  const setsDeadline = askedMs !== NO_EXPIRY && !(options.keepsDeadline && oldMs !== NO_EXPIRY);
  if (setsDeadline && askedMs <= context.overMs) return expireAtOnce(context, key);
  const deadlineMs = setsDeadline || options.persists ? askedMs : oldMs;
  const value = Buffer.from(text, 'latin1');
  const stored = db.setString(args.bytes, args.start(1), args.end(1), value, 0, value.length, deadlineMs);
  if (setsDeadline) context.effects?.notify(context, stored, 'g', 'expire');
  else if (deadlineMs !== oldMs) context.effects?.notify(context, stored, 'g', 'persist');
  context.dirty++;
}

function increment<T extends bigint | object>(numbers: Numbers<T>, context: CommandContext, options: Options): void {
  const { args, reply } = context;
  const request = parseRequest(numbers, args, options, context.nowMs);
  if (typeof request === 'string') return reply.error(request);
  const key = context.lookupWrite(1);
  if (key !== 0 && !isString(context, key)) return;
  const old = valueAt(numbers, context, key);
  if (typeof old === 'string') return reply.error(old);
  const sum = numbers.add(old, request.by);
  const bound = passedBound(numbers, sum, request);
  const isRefused = bound !== undefined && !options.saturates;
  const value = isRefused ? old : (bound ?? sum!);
  const applied = numbers.subtract(value, old);
  if (applied === undefined) return reply.error(numbers.overflowError);
  if (!isRefused) store(context, key, numbers.format(value), options, request.deadlineMs);
  reply.array(2);
  numbers.reply(context, value);
  numbers.reply(context, applied);
}

function handleIncrex(context: CommandContext): void {
  const options = parseOptions(context.args);
  if (typeof options === 'string') context.reply.error(options);
  else if (options.isFloat) increment(FLOATS, context, options);
  else increment(INTEGERS, context, options);
}

function validateIncrex(args: Args): string | undefined {
  const options = parseOptions(args);
  if (typeof options === 'string') return options;
  const request = options.isFloat
    ? parseRequest(FLOATS, args, options, SPAN_BASE_MS_MAX)
    : parseRequest(INTEGERS, args, options, SPAN_BASE_MS_MAX);
  return typeof request === 'string' ? request : undefined;
}

const command = family({ group: 'string', categories: ['string'], keys: ONE_KEY });

export const boundedCounterCommands: readonly CommandSpec[] = [
  command('increx', {
    usage:
      'key [BYFLOAT float:double|BYINT integer:int] [SATURATE] [LBOUND lower] [UBOUND upper] ' +
      '[EX seconds|PX milliseconds|EXAT unix-time-seconds|PXAT unix-time-milliseconds|PERSIST] [ENX]',
    arity: -2,
    flags: ['write', 'denyoom', 'fast'],
    keyFlags: ['RW', 'access', 'update'],
    since: '8.8.0',
    summary: 'Adds to the number at a key within bounds, and sets or removes its deadline',
    validate: validateIncrex,
    grows: writingFloat,
    propagates: asString,
    events: eventOrDel('$', (args) => (hasKeyword(args, 2, 'BYFLOAT') ? 'incrbyfloat' : 'incrby')),
    handler: handleIncrex,
  }),
];
