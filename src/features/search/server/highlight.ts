// HIGHLIGHT and SUMMARIZE: finds the query's tokens in the texts of a finished page. It needs no index, so it can
// pause.
import { ByteWriter } from '../../../base/byte-writer.ts';
import { latin1Of } from '../../../base/latin1.ts';
import { readUint32, writeUint32 } from '../../../base/uint.ts';
import type { Language } from '../machine/languages.ts';
import type { FieldSchema, Schema } from '../machine/schema.ts';
import type { Hit } from './find.ts';
import { stemOf, stemUnits } from './index/stems.ts';
import { stopwordsOf } from './index/text.ts';
import { Tokeniser } from './index/tokeniser.ts';
import type { Pace, Work } from './pace.ts';
import { type Pattern, testOf, testUnits } from './query/patterns.ts';
import type { Condition } from './query/tree.ts';
import type { Surroundings } from './question.ts';
import type { Highlight, SearchRequest, Summary } from './request.ts';
import { sorted } from './sorted.ts';

/** Matches belong to one fragment if they are at most this many tokens apart, not counting stopwords. */
const FRAGMENT_GAP_MAX = 8;
/** Bytes that count as a token of context, as in Redis. */
const TOKEN_BYTES = 6;
/** Heap of a match, with its share of a fragment. */
const MATCH_BYTES = 100;

/** Tokens that a query seeks in one field. */
class Sought {
  readonly #texts = new Map<string, Pattern>();
  readonly #stems = new Map<string, Pattern>();
  readonly #others: Array<readonly [Pattern, (term: string) => boolean]> = [];
  readonly #pace: Pace;
  #language: Language = 0;

  constructor(pace: Pace) {
    this.#pace = pace;
  }

  *learn(condition: Condition, field: FieldSchema): Work {
    if (this.#pace.spend(10)) yield;
    if (condition.kind === 'and' || condition.kind === 'or')
      for (const part of condition.parts) yield* this.learn(part, field);
    else if (condition.kind === 'optional' || condition.kind === 'weighted') yield* this.learn(condition.part, field);
    else if (condition.kind === 'phrase' && condition.fields.includes(field))
      for (const pattern of condition.patterns) {
        if (pattern.kind === 'exact' || pattern.kind === 'stem') this.#texts.set(pattern.text, pattern);
        else this.#others.push([pattern, testOf(pattern)]);
        if (pattern.kind !== 'stem' || field.flags.has('NOSTEM')) continue;
        this.#language = pattern.language;
        this.#stems.set(this.#stemOf(pattern.text), pattern);
      }
  }

  #stemOf(token: string): string {
    this.#pace.spend(stemUnits(this.#language));
    return stemOf(token, this.#language);
  }

  /** Returns a pattern that the term fits. */
  *patternOf(term: string): Work<Pattern | undefined> {
    const stems = this.#stems;
    const known =
      this.#texts.get(term) ?? (stems.size === 0 ? undefined : (stems.get(term) ?? stems.get(this.#stemOf(term))));
    if (known !== undefined) return known;
    for (const [pattern, test] of this.#others) {
      if (test(term)) return pattern;
      if (this.#pace.spend(testUnits(pattern, term))) yield;
    }
    return undefined;
  }
}

interface Span {
  readonly start: number;
  readonly end: number;
}

interface Match extends Span {
  /** Number of the token in its text, not counting stopwords. */
  readonly position: number;
}

/** Matches that are close together, and how many different tokens of the query they are. */
interface Fragment {
  readonly matches: Match[];
  variety: number;
}

const startOf = ({ matches }: Fragment): number => matches[0]!.start;
const endOf = ({ matches }: Fragment): number => matches.at(-1)!.end;
const isBlank = (c: number | undefined): boolean => c === 0x20 || (c !== undefined && c >= 9 && c <= 13);

/** Returns the options if they hold for the field. */
const forField = <Options extends Highlight | Summary>(
  options: Options | undefined,
  field: FieldSchema | undefined,
): Options | undefined =>
  field !== undefined && options?.fields?.includes(field.name) !== false ? options : undefined;

export class Highlighter {
  readonly #request: SearchRequest;
  readonly #schema: Schema;
  readonly #surroundings: Surroundings;
  /** TEXT fields by their names in results. */
  readonly #fields = new Map<string, FieldSchema>();
  readonly #sought = new Map<FieldSchema, Sought>();
  readonly #out = new ByteWriter();

  constructor(request: SearchRequest, schema: Schema, surroundings: Surroundings) {
    this.#request = request;
    this.#schema = schema;
    this.#surroundings = surroundings;
    const texts = new Map(
      schema.fields.filter(({ type }) => type === 'TEXT').map((field) => [field.identifier, field]),
    );
    if (request.hasRest) for (const [identifier, field] of texts) this.#fields.set(identifier, field);
    for (const property of request.properties) {
      const field = property.kind === 'stored' ? (property.field ?? texts.get(property.source.identifier)) : undefined;
      if (field?.type === 'TEXT') this.#fields.set(property.name, field);
    }
  }

  *all(hits: readonly Hit[]): Work<Hit[]> {
    const out = this.#out;
    const highlighted: Hit[] = [];
    for (const hit of hits) {
      const { content } = hit;
      out.clear();
      for (let at = 0; at < content.length;) {
        const valueAt = at + 8 + readUint32(content, at);
        const field = this.#fields.get(latin1Of(content, at + 4, valueAt - 4));
        out.put(content, at, valueAt);
        const { length } = out;
        at = valueAt + readUint32(content, valueAt - 4);
        yield* this.#putValue(content.subarray(valueAt, at), field);
        writeUint32(out.bytes, length - 4, out.length - length);
      }
      highlighted.push({ ...hit, content: Buffer.from(out.view()) });
      if (this.#surroundings.pace.spend(50)) yield;
    }
    return highlighted;
  }

  *#putValue(text: Uint8Array, field: FieldSchema | undefined): Work {
    const [highlight, summary] = [forField(this.#request.highlight, field), forField(this.#request.summary, field)];
    const fragments = (highlight ?? summary) === undefined ? [] : yield* this.#fragmentsOf(text, field!);
    if (summary === undefined)
      return yield* this.#putHighlighted(text, { start: 0, end: text.length }, fragments, highlight);
    const { length } = this.#out;
    if (fragments.length > 0) return yield* this.#putSummary(text, fragments, summary, highlight);
    const limit = TOKEN_BYTES * (summary.tokens * summary.fragments + 1);
    this.#put(text, 0, text.length <= limit ? text.length : ((yield* this.#tokensIn(text, 0, limit)).end ?? 0));
    yield* this.#squeeze(length);
  }

  *#fragmentsOf(text: Uint8Array, field: FieldSchema): Work<Fragment[]> {
    const { hold, pace } = this.#surroundings;
    const sought = this.#sought.get(field) ?? new Sought(pace);
    if (!this.#sought.has(field)) yield* sought.learn(this.#request.query.condition, field);
    this.#sought.set(field, sought);
    const stopwords = stopwordsOf(this.#schema);
    const fragments: Fragment[] = [];
    const patterns = new Set<Pattern>();
    let [position, lastPosition] = [0, -Infinity];
    for (const tokens = new Tokeniser(text, this.#schema.splitsAtUnicode); tokens.next();) {
      const term = tokens.term();
      if (pace.spend(30 + term.length)) yield;
      if (stopwords.has(term)) continue;
      position++;
      const pattern = yield* sought.patternOf(term);
      if (pattern === undefined) continue;
      if (position - lastPosition > FRAGMENT_GAP_MAX) {
        fragments.push({ matches: [], variety: 0 });
        patterns.clear();
      }
      hold(MATCH_BYTES);
      fragments.at(-1)!.matches.push({ start: tokens.start, end: tokens.end, position: (lastPosition = position) });
      fragments.at(-1)!.variety = patterns.add(pattern).size;
    }
    return fragments;
  }

  /** Writes the fragments with the most different tokens, in the order of the text. */
  *#putSummary(text: Uint8Array, all: Fragment[], summary: Summary, highlight: Highlight | undefined): Work {
    const { pace } = this.#surroundings;
    const best = (yield* sorted(all, (a, b) => b.variety - a.variety, pace)).slice(0, summary.fragments);
    const fragments = yield* sorted(best, (a, b) => startOf(a) - startOf(b), pace);
    for (const [i, fragment] of fragments.entries()) {
      const { matches } = fragment;
      const between = matches.at(-1)!.position - matches[0]!.position + 1 - matches.length;
      const reach = TOKEN_BYTES * Math.floor(Math.max(0, summary.tokens - between) / 2);
      const from = Math.max(startOf(fragment) - reach, i === 0 ? 0 : endOf(fragments[i - 1]!));
      const to = Math.min(
        endOf(fragment) + reach + 1,
        i + 1 < fragments.length ? startOf(fragments[i + 1]!) : text.length,
      );
      const start =
        from === 0 && !isBlank(text[0])
          ? 0
          : ((yield* this.#tokensIn(text, from, startOf(fragment))).start ?? startOf(fragment));
      // Without a token behind the last match, the character that ends that match is shown.
      const bare = endOf(fragment) + Number(reach > 0 && text[endOf(fragment)]! < 0x80);
      const end = (yield* this.#tokensIn(text, endOf(fragment), to)).end ?? bare;
      const { length } = this.#out;
      yield* this.#putHighlighted(text, { start, end }, [fragment], highlight);
      yield* this.#squeeze(length);
      this.#putText(summary.separator);
    }
  }

  /** Returns where the whole tokens in text[from, to) begin and end. A token that touches an edge may be cut off. */
  *#tokensIn(text: Uint8Array, from: number, to: number): Work<{ start: number | undefined; end: number | undefined }> {
    let [start, end]: Array<number | undefined> = [];
    for (const tokens = new Tokeniser(text, this.#schema.splitsAtUnicode, from, to); tokens.next();) {
      if (tokens.start > from) start ??= tokens.start;
      if (tokens.end < to) end = tokens.end;
      if (this.#surroundings.pace.spend(4)) yield;
    }
    return { start, end };
  }

  *#putHighlighted(
    text: Uint8Array,
    span: Span,
    fragments: readonly Fragment[],
    highlight: Highlight | undefined,
  ): Work {
    const { pace } = this.#surroundings;
    let at = span.start;
    for (const { matches } of highlight === undefined ? [] : fragments)
      for (const { start, end } of matches) {
        this.#put(text, at, start);
        this.#putText(highlight!.open);
        this.#put(text, start, (at = end));
        this.#putText(highlight!.close);
        if (pace.isDue) yield;
      }
    this.#put(text, at, span.end);
    if (pace.isDue) yield;
  }

  /** Turns each run of blanks that was written from here on into one space. */
  *#squeeze(from: number): Work {
    const { bytes, length } = this.#out;
    let to = from;
    for (let at = from; at < length; at++) {
      if (!isBlank(bytes[at])) bytes[to++] = bytes[at]!;
      else if (to === from || bytes[to - 1] !== 0x20) bytes[to++] = 0x20;
      if (this.#surroundings.pace.spend(1)) yield;
    }
    this.#out.length = to;
  }

  #put(text: Uint8Array, start: number, end: number): void {
    this.#pay(end - start);
    this.#out.put(text, start, end);
  }

  #putText(text: string): void {
    this.#pay(text.length);
    this.#out.latin1(text);
  }

  #pay(bytes: number): void {
    this.#surroundings.hold(bytes);
    this.#surroundings.pace.spend(5 + (bytes >>> 5));
  }
}
