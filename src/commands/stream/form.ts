// Storage of a stream, as laid out in layout.ts. entries.ts reads entries and streams.ts changes them.
//
// What must hold: the digest is the sum of a hash for the root's numbers and one for each entry, group, consumer,
// pending entry and receipt. An entry's hash includes its block's id: nodes with the same digest have the same blocks,
// on which trimming depends. Pending entries point to consumers, so neither moves; blocks do. A cold block is
// read where it is, and must be made hot (`warm`) before it changes. Hot: indexes typed arrays directly.
import { assertLocal } from '../../base/assert.ts';
import { MiB } from '../../base/limits.ts';
import { Lanes } from '../../store/keyspace/digest.ts';
import type { Handle } from '../../store/keyspace/types.ts';
import {
  COOLED_TO_END,
  DIGEST_ELEMENT_BYTES,
  EVACUATE_FROM_START,
  ROOT_COUNT,
  ROOT_DIGEST_HIGH,
  ROOT_DIGEST_LOW,
  type ValueKind,
} from '../../store/keyspace/value-kinds.ts';
import type { Memory } from '../../store/memory/allocator.ts';
import { BTreeCursor } from '../../store/memory/btree-cursor.ts';
import { copyInto, copyWords } from '../../store/memory/bytes.ts';
import { Listpack, LISTPACK_EMPTY_BYTES, writeEmptyListpack } from '../../store/memory/listpack.ts';
import { SEGMENT_SHIFT, UNIT_MASK } from '../../store/memory/segments.ts';
import type { ColdValues } from '../../store/tier/cold-values.ts';
import type { Stub } from '../../store/tier/stubs.ts';
import { COLD_BYTES_MIN } from '../../store/tier/tier.ts';
import { EntryCursor, skip } from './entries.ts';
import { GroupForm } from './group-form.ts';
import { copyId, type Id, ID_WORDS } from './ids.ts';
import {
  BLOCK_HEAD_BYTES,
  BLOCK_LAST_ID,
  BLOCK_LISTPACK,
  BLOCK_LIVE,
  BLOCK_STUB,
  BLOCK_SUM,
  BLOCKS,
  COLD_BLOCK_BYTES,
  GROUPS,
  IDMP_SECONDS,
  LAST_BLOCK,
  LENGTH,
  PRODUCERS,
  SAME_FIELDS,
  STREAM_WORDS,
} from './layout.ts';
import { ProducerForm } from './producer-form.ts';
import { IdTree, treeAt } from './trees.ts';

/** Fewest entries of a tree node: strides of this size reach every node. */
const NODE_STRIDE = 14;
/**
 * Time that expired receipts gather before the leader has them dropped: a busy stream then costs one record a second.
 */
const RECEIPTS_GATHER_MS = 1000;
/** Newest blocks of a stream in use that stay in memory, for the consumers that keep up. */
const HOT_BLOCKS = 64;
/** Blocks that one call of `coolParts` looks at. */
const COOLED_BLOCKS = 16;
/** Memory for the check of a snapshot: for the largest block, and for each pending entry, consumer or receipt. */
const CHECK_BLOCK_BYTES = 32 * MiB;
const CHECK_ATTACHED_BYTES = 160;
/** Memory of a journal's copy of a pending entry, a consumer or a receipt, with its shares in the trees. */
const COPIED_ATTACHED_BYTES = 256;

export class StreamForm implements ValueKind {
  readonly rootBytes = STREAM_WORDS * 4;
  readonly digestedBytes = IDMP_SECONDS * 4;
  readonly memory: Memory;
  readonly blocks: IdTree;
  readonly groups: GroupForm;
  readonly producers: ProducerForm;
  readonly #cursor = new BTreeCursor();
  readonly #list = new Listpack();
  readonly #entries: EntryCursor = new EntryCursor(this);
  readonly #lanes = new Lanes();
  readonly #cold: ColdValues | undefined;
  readonly #free = (block: Handle): void => {
    if (this.stubOf(block) !== 0) this.#cold!.drop(this.stubOf(block));
    this.memory.free(block);
  };

  /** `willExpire` is called when a stream gets receipts, which expire. */
  constructor(memory: Memory, willExpire: () => void, cold?: ColdValues) {
    this.memory = memory;
    this.#cold = cold;
    this.blocks = new IdTree(memory);
    this.groups = new GroupForm(memory);
    this.producers = new ProducerForm(memory, willExpire);
  }

  // Blocks. `words`: view of the memory segment; `root`: index of the root in it.

  /** Opens a block's listpack for reading, or for changes that fit. */
  open(block: Handle, list: Listpack): void {
    if (this.#cold !== undefined && this.stubOf(block) !== 0)
      return list.open(this.#cold.view(this.stubOf(block)), 0, 0);
    list.open(
      this.memory.bytes[block >>> SEGMENT_SHIFT]!,
      ((block & UNIT_MASK) << 3) + BLOCK_HEAD_BYTES,
      this.memory.usableBytes(block) - BLOCK_HEAD_BYTES,
    );
  }

  liveEntries(block: Handle): number {
    if (this.stubOf(block) !== 0) return this.groups.words(block)[this.groups.at(block) + BLOCK_LIVE]!;
    this.open(block, this.#list);
    return this.#list.integer(this.#list.first()).low;
  }

  /** Returns the id of a block's last entry, live or not. Valid until the next call. */
  lastIdOf(block: Handle): Id {
    if (this.stubOf(block) === 0) this.#entries.enterLast(block);
    else copyId(this.groups.words(block), this.groups.at(block) + BLOCK_LAST_ID, this.#entries.id, 0);
    return this.#entries.id;
  }

  /** Adds a block with room for `bytes` of entries, at the place of its id. */
  add(words: Uint32Array, root: number, id: Uint32Array, from: number, bytes: number): Handle {
    const block = this.memory.allocate(BLOCK_HEAD_BYTES + LISTPACK_EMPTY_BYTES + bytes);
    const own = this.memory.words[block >>> SEGMENT_SHIFT]!;
    const at = (block & UNIT_MASK) << 1;
    copyId(id, from, own, at);
    own[at + BLOCK_SUM] = 0;
    own[at + BLOCK_SUM + 1] = 0;
    writeEmptyListpack(this.memory.bytes[block >>> SEGMENT_SHIFT]!, (at << 2) + BLOCK_HEAD_BYTES);
    this.blocks.insert(words, root + BLOCKS, block, id, from);
    this.noteLast(words, root);
    return block;
  }

  /** Removes a block and its part of the digest. */
  remove(words: Uint32Array, root: number, block: Handle): void {
    const own = this.memory.words[block >>> SEGMENT_SHIFT]!;
    const at = (block & UNIT_MASK) << 1;
    words[root + ROOT_DIGEST_LOW] = words[root + ROOT_DIGEST_LOW]! - own[at + BLOCK_SUM]!;
    words[root + ROOT_DIGEST_HIGH] = words[root + ROOT_DIGEST_HIGH]! - own[at + BLOCK_SUM + 1]!;
    this.forget(words, root, block);
  }

  /** Removes a block, but leaves it in the digest. */
  forget(words: Uint32Array, root: number, block: Handle): void {
    this.blocks.remove(words, root + BLOCKS, this.memory.words[block >>> SEGMENT_SHIFT]!, (block & UNIT_MASK) << 1);
    this.#free(block);
    if (words[root + LAST_BLOCK] === block) this.noteLast(words, root);
  }

  noteLast(words: Uint32Array, root: number): void {
    this.blocks.seekRank(words, root + BLOCKS, this.blocks.size(words, root + BLOCKS) - 1, this.#cursor);
    words[root + LAST_BLOCK] = this.#cursor.valid ? this.#cursor.handle : 0;
  }

  /** Makes room for a listpack of `bytes`. The block may move. */
  reserve(words: Uint32Array, root: number, block: Handle, bytes: number): Handle {
    return BLOCK_HEAD_BYTES + bytes <= this.memory.usableBytes(block) && this.stubOf(block) === 0
      ? block
      : this.#move(words, root, block, BLOCK_HEAD_BYTES + bytes);
  }

  /** Gives back unused room. The block may move. */
  trim(words: Uint32Array, root: number, block: Handle): void {
    if (this.stubOf(block) !== 0) return;
    this.open(block, this.#list);
    const needed = BLOCK_HEAD_BYTES + this.#list.totalBytes;
    if (this.memory.usableBytes(block) > this.memory.roundUp(needed)) this.#move(words, root, block, needed);
  }

  #move(words: Uint32Array, root: number, block: Handle, bytes: number): Handle {
    return this.#replace(words, root, block, this.#copyBlock(this, block, bytes));
  }

  /** Puts `next` in the place of a block, and frees that. */
  #replace(words: Uint32Array, root: number, block: Handle, next: Handle): Handle {
    this.blocks.replace(
      words,
      root + BLOCKS,
      block,
      next,
      this.memory.words[next >>> SEGMENT_SHIFT]!,
      (next & UNIT_MASK) << 1,
    );
    if (words[root + LAST_BLOCK] === block) words[root + LAST_BLOCK] = next;
    this.#free(block);
    return next;
  }

  /** Copies a block, perhaps of another keyspace, to a new hot one of at least `bytes`. */
  #copyBlock(source: StreamForm, block: Handle, bytes: number): Handle {
    const list = this.#list;
    source.open(block, list);
    const next = this.#copyHead(source.memory, block, Math.max(bytes, BLOCK_HEAD_BYTES + list.totalBytes));
    const at = ((next & UNIT_MASK) << 3) + BLOCK_HEAD_BYTES;
    copyInto(list.bytes, list.start, list.start + list.totalBytes, this.memory.bytes[next >>> SEGMENT_SHIFT]!, at);
    return next;
  }

  /** Returns a new block of `bytes` with the id and the sum of this one. */
  #copyHead(source: Memory, block: Handle, bytes: number): Handle {
    const next = this.memory.allocate(bytes);
    const [from, to] = [source.words[block >>> SEGMENT_SHIFT]!, this.memory.words[next >>> SEGMENT_SHIFT]!];
    copyWords(from, (block & UNIT_MASK) << 1, to, (next & UNIT_MASK) << 1, BLOCK_LISTPACK);
    return next;
  }

  // Tier.

  /** Returns 0 for a hot block. */
  stubOf(block: Handle): Stub {
    const [own, at] = [this.memory.words[block >>> SEGMENT_SHIFT]!, (block & UNIT_MASK) << 1];
    return own[at + BLOCK_LISTPACK] === 0 ? own[at + BLOCK_STUB]! : 0;
  }

  /** Returns about as many bytes as the block takes when it is hot. */
  bytesOf(block: Handle): number {
    const stub = this.stubOf(block);
    return stub === 0 ? this.memory.usableBytes(block) : this.#cold!.lengthOf(stub);
  }

  /** Returns the block, which is hot from now on and may have moved. */
  warm(words: Uint32Array, root: number, block: Handle): Handle {
    return this.stubOf(block) === 0 ? block : this.#move(words, root, block, 0);
  }

  /** Moves a block to the tier, if it is worth it and the disk has room. */
  cool(words: Uint32Array, root: number, block: Handle): void {
    const { memory } = this;
    const cold = this.#cold!;
    const hotBytes = memory.usableBytes(block) - memory.roundUp(COLD_BLOCK_BYTES);
    if (this.stubOf(block) !== 0 || hotBytes < (cold.tier.coolsAll ? 0 : COLD_BYTES_MIN)) return;
    const list = this.#list;
    this.open(block, list);
    const stub = cold.put(list.bytes, list.start, list.start + list.totalBytes, hotBytes);
    if (stub === 0) return;
    const next = this.#copyHead(memory, block, COLD_BLOCK_BYTES);
    const [own, at] = [memory.words[next >>> SEGMENT_SHIFT]!, (next & UNIT_MASK) << 1];
    own[at + BLOCK_LISTPACK] = 0;
    own[at + BLOCK_STUB] = stub;
    own[at + BLOCK_LIVE] = this.liveEntries(block);
    copyId(this.lastIdOf(block), 0, own, at + BLOCK_LAST_ID);
    this.#replace(words, root, block, next);
  }

  /** The cursor is a block's rank. */
  coolParts(words: Uint32Array, root: number, cursor: number, isIdle: boolean): number {
    const end = this.blocks.size(words, root + BLOCKS) - (isIdle ? 0 : HOT_BLOCKS);
    const to = Math.min(end, cursor + COOLED_BLOCKS);
    const found: Handle[] = [];
    this.blocks.seekRank(words, root + BLOCKS, cursor, this.#cursor);
    for (let rank = cursor; rank < to; rank++, this.#cursor.next()) found.push(this.#cursor.handle);
    for (const block of found) this.cool(words, root, block);
    return to < end ? to : COOLED_TO_END;
  }

  /** The check drops each block as soon as it has its digest. */
  checkBytes(words: Uint32Array, root: number): number {
    return CHECK_BLOCK_BYTES + CHECK_ATTACHED_BYTES * (words[root + ROOT_COUNT]! - words[root + LENGTH]!);
  }

  // Digest.

  /** Adds (sign 1) or subtracts (−1) the root's numbers. Required around every change of them. */
  digestRoot(words: Uint32Array, root: number, sign: 1 | -1): void {
    this.#digestRoot(words, root);
    words[root + ROOT_DIGEST_LOW] = words[root + ROOT_DIGEST_LOW]! + sign * this.#lanes.low;
    words[root + ROOT_DIGEST_HIGH] = words[root + ROOT_DIGEST_HIGH]! + sign * this.#lanes.high;
  }

  #digestRoot(words: Uint32Array, root: number): void {
    const lanes = this.#lanes;
    lanes.seed(0x452821e6, 0x38d01377);
    for (let i = LENGTH; i < BLOCKS; i++) lanes.word(words[root + i]!);
    if (this.producers.isUsed(words, root)) for (let i = IDMP_SECONDS; i < PRODUCERS; i++) lanes.word(words[root + i]!);
    lanes.close(BLOCKS - LENGTH);
  }

  /** Adds or subtracts bytes of a block's listpack: an entry, or the shared fields. */
  digestBytes(words: Uint32Array, root: number, block: Handle, start: number, end: number, sign: 1 | -1): void {
    // An entry leaves the digest before it changes or goes.
    if (sign < 0) this.memory.keep(block);
    assertLocal(this.stubOf(block) === 0, 'a block is hot before it changes');
    this.#digestBytes(block, this.memory.bytes[block >>> SEGMENT_SHIFT]!, start, end);
    const { low, high } = this.#lanes;
    const own = this.memory.words[block >>> SEGMENT_SHIFT]!;
    const sum = ((block & UNIT_MASK) << 1) + BLOCK_SUM;
    // A listpack begins with its length.
    const blockBytes = BLOCK_HEAD_BYTES + own[((block & UNIT_MASK) << 1) + BLOCK_LISTPACK]!;
    this.memory.journal?.price.add(sign < 0 ? blockBytes : 0, blockBytes);
    own[sum] = own[sum]! + sign * low;
    own[sum + 1] = own[sum + 1]! + sign * high;
    words[root + ROOT_DIGEST_LOW] = words[root + ROOT_DIGEST_LOW]! + sign * low;
    words[root + ROOT_DIGEST_HIGH] = words[root + ROOT_DIGEST_HIGH]! + sign * high;
  }

  #digestBytes(block: Handle, bytes: Uint8Array, start: number, end: number): void {
    const lanes = this.#lanes;
    const own = this.memory.words[block >>> SEGMENT_SHIFT]!;
    const at = (block & UNIT_MASK) << 1;
    lanes.seed(0xbe5466cf, 0x34e90c6c);
    for (let i = 0; i < ID_WORDS; i++) lanes.word(own[at + i]!);
    lanes.text(bytes, start, end);
  }

  /** Adds a whole block that was read. */
  digestBlock(words: Uint32Array, root: number, block: Handle): void {
    this.#forEachPart(block, (start, end) => this.digestBytes(words, root, block, start, end, 1));
  }

  /** Visits the shared fields, then each entry. */
  #forEachPart(block: Handle, visit: (start: number, end: number) => void): void {
    const list = this.#list;
    this.open(block, list);
    const fieldsAt = list.after(list.after(list.first()));
    const shared = list.integer(fieldsAt).low;
    let p = skip(list, fieldsAt, shared + 2);
    visit(fieldsAt, p);
    while (p !== list.end) {
      const start = p;
      const isSame = (list.integer(p).low & SAME_FIELDS) !== 0;
      p = skip(list, p, 3);
      p = isSame ? skip(list, p, shared + 1) : skip(list, p, 2 * list.integer(p).low + 2);
      visit(start, p);
    }
  }

  *digestElements(words: Uint32Array, root: number, sum: Lanes): Generator<number> {
    const lanes = this.#lanes;
    this.#digestRoot(words, root);
    sum.seed(sum.low + lanes.low, sum.high + lanes.high);
    for (const findBlock of this.blocks.each(treeAt(words, root + BLOCKS))) {
      const block = findBlock();
      let bytes = 0;
      this.#forEachPart(block, (start, end) => {
        this.#digestBytes(block, this.#list.bytes, start, end);
        sum.seed(sum.low + lanes.low, sum.high + lanes.high);
        bytes += DIGEST_ELEMENT_BYTES + end - start;
      });
      yield bytes;
    }
    yield* this.groups.digestAll(words, root, sum);
    yield* this.producers.digestAll(words, root, sum);
  }

  // Methods of ValueKind.

  smallBytes(words: Uint32Array, root: number): number {
    return COPIED_ATTACHED_BYTES * (words[root + ROOT_COUNT]! - words[root + LENGTH]!);
  }

  blockCount(words: Uint32Array, root: number): number {
    return this.blocks.size(words, root + BLOCKS);
  }

  copy(sourceWords: Uint32Array, source: number, words: Uint32Array, root: number): void {
    this.copyFrom(this, sourceWords, source, words, root);
  }

  /** Copies from another keyspace's memory. */
  copyFrom(from: StreamForm, sourceWords: Uint32Array, source: number, words: Uint32Array, root: number): void {
    copyWords(sourceWords, source + LENGTH, words, root + LENGTH, BLOCKS - LENGTH);
    const cursor = new BTreeCursor();
    for (from.blocks.seekRank(sourceWords, source + BLOCKS, 0, cursor); cursor.valid; cursor.next()) {
      const block = this.#copyBlock(from, cursor.handle, 0);
      this.blocks.insert(
        words,
        root + BLOCKS,
        block,
        this.memory.words[block >>> SEGMENT_SHIFT]!,
        (block & UNIT_MASK) << 1,
      );
      // The copy of a cold stream might not fit in memory.
      if (this.#cold !== undefined && from.stubOf(cursor.handle) !== 0) this.cool(words, root, block);
    }
    this.noteLast(words, root);
    this.groups.copyAll(from.groups, sourceWords, source + GROUPS, words, root + GROUPS);
    this.producers.copyAll(from.producers, sourceWords, source, words, root);
  }

  hasRunOut(words: Uint32Array, root: number, nowMs: number): boolean {
    return this.producers.firstExpired(words, root, nowMs - RECEIPTS_GATHER_MS) !== 0;
  }

  freeSome(words: Uint32Array, root: number, budget: number): number {
    let left = this.groups.freeSome(words, root + GROUPS, budget);
    if (left > 0) left = this.producers.freeSome(words, root, left);
    return left === 0 ? 0 : this.blocks.freeSome(words, root + BLOCKS, left, this.#free);
  }

  /** The cursor is a block's rank. Groups and producers are not moved. */
  evacuate(words: Uint32Array, root: number, cursor: number, budget: number): number {
    const { blocks, memory } = this;
    const size = blocks.size(words, root + BLOCKS);
    const from = cursor === EVACUATE_FROM_START ? 0 : cursor;
    const to = Math.min(size, from + Math.ceil(budget / NODE_STRIDE) * NODE_STRIDE);
    for (let rank = from; rank < to; rank++) {
      if ((rank - from) % NODE_STRIDE === 0) blocks.evacuate(words, root + BLOCKS, rank);
      blocks.seekRank(words, root + BLOCKS, rank, this.#cursor);
      const block = this.#cursor.handle;
      if (memory.isEvacuating(block)) this.#evacuate(words, root, block);
    }
    return to < size ? to : 0;
  }

  #evacuate(words: Uint32Array, root: number, block: Handle): void {
    const { memory } = this;
    const bytes = memory.usableBytes(block);
    const next = memory.allocate(bytes);
    const [own, at] = [memory.words[block >>> SEGMENT_SHIFT]!, (block & UNIT_MASK) << 1];
    copyWords(own, at, memory.words[next >>> SEGMENT_SHIFT]!, (next & UNIT_MASK) << 1, bytes >>> 2);
    // A stub goes with the copy.
    own[at + BLOCK_STUB] = 0;
    this.#replace(words, root, block, next);
  }
}
