// Numbered database: the table of keys (key-table.ts), plus its strings.
//
// A raw string that grows in place keeps its handle; any other change may return another one. Value bytes passed in
// must not lie in a segment.
import { assert } from '../../base/assert.ts';
import { arbitraryBytes } from '../../base/bytes.ts';
import { BULK_BYTES_DEFAULT, MiB } from '../../base/limits.ts';
import { BIG_BYTES } from '../memory/allocator.ts';
import { copyInto } from '../memory/bytes.ts';
import { Int64 } from '../memory/integer.ts';
import { DIGEST_CHUNK_BYTES, digestChunks } from './digest.ts';
import { ITEM_BYTES_MAX, ITEM_TRAILER_BYTES, type ItemTrailer, writeTrailer } from './item.ts';
import { assertExpiry, assertKey, KeyTable } from './key-table.ts';
import { INLINE_VALUE_BYTES_MAX, NO_EXPIRY, recordBytes } from './record.ts';
import type { SpareRoom } from './spare-room.ts';
import { stringEncoding } from './string-encoding.ts';
import { Encoding, type Handle, ValueType } from './types.ts';

export type { ByteSpan, Handle } from './types.ts';

/** Most spare room that a growing string gets; below, it gets as much as it is long. */
const SPARE_BYTES_MAX = 1 * MiB;
/** Most room reserved for a big string that grows: the longest string that clients may make by default. */
const BIG_ROOM_BYTES_MAX = BULK_BYTES_DEFAULT;
/** Size of `#text`, which an int's text fills from the end. */
const INT_TEXT_BYTES = 24;
/** Room in which a short item is put together. */
const shortItem = new Uint8Array(INLINE_VALUE_BYTES_MAX * 4);

export class Database extends KeyTable {
  readonly #int = new Int64();
  readonly #text = new Uint8Array(INT_TEXT_BYTES);

  setString(
    key: Uint8Array,
    kStart: number,
    kEnd: number,
    value: Uint8Array,
    vStart: number,
    vEnd: number,
    expiryMs: number,
  ): Handle {
    const encoding = stringEncoding(value, vStart, vEnd, this.#int);
    return this.#put(key, kStart, kEnd, encoding, value, vStart, vEnd, expiryMs);
  }

  /**
   * Adds a string whose key should be new, for loaders. The key is in the order at once, and in the table after
   * `settle`, due after ARRIVALS_MAX keys. Until then only `size`, `at` and this may be called, and nothing on another
   * database. With `isDigestedElsewhere`, the caller adds the string to the digest (`addDigest`).
   */
  loadString(
    key: Uint8Array,
    kStart: number,
    kEnd: number,
    value: Uint8Array,
    vStart: number,
    vEnd: number,
    expiryMs: number,
    isDigestedElsewhere: boolean,
  ): void {
    assertKey(kStart, kEnd);
    assertExpiry(expiryMs);
    const { internals } = this;
    const { dictionary, hasher, versions } = internals;
    const encoding = stringEncoding(value, vStart, vEnd, this.#int);
    const hash = hasher.hash(key, kStart, kEnd);
    const length = encoding === Encoding.int ? 8 : vEnd - vStart;
    const isVolatile = expiryMs !== NO_EXPIRY;
    const h = this.#newRecord(key, kStart, kEnd, hash, isVolatile, encoding, length);
    dictionary.append(this.keys, 0, h);
    internals.arrivals[internals.arrived++] = h;
    if (isVolatile) this.addVolatile(h);
    else versions.stampAbsent(hash, this.number);
    if (isDigestedElsewhere) this.#fillOnly(h, encoding, value, vStart, vEnd, expiryMs);
    else this.#fill(h, encoding, value, vStart, vEnd, expiryMs);
  }

  setStringRaw(
    key: Uint8Array,
    kStart: number,
    kEnd: number,
    value: Uint8Array,
    vStart: number,
    vEnd: number,
    expiryMs: number,
  ): Handle {
    return this.#put(key, kStart, kEnd, Encoding.raw, value, vStart, vEnd, expiryMs);
  }

  /** Creates or overwrites an item (item.ts). The value may lie in a segment. */
  setItem(
    key: Uint8Array,
    kStart: number,
    kEnd: number,
    value: Uint8Array,
    vStart: number,
    vEnd: number,
    trailer: ItemTrailer,
    expiryMs: number,
  ): Handle {
    assert(vEnd - vStart <= ITEM_BYTES_MAX, () => `an item of ${vEnd - vStart} bytes is within ${ITEM_BYTES_MAX}`);
    const length = vEnd - vStart + ITEM_TRAILER_BYTES;
    const item = length <= shortItem.length ? shortItem : arbitraryBytes(length);
    item.set(value.subarray(vStart, vEnd));
    writeTrailer(item, vEnd - vStart, trailer);
    return this.#put(key, kStart, kEnd, Encoding.item, item, 0, length, expiryMs);
  }

  /** Appends to an item and gives it a new trailer, at a cost that does not grow with the item. */
  appendToItem(h: Handle, value: Uint8Array, vStart: number, vEnd: number, trailer: ItemTrailer): Handle {
    const { records } = this.internals;
    const length = records.length(h);
    const at = length - ITEM_TRAILER_BYTES;
    const nextLength = length + vEnd - vStart;
    const firstChunk = Math.floor(at / DIGEST_CHUNK_BYTES);
    this.subtractPart(h, firstChunk, digestChunks(length));
    const next = this.#grow(h, length, nextLength);
    records.writeMeta(next, ValueType.string, Encoding.item, records.isExternal(next), records.clock(next), nextLength);
    records.locate(next);
    copyInto(value, vStart, vEnd, records.valueBytes, records.valueAt + at);
    writeTrailer(records.valueBytes, records.valueAt + nextLength - ITEM_TRAILER_BYTES, trailer);
    this.addPart(next, firstChunk, digestChunks(nextLength));
    this.stamp(next);
    return next;
  }

  /**
   * Changes an item's trailer. Redis's clients can't see it, so the key keeps its version and no listener is notified.
   */
  replaceTrailer(h: Handle, trailer: ItemTrailer): void {
    const { records } = this.internals;
    const at = records.length(h) - ITEM_TRAILER_BYTES;
    const firstChunk = Math.floor(at / DIGEST_CHUNK_BYTES);
    const chunks = digestChunks(records.length(h));
    this.subtractPart(h, firstChunk, chunks);
    records.locate(h);
    writeTrailer(records.valueBytes, records.valueAt + at, trailer);
    this.addPart(h, firstChunk, chunks);
    this.internals.changes?.changedQuietly?.(this.number, h);
  }

  /** Visits the positions of keys in the order of their table: see `LinearHashTable.scan`. */
  scan(from: number, count: number, visit?: (position: number) => void): number {
    return this.internals.dictionary.scan(this.keys, 0, from, count, visit);
  }

  setInteger(key: Uint8Array, kStart: number, kEnd: number, value: number | bigint, expiryMs: number): Handle {
    this.#int.set(value);
    return this.#put(key, kStart, kEnd, Encoding.int, this.#text, 0, 0, expiryMs);
  }

  /** Replaces the value by an integer; the deadline stays. */
  replaceInteger(h: Handle, value: number | bigint): Handle {
    const { records } = this.internals;
    this.#int.set(value);
    this.charge(h, INLINE_VALUE_BYTES_MAX);
    this.subtractUnread(h, digestChunks(records.length(h)));
    let next = h;
    if (records.encoding(h) !== Encoding.int) {
      if (records.isExternal(h) || records.capacity(h) < 8) {
        next = this.outline(h, 8, 0);
        this.supplant(h, next);
        records.free(h);
      }
      records.writeMeta(next, ValueType.string, Encoding.int, false, records.clock(next), 8);
    }
    records.setInteger(next, this.#int);
    this.add(next);
    this.stamp(next);
    return next;
  }

  /** Appends to a string, which becomes raw. */
  append(h: Handle, value: Uint8Array, vStart: number, vEnd: number): Handle {
    const { records } = this.internals;
    this.#dropTrailer(h);
    const length = this.#stringLength(h);
    const nextLength = length + vEnd - vStart;
    const firstChunk = firstChanged(length, length, nextLength);
    this.subtractPart(h, firstChunk, digestChunks(length));
    const next = this.#grow(h, length, nextLength);
    records.locate(next);
    copyInto(value, vStart, vEnd, records.valueBytes, records.valueAt + length);
    this.addPart(next, firstChunk, digestChunks(nextLength));
    this.stamp(next);
    return next;
  }

  /**
   * Overwrites a string from `offset` on, with zeros between its old end and `offset`. The string becomes raw. An empty
   * value changes nothing.
   */
  setRange(h: Handle, offset: number, value: Uint8Array, vStart: number, vEnd: number): Handle {
    if (vEnd === vStart) return h;
    const { records } = this.internals;
    this.#dropTrailer(h);
    const length = this.#stringLength(h);
    const end = offset + vEnd - vStart;
    const nextLength = Math.max(length, end);
    const firstChunk = firstChanged(Math.min(offset, length), length, nextLength);
    const lastChunk = digestChunks(end);
    this.subtractPart(h, firstChunk, Math.min(lastChunk, digestChunks(length)));
    const next = this.#grow(h, length, nextLength);
    records.locate(next);
    const { valueBytes, valueAt } = records;
    if (offset > length) valueBytes.fill(0, valueAt + length, valueAt + offset);
    copyInto(value, vStart, vEnd, valueBytes, valueAt + offset);
    this.addPart(next, firstChunk, lastChunk);
    this.stamp(next);
    return next;
  }

  /** Creates or overwrites a string. The value of an int is in `#int`, not in the bytes. */
  #put(
    key: Uint8Array,
    kStart: number,
    kEnd: number,
    encoding: Encoding,
    value: Uint8Array,
    vStart: number,
    vEnd: number,
    expiryMs: number,
  ): Handle {
    assertKey(kStart, kEnd);
    assertExpiry(expiryMs);
    const { dictionary, handles, hasher, memory, records, access, versions } = this.internals;
    const hash = hasher.hash(key, kStart, kEnd);
    const length = encoding === Encoding.int ? 8 : vEnd - vStart;
    const isVolatile = expiryMs !== NO_EXPIRY;
    let old = dictionary.find(this.keys, 0, hash, key, kStart, kEnd);
    if (old !== 0 && records.kind(old) !== undefined) {
      if (!this.#removeIfExpired(old, expiryMs)) this.remove(old);
      old = 0;
    }
    if (old !== 0 && records.isVolatile(old) && this.#removeIfExpired(old, expiryMs)) old = 0;
    const { changes } = this.internals;
    if (changes !== undefined && old !== 0 && records.type(old) !== ValueType.string)
      changes.retyped?.(this.number, old);
    if (memory.journal !== undefined) this.#willPut(old);
    if (old !== 0 && !isVolatile && this.#overwrite(old, kEnd - kStart, encoding, length, value, vStart, vEnd))
      return old;
    let h = old;
    if (old === 0) {
      h = this.#newRecord(key, kStart, kEnd, hash, isVolatile, encoding, length);
      dictionary.insert(this.keys, 0, h);
      this.internals.changes?.added(this.number, h);
      if (isVolatile) this.addVolatile(h);
      else versions.stampAbsent(hash, this.number);
      this.internals.freeSomeDiscarded();
    } else {
      this.subtractUnread(old, digestChunks(records.length(old)));
      const isExternal = length > INLINE_VALUE_BYTES_MAX;
      const bytes = recordBytes(kEnd - kStart, isVolatile, isExternal ? 4 : length);
      const clock = access.touched(records.clock(old));
      const block = isExternal ? this.#exchangeExternal(old, length) : this.#dropExternal(old);
      const wasVolatile = records.isVolatile(old);
      const position = wasVolatile ? records.volatilePosition(old) : 0;
      if (memory.usableBytes(old) !== memory.roundUp(bytes)) h = memory.allocate(bytes);
      records.writeKey(h, hash, key, kStart, kEnd, isVolatile);
      records.writeMeta(h, ValueType.string, encoding, isExternal, clock, length);
      if (isExternal) records.setExternal(h, block);
      if (h !== old) dictionary.replace(this.keys, 0, old, h);
      if (wasVolatile && isVolatile) {
        records.setVolatilePosition(h, position);
        handles.set(this.volatile, 0, position, h);
      } else if (isVolatile) this.addVolatile(h);
      else if (wasVolatile) {
        this.removeVolatile(position);
        versions.stampAbsent(hash, this.number);
      }
      if (h !== old) memory.free(old);
    }
    this.#fill(h, encoding, value, vStart, vEnd, expiryMs);
    return h;
  }

  /** Reports to the journal a string that takes the place of the record `old`, or of none. */
  #willPut(old: Handle): void {
    this.willChange();
    if (old === 0) return;
    this.charge(old, INLINE_VALUE_BYTES_MAX);
    this.internals.memory.keepForUndo(old);
  }

  /** Returns true if the key had expired, and is gone. A key that keeps its deadline is left to expire by that. */
  #removeIfExpired(h: Handle, nextExpiryMs: number): boolean {
    const { records, removeIfExpired } = this.internals;
    const keepsDeadline = nextExpiryMs !== NO_EXPIRY && nextExpiryMs === records.expiryMs(h);
    return !keepsDeadline && removeIfExpired?.(this.number, h) === true;
  }

  /**
   * Overwrites the value in place, the common case of `#put`. Returns false if the value needs other room, or a
   * deadline is involved.
   */
  #overwrite(
    h: Handle,
    keyLength: number,
    encoding: Encoding,
    length: number,
    value: Uint8Array,
    vStart: number,
    vEnd: number,
  ): boolean {
    const { memory, records, access } = this.internals;
    if (length > INLINE_VALUE_BYTES_MAX || records.isExternal(h) || records.isVolatile(h)) return false;
    if (memory.usableBytes(h) !== memory.roundUp(recordBytes(keyLength, false, length))) return false;
    this.frozen?.beforeChange(h);
    const isAlike = records.type(h) === ValueType.string && records.encoding(h) === encoding;
    const keepsSize = isAlike && encoding !== Encoding.int && records.length(h) === length;
    if (!keepsSize) this.sizes.count(h, -1);
    records.overwrite(h, encoding, access.touched(records.clock(h)), length, value, vStart, vEnd, this.#int);
    if (!keepsSize) this.sizes.count(h, 1);
    this.addSum();
    this.stamp(h);
    return true;
  }

  /** Returns a record for a string of `length` bytes, in no table yet. `#fill` writes value and deadline. */
  #newRecord(
    key: Uint8Array,
    kStart: number,
    kEnd: number,
    hash: number,
    isVolatile: boolean,
    encoding: Encoding,
    length: number,
  ): Handle {
    const { memory, records, access } = this.internals;
    const isExternal = length > INLINE_VALUE_BYTES_MAX;
    const block = isExternal ? records.allocateExternal(length, length > BIG_BYTES) : 0;
    const h = memory.allocate(recordBytes(kEnd - kStart, isVolatile, isExternal ? 4 : length));
    records.writeKey(h, hash, key, kStart, kEnd, isVolatile);
    records.writeMeta(h, ValueType.string, encoding, isExternal, access.initial(), length);
    if (isExternal) records.setExternal(h, block);
    return h;
  }

  /**
   * Ends a change: writes deadline and value, and adds the key to digest and accounting. The value of an int is in
   * `#int`.
   */
  #fill(h: Handle, encoding: Encoding, value: Uint8Array, vStart: number, vEnd: number, expiryMs: number): void {
    const { records } = this.internals;
    if (expiryMs !== NO_EXPIRY) records.setDeadline(h, expiryMs);
    if (records.isExternal(h)) {
      records.write(h, value, vStart, vEnd);
      this.add(h);
    } else {
      records.fill(h, encoding, value, vStart, vEnd, this.#int);
      this.addSum();
      this.addBytes(h);
    }
    this.stamp(h);
  }

  /** Does what `#fill` does, without the digest. */
  #fillOnly(h: Handle, encoding: Encoding, value: Uint8Array, vStart: number, vEnd: number, expiryMs: number): void {
    const { records } = this.internals;
    if (expiryMs !== NO_EXPIRY) records.setDeadline(h, expiryMs);
    if (encoding === Encoding.int) records.setInteger(h, this.#int);
    else records.write(h, value, vStart, vEnd);
    this.addBytes(h);
    this.stamp(h);
  }

  /**
   * Returns a block for an external value of `length` that replaces the value of `h`; keeps the old block if the size
   * is right, unless a pin or an undo needs it.
   */
  #exchangeExternal(h: Handle, length: number): number {
    const { memory, records } = this.internals;
    const isBig = length > BIG_BYTES;
    const hasBlock = records.isExternal(h) && !records.isCold(h) && records.length(h) <= BIG_BYTES;
    if (hasBlock && !isBig && (memory.keeper ?? memory.journal) === undefined) {
      const block = records.external(h);
      if (memory.usableBytes(block) === memory.roundUp(length)) return block;
    }
    records.freeValue(h);
    return records.allocateExternal(length, isBig);
  }

  #dropExternal(h: Handle): number {
    this.internals.records.freeValue(h);
    return 0;
  }

  /** Makes the string a raw one of `nextLength` ≥ `length` bytes. Its bytes are kept; those behind are undefined. */
  #grow(h: Handle, length: number, nextLength: number): Handle {
    const { memory, records, spareRoom } = this.internals;
    // A node whose string has no spare room moves it, and the journal holds the old block.
    if (nextLength > length) this.charge(h, Infinity);
    const isInt = records.encoding(h) === Encoding.int;
    if (!isInt && nextLength <= records.capacity(h)) {
      if (nextLength > BIG_BYTES) memory.growBig(records.external(h), nextLength);
      else spareRoom.filled(nextLength - length);
      records.writeMeta(h, ValueType.string, Encoding.raw, records.isExternal(h), records.clock(h), nextLength);
      return h;
    }
    // The view of the old bytes stays valid: nothing is freed before they are copied.
    let source: Uint8Array = this.#text;
    let from = 0;
    if (isInt) from = records.integer(h).format(this.#text, INT_TEXT_BYTES);
    else {
      records.locate(h);
      source = records.valueBytes;
      from = records.valueAt;
    }
    const room = roomFor(nextLength, spareRoom);
    const isExternal = room > INLINE_VALUE_BYTES_MAX;
    const isBig = nextLength > BIG_BYTES;
    const block = isExternal ? records.allocateExternal(room, isBig) : 0;
    const next = isExternal && records.isExternal(h) ? h : this.outline(h, isExternal ? 4 : room, block);
    if (isExternal) records.locateExternal(block, isBig);
    else records.locateInline(next);
    copyInto(source, from, from + length, records.valueBytes, records.valueAt);
    if (isBig) memory.growBig(block, nextLength);
    if (next === h) {
      records.freeValue(h);
      records.setExternal(h, block);
    } else {
      this.supplant(h, next);
      records.free(h);
    }
    records.writeMeta(next, ValueType.string, Encoding.raw, isExternal, records.clock(next), nextLength);
    return next;
  }

  /** Makes an item a raw string, before a change in place. */
  #dropTrailer(h: Handle): void {
    const { memory, records } = this.internals;
    if (records.encoding(h) !== Encoding.item) return;
    this.subtract(h);
    const length = records.length(h) - ITEM_TRAILER_BYTES;
    // The next change takes the trailer's bytes for spare room.
    if (records.isExternal(h)) memory.keep(records.external(h), length, length + ITEM_TRAILER_BYTES);
    records.writeMeta(h, ValueType.string, Encoding.raw, records.isExternal(h), records.clock(h), length);
    this.add(h);
  }

  #stringLength(h: Handle): number {
    const { records } = this.internals;
    if (records.encoding(h) !== Encoding.int) return records.length(h);
    return INT_TEXT_BYTES - records.integer(h).format(this.#text, INT_TEXT_BYTES);
  }
}

/**
 * Returns the first chunk to digest again when a string changes from `at` on. A string that gets a buffer of its own is
 * digested as a whole.
 */
function firstChanged(at: number, length: number, nextLength: number): number {
  return length <= BIG_BYTES && nextLength > BIG_BYTES ? 0 : Math.floor(at / DIGEST_CHUNK_BYTES);
}

/**
 * Returns the room for a string that has grown to `length`: twice as much, up to 1 MiB spare. A big string may reserve
 * more: only written memory is backed.
 */
function roomFor(length: number, spareRoom: SpareRoom): number {
  if (length > BIG_BYTES) return Math.max(length, Math.min(2 * length, BIG_ROOM_BYTES_MAX));
  return Math.min(BIG_BYTES, length + spareRoom.take(Math.min(length, SPARE_BYTES_MAX)));
}
