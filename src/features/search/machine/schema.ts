// Definition of an index: the arguments of FT.CREATE behind its name. Definitions are stored as these words, so all that
// is accepted here must stay accepted.
import { KiB } from '../../../base/limits.ts';
import { JsonError } from '../../json/machine/errors.ts';
import { parsePath, type Path } from '../../json/machine/path.ts';
import { SearchError, shown, Words } from './words.ts';

export const FIELDS_MAX = 1024;
export const DIMENSIONS_MAX = 32_768;
const PREFIX_BYTES_MAX = 4 * KiB;

export const VECTOR_TYPES = ['FLOAT32', 'FLOAT64', 'FLOAT16', 'BFLOAT16', 'INT8', 'UINT8'] as const;
export type VectorType = (typeof VECTOR_TYPES)[number];
const METRICS = ['L2', 'IP', 'COSINE'] as const;
const FIELD_TYPES = ['TEXT', 'TAG', 'NUMERIC', 'GEO', 'VECTOR'] as const;

/** Flags of each type of field. WITHSUFFIXTRIE changes nothing: suffixes are found without it. */
const COMMON_FLAGS = ['SORTABLE', 'UNF', 'NOINDEX', 'INDEXMISSING'] as const;
const FLAGS = {
  TEXT: [...COMMON_FLAGS, 'NOSTEM', 'WITHSUFFIXTRIE', 'INDEXEMPTY'],
  TAG: [...COMMON_FLAGS, 'CASESENSITIVE', 'WITHSUFFIXTRIE', 'INDEXEMPTY'],
  NUMERIC: COMMON_FLAGS,
  GEO: COMMON_FLAGS,
  VECTOR: ['INDEXMISSING'],
} as const;
export type Flag = (typeof FLAGS)[keyof typeof FLAGS][number];

/** Options that trade features or recall for memory and speed in Redis. Here every index has all, and is exact. */
const IGNORED_FLAGS = ['MAXTEXTFIELDS', 'NOOFFSETS', 'NOHL', 'NOFIELDS', 'NOFREQS', 'SKIPINITIALSCAN'];
const IGNORED_OF_VECTORS = ['INITIAL_CAP', 'BLOCK_SIZE', 'M', 'EF_CONSTRUCTION', 'EF_RUNTIME', 'EPSILON'];
const ABSENT_OPTIONS = ['FILTER', 'TEMPORARY', 'LANGUAGE_FIELD', 'SCORE_FIELD', 'PAYLOAD_FIELD'];

/** Redis's default. */
const STOPWORDS =
  'a an and are as at be but by for if in into is it no not of on or such that the their then there these they this to was will with'.split(
    ' ',
  );

export interface VectorSchema {
  readonly algorithm: 'FLAT' | 'HNSW';
  readonly type: VectorType;
  readonly dimensions: number;
  readonly metric: (typeof METRICS)[number];
}

/** Place of values in a key: a hash's field, or a path in a JSON document. */
export interface Source {
  readonly identifier: string;
  /** The identifier's bytes. */
  readonly field: Uint8Array;
  readonly path: Path | undefined;
}

export interface FieldSchema extends Source {
  /** Name in queries. */
  readonly name: string;
  readonly type: (typeof FIELD_TYPES)[number];
  readonly flags: ReadonlySet<Flag>;
  readonly weight: number;
  /** Character between tags; '': a value is one tag. */
  readonly separator: string;
  readonly vector: VectorSchema | undefined;
}

export interface Schema {
  readonly isJson: boolean;
  /** At least one; '' stands for all keys. */
  readonly prefixes: readonly string[];
  /** Factor of all scores. */
  readonly score: number;
  readonly stopwords: readonly string[];
  readonly fields: readonly FieldSchema[];
}

export function sourceOf(identifier: string, isJson: boolean): Source {
  try {
    return { identifier, field: Buffer.from(identifier, 'latin1'), path: isJson ? parsePath(identifier) : undefined };
  } catch (thrown) {
    throw thrown instanceof JsonError ? new SearchError(`${thrown.message} of ${shown(identifier)}`) : thrown;
  }
}

/** Reads the value of LANGUAGE. */
export function checkLanguage(words: Words): void {
  if (words.takes('ENGLISH')) return;
  throw new SearchError(`ERR the language ${shown(words.next('LANGUAGE'))} is not supported: use english, or NOSTEM`);
}

function vectorFrom(words: Words): VectorSchema {
  const algorithm = words.oneOf('the algorithm of a vector', ['FLAT', 'HNSW']);
  const own = new Words(words.list(algorithm));
  let [type, dimensions, metric]: Partial<[VectorType, number, VectorSchema['metric']]> = [];
  while (!own.isOver) {
    if (own.takes('TYPE')) type = own.oneOf('TYPE', VECTOR_TYPES);
    else if (own.takes('DIM')) dimensions = own.integer('DIM', 1, DIMENSIONS_MAX);
    else if (own.takes('DISTANCE_METRIC')) metric = own.oneOf('DISTANCE_METRIC', METRICS);
    else {
      const ignored = own.takesOneOf(IGNORED_OF_VECTORS);
      if (ignored === undefined) throw own.unknown();
      own.number(ignored, 0);
    }
  }
  if (type === undefined || dimensions === undefined || metric === undefined)
    throw new SearchError('ERR Missing mandatory parameter: a vector needs TYPE, DIM and DISTANCE_METRIC');
  return { algorithm, type, dimensions, metric };
}

function fieldFrom(words: Words, isJson: boolean): FieldSchema {
  const identifier = words.next('SCHEMA');
  const name = words.takes('AS') ? words.next('AS') : identifier;
  const type = words.oneOf(`the type of field ${shown(name)}`, FIELD_TYPES);
  const vector = type === 'VECTOR' ? vectorFrom(words) : undefined;
  const flags = new Set<Flag>();
  let [weight, separator] = [1, isJson ? '' : ','];
  for (;;) {
    const flag = words.takesOneOf<Flag>(FLAGS[type]);
    if (flag !== undefined) flags.add(flag);
    else if (type === 'TEXT' && words.takes('WEIGHT')) weight = words.number('WEIGHT', 0, 1e9);
    else if (type === 'TEXT' && words.takes('PHONETIC')) throw new SearchError('ERR PHONETIC is not supported');
    else if (type === 'TAG' && words.takes('SEPARATOR')) {
      separator = words.next('SEPARATOR');
      if (separator.length !== 1) throw new SearchError('ERR Tag separator must be a single character');
    } else return { ...sourceOf(identifier, isJson), name, type, flags, weight, separator, vector };
  }
}

/** Throws a SearchError. */
export function parseSchema(given: readonly string[]): Schema {
  const words = new Words(given);
  let [isJson, prefixes, score, stopwords] = [false, [] as string[], 1, STOPWORDS];
  while (!words.takes('SCHEMA')) {
    if (words.isOver) throw new SearchError('ERR No schema found');
    if (words.takes('ON')) isJson = words.oneOf('ON', ['HASH', 'JSON']) === 'JSON';
    else if (words.takes('PREFIX')) prefixes = words.list('PREFIX');
    else if (words.takes('SCORE')) score = words.number('SCORE', 0, 1);
    else if (words.takes('STOPWORDS')) stopwords = words.list('STOPWORDS');
    else if (words.takes('LANGUAGE')) checkLanguage(words);
    else if (words.takesOneOf(IGNORED_FLAGS) === undefined) throw words.unknown(ABSENT_OPTIONS);
  }
  if (prefixes.reduce((bytes, { length }) => bytes + length + 1, 0) > PREFIX_BYTES_MAX)
    throw new SearchError(`ERR the prefixes of an index may have ${PREFIX_BYTES_MAX / KiB} KiB`);
  const fields = new Map<string, FieldSchema>();
  do {
    if (fields.size === FIELDS_MAX) throw new SearchError(`ERR Schema is limited to ${FIELDS_MAX} fields`);
    const field = fieldFrom(words, isJson);
    if (fields.has(field.name)) throw new SearchError(`ERR Duplicate field in schema - ${shown(field.name)}`);
    fields.set(field.name, field);
  } while (!words.isOver);
  return { isJson, prefixes: prefixes.length === 0 ? [''] : prefixes, score, stopwords, fields: [...fields.values()] };
}
