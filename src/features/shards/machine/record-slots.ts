// Judges at apply whether a record's slot is open in this shard. The gate has judged before, but the slot may have
// closed while the record was on its way.
import { RECORD_BYTES_MAX } from '../../../base/limits.ts';
import { LINK_USER } from '../../../commands/acl/users.ts';
import {
  CROSS_SLOT,
  keySlot,
  NO_SLOT,
  otherDatabaseError,
  SEVERAL_SLOTS,
  slotOfKeys,
  slotOfName,
} from '../../../commands/cluster/slots.ts';
import type { CommandContext } from '../../../commands/context.ts';
import { pushKeyPositions } from '../../../commands/key-positions.ts';
import { IMPORT_KEY } from '../../../commands/keys/import-key.ts';
import type { Redirect } from '../../../commands/rules.ts';
import type { CommandTable } from '../../../commands/table.ts';
import { commandsAt, RecordKind, type RecordView } from '../../../engine/machine/record-codec.ts';
import type { Waiter, Waiters, WaitingSink } from '../../../engine/machine/waiters.ts';
import { Args } from '../../../resp/args.ts';
import { parseMultibulk } from '../../../resp/multibulk.ts';
import { flushError } from './closed-slots.ts';
import type { Ownership } from './state.ts';

const OTHER_DATABASE = 'ERR a shard has only database 0: connect again';
const MOVING = 'ERR a shard takes no import while its slots move';

const args = new Args();
const NO_BYTES = new Uint8Array(0);

/** Sets `slot`, `redirect` and `isFromLink` of the context. Returns an error text if the record must not run. */
export function recordSlotError(
  ownership: Ownership,
  context: CommandContext,
  record: RecordView,
  table: CommandTable,
  redirect: Redirect,
): string | undefined {
  const { bytes, db, end, hasId, kind, payload, user } = record;
  if (kind !== RecordKind.command && kind !== RecordKind.exec) return undefined;
  context.isFromLink = user === LINK_USER.number;
  // The reply to a record with an id is kept, so it must be the same on every node.
  context.redirect = hasId ? undefined : redirect;
  let error = db === 0 ? undefined : OTHER_DATABASE;
  let slot = NO_SLOT;
  for (let at = commandsAt(kind, bytes, payload, end); at < end;) {
    at = parseMultibulk(args, bytes, at, end, 0x7fff_ffff, RECORD_BYTES_MAX);
    if (at < 0) break;
    const spec = table.lookup(args);
    if (spec === undefined) continue;
    // A standby's step has the changes of many slots, and its primary has judged them.
    if (spec.name === 'step' && context.isOwnRecord && !context.old.standbyKeepsToOneSlot) break;
    error ??= otherDatabaseError(spec, args, context.settings) ?? flushError(ownership, context.old, spec);
    slot = slotOfKeys(spec, args, slot);
  }
  args.reset(NO_BYTES);
  context.slot = slot;
  if (error !== undefined || slot === NO_SLOT) return error;
  if (slot === SEVERAL_SLOTS) return severalSlotsError(ownership, context, record, table, redirect);
  return ownership.open.has(slot) ? undefined : redirect(slot, context.sessionId);
}

/**
 * Allows several slots only to an import's transaction, which also writes the shard's own IMPORT_KEY. All must be open,
 * and none may be moving: a move relies on records of one slot.
 */
function severalSlotsError(
  ownership: Ownership,
  { old, sessionId }: CommandContext,
  { bytes, end, hasId, kind, payload }: RecordView,
  table: CommandTable,
  redirect: Redirect,
): string | undefined {
  if (kind !== RecordKind.exec || hasId || old.importKeepsToOneSlot) return CROSS_SLOT;
  let error: string | undefined;
  for (
    let at = commandsAt(kind, bytes, payload, end), isFirst = true;
    at < end && error === undefined;
    isFirst = false
  ) {
    at = parseMultibulk(args, bytes, at, end, 0x7fff_ffff, RECORD_BYTES_MAX);
    if (at < 0) break;
    const spec = table.lookup(args);
    if (isFirst && spec?.name !== 'imported') error = CROSS_SLOT;
    else if (ownership.giving !== undefined || ownership.hasForeignKeys) error = MOVING;
    else if (spec !== undefined && spec.keyFlags?.[0] !== 'not_key')
      pushKeyPositions(spec, args, (position) => {
        if (error !== undefined || position >= args.count) return;
        const slot = keySlot(bytes, args.start(position), args.end(position));
        if (!ownership.open.has(slot) && args.latin1(position) !== IMPORT_KEY) error = redirect(slot, sessionId);
      });
  }
  args.reset(NO_BYTES);
  return error;
}

/** Returns the slot of a waiting command's keys, or SEVERAL_SLOTS for one that waited before there were shards. */
export function slotOfWaiter({ keys }: Waiter): number {
  const [first, ...others] = keys.map(([, key]) => slotOfName(key));
  return others.every((slot) => slot === first) ? first! : SEVERAL_SLOTS;
}

/** Ends the waits for keys that this shard does not have. Nothing was taken, so the clients may ask the new owner. */
export function endForeignWaits(waiters: Waiters, { owned }: Ownership, sink: WaitingSink, redirect: Redirect): void {
  for (const waiter of waiters) {
    const slot = slotOfWaiter(waiter);
    const error = waiter.db !== 0 ? OTHER_DATABASE : slot === SEVERAL_SLOTS ? CROSS_SLOT : undefined;
    if (error === undefined && owned.has(slot)) continue;
    waiters.remove(waiter);
    const reply = sink.beginWaiting(waiter);
    if (reply === undefined) continue;
    reply.error(error ?? redirect(slot, waiter.session));
    sink.endWaiting(waiter);
  }
}
