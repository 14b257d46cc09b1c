// Lists of the documents that have a term, with its frequency in each. A list is cut into windows of consecutive
// ordinals, so a change moves a few KiB at most, and a search merges many lists one window at a time. Hot: indexes typed
// arrays directly.
//
// A posting is one word: the ordinal's offset in its window, above the frequency.
// An entry has two words: its window, above the number of its postings less one; and the only posting, or the handle of
// a block that has them in order.
// A list is four words of its owner's record, all zeros at first: the number of postings, the number of
// entries, and the only entry, or the handle of a block that has them in order.
import type { Memory } from '../../../../store/memory/allocator.ts';
import { copyWords } from '../../../../store/memory/bytes.ts';
import { type Handle, SEGMENT_SHIFT, UNIT_MASK } from '../../../../store/memory/segments.ts';
import type { Ordinal } from './store.ts';

export const WINDOW_SHIFT = 12;
export const WINDOW_SIZE = 1 << WINDOW_SHIFT;
export const WINDOW_MASK = WINDOW_SIZE - 1;
/** A posting has 31 bits, so that V8 keeps it a small integer. A term counts up to half a million times in a field. */
export const FREQUENCY_BITS = 31 - WINDOW_SHIFT;
export const FREQUENCY_MAX = (1 << FREQUENCY_BITS) - 1;
export const LIST_WORDS = 4;

const [POSTINGS, ENTRIES, FIRST_ENTRY] = [0, 1, 2];
const ENTRY_WORDS = 2;
/** Most words that a loop moves faster than a native call. */
const LOOP_WORDS_MAX = 16;

/** Returns the size of the block for this many words: a power of two, or half as much again. */
function roomFor(words: number): number {
  const step = words <= 4 ? 2 : 1 << (30 - Math.clz32(words - 1));
  return (words + step - 1) & -step;
}

function move(words: Uint32Array, to: number, from: number, count: number): void {
  if (count > LOOP_WORDS_MAX) words.copyWithin(to, from, from + count);
  else if (to < from) for (let i = 0; i < count; i++) words[to + i] = words[from + i]!;
  else for (let i = count - 1; i >= 0; i--) words[to + i] = words[from + i]!;
}

/** Operations on the lists of one field. */
export class PostingLists {
  /** `seek` leaves the postings that it has found in words[from, to), until the next call. */
  words: Uint32Array = new Uint32Array(0);
  from = 0;
  to = 0;
  /** Number of postings in all lists, and the bytes of their blocks. */
  size = 0;
  bytes = 0;
  readonly #memory: Memory;
  /** Word of a record at which its list begins. */
  readonly #offset: number;

  constructor(memory: Memory, offset: number) {
    this.#memory = memory;
    this.#offset = offset;
  }

  /** Returns the number of documents in a list. */
  count(record: Handle): number {
    return this.#memory.words[record >>> SEGMENT_SHIFT]![this.#headOf(record) + POSTINGS]!;
  }

  /** Opens the first window from this one on that has postings. Returns that window, or −1. */
  seek(record: Handle, window: number): number {
    const own = this.#memory.words[record >>> SEGMENT_SHIFT]!;
    const head = this.#headOf(record);
    const entries = own[head + ENTRIES]!;
    const place = this.#find(own, head + FIRST_ENTRY, entries, ENTRY_WORDS, window << WINDOW_SHIFT);
    if (place === entries) return -1;
    const entry = this.from + place * ENTRY_WORDS;
    const label = this.words[entry]!;
    this.#open(this.words, entry + 1, (label & WINDOW_MASK) + 1);
    this.to = this.from + (label & WINDOW_MASK) + 1;
    return label >>> WINDOW_SHIFT;
  }

  /** The list must not have the document. */
  add(record: Handle, ordinal: Ordinal, frequency: number): void {
    const own = this.#memory.words[record >>> SEGMENT_SHIFT]!;
    const head = this.#headOf(record);
    const entries = own[head + ENTRIES]!;
    const first = ordinal & ~WINDOW_MASK;
    const posting = ((ordinal & WINDOW_MASK) << FREQUENCY_BITS) | Math.min(frequency, FREQUENCY_MAX);
    const place = this.#find(own, head + FIRST_ENTRY, entries, ENTRY_WORDS, first);
    const { words } = this;
    const entry = this.from + place * ENTRY_WORDS;
    if (place < entries && (words[entry]! & ~WINDOW_MASK) === first) {
      const count = (words[entry]!++ & WINDOW_MASK) + 1;
      const at = this.#insert(words, entry + 1, count, 1, this.#find(words, entry + 1, count, 1, posting));
      this.words[at] = posting;
    } else {
      const at = this.#insert(own, head + FIRST_ENTRY, own[head + ENTRIES]!++, ENTRY_WORDS, place);
      this.words[at] = first;
      this.words[at + 1] = posting;
    }
    own[head + POSTINGS]!++;
    this.size++;
  }

  /** The list must have the document. */
  remove(record: Handle, ordinal: Ordinal): void {
    const own = this.#memory.words[record >>> SEGMENT_SHIFT]!;
    const head = this.#headOf(record);
    const place = this.#find(own, head + FIRST_ENTRY, own[head + ENTRIES]!, ENTRY_WORDS, ordinal & ~WINDOW_MASK);
    const { words } = this;
    const entry = this.from + place * ENTRY_WORDS;
    const count = (words[entry]! & WINDOW_MASK) + 1;
    if (count === 1) this.#delete(own, head + FIRST_ENTRY, own[head + ENTRIES]!--, ENTRY_WORDS, place);
    else {
      const least = (ordinal & WINDOW_MASK) << FREQUENCY_BITS;
      this.#delete(words, entry + 1, count, 1, this.#find(words, entry + 1, count, 1, least));
      words[entry]!--;
    }
    own[head + POSTINGS]!--;
    this.size--;
  }

  /** Frees the blocks of a list that has no further use. Returns the number of its entries. */
  free(record: Handle): number {
    const own = this.#memory.words[record >>> SEGMENT_SHIFT]!;
    const head = this.#headOf(record);
    const entries = own[head + ENTRIES]!;
    this.#open(own, head + FIRST_ENTRY, entries);
    for (let i = 0, at = this.from; i < entries; i++, at += ENTRY_WORDS)
      if ((this.words[at]! & WINDOW_MASK) > 0) this.#memory.free(this.words[at + 1]!);
    if (entries > 1) this.#memory.free(own[head + FIRST_ENTRY]!);
    return entries;
  }

  #headOf(record: Handle): number {
    return ((record & UNIT_MASK) << 1) + this.#offset;
  }

  // Entries and postings both form arrays of `count` items of `width` words. owner[at] has the only item, or the block.

  #open(owner: Uint32Array, at: number, count: number): void {
    this.words = count <= 1 ? owner : this.#memory.words[owner[at]! >>> SEGMENT_SHIFT]!;
    this.from = count <= 1 ? at : (owner[at]! & UNIT_MASK) << 1;
  }

  /** Opens an array, and returns the number of its items whose first word is below `least`. */
  #find(owner: Uint32Array, at: number, count: number, width: number, least: number): number {
    this.#open(owner, at, count);
    const { from, words } = this;
    // New documents mostly have the highest ordinal, so the end is tried first.
    if (count === 0 || words[from + (count - 1) * width]! < least) return count;
    if (count === 1 || words[from + (count - 2) * width]! < least) return count - 1;
    let low = 0;
    for (let high = count - 2; low < high;) {
      const middle = (low + high) >>> 1;
      if (words[from + middle * width]! < least) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Makes room for an item in the open array. Returns its index in `words`. */
  #insert(owner: Uint32Array, at: number, count: number, width: number, place: number): number {
    if (count === 1 || (count > 1 && roomFor(count * width) === count * width))
      this.#resize(owner, at, count, count + 1, width);
    const gap = this.from + place * width;
    move(this.words, gap + width, gap, (count - place) * width);
    return gap;
  }

  /** Takes an item out of the open array. */
  #delete(owner: Uint32Array, at: number, count: number, width: number, place: number): void {
    const left = count - 1;
    const gap = this.from + place * width;
    move(this.words, gap, gap + width, (left - place) * width);
    if (left === 1 || (left > 1 && roomFor(left * width) === left * width)) this.#resize(owner, at, count, left, width);
  }

  /** Moves the open array to the place for its new number of items. */
  #resize(owner: Uint32Array, at: number, oldCount: number, count: number, width: number): void {
    const memory = this.#memory;
    const { from, words } = this;
    const old = owner[at]!;
    const kept = Math.min(oldCount, count) * width;
    if (count === 1) copyWords(words, from, owner, at, kept);
    else {
      const block = memory.allocate(4 * roomFor(count * width));
      copyWords(words, from, memory.words[block >>> SEGMENT_SHIFT]!, (block & UNIT_MASK) << 1, kept);
      owner[at] = block;
      this.bytes += 4 * roomFor(count * width);
    }
    if (oldCount > 1) {
      memory.free(old);
      this.bytes -= 4 * roomFor(oldCount * width);
    }
    this.#open(owner, at, count);
  }
}
