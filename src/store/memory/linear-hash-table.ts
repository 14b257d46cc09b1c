// Hash table of records, stored whole in Memory: the keys of a database, the fields of a hash, the members of a sorted
// set. This file owns the table's pages; the owner keeps four words that locate them. Four zeros are an empty table.
//
// The table reads two words of a record:
//   word 0  hash of the key
//   word d  (`descriptor`, set by the owner) bits 0–3: word of the record at which the key's bytes begin; bits 4–15:
//           length of the key, or 0xfff if the length is in the word before the key; the other bits are the owner's
//
// Linear hashing (Litwin 1980): with n pages, 2^k ≤ n < 2^(k+1), the low k+1 bits of a hash are its page's number; if
// that page does not exist yet, the low k bits are. Page n − 2^k is split next, in two by bit k. The table grows and
// shrinks by a page at a time: no change costs more than a few pages, the table is never rebuilt, and idle time has
// nothing to do. Litwin's pages overflow into chains; here a page is a block that grows, so most pages are nearly full.
//
// Words, from index `at` of `words`: 0 members, 1–3 the pages (handle-array.ts).
// Page: word 0 is members | places << 16; then a tag a place, the upper 8 bits of the hash; then a word a place, the
// record's handle. The number of places is a multiple of 4, and used places come first. A search compares four tags at
// a time.
//
// What must hold: each member is in the page of its hash, once. Reading changes nothing. Hot: indexes typed arrays
// directly.
import { assertLocal as assert } from '../../base/assert.ts';
import type { Memory } from './allocator.ts';
import { copyWords } from './bytes.ts';
import { HANDLE_ARRAY_WORDS, HandleArray } from './handle-array.ts';
import type { Handle } from './segments.ts';
import { SEGMENT_SHIFT, SEGMENT_WORDS_MASK, UNIT_MASK } from './segments.ts';

export const RECORD_HASH = 0;
export const KEY_WORD_MASK = 0xf;
export const KEY_LENGTH_SHIFT = 4;
export const KEY_LENGTH_LONG = 0xfff;

export const MEMBER_TABLE_WORDS = 1 + HANDLE_ARRAY_WORDS;
const SIZE = 0;
const PAGES = 1;

/** Average members a page above which a page is split, and below which two are joined. */
const MEMBERS_GROW = 24;
const MEMBERS_SHRINK = 8;
/**
 * Most expected members to prepare pages for, as a multiple of the present ones: the expected number may be wrong, and
 * splitting small pages is cheap.
 */
const AHEAD = 16;
/** Most pages split ahead in one `insertAll`. */
const AHEAD_PAGES_MAX = 512;
/**
 * Share of the expected members a page that new pages have places for. Hashes spread unevenly: most pages then grow a
 * little, and few have too many places.
 */
const AHEAD_ROOM_SHARE = 0.8;
const AHEAD_ROOM_MAX = 31;
/** Most records in one `insertAll`: enough for their cache misses to overlap, few enough to stay in the cache. */
export const INSERT_BATCH_MAX = 256;
/** Bits of a page's number by which `insertMany` sorts. */
const ORDER_BITS = 11;
/** Words of a cache line. */
const LINE_WORDS = 16;
const COUNT_MASK = 0xffff;
const PLACES_SHIFT = 16;
const PLACES_MIN = 4;
/** Most places of a page, which are counted in 16 bits. A keyed hash never comes near. */
const PLACES_MAX = 0xfffc;

export class LinearHashTable {
  readonly #memory: Memory;
  readonly #pages: HandleArray;
  readonly #descriptor: number;
  /** Pages that `insertAll` is about to read. */
  readonly #touched = new Uint32Array(INSERT_BATCH_MAX);

  /** `descriptor`: word of a record that locates its key. */
  constructor(memory: Memory, descriptor: number) {
    this.#memory = memory;
    this.#pages = new HandleArray(memory);
    this.#descriptor = descriptor;
  }

  size(words: Uint32Array, at: number): number {
    return words[at + SIZE]!;
  }

  /** Returns the member with this key, or 0. */
  find(words: Uint32Array, at: number, hash: number, bytes: Uint8Array, start: number, end: number): Handle {
    const pages = words[at + PAGES]!;
    if (pages === 0) return 0;
    return this.#search(this.#pages.get(words, at + PAGES, pageNumber(hash, pages)), hash, bytes, start, end);
  }

  /** Adds a record whose key must not be a member's. */
  insert(words: Uint32Array, at: number, handle: Handle): void {
    const hash = this.#hash(handle);
    if (words[at + PAGES] === 0) this.#pages.push(words, at + PAGES, this.#newPage(PLACES_MIN));
    const number = pageNumber(hash, words[at + PAGES]!);
    this.#add(words, at, number, this.#pages.get(words, at + PAGES, number), hash, handle);
  }

  /**
   * Adds records in order until one has a member's key; returns how many were added. Faster than `find` and `insert`,
   * since cache misses overlap. `expected` is a guess of the final number of members, for which pages are split ahead.
   * Call `trim` at the end.
   */
  insertAll(words: Uint32Array, at: number, handles: Uint32Array, count: number, expected: number): number {
    const { words: all, bytes } = this.#memory;
    if (words[at + PAGES] === 0) this.#pages.push(words, at + PAGES, this.#newPage(PLACES_MIN));
    this.#splitAhead(words, at, expected);
    this.#touch(words, at, handles, count);
    for (let i = 0; i < count; i++) {
      const handle = handles[i]!;
      const own = all[handle >>> SEGMENT_SHIFT]!;
      const word = (handle & UNIT_MASK) << 1;
      const hash = own[word + RECORD_HASH]! | 0;
      const keyWord = word + (own[word + this.#descriptor]! & KEY_WORD_MASK);
      let length = (own[word + this.#descriptor]! >>> KEY_LENGTH_SHIFT) & KEY_LENGTH_LONG;
      if (length === KEY_LENGTH_LONG) length = own[keyWord - 1]!;
      const start = keyWord << 2;
      const number = pageNumber(hash, words[at + PAGES]!);
      const page = this.#pages.get(words, at + PAGES, number);
      if (this.#search(page, hash, bytes[handle >>> SEGMENT_SHIFT]!, start, start + length) !== 0) return i;
      this.#add(words, at, number, page, hash, handle);
    }
    return count;
  }

  /**
   * Does what `insertAll` does for any number of records, in the order of their pages. Pages lie in memory roughly in
   * that order, so in a large table this saves most misses of the TLB. Returns false if a key is there twice.
   */
  insertMany(words: Uint32Array, at: number, handles: Uint32Array, expected: number): boolean {
    const ordered = handles.length > INSERT_BATCH_MAX ? this.#byPage(handles, words[at + PAGES]!) : handles;
    for (let from = 0; from < ordered.length; from += INSERT_BATCH_MAX) {
      const batch = ordered.subarray(from, from + INSERT_BATCH_MAX);
      if (this.insertAll(words, at, batch, batch.length, expected) < batch.length) return false;
    }
    return true;
  }

  /** Sorts records by the upper bits of their pages' numbers: a counting sort. */
  #byPage(handles: Uint32Array, pages: number): Uint32Array {
    if (pages <= 1 << ORDER_BITS) return handles;
    const shift = 32 - Math.clz32(pages) - ORDER_BITS;
    const groups = new Uint16Array(handles.length);
    const starts = new Uint32Array((1 << ORDER_BITS) + 1);
    for (let i = 0; i < handles.length; i++) {
      groups[i] = pageNumber(this.#hash(handles[i]!), pages) >>> shift;
      starts[groups[i]! + 1]!++;
    }
    for (let group = 1; group < starts.length; group++) starts[group]! += starts[group - 1]!;
    const ordered = new Uint32Array(handles.length);
    for (let i = 0; i < handles.length; i++) ordered[starts[groups[i]!]!++] = handles[i]!;
    return ordered;
  }

  /** Joins pages that were split ahead for members that did not come. */
  trim(words: Uint32Array, at: number): void {
    while (words[at + PAGES]! > 1 && words[at + SIZE]! < words[at + PAGES]! * MEMBERS_SHRINK) this.#join(words, at);
  }

  /** Removes a member. The caller frees the record. */
  remove(words: Uint32Array, at: number, handle: Handle): void {
    const number = pageNumber(this.#hash(handle), words[at + PAGES]!);
    const page = this.#pages.get(words, at + PAGES, number);
    const place = this.#placeOf(page, handle);
    const own = this.#memory.wordsToChange(page);
    const word = (page & UNIT_MASK) << 1;
    const places = own[word]! >>> PLACES_SHIFT;
    const last = (own[word]! & COUNT_MASK) - 1;
    const handles = word + 1 + (places >>> 2);
    const tags = this.#memory.bytes[page >>> SEGMENT_SHIFT]!;
    tags[((word + 1) << 2) + place] = tags[((word + 1) << 2) + last]!;
    own[handles + place] = own[handles + last]!;
    own[word]!--;
    const size = words[at + SIZE]! - 1;
    words[at + SIZE] = size;
    if (size === 0) this.#memory.free(this.#pages.pop(words, at + PAGES));
    else if (places > 2 * placesFor(last))
      this.#pages.set(words, at + PAGES, number, this.#remake(page, placesFor(last)));
    if (words[at + PAGES]! > 1 && size < words[at + PAGES]! * MEMBERS_SHRINK) this.#join(words, at);
  }

  /** Replaces the record `handle` by `next`, which has the same key. Both must be readable. */
  replace(words: Uint32Array, at: number, handle: Handle, next: Handle): void {
    const page = this.#pages.get(words, at + PAGES, pageNumber(this.#hash(handle), words[at + PAGES]!));
    const place = this.#placeOf(page, handle);
    const own = this.#memory.wordsToChange(page);
    const word = (page & UNIT_MASK) << 1;
    own[word + 1 + (own[word]! >>> (PLACES_SHIFT + 2)) + place] = next;
  }

  /**
   * Visits about `count` records from `from` on, ordered by the reversed bits of their hashes; records of equal hash
   * come together. Returns where to go on, or 0 at the end. A record that stays a member from the first call to the
   * last is visited exactly once, even if pages are split or joined between calls: each page holds one contiguous range
   * of this order. Without `visit`, only finds where the scan would stop.
   */
  scan(words: Uint32Array, at: number, from: number, count: number, visit?: (handle: Handle) => void): number {
    const pages = words[at + PAGES]!;
    let position = from;
    for (let left = count; left > 0 && pages > 0;) {
      const number = pageNumber(reverseBits(position), pages);
      const page = this.#pages.get(words, at + PAGES, number);
      const own = this.#memory.words[page >>> SEGMENT_SHIFT]!;
      const word = (page & UNIT_MASK) << 1;
      const members = own[word]! & COUNT_MASK;
      const handles = word + 1 + (own[word]! >>> (PLACES_SHIFT + 2));
      const width = 2 ** (32 - bitsOf(number, pages));
      const end = (Math.floor(position / width) + 1) * width;
      if (position % width === 0 && members <= left) {
        for (let i = 0; visit !== undefined && i < members; i++) visit(own[handles + i]!);
        left -= members;
        position = end;
      } else {
        // The scan stops within this page or starts within it: an earlier call stopped here, or two pages were joined
        // since.
        const rest = Array.from(own.subarray(handles, handles + members), (handle) => ({
          handle,
          place: scanPlaceOf(this.#hash(handle)),
        }))
          .filter(({ place }) => place >= position)
          .sort((a, b) => a.place - b.place);
        let taken = Math.min(left, rest.length);
        while (taken > 0 && taken < rest.length && rest[taken]!.place === rest[taken - 1]!.place) taken++;
        for (let i = 0; visit !== undefined && i < taken; i++) visit(rest[i]!.handle);
        left -= taken;
        position = rest[taken]?.place ?? end;
      }
      if (position >= 2 ** 32) return 0;
    }
    return pages === 0 ? 0 : position;
  }

  /**
   * Frees pages from the last one on, and with `free` also their records: about `budget` of both. Returns the budget
   * left, at least 1 once all words are zeros. Until then only this function may be called. `free` is for
   * a table that no key has had, since no undo restores the pages that it empties.
   */
  freeSome(words: Uint32Array, at: number, budget: number, free?: (handle: Handle) => void): number {
    const memory = this.#memory;
    let left = budget;
    while (left > 0 && words[at + PAGES]! > 0) {
      const page = this.#pages.get(words, at + PAGES, words[at + PAGES]! - 1);
      const own = memory.words[page >>> SEGMENT_SHIFT]!;
      const word = (page & UNIT_MASK) << 1;
      const handles = word + 1 + (own[word]! >>> (PLACES_SHIFT + 2));
      if (free !== undefined) {
        for (; left > 0 && (own[word]! & COUNT_MASK) > 0; left--) {
          own[word]!--;
          free(own[handles + (own[word]! & COUNT_MASK)]!);
        }
        if (left === 0) return 0;
      }
      memory.free(this.#pages.pop(words, at + PAGES));
      left--;
    }
    if (left > 0) words[at + SIZE] = 0;
    return left;
  }

  /**
   * Moves the table's own blocks out of segments being evacuated. Each of the members' positions stands for an equal
   * share of the pages, so a call for every position moves all pages, also empty ones.
   */
  evacuate(words: Uint32Array, at: number, position: number): void {
    const pages = words[at + PAGES]!;
    const size = words[at + SIZE]!;
    const end = Math.floor(((position + 1) * pages) / size);
    for (let number = Math.floor((position * pages) / size); number < end; number++) {
      this.#pages.evacuate(words, at + PAGES, number);
      const page = this.#pages.get(words, at + PAGES, number);
      if (!this.#memory.isEvacuating(page)) continue;
      const head = this.#memory.words[page >>> SEGMENT_SHIFT]![(page & UNIT_MASK) << 1]!;
      this.#pages.set(words, at + PAGES, number, this.#remake(page, head >>> PLACES_SHIFT));
    }
  }

  /** Visits the table's own blocks. */
  eachBlock(words: Uint32Array, at: number, visit: (block: Handle) => void): void {
    for (let number = 0; number < words[at + PAGES]!; number++) visit(this.#pages.get(words, at + PAGES, number));
    this.#pages.eachBlock(words, at + PAGES, visit);
  }

  /** Asserts every invariant. For tests: reads the whole table. */
  check(words: Uint32Array, at: number): void {
    const pages = words[at + PAGES]!;
    const seen = new Set<Handle>();
    for (let number = 0; number < pages; number++) {
      const page = this.#pages.get(words, at + PAGES, number);
      const own = this.#memory.words[page >>> SEGMENT_SHIFT]!;
      const word = (page & UNIT_MASK) << 1;
      const count = own[word]! & COUNT_MASK;
      const places = own[word]! >>> PLACES_SHIFT;
      assert(count <= places && places % 4 === 0, () => `page ${number} has ${count} members in ${places} places`);
      for (let i = 0; i < count; i++) {
        const handle = own[word + 1 + (places >>> 2) + i]!;
        const hash = this.#hash(handle);
        assert(pageNumber(hash, pages) === number, 'a member stands in the page of its hash');
        assert(((own[word + 1 + (i >>> 2)]! >>> ((i & 3) << 3)) & 0xff) === hash >>> 24, 'a tag is of its hash');
        seen.add(handle);
      }
    }
    assert(seen.size === words[at + SIZE], () => `${seen.size} members in a table that says ${words[at + SIZE]}`);
    assert(pages <= 1 || seen.size >= pages * MEMBERS_SHRINK, () => `${pages} pages for ${seen.size} members`);
    assert(seen.size <= pages * MEMBERS_GROW, () => `${pages} pages for ${seen.size} members`);
  }

  /** Splits pages ahead for the expected members, a limited number at a time so that no command waits long. */
  #splitAhead(words: Uint32Array, at: number, expected: number): void {
    const pages = Math.floor(Math.min(expected, words[at + SIZE]! * AHEAD) / MEMBERS_GROW);
    const end = Math.min(pages, words[at + PAGES]! + AHEAD_PAGES_MAX);
    while (words[at + PAGES]! < end) {
      const halves = 2 ** (32 - Math.clz32(words[at + PAGES]!));
      this.#split(words, at, Math.min(AHEAD_ROOM_MAX, Math.floor((AHEAD_ROOM_SHARE * expected) / halves)));
    }
  }

  /**
   * Reads the words that adding the records will need, so that they are in the cache. No read depends on another, so
   * cache misses overlap.
   */
  #touch(words: Uint32Array, at: number, handles: Uint32Array, count: number): void {
    const { words: all } = this.#memory;
    const pages = words[at + PAGES]!;
    const touched = this.#touched;
    for (let i = 0; i < count; i++)
      touched[i] = this.#pages.get(words, at + PAGES, pageNumber(this.#hash(handles[i]!), pages));
    let sum = 0;
    for (let i = 0; i < count; i++) {
      const page = touched[i]!;
      const own = all[page >>> SEGMENT_SHIFT]!;
      const word = (page & UNIT_MASK) << 1;
      sum ^=
        own[word]! ^
        own[(word + LINE_WORDS) & SEGMENT_WORDS_MASK]! ^
        own[(word + 2 * LINE_WORDS) & SEGMENT_WORDS_MASK]!;
    }
    // Storing the sum keeps the compiler from dropping the reads.
    touched[0] = sum;
  }

  #search(page: Handle, hash: number, bytes: Uint8Array, start: number, end: number): Handle {
    const own = this.#memory.words[page >>> SEGMENT_SHIFT]!;
    const word = (page & UNIT_MASK) << 1;
    const count = own[word]! & COUNT_MASK;
    const tags = word + 1;
    const handles = tags + (own[word]! >>> (PLACES_SHIFT + 2));
    const wanted = Math.imul(hash >>> 24, 0x0101_0101);
    for (let i = 0; i < count; i += 4) {
      const differences = own[tags + (i >>> 2)]! ^ wanted;
      // Four tags at once are skipped if none of their differences is 0.
      if (((differences - 0x0101_0101) & ~differences & 0x8080_8080) === 0) continue;
      for (let k = 0; k < 4 && i + k < count; k++) {
        if (((differences >>> (k << 3)) & 0xff) !== 0) continue;
        const handle = own[handles + i + k]!;
        if (this.#hasKey(handle, hash, bytes, start, end)) return handle;
      }
    }
    return 0;
  }

  /** Adds a record to the page of its hash. */
  #add(words: Uint32Array, at: number, number: number, page: Handle, hash: number, handle: Handle): void {
    const head = this.#memory.words[page >>> SEGMENT_SHIFT]![(page & UNIT_MASK) << 1]!;
    let own = page;
    if ((head & COUNT_MASK) === head >>> PLACES_SHIFT) {
      own = this.#remake(page, placesFor(head & COUNT_MASK));
      this.#pages.set(words, at + PAGES, number, own);
    }
    this.#append(own, hash >>> 24, handle);
    const size = words[at + SIZE]! + 1;
    words[at + SIZE] = size;
    if (size > words[at + PAGES]! * MEMBERS_GROW) this.#split(words, at, 0);
  }

  #hash(handle: Handle): number {
    return this.#memory.words[handle >>> SEGMENT_SHIFT]![((handle & UNIT_MASK) << 1) + RECORD_HASH]!;
  }

  #hasKey(handle: Handle, hash: number, bytes: Uint8Array, start: number, end: number): boolean {
    const segment = handle >>> SEGMENT_SHIFT;
    const word = (handle & UNIT_MASK) << 1;
    const memory = this.#memory;
    const words = memory.words[segment]!;
    if ((words[word + RECORD_HASH]! | 0) !== hash) return false;
    const descriptor = words[word + this.#descriptor]!;
    const keyWord = word + (descriptor & KEY_WORD_MASK);
    let length = (descriptor >>> KEY_LENGTH_SHIFT) & KEY_LENGTH_LONG;
    if (length === KEY_LENGTH_LONG) length = words[keyWord - 1]!;
    if (length !== end - start) return false;
    const own = memory.bytes[segment]!;
    let i = keyWord << 2;
    let j = start;
    while (j < end && own[i] === bytes[j]) {
      i++;
      j++;
    }
    return j === end;
  }

  #placeOf(page: Handle, handle: Handle): number {
    const own = this.#memory.words[page >>> SEGMENT_SHIFT]!;
    const word = (page & UNIT_MASK) << 1;
    const count = own[word]! & COUNT_MASK;
    const handles = word + 1 + (own[word]! >>> (PLACES_SHIFT + 2));
    for (let i = 0; i < count; i++) if (own[handles + i] === handle) return i;
    assert(false, () => `record ${handle} is a member`);
  }

  #newPage(places: number): Handle {
    assert(places <= PLACES_MAX, 'a keyed hash spreads members over pages');
    const page = this.#memory.allocate(4 + 5 * places);
    this.#memory.words[page >>> SEGMENT_SHIFT]![(page & UNIT_MASK) << 1] = places << PLACES_SHIFT;
    return page;
  }

  /** Appends a member to a page that has room. */
  #append(page: Handle, tag: number, handle: Handle): void {
    const own = this.#memory.wordsToChange(page);
    const word = (page & UNIT_MASK) << 1;
    const count = own[word]! & COUNT_MASK;
    this.#memory.bytes[page >>> SEGMENT_SHIFT]![((word + 1) << 2) + count] = tag;
    own[word + 1 + (own[word]! >>> (PLACES_SHIFT + 2)) + count] = handle;
    own[word] = own[word]! + 1;
  }

  /** Moves the members to a new page with `places` places, and frees the old one. */
  #remake(page: Handle, places: number): Handle {
    const next = this.#newPage(places);
    this.#copyMembers(page, next);
    this.#memory.free(page);
    return next;
  }

  #copyMembers(page: Handle, target: Handle): void {
    const { words } = this.#memory;
    const from = words[page >>> SEGMENT_SHIFT]!;
    const to = words[target >>> SEGMENT_SHIFT]!;
    const word = (page & UNIT_MASK) << 1;
    const targetWord = (target & UNIT_MASK) << 1;
    const count = from[word]! & COUNT_MASK;
    copyWords(from, word + 1, to, targetWord + 1, (count + 3) >>> 2);
    copyWords(
      from,
      word + 1 + (from[word]! >>> (PLACES_SHIFT + 2)),
      to,
      targetWord + 1 + (to[targetWord]! >>> (PLACES_SHIFT + 2)),
      count,
    );
    to[targetWord] = to[targetWord]! + count;
  }

  /** Splits the next page in turn. Both halves get places for at least `room` members. */
  #split(words: Uint32Array, at: number, room: number): void {
    const { words: all, bytes } = this.#memory;
    const pages = words[at + PAGES]!;
    const bit = 2 ** (31 - Math.clz32(pages));
    const number = pages - bit;
    const page = this.#pages.get(words, at + PAGES, number);
    const own = this.#memory.wordsToChange(page);
    const word = (page & UNIT_MASK) << 1;
    const count = own[word]! & COUNT_MASK;
    const handles = word + 1 + (own[word]! >>> (PLACES_SHIFT + 2));
    const tags = bytes[page >>> SEGMENT_SHIFT]!;
    // No read in this loop depends on another, so cache misses overlap.
    let ones = 0;
    for (let i = 0; i < count; i++) if ((this.#hash(own[handles + i]!) & bit) !== 0) ones++;
    const upper = this.#newPage(placesFor(Math.max(ones, room)));
    const target = all[upper >>> SEGMENT_SHIFT]!;
    const targetTags = bytes[upper >>> SEGMENT_SHIFT]!;
    const targetWord = (upper & UNIT_MASK) << 1;
    const targetHandles = targetWord + 1 + (target[targetWord]! >>> (PLACES_SHIFT + 2));
    let kept = 0;
    let moved = 0;
    for (let i = 0; i < count; i++) {
      const handle = own[handles + i]!;
      const tag = tags[((word + 1) << 2) + i]!;
      if ((this.#hash(handle) & bit) !== 0) {
        targetTags[((targetWord + 1) << 2) + moved] = tag;
        target[targetHandles + moved++] = handle;
      } else {
        tags[((word + 1) << 2) + kept] = tag;
        own[handles + kept++] = handle;
      }
    }
    target[targetWord] = target[targetWord]! + moved;
    own[word] = own[word]! - moved;
    this.#pages.set(words, at + PAGES, number, this.#remake(page, placesFor(Math.max(kept, room))));
    this.#pages.push(words, at + PAGES, upper);
  }

  /** Undoes the last split. */
  #join(words: Uint32Array, at: number): void {
    const { words: all, bytes } = this.#memory;
    const upper = this.#pages.pop(words, at + PAGES);
    const pages = words[at + PAGES]!;
    const number = pages - 2 ** (31 - Math.clz32(pages));
    const lower = this.#pages.get(words, at + PAGES, number);
    const own = all[upper >>> SEGMENT_SHIFT]!;
    const word = (upper & UNIT_MASK) << 1;
    const count = own[word]! & COUNT_MASK;
    const handles = word + 1 + (own[word]! >>> (PLACES_SHIFT + 2));
    const others = all[lower >>> SEGMENT_SHIFT]![(lower & UNIT_MASK) << 1]!;
    let joined = lower;
    if ((others & COUNT_MASK) + count > others >>> PLACES_SHIFT) {
      joined = this.#remake(lower, placesFor((others & COUNT_MASK) + count));
      this.#pages.set(words, at + PAGES, number, joined);
    }
    for (let i = 0; i < count; i++)
      this.#append(joined, bytes[upper >>> SEGMENT_SHIFT]![((word + 1) << 2) + i]!, own[handles + i]!);
    this.#memory.free(upper);
  }
}

/** Returns the number of a hash's page, in a table of `pages` pages. */
function pageNumber(hash: number, pages: number): number {
  const bit = 1 << (31 - Math.clz32(pages));
  const number = hash & (2 * bit - 1);
  return number < pages ? number : number & (bit - 1);
}

/** Returns how many low bits of a hash decide that it belongs to page `number`. */
function bitsOf(number: number, pages: number): number {
  const log = 31 - Math.clz32(pages);
  return number >= 2 ** log || number + 2 ** log < pages ? log + 1 : log;
}

/** Returns the places of a page for `count` members and at least one more. */
function placesFor(count: number): number {
  return (count + 4) & ~3;
}

function reverseBits(value: number): number {
  let v = value | 0;
  v = ((v >>> 1) & 0x5555_5555) | ((v & 0x5555_5555) << 1);
  v = ((v >>> 2) & 0x3333_3333) | ((v & 0x3333_3333) << 2);
  v = ((v >>> 4) & 0x0f0f_0f0f) | ((v & 0x0f0f_0f0f) << 4);
  v = ((v >>> 8) & 0x00ff_00ff) | ((v & 0x00ff_00ff) << 8);
  return (v >>> 16) | (v << 16);
}

/** Returns the place of a record with this hash in the order of `LinearHashTable.scan`. */
export const scanPlaceOf = (hash: number): number => reverseBits(hash) >>> 0;
