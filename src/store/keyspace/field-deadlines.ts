// Deadlines of a hash's fields: a binary heap of the fields' records, the earliest deadline first. Owns the heap's
// blocks; the owner keeps three words that locate them (store/memory/handle-array.ts), and each record holds its place
// in the heap.
//
// What must hold: the first field depends only on the fields, never on their history: fields are ordered by deadline,
// then by their bytes. Hot: indexes typed arrays directly.
import type { Memory } from '../memory/allocator.ts';
import { HANDLE_ARRAY_WORDS, HandleArray } from '../memory/handle-array.ts';
import { SEGMENT_SHIFT, UNIT_MASK } from '../memory/segments.ts';
import { DATED_HEAD_BYTES, deadlineOf, fieldAt, fieldLength, placeOf, setPlace } from './field-record.ts';
import type { Handle } from './types.ts';

export const FIELD_DEADLINES_WORDS = HANDLE_ARRAY_WORDS;

export class FieldDeadlines {
  readonly #memory: Memory;
  readonly #heap: HandleArray;

  constructor(memory: Memory) {
    this.#memory = memory;
    this.#heap = new HandleArray(memory);
  }

  size(words: Uint32Array, at: number): number {
    return this.#heap.length(words, at);
  }

  /** Returns the field with the earliest deadline, or 0. */
  first(words: Uint32Array, at: number): Handle {
    return this.size(words, at) === 0 ? 0 : this.#heap.get(words, at, 0);
  }

  at(words: Uint32Array, at: number, place: number): Handle {
    return this.#heap.get(words, at, place);
  }

  deadline(record: Handle): number {
    return deadlineOf(this.#memory.words[record >>> SEGMENT_SHIFT]!, (record & UNIT_MASK) << 1);
  }

  /** Adds a record. Its field and deadline must be written. */
  add(words: Uint32Array, at: number, record: Handle): void {
    this.#heap.push(words, at, record);
    this.#rise(words, at, record, this.size(words, at) - 1);
  }

  /** Adds a record at the end, in the place that the record already holds; for copying a heap in order. */
  append(words: Uint32Array, at: number, record: Handle): void {
    this.#heap.push(words, at, record);
  }

  remove(words: Uint32Array, at: number, record: Handle): void {
    const place = this.#place(record);
    const last = this.#heap.pop(words, at);
    if (last === record) return;
    this.#sink(words, at, last, place);
    this.#rise(words, at, last, this.#place(last));
  }

  /** Replaces a record by another one of the same field and deadline. */
  replace(words: Uint32Array, at: number, record: Handle, next: Handle): void {
    this.#heap.set(words, at, this.#place(record), next);
  }

  clear(words: Uint32Array, at: number): void {
    this.#heap.clear(words, at);
  }

  /** Moves the heap's blocks out of segments being evacuated; a call for every record moves all of them. */
  evacuate(words: Uint32Array, at: number, record: Handle): void {
    this.#heap.evacuate(words, at, this.#place(record));
  }

  /** Returns how many fields' deadlines have passed. */
  countBefore(words: Uint32Array, at: number, nowMs: number, place = 0): number {
    if (!this.#isBefore(words, at, nowMs, place)) return 0;
    return 1 + this.countBefore(words, at, nowMs, 2 * place + 1) + this.countBefore(words, at, nowMs, 2 * place + 2);
  }

  /** True if the deadlines of all fields in the heap have passed. */
  areAllBefore(words: Uint32Array, at: number, nowMs: number, place = 0): boolean {
    if (place >= this.size(words, at)) return true;
    if (!this.#isBefore(words, at, nowMs, place)) return false;
    return this.areAllBefore(words, at, nowMs, 2 * place + 1) && this.areAllBefore(words, at, nowMs, 2 * place + 2);
  }

  #isBefore(words: Uint32Array, at: number, nowMs: number, place: number): boolean {
    return place < this.size(words, at) && this.deadline(this.#heap.get(words, at, place)) < nowMs;
  }

  #rise(words: Uint32Array, at: number, record: Handle, from: number): void {
    let place = from;
    while (place > 0) {
      const above = (place - 1) >>> 1;
      const other = this.#heap.get(words, at, above);
      if (!this.#isFirst(record, other)) break;
      this.#put(words, at, other, place);
      place = above;
    }
    this.#put(words, at, record, place);
  }

  #sink(words: Uint32Array, at: number, record: Handle, from: number): void {
    const size = this.size(words, at);
    let place = from;
    for (;;) {
      let below = 2 * place + 1;
      if (below >= size) break;
      let other = this.#heap.get(words, at, below);
      if (below + 1 < size) {
        const right = this.#heap.get(words, at, below + 1);
        if (this.#isFirst(right, other)) {
          other = right;
          below++;
        }
      }
      if (!this.#isFirst(other, record)) break;
      this.#put(words, at, other, place);
      place = below;
    }
    this.#put(words, at, record, place);
  }

  #put(words: Uint32Array, at: number, record: Handle, place: number): void {
    this.#heap.set(words, at, place, record);
    this.#memory.keepForUndo(record, 0, DATED_HEAD_BYTES);
    setPlace(this.#memory.words[record >>> SEGMENT_SHIFT]!, (record & UNIT_MASK) << 1, place);
  }

  #place(record: Handle): number {
    return placeOf(this.#memory.words[record >>> SEGMENT_SHIFT]!, (record & UNIT_MASK) << 1);
  }

  #isFirst(a: Handle, b: Handle): boolean {
    const { words, bytes } = this.#memory;
    const [aWords, aWord] = [words[a >>> SEGMENT_SHIFT]!, (a & UNIT_MASK) << 1];
    const [bWords, bWord] = [words[b >>> SEGMENT_SHIFT]!, (b & UNIT_MASK) << 1];
    const difference = deadlineOf(aWords, aWord) - deadlineOf(bWords, bWord);
    if (difference !== 0) return difference < 0;
    const [aBytes, aAt, aLength] = [bytes[a >>> SEGMENT_SHIFT]!, fieldAt(aWords, aWord), fieldLength(aWords, aWord)];
    const [bBytes, bAt, bLength] = [bytes[b >>> SEGMENT_SHIFT]!, fieldAt(bWords, bWord), fieldLength(bWords, bWord)];
    const length = Math.min(aLength, bLength);
    for (let i = 0; i < length; i++)
      if (aBytes[aAt + i] !== bBytes[bAt + i]) return aBytes[aAt + i]! < bBytes[bAt + i]!;
    return aLength < bLength;
  }
}
