// Helpers of the list commands.
import type { Args } from '../../resp/args.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { ValueType } from '../../store/keyspace/types.ts';
import type { CommandContext, PutBackCommand } from '../context.ts';
import { Errors } from '../errors.ts';
import { beginKeeping, endKeeping } from '../pops/keeping.ts';
import type { Lists } from './lists.ts';
import { ELEMENT_BYTES_MAX } from './reader.ts';

export const elementTooLong = `ERR an element of a list exceeds ${ELEMENT_BYTES_MAX / 2 ** 20} MiB`;

export function listsOf(keyspace: Keyspace): Lists {
  return keyspace.values(ValueType.list) as Lists;
}

/** Replies WRONGTYPE if the key holds another type. */
export function isList(context: CommandContext, key: Handle): boolean {
  if (context.keyspace.type(key) === ValueType.list) return true;
  context.reply.error(Errors.wrongType);
  return false;
}

export const blockFill = ({ settings }: CommandContext): number => settings['list-max-listpack-size'];

/** Returns true for LEFT, false for RIGHT. */
export function endAt(args: Args, i: number): boolean | undefined {
  return args.is(i, 'LEFT') ? true : args.is(i, 'RIGHT') ? false : undefined;
}

export function replyElement(context: CommandContext, lists: Lists): void {
  const { bytes, start, end } = lists.element();
  context.reply.bulk(bytes, start, end);
}

export const pushAt = (atHead: boolean): PutBackCommand => (atHead ? 'LPUSH' : 'RPUSH');

/** Removes and replies elements from an end. There must be `count`. */
export function popElements(context: CommandContext, key: Handle, atHead: boolean, count: number): void {
  const { db, keyspace } = context;
  const lists = listsOf(keyspace);
  const kept = beginKeeping(context, key);
  lists.seek(key, atHead ? 0 : -1);
  for (let left = count; left > 0; left--) {
    const { bytes, start, end } = lists.element();
    kept?.add(bytes, start, end);
    context.reply.bulk(bytes, start, end);
    if (atHead) lists.next();
    else lists.previous();
  }
  if (kept !== undefined) endKeeping(context, key, pushAt(atHead), count);
  lists.seek(key, atHead ? 0 : -count);
  lists.beginHere(db, key, blockFill(context));
  lists.removeMany(count);
  lists.end(db, key);
  context.dirty += count;
}
