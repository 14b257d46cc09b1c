// Terms of one field with their postings: by hash, in the order of their bytes, and by their stems. A term is a text in
// one language. It is known by the handle of its record, which is freed with its last posting. Hot: indexes typed arrays
// directly.
//
// A record, in words: hash and descriptor as the table needs them; the list of postings; a tally; the length of the key;
// and the key, which is the text and one byte for the language.
import { compareWithText } from '../../../../base/byte-writer.ts';
import { latin1Of, writeLatin1 } from '../../../../base/latin1.ts';
import { BTreeCursor } from '../../../../store/memory/btree-cursor.ts';
import { BTree } from '../../../../store/memory/btree.ts';
import { copyInto } from '../../../../store/memory/bytes.ts';
import type { KeyedHash } from '../../../../store/memory/hash.ts';
import {
  KEY_LENGTH_LONG,
  KEY_LENGTH_SHIFT,
  LinearHashTable,
  MEMBER_TABLE_WORDS,
  RECORD_HASH,
} from '../../../../store/memory/linear-hash-table.ts';
import { type Handle, SEGMENT_SHIFT, UNIT_MASK } from '../../../../store/memory/segments.ts';
import type { Language } from '../../machine/languages.ts';
import type { Work } from '../pace.ts';
import { LIST_WORDS, PostingLists } from './posting-lists.ts';
import { stemOf, stemUnits } from './stems.ts';
import { FREED_NODES, NO_BYTES, type Ordinal, Postings, type Range, type Store, TREE_UNITS } from './store.ts';
import { rankOfText, TERM_BYTES_MAX } from './text.ts';
import type { Tokeniser } from './tokeniser.ts';

export type Term = Handle;

const [DESCRIPTOR, LIST] = [1, 2];
const TALLY = LIST + LIST_WORDS;
const [LENGTH, KEY] = [TALLY + 1, TALLY + 2];

/** Key that is being looked up. A shortened term has a hash behind its TERM_BYTES_MAX. */
const key = Buffer.allocUnsafeSlow(2 * TERM_BYTES_MAX);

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

/** Tokens that an index leaves out. They are a third of a text, so they are recognised without making a string. */
export class Stopwords {
  readonly #byHash = new Map<number, string[]>();

  constructor(stopwords: Iterable<string>, hasher: KeyedHash) {
    for (const stopword of stopwords) {
      const hash = hasher.hash(Buffer.from(stopword, 'latin1'), 0, stopword.length);
      this.#byHash.set(hash, [stopword, ...(this.#byHash.get(hash) ?? [])]);
    }
  }

  has(hash: number, bytes: Uint8Array, length: number): boolean {
    const stopwords = this.#byHash.get(hash);
    if (stopwords !== undefined)
      for (const stopword of stopwords) if (compareWithText(bytes, 0, length, stopword) === 0) return true;
    return false;
  }
}

export class Vocabulary {
  readonly watchers = new Set<TermWatcher>();
  /** Called whenever a document gets or loses a term. */
  readonly postingWatchers = new Set<(term: Term) => void>();
  readonly postings: PostingLists;
  readonly #store: Store;
  readonly #hasher: KeyedHash;
  readonly #dictionary: LinearHashTable;
  readonly #table = new Uint32Array(MEMBER_TABLE_WORDS);
  readonly #tree: BTree;
  readonly #stems: Postings | undefined;
  readonly #cursor = new BTreeCursor();
  /** Text and language that the tree compares its terms with. */
  #sought = '';
  #soughtLanguage: Language = 0;

  constructor(store: Store, hasher: KeyedHash, hasStems: boolean) {
    this.postings = new PostingLists(store.memory, LIST);
    this.#store = store;
    this.#hasher = hasher;
    this.#dictionary = new LinearHashTable(store.memory, DESCRIPTOR);
    this.#tree = new BTree(store.memory, {
      compare: (term) => this.#compare(term, this.#sought) || this.languageOf(term) - this.#soughtLanguage,
    });
    this.#stems = hasStems ? new Postings(store) : undefined;
  }

  get size(): number {
    return this.#tree.size;
  }

  #compare(term: Term, text: string): number {
    return compareWithText(this.#store.memory.bytes[term >>> SEGMENT_SHIFT]!, startOf(term), this.#endOf(term), text);
  }

  /** Returns the end of a term's text in its segment's bytes. */
  #endOf(term: Term): number {
    return startOf(term) + this.#store.memory.words[term >>> SEGMENT_SHIFT]![((term & UNIT_MASK) << 1) + LENGTH]! - 1;
  }

  /** Prepares a call of the tree, and returns its score. */
  #seek(text: string, language: Language): number {
    this.#sought = text;
    this.#soughtLanguage = language;
    return rankOfText(text);
  }

  /** Returns the first term from this text and language on, or 0. */
  from(text: string, language: Language = 0): Term {
    this.#tree.seekKey(this.#cursor, this.#seek(text, language), NO_BYTES, 0, 0, false);
    return this.#cursor.valid ? this.#cursor.handle : 0;
  }

  /** Returns the term behind the last one of `from` or `next`, or 0. No term may have come or gone since. */
  next(): Term {
    this.#cursor.next();
    return this.#cursor.valid ? this.#cursor.handle : 0;
  }

  /** Returns the terms with this text, one for each language in which documents have it. */
  find(text: string): Term[] {
    const terms: Term[] = [];
    for (let term = this.from(text); term !== 0 && this.#compare(term, text) === 0; term = this.next())
      terms.push(term);
    return terms;
  }

  /** Returns a range with all terms of this stem, and perhaps others. */
  ofStem(stem: string): Range {
    return { postings: this.#stems!, min: hashOf(stem), max: hashOf(stem) };
  }

  textOf(term: Term): string {
    return latin1Of(this.#store.memory.bytes[term >>> SEGMENT_SHIFT]!, startOf(term), this.#endOf(term));
  }

  languageOf(term: Term): Language {
    return this.#store.memory.bytes[term >>> SEGMENT_SHIFT]![this.#endOf(term)]!;
  }

  stemOf(term: Term): string {
    const language = this.languageOf(term);
    this.#store.pace.spend(stemUnits(language));
    return stemOf(this.textOf(term), language);
  }

  /** Returns the term of a result of `termOf`; 0 for a stopword. A new term must then get a posting. */
  ofText(text: string, language: Language, stopwords?: Stopwords): Term {
    writeLatin1(text, key, 0);
    return this.#ofKey(text.length, language, stopwords);
  }

  /** Does the same for a tokeniser's present token. */
  ofToken(tokens: Tokeniser, language: Language, stopwords: Stopwords): Term {
    const { bytes, start, end } = tokens;
    if (!tokens.isPlain || end - start > TERM_BYTES_MAX) return this.ofText(tokens.term(), language, stopwords);
    for (let at = start; at < end; at++) {
      const c = bytes[at]!;
      key[at - start] = c >= 0x41 && c <= 0x5a ? c + 0x20 : c;
    }
    return this.#ofKey(end - start, language, stopwords);
  }

  #ofKey(length: number, language: Language, stopwords: Stopwords | undefined): Term {
    const hash = this.#hasher.hash(key, 0, length);
    if (stopwords?.has(hash, key, length) === true) return 0;
    key[length] = language;
    return this.#dictionary.find(this.#table, 0, hash, key, 0, length + 1) || this.#add(hash, length + 1);
  }

  #add(hash: number, keyBytes: number): Term {
    const { memory, pace } = this.#store;
    const term = memory.allocate(4 * KEY + keyBytes);
    const [words, word] = [memory.words[term >>> SEGMENT_SHIFT]!, (term & UNIT_MASK) << 1];
    for (let i = LIST; i <= TALLY; i++) words[word + i] = 0;
    words[word + RECORD_HASH] = hash;
    words[word + DESCRIPTOR] = KEY | (Math.min(keyBytes, KEY_LENGTH_LONG) << KEY_LENGTH_SHIFT);
    words[word + LENGTH] = keyBytes;
    copyInto(key, 0, keyBytes, memory.bytes[term >>> SEGMENT_SHIFT]!, startOf(term));
    this.#dictionary.insert(this.#table, 0, term);
    this.#tree.insert(this.#seek(this.textOf(term), this.languageOf(term)), term, NO_BYTES, 0, 0);
    this.#stems?.add(hashOf(this.stemOf(term)), term);
    if (this.watchers.size > 0) for (const watcher of this.watchers) watcher.added(term);
    pace.spend(2 * TREE_UNITS + 4 * this.watchers.size);
    return term;
  }

  /** Adds to the count of the term in the document that is being changed, and returns the sum. It must end at 0. */
  tally(term: Term, change: number): number {
    return (this.#store.memory.words[term >>> SEGMENT_SHIFT]![((term & UNIT_MASK) << 1) + TALLY]! += change);
  }

  post(term: Term, ordinal: Ordinal, frequency: number): void {
    this.postings.add(term, ordinal, frequency);
    if (this.postingWatchers.size > 0) for (const watcher of this.postingWatchers) watcher(term);
  }

  unpost(term: Term, ordinal: Ordinal): void {
    this.postings.remove(term, ordinal);
    if (this.postingWatchers.size > 0) for (const watcher of this.postingWatchers) watcher(term);
    if (this.postings.count(term) > 0) return;
    const { memory, pace } = this.#store;
    this.#dictionary.remove(this.#table, 0, term);
    this.#tree.remove(this.#seek(this.textOf(term), this.languageOf(term)), NO_BYTES, 0, 0);
    this.#stems?.remove(hashOf(this.stemOf(term)), term);
    memory.free(term);
    if (this.watchers.size > 0) for (const watcher of this.watchers) watcher.removed(term);
    pace.spend(2 * TREE_UNITS + 4 * this.watchers.size);
  }

  *free(): Work {
    const store = this.#store;
    while (this.#dictionary.freeSome(this.#table, 0, FREED_NODES) === 0) if (store.pace.spend(4 * FREED_NODES)) yield;
    yield* store.freeTree(this.#tree, (term) => {
      store.pace.spend(4 * this.postings.free(term));
      store.memory.free(term);
    });
    if (this.#stems !== undefined) yield* this.#stems.free();
  }
}

const startOf = (term: Term): number => ((term & UNIT_MASK) << 3) + 4 * KEY;
