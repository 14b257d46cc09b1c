// Writes the effects of writes into the buffer of the change stream. Nodes and the replay of older changes both use it.
// Hot: runs for every write while a consumer reads.
//
// What must hold:
// - A change follows from the machine's state and the record alone, so a position gives the same changes everywhere.
// - Records that change no key leave nothing: failed, refused and undone commands, settings, users, functions, publications.
// - A record takes a bounded room. Behind COMMANDS_BYTES_MAX its changes have no commands, and behind RECORD_BYTES_MAX
//   one change with the event `overflow` stands for the rest.
import { KiB, MiB } from '../../../base/limits.ts';
import type { CommandContext } from '../../../commands/context.ts';
import type { ChangedKey } from '../../../commands/effects/changed-keys.ts';
import { Audience, type Effects, isFor } from '../../../commands/effects/effects.ts';
import { stringsOf } from '../../../commands/string/values.ts';
import type { Machine } from '../../../engine/machine/machine.ts';
import type { Args } from '../../../resp/args.ts';
import { FrameBuffer } from '../../../resp/frame-buffer.ts';
import type { EffectListener } from '../../../server/effects/effect-stream.ts';
import { wholeKeyCommands } from '../../../server/replicas/whole-keys.ts';
import type { Keyspace } from '../../../store/keyspace/keyspace.ts';
import { type Handle, ValueType } from '../../../store/keyspace/types.ts';
import { type ChangeBuffer, Has } from './change-buffer.ts';

export const COMMANDS_BYTES_MAX = 8 * MiB;
export const RECORD_BYTES_MAX = 16 * MiB;
/** Longest string that is kept for VALUES, unless its command is a SET and has it anyway. */
const VALUE_BYTES_MAX = 4 * KiB;
/** Most elements and bytes of a value that is written out whole, since apply waits for that. */
const WHOLE_ELEMENTS_MAX = 10_000;
const WHOLE_BYTES_MAX = 32 * MiB;

/** Bytes `\r\nSET\r\n` of a frame, which follow `*3\r\n$3`. */
const SET_AT = 6;
const [SET_LOW, SET_HIGH] = [0x4553_0a0d, 0x240a_0d54];
const isSet = ({ view }: FrameBuffer, start: number): boolean =>
  view.getInt32(start + SET_AT, true) === SET_LOW && view.getInt32(start + SET_AT + 4, true) === SET_HIGH;

/** Writes the name of a command in lower case. */
function writeName(out: FrameBuffer, args: Args): void {
  out.argument(args, 0);
  const { bytes } = out;
  const end = out.length - '\r\n'.length;
  for (let i = end - args.length(0); i < end; i++) if (bytes[i]! >= 0x41 && bytes[i]! <= 0x5a) bytes[i]! |= 0x20;
}

function isTooLarge(keyspace: Keyspace, h: Handle): boolean {
  if (h === 0) return false;
  const type = keyspace.type(h);
  if (keyspace.memoryUsage(h) > WHOLE_BYTES_MAX) return true;
  return type !== ValueType.string && keyspace.values(type).count(h) > WHOLE_ELEMENTS_MAX;
}

/** Returns whether the change stream gets none of the write's commands. This must not depend on who else listens. */
function areTooLarge({ commands, count, frames, isCut }: Effects): boolean {
  if (isCut || frames.length <= COMMANDS_BYTES_MAX) return isCut;
  const own = commands.slice(0, count).filter(({ audience }) => (audience & Audience.feed) !== 0);
  return own.reduce((sum, { start, end }) => sum + end - start, 0) > COMMANDS_BYTES_MAX;
}

export class ChangeRecorder implements EffectListener {
  readonly audience = Audience.feed;
  readonly commandBytesMax = COMMANDS_BYTES_MAX;
  readonly buffer: ChangeBuffer;
  readonly keyspace: Keyspace;
  /** Reports a change that could not be noted: the buffer then has a hole. */
  readonly failed: (thrown: unknown) => void;
  readonly #machine: Machine;
  /** Commands that the recorder makes itself. */
  readonly #own = new FrameBuffer();
  /** User and arguments of the write whose changes are being written. */
  #user: string | undefined;
  #args: Args | undefined;
  #hasOverflowed = false;

  constructor(machine: Machine, buffer: ChangeBuffer, failed: (thrown: unknown) => void) {
    this.#machine = machine;
    this.buffer = buffer;
    this.keyspace = machine.keyspace;
    this.failed = failed;
  }

  onEffects(effects: Effects, { args, comeKey, db }: CommandContext): void {
    const { cause, commands, count, frames, keys } = effects;
    this.#args = args;
    this.#user = undefined;
    for (let i = 0; i < keys.expired.length; i++) this.#writeWhole('expired', keys.expired[i]!);
    // A client that has waited is served in another client's record, and the log does not keep its user.
    if (comeKey === 0) this.#user = this.#machine.recordUser;
    // A standby's new copy replaces all databases, and no command propagates that.
    if (keys.areDatabases && count === 0) return this.#writeKeyless('overflow', -1);
    if (keys.areDatabases) return this.#writeKeyless(undefined, args.is(0, 'FLUSHDB') ? db.number : -1, effects);
    // The leader's expiry deletes whole keys above, and here fields of keys that live on.
    const event = cause === 'expired' ? 'hexpired' : cause;
    const isLeftOut = areTooLarge(effects);
    for (let i = 0; i < count && !isLeftOut; i++) {
      const command = commands[i]!;
      if (isFor(command, Audience.feed)) this.#write(event, command.key!, frames, command.start, command.end);
    }
    for (let i = 0; i < keys.all.length && !this.#hasOverflowed; i++) {
      const key = keys.all[i]!;
      if (isLeftOut && key.isVisible) this.#write(event, key, frames, 0, 0);
      else if ((key.wholeFor & Audience.feed) !== 0) this.#writeWhole(event, key);
    }
  }

  save(): () => void {
    const [{ openBytes }, hasOverflowed] = [this.buffer, this.#hasOverflowed];
    return () => {
      this.buffer.shortenRecord(openBytes);
      this.#hasOverflowed = hasOverflowed;
    };
  }

  recordEnded(): void {
    this.buffer.endRecord();
    this.#hasOverflowed = false;
  }

  #writeWhole(event: string | undefined, key: ChangedKey): void {
    const own = this.#own;
    if (this.buffer.openBytes >= COMMANDS_BYTES_MAX || isTooLarge(this.keyspace, key.handle))
      return this.#write(event, key, own, 0, 0);
    for (const args of wholeKeyCommands(this.keyspace, key, { kind: 'consumer' })) {
      own.command(args);
      this.#write(event, key, own, 0, own.length);
      own.clear();
    }
  }

  /** Writes a change with the command frames[start, end), or with none if that is empty. */
  #write(event: string | undefined, key: ChangedKey, frames: FrameBuffer, start: number, end: number): void {
    const { buffer, keyspace } = this;
    const { slots } = this.#machine;
    const h = key.handle;
    if (!this.#fits(key.end - key.start)) return;
    const fits = end > start && buffer.openBytes + end - start <= COMMANDS_BYTES_MAX;
    const value = h !== 0 && keyspace.type(h) === ValueType.string ? stringsOf(keyspace).span(h) : undefined;
    const size = value ? value.end - value.start : h === 0 ? 0 : keyspace.values(keyspace.type(h)).count(h);
    const hasMoved = slots.isPartial && slots.isForeign(key.name);
    const out = this.#begin(hasMoved ? (h === 0 ? 'departed' : 'arrived') : event, key.db, size);
    out.viewedSpan(key.names, key.start, key.end);
    const commandAt = out.length;
    if (fits) out.append(frames, start, end);
    const typeAt = out.length;
    out.text(h === 0 ? 'none' : keyspace.typeName(h));
    let has = Has.key | (fits ? Has.command : 0);
    if (value !== undefined && fits && isSet(frames, start)) has |= Has.valueInSet;
    else if (value !== undefined && size <= VALUE_BYTES_MAX) {
      out.span(value.bytes, value.start, value.end);
      has |= Has.value;
    }
    this.#end(has, key.end - key.start, commandAt, typeAt);
  }

  #writeKeyless(event: 'overflow' | undefined, db: number, effects?: Effects): void {
    if (event !== 'overflow' && !this.#fits(0)) return;
    const out = this.#begin(event, db, 0);
    const commandAt = out.length;
    const joint = effects?.jointFor(Audience.feed);
    if (joint !== undefined) out.append(effects!.frames, joint.start, joint.end);
    const typeAt = out.length;
    out.text('none');
    this.#end(joint === undefined ? 0 : Has.command, 0, commandAt, typeAt);
  }

  /** Returns whether the record has room for another change. The first that has none becomes the overflow. */
  #fits(keyBytes: number): boolean {
    if (this.#hasOverflowed) return false;
    if (this.buffer.openBytes + keyBytes <= RECORD_BYTES_MAX) return true;
    this.#writeKeyless('overflow', -1);
    this.#hasOverflowed = true;
    return false;
  }

  /** Without an event, the change is named after its write. */
  #begin(event: string | undefined, db: number, size: number): FrameBuffer {
    const machine = this.#machine;
    const out = this.buffer.beginChange(machine.appliedIndex + 1, machine.recordsBegun, machine.timeMs, db, size);
    if (this.#user !== undefined) out.text(this.#user);
    if (event !== undefined) out.text(event);
    else writeName(out, this.#args!);
    return out;
  }

  #end(has: number, keyLength: number, commandAt: number, typeAt: number): void {
    this.buffer.endChange(this.#user === undefined ? has : has | Has.user, keyLength, commandAt, typeAt);
  }
}
