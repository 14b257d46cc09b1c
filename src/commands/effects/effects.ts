// Effects of one write: the keys that it has changed, and commands that propagate those changes. Replicas, standbys,
// the change stream, key histories and keyspace notifications all read this, and nothing else. The keyspace reports the
// keys. The commands come from the write's declaration (propagation.ts) or from its handler.
//
// What must hold:
// - Nothing here influences the state, and nothing that a handler calls throws.
// - A propagated command depends neither on a clock, nor on chance, nor on an expired key or field.
// - Every change reaches every audience. A key for which the write has stated nothing is sent whole.
// - A command with a key names no other, so that a receiver can leave out the keys that it does not have.
//
// Hot: the object and its buffers are used again for every command.
import { latin1Of } from '../../base/latin1.ts';
import { EVENT_FIELD_OVERHEAD_BYTES, EVENT_FIELDS_BYTES_MAX } from '../../base/limits.ts';
import { hasFieldChannels, type NotificationClass } from '../../base/notification-classes.ts';
import type { ReplicatedSettings } from '../../base/replicated-settings.ts';
import type { Old } from '../../old/old.ts';
import type { Args } from '../../resp/args.ts';
import { FrameBuffer } from '../../resp/frame-buffer.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { NO_EXPIRY } from '../../store/keyspace/record.ts';
import type { ByteSpan, Handle } from '../../store/keyspace/types.ts';
import { type ChangedKey, ChangedKeys, type ExpiryJudge } from './changed-keys.ts';

/**
 * Readers of a propagated command, as bits.
 * redis: a stock server, as old as the feature that the command uses.
 * holdfast: another cluster, which must get all that a client can observe.
 * feed: consumers of HOLDFAST CHANGES, and key histories.
 */
export const Audience = { redis: 1, holdfast: 2, feed: 4 } as const;
export const EVERYONE = Audience.redis | Audience.holdfast | Audience.feed;
export const ALL_BUT_HOLDFAST = EVERYONE & ~Audience.holdfast;

/** Argument of a propagated command; text is latin1. */
export type Arg = string | number | Uint8Array;

/** Part of CommandContext that names the running command's keys. */
export interface Running {
  readonly args: Args;
  readonly db: { readonly number: number };
  readonly old: Old;
  readonly settings: ReplicatedSettings;
}

export const eventsNameFields = ({ settings }: Running): boolean =>
  hasFieldChannels(settings['notify-keyspace-events']);

function* fieldNames(keyspace: Keyspace, hash: Handle): Iterable<ByteSpan> {
  let i = 0;
  for (const element of keyspace.values(keyspace.type(hash)).elements(hash)) if (i++ % 2 === 0) yield element;
}

/** States the effects of a write that has changed keys, after its handler has run. */
export type Propagation = (effects: Effects, running: Running) => void;

/** Publishes a keyspace event; the letter is its class. A hash's `fields` are read only if events name them. */
export type Notify = (letter: NotificationClass, event: string, key: ChangedKey, fields?: Iterable<string>) => void;
/** Publishes the events of a write that has changed these keys. */
export type EventRule = (notify: Notify, args: Args, keys: readonly ChangedKey[]) => void;

/** Command that propagates a change: `Effects.frames` from `start` to `end`. */
export interface Propagated {
  /** Undefined: the command stands for all changes of the write. */
  key: ChangedKey | undefined;
  audience: number;
  start: number;
  end: number;
}

/** Keyspace event that a handler reports itself. */
export interface ExtraEvent {
  readonly letter: NotificationClass;
  readonly event: string;
  readonly key: ChangedKey;
  readonly fields: Iterable<string> | undefined;
}

/** Receiver of the effects for one audience. */
export interface EffectSink {
  /** Takes the command frames[start, end). Without a database, it may have changed the databases' numbers. */
  command(db: number | undefined, frames: FrameBuffer, start: number, end: number): void;
  /** Takes a key that must be created as it is now, or deleted. */
  whole(key: ChangedKey): void;
}

/** Returns whether this audience gets a command of one key. */
export const isFor = ({ audience: readers, key }: Propagated, audience: number): boolean =>
  key !== undefined && !key.isExpired && (readers & ~key.wholeFor & audience) !== 0;

/** Number of `Propagated` objects that are kept for the next write. */
const COMMANDS_KEPT = 1024;

export class Effects {
  readonly keyspace: Keyspace;
  readonly keys: ChangedKeys;
  readonly frames = new FrameBuffer();
  /** The first `count` belong to the running write. */
  readonly commands: Propagated[] = [];
  count = 0;
  events: ExtraEvent[] = [];
  /** Audiences that somebody listens for. Commands for others are not written. */
  audience = 0;
  /** Size of the commands from which no more are written. Changed keys are then sent whole. */
  bytesMax = Infinity;
  isCut = false;
  /** Set for the nodes' own records that delete keys. */
  cause: 'expired' | 'evicted' | undefined;
  /** Number of keys so far that were sent whole although no declaration said so: each is a bug. */
  unstated = 0;
  /** Database of the write. */
  #db = 0;
  #expiredFieldBytes = 0;
  readonly #failed: (thrown: unknown) => void;

  /** `failed` is called if an effect could not be noted. */
  constructor(keyspace: Keyspace, judge: ExpiryJudge, failed: (thrown: unknown) => void) {
    this.keyspace = keyspace;
    this.keys = new ChangedKeys(keyspace, judge);
    this.#failed = failed;
  }

  get isEmpty(): boolean {
    return this.keys.isEmpty && this.count === 0 && !this.isCut;
  }

  clear(): void {
    this.keys.clear();
    this.frames.clear();
    if (this.count > COMMANDS_KEPT) this.commands.length = 0;
    if (this.events.length > 0) this.events = [];
    this.count = this.#expiredFieldBytes = 0;
    this.isCut = false;
  }

  // --- For handlers

  /** States a command whose first argument is its key. The write's declared propagation then leaves that key alone. */
  add({ db }: Running, args: readonly [Arg, Uint8Array, ...Arg[]], audience: number = EVERYONE): void {
    const [, name] = args;
    try {
      this.write(this.keys.named(db.number, name, 0, name.length), args, audience);
    } catch (thrown) {
      this.#failed(thrown);
    }
  }

  /** Does what `add` does, for a key that exists. Without arguments, says that nothing has changed after all. */
  addFor({ db }: Running, h: Handle, args?: readonly Arg[], audience: number = EVERYONE): void {
    try {
      this.write(this.keys.of(db.number, h), args ?? [], args === undefined ? 0 : audience);
    } catch (thrown) {
      this.#failed(thrown);
    }
  }

  /** States that this audience gets the key whole, in place of the write's commands. */
  addWhole({ db }: Running, h: Handle, audience: number): void {
    try {
      this.writeWhole(this.keys.of(db.number, h), audience);
    } catch (thrown) {
      this.#failed(thrown);
    }
  }

  /** States HOLDFAST EFFECT, for other clusters only. */
  addBookkeeping(running: Running, h: Handle, kind: string, args: readonly Arg[]): void {
    if (running.old.standbyGetsNoBookkeeping || (this.audience & Audience.holdfast) === 0)
      return this.addFor(running, h);
    const { bytes, start, end } = this.keyspace.keySpan(h);
    this.addFor(running, h, ['HOLDFAST', 'EFFECT', kind, bytes.subarray(start, end), ...args], Audience.holdfast);
  }

  /** States a command that changes functions or scripts, and no key. */
  addOfCode(args: readonly Arg[], audience: number = EVERYONE & ~Audience.feed): void {
    try {
      this.write(undefined, args, audience);
    } catch (thrown) {
      this.#failed(thrown);
    }
  }

  /** Reports an event that the write's declaration does not give; the letter is its class. */
  notify({ db }: Running, h: Handle, letter: NotificationClass, event: string, fields?: Iterable<string>): void {
    try {
      this.events.push({ letter, event, key: this.keys.of(db.number, h), fields });
    } catch (thrown) {
      this.#failed(thrown);
    }
  }

  /** Notes the fields for the event that the write declares. */
  noteFields({ db }: Running, h: Handle, fields: Iterable<string>): void {
    try {
      this.keys.of(db.number, h).fields = fields;
    } catch (thrown) {
      this.#failed(thrown);
    }
  }

  /** Notes an expired key before its removal. Unless its own deadline has passed, all its fields have expired. */
  noteExpiry(running: Running, db: number, h: Handle, nowMs: number): void {
    const deadlineMs = this.keyspace.expiryMs(h);
    if (deadlineMs === NO_EXPIRY || deadlineMs >= nowMs)
      this.noteExpiredFields(running, db, h, fieldNames(this.keyspace, h));
  }

  /** Notes expired fields before their removal, for the event "hexpired". */
  noteExpiredFields(running: Running, db: number, h: Handle, names: Iterable<ByteSpan>): void {
    try {
      const noted = (this.keys.of(db, h).expiredFields ??= []);
      if (!eventsNameFields(running)) return;
      for (const { bytes, start, end } of names) {
        this.#expiredFieldBytes += end - start + EVENT_FIELD_OVERHEAD_BYTES;
        if (this.#expiredFieldBytes > EVENT_FIELDS_BYTES_MAX) return;
        noted.push(latin1Of(bytes, start, end));
      }
    } catch (thrown) {
      this.#failed(thrown);
    }
  }

  // --- For declared propagations

  /** Begins a command. If this returns true, the caller writes that many arguments to `frames`, and calls `end`. */
  begin(key: ChangedKey | undefined, argCount: number, audience: number): boolean {
    if (key !== undefined) key.isStated = true;
    if ((audience & this.audience) === 0) return false;
    this.isCut ||= this.frames.length > this.bytesMax;
    if (this.isCut) return false;
    const command = (this.commands[this.count] ??= { key, audience, start: 0, end: 0 });
    command.key = key;
    command.audience = audience;
    command.start = this.frames.length;
    this.frames.frame(argCount);
    return true;
  }

  end(): void {
    this.commands[this.count++]!.end = this.frames.length;
  }

  write(key: ChangedKey | undefined, args: readonly Arg[], audience: number = EVERYONE): void {
    if (!this.begin(key, args.length, audience)) return;
    for (const arg of args) this.frames.arg(arg);
    this.end();
  }

  /** Writes the command as it was sent. */
  writeArgs(key: ChangedKey | undefined, args: Args, audience: number = EVERYONE): void {
    if (!this.begin(key, args.count, audience)) return;
    for (let i = 0; i < args.count; i++) this.frames.argument(args, i);
    this.end();
  }

  writeWhole(key: ChangedKey, audience: number = EVERYONE): void {
    key.isStated = true;
    key.wholeFor |= audience;
  }

  // --- After the handler

  /** Completes the effects by the write's declared propagation. */
  conclude(running: Running, propagation: Propagation | undefined): void {
    const { keys } = this;
    this.#db = running.db.number;
    keys.settle();
    if (keys.all.length > 0 || keys.areDatabases) propagation?.(this, running);
    for (const key of keys.all) {
      if (key.handle === 0 && !key.isGone)
        key.handle = this.keyspace.database(key.db).find(key.names.bytes, key.start, key.end);
      if (key.isReplaced && key.handle !== 0) key.isRetyped = this.keyspace.type(key.handle) !== key.removedType;
      if (key.isStated && !this.isCut) continue;
      if (!key.isStated && !key.isGone) this.unstated++;
      key.wholeFor = key.isVisible ? EVERYONE : Audience.holdfast;
    }
    if (this.isCut) this.count = 0;
  }

  /** Returns the command that stands for all changes of the write, if this audience has one. */
  jointFor(audience: number): Propagated | undefined {
    const last = this.count === 0 ? undefined : this.commands[this.count - 1]!;
    return last !== undefined && last.key === undefined && (last.audience & audience) !== 0 ? last : undefined;
  }

  /**
   * Gives another server all commands that propagate the write. `has` is for a receiver in the middle of a copy: it
   * returns whether the receiver has a key that exists here.
   */
  propagate(audience: number, sink: EffectSink, has?: (key: ChangedKey) => boolean): void {
    const { frames } = this;
    const { all, expired } = this.keys;
    for (let i = 0; i < expired.length; i++) sink.whole(expired[i]!);
    const joint = this.jointFor(audience);
    if (joint !== undefined && (has === undefined || all.length === 0))
      return sink.command(this.keys.areSwapped ? undefined : this.#db, frames, joint.start, joint.end);
    for (let i = 0; i < this.count; i++) {
      const command = this.commands[i]!;
      const { key } = command;
      if (key === undefined || !isFor(command, audience)) continue;
      if (has === undefined || (key.handle !== 0 && has(key))) sink.command(key.db, frames, command.start, command.end);
    }
    for (const key of all) {
      const isWhole = (key.wholeFor & audience) !== 0;
      if (key.handle === 0 ? isWhole || has !== undefined : isWhole && has?.(key) !== false) sink.whole(key);
    }
  }
}
