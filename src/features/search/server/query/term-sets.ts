// Resolves the patterns of a search to the terms of their fields, and keeps that current while terms come and go. So
// judging a document compares only numbers.
import { SearchError } from '../../machine/words.ts';
import { RangeReader } from '../index/store.ts';
import type { TermField } from '../index/term-field.ts';
import { stemOf } from '../index/text.ts';
import type { Term, TermWatcher } from '../index/vocabulary.ts';
import type { Pace, Work } from '../pace.ts';
import { type Pattern, testOf, testUnits } from './patterns.ts';

/** Most terms that the patterns of a query may stand for. Redis silently keeps 200. */
export const EXPANSIONS_MAX = 250_000;

/** Terms of one field that fit one of some patterns. */
export class TermSet {
  readonly field: TermField;
  readonly terms = new Set<Term>();
  readonly exact = new Set<string>();
  readonly others: Array<{ readonly pattern: Pattern; readonly test: (term: string) => boolean }> = [];

  constructor(field: TermField, patterns: readonly Pattern[]) {
    this.field = field;
    for (const pattern of patterns) {
      if (pattern.kind === 'exact' || (pattern.kind === 'stem' && !field.hasStems)) this.exact.add(pattern.text);
      else this.others.push({ pattern, test: testOf(pattern) });
    }
  }
}

/** Sets of one field, and the terms that have come and gone since they were last brought up to date. */
class Watched implements TermWatcher {
  readonly sets: TermSet[] = [];
  readonly come = new Set<Term>();
  readonly gone = new Set<Term>();

  added(term: Term): void {
    this.come.add(term);
  }

  removed(term: Term): void {
    this.come.delete(term);
    this.gone.add(term);
  }
}

export class TermSets {
  readonly #pace: Pace;
  readonly #fields = new Map<TermField, Watched>();
  #expansions = 0;

  constructor(pace: Pace) {
    this.#pace = pace;
  }

  /** Returns a set that is empty until `resolve`. */
  add(field: TermField, patterns: readonly Pattern[]): TermSet {
    const set = new TermSet(field, patterns);
    const watched = this.#fields.get(field) ?? new Watched();
    this.#fields.set(field, watched);
    field.vocabulary.watchers.add(watched);
    watched.sets.push(set);
    return set;
  }

  close(): void {
    for (const [{ vocabulary }, watched] of this.#fields) vocabulary.watchers.delete(watched);
  }

  *resolve(): Work {
    for (const [{ vocabulary }, { sets }] of this.#fields)
      for (const set of sets) {
        for (const text of set.exact) {
          this.#put(set, vocabulary.find(text));
          if (this.#pace.spend(60)) yield;
        }
        for (const other of set.others)
          yield* other.pattern.kind === 'stem' ? this.#findStem(set, other) : this.#scan(set, other);
      }
    yield* this.update();
  }

  *#findStem(set: TermSet, { pattern, test }: TermSet['others'][number]): Work {
    const { vocabulary } = set.field;
    const stem = stemOf(pattern.text);
    this.#put(set, vocabulary.find(stem));
    for (const reader = new RangeReader(vocabulary.ofStem(stem)); reader.next();) {
      for (const term of reader.ids) if (test(vocabulary.textOf(term))) this.#put(set, term);
      if (this.#pace.spend(100 * reader.ids.length)) yield;
    }
    if (this.#pace.spend(120)) yield;
  }

  *#scan(set: TermSet, { pattern, test }: TermSet['others'][number]): Work {
    const { vocabulary } = set.field;
    const isPrefix = pattern.kind === 'prefix';
    if (this.#pace.spend(60)) yield;
    for (let term = vocabulary.from(isPrefix ? pattern.text : ''); term !== 0;) {
      const text = vocabulary.textOf(term);
      if (test(text)) this.#put(set, term);
      else if (isPrefix) return;
      if (this.#pace.spend(testUnits(pattern, text))) {
        yield;
        term = vocabulary.from(`${text}\0`);
      } else term = vocabulary.next();
    }
  }

  #put(set: TermSet, term: Term): void {
    if (term === 0 || set.terms.has(term)) return;
    if (++this.#expansions > EXPANSIONS_MAX)
      throw new SearchError(
        `ERR the patterns of a query may stand for ${EXPANSIONS_MAX} words or tags: make them narrower`,
      );
    set.terms.add(term);
  }

  get isCurrent(): boolean {
    for (const { come, gone } of this.#fields.values()) if (come.size + gone.size > 0) return false;
    return true;
  }

  /** A handle may be a new term's by now, so all that have gone are removed before any is added. */
  *update(): Work {
    while (!this.isCurrent)
      for (const [{ vocabulary }, { come, gone, sets }] of this.#fields) {
        for (const term of gone) {
          gone.delete(term);
          for (const set of sets) if (set.terms.delete(term)) this.#expansions--;
          if (this.#pace.spend(2 * sets.length)) yield;
        }
        for (const term of come) {
          if (gone.size > 0) break;
          come.delete(term);
          yield* this.#offer(sets, term, vocabulary.textOf(term));
        }
      }
  }

  *#offer(sets: readonly TermSet[], term: Term, text: string): Work {
    for (const set of sets) {
      if (set.exact.has(text)) this.#put(set, term);
      for (const { pattern, test } of set.others) {
        if (test(text)) this.#put(set, term);
        if (this.#pace.spend(testUnits(pattern, text))) yield;
      }
      if (this.#pace.spend(4)) yield;
    }
  }
}
