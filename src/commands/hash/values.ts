// Helpers of the hash commands.
import type { Handle } from '../../store/keyspace/database.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { type ByteSpan, ValueType } from '../../store/keyspace/types.ts';
import { spanAt } from '../arguments.ts';
import { Steps } from '../common/visits.ts';
import type { CommandContext } from '../context.ts';
import { Errors } from '../errors.ts';
import type { Hashes } from './hashes.ts';

export function hashesOf(keyspace: Keyspace): Hashes {
  return keyspace.values(ValueType.hash) as Hashes;
}

/** Replies WRONGTYPE if the key holds another type. */
export function isHash(context: CommandContext, key: Handle): boolean {
  if (context.keyspace.type(key) === ValueType.hash) return true;
  context.reply.error(Errors.wrongType);
  return false;
}

/** Returns the hash at argument 1. Replies `absent` or WRONGTYPE, and returns 0, if there is none. */
export function lookupHash(context: CommandContext, absent: (context: CommandContext) => void): Handle {
  const key = context.lookupRead(1);
  if (key === 0) {
    absent(context);
    return 0;
  }
  return isHash(context, key) ? key : 0;
}

/** Replies the error of a command's arguments. Redis 8.8 checks the type of the key first. */
export function refuseArguments(context: CommandContext, error: string): void {
  if (!context.old.fieldArgumentsAreCheckedFirst) {
    const key = context.command?.class === 'write' ? context.lookupWrite(1) : context.lookupRead(1);
    if (key !== 0 && !isHash(context, key)) return;
  }
  context.reply.error(error);
}

/** Finds a field that has not expired. `key` may be 0. */
export function findField(context: CommandContext, key: Handle, i: number): ByteSpan | undefined {
  if (key === 0) return undefined;
  const { args } = context;
  const hashes = hashesOf(context.keyspace);
  const span = hashes.find(key, args.bytes, args.starts[i]!, args.ends[i]!);
  return span === undefined || context.hasRunOut(key, hashes.foundDeadline()) ? undefined : span;
}

/** Counts fields that have not expired. */
export function countFields(context: CommandContext, key: Handle): number {
  const { db, keyspace, logTimeMs, overMs } = context;
  const hashes = hashesOf(keyspace);
  if (!keyspace.hasRunOut(key, overMs)) return hashes.count(key);
  const left = hashes.countAt(key, overMs);
  if (context.mode === 'read' && hashes.countAt(key, logTimeMs) !== left) context.noteExpired(db, key);
  return left;
}

/** Moves the walk to the next field that has not expired. Returns false at the end. */
export function nextField(context: CommandContext, hashes: Hashes, key: Handle): boolean {
  while (hashes.next()) {
    if (!context.hasRunOut(key, hashes.deadline())) return true;
    context.visit(Steps.element);
  }
  return false;
}

/** Deletes expired fields among every `step`-th argument in [from, to). `key` may be 0. */
export function dropRunOut(
  context: CommandContext,
  key: Handle,
  from: number,
  step: number,
  to = context.args.count,
  onDropped?: (i: number) => void,
): void {
  const { args, db, keyspace, overMs } = context;
  if (key === 0 || !keyspace.hasRunOut(key, overMs)) return;
  const hashes = hashesOf(keyspace);
  let isChanged = false;
  for (let i = from; i < to; i += step) {
    if (hashes.find(key, args.bytes, args.start(i), args.end(i)) === undefined) continue;
    const deadlineMs = hashes.foundDeadline();
    if (deadlineMs === 0 || deadlineMs >= overMs) continue;
    if (!isChanged) hashes.begin(db, key);
    isChanged = true;
    context.effects?.noteExpiredFields(context, db.number, key, [spanAt(args, i)]);
    hashes.remove(key, args.bytes, args.start(i), args.end(i));
    keyspace.expiredFields++;
    onDropped?.(i);
  }
  // The key remains: `lookupWrite` has already deleted a key with only expired fields.
  if (isChanged) hashes.end(db, key);
}

export const replyNull = ({ reply }: CommandContext): void => reply.null();
export const replyEmpty = ({ reply }: CommandContext): void => reply.array(0);

/** Returns whether the key holds a hash whose fields have deadlines. */
export const isDatedHash = (keyspace: Keyspace, h: Handle): boolean =>
  keyspace.type(h) === ValueType.hash && keyspace.hasRunOut(h, Infinity);
