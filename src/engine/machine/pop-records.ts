// Applies records of the kind `pops`, which confirm kept pops or return their elements (src/commands/pops).
//
// What must hold:
// - A record names each pop, and passes over those that are no longer kept. So it may come late, or twice.
// - Elements return by ordinary commands, so waiting clients, notifications, replicas and standbys see a push.
import { must } from '../../base/assert.ts';
import { printable } from '../../base/quoted.ts';
import { keySlot } from '../../commands/cluster/slots.ts';
import type { CommandContext } from '../../commands/context.ts';
import { destinationOf } from '../../commands/pops/coverage.ts';
import { elementsIn, putBackCommand } from '../../commands/pops/elements.ts';
import type { KeptPops } from '../../commands/pops/kept-pops.ts';
import { idTextOf, type KeptPop } from '../../commands/pops/saved.ts';
import type { SlotRules } from '../../commands/rules.ts';
import { frameInto } from '../../resp/frame.ts';
import { FirstError, NullReply } from '../../resp/null-reply.ts';
import { NO_EXPIRY } from '../../store/keyspace/record.ts';
import { ValueType } from '../../store/keyspace/types.ts';
import { PayloadReader, PopVerdict, readClient, type RecordView } from './record-codec.ts';

const KEY_SHOWN_BYTES = 128;

/** Returns whether a pop must stay kept for now: its slot is closed, as after a restore, and may open again. */
export function awaitsSlot(slots: SlotRules, { key }: KeptPop): boolean {
  const slot = keySlot(key, 0, key.length);
  return slots.isPartial && slots.isOwned(slot) && !slots.isOpen(slot);
}

/** `run` runs the command in `context.args`. Replies an error if elements could not return, and are lost. */
export function applyPops(context: CommandContext, record: RecordView, kept: KeptPops, run: () => void): void {
  const reader = new PayloadReader(record.bytes, record.payload, record.end);
  const isConfirmed = reader.uint32() === PopVerdict.confirmed;
  const returning: KeptPop[] = [];
  for (let left = reader.uint32(); left > 0; left--) {
    const pop = kept.find(idTextOf(readClient(reader)));
    if (pop === undefined || (!isConfirmed && awaitsSlot(context.slots, pop))) continue;
    kept.remove(pop, isConfirmed ? 'confirmed' : 'returned');
    if (!isConfirmed) returning.push(pop);
  }
  kept.endOldHold(context.logTimeMs);
  kept.lastReturnElements = 0;
  const { reply } = context;
  let firstLoss: string | undefined;
  try {
    // Undoing the last pop first restores a list's order.
    for (const pop of returning.sort((a, b) => b.rank - a.rank)) {
      if (pop.isMove && !takeFromDestination(context, pop, run)) continue;
      kept.lastReturnElements += pop.elements;
      const error = putBack(context, pop, run);
      kept[error === undefined ? 'returnedElements' : 'lostElements'] += pop.elements;
      if (error !== undefined) firstLoss ??= lossText(pop, error);
    }
  } finally {
    context.reply = reply;
  }
  if (firstLoss === undefined) reply.ok();
  else reply.error(firstLoss);
}

/** Prefix of the reply to a record that was applied, and has lost elements. */
export const POPS_LOST = 'LOST ';

function lossText({ db, key }: KeptPop, error: string): string {
  const name = printable(Buffer.from(key.subarray(0, KEY_SHOWN_BYTES)).toString('latin1'), KEY_SHOWN_BYTES);
  return `${POPS_LOST}key ${name} in database ${db}: ${error}`;
}

class CountReply extends NullReply {
  count = 0;

  override integer(count: number): void {
    this.count = count;
  }
}

/** Returns false if a worker has taken the moved element away by now, or if its queue could not take it back. */
function takeFromDestination(context: CommandContext, { blocks, by, db, key }: KeptPop, run: () => void): boolean {
  const removed = (context.reply = new CountReply());
  const element = must(elementsIn(blocks[0]!, by)?.[0]?.[0], 'a move has an element');
  context.db = context.keyspace.database(db);
  const queue = context.db.find(key, 0, key.length);
  if (queue !== 0 && context.keyspace.type(queue) !== ValueType.list) return false;
  frameInto(context.args, ['LREM', destinationOf(key), '-1', element]);
  run();
  return removed.count > 0;
}

/** Returns an error text if the elements cannot return. A key that exists keeps its own TTL. */
function putBack(context: CommandContext, pop: KeptPop, run: () => void): string | undefined {
  const { args, keyspace, slots } = context;
  const { by, db, deadlineMs, key } = pop;
  if (slots.isPartial && (db !== 0 || !slots.isOpen(keySlot(key, 0, key.length)))) return 'another shard has the key';
  const errors = (context.reply = new FirstError());
  context.db = keyspace.database(db);
  const found = context.db.find(key, 0, key.length);
  const isNew = found === 0 || context.db.isExpired(found, context.overMs);
  for (const block of pop.blocks.toReversed()) {
    frameInto(args, putBackCommand(by, key, must(elementsIn(block, by), 'a kept block has whole elements')));
    run();
    const error = errors.take();
    if (error !== undefined) return error;
  }
  if (!isNew || deadlineMs === NO_EXPIRY) return undefined;
  frameInto(args, ['PEXPIREAT', key, String(deadlineMs)]);
  run();
  return errors.take();
}
