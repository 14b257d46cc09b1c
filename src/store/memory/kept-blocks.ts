// Blocks of a pinned value as they were at one moment: copy before write. The copies lie in a file. A block of a slab
// is copied whole, and a longer one page by page.
//
// What must hold: those bytes of a pinned value that are not kept here are in memory, as they were at that moment.
import { KiB, MiB } from '../../base/limits.ts';
import { type Memory, SLAB_BLOCK_BYTES_MAX } from './allocator.ts';
import { BlockPlaces } from './block-places.ts';
import { CopySegment } from './copy-segment.ts';
import { type BlockBytes, type BlockId, isBigId, type PastBlocks } from './pin-hooks.ts';
import { type Handle, PAGE_BYTES, UNIT_BYTES } from './segments.ts';

/** Unit of the places in a BlockFile, so that 32 bits reach 64 GiB. */
export const PLACE_BYTES = 16;

export interface BlockFile {
  /** Appends bytes, and returns their place. Never throws: a failure shows in `read`. */
  put(bytes: Uint8Array, start: number, end: number): number;
  read(target: Uint8Array, from: number): void;
}

/** Places in the table: a block that was allocated after the moment, one that is kept by page, and the file's first. */
const BORN = 1;
const PAGED = 2;
const IN_FILE = 3;
export const PLACES_MAX = 0xffff_ffff - IN_FILE;

const SLICE_BYTES_MAX = 2 * MiB;
/** Most bytes that are read from the file at once, for pages that lie behind each other in it. */
const READ_BYTES_MAX = 256 * KiB;

interface Paged {
  readonly bytes: number;
  /** Place of each page; 0: it is unchanged. */
  readonly places: Uint32Array;
  unchanged: number;
}

/** File and tables that the pins of one snapshot or dump share, so that a pin takes little memory. */
export class BlockStore {
  readonly file: BlockFile;
  readonly places = new BlockPlaces();
  /** Blocks that are kept by page. Their rows have the index here in place of a length. */
  readonly paged: Paged[] = [];
  readonly copies: CopySegment;
  /** Copies of the present slice, by the handles of their blocks. */
  readonly loaded = new Map<Handle, Handle>();
  readonly span: BlockBytes = { bytes: new Uint8Array(0), start: 0, end: 0 };
  readers = 0;

  constructor(memory: Memory, file: BlockFile) {
    this.file = file;
    this.copies = new CopySegment(memory.segments);
  }
}

/**
 * Each pin has rows of its own. A block that one pinned value has freed may belong to another value by the time that is
 * pinned, even without a command: the tier gives a stream new blocks when they go cold.
 */
export class KeptBlocks implements PastBlocks {
  readonly #memory: Memory;
  readonly #store: BlockStore;
  readonly #reader: number;

  constructor(memory: Memory, store: BlockStore) {
    this.#memory = memory;
    this.#store = store;
    this.#reader = store.readers++;
  }

  /** Returns the block's place; 0: it is unchanged. */
  #placeOf(id: BlockId): number {
    return this.#store.places.find(this.#reader, id);
  }

  /** Returns the pages of the block that `#placeOf` has just found to be PAGED. */
  get #foundPages(): Paged {
    return this.#store.paged[this.#store.places.length]!;
  }

  #addRow(id: BlockId, place: number, length: number): void {
    this.#store.places.add(this.#reader, id, place, length);
  }

  // Changes.

  born(id: BlockId): void {
    if (this.#placeOf(id) === 0) this.#addRow(id, BORN, 0);
  }

  /** Copies at least bytes [from, to) of the block, unless it has them. */
  keep(id: BlockId, from: number, to: number): void {
    const place = this.#placeOf(id);
    if (place === PAGED) return this.#keepPages(id, this.#foundPages, from, to);
    if (place !== 0) return;
    const bytes = this.#memory.bytesOf(id);
    if (bytes <= SLAB_BLOCK_BYTES_MAX) return this.#addRow(id, this.#put(id, 0, bytes), bytes);
    const pages = Math.ceil(bytes / PAGE_BYTES);
    const paged = { bytes, places: new Uint32Array(pages), unchanged: pages };
    this.#addRow(id, PAGED, this.#store.paged.push(paged) - 1);
    this.#keepPages(id, paged, from, to);
  }

  /** Returns how many bytes a `keep` of the whole block would copy. */
  missingBytes(id: BlockId): number {
    const place = this.#placeOf(id);
    if (place === PAGED) return this.#foundPages.unchanged * PAGE_BYTES;
    return place === 0 ? this.#memory.bytesOf(id) : 0;
  }

  #keepPages(id: BlockId, paged: Paged, from: number, to: number): void {
    const end = Math.min(to, paged.bytes);
    for (let page = Math.floor(from / PAGE_BYTES); paged.unchanged > 0 && page * PAGE_BYTES < end; page++) {
      if (paged.places[page] !== 0) continue;
      paged.places[page] = this.#put(id, page * PAGE_BYTES, Math.min(paged.bytes, (page + 1) * PAGE_BYTES));
      paged.unchanged--;
    }
  }

  #put(id: BlockId, from: number, to: number): number {
    const { bytes, start, end } = this.#memory.presentRange(id, from, to, this.#store.span);
    return this.#store.file.put(bytes, start, end) + IN_FILE;
  }

  // Reading.

  /**
   * Runs one slice of a reader, in which `Memory.old` gives the blocks as they were. `record` is the slice's first
   * copy, so it has the same handle in every slice. No other handle of a slice is valid in the next.
   */
  read<Result>(record: Uint8Array, slice: (h: Handle) => Result): Result {
    const { copies } = this.#store;
    return copies.use(() => {
      const h = copies.allocate(record.length);
      copies.bytes.set(record, h * UNIT_BYTES);
      this.#memory.past = this;
      try {
        return this.#memory.unjournaled(() => slice(h));
      } finally {
        this.#memory.past = undefined;
        this.#store.loaded.clear();
      }
    });
  }

  get isFull(): boolean {
    return this.#store.copies.usedBytes > SLICE_BYTES_MAX;
  }

  old(h: Handle): Handle {
    // Handles of segment 0 are copies already, or none.
    if (isBigId(h)) return h;
    const place = this.#find(h);
    if (place === 0) return h;
    let copy = this.#store.loaded.get(h);
    if (copy === undefined) {
      const paged = place === PAGED ? this.#foundPages : undefined;
      copy =
        paged === undefined ? this.#load(place, this.#store.places.length) : this.#loadPages(h, paged, 0, paged.bytes);
      this.#store.loaded.set(h, copy);
    }
    return copy;
  }

  oldRange(id: BlockId, from: number, to: number, span: BlockBytes): boolean {
    const place = this.#find(id);
    if (place === 0) return false;
    const first = place === PAGED ? from - (from % PAGE_BYTES) : 0;
    const copy = place === PAGED ? this.#loadPages(id, this.#foundPages, first, to) : this.old(id);
    span.bytes = this.#store.copies.bytes;
    span.start = copy * UNIT_BYTES + from - first;
    span.end = span.start + to - from;
    return true;
  }

  #find(id: BlockId): number {
    const place = this.#placeOf(id);
    if (place === BORN) throw new RangeError('a pinned value has changed a block without keeping it');
    return place;
  }

  #load(place: number, length: number): Handle {
    const copy = this.#store.copies.allocate(length);
    this.#readFile(place, copy * UNIT_BYTES, length);
    return copy;
  }

  /** Returns a copy of bytes [from, to) of a long block. `from` is the beginning of a page. */
  #loadPages(id: BlockId, { places }: Paged, from: number, to: number): Handle {
    const copy = this.#store.copies.allocate(Math.ceil((to - from) / UNIT_BYTES) * UNIT_BYTES);
    for (let at = from, end; at < to; at = end) {
      const place = places[at / PAGE_BYTES]!;
      const placeOf = (offset: number): number => (place === 0 ? 0 : place + (offset - at) / PLACE_BYTES);
      end = at + PAGE_BYTES;
      while (end < to && end - at < READ_BYTES_MAX && places[end / PAGE_BYTES] === placeOf(end)) end += PAGE_BYTES;
      const [target, length] = [copy * UNIT_BYTES + at - from, Math.min(end, to) - at];
      if (place !== 0) this.#readFile(place, target, length);
      else {
        const { bytes, start } = this.#memory.presentRange(id, at, at + length, this.#store.span);
        this.#store.copies.bytes.set(bytes.subarray(start, start + length), target);
      }
    }
    return copy;
  }

  #readFile(place: number, target: number, length: number): void {
    this.#store.file.read(this.#store.copies.bytes.subarray(target, target + length), (place - IN_FILE) * PLACE_BYTES);
  }
}
