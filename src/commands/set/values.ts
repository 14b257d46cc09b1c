// Helpers of the set commands.
import type { Handle } from '../../store/keyspace/database.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { ValueType } from '../../store/keyspace/types.ts';
import type { CommandContext } from '../context.ts';
import { Errors } from '../errors.ts';
import type { Sets } from './sets.ts';

export function setsOf(keyspace: Keyspace): Sets {
  return keyspace.values(ValueType.set) as Sets;
}

/** Replies WRONGTYPE if the key holds another type. */
export function isSet(context: CommandContext, key: Handle): boolean {
  if (context.keyspace.type(key) === ValueType.set) return true;
  context.reply.error(Errors.wrongType);
  return false;
}

/** Returns the set at argument 1. Replies `absent` or WRONGTYPE, and returns 0, if there is none. */
export function lookupSet(context: CommandContext, absent: (context: CommandContext) => void): Handle {
  const key = context.lookupRead(1);
  if (key === 0) {
    absent(context);
    return 0;
  }
  return isSet(context, key) ? key : 0;
}

export const replyZero = ({ reply }: CommandContext): void => reply.integer(0);
export const replyNull = ({ reply }: CommandContext): void => reply.null();
export const replyEmptySet = ({ reply }: CommandContext): void => reply.set(0);
export const replyEmptyArray = ({ reply }: CommandContext): void => reply.array(0);

export function replyMember(context: CommandContext, sets: Sets): void {
  const { bytes, start, end } = sets.member();
  context.reply.bulk(bytes, start, end);
}

export function replyMemberAt(context: CommandContext, sets: Sets, key: Handle, position: number): void {
  sets.walk(key, position);
  sets.next();
  replyMember(context, sets);
}
