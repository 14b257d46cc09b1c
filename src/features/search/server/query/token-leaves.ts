// Conditions on the tokens of one TEXT field. While a sweep goes through many documents in order, they merge the
// postings of a whole window at once. Otherwise they read a document's list, once for all their tokens. Hot: indexes
// typed arrays directly.
//
// What must hold: both ways add the same shares in the same order, so a score has the same bits on every node.
import { FREQUENCY_BITS, FREQUENCY_MAX, WINDOW_MASK, WINDOW_SHIFT, WINDOW_SIZE } from '../index/posting-lists.ts';
import type { Ordinal } from '../index/store.ts';
import type { TermField } from '../index/term-field.ts';
import type { Term } from '../index/vocabulary.ts';
import type { Work } from '../pace.ts';
import { type Candidates, type Judging, Leaf, NO } from './leaves.ts';
import type { Curve } from './scorers.ts';
import { addTo, type TermSet } from './term-sets.ts';
import type { Phrase } from './tree.ts';

/** Prices in units of Pace: clearing a window, finding a term's postings in it, and merging one of them. */
const [WINDOW_UNITS, SEEK_UNITS, POSTING_UNITS] = [100, 10, 1];
/** Most work for one window, in which a search cannot pause. */
const MERGE_UNITS_MAX = 400_000;
/** Price of reaching a document's list, which is seldom in the cache. */
const LIST_UNITS = 10;

/** By offset in the window that is being merged: the frequency of one token, all zeros between two; and the length. */
const frequencies = new Int32Array(WINDOW_SIZE);
const lengths = new Int32Array(WINDOW_SIZE);
/** Offsets whose frequency is not 0. */
const offsets = new Int32Array(WINDOW_SIZE);

/** Token of a query, with all terms that it stands for. */
export interface QueryToken {
  readonly set: TermSet;
  readonly weight: number;
}

/** Matches documents that have any of the tokens. */
export class TokensLeaf extends Leaf {
  readonly #field: TermField;
  readonly #tokens: readonly QueryToken[];
  readonly #curves: Curve[] = [];
  /** Positions in `#tokens` for each term. */
  readonly #positions = new Map<Term, number[]>();
  /** Frequency of each token in the list that is being read. */
  readonly #counts: number[];
  /** Least `Judging.density` at which merging is cheaper than reading lists. */
  #densityMin = Infinity;
  /** Merged window, and the result for each of its documents. */
  #window = -1;
  #scores: Float64Array | undefined;

  constructor(judging: Judging, tokens: readonly QueryToken[]) {
    super(judging, 1);
    this.#field = tokens[0]!.set.field;
    this.#tokens = tokens;
    this.#counts = tokens.map(() => 0);
    for (const [position, { set }] of tokens.entries())
      set.watcher = {
        added: (term) => addTo(this.#positions, term, position),
        removed: (term) => void this.#positions.delete(term),
      };
  }

  *plan(): Work<Candidates> {
    const { needsScores, pace, scorer, windows } = this.judging;
    const field = this.#field;
    let [count, seeks] = [0, 0];
    for (const { set } of this.#tokens) {
      count += set.postings;
      seeks += set.terms.size;
      if (needsScores) this.#curves.push(scorer.curveOf(field, [set.postings]));
      if (pace.spend(needsScores ? 100 : 1)) yield;
    }
    const mergeUnits = WINDOW_UNITS + seeks * SEEK_UNITS + (count / windows.count) * POSTING_UNITS;
    const listUnits = LIST_UNITS + field.terms / Math.max(1, field.documents);
    if (mergeUnits <= MERGE_UNITS_MAX) this.#densityMin = mergeUnits / listUnits;
    return { ranges: [], sets: this.#tokens.map(({ set }) => set), count };
  }

  override judge(ordinal: Ordinal): number {
    return this.#isMerged(ordinal) ? this.#scores![ordinal & WINDOW_MASK]! : super.judge(ordinal);
  }

  /** Returns true if the postings show cheaply that the document does not match. */
  excludes(ordinal: Ordinal): boolean {
    return this.#isMerged(ordinal) && this.#scores![ordinal & WINDOW_MASK] === NO;
  }

  /** Merges the document's window, if that pays. */
  #isMerged(ordinal: Ordinal): boolean {
    const { density, pace, windows } = this.judging;
    if (density < this.#densityMin) return false;
    if (this.#window === ordinal >>> WINDOW_SHIFT) return true;
    if (pace.isDue || (this.#scores ??= windows.lend()) === undefined) return false;
    this.#scores.fill(NO);
    let units = WINDOW_UNITS;
    for (let i = 0; i < this.#tokens.length && units <= MERGE_UNITS_MAX; i++)
      units += this.#merge(i, ordinal >>> WINDOW_SHIFT, this.#scores);
    pace.spend(units);
    // The postings may crowd in one window, far above the planned mean.
    if (units > MERGE_UNITS_MAX) this.#densityMin = Infinity;
    else this.#window = ordinal >>> WINDOW_SHIFT;
    return units <= MERGE_UNITS_MAX;
  }

  /** Adds the shares of one token. Returns the work. */
  #merge(position: number, window: number, scores: Float64Array): number {
    const field = this.#field;
    const { postings } = field;
    const { needsScores } = this.judging;
    let [found, units] = [0, 0];
    for (const term of this.#tokens[position]!.set.terms) {
      if ((units += SEEK_UNITS) > MERGE_UNITS_MAX) break;
      if (postings.seek(term, window) !== window) continue;
      const { from, to, words } = postings;
      for (let at = from; at < to; at++) {
        const offset = words[at]! >>> FREQUENCY_BITS;
        if (frequencies[offset] === 0) offsets[found++] = offset;
        frequencies[offset]! += words[at]! & FREQUENCY_MAX;
      }
      units += (to - from) * POSTING_UNITS;
    }
    for (let i = 0; i < found; i++) {
      const offset = offsets[i]!;
      if (scores[offset] === NO) {
        scores[offset] = 0;
        if (needsScores) lengths[offset] = field.openTerms((window << WINDOW_SHIFT) + offset);
      }
      if (needsScores) scores[offset] = this.#plus(scores[offset]!, position, frequencies[offset]!, lengths[offset]!);
      frequencies[offset] = 0;
    }
    return units;
  }

  #plus(sum: number, position: number, frequency: number, length: number): number {
    const share =
      this.#tokens[position]!.weight * this.#curves[position]!.at(Math.min(frequency, FREQUENCY_MAX), length);
    return this.judging.scorer.takesBest ? Math.max(sum, share) : sum + share;
  }

  protected open(ordinal: Ordinal): number {
    return this.#field.openTerms(ordinal);
  }

  protected count(from: number, to: number): number {
    const { words, unit } = this.#field;
    const counts = this.#counts;
    let found = 0;
    if (from === 0) for (let i = 0; i < counts.length; i++) counts[i] = 0;
    for (let i = from; i < to; i++) {
      const positions = this.#positions.get(words[2 * unit + i]!);
      if (positions === undefined) continue;
      for (const position of positions) counts[position]!++;
      found += positions.length;
    }
    this.judging.pace.spend((counts.length + found) >>> 2);
    return found;
  }

  protected override score(_found: number, length: number): number {
    const counts = this.#counts;
    let sum = 0;
    for (let i = 0; i < counts.length; i++) if (counts[i]! > 0) sum = this.#plus(sum, i, counts[i]!, length);
    return sum;
  }
}

/** Matches documents in which several tokens stand together. */
export class PhraseLeaf extends Leaf {
  readonly #field: TermField;
  readonly #sets: readonly TermSet[];
  /** Each token alone: only the lists of documents that have all of them are read. */
  readonly #tokens: readonly TokensLeaf[];
  readonly #slop: number;
  readonly #isInOrder: boolean;
  #curve: Curve | undefined;

  constructor(judging: Judging, sets: readonly TermSet[], { slop, isInOrder }: Phrase) {
    // A slop that has no end still looks only this far for the next token.
    const reach = Math.min(slop, 4096);
    super(judging, (sets.length + reach) * (isInOrder ? 1 : sets.length));
    this.#field = sets[0]!.field;
    this.#sets = sets;
    this.#tokens = sets.map((set) => new TokensLeaf(judging, [{ set, weight: 1 }]));
    this.#slop = reach;
    this.#isInOrder = isInOrder;
  }

  *plan(): Work<Candidates> {
    const { needsScores, scorer } = this.judging;
    const all: Candidates[] = [];
    for (const token of this.#tokens) all.push(yield* token.plan());
    if (needsScores)
      this.#curve = scorer.curveOf(
        this.#field,
        all.map(({ count }) => count),
      );
    return all.reduce((fewest, each) => (each.count < fewest.count ? each : fewest));
  }

  override judge(ordinal: Ordinal): number {
    for (const token of this.#tokens) if (token.excludes(ordinal)) return NO;
    return super.judge(ordinal);
  }

  protected open(ordinal: Ordinal): number {
    return this.#field.openTerms(ordinal);
  }

  protected count(from: number, to: number, length: number): number {
    const first = 2 * this.#field.unit;
    let found = 0;
    for (let i = from; i < to; i++) {
      const end = first + Math.min(length, i + this.#sets.length + this.#slop);
      if (this.#isInOrder ? this.#followInOrder(first + i, end) : this.#followInAnyOrder(first + i, end)) found++;
    }
    return found;
  }

  #followInOrder(start: number, end: number): boolean {
    const { words } = this.#field;
    const sets = this.#sets;
    if (!sets[0]!.terms.has(words[start]!)) return false;
    let next = 1;
    for (let at = start + 1; at < end && next < sets.length && words[at] !== 0; at++)
      if (sets[next]!.terms.has(words[at]!)) next++;
    return next === sets.length;
  }

  #followInAnyOrder(start: number, end: number): boolean {
    const { words } = this.#field;
    if (!this.#sets.some(({ terms }) => terms.has(words[start]!))) return false;
    const missing = [...this.#sets];
    for (let at = start; at < end && missing.length > 0 && words[at] !== 0; at++) {
      const fitting = missing.findIndex(({ terms }) => terms.has(words[at]!));
      if (fitting >= 0) missing.splice(fitting, 1);
    }
    return missing.length === 0;
  }

  protected override score(found: number, length: number): number {
    return this.#curve!.at(found, length);
  }
}
