// State shared by the databases of one keyspace, and used by nothing else: memory, hash, versions, access clocks, and
// removed keys that wait to be freed.
//
// What must hold: used memory does not grow while anything waits to be freed: each change frees as much as it takes.
import type { Memory } from '../memory/allocator.ts';
import { Dictionary } from '../memory/dictionary.ts';
import { HANDLE_ARRAY_WORDS, HandleArray } from '../memory/handle-array.ts';
import { KeyedHash } from '../memory/hash.ts';
import { INSERT_BATCH_MAX } from '../memory/linear-hash-table.ts';
import type { Handle } from '../memory/segments.ts';
import type { ColdValues } from '../tier/cold-values.ts';
import type { AccessClock } from './access.ts';
import { FieldTable } from './field-table.ts';
import { type ExpiryCounts, Journal } from './journal.ts';
import { Pins, type PinsOwner } from './pins.ts';
import { RecentKeys } from './recent-keys.ts';
import { Records } from './record.ts';
import { SpareRoom } from './spare-room.ts';
import { FREED_AT_ONCE_MAX } from './value-kinds.ts';
import type { Versions } from './versions.ts';

/** Most loaded keys that wait for KeyTable.settle. */
export const ARRIVALS_MAX = INSERT_BATCH_MAX;

/** Budget for freeing removed data in each change, so that it is freed even without idle time. */
const DISCARDED_PER_MUTATION = 4;
/** Budget of each further round, while a change has taken more memory than was freed. */
const DISCARDED_BUDGET = 256;
/** Average share of a flushed key in its database's tables. */
const TABLE_BYTES_PER_KEY = 10;

/** Listener for changes of keys. A change is reported once the key's value and deadline are complete. */
export interface KeyChanges {
  /** Reports a new key, whose value may not be there yet. `changed` follows. */
  added(db: number, key: Handle): void;
  changed(db: number, key: Handle): void;
  /** Reports a change of bookkeeping only, such as the time at which a stream's consumer was last seen. */
  changedQuietly?(db: number, key: Handle): void;
  /** Reports a key of another type that is about to become a string in place. `changed` follows. */
  retyped?(db: number, key: Handle): void;
  /** Reports a key that is about to go; its record can still be read. */
  removed(db: number, key: Handle): void;
  cleared(db: number): void;
  swapped(a: number, b: number): void;
}

/** Passes changes on to several listeners. */
export class AllChanges implements KeyChanges {
  readonly #listeners: readonly KeyChanges[];

  constructor(listeners: readonly KeyChanges[]) {
    this.#listeners = listeners;
  }

  added(db: number, key: Handle): void {
    for (const listener of this.#listeners) listener.added(db, key);
  }

  changed(db: number, key: Handle): void {
    for (const listener of this.#listeners) listener.changed(db, key);
  }

  changedQuietly(db: number, key: Handle): void {
    for (const listener of this.#listeners) listener.changedQuietly?.(db, key);
  }

  retyped(db: number, key: Handle): void {
    for (const listener of this.#listeners) listener.retyped?.(db, key);
  }

  removed(db: number, key: Handle): void {
    for (const listener of this.#listeners) listener.removed(db, key);
  }

  cleared(db: number): void {
    for (const listener of this.#listeners) listener.cleared(db);
  }

  swapped(a: number, b: number): void {
    for (const listener of this.#listeners) listener.swapped(a, b);
  }
}

export class KeyspaceContext implements PinsOwner {
  readonly memory: Memory;
  /** Undefined without a tier. */
  readonly cold: ColdValues | undefined;
  readonly records: Records;
  readonly pins: Pins;
  readonly journal: Journal;
  readonly spareRoom = new SpareRoom();
  readonly hasher: KeyedHash;
  /** Large form of hashes, and of sets, whose fields have no values. */
  readonly fields: FieldTable;
  readonly versions: Versions;
  /** `ValueTypeDefinition.rdbBytesPerByte` by type. */
  readonly rdbBytesPerByte: (number | undefined)[] = [];
  readonly access: AccessClock;
  readonly dictionary: Dictionary;
  readonly recentKeys: RecentKeys;
  readonly handles: HandleArray;
  /** Databases of the keyspace; only asked whether they are empty. */
  readonly #databases: ReadonlyArray<{ readonly size: number }>;
  changes: KeyChanges | undefined;
  /** See Keyspace.expireBeforeOverwrite. */
  removeIfExpired: ((db: number, key: Handle) => boolean) | undefined;
  /** True inside `KeyTable.unwatched`. */
  isUnwatchedChange = false;
  /** memory.usedBytes when the current change began. An array, since changing a double in a field allocates. */
  readonly usedBefore = new Float64Array(1);
  /** Records in a database's order that are not in its table yet, oldest first; only while a database is loaded. */
  readonly arrivals = new Uint32Array(ARRIVALS_MAX);
  arrived = 0;
  /** Tables that a snapshot still reads; how many of them were flushed since, and their bytes (frozen-table.ts). */
  frozenTables = 0;
  heldTables = 0;
  heldTableBytes = 0;
  /** Dictionaries (their words) of flushed databases. */
  readonly #discarded: Uint32Array[] = [];
  /** Removed keys whose values are too large to be freed at once: the words of a HandleArray. */
  readonly #large = new Uint32Array(HANDLE_ARRAY_WORDS);
  /**
   * [0] bytes that wait to be freed; [1] memory.blockBytes after the last removal or freeing, valid while anything
   * waits.
   */
  readonly #pending = new Float64Array(2);

  constructor(
    memory: Memory,
    hashKey: Uint8Array,
    access: AccessClock,
    versions: Versions,
    databases: ReadonlyArray<{ readonly size: number }>,
    counts: ExpiryCounts,
    cold?: ColdValues,
  ) {
    this.#databases = databases;
    this.memory = memory;
    this.cold = cold;
    this.records = new Records(memory, cold);
    this.pins = new Pins(this.records, this);
    this.journal = new Journal(this, counts);
    this.hasher = new KeyedHash(hashKey);
    this.access = access;
    this.versions = versions;
    this.dictionary = new Dictionary(memory);
    this.recentKeys = new RecentKeys(this.dictionary, this.hasher, this.records);
    this.handles = new HandleArray(memory);
    this.fields = new FieldTable(memory, this.hasher, this.dictionary, cold);
  }

  /** Memory that keys, hot values, copies and stubs take. */
  get residentBytes(): number {
    const { memory } = this;
    return memory.usedBytes + memory.heldBytes - memory.absentBytes + (this.cold?.stubBytes ?? 0);
  }

  /** True while values should go cold. */
  get isAboveTier(): boolean {
    const tier = this.cold?.tier;
    return tier !== undefined && (tier.coolsAll || this.residentBytes > tier.memoryBytes);
  }

  /** Number of keys that were not freed at once when removed, also those that still wait. Local to the node. */
  freedLater = 0;

  willDiscard(): void {
    if (!this.hasDiscarded) this.#pending[1] = this.memory.blockBytes;
  }

  /** Frees the record and value of a removed key; a large value bit by bit. */
  discardRecord(h: Handle): void {
    const { records } = this;
    if (this.memory.journal !== undefined) return this.journal.discard(h);
    if (this.pins.holdsRemoved(h)) return;
    if (records.kind(h) === undefined || records.isCold(h) || records.rootCount(h) <= FREED_AT_ONCE_MAX) {
      records.free(h);
      return;
    }
    this.willDiscard();
    this.#pending[0]! += records.memoryUsage(h);
    this.freedLater++;
    this.handles.push(this.#large, 0, h);
  }

  /**
   * Frees the keys of a flushed database, `bytes` in all, bit by bit; or all memory at once if no database has keys
   * left.
   */
  discard(keys: Uint32Array, bytes: number): void {
    this.willDiscard();
    this.#pending[0]! += bytes + this.dictionary.size(keys, 0) * TABLE_BYTES_PER_KEY;
    this.freedLater += this.dictionary.size(keys, 0);
    this.#discarded.push(keys);
    if (this.heldTables > 0 || this.pins.isHolding) return;
    // A snapshot may end while a journal is open, whose undo would bring keys back.
    if (this.memory.journal !== undefined) return;
    for (const database of this.#databases) if (database.size > 0) return;
    this.#discarded.length = 0;
    this.#large.fill(0);
    this.#pending.fill(0);
    this.pins.reset();
    this.memory.reset();
    this.cold?.reset();
  }

  /** Frees up to `budget` removed records, elements of values and pages of tables. */
  freeDiscarded(budget: number): void {
    if (!this.hasDiscarded) return;
    const { memory, pins } = this;
    if (memory.journal !== undefined) return this.#freeUnjournaled(budget);
    const before = memory.usedBytes - pins.heldBytes;
    this.#freeSome(pins.freeReleased(budget));
    const freed = before - (memory.usedBytes - pins.heldBytes);
    this.#pending[1] = memory.blockBytes;
    // The size of a flushed database's tables is only an estimate.
    this.#pending[0] = this.hasDiscarded ? Math.max(0, this.#pending[0]! - freed) : 0;
  }

  #freeUnjournaled(budget: number): void {
    this.memory.unjournaled(() => this.freeDiscarded(budget));
  }

  #freeSome(budget: number): void {
    const { dictionary, handles } = this;
    let left = budget;
    while (left > 0) {
      const large = handles.length(this.#large, 0);
      if (large > 0) {
        left = this.records.freeSome(handles.get(this.#large, 0, large - 1), left);
        if (left < 0) return;
        handles.pop(this.#large, 0);
        continue;
      }
      const keys = this.#discarded.at(-1);
      if (keys === undefined) return;
      const size = dictionary.size(keys, 0);
      if (size > 0) {
        const h = dictionary.at(keys, 0, size - 1);
        left = this.pins.holdsRemoved(h) ? left - 1 : this.records.freeSome(h, left);
        if (left < 0) return;
        dictionary.takeLast(keys, 0);
        continue;
      }
      left = dictionary.freePages(keys, 0, left);
      if (left > 0) this.#discarded.pop();
    }
  }

  get hasDiscarded(): boolean {
    return this.#discarded.length > 0 || this.handles.length(this.#large, 0) > 0 || this.pins.hasReleased;
  }

  get pendingFreeKeys(): number {
    return this.#discarded.reduce(
      (sum, keys) => sum + this.dictionary.size(keys, 0),
      this.handles.length(this.#large, 0),
    );
  }

  get pendingFreeBytes(): number {
    return this.#pending[0]! + this.heldBytes;
  }

  /** Bytes of deleted data that a snapshot or a pin still needs. */
  get heldBytes(): number {
    return this.heldTableBytes + this.pins.heldBytes + this.memory.heldBytes;
  }

  /**
   * Frees some removed data. Called by every change that adds or removes a key or changes a value, and frees at least
   * as much as the change has taken: used memory does not grow while anything waits, whatever the writes, even without
   * idle time. The cost is a small share of the change's own. Values with a buffer of their own do not count: they are
   * written far faster than elements of the same size are freed.
   */
  freeSomeDiscarded(): void {
    if (!this.hasDiscarded) return;
    const target = this.#pending[1]!;
    this.freeDiscarded(DISCARDED_PER_MUTATION);
    while (this.memory.blockBytes > target && this.hasDiscarded) this.freeDiscarded(DISCARDED_BUDGET);
  }
}
