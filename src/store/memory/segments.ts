// Segments of 64 MiB: the memory outside the V8 heap, each with a table of its pages. This file owns which segments
// exist, and the arithmetic of handles and pages. page-runs.ts and allocator.ts own what a page is used for.
//
// A handle counts units of 8 bytes: the upper 9 bits are the segment, the lower 23 the unit in it; 32 GiB in all.
// Segment 0 is never made, so that 0 means "no handle". Hot users write
//   words = segments.words[h >>> SEGMENT_SHIFT]!;  word = (h & UNIT_MASK) << 1
// Segments that do not exist have empty views in the arrays, so that the arrays keep one shape for V8.
import { assertLocal as assert } from '../../base/assert.ts';
import { MiB } from '../../base/limits.ts';

/** Address of a block; 0 is none. */
export type Handle = number;

export const UNIT_BYTES = 8;
export const SEGMENT_BYTES = 64 * MiB;
export const SEGMENT_SHIFT = 23;
export const UNIT_MASK = 0x7fffff;
export const SEGMENT_WORDS_MASK = 2 * UNIT_MASK + 1;
export const SEGMENTS_MAX = 512;
export const PAGE_BYTES = 4096;
export const PAGE_UNITS_SHIFT = 9;
export const SEGMENT_PAGES = SEGMENT_BYTES / PAGE_BYTES;
export const PAGE_SHIFT = 14;
export const PAGE_MASK = SEGMENT_PAGES - 1;
/** Link value for "no page". Page numbers count over all segments. */
export const NO_PAGE = -1;

assert(SEGMENT_BYTES / UNIT_BYTES === 2 ** SEGMENT_SHIFT, 'units of a segment fill the low bits of a handle');
assert(SEGMENT_PAGES === 2 ** PAGE_SHIFT, 'pages of a segment fill the low bits of a page number');
assert(SEGMENTS_MAX * 2 ** SEGMENT_SHIFT === 2 ** 32, 'handles have 32 bits');

const EMPTY_BUFFER = new ArrayBuffer(0);
const NO_BYTES = new Uint8Array(EMPTY_BUFFER);
const NO_WORDS = new Uint32Array(EMPTY_BUFFER);
const NO_DOUBLES = new Float64Array(EMPTY_BUFFER);

/**
 * State of each page of a segment, 19 bytes a page. `tag` is explained in page-runs.ts, the other fields of a slab's
 * first page in allocator.ts.
 */
export class PageTable {
  readonly tag: Uint32Array;
  readonly next: Int32Array;
  readonly previous: Int32Array;
  readonly used: Uint16Array;
  readonly fresh: Uint16Array;
  readonly freeHead: Uint16Array;
  /** Pages [0, length) may be handed out. */
  length = 0;
  /** 1 for each page of this buffer that has been handed out at some time, so that the operating system backs it. */
  readonly isTouched: Uint8Array;
  /** Number of such pages. */
  touched = 0;
  /** Number of pages in slabs and used runs. */
  pagesUsed = 0;

  constructor(pages: number) {
    this.tag = new Uint32Array(pages);
    this.next = new Int32Array(pages);
    this.previous = new Int32Array(pages);
    this.used = new Uint16Array(pages);
    this.fresh = new Uint16Array(pages);
    this.freeHead = new Uint16Array(pages);
    this.isTouched = new Uint8Array(pages);
  }
}

export const TABLE_BYTES_PER_PAGE = 19;
const NO_PAGES = new PageTable(0);

const newBuffer = (): ArrayBuffer => new ArrayBuffer(SEGMENT_BYTES);
const newSegment = (buffer = newBuffer()) => ({ buffer, pages: new PageTable(SEGMENT_PAGES) });

/** Gives the memory of a released segment or large value back. Views of it become empty. */
export function releaseMemory(bytes: Uint8Array): void {
  const { buffer } = bytes;
  // Only the garbage collector gives memory back, and old objects wait for a major collection, which may be far off.
  // The transfer makes a young object the owner, so the next minor collection frees the memory.
  structuredClone(buffer, { transfer: [buffer as ArrayBuffer] });
}

export class Segments {
  readonly bytes: Uint8Array[] = [];
  readonly words: Uint32Array[] = [];
  /** Views as doubles; a handle's unit is the index. */
  readonly doubles: Float64Array[] = [];
  readonly pages: PageTable[] = [];
  count = 0;
  /** Segment numbers are below this. */
  readonly max: number;
  /** While set, a released segment serves as the next new one, whose pages then need no page faults. */
  isRecycling = false;
  /** Buffer and page table made ahead for the next segment. */
  #prepared: { readonly buffer: ArrayBuffer; readonly pages: PageTable } | undefined;

  constructor(max = SEGMENTS_MAX) {
    this.max = max;
    for (let i = 0; i < SEGMENTS_MAX; i++) {
      this.bytes.push(NO_BYTES);
      this.words.push(NO_WORDS);
      this.doubles.push(NO_DOUBLES);
      this.pages.push(NO_PAGES);
    }
  }

  /**
   * Allocates the next segment ahead, in idle time: so large a buffer makes V8 collect garbage for 3 to 15 ms, which
   * would delay a command.
   */
  prepare(): void {
    this.#prepared ??= newSegment();
  }

  /** Gives back the memory of a segment that waits to be added. */
  releasePrepared(): void {
    if (this.#prepared !== undefined) releaseMemory(new Uint8Array(this.#prepared.buffer));
    this.#prepared = undefined;
  }

  /** Adds a segment and returns its number, the lowest free one. */
  add(): number {
    let number = 1;
    while (number < this.max && this.words[number] !== NO_WORDS) number++;
    assert(number < this.max, () => `memory is limited to ${this.max} segments of 64 MiB`);
    const { buffer, pages } = this.#prepared ?? newSegment();
    this.#prepared = undefined;
    this.#setBuffer(number, buffer);
    this.pages[number] = pages;
    this.count++;
    return number;
  }

  #setBuffer(number: number, buffer: ArrayBuffer): void {
    this.bytes[number] = new Uint8Array(buffer);
    this.words[number] = new Uint32Array(buffer);
    this.doubles[number] = new Float64Array(buffer);
  }

  /** Gives a segment a new buffer, into which `copy` brings what must stay. Handles stay valid, and views do not. */
  renew(number: number, copy: (from: Uint8Array, to: Uint8Array) => void): void {
    const old = this.bytes[number]!;
    this.#setBuffer(number, newBuffer());
    copy(old, this.bytes[number]!);
    releaseMemory(old);
  }

  /** Removes a segment and gives its memory back. */
  release(number: number): void {
    assert(this.words[number] !== NO_WORDS, () => `segment ${number} exists`);
    const bytes = this.bytes[number]!;
    this.bytes[number] = NO_BYTES;
    this.words[number] = NO_WORDS;
    this.doubles[number] = NO_DOUBLES;
    this.pages[number] = NO_PAGES;
    this.count--;
    if (this.isRecycling && this.#prepared === undefined) this.#prepared = newSegment(bytes.buffer as ArrayBuffer);
    else releaseMemory(bytes);
  }

  /** Highest number of an existing segment, plus 1. */
  get limit(): number {
    let number = SEGMENTS_MAX;
    while (number > 1 && !this.exists(number - 1)) number--;
    return number;
  }

  exists(number: number): boolean {
    return this.words[number] !== NO_WORDS;
  }
}
