// Cursor on a stream's entries, in both directions. All that it returns is valid until the next move or change of a
// block.
import type { Handle } from '../../store/keyspace/types.ts';
import type { Memory } from '../../store/memory/allocator.ts';
import { BTreeCursor } from '../../store/memory/btree-cursor.ts';
import { Listpack } from '../../store/memory/listpack.ts';
import { SEGMENT_SHIFT, UNIT_MASK } from '../../store/memory/segments.ts';
import { compareIds, copyId, ID_MIN, type Id, increment, newId } from './ids.ts';
import { BLOCKS, DELETED, SAME_FIELDS } from './layout.ts';
import type { IdTree } from './trees.ts';

/** Part of a StreamForm that a cursor needs. */
interface Blocks {
  readonly memory: Memory;
  readonly blocks: IdTree;
  open(block: Handle, list: Listpack): void;
}

export class EntryCursor {
  /** Id of the current entry. */
  readonly id: Id = newId();
  fields = 0;
  /** Block of the current entry; 0: none. */
  block: Handle = 0;
  /** Start of the entry in `list`, its block's listpack. */
  at = 0;
  flags = 0;
  readonly list = new Listpack();
  readonly #form: Blocks;
  readonly #blocks = new BTreeCursor();
  readonly #key = newId();
  /** Fields that the block's entries may share. */
  #sharedAt = 0;
  #shared = 0;
  /** Start of the entry's own texts. */
  #textsAt = 0;
  /** Position of `nextText`. */
  #fieldAt = 0;
  #textAt = 0;
  #isField = true;

  constructor(form: Blocks) {
    this.#form = form;
  }

  get valid(): boolean {
    return this.block !== 0;
  }

  get isDeleted(): boolean {
    return (this.flags & DELETED) !== 0;
  }

  /**
   * Moves to the first entry from this id on, or backwards to the last one up to it. `words` and `root`: the stream's
   * root.
   */
  seek(words: Uint32Array, root: number, id: Id, isBackwards: boolean): void {
    const { blocks } = this.#form;
    const cursor = this.#blocks;
    copyId(id, 0, this.#key, 0);
    // Find the block for this id.
    if (increment(this.#key)) blocks.seek(words, root + BLOCKS, this.#key, 0, true, cursor);
    else blocks.seekRank(words, root + BLOCKS, blocks.size(words, root + BLOCKS) - 1, cursor);
    if (!cursor.valid && !isBackwards) blocks.seekRank(words, root + BLOCKS, 0, cursor);
    this.#enter(isBackwards);
    while (
      this.block !== 0 &&
      (this.isDeleted || (isBackwards ? compareIds(this.id, 0, id, 0) > 0 : compareIds(this.id, 0, id, 0) < 0))
    )
      this.#move(isBackwards);
  }

  seekFirst(words: Uint32Array, root: number): void {
    this.seek(words, root, ID_MIN, false);
  }

  next(): void {
    do this.#move(false);
    while (this.block !== 0 && this.isDeleted);
  }

  previous(): void {
    do this.#move(true);
    while (this.block !== 0 && this.isDeleted);
  }

  #move(isBackwards: boolean): void {
    if (isBackwards ? this.previousInBlock() : this.nextInBlock()) return;
    if (isBackwards) this.#blocks.previous();
    else this.#blocks.next();
    this.#enter(isBackwards);
  }

  #enter(isBackwards: boolean): void {
    if (!this.#blocks.valid) this.block = 0;
    else if (isBackwards) this.enterLast(this.#blocks.handle);
    else this.enterFirst(this.#blocks.handle);
  }

  // Moves within one block, deleted entries included.

  enterFirst(block: Handle): void {
    this.#open(block);
    this.#load(skip(this.list, this.#sharedAt, this.#shared + 1));
  }

  enterLast(block: Handle): void {
    this.#open(block);
    this.#loadBefore(this.list.end);
  }

  #open(block: Handle): void {
    const { list } = this;
    this.block = block;
    this.#form.open(block, list);
    const at = skip(list, list.first(), 2);
    this.#shared = list.integer(at).low;
    this.#sharedAt = list.after(at);
  }

  /** End of the entry in its listpack. */
  get end(): number {
    return skip(this.list, this.#textsAt, ((this.flags & SAME_FIELDS) === 0 ? 2 * this.fields : this.fields) + 1);
  }

  /** Returns false at the end of the block. */
  nextInBlock(): boolean {
    const behind = this.end;
    if (behind === this.list.end) return false;
    this.#load(behind);
    return true;
  }

  /** Returns false at the start of the block. */
  previousInBlock(): boolean {
    return this.#loadBefore(this.at);
  }

  /** Loads the entry that ends at `behind`. */
  #loadBefore(behind: number): boolean {
    const { list } = this;
    let at = list.previous(behind);
    const chunks = list.integer(at).low;
    if (chunks === 0) return false;
    for (let left = chunks; left > 0; left--) at = list.previous(at);
    this.#load(at);
    return true;
  }

  #load(at: number): void {
    const { id, list } = this;
    const words = this.#form.memory.words[this.block >>> SEGMENT_SHIFT]!;
    const first = (this.block & UNIT_MASK) << 1;
    this.at = at;
    this.flags = list.integer(at).low;
    let p = list.after(at);
    addTo(id, 0, words, first, list.integer(p));
    p = list.after(p);
    addTo(id, 2, words, first + 2, list.integer(p));
    p = list.after(p);
    if ((this.flags & SAME_FIELDS) !== 0) this.fields = this.#shared;
    else {
      this.fields = list.integer(p).low;
      p = list.after(p);
    }
    this.#textsAt = p;
    this.#textAt = p;
    this.#fieldAt = this.#sharedAt;
    this.#isField = true;
  }

  /** Reads the next text into the listpack's `value`: a field, its value, the next field… */
  nextText(): Listpack {
    const { list } = this;
    if (this.#isField && (this.flags & SAME_FIELDS) !== 0) {
      list.read(this.#fieldAt);
      this.#fieldAt = list.after(this.#fieldAt);
    } else {
      list.read(this.#textAt);
      this.#textAt = list.after(this.#textAt);
    }
    this.#isField = !this.#isField;
    return list;
  }
}

/** Adds in 64 bits. */
function addTo(
  target: Uint32Array,
  at: number,
  source: Uint32Array,
  from: number,
  difference: { readonly low: number; readonly high: number },
): void {
  const low = source[from + 1]! + difference.low;
  target[at + 1] = low;
  target[at] = source[from]! + difference.high + (low >= 0x1_0000_0000 ? 1 : 0);
}

/** Returns the position `count` listpack entries after `p`. */
export function skip(list: Listpack, p: number, count: number): number {
  let at = p;
  for (let left = count; left > 0; left--) at = list.after(at);
  return at;
}
