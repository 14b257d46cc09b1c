// Cuts the keys of some slots into steps for another shard, while clients go on changing them. One pass over all keys
// finds them, since no index has the keys of a slot. A small key that changes meanwhile is sent again, whole. Large
// keys go their own way (large-keys.ts).
//
// What must hold: the steps up to one with `isLast` give the receiver the keys as they were when that step was cut.
// The pass goes from the end of the order of keys to its start: a removal moves the last key into the hole, so a key
// that exists all the time is met, and every other key is noted as changed.
import type { OpenSpill } from '../../../../base/interfaces/spill-file.ts';
import { KiB, MiB } from '../../../../base/limits.ts';
import type { SlotSet } from '../../../../base/slot-set.ts';
import { keySlot } from '../../../../commands/cluster/slots.ts';
import { hasMinusZero } from '../../../../commands/zset/values.ts';
import type { Machine } from '../../../../engine/machine/machine.ts';
import type { EffectStream } from '../../../../server/effects/effect-stream.ts';
import type { Arg } from '../../../../server/links/connection.ts';
import type { Handle } from '../../../../store/keyspace/database.ts';
import { GuardedChanges } from '../../../../store/keyspace/guarded-changes.ts';
import type { KeyChanges } from '../../../../store/keyspace/keyspace-context.ts';
import type { Keyspace } from '../../../../store/keyspace/keyspace.ts';
import { onceOf } from '../../../once/machine/records.ts';
import { KeyFileWriter } from '../../machine/key-file.ts';
import { LargeKeys } from './large-keys.ts';

/** Size of a step: a few milliseconds of work on either side. A larger value goes in parts. */
export interface StepSize {
  readonly bytes: number;
  readonly keys: number;
  /** Keys of any slot that the pass examines. */
  readonly keysExamined: number;
}
export const STEP_SIZE: StepSize = { bytes: 512 * KiB, keys: 2048, keysExamined: 32_768 };

/** Memory for the names of changed keys, and the share of each beyond its bytes. */
const CHANGED_BYTES_MAX = 32 * MiB;
const NAME_BYTES = 64;

export interface CopyStep {
  /** Arguments of HOLDFAST RECEIVE from the kind on. */
  readonly args: readonly Arg[];
  readonly isEmpty: boolean;
  /** Nothing was left to send when this step was cut. */
  readonly isLast: boolean;
  /** Large keys are on their way, and less of them is left than before. */
  readonly isGaining?: boolean;
}

/** Reason why an attempt ends without its slots having moved. A final one ends the whole move. */
export interface Failure {
  readonly text: string;
  readonly isFinal: boolean;
}

export const TOO_BUSY: Failure = { text: 'the keys change faster than they can be sent', isFinal: false };

export class SlotCopy implements KeyChanges {
  readonly #machine: Machine;
  readonly #keyspace: Keyspace;
  readonly #slots: SlotSet;
  readonly #size: StepSize;
  readonly #changeListener: KeyChanges;
  /** Positions that the pass has yet to examine. */
  #left: number;
  /** Names, as latin1, of the keys that have changed since they were last sent. */
  readonly #changed = new Set<string>();
  #changedBytes = 0;
  readonly #idsExamined = new Map<number, number>();
  readonly #effects: EffectStream;
  readonly #large: LargeKeys;
  #failure: Failure | undefined;

  constructor(machine: Machine, slots: SlotSet, size: StepSize, effects: EffectStream, openSpill?: OpenSpill) {
    this.#machine = machine;
    this.#keyspace = machine.keyspace;
    this.#slots = slots;
    this.#size = size;
    this.#left = this.#keyspace.database(0).size;
    const failed = (thrown: unknown): void => this.#fail(`a change was not noted: ${String(thrown)}`);
    this.#changeListener = new GuardedChanges(this, failed);
    this.#effects = effects;
    this.#large = new LargeKeys(this.#keyspace, size.bytes, { dropped: (name) => this.#note(name), failed, openSpill });
    this.#keyspace.listen(this.#changeListener, true);
  }

  end(): void {
    this.#large.close();
    this.#keyspace.listen(this.#changeListener, false);
    if (this.#usesParts) this.#effects.remove(this.#large);
  }

  /** Set once changes may have been missed: the steps so far must not be opened. */
  get failure(): Failure | undefined {
    if (this.#machine.keyspace !== this.#keyspace) this.#fail('a snapshot has replaced the data of this node');
    return this.#failure;
  }

  #fail(text: string): void {
    this.#failure ??= { text, isFinal: false };
  }

  get hasPassed(): boolean {
    return this.#left === 0;
  }

  /** True if a step has had large keys, or has announced them. */
  get #usesParts(): boolean {
    return this.#effects.has(this.#large);
  }

  /** True if the receiver has large keys that wait for INSTALL. */
  get hasStaged(): boolean {
    return this.#large.hasStaged;
  }

  /** `isClosed`: no command runs on the slots any more. */
  nextKeys(isClosed: boolean): CopyStep {
    const keyspace = this.#keyspace;
    const large = this.#large;
    // A snapshot that has replaced the data has also ended their pins.
    const staged = this.failure === undefined ? large.take() : new Uint8Array(0);
    const db = keyspace.database(0);
    const file = new KeyFileWriter(keyspace);
    const deleted: Uint8Array[] = [];
    let deletedBytes = 0;
    let postponed = 0;
    const isFilled = (share: number): boolean =>
      file.keys + deleted.length >= share * this.#size.keys || file.bytes + deletedBytes >= share * this.#size.bytes;
    // The pass keeps half of each step, so that it ends under any load.
    for (const text of this.#changed) {
      if (isFilled(this.hasPassed ? 1 : 0.5)) break;
      const name = Buffer.from(text, 'latin1');
      const key = db.find(name, 0, name.length);
      if (key !== 0 && this.#isLarge(key) && !large.has(text)) {
        // A large key that changes all the time would otherwise be in every step.
        const isPostponed = !isClosed && large.mustWaitForClose(text);
        if (isPostponed) postponed++;
        if (isPostponed || !this.hasPassed || !large.hasRoom) continue;
      }
      this.#changed.delete(text);
      this.#changedBytes -= text.length + NAME_BYTES;
      if (key === 0) {
        deleted.push(name);
        deletedBytes += name.length;
      } else this.#add(file, key);
    }
    this.#left = Math.min(this.#left, db.size);
    for (let room = this.#size.keysExamined; room > 0 && this.#left > 0 && large.hasRoom; room--) {
      const key = db.at(--this.#left);
      if (!this.#moves(key)) continue;
      this.#add(file, key);
      if (isFilled(1)) break;
    }
    const hasLarge = staged.length > 0 || !large.isIdle;
    const keys = [deleted.length, ...deleted, ...file.end()];
    return {
      args: hasLarge ? ['LARGE', large.nextTakeMs, staged, ...keys] : ['KEYS', ...keys],
      isEmpty: file.keys + deleted.length === 0 && !hasLarge,
      isLast: this.hasPassed && this.#changed.size === postponed && large.isIdle,
      isGaining: large.isGaining,
    };
  }

  /** A small value counts too if a file of keys would change it: large keys keep their form. */
  #isLarge(key: Handle, bytes = this.#keyspace.memoryUsage(key)): boolean {
    return bytes > this.#size.bytes || hasMinusZero(this.#keyspace, key);
  }

  #add(file: KeyFileWriter, key: Handle): void {
    if (this.#usesParts && this.#large.has(this.#keyspace.keyText(key))) return;
    const bytes = this.#keyspace.memoryUsage(key);
    if (!this.#isLarge(key, bytes)) return file.add(key);
    this.#effects.add(this.#large, this.#keyspace);
    this.#large.choose(this.#keyspace.keyText(key), bytes);
  }

  /** Returns the next ids of HOLDFAST ONCE. */
  nextIds(): CopyStep {
    const { spans, isAll } = onceOf(this.#machine).ids.entriesIn(this.#slots, this.#idsExamined, this.#size.bytes);
    const args = ['IDS', ...spans.flatMap(({ number, entries }) => [number, entries])];
    return { args, isEmpty: spans.length === 0, isLast: isAll };
  }

  #moves(key: Handle): boolean {
    const { bytes, start, end } = this.#keyspace.keySpan(key);
    return this.#slots.has(keySlot(bytes, start, end));
  }

  // --- KeyChanges

  added(): void {}

  changed(_db: number, key: Handle): void {
    if (this.#failure !== undefined || !this.#moves(key)) return;
    const name = this.#keyspace.keyText(key);
    if (!this.#large.has(name)) this.#note(name);
  }

  #note(name: string): void {
    if (this.#changed.has(name)) return;
    const { journal } = this.#keyspace;
    const failure = this.#failure;
    this.#changed.add(name);
    this.#changedBytes += name.length + NAME_BYTES;
    if (this.#changedBytes > CHANGED_BYTES_MAX) this.#failure = TOO_BUSY;
    if (!journal.isOpen) return;
    journal.onUndo(() => {
      this.#changed.delete(name);
      this.#changedBytes -= name.length + NAME_BYTES;
      if (this.#failure === TOO_BUSY) this.#failure = failure;
    });
  }

  changedQuietly(db: number, key: Handle): void {
    this.changed(db, key);
  }

  removed(db: number, key: Handle): void {
    this.changed(db, key);
  }

  cleared(): void {
    this.#fail('the shard was flushed');
  }

  swapped(): void {
    this.#fail('databases were swapped');
  }
}
