// Definition of an index: the arguments of FT.CREATE behind its name. Definitions are stored in this form, so all that
// is accepted here must stay accepted.
import { KiB } from '../../../base/limits.ts';
import { type Old, TODAY } from '../../../old/old.ts';
import { JsonError } from '../../json/machine/errors.ts';
import { parsePath, type Path } from '../../json/machine/path.ts';
import { ENGLISH, type Language, languageFrom } from './languages.ts';
import { SearchError, shown, ArgReader } from './arg-reader.ts';

/**
 * First arguments of a stored definition whose texts are also split at Unicode's punctuation. They have the form of
 * prefixes that are taken back, so they are valid arguments that change nothing else.
 */
export const UNICODE_TOKENISER = ['PREFIX', '1', 'tokeniser 2', 'PREFIX', '0'];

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

/** Options that trade features or recall for memory and speed in Redis. Only server/query/effort.ts heeds any. */
const IGNORED_FLAGS = ['MAXTEXTFIELDS', 'NOFIELDS', 'NOFREQS', 'SKIPINITIALSCAN'];
const IGNORED_OF_VECTORS = ['INITIAL_CAP', 'BLOCK_SIZE', 'M', 'EF_CONSTRUCTION', 'EF_RUNTIME', 'EPSILON'];
const IGNORED_OF_VAMANA = [
  'GRAPH_MAX_DEGREE',
  'CONSTRUCTION_WINDOW_SIZE',
  'SEARCH_WINDOW_SIZE',
  'TRAINING_THRESHOLD',
  'REDUCE',
];
const COMPRESSIONS = ['LVQ4', 'LVQ8', 'LVQ4x4', 'LVQ4x8', 'LeanVec4x8', 'LeanVec8x8'];
const ALGORITHMS = ['FLAT', 'HNSW', 'SVS-VAMANA'] as const;
const ABSENT_OPTIONS = ['FILTER', 'TEMPORARY', 'LANGUAGE_FIELD', 'SCORE_FIELD', 'PAYLOAD_FIELD'];

/** Redis's default. */
const STOPWORDS =
  'a an and are as at be but by for if in into is it no not of on or such that the their then there these they this to was will with'.split(
    ' ',
  );

export interface VectorSchema {
  readonly algorithm: (typeof ALGORITHMS)[number];
  readonly type: VectorType;
  readonly dimensions: number;
  readonly metric: (typeof METRICS)[number];
  /** Further options as they were given. Libraries compare those in FT.INFO with their own. */
  readonly tuning: ReadonlyMap<string, number | string>;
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
  readonly hasOwnStopwords: boolean;
  readonly splitsAtUnicode: boolean;
  readonly language: Language;
  /** Place where a document may name another language. */
  readonly languageSource: Source | undefined;
  readonly mayHighlight: boolean;
  readonly fields: readonly FieldSchema[];
}

export function sourceOf(identifier: string, isJson: boolean): Source {
  try {
    return { identifier, field: Buffer.from(identifier, 'latin1'), path: isJson ? parsePath(identifier) : undefined };
  } catch (thrown) {
    throw thrown instanceof JsonError ? new SearchError(`${thrown.message} of ${shown(identifier)}`) : thrown;
  }
}

function compressionFrom(args: ArgReader): string {
  const names = COMPRESSIONS.map((name) => name.toUpperCase());
  return COMPRESSIONS[names.indexOf(args.oneOf('COMPRESSION', names))]!;
}

function vectorFrom(args: ArgReader, old: Old): VectorSchema {
  const algorithm = args.oneOf('the algorithm of a vector', old.indexLacksVamana ? ALGORITHMS.slice(0, 2) : ALGORITHMS);
  const isVamana = algorithm === 'SVS-VAMANA';
  const tuning = new Map<string, number | string>();
  const own = new ArgReader(args.list(algorithm));
  let [type, dimensions, metric]: Partial<[VectorType, number, VectorSchema['metric']]> = [];
  while (!own.isOver) {
    if (own.takes('TYPE')) type = own.oneOf('TYPE', VECTOR_TYPES);
    else if (own.takes('DIM')) dimensions = own.integer('DIM', 1, DIMENSIONS_MAX);
    else if (own.takes('DISTANCE_METRIC')) metric = own.oneOf('DISTANCE_METRIC', METRICS);
    else if (isVamana && own.takes('COMPRESSION')) tuning.set('COMPRESSION', compressionFrom(own));
    else {
      const ignored = own.takesOneOf(IGNORED_OF_VECTORS) ?? own.takesOneOf(isVamana ? IGNORED_OF_VAMANA : []);
      if (ignored === undefined) throw own.unknown();
      tuning.set(ignored, own.number(ignored, 0));
    }
  }
  if (type === undefined || dimensions === undefined || metric === undefined)
    throw new SearchError('ERR Missing mandatory parameter: a vector needs TYPE, DIM and DISTANCE_METRIC');
  if (tuning.has('TRAINING_THRESHOLD') && !tuning.has('COMPRESSION'))
    throw new SearchError('ERR TRAINING_THRESHOLD needs COMPRESSION');
  return { algorithm, type, dimensions, metric, tuning };
}

function fieldFrom(args: ArgReader, isJson: boolean, old: Old): FieldSchema {
  const identifier = args.next('SCHEMA');
  const name = args.takes('AS') ? args.next('AS') : identifier;
  const type = args.oneOf(`the type of field ${shown(name)}`, FIELD_TYPES);
  const vector = type === 'VECTOR' ? vectorFrom(args, old) : undefined;
  const flags = new Set<Flag>();
  let [weight, separator] = [1, isJson ? '' : ','];
  for (;;) {
    const flag = args.takesOneOf<Flag>(FLAGS[type]);
    if (flag !== undefined) flags.add(flag);
    else if (type === 'TEXT' && args.takes('WEIGHT')) weight = args.number('WEIGHT', 0, 1e9);
    else if (type === 'TEXT' && args.takes('PHONETIC')) throw new SearchError('ERR PHONETIC is not supported');
    else if (type === 'TAG' && args.takes('SEPARATOR')) {
      separator = args.next('SEPARATOR');
      if (separator.length !== 1) throw new SearchError('ERR Tag separator must be a single character');
    } else return { ...sourceOf(identifier, isJson), name, type, flags, weight, separator, vector };
  }
}

/** Throws a SearchError. Apply passes the log's behaviours. */
export function parseSchema(given: readonly string[], old: Old = TODAY): Schema {
  const args = new ArgReader(given);
  let [isJson, prefixes, score, stopwords] = [false, [] as string[], 1, STOPWORDS];
  let [language, mayHighlight] = [ENGLISH, true];
  let languageField: string | undefined;
  while (!args.takes('SCHEMA')) {
    if (args.isOver) throw new SearchError('ERR No schema found');
    if (args.takes('ON')) isJson = args.oneOf('ON', ['HASH', 'JSON']) === 'JSON';
    else if (args.takes('PREFIX')) prefixes = args.list('PREFIX');
    else if (args.takes('SCORE')) score = args.number('SCORE', 0, 1);
    else if (args.takes('STOPWORDS')) stopwords = args.list('STOPWORDS');
    else if (args.takes('LANGUAGE')) language = languageFrom(args, old.indexKnowsOnlyEnglish);
    else if (!old.indexKnowsOnlyEnglish && args.takes('LANGUAGE_FIELD')) languageField = args.next('LANGUAGE_FIELD');
    else if (args.takes('NOHL') || args.takes('NOOFFSETS')) mayHighlight = false;
    else if (args.takesOneOf(IGNORED_FLAGS) === undefined) throw args.unknown(ABSENT_OPTIONS);
  }
  if (prefixes.reduce((bytes, { length }) => bytes + length + 1, 0) > PREFIX_BYTES_MAX)
    throw new SearchError(`ERR the prefixes of an index may have ${PREFIX_BYTES_MAX / KiB} KiB`);
  const fields = new Map<string, FieldSchema>();
  do {
    if (fields.size === FIELDS_MAX) throw new SearchError(`ERR Schema is limited to ${FIELDS_MAX} fields`);
    const field = fieldFrom(args, isJson, old);
    if (fields.has(field.name)) throw new SearchError(`ERR Duplicate field in schema - ${shown(field.name)}`);
    fields.set(field.name, field);
  } while (!args.isOver);
  return {
    isJson,
    prefixes: prefixes.length === 0 ? [''] : prefixes,
    score,
    stopwords,
    hasOwnStopwords: stopwords !== STOPWORDS,
    splitsAtUnicode: UNICODE_TOKENISER.every((arg, i) => given[i] === arg),
    language,
    languageSource: languageField === undefined ? undefined : sourceOf(languageField, isJson),
    mayHighlight,
    fields: [...fields.values()],
  };
}
