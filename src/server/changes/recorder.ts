// Writes the changes that a machine applies into a buffer. Nodes and the replay of older changes both use it.
//
// What must hold:
// - Nothing here influences the state.
// - A change follows from the machine's state and the record alone, so a position gives the same changes everywhere.
// - Records that change no key leave nothing: failed and refused commands, settings, users, functions, publications.
// - A record takes a bounded room. Behind COMMANDS_BYTES_MAX its changes have no commands, and behind RECORD_BYTES_MAX
//   one change with the event `overflow` stands for the rest.
import { KiB, MiB } from '../../base/limits.ts';
import type { ApplyListener, CommandContext, Repeated } from '../../commands/context.ts';
import { stringsOf } from '../../commands/string/values.ts';
import type { Machine } from '../../engine/machine/machine.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import { GuardedChanges } from '../../store/keyspace/guarded-changes.ts';
import type { KeyChanges } from '../../store/keyspace/keyspace-context.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { ValueType } from '../../store/keyspace/types.ts';
import { type ChangedKey, CommandChanges } from '../replicas/changes.ts';
import { find, wordsOf } from '../replicas/replica-commands.ts';
import { ABSENT, AS_SET, type ChangeBuffer } from './change-buffer.ts';
import { commandsOf, LEFT_OUT, stateOf, type Words } from './key-commands.ts';

export const COMMANDS_BYTES_MAX = 8 * MiB;
export const RECORD_BYTES_MAX = 16 * MiB;
/** Longest string that is kept for VALUES, unless its command is a SET and has it anyway. */
const VALUE_BYTES_MAX = 4 * KiB;
/** Longest SET that is copied from its arguments: the keyspace may take over the buffer of a larger one. */
const PLAIN_BYTES_MAX = 32 * KiB;

const bytesOf = (words: Words): number =>
  words.reduce<number>((sum, word) => sum + 4 + (typeof word === 'number' ? String(word) : word).length, 0);

const textOf = (word: Repeated): string =>
  word instanceof Uint8Array ? Buffer.from(word).toString('latin1') : String(word);

/** Changes of the running command. A plain SET is only noted: its arguments say everything. */
class Changes extends CommandChanges {
  isPlainSet = false;
  hasSet = false;

  override changed(db: number, key: Handle): void {
    if (this.isPlainSet) this.hasSet = true;
    else super.changed(db, key);
  }
}

export class ChangeRecorder implements ApplyListener {
  readonly buffer: ChangeBuffer;
  readonly keyspace: Keyspace;
  readonly #machine: Machine;
  readonly #changes: Changes;
  readonly #hearing: KeyChanges;
  /** Place behind the record that is being applied. */
  #index = 0;
  #record = 0;
  #user: string | undefined;
  #hasOverflowed = false;
  /** Commands that stand for the running one, while they fit. */
  #repeated: Words[] = [];
  #repeatedBytes = 0;

  /** Begins between two records. `failed` is called if a change could not be noted: the buffer then has a hole. */
  constructor(machine: Machine, buffer: ChangeBuffer, failed: (thrown: unknown) => void) {
    this.#machine = machine;
    this.buffer = buffer;
    this.keyspace = machine.keyspace;
    this.#changes = new Changes(this.keyspace, () => machine.timeMs);
    this.#hearing = new GuardedChanges(this.#changes, failed);
    this.keyspace.hear(this.#hearing, true);
    this.watch();
  }

  stop(): void {
    this.keyspace.hear(this.#hearing, false);
  }

  watch(): void {
    const { index, record } = this.#machine.place;
    this.#index = index;
    this.#record = record + 1;
  }

  starts({ args, command }: CommandContext): void {
    this.#changes.isPlainSet =
      args.count === 3 && command?.name === 'set' && args.end(2) - args.start(1) <= PLAIN_BYTES_MAX;
  }

  readonly repeat = (words: Words): void => {
    this.#repeatedBytes += bytesOf(words);
    if (this.#repeatedBytes <= COMMANDS_BYTES_MAX)
      this.#repeated.push(words.map((word) => (word instanceof Uint8Array ? Uint8Array.from(word) : word)));
  };

  ran(context: CommandContext, cause?: 'expired' | 'evicted'): void {
    if (context.mode === 'read') return;
    const changes = this.#changes;
    // A client that has waited is served in another client's record, and the log does not keep its user.
    this.#user = context.comeKey === 0 ? this.#machine.recordUser : undefined;
    if (!changes.isEmpty || this.#repeatedBytes > 0) {
      this.#writeAll(context, cause);
      changes.clear();
      this.#repeated = [];
      this.#repeatedBytes = 0;
    }
    if (changes.hasSet) this.#writeSet(context);
    changes.isPlainSet = false;
    changes.hasSet = false;
  }

  recordEnded(): void {
    this.buffer.endRecord();
    this.#record++;
    this.#hasOverflowed = false;
  }

  publish(): number {
    return 0;
  }

  also(): void {
    // Events are not changes.
  }

  missed(): void {
    // Missing keys are not changes.
  }

  #writeSet({ args, db }: CommandContext): void {
    const { buffer } = this;
    if (buffer.openBytes > 0) {
      const key = { db: db.number, name: args.latin1(1) };
      return this.#write('set', key, find(this.keyspace, key), ['SET', key.name, args.view(2)]);
    }
    this.#begin('set', db.number, args.length(2));
    buffer.span(args.bytes, args.start(1), args.end(1));
    buffer.text('string');
    buffer.mark(AS_SET);
    buffer.text('SET');
    buffer.span(args.bytes, args.start(1), args.end(1));
    buffer.span(args.bytes, args.start(2), args.end(2));
    buffer.endChange();
  }

  #writeAll(context: CommandContext, cause: string | undefined): void {
    const { areDatabases, expired, keys } = this.#changes;
    const { keyspace } = this;
    for (const key of expired) this.#write('expired', key, 0, ['DEL', key.name]);
    const { args } = context;
    const event = cause ?? args.latin1(0).toLowerCase();
    if (areDatabases) return this.#writeKeyless(event, event === 'flushdb' ? context.db.number : -1, wordsOf(args));
    if (this.#repeatedBytes > 0 && this.#repeatedBytes <= COMMANDS_BYTES_MAX) {
      for (const words of this.#repeated) {
        const key = { db: context.db.number, name: textOf(words[words[0] === 'XGROUP' ? 2 : 1]!) };
        this.#write(event, key, find(keyspace, key), words);
      }
      return;
    }
    for (const key of keys.values()) {
      if (this.#hasOverflowed) return;
      const h = find(keyspace, key);
      let commands = LEFT_OUT;
      if (this.#repeatedBytes === 0 && this.buffer.openBytes < COMMANDS_BYTES_MAX)
        commands =
          cause === undefined ? commandsOf(context, event, key, h, keys.size === 1) : stateOf(keyspace, key, h);
      for (const words of commands) this.#write(event, key, h, words);
    }
  }

  #write(event: string, { db, name }: ChangedKey, h: Handle, command: Words): void {
    const { buffer, keyspace } = this;
    if (!this.#fits(name.length)) return;
    const fits = buffer.openBytes + bytesOf(command) <= COMMANDS_BYTES_MAX;
    const isString = h !== 0 && keyspace.type(h) === ValueType.string;
    const value = isString ? stringsOf(keyspace).span(h) : undefined;
    const size = value ? value.end - value.start : h === 0 ? 0 : keyspace.values(keyspace.type(h)).count(h);
    this.#begin(this.#machine.ownership.isForeign(name) ? (h === 0 ? 'departed' : 'arrived') : event, db, size);
    buffer.text(name);
    buffer.text(h === 0 ? 'none' : keyspace.typeName(h));
    if (value !== undefined && fits && command[0] === 'SET') buffer.mark(AS_SET);
    else if (value !== undefined && size <= VALUE_BYTES_MAX) buffer.span(value.bytes, value.start, value.end);
    else buffer.mark(ABSENT);
    this.#end(fits ? command : []);
  }

  #writeKeyless(event: string, db: number, command: Words): void {
    if (event !== 'overflow' && !this.#fits(0)) return;
    this.#begin(event, db, 0);
    this.buffer.mark(ABSENT);
    this.buffer.text('none');
    this.buffer.mark(ABSENT);
    this.#end(command);
  }

  /** Returns whether the record has room for another change. The first that has none becomes the overflow. */
  #fits(keyBytes: number): boolean {
    if (this.#hasOverflowed) return false;
    if (this.buffer.openBytes + keyBytes <= RECORD_BYTES_MAX) return true;
    this.#writeKeyless('overflow', -1, []);
    this.#hasOverflowed = true;
    return false;
  }

  #begin(event: string, db: number, size: number): void {
    const { buffer } = this;
    buffer.beginChange(this.#index, this.#record, this.#machine.timeMs, db, size);
    if (this.#user === undefined || event === 'expired') buffer.mark(ABSENT);
    else buffer.text(this.#user);
    buffer.text(event);
  }

  #end(command: Words): void {
    const { buffer } = this;
    for (const word of command) {
      if (word instanceof Uint8Array) buffer.span(word, 0, word.length);
      else buffer.text(String(word));
    }
    buffer.endChange();
  }
}
