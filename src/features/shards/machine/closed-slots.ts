// Keeps work that names no key away from closed slots. Another shard may serve such a slot already, so its keys here are
// an old copy, or they are served here again and must be whole.
//
// What must hold: from version 8 on, no record changes a key of a closed slot.
import { keySlot } from '../../../commands/cluster/slots.ts';
import type { CommandContext } from '../../../commands/context.ts';
import type { CommandDeclaration } from '../../../commands/declaration.ts';
import type { Handle } from '../../../store/keyspace/database.ts';

export const CLOSED_KEYS_STAY_SINCE = 8;

const FLUSH_CLOSED =
  'TRYAGAIN some slots of this shard are closed, and another may have their keys; nothing was flushed';

/** Returns an error text if the command would flush keys that may live on in another shard. */
export function flushFault(
  { machineVersion, ownership }: CommandContext,
  spec: CommandDeclaration,
): string | undefined {
  if (spec.reach !== 'flush' || machineVersion < CLOSED_KEYS_STAY_SINCE) return undefined;
  return ownership.open.size < ownership.owned.size || ownership.standing !== undefined ? FLUSH_CLOSED : undefined;
}

/** Returns whether the key's slot is closed. Such a key neither expires nor is evicted. */
export function isClosedKey(
  { keyspace, ownership }: Pick<CommandContext, 'keyspace' | 'ownership'>,
  key: Handle,
): boolean {
  if (!ownership.isSharded) return false;
  const { bytes, start, end } = keyspace.keySpan(key);
  return !ownership.open.has(keySlot(bytes, start, end)) && !ownership.isForeign(keyspace.keyText(key));
}
