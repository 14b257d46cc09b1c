// Finds the one slot that a command, transaction or script of a shard may use.
//
// What must hold: all keys of a record lie in one slot, so a record runs wholly before its slot closes or not at all.
import { keySlot, NO_SLOT, otherDatabaseFault, SEVERAL_SLOTS } from '../../../commands/cluster/slots.ts';
import type { CommandContext } from '../../../commands/context.ts';
import type { CommandDeclaration } from '../../../commands/declaration.ts';
import { pushKeyPositions } from '../../../commands/table.ts';
import type { Args } from '../../../resp/args.ts';
import type { Handle } from '../../../store/keyspace/database.ts';
import { flushFault } from './closed-slots.ts';

export const CROSS_SLOT =
  "CROSSSLOT Keys in request don't hash to the same slot: give them one hash tag, such as {user1}:a and {user1}:b, or send them separately";
export const NOT_SERVED = 'CLUSTERDOWN Hash slot not served';

const SCRIPT_FOREIGN = 'ERR Script attempted to access a non local key in a cluster node';
const SCRIPT_CROSS_SLOT = 'ERR Script attempted to access keys that do not hash to the same slot';

/**
 * Returns the slot of the command's keys, NO_SLOT or SEVERAL_SLOTS. `earlier` is the result for the commands before it
 * in a transaction. Shard channels are no keys.
 */
export function slotOfKeys(spec: CommandDeclaration, args: Args, earlier = NO_SLOT): number {
  if (spec.keyFlags?.[0] === 'not_key') return earlier;
  let found = earlier;
  pushKeyPositions(spec, args, (position) => {
    if (found === SEVERAL_SLOTS || position >= args.count) return;
    const slot = keySlot(args.bytes, args.start(position), args.end(position));
    found = found === NO_SLOT || found === slot ? slot : SEVERAL_SLOTS;
  });
  return found;
}

/** Returns the error for a script's call. A script that declares no key is bound to the slot of the first that it uses. */
export function scriptSlotFault(context: CommandContext, spec: CommandDeclaration, args: Args): string | undefined {
  const slot = slotOfKeys(spec, args, context.slot);
  if (slot === SEVERAL_SLOTS) return SCRIPT_CROSS_SLOT;
  const { ownership } = context;
  if (slot !== NO_SLOT && !ownership.open.has(slot)) {
    if (ownership.owned.has(slot) || ownership.givenTo(slot) !== undefined) context.missedSlot = slot;
    return SCRIPT_FOREIGN;
  }
  context.slot = slot;
  return otherDatabaseFault(spec, args) ?? flushFault(context, spec);
}

/**
 * Returns the reply for a script that has changed nothing and ended with this error. If its slot is closed or has moved,
 * it is redirected like any command. A part of a transaction cannot be, nor a reply that HOLDFAST ONCE keeps.
 */
export function scriptRedirect({ mayWait, missedSlot, redirect, sessionId }: CommandContext, error: string): string {
  const isRedirected = missedSlot !== NO_SLOT && mayWait && error.startsWith(SCRIPT_FOREIGN);
  return isRedirected && redirect !== undefined ? redirect(missedSlot, sessionId) : error;
}

/** Returns whether the key is still arriving from another shard, or has left. Commands that list keys leave it out. */
export function isForeignKey({ keyspace, ownership }: CommandContext, key: Handle): boolean {
  if (!ownership.hasForeignKeys) return false;
  const { bytes, start, end } = keyspace.keySpan(key);
  return !ownership.owned.has(keySlot(bytes, start, end));
}
