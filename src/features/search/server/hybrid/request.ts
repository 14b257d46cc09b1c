// Arguments of FT.HYBRID: a search by text, a search by a vector, the way to fuse their results, and a pipeline.
import type { Schema } from '../../machine/schema.ts';
import { SearchError, shown, ArgReader } from '../../machine/arg-reader.ts';
import { type CursorOptions, Pipeline, Plan } from '../aggregate/request.ts';
import { effortOf } from '../query/effort.ts';
import { NEAREST_MAX } from '../query/parse.ts';
import { type Condition, type Query, SCORERS } from '../query/tree.ts';
import { CommonOptions } from '../request.ts';

/** Defaults of Redis. */
const [NEAREST_DEFAULT, ROWS_DEFAULT] = [10, 10];
const FUSION_DEFAULT = { method: 'RRF', window: 20, constant: 60, alpha: 0.3, beta: 0.7, alias: undefined } as const;
/** Options of searches that are not exact. Only those that effort.ts reads change anything here. */
const TUNING = ['EF_RUNTIME', 'EPSILON', 'SHARD_K_RATIO', 'SEARCH_WINDOW_SIZE', 'POLICY', 'BATCH_SIZE'];
const ALIAS = 'YIELD_SCORE_AS';

export interface Fusion {
  /** RRF adds 1 / (constant + place) of both searches; LINEAR adds their scores times alpha and beta. */
  method: 'RRF' | 'LINEAR';
  /** Most documents that each search contributes. */
  window: number;
  constant: number;
  alpha: number;
  beta: number;
  alias: string | undefined;
}

export interface Side {
  readonly query: Query;
  readonly wanted: number;
  /** Column for its own score, if that was asked for. */
  readonly column: number | undefined;
}

export interface HybridRequest {
  readonly sides: readonly [text: Side, vector: Side];
  readonly fusion: Readonly<Fusion>;
  readonly plan: Plan;
  readonly cursor: CursorOptions | undefined;
  readonly timeoutMs: number;
}

interface VectorClause {
  readonly field: string;
  readonly vector: string;
  count: number;
  radius?: number;
  filter: string;
  readonly tuning: Map<string, string>;
  alias?: string;
}

function methodFrom(args: ArgReader, method: 'KNN' | 'RANGE', clause: VectorClause): void {
  const needed = method === 'KNN' ? 'K' : 'RADIUS';
  let hasNeeded = false;
  for (const own = new ArgReader(args.list(method)); !own.isOver;) {
    const option = own.oneOf(method, [needed, ALIAS, ...TUNING]);
    hasNeeded ||= option === needed;
    if (option === 'K') clause.count = own.integer(option, 1);
    else if (option === 'RADIUS') [clause.radius, clause.count] = [own.number(option, 0), Infinity];
    else if (option === ALIAS) clause.alias = own.next(option);
    else clause.tuning.set(option, own.next(option));
  }
  if (!hasNeeded) throw new SearchError(`ERR Missing required argument ${needed} of ${method}`);
}

/** Reads a query, or a count and that many arguments: a query and its options. */
function filterFrom(args: ArgReader, { tuning }: VectorClause): string {
  const first = args.next('FILTER');
  if (!/^[1-9]$/.test(first)) return first;
  const own = new ArgReader(Array.from({ length: Number(first) }, () => args.next('FILTER')));
  const filter = own.next('FILTER');
  while (!own.isOver) {
    const option = own.oneOf('FILTER', TUNING);
    tuning.set(option, own.next(option));
  }
  return filter;
}

function vectorClauseFrom(args: ArgReader): VectorClause {
  const clause: VectorClause = {
    field: args.next('VSIM').replace(/^@/, ''),
    vector: args.next('VSIM'),
    count: NEAREST_DEFAULT,
    filter: '*',
    tuning: new Map(),
  };
  const method = args.takesOneOf(['KNN', 'RANGE']);
  if (method !== undefined) methodFrom(args, method, clause);
  if (args.takes('FILTER')) clause.filter = filterFrom(args, clause);
  if (args.takes(ALIAS)) clause.alias = args.next(ALIAS);
  return clause;
}

function fusionFrom(args: ArgReader): Fusion {
  const method = args.oneOf('COMBINE', ['RRF', 'LINEAR']);
  const fusion: Fusion = { ...FUSION_DEFAULT, method };
  const given = new Set<string>();
  // redis-py sends no count for a method without options.
  for (const own = new ArgReader(args.isAtCount ? args.list(method) : []); !own.isOver;) {
    const option = own.oneOf(method, ['WINDOW', ALIAS, ...(method === 'RRF' ? ['CONSTANT'] : ['ALPHA', 'BETA'])]);
    given.add(option);
    if (option === 'WINDOW') fusion.window = own.integer(option, 1, NEAREST_MAX);
    else if (option === ALIAS) fusion.alias = own.next(option);
    else if (option === 'CONSTANT') fusion.constant = own.number(option, 0, 1e9);
    else fusion[option === 'ALPHA' ? 'alpha' : 'beta'] = own.number(option, -1e6, 1e6);
  }
  if (given.has('ALPHA') !== given.has('BETA')) throw new SearchError('ERR LINEAR takes ALPHA and BETA together');
  if (args.takes(ALIAS)) fusion.alias = args.next(ALIAS);
  return fusion;
}

function plainQuery(text: string, place: string, schema: Schema, options: CommonOptions): Query {
  const query = options.query(text, schema);
  if (query.distances.size > 0)
    throw new SearchError(`ERR Vector expressions are not allowed in ${place} of FT.HYBRID`);
  return query;
}

function vectorQuery(clause: VectorClause, count: number, schema: Schema, options: CommonOptions): Query {
  const { radius, vector } = clause;
  const field = schema.fields.find(({ name, type }) => name === clause.field && type === 'VECTOR');
  if (field === undefined) throw new SearchError(`ERR Expected a VECTOR field in VSIM, not ${shown(clause.field)}`);
  // Some libraries send the vector itself, whose first byte may be that of $.
  const parameter = vector.startsWith('$') ? options.parameters.get(vector.slice(1)) : undefined;
  if (parameter === undefined && /^\$\w+$/.test(vector))
    throw new SearchError(`ERR No such parameter ${shown(vector.slice(1))}`);
  const nearness = { field, blob: Buffer.from(parameter ?? vector, 'latin1') };
  const filter = plainQuery(clause.filter, 'FILTER', schema, options);
  const condition: Condition =
    radius === undefined
      ? filter.condition
      : { kind: 'and', parts: [filter.condition, { kind: 'radius', nearness, radius }] };
  const effort = radius === undefined ? effortOf(field, clause.tuning) : undefined;
  return { ...filter, condition, nearest: { count, nearness, effort } };
}

/** `given` begins with SEARCH. Throws a SearchError. */
export function hybridRequestOf(given: readonly string[], schema: Schema): HybridRequest {
  const args = new ArgReader(given);
  const [options, pipeline] = [new CommonOptions(schema), new Pipeline()];
  options.dialect = 2;
  const text = args.next(args.oneOf('FT.HYBRID', ['SEARCH']));
  let alias: string | undefined;
  for (let option; (option = args.oneOf('SEARCH', ['SCORER', ALIAS, 'VSIM'])) !== 'VSIM';) {
    if (option === ALIAS) alias = args.next(ALIAS);
    else options.scoring = { ...options.scoring, name: args.oneOf(option, SCORERS) };
  }
  const clause = vectorClauseFrom(args);
  let fusion: Fusion = FUSION_DEFAULT;
  while (!args.isOver) {
    if (args.takes('COMBINE')) fusion = fusionFrom(args);
    else if (!args.takes('NOSORT') && !pipeline.takes(args)) options.take(args);
  }
  const query = plainQuery(text, 'SEARCH', schema, options);
  const plan = new Plan(schema, query, options, ['__key', '__score']);
  const aliases = [alias, clause.alias, fusion.alias].filter((each) => each !== undefined);
  const taken = aliases.find((each, i) => aliases.indexOf(each) < i || schema.fields.some(({ name }) => name === each));
  if (taken !== undefined) throw new SearchError(`ERR Property ${shown(taken)} already exists in schema or ${ALIAS}`);
  if (!pipeline.hasLoad) plan.load('__key', '__key');
  if (!pipeline.hasLoad || fusion.alias !== undefined) plan.load('__score', fusion.alias ?? '__score');
  const [first, second] = [alias, clause.alias].map((name) => (name === undefined ? undefined : plan.place(name)));
  if (!pipeline.hasLimit) pipeline.limit(0, ROWS_DEFAULT);
  const wanted = Math.min(clause.count, fusion.window);
  const sides = [
    { query, wanted: fusion.window, column: first },
    { query: vectorQuery(clause, wanted, schema, options), wanted, column: second },
  ] as const;
  return { sides, fusion, plan: pipeline.addTo(plan), cursor: pipeline.cursor, timeoutMs: options.timeoutMs };
}
