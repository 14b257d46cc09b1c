// Helpers of the string commands.
import type { Handle } from '../../store/keyspace/database.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { ValueType } from '../../store/keyspace/types.ts';
import type { CommandContext } from '../context.ts';
import { Errors } from '../errors.ts';
import type { Strings } from './strings.ts';

export function stringsOf(keyspace: Keyspace): Strings {
  return keyspace.values(ValueType.string) as Strings;
}

/** Replies WRONGTYPE if the key holds another type. */
export function isString(context: CommandContext, key: Handle): boolean {
  if (context.keyspace.type(key) === ValueType.string) return true;
  context.reply.error(Errors.wrongType);
  return false;
}

export function replyString(context: CommandContext, key: Handle): void {
  const span = stringsOf(context.keyspace).span(key);
  context.reply.bulk(span.bytes, span.start, span.end);
}

/** Sets the key at argument 1 to argument `i`, in the encoding that Redis chooses. */
export function setTo(context: CommandContext, i: number, expiryMs: number): void {
  const { args } = context;
  const { bytes, starts, ends } = args;
  context.db.setString(bytes, starts[1]!, ends[1]!, bytes, starts[i]!, ends[i]!, expiryMs);
  context.dirty++;
}

/** Returns whether the offsets at arguments `i` and `i + 1` both count from the end, and are in the wrong order. */
export function areReversed({ args, old }: CommandContext, i: number, start: number, last: number): boolean {
  if (start >= 0 || last >= 0) return false;
  const areClamped = last === Number.MIN_SAFE_INTEGER && !old.hugeOffsetsCompareEqual;
  return areClamped ? args.integer64(i)! > args.integer64(i + 1)! : start > last;
}

/** Stands in for storing a value whose deadline has passed: deletes the old key, which may be 0. */
export function expireAtOnce(context: CommandContext, key: Handle): void {
  context.keyspace.expiredKeys++;
  if (key === 0) return;
  context.db.remove(key);
  context.dirty++;
}
