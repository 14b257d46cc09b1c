// Applies the leader's grants of room, and judges a client's command by them (src/commands/growth/room.ts).
//
// Payload of a `room` record: u53 basis | u53 answered index | u32 count | (scope, room, slack, spent)…
// Each of the last four is signed: u16 1 if it is negative | u53 its absolute value.
import type { CommandContext } from '../../commands/context.ts';
import { Errors } from '../../commands/errors.ts';
import {
  type Account,
  type Demand,
  type Grant,
  isJudged,
  type Room,
  type Verdict,
} from '../../commands/growth/room.ts';
import { isRefusedForMemory } from '../../commands/memory-shortage.ts';
import type { CommandSpec } from '../../commands/spec.ts';
import type { ApplySink } from './apply-sink.ts';
import { PayloadReader, type RecordBuilder, type RecordView } from './record-codec.ts';

export function putGrant(builder: RecordBuilder, { basis, answeredIndex, accounts }: Grant): void {
  builder.uint53(basis);
  builder.uint53(answeredIndex);
  builder.uint32(accounts.length);
  for (const { scope, roomBytes, slackBytes, spentBytes } of accounts)
    for (const value of [scope, roomBytes, slackBytes, spentBytes]) {
      builder.uint16(Number(value < 0));
      builder.uint53(Math.min(Math.floor(Math.abs(value)), Number.MAX_SAFE_INTEGER));
    }
}

export function applyGrant(context: CommandContext, record: RecordView, room: Room): void {
  if (context.old.growthIsNotCounted) return;
  const reader = new PayloadReader(record.bytes, record.payload, record.end);
  const signed = (): number => (reader.uint16() === 0 ? reader.uint53() : 0 - reader.uint53());
  const [basis, answeredIndex] = [reader.uint53(), reader.uint53()];
  const accounts: Account[] = [];
  for (let left = reader.uint32(); left > 0; left--)
    accounts.push({ scope: signed(), roomBytes: signed(), slackBytes: signed(), spentBytes: signed() });
  room.grant({ basis, answeredIndex, accounts });
  context.reply.ok();
}

/** Judges a client's command. One that Redis allows above `maxmemory`, as XREADGROUP, gets the overdraft. */
function verdictOn(spec: CommandSpec, demand: Demand, room: Room, db: number): Verdict {
  const verdict = demand.neededBytes === 0 ? 'run' : room.judge(demand, db);
  if (verdict === 'run' || isRefusedForMemory(spec, false)) return verdict;
  return isJudged(spec, demand) ? room.judgeOverdraft(demand.neededBytes, false) : 'run';
}

/** Returns the error of a refusal. Its text may differ between nodes, since HOLDFAST ONCE does not remember it. */
export const roomError = (verdict: Verdict | undefined, sink: ApplySink): string =>
  (verdict === 'above-ceiling' ? sink.ceilingError?.() : undefined) ?? Errors.oom;

/**
 * Counts the growth of the write in `context.args`. Returns false if its record is held or refused instead. A refused
 * command has then got its error; a transaction is yet to be undone.
 */
export function takesRoom(context: CommandContext, spec: CommandSpec, sink: ApplySink): boolean {
  const room = context.room!;
  const db = context.db.number;
  const demand = room.measure(spec, context, context.args, true);
  if (context.undo !== undefined && context.undo.depth > 0) {
    if (room.addToSum(context, spec, demand, 'data') !== 'run') return false;
  } else if (room.mayHold) {
    const verdict = verdictOn(spec, demand, room, db);
    if (verdict !== 'run') {
      room.stopRecord(verdict, context.entryIndex, demand.neededBytes);
      if (verdict !== 'hold') context.reply.error(roomError(verdict, sink));
      return false;
    }
  }
  room.spend(db);
  return true;
}
