// Turns a query into objects that judge the documents of one index, and combines their results.
import { SearchError } from '../../machine/arg-reader.ts';
import type { Index } from '../index/index.ts';
import type { NumberField } from '../index/number-field.ts';
import { stemOf, stemUnits } from '../index/stems.ts';
import type { Ordinal } from '../index/store.ts';
import type { TermField } from '../index/term-field.ts';
import { Unfit } from '../index/values.ts';
import type { QueryVector, VectorField } from '../index/vector-field.ts';
import type { Work } from '../pace.ts';
import {
  AreaLeaf,
  type Candidates,
  type Judging,
  type Matcher,
  NO,
  NumberLeaf,
  PAUSED,
  radiusLeaf,
  TagLeaf,
  TestLeaf,
} from './leaves.ts';
import type { Pattern } from './patterns.ts';
import { PARTS_MAX } from './scanner.ts';
import type { Scorer } from './scorers.ts';
import { addTo, type TermSet, TermSets } from './term-sets.ts';
import type { Condition, Nearness } from './tree.ts';
import { Windows } from './windows.ts';
import { PhraseLeaf, type QueryToken, TokensLeaf } from './token-leaves.ts';

/** Without parts it matches all. Only the documents of its narrowest part are judged. */
class All implements Matcher {
  readonly #parts: readonly Matcher[];

  constructor(parts: readonly Matcher[]) {
    this.#parts = parts;
  }

  judge(ordinal: Ordinal): number {
    const parts = this.#parts;
    let sum = 0;
    for (let i = 0; i < parts.length; i++) {
      const score = parts[i]!.judge(ordinal);
      if (score < 0) return score;
      sum += score;
    }
    return sum;
  }

  *plan(): Work<Candidates | undefined> {
    let fewest: Candidates | undefined;
    for (const part of this.#parts) {
      const candidates = yield* part.plan();
      if (candidates !== undefined && candidates.count < (fewest?.count ?? Infinity)) fewest = candidates;
    }
    return fewest;
  }
}

class Any implements Matcher {
  readonly #parts: readonly Matcher[];
  readonly #needsScores: boolean;
  readonly #takesBest: boolean;

  constructor(parts: readonly Matcher[], { needsScores, scorer }: Judging) {
    this.#takesBest = scorer.takesBest;
    this.#parts = parts;
    this.#needsScores = needsScores;
  }

  judge(ordinal: Ordinal): number {
    const parts = this.#parts;
    let sum = NO;
    for (let i = 0; i < parts.length && (sum === NO || this.#needsScores); i++) {
      const score = parts[i]!.judge(ordinal);
      if (score === PAUSED) return PAUSED;
      if (score !== NO) sum = this.#takesBest ? Math.max(sum, score) : Math.max(0, sum) + score;
    }
    return sum;
  }

  *plan(): Work<Candidates | undefined> {
    const all: Array<Candidates | undefined> = [];
    for (const part of this.#parts) all.push(yield* part.plan());
    if (!all.every((each) => each !== undefined)) return undefined;
    return {
      ranges: all.flatMap(({ ranges }) => ranges),
      sets: all.flatMap(({ sets }) => sets),
      count: all.reduce((sum, { count }) => sum + count, 0),
    };
  }
}

/** Changes the result of one part. */
class Mapped implements Matcher {
  readonly #part: Matcher;
  readonly #map: (score: number) => number;

  constructor(part: Matcher, map: (score: number) => number) {
    this.#part = part;
    this.#map = map;
  }

  judge(ordinal: Ordinal): number {
    const score = this.#part.judge(ordinal);
    return score === PAUSED ? PAUSED : this.#map(score);
  }

  *plan(): Work<Candidates | undefined> {
    const candidates = yield* this.#part.plan();
    return this.#map(NO) === NO ? candidates : undefined;
  }
}

/** A query's vector, ready for its field. */
export interface Measure {
  readonly field: VectorField;
  readonly vector: QueryVector;
}

/** Returns whether any tokens of the condition add to scores. */
export function hasTokens(condition: Condition): boolean {
  if (condition.kind === 'and' || condition.kind === 'or') return condition.parts.some(hasTokens);
  if (condition.kind === 'optional' || condition.kind === 'weighted') return hasTokens(condition.part);
  return condition.kind === 'phrase';
}

export class Compiler {
  readonly sets: TermSets;
  readonly judging: Judging;
  readonly #index: Index;
  readonly #measures = new Map<Nearness, Measure>();
  #phraseTokens = 0;

  /** `sets` must be closed in the end. */
  constructor(index: Index, scorer: Scorer, needsScores: boolean) {
    this.#index = index;
    this.judging = {
      pace: index.store.pace,
      needsScores,
      scorer,
      windows: new Windows(index.keys.limit),
      density: 0,
      serial: 0,
    };
    this.sets = new TermSets(index.store.pace);
  }

  measureOf(nearness: Nearness): Measure {
    const known = this.#measures.get(nearness);
    if (known !== undefined) return known;
    const field = this.#index.fields.get(nearness.field.name) as VectorField;
    try {
      const measure = { field, vector: field.queryOf(nearness.blob) };
      this.#measures.set(nearness, measure);
      return measure;
    } catch (thrown) {
      throw thrown instanceof Unfit
        ? new SearchError(`ERR Error parsing vector similarity query: ${thrown.message}`)
        : thrown;
    }
  }

  #setOf(field: TermField, pattern: Pattern): TermSet {
    if (++this.#phraseTokens > 4 * PARTS_MAX)
      throw new SearchError('ERR this query has too many words for so many fields');
    this.judging.pace.spend(50);
    return this.sets.add(field, [pattern]);
  }

  /** Returns the patterns that each add a share for a token of the query. */
  #sharesOf({ hasStems }: TermField, pattern: Pattern): Pattern[] {
    const { needsScores, pace, scorer } = this.judging;
    if (!needsScores || !scorer.favoursExact || !hasStems || pattern.kind !== 'stem') return [pattern];
    const { language, text } = pattern;
    pace.spend(stemUnits(language));
    return stemOf(text, language) === text ? [pattern] : [pattern, { kind: 'exact', text }];
  }

  /** Takes an OR apart: its single tokens by field, since those are judged together, and its other conditions. */
  *#gather(condition: Condition, tokens: Map<TermField, QueryToken[]>, others: Matcher[]): Work {
    const { part, weight } = condition.kind === 'weighted' ? condition : { part: condition, weight: 1 };
    if (condition.kind === 'or') for (const each of condition.parts) yield* this.#gather(each, tokens, others);
    else if (part.kind !== 'phrase' || (part !== condition && part.patterns.length > 1))
      others.push(yield* this.compile(condition));
    else
      for (const { name } of part.fields) {
        const field = this.#index.fields.get(name) as TermField;
        if (part.patterns.length > 1) {
          const sets = part.patterns.map((pattern) => this.#setOf(field, pattern));
          others.push(new PhraseLeaf(this.judging, sets, part));
        } else
          for (const pattern of this.#sharesOf(field, part.patterns[0]!))
            addTo(tokens, field, { set: this.#setOf(field, pattern), weight });
        if (this.judging.pace.isDue) yield;
      }
  }

  *compile(condition: Condition): Work<Matcher> {
    const { judging } = this;
    const { fields, keys } = this.#index;
    if (judging.pace.spend(20)) yield;
    switch (condition.kind) {
      case 'all':
        return new All([]);
      case 'and': {
        const parts: Matcher[] = [];
        for (const part of condition.parts) parts.push(yield* this.compile(part));
        return new All(parts);
      }
      case 'not':
        return new Mapped(yield* this.compile(condition.part), (score) => (score === NO ? 0 : NO));
      case 'optional':
        return new Mapped(yield* this.compile(condition.part), (score) => Math.max(0, score));
      case 'weighted':
        return new Mapped(yield* this.compile(condition.part), (score) =>
          score === NO ? NO : Math.min(1e300, score * condition.weight),
        );
      case 'or':
      case 'phrase': {
        const [tokens, parts] = [new Map<TermField, QueryToken[]>(), new Array<Matcher>()];
        yield* this.#gather(condition, tokens, parts);
        for (const ofField of tokens.values()) parts.push(new TokensLeaf(judging, ofField));
        return parts.length === 1 ? parts[0]! : new Any(parts, judging);
      }
      case 'tags':
        return new TagLeaf(judging, this.sets.add(fields.get(condition.field.name) as TermField, condition.patterns));
      case 'numbers':
        return new NumberLeaf(judging, fields.get(condition.field.name) as NumberField, condition.min, condition.max);
      case 'area':
        return new AreaLeaf(judging, fields.get(condition.field.name) as NumberField, condition.area);
      case 'missing': {
        const field = fields.get(condition.field.name)!;
        return new TestLeaf(judging, 2, (ordinal) => field.fingerprintOf(ordinal) === 0);
      }
      case 'radius': {
        const { field, vector } = this.measureOf(condition.nearness);
        return radiusLeaf(judging, field, vector, condition.radius);
      }
      case 'keys':
        return new TestLeaf(judging, 20, (ordinal) => condition.keys.has(keys.nameOf(ordinal)));
    }
  }
}
