// Reads and changes lists by their key's handle, with a cursor on one element. Cursor and element are valid until the
// next call that changes a key; each change says where it leaves the cursor.
//
// Every list is a chain of listpacks (blocks.ts), sized by list-max-listpack-size as in Redis.
import { unreachable } from '../../base/assert.ts';
import { KiB } from '../../base/limits.ts';
import type { ReplicatedSettings } from '../../base/replicated-settings.ts';
import type { Database } from '../../store/keyspace/database.ts';
import type { KeyspaceContext } from '../../store/keyspace/keyspace-context.ts';
import { type ByteSpan, Encoding, encodingName, type Handle, ValueType } from '../../store/keyspace/types.ts';
import { ROOT_COUNT } from '../../store/keyspace/value-kinds.ts';
import type { RdbForm, TypeValues, ValueDigest, ValueOutput } from '../../store/keyspace/value-type.ts';
import { BLOCK_BYTES_MAX } from '../../store/memory/allocator.ts';
import { Listpack, LISTPACK_EMPTY_BYTES, LISTPACK_ENTRY_EXTRA_BYTES_MAX } from '../../store/memory/listpack.ts';
import { copyOf } from '../parts/part.ts';
import { FIRST, HEAD_BYTES, LAST, ListBlocks, STEPS_MASK } from './blocks.ts';
import { packedNode, portableNodes } from './nodes.ts';

/** RDB types. */
export const RdbList = { elements: 1, ziplist: 10, quicklist: 14, quicklist2: 18 } as const;

/**
 * Block sizes for list-max-listpack-size −1 to −5, head included. One byte more would make the allocator take an eighth
 * more.
 */
const BLOCK_BYTES = [4 * KiB, 8 * KiB, 16 * KiB, 32 * KiB, 64 * KiB];
/** Block size when elements are counted instead. */
const COUNTED_BLOCK_BYTES = 8 * KiB;
/** Limit of a listpack's own count. */
const BLOCK_ELEMENTS_MAX = 32_767;
/** Longer chains are freed in slices. */
const CUT_AT_ONCE_MAX = 64;

/** Longest text that `find` looks for in whole blocks, without counting the bytes that it compares. */
const SHORT_TEXT_BYTES_MAX = 64;
/** Steps of a script for reaching a block. */
const BLOCK_STEPS = 2;

const NO_KEY = new Uint8Array(0);

/** Returns the size up to which list-max-listpack-size lets a block take further elements. */
export const blockBytesMax = (fill: number): number =>
  fill < 0 ? BLOCK_BYTES[Math.min(-fill, BLOCK_BYTES.length) - 1]! : COUNTED_BLOCK_BYTES;

/** Returns whether list-max-listpack-size allows a listpack of this size. */
const isWithinFill = (fill: number, bytes: number, count: number): boolean =>
  bytes <= blockBytesMax(fill) && (fill < 0 || count <= Math.max(1, fill));

/** Chain of blocks cut out of a list. */
interface Cut {
  readonly first: Handle;
  readonly blocks: number;
  readonly bytes: number;
}

export class Lists implements TypeValues {
  readonly partsOfElement = 1;
  readonly addedBy = 'RPUSH';
  readonly #internals: KeyspaceContext;
  readonly #form: ListBlocks;
  readonly #list = new Listpack();
  readonly #span: ByteSpan = { bytes: new Uint8Array(0), start: 0, end: 0 };
  // Cursor: root, block (0: on no element), position in the block.
  #words: Uint32Array = new Uint32Array(0);
  #root = 0;
  #block: Handle = 0;
  #at = 0;
  /** Steps of a script for the cursor's moves since `takeSteps`. */
  #steps = 0;
  /** Number of elements that the last `find` has passed. */
  passed = 0;
  // Current change.
  #fill = 0;
  readonly #cuts: Cut[] = [];

  constructor(internals: KeyspaceContext) {
    this.#internals = internals;
    this.#form = new ListBlocks(internals.memory);
    internals.records.kinds.register(ValueType.list, Encoding.quicklist, this.#form);
  }

  encodingName(): string {
    return encodingName(Encoding.quicklist);
  }

  count(h: Handle): number {
    return this.#internals.records.rootCount(h);
  }

  /** Returns whether one listpack could hold all elements, however they are divided into blocks. Moves the cursor. */
  fitsListpack(h: Handle, fill: number): boolean {
    let bytes = LISTPACK_EMPTY_BYTES;
    for (this.seek(h, 0); this.valid; this.#open(this.#form.behind(this.#block))) {
      bytes += this.#list.totalBytes - LISTPACK_EMPTY_BYTES;
      if (!isWithinFill(fill, bytes, this.count(h))) return false;
    }
    return true;
  }

  /**
   * Returns the steps of a script for all searches and changes since the last call. They follow from elements and
   * blocks, so they are the same on every node. Listeners and snapshots read by `elements` and `write`, which count
   * nothing.
   */
  takeSteps(): number {
    const steps = this.#steps + this.#form.steps;
    this.#steps = this.#form.steps = 0;
    return steps;
  }

  #count(steps: number): void {
    this.#steps = (this.#steps + steps) & STEPS_MASK;
  }

  /** Returns the length of the first or the last element. Moves the cursor, and counts no steps. */
  endLength(h: Handle, atHead: boolean): number {
    this.seek(h, atHead ? 0 : -1);
    const { start, end } = this.element();
    return end - start;
  }

  /** Returns the size of the block with the element at `index`, or 0. Moves the cursor, and counts no steps. */
  blockBytesAt(h: Handle, index: number): number {
    const steps = this.#steps;
    const isThere = this.seek(h, index);
    this.#steps = steps;
    return isThere ? HEAD_BYTES + this.#list.totalBytes : 0;
  }

  /** Returns the size of the first block that has this element, or 0. Moves the cursor, and counts no steps. */
  blockBytesWith(h: Handle, bytes: Uint8Array, start: number, end: number): number {
    const list = this.#list;
    for (this.seek(h, 0); this.valid; this.#open(this.#form.behind(this.#block)))
      if (list.find(list.first(), bytes, start, end, 0) !== 0) return HEAD_BYTES + list.totalBytes;
    return 0;
  }

  /** Returns whether the list's listpacks together exceed `bytes`. Moves the cursor, and counts no steps. */
  isLarger(h: Handle, bytes: number): boolean {
    let left = bytes;
    for (this.seek(h, 0); this.valid && left >= 0; this.#open(this.#form.behind(this.#block)))
      left -= this.#list.totalBytes;
    return left < 0;
  }

  /**
   * Returns the size of the blocks that have this element, and of the block behind each, whose digest depends on it.
   * `wanted` limits their number as in LREM. Moves the cursor, and counts no steps.
   */
  blockBytesAround(h: Handle, wanted: number, bytes: Uint8Array, start: number, end: number): number {
    const [form, list] = [this.#form, this.#list];
    let [sum, counted, left] = [0, 0, Math.abs(wanted) || Infinity];
    for (this.seek(h, wanted < 0 ? -1 : 0); this.valid && left > 0;) {
      const [block, behind] = [this.#block, form.behind(this.#block)];
      if (list.find(list.first(), bytes, start, end, 0) !== 0) {
        left--;
        for (const each of wanted < 0 ? [behind, block] : [block, behind]) {
          if (each === 0 || each === counted) continue;
          this.#open((counted = each));
          sum += HEAD_BYTES + list.totalBytes;
        }
      }
      this.#open(wanted < 0 ? form.before(block) : behind);
    }
    return sum;
  }

  // Cursor.

  /** Moves to the element at `index`, negative from the end. Returns false, on no element, if there is none. */
  seek(h: Handle, index: number): boolean {
    const { records } = this.#internals;
    this.#words = records.rootWords(h);
    this.#root = records.rootAt(h);
    this.#block = 0;
    const count = this.count(h);
    const from = index < 0 ? count + index : index;
    if (from < 0 || from >= count) return false;
    const list = this.#list;
    const isBackwards = from >= count / 2;
    let left = isBackwards ? count - 1 - from : from;
    this.#open(this.#words[this.#root + (isBackwards ? LAST : FIRST)]!);
    for (; left >= list.count; this.#passBlock(isBackwards)) left -= list.count;
    this.#at = list.seek(isBackwards ? -1 - left : left);
    this.#count(Math.min(left, list.count - left) >>> 2);
    return true;
  }

  #passBlock(isBackwards: boolean): void {
    this.#open(isBackwards ? this.#form.before(this.#block) : this.#form.behind(this.#block));
    this.#count(BLOCK_STEPS);
  }

  /**
   * Moves on to the first element with this text, the cursor's included. Returns false if none of the next `max` has
   * it.
   */
  find(bytes: Uint8Array, start: number, end: number, isBackwards: boolean, max = Infinity): boolean {
    const list = this.#list;
    for (this.passed = 0; this.valid && this.passed < max;) {
      if (this.#is(bytes, start, end)) return true;
      this.passed++;
      const block = this.#block;
      if (isBackwards) this.previous();
      else this.next();
      if (this.#block === block || end - start > SHORT_TEXT_BYTES_MAX) continue;
      // A search of a whole block is several times faster, since it does not write integers out.
      while (this.valid && this.passed + list.count <= max && list.find(list.first(), bytes, start, end, 0) === 0) {
        this.passed += list.count;
        this.#count(list.count);
        this.#passBlock(isBackwards);
      }
      if (this.valid) this.#at = isBackwards ? list.last() : list.first();
    }
    return false;
  }

  get valid(): boolean {
    return this.#block !== 0;
  }

  next(): void {
    this.#at = this.#list.next(this.#at);
    if (this.#at !== 0) return;
    this.#open(this.#form.behind(this.#block));
    if (this.#block !== 0) this.#at = this.#list.first();
  }

  previous(): void {
    this.#at = this.#list.previous(this.#at);
    if (this.#at !== 0) return;
    this.#open(this.#form.before(this.#block));
    if (this.#block !== 0) this.#at = this.#list.last();
  }

  /** Returns the element at the cursor. Reuses one object. */
  element(): ByteSpan {
    const list = this.#list;
    list.read(this.#at);
    const span = this.#span;
    span.bytes = list.valueBytes;
    span.start = list.valueStart;
    span.end = list.valueEnd;
    return span;
  }

  /** Compares the element at the cursor. */
  #is(bytes: Uint8Array, start: number, end: number): boolean {
    const { bytes: own, start: from, end: to } = this.element();
    const length = end - start;
    let same = 0;
    if (to - from === length) while (same < length && own[from + same] === bytes[start + same]) same++;
    this.#count(2 + (same >>> 3));
    return same === length && to - from === length;
  }

  #open(block: Handle): void {
    this.#block = block;
    if (block !== 0) this.#form.open(block, this.#list);
  }

  // Changes. Start with `create`, `begin` or `beginHere`, finish with `end`. Texts given must not lie in a list, whose
  // bytes may move.

  /** Creates a missing key. `fill`: list-max-listpack-size; Infinity: unlimited blocks. */
  create(db: Database, key: Uint8Array, start: number, end: number, fill: number): Handle {
    const h = db.create(key, start, end, ValueType.list, Encoding.quicklist, 0, 0);
    this.#enter(h, fill);
    return h;
  }

  begin(db: Database, h: Handle, fill: number): void {
    db.beginChange(h);
    this.#enter(h, fill);
  }

  /** Begins a change of the cursor's list and keeps the cursor. */
  beginHere(db: Database, h: Handle, fill: number): void {
    const [block, at] = [this.#block, this.#at];
    this.begin(db, h, fill);
    this.#open(block);
    this.#at = at;
  }

  /** Deletes the key if no elements are left. */
  end(db: Database, h: Handle): void {
    const form = this.#form;
    const [words, root] = [this.#words, this.#root];
    if (words[root + FIRST] !== 0) form.trim(words, root, words[root + FIRST]!);
    if (words[root + FIRST] !== words[root + LAST]) form.trim(words, root, words[root + LAST]!);
    for (const { bytes } of this.#cuts) this.#internals.records.addRootBytes(h, -bytes);
    db.endChange(h);
    if (words[root + ROOT_COUNT] === 0) db.remove(h);
    if (this.#cuts.length > 0) for (const cut of this.#cuts.splice(0)) this.#discard(db, cut);
  }

  /** Hands blocks to the keyspace, which frees them in slices. */
  #discard(db: Database, { first, blocks, bytes }: Cut): void {
    const { records } = this.#internals;
    const h = db.draft(NO_KEY, 0, 0, ValueType.list, Encoding.quicklist);
    records.rootWords(h)[records.rootAt(h) + ROOT_COUNT] = blocks;
    records.rootWords(h)[records.rootAt(h) + FIRST] = first;
    records.addRootBytes(h, bytes);
    db.releaseCut(h);
  }

  #enter(h: Handle, fill: number): void {
    const { records } = this.#internals;
    this.#words = records.rootWords(h);
    this.#root = records.rootAt(h);
    this.#fill = fill;
    this.#block = 0;
  }

  /** Adds an element at an end. `isApart`: in a new block. */
  push(atHead: boolean, element: Uint8Array, start: number, end: number, isApart = false): void {
    const block = this.#words[this.#root + (atHead ? FIRST : LAST)]!;
    this.#open(block);
    if (block === 0 || isApart || !this.#fits(end - start)) this.#putAlone(atHead ? 0 : block, element, start, end);
    else this.#put(atHead ? this.#list.first() : 0, element, start, end);
  }

  /** Inserts before or after the cursor. */
  insert(isBehind: boolean, element: Uint8Array, start: number, end: number): void {
    const form = this.#form;
    const list = this.#list;
    const size = end - start;
    const block = this.#block;
    // 0: the end of the block.
    const at = isBehind ? list.next(this.#at) : this.#at;
    if (this.#fits(size)) return this.#put(at, element, start, end);
    if (at !== 0 && at !== list.first()) this.#split(at);
    // Between two blocks: try the end of the first, the start of the second, then a new block.
    const before = at === list.first() ? form.before(block) : block;
    this.#open(before);
    if (before !== 0 && this.#fits(size)) return this.#put(0, element, start, end);
    this.#open(before === 0 ? this.#words[this.#root + FIRST]! : form.behind(before));
    if (this.#block !== 0 && this.#fits(size)) return this.#put(list.first(), element, start, end);
    this.#putAlone(before, element, start, end);
  }

  /** Replaces the element at the cursor. */
  replace(element: Uint8Array, start: number, end: number): void {
    const list = this.#list;
    const at = this.#at;
    const moreBytes = list.entryBytes(element, start, end) - list.entryBytesAt(at);
    if (HEAD_BYTES + list.totalBytes + moreBytes > BLOCK_BYTES_MAX) {
      // No block of memory is that large, so the element gets one of its own.
      this.insert(true, element, start, end);
      this.previous();
      return this.remove();
    }
    this.#digest(list.next(at), -1);
    this.#digest(at, -1);
    const next = this.#reserve(at, moreBytes);
    list.replace(next, element, start, end);
    this.#digest(next, 1);
    this.#digest(list.next(next), 1);
    this.#at = next;
  }

  /** Removes the element at the cursor and moves to the next. */
  remove(): void {
    this.#removeHere(1);
  }

  /** Removes the element at the cursor and moves to the previous. */
  removeBackwards(): void {
    // The previous element stays in place.
    const before = this.#list.previous(this.#at);
    const block = before === 0 ? this.#form.before(this.#block) : this.#block;
    this.#removeHere(1);
    this.#open(block);
    if (block !== 0) this.#at = before === 0 ? this.#list.last() : before;
  }

  /** Removes elements from the cursor on. */
  removeMany(count: number): void {
    for (let left = count; left > 0;) {
      const list = this.#list;
      const isWhole = this.#at === list.first() && list.count <= left;
      if (isWhole) left -= this.#cut(left);
      else {
        let here = 0;
        for (let p = this.#at; p !== 0 && here < left; p = list.next(p)) here++;
        this.#removeHere(here);
        left -= here;
      }
    }
  }

  /** Cuts out whole blocks from the cursor on, up to `max` elements. Returns how many. */
  #cut(max: number): number {
    const form = this.#form;
    const [words, root] = [this.#words, this.#root];
    const first = this.#block;
    let last = first;
    let count = this.#list.count;
    let blocks = 1;
    for (let next = form.behind(first); next !== 0; next = form.behind(next)) {
      form.open(next, this.#list);
      if (count + this.#list.count > max) break;
      count += this.#list.count;
      this.#count(2 * BLOCK_STEPS);
      last = next;
      blocks++;
    }
    const next = form.behind(last);
    if (next !== 0) form.digestFirst(words, root, next, -1);
    const bytes = form.cut(words, root, first, last);
    if (next !== 0) form.digestFirst(words, root, next, 1);
    this.#open(next);
    if (next !== 0) this.#at = this.#list.first();
    if (blocks <= CUT_AT_ONCE_MAX) form.free(first);
    else this.#cuts.push({ first, blocks, bytes });
    return count;
  }

  /** Removes elements of the cursor's block, from the cursor on. */
  #removeHere(count: number): void {
    const form = this.#form;
    const list = this.#list;
    const at = this.#at;
    let behind = at;
    for (let i = 0; i < count; i++) {
      this.#digest(behind, -1);
      behind = list.next(behind);
    }
    this.#digest(behind, -1);
    list.remove(at, count);
    this.#words[this.#root + ROOT_COUNT] = this.#words[this.#root + ROOT_COUNT]! - count;
    if (behind !== 0) {
      this.#digest(at, 1);
      return;
    }
    const block = this.#block;
    const next = form.behind(block);
    if (list.first() === 0) form.remove(this.#words, this.#root, block);
    if (next !== 0) form.digestFirst(this.#words, this.#root, next, 1);
    this.#open(next);
    if (next !== 0) this.#at = list.first();
  }

  /** Checks the room for an element like Redis's quicklist, but counts the block's head too. */
  #fits(size: number): boolean {
    const list = this.#list;
    const bytes = HEAD_BYTES + list.totalBytes + size + LISTPACK_ENTRY_EXTRA_BYTES_MAX;
    const fill = this.#fill;
    if (fill === Infinity) return true;
    if (list.count >= BLOCK_ELEMENTS_MAX) return false;
    return isWithinFill(fill, bytes, list.count + 1);
  }

  /** Inserts before `at` (0: at the end) of the cursor's block and moves there. */
  #put(at: number, element: Uint8Array, start: number, end: number): void {
    const list = this.#list;
    this.#digest(at, -1);
    const p = this.#reserve(at === 0 ? list.end : at, list.entryBytes(element, start, end));
    list.insert(p, element, start, end);
    this.#at = p;
    this.#added(list.next(p));
  }

  /** Adds an element in a new block after `behind` (0: at the start) and moves there. */
  #putAlone(behind: Handle, element: Uint8Array, start: number, end: number): void {
    const form = this.#form;
    const [words, root] = [this.#words, this.#root];
    const next = behind === 0 ? words[root + FIRST]! : form.behind(behind);
    if (next !== 0) form.digestFirst(words, root, next, -1);
    this.#open(form.add(words, root, behind, this.#list.entryBytes(element, start, end)));
    this.#list.append(element, start, end);
    this.#at = this.#list.first();
    this.#added(0);
  }

  /** Counts the new element at the cursor. `next`: the element after it in the block. */
  #added(next: number): void {
    this.#words[this.#root + ROOT_COUNT]!++;
    this.#digest(this.#at, 1);
    this.#digest(next, 1);
  }

  /** Moves elements from `at` on to a new block. */
  #split(at: number): void {
    const form = this.#form;
    const list = this.#list;
    const moved = new Listpack();
    const [words, root] = [this.#words, this.#root];
    const behind = form.behind(this.#block);
    if (behind !== 0) form.digestFirst(words, root, behind, -1);
    let count = 0;
    for (let p = at; p !== 0; p = list.next(p)) {
      this.#digest(p, -1);
      count++;
    }
    const next = form.add(words, root, this.#block, list.end - at);
    form.open(next, moved);
    for (let p = at; p !== 0; p = list.next(p)) {
      list.read(p);
      moved.append(list.valueBytes, list.valueStart, list.valueEnd);
    }
    list.remove(at, count);
    for (let p = moved.first(); p !== 0; p = moved.next(p)) form.digest(words, root, next, p, 1);
    if (behind !== 0) form.digestFirst(words, root, behind, 1);
  }

  /** Prepares the block for a write of `more` bytes; it may move. Returns the new `at`. */
  #reserve(at: number, more: number): number {
    this.#internals.memory.keep(this.#block);
    const list = this.#list;
    const total = list.totalBytes + more;
    if (total <= list.room) return at;
    const offset = at - list.start;
    this.#open(this.#form.reserve(this.#words, this.#root, this.#block, total));
    return list.start + offset;
  }

  #digest(p: number, sign: 1 | -1): void {
    this.#form.digest(this.#words, this.#root, this.#block, p, sign);
  }

  // Methods of every value type (store/keyspace/value-type.ts).

  *elements(h: Handle): Generator<ByteSpan, void, void> {
    const cursor = new Listpack();
    const { records } = this.#internals;
    const span: ByteSpan = { bytes: cursor.bytes, start: 0, end: 0 };
    for (let block = records.rootWords(h)[records.rootAt(h) + FIRST]!; block !== 0; block = this.#form.behind(block)) {
      this.#form.open(block, cursor);
      for (let p = cursor.first(); p !== 0; p = cursor.next(p)) {
        cursor.read(p);
        span.bytes = cursor.valueBytes;
        span.start = cursor.valueStart;
        span.end = cursor.valueEnd;
        yield span;
      }
    }
  }

  /** Yields copies of the elements. Unlike `elements`, it can pause between two slices of a pinned value. */
  *copies(h: Handle): Generator<Uint8Array, void, void> {
    const { memory, records } = this.#internals;
    const list = new Listpack();
    for (let link = records.rootWords(h)[records.rootAt(h) + FIRST]!; link !== 0;) {
      const block = memory.old(link);
      const copies: Uint8Array[] = [];
      link = this.#form.behind(block);
      this.#form.open(block, list);
      for (let p = list.first(); p !== 0; p = list.next(p)) {
        list.read(p);
        copies.push(copyOf({ bytes: list.valueBytes, start: list.valueStart, end: list.valueEnd }));
      }
      yield* copies;
    }
  }

  digest(h: Handle, digest: ValueDigest): void {
    for (const { bytes, start, end } of this.elements(h)) digest.mix(bytes, start, end);
  }

  rdbType(): number {
    return RdbList.quicklist2;
  }

  /** Writes one block per call. */
  write(h: Handle, at: number, output: ValueOutput, form: RdbForm = 'stored'): number {
    const { memory, records } = this.#internals;
    const [words, root] = [records.rootWords(h), records.rootAt(h)];
    const first = words[root + FIRST]!;
    if (at === 0)
      output.length(form === 'stored' ? this.#form.blockCount(words, root) : this.#countPortableNodes(first));
    const block = memory.old(at === 0 ? first : at);
    this.#form.open(block, this.#list);
    for (const node of form === 'stored' ? [packedNode(this.#list)] : portableNodes(this.#list)) {
      output.length(node.form);
      output.string(node.bytes, node.start, node.end);
    }
    return this.#form.behind(block);
  }

  #countPortableNodes(first: Handle): number {
    let count = 0;
    for (let next = first; next !== 0;) {
      const block = this.#internals.memory.old(next);
      this.#form.open(block, this.#list);
      count += portableNodes(this.#list).length;
      next = this.#form.behind(block);
    }
    return count;
  }

  isEnlarged(): boolean {
    return false;
  }

  enlarge(): void {
    unreachable(undefined, 'a list has one form');
  }

  adopt(db: Database, key: ByteSpan, from: TypeValues, h: Handle, settings: ReplicatedSettings): void {
    const to = this.create(db, key.bytes, key.start, key.end, settings['list-max-listpack-size']);
    for (const { bytes, start, end } of from.elements(h)) this.push(false, bytes, start, end);
    this.end(db, to);
  }
}
