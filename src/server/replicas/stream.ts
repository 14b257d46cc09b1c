// Passes the effects of writes to readers that begin with a copy of the data: stock replicas, and other clusters while
// they are copied to. The commands of a record are sent together, to a replica between MULTI and EXEC.
//
// What must hold: a reader in the middle of its copy gets no command for a key that the copy has yet to reach.
import { BULK_BYTES_DEFAULT, MiB } from '../../base/limits.ts';
import type { PublicationKind } from '../../commands/api.ts';
import type { CommandContext } from '../../commands/context.ts';
import type { ChangedKey } from '../../commands/effects/changed-keys.ts';
import { Audience, type Effects, type EffectSink } from '../../commands/effects/effects.ts';
import { isAmbiguousStream } from '../../commands/stream/ambiguous-streams.ts';
import { commandFrame } from '../../resp/frame.ts';
import { GuardedChanges } from '../../store/keyspace/guarded-changes.ts';
import type { KeyChanges } from '../../store/keyspace/keyspace-context.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import type { EffectListener, EffectStream } from '../effects/effect-stream.ts';
import type { KeyWalk } from './key-walk.ts';
import { type KeyReceiver, wholeKeyCommands } from './whole-keys.ts';

export interface Propagated {
  /** Undefined: any database. */
  readonly db: number | undefined;
  readonly frame: Uint8Array;
}

export interface StreamReader {
  /** Dump that is under way. Changes of keys that it does not contain yet are not sent. */
  dump: KeyWalk | undefined;
  /** See ReplicaTraits. */
  readonly mayLackLongBacklens?: boolean;
  /** Sends commands that belong together, in the form of a replication stream. */
  onFrame?(frame: Uint8Array): void;
  /** Takes commands that belong together, and the time that their record took here. For another Holdfast. */
  onUnit?(unit: readonly Propagated[], workMs: number): void;
  /** Takes a large key that is to be created as it is now, between two units. The reader cuts it later. */
  onLargeKey?(key: ChangedKey): void;
  /** Does what EffectListener.save does, for a reader with `onLargeKey`: it gets units inside a record too. */
  save?(): () => void;
  /** Returns whether there is room for more bytes. If not, the reader gets nothing more and must begin anew. */
  takes(bytes: number): boolean;
}

interface Subscription {
  readonly reader: StreamReader;
  readonly audience: number;
  readonly dump: KeyChanges | undefined;
  /** Database of the last command; -1 before the first. */
  db: number;
  unit: Propagated[];
  /** Size of `unit`. */
  bytes: number;
}

/** Growth of a unit after which its reader is asked again whether it has room. */
const ASKED_BYTES = 1 * MiB;
/** Memory above which no redis-server accepts a value whole: a string in a command has at most 512 MiB. */
const WHOLE_BYTES_MAX = 4 * BULK_BYTES_DEFAULT;

/** Most entries of a stream that apply turns into commands, in about a tenth of a second. */
const COMMANDED_ENTRIES_MAX = 20_000;

const MULTI = commandFrame(['MULTI']);
const EXEC = commandFrame(['EXEC']);

export class ReplicaStream implements EffectListener {
  audience = 0;
  readonly commandBytesMax = WHOLE_BYTES_MAX;
  /** Reports a change that could not be sent; the readers must then begin anew. */
  readonly failed: (thrown: unknown) => void;
  readonly #effects: EffectStream;
  readonly #subscriptions = new Map<StreamReader, Subscription>();
  #keyspace: Keyspace | undefined;
  #isInRecord = false;

  constructor(effects: EffectStream, failed: (thrown: unknown) => void) {
    this.#effects = effects;
    this.failed = failed;
  }

  get size(): number {
    return this.#subscriptions.size;
  }

  has(reader: StreamReader): boolean {
    return this.#subscriptions.has(reader);
  }

  /** Returns false once a snapshot has replaced the keyspace that the readers know. */
  isAbout(keyspace: Keyspace): boolean {
    return this.#keyspace === undefined || this.#keyspace === keyspace;
  }

  /** Must be called between two records. */
  add(reader: StreamReader, keyspace: Keyspace): void {
    this.#keyspace = keyspace;
    this.#isInRecord = false;
    const dump = reader.dump && new GuardedChanges(reader.dump, this.failed);
    if (dump !== undefined) keyspace.listen(dump, true);
    const audience = reader.onUnit === undefined ? Audience.redis : Audience.holdfast;
    this.#subscriptions.set(reader, { reader, audience, dump, db: -1, unit: [], bytes: 0 });
    this.#listen();
  }

  #listen(): void {
    this.audience = [...this.#subscriptions.values()].reduce((all, { audience }) => all | audience, 0);
    if (this.audience !== 0) return this.#effects.add(this, this.#keyspace!);
    this.#effects.remove(this);
    this.#keyspace = undefined;
  }

  /** Ends the reader's dump, which has all keys. */
  dumped(reader: StreamReader): void {
    const dump = this.#subscriptions.get(reader)?.dump;
    if (reader.dump !== undefined && dump !== undefined) this.#keyspace?.listen(dump, false);
    reader.dump = undefined;
  }

  /** Puts a SELECT before each reader's next command, so that all get the same bytes from there on. */
  selectAgain(): void {
    for (const subscription of this.#subscriptions.values()) subscription.db = -1;
  }

  remove(reader: StreamReader): void {
    this.dumped(reader);
    if (this.#subscriptions.delete(reader)) this.#listen();
  }

  /** Removes all readers, which have missed changes. */
  clear(): void {
    for (const reader of [...this.#subscriptions.keys()]) this.remove(reader);
  }

  /** Removes the reader if it has no room for its unit. */
  #gather(subscription: Subscription, propagated: Propagated): void {
    const before = subscription.bytes;
    subscription.unit.push(propagated);
    subscription.bytes += propagated.frame.length;
    const isAsked = Math.floor(before / ASKED_BYTES) !== Math.floor(subscription.bytes / ASKED_BYTES);
    if (isAsked && this.has(subscription.reader) && !subscription.reader.takes(subscription.bytes))
      this.remove(subscription.reader);
  }

  // --- Called by apply

  starts(): void {
    this.#isInRecord = true;
  }

  save(): () => void {
    const saved = Array.from(this.#subscriptions.values(), (subscription) => {
      const { bytes, reader, unit } = subscription;
      return { subscription, bytes, unit, length: unit.length, takeBack: reader.save?.() };
    });
    return () => {
      for (const { subscription, bytes, unit, length, takeBack } of saved) {
        if (!this.has(subscription.reader)) continue;
        unit.length = length;
        subscription.unit = unit;
        subscription.bytes = bytes;
        takeBack?.();
      }
    };
  }

  onEffects(effects: Effects, context: CommandContext): void {
    for (const subscription of this.#subscriptions.values()) {
      // A replica gets a unit of its own for a client that has waited, and for each key that expires, as from Redis.
      const isApart =
        subscription.audience === Audience.redis && (context.comeKey !== 0 || effects.cause !== undefined);
      if (isApart) this.#endUnit(subscription);
      this.#propagate(subscription, effects);
      if (isApart) this.#endUnit(subscription);
    }
  }

  #propagate(subscription: Subscription, effects: Effects): void {
    const { keyspace } = effects;
    const { audience, reader } = subscription;
    const { dump } = reader;
    const endKey = (): void => {
      if (audience === Audience.redis && effects.cause !== undefined) this.#endUnit(subscription);
    };
    const whole = (key: ChangedKey): void => {
      if (!this.has(reader)) return;
      if (reader.onLargeKey !== undefined && key.handle !== 0 && keyspace.pins.isLarge(key.handle)) {
        this.#endUnit(subscription);
        return this.has(reader) ? reader.onLargeKey(key) : undefined;
      }
      if (audience === Audience.redis && key.handle !== 0 && keyspace.memoryUsage(key.handle) > WHOLE_BYTES_MAX)
        throw new Error('a changed value is too large to be sent to a replica');
      const to: KeyReceiver =
        audience === Audience.redis ? this.#replicaReceiver(keyspace, key) : { kind: 'holdfast', id: 'change' };
      for (const args of wholeKeyCommands(keyspace, key, to))
        this.#gather(subscription, { db: key.db, frame: commandFrame(args) });
      endKey();
    };
    const command: EffectSink['command'] = (db, { bytes }, start, end) => {
      if (!this.has(reader)) return;
      this.#gather(subscription, { db, frame: Buffer.from(bytes.subarray(start, end)) });
      endKey();
    };
    const has = dump && ((key: ChangedKey): boolean => dump.isKnown(key.db, key.handle));
    effects.propagate(audience, { command, whole }, has);
  }

  /**
   * Chooses alike for all replicas, which must get the same bytes. Throws for a long stream that would need commands: a
   * new full sync sends those without a stall.
   */
  #replicaReceiver(keyspace: Keyspace, { handle: h }: ChangedKey): KeyReceiver {
    const isAtRisk = this.#subscriptions.keys().some((reader) => reader.mayLackLongBacklens === true);
    if (!isAtRisk || h === 0 || !isAmbiguousStream(keyspace, h)) return { kind: 'redis', streamWay: 'long' };
    if (keyspace.values(keyspace.type(h)).count(h) > COMMANDED_ENTRIES_MAX)
      throw new Error('a changed stream is too long to be sent to a replica by XADD');
    return { kind: 'redis', streamWay: 'commands' };
  }

  /** Sends publications, since replicas have their own subscribers. */
  publish(kind: PublicationKind, channel: Uint8Array, message: Uint8Array): void {
    const frame = commandFrame([kind === 'shard' ? 'SPUBLISH' : 'PUBLISH', channel, message]);
    this.#effects.prepareUndo();
    for (const subscription of this.#subscriptions.values()) {
      if (subscription.audience !== Audience.redis) continue;
      this.#gather(subscription, { db: undefined, frame });
      if (!this.#isInRecord) this.#endUnit(subscription);
    }
  }

  recordEnded(): void {
    for (const subscription of this.#subscriptions.values()) this.#endUnit(subscription);
    this.#isInRecord = false;
  }

  /** Sends what was gathered since the last call. */
  #endUnit(subscription: Subscription): void {
    const { reader, unit } = subscription;
    if (unit.length === 0 || !this.has(reader)) return;
    subscription.unit = [];
    subscription.bytes = 0;
    if (reader.onUnit !== undefined) return reader.onUnit(unit, this.#effects.recordMs);
    const frames: Uint8Array[] = [];
    unit.forEach(({ db = Math.max(0, subscription.db), frame }, i) => {
      if (db !== subscription.db) frames.push(commandFrame(['SELECT', db]));
      subscription.db = db;
      if (i === 0 && unit.length > 1) frames.push(MULTI);
      frames.push(frame);
    });
    if (unit.length > 1) frames.push(EXEC);
    reader.onFrame?.(frames.length === 1 ? frames[0]! : Buffer.concat(frames));
  }
}
