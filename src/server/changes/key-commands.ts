// Chooses the commands that repeat a change of one key. Unlike those for replicas, they never name a second key: a
// consumer may not see it, because of MATCH or its rights.
import { MiB } from '../../base/limits.ts';
import type { CommandContext, Repeated } from '../../commands/context.ts';
import { endAt, listsOf } from '../../commands/list/values.ts';
import { stringsOf } from '../../commands/string/values.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { NO_EXPIRY } from '../../store/keyspace/record.ts';
import { ValueType } from '../../store/keyspace/types.ts';
import type { ChangedKey } from '../replicas/changes.ts';
import { commandForReplica, find, wholeKey } from '../replicas/replica-commands.ts';

export type Words = readonly Repeated[];

/** Most elements and bytes of a value that is written out whole, since apply waits for that. */
const WHOLE_ELEMENTS_MAX = 10_000;
const WHOLE_BYTES_MAX = 32 * MiB;

/** Stands for a command that is too large. */
export const LEFT_OUT: readonly Words[] = [[]];

/** Returns commands that give the key its present state. */
export function stateOf(keyspace: Keyspace, key: ChangedKey, h: Handle): readonly Words[] {
  if (h === 0) return [['DEL', key.name]];
  const type = keyspace.type(h);
  if (keyspace.memoryUsage(h) > WHOLE_BYTES_MAX) return LEFT_OUT;
  if (type !== ValueType.string)
    return keyspace.values(type).count(h) > WHOLE_ELEMENTS_MAX ? LEFT_OUT : wholeKey(keyspace, key, h);
  const { bytes, start, end } = stringsOf(keyspace).span(h);
  const deadlineMs = keyspace.expiryMs(h);
  return [['SET', key.name, bytes.subarray(start, end), ...(deadlineMs === NO_EXPIRY ? [] : ['PXAT', deadlineMs])]];
}

/** Returns one half of a move between two lists or sets; undefined for other commands. */
function halfOfMove({ args, keyspace }: CommandContext, name: string, key: ChangedKey): Words | undefined {
  const isLmove = name === 'lmove' || name === 'blmove';
  if (!isLmove && name !== 'rpoplpush' && name !== 'brpoplpush' && name !== 'smove') return undefined;
  const isSource = key.name === args.latin1(1);
  if (name === 'smove') return [isSource ? 'SREM' : 'SADD', key.name, args.view(3)];
  if (isSource) return [isLmove && endAt(args, 3) === true ? 'LPOP' : 'RPOP', key.name];
  const toHead = !isLmove || endAt(args, 4) === true;
  const lists = listsOf(keyspace);
  lists.seek(find(keyspace, key), toHead ? 0 : -1);
  const { bytes, start, end } = lists.element();
  return [toHead ? 'LPUSH' : 'RPUSH', key.name, bytes.subarray(start, end)];
}

const ROTATIONS = new Set(['lmove', 'blmove', 'rpoplpush', 'brpoplpush']);

/** Returns what repeats the change that the command `name` has made to `key`, which is `h` now. */
export function commandsOf(
  context: CommandContext,
  name: string,
  key: ChangedKey,
  h: Handle,
  isOnlyKey: boolean,
): readonly Words[] {
  const forReplica = isOnlyKey ? commandForReplica(context, [key]) : undefined;
  if (forReplica !== undefined && (forReplica.isOfOneKey || ROTATIONS.has(name))) return [forReplica.words];
  const half = halfOfMove(context, name, key);
  return half === undefined ? stateOf(context.keyspace, key, h) : [half];
}
