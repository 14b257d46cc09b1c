// Conditions on one field, as they judge a document by its list. A long list is gone through in chunks, between which the
// search may pause. Hot: indexes typed arrays directly.
import { logarithm } from '../../../../base/exponential.ts';
import { type Area, cellsOf, distanceWithin } from '../../../../commands/geo/area.ts';
import { locate, Place, scoreOfCell } from '../../../../commands/geo/cells.ts';
import type { NumberField } from '../index/number-field.ts';
import type { Ordinal, Range } from '../index/store.ts';
import type { TermField } from '../index/term-field.ts';
import type { QueryVector, VectorField } from '../index/vector-field.ts';
import type { Pace, Work } from '../pace.ts';
import type { TermSet } from './term-sets.ts';
import type { Bound, Phrase } from './tree.ts';

/** Results of `judge` besides a score. PAUSED: call it again for the same document in the next slice. */
export const [NO, PAUSED] = [-1, -2];

/** State that the conditions of one search share. */
export interface Judging {
  readonly pace: Pace;
  readonly needsScores: boolean;
  /** Number of the document that is being judged, counted by this search. */
  serial: number;
}

/** Ranges that have all matching documents, and perhaps others. */
export interface Candidates {
  readonly ranges: readonly Range[];
  readonly count: number;
}

export interface Matcher {
  /** Returns the document's score, NO or PAUSED. */
  judge(ordinal: Ordinal): number;
  /** Must run before `judge`. Returns undefined if every document is a candidate. */
  plan(): Work<Candidates | undefined>;
}

/** Work in a chunk, in units of Pace. */
const CHUNK_UNITS = 8192;
/** Parameters of BM25, as usual. */
const [K1, B] = [1.2, 0.75];

/** Remembers how far it has come with a document, so that judging it again after a pause costs nothing. */
abstract class Leaf implements Matcher {
  protected readonly judging: Judging;
  /** Work for an item of a list. */
  readonly #itemUnits: number;
  #serial = -1;
  #at = 0;
  #found = 0;

  constructor(judging: Judging, itemUnits: number) {
    this.judging = judging;
    this.#itemUnits = itemUnits;
  }

  abstract plan(): Work<Candidates | undefined>;
  /** Opens the document's list, and returns the number of its items. */
  protected abstract open(ordinal: Ordinal): number;
  /** Counts the matches that begin at the items [from, to). */
  protected abstract count(from: number, to: number, length: number, ordinal: Ordinal): number;
  protected score?(found: number, length: number): number;

  judge(ordinal: Ordinal): number {
    const { pace, serial } = this.judging;
    const counts = this.judging.needsScores && this.score !== undefined;
    const length = this.open(ordinal);
    if (this.#serial !== serial) {
      this.#serial = serial;
      this.#at = this.#found = 0;
      pace.spend(2);
    }
    while (this.#at < length && (counts || this.#found === 0)) {
      if (pace.isDue) return PAUSED;
      const to = Math.min(length, this.#at + Math.ceil(CHUNK_UNITS / this.#itemUnits));
      this.#found += this.count(this.#at, to, length, ordinal);
      pace.spend((to - this.#at) * this.#itemUnits);
      this.#at = to;
    }
    return this.#found === 0 ? NO : counts ? this.score!(this.#found, length) : 0;
  }

  protected *candidatesIn(ranges: readonly Range[]): Work<Candidates> {
    let count = 0;
    for (const { postings, min, max } of ranges) {
      count += postings.count(min, max);
      if (this.judging.pace.spend(60)) yield;
    }
    return { ranges, count };
  }
}

const rangesOf = ({ field: { postings }, terms }: TermSet): Range[] =>
  Array.from(terms, (term) => ({ postings, min: term, max: term }));

export class TagLeaf extends Leaf {
  protected readonly set: TermSet;
  protected readonly field: TermField;

  constructor(judging: Judging, set: TermSet, itemUnits = 1) {
    super(judging, itemUnits);
    this.set = set;
    this.field = set.field;
  }

  plan(): Work<Candidates | undefined> {
    return this.candidatesIn(rangesOf(this.set));
  }

  protected open(ordinal: Ordinal): number {
    return this.field.open(ordinal) >>> 2;
  }

  protected count(from: number, to: number, _length: number): number {
    const { words, unit } = this.field;
    const { terms } = this.set;
    let found = 0;
    for (let i = from; i < to; i++) if (terms.has(words[2 * unit + i]!)) found++;
    return found;
  }
}

/** Scores by BM25, with the field's statistics as they were when the search began. */
export class PhraseLeaf extends TagLeaf {
  readonly #sets: readonly TermSet[];
  readonly #slop: number;
  readonly #isInOrder: boolean;
  #weight = 0;
  #meanLength = 1;

  constructor(judging: Judging, sets: readonly TermSet[], { slop, isInOrder }: Phrase) {
    // A slop that has no end still looks only this far for the next word.
    const reach = sets.length === 1 ? 0 : Math.min(slop, 4096);
    super(judging, sets[0]!, (sets.length + reach) * (isInOrder ? 1 : sets.length));
    this.#sets = sets;
    this.#slop = reach;
    this.#isInOrder = isInOrder;
  }

  override *plan(): Work<Candidates | undefined> {
    const { documents, schema, terms } = this.field;
    let fewest: Candidates | undefined;
    for (const set of this.#sets) {
      const candidates = yield* this.candidatesIn(rangesOf(set));
      if (candidates.count < (fewest?.count ?? Infinity)) fewest = candidates;
      if (!this.judging.needsScores) continue;
      const having = Math.min(documents, candidates.count);
      this.#weight += schema.weight * logarithm(1 + (documents - having + 0.5) / (having + 0.5));
    }
    this.#meanLength = documents === 0 ? 1 : terms / documents;
    return fewest;
  }

  protected override count(from: number, to: number, length: number): number {
    if (this.#sets.length === 1) return super.count(from, to, length);
    const first = 2 * this.field.unit;
    let found = 0;
    for (let i = from; i < to; i++) {
      const end = first + Math.min(length, i + this.#sets.length + this.#slop);
      if (this.#isInOrder ? this.#followInOrder(first + i, end) : this.#followInAnyOrder(first + i, end)) found++;
    }
    return found;
  }

  #followInOrder(start: number, end: number): boolean {
    const { words } = this.field;
    const sets = this.#sets;
    if (!sets[0]!.terms.has(words[start]!)) return false;
    let next = 1;
    for (let at = start + 1; at < end && next < sets.length && words[at] !== 0; at++)
      if (sets[next]!.terms.has(words[at]!)) next++;
    return next === sets.length;
  }

  #followInAnyOrder(start: number, end: number): boolean {
    const { words } = this.field;
    if (!this.#sets.some(({ terms }) => terms.has(words[start]!))) return false;
    const missing = [...this.#sets];
    for (let at = start; at < end && missing.length > 0 && words[at] !== 0; at++) {
      const fitting = missing.findIndex(({ terms }) => terms.has(words[at]!));
      if (fitting >= 0) missing.splice(fitting, 1);
    }
    return missing.length === 0;
  }

  protected override score(found: number, length: number): number {
    return (this.#weight * found * (K1 + 1)) / (found + K1 * (1 - B + (B * length) / this.#meanLength));
  }
}

export class NumberLeaf extends Leaf {
  readonly #field: NumberField;
  readonly #min: Bound;
  readonly #max: Bound;

  constructor(judging: Judging, field: NumberField, min: Bound, max: Bound) {
    super(judging, 1);
    this.#field = field;
    this.#min = min;
    this.#max = max;
  }

  plan(): Work<Candidates | undefined> {
    return this.candidatesIn([{ postings: this.#field.postings, min: this.#min.value, max: this.#max.value }]);
  }

  protected open(ordinal: Ordinal): number {
    return this.#field.open(ordinal) >>> 3;
  }

  protected count(from: number, to: number): number {
    const { doubles, unit } = this.#field;
    const [min, max] = [this.#min, this.#max];
    for (let i = from; i < to; i++) {
      const value = doubles[unit + i]!;
      if (
        (min.isExcluded ? value > min.value : value >= min.value) &&
        (max.isExcluded ? value < max.value : value <= max.value)
      )
        return 1;
    }
    return 0;
  }
}

export class AreaLeaf extends Leaf {
  readonly #field: NumberField;
  readonly #area: Area;
  readonly #place = new Place();

  constructor(judging: Judging, field: NumberField, area: Area) {
    super(judging, 50);
    this.#field = field;
    this.#area = area;
  }

  plan(): Work<Candidates | undefined> {
    const { postings } = this.#field;
    return this.candidatesIn(
      cellsOf(this.#area).map((cell) => ({ postings, min: scoreOfCell(cell, false), max: scoreOfCell(cell, true) })),
    );
  }

  protected open(ordinal: Ordinal): number {
    return this.#field.open(ordinal) >>> 3;
  }

  protected count(from: number, to: number): number {
    const { doubles, unit } = this.#field;
    for (let i = from; i < to; i++) {
      locate(doubles[unit + i]!, this.#place);
      if (distanceWithin(this.#area, this.#place) >= 0) return 1;
    }
    return 0;
  }
}

/** Condition that no range narrows. */
export class TestLeaf extends Leaf {
  readonly #test: (ordinal: Ordinal) => boolean;

  constructor(judging: Judging, units: number, test: (ordinal: Ordinal) => boolean) {
    super(judging, units);
    this.#test = test;
  }

  *plan(): Work<undefined> {
    if (this.judging.pace.spend(1)) yield;
  }

  protected open(): number {
    return 1;
  }

  protected count(_from: number, _to: number, _length: number, ordinal: Ordinal): number {
    return Number(this.#test(ordinal));
  }
}

export const radiusLeaf = (judging: Judging, field: VectorField, query: QueryVector, radius: number): Matcher =>
  new TestLeaf(
    judging,
    field.boundUnits,
    (ordinal) =>
      field.fingerprintOf(ordinal) !== 0 &&
      field.bound(ordinal, query) <= radius &&
      field.distance(ordinal, query) <= radius,
  );
