// Fields of the types TEXT and TAG. A document's list has its terms in their order, with a 0 between two values, so that
// no phrase spans them. The postings have each term once for a document.
import { ByteWriter } from '../../../../base/byte-writer.ts';
import { endOf } from '../../../json/machine/packed.ts';
import type { FieldSchema } from '../../machine/schema.ts';
import type { Work } from '../pace.ts';
import { Field, LIST_BYTES_MAX } from './field.ts';
import { type Ordinal, Postings, type Store, TREE_UNITS } from './store.ts';
import { termOf, trimmed, WordReader } from './text.ts';
import { scalarFrom, scalarText, Unfit } from './values.ts';
import { Vocabulary } from './vocabulary.ts';

export class TermField extends Field {
  readonly vocabulary: Vocabulary;
  readonly postings = new Postings(this.store);
  readonly hasStems: boolean;
  /** Number of documents with a list, and the sum of their lengths, for BM25. */
  documents = 0;
  terms = 0;
  readonly #stopwords: ReadonlySet<string>;
  readonly #list = new ByteWriter();
  /** Number of the present change. A term with this mark has had its posting changed. */
  #mark = 0;

  constructor(store: Store, schema: FieldSchema, stopwords: ReadonlySet<string>) {
    super(store, schema);
    this.hasStems = schema.type === 'TEXT' && !schema.flags.has('NOSTEM');
    this.vocabulary = new Vocabulary(store, this.hasStems);
    this.#stopwords = stopwords;
  }

  *add(ordinal: Ordinal, bytes: Uint8Array, start: number, end: number): Work {
    const { pace } = this.store;
    const { flags, separator, type } = this.schema;
    const list = this.#list;
    this.#mark++;
    try {
      for (let at = scalarFrom(bytes, start, end); at < end; at = scalarFrom(bytes, endOf(bytes, at), end)) {
        const text = scalarText(bytes, at);
        if (type === 'TAG') {
          for (let from = 0, to; from <= text.length; from = to + 1) {
            to = separator === '' ? -1 : text.indexOf(separator, from);
            if (to < 0) to = text.length;
            const tag = termOf(trimmed(text.slice(from, to)), flags.has('CASESENSITIVE'));
            if (tag !== '' || flags.has('INDEXEMPTY')) this.#append(ordinal, tag);
            if (pace.spend(2 * TREE_UNITS + tag.length)) yield;
          }
        } else yield* this.#addWords(ordinal, text);
      }
    } finally {
      this.keep(ordinal, list.bytes, list.length);
      this.#count(list.length >>> 2, 1);
      list.clear();
    }
  }

  *#addWords(ordinal: Ordinal, text: string): Work {
    const { pace } = this.store;
    const words = new WordReader(text);
    const list = this.#list;
    if (list.length > 0 && list.bytes.readUInt32LE(list.length - 4) !== 0) list.uint32(0);
    if (text === '' && this.schema.flags.has('INDEXEMPTY')) this.#append(ordinal, '');
    for (let word = words.next(); word !== undefined; word = words.next()) {
      if (!this.#stopwords.has(word)) this.#append(ordinal, word);
      if (pace.spend(2 * TREE_UNITS + word.length)) yield;
    }
    if (pace.spend(10)) yield;
  }

  #append(ordinal: Ordinal, text: string): void {
    if (this.#list.length >= LIST_BYTES_MAX) throw new Unfit('it has too many words or tags');
    const term = this.vocabulary.use(text);
    this.#list.uint32(term);
    if (this.vocabulary.marks(term, this.#mark)) this.postings.add(term, ordinal);
  }

  #count(terms: number, sign: 1 | -1): void {
    this.terms += sign * terms;
    if (terms > 0) this.documents += sign;
  }

  *remove(ordinal: Ordinal): Work {
    const count = this.open(ordinal) >>> 2;
    const { words, unit } = this;
    this.#mark++;
    for (let i = 0; i < count; i++) {
      const term = words[2 * unit + i]!;
      if (term === 0) continue;
      if (this.vocabulary.marks(term, this.#mark)) this.postings.remove(term, ordinal);
      this.vocabulary.release(term);
      if (this.store.pace.spend(TREE_UNITS)) yield;
    }
    this.#count(count, -1);
    this.keep(ordinal);
  }

  override *free(): Work {
    yield* super.free();
    yield* this.postings.free();
    yield* this.vocabulary.free();
  }
}
