// Terms of one field, in the order of their bytes and by their stems. A term is known by the handle of its record, which
// is freed with the term's last use. Hot: indexes typed arrays directly.
//
// A record, in words: a mark (two words), the number of uses, the length, the hash of the stem, and the bytes.
import { compareWithText } from '../../../../base/byte-writer.ts';
import { latin1Of } from '../../../../base/latin1.ts';
import { BTreeCursor } from '../../../../store/memory/btree-cursor.ts';
import { BTree } from '../../../../store/memory/btree.ts';
import { type Handle, SEGMENT_SHIFT, UNIT_MASK } from '../../../../store/memory/segments.ts';
import type { Work } from '../pace.ts';
import { NO_BYTES, Postings, type Range, type Store } from './store.ts';
import { rankOfText, stemOf } from './text.ts';

export type Term = Handle;

const [USES, LENGTH, STEM, TEXT] = [2, 3, 4, 5];

/** Running search, which must learn of terms that come and go. */
export interface TermWatcher {
  added(term: Term): void;
  removed(term: Term): void;
}

/** FNV-1a. Terms with the same hash are told apart by their stems. */
function hashOf(text: string): number {
  let hash = 0x811c9dc5;
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193);
  return hash >>> 0;
}

export class Vocabulary {
  readonly watchers = new Set<TermWatcher>();
  readonly #store: Store;
  readonly #tree: BTree;
  readonly #stems: Postings | undefined;
  readonly #cursor = new BTreeCursor();
  /** Text that the tree compares its terms with. */
  #sought = '';

  constructor(store: Store, hasStems: boolean) {
    this.#store = store;
    this.#tree = new BTree(store.memory, { compare: (term) => this.#compare(term) });
    this.#stems = hasStems ? new Postings(store) : undefined;
  }

  get size(): number {
    return this.#tree.size;
  }

  #compare(term: Term): number {
    const start = ((term & UNIT_MASK) << 3) + 4 * TEXT;
    const bytes = this.#store.memory.bytes[term >>> SEGMENT_SHIFT]!;
    return compareWithText(bytes, start, start + this.lengthOf(term), this.#sought);
  }

  /** Returns the first term from this text on, or 0. */
  from(text: string): Term {
    this.#sought = text;
    this.#tree.seekKey(this.#cursor, rankOfText(text), NO_BYTES, 0, 0, false);
    return this.#cursor.valid ? this.#cursor.handle : 0;
  }

  /** Returns the term behind the last one of `from` or `next`, or 0. No term may have come or gone since. */
  next(): Term {
    this.#cursor.next();
    return this.#cursor.valid ? this.#cursor.handle : 0;
  }

  /** Returns 0 for a text that no document has. */
  find(text: string): Term {
    const term = this.from(text);
    return term !== 0 && this.#compare(term) === 0 ? term : 0;
  }

  /** Returns a range with all terms of this stem, and perhaps others. */
  ofStem(stem: string): Range {
    return { postings: this.#stems!, min: hashOf(stem), max: hashOf(stem) };
  }

  lengthOf(term: Term): number {
    return this.#store.memory.words[term >>> SEGMENT_SHIFT]![((term & UNIT_MASK) << 1) + LENGTH]!;
  }

  textOf(term: Term): string {
    const start = ((term & UNIT_MASK) << 3) + 4 * TEXT;
    return latin1Of(this.#store.memory.bytes[term >>> SEGMENT_SHIFT]!, start, start + this.lengthOf(term));
  }

  /** Counts a use of this text. */
  use(text: string): Term {
    const term = this.find(text) || this.#add(text);
    this.#store.memory.words[term >>> SEGMENT_SHIFT]![((term & UNIT_MASK) << 1) + USES]!++;
    return term;
  }

  #add(text: string): Term {
    const { memory } = this.#store;
    const term = memory.allocate(4 * TEXT + text.length);
    const [words, word] = [memory.words[term >>> SEGMENT_SHIFT]!, (term & UNIT_MASK) << 1];
    const bytes = memory.bytes[term >>> SEGMENT_SHIFT]!;
    words[word] = words[word + 1] = words[word + USES] = 0;
    words[word + LENGTH] = text.length;
    for (let i = 0; i < text.length; i++) bytes[4 * (word + TEXT) + i] = text.charCodeAt(i);
    this.#tree.insert(rankOfText(text), term, NO_BYTES, 0, 0);
    this.#stems?.add((words[word + STEM] = hashOf(stemOf(text))), term);
    if (this.watchers.size > 0) for (const watcher of this.watchers) watcher.added(term);
    return term;
  }

  /** Ends a use. */
  release(term: Term): void {
    const { memory } = this.#store;
    const [words, word] = [memory.words[term >>> SEGMENT_SHIFT]!, (term & UNIT_MASK) << 1];
    if (--words[word + USES]! > 0) return;
    this.#sought = this.textOf(term);
    this.#tree.remove(rankOfText(this.#sought), NO_BYTES, 0, 0);
    this.#stems?.remove(words[word + STEM]!, term);
    memory.free(term);
    if (this.watchers.size > 0) for (const watcher of this.watchers) watcher.removed(term);
  }

  /** Gives the term this mark. Returns false if it had it already. */
  marks(term: Term, mark: number): boolean {
    const doubles = this.#store.memory.doubles[term >>> SEGMENT_SHIFT]!;
    if (doubles[term & UNIT_MASK] === mark) return false;
    doubles[term & UNIT_MASK] = mark;
    return true;
  }

  *free(): Work {
    yield* this.#store.freeTree(this.#tree, (term) => this.#store.memory.free(term));
    if (this.#stems !== undefined) yield* this.#stems.free();
  }
}
