// Cursor that walks a B+tree (btree.ts) in both directions over its linked leaves. Owns nothing. Hot: indexes typed
// arrays directly.
import type { Memory } from './allocator.ts';
import { COUNT, NEXT, PREVIOUS, LEAF_SCORES, LEAF_HANDLES } from './btree-nodes.ts';
import type { Handle } from './segments.ts';
import { SEGMENT_SHIFT, UNIT_MASK } from './segments.ts';

const NO_WORDS = new Uint32Array(0);
const NO_DOUBLES = new Float64Array(0);

/** Position in a tree; the object is used again. Valid until the tree changes. */
export class BTreeCursor {
  #memory: Memory | undefined = undefined;
  #leaf: Handle = 0;
  #at = 0;
  #words: Uint32Array = NO_WORDS;
  #doubles: Float64Array = NO_DOUBLES;

  /** Puts the cursor on the entry at `at` of the leaf. For the tree's own functions only. */
  place(memory: Memory, leaf: Handle, at: number): void {
    this.#memory = memory;
    this.#leaf = leaf;
    this.#at = at;
    this.#words = memory.words[leaf >>> SEGMENT_SHIFT]!;
    this.#doubles = memory.doubles[leaf >>> SEGMENT_SHIFT]!;
  }

  /** Puts the cursor on the entry at `at` of the leaf; if `at` is one past the last, on the next leaf's first entry. */
  placeAt(memory: Memory, leaf: Handle, at: number): void {
    this.place(memory, leaf, at - 1);
    this.next();
  }

  /** Puts the cursor on the entry before the one at `at`. */
  placeBefore(memory: Memory, leaf: Handle, at: number): void {
    this.place(memory, leaf, at);
    this.previous();
  }

  /** False before the first entry, after the last, and in an empty tree. */
  get valid(): boolean {
    return this.#leaf !== 0;
  }

  get score(): number {
    return this.#doubles[(this.#leaf & UNIT_MASK) + LEAF_SCORES + this.#at]!;
  }

  get handle(): Handle {
    return this.#memory!.old(this.#words[((this.#leaf & UNIT_MASK) << 1) + LEAF_HANDLES + this.#at]!);
  }

  next(): void {
    const word = (this.#leaf & UNIT_MASK) << 1;
    if (++this.#at < this.#words[word + COUNT]!) return;
    this.#enter(this.#words[word + NEXT]!);
    this.#at = 0;
  }

  previous(): void {
    if (--this.#at >= 0) return;
    this.#enter(this.#words[((this.#leaf & UNIT_MASK) << 1) + PREVIOUS]!);
    if (this.#leaf !== 0) this.#at = this.#words[((this.#leaf & UNIT_MASK) << 1) + COUNT]! - 1;
  }

  /**
   * Copies up to `count` entries from the cursor on, forwards or backwards, and moves past them. Returns how many were
   * copied. A reader of a pinned value may get fewer than the cursor has passed.
   */
  take(handles: Uint32Array, scores: Float64Array, count: number, backwards: boolean): number {
    let n = 0;
    while (n < count && this.#leaf !== 0) {
      const words = this.#words;
      const doubles = this.#doubles;
      const word = (this.#leaf & UNIT_MASK) << 1;
      const from = word + LEAF_HANDLES;
      const fromScores = (this.#leaf & UNIT_MASK) + LEAF_SCORES;
      let at = this.#at;
      if (backwards) {
        for (; at >= 0 && n < count; at--, n++) {
          handles[n] = words[from + at]!;
          scores[n] = doubles[fromScores + at]!;
        }
      } else {
        const end = words[word + COUNT]!;
        for (; at < end && n < count; at++, n++) {
          handles[n] = words[from + at]!;
          scores[n] = doubles[fromScores + at]!;
        }
      }
      // Puts the cursor on the last copied entry; the step from there may lead to the next leaf.
      this.#at = backwards ? at + 1 : at - 1;
      if (backwards) this.previous();
      else this.next();
    }
    const past = this.#memory?.past;
    if (past === undefined) return n;
    let loaded = 0;
    for (; loaded < n && (loaded === 0 || !past.isFull); loaded++) handles[loaded] = past.old(handles[loaded]!);
    return loaded;
  }

  #enter(link: Handle): void {
    const leaf = this.#memory!.old(link);
    this.#leaf = leaf;
    this.#words = this.#memory!.words[leaf >>> SEGMENT_SHIFT]!;
    this.#doubles = this.#memory!.doubles[leaf >>> SEGMENT_SHIFT]!;
  }
}
