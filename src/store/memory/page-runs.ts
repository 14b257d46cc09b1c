// Allocator of runs of 4 KiB pages inside segments. Owns the page tags and the bins of free runs. Runs fill a segment
// without gaps, and two free runs never touch. A segment without used pages is released, but one such segment is kept.
//
// Tag of a page: bits 0–1 are the kind.
//   interior (0)  inside a run, not its first page; or the last page of a used run
//   slab (1)      every page of a slab: bits 2–8 size class, 9–14 distance to the slab's first page, 15 closed
//   run (2)       first page of a used run: bits 2–16 pages
//   free (3)      first and last page of a free run: bits 2–16 pages
// Bins are doubly linked lists of free runs by length: one bin a length below 32 pages, then four a doubling. Free runs
// of a closed segment, which is being evacuated, are in no bin.
import { assertLocal as assert } from '../../base/assert.ts';
import type { PageTable, Segments } from './segments.ts';
import {
  NO_PAGE,
  PAGE_BYTES,
  PAGE_MASK,
  PAGE_SHIFT,
  SEGMENTS_MAX,
  SEGMENT_PAGES,
  TABLE_BYTES_PER_PAGE,
} from './segments.ts';

export const PageKind = { interior: 0, slab: 1, run: 2, free: 3 } as const;

/** Mask of a slab's size class in a tag, above the kind. */
export const CLASS_MASK = 0x7f;

const EXACT_BINS = 32;
const BINS = EXACT_BINS + 4 * 10;
/** Most free runs tried in a bin whose runs may be too short. */
const BIN_TRIES_MAX = 16;
/** Length of a short segment: this share of the memory so far, and at least a quarter of a whole one. */
const SHORT_SHARE = 0.1;
const SHORT_PAGES_MIN = SEGMENT_PAGES / 4;

function binOf(pages: number): number {
  if (pages < EXACT_BINS) return pages;
  const log = 31 - Math.clz32(pages);
  return EXACT_BINS + (log - 5) * 4 + ((pages >>> (log - 2)) & 3);
}

assert(binOf(SEGMENT_PAGES) < BINS, 'a whole segment has a bin');

export class PageRuns {
  readonly segments: Segments;
  /** Bytes of all pages ever handed out in existing segments, and of the page tables. */
  reservedBytes = 0;
  /** 1 for each closed segment: nothing is allocated from it. */
  readonly closed = new Uint8Array(SEGMENTS_MAX);
  /**
   * While set, a small memory uses only the beginning of each new segment. An evacuation holds a segment's blocks twice
   * until it ends, and a small memory limit has no room for a whole segment (src/base/memory-needs.ts).
   */
  hasShortSegments = false;
  readonly #bins = new Int32Array(BINS).fill(NO_PAGE);
  readonly #slabPages: Uint8Array;
  /** Number of segments without used pages. */
  #emptySegments = 0;

  /** `slabPages`: pages of a slab, by size class. */
  constructor(segments: Segments, slabPages: Uint8Array) {
    this.segments = segments;
    this.#slabPages = slabPages;
  }

  /** Returns the first page of a new run. */
  allocate(pages: number): number {
    assert(pages > 0 && pages <= SEGMENT_PAGES, () => `a run of ${pages} pages fits in a segment`);
    let page = this.#findFree(pages);
    if (page === NO_PAGE) page = this.#addSegment(pages);
    const table = this.segments.pages[page >>> PAGE_SHIFT]!;
    const at = page & PAGE_MASK;
    const available = table.tag[at]! >>> 2;
    if (table.pagesUsed === 0) this.#emptySegments--;
    this.#unlink(page >>> PAGE_SHIFT, table, at);
    if (available > pages) this.#putFree(page + pages, available - pages);
    table.tag[at + pages - 1] = PageKind.interior;
    table.tag[at] = PageKind.run | (pages << 2);
    table.pagesUsed += pages;
    this.#touch(table, at, pages);
    return page;
  }

  /** Frees a run and joins it with free neighbours. */
  free(page: number, pages: number): void {
    const segment = page >>> PAGE_SHIFT;
    const table = this.segments.pages[segment]!;
    let at = page & PAGE_MASK;
    let length = pages;
    table.pagesUsed -= pages;
    const after = at + pages;
    if (after < table.length && (table.tag[after]! & 3) === PageKind.free) {
      length += table.tag[after]! >>> 2;
      this.#unlink(segment, table, after);
    }
    if (at > 0 && (table.tag[at - 1]! & 3) === PageKind.free) {
      const before = table.tag[at - 1]! >>> 2;
      at -= before;
      length += before;
      this.#unlink(segment, table, at);
    }
    if (table.pagesUsed === 0) {
      if (this.#emptySegments > 0 || this.closed[segment] === 1) {
        this.#release(segment);
        return;
      }
      this.#emptySegments++;
    }
    this.#putFree((segment << PAGE_SHIFT) | at, length);
  }

  /** Releases every segment, also those in use. */
  reset(): void {
    for (let i = 1; i < SEGMENTS_MAX; i++) if (this.segments.exists(i)) this.#release(i);
    this.#bins.fill(NO_PAGE);
    this.closed.fill(0);
    this.#emptySegments = 0;
    this.reservedBytes = 0;
  }

  /** Takes the free runs of a segment out of the bins. The segment is released with its last run, or now if it has none. */
  close(segment: number): void {
    const table = this.segments.pages[segment]!;
    for (let at = 0; at < table.length; at += runLength(table, at, this.#slabPages)) {
      if ((table.tag[at]! & 3) === PageKind.free) this.#unbin(table, at);
    }
    this.closed[segment] = 1;
    if (table.pagesUsed > 0) return;
    this.#emptySegments--;
    this.#release(segment);
  }

  /** Returns, by segment, how many touched pages are sure to be free for runs of up to `pagesMax` pages. */
  freePagesFor(pagesMax: number): Int32Array {
    const free = new Int32Array(SEGMENTS_MAX);
    for (let bin = binOf(pagesMax); bin < BINS; bin++) {
      for (let page = this.#bins[bin]!; page !== NO_PAGE;) {
        const [table, at] = [this.segments.pages[page >>> PAGE_SHIFT]!, page & PAGE_MASK];
        const run = table.isTouched.subarray(at, at + (table.tag[at]! >>> 2));
        const touched = run.includes(0) ? run.indexOf(0) : run.length;
        free[page >>> PAGE_SHIFT]! += Math.max(0, touched - (pagesMax - 1));
        page = table.next[at]!;
      }
    }
    return free;
  }

  /** Gives a segment's free pages back to the operating system, by copying the others into a new buffer. */
  trim(segment: number): void {
    const table = this.segments.pages[segment]!;
    this.reservedBytes -= table.touched * PAGE_BYTES;
    table.isTouched.fill(0);
    table.touched = 0;
    this.segments.renew(segment, (from, to) => {
      for (let at = 0, pages; at < table.length; at += pages) {
        pages = runLength(table, at, this.#slabPages);
        if ((table.tag[at]! & 3) === PageKind.free) continue;
        to.set(from.subarray(at * PAGE_BYTES, (at + pages) * PAGE_BYTES), at * PAGE_BYTES);
        this.#touch(table, at, pages);
      }
    });
  }

  /** Puts the free runs of a closed segment back into the bins. */
  open(segment: number): void {
    const table = this.segments.pages[segment]!;
    this.closed[segment] = 0;
    for (let at = 0; at < table.length; at += runLength(table, at, this.#slabPages)) {
      if ((table.tag[at]! & 3) === PageKind.free) this.#bin((segment << PAGE_SHIFT) | at, table.tag[at]! >>> 2);
    }
  }

  /** Adds a segment as one free run of at least `pagesMin`, and returns its first page. */
  #addSegment(pagesMin: number): number {
    const short = Math.max(pagesMin, SHORT_PAGES_MIN, Math.floor((SHORT_SHARE * this.reservedBytes) / PAGE_BYTES));
    const length = this.hasShortSegments ? Math.min(short, SEGMENT_PAGES) : SEGMENT_PAGES;
    const segment = this.segments.add();
    this.segments.pages[segment]!.length = length;
    this.reservedBytes += length * TABLE_BYTES_PER_PAGE;
    this.#emptySegments++;
    this.#putFree(segment << PAGE_SHIFT, length);
    return segment << PAGE_SHIFT;
  }

  #touch(table: PageTable, at: number, pages: number): void {
    let fresh = 0;
    for (let page = at; page < at + pages; page++) {
      fresh += 1 - table.isTouched[page]!;
      table.isTouched[page] = 1;
    }
    table.touched += fresh;
    this.reservedBytes += fresh * PAGE_BYTES;
  }

  #release(segment: number): void {
    const { length, touched } = this.segments.pages[segment]!;
    this.reservedBytes -= length * TABLE_BYTES_PER_PAGE + touched * PAGE_BYTES;
    this.closed[segment] = 0;
    this.segments.release(segment);
  }

  #findFree(pages: number): number {
    let bin = binOf(pages);
    if (bin >= EXACT_BINS) {
      let page = this.#bins[bin]!;
      for (let tries = 0; page !== NO_PAGE && tries < BIN_TRIES_MAX; tries++) {
        const table = this.segments.pages[page >>> PAGE_SHIFT]!;
        if (table.tag[page & PAGE_MASK]! >>> 2 >= pages) return page;
        page = table.next[page & PAGE_MASK]!;
      }
      bin++;
    }
    for (; bin < BINS; bin++) {
      const page = this.#bins[bin]!;
      if (page !== NO_PAGE) return page;
    }
    return NO_PAGE;
  }

  #putFree(page: number, pages: number): void {
    const table = this.segments.pages[page >>> PAGE_SHIFT]!;
    const at = page & PAGE_MASK;
    const tag = PageKind.free | (pages << 2);
    table.tag[at] = tag;
    table.tag[at + pages - 1] = tag;
    if (this.closed[page >>> PAGE_SHIFT] === 0) this.#bin(page, pages);
  }

  #bin(page: number, pages: number): void {
    const table = this.segments.pages[page >>> PAGE_SHIFT]!;
    const at = page & PAGE_MASK;
    const bin = binOf(pages);
    const next = this.#bins[bin]!;
    table.next[at] = next;
    table.previous[at] = NO_PAGE;
    if (next !== NO_PAGE) this.segments.pages[next >>> PAGE_SHIFT]!.previous[next & PAGE_MASK] = page;
    this.#bins[bin] = page;
  }

  #unbin(table: PageTable, at: number): void {
    const next = table.next[at]!;
    const previous = table.previous[at]!;
    if (next !== NO_PAGE) this.segments.pages[next >>> PAGE_SHIFT]!.previous[next & PAGE_MASK] = previous;
    if (previous !== NO_PAGE) this.segments.pages[previous >>> PAGE_SHIFT]!.next[previous & PAGE_MASK] = next;
    else this.#bins[binOf(table.tag[at]! >>> 2)] = next;
  }

  /** Takes the free run whose first page is `at` out of its bin and clears its tags. */
  #unlink(segment: number, table: PageTable, at: number): void {
    if (this.closed[segment] === 0) this.#unbin(table, at);
    const pages = table.tag[at]! >>> 2;
    table.tag[at] = PageKind.interior;
    table.tag[at + pages - 1] = PageKind.interior;
  }
}

/** Returns the length of the run, free run or slab whose first page is `at`. */
export function runLength(table: PageTable, at: number, slabPages: Uint8Array): number {
  const tag = table.tag[at]!;
  return (tag & 3) === PageKind.slab ? slabPages[(tag >>> 2) & CLASS_MASK]! : tag >>> 2;
}
