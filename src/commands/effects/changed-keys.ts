// Notes which keys the running command changes, as the keyspace reports it. Hot: a command that changes one key costs
// no allocation and no string.
import { keyId } from '../../base/key-id.ts';
import { FrameBuffer } from '../../resp/frame-buffer.ts';
import type { KeyChanges } from '../../store/keyspace/keyspace-context.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { NO_EXPIRY } from '../../store/keyspace/record.ts';
import type { Handle, ValueType } from '../../store/keyspace/types.ts';

/** Part of the machine by which a removed key is judged to have expired. */
export interface ExpiryJudge {
  readonly timeMs: number;
  /** See CommandContext.isImported. */
  readonly isImported: boolean;
}

/** Key that a command has changed. Valid until the command's effects have reached their listeners. */
export class ChangedKey {
  db = 0;
  /** The name is names.bytes[start, end). */
  readonly names: FrameBuffer;
  start = 0;
  end = 0;
  /** Key after the command; 0: there is none. */
  handle: Handle = 0;
  /** False after a change of bookkeeping only, which has no event and which WATCH does not see. */
  isVisible = false;
  isNew = false;
  isGone = false;
  /** The key was removed and added again. A copy under way then takes it for a new key, which it need not visit. */
  isReplaced = false;
  /** Type that the key had when it was removed. */
  removedType: ValueType | undefined;
  /** The key was replaced by one of another type. */
  isRetyped = false;
  /** Fields that the handler has noted for its event, as latin1. */
  fields: Iterable<string> | undefined;
  /** Expired fields that the command has deleted, as latin1. Empty while events name no fields. */
  expiredFields: string[] | undefined;
  /** The key had a deadline at its first change. */
  hasDeadline = false;
  /** The key was past its deadline when it was removed. */
  isExpired = false;
  /** The command has said how the change propagates. */
  isStated = false;
  /** Audiences that get the key whole, in place of commands. */
  wholeFor = 0;
  #name: string | undefined;

  constructor(names: FrameBuffer) {
    this.names = names;
  }

  /** Latin1. */
  get name(): string {
    return (this.#name ??= Buffer.from(this.names.bytes.buffer).toString('latin1', this.start, this.end));
  }

  reset(db: number, bytes: Uint8Array, start: number, end: number): this {
    this.db = db;
    this.start = this.names.length;
    this.names.raw(bytes, start, end);
    this.end = this.names.length;
    this.handle = this.wholeFor = 0;
    this.isVisible = this.isNew = this.isGone = this.hasDeadline = this.isExpired = this.isStated = false;
    this.isReplaced = this.isRetyped = false;
    this.#name = this.removedType = this.fields = this.expiredFields = undefined;
    return this;
  }

  isNamed(db: number, bytes: Uint8Array, start: number, end: number): boolean {
    if (db !== this.db || end - start !== this.end - this.start) return false;
    const own = this.names.bytes;
    for (let i = start, at = this.start; i < end; i++) if (bytes[i] !== own[at++]) return false;
    return true;
  }
}

const idOf = ({ db, name }: ChangedKey): string => keyId(db, name);

export class ChangedKeys implements KeyChanges {
  readonly #keyspace: Keyspace;
  readonly #judge: ExpiryJudge;
  readonly #names = new FrameBuffer();
  readonly #first = new ChangedKey(this.#names);
  /** Keys by database and name, once there are several. */
  readonly #byId = new Map<string, ChangedKey>();
  /** Each key once, in the order of the first change. */
  all: ChangedKey[] = [];
  /** Keys that the command found expired, and deleted before its own work. */
  expired: ChangedKey[] = [];
  /** Databases were emptied or swapped. */
  areDatabases = false;
  areSwapped = false;

  constructor(keyspace: Keyspace, judge: ExpiryJudge) {
    this.#keyspace = keyspace;
    this.#judge = judge;
  }

  get isEmpty(): boolean {
    return this.all.length === 0 && this.expired.length === 0 && !this.areDatabases;
  }

  clear(): void {
    if (this.all.length > 1) this.all = [];
    else this.all.pop();
    if (this.expired.length > 0) this.expired = [];
    if (this.#byId.size > 0) this.#byId.clear();
    this.#names.clear();
    this.areDatabases = this.areSwapped = false;
  }

  /** Returns the entry of a key, a new one if the command has not changed it so far. */
  named(db: number, bytes: Uint8Array, start: number, end: number): ChangedKey {
    const { all } = this;
    if (all.length === 0 && this.expired.length === 0) return this.#add(this.#first.reset(db, bytes, start, end));
    const last = all.at(-1);
    if (last?.isNamed(db, bytes, start, end) === true) return last;
    const key = new ChangedKey(this.#names).reset(db, bytes, start, end);
    if (last === undefined) return this.#add(key);
    if (this.#byId.size === 0) this.#byId.set(idOf(last), last);
    const known = this.#byId.get(idOf(key));
    if (known !== undefined) return known;
    this.#byId.set(idOf(key), key);
    return this.#add(key);
  }

  #add(key: ChangedKey): ChangedKey {
    this.all.push(key);
    return key;
  }

  of(db: number, h: Handle): ChangedKey {
    const { bytes, start, end } = this.#keyspace.keySpan(h);
    const key = this.named(db, bytes, start, end);
    key.handle = h;
    return key;
  }

  /**
   * Ends the command. The source of an import deletes its expired keys by commands, so such a key counts as expired if
   * the command has done nothing but delete.
   */
  settle(): void {
    const { all } = this;
    if (!this.#judge.isImported || !all.some(({ isExpired }) => isExpired)) return;
    if (all.every(({ isGone }) => isGone)) {
      this.expired = all.filter(({ isExpired }) => isExpired);
      this.all = all.filter(({ isExpired }) => !isExpired);
    } else for (const key of all) key.isExpired = false;
  }

  // --- KeyChanges

  added(db: number, h: Handle): void {
    this.#note(db, h, true);
  }

  changed(db: number, h: Handle): void {
    this.#note(db, h, false);
  }

  changedQuietly(db: number, h: Handle): void {
    this.of(db, h);
  }

  retyped(db: number, h: Handle): void {
    this.of(db, h).isRetyped = true;
  }

  removed(db: number, h: Handle): void {
    const key = this.#note(db, h, false);
    key.isGone = true;
    key.removedType ??= this.#keyspace.type(h);
    key.handle = 0;
    key.isExpired = this.#keyspace.database(db).isExpired(h, this.#judge.timeMs);
    if (!key.isExpired || this.#judge.isImported) return;
    this.all.splice(this.all.lastIndexOf(key), 1);
    if (this.#byId.size > 0) this.#byId.delete(idOf(key));
    this.expired.push(key);
  }

  cleared(): void {
    this.areDatabases = true;
  }

  swapped(): void {
    this.areDatabases = this.areSwapped = true;
  }

  #note(db: number, h: Handle, isNew: boolean): ChangedKey {
    const key = this.of(db, h);
    key.isReplaced ||= key.isGone;
    key.isGone = key.isExpired = false;
    if (key.isVisible) return key;
    key.isVisible = true;
    key.isNew = isNew;
    key.hasDeadline = this.#keyspace.expiryMs(h) !== NO_EXPIRY;
    return key;
  }
}
