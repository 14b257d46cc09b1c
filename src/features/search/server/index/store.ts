// Memory of an index, or of several (stores.ts), outside the heap and the keyspace, and the tables that are built in it.
// Hot: indexes typed arrays directly.
import { Memory } from '../../../../store/memory/allocator.ts';
import { BTreeCursor } from '../../../../store/memory/btree-cursor.ts';
import { BTree } from '../../../../store/memory/btree.ts';
import { type Handle, SEGMENT_SHIFT, UNIT_MASK } from '../../../../store/memory/segments.ts';
import type { Pace, Work } from '../pace.ts';
import { VectorMemory } from './vector-memory.ts';

/** Number of a document in its index, from 1 on. It is used again once the document is gone. */
export type Ordinal = number;

/** Price of a change of a tree, in units of Pace. */
export const TREE_UNITS = 60;
/** Nodes that are freed between two pauses. */
export const FREED_NODES = 64;
export const NO_BYTES = new Uint8Array(0);

/** Rule for which vector fields get cells. */
export interface CellPolicy {
  /** Returns the setting search-approximate. */
  readonly isOn: () => boolean;
  readonly exactVectorsMax: number;
}

export class Store {
  readonly memory = new Memory();
  readonly vectors = new VectorMemory();
  readonly pace: Pace;
  readonly cellPolicy: CellPolicy;
  /** Nothing may be read or freed any more. */
  isAbandoned = false;
  /** Estimate of the indexes' own objects. */
  heapBytes = 0;
  /** Sum of the indexes' `vacantBytes`. */
  vacantBytes = 0;

  constructor(pace: Pace, cellPolicy: CellPolicy) {
    this.cellPolicy = cellPolicy;
    this.pace = pace;
  }

  get usedBytes(): number {
    return this.memory.usedBytes + this.vectors.usedBytes + this.heapBytes;
  }

  /** Memory that the store takes beyond usedBytes. */
  get holeBytes(): number {
    return this.memory.holeBytes + this.vectors.holeBytes;
  }

  /** Memory that a new fill of the indexes would not need. */
  get wasteBytes(): number {
    return this.holeBytes + this.vacantBytes;
  }

  abandon(): void {
    this.isAbandoned = true;
    this.memory.abandon();
    this.vectors.abandon();
  }

  /** Frees a tree; `free` gets each of its entries. */
  *freeTree(tree: BTree, free?: (handle: Handle) => void): Work {
    while (tree.freeStep(FREED_NODES, free) === 0) if (this.pace.spend(4 * FREED_NODES)) yield;
  }
}

const PAGE_SHIFT = 7;
const PAGE_MASK = (1 << PAGE_SHIFT) - 1;
/** Units of 8 bytes in a row. */
const ROW_UNITS = 3;
const ZEROS = new Float64Array(ROW_UNITS);
const ZERO_WORDS = new Uint32Array(ZEROS.buffer);

/** A row of 24 bytes for each ordinal, all zeros at first. It grows by pages, so no change copies it. */
export class Rows {
  /** The open row begins at doubles[unit], and at words[2 * unit]. */
  words: Uint32Array = ZERO_WORDS;
  doubles: Float64Array = ZEROS;
  unit = 0;
  bytes = 0;
  readonly #store: Store;
  readonly #pages: Handle[] = [];

  constructor(store: Store) {
    this.#store = store;
  }

  /** Opens a row for reading. Returns the index of its first word. */
  open(ordinal: Ordinal): number {
    const page = this.#pages[ordinal >>> PAGE_SHIFT] ?? 0;
    const { memory } = this.#store;
    this.words = page === 0 ? ZERO_WORDS : memory.words[page >>> SEGMENT_SHIFT]!;
    this.doubles = page === 0 ? ZEROS : memory.doubles[page >>> SEGMENT_SHIFT]!;
    this.unit = page === 0 ? 0 : (page & UNIT_MASK) + (ordinal & PAGE_MASK) * ROW_UNITS;
    return 2 * this.unit;
  }

  /** Opens a row for writing. */
  make(ordinal: Ordinal): number {
    const pages = this.#pages;
    while (pages.length <= ordinal >>> PAGE_SHIFT) pages.push(0);
    if (pages[ordinal >>> PAGE_SHIFT] === 0) {
      const { memory } = this.#store;
      const page = (pages[ordinal >>> PAGE_SHIFT] = memory.allocate((8 * ROW_UNITS) << PAGE_SHIFT));
      this.bytes += (8 * ROW_UNITS) << PAGE_SHIFT;
      memory.doubles[page >>> SEGMENT_SHIFT]!.fill(0, page & UNIT_MASK, (page & UNIT_MASK) + (ROW_UNITS << PAGE_SHIFT));
    }
    return this.open(ordinal);
  }

  /** Frees all rows, and the block whose handle each has in this word. */
  *free(blockWord: number): Work {
    const { memory, pace } = this.#store;
    for (const [number, page] of this.#pages.entries()) {
      if (page === 0) continue;
      for (let i = 0; i <= PAGE_MASK; i++) {
        const word = this.open((number << PAGE_SHIFT) + i);
        if (this.words[word + blockWord] !== 0) memory.free(this.words[word + blockWord]!);
      }
      memory.free(page);
      if (pace.spend(4 * PAGE_MASK)) yield;
    }
  }
}

/** Entries with a key from `min` to `max`, both included. */
export interface Range {
  readonly postings: Postings;
  readonly min: number;
  readonly max: number;
}

/** The tree's member is the id itself, which is passed in place of a position in bytes. */
const BY_ID = { compare: (entry: number, _bytes: Uint8Array, id: number): number => entry - id };
const cursor = new BTreeCursor();

/** Ordered set of pairs: a number, and an id of 32 bits such as an ordinal. */
export class Postings {
  readonly #store: Store;
  readonly #tree: BTree;

  constructor(store: Store) {
    this.#store = store;
    this.#tree = new BTree(store.memory, BY_ID);
  }

  get size(): number {
    return this.#tree.size;
  }

  get bytes(): number {
    return this.#tree.bytes;
  }

  /** The pair must be absent. */
  add(key: number, id: number): void {
    this.#tree.insert(key, id, NO_BYTES, id, 0);
  }

  /** The pair must be there. */
  remove(key: number, id: number): void {
    this.#tree.remove(key, NO_BYTES, id, 0);
  }

  has(key: number, id: number): boolean {
    const found = this.seek(key, id);
    return found.valid && found.score === key && found.handle === id;
  }

  count(min: number, max: number): number {
    return Math.max(0, this.#tree.countBelowScore(max, true) - this.#tree.countBelowScore(min, false));
  }

  /** Returns a cursor on the first pair from this one on. It is valid until the next call on any Postings. */
  seek(key: number, id: number): BTreeCursor {
    this.#tree.seekKey(cursor, key, NO_BYTES, id, 0, false);
    return cursor;
  }

  free(): Work {
    return this.#store.freeTree(this.#tree);
  }
}

/** Goes through the ids of a range in batches. Pairs may come and go between two of them. */
export class RangeReader {
  readonly ids = new Array<number>();
  readonly #range: Range;
  #key: number;
  #id = 0;
  #isOver = false;

  constructor(range: Range) {
    this.#range = range;
    this.#key = range.min;
  }

  /** Fills `ids`. Returns false at the end. */
  next(): boolean {
    const { ids } = this;
    const { postings, max } = this.#range;
    ids.length = 0;
    if (this.#isOver) return false;
    const at = postings.seek(this.#key, this.#id);
    for (; at.valid && at.score <= max && ids.length < 256; at.next()) ids.push(at.handle);
    this.#isOver = !at.valid || at.score > max;
    if (!this.#isOver) [this.#key, this.#id] = [at.score, at.handle];
    return ids.length > 0;
  }
}
