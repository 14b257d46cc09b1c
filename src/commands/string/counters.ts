// Strings as numbers: INCR and variants on signed 64-bit integers, INCRBYFLOAT on long doubles (commands/float.ts).
// Safe integers are added without allocating, others as BigInt.
import type { Args } from '../../resp/args.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import { isInteger64 } from '../arguments.ts';
import { addLongDoubles, formatLongDouble, longDoubleZero, parseLongDouble, type LongDouble } from '../common/float.ts';
import type { CommandContext } from '../context.ts';
import { eventThenDel } from '../effects/events.ts';
import { asSent } from '../effects/propagation.ts';
import { Errors } from '../errors.ts';
import { family, ONE_KEY, type CommandSpec } from '../spec.ts';
import { writingFloat } from './growth.ts';
import { asStringKeepingDeadline } from './propagation.ts';
import { isString, stringsOf } from './values.ts';

const INT64_MIN = -9223372036854775808n;
const decrementOverflow = 'ERR decrement would overflow';

function increment(context: CommandContext, by: number): void {
  const { reply, keyspace, db, args } = context;
  const key = context.lookupWrite(1);
  if (key !== 0 && !isString(context, key)) return;
  const value = (key === 0 ? 0 : stringsOf(keyspace).integer(key)) + by;
  if (!Number.isSafeInteger(value)) return incrementWide(context, key, BigInt(by));
  if (key === 0) db.setInteger(args.bytes, args.start(1), args.end(1), value, -1);
  else db.replaceInteger(key, value);
  context.dirty++;
  reply.integer(value);
}

/** Handles numbers beyond ±(2^53 − 1), and values that are no number. */
function incrementWide(context: CommandContext, key: Handle, by: bigint): void {
  const { reply, keyspace, db, args } = context;
  const old = key === 0 ? 0n : stringsOf(keyspace).integer64(key);
  if (old === undefined) return reply.error(Errors.notInteger);
  const value = old + by;
  if (value !== BigInt.asIntN(64, value)) return reply.error(Errors.overflow);
  if (key === 0) db.setInteger(args.bytes, args.start(1), args.end(1), value, -1);
  else db.replaceInteger(key, value);
  context.dirty++;
  reply.bigInteger(value);
}

function handleIncrby(context: CommandContext): void {
  const by = context.args.integer(2);
  if (!Number.isNaN(by)) return increment(context, by);
  incrementByWide(context, context.args.integer64(2));
}

function handleDecrby(context: CommandContext): void {
  const by = context.args.integer(2);
  if (!Number.isNaN(by)) return increment(context, -by);
  const wide = context.args.integer64(2);
  if (wide === INT64_MIN) return context.reply.error(decrementOverflow);
  incrementByWide(context, wide === undefined ? undefined : -wide);
}

function incrementByWide(context: CommandContext, by: bigint | undefined): void {
  if (by === undefined) return context.reply.error(Errors.notInteger);
  const key = context.lookupWrite(1);
  if (key !== 0 && !isString(context, key)) return;
  incrementWide(context, key, by);
}

const validateAmount = (args: Args): string | undefined => (isInteger64(args, 2) ? undefined : Errors.notInteger);

function validateDecrement(args: Args): string | undefined {
  return args.integer64(2) === INT64_MIN ? decrementOverflow : validateAmount(args);
}

function handleIncrbyfloat(context: CommandContext): void {
  const { reply, args } = context;
  const key = context.lookupWrite(1);
  if (key !== 0 && !isString(context, key)) return;
  let value: LongDouble | undefined = longDoubleZero;
  if (key !== 0) {
    const span = stringsOf(context.keyspace).span(key);
    value = parseLongDouble(span.bytes, span.start, span.end);
  }
  const by = parseLongDouble(args.bytes, args.start(2), args.end(2));
  if (value === undefined || by === undefined) return reply.error(Errors.notFloat);
  const sum = addLongDoubles(value, by);
  if (sum === undefined) return reply.error(Errors.nanOrInfinity);
  const text = Buffer.from(formatLongDouble(sum), 'latin1');
  const expiryMs = key === 0 ? -1 : context.keyspace.expiryMs(key);
  context.db.setString(args.bytes, args.start(1), args.end(1), text, 0, text.length, expiryMs);
  context.dirty++;
  reply.bulk(text, 0, text.length);
}

const command = family({
  group: 'string',
  categories: ['string'],
  keys: ONE_KEY,
  flags: ['write', 'denyoom', 'fast'],
  keyFlags: ['RW', 'access', 'update'],
  repliesNumber: true,
  since: '1.0.0',
});

export const counterCommands: readonly CommandSpec[] = [
  command('incr', {
    usage: 'key',
    arity: 2,
    summary: 'Adds one to the number at a key',
    grows: 'carried',
    propagates: asSent,
    events: eventThenDel('$', 'incrby'),
    handler: (context) => increment(context, 1),
  }),
  command('incrby', {
    usage: 'key increment:int',
    arity: 3,
    summary: 'Adds a whole number to the number at a key',
    validate: validateAmount,
    grows: 'carried',
    propagates: asSent,
    events: eventThenDel('$', 'incrby'),
    handler: handleIncrby,
  }),
  command('decr', {
    usage: 'key',
    arity: 2,
    summary: 'Takes one from the number at a key',
    grows: 'carried',
    propagates: asSent,
    events: eventThenDel('$', 'incrby'),
    handler: (context) => increment(context, -1),
  }),
  command('decrby', {
    usage: 'key decrement:int',
    arity: 3,
    summary: 'Takes a whole number from the number at a key',
    validate: validateDecrement,
    grows: 'carried',
    propagates: asSent,
    events: eventThenDel('$', 'incrby'),
    handler: handleDecrby,
  }),
  command('incrbyfloat', {
    usage: 'key increment:double',
    arity: 3,
    since: '2.6.0',
    summary: 'Adds a decimal number to the number at a key',
    grows: writingFloat,
    propagates: asStringKeepingDeadline,
    events: eventThenDel('$', 'incrbyfloat'),
    handler: handleIncrbyfloat,
  }),
];
