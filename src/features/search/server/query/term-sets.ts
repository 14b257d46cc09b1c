// Resolves the patterns of a search to the terms of their fields, and keeps that current while terms come and go. So
// judging a document compares only numbers.
import { SearchError } from '../../machine/arg-reader.ts';
import { stemOf, stemUnits } from '../index/stems.ts';
import { RangeReader } from '../index/store.ts';
import type { TermField } from '../index/term-field.ts';
import type { Term, TermWatcher } from '../index/vocabulary.ts';
import type { Pace, Work } from '../pace.ts';
import { type Pattern, testOf, testUnits } from './patterns.ts';

/** Most terms that the patterns of a query may stand for. Redis silently keeps 200. */
export const EXPANSIONS_MAX = 250_000;

export function addTo<Key, Item>(lists: Map<Key, Item[]>, key: Key, item: Item): void {
  const list = lists.get(key);
  if (list === undefined) lists.set(key, [item]);
  else list.push(item);
}

/** Terms of one field that fit one of some patterns. Their records may be read only while the sets are current. */
export class TermSet {
  readonly field: TermField;
  readonly patterns: readonly Pattern[];
  readonly terms = new Set<Term>();
  /** Number of postings that the terms had when they were found. */
  postings = 0;
  watcher: TermWatcher | undefined;

  constructor(field: TermField, patterns: readonly Pattern[]) {
    this.field = field;
    this.patterns = patterns;
  }
}

/** Pattern that must be tried on every term. */
interface Scan {
  readonly set: TermSet;
  readonly pattern: Pattern;
  readonly test: (term: string) => boolean;
}

/** Sets of one field, and the terms that have come and gone since they were last brought up to date. */
class Watched implements TermWatcher {
  readonly sets: TermSet[] = [];
  readonly byText = new Map<string, TermSet[]>();
  readonly byStem = new Map<string, TermSet[]>();
  readonly scans: Scan[] = [];
  /** Terms that may be in one of the sets. */
  readonly found = new Set<Term>();
  readonly come = new Set<Term>();
  readonly gone = new Set<Term>();

  added(term: Term): void {
    this.come.add(term);
  }

  removed(term: Term): void {
    this.come.delete(term);
    if (this.found.delete(term)) this.gone.add(term);
  }
}

export class TermSets {
  readonly #pace: Pace;
  readonly #fields = new Map<TermField, Watched>();
  #expansions = 0;

  constructor(pace: Pace) {
    this.#pace = pace;
  }

  /** Number of sets, and of the terms in them. */
  get size(): number {
    return [...this.#fields.values()].reduce((sum, { sets }) => sum + sets.length, this.#expansions);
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
    for (const [{ hasStems }, watched] of this.#fields)
      for (const set of watched.sets)
        for (const pattern of set.patterns) {
          if (pattern.kind === 'exact' || pattern.kind === 'stem') this.#findText(watched, set, pattern.text);
          else yield* this.#scan(watched, { set, pattern, test: testOf(pattern) });
          if (pattern.kind === 'stem' && hasStems) yield* this.#findStem(watched, set, pattern);
          if (this.#pace.spend(60)) yield;
        }
    yield* this.update();
  }

  #findText(watched: Watched, set: TermSet, text: string): void {
    addTo(watched.byText, text, set);
    for (const term of set.field.vocabulary.find(text)) this.#put(watched, set, term);
  }

  *#findStem(watched: Watched, set: TermSet, { language, text }: Pattern & { kind: 'stem' }): Work {
    const { vocabulary } = set.field;
    const stem = stemOf(text, language);
    this.#pace.spend(120 + stemUnits(language));
    if (stem !== text) this.#findText(watched, set, stem);
    addTo(watched.byStem, stem, set);
    for (const reader = new RangeReader(vocabulary.ofStem(stem)); reader.next();) {
      for (const term of reader.ids)
        if (!set.terms.has(term) && vocabulary.stemOf(term) === stem) this.#put(watched, set, term);
      if (this.#pace.isDue) yield;
    }
  }

  *#scan(watched: Watched, scan: Scan): Work {
    const { pattern, set, test } = scan;
    const { vocabulary } = set.field;
    const isPrefix = pattern.kind === 'prefix';
    watched.scans.push(scan);
    for (let term = vocabulary.from(isPrefix ? pattern.text : ''); term !== 0;) {
      const text = vocabulary.textOf(term);
      if (test(text)) this.#put(watched, set, term);
      else if (isPrefix) return;
      if (this.#pace.spend(testUnits(pattern, text))) {
        const language = vocabulary.languageOf(term);
        yield;
        term = vocabulary.from(text, language + 1);
      } else term = vocabulary.next();
    }
  }

  #put({ found, gone }: Watched, set: TermSet, term: Term): void {
    // A handle in `gone` is a new term's, which `update` adds once it has removed the old one.
    if (set.terms.has(term) || gone.has(term)) return;
    if (++this.#expansions > EXPANSIONS_MAX)
      throw new SearchError(
        `ERR the patterns of a query may stand for ${EXPANSIONS_MAX} words or tags: make them narrower`,
      );
    found.add(term);
    set.terms.add(term);
    set.postings += set.field.postings.count(term);
    set.watcher?.added(term);
  }

  get isCurrent(): boolean {
    for (const { come, gone } of this.#fields.values()) if (come.size + gone.size > 0) return false;
    return true;
  }

  /** A handle may be a new term's by now, so all that have gone are removed before any is added. */
  *update(): Work {
    while (!this.isCurrent)
      for (const [field, watched] of this.#fields) {
        const { come, gone, sets } = watched;
        for (const term of gone) {
          gone.delete(term);
          for (const set of sets) {
            if (!set.terms.delete(term)) continue;
            this.#expansions--;
            set.watcher?.removed(term);
          }
          if (this.#pace.spend(2 * sets.length)) yield;
        }
        for (const term of come) {
          if (gone.size > 0) break;
          come.delete(term);
          yield* this.#offer(field, watched, term);
        }
      }
  }

  *#offer({ vocabulary }: TermField, watched: Watched, term: Term): Work {
    const { byStem, byText, found, scans } = watched;
    const text = vocabulary.textOf(term);
    for (const set of byText.get(text) ?? []) this.#put(watched, set, term);
    if (byStem.size > 0) for (const set of byStem.get(vocabulary.stemOf(term)) ?? []) this.#put(watched, set, term);
    for (const { pattern, set, test } of scans) {
      if (test(text)) this.#put(watched, set, term);
      if (!this.#pace.spend(testUnits(pattern, text))) continue;
      // The term leaves `found` if it is freed in the pause.
      found.add(term);
      yield;
      if (!found.has(term)) return;
    }
    if (this.#pace.spend(20)) yield;
  }
}
