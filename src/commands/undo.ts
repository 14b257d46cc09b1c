// Makes scripts and transactions all or nothing. Each runs in a level of the keyspace's journal, which takes back keys
// and values. This file decides which commands may run there, takes back the counts, and says what has happened.
//
// What must hold:
// - An undoable command changes no part of the machine but the keyspace, the known scripts and the counter of TIME
//   (test/commands/undo/parts.test.ts). Any other command makes the writes so far final, and an error then says so.
// - Whether and where a record is undone follows from the record and the machine's state alone.
// - No level outlasts its record.
import type { Args } from '../resp/args.ts';
import type { Keyspace } from '../store/keyspace/keyspace.ts';
import type { CommandDeclaration } from './declaration.ts';
import type { Room } from './growth/room.ts';
import { parseSwapdb } from './keys/swapdb-arguments.ts';

/** Session commands that change nothing, or only what the session takes back (SessionApi.saveForExec). */
const REPEATABLE: ReadonlySet<string> = new Set(['select', 'ping', 'echo', 'time', 'info', 'unwatch']);
/** Writes without keys that change no state. */
const STATELESS: ReadonlySet<string> = new Set(['publish', 'spublish', 'imported', 'help']);

/** Returns whether all that a command does can be taken back. A new command without keys cannot, until it is listed. */
export function isUndoable(spec: CommandDeclaration): boolean {
  if (spec.class === 'read' || spec.reach === 'script') return true;
  if (spec.class === 'session') return REPEATABLE.has(spec.name);
  const hasKeys = spec.keys.first !== 0 || spec.keysFrom !== undefined || spec.keysCountedAt !== undefined;
  return hasKeys ? spec.group !== 'holdfast' && spec.sharedWhen === undefined : STATELESS.has(spec.name);
}

/** Returns whether this call makes the writes so far final. One with wrong arguments does nothing. */
export function makesFinal(spec: CommandDeclaration, args: Args, { databases }: Keyspace): boolean {
  if (isUndoable(spec) || spec.validate?.(args) !== undefined) return false;
  return spec.name !== 'swapdb' || typeof parseSwapdb(args, databases) !== 'string';
}

/** Fields of the CommandContext that runs the script or transaction. */
interface Running {
  readonly keyspace: Keyspace;
  readonly onCut: ((reason: string) => void) | undefined;
  dirty: number;
}

/** Script or transaction that has begun. */
interface Level {
  dirty: number;
  /** Name of the last command that has made writes final. */
  finalBy: string | undefined;
}

export class Undo {
  readonly #room: Room;
  /** A transaction and its script, or either alone. */
  readonly #levels: readonly Level[] = [0, 1].map(() => ({ dirty: 0, finalBy: undefined }));
  /** Number of open levels. */
  depth = 0;
  /** True inside HOLDFAST ATOMIC EXEC. */
  isAtomic = false;
  /** Error of the budget that has run out. It ends every open level. */
  cut: string | undefined;
  /** Called for each script or transaction whose writes were undone for good. It must not influence the state. */
  onUndone: (() => void) | undefined;

  constructor(room: Room) {
    this.#room = room;
  }

  /** True if a command of the open levels cannot be taken back, so that their record can no longer be held. */
  get hasFinalWrites(): boolean {
    return this.depth > 0 && this.#levels[0]!.finalBy !== undefined;
  }

  /** True if a budget or the room has stopped the record. */
  get isStopped(): boolean {
    return this.cut !== undefined || this.#room.stop !== undefined;
  }

  begin({ dirty, keyspace }: Running, isAtomic = false): void {
    if (this.depth === 0) {
      this.isAtomic = isAtomic;
      this.#room.beginSum();
    }
    const level = this.#levels[this.depth++]!;
    level.dirty = dirty;
    level.finalBy = undefined;
    keyspace.journal.begin();
  }

  /** Must be called before and after a command that `makesFinal`. */
  makeFinal({ keyspace }: Pick<Running, 'keyspace'>, name: string): void {
    keyspace.journal.makeFinal();
    for (const level of this.#levels) level.finalBy = name;
  }

  commit({ keyspace }: Running): void {
    this.#leave();
    keyspace.journal.commit();
  }

  /**
   * Ends the innermost level after an error, and takes back what it can. Returns whether it had written, or the ending
   * for its error if writes stay. `hasPublished`: messages count as writes too.
   */
  rollBack(context: Running, error: string, hasPublished = false): 'unwritten' | 'undone' | { stay: string } {
    const { dirty, finalBy } = this.#leave();
    const room = this.#room;
    context.keyspace.journal.undo();
    if (finalBy !== undefined) {
      // A record that has changed something is no refusal.
      if (this.depth === 0) room.stop = undefined;
      const stay = `(the writes up to its '${finalBy}' stay; later ones were undone)`;
      context.onCut?.(`${error} ${stay}`);
      return { stay };
    }
    const hasWritten = hasPublished || context.dirty !== dirty;
    context.dirty = dirty;
    if (this.depth === 0) room.refundSum();
    if (hasWritten && room.stop !== 'hold') this.onUndone?.();
    return hasWritten ? 'undone' : 'unwritten';
  }

  /** Ends the level of a script that has failed. Returns its error, which then says what became of its writes. */
  failScript(context: Running, error: string, hasPublished: boolean): string {
    // The transaction is about to be undone as a whole, and reports that.
    if (this.depth > 1 && (this.isAtomic || this.isStopped)) {
      this.commit(context);
      return error;
    }
    const fate = this.rollBack(context, error, hasPublished);
    return fate === 'unwritten' ? error : `${error} ${fate === 'undone' ? '(its writes were undone)' : fate.stay}`;
  }

  /** Undoes the levels above `depth`, which a handler has left open by throwing. */
  abandon(context: Running, depth: number): void {
    while (this.depth > depth) this.rollBack(context, 'internal error');
  }

  #leave(): Level {
    if (--this.depth === 0) {
      this.isAtomic = false;
      this.cut = undefined;
    }
    return this.#levels[this.depth]!;
  }
}
