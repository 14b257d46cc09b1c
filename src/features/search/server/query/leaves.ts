// Conditions on one field, as they judge a document by its list. A long list is gone through in chunks, between which the
// search may pause. Hot: indexes typed arrays directly.
import { type Area, cellsOf, distanceWithin } from '../../../../commands/geo/area.ts';
import { locate, Place, scoreOfCell } from '../../../../commands/geo/cells.ts';
import { TODAY } from '../../../../old/old.ts';
import type { NumberField } from '../index/number-field.ts';
import type { Ordinal, Range } from '../index/store.ts';
import type { QueryVector, VectorField } from '../index/vector-field.ts';
import type { Pace, Work } from '../pace.ts';
import type { Scorer } from './scorers.ts';
import type { TermSet } from './term-sets.ts';
import type { Bound } from './tree.ts';
import type { Windows } from './windows.ts';

/** Results of `judge` besides a score. PAUSED: call it again for the same document in the next slice. */
export const [NO, PAUSED] = [-1, -2];

/** State that the conditions of one search share. */
export interface Judging {
  readonly pace: Pace;
  readonly needsScores: boolean;
  readonly scorer: Scorer;
  readonly windows: Windows;
  /**
   * Mean number of candidates in a window, while they are judged in the order of their ordinals, and have not changed
   * since the search began. Otherwise 0.
   */
  density: number;
  /** Number of the document that is being judged, counted by this search. */
  serial: number;
}

/** Ranges and terms that have all matching documents, and perhaps others. */
export interface Candidates {
  readonly ranges: readonly Range[];
  readonly sets: readonly TermSet[];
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

/** Remembers how far it has come with a document, so that judging it again after a pause costs nothing. */
export abstract class Leaf implements Matcher {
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
    return { ranges, sets: [], count };
  }
}

export class TagLeaf extends Leaf {
  readonly #set: TermSet;

  constructor(judging: Judging, set: TermSet) {
    super(judging, 1);
    this.#set = set;
  }

  *plan(): Work<Candidates> {
    if (this.judging.pace.spend(1)) yield;
    return { ranges: [], sets: [this.#set], count: this.#set.postings };
  }

  protected open(ordinal: Ordinal): number {
    return this.#set.field.openTerms(ordinal);
  }

  protected count(from: number, to: number): number {
    const { field, terms } = this.#set;
    for (let i = from; i < to; i++) if (terms.has(field.words[2 * field.unit + i]!)) return 1;
    return 0;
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
      cellsOf(this.#area, TODAY).map((cell) => ({
        postings,
        min: scoreOfCell(cell, false),
        max: scoreOfCell(cell, true),
      })),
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
