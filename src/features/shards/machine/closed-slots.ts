// Keeps work that names no key away from closed slots. Another shard may serve such a slot already, so its keys here are
// an old copy, or they are served here again and must be whole.
//
// What must hold: no record changes a key of a closed slot.
import type { CommandDeclaration } from '../../../commands/declaration.ts';
import type { Old } from '../../../old/old.ts';
import type { Ownership } from './state.ts';

const FLUSH_CLOSED =
  'TRYAGAIN some slots of this shard are closed, and another may have their keys; nothing was flushed';

/** Returns an error text if the command would flush keys that may live on in another shard. */
export function flushError(ownership: Ownership, old: Old, spec: CommandDeclaration): string | undefined {
  if (spec.reach !== 'flush' || old.flushTakesClosedSlots) return undefined;
  return ownership.open.size < ownership.owned.size || ownership.standing !== undefined ? FLUSH_CLOSED : undefined;
}
