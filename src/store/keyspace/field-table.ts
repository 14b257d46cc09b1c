// Large form of a hash: records of field and value (field-record.ts) in a Dictionary, which keeps their order. Owns the
// records' bytes.
//
// Root, behind the header words: a Dictionary (store/memory/dictionary.ts), then the fields with deadlines
// (field-deadlines.ts). A cold table has its stub and COLD in place of the Dictionary, and no deadlines.
//
// What must hold: the root's count and digest words are those of the members. Hot: indexes typed arrays directly.
import { assert, assertLocal } from '../../base/assert.ts';
import { KiB } from '../../base/limits.ts';
import { BLOCK_BYTES_MAX, type Memory } from '../memory/allocator.ts';
import { copyInto, copyIn, copyWords } from '../memory/bytes.ts';
import { PIECE_PRICE_BYTES, TABLE_PRICE_BYTES } from '../memory/copy-price.ts';
import { type Dictionary, DICTIONARY_WORDS } from '../memory/dictionary.ts';
import type { KeyedHash } from '../memory/hash.ts';
import { SEGMENT_SHIFT, UNIT_MASK } from '../memory/segments.ts';
import type { ColdValues } from '../tier/cold-values.ts';
import type { Stub } from '../tier/stubs.ts';
import { ColdTables } from './cold-tables.ts';
import { Lanes } from './digest.ts';
import { FIELD_DEADLINES_WORDS, FieldDeadlines } from './field-deadlines.ts';
import {
  DATED_HEAD_BYTES,
  deadlineOf,
  fieldAt,
  fieldLength,
  HASH,
  isDated,
  recordBytes,
  setDeadline,
  valueLength,
  writeHead,
} from './field-record.ts';
import type { ByteSpan, Handle } from './types.ts';
import {
  DIGEST_ELEMENT_BYTES,
  EVACUATE_FROM_START,
  ROOT_COUNT,
  ROOT_DIGEST_HIGH,
  ROOT_DIGEST_LOW,
  ROOT_HEADER_WORDS,
  ROOT_STUB,
  type ValueKind,
} from './value-kinds.ts';

const TABLE = ROOT_HEADER_WORDS;
const DEADLINES = TABLE + DICTIONARY_WORDS;
/** Word that has a Dictionary's number of pages, and a number that no table reaches. */
const COLD_TAG = TABLE + 1;
const COLD = 0x3fff_ffff;
/** Price of a change in the heap of deadlines. The changes of one journal share its upper levels. */
const HEAP_PRICE_BYTES = 4 * PIECE_PRICE_BYTES;
/** Longest field and value together: they must fit in one block. Commands refuse longer ones. */
export const FIELD_AND_VALUE_BYTES_MAX = BLOCK_BYTES_MAX - 1 * KiB;

export class FieldTable implements ValueKind {
  readonly rootBytes = (DEADLINES + FIELD_DEADLINES_WORDS) * 4;
  readonly digestedBytes = DEADLINES * 4;
  /**
   * True if a hash may have fields with deadlines. Set when a field gets one; reset by a search of all hashes that
   * finds none.
   */
  mayHaveDeadlines = false;
  readonly #memory: Memory;
  readonly #hasher: KeyedHash;
  readonly #table: Dictionary;
  readonly #deadlines: FieldDeadlines;
  readonly #lanes = new Lanes();
  readonly #cold: ColdValues | undefined;
  readonly #coldTables: ColdTables;

  constructor(memory: Memory, hasher: KeyedHash, dictionary: Dictionary, cold?: ColdValues) {
    this.#memory = memory;
    this.#cold = cold;
    this.#coldTables = new ColdTables(memory, dictionary);
    this.#hasher = hasher;
    this.#table = dictionary;
    this.#deadlines = new FieldDeadlines(memory);
  }

  /** Returns the record of a field, or 0. */
  find(words: Uint32Array, root: number, bytes: Uint8Array, start: number, end: number): Handle {
    const hash = this.#hasher.hash(bytes, start, end);
    if (words[root + COLD_TAG] !== COLD) return this.#table.find(words, root + TABLE, hash, bytes, start, end);
    const copy = this.#copyOf(words, root);
    return this.#table.find(this.#wordsOf(copy), (copy & UNIT_MASK) << 1, hash, bytes, start, end);
  }

  at(words: Uint32Array, root: number, position: number): Handle {
    if (words[root + COLD_TAG] !== COLD) return this.#table.at(words, root + TABLE, position);
    const copy = this.#copyOf(words, root);
    return this.#table.at(this.#wordsOf(copy), (copy & UNIT_MASK) << 1, position);
  }

  scan(words: Uint32Array, root: number, from: number, count: number, visit?: (position: number) => void): number {
    if (words[root + COLD_TAG] !== COLD) return this.#table.scan(words, root + TABLE, from, count, visit);
    const copy = this.#copyOf(words, root);
    return this.#table.scan(this.#wordsOf(copy), (copy & UNIT_MASK) << 1, from, count, visit);
  }

  #copyOf(words: Uint32Array, root: number): Handle {
    return this.#cold!.builtOf(words[root + ROOT_STUB]!);
  }

  #wordsOf(block: Handle): Uint32Array {
    return this.#memory.words[block >>> SEGMENT_SHIFT]!;
  }

  /** Moves a table without deadlines, of `bytes`, to the tier. Returns its stub; 0 if the disk has no room. */
  cool(words: Uint32Array, root: number, bytes: number): Stub {
    const packed = this.#coldTables.pack(words, root + TABLE, bytes);
    const { usedBytes } = this.#memory;
    const stub = this.#cold!.put(packed, 0, packed.length, bytes);
    if (stub === 0) return 0;
    this.#coldTables.clear(words, root + TABLE);
    this.#deadlines.clear(words, root + DEADLINES);
    assertLocal(usedBytes === this.#memory.usedBytes, 'a root knows the size of its blocks');
    words[root + ROOT_STUB] = stub;
    words[root + COLD_TAG] = COLD;
    return stub;
  }

  /** Makes a cold table hot. Returns its size, which may differ from the one that it had before. */
  warm(words: Uint32Array, root: number): number {
    const tables = this.#coldTables;
    const copy = this.#cold!.take(words[root + ROOT_STUB]!, tables.bytesOf(this.#copyOf(words, root)));
    return tables.moveTo(copy, words, root + TABLE);
  }

  fieldSpan(record: Handle, span: ByteSpan): void {
    const { words, bytes } = this.#memory;
    const own = words[record >>> SEGMENT_SHIFT]!;
    span.bytes = bytes[record >>> SEGMENT_SHIFT]!;
    span.start = fieldAt(own, (record & UNIT_MASK) << 1);
    span.end = span.start + fieldLength(own, (record & UNIT_MASK) << 1);
  }

  valueSpan(record: Handle, span: ByteSpan): void {
    this.fieldSpan(record, span);
    span.start = span.end;
    span.end += valueLength(this.#memory.words[record >>> SEGMENT_SHIFT]!, (record & UNIT_MASK) << 1);
  }

  /**
   * Sets a field and removes its deadline. Returns true if the field is new. Neither text may lie in a record of this
   * value.
   */
  set(
    words: Uint32Array,
    root: number,
    field: Uint8Array,
    fStart: number,
    fEnd: number,
    value: Uint8Array,
    vStart: number,
    vEnd: number,
  ): boolean {
    assertLocal(words[root + COLD_TAG] !== COLD, 'a table is hot before it changes');
    const memory = this.#memory;
    const hash = this.#hasher.hash(field, fStart, fEnd);
    const old = this.#table.find(words, root + TABLE, hash, field, fStart, fEnd);
    const bytes = recordBytes(fEnd - fStart, vEnd - vStart, false);
    // A record that is overwritten is as large as the new one, which counts as growth.
    memory.journal?.price.add(TABLE_PRICE_BYTES);
    if (old === 0) {
      const record = memory.allocate(bytes);
      this.#write(record, hash, field, fStart, fEnd, value, vStart, vEnd);
      this.#table.insert(words, root + TABLE, record);
      words[root + ROOT_COUNT]!++;
      this.#digest(words, root, record, 1);
      return true;
    }
    this.#digest(words, root, old, -1);
    this.#forgetDeadline(words, root, old);
    let record = old;
    if (memory.usableBytes(old) === memory.roundUp(bytes)) {
      memory.keep(old);
      const position = memory.words[old >>> SEGMENT_SHIFT]![((old & UNIT_MASK) << 1) + 1]!;
      this.#write(old, hash, field, fStart, fEnd, value, vStart, vEnd);
      memory.words[old >>> SEGMENT_SHIFT]![((old & UNIT_MASK) << 1) + 1] = position;
    } else {
      record = memory.allocate(bytes);
      this.#write(record, hash, field, fStart, fEnd, value, vStart, vEnd);
      this.#table.replace(words, root + TABLE, old, record);
      memory.free(old);
    }
    this.#digest(words, root, record, 1);
    return false;
  }

  /** Returns the field's deadline, or 0. */
  deadline(record: Handle): number {
    return this.#deadlines.deadline(record);
  }

  /** Sets the field's deadline; 0 removes it. */
  setDeadline(words: Uint32Array, root: number, record: Handle, deadlineMs: number): void {
    const memory = this.#memory;
    const own = memory.words[record >>> SEGMENT_SHIFT]!;
    const word = (record & UNIT_MASK) << 1;
    this.#digest(words, root, record, -1);
    this.#forgetDeadline(words, root, record);
    let next = record;
    memory.journal?.price.add(HEAP_PRICE_BYTES);
    if (isDated(own, word) !== deadlineMs > 0) {
      const [start, length, valueBytes] = [fieldAt(own, word), fieldLength(own, word), valueLength(own, word)];
      next = memory.allocate(recordBytes(length, valueBytes, deadlineMs > 0));
      memory.journal?.price.add(length + valueBytes, length + valueBytes);
      const bytes = memory.bytes[record >>> SEGMENT_SHIFT]!;
      this.#write(
        next,
        own[word + HASH]!,
        bytes,
        start,
        start + length,
        bytes,
        start + length,
        start + length + valueBytes,
        deadlineMs > 0,
      );
      this.#table.replace(words, root + TABLE, record, next);
      memory.free(record);
    }
    if (deadlineMs > 0) {
      memory.keep(next, 0, DATED_HEAD_BYTES);
      setDeadline(memory.words[next >>> SEGMENT_SHIFT]!, (next & UNIT_MASK) << 1, deadlineMs);
      this.#deadlines.add(words, root + DEADLINES, next);
      this.mayHaveDeadlines = true;
    }
    this.#digest(words, root, next, 1);
  }

  /** Returns the field with the earliest deadline, or 0. */
  firstToRunOut(words: Uint32Array, root: number): Handle {
    return this.#deadlines.first(words, root + DEADLINES);
  }

  hasRunOut(words: Uint32Array, root: number, nowMs: number): boolean {
    const first = this.firstToRunOut(words, root);
    return first !== 0 && this.deadline(first) < nowMs;
  }

  isOver(words: Uint32Array, root: number, nowMs: number): boolean {
    const size = this.#deadlines.size(words, root + DEADLINES);
    return (
      size > 0 && size === words[root + ROOT_COUNT] && this.#deadlines.areAllBefore(words, root + DEADLINES, nowMs)
    );
  }

  /** Returns the number of fields whose deadline has not passed. */
  countAt(words: Uint32Array, root: number, nowMs: number): number {
    return words[root + ROOT_COUNT]! - this.#deadlines.countBefore(words, root + DEADLINES, nowMs);
  }

  #forgetDeadline(words: Uint32Array, root: number, record: Handle): void {
    if (!isDated(this.#memory.words[record >>> SEGMENT_SHIFT]!, (record & UNIT_MASK) << 1)) return;
    this.#memory.journal?.price.add(HEAP_PRICE_BYTES);
    this.#deadlines.remove(words, root + DEADLINES, record);
  }

  remove(words: Uint32Array, root: number, record: Handle): void {
    this.#memory.journal?.price.add(TABLE_PRICE_BYTES);
    this.#digest(words, root, record, -1);
    this.#forgetDeadline(words, root, record);
    this.#table.remove(words, root + TABLE, record);
    this.#memory.free(record);
    words[root + ROOT_COUNT]!--;
  }

  *digestElements(words: Uint32Array, root: number, sum: Lanes): Generator<number> {
    const lanes = this.#lanes;
    const count = words[root + COLD_TAG] === COLD ? words[root + ROOT_COUNT]! : this.#table.size(words, root + TABLE);
    assert(count === words[root + ROOT_COUNT], () => `a root counts ${words[root + ROOT_COUNT]} of ${count} fields`);
    for (let position = 0; position < count; position++) {
      const bytes = this.#digestRecord(this.at(words, root, position));
      sum.seed(sum.low + lanes.low, sum.high + lanes.high);
      yield DIGEST_ELEMENT_BYTES + bytes;
    }
  }

  copy(sourceWords: Uint32Array, source: number, words: Uint32Array, root: number): void {
    const memory = this.#memory;
    const count = sourceWords[source + ROOT_COUNT]!;
    for (let position = 0; position < count; position++) {
      const record = this.at(sourceWords, source, position);
      this.#table.insert(words, root + TABLE, this.#copyRecord(record, memory.usableBytes(record)));
    }
    const dated = this.#deadlines.size(sourceWords, source + DEADLINES);
    for (let place = 0; place < dated; place++) {
      const position = this.#table.position(this.#deadlines.at(sourceWords, source + DEADLINES, place));
      this.#deadlines.append(words, root + DEADLINES, this.at(words, root, position));
    }
    if (dated > 0) this.mayHaveDeadlines = true;
  }

  freeSome(words: Uint32Array, root: number, budget: number): number {
    if (words[root + COLD_TAG] === COLD) {
      this.#cold!.drop(words[root + ROOT_STUB]!);
      return budget;
    }
    let left = budget;
    this.#deadlines.clear(words, root + DEADLINES);
    for (; left > 0 && this.#table.size(words, root + TABLE) > 0; left--)
      this.#memory.free(this.#table.takeLast(words, root + TABLE));
    return left === 0 ? 0 : this.#table.freePages(words, root + TABLE, left);
  }

  /** Moves records and blocks as ValueKind says; the cursor is the number of positions left. */
  evacuate(words: Uint32Array, root: number, cursor: number, budget: number): number {
    if (words[root + COLD_TAG] === COLD) return 0;
    const memory = this.#memory;
    const size = this.#table.size(words, root + TABLE);
    const from = cursor === EVACUATE_FROM_START ? size : Math.min(cursor, size);
    const to = Math.max(0, from - budget);
    for (let position = from - 1; position >= to; position--) {
      this.#table.evacuate(words, root + TABLE, position);
      const record = this.at(words, root, position);
      const hasDeadline = this.deadline(record) !== 0;
      if (hasDeadline) this.#deadlines.evacuate(words, root + DEADLINES, record);
      if (!memory.isEvacuating(record)) continue;
      const next = this.#copyRecord(record, memory.usableBytes(record));
      this.#table.replace(words, root + TABLE, record, next);
      if (hasDeadline) this.#deadlines.replace(words, root + DEADLINES, record, next);
      memory.free(record);
    }
    return to;
  }

  #copyRecord(record: Handle, bytes: number): Handle {
    const { words } = this.#memory;
    const next = this.#memory.allocate(bytes);
    copyWords(
      words[record >>> SEGMENT_SHIFT]!,
      (record & UNIT_MASK) << 1,
      words[next >>> SEGMENT_SHIFT]!,
      (next & UNIT_MASK) << 1,
      bytes >>> 2,
    );
    return next;
  }

  #write(
    record: Handle,
    hash: number,
    field: Uint8Array,
    fStart: number,
    fEnd: number,
    value: Uint8Array,
    vStart: number,
    vEnd: number,
    hasDeadline = false,
  ): void {
    const words = this.#memory.words[record >>> SEGMENT_SHIFT]!;
    const bytes = this.#memory.bytes[record >>> SEGMENT_SHIFT]!;
    const word = (record & UNIT_MASK) << 1;
    const length = fEnd - fStart;
    const at = writeHead(words, word, hash, length, vEnd - vStart, hasDeadline) << 2;
    copyIn(field, fStart, fEnd, bytes, words, at);
    copyInto(value, vStart, vEnd, bytes, at + length);
  }

  /** Adds the record's digest to the root's, or subtracts it. */
  #digest(words: Uint32Array, root: number, record: Handle, sign: 1 | -1): void {
    const lanes = this.#lanes;
    this.#digestRecord(record);
    words[root + ROOT_DIGEST_LOW] = words[root + ROOT_DIGEST_LOW]! + sign * lanes.low;
    words[root + ROOT_DIGEST_HIGH] = words[root + ROOT_DIGEST_HIGH]! + sign * lanes.high;
  }

  /** Returns the bytes of field and value. */
  #digestRecord(record: Handle): number {
    const words = this.#memory.words[record >>> SEGMENT_SHIFT]!;
    const word = (record & UNIT_MASK) << 1;
    const length = fieldLength(words, word);
    const total = length + valueLength(words, word);
    const lanes = this.#lanes;
    lanes.seed(0x452821e6, 0x38d01377);
    lanes.bytes(words, fieldAt(words, word) >>> 2, total);
    lanes.word(length);
    const deadlineMs = deadlineOf(words, word);
    if (deadlineMs !== 0) {
      lanes.word(deadlineMs >>> 0);
      lanes.word(Math.floor(deadlineMs / 0x1_0000_0000));
    }
    lanes.close(total);
    return total;
  }
}
