// Arguments of FT.SEARCH, and the options that FT.AGGREGATE shares with it.
import { KiB } from '../../../base/limits.ts';
import { type Language, languageFrom } from '../machine/languages.ts';
import { type FieldSchema, type Schema, type Source, sourceOf } from '../machine/schema.ts';
import { SearchError, shown, ArgReader } from '../machine/arg-reader.ts';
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
  take(args: ArgReader): void {
    if (args.takes('DIALECT')) this.dialect = args.integer('DIALECT', 1, 4);
    else if (args.takes('PARAMS')) {
      const pairs = args.list('PARAMS');
      if (pairs.length % 2 !== 0) throw new SearchError('ERR Parameters must be specified in PARAM VALUE pairs');
      for (let i = 0; i < pairs.length; i += 2) this.parameters.set(pairs[i]!, pairs[i + 1]!);
    } else if (args.takes('TIMEOUT')) this.timeoutMs = args.integer('TIMEOUT') || Infinity;
    else if (args.takes('VERBATIM')) this.isVerbatim = true;
    else if (args.takes('NOSTOPWORDS')) this.stopwords = new Set();
    else if (args.takes('INFIELDS')) this.inFields = args.list('INFIELDS');
    else if (args.takes('INORDER')) this.isInOrder = true;
    else if (args.takes('SLOP')) {
      const slop = args.integer('SLOP', -1);
      this.slop = slop < 0 ? Infinity : slop;
    } else if (args.takes('LANGUAGE')) this.language = languageFrom(args);
    else if (args.takes('SCORER')) this.scoring = { ...this.scoring, name: args.oneOf('SCORER', SCORERS) };
    else if (args.takes('BM25STD_TANH_FACTOR'))
      this.scoring = { ...this.scoring, tanhFactor: args.integer('BM25STD_TANH_FACTOR', 1, 10_000) };
    else if (args.takesOneOf(['WITHCOUNT', 'WITHOUTCOUNT']) === undefined) throw args.unknown(ABSENT_OPTIONS);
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
  args: ArgReader,
  option: string,
): Array<readonly [identifier: string, name: string | undefined]> {
  const list = new ArgReader(args.list(option));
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
  /** Tokens around the matches in a fragment. */
  readonly tokens: number;
  readonly separator: string;
}

function textFieldsFrom(args: ArgReader, option: string, schema: Schema): string[] | undefined {
  if (!schema.mayHighlight) throw new SearchError(`ERR Cannot use ${option} on an index with NOHL or NOOFFSETS`);
  const names = args.takes('FIELDS') ? args.list('FIELDS') : [];
  const known = new Set(schema.fields.map(({ name }) => name));
  const unknown = names.find((name) => !known.has(name));
  if (unknown !== undefined) throw new SearchError(`ERR Property ${shown(unknown)} of ${option} is not in schema`);
  return names.length === 0 ? undefined : [...new Set(names)];
}

function highlightFrom(args: ArgReader, schema: Schema): Highlight {
  const fields = textFieldsFrom(args, 'HIGHLIGHT', schema);
  return args.takes('TAGS')
    ? { fields, open: args.next('TAGS'), close: args.next('TAGS') }
    : { fields, open: '<b>', close: '</b>' };
}

function summaryFrom(args: ArgReader, schema: Schema): Summary {
  const summary = { fields: textFieldsFrom(args, 'SUMMARIZE', schema), fragments: 3, tokens: 20, separator: '... ' };
  for (;;) {
    if (args.takes('FRAGS')) summary.fragments = args.integer('FRAGS');
    else if (args.takes('LEN')) summary.tokens = args.integer('LEN');
    else if (args.takes('SEPARATOR')) summary.separator = args.next('SEPARATOR');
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

function filterFrom(args: ArgReader, schema: Schema, type: 'NUMERIC' | 'GEO'): Condition {
  const name = args.next('FILTER');
  const field = schema.fields.find((each) => each.name === name && each.type === type);
  if (field === undefined) throw new SearchError(`ERR Unknown ${type} field ${shown(name)}`);
  if (type === 'GEO') return { kind: 'area', field, area: areaFrom(args) };
  return { kind: 'numbers', field, min: boundOf(args.next('FILTER')), max: boundOf(args.next('FILTER')) };
}

function sortOf(given: string, schema: Schema, query: Query): Property {
  const name = given.replace(/^@/, '');
  const sort = propertyOf(name, name, schema, query);
  if (sort?.kind === 'distance' || (sort?.field !== undefined && sort.field.type !== 'VECTOR')) return sort;
  throw new SearchError(`ERR Property ${shown(name)} not loaded nor in schema`);
}

/** `given` begins with the query. Throws a SearchError. */
export function searchRequestOf(given: readonly string[], schema: Schema): SearchRequest {
  const args = new ArgReader(given);
  const text = args.next('the query');
  const options = new CommonOptions(schema);
  const flags = new Set<string>();
  const filters: Condition[] = [];
  let [offset, count, isDescending] = [0, 10, false];
  let highlight: Highlight | undefined;
  let summary: Summary | undefined;
  let sortedBy: string | undefined;
  let returned: ReturnType<typeof namesFrom> | undefined;
  while (!args.isOver) {
    const flag = args.takesOneOf(['NOCONTENT', 'WITHSCORES', 'WITHSORTKEYS']);
    if (flag !== undefined) flags.add(flag);
    else if (args.takes('LIMIT')) [offset, count] = [args.integer('LIMIT'), args.integer('LIMIT')];
    else if (args.takes('RETURN')) returned = namesFrom(args, 'RETURN');
    else if (args.takes('SORTBY'))
      [sortedBy, isDescending] = [args.next('SORTBY'), args.takesOneOf(['ASC', 'DESC']) === 'DESC'];
    else if (args.takes('FILTER')) filters.push(filterFrom(args, schema, 'NUMERIC'));
    else if (args.takes('GEOFILTER')) filters.push(filterFrom(args, schema, 'GEO'));
    else if (args.takes('INKEYS')) filters.push({ kind: 'keys', keys: new Set(args.list('INKEYS')) });
    else if (args.takes('HIGHLIGHT')) highlight = highlightFrom(args, schema);
    else if (args.takes('SUMMARIZE')) summary = summaryFrom(args, schema);
    else options.take(args);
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
