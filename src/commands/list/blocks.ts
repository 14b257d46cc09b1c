// Storage of a list: a chain of blocks, each a listpack with a head, like Redis's quicklist. Elements in the middle are
// found by the blocks' counts. The division into blocks depends only on the changes, and snapshots keep it.
//
// Root, after the header: 0 first block, 1 last block, 2 number of blocks.
// Block, in 32-bit words: 0 previous, 1 next, 2–3 its digest sum, then the listpack.
//
// The digest adds up a hash of each element with the one before it: it depends on the order, not on blocks. Each block
// keeps its part of the sum, so whole blocks go without being read.
//
// What must hold: no block is empty, and the sums match. Hot: indexes typed arrays directly.
import { assert } from '../../base/assert.ts';
import { Lanes } from '../../store/keyspace/digest.ts';
import type { Handle } from '../../store/keyspace/types.ts';
import {
  DIGEST_ELEMENT_BYTES,
  EVACUATE_FROM_START,
  ROOT_COUNT,
  ROOT_DIGEST_HIGH,
  ROOT_DIGEST_LOW,
  ROOT_HEADER_WORDS,
  type ValueKind,
} from '../../store/keyspace/value-kinds.ts';
import type { Memory } from '../../store/memory/allocator.ts';
import { copyWords } from '../../store/memory/bytes.ts';
import type { CopyPrice } from '../../store/memory/copy-price.ts';
import { Listpack, LISTPACK_EMPTY_BYTES, writeEmptyListpack } from '../../store/memory/listpack.ts';
import { SEGMENT_SHIFT, UNIT_MASK } from '../../store/memory/segments.ts';

export const FIRST = ROOT_HEADER_WORDS;
export const LAST = ROOT_HEADER_WORDS + 1;
const BLOCKS = ROOT_HEADER_WORDS + 2;
const BEFORE = 0;
const BEHIND = 1;
const SUM_LOW = 2;
const SUM_HIGH = 3;
export const HEAD_BYTES = 16;
/** Blocks above this many times the needed size are replaced by smaller ones. */
const SPARE_FACTOR = 2;
/** Bytes that are digested in a step of a script, as a shift. */
const DIGESTED_SHIFT = 3;
/** Keeps a count of steps a small integer while nobody takes it. No command counts so many. */
export const STEPS_MASK = 0x7fff_ffff;
/** Hash in place of an element before the first one. */
const START_LOW = 0x13198a2e;
const START_HIGH = 0x03707344;

export class ListBlocks implements ValueKind {
  readonly rootBytes = (ROOT_HEADER_WORDS + 3) * 4;
  /** Steps of a script for the elements digested since `Lists.takeSteps`. */
  steps = 0;
  readonly #memory: Memory;
  /** Listpack for digests; callers have their own. */
  readonly #list = new Listpack();
  readonly #own = new Lanes();
  readonly #link = new Lanes();

  constructor(memory: Memory) {
    this.#memory = memory;
  }

  // Blocks. `words`: view of the memory segment; `root`: index of the root in it.

  before(block: Handle): Handle {
    return this.#memory.words[block >>> SEGMENT_SHIFT]![((block & UNIT_MASK) << 1) + BEFORE]!;
  }

  behind(block: Handle): Handle {
    return this.#memory.words[block >>> SEGMENT_SHIFT]![((block & UNIT_MASK) << 1) + BEHIND]!;
  }

  blockCount(words: Uint32Array, root: number): number {
    return words[root + BLOCKS]!;
  }

  /** Opens a block's listpack for reading, or for changes that fit. */
  open(block: Handle, list: Listpack): void {
    list.open(
      this.#memory.bytes[block >>> SEGMENT_SHIFT]!,
      ((block & UNIT_MASK) << 3) + HEAD_BYTES,
      this.#memory.usableBytes(block) - HEAD_BYTES,
    );
  }

  /** Adds a block with room for `bytes` of entries, after `behind` (0: as the first). */
  add(words: Uint32Array, root: number, behind: Handle, bytes: number): Handle {
    const memory = this.#memory;
    const block = memory.allocate(HEAD_BYTES + LISTPACK_EMPTY_BYTES + bytes);
    const own = memory.words[block >>> SEGMENT_SHIFT]!;
    own.fill(0, (block & UNIT_MASK) << 1, ((block & UNIT_MASK) << 1) + HEAD_BYTES / 4);
    writeEmptyListpack(memory.bytes[block >>> SEGMENT_SHIFT]!, ((block & UNIT_MASK) << 3) + HEAD_BYTES);
    const next = behind === 0 ? words[root + FIRST]! : this.behind(behind);
    this.#tie(words, root, behind, block);
    this.#tie(words, root, block, next);
    words[root + BLOCKS]!++;
    return block;
  }

  remove(words: Uint32Array, root: number, block: Handle): void {
    this.#tie(words, root, this.before(block), this.behind(block));
    words[root + BLOCKS]!--;
    this.#memory.free(block);
  }

  /** Makes room for a listpack of `bytes`. The block may move. */
  reserve(words: Uint32Array, root: number, block: Handle, bytes: number): Handle {
    return HEAD_BYTES + bytes <= this.#memory.usableBytes(block)
      ? block
      : this.#move(words, root, block, HEAD_BYTES + bytes);
  }

  /** Gives back much unused room. The block may move. */
  trim(words: Uint32Array, root: number, block: Handle): Handle {
    this.open(block, this.#list);
    const needed = HEAD_BYTES + this.#list.totalBytes;
    return this.#memory.usableBytes(block) > SPARE_FACTOR * this.#memory.roundUp(needed)
      ? this.#move(words, root, block, needed)
      : block;
  }

  /** Cuts out a chain of blocks, which stay linked. Returns its bytes. */
  cut(words: Uint32Array, root: number, first: Handle, last: Handle): number {
    const memory = this.#memory;
    let bytes = 0;
    for (let block = first; ; block = this.behind(block)) {
      this.open(block, this.#list);
      words[root + ROOT_COUNT] = words[root + ROOT_COUNT]! - this.#list.count;
      this.#addToSum(words, root, block, -1);
      words[root + BLOCKS]!--;
      bytes += memory.usableBytes(block);
      if (block === last) break;
    }
    this.#tie(words, root, this.before(first), this.behind(last));
    memory.keep(first, 0, HEAD_BYTES);
    memory.keep(last, 0, HEAD_BYTES);
    memory.words[first >>> SEGMENT_SHIFT]![((first & UNIT_MASK) << 1) + BEFORE] = 0;
    memory.words[last >>> SEGMENT_SHIFT]![((last & UNIT_MASK) << 1) + BEHIND] = 0;
    return bytes;
  }

  free(first: Handle): void {
    for (let block = first, next = 0; block !== 0; block = next) {
      next = this.behind(block);
      this.#memory.free(block);
    }
  }

  #tie(words: Uint32Array, root: number, a: Handle, b: Handle): void {
    const memory = this.#memory;
    memory.keep(a, 0, HEAD_BYTES);
    memory.keep(b, 0, HEAD_BYTES);
    if (a === 0) words[root + FIRST] = b;
    else memory.words[a >>> SEGMENT_SHIFT]![((a & UNIT_MASK) << 1) + BEHIND] = b;
    if (b === 0) words[root + LAST] = a;
    else memory.words[b >>> SEGMENT_SHIFT]![((b & UNIT_MASK) << 1) + BEFORE] = a;
  }

  #move(words: Uint32Array, root: number, block: Handle, bytes: number): Handle {
    const next = this.#copyBlock(block, bytes);
    this.#tie(words, root, this.before(block), next);
    this.#tie(words, root, next, this.behind(block));
    this.#memory.free(block);
    return next;
  }

  /** Copies a block to a new one of at least `bytes`. */
  #copyBlock(block: Handle, bytes: number): Handle {
    const memory = this.#memory;
    const next = memory.allocate(bytes);
    this.open(block, this.#list);
    const used = HEAD_BYTES + this.#list.totalBytes;
    copyWords(
      memory.words[block >>> SEGMENT_SHIFT]!,
      (block & UNIT_MASK) << 1,
      memory.words[next >>> SEGMENT_SHIFT]!,
      (next & UNIT_MASK) << 1,
      (used + 3) >>> 2,
    );
    return next;
  }

  // Digest. An element's hash includes its predecessor: around each change, update the element and its successor.

  /** Adds (sign 1) or subtracts (−1) the hash of the element at `p`. `p` 0: the first element of the next block. */
  digest(words: Uint32Array, root: number, block: Handle, p: number, sign: 1 | -1): void {
    if (p === 0) {
      const next = this.behind(block);
      if (next === 0) return;
      return this.digestFirst(words, root, next, sign);
    }
    // An element leaves the digest before it changes or goes.
    this.#memory.keep(block);
    const list = this.#list;
    this.open(block, list);
    let before = list.previous(p);
    if (before === 0 && this.before(block) !== 0) {
      this.open(this.before(block), list);
      before = list.last();
    }
    this.#digestEntry(before);
    const { low, high } = this.#own;
    this.open(block, list);
    this.#digestEntry(p);
    if (this.#memory.journal !== undefined) this.#report(this.#memory.journal.price, block, p, sign);
    this.#linkFrom(low, high);
    const own = this.#memory.words[block >>> SEGMENT_SHIFT]!;
    const at = (block & UNIT_MASK) << 1;
    own[at + SUM_LOW] = own[at + SUM_LOW]! + sign * this.#link.low;
    own[at + SUM_HIGH] = own[at + SUM_HIGH]! + sign * this.#link.high;
    words[root + ROOT_DIGEST_LOW] = words[root + ROOT_DIGEST_LOW]! + sign * this.#link.low;
    words[root + ROOT_DIGEST_HIGH] = words[root + ROOT_DIGEST_HIGH]! + sign * this.#link.high;
  }

  /** Reports a changed entry of the open block. Pops copy one block after the other, so each pays only for its entry. */
  #report(price: CopyPrice, block: Handle, p: number, sign: 1 | -1): void {
    const blockBytes = HEAD_BYTES + this.#list.totalBytes;
    const isEnd = this.before(block) === 0 || this.behind(block) === 0;
    price.add(sign > 0 ? 0 : isEnd ? this.#list.entryBytesAt(p) : blockBytes, blockBytes);
  }

  digestFirst(words: Uint32Array, root: number, block: Handle, sign: 1 | -1): void {
    this.open(block, this.#list);
    this.digest(words, root, block, this.#list.first(), sign);
  }

  #addToSum(words: Uint32Array, root: number, block: Handle, sign: 1 | -1): void {
    const own = this.#memory.words[block >>> SEGMENT_SHIFT]!;
    const at = (block & UNIT_MASK) << 1;
    words[root + ROOT_DIGEST_LOW] = words[root + ROOT_DIGEST_LOW]! + sign * own[at + SUM_LOW]!;
    words[root + ROOT_DIGEST_HIGH] = words[root + ROOT_DIGEST_HIGH]! + sign * own[at + SUM_HIGH]!;
  }

  /** Hashes an entry of the open listpack into `#own`. `p` 0: before the first element. */
  #digestEntry(p: number): void {
    const own = this.#own;
    if (p === 0) {
      own.seed(START_LOW, START_HIGH);
      return;
    }
    const list = this.#list;
    list.read(p);
    this.steps = (this.steps + 3 + ((list.valueEnd - list.valueStart) >>> DIGESTED_SHIFT)) & STEPS_MASK;
    own.seed(START_HIGH, START_LOW);
    own.text(list.valueBytes, list.valueStart, list.valueEnd);
  }

  /** Combines `#own` with the previous element's hash into `#link`. */
  #linkFrom(low: number, high: number): void {
    const link = this.#link;
    link.seed(low, high);
    link.word(this.#own.low);
    link.word(this.#own.high);
    link.close(2);
  }

  // Methods of ValueKind.

  smallBytes(): number {
    return 0;
  }

  *digestElements(words: Uint32Array, root: number, sum: Lanes): Generator<number> {
    const list = this.#list;
    let count = 0;
    let blocks = 0;
    this.#digestEntry(0);
    let { low, high } = this.#own;
    for (let link = words[root + FIRST]!; link !== 0;) {
      const block = this.#memory.old(link);
      link = this.behind(block);
      this.open(block, list);
      assert(list.count > 0, 'no block of a list is empty');
      for (let p = list.first(); p !== 0; p = list.next(p)) {
        this.#digestEntry(p);
        this.#linkFrom(low, high);
        ({ low, high } = this.#own);
        sum.seed(sum.low + this.#link.low, sum.high + this.#link.high);
        count++;
      }
      blocks++;
      yield list.totalBytes + list.count * DIGEST_ELEMENT_BYTES;
    }
    assert(
      count === words[root + ROOT_COUNT] && blocks === words[root + BLOCKS],
      () => `a list counts ${words[root + ROOT_COUNT]} of ${count} elements`,
    );
  }

  copy(sourceWords: Uint32Array, source: number, words: Uint32Array, root: number): void {
    for (let block = sourceWords[source + FIRST]!; block !== 0; block = this.behind(block)) {
      // A block's spare room depends on the node's history, and is not copied.
      this.open(block, this.#list);
      const next = this.#copyBlock(block, HEAD_BYTES + this.#list.totalBytes);
      this.#tie(words, root, words[root + LAST]!, next);
      this.#tie(words, root, next, 0);
      words[root + BLOCKS]!++;
    }
  }

  freeSome(words: Uint32Array, root: number, budget: number): number {
    let left = budget;
    for (let block = words[root + FIRST]!; block !== 0 && left > 0; block = words[root + FIRST]!) {
      words[root + FIRST] = this.behind(block);
      this.#memory.free(block);
      left--;
    }
    return left;
  }

  /** The cursor counts blocks checked so far. */
  evacuate(words: Uint32Array, root: number, cursor: number, budget: number): number {
    const from = cursor === EVACUATE_FROM_START ? 0 : cursor;
    let number = 0;
    let block = words[root + FIRST]!;
    for (; block !== 0 && number < from; block = this.behind(block)) number++;
    for (; block !== 0 && number < from + budget; number++) {
      const moved = this.#memory.isEvacuating(block)
        ? this.#move(words, root, block, this.#memory.usableBytes(block))
        : block;
      block = this.behind(moved);
    }
    return block === 0 ? 0 : number;
  }
}
