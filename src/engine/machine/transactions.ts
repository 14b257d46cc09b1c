// Applies the records that hold several commands: a client's EXEC, and a node's own step (src/server/links/steps.ts).
//
// What must hold: a record that lacks room is stopped before anything of it has happened, also before its watched keys
// are judged, or a step's guard has counted it.
import { assert } from '../../base/assert.ts';
import { RECORD_BYTES_MAX } from '../../base/limits.ts';
import { scopeOf } from '../../commands/acl/denials.ts';
import type { CommandContext } from '../../commands/context.ts';
import { Errors } from '../../commands/errors.ts';
import type { Demand, Room } from '../../commands/growth/room.ts';
import { keyFlagsOf, pushKeyPositions } from '../../commands/key-positions.ts';
import { isRefusedForMemory } from '../../commands/memory-shortage.ts';
import type { CommandSpec } from '../../commands/spec.ts';
import type { CommandTable } from '../../commands/table.ts';
import type { Args } from '../../resp/args.ts';
import { parseMultibulk } from '../../resp/multibulk.ts';
import { FirstError } from '../../resp/null-reply.ts';
import type { ApplySink } from './apply-sink.ts';
import { stepFailed } from './own-records.ts';
import { commandsAt, PayloadReader, type RecordView } from './record-codec.ts';
import { admitsRecord } from './room-records.ts';
import type { Watches } from './watches.ts';

/** No limit: the gateway checked the count before the command was logged. */
const MULTIBULK_ARGUMENTS_MAX = 0x7fff_ffff;
/** Growth beyond its arguments from which a write counts only once for its key. */
const REPEATED_GROWTH_BYTES = 4096;

interface Host {
  readonly table: CommandTable;
  readonly room: Room;
  readonly watches: Watches;
}

/** Runs the command in the machine's arguments. Reads and session commands run only if `sink` is given. */
type RunCommand = (context: CommandContext, sink: ApplySink | undefined) => void;

/** Returns the name of the first key that a command changes, or ''. */
function targetOf(spec: CommandSpec, args: Args): string {
  let target: string | undefined;
  let ordinal = 0;
  pushKeyPositions(spec, args, (position) => {
    if (target === undefined && !keyFlagsOf(spec, ordinal++).includes('RO')) target = args.latin1(position);
  });
  return target ?? '';
}

export class Transactions {
  readonly #machine: Host;
  readonly #args: Args;
  readonly #run: RunCommand;
  /** Demand of the record that was measured last, and whether it has scripts that may write. */
  readonly #demand: Demand = { neededBytes: 0, madeBytes: 0 };
  #hasScripts = false;

  constructor(machine: Host, args: Args, run: RunCommand) {
    this.#machine = machine;
    this.#args = args;
    this.#run = run;
  }

  applyExec(context: CommandContext, record: RecordView, sink: ApplySink, isFromHere: boolean): void {
    const { room, watches } = this.#machine;
    if (room.isLimited && !this.#admitsExec(context, record, sink)) return;
    const reader = new PayloadReader(record.bytes, record.payload, record.end);
    const watchedAt = reader.uint53();
    const watched = reader.uint32();
    const commands = reader.uint32();
    if (!watches.admits(record, reader, watchedAt, watched)) {
      context.reply.nullArray();
      return;
    }
    context.db = context.keyspace.database(record.db);
    context.reply.array(commands);
    let at = reader.position;
    for (let i = 0; i < commands; i++) {
      at = this.#takeQueued(context, record, at);
      this.#run(context, isFromHere ? sink : undefined);
    }
    assert(at === record.end, () => `an EXEC in entry ${context.entryIndex} has bytes after its commands`);
  }

  /** Runs a guard and the commands behind it, up to the first that fails. Replies only that error, or OK. */
  applyStep(context: CommandContext, record: RecordView): void {
    const { reply } = context;
    if (this.#machine.room.isLimited && !this.#admitsStep(context, record)) return reply.error(Errors.stepLacksRoom);
    const errors = (context.reply = new FirstError());
    context.db = context.keyspace.database(record.db);
    context.onStepError = undefined;
    let error: string | undefined;
    let at = commandsAt(record.kind, record.bytes, record.payload, record.end);
    try {
      while (at < record.end && error === undefined) {
        at = this.#takeQueued(context, record, at);
        this.#run(context, undefined);
        error = errors.take();
      }
    } finally {
      context.reply = reply;
    }
    if (error !== undefined) stepFailed(context, error);
    else reply.ok();
  }

  #admitsExec(context: CommandContext, record: RecordView, sink: ApplySink): boolean {
    const { room } = this.#machine;
    const demand = this.#measure(context, record, false);
    if (demand.neededBytes > 0 && !admitsRecord(context, record, room, demand, sink)) return false;
    // A script's demand shows only when the transaction can no longer be held, so the room must be well known by then.
    if (!this.#hasScripts || record.isRetry || record.isShortOfMemory || !room.isWorn) return true;
    room.stopRecord('hold', context.entryIndex, 0);
    return false;
  }

  /** A standby must get as far above its ceiling as its primary has, so a step may use the slack. */
  #admitsStep(context: CommandContext, record: RecordView): boolean {
    const { room } = this.#machine;
    context.isImported = true;
    const { neededBytes } = this.#measure(context, record, true);
    context.isImported = false;
    if (!room.isTooLarge(neededBytes, true)) return true;
    room.want(context.entryIndex, 0);
    return false;
  }

  /**
   * Estimates a record's demand from the state before it. Of several large writes to one key only the largest counts,
   * since each is measured as if the others had not made the key. A step is measured only up to a write that may free
   * memory: its primary may have needed that for the rest, and a step cannot be split.
   */
  #measure(context: CommandContext, record: RecordView, isStep: boolean): Demand {
    const { room, table } = this.#machine;
    const args = this.#args;
    const total = this.#demand;
    let largest: Map<string, number> | undefined;
    total.neededBytes = total.madeBytes = 0;
    this.#hasScripts = false;
    context.db = context.keyspace.database(record.db);
    for (let at = commandsAt(record.kind, record.bytes, record.payload, record.end); at < record.end;) {
      at = this.#takeQueued(context, record, at);
      const spec = table.lookup(args);
      if (spec?.class !== 'write' || table.argumentsError(spec, args) !== undefined) continue;
      this.#hasScripts ||= spec.group === 'scripting';
      if (!isRefusedForMemory(spec, false)) {
        if (isStep && spec.group !== 'holdfast') break;
        continue;
      }
      const { neededBytes, madeBytes } = room.measure(spec, context, args, true);
      total.madeBytes = Math.max(total.madeBytes, madeBytes);
      total.neededBytes += neededBytes;
      if (madeBytes < REPEATED_GROWTH_BYTES) continue;
      const target = `${context.db.number} ${targetOf(spec, args)}`;
      const beforeBytes = (largest ??= new Map<string, number>()).get(target) ?? 0;
      total.neededBytes -= Math.min(beforeBytes, neededBytes);
      largest.set(target, Math.max(beforeBytes, neededBytes));
    }
    context.db = context.keyspace.database(record.db);
    return total;
  }

  /** Parses the command at `at` into the arguments, and follows a SELECT. Returns the command's end. */
  #takeQueued(context: CommandContext, record: RecordView, at: number): number {
    const args = this.#args;
    const next = parseMultibulk(args, record.bytes, at, record.end, MULTIBULK_ARGUMENTS_MAX, RECORD_BYTES_MAX);
    assert(next !== -1, () => `a queued command in entry ${context.entryIndex} cannot be parsed`);
    if (args.is(0, 'SELECT') && args.count === 2 && this.#maySelect(context)) {
      const wanted = args.integer(1);
      if (wanted >= 0 && wanted < context.keyspace.databases) context.db = context.keyspace.database(wanted);
    }
    return next;
  }

  /** Returns whether the SELECT in the arguments takes effect. */
  #maySelect(context: CommandContext): boolean {
    if (context.user === undefined || context.old.refusedSelectChangesDatabase) return true;
    const { table } = this.#machine;
    return context.user.denial(table, table.lookup(this.#args)!, this.#args, scopeOf(context)) === undefined;
  }
}
