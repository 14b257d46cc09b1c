// Arguments of FT.SEARCH, and the options that FT.AGGREGATE shares with it.
import { KiB } from '../../../base/limits.ts';
import { type Language, languageFrom } from '../machine/languages.ts';
import { type FieldSchema, type Schema, type Source, sourceOf } from '../machine/schema.ts';
import { SearchError, shown, Words } from '../machine/words.ts';
import { stopwordsOf } from './index/text.ts';
import { areaFrom, boundOf, parseQuery, type QueryOptions } from './query/parse.ts';
import { type Condition, type Nearness, type Query, SCORERS, type Scoring } from './query/tree.ts';

export const TIMEOUT_MS_DEFAULT = 30_000;
export const RESULTS_MAX = 1_000_000;
const QUERY_BYTES_MAX = 512 * KiB;
const RETURNED_MAX = 1024;
const ABSENT_OPTIONS = ['EXPLAINSCORE', 'EXPANDER', 'PAYLOAD', 'WITHPAYLOADS', 'WITHCURSOR'];

/** Value of a result: a distance of the query, or what a key has in some place. */
export type Property =
  | { readonly kind: 'distance'; readonly name: string; readonly nearness: Nearness }
  | {
      readonly kind: 'stored';
      readonly name: string;
      readonly source: Source;
      readonly field: FieldSchema | undefined;
    };

/** Options for a query. */
export class CommonOptions implements QueryOptions {
  dialect = 1;
  parameters = new Map<string, string>();
  isVerbatim = false;
  language: Language;
  scoring: Scoring = { name: 'BM25STD', tanhFactor: 4 };
  stopwords: ReadonlySet<string>;
  inFields: readonly string[] | undefined;
  slop = Infinity;
  isInOrder = false;
  /** Infinity: none. */
  timeoutMs = TIMEOUT_MS_DEFAULT;

  constructor(schema: Schema) {
    this.stopwords = stopwordsOf(schema);
    this.language = schema.language;
  }

  /** Reads the next option, or throws. */
  take(words: Words): void {
    if (words.takes('DIALECT')) this.dialect = words.integer('DIALECT', 1, 4);
    else if (words.takes('PARAMS')) {
      const pairs = words.list('PARAMS');
      if (pairs.length % 2 !== 0) throw new SearchError('ERR Parameters must be specified in PARAM VALUE pairs');
      for (let i = 0; i < pairs.length; i += 2) this.parameters.set(pairs[i]!, pairs[i + 1]!);
    } else if (words.takes('TIMEOUT')) this.timeoutMs = words.integer('TIMEOUT') || Infinity;
    else if (words.takes('VERBATIM')) this.isVerbatim = true;
    else if (words.takes('NOSTOPWORDS')) this.stopwords = new Set();
    else if (words.takes('INFIELDS')) this.inFields = words.list('INFIELDS');
    else if (words.takes('INORDER')) this.isInOrder = true;
    else if (words.takes('SLOP')) {
      const slop = words.integer('SLOP', -1);
      this.slop = slop < 0 ? Infinity : slop;
    } else if (words.takes('LANGUAGE')) this.language = languageFrom(words);
    else if (words.takes('SCORER')) this.scoring = { ...this.scoring, name: words.oneOf('SCORER', SCORERS) };
    else if (words.takes('BM25STD_TANH_FACTOR'))
      this.scoring = { ...this.scoring, tanhFactor: words.integer('BM25STD_TANH_FACTOR', 1, 10_000) };
    else if (words.takesOneOf(['WITHCOUNT', 'WITHOUTCOUNT']) === undefined) throw words.unknown(ABSENT_OPTIONS);
  }

  query(text: string, schema: Schema): Query {
    if (text.length > QUERY_BYTES_MAX) throw new SearchError(`ERR a query may have ${QUERY_BYTES_MAX / KiB} KiB`);
    // An index from before machine version 12 keeps its answers. Both names meant one formula then.
    if (!schema.splitsAtUnicode && this.scoring.name === 'BM25') this.scoring = { ...this.scoring, name: 'BM25STD' };
    return parseQuery(text, schema, this);
  }
}

/** Returns undefined for a name that a JSON document cannot have. */
export function propertyOf(
  identifier: string,
  name: string,
  schema: Schema,
  { distances }: Query,
): Property | undefined {
  const nearness = distances.get(identifier);
  if (nearness !== undefined) return { kind: 'distance', name, nearness };
  const field = schema.fields.find((each) => each.name === identifier);
  if (field === undefined && schema.isJson && !identifier.startsWith('$')) return undefined;
  return { kind: 'stored', name, field, source: field ?? sourceOf(identifier, schema.isJson) };
}

/** Reads a list of identifiers, each of which may have AS and a name behind it. */
export function namesFrom(
  words: Words,
  option: string,
): Array<readonly [identifier: string, name: string | undefined]> {
  const list = new Words(words.list(option));
  const names: Array<readonly [string, string | undefined]> = [];
  while (!list.isOver) names.push([list.next(option), list.takes('AS') ? list.next('AS') : undefined]);
  if (names.length > RETURNED_MAX) throw new SearchError(`ERR ${option} may name ${RETURNED_MAX} fields`);
  return names;
}

export interface Highlight {
  /** Undefined: all of the type TEXT. */
  readonly fields: readonly string[] | undefined;
  readonly open: string;
  readonly close: string;
}

export interface Summary {
  readonly fields: readonly string[] | undefined;
  readonly fragments: number;
  /** Words around the matches in a fragment. */
  readonly words: number;
  readonly separator: string;
}

function textFieldsFrom(words: Words, option: string, schema: Schema): string[] | undefined {
  if (!schema.mayHighlight) throw new SearchError(`ERR Cannot use ${option} on an index with NOHL or NOOFFSETS`);
  const names = words.takes('FIELDS') ? words.list('FIELDS') : [];
  const known = new Set(schema.fields.map(({ name }) => name));
  const unknown = names.find((name) => !known.has(name));
  if (unknown !== undefined) throw new SearchError(`ERR Property ${shown(unknown)} of ${option} is not in schema`);
  return names.length === 0 ? undefined : [...new Set(names)];
}

function highlightFrom(words: Words, schema: Schema): Highlight {
  const fields = textFieldsFrom(words, 'HIGHLIGHT', schema);
  return words.takes('TAGS')
    ? { fields, open: words.next('TAGS'), close: words.next('TAGS') }
    : { fields, open: '<b>', close: '</b>' };
}

function summaryFrom(words: Words, schema: Schema): Summary {
  const summary = { fields: textFieldsFrom(words, 'SUMMARIZE', schema), fragments: 3, words: 20, separator: '... ' };
  for (;;) {
    if (words.takes('FRAGS')) summary.fragments = words.integer('FRAGS');
    else if (words.takes('LEN')) summary.words = words.integer('LEN');
    else if (words.takes('SEPARATOR')) summary.separator = words.next('SEPARATOR');
    else return summary;
  }
}

export interface SearchRequest {
  readonly query: Query;
  readonly timeoutMs: number;
  readonly offset: number;
  readonly count: number;
  /** Undefined: by distance for KNN, otherwise by score. */
  readonly sort: Property | undefined;
  readonly isDescending: boolean;
  readonly hasContent: boolean;
  /** Values of each result, and whether the rest of the document follows them. */
  readonly properties: readonly Property[];
  readonly hasRest: boolean;
  /** Dialects from 3 on give all matches of a path, as a JSON array. */
  readonly givesArrays: boolean;
  readonly withScores: boolean;
  readonly withSortKeys: boolean;
  readonly highlight: Highlight | undefined;
  readonly summary: Summary | undefined;
}

function filterFrom(words: Words, schema: Schema, type: 'NUMERIC' | 'GEO'): Condition {
  const name = words.next('FILTER');
  const field = schema.fields.find((each) => each.name === name && each.type === type);
  if (field === undefined) throw new SearchError(`ERR Unknown ${type} field ${shown(name)}`);
  if (type === 'GEO') return { kind: 'area', field, area: areaFrom(words) };
  return { kind: 'numbers', field, min: boundOf(words.next('FILTER')), max: boundOf(words.next('FILTER')) };
}

function sortOf(given: string, schema: Schema, query: Query): Property {
  const name = given.replace(/^@/, '');
  const sort = propertyOf(name, name, schema, query);
  if (sort?.kind === 'distance' || (sort?.field !== undefined && sort.field.type !== 'VECTOR')) return sort;
  throw new SearchError(`ERR Property ${shown(name)} not loaded nor in schema`);
}

/** `given` begins with the query. Throws a SearchError. */
export function searchRequestOf(given: readonly string[], schema: Schema): SearchRequest {
  const words = new Words(given);
  const text = words.next('the query');
  const options = new CommonOptions(schema);
  const flags = new Set<string>();
  const filters: Condition[] = [];
  let [offset, count, isDescending] = [0, 10, false];
  let highlight: Highlight | undefined;
  let summary: Summary | undefined;
  let sortedBy: string | undefined;
  let returned: ReturnType<typeof namesFrom> | undefined;
  while (!words.isOver) {
    const flag = words.takesOneOf(['NOCONTENT', 'WITHSCORES', 'WITHSORTKEYS']);
    if (flag !== undefined) flags.add(flag);
    else if (words.takes('LIMIT')) [offset, count] = [words.integer('LIMIT'), words.integer('LIMIT')];
    else if (words.takes('RETURN')) returned = namesFrom(words, 'RETURN');
    else if (words.takes('SORTBY'))
      [sortedBy, isDescending] = [words.next('SORTBY'), words.takesOneOf(['ASC', 'DESC']) === 'DESC'];
    else if (words.takes('FILTER')) filters.push(filterFrom(words, schema, 'NUMERIC'));
    else if (words.takes('GEOFILTER')) filters.push(filterFrom(words, schema, 'GEO'));
    else if (words.takes('INKEYS')) filters.push({ kind: 'keys', keys: new Set(words.list('INKEYS')) });
    else if (words.takes('HIGHLIGHT')) highlight = highlightFrom(words, schema);
    else if (words.takes('SUMMARIZE')) summary = summaryFrom(words, schema);
    else options.take(words);
  }
  if (offset > RESULTS_MAX || count > RESULTS_MAX) throw new SearchError(`ERR LIMIT exceeds maximum of ${RESULTS_MAX}`);
  if ((highlight ?? summary) !== undefined && schema.isJson && (returned === undefined || options.dialect >= 3))
    throw new SearchError('ERR HIGHLIGHT and SUMMARIZE on JSON need RETURN with the fields, and DIALECT 1 or 2');
  const parsed = options.query(text, schema);
  const query: Query =
    filters.length === 0 ? parsed : { ...parsed, condition: { kind: 'and', parts: [parsed.condition, ...filters] } };
  const sort = sortedBy === undefined ? undefined : sortOf(sortedBy, schema, query);
  const leading = [...query.distances.keys(), ...(sort?.kind === 'stored' ? [sort.name] : [])];
  const names = returned ?? leading.map((name) => [name, undefined] as const);
  const properties = names.flatMap(
    ([identifier, name]) => propertyOf(identifier, name ?? identifier, schema, query) ?? [],
  );
  return {
    query,
    timeoutMs: options.timeoutMs,
    offset,
    count,
    sort,
    isDescending,
    hasContent: !flags.has('NOCONTENT') && returned?.length !== 0,
    properties: [...new Map(properties.map((property) => [property.name, property])).values()],
    hasRest: returned === undefined,
    givesArrays: options.dialect >= 3,
    withScores: flags.has('WITHSCORES'),
    withSortKeys: flags.has('WITHSORTKEYS'),
    highlight,
    summary,
  };
}
