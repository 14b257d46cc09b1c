// A Bloom filter in memory, opened to be read or changed in place. It is a rooted value (value-kinds.ts) whose elements
// are its sub-filters.
//
//   root   the common words; the table's block, options, expansion
//   table  a row of eight doubles for each sub-filter: the fields of SubFilter, and where its bits are
//   bits   a block, or above BIG_BYTES a buffer of their own; bit n is bit n % 8 of byte n / 8; zeros up to a whole word
//
// The digest is a sum over the rows and over the words of bits that are not 0, so an item changes it in constant time
// and a new sub-filter need not be read. Hot: indexes typed arrays directly.
import { powerOfTwo } from '../../../base/exponential.ts';
import { Murmur64 } from '../../../base/murmur.ts';
import { finish, Lanes } from '../../../store/keyspace/digest.ts';
import type { ByteSpan } from '../../../store/keyspace/types.ts';
import {
  ROOT_COUNT,
  ROOT_DIGEST_HIGH,
  ROOT_DIGEST_LOW,
  ROOT_HEADER_WORDS,
} from '../../../store/keyspace/value-kinds.ts';
import { BIG_BYTES, type Memory } from '../../../store/memory/allocator.ts';
import { PIECE_PRICE_BYTES } from '../../../store/memory/copy-price.ts';
import { SEGMENT_SHIFT, UNIT_MASK } from '../../../store/memory/segments.ts';
import type { Shape, SubFilter } from './shape.ts';

const ROOT_TABLE = ROOT_HEADER_WORDS;
const ROOT_OPTIONS = ROOT_HEADER_WORDS + 1;
const ROOT_EXPANSION = ROOT_HEADER_WORDS + 2;
export const ROOT_BYTES = (ROOT_HEADER_WORDS + 3) * 4;

const CAPACITY = 0;
const ITEMS = 1;
const ERROR_RATE = 2;
const BITS_PER_ITEM = 3;
const HASHES = 4;
const BYTES = 5;
const BITS_LOG2 = 6;
/** Last field, and the only one that is local to the node. */
const BLOCK = 7;
const ROW_FIELDS = 8;
const ROW_BYTES = ROW_FIELDS * 8;

const NO_BYTES = new Uint8Array(0);
const SEED_LOW = 0x5bd1e995;
const SEED_HIGH = 0xc6a4a793;
const TWO_16 = 0x1_0000;

/**
 * Returns a 64-bit number modulo `divisor` < 2^37, in two steps that doubles hold exactly. Divides, since `%` on
 * doubles is several times slower.
 */
function remainder(high: number, low: number, divisor: number): number {
  const upper = (high >>> 0) * TWO_16 + (low >>> 16);
  const lower = (upper - Math.floor(upper / divisor) * divisor) * TWO_16 + (low & 0xffff);
  return lower - Math.floor(lower / divisor) * divisor;
}

export class Chain {
  /** Bits looked at since `open`. */
  probes = 0;
  readonly #memory: Memory;
  readonly #lanes = new Lanes();
  /** Hashes of the last item. Its bits are at first + i × stride, modulo 2^64, modulo the sub-filter's bits. */
  readonly #first = new Murmur64();
  readonly #stride = new Murmur64();
  #words: Uint32Array;
  #root = 0;
  #tableBlock = 0;
  #table: Float64Array;
  #tableAt = 0;
  /** Bits of the sub-filter that was located last, and the index of their first word. */
  #bits: Uint32Array;
  #bitsAt = 0;

  constructor(memory: Memory) {
    this.#memory = memory;
    this.#words = this.#bits = memory.words[0]!;
    this.#table = memory.doubles[0]!;
  }

  /** Opens the value at this root, until its record moves. */
  open(words: Uint32Array, root: number): this {
    this.#words = words;
    this.#root = root;
    this.probes = 0;
    this.#locateTable(this.#memory.old(words[root + ROOT_TABLE]!));
    return this;
  }

  /** Number of sub-filters. */
  get length(): number {
    return this.#words[this.#root + ROOT_COUNT]!;
  }

  get options(): number {
    return this.#words[this.#root + ROOT_OPTIONS]!;
  }

  get expansion(): number {
    return this.#words[this.#root + ROOT_EXPANSION]!;
  }

  get shape(): Shape {
    const { options, expansion, length } = this;
    return { options, expansion, subFilters: Array.from({ length }, (_, i) => this.subFilter(i)) };
  }

  /** Bytes of the bits of all sub-filters. */
  get bytes(): number {
    let bytes = 0;
    for (let i = 0; i < this.length; i++) bytes += this.#field(i, BYTES);
    return bytes;
  }

  /** True if the last sub-filter has all its items. */
  get isFull(): boolean {
    return this.#field(this.length - 1, ITEMS) >= this.#field(this.length - 1, CAPACITY);
  }

  subFilter(i: number): SubFilter {
    return {
      capacity: this.#field(i, CAPACITY),
      items: this.#field(i, ITEMS),
      errorRate: this.#field(i, ERROR_RATE),
      bitsPerItem: this.#field(i, BITS_PER_ITEM),
      hashes: this.#field(i, HASHES),
      bytes: this.#field(i, BYTES),
      bitsLog2: this.#field(i, BITS_LOG2),
    };
  }

  /** Returns bytes [from, to) of a sub-filter's bits. Of a pinned filter, ask for few at a time. */
  bitsOf(i: number, from = 0, to = this.#field(i, BYTES)): ByteSpan {
    return this.#memory.oldRange(this.#field(i, BLOCK), from, to, { bytes: NO_BYTES, start: 0, end: 0 });
  }

  /** Finds a byte in the bits of all sub-filters, taken as one sequence. Returns undefined outside it. */
  find(position: number): { readonly subFilter: number; readonly offset: number } | undefined {
    let offset = position;
    for (let subFilter = 0; subFilter < this.length && offset >= 0; subFilter++) {
      if (offset < this.#field(subFilter, BYTES)) return { subFilter, offset };
      offset -= this.#field(subFilter, BYTES);
    }
    return undefined;
  }

  /** Returns whether the item may have been added. Keeps its hashes for `addLast`. */
  has(bytes: Uint8Array, start: number, end: number): boolean {
    this.#first.hash(bytes, start, end, SEED_LOW, SEED_HIGH);
    this.#stride.hash(bytes, start, end, this.#first.low, this.#first.high);
    for (let i = this.length - 1; i >= 0; i--) if (this.#probe(i, false)) return true;
    return false;
  }

  // --- Changes

  /** Gives a new root its options. `append` must follow. */
  begin(options: number, expansion: number): void {
    this.#words[this.#root + ROOT_OPTIONS] = options;
    this.#words[this.#root + ROOT_EXPANSION] = expansion;
  }

  /** Adds a sub-filter whose bits are all 0. */
  append({ capacity, items, errorRate, bitsPerItem, hashes, bytes, bitsLog2 }: SubFilter): void {
    const memory = this.#memory;
    const i = this.length;
    const block = bytes > BIG_BYTES ? memory.allocateBig(bytes) : memory.allocate(bytes);
    // Moving the table for each row would make loading a long chain quadratic.
    if (i === 0 || memory.usableBytes(this.#words[this.#root + ROOT_TABLE]!) < (i + 1) * ROW_BYTES)
      this.#moveTable(i + 1);
    const row = [capacity, items, errorRate, bitsPerItem, hashes, bytes, bitsLog2, block];
    this.#table.set(row, this.#tableAt + i * ROW_FIELDS);
    this.#words[this.#root + ROOT_COUNT] = i + 1;
    if (bytes > BIG_BYTES) memory.growBig(block, bytes);
    else this.#wordsOf(i).fill(0);
    this.#digestRow(i, 1);
  }

  /** Adds the item that `has` was last asked about to the last sub-filter. */
  addLast(): void {
    const i = this.length - 1;
    this.#probe(i, true);
    this.#memory.keep(this.#tableBlock);
    this.#digestRow(i, -1);
    this.#table[this.#tableAt + i * ROW_FIELDS + ITEMS]!++;
    this.#digestRow(i, 1);
  }

  /** Overwrites bits of a sub-filter from the byte `offset` on. They must fit. */
  overwrite(i: number, offset: number, { bytes, start, end }: ByteSpan): void {
    const [from, to] = [offset >>> 2, (offset + end - start + 3) >>> 2];
    const target = this.bitsOf(i);
    this.#memory.keep(this.#field(i, BLOCK), 4 * from, 4 * to);
    this.#memory.journal?.price.add(PIECE_PRICE_BYTES + 5 * (to - from));
    this.#digestWords(i, from, to, -1);
    target.bytes.set(bytes.subarray(start, end), target.start + offset);
    this.#digestWords(i, from, to, 1);
  }

  /** Fills a new root with a copy of a filter, which may be in another keyspace. */
  copyFrom(source: Chain): void {
    this.begin(source.options, source.expansion);
    for (let i = 0; i < source.length; i++) {
      this.append(source.subFilter(i));
      this.#wordsOf(i).set(source.#wordsOf(i));
    }
    for (const word of [ROOT_DIGEST_LOW, ROOT_DIGEST_HIGH])
      this.#words[this.#root + word] = source.#words[source.#root + word]!;
  }

  /** Frees the last sub-filter, and the table with the first. The digest is not kept. */
  freeLast(): void {
    const i = this.length - 1;
    if (this.#field(i, BYTES) > BIG_BYTES) this.#memory.freeBig(this.#field(i, BLOCK));
    else this.#memory.free(this.#field(i, BLOCK));
    this.#words[this.#root + ROOT_COUNT] = i;
    if (i === 0) this.#memory.free(this.#words[this.#root + ROOT_TABLE]!);
  }

  /**
   * Moves the table and a sub-filter's bits out of segments that are being evacuated. Returns the bytes of bits moved.
   */
  evacuate(i: number): number {
    const memory = this.#memory;
    if (memory.isEvacuating(this.#words[this.#root + ROOT_TABLE]!)) this.#moveTable(this.length);
    const [block, bytes] = [this.#field(i, BLOCK), this.#field(i, BYTES)];
    if (bytes > BIG_BYTES || !memory.isEvacuating(block)) return 0;
    const bits = this.#wordsOf(i);
    this.#table[this.#tableAt + i * ROW_FIELDS + BLOCK] = memory.allocate(bytes);
    this.#wordsOf(i).set(bits);
    memory.free(block);
    return bytes;
  }

  /**
   * Computes the digest of bytes [from, to) of a sub-filter's bits from scratch, from 0 on with its row, and adds it to
   * `sum`. `from` is the beginning of a word. The root's own digest stays as it is.
   */
  digestAnew(i: number, from: number, to: number, sum: Lanes): void {
    const digest = this.#words.subarray(this.#root + ROOT_DIGEST_LOW, this.#root + ROOT_DIGEST_HIGH + 1);
    const kept = digest.slice();
    digest.fill(0);
    if (from === 0) this.#digestRow(i, 1);
    this.#digestWords(i, from >>> 2, (to + 3) >>> 2, 1);
    sum.seed(sum.low + digest[0]!, sum.high + digest[1]!);
    digest.set(kept);
  }

  /** Returns whether all bits of the last item were set in a sub-filter. With `sets`, all are set afterwards. */
  #probe(i: number, sets: boolean): boolean {
    this.#locate(i);
    const words = this.#bits;
    const bitsLog2 = this.#field(i, BITS_LOG2);
    const bits = bitsLog2 === 0 ? this.#field(i, BYTES) * 8 : powerOfTwo(bitsLog2);
    const stride = this.#stride;
    let { low, high } = this.#first;
    let wereSet = true;
    for (let left = this.#field(i, HASHES); left > 0 && (wereSet || sets); left--) {
      const bit = remainder(high, low, bits);
      const position = (bit / 32) >>> 0;
      const word = words[this.#bitsAt + position]! | 0;
      const changed = word | (1 << (bit & 31));
      if (changed !== word) {
        wereSet = false;
        if (sets) {
          this.#memory.keep(this.#field(i, BLOCK), 4 * position, 4 * position + 4);
          this.#memory.journal?.price.add(PIECE_PRICE_BYTES);
          words[this.#bitsAt + position] = changed;
          this.#digestWord(i, position, word, -1);
          this.#digestWord(i, position, changed, 1);
        }
      }
      low = (low + stride.low) | 0;
      high = (high + stride.high + (low >>> 0 < stride.low >>> 0 ? 1 : 0)) | 0;
      this.probes++;
    }
    return wereSet;
  }

  #field(i: number, field: number): number {
    return this.#table[this.#tableAt + i * ROW_FIELDS + field]!;
  }

  #locateTable(block: number): void {
    this.#tableBlock = block;
    this.#table = this.#memory.doubles[block >>> SEGMENT_SHIFT]!;
    this.#tableAt = block & UNIT_MASK;
  }

  /** Moves the rows to a new block with room for `rows`. */
  #moveTable(rows: number): void {
    const before = this.#words[this.#root + ROOT_TABLE]!;
    const kept = this.#table.subarray(this.#tableAt, this.#tableAt + this.length * ROW_FIELDS);
    this.#locateTable((this.#words[this.#root + ROOT_TABLE] = this.#memory.allocate(rows * ROW_BYTES)));
    this.#table.set(kept, this.#tableAt);
    if (before !== 0) this.#memory.free(before);
  }

  #locate(i: number): void {
    const block = this.#field(i, BLOCK);
    const isBig = this.#field(i, BYTES) > BIG_BYTES;
    this.#bits = isBig ? this.#memory.bigWords[block]! : this.#memory.words[block >>> SEGMENT_SHIFT]!;
    this.#bitsAt = isBig ? 0 : (block & UNIT_MASK) << 1;
  }

  #wordsOf(i: number): Uint32Array {
    this.#locate(i);
    return this.#bits.subarray(this.#bitsAt, this.#bitsAt + Math.ceil(this.#field(i, BYTES) / 4));
  }

  #digestRow(i: number, sign: 1 | -1): void {
    const lanes = this.#lanes;
    const table = this.#memory.words[this.#tableBlock >>> SEGMENT_SHIFT]!;
    lanes.seed(this.options, this.expansion);
    lanes.bytes(table, (this.#tableAt + i * ROW_FIELDS) * 2, BLOCK * 8);
    lanes.close(i);
    this.#addToDigest(lanes.low, lanes.high, sign);
  }

  #digestWords(i: number, from: number, to: number, sign: 1 | -1): void {
    const { bytes, start } = this.bitsOf(i, 4 * from, 4 * to);
    const words = new Uint32Array(bytes.buffer, bytes.byteOffset + start, to - from);
    for (let at = 0; at < words.length; at++) this.#digestWord(i, from + at, words[at]! | 0, sign);
  }

  #digestWord(i: number, position: number, word: number, sign: 1 | -1): void {
    if (word === 0) return;
    const place = finish((position + Math.imul(i + 1, 0x9e3779b1)) | 0);
    this.#addToDigest(finish((word + place) | 0), finish(word ^ Math.imul(place, 0x85ebca6b)), sign);
  }

  #addToDigest(low: number, high: number, sign: 1 | -1): void {
    const words = this.#words;
    words[this.#root + ROOT_DIGEST_LOW] = (words[this.#root + ROOT_DIGEST_LOW]! | 0) + Math.imul(sign, low);
    words[this.#root + ROOT_DIGEST_HIGH] = (words[this.#root + ROOT_DIGEST_HIGH]! | 0) + Math.imul(sign, high);
  }
}
