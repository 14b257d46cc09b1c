// Keyspace of a node: the numbered databases, queries about a key by its handle, memory accounting, and incremental
// work (freeing what was removed, defragmentation). Nothing else may allocate in its Memory. Values and orders are
// replicated; access clocks, table layouts and handles are local to the node. The keyspace has no clock for deadlines:
// callers judge them by log time.
import { assert } from '../../base/assert.ts';
import { latin1Of } from '../../base/latin1.ts';
import { DATABASES_MAX } from '../../base/limits.ts';
import { BIG_BYTES, Memory, type TightRoom } from '../memory/allocator.ts';
import { Dictionary } from '../memory/dictionary.ts';
import { releaseMemory, SEGMENT_SHIFT } from '../memory/segments.ts';
import { ColdValues } from '../tier/cold-values.ts';
import type { Stub } from '../tier/stubs.ts';
import type { Tier } from '../tier/tier.ts';
import { AccessClock, type AccessPolicy } from './access.ts';
import { ColdTables } from './cold-tables.ts';
import { Cooling } from './cooling.ts';
import { Database } from './database.ts';
import { Lanes } from './digest.ts';
import { HiddenDatabases } from './hidden.ts';
import type { Journal } from './journal.ts';
import { AllChanges, KeyspaceContext, type KeyChanges } from './keyspace-context.ts';
import type { Pins } from './pins.ts';
import { NO_EXPIRY } from './record.ts';
import type { ByteSpan, Digest, Encoding, Handle, ValueType } from './types.ts';
import { EVACUATE_FROM_START, ROOT_DIGEST_HIGH, ROOT_DIGEST_LOW } from './value-kinds.ts';
import type { ExpiryListener, TypeValues, ValueTypeDefinition } from './value-type.ts';
import { VersionSweep } from './version-sweep.ts';
import { Versions } from './versions.ts';

export interface KeyspaceOptions {
  databases: number;
  types: readonly ValueTypeDefinition[];
  /** Key of the keyed hash, 16 bytes; replicated. */
  hashKey: Uint8Array;
  /** Memory for all data, and for nothing else: it is reset when the last key is removed. */
  memory?: Memory;
  /** Clock for LRU and LFU; replicated code must never read it. */
  clockMs?: () => number;
  /** Gives the memory of large freed buffers back to the operating system at once. */
  discard?: ((bytes: Uint8Array) => void) | undefined;
  /** Disk for the values that do not fit in memory. */
  tier?: Tier | undefined;
  /** Bits of the log index in a key's version; tests take fewer than VERSION_BITS. */
  versionBits?: number | undefined;
  /** True under a small memory limit, where defragmentation must move less at a time. */
  hasShortSegments?: boolean | undefined;
}

/** Entries that can be freed in the time it takes to digest a chunk of a long string. */
const ENTRIES_PER_CHUNK = 8;
const LOOK_BYTES = 64;

export class Keyspace {
  /** Number of visible databases. */
  readonly databases: number;
  readonly hidden: HiddenDatabases;
  readonly journal: Journal;
  /** Counters for INFO, increased by callers. */
  expiredKeys = 0;
  expiredFields = 0;
  /** Part of `expiredFields` that the leader's records deleted, and no client's write. */
  expiredFieldsByLeader = 0;
  evictedKeys = 0;
  /** Called after SWAPDB, also while nobody listens for changes. */
  onSwap: (() => void) | undefined;
  /** Called with each key that is touched by a command which runs on this node alone. */
  onLocalUse: ((db: Database, key: Handle) => void) | undefined = undefined;
  readonly types: readonly ValueTypeDefinition[];
  readonly hashKey: Uint8Array;
  readonly versions: Versions;
  /**
   * Number of the log record being applied. It counts the calls of `beginRecord`, so it differs from node to node. It
   * is exact for 285 years at a million records a second.
   */
  recordNumber = 0;
  readonly #sweep: VersionSweep;
  /** Values in this keyspace, by ValueType. */
  readonly #values: (TypeValues | undefined)[] = [];
  readonly #definitions: (ValueTypeDefinition | undefined)[] = [];
  readonly #internals: KeyspaceContext;
  /** Undefined without a tier. */
  readonly #cooling: Cooling | undefined;
  readonly #span: ByteSpan = { bytes: new Uint8Array(0), start: 0, end: 0 };
  /** Databases by number, the visible ones first; SWAPDB exchanges two of them. */
  readonly #all: Database[] = [];
  #listeners: readonly KeyChanges[] = [];
  /** Position of the defragmentation cycle, which goes from the last key to the first in each database in turn. */
  #defragging = false;
  #defragDatabase = 0;
  #defragPosition = 0;
  /** Key whose elements are being moved, or 0; `#defragCursor` says how far. */
  #defragKey: Handle = 0;
  #defragCursor = EVACUATE_FROM_START;

  /** `shared`: the cold values of the keyspace that owns `options.memory`. */
  constructor(options: KeyspaceOptions, shared?: ColdValues) {
    assert(options.databases > 0 && options.databases <= DATABASES_MAX, () => `${options.databases} databases`);
    this.databases = options.databases;
    const access = new AccessClock(options.clockMs ?? (() => 0));
    const { memory = new Memory(), tier } = options;
    if (options.hasShortSegments === true) memory.shortenSegments();
    const cold = tier && new ColdValues(tier, memory, new ColdTables(memory, new Dictionary(memory)));
    this.versions = new Versions(options.versionBits);
    this.#sweep = new VersionSweep(this.versions, this.#all);
    this.#internals = new KeyspaceContext(
      memory,
      options.hashKey,
      access,
      this.versions,
      this.#all,
      this,
      cold ?? shared,
    );
    this.journal = this.#internals.journal;
    this.#cooling = cold && new Cooling(this.#internals, cold, this.#all);
    if (options.discard !== undefined) this.#internals.memory.discard = options.discard;
    this.types = options.types;
    this.hashKey = options.hashKey;
    for (const definition of this.types) {
      const other = this.#definitions[definition.type];
      assert(other === undefined, () => `the types ${other?.name} and ${definition.name} have different numbers`);
      this.#values[definition.type] = definition.open(this.#internals);
      this.#definitions[definition.type] = definition;
      this.#internals.rdbBytesPerByte[definition.type] = definition.rdbBytesPerByte;
    }
    for (let i = 0; i < options.databases; i++) this.#all.push(new Database(i, this.#internals));
    this.hidden = new HiddenDatabases(this.#all, this.#internals);
  }

  get policy(): AccessPolicy {
    return this.#internals.access.policy;
  }

  set policy(policy: AccessPolicy) {
    this.#internals.access.policy = policy;
  }

  /** Access clock, for lfu-log-factor and lfu-decay-time. */
  get access(): AccessClock {
    return this.#internals.access;
  }

  /** Bytes of all blocks, rounded up to size classes, and of the tables; 0 once no key is left. Cold values count. */
  get usedBytes(): number {
    const { memory } = this.#internals;
    return memory.usedBytes + memory.heldBytes;
  }

  /** Memory that the keyspace takes on this node. Without a tier it equals usedBytes. */
  get residentBytes(): number {
    return this.#internals.residentBytes;
  }

  /** Part of usedBytes that is in segments: all but values above 16 MiB. */
  get segmentUsedBytes(): number {
    return this.#internals.memory.blockBytes;
  }

  /** Limit of the segments. The node stops when it needs more. */
  get segmentBytesMax(): number {
    return this.#internals.memory.blockBytesMax;
  }

  /**
   * Part of usedBytes that removed values take until they are freed. INFO and eviction subtract it to get the size of
   * the live data. Local to the node.
   */
  get pendingFreeBytes(): number {
    return this.#internals.pendingFreeBytes;
  }

  /** Memory that loading the largest value takes, rounded up to LARGE_UNIT_BYTES; 0 if none is large. */
  get largestLoadBytes(): number {
    return this.#all.reduce((most, { largeValues }) => Math.max(most, largeValues.largestBytes), 0);
  }

  /** Part of pendingFreeBytes that was deleted, but is freed only once a snapshot or a copy has read it. */
  get heldBytes(): number {
    return this.#internals.heldBytes;
  }

  /** Numbers of keys for INFO: waiting to be freed, and freed after a wait since the last reset. */
  get lazyFreeing(): { readonly pending: number; readonly done: number } {
    const { pendingFreeKeys, freedLater } = this.#internals;
    return { pending: pendingFreeKeys, done: freedLater - pendingFreeKeys };
  }

  resetLazyFreed(): void {
    this.#internals.freedLater = this.#internals.pendingFreeKeys;
  }

  /** Gives the memory of all keys and values back now. The keyspace must not be used afterwards. */
  abandon(): void {
    this.#internals.pins.abandon();
    this.#internals.memory.abandon();
    this.#internals.cold?.reset();
  }

  /**
   * Frees all keys at once, but keeps them in the digest, so that a file can be checked without room for all its data.
   * The keyspace can't serve afterwards.
   */
  forgetKeys(): void {
    const big = this.#internals.memory.bigBytes.filter(({ length }) => length > 0);
    if (this.pins.isHolding) this.pins.abandon();
    for (const database of this.#all) database.forget();
    for (const bytes of big) if (bytes.length > 0) releaseMemory(bytes);
  }

  /** Does what `forgetKeys` does, but keeps a segment of memory for the next keys, until `abandon`. */
  forgetBatch(): void {
    const { segments } = this.#internals.memory;
    segments.isRecycling = true;
    this.forgetKeys();
    segments.isRecycling = false;
  }

  /**
   * Returns a keyspace without keys that can read this one's by their handles. It has its own cursors and scratch
   * objects, so it may be used in the middle of a command.
   */
  secondReader(): Keyspace {
    const { cold, memory } = this.#internals;
    return new Keyspace({ databases: 1, types: this.types, hashKey: this.hashKey, memory }, cold);
  }

  // Tier.

  /** Undefined without a tier. */
  get cold(): ColdValues | undefined {
    return this.#internals.cold;
  }

  isCold(h: Handle): boolean {
    return this.#internals.records.isCold(h);
  }

  /** Returns the stub that must be fetched before the key can be read without blocking; 0: none. */
  missingStub(h: Handle): Stub {
    const { cold, records } = this.#internals;
    return records.isCold(h) && !cold!.hasCopy(records.stub(h)) ? records.stub(h) : 0;
  }

  get needsRelief(): boolean {
    return this.#cooling?.isNeeded === true;
  }

  /**
   * Makes room for what was added or read since the last call: drops copies, and moves values to the tier. Handles
   * change, so it runs between two commands, or between two keys of a scan. `loading`: a database whose last key is not
   * complete yet.
   */
  relieve(loading?: Database): void {
    if (this.#cooling?.isNeeded === true) this.#cooling.relieve(loading);
  }

  /** Does the same in idle time, for `looks` keys. Returns true if the keyspace still takes more than it should. */
  coolStep(looks: number): boolean {
    this.relieve();
    this.#cooling?.advance(looks);
    return this.#internals.isAboveTier;
  }

  /** Room ahead of their need that growing values may still get in this entry. */
  get spareBytesLeft(): number {
    return this.#internals.spareRoom.leftBytes;
  }

  get pins(): Pins {
    return this.#internals.pins;
  }

  /**
   * Computes the digest of a rooted value's elements anew, as `ValueKind.digestElements` does. Returns whether the root
   * has that digest.
   */
  *hasOwnDigest(h: Handle): Generator<number, boolean, void> {
    const { records } = this.#internals;
    const [words, root, sum] = [records.rootWords(h), records.rootAt(h), new Lanes()];
    const kind = records.kind(h);
    if (kind === undefined) return true;
    yield* kind.digestElements(words, root, sum);
    return sum.low === (words[root + ROOT_DIGEST_LOW]! | 0) && sum.high === (words[root + ROOT_DIGEST_HIGH]! | 0);
  }

  get reservedBytes(): number {
    return this.#internals.memory.reservedBytes;
  }

  /** Memory that the keyspace takes on this node beyond residentBytes. */
  get holeBytes(): number {
    return this.#internals.memory.holeBytes;
  }

  /** Part of holeBytes that only blocks of certain sizes can use, until defragmentation packs their slabs. */
  get sparseBytes(): number {
    return this.#internals.memory.sparseBytes;
  }

  values(type: ValueType): TypeValues {
    const values = this.#values[type];
    assert(values !== undefined, () => `values of type ${type} have a place`);
    return values;
  }

  /** Returns the database that has this number now. */
  database(number: number): Database {
    const database = this.#all[number];
    assert(database !== undefined && number < this.databases, () => `database ${number} is below ${this.databases}`);
    return database;
  }

  /** Visible and hidden databases by number, for snapshots. */
  get allDatabases(): readonly Database[] {
    return this.#all;
  }

  get visibleDatabases(): readonly Database[] {
    return this.#all.slice(0, this.databases);
  }

  swap(a: number, b: number): void {
    this.journal.runFinal(() => this.#swap(a, b));
  }

  #swap(a: number, b: number): void {
    const first = this.database(a);
    const second = this.database(b);
    this.#all[a] = second;
    this.#all[b] = first;
    second.renumber(a);
    first.renumber(b);
    this.onSwap?.();
    this.#internals.changes?.swapped(a, b);
  }

  /**
   * Sets the function that judges a visible key which may have expired, before a string overwrites it. It returns true if
   * it has removed the key. Only strings are written without a lookup, which deletes an expired key.
   */
  expireBeforeOverwrite(removeIfExpired: (db: Database, key: Handle) => boolean): void {
    this.#internals.removeIfExpired = (db, key) => db < this.databases && removeIfExpired(this.database(db), key);
  }

  /** True while listeners are told of a change that aborts no WATCH. */
  get isUnwatchedChange(): boolean {
    return this.#internals.isUnwatchedChange;
  }

  /** Adds or removes a listener for changes of keys. */
  listen(listener: KeyChanges, isListening: boolean): void {
    const others = this.#listeners.filter((other) => other !== listener);
    this.#listeners = isListening ? [...others, listener] : others;
    this.#internals.changes = this.#listeners.length > 1 ? new AllChanges(this.#listeners) : this.#listeners[0];
  }

  /**
   * Offers a log entry's buffer that only the next change still needs: a long string may stay in it and take it over.
   * Call `tookOffer` afterwards.
   */
  offer({ buffer }: Uint8Array): void {
    if (buffer instanceof ArrayBuffer && buffer.byteLength > BIG_BYTES) this.#internals.memory.offered = buffer;
  }

  /** Ends the last offer. Returns true if the buffer was taken over. */
  tookOffer(): boolean {
    const { memory } = this.#internals;
    const { hasTaken } = memory;
    memory.offered = undefined;
    memory.hasTaken = false;
    return hasTaken;
  }

  /** Prepares for the keys of a snapshot at entry `index`. They are settled, unless the snapshot has their versions. */
  beginLoading(index: number, checkpointIndex: number): void {
    this.versions.resetTo(this.versions.horizon(index, checkpointIndex));
  }

  /** Must be called before each log entry, of whatever kind. */
  beginEntry(index: number): void {
    this.#sweep.advance(index);
  }

  /** Sets the log record about to be applied; every change is stamped with it. */
  beginRecord(index: number, record: number): void {
    if (record === 0) this.#internals.spareRoom.renew();
    this.versions.begin(index, record);
    this.recordNumber++;
  }

  type(h: Handle): ValueType {
    return this.#internals.records.type(h);
  }

  encoding(h: Handle): Encoding {
    return this.#internals.records.encoding(h);
  }

  /** Returns the definition of the key's type. */
  definition(h: Handle): ValueTypeDefinition {
    return this.#definitions[this.type(h)]!;
  }

  /** Returns the name for TYPE. */
  typeName(h: Handle): string {
    return this.definition(h).name;
  }

  /** Returns the name for OBJECT ENCODING. */
  encodingName(h: Handle): string {
    return this.values(this.type(h)).encodingName(h);
  }

  /**
   * True if the value has another form than a snapshot's reader gives it: a short raw string, a small set in a table,
   * or a large one in a listpack.
   */
  isEnlarged(h: Handle): boolean {
    return this.values(this.type(h)).isEnlarged(h);
  }

  enlarge(db: Database, h: Handle): void {
    this.values(this.type(h)).enlarge(db, h);
  }

  /** Returns the key's deadline, or −1. */
  expiryMs(h: Handle): number {
    return this.#internals.records.expiryMs(h);
  }

  /** Removes a key that `isExpired`, and counts it: as a key if its own deadline has passed, otherwise by its fields. */
  removeExpired(db: Database, h: Handle, nowMs: number): void {
    const deadlineMs = this.expiryMs(h);
    if (deadlineMs !== NO_EXPIRY && deadlineMs < nowMs) this.expiredKeys++;
    else this.expiredFields += this.#internals.records.rootCount(h);
    db.remove(h);
  }

  /** True if the value has elements whose deadline has passed. */
  hasRunOut(h: Handle, nowMs: number): boolean {
    return this.#internals.records.hasRunOut(h, nowMs);
  }

  /** Deletes up to `max` elements whose deadline has passed, and the key if none is left. Returns how many. */
  dropRunOut(db: Database, h: Handle, nowMs: number, max: number, listener?: ExpiryListener): number {
    return this.values(this.type(h)).dropRunOut?.(db, h, nowMs, max, listener) ?? 0;
  }

  /** False only if no value has elements with deadlines. Set to false by a search of all keys that finds none. */
  get mayHaveRunOut(): boolean {
    return this.#internals.fields.mayHaveDeadlines;
  }

  set mayHaveRunOut(may: boolean) {
    this.#internals.fields.mayHaveDeadlines = may;
  }

  keyLength(h: Handle): number {
    return this.#internals.records.keyLength(h);
  }

  /** Returns the key's bytes, in an object that is used again; valid until the next change. */
  keySpan(h: Handle): ByteSpan {
    const { records, memory } = this.#internals;
    const span = this.#span;
    span.bytes = memory.bytes[h >>> SEGMENT_SHIFT]!;
    span.start = records.keyAt(h);
    span.end = span.start + records.keyLength(h);
    return span;
  }

  /** Returns the key as latin1. */
  keyText(h: Handle): string {
    const { bytes, start, end } = this.keySpan(h);
    return latin1Of(bytes, start, end);
  }

  /** Returns the hash of the key's name, as `hashOfName` does, without reading the name. */
  hashOfKey(h: Handle): number {
    return this.#internals.records.hash(h);
  }

  hashOfName(name: Uint8Array): number {
    return this.#internals.hasher.hash(name, 0, name.length);
  }

  position(h: Handle): number {
    return this.#internals.dictionary.position(h);
  }

  touch(h: Handle): void {
    const { records, access } = this.#internals;
    records.setClock(h, access.touched(records.clock(h)));
    if (records.cold === undefined) return;
    // A copy stays only from the second use on, or a client that reads all values once would displace the hot ones.
    if (records.isCold(h) && (!records.isIdle(h) || records.cold.tier.coolsAll)) records.cold.markUsed(records.stub(h));
    records.setIdle(h, false);
  }

  /** Counts uses on another node. The tier ignores them, since this node has not needed the value. */
  addUses(h: Handle, uses: number): void {
    const { records, access } = this.#internals;
    records.setClock(h, access.touchedOften(records.clock(h), uses));
  }

  accessClock(h: Handle): number {
    return this.#internals.records.clock(h);
  }

  idleMs(h: Handle): number {
    return this.#internals.access.idleMs(this.#internals.records.clock(h));
  }

  lfuFrequency(h: Handle): number {
    return this.#internals.access.frequency(this.#internals.records.clock(h));
  }

  /** Sets the access clock for RESTORE's IDLETIME; `setLfuFrequency` does for FREQ. */
  setIdleSeconds(h: Handle, seconds: number): void {
    this.#internals.records.setClock(h, this.#internals.access.fromIdleSeconds(seconds));
  }

  setLfuFrequency(h: Handle, frequency: number): void {
    this.#internals.records.setClock(h, this.#internals.access.fromFrequency(frequency));
  }

  /** Returns the length of a string or a packed value, which is part of the digest; undefined for a rooted value. */
  packedLength(h: Handle): number | undefined {
    const { records } = this.#internals;
    return records.kind(h) === undefined ? records.length(h) : undefined;
  }

  /** Returns the bytes of the key's blocks. usedBytes is their sum, plus tables and keys that wait to be freed. */
  memoryUsage(h: Handle): number {
    return this.#internals.records.memoryUsage(h);
  }

  /** Does some work in idle time: frees removed keys, digests long strings. Returns true while there is more. */
  rehashStep(budgetEntries: number): boolean {
    const internals = this.#internals;
    internals.freeDiscarded(budgetEntries);
    let chunks = Math.ceil(budgetEntries / ENTRIES_PER_CHUNK);
    for (const { longDigests } of this.#all) chunks = longDigests.computeSome(chunks);
    return internals.hasDiscarded || this.owesDigest;
  }

  /** True if `digest` would first have to read long strings, which `rehashStep` does bit by bit. */
  get owesDigest(): boolean {
    return this.#all.some(({ longDigests }) => longDigests.isOwed);
  }

  /** Allocates memory ahead for the next commands, in idle time. */
  prepare(): void {
    this.#internals.memory.segments.prepare();
  }

  /** False while a snapshot or a pin keeps handles from one slice to the next, or the journal does. */
  get mayDefragment(): boolean {
    return this.#internals.frozenTables === 0 && !this.pins.isHolding && !this.journal.isOpen;
  }

  /**
   * Moves blocks out of sparse segments, in idle time between commands, so that these can be released. A cycle begins
   * when there is something to gain, and visits every key once; looking at a key costs some budget too. Handles change.
   * Returns true while a cycle runs.
   */
  defragStep(budgetBytes: number, tight?: TightRoom): boolean {
    const { memory } = this.#internals;
    const databases = this.#all;
    // A snapshot takes long, and writes must be able to use the holes of the closed segments meanwhile.
    if (this.#defragging && this.#internals.frozenTables > 0) this.#endDefrag();
    if (!this.mayDefragment) return false;
    if (!this.#defragging) {
      if (!memory.beginEvacuation(tight)) return false;
      // Copies of a stream's blocks belong to no key that the cycle visits.
      this.cold?.shed(true, 0);
      this.#defragging = true;
      this.#defragDatabase = 0;
      this.#defragPosition = databases[0]!.size;
      this.#defragKey = 0;
    }
    let budget = budgetBytes;
    while (budget > 0) {
      const database = databases[this.#defragDatabase]!;
      // Keys may have been removed since the last step. A key that moved down into a gap was visited already.
      if (this.#defragPosition > database.size) this.#defragPosition = database.size;
      if (this.#defragPosition === 0) {
        this.#defragDatabase++;
        if (this.#defragDatabase === databases.length) {
          memory.finishEvacuation();
          this.#endDefrag();
          return false;
        }
        this.#defragPosition = databases[this.#defragDatabase]!.size;
        continue;
      }
      budget -= LOOK_BYTES + this.#defragKeyAt(database, budget);
    }
    return true;
  }

  #endDefrag(): void {
    this.#internals.memory.endEvacuation();
    this.#defragging = false;
  }

  /** Moves one key, or as much of it as the budget allows. Returns the cost. */
  #defragKeyAt(database: Database, budgetBytes: number): number {
    const position = this.#defragPosition - 1;
    const h = database.at(position);
    if (this.#defragKey !== 0 && this.#defragKey !== h) {
      // The key was removed or moved since the last step: leave the rest of it.
      this.#defragKey = 0;
      this.#defragPosition = position;
      return 0;
    }
    const elements = Math.max(1, Math.floor(budgetBytes / LOOK_BYTES));
    const cursor = this.#defragKey === 0 ? EVACUATE_FROM_START : this.#defragCursor;
    this.#defragCursor = database.evacuateElements(h, cursor, elements);
    if (this.#defragCursor !== 0) {
      this.#defragKey = h;
      return budgetBytes;
    }
    this.#defragKey = 0;
    this.#defragPosition = position;
    return database.evacuate(position);
  }

  flushAll(): void {
    for (const database of this.visibleDatabases) database.clear();
  }

  /** Returns the digest of all keys, values and deadlines, kept up to date by every change. */
  digest(): Digest {
    const lanes = new Lanes();
    let low = 0;
    let high = 0;
    for (const database of this.#all) {
      const size = database.size + database.forgottenKeys;
      if (size === 0) continue;
      database.digestTo(lanes);
      lanes.word(database.number);
      lanes.close(size);
      low = (low + lanes.low) >>> 0;
      high = (high + lanes.high) >>> 0;
    }
    return { low, high };
  }

  /** Computes the same digest from scratch: reads everything. */
  digestSlow(): Digest {
    const { records } = this.#internals;
    const lanes = new Lanes();
    let low = 0;
    let high = 0;
    for (const database of this.#all) {
      if (database.size === 0) continue;
      let sumLow = 0;
      let sumHigh = 0;
      for (let i = 0; i < database.size; i++) {
        records.digests.slow(database.at(i));
        sumLow = (sumLow + records.digests.sum.low) | 0;
        sumHigh = (sumHigh + records.digests.sum.high) | 0;
      }
      lanes.seed(sumLow, sumHigh);
      lanes.word(database.number);
      lanes.close(database.size);
      low = (low + lanes.low) >>> 0;
      high = (high + lanes.high) >>> 0;
    }
    return { low, high };
  }

  /** Returns the key's version for WATCH, for comparison only. A key past its deadline counts as absent. */
  version(db: number, bytes: Uint8Array, start: number, end: number, nowMs: number): number {
    return this.database(db).version(bytes, start, end, nowMs);
  }

  // Versions of keys and of the buckets for absent keys (versions.ts), as snapshots store them.

  keyVersion(h: Handle): number {
    const { records, versions } = this.#internals;
    return versions.ofRecord(records.versionIndex(h), records.versionRecord(h));
  }

  restoreKeyVersion(h: Handle, version: number): void {
    const packed = Math.floor(version / 2);
    this.#internals.records.setVersion(h, Math.floor(packed / 0x1_0000), packed % 0x1_0000);
  }

  absentVersion(bucket: number): number {
    return this.#internals.versions.ofBucket(bucket);
  }

  restoreAbsentVersion(bucket: number, version: number): void {
    this.#internals.versions.setBucket(bucket, version);
  }
}
