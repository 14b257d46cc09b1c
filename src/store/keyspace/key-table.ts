// Table of a database's keys, with values of any type: a dictionary of keys, a second dense order of the keys with a
// deadline, and the sum of the keys' digests. Changes values that are not strings (value-kinds.ts); database.ts adds
// strings. Every change stamps the key's version and updates digest, accounting and both orders.
//
// What must hold:
// - Orders, digest and unsettled versions depend only on the sequence of changes and beginRecord calls.
// - A key with a deadline is in the volatile order, at the position that its record says.
// - A key leaves the digest before it changes, in `#leaveDigest` or `Database.#overwrite`. Snapshots, pins and the
//   journal rely on that. A key that is new calls `willChange` itself.
// - A change makes a cold value hot when it takes the key out of the digest, unless it replaces the value or leaves it
//   alone. Going cold is no change: it keeps version, digest and accounting.
// - A change allocates all that it needs before it modifies anything, except that it may first free the old value.
import { assert } from '../../base/assert.ts';
import { BIG_BYTES } from '../memory/allocator.ts';
import { copyWords } from '../memory/bytes.ts';
import { DICTIONARY_WORDS } from '../memory/dictionary.ts';
import { HANDLE_ARRAY_WORDS } from '../memory/handle-array.ts';
import { SEGMENT_SHIFT } from '../memory/segments.ts';
import type { ColdValues } from '../tier/cold-values.ts';
import { mayGoCold } from './cold-kinds.ts';
import { DIGEST_CHUNK_BYTES, digestChunks, Lanes } from './digest.ts';
import { FrozenTable, type KeepKey } from './frozen-table.ts';
import type { TableState } from './journal.ts';
import type { KeySizes } from './key-sizes.ts';
import type { KeyspaceContext } from './keyspace-context.ts';
import type { LargeValues } from './large-values.ts';
import type { LongDigests } from './long-digests.ts';
import { INLINE_VALUE_BYTES_MAX, KEY_BYTES_MAX, NO_EXPIRY, recordBytes } from './record.ts';
import { TableTotals } from './table-totals.ts';
import { assertEncoding, type Encoding, type Handle, type ValueType } from './types.ts';
import { COOLED_TO_END, PACKED_BYTES_MAX } from './value-kinds.ts';

/** Ratio of a packed value's room to its need above which the value is moved. */
const SPARE_SHARE_MAX = 1.25;

export class KeyTable {
  #number: number;
  protected readonly internals: KeyspaceContext;
  /** Words of a Dictionary: all keys. */
  protected keys = new Uint32Array(DICTIONARY_WORDS);
  /** Words of a HandleArray: the keys with a deadline. */
  protected readonly volatile = new Uint32Array(HANDLE_ARRAY_WORDS);
  readonly #totals: TableTotals;
  readonly longDigests: LongDigests;
  readonly largeValues: LargeValues;
  readonly sizes: KeySizes;
  /** The table as the journal sees it. */
  #state: TableState;
  /** Number of keys that are only in the digest. */
  forgottenKeys = 0;
  /** Set while a snapshot needs the keys as they were. */
  protected frozen: FrozenTable | undefined;

  constructor(number: number, internals: KeyspaceContext) {
    this.#number = number;
    this.internals = internals;
    const totals = (this.#totals = new TableTotals(internals));
    this.longDigests = totals.longDigests;
    this.largeValues = totals.largeValues;
    this.sizes = totals.sizes;
    this.#state = { keys: this.keys, volatile: this.volatile, totals };
  }

  /** Number of this database; SWAPDB changes it. */
  get number(): number {
    return this.#number;
  }

  /** Number of keys, including those past their deadline that are not removed yet. */
  get size(): number {
    return this.internals.dictionary.size(this.keys, 0);
  }

  get volatileSize(): number {
    return this.internals.handles.length(this.volatile, 0);
  }

  /** Sets the lanes to the sum of all keys' digests. */
  digestTo(lanes: Lanes): void {
    this.#totals.digestTo(lanes);
  }

  /** Adds to the digest; for loaded strings, the sum that StringDigest gives. */
  addDigest(low: number, high: number): void {
    this.#totals.addDigest(low, high);
  }

  /** Bytes of all keys' blocks, without the tables. */
  get keyBytes(): number {
    return this.#totals.keyBytes;
  }

  /** For those that exchange databases only. */
  renumber(number: number): void {
    this.#number = number;
  }

  /** Returns the table as it is now, and passes keys to `keep` before they change, until it is released. */
  freeze(keep: KeepKey): FrozenTable {
    assert(this.frozen === undefined, 'a table is frozen for one reader at a time');
    return (this.frozen = new FrozenTable(this, this.keys, this.internals, keep, () => (this.frozen = undefined)));
  }

  find(bytes: Uint8Array, start: number, end: number): Handle {
    return this.internals.recentKeys.find(this.keys, bytes, start, end);
  }

  /** Does what `find` does, and makes the next lookup of this key cheap. */
  findAhead(bytes: Uint8Array, start: number, end: number): Handle {
    return this.internals.recentKeys.find(this.keys, bytes, start, end, true);
  }

  isExpired(h: Handle, nowMs: number): boolean {
    return this.internals.records.isExpired(h, nowMs);
  }

  at(position: number): Handle {
    assert(position >= 0 && position < this.size, 'a position is below the size');
    return this.internals.dictionary.at(this.keys, 0, position);
  }

  volatileAt(position: number): Handle {
    assert(position >= 0 && position < this.volatileSize, 'a position is below the number of volatile keys');
    return this.internals.handles.get(this.volatile, 0, position);
  }

  /** Sets or removes (NO_EXPIRY) the key's deadline. */
  setExpiry(h: Handle, expiryMs: number): Handle {
    assertExpiry(expiryMs);
    const { records, memory, versions } = this.internals;
    const wasVolatile = records.isVolatile(h);
    const isVolatile = expiryMs !== NO_EXPIRY;
    if (!wasVolatile && !isVolatile) return h;
    this.charge(h, INLINE_VALUE_BYTES_MAX);
    this.subtractUnread(h, 0);
    let next = h;
    if (wasVolatile && isVolatile) records.setDeadline(h, expiryMs);
    else {
      const start = records.keyAt(h);
      const key = memory.bytes[h >>> SEGMENT_SHIFT]!;
      next = records.derive(h, records.hash(h), key, start, start + records.keyLength(h), expiryMs, true);
      this.internals.dictionary.replace(this.keys, 0, h, next);
      if (isVolatile) this.addVolatile(next);
      else {
        this.removeVolatile(records.volatilePosition(h));
        versions.stampAbsent(records.hash(next), this.#number);
      }
      this.#handOver(h, next);
    }
    this.addPart(next, 0, 0);
    this.stamp(next);
    return next;
  }

  remove(h: Handle): void {
    this.detach(h);
    this.release(h);
  }

  /**
   * First half of `remove`, for callers that still read the value: removes the key, but keeps its record until
   * `release`.
   */
  detach(h: Handle): void {
    const { dictionary, records, versions } = this.internals;
    this.internals.changes?.removed(this.#number, h);
    this.#leaveDigest(h, 0, digestChunks(records.length(h)));
    // The last key moves into the gap.
    this.frozen?.beforeChange(this.at(this.size - 1));
    if (records.isVolatile(h)) this.removeVolatile(records.volatilePosition(h));
    else versions.stampAbsent(records.hash(h), this.#number);
    dictionary.remove(this.keys, 0, h);
  }

  /** Frees a record that is in no table: after `detach`, or an unused `draft`. */
  release(h: Handle): void {
    this.internals.discardRecord(h);
    this.internals.freeSomeDiscarded();
  }

  /** Frees a `draft` from which hang blocks that the last change has cut out of its value. */
  releaseCut(h: Handle): void {
    if (!this.internals.pins.holdsCut(h)) this.release(h);
  }

  /** Returns a record with an empty root for a future key, in no table yet. `adopt` or `release` must follow. */
  draft(key: Uint8Array, kStart: number, kEnd: number, type: ValueType, encoding: Encoding): Handle {
    return this.#newRecord(this.internals.hasher.hash(key, kStart, kEnd), key, kStart, kEnd, type, encoding, 0, 0);
  }

  /** Makes a complete draft a key, which must be absent. */
  adopt(h: Handle): void {
    this.#bringIn(h);
  }

  /**
   * Creates a key in a change that `endChange` ends: see value-kinds.ts. A packed value has `length` bytes for the
   * caller to write, and room for `room`; a rooted value has an empty root.
   */
  create(
    key: Uint8Array,
    kStart: number,
    kEnd: number,
    type: ValueType,
    encoding: Encoding,
    length: number,
    room: number,
  ): Handle {
    const { dictionary, hasher, memory, versions, usedBefore } = this.internals;
    const hash = hasher.hash(key, kStart, kEnd);
    const h = this.#newRecord(hash, key, kStart, kEnd, type, encoding, length, room);
    this.willChange();
    dictionary.insert(this.keys, 0, h);
    this.internals.changes?.added(this.#number, h);
    versions.stampAbsent(hash, this.#number);
    usedBefore[0] = memory.usedBytes;
    return h;
  }

  #newRecord(
    hash: number,
    key: Uint8Array,
    kStart: number,
    kEnd: number,
    type: ValueType,
    encoding: Encoding,
    length: number,
    room: number,
  ): Handle {
    assertKey(kStart, kEnd);
    assert(length <= room && room <= PACKED_BYTES_MAX, () => `a packed value of ${length} bytes has room for ${room}`);
    const { memory, records, access } = this.internals;
    const kind = records.kinds.find(type, encoding);
    const bytes = kind === undefined ? room : kind.rootBytes;
    const isExternal = kind === undefined && room > INLINE_VALUE_BYTES_MAX;
    const block = isExternal ? records.allocateExternal(room, false) : 0;
    const h = memory.allocate(recordBytes(kEnd - kStart, false, isExternal ? 4 : bytes));
    records.writeKey(h, hash, key, kStart, kEnd, false);
    records.writeMeta(h, type, encoding, isExternal, access.initial(), kind === undefined ? length : bytes);
    if (isExternal) records.setExternal(h, block);
    if (kind !== undefined) records.rootWords(h).fill(0, records.rootAt(h), records.rootAt(h) + (bytes >>> 2));
    return h;
  }

  /**
   * Creates a key, which must be absent, with the packed value bytes[start, end). For snapshot readers, which have
   * checked the bytes.
   */
  createPacked(
    key: Uint8Array,
    kStart: number,
    kEnd: number,
    type: ValueType,
    encoding: Encoding,
    bytes: Uint8Array,
    start: number,
    end: number,
  ): Handle {
    const h = this.create(key, kStart, kEnd, type, encoding, end - start, end - start);
    this.internals.records.write(h, bytes, start, end);
    this.endChange(h);
    return h;
  }

  /** Begins a change of the value: takes the key out of the digest. See value-kinds.ts. */
  beginChange(h: Handle): void {
    const { journal, memory, records, usedBefore } = this.internals;
    this.subtract(h);
    if (records.kind(h) === undefined) this.charge(h, Infinity);
    else if (memory.journal !== undefined) journal.beginCharge(this.#number, h);
    if ((memory.keeper ?? memory.journal) !== undefined && records.isExternal(h)) memory.keep(records.external(h));
    usedBefore[0] = memory.usedBytes;
  }

  /**
   * Begins a change that writes all of a packed value anew. A cold one is not read: it gets the room that reading would
   * have given it, with undefined bytes, so the key's memory afterwards does not depend on whether it was read.
   */
  beginRewrite(h: Handle): void {
    const { memory, records, usedBefore } = this.internals;
    if (!records.isCold(h)) return this.beginChange(h);
    const length = records.length(h);
    this.charge(h, Infinity);
    this.subtractUnread(h, digestChunks(length));
    records.freeValue(h);
    records.setCold(h, false);
    records.setExternal(h, records.allocateExternal(length, false));
    usedBefore[0] = memory.usedBytes;
  }

  endChange(h: Handle): void {
    this.#account(h);
    this.stamp(h);
    this.internals.freeSomeDiscarded();
  }

  /** Ends a change of bookkeeping only. The key keeps its version for WATCH, and no client is notified. */
  endQuietChange(h: Handle): void {
    this.#account(h);
    this.internals.changes?.changedQuietly?.(this.#number, h);
  }

  /** Runs a change that listeners learn of, but that aborts no WATCH: it would not in Redis. */
  unwatched<Result>(change: () => Result): Result {
    this.internals.isUnwatchedChange = true;
    try {
      return change();
    } finally {
      this.internals.isUnwatchedChange = false;
    }
  }

  #account(h: Handle): void {
    const { memory, records, usedBefore } = this.internals;
    memory.journal?.price.end();
    if (records.kind(h) !== undefined) records.addRootBytes(h, memory.usedBytes - usedBefore[0]!);
    this.add(h);
  }

  /** Makes room for `room` bytes of packed value, during a change. Bytes and length stay. */
  reservePacked(h: Handle, room: number): Handle {
    if (room <= this.internals.records.capacity(h)) return h;
    return this.#movePacked(h, room);
  }

  /** Returns the number of a value's elements; for a packed one less than twice that. Reads no cold value. */
  countBound(h: Handle): number {
    const { records } = this.internals;
    return records.kind(h) === undefined ? (1 << this.sizes.binOf(h)) - 1 : records.rootCount(h);
  }

  /** Sets the length of the packed value, during a change, and gives back much spare room. */
  trimPacked(h: Handle, length: number): Handle {
    const { memory, records } = this.internals;
    records.setLength(h, length);
    const isExternal = records.isExternal(h);
    const has = memory.usableBytes(isExternal ? records.external(h) : h);
    const needs = isExternal ? length : recordBytes(records.keyLength(h), records.isVolatile(h), length);
    return has > memory.roundUp(needs) * SPARE_SHARE_MAX ? this.#movePacked(h, length) : h;
  }

  /** Makes the packed value a rooted one, during a change. `fill` copies the elements of `h` to the root of `next`. */
  convert(h: Handle, encoding: Encoding, fill: (h: Handle, next: Handle) => void): Handle {
    const { memory, records, usedBefore } = this.internals;
    const type = records.type(h);
    const kind = records.kinds.find(type, encoding);
    assert(kind !== undefined && records.kind(h) === undefined, () => `${type} in encoding ${encoding} is rooted`);
    const next = this.outline(h, kind.rootBytes, 0);
    records.writeMeta(next, type, encoding, false, records.clock(h), kind.rootBytes);
    const root = records.rootAt(next);
    records.rootWords(next).fill(0, root, root + (kind.rootBytes >>> 2));
    usedBefore[0] = memory.usedBytes;
    fill(h, next);
    const filled = memory.usedBytes - usedBefore[0];
    this.supplant(h, next);
    records.free(h);
    // Blocks allocated since then belong to the change: endChange counts them.
    usedBefore[0] = memory.usedBytes - filled;
    return next;
  }

  /**
   * Gives the packed value another packed form of at most `room` bytes, during a change. `fill` writes it to `next` and
   * sets its length.
   */
  repack(h: Handle, encoding: Encoding, room: number, fill: (h: Handle, next: Handle) => void): Handle {
    const { memory, records } = this.internals;
    assertEncoding(records.type(h), encoding);
    const isExternal = room > INLINE_VALUE_BYTES_MAX;
    const next = this.outline(h, isExternal ? 4 : room, isExternal ? memory.allocate(room) : 0);
    records.writeMeta(next, records.type(h), encoding, isExternal, records.clock(h), room);
    fill(h, next);
    this.supplant(h, next);
    records.free(h);
    return next;
  }

  /** Moves value and deadline to a new key, which must be absent and becomes the last in order. */
  rename(h: Handle, newKey: Uint8Array, start: number, end: number): Handle {
    const { records, hasher } = this.internals;
    assertKey(start, end);
    const next = records.derive(h, hasher.hash(newKey, start, end), newKey, start, end, records.expiryMs(h), true);
    this.detach(h);
    this.#handOver(h, next);
    this.#bringInRenamed(next);
    return next;
  }

  /** Copies value and deadline to `newKey`, which must be absent in `target` (which may be this database). */
  copyTo(h: Handle, target: KeyTable, newKey: Uint8Array, start: number, end: number): Handle {
    const { records, hasher, access } = this.internals;
    assertKey(start, end);
    const next = records.derive(h, hasher.hash(newKey, start, end), newKey, start, end, records.expiryMs(h), false);
    records.setClock(next, access.initial());
    target.#bringIn(next);
    return next;
  }

  /** Gives a record that another database has detached a key here, which must be absent, and a deadline. */
  takeIn(h: Handle, key: Uint8Array, start: number, end: number, expiryMs: number): void {
    const { records, hasher, access, fields } = this.internals;
    assertKey(start, end);
    assertExpiry(expiryMs);
    const next = records.derive(h, hasher.hash(key, start, end), key, start, end, expiryMs, true);
    this.#handOver(h, next);
    records.setClock(next, access.initial());
    // The search for expiring elements may have cleared this while the value was hidden.
    if (records.hasRunOut(next, Infinity)) fields.mayHaveDeadlines = true;
    this.#bringInRenamed(next);
  }

  /** Moves a key to another database, where it must be absent. */
  moveTo(h: Handle, target: KeyTable): Handle {
    assert(target !== this, 'a key moves to another database');
    this.detach(h);
    target.#bringIn(h);
    return h;
  }

  /**
   * Adds the keys loaded since the last call (Database.loadString) to the table. `expected` is a guess of the final
   * number of keys. Returns how many were added. Fewer than loaded means that a key was there already; the keyspace is
   * then unusable. Call `trim` at the end.
   */
  settle(expected: number): number {
    const { internals } = this;
    const { dictionary, arrivals, arrived } = internals;
    internals.arrived = 0;
    return dictionary.settle(this.keys, 0, arrivals, arrived, expected);
  }

  /** Gives back what `settle` prepared for keys that did not come. */
  trim(): void {
    this.internals.dictionary.trim(this.keys, 0);
  }

  /** Removes all keys. Their memory is freed at once if no database has keys left, otherwise bit by bit. */
  clear(): void {
    this.internals.journal.runFinal(() => this.#clear());
  }

  #clear(): void {
    const { keys, keyBytes: bytes } = this;
    this.keys = new Uint32Array(DICTIONARY_WORDS);
    this.#state = { ...this.#state, keys: this.keys };
    this.internals.handles.clear(this.volatile, 0);
    this.#totals.clear();
    if (this.frozen === undefined) this.internals.discard(keys, bytes);
    else this.frozen.hold(bytes);
    this.internals.changes?.cleared(this.#number);
  }

  /** Removes all keys, but keeps them in the digest. See Keyspace.forgetKeys. */
  forget(): void {
    const lanes = new Lanes();
    this.digestTo(lanes);
    this.forgottenKeys += this.size;
    this.clear();
    this.addDigest(lanes.low, lanes.high);
  }

  version(bytes: Uint8Array, start: number, end: number, nowMs: number): number {
    const { dictionary, hasher, records, versions } = this.internals;
    const hash = hasher.hash(bytes, start, end);
    const h = dictionary.find(this.keys, 0, hash, bytes, start, end);
    if (h === 0 || this.isExpired(h, nowMs)) return versions.ofAbsent(hash, this.#number);
    return versions.ofRecord(records.versionIndex(h), records.versionRecord(h));
  }

  /**
   * Replaces the version of the key at this position if it is stale (version-sweep.ts). That is no change of the key.
   */
  renewVersion(position: number, nowIndex: number): void {
    const { records, versions } = this.internals;
    const h = this.at(position);
    if (!versions.isStale(records.versionIndex(h), nowIndex)) return;
    // A snapshot that began long ago may still need the version as it was.
    this.frozen?.beforeChange(h);
    records.setVersion(h, versions.renewedIndex(nowIndex), 0);
  }

  /** Moves some blocks of a rooted value, for Keyspace.defragStep. `cursor` is as in ValueKind; 0 is the end. */
  evacuateElements(h: Handle, cursor: number, budget: number): number {
    const { records } = this.internals;
    const kind = records.kind(h);
    return kind === undefined ? 0 : kind.evacuate(records.rootWords(h), records.rootAt(h), cursor, budget);
  }

  /**
   * Moves a key's record and blocks, without a rooted value's elements, out of segments being evacuated. Returns the
   * bytes moved.
   */
  evacuate(position: number): number {
    const { cold, dictionary, handles, memory, records } = this.internals;
    dictionary.evacuate(this.keys, 0, position);
    const h = dictionary.at(this.keys, 0, position);
    if (records.isVolatile(h)) handles.evacuate(this.volatile, 0, records.volatilePosition(h));
    let moved = 0;
    if (records.isCold(h)) cold!.evacuate(records.stub(h));
    else if (records.isExternal(h) && records.length(h) <= BIG_BYTES && memory.isEvacuating(records.external(h))) {
      records.relocateExternal(h);
      moved += memory.usableBytes(records.external(h));
    }
    if (!memory.isEvacuating(h)) return moved;
    const next = records.relocate(h);
    this.supplant(h, next);
    memory.free(h);
    return moved + memory.usableBytes(next);
  }

  // Tier (cooling.ts).

  /**
   * Marks a key as idle, or moves its value to the tier if it is idle already. The handle may change. A stream takes
   * several calls, with a cursor as in `ValueKind.coolParts`.
   */
  cool(h: Handle, cursor: number): number {
    const { fields, journal, memory, pins, records } = this.internals;
    const cold = this.internals.cold!;
    // With `coolsAll` a copy stays until a client has used it, or no test would see what was fetched.
    const isIdle = cold.tier.coolsAll ? !records.isCold(h) || cold.isUsed(records.stub(h)) : records.isIdle(h);
    const kind = records.kind(h);
    // A journal would have to hold the blocks of any other key, and a snapshot may still pin that key as it was.
    const mayMove = memory.journal?.covers(h) ?? true;
    if (kind?.coolParts !== undefined && mayMove) {
      if (pins.count > 0) pins.beginChange(h);
      const next = kind.coolParts(records.rootWords(h), records.rootAt(h), cursor, isIdle);
      memory.keeper = undefined;
      if (next === COOLED_TO_END) records.setIdle(h, true);
      return next;
    }
    if (!isIdle) records.setIdle(h, true);
    if (records.isCold(h)) cold.cool(records.stub(h), isIdle);
    else if (isIdle && mayGoCold(this.internals, h) && !pins.has(h)) {
      // An inline value gets another record, and so changes the tables, which the journal may have copied.
      const keepsRecord = kind === fields || records.isExternal(h);
      if (mayMove) this.#moveToTier(h, cold);
      else if (keepsRecord && journal.isUntouched(h)) memory.unjournaled(() => this.#moveToTier(h, cold));
    }
    return COOLED_TO_END;
  }

  #moveToTier(h: Handle, cold: ColdValues): void {
    const { fields, memory, records } = this.internals;
    const bin = this.sizes.binOf(h);
    if (records.kind(h) !== undefined) {
      const stub = fields.cool(records.rootWords(h), records.rootAt(h), records.rootBytes(h));
      if (stub === 0) return;
      cold.setCountBits(stub, bin);
      return records.setCold(h, true);
    }
    const isInline = !records.isExternal(h);
    const coldBytes = isInline ? memory.roundUp(recordBytes(records.keyLength(h), records.isVolatile(h), 4)) : 0;
    const hotBytes = isInline ? memory.usableBytes(h) - coldBytes : memory.usableBytes(records.external(h));
    records.locate(h);
    const stub = cold.put(records.valueBytes, records.valueAt, records.valueAt + records.length(h), hotBytes);
    if (stub === 0) return;
    cold.setCountBits(stub, bin);
    records.noteSum(h, stub);
    const next = isInline ? this.outline(h, 4, stub) : h;
    if (isInline) {
      records.setVersion(next, records.versionIndex(h), records.versionRecord(h));
      this.supplant(h, next);
      memory.free(h);
    } else {
      records.freeValue(h);
      records.setExternal(h, stub);
    }
    records.setCold(next, true);
    records.setIdle(next, true);
  }

  /** Makes a cold value hot, while the key is out of the accounting. The handle stays. */
  #warm(h: Handle): void {
    const { cold, fields, memory, records } = this.internals;
    const stub = records.stub(h);
    if (records.isExternal(h)) records.setExternal(h, cold!.take(stub, memory.usableBytes(cold!.copyOf(stub))));
    else records.addRootBytes(h, fields.warm(records.rootWords(h), records.rootAt(h)) - records.rootBytes(h));
    records.setCold(h, false);
  }

  /**
   * Returns another record for the key of `h`, with room for `payloadBytes` of inline value, or with `block` as
   * external value. Copies deadline, positions and clock; the caller writes the value's encoding, length and bytes.
   */
  protected outline(h: Handle, payloadBytes: number, block: number): Handle {
    const { memory, records } = this.internals;
    const isVolatile = records.isVolatile(h);
    const start = records.keyAt(h);
    const length = records.keyLength(h);
    const next = memory.allocate(recordBytes(length, isVolatile, payloadBytes));
    records.writeKey(next, records.hash(h), memory.bytes[h >>> SEGMENT_SHIFT]!, start, start + length, isVolatile);
    records.writeMeta(next, records.type(h), records.encoding(h), block !== 0, records.clock(h), records.length(h));
    if (block !== 0) records.setExternal(next, block);
    if (isVolatile) {
      records.setDeadline(next, records.expiryMs(h));
      records.setVolatilePosition(next, records.volatilePosition(h));
    }
    return next;
  }

  /** Moves a packed value, up to its length or `room`, to a place with that much room. */
  #movePacked(h: Handle, room: number): Handle {
    assert(room <= PACKED_BYTES_MAX, () => `a packed value of ${room} bytes is within ${PACKED_BYTES_MAX}`);
    const { memory, records } = this.internals;
    const isExternal = room > INLINE_VALUE_BYTES_MAX;
    const block = isExternal ? memory.allocate(room) : 0;
    const next = isExternal && records.isExternal(h) ? h : this.outline(h, isExternal ? 4 : room, block);
    records.locate(h);
    const source = records.valueWords;
    const from = records.valueAt >>> 2;
    if (isExternal) records.locateExternal(block, false);
    else records.locateInline(next);
    copyWords(source, from, records.valueWords, records.valueAt >>> 2, (Math.min(records.length(h), room) + 3) >>> 2);
    if (next === h) {
      memory.free(records.external(h));
      records.setExternal(h, block);
    } else {
      this.supplant(h, next);
      records.free(h);
    }
    return next;
  }

  /**
   * Replaces `h` in both orders by `next`, which has the same key and a deadline if `h` has one. The caller frees `h`.
   */
  protected supplant(h: Handle, next: Handle): void {
    const { dictionary, handles, records } = this.internals;
    dictionary.replace(this.keys, 0, h, next);
    if (records.isVolatile(next)) handles.set(this.volatile, 0, records.volatilePosition(next), next);
  }

  /** Frees a record whose value `next` has taken over. */
  #handOver(h: Handle, next: Handle): void {
    this.internals.pins.moved(h, next);
    this.internals.memory.free(h);
  }

  /** Adds a complete record as the last key of the order. */
  #bringIn(h: Handle): void {
    const { dictionary, records, versions } = this.internals;
    this.willChange();
    // For an undo of MOVE, this keeps the record's first bytes: its positions and its version.
    dictionary.insert(this.keys, 0, h);
    this.internals.changes?.added(this.#number, h);
    if (records.isVolatile(h)) this.addVolatile(h);
    else versions.stampAbsent(records.hash(h), this.#number);
    this.add(h);
    this.stamp(h);
    this.internals.memory.journal?.price.close(records.hash(h) >>> 0, this.#number);
    this.internals.freeSomeDiscarded();
  }

  #bringInRenamed(h: Handle): void {
    const { records } = this.internals;
    if (records.isCold(h) && records.isExternal(h)) {
      records.cold!.keepSum(records.stub(h));
      records.noteSum(h, records.stub(h));
    }
    this.#bringIn(h);
  }

  protected addVolatile(h: Handle): void {
    const { handles, records } = this.internals;
    records.setVolatilePosition(h, this.volatileSize);
    handles.push(this.volatile, 0, h);
  }

  protected removeVolatile(position: number): void {
    const { handles, records } = this.internals;
    const last = handles.pop(this.volatile, 0);
    if (position === this.volatileSize) return;
    handles.set(this.volatile, 0, position, last);
    records.setVolatilePosition(last, position);
  }

  protected stamp(h: Handle): void {
    const { records, versions } = this.internals;
    records.setVersion(h, versions.index, versions.record);
    if (records.isVolatile(h)) versions.stampAbsent(records.hash(h), this.#number);
    this.internals.changes?.changed(this.#number, h);
  }

  protected add(h: Handle): void {
    this.addPart(h, 0, digestChunks(this.internals.records.length(h)));
  }

  /** Begins a change that `addBytes` ends. The caller keeps the bytes that it overwrites (`Memory.keep`). */
  protected subtract(h: Handle): void {
    const { records } = this.internals;
    this.subtractUnread(h, digestChunks(records.length(h)));
    if (records.isCold(h)) this.#warm(h);
  }

  /** Begins a change that replaces the whole value, with all its `chunks`, or none of it. A cold value stays cold. */
  protected subtractUnread(h: Handle, chunks: number): void {
    const { memory, pins } = this.internals;
    this.#leaveDigest(h, 0, chunks);
    memory.keepForUndo(h);
    if (pins.count > 0) pins.beginChange(h);
  }

  /** Adds the key, with chunks [from, to) of its value, to digest and accounting. */
  protected addPart(h: Handle, from: number, to: number): void {
    const { digests } = this.internals.records;
    digests.key(h);
    digests.underKey(h, from, this.longDigests.put(h, from, to) ? from : to);
    this.addSum();
    this.addBytes(h);
  }

  /** Begins a change that overwrites only chunks [from, to) of a string. */
  protected subtractPart(h: Handle, from: number, to: number): void {
    const { memory, pins, records } = this.internals;
    this.charge(h, (to - from) * DIGEST_CHUNK_BYTES);
    if (records.isCold(h)) {
      // A stub has only the sum of all chunks.
      this.subtract(h);
      this.add(h);
    }
    this.#leaveDigest(h, from, to);
    memory.keepForUndo(h);
    if (pins.count > 0) pins.beginChange(h);
    if (from < to && records.isExternal(h))
      memory.keep(records.external(h), from * DIGEST_CHUNK_BYTES, to * DIGEST_CHUNK_BYTES);
  }

  /** Lets the journal save the table, if one is open. */
  protected willChange(): void {
    if (this.internals.memory.journal !== undefined) this.internals.journal.willChange(this.#state);
  }

  /** See `Journal.charge`. Must be called alike on all nodes, whether the value is hot or cold. */
  protected charge(h: Handle, bytes: number): void {
    if (this.internals.memory.journal !== undefined) this.internals.journal.charge(this.#number, h, bytes);
  }

  #leaveDigest(h: Handle, from: number, to: number): void {
    this.willChange();
    this.frozen?.beforeChange(h);
    const { records } = this.internals;
    records.digests.part(h, from, this.longDigests.take(h, from, to) ? from : to);
    const { sum } = records.digests;
    this.addDigest(-sum.low, -sum.high);
    this.#totals.count(h, -1);
  }

  /** Adds the key's memory and size to the accounting, once a change has left the key complete. */
  protected addBytes(h: Handle): void {
    this.internals.memory.keeper = undefined;
    this.#totals.count(h, 1);
  }

  /** Adds the result of the last digest. */
  protected addSum(): void {
    const { sum } = this.internals.records.digests;
    this.addDigest(sum.low, sum.high);
  }
}

export function assertKey(start: number, end: number): void {
  assert(end - start <= KEY_BYTES_MAX, () => `a key of ${end - start} bytes is within ${KEY_BYTES_MAX}`);
}

export function assertExpiry(expiryMs: number): void {
  assert(
    expiryMs === NO_EXPIRY || (expiryMs >= 0 && expiryMs <= Number.MAX_SAFE_INTEGER),
    () => `deadline ${expiryMs} is a time`,
  );
}
