// A query after parsing.
import type { Area } from '../../../../commands/geo/area.ts';
import type { FieldSchema } from '../../machine/schema.ts';
import type { Pattern } from './patterns.ts';

/** A vector of the query, and the field that it is compared with. */
export interface Nearness {
  readonly field: FieldSchema;
  readonly blob: Uint8Array;
}

export interface Bound {
  readonly value: number;
  readonly isExcluded: boolean;
}

/** Tokens that stand together in one of the fields; with one pattern, a single token. */
export interface Phrase {
  readonly kind: 'phrase';
  readonly fields: readonly FieldSchema[];
  readonly patterns: readonly Pattern[];
  /** Most other tokens between the first and the last. */
  readonly slop: number;
  readonly isInOrder: boolean;
}

export type Condition =
  | { readonly kind: 'all' }
  /** Without parts, `or` matches nothing. */
  | { readonly kind: 'and' | 'or'; readonly parts: readonly Condition[] }
  /** An optional part only adds to the score. */
  | { readonly kind: 'not' | 'optional'; readonly part: Condition }
  | { readonly kind: 'weighted'; readonly part: Condition; readonly weight: number }
  | Phrase
  | { readonly kind: 'tags'; readonly field: FieldSchema; readonly patterns: readonly Pattern[] }
  | { readonly kind: 'numbers'; readonly field: FieldSchema; readonly min: Bound; readonly max: Bound }
  | { readonly kind: 'area'; readonly field: FieldSchema; readonly area: Area }
  | { readonly kind: 'missing'; readonly field: FieldSchema }
  | { readonly kind: 'radius'; readonly nearness: Nearness; readonly radius: number }
  | { readonly kind: 'keys'; readonly keys: ReadonlySet<string> };

export const ALL: Condition = { kind: 'all' };
export const NOTHING: Condition = { kind: 'or', parts: [] };

export const SCORERS = [
  'BM25STD',
  'BM25STD.NORM',
  'BM25STD.TANH',
  'BM25',
  'TFIDF',
  'TFIDF.DOCNORM',
  'DISMAX',
  'DOCSCORE',
  'HAMMING',
] as const;

export interface Scoring {
  readonly name: (typeof SCORERS)[number];
  readonly tanhFactor: number;
}

export interface Nearest {
  readonly count: number;
  readonly nearness: Nearness;
  /** EF_RUNTIME, for a search in cells; undefined: the search must be exact. */
  readonly effort: number | undefined;
}

export interface Query {
  readonly condition: Condition;
  readonly scoring: Scoring;
  /** Keeps only the `count` documents that are nearest. */
  readonly nearest: Nearest | undefined;
  /** Distances that results have as fields, by name. */
  readonly distances: ReadonlyMap<string, Nearness>;
}
