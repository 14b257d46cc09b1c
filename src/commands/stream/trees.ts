// Ordered trees of a stream: by id, by time, or by name like memcmp. They are B+trees (store/memory/btree.ts), each in
// TREE_WORDS words of its owner; one object works on all in turn.
import type { Memory } from '../../store/memory/allocator.ts';
import { BTreeCursor } from '../../store/memory/btree-cursor.ts';
import type { MemberOrder } from '../../store/memory/btree-nodes.ts';
import { BTree } from '../../store/memory/btree.ts';
import type { Handle } from '../../store/memory/segments.ts';
import { SEGMENT_SHIFT, UNIT_MASK } from '../../store/memory/segments.ts';
import { compareIds, copyId, type Id, newId } from './ids.ts';
import { NAME_LENGTH } from './layout.ts';

const SIZE = 2;
const NODES = 3;
const NO_BYTES = new Uint8Array(0);
const TWO_32 = 0x1_0000_0000;

/**
 * Finds a record, or the place of a tree, anew at each call. A reader of a pinned stream keeps these between slices.
 */
export type FindRecord = () => Handle;
export type FindTree = () => { readonly words: Uint32Array; readonly at: number };

/** Part that doesn't depend on the order. `words` and `at`: place of the tree. */
class Tree {
  protected readonly tree: BTree;
  readonly #cursor = new BTreeCursor();

  constructor(memory: Memory, order: MemberOrder) {
    this.tree = new BTree(memory, order);
  }

  size(words: Uint32Array, at: number): number {
    return words[at + SIZE]!;
  }

  nodes(words: Uint32Array, at: number): number {
    return words[at + NODES]!;
  }

  /** Returns the size of its nodes. */
  bytes(words: Uint32Array, at: number): number {
    this.tree.load(words, at);
    return this.tree.bytes;
  }

  /** Moves the cursor to a rank, or to no record. */
  seekRank(words: Uint32Array, at: number, rank: number, cursor: BTreeCursor): void {
    this.tree.load(words, at);
    this.tree.seek(cursor, rank);
  }

  /** Yields the records in their order. */
  *each(findTree: FindTree): Generator<FindRecord> {
    const first = findTree();
    for (let rank = 0, size = this.size(first.words, first.at); rank < size; rank++)
      yield () => {
        const { words, at } = findTree();
        this.seekRank(words, at, rank, this.#cursor);
        return this.#cursor.handle;
      };
  }

  /**
   * Frees nodes and, with `free`, their records. The tree is unusable afterwards. Returns the rest of the budget; 0:
   * not finished.
   */
  freeSome(words: Uint32Array, at: number, budget: number, free?: (handle: Handle) => void): number {
    if (words[at] === 0) return budget;
    this.tree.load(words, at);
    const left = this.tree.freeStep(budget, free);
    this.tree.save(words, at);
    return left;
  }

  /** Moves nodes on the way to `rank` out of segments to be emptied. */
  evacuate(words: Uint32Array, at: number, rank: number): void {
    this.tree.load(words, at);
    this.tree.evacuate(rank);
    this.tree.save(words, at);
  }
}

export const treeAt =
  (words: Uint32Array, at: number): FindTree =>
  () => ({ words, at });

/** Compares the id that a record begins with to `wanted`. */
const idOrder = (memory: Memory, wanted: Id): MemberOrder => ({
  compare: (handle) => compareIds(memory.words[handle >>> SEGMENT_SHIFT]!, (handle & UNIT_MASK) << 1, wanted, 0),
});

/** Tree by the id that a record begins with. */
export class IdTree extends Tree {
  /** Id to find. The B+tree's key is its milliseconds as a double, which rounds but keeps the order. */
  readonly #wanted: Uint32Array;

  constructor(memory: Memory, wanted = newId()) {
    super(memory, idOrder(memory, wanted));
    this.#wanted = wanted;
  }

  #want(id: Uint32Array, from: number): number {
    copyId(id, from, this.#wanted, 0);
    return id[from]! * TWO_32 + id[from + 1]!;
  }

  /** Requires a new id. */
  insert(words: Uint32Array, at: number, handle: Handle, id: Uint32Array, from: number): void {
    this.tree.load(words, at);
    this.tree.insert(this.#want(id, from), handle, NO_BYTES, 0, 0);
    this.tree.save(words, at);
  }

  /** Requires an existing id. */
  remove(words: Uint32Array, at: number, id: Uint32Array, from: number): void {
    this.tree.load(words, at);
    this.tree.remove(this.#want(id, from), NO_BYTES, 0, 0);
    this.tree.save(words, at);
  }

  /** Changes a record's handle. */
  replace(words: Uint32Array, at: number, handle: Handle, next: Handle, id: Uint32Array, from: number): void {
    this.tree.load(words, at);
    this.tree.replaceHandle(this.#want(id, from), handle, next, NO_BYTES, 0, 0);
  }

  /** Moves the cursor to the first record from this id on; `isBefore`: to the last one before it. */
  seek(words: Uint32Array, at: number, id: Uint32Array, from: number, isBefore: boolean, cursor: BTreeCursor): void {
    this.tree.load(words, at);
    this.tree.seekKey(cursor, this.#want(id, from), NO_BYTES, 0, 0, isBefore);
  }
}

/** Tree by a time, and then by the id that a record begins with. */
export class TimeTree extends Tree {
  readonly #memory: Memory;
  readonly #wanted: Id;

  constructor(memory: Memory, wanted = newId()) {
    super(memory, idOrder(memory, wanted));
    this.#memory = memory;
    this.#wanted = wanted;
  }

  #want(words: Uint32Array, at: number, handle: Handle): void {
    copyId(this.#memory.words[handle >>> SEGMENT_SHIFT]!, (handle & UNIT_MASK) << 1, this.#wanted, 0);
    this.tree.load(words, at);
  }

  insert(words: Uint32Array, at: number, handle: Handle, time: number): void {
    this.#want(words, at, handle);
    this.tree.insert(time, handle, NO_BYTES, 0, 0);
    this.tree.save(words, at);
  }

  remove(words: Uint32Array, at: number, handle: Handle, time: number): void {
    this.#want(words, at, handle);
    this.tree.remove(time, NO_BYTES, 0, 0);
    this.tree.save(words, at);
  }

  /** Returns the number of records before this one. */
  rank(words: Uint32Array, at: number, handle: Handle, time: number): number {
    this.#want(words, at, handle);
    return this.tree.rank(time, NO_BYTES, 0, 0);
  }

  countUpTo(words: Uint32Array, at: number, time: number): number {
    this.tree.load(words, at);
    return this.tree.countBelowScore(time, true);
  }
}

/** Tree by name, or by a score and then by name. Records have the name after `headWords` words. */
export class NameTree extends Tree {
  readonly #order: NameOrder;

  constructor(memory: Memory, headWords: number, order = new NameOrder(memory, headWords)) {
    super(memory, order);
    this.#order = order;
  }

  insert(
    words: Uint32Array,
    at: number,
    handle: Handle,
    bytes: Uint8Array,
    start: number,
    end: number,
    score = 0,
  ): void {
    this.tree.load(words, at);
    this.tree.insert(score, handle, bytes, start, end);
    this.tree.save(words, at);
  }

  remove(words: Uint32Array, at: number, bytes: Uint8Array, start: number, end: number, score = 0): void {
    this.tree.load(words, at);
    this.tree.remove(score, bytes, start, end);
    this.tree.save(words, at);
  }

  /** Returns 0 if there is none. */
  find(
    words: Uint32Array,
    at: number,
    bytes: Uint8Array,
    start: number,
    end: number,
    cursor: BTreeCursor,
    score = 0,
  ): Handle {
    this.tree.load(words, at);
    this.tree.seekKey(cursor, score, bytes, start, end, false);
    const isFound =
      cursor.valid && cursor.score === score && this.#order.compare(cursor.handle, bytes, start, end) === 0;
    return isFound ? cursor.handle : 0;
  }
}

class NameOrder implements MemberOrder {
  readonly #memory: Memory;
  readonly #headWords: number;

  constructor(memory: Memory, headWords: number) {
    this.#memory = memory;
    this.#headWords = headWords;
  }

  compare(handle: Handle, bytes: Uint8Array, start: number, end: number): number {
    const own = this.#memory.bytes[handle >>> SEGMENT_SHIFT]!;
    const word = (handle & UNIT_MASK) << 1;
    const length = this.#memory.words[handle >>> SEGMENT_SHIFT]![word + NAME_LENGTH]!;
    const stop = start + Math.min(length, end - start);
    for (let i = start, at = (word + this.#headWords) << 2; i < stop; i++, at++) {
      const difference = own[at]! - bytes[i]!;
      if (difference !== 0) return difference;
    }
    return length - (end - start);
  }
}
