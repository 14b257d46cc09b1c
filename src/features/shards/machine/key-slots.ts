// Keeps a script of a shard to one open slot.
//
// What must hold: all keys of a record lie in one slot, so a record runs wholly before its slot closes or not at all.
import { NO_SLOT, otherDatabaseError, SEVERAL_SLOTS, slotOfKeys } from '../../../commands/cluster/slots.ts';
import type { CommandDeclaration } from '../../../commands/declaration.ts';
import type { SlotUse } from '../../../commands/rules.ts';
import type { Args } from '../../../resp/args.ts';
import { flushError } from './closed-slots.ts';
import type { Ownership } from './state.ts';

const SCRIPT_FOREIGN = 'ERR Script attempted to access a non local key in a cluster node';
const SCRIPT_CROSS_SLOT = 'ERR Script attempted to access keys that do not hash to the same slot';

/** Returns the error for a script's call. A script that declares no key is bound to the slot of the first that it uses. */
export function scriptSlotError(
  ownership: Ownership,
  context: SlotUse,
  spec: CommandDeclaration,
  args: Args,
): string | undefined {
  const slot = slotOfKeys(spec, args, context.slot);
  if (slot === SEVERAL_SLOTS) return SCRIPT_CROSS_SLOT;
  if (slot !== NO_SLOT && !ownership.open.has(slot)) {
    if (ownership.owned.has(slot) || ownership.givenTo(slot) !== undefined) context.missedSlot = slot;
    return SCRIPT_FOREIGN;
  }
  context.slot = slot;
  return otherDatabaseError(spec, args, context.settings) ?? flushError(ownership, context.old, spec);
}

/**
 * Returns the reply for a script that has changed nothing and ended with this error. If its slot is closed or has moved,
 * it is redirected like any command. A part of a transaction cannot be, nor a reply that HOLDFAST ONCE keeps.
 */
export function scriptRedirect({ mayWait, missedSlot, redirect, sessionId }: SlotUse, error: string): string {
  const isRedirected = missedSlot !== NO_SLOT && mayWait && error.startsWith(SCRIPT_FOREIGN);
  return isRedirected && redirect !== undefined ? redirect(missedSlot, sessionId) : error;
}
