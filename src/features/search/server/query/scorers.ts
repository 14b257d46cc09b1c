// Formulas of SCORER. Each token or phrase of a query adds a share for each field that has it, and the sum is then
// scaled for the whole document. Statistics are those of the search's beginning.
import { hyperbolicTangent, logarithm } from '../../../../base/exponential.ts';
import type { Index } from '../index/index.ts';
import type { Ordinal } from '../index/store.ts';
import { TermField } from '../index/term-field.ts';
import type { Scoring } from './tree.ts';

/** Parameters of BM25, as usual. */
const [K1, B] = [1.2, 0.75];
/** Redis's older scorer BM25 has k1 in single precision. */
const OLDER_K1 = Math.fround(K1);

/** Turns the frequency of a token in a field into its share. Without `half` that is `weight` × frequency. */
export class Curve {
  readonly #weight: number;
  /** The share reaches half of its limit, `weight`, at a frequency of half + halfPerWord × the field's length. */
  readonly #half: number;
  readonly #halfPerToken: number;

  constructor(weight: number, half = 0, halfPerToken = 0) {
    this.#weight = weight;
    this.#half = half;
    this.#halfPerToken = halfPerToken;
  }

  at(frequency: number, length: number): number {
    const share = this.#weight * frequency;
    return this.#half === 0 ? share : share / (frequency + this.#half + this.#halfPerToken * length);
  }
}

export class Scorer {
  /** An OR has the score of its best part, not the sum. */
  readonly takesBest: boolean;
  /** A token that differs from its stem counts once more where it stands as it was asked for, as in Redis. */
  readonly favoursExact: boolean;
  /** Scores are divided by the spread of the query's tokens (spread.ts). */
  readonly favoursClose: boolean;
  /** Score that BM25STD.NORM turns into 1; 0 while that is being sought. */
  best = 0;
  readonly #scoring: Scoring;
  readonly #index: Index;
  readonly #texts: readonly TermField[];

  constructor(scoring: Scoring, index: Index) {
    this.#scoring = scoring;
    this.#index = index;
    this.#texts = [...index.fields.values()]
      .filter((field) => field instanceof TermField)
      .filter(({ schema }) => schema.type === 'TEXT');
    this.takesBest = scoring.name === 'DISMAX';
    this.favoursExact = this.favoursClose = scoring.name === 'BM25' || scoring.name.startsWith('TFIDF');
  }

  /** `counts` has the number of documents with each token of a phrase, or with the one token. */
  curveOf({ documents, schema: { weight }, terms }: TermField, counts: readonly number[]): Curve {
    const { name } = this.#scoring;
    const { size } = this.#index;
    const sumOf = (rarity: (having: number) => number): number =>
      counts.reduce((sum, count) => sum + rarity(Math.min(documents, count)), 0);
    if (name.startsWith('BM25STD')) {
      const rarity = sumOf((having) => logarithm(1 + (documents - having + 0.5) / (having + 0.5)));
      return new Curve(weight * rarity * (K1 + 1), K1 * (1 - B), K1 * B * (terms === 0 ? 1 : documents / terms));
    }
    if (name === 'DISMAX') return new Curve(weight * counts.length);
    // Redis rounds this logarithm to the base 2 down.
    const rarity = sumOf((having) => 31 - Math.clz32(1 + (size + 1) / Math.max(1, having)));
    if (name !== 'BM25') return new Curve(weight * rarity);
    const allTerms = this.#texts.reduce((sum, field) => sum + field.schema.weight * field.terms, 0);
    return new Curve(rarity, (OLDER_K1 * (1 + allTerms / Math.max(1, size))) / 2 / weight);
  }

  /** Returns a document's score for the sum of its shares. */
  scoreOf(ordinal: Ordinal, sum: number): number {
    const { score } = this.#index.schema;
    switch (this.#scoring.name) {
      case 'BM25STD':
      case 'BM25':
        return score * sum;
      case 'BM25STD.NORM':
        return this.best === 0 ? score * sum : Math.min(1, (score * sum) / this.best);
      case 'BM25STD.TANH':
        this.#index.store.pace.spend(100);
        return hyperbolicTangent((score * sum) / this.#scoring.tanhFactor);
      case 'TFIDF':
        return (score * sum) / this.#sizeOf(ordinal, true);
      case 'TFIDF.DOCNORM':
        return (score * sum) / this.#sizeOf(ordinal, false);
      case 'DISMAX':
        return sum;
      case 'DOCSCORE':
        return score;
      // It compares payloads, which no document has here.
      case 'HAMMING':
        return 0;
    }
  }

  /** Returns the weighted frequency of a document's most frequent token, or of all; Infinity if it has none. */
  #sizeOf(ordinal: Ordinal, isPeak: boolean): number {
    let size = 0;
    for (const field of this.#texts) {
      const { weight } = field.schema;
      size = isPeak ? Math.max(size, weight * field.peakOf(ordinal)) : size + weight * field.openTerms(ordinal);
    }
    this.#index.store.pace.spend(5 * this.#texts.length);
    return size || Infinity;
  }
}
