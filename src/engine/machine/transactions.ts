// Applies the records that hold several commands: a client's EXEC, and a node's own step (src/server/links/steps.ts).
//
// What must hold:
// - A step that lacks room is stopped before its guard has counted it.
// - An EXEC that a budget or the room stops, and an atomic one with an error, is undone and has that error as its only
//   reply. A held one has none. If one of its commands cannot be undone, the error says so.
import { assert } from '../../base/assert.ts';
import { keyId } from '../../base/key-id.ts';
import { RECORD_BYTES_MAX } from '../../base/limits.ts';
import { scopeOf } from '../../commands/acl/denials.ts';
import type { CommandContext } from '../../commands/context.ts';
import { Errors } from '../../commands/errors.ts';
import type { Demand, Room } from '../../commands/growth/room.ts';
import { CANNOT_BE_UNDONE, notAtomicError } from '../../commands/holdfast/atomic.ts';
import { targetsOf } from '../../commands/key-positions.ts';
import { isRefusedForMemory } from '../../commands/memory-shortage.ts';
import type { CommandSpec } from '../../commands/spec.ts';
import type { CommandTable } from '../../commands/table.ts';
import { makesFinal, type Undo } from '../../commands/undo.ts';
import type { Args } from '../../resp/args.ts';
import { ErrorTrap } from '../../resp/error-trap.ts';
import { parseMultibulk } from '../../resp/multibulk.ts';
import { FirstError } from '../../resp/null-reply.ts';
import type { ApplySink } from './apply-sink.ts';
import { stepFailed } from './own-records.ts';
import { wholeError } from './read-only.ts';
import { commandsAt, PayloadReader, type RecordView } from './record-codec.ts';
import { roomError } from './room-records.ts';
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

/** Kind of record that is measured. Only 'freeing-step' credits what the writes free, which takes longer. */
type Mode = 'exec' | 'step' | 'freeing-step';

/** Runs the command in the machine's arguments. Reads and session commands run only if `sink` is given. */
type RunCommand = (context: CommandContext, sink: ApplySink | undefined) => void;

function assertAllTaken({ entryIndex }: CommandContext, { end }: RecordView, at: number): void {
  assert(at === end, () => `an EXEC in entry ${entryIndex} has bytes after its commands`);
}

export class Transactions {
  readonly #machine: Host;
  readonly #args: Args;
  readonly #run: RunCommand;
  /** Demand of the record that was measured last. */
  readonly #demand: Demand = { neededBytes: 0, madeBytes: 0 };
  /** Takes back what the running EXEC has done to its client's session. */
  #restoreSession: (() => void) | undefined;
  /** While a record is measured: the largest write to each key, and the keys whose values it has freed. */
  readonly #made = new Map<string, number>();
  readonly #freed = new Set<string>();

  constructor(machine: Host, args: Args, run: RunCommand) {
    this.#machine = machine;
    this.#args = args;
    this.#run = run;
  }

  applyExec(context: CommandContext, record: RecordView, sink: ApplySink, isFromHere: boolean): void {
    const { watches } = this.#machine;
    const reader = new PayloadReader(record.bytes, record.payload, record.end);
    const watchedAt = reader.uint53();
    const watched = reader.uint32();
    const commands = reader.uint32();
    if (!watches.admits(record, reader, watchedAt, watched)) {
      context.reply.nullArray();
      return;
    }
    context.db = context.keyspace.database(record.db);
    const { reply, undo } = context;
    if (undo === undefined) {
      reply.array(commands);
      let at = reader.position;
      for (let i = 0; i < commands; i++) {
        at = this.#takeQueued(context, record, at);
        this.#run(context, isFromHere ? sink : undefined);
      }
      return assertAllTaken(context, record, at);
    }
    const rewind = reply.rewinder?.();
    reply.array(commands);
    undo.begin(context, record.isAtomic);
    let error: string | undefined;
    try {
      const local = isFromHere && !record.isAtomic ? sink : undefined;
      error = this.#runQueue(context, record, reader.position, commands, local);
    } finally {
      context.reply = reply;
    }
    if (error === undefined && !undo.isStopped) undo.commit(context);
    else {
      rewind?.();
      this.#abort(context, record, undo, error, sink);
    }
    this.#restoreSession = undefined;
  }

  /** Runs `count` commands from `at` on, until the record is stopped. Returns the first error of an atomic EXEC. */
  #runQueue(
    context: CommandContext,
    record: RecordView,
    at: number,
    count: number,
    sink: ApplySink | undefined,
  ): string | undefined {
    const { table } = this.#machine;
    const undo = context.undo!;
    const trap = record.isAtomic ? (context.reply = new ErrorTrap(context.reply, record.protocol)) : undefined;
    this.#restoreSession = undefined;
    for (let number = 1; number <= count; number++) {
      const start = at;
      at = this.#takeQueued(context, record, at);
      const spec = table.lookup(this.#args);
      if (spec?.class !== 'write') this.#restoreSession ??= sink?.saveSession?.();
      if (spec === undefined || !makesFinal(spec, this.#args, context.keyspace)) this.#run(context, sink);
      else if (trap !== undefined) trap.error(notAtomicError(table.fullName(spec), CANNOT_BE_UNDONE));
      else if (undo.hasFinalWrites || this.#admitsRest(context, record, start)) {
        undo.makeFinal(context, table.fullName(spec));
        this.#run(context, sink);
        undo.makeFinal(context, table.fullName(spec));
      }
      if (trap?.text !== undefined)
        return `${trap.text} (command ${number} of the transaction, whose writes were undone)`;
      if (undo.isStopped) return undefined;
    }
    assertAllTaken(context, record, at);
    return undefined;
  }

  #abort(context: CommandContext, record: RecordView, undo: Undo, error: string | undefined, sink: ApplySink): void {
    const { stop, stopAdvice } = this.#machine.room;
    // HOLDFAST ONCE remembers the error of a record that has changed something, so that must be alike on all nodes.
    const refusal = (undo.hasFinalWrites ? Errors.oom : roomError(stop, sink)) + stopAdvice;
    const reason = stop === undefined ? (undo.cut ?? error!).replace(/^ERR /, '') : refusal;
    const fate = undo.rollBack(context, reason);
    this.#restoreSession?.();
    if (typeof fate === 'object') return context.reply.error(`ERR Transaction stopped: ${reason} ${fate.stay}`);
    context.hasScriptWritten = false;
    if (stop === 'hold') return;
    context.reply.error(stop === undefined && error !== undefined ? error : wholeError(record, reason));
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

  /** Judges the commands from `start` on by an estimate, while the transaction can still be held. */
  #admitsRest(context: CommandContext, record: RecordView, start: number): boolean {
    const { room } = this.#machine;
    if (!room.isLimited) return true;
    if (!room.admitsFinal(context)) return false;
    const demand = this.#measure(context, record, 'exec', start);
    this.#takeQueued(context, record, start);
    return demand.neededBytes === 0 || room.judgeRest(context, demand, 'data') === 'run';
  }

  /**
   * A standby must get as far above its ceiling as its primary has, so a step may use the slack. It may also use what it
   * frees: its primary may have needed that for the rest, and a step cannot be split.
   */
  #admitsStep(context: CommandContext, record: RecordView): boolean {
    const { room } = this.#machine;
    const start = commandsAt(record.kind, record.bytes, record.payload, record.end);
    const fits = (mode: Mode): boolean => !room.isTooLarge(this.#measure(context, record, mode, start).neededBytes);
    context.db = context.keyspace.database(record.db);
    context.isImported = true;
    const isAdmitted = fits('step') || fits('freeing-step');
    context.isImported = false;
    if (!isAdmitted) room.want(context.entryIndex, 0);
    return isAdmitted;
  }

  /**
   * Estimates the peak demand of the commands from `start` on, by the present state. Of several large writes to one key
   * only the largest counts, since each is measured as if the others had not made the key.
   */
  #measure(context: CommandContext, record: RecordView, mode: Mode, start: number): Demand {
    const { room, table } = this.#machine;
    const args = this.#args;
    const peak = this.#demand;
    let totalBytes = (peak.neededBytes = peak.madeBytes = 0);
    const { db } = context;
    for (let at = start; at < record.end;) {
      at = this.#takeQueued(context, record, at);
      const spec = table.lookup(args);
      if (spec?.class !== 'write' || table.argumentsError(spec, args) !== undefined) continue;
      if (isRefusedForMemory(spec, false)) {
        const { neededBytes, madeBytes, rareBytes } = room.measure(spec, context, args, true);
        // The standby's link has judged what a step carries, by its length.
        const bytes = mode === 'exec' ? neededBytes - rareBytes : madeBytes + args.end(args.count - 1) - args.start(0);
        const copiedBytes = spec.name === 'copy' ? (this.#made.get(this.#nameAt(context, 1)) ?? 0) : 0;
        const isLarge = madeBytes + copiedBytes >= REPEATED_GROWTH_BYTES;
        totalBytes += isLarge ? this.#addedBytes(context, spec, bytes + copiedBytes) : bytes;
        peak.neededBytes = Math.max(peak.neededBytes, totalBytes);
        peak.madeBytes = Math.max(peak.madeBytes, madeBytes);
      }
      if (mode !== 'freeing-step') continue;
      if (spec.reach === 'flush') break;
      totalBytes -= this.#freedBytes(context, spec);
    }
    if (this.#made.size > 0) this.#made.clear();
    if (this.#freed.size > 0) this.#freed.clear();
    context.db = db;
    return peak;
  }

  #nameAt({ db }: CommandContext, position: number): string {
    return keyId(db.number, this.#args.latin1(position));
  }

  /** Returns by how much a large write exceeds the earlier ones to its key. */
  #addedBytes(context: CommandContext, spec: CommandSpec, bytes: number): number {
    const [position] = targetsOf(spec, this.#args);
    if (position === undefined) return bytes;
    const name = this.#nameAt(context, position);
    const beforeBytes = this.#made.get(name) ?? 0;
    this.#made.set(name, Math.max(beforeBytes, bytes));
    return Math.max(0, bytes - beforeBytes);
  }

  /** Returns the most that a write frees: the whole values that it overwrites or deletes from. Each counts once. */
  #freedBytes(context: CommandContext, spec: CommandSpec): number {
    const deletes = spec.grows === 'never';
    let bytes = 0;
    for (const position of targetsOf(spec, this.#args, deletes ? undefined : 'OW')) {
      const name = this.#nameAt(context, position);
      if (!this.#freed.has(name)) bytes += this.#machine.room.valueBytes(context, this.#args, position);
      this.#freed.add(name);
      if (!deletes) continue;
      bytes += this.#made.get(name) ?? 0;
      this.#made.delete(name);
    }
    return bytes;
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
