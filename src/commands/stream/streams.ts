// Changes the entries of streams. Blocks, and deleted entries in them, match Redis to the byte: XINFO STREAM shows
// them, and trimming by `~` depends on them. Only `purgeAbove` deviates.
import { unreachable } from '../../base/assert.ts';
import { KiB, MiB } from '../../base/limits.ts';
import type { ReplicatedSettings } from '../../base/replicated-settings.ts';
import type { Old } from '../../old/old.ts';
import type { Args } from '../../resp/args.ts';
import type { Database } from '../../store/keyspace/database.ts';
import type { KeyspaceContext } from '../../store/keyspace/keyspace-context.ts';
import { type ByteSpan, Encoding, encodingName, type Handle, ValueType } from '../../store/keyspace/types.ts';
import { ROOT_COUNT, ROOT_DIGEST_HIGH, ROOT_DIGEST_LOW } from '../../store/keyspace/value-kinds.ts';
import type { ExpiryListener, RdbForm, TypeValues, ValueDigest, ValueOutput } from '../../store/keyspace/value-type.ts';
import { BTreeCursor } from '../../store/memory/btree-cursor.ts';
import { copyIn } from '../../store/memory/bytes.ts';
import { Listpack } from '../../store/memory/listpack.ts';
import { SEGMENT_SHIFT, UNIT_MASK } from '../../store/memory/segments.ts';
import type { Stub } from '../../store/tier/stubs.ts';
import { EntryCursor } from './entries.ts';
import { StreamForm } from './form.ts';
import { compareIds, copyId, ID_MAX, ID_WORDS, type Id, IdText } from './ids.ts';
import {
  ADDED,
  addOne,
  isLargest,
  BLOCK_HEAD_BYTES,
  BLOCKS,
  DELETED,
  DELETED_ID,
  FIRST_ID,
  LAST_BLOCK,
  LAST_ID,
  LENGTH,
  SAME_FIELDS,
} from './layout.ts';
import { rdbTypeOf, visitBlocks, writeStream } from './writer.ts';

/** Most bytes that an entry takes besides its texts: per text, and for the rest. */
const TEXT_EXTRA_BYTES = 10;
const ENTRY_EXTRA_BYTES = 64;
/** Limit for a block, whatever the settings say. */
const BLOCK_BYTES_MAX = 16 * MiB;
/** Most room that a new block gets for entries still to come, as in Redis. */
const ROOM_AHEAD_BYTES_MAX = 4 * KiB;
/** Fewest blocks of a stream that gets such room. In a shorter one it would be much of the memory. */
const ROOM_AHEAD_BLOCKS_MIN = 8;
/** Bytes by which a block's counts may grow when entries are deleted. */
const COUNTS_EXTRA_BYTES = 8;

const DOT = 0x2e;
const NO_KEY = new Uint8Array(0);

/** Settings stream-node-max-bytes and stream-node-max-entries; 0: no limit. */
export interface BlockLimits {
  readonly bytes: number;
  readonly entries: number;
}

/** Entries to keep: `lengthMax`, or those from `minId` on. */
export interface Trim {
  readonly lengthMax: number;
  readonly minId: Id | undefined;
  /** Remove only whole blocks. */
  readonly isApproximate: boolean;
  /** Most entries to remove; 0: no limit. */
  readonly limit: number;
  /** Keep an emptied block whose last entry, a deleted one, is not below `minId`. */
  readonly keepsEmptiedBlock: boolean;
  /** End in the first block that need not go whole, even if the filter has left the stream too long. */
  readonly endsInLastBlock: boolean;
}

/** Decides entry by entry what a trim deletes. Must not use the shared cursor. */
export interface TrimFilter {
  /** Returns true if no entry from this id on may be deleted. */
  keepsFrom(id: Id): boolean;
  /** Returns true if the entry may be deleted, which it then is. */
  admits(id: Id): boolean;
}

/** Returns the most bytes of an entry whose fields begin at argument `from`. */
export function entryBytes(args: Args, from: number): number {
  let bytes = ENTRY_EXTRA_BYTES + TEXT_EXTRA_BYTES * (args.count - from);
  for (let i = from; i < args.count; i++) bytes += args.length(i);
  return bytes;
}

export class Streams implements TypeValues {
  readonly partsOfElement = 0;
  readonly addedBy = undefined;
  readonly form: StreamForm;
  /** Shared cursor, for reading one stream at a time. */
  readonly cursor: EntryCursor;
  /**
   * Bytes of the entries that were marked as deleted, each with its overhead. A script resets it, and pays for them.
   */
  deletedBytes = 0;
  readonly #internals: KeyspaceContext;
  readonly #list = new Listpack();
  readonly #blocks = new BTreeCursor();
  readonly #text = new IdText();
  // Current change: the root, and removed groups that are freed in slices.
  #words: Uint32Array = new Uint32Array(0);
  #root = 0;
  readonly #cuts: Handle[] = [];

  constructor(internals: KeyspaceContext) {
    this.#internals = internals;
    this.form = new StreamForm(internals.memory, () => (internals.fields.mayHaveDeadlines = true), internals.cold);
    this.cursor = new EntryCursor(this.form);
    internals.records.kinds.register(ValueType.stream, Encoding.stream, this.form);
  }

  encodingName(): string {
    return encodingName(Encoding.stream);
  }

  count(h: Handle): number {
    return this.words(h)[this.root(h) + LENGTH]!;
  }

  /** Place of the root (layout.ts). */
  words(h: Handle): Uint32Array {
    return this.#internals.records.rootWords(h);
  }

  root(h: Handle): number {
    return this.#internals.records.rootAt(h);
  }

  /** Moves to the first entry from this id on, or backwards to the last one up to it. */
  seek(h: Handle, id: Id, isBackwards: boolean): EntryCursor {
    this.cursor.seek(this.words(h), this.root(h), id, isBackwards);
    return this.cursor;
  }

  has(h: Handle, id: Id): boolean {
    const cursor = this.seek(h, id, false);
    return cursor.valid && compareIds(cursor.id, 0, id, 0) === 0;
  }

  // Changes. Start with `create` or `begin`, finish with `end`.

  /** Creates a missing key. */
  create(db: Database, key: Uint8Array, start: number, end: number): Handle {
    const h = db.create(key, start, end, ValueType.stream, Encoding.stream, 0, 0);
    this.#words = this.words(h);
    this.#root = this.root(h);
    return h;
  }

  /** Creates a missing key for a client, with the limits for receipts that the settings have now. */
  createAs(db: Database, args: Args, i: number, settings: ReplicatedSettings): Handle {
    const h = this.create(db, args.bytes, args.start(i), args.end(i));
    this.form.producers.setLimits(
      this.#words,
      this.#root,
      settings['stream-idmp-duration'],
      settings['stream-idmp-maxsize'],
    );
    return h;
  }

  begin(db: Database, h: Handle): void {
    db.beginChange(h);
    this.#words = this.words(h);
    this.#root = this.root(h);
    this.form.digestRoot(this.#words, this.#root, -1);
  }

  end(db: Database, h: Handle): void {
    this.form.digestRoot(this.#words, this.#root, 1);
    if (this.#cuts.length === 0) return db.endChange(h);
    const { records } = this.#internals;
    for (const group of this.#cuts) records.addRootBytes(h, -this.form.groups.bytesOf(group));
    db.endChange(h);
    for (const group of this.#cuts.splice(0)) this.#discard(db, group);
  }

  /** Ends a change that left the entries as they were. As in Redis, it aborts no WATCH. */
  endUnwatched(db: Database, h: Handle): void {
    db.unwatched(() => this.end(db, h));
  }

  /** Ends a change that left entries and groups as they were, apart from when a consumer was seen. */
  endQuietly(db: Database, h: Handle): void {
    this.form.digestRoot(this.#words, this.#root, 1);
    db.endQuietChange(h);
  }

  /** Removes a group with everything in it. */
  cutGroup(group: Handle): void {
    this.form.groups.cutGroup(this.#words, this.#root, group);
    this.#cuts.push(group);
  }

  #discard(db: Database, group: Handle): void {
    const { records } = this.#internals;
    const h = db.draft(NO_KEY, 0, 0, ValueType.stream, Encoding.stream);
    records.addRootBytes(
      h,
      this.form.groups.bytesOf(group) + this.form.groups.takeIn(this.words(h), this.root(h), group),
    );
    db.releaseCut(h);
  }

  /** Appends an entry. Its fields and values begin at argument `from`. */
  append(id: Id, args: Args, from: number, limits: BlockLimits, old: Old): void {
    const { form } = this;
    const [words, root] = [this.#words, this.#root];
    const list = this.#list;
    const bytes = entryBytes(args, from);
    const fields = (args.count - from) / 2;
    let block = words[root + LAST_BLOCK]!;
    let room = bytes;
    if (block !== 0) {
      form.open(block, list);
      if (isFull(list, bytes, fields, limits)) {
        // The next block will probably grow as large as this one, and need not be copied on the way.
        if (mayShareBlock(bytes, limits) && form.blocks.size(words, root + BLOCKS) >= ROOM_AHEAD_BLOCKS_MIN)
          room += this.#internals.spareRoom.take(Math.min(list.totalBytes, ROOM_AHEAD_BYTES_MAX));
        form.trim(words, root, block);
        block = 0;
      }
    }
    let isSame = true;
    if (block === 0) {
      this.#removeBlock(id);
      block = form.add(words, root, id, 0, room);
      form.open(block, list);
      this.#putShared(block, args, from, fields);
    } else {
      block = this.#makeRoom(block, bytes);
      list.replaceInteger(list.first(), list.integer(list.first()).low + 1);
      isSame = this.#sharesFields(args, from, fields);
    }
    this.#putEntry(block, id, args, from, fields, isSame);
    words[root + ROOT_COUNT]!++;
    words[root + LENGTH]!++;
    if (!isLargest(words, root + ADDED) || old.entriesAddedOverflows) addOne(words, root + ADDED);
    copyId(id, 0, words, root + LAST_ID);
    if (words[root + LENGTH] === 1) copyId(id, 0, words, root + FIRST_ID);
  }

  /** Removes the block with this id. XSETID of Redis, or of an older log, leaves deleted entries above the last id. */
  #removeBlock(id: Id): void {
    const { blocks } = this.form;
    const [words, root] = [this.#words, this.#root];
    blocks.seek(words, root + BLOCKS, id, 0, false, this.#blocks);
    if (!this.#blocks.valid) return;
    const block = this.#blocks.handle;
    if (compareIds(this.#internals.memory.words[block >>> SEGMENT_SHIFT]!, (block & UNIT_MASK) << 1, id, 0) !== 0)
      return;
    this.form.open(block, this.#list);
    this.#countOut(this.#list.integer(this.#list.first()).low);
    this.form.remove(words, root, block);
  }

  /** Returns whether a block begins above this id. New blocks would then come before it, and entries out of order. */
  hasBlockAbove(id: Id): boolean {
    const block = this.#words[this.#root + LAST_BLOCK]!;
    const { words } = this.#internals.memory;
    return block !== 0 && compareIds(words[block >>> SEGMENT_SHIFT]!, (block & UNIT_MASK) << 1, id, 0) > 0;
  }

  /**
   * Removes the deleted entries at the end whose ids are above this one. New entries would otherwise follow higher ids,
   * and a trim by id would stop before them.
   */
  purgeAbove(id: Id): void {
    const { cursor, form } = this;
    const { list } = cursor;
    const [words, root] = [this.#words, this.#root];
    for (let block = words[root + LAST_BLOCK]!; block !== 0; block = words[root + LAST_BLOCK]!) {
      cursor.enterLast(block);
      if (!cursor.isDeleted || compareIds(cursor.id, 0, id, 0) <= 0) return;
      if (form.warm(words, root, block) !== block) continue;
      const { at } = cursor;
      if (!cursor.previousInBlock()) {
        form.remove(words, root, block);
        continue;
      }
      form.digestBytes(words, root, block, at, list.end, -1);
      list.remove(at, list.integer(list.last()).low + 1);
      const deletedAt = list.after(list.first());
      list.replaceInteger(deletedAt, list.integer(deletedAt).low - 1);
    }
  }

  /** Prepares the open block for a write of `more` bytes; it may move. A cold block has no room, so it does. */
  #makeRoom(block: Handle, more: number): Handle {
    this.#internals.memory.keep(block);
    const list = this.#list;
    const total = list.totalBytes;
    if (total + more <= list.room) return block;
    const next = this.form.reserve(
      this.#words,
      this.#root,
      block,
      Math.max(total + more, Math.min(2 * total, BLOCK_BYTES_MAX)),
    );
    this.form.open(next, list);
    return next;
  }

  /** Adds a valid block from RDB; with `isOnlyChecked`, only to the digest. Returns false if its id exists. */
  load(id: Id, bytes: Uint8Array, start: number, end: number, entries: number, isOnlyChecked = false): boolean {
    const { form } = this;
    const [words, root] = [this.#words, this.#root];
    form.blocks.seek(words, root + BLOCKS, id, 0, false, this.#blocks);
    if (this.#blocks.valid) {
      const next = this.#blocks.handle;
      if (compareIds(this.#internals.memory.words[next >>> SEGMENT_SHIFT]!, (next & UNIT_MASK) << 1, id, 0) === 0)
        return false;
    }
    const block = form.add(words, root, id, 0, end - start);
    const at = ((block & UNIT_MASK) << 3) + BLOCK_HEAD_BYTES;
    copyIn(
      bytes,
      start,
      end,
      this.#internals.memory.bytes[block >>> SEGMENT_SHIFT]!,
      this.#internals.memory.words[block >>> SEGMENT_SHIFT]!,
      at,
    );
    form.digestBlock(words, root, block);
    this.#countOut(-entries);
    if (isOnlyChecked) form.forget(words, root, block);
    else if (this.#internals.isAboveTier) form.cool(words, root, block);
    return true;
  }

  /** Writes a new block's head, with its first entry's fields. */
  #putShared(block: Handle, args: Args, from: number, fields: number): void {
    const list = this.#list;
    list.beginPutting();
    list.putInteger(1, 0);
    list.putInteger(0, 0);
    const start = list.end + 4;
    list.putInteger(fields, 0);
    for (let i = from; i < args.count; i += 2) list.put(args.bytes, args.start(i), args.end(i));
    list.putInteger(0, 0);
    list.endPutting();
    this.form.digestBytes(this.#words, this.#root, block, start, list.end, 1);
  }

  #sharesFields(args: Args, from: number, fields: number): boolean {
    const list = this.#list;
    let p = list.after(list.after(list.first()));
    if (list.integer(p).low !== fields) return false;
    for (let i = from; i < args.count; i += 2) {
      p = list.after(p);
      list.read(p);
      if (!isSameText(list, args.bytes, args.start(i), args.end(i))) return false;
    }
    return true;
  }

  #putEntry(block: Handle, id: Id, args: Args, from: number, fields: number, isSame: boolean): void {
    const list = this.#list;
    const own = this.#internals.memory.words[block >>> SEGMENT_SHIFT]!;
    const first = (block & UNIT_MASK) << 1;
    const start = list.end;
    list.beginPutting();
    list.putInteger(isSame ? SAME_FIELDS : 0, 0);
    for (let half = 0; half < ID_WORDS; half += 2) {
      const low = id[half + 1]! - own[first + half + 1]!;
      list.putInteger(low >>> 0, (id[half]! - own[first + half]! - (low < 0 ? 1 : 0)) | 0);
    }
    if (!isSame) list.putInteger(fields, 0);
    for (let i = isSame ? from + 1 : from; i < args.count; i += isSame ? 2 : 1)
      list.put(args.bytes, args.start(i), args.end(i));
    list.putInteger(isSame ? fields + 3 : 2 * fields + 4, 0);
    list.endPutting();
    this.form.digestBytes(this.#words, this.#root, block, start, list.end, 1);
  }

  /** Deletes an entry as XDEL does. Returns false if there is none. */
  remove(id: Id): boolean {
    const { cursor, form } = this;
    const [words, root] = [this.#words, this.#root];
    cursor.seek(words, root, id, false);
    if (!cursor.valid || compareIds(cursor.id, 0, id, 0) !== 0) return false;
    const { list } = cursor;
    if (list.integer(list.first()).low === 1) {
      form.remove(words, root, cursor.block);
      this.#countOut(1);
    } else {
      if (form.warm(words, root, cursor.block) !== cursor.block) cursor.seek(words, root, id, false);
      this.#markDeleted();
      this.#countDeleted(cursor.block, 1);
    }
    if (compareIds(id, 0, words, root + DELETED_ID) > 0) copyId(id, 0, words, root + DELETED_ID);
    if (compareIds(id, 0, words, root + FIRST_ID) === 0 || words[root + LENGTH] === 0) this.noteFirst();
    return true;
  }

  /** Marks the cursor's entry as deleted. The caller updates the counts (`#countDeleted`). */
  #markDeleted(): void {
    const { cursor, form } = this;
    const [words, root] = [this.#words, this.#root];
    const { at, block, list } = cursor;
    const end = cursor.end;
    this.deletedBytes += end - at + ENTRY_EXTRA_BYTES;
    form.digestBytes(words, root, block, at, end, -1);
    cursor.flags |= DELETED;
    // Every value of the flags takes one byte.
    list.replaceInteger(at, cursor.flags);
    form.digestBytes(words, root, block, at, end, 1);
  }

  /** Counts marked entries of a block. */
  #countDeleted(block: Handle, count: number): void {
    const list = this.#list;
    this.form.open(block, list);
    this.#makeRoom(block, COUNTS_EXTRA_BYTES);
    list.replaceInteger(list.first(), list.integer(list.first()).low - count);
    const deletedAt = list.after(list.first());
    list.replaceInteger(deletedAt, list.integer(deletedAt).low + count);
    this.#countOut(count);
  }

  #countOut(count: number): void {
    this.#words[this.#root + LENGTH] = this.#words[this.#root + LENGTH]! - count;
    this.#words[this.#root + ROOT_COUNT] = this.#words[this.#root + ROOT_COUNT]! - count;
  }

  /** Finds the first entry again after deletions. */
  noteFirst(): void {
    const { cursor } = this;
    const [words, root] = [this.#words, this.#root];
    if (words[root + LENGTH] === 0) {
      words.fill(0, root + FIRST_ID, root + FIRST_ID + 4);
      return;
    }
    cursor.seekFirst(words, root);
    copyId(cursor.valid ? cursor.id : ID_MAX, 0, words, root + FIRST_ID);
  }

  /** Returns whether `trim` would delete anything. */
  trims(h: Handle, trim: Trim): boolean {
    const words = (this.#words = this.words(h));
    const root = (this.#root = this.root(h));
    const { isApproximate, lengthMax, limit, minId } = trim;
    if (minId === undefined && words[root + LENGTH]! <= lengthMax) return false;
    this.form.blocks.seekRank(words, root + BLOCKS, 0, this.#blocks);
    if (!this.#blocks.valid) return false;
    const entries = this.form.liveEntries(this.#blocks.handle);
    if (limit > 0 && entries > limit) return false;
    if (this.#isBeyond(this.#blocks.handle, entries, trim)) return true;
    return (
      !isApproximate &&
      (minId === undefined || (words[root + LENGTH]! > 0 && compareIds(words, root + FIRST_ID, minId, 0) < 0))
    );
  }

  /**
   * Deletes entries from the start, and returns how many. With a filter `~` only limits their number, as in Redis.
   * `onDrop` gets the id of the last entry, live or not, of each block that goes.
   */
  trim(trim: Trim, onDrop: ((lastId: Id) => void) | undefined, filter?: TrimFilter): number {
    const { form } = this;
    const [words, root] = [this.#words, this.#root];
    let deleted = 0;
    for (let rank = 0; trim.minId !== undefined || words[root + LENGTH]! > trim.lengthMax;) {
      form.blocks.seekRank(words, root + BLOCKS, rank, this.#blocks);
      if (!this.#blocks.valid) break;
      let block = this.#blocks.handle;
      const entries = form.liveEntries(block);
      if (trim.limit > 0 && deleted + entries > trim.limit) break;
      const isBeyond = this.#isBeyond(block, entries, trim);
      if (filter === undefined && !isBeyond && trim.isApproximate) break;
      const goesWhole = filter === undefined && isBeyond;
      if (!goesWhole) block = form.warm(words, root, block);
      const count = goesWhole ? entries : this.#markTrimmed(block, trim, filter);
      deleted += count;
      if (count === entries && (isBeyond || (count > 0 && !trim.keepsEmptiedBlock))) {
        onDrop?.(form.lastIdOf(block));
        form.remove(words, root, block);
        this.#countOut(entries);
        if (isBeyond) continue;
        break;
      }
      const goesOn = isBeyond || this.#mayTrimBehind(block, trim, filter);
      if (count > 0) this.#countDeleted(block, count);
      if (!goesOn) break;
      rank++;
    }
    if (deleted > 0) this.noteFirst();
    return deleted;
  }

  /** Returns whether a trim by length may find entries to delete behind a block in which the filter has kept some. */
  #mayTrimBehind(block: Handle, { endsInLastBlock, minId }: Trim, filter: TrimFilter | undefined): boolean {
    if (filter === undefined || minId !== undefined || endsInLastBlock) return false;
    return !filter.keepsFrom(this.form.lastIdOf(block));
  }

  /** Returns whether the trim removes the whole block. */
  #isBeyond(block: Handle, entries: number, { lengthMax, minId }: Trim): boolean {
    if (minId === undefined) return this.#words[this.#root + LENGTH]! - entries >= lengthMax;
    return compareIds(this.form.lastIdOf(block), 0, minId, 0) < 0;
  }

  /** Marks entries of a block as deleted. Returns how many. */
  #markTrimmed(block: Handle, { lengthMax, minId }: Trim, filter: TrimFilter | undefined): number {
    const { cursor } = this;
    const length = this.#words[this.#root + LENGTH]!;
    let deleted = 0;
    cursor.enterFirst(block);
    do {
      if (minId === undefined ? length - deleted <= lengthMax : compareIds(cursor.id, 0, minId, 0) >= 0) break;
      if (filter?.keepsFrom(cursor.id) === true) break;
      if (cursor.isDeleted || filter?.admits(cursor.id) === false) continue;
      this.#markDeleted();
      deleted++;
    } while (cursor.nextInBlock());
    return deleted;
  }

  // Methods of every value type (store/keyspace/value-type.ts).

  /** Yields each entry's id, then its fields and values. */
  *elements(h: Handle): Generator<ByteSpan, void, void> {
    const cursor = new EntryCursor(this.form);
    const text = new IdText();
    for (cursor.seekFirst(this.words(h), this.root(h)); cursor.valid; cursor.next()) {
      text.write(cursor.id, 0);
      yield text;
      for (let left = 2 * cursor.fields; left > 0; left--) {
        const { valueBytes: bytes, valueStart: start, valueEnd: end } = cursor.nextText();
        yield { bytes, start, end };
      }
    }
  }

  digest(h: Handle, digest: ValueDigest): void {
    const { cursor } = this;
    const text = this.#text;
    for (cursor.seekFirst(this.words(h), this.root(h)); cursor.valid; cursor.next()) {
      text.write(cursor.id, 0, DOT);
      digest.mix(text.bytes, text.start, text.end);
      for (let left = 2 * cursor.fields; left > 0; left--) {
        const { valueBytes, valueStart, valueEnd } = cursor.nextText();
        digest.mix(valueBytes, valueStart, valueEnd);
      }
    }
  }

  rdbType(h: Handle, rdbForm: RdbForm = 'stored'): number {
    return rdbTypeOf(this.form, this.words(h), this.root(h), rdbForm);
  }

  write(h: Handle, at: number, output: ValueOutput, rdbForm: RdbForm = 'stored'): number {
    return writeStream(this.form, this.words(h), this.root(h), at, output, rdbForm);
  }

  visitBlocks(h: Handle, at: number, visit: (stub: Stub, bytes: number) => boolean): number {
    return visitBlocks(this.form, this.words(h), this.root(h), at, visit);
  }

  dropRunOut(db: Database, h: Handle, nowMs: number, max: number, listener?: ExpiryListener): number {
    if (this.form.producers.firstExpired(this.words(h), this.root(h), nowMs) === 0) return 0;
    this.begin(db, h);
    const dropped = this.form.producers.dropExpired(this.#words, this.#root, nowMs, max);
    this.endQuietly(db, h);
    listener?.receipts(dropped);
    return dropped;
  }

  isEnlarged(): boolean {
    return false;
  }

  enlarge(): void {
    unreachable(undefined, 'a stream has one form');
  }

  adopt(db: Database, { bytes, start, end }: ByteSpan, values: TypeValues, h: Handle): void {
    const from = values as Streams;
    const own = db.create(bytes, start, end, ValueType.stream, Encoding.stream, 0, 0);
    const [words, root] = [this.words(own), this.root(own)];
    this.form.copyFrom(from.form, from.words(h), from.root(h), words, root);
    for (const word of [ROOT_COUNT, ROOT_DIGEST_LOW, ROOT_DIGEST_HIGH])
      words[root + word] = from.words(h)[from.root(h) + word]!;
    db.endChange(own);
  }
}

/** Returns whether two entries of this size fit into a block. Room that stays unused costs a copy when it is given back. */
const mayShareBlock = (bytes: number, limits: BlockLimits): boolean =>
  limits.entries !== 1 && (limits.bytes === 0 || 2 * bytes < limits.bytes);

/** Decides like Redis whether a block has no room for an entry. */
function isFull(list: Listpack, bytes: number, fields: number, limits: BlockLimits): boolean {
  const total = list.totalBytes;
  if (total + bytes > BLOCK_BYTES_MAX) return true;
  const texts = bytes - ENTRY_EXTRA_BYTES - 2 * fields * TEXT_EXTRA_BYTES;
  if (limits.bytes > 0 && total + texts >= limits.bytes) return true;
  const first = list.first();
  return limits.entries > 0 && list.integer(first).low + list.integer(list.after(first)).low >= limits.entries;
}

function isSameText(list: Listpack, bytes: Uint8Array, start: number, end: number): boolean {
  const { valueBytes, valueStart, valueEnd } = list;
  if (valueEnd - valueStart !== end - start) return false;
  for (let i = valueStart, j = start; j < end; i++, j++) if (valueBytes[i] !== bytes[j]) return false;
  return true;
}
