// Record of a key: its layout, its size, and access to its fields. Owns the bytes of records and of the blocks that
// they point to; the databases own which records exist, and their order.
//
// Layout in 32-bit words; native byte order, since records never leave memory:
//   0      hash of the key                                       (store/memory/linear-hash-table.ts)
//   1      position in the dense order                           (store/memory/dictionary.ts)
//   2      bits 0–3 word where the key begins, 4–15 its length or 0xfff, 16–31 version: record number
//   3      version: log index modulo 2^32                         (versions.ts)
//   4      bits 0–2 type, 3–6 encoding, 7 external, 8–31 access clock. With type 7, bits 3–6 are the number of an
//          extended type (types.ts)
//   5      bits 0–29 length of the value in bytes (8 for an int), 30 idle (cooling.ts), 31 cold
//   [6–8]  only if the key has a deadline: deadline in ms, low and high; position among the keys with a deadline.
//          The key then begins at word 9 or 10, else at 6 or 7
//   [next] length of the key, only if word 2 has 0xfff for it
//   key    padded to a word
//   value  the value's bytes; or, if external, one word: the handle of a block, or above BIG_BYTES the number of a
//          buffer of its own. An int is two words, low and high. A rooted value is its root (value-kinds.ts).
//          A cold value is external or rooted, and has the number of its stub (src/store/tier) in place of its blocks.
// A raw string may have spare room behind its value. Bytes beyond the value's length are undefined.
// Access clocks (24 bits) are local to the node: lru seconds, or lfu minutes << 8 | counter. All else is replicated,
// except words 0, 1 and 8, which follow from replicated data, and `external`, `idle` and `cold`, which depend on history.
// Hot: indexes typed arrays directly.
import { assert, assertLocal } from '../../base/assert.ts';
import { viewOf } from '../../base/kept-view.ts';
import { MiB, RECORD_BYTES_MAX } from '../../base/limits.ts';
import type { Memory } from '../memory/allocator.ts';
import { BIG_BYTES, BLOCK_BYTES_MAX } from '../memory/allocator.ts';
import { copyIn, copyWords } from '../memory/bytes.ts';
import { Int64 } from '../memory/integer.ts';
import { KEY_LENGTH_LONG, KEY_LENGTH_SHIFT, KEY_WORD_MASK } from '../memory/linear-hash-table.ts';
import { SEGMENT_SHIFT, UNIT_MASK } from '../memory/segments.ts';
import type { ColdValues } from '../tier/cold-values.ts';
import type { Stub } from '../tier/stubs.ts';
import { digestChunks } from './digest.ts';
import { RecordDigests } from './record-digest.ts';
import {
  type ByteSpan,
  Encoding,
  ENCODING_SHIFT,
  EXTENDED,
  type Handle,
  TYPE_MASK,
  typeAndEncodingOf,
  ValueType,
} from './types.ts';
import { ROOT_BYTES_HIGH, ROOT_BYTES_LOW, ROOT_COUNT, ROOT_STUB, type ValueKind, ValueKinds } from './value-kinds.ts';

const HASH = 0;
const KEY = 2;
const VERSION_INDEX = 3;
const META = 4;
const LENGTH = 5;
const DEADLINE = 6;
export const VOLATILE_POSITION = 8;
const PLAIN_WORDS = 6;
const VOLATILE_WORDS = 9;
const EXTERNAL = 1 << 7;
const CLOCK_SHIFT = 8;
const IDLE = 1 << 30;
const COLD = 1 << 31;
const LENGTH_MASK = IDLE - 1;
const TWO_32 = 0x1_0000_0000;

export const NO_EXPIRY = -1;
/** Length above which a value has a block of its own. */
export const INLINE_VALUE_BYTES_MAX = 1024;
/** Longest key: key and record must fit in one block. Callers check it before the command goes to the log. */
export const KEY_BYTES_MAX = BLOCK_BYTES_MAX - 1 * MiB;
/** Elements freed per call of `freeSome` when a whole value is freed. */
const FREE_SLICE = 1024;

assert(VOLATILE_WORDS + 1 <= KEY_WORD_MASK, 'where a key begins has four bits');
assert(BIG_BYTES <= BLOCK_BYTES_MAX, 'what is not big fits in a block');
assert(RECORD_BYTES_MAX <= LENGTH_MASK, 'the length of the longest string has 30 bits');

/** Returns the size of a record whose value takes `valueBytes` inside it. */
export function recordBytes(keyLength: number, isVolatile: boolean, valueBytes: number): number {
  const words =
    (isVolatile ? VOLATILE_WORDS : PLAIN_WORDS) + (keyLength >= KEY_LENGTH_LONG ? 1 : 0) + ((keyLength + 3) >>> 2);
  return words * 4 + valueBytes;
}

export class Records {
  readonly memory: Memory;
  /** Undefined without a tier. */
  readonly cold: ColdValues | undefined;
  readonly kinds = new ValueKinds();
  /** Value found by `locate`: views, and the byte offset at which the value begins, a multiple of 4. */
  valueBytes: Uint8Array;
  valueWords: Uint32Array;
  valueAt = 0;
  readonly digests: RecordDigests = new RecordDigests(this);
  readonly #int = new Int64();

  constructor(memory: Memory, cold?: ColdValues) {
    this.memory = memory;
    this.cold = cold;
    this.valueBytes = memory.bytes[0]!;
    this.valueWords = memory.words[0]!;
  }

  hash(h: Handle): number {
    return this.memory.words[h >>> SEGMENT_SHIFT]![((h & UNIT_MASK) << 1) + HASH]! | 0;
  }

  type(h: Handle): ValueType {
    const meta = this.#word(h, META);
    const type = meta & TYPE_MASK;
    return (type === EXTENDED ? meta & (EXTERNAL - 1) : type) as ValueType;
  }

  encoding(h: Handle): Encoding {
    const meta = this.#word(h, META);
    return (meta & TYPE_MASK) === EXTENDED ? Encoding.raw : (((meta >>> ENCODING_SHIFT) & 0xf) as Encoding);
  }

  /** Returns type and encoding as one number, as the digest uses them. */
  typeAndEncoding(h: Handle): number {
    return this.#word(h, META) & (EXTERNAL - 1);
  }

  isExternal(h: Handle): boolean {
    return (this.#word(h, META) & EXTERNAL) !== 0;
  }

  clock(h: Handle): number {
    return this.#word(h, META) >>> CLOCK_SHIFT;
  }

  setClock(h: Handle, clock: number): void {
    const words = this.memory.words[h >>> SEGMENT_SHIFT]!;
    const word = ((h & UNIT_MASK) << 1) + META;
    words[word] = (words[word]! & 0xff) | (clock << CLOCK_SHIFT);
  }

  /** Returns the length of the value in bytes; 8 for an int. */
  length(h: Handle): number {
    return this.#word(h, LENGTH) & LENGTH_MASK;
  }

  setLength(h: Handle, length: number): void {
    assertLocal(!this.isCold(h), 'a value is hot before it changes');
    this.memory.words[h >>> SEGMENT_SHIFT]![((h & UNIT_MASK) << 1) + LENGTH] = length;
  }

  isCold(h: Handle): boolean {
    return (this.#word(h, LENGTH) & COLD) !== 0;
  }

  isIdle(h: Handle): boolean {
    return (this.#word(h, LENGTH) & IDLE) !== 0;
  }

  setIdle(h: Handle, isIdle: boolean): void {
    this.#setFlag(h, IDLE, isIdle);
  }

  #setFlag(h: Handle, flag: number, isSet: boolean): void {
    const words = this.memory.words[h >>> SEGMENT_SHIFT]!;
    const word = ((h & UNIT_MASK) << 1) + LENGTH;
    words[word] = isSet ? words[word]! | flag : words[word]! & ~flag;
  }

  /** Requires a cold value. */
  stub(h: Handle): Stub {
    return this.rootWords(h)[this.rootAt(h) + (this.isExternal(h) ? 0 : ROOT_STUB)]!;
  }

  /** Marks a value as cold, or as hot again. The caller exchanges its blocks and its stub. */
  setCold(h: Handle, isCold: boolean): void {
    this.#setFlag(h, COLD, isCold);
  }

  /** Reads a string or a packed value, and keeps the sum of its chunks' digests in a stub. The sum depends on the key. */
  noteSum(h: Handle, stub: Stub): void {
    const { sum } = this.digests;
    this.digests.chunks(h);
    this.cold!.setSum(stub, sum.low, sum.high);
  }

  /** Returns the kind of a rooted value; undefined for a packed one. */
  kind(h: Handle): ValueKind | undefined {
    return this.kinds.of(this.#word(h, META));
  }

  /** Returns the index of the root's first word in the segment's view. */
  rootAt(h: Handle): number {
    return this.payloadAt(h) >>> 2;
  }

  rootWords(h: Handle): Uint32Array {
    return this.memory.words[h >>> SEGMENT_SHIFT]!;
  }

  rootCount(h: Handle): number {
    return this.rootWords(h)[this.rootAt(h) + ROOT_COUNT]!;
  }

  /** Returns the bytes of all blocks that hang from the root, as of the last complete change. */
  rootBytes(h: Handle): number {
    const words = this.rootWords(h);
    const root = this.rootAt(h);
    return words[root + ROOT_BYTES_HIGH]! * TWO_32 + words[root + ROOT_BYTES_LOW]!;
  }

  addRootBytes(h: Handle, bytes: number): void {
    const words = this.rootWords(h);
    const root = this.rootAt(h);
    const sum = words[root + ROOT_BYTES_HIGH]! * TWO_32 + words[root + ROOT_BYTES_LOW]! + bytes;
    words[root + ROOT_BYTES_LOW] = sum >>> 0;
    words[root + ROOT_BYTES_HIGH] = Math.floor(sum / TWO_32);
  }

  isVolatile(h: Handle): boolean {
    return (this.#word(h, KEY) & KEY_WORD_MASK) >= VOLATILE_WORDS;
  }

  expiryMs(h: Handle): number {
    const words = this.memory.words[h >>> SEGMENT_SHIFT]!;
    const word = (h & UNIT_MASK) << 1;
    if ((words[word + KEY]! & KEY_WORD_MASK) < VOLATILE_WORDS) return NO_EXPIRY;
    return words[word + DEADLINE + 1]! * TWO_32 + words[word + DEADLINE]!;
  }

  /** True if the key's deadline has passed, or the deadlines of all its elements have. */
  isExpired(h: Handle, nowMs: number): boolean {
    const expiryMs = this.expiryMs(h);
    if (expiryMs !== NO_EXPIRY && expiryMs < nowMs) return true;
    const kind = this.kind(h);
    return kind?.isOver !== undefined && kind.isOver(this.rootWords(h), this.rootAt(h), nowMs);
  }

  /** True if the value has elements whose deadline has passed. */
  hasRunOut(h: Handle, nowMs: number): boolean {
    const kind = this.kind(h);
    return kind?.hasRunOut !== undefined && kind.hasRunOut(this.rootWords(h), this.rootAt(h), nowMs);
  }

  setDeadline(h: Handle, expiryMs: number): void {
    const words = this.memory.words[h >>> SEGMENT_SHIFT]!;
    const word = ((h & UNIT_MASK) << 1) + DEADLINE;
    words[word] = expiryMs >>> 0;
    words[word + 1] = Math.floor(expiryMs / TWO_32);
  }

  volatilePosition(h: Handle): number {
    return this.#word(h, VOLATILE_POSITION);
  }

  setVolatilePosition(h: Handle, position: number): void {
    this.memory.keepForUndo(h, 4 * VOLATILE_POSITION, 4 * VOLATILE_POSITION + 4);
    this.memory.words[h >>> SEGMENT_SHIFT]![((h & UNIT_MASK) << 1) + VOLATILE_POSITION] = position;
  }

  versionIndex(h: Handle): number {
    return this.#word(h, VERSION_INDEX);
  }

  versionRecord(h: Handle): number {
    return this.#word(h, KEY) >>> 16;
  }

  setVersion(h: Handle, index: number, record: number): void {
    const words = this.memory.words[h >>> SEGMENT_SHIFT]!;
    const word = (h & UNIT_MASK) << 1;
    words[word + KEY] = (words[word + KEY]! & 0xffff) | (record << 16);
    words[word + VERSION_INDEX] = index;
  }

  keyLength(h: Handle): number {
    const words = this.memory.words[h >>> SEGMENT_SHIFT]!;
    const word = (h & UNIT_MASK) << 1;
    const descriptor = words[word + KEY]!;
    const length = (descriptor >>> KEY_LENGTH_SHIFT) & KEY_LENGTH_LONG;
    return length === KEY_LENGTH_LONG ? words[word + (descriptor & KEY_WORD_MASK) - 1]! : length;
  }

  /** Returns the byte offset of the key in the segment's view. */
  keyAt(h: Handle): number {
    return (((h & UNIT_MASK) << 1) + (this.#word(h, KEY) & KEY_WORD_MASK)) << 2;
  }

  /** Returns the byte offset, in the segment's view, of the value or of the word that points to it. */
  payloadAt(h: Handle): number {
    return this.keyAt(h) + ((this.keyLength(h) + 3) & ~3);
  }

  /** Returns how many bytes the value can take without being moved. */
  capacity(h: Handle): number {
    if (!this.isExternal(h)) return this.memory.usableBytes(h) - (this.payloadAt(h) - ((h & UNIT_MASK) << 3));
    if (this.isCold(h)) return this.length(h);
    if (this.length(h) > BIG_BYTES) return this.memory.bigBytes[this.external(h)]!.length;
    return Math.min(this.memory.usableBytes(this.memory.old(this.external(h))), BIG_BYTES);
  }

  /** Returns where an external value is: the block's handle, or the number of the big value's buffer. */
  external(h: Handle): number {
    assertLocal(!this.isCold(h), 'a cold value has no block');
    return this.memory.words[h >>> SEGMENT_SHIFT]![this.payloadAt(h) >>> 2]!;
  }

  setExternal(h: Handle, block: number): void {
    this.memory.words[h >>> SEGMENT_SHIFT]![this.payloadAt(h) >>> 2] = block;
  }

  /**
   * Sets valueBytes, valueWords and valueAt to the value, or to a copy of a cold one. Valid until the next allocation or
   * `locate`.
   */
  locate(h: Handle): void {
    if (!this.isExternal(h)) this.locateInline(h);
    else if (this.isCold(h)) this.locateExternal(this.cold!.copyOf(this.stub(h)), false);
    else if (this.length(h) <= BIG_BYTES) this.locateExternal(this.memory.old(this.external(h)), false);
    else {
      assert(this.memory.past === undefined, 'a big value that is pinned is read by `range`');
      this.locateExternal(this.external(h), true);
    }
  }

  /** Finds bytes [from, to) of the value. Unlike `locate`, it loads no more than these of a pinned value. */
  range(h: Handle, from: number, to: number, span: ByteSpan): ByteSpan {
    if (this.isCold(h)) return this.memory.presentRange(this.cold!.copyOf(this.stub(h)), from, to, span);
    if (this.isExternal(h)) return this.memory.oldRange(this.external(h), from, to, span);
    span.bytes = this.memory.bytes[h >>> SEGMENT_SHIFT]!;
    span.start = this.payloadAt(h) + from;
    span.end = span.start + to - from;
    return span;
  }

  locateInline(h: Handle): void {
    this.valueBytes = this.memory.bytes[h >>> SEGMENT_SHIFT]!;
    this.valueWords = this.memory.words[h >>> SEGMENT_SHIFT]!;
    this.valueAt = this.payloadAt(h);
  }

  locateExternal(block: number, isBig: boolean): void {
    const memory = this.memory;
    if (isBig) {
      this.valueBytes = memory.bigBytes[block]!;
      this.valueWords = memory.bigWords[block]!;
      this.valueAt = 0;
      return;
    }
    this.valueBytes = memory.bytes[block >>> SEGMENT_SHIFT]!;
    this.valueWords = memory.words[block >>> SEGMENT_SHIFT]!;
    this.valueAt = (block & UNIT_MASK) << 3;
  }

  /** Returns the value of an int, in an object that is used again. */
  integer(h: Handle): Int64 {
    const words = this.memory.words[h >>> SEGMENT_SHIFT]!;
    const word = this.payloadAt(h) >>> 2;
    this.#int.low = words[word]!;
    this.#int.high = words[word + 1]! | 0;
    return this.#int;
  }

  setInteger(h: Handle, value: Int64): void {
    const words = this.memory.words[h >>> SEGMENT_SHIFT]!;
    const word = this.payloadAt(h) >>> 2;
    words[word] = value.low;
    words[word + 1] = value.high;
  }

  /** Writes the value's bytes. The record's length and room must fit them. */
  write(h: Handle, value: Uint8Array, start: number, end: number): void {
    const isBig = end - start > BIG_BYTES;
    if (!isBig || !this.memory.takeOffered(this.external(h), value, start, end)) {
      this.locate(h);
      copyIn(value, start, end, this.valueBytes, this.valueWords, this.valueAt);
    }
    if (isBig) this.memory.growBig(this.external(h), end - start);
  }

  /** Writes words 0 and 2 and the key, whatever the block held before. */
  writeKey(h: Handle, hash: number, key: Uint8Array, start: number, end: number, isVolatile: boolean): void {
    const words = this.memory.words[h >>> SEGMENT_SHIFT]!;
    const word = (h & UNIT_MASK) << 1;
    const length = end - start;
    let keyWord = isVolatile ? VOLATILE_WORDS : PLAIN_WORDS;
    let short = length;
    if (length >= KEY_LENGTH_LONG) {
      words[word + keyWord++] = length;
      short = KEY_LENGTH_LONG;
    }
    words[word + HASH] = hash;
    words[word + KEY] = keyWord | (short << KEY_LENGTH_SHIFT);
    copyIn(key, start, end, this.memory.bytes[h >>> SEGMENT_SHIFT]!, words, (word + keyWord) << 2);
  }

  /** Writes words 4 and 5. */
  writeMeta(h: Handle, type: ValueType, encoding: Encoding, isExternal: boolean, clock: number, length: number): void {
    const words = this.memory.words[h >>> SEGMENT_SHIFT]!;
    const word = (h & UNIT_MASK) << 1;
    words[word + META] = typeAndEncodingOf(type, encoding) | (isExternal ? EXTERNAL : 0) | (clock << CLOCK_SHIFT);
    words[word + LENGTH] = length;
  }

  allocateExternal(capacity: number, isBig: boolean): number {
    return isBig ? this.memory.allocateBig(capacity) : this.memory.allocate(capacity);
  }

  freeExternal(block: number, isBig: boolean): void {
    if (isBig) this.memory.freeBig(block);
    else this.memory.free(block);
  }

  /** Frees the value's block or stub, if the value is external. The record still points to it. */
  freeValue(h: Handle): void {
    if (this.isCold(h)) this.cold!.drop(this.stub(h));
    else if (this.isExternal(h)) this.freeExternal(this.external(h), this.length(h) > BIG_BYTES);
  }

  /** Frees record and value at once, however long that takes. */
  free(h: Handle): void {
    const kind = this.kind(h);
    if (kind === undefined) this.freeValue(h);
    else while (kind.freeSome(this.rootWords(h), this.rootAt(h), FREE_SLICE) === 0);
    this.memory.free(h);
  }

  /** Frees some of value and record. Returns the budget left, or −1 if some of the value remains. */
  freeSome(h: Handle, budget: number): number {
    const kind = this.kind(h);
    let left = budget;
    if (kind === undefined) this.freeValue(h);
    else left = kind.freeSome(this.rootWords(h), this.rootAt(h), budget);
    if (left === 0) return -1;
    this.memory.free(h);
    return left - 1;
  }

  memoryUsage(h: Handle): number {
    const own = this.memory.usableBytes(h);
    if (this.kind(h) !== undefined) return own + this.rootBytes(h);
    if (!this.isExternal(h)) return own;
    if (this.isCold(h)) return own + this.cold!.hotBytesOf(this.stub(h));
    const block = this.external(h);
    return own + (this.length(h) > BIG_BYTES ? this.memory.bigUsedBytes(block) : this.memory.usableBytes(block));
  }

  /**
   * Returns a record, in no dictionary yet, with the value of `h` under another key, or under the same key with another
   * deadline. With `carry`, an external value moves over, and `h` must be freed without it; otherwise the value is
   * copied. The caller sets the version, and for a cold value under another key its sum.
   */
  derive(
    h: Handle,
    hash: number,
    key: Uint8Array,
    start: number,
    end: number,
    expiryMs: number,
    carry: boolean,
  ): Handle {
    const { memory } = this;
    const isExternal = this.isExternal(h);
    const length = this.length(h);
    const isBig = length > BIG_BYTES;
    const isVolatile = expiryMs !== NO_EXPIRY;
    const isCold = carry && this.isCold(h);
    let block = 0;
    if (isExternal) block = isCold ? this.stub(h) : carry ? this.external(h) : this.#copyExternal(h, length, isBig);
    const next = memory.allocate(recordBytes(end - start, isVolatile, isExternal ? 4 : length));
    this.writeKey(next, hash, key, start, end, isVolatile);
    this.writeMeta(next, this.type(h), this.encoding(h), isExternal, this.clock(h), length);
    if (isVolatile) this.setDeadline(next, expiryMs);
    if (isCold) this.setCold(next, true);
    if (isExternal) this.setExternal(next, block);
    else if (!carry && this.kind(h) !== undefined) this.#copyRooted(h, next);
    else {
      const source = memory.words[h >>> SEGMENT_SHIFT]!;
      const target = memory.words[next >>> SEGMENT_SHIFT]!;
      copyWords(source, this.payloadAt(h) >>> 2, target, this.payloadAt(next) >>> 2, (length + 3) >>> 2);
    }
    return next;
  }

  /** Copies the record to another block of its size. The caller frees `h`. */
  relocate(h: Handle): Handle {
    const bytes = this.memory.usableBytes(h);
    const next = this.memory.allocate(bytes);
    this.#copyBlock(h, next, bytes);
    return next;
  }

  /** Moves an external value's block to another of its size. */
  relocateExternal(h: Handle): void {
    const block = this.external(h);
    const bytes = this.memory.usableBytes(block);
    const next = this.memory.allocate(bytes);
    this.#copyBlock(block, next, bytes);
    this.setExternal(h, next);
    this.memory.free(block);
  }

  #copyBlock(from: Handle, to: Handle, bytes: number): void {
    const { words } = this.memory;
    copyWords(
      words[from >>> SEGMENT_SHIFT]!,
      (from & UNIT_MASK) << 1,
      words[to >>> SEGMENT_SHIFT]!,
      (to & UNIT_MASK) << 1,
      bytes >>> 2,
    );
  }

  #copyExternal(h: Handle, length: number, isBig: boolean): number {
    const next = this.allocateExternal(length, isBig);
    this.locate(h);
    const source = this.valueWords;
    const from = this.valueAt >>> 2;
    this.locateExternal(next, isBig);
    copyWords(source, from, this.valueWords, this.valueAt >>> 2, (length + 3) >>> 2);
    if (isBig) this.memory.growBig(next, length);
    return next;
  }

  #copyRooted(h: Handle, next: Handle): void {
    const kind = this.kind(h)!;
    const source = this.rootWords(h);
    const from = this.rootAt(h);
    const words = this.rootWords(next);
    const root = this.rootAt(next);
    words.fill(0, root, root + (kind.rootBytes >>> 2));
    const before = this.memory.usedBytes;
    kind.copy(source, from, words, root);
    copyWords(source, from, words, root, ROOT_BYTES_LOW);
    words[root + ROOT_BYTES_LOW] = 0;
    words[root + ROOT_BYTES_HIGH] = 0;
    this.addRootBytes(next, this.memory.usedBytes - before);
  }

  /**
   * Overwrites a value of any type by a string: bytes, or `int` for that encoding. Both must be inline and without a
   * deadline, and the string must fit in the block. Leaves in the digests' sum what the change adds; digests the key
   * only once.
   */
  overwrite(
    h: Handle,
    encoding: Encoding,
    clock: number,
    length: number,
    value: Uint8Array,
    start: number,
    end: number,
    int: Int64,
  ): void {
    const { digests } = this;
    digests.key(h);
    if (
      encoding !== Encoding.int &&
      this.length(h) === length &&
      this.typeAndEncoding(h) === typeAndEncodingOf(ValueType.string, encoding)
    ) {
      const source = viewOf(value);
      if (source !== undefined) {
        this.setClock(h, clock);
        if (this.cold !== undefined) this.setIdle(h, false);
        digests.exchangedUnderKey(h, source, start);
        return;
      }
    }
    digests.underKey(h, 0, digestChunks(this.length(h)));
    const { low, high } = digests.sum;
    this.writeMeta(h, ValueType.string, encoding, false, clock, length);
    this.#writeUnderKey(h, encoding, value, start, end, int);
    digests.sum.seed(digests.sum.low - low, digests.sum.high - high);
  }

  /**
   * Writes the inline value of a string whose record is otherwise complete. Leaves the record's digest in the digests'
   * sum.
   */
  fill(h: Handle, encoding: Encoding, value: Uint8Array, start: number, end: number, int: Int64): void {
    this.digests.key(h);
    this.#writeUnderKey(h, encoding, value, start, end, int);
  }

  #writeUnderKey(h: Handle, encoding: Encoding, value: Uint8Array, start: number, end: number, int: Int64): void {
    const { digests } = this;
    if (encoding === Encoding.int) this.setInteger(h, int);
    else {
      const source = viewOf(value);
      if (source !== undefined) {
        digests.writtenUnderKey(h, source, start);
        return;
      }
      this.write(h, value, start, end);
    }
    digests.underKey(h, 0, digestChunks(this.length(h)));
  }

  #word(h: Handle, word: number): number {
    return this.memory.words[h >>> SEGMENT_SHIFT]![((h & UNIT_MASK) << 1) + word]!;
  }
}
