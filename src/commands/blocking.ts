// Helpers of blocking commands. A command that finds nothing states what it waits for. Once one of these keys has come
// it runs again, using that key alone (src/engine/machine/waiters.ts).
import type { Args } from '../resp/args.ts';
import type { Handle } from '../store/keyspace/database.ts';
import type { ValueType } from '../store/keyspace/types.ts';
import { formatLongDouble, parseLongDouble } from './common/float.ts';
import type { CommandContext, PutBackCommand } from './context.ts';
import { Errors } from './errors.ts';

const INT64_MAX = 2 ** 63;
const timeoutNoFloat = 'ERR timeout is not a float or out of range';
const timeoutNegative = 'ERR timeout is negative';
const timeoutTooLong = 'ERR timeout is out of range';

/** Converts seconds to milliseconds (0: no timeout), or returns an error text. */
export function timeoutAt(args: Args, i: number): number | string {
  const whole = args.integer(i);
  if (whole >= 0 && whole < 2 ** 31) return whole * 1000;
  const seconds = parseLongDouble(args.bytes, args.start(i), args.end(i));
  if (seconds === undefined) return timeoutNoFloat;
  if (seconds.infinite) return seconds.negative ? timeoutNegative : timeoutTooLong;
  // The text has 17 decimal places. A smaller timeout must not become 0, which means none.
  const ms =
    Math.ceil(Number(formatLongDouble(seconds)) * 1000) || (seconds.mantissa > 0n && !seconds.negative ? 1 : 0);
  if (ms > INT64_MAX) return timeoutTooLong;
  return ms < 0 ? timeoutNegative : ms;
}

export function timeoutError(args: Args, i: number): string | undefined {
  const timeout = timeoutAt(args, i);
  return typeof timeout === 'string' ? timeout : undefined;
}

/**
 * Returns the key for a write, or 0. A command that has waited finds only the key that has come. If that has expired,
 * Redis 7.0 deletes it at once, while Redis 8 leaves it to others; replicas see the difference.
 */
export function lookupAwaited(context: CommandContext, i: number): Handle {
  const { args, comeKey, db, old } = context;
  if (comeKey === 0) return context.lookupWrite(i);
  if (comeKey !== i) return 0;
  const leavesExpired = old.waiterIgnoresReplyForms ? !old.waiterDeletesExpiredKey : context.hasRedis8Forms;
  const key = leavesExpired ? db.find(args.bytes, args.start(i), args.end(i)) : 0;
  return key !== 0 && db.isExpired(key, context.overMs) ? 0 : context.lookupWrite(i);
}

/**
 * Makes the command wait for a value at the arguments [first, end). Returns false inside a transaction: the command
 * must then reply.
 */
export function waitFor(
  context: CommandContext,
  type: ValueType,
  first: number,
  end: number,
  timeoutMs: number,
): boolean {
  if (!context.mayWait) return false;
  context.waits = { keys: Array.from({ length: end - first }, (_, i) => first + i), type, timeoutMs };
  return true;
}

type Pop = (i: number, key: Handle) => void;

/**
 * Pops from the first existing key at arguments [first, end), or replies an error if its type is wrong. Returns false,
 * without a reply, if there is none.
 */
export function popFirst(context: CommandContext, type: ValueType, first: number, end: number, pop: Pop): boolean {
  for (let i = first; i < end; i++) {
    const key = lookupAwaited(context, i);
    if (key === 0) continue;
    if (context.keyspace.type(key) === type) pop(i, key);
    else context.reply.error(Errors.wrongType);
    return true;
  }
  return false;
}

/** Lets the client's node see a pop, so that it can put the elements back if the client is gone. */
export function shown(context: CommandContext, by: PutBackCommand, pop: Pop): Pop {
  const { listener, mayWait } = context;
  if (!mayWait || listener?.pops === undefined) return pop;
  return (i, key) => listener.pops!(context, key, by, () => pop(i, key));
}

/** Serves commands whose last argument is the timeout and all others are keys. */
export function popOrWait(context: CommandContext, type: ValueType, by: PutBackCommand, pop: Pop): void {
  const { args, reply } = context;
  const end = args.count - 1;
  const timeoutMs = timeoutAt(args, end);
  if (typeof timeoutMs === 'string') return reply.error(timeoutMs);
  if (popFirst(context, type, 1, end, shown(context, by, pop))) return;
  if (!waitFor(context, type, 1, end, timeoutMs)) reply.nullArray();
}

/** Parses the arguments from the number of keys on, or returns an error text. */
type ParseMultiPop<Parsed> = (args: Args, countAt: number) => Parsed | string;

/** Serves BLMPOP and BZMPOP: a timeout, then the arguments of LMPOP and ZMPOP. */
export function multiPopOrWait<Parsed extends { readonly keys: number }>(
  context: CommandContext,
  type: ValueType,
  parse: ParseMultiPop<Parsed>,
  by: (parsed: Parsed) => PutBackCommand,
  pop: (context: CommandContext, i: number, key: Handle, parsed: Parsed) => void,
): void {
  const { args, reply } = context;
  const timeoutMs = timeoutAt(args, 1);
  if (typeof timeoutMs === 'string') return reply.error(timeoutMs);
  const parsed = parse(args, 2);
  if (typeof parsed === 'string') return reply.error(parsed);
  const end = 3 + parsed.keys;
  const popParsed = shown(context, by(parsed), (i, key) => pop(context, i, key, parsed));
  if (popFirst(context, type, 3, end, popParsed)) return;
  if (!waitFor(context, type, 3, end, timeoutMs)) reply.nullArray();
}

export function multiPopError(args: Args, parse: ParseMultiPop<object>): string | undefined {
  const error = timeoutError(args, 1);
  if (error !== undefined) return error;
  const parsed = parse(args, 2);
  return typeof parsed === 'string' ? parsed : undefined;
}
