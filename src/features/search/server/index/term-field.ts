// Fields of the types TEXT and TAG. A document's list has its terms in their order, with a 0 between two values, so that
// no phrase spans them. A list of tokens ends with the highest frequency among them.
import { ByteWriter } from '../../../../base/byte-writer.ts';
import { readUint32, writeUint32 } from '../../../../base/uint.ts';
import type { KeyedHash } from '../../../../store/memory/hash.ts';
import { endOf, Kind, kindAt, textAt } from '../../../json/machine/packed.ts';
import { ENGLISH, type Language } from '../../machine/languages.ts';
import type { FieldSchema } from '../../machine/schema.ts';
import type { Work } from '../pace.ts';
import { Field, LIST_BYTES_MAX } from './field.ts';
import type { PostingLists } from './posting-lists.ts';
import type { Ordinal, Store } from './store.ts';
import { termOf, trimmed } from './text.ts';
import { Tokeniser } from './tokeniser.ts';
import { scalarFrom, scalarText, Unfit } from './values.ts';
import { type Stopwords, type Term, Vocabulary } from './vocabulary.ts';

/** Prices in units of Pace: a look-up of a term, and a change of its postings. */
const [TERM_UNITS, POSTING_UNITS] = [10, 25];

/** Rules by which all fields of an index make terms. */
export interface Analysis {
  readonly hasher: KeyedHash;
  readonly stopwords: Stopwords;
  readonly splitsAtUnicode: boolean;
  /** Language of the document that is being indexed. */
  language: Language;
}

export class TermField extends Field {
  readonly vocabulary: Vocabulary;
  readonly postings: PostingLists;
  readonly hasStems: boolean;
  /** Number of documents with a list, and the sum of their lengths, for BM25. */
  documents = 0;
  terms = 0;
  readonly #analysis: Analysis;
  readonly #isText: boolean;
  readonly #list = new ByteWriter();
  /** Highest frequency in that list. */
  #peak = 0;

  constructor(store: Store, schema: FieldSchema, analysis: Analysis) {
    super(store, schema);
    this.#isText = schema.type === 'TEXT';
    this.hasStems = this.#isText && !schema.flags.has('NOSTEM');
    this.vocabulary = new Vocabulary(store, analysis.hasher, this.hasStems);
    this.postings = this.vocabulary.postings;
    this.#analysis = analysis;
  }

  /** Opens a document's list. Returns the number of its terms. */
  openTerms(ordinal: Ordinal): number {
    const words = this.open(ordinal) >>> 2;
    return this.#isText && words > 0 ? words - 1 : words;
  }

  /** Returns how often a text has its most frequent term. */
  peakOf(ordinal: Ordinal): number {
    const count = this.openTerms(ordinal);
    return count === 0 ? 0 : this.words[2 * this.unit + count]!;
  }

  *add(ordinal: Ordinal, bytes: Uint8Array, start: number, end: number): Work {
    const list = this.#list;
    let refusal: Unfit | undefined;
    this.#peak = 0;
    try {
      for (let at = scalarFrom(bytes, start, end); at < end; at = scalarFrom(bytes, endOf(bytes, at), end))
        yield* this.#isText ? this.#listTokens(bytes, at) : this.#listTags(scalarText(bytes, at));
    } catch (thrown) {
      if (!(thrown instanceof Unfit)) throw thrown;
      // The terms so far still get their postings, which `remove` expects.
      refusal = thrown;
    }
    for (let at = 0; (at = this.#postSome(ordinal, at)) < list.length;) yield;
    this.#count(list.length >>> 2, 1);
    if (this.#isText && list.length > 0) list.uint32(this.#peak);
    this.keep(ordinal, list.bytes, list.length);
    list.clear();
    if (refusal !== undefined) throw refusal;
  }

  *#listTags(text: string): Work {
    const { flags, separator } = this.schema;
    for (let from = 0, to; from <= text.length; from = to + 1) {
      to = separator === '' ? -1 : text.indexOf(separator, from);
      if (to < 0) to = text.length;
      const tag = termOf(trimmed(text.slice(from, to)), flags.has('CASESENSITIVE'));
      if (tag !== '' || flags.has('INDEXEMPTY')) this.#append(this.vocabulary.ofText(tag, ENGLISH));
      if (this.store.pace.spend(3 * TERM_UNITS + tag.length)) yield;
    }
  }

  *#listTokens(bytes: Uint8Array, at: number): Work {
    const list = this.#list;
    const { splitsAtUnicode } = this.#analysis;
    const isBoolean = kindAt(bytes, at) < Kind.number;
    const tokens = isBoolean
      ? new Tokeniser(Buffer.from(scalarText(bytes, at)), splitsAtUnicode)
      : new Tokeniser(bytes, splitsAtUnicode, textAt(bytes, at), endOf(bytes, at));
    if (list.length > 0 && readUint32(list.bytes, list.length - 4) !== 0) list.uint32(0);
    if (!isBoolean && tokens.start === endOf(bytes, at) && this.schema.flags.has('INDEXEMPTY'))
      this.#append(this.vocabulary.ofText('', ENGLISH));
    while (this.#listSome(tokens)) yield;
    if (this.store.pace.spend(10)) yield;
  }

  /** Returns true if the slice has ended before the text. */
  #listSome(tokens: Tokeniser): boolean {
    const { language, stopwords } = this.#analysis;
    while (tokens.next()) {
      const term = this.vocabulary.ofToken(tokens, language, stopwords);
      if (term !== 0) this.#append(term);
      if (this.store.pace.spend(TERM_UNITS + tokens.end - tokens.start)) return true;
    }
    return false;
  }

  #append(term: Term): void {
    const list = this.#list;
    const at = list.skip(4);
    writeUint32(list.bytes, at, term);
    this.#peak = Math.max(this.#peak, this.vocabulary.tally(term, 1));
    if (at >= LIST_BYTES_MAX) throw new Unfit('it has too many words or tags');
  }

  /** Makes the postings for the list from this byte on, until the slice ends. Returns how far it has come. */
  #postSome(ordinal: Ordinal, from: number): number {
    const { bytes, length } = this.#list;
    const { vocabulary } = this;
    for (let at = from; at < length; at += 4) {
      const term = readUint32(bytes, at);
      const frequency = term === 0 ? 0 : vocabulary.tally(term, 0);
      if (frequency > 0) {
        vocabulary.tally(term, -frequency);
        vocabulary.post(term, ordinal, frequency);
      }
      if (this.store.pace.spend(frequency > 0 ? POSTING_UNITS : 1)) return at + 4;
    }
    return length;
  }

  #count(terms: number, sign: 1 | -1): void {
    this.terms += sign * terms;
    if (terms > 0) this.documents += sign;
  }

  /** A term loses its posting at its last place in the list, since that may free it. */
  *remove(ordinal: Ordinal): Work {
    const count = this.openTerms(ordinal);
    const { words, unit, vocabulary } = this;
    for (let change = 1; change >= -1; change -= 2)
      for (let i = 0; i < count; i++) {
        const term = words[2 * unit + i]!;
        const isLast = term !== 0 && vocabulary.tally(term, change) === 0;
        if (isLast) vocabulary.unpost(term, ordinal);
        if (this.store.pace.spend(isLast ? POSTING_UNITS : 2)) yield;
      }
    this.#count(count, -1);
    this.keep(ordinal);
  }

  override *free(): Work {
    yield* super.free();
    yield* this.vocabulary.free();
  }
}
