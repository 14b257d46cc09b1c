// Allocator of memory blocks, each addressed by a handle. Owns size classes, slabs and the accounting; pages come from
// page-runs.ts.
//
// A block of up to 32 KiB comes from a slab of its size class. Classes are 8 bytes apart up to 256, then sixteen a
// doubling, and eight a doubling from 1 KiB on. A larger block is a run of pages. A value above BIG_BYTES has a buffer
// of its own, found in `bigBytes` by its number. Page table entry of a slab's first page: `used` blocks in use; `fresh`
// blocks handed out at least once; `freeHead` number of the first freed block (0xffff: none), and each freed block
// holds the next one's number in its first word; `next` and `previous` link the slabs of a class that have room.
//
// What must hold: usedBytes is the sum of the usable bytes of all blocks in use; with every block freed it is 0. A
// block that was freed, but is held for a pin or a journal, counts in heldBytes instead. Values on a tier's disk count as they did in
// memory, and their copies do not count.
// A new block's contents are undefined. Metadata are typed arrays, outside the heap. Hot: indexes them directly.
import { assertLocal as assert } from '../../base/assert.ts';
import { KiB, MiB } from '../../base/limits.ts';
import type { BlockJournal } from './block-journal.ts';
import { CLASS_MASK, PageKind, PageRuns, runLength } from './page-runs.ts';
import { type BlockBytes, type BlockId, type BlockKeeper, isBigId, type PastBlocks } from './pin-hooks.ts';
import type { Handle, PageTable } from './segments.ts';
import {
  NO_PAGE,
  PAGE_BYTES,
  PAGE_MASK,
  PAGE_SHIFT,
  PAGE_UNITS_SHIFT,
  SEGMENTS_MAX,
  SEGMENT_BYTES,
  SEGMENT_PAGES,
  SEGMENT_SHIFT,
  releaseMemory,
  Segments,
  UNIT_BYTES,
  UNIT_MASK,
} from './segments.ts';

export const BLOCK_BYTES_MAX = SEGMENT_BYTES / 2;
/** Size above which a value has a buffer of its own. */
export const BIG_BYTES = 16 * MiB;
/** Smallest share of an offered buffer that a value must fill to take it over. */
const OFFERED_SHARE_MIN = 0.95;
export const SLAB_BLOCK_BYTES_MAX = 32 * KiB;
const SLAB_PAGES_MIN = 4;
const SLAB_PAGES_MAX = 32;
const SLAB_WASTE_TARGET = 0.01;
/** Size below which classes are closer together, so that the many blocks of packed values waste little. */
const FINE_BYTES_MAX = 1 * KiB;
/** More than any block has, and a small integer. */
const BYTES_ALL = 0x7fff_ffff;
const NO_BLOCK = 0xffff;
const OFFSET_SHIFT = 9;
const OFFSET_MASK = 0x3f;
/** Bit in the tags of a slab that is being evacuated while its segment stays open. */
const SLAB_CLOSED = 1 << 15;
/** Most segments evacuated in one cycle, which bounds the time to start it. */
const EVACUATED_SEGMENTS_MAX = 8;
/** Share of memory that evacuation leaves free: new blocks must find room meanwhile, or evacuation would not end. */
const EVACUATION_SLACK = 0.1;
/** Most segments that a plan examines when memory is tight. */
const EXAMINED_SEGMENTS_MAX = 32;
/** Share of a segment that its evacuation must gain to be worth the copying. */
const GAIN_SHARE_MIN = 0.05;

/** Share of a segment's touched pages that must be free before the others are copied to give those back. */
const TRIMMED_SHARE_MIN = 1 / 4;

/** Least fall of the holes for which a cycle counts as a success. */
const SUCCESS_BYTES_MIN = MiB;

/** Terms of a defragmentation cycle when memory is tight. */
export interface TightRoom {
  /** New pages that the moved blocks may take before their old segments are released. */
  readonly growthBytesMax: number;
  /** Least gain that is worth a cycle. */
  readonly gainBytesMin: number;
  /** If nothing else helps, one segment is evacuated even though its blocks need more than `growthBytesMax`. */
  readonly isUrgent: boolean;
}

const CLASS_UNITS: Uint16Array = makeClassUnits();
const CLASSES = CLASS_UNITS.length;
const CLASS_BY_UNITS: Uint8Array = makeClassByUnits();
const CLASS_PAGES: Uint8Array = Uint8Array.from(CLASS_UNITS, slabPages);
const CLASS_BLOCKS: Uint16Array = Uint16Array.from(CLASS_UNITS, (units, c) =>
  Math.floor((CLASS_PAGES[c]! * PAGE_BYTES) / (units * UNIT_BYTES)),
);

function makeClassUnits(): Uint16Array {
  const sizes: number[] = [];
  for (let bytes = 8; bytes <= 256; bytes += 8) sizes.push(bytes / UNIT_BYTES);
  for (let base = 256; base < SLAB_BLOCK_BYTES_MAX; base *= 2) {
    const divisions = base < FINE_BYTES_MAX ? 16 : 8;
    for (let division = 1; division <= divisions; division++)
      sizes.push((base + (base / divisions) * division) / UNIT_BYTES);
  }
  return Uint16Array.from(sizes);
}

function makeClassByUnits(): Uint8Array {
  const classes = new Uint8Array(SLAB_BLOCK_BYTES_MAX / UNIT_BYTES + 1);
  let c = 0;
  for (let units = 1; units < classes.length; units++) {
    if (units > CLASS_UNITS[c]!) c++;
    classes[units] = c;
  }
  return classes;
}

function slabPages(units: number): number {
  const bytes = units * UNIT_BYTES;
  let best = 0;
  let bestWaste = 1;
  for (let pages = SLAB_PAGES_MIN; pages <= SLAB_PAGES_MAX; pages++) {
    const waste = ((pages * PAGE_BYTES) % bytes) / (pages * PAGE_BYTES);
    if (pages * PAGE_BYTES < bytes || waste >= bestWaste) continue;
    best = pages;
    bestWaste = waste;
    if (waste < SLAB_WASTE_TARGET) break;
  }
  return best;
}

assert(CLASSES <= CLASS_MASK + 1 && SLAB_PAGES_MAX <= OFFSET_MASK + 1, 'class and offset fit in a page tag');
assert(
  CLASS_BLOCKS.every((blocks) => blocks > 0 && blocks < NO_BLOCK),
  'blocks of a slab are numbered in 16 bits',
);

export class Memory {
  readonly segments: Segments;
  /** Views of the segments, for hot users: see segments.ts. */
  readonly words: Uint32Array[];
  readonly bytes: Uint8Array[];
  readonly doubles: Float64Array[];
  /** Views of the values with a buffer of their own, by number; 0 is none. */
  readonly bigBytes: Uint8Array[] = [new Uint8Array(0)];
  readonly bigWords: Uint32Array[] = [new Uint32Array(0)];
  readonly #runs: PageRuns;
  readonly #pages: PageTable[];
  /** First slab with room, by size class. */
  readonly #partial = new Int32Array(CLASSES).fill(NO_PAGE);
  readonly #slabs = new Int32Array(CLASSES);
  readonly #blocks = new Int32Array(CLASSES);
  /**
   * [0] bytes in use in segments, [1] in buffers of their own, [2] those of both that are only held, [3] `absentBytes`.
   * An array, since changing a double in a field allocates.
   */
  readonly #counts = new Float64Array(4);
  readonly #bigTouched: number[] = [0];
  readonly #bigFree: number[] = [];
  /**
   * Buffer of the log entry being applied, of which only a large value is still needed. That value may stay there and
   * take the buffer over.
   */
  offered: ArrayBuffer | undefined;
  hasTaken = false;
  /** Gives the memory of a freed big value back at once, not at some later garbage collection. */
  discard: (bytes: Uint8Array) => void = () => undefined;
  /** Set while a pinned value changes. */
  keeper: BlockKeeper | undefined = undefined;
  /** Set while changes may have to be undone. */
  journal: BlockJournal | undefined = undefined;
  /** Set while a pinned value is read as it was. */
  past: PastBlocks | undefined = undefined;
  /** Bytes in use, by segment. */
  readonly #live = new Int32Array(SEGMENTS_MAX);
  /** 1 for each segment that may have closed slabs. */
  readonly #hasClosedSlabs = new Uint8Array(SEGMENTS_MAX);
  /** Segments that have outlasted their evacuation. They are tried again once the others have no more to give. */
  readonly #tried = new Set<number>();
  /** `holeBytes` at the start of a cycle that empties segments. */
  #emptiedFromBytes = Infinity;
  /** `sparseBytes` at the start of a cycle that packs slabs, and after the last such cycle that had no gain. */
  #packedFromBytes = Infinity;
  #stuckSparseBytes = 0;

  /** `segmentsMax`: lower in tests, to see memory run out. */
  constructor(segmentsMax = SEGMENTS_MAX) {
    this.segments = new Segments(segmentsMax);
    this.words = this.segments.words;
    this.bytes = this.segments.bytes;
    this.doubles = this.segments.doubles;
    this.#runs = new PageRuns(this.segments, CLASS_PAGES);
    this.#pages = this.segments.pages;
  }

  /** See `PageRuns.hasShortSegments`. */
  shortenSegments(): void {
    this.#runs.hasShortSegments = true;
  }

  /** Usable bytes of all blocks in use, big values included. */
  get usedBytes(): number {
    return this.#counts[0]! + this.#counts[1]! - this.#counts[2]! + this.#counts[3]!;
  }

  /** Part of usedBytes that is on a tier's disk, less the copies of such values. */
  get absentBytes(): number {
    return this.#counts[3]!;
  }

  addAbsentBytes(bytes: number): void {
    this.#counts[3]! += bytes;
  }

  get heldBytes(): number {
    return this.#counts[2]!;
  }

  /** Usable bytes of all blocks in use or held, without big values. */
  get blockBytes(): number {
    return this.#counts[0]!;
  }

  /** Upper limit of blockBytes; fragmentation lowers it. */
  get blockBytesMax(): number {
    return (this.segments.max - 1) * SEGMENT_BYTES;
  }

  /** Bytes that the operating system backs: pages ever handed out, page tables, and big values. */
  get reservedBytes(): number {
    return this.#runs.reservedBytes + this.#counts[1]!;
  }

  /** Part of reservedBytes that holds no block. Only the release of a whole segment gives it back. */
  get holeBytes(): number {
    return this.#runs.reservedBytes - this.#counts[0]!;
  }

  /** Part of holeBytes that would be free pages, for blocks of any size, if all slabs were packed. */
  get sparseBytes(): number {
    return this.#surplusSlabs().reduce((sum, slabs, c) => sum + slabs * CLASS_PAGES[c]!, 0) * PAGE_BYTES;
  }

  #surplusSlabs(): Int32Array {
    return this.#slabs.map((slabs, c) => slabs - Math.ceil(this.#blocks[c]! / CLASS_BLOCKS[c]!));
  }

  /** Returns a block of at least `bytes`, 1 ≤ bytes ≤ BLOCK_BYTES_MAX. */
  allocate(bytes: number): Handle {
    const handle = bytes > SLAB_BLOCK_BYTES_MAX ? this.#allocateRun(bytes) : this.#allocateInSlab(bytes);
    if (this.keeper !== undefined) this.keeper.born(handle);
    if (this.journal !== undefined) this.journal.born(handle);
    return handle;
  }

  #allocateInSlab(bytes: number): Handle {
    const c = CLASS_BY_UNITS[(bytes + 7) >>> 3]!;
    let page = this.#partial[c]!;
    if (page === NO_PAGE) page = this.#addSlab(c);
    const table = this.#pages[page >>> PAGE_SHIFT]!;
    const at = page & PAGE_MASK;
    const units = CLASS_UNITS[c]!;
    let block = table.freeHead[at]!;
    let unit: number;
    if (block !== NO_BLOCK) {
      unit = (at << PAGE_UNITS_SHIFT) + block * units;
      table.freeHead[at] = this.words[page >>> PAGE_SHIFT]![unit << 1]!;
    } else {
      block = table.fresh[at]!;
      table.fresh[at] = block + 1;
      unit = (at << PAGE_UNITS_SHIFT) + block * units;
    }
    if (++table.used[at]! === CLASS_BLOCKS[c]!) this.#unlinkSlab(c, table, at);
    this.#counts[0]! += units << 3;
    this.#live[page >>> PAGE_SHIFT]! += units << 3;
    this.#blocks[c]!++;
    return (((page >>> PAGE_SHIFT) << SEGMENT_SHIFT) | unit) >>> 0;
  }

  free(handle: Handle): void {
    if ((this.keeper !== undefined || this.journal !== undefined) && this.#holds(handle)) return;
    const segment = handle >>> SEGMENT_SHIFT;
    const unit = handle & UNIT_MASK;
    const table = this.#pages[segment]!;
    const at = unit >>> PAGE_UNITS_SHIFT;
    const tag = table.tag[at]!;
    if ((tag & 3) !== PageKind.slab) {
      assert((tag & 3) === PageKind.run, () => `handle ${handle} is of a block in use`);
      const pages = tag >>> 2;
      this.#counts[0]! -= pages * PAGE_BYTES;
      this.#live[segment]! -= pages * PAGE_BYTES;
      this.#runs.free((segment << PAGE_SHIFT) | at, pages);
      return;
    }
    const c = (tag >>> 2) & CLASS_MASK;
    const first = at - ((tag >>> OFFSET_SHIFT) & OFFSET_MASK);
    const units = CLASS_UNITS[c]!;
    const distance = unit - (first << PAGE_UNITS_SHIFT);
    const block = (distance / units) | 0;
    const used = table.used[first]!;
    assert(block * units === distance && used > 0, () => `handle ${handle} is of a block in use`);
    this.words[segment]![unit << 1] = table.freeHead[first]!;
    table.freeHead[first] = block;
    table.used[first] = used - 1;
    this.#counts[0]! -= units << 3;
    this.#live[segment]! -= units << 3;
    this.#blocks[c]!--;
    const linked = this.#runs.closed[segment] === 0 && (tag & SLAB_CLOSED) === 0;
    if (used === 1) {
      if (linked && CLASS_BLOCKS[c]! > 1) this.#unlinkSlab(c, table, first);
      this.#slabs[c]!--;
      this.#runs.free((segment << PAGE_SHIFT) | first, CLASS_PAGES[c]!);
    } else if (linked && used === CLASS_BLOCKS[c]!) this.#linkSlab(c, table, (segment << PAGE_SHIFT) | first);
  }

  /** Returns the size of the block, `roundUp` of the size asked for. */
  usableBytes(handle: Handle): number {
    const tag = this.#pages[handle >>> SEGMENT_SHIFT]!.tag[(handle & UNIT_MASK) >>> PAGE_UNITS_SHIFT]!;
    if ((tag & 3) === PageKind.slab) return CLASS_UNITS[(tag >>> 2) & CLASS_MASK]! << 3;
    // A copy of a block has its length in front (copy-segment.ts).
    if (this.past !== undefined && handle >>> SEGMENT_SHIFT === 0) return this.words[0]![(handle << 1) - 1]!;
    assert((tag & 3) === PageKind.run, () => `handle ${handle} is of a block in use`);
    return (tag >>> 2) * PAGE_BYTES;
  }

  /** Returns the size of a block, or of a buffer of its own. */
  bytesOf(id: BlockId): number {
    return isBigId(id) ? this.bigBytes[id]!.length : this.usableBytes(id);
  }

  // Hooks of pinned values (src/store/keyspace/pins.ts) and of the journal (block-journal.ts).

  /** Must be called before a block of a value is written, or its bytes [from, to). */
  keep(id: BlockId, from = 0, to = BYTES_ALL): void {
    if (this.keeper !== undefined && id !== 0) this.keeper.keep(id, from, to);
    if (id !== 0) this.keepForUndo(id, from, to);
  }

  /** Does what `keep` does, for bytes that no reader of a pinned value uses, such as those of a hash table. */
  keepForUndo(id: BlockId, from = 0, to = BYTES_ALL): void {
    if (this.journal === undefined) return;
    if (to === BYTES_ALL) this.journal.keepWhole(id);
    else this.journal.keep(id, from, to);
  }

  /** Returns the view through which such a block is written, and keeps the block. */
  wordsToChange(handle: Handle): Uint32Array {
    if (this.journal !== undefined) this.journal.keepWhole(handle);
    return this.words[handle >>> SEGMENT_SHIFT]!;
  }

  /** Runs work that no undo takes back. It must not write to or free a block that an open level has copied. */
  unjournaled<Result>(work: () => Result): Result {
    const { journal } = this;
    this.journal = undefined;
    try {
      return work();
    } finally {
      this.journal = journal;
    }
  }

  /** Must be called on each handle that a reader of pinned values takes out of a block. */
  old(handle: Handle): Handle {
    return this.past === undefined ? handle : this.past.old(handle);
  }

  /** Finds bytes [from, to) of a block, which may be too long for `old`. */
  oldRange(id: BlockId, from: number, to: number, span: BlockBytes): BlockBytes {
    return this.past?.oldRange(id, from, to, span) === true ? span : this.presentRange(id, from, to, span);
  }

  presentRange(id: BlockId, from: number, to: number, span: BlockBytes): BlockBytes {
    const at = isBigId(id) ? 0 : (id & UNIT_MASK) << 3;
    span.bytes = isBigId(id) ? this.bigBytes[id]! : this.bytes[id >>> SEGMENT_SHIFT]!;
    span.start = at + from;
    span.end = at + to;
    return span;
  }

  #holds(id: BlockId): boolean {
    const { journal, keeper } = this;
    const holds = journal?.holds(id, keeper?.needs(id) === true ? keeper : undefined) ?? keeper?.holds(id);
    if (holds === true) this.#counts[2]! += this.#countedBytes(id);
    return holds === true;
  }

  /** Counts a block that was held as in use again. */
  unhold(id: BlockId): void {
    this.#counts[2]! -= this.#countedBytes(id);
  }

  /** Frees a block that was held. Must not run during a change. */
  freeHeld(id: BlockId): void {
    this.unhold(id);
    this.freeAny(id);
  }

  freeAny(id: BlockId): void {
    if (isBigId(id)) this.freeBig(id);
    else this.free(id);
  }

  #countedBytes(id: BlockId): number {
    return isBigId(id) ? this.bigUsedBytes(id) : this.usableBytes(id);
  }

  /** Returns the size that a block allocated for `bytes` would have. */
  roundUp(bytes: number): number {
    if (bytes <= SLAB_BLOCK_BYTES_MAX) return CLASS_UNITS[CLASS_BY_UNITS[(bytes + 7) >>> 3]!]! << 3;
    return Math.ceil(bytes / PAGE_BYTES) * PAGE_BYTES;
  }

  /** Allocates a zeroed buffer for a big value and returns its number. Only what `growBig` reports counts as used. */
  allocateBig(capacity: number): number {
    const buffer = new ArrayBuffer(Math.ceil(capacity / PAGE_BYTES) * PAGE_BYTES);
    const number = this.#bigFree.pop() ?? this.bigBytes.length;
    this.bigBytes[number] = new Uint8Array(buffer);
    this.bigWords[number] = new Uint32Array(buffer);
    this.#bigTouched[number] = 0;
    this.keeper?.born(number);
    this.journal?.born(number);
    return number;
  }

  /**
   * Counts bytes [0, length) of a big value as used. Later bytes were never written, so the operating system does not
   * back them.
   */
  growBig(number: number, length: number): void {
    const touched = Math.ceil(length / PAGE_BYTES) * PAGE_BYTES;
    const before = this.#bigTouched[number]!;
    if (touched <= before) return;
    this.journal?.grows(number, before);
    this.setBigUsedBytes(number, touched);
  }

  setBigUsedBytes(number: number, bytes: number): void {
    this.#counts[1]! += bytes - this.#bigTouched[number]!;
    this.#bigTouched[number] = bytes;
  }

  /**
   * Makes value[start, end) the big value without a copy, if it nearly fills the offered buffer. Otherwise returns
   * false and changes nothing.
   */
  takeOffered(number: number, value: Uint8Array, start: number, end: number): boolean {
    const { buffer } = value;
    const length = end - start;
    if (buffer !== this.offered || length < buffer.byteLength * OFFERED_SHARE_MIN) return false;
    // An undo would give the buffer back to the operating system.
    if (this.journal !== undefined) return false;
    const from = value.byteOffset + start;
    const at = from & ~3;
    const words = (length + 3) >>> 2;
    if (at + words * 4 > buffer.byteLength) return false;
    if (at !== from) new Uint8Array(buffer).copyWithin(at, from, from + length);
    this.offered = undefined;
    this.hasTaken = true;
    this.discard(new Uint8Array(this.bigBytes[number]!.buffer));
    this.bigBytes[number] = new Uint8Array(buffer, at, length);
    this.bigWords[number] = new Uint32Array(buffer, at, words);
    return true;
  }

  bigUsedBytes(number: number): number {
    return this.#bigTouched[number]!;
  }

  freeBig(number: number): void {
    if (this.#holds(number)) return;
    this.setBigUsedBytes(number, 0);
    this.discard(new Uint8Array(this.bigBytes[number]!.buffer));
    this.bigBytes[number] = this.bigBytes[0]!;
    this.bigWords[number] = this.bigWords[0]!;
    this.#bigFree.push(number);
  }

  /** Frees every block, also those in use. Big values do not wait for a major collection. */
  reset(): void {
    for (const bytes of this.bigBytes) if (bytes.length > 0) releaseMemory(bytes);
    this.#runs.reset();
    this.#partial.fill(NO_PAGE);
    this.#slabs.fill(0);
    this.#blocks.fill(0);
    this.#counts.fill(0);
    this.bigBytes.length = 1;
    this.bigWords.length = 1;
    this.#bigTouched.length = 1;
    this.#bigFree.length = 0;
    this.#live.fill(0);
    this.#hasClosedSlabs.fill(0);
  }

  /** Like `reset`, but also gives back the segment that was made ahead. */
  abandon(): void {
    this.reset();
    this.segments.releasePrepared();
  }

  /**
   * Starts a defragmentation cycle: closes the emptiest segments if the others have room for their blocks. The owner
   * then moves every block for which `isEvacuating` is true, and ends the cycle. A closed segment is released with its
   * last block. Returns false if there is nothing to gain.
   *
   * With `tight`, smaller gains count too. If no segment can go, single slabs are closed instead. That gives nothing back
   * to the operating system, but needs no new page, and frees pages for blocks of other sizes.
   */
  beginEvacuation(tight?: TightRoom): boolean {
    this.endEvacuation();
    const plan = new EvacuationPlan(this.segments, this.#live, this.#slabs, this.#blocks);
    if (tight === undefined) return this.#closeSegments(plan.choose());
    const segments = plan.sparsestFirst().filter((segment) => !this.#tried.has(segment));
    if (this.#closeSegments(plan.chooseWithin(segments, tight, this.#runs.freePagesFor(SLAB_PAGES_MAX)))) return true;
    if (this.sparseBytes >= tight.gainBytesMin + this.#stuckSparseBytes) return this.#closeSlabs(plan.sparsestFirst());
    // The sparsest segment may be one that has just begun, whose few holes would move along with its blocks.
    const holesOf = (segment: number): number => this.#pages[segment]!.touched * PAGE_BYTES - this.#live[segment]!;
    if (tight.isUrgent && this.#closeSegments(segments.sort((a, b) => holesOf(b) - holesOf(a)).slice(0, 1)))
      return true;
    this.#tried.clear();
    this.#stuckSparseBytes = 0;
    return false;
  }

  /**
   * Ends a cycle in which the owner has moved all that it can. Some blocks never move, such as the pending entries of a
   * stream. A segment that they keep gives its free pages back, and the next cycles turn to other holes.
   */
  finishEvacuation(): void {
    // An urgent cycle always finds some segment to empty, also one without holes, and would never get back to these.
    if (!this.#runs.closed.includes(1) && this.#emptiedFromBytes - this.holeBytes < SUCCESS_BYTES_MIN)
      this.#tried.clear();
    for (let segment = 1; segment < SEGMENTS_MAX; segment++) {
      if (this.#runs.closed[segment] === 0) continue;
      const { touched, pagesUsed } = this.#pages[segment]!;
      if (touched - pagesUsed >= TRIMMED_SHARE_MIN * touched) this.#runs.trim(segment);
      this.#tried.add(segment);
    }
    const { sparseBytes } = this;
    if (sparseBytes < this.#stuckSparseBytes || sparseBytes >= this.#packedFromBytes)
      this.#stuckSparseBytes = sparseBytes;
    this.endEvacuation();
  }

  /** Closes as many slabs as each class can spare. It takes neighbours, so that their pages join into long runs. */
  #closeSlabs(segments: readonly number[]): boolean {
    const surplus = this.#surplusSlabs();
    this.#packedFromBytes = this.sparseBytes;
    let closedSegments = 0;
    for (const segment of segments) {
      const table = this.#pages[segment]!;
      for (let at = 0; at < table.length; at += runLength(table, at, CLASS_PAGES)) {
        const tag = table.tag[at]!;
        const c = (tag >>> 2) & CLASS_MASK;
        if ((tag & 3) !== PageKind.slab || surplus[c] === 0) continue;
        surplus[c]!--;
        if (table.used[at]! < CLASS_BLOCKS[c]!) this.#unlinkSlab(c, table, at);
        for (let i = 0; i < CLASS_PAGES[c]!; i++) table.tag[at + i]! |= SLAB_CLOSED;
        this.#hasClosedSlabs[segment] = 1;
      }
      closedSegments += this.#hasClosedSlabs[segment]!;
      if (closedSegments === EVACUATED_SEGMENTS_MAX) break;
    }
    return closedSegments > 0;
  }

  #closeSegments(segments: readonly number[]): boolean {
    if (segments.length > 0) this.#emptiedFromBytes = this.holeBytes;
    for (const segment of segments) {
      const table = this.#pages[segment]!;
      for (let at = 0; at < table.length; at += runLength(table, at, CLASS_PAGES)) {
        const tag = table.tag[at]!;
        if ((tag & 3) !== PageKind.slab) continue;
        const c = (tag >>> 2) & CLASS_MASK;
        if (table.used[at]! < CLASS_BLOCKS[c]!) this.#unlinkSlab(c, table, at);
      }
      this.#runs.close(segment);
    }
    return segments.length > 0;
  }

  isEvacuating(handle: Handle): boolean {
    const segment = handle >>> SEGMENT_SHIFT;
    if (this.#hasClosedSlabs[segment] === 0) return this.#runs.closed[segment] === 1;
    const tag = this.#pages[segment]!.tag[(handle & UNIT_MASK) >>> PAGE_UNITS_SHIFT]!;
    return (tag & (SLAB_CLOSED | 3)) === (SLAB_CLOSED | PageKind.slab);
  }

  /** Ends the cycle: closed segments and slabs that still hold blocks are used again. */
  endEvacuation(): void {
    for (let segment = 1; segment < SEGMENTS_MAX; segment++) {
      const isClosed = this.#runs.closed[segment] === 1;
      if (!isClosed && (this.#hasClosedSlabs[segment] === 0 || !this.segments.exists(segment))) continue;
      const table = this.#pages[segment]!;
      if (isClosed) this.#runs.open(segment);
      for (let at = 0; at < table.length; at += runLength(table, at, CLASS_PAGES)) {
        const tag = table.tag[at]!;
        if ((tag & 3) !== PageKind.slab || (!isClosed && (tag & SLAB_CLOSED) === 0)) continue;
        const c = (tag >>> 2) & CLASS_MASK;
        for (let i = 0; i < CLASS_PAGES[c]!; i++) table.tag[at + i]! &= ~SLAB_CLOSED;
        if (table.used[at]! < CLASS_BLOCKS[c]!) this.#linkSlab(c, table, (segment << PAGE_SHIFT) | at);
      }
    }
    this.#hasClosedSlabs.fill(0);
    this.#packedFromBytes = this.#emptiedFromBytes = Infinity;
  }

  #allocateRun(bytes: number): Handle {
    assert(bytes <= BLOCK_BYTES_MAX, () => `a block of ${bytes} bytes is within ${BLOCK_BYTES_MAX}`);
    const pages = Math.ceil(bytes / PAGE_BYTES);
    const page = this.#runs.allocate(pages);
    this.#counts[0]! += pages * PAGE_BYTES;
    this.#live[page >>> PAGE_SHIFT]! += pages * PAGE_BYTES;
    return (page << PAGE_UNITS_SHIFT) >>> 0;
  }

  #addSlab(c: number): number {
    const pages = CLASS_PAGES[c]!;
    const page = this.#runs.allocate(pages);
    const table = this.#pages[page >>> PAGE_SHIFT]!;
    const at = page & PAGE_MASK;
    for (let i = 0; i < pages; i++) table.tag[at + i] = PageKind.slab | (c << 2) | (i << OFFSET_SHIFT);
    table.used[at] = 0;
    table.fresh[at] = 0;
    table.freeHead[at] = NO_BLOCK;
    this.#slabs[c]!++;
    this.#linkSlab(c, table, page);
    return page;
  }

  #linkSlab(c: number, table: PageTable, page: number): void {
    const at = page & PAGE_MASK;
    const next = this.#partial[c]!;
    table.next[at] = next;
    table.previous[at] = NO_PAGE;
    if (next !== NO_PAGE) this.#pages[next >>> PAGE_SHIFT]!.previous[next & PAGE_MASK] = page;
    this.#partial[c] = page;
  }

  #unlinkSlab(c: number, table: PageTable, at: number): void {
    const next = table.next[at]!;
    const previous = table.previous[at]!;
    if (next !== NO_PAGE) this.#pages[next >>> PAGE_SHIFT]!.previous[next & PAGE_MASK] = previous;
    if (previous !== NO_PAGE) this.#pages[previous >>> PAGE_SHIFT]!.next[previous & PAGE_MASK] = next;
    else this.#partial[c] = next;
  }
}

/** Choice of the segments to evacuate. A plan chooses once. */
class EvacuationPlan {
  readonly #segments: Segments;
  readonly #live: Int32Array;
  /** Free blocks outside the chosen segments (`#room`) and blocks to move (`#need`), by size class. */
  readonly #room: Int32Array;
  readonly #need = new Int32Array(CLASSES);
  /** Pages of the runs to move, and the part of them in runs that are longer than any slab. */
  #runPages = 0;
  #longRunPages = 0;
  #freePages = 0;
  /** Mean length of the segments. */
  readonly #segmentPages: number;

  constructor(segments: Segments, live: Int32Array, slabs: Int32Array, blocks: Int32Array) {
    this.#segments = segments;
    this.#live = live;
    this.#room = slabs.map((count, c) => count * CLASS_BLOCKS[c]! - blocks[c]!);
    let pages = 0;
    for (const { length, pagesUsed } of segments.pages) {
      pages += length;
      this.#freePages += length - pagesUsed;
    }
    this.#segmentPages = pages / segments.count || SEGMENT_PAGES;
  }

  /** Returns the emptiest segments, as many as gain most: segments emptied, less new ones needed. */
  choose(): readonly number[] {
    const existing: number[] = [];
    let live = 0;
    for (let i = 1; i < this.#segments.limit; i++) {
      if (!this.#segments.exists(i)) continue;
      existing.push(i);
      live += this.#live[i]!;
    }
    const surplus = Math.floor(existing.length * (1 - EVACUATION_SLACK) - live / (this.#segmentPages * PAGE_BYTES));
    existing.sort((a, b) => this.#live[a]! - this.#live[b]!);
    if (surplus < 1) return [];
    let best = 0;
    let gainMax = 0;
    const candidates = existing
      .filter((segment) => this.#live[segment]! > 0)
      .slice(0, Math.min(surplus + 1, EVACUATED_SEGMENTS_MAX));
    candidates.forEach((segment, i) => {
      this.#count(segment);
      const gain = i + 1 - this.#newSegments();
      if (gain <= gainMax) return;
      gainMax = gain;
      best = i + 1;
    });
    return candidates.slice(0, best);
  }

  /** Returns all segments, those first whose touched pages have the largest share of holes. */
  sparsestFirst(): number[] {
    const segments = this.#segments;
    const density = (segment: number): number => this.#live[segment]! / segments.pages[segment]!.touched;
    return Array.from({ length: segments.limit }, (_, segment) => segment)
      .filter((segment) => segments.exists(segment))
      .sort((a, b) => density(a) - density(b));
  }

  /**
   * Returns those of the `segments` whose blocks fit into the holes of the others and the allowed growth. The estimate
   * errs on the safe side, except that a block may take an untouched free run that fits it better. `freePages`: touched
   * pages that slabs and short runs are sure to find, by segment.
   */
  chooseWithin(
    segments: readonly number[],
    { gainBytesMin, growthBytesMax }: TightRoom,
    freePages: Int32Array,
  ): readonly number[] {
    const chosen: number[] = [];
    let free = freePages.reduce((sum, pages) => sum + pages, 0);
    let [released, gain] = [0, 0];
    for (const segment of segments.slice(0, EXAMINED_SEGMENTS_MAX)) {
      const { touched } = this.#segments.pages[segment]!;
      this.#count(segment);
      const shortPages = this.#neededPages() - this.#longRunPages;
      const growth = this.#longRunPages + Math.max(0, shortPages - (free - freePages[segment]!));
      const newGain = released + touched - growth;
      if (growth * PAGE_BYTES > growthBytesMax || newGain - gain < touched * GAIN_SHARE_MIN) {
        this.#count(segment, -1);
        continue;
      }
      free -= freePages[segment]!;
      released += touched;
      gain = newGain;
      if (chosen.push(segment) === EVACUATED_SEGMENTS_MAX) break;
    }
    return gain * PAGE_BYTES >= gainBytesMin ? chosen : [];
  }

  /** Adds a segment's blocks to those that must move; a `sign` of −1 takes them out again. */
  #count(segment: number, sign = 1): void {
    const table = this.#segments.pages[segment]!;
    this.#freePages -= sign * (table.length - table.pagesUsed);
    for (let at = 0; at < table.length; at += runLength(table, at, CLASS_PAGES)) {
      const tag = table.tag[at]!;
      if ((tag & 3) === PageKind.run) this.#runPages += sign * (tag >>> 2);
      if ((tag & 3) === PageKind.run && tag >>> 2 > SLAB_PAGES_MAX) this.#longRunPages += sign * (tag >>> 2);
      if ((tag & 3) !== PageKind.slab) continue;
      const c = (tag >>> 2) & CLASS_MASK;
      this.#need[c]! += sign * table.used[at]!;
      this.#room[c]! -= sign * (CLASS_BLOCKS[c]! - table.used[at]!);
    }
  }

  /** Returns how many free pages the moved blocks need, since free blocks may be of other size classes. */
  #neededPages(): number {
    let pages = this.#runPages;
    for (let c = 0; c < CLASSES; c++) {
      const short = this.#need[c]! - this.#room[c]!;
      if (short > 0) pages += Math.ceil(short / CLASS_BLOCKS[c]!) * CLASS_PAGES[c]!;
    }
    return pages;
  }

  #newSegments(): number {
    const missing = this.#neededPages() - this.#freePages * (1 - EVACUATION_SLACK);
    return Math.max(0, Math.ceil(missing / (this.#segmentPages * (1 - EVACUATION_SLACK))));
  }
}
