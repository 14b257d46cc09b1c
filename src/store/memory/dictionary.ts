// Hash table of records (linear-hash-table.ts) with a dense order of its members: the keys of a database, the fields of
// a hash. This file owns the blocks of both; the owner keeps seven words that locate them. Seven zeros are an empty
// dictionary.
//
// The dictionary uses three words of a record:
//   word 0  hash of the key, as in the table
//   word 1  position in the dense order; written by the dictionary
//   word 2  place and length of the key, the table's `descriptor`
// Words, from index `at` of `words`: 0–3 the table, 4–6 the order (handle-array.ts).
//
// What must hold: the order depends only on the sequence of inserts and removals (an insert appends; a removal moves
// the last member into the gap), never on the table. Reading changes nothing. Hot: indexes typed arrays directly.
import type { Memory } from './allocator.ts';
import { HANDLE_ARRAY_WORDS, HandleArray } from './handle-array.ts';
import { MEMBER_TABLE_WORDS, LinearHashTable } from './linear-hash-table.ts';
import type { Handle } from './segments.ts';
import { SEGMENT_SHIFT, UNIT_MASK } from './segments.ts';

export const RECORD_POSITION = 1;
export const RECORD_KEY = 2;
export const DICTIONARY_WORDS = MEMBER_TABLE_WORDS + HANDLE_ARRAY_WORDS;
const ORDER = MEMBER_TABLE_WORDS;

/** Operations on dictionaries; one object serves all. */
export class Dictionary {
  readonly #memory: Memory;
  readonly #table: LinearHashTable;
  readonly #order: HandleArray;

  constructor(memory: Memory) {
    this.#memory = memory;
    this.#table = new LinearHashTable(memory, RECORD_KEY);
    this.#order = new HandleArray(memory);
  }

  size(words: Uint32Array, at: number): number {
    return this.#order.length(words, at + ORDER);
  }

  /** Returns the member at `position`, 0 ≤ position < size. */
  at(words: Uint32Array, at: number, position: number): Handle {
    return this.#order.get(words, at + ORDER, position);
  }

  /** Returns the member with this key, or 0. */
  find(words: Uint32Array, at: number, hash: number, bytes: Uint8Array, start: number, end: number): Handle {
    return this.#table.find(words, at, hash, bytes, start, end);
  }

  /** Adds a record at the end of the order. No member may have the same key; the record's words 0 and 2 must be set. */
  insert(words: Uint32Array, at: number, handle: Handle): void {
    this.#setPosition(handle, this.#order.length(words, at + ORDER));
    this.#order.push(words, at + ORDER, handle);
    this.#table.insert(words, at, handle);
  }

  /**
   * First half of `insert`, for adding many records: adds the record to the order only. Until `settle`, only `append`,
   * `size` and `at` may be called.
   */
  append(words: Uint32Array, at: number, handle: Handle): void {
    this.#setPosition(handle, this.#order.length(words, at + ORDER));
    this.#order.push(words, at + ORDER, handle);
  }

  /** Second half of `insert`: adds the appended records to the table, in order. See `LinearHashTable.insertAll`. */
  settle(words: Uint32Array, at: number, handles: Uint32Array, count: number, expected: number): number {
    return this.#table.insertAll(words, at, handles, count, expected);
  }

  /** Gives back what `settle` prepared for records that did not come; call it after the last `settle`. */
  trim(words: Uint32Array, at: number): void {
    this.#table.trim(words, at);
  }

  /** Removes a member; the last member of the order takes its position. The caller frees the record. */
  remove(words: Uint32Array, at: number, handle: Handle): void {
    this.#table.remove(words, at, handle);
    const position = this.position(handle);
    const last = this.#order.pop(words, at + ORDER);
    if (last === handle) return;
    this.#order.set(words, at + ORDER, position, last);
    this.#setPosition(last, position);
  }

  /** Replaces the record `handle` by `next`, which has the same key. Both must be readable. */
  replace(words: Uint32Array, at: number, handle: Handle, next: Handle): void {
    this.#table.replace(words, at, handle, next);
    const position = this.position(handle);
    this.#order.set(words, at + ORDER, position, next);
    this.#setPosition(next, position);
  }

  position(handle: Handle): number {
    return this.#memory.words[handle >>> SEGMENT_SHIFT]![((handle & UNIT_MASK) << 1) + RECORD_POSITION]!;
  }

  /** Visits members' positions in the order of the table, which removals do not change: see `LinearHashTable.scan`. */
  scan(words: Uint32Array, at: number, from: number, count: number, visit?: (position: number) => void): number {
    return this.#table.scan(
      words,
      at,
      from,
      count,
      visit === undefined ? undefined : (handle) => visit(this.position(handle)),
    );
  }

  /**
   * Removes the last member from the order only, to free a whole dictionary. Then only this, `size`, `at` and
   * `freePages` may be called.
   */
  takeLast(words: Uint32Array, at: number): Handle {
    return this.#order.pop(words, at + ORDER);
  }

  /**
   * Frees about `budget` pages of a dictionary whose order is empty. Returns the budget left, at least 1 once all words
   * are zeros.
   */
  freePages(words: Uint32Array, at: number, budget: number): number {
    return this.#table.freeSome(words, at, budget);
  }

  /** Visits all blocks, the records too. */
  eachBlock(words: Uint32Array, at: number, visit: (block: Handle) => void): void {
    for (let position = this.size(words, at) - 1; position >= 0; position--) visit(this.at(words, at, position));
    this.#order.eachBlock(words, at + ORDER, visit);
    this.#table.eachBlock(words, at, visit);
  }

  /**
   * Moves blocks of table and order, not the records, out of segments being evacuated; all of them if called for every
   * position.
   */
  evacuate(words: Uint32Array, at: number, position: number): void {
    this.#order.evacuate(words, at + ORDER, position);
    this.#table.evacuate(words, at, position);
  }

  #setPosition(handle: Handle, position: number): void {
    this.#memory.keepForUndo(handle, 4 * RECORD_POSITION, 4 * RECORD_POSITION + 4);
    this.#memory.words[handle >>> SEGMENT_SHIFT]![((handle & UNIT_MASK) << 1) + RECORD_POSITION] = position;
  }
}
