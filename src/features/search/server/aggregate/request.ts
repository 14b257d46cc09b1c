// Arguments of FT.AGGREGATE: the query, the values that are loaded, and the steps.
import type { Schema } from '../../machine/schema.ts';
import { SearchError, shown, Words } from '../../machine/words.ts';
import type { Query } from '../query/tree.ts';
import { CommonOptions, namesFrom, type Property, propertyOf, SCORERS } from '../request.ts';
import { compileExpression, type Names } from './expression.ts';
import { applying, filtering, grouping, limiting, type Reducer, reducerOf, sorting, type Step } from './steps.ts';

const STEPS_MAX = 256;
const COLUMNS_MAX = 1024;
/** Rows that a SORTBY without MAX or LIMIT leaves, as in Redis. */
const SORTED_ROWS_DEFAULT = 10;

export type Loaded = Property | { readonly kind: 'key' | 'score' };

export interface AggregateRequest {
  readonly query: Query;
  readonly timeoutMs: number;
  readonly givesArrays: boolean;
  /** Values of a document's row, by their columns. */
  readonly loaded: ReadonlyMap<number, Loaded>;
  /** Column with the names and values of LOAD *, in turn; −1: none. */
  readonly restColumn: number;
  readonly steps: readonly Step[];
  /** Names of the result's columns. The one for LOAD * has none. */
  readonly columns: ReadonlyArray<string | undefined>;
}

const bare = (name: string): string => name.replace(/^@/, '');

/** Gives the properties their columns, step by step. */
class Plan implements Names {
  readonly loaded = new Map<number, Loaded>();
  readonly steps: Step[] = [];
  readonly parameters: ReadonlyMap<string, string>;
  columns: Array<string | undefined> = [];
  restColumn = -1;
  readonly #schema: Schema;
  readonly #query: Query;
  /** Rows are documents until the first GROUPBY. */
  #isGrouped = false;

  constructor(schema: Schema, query: Query, parameters: ReadonlyMap<string, string>) {
    this.#schema = schema;
    this.#query = query;
    this.parameters = parameters;
    for (const name of query.distances.keys()) this.load(name, name);
  }

  place(name: string | undefined): number {
    if (this.columns.length === COLUMNS_MAX) throw new SearchError(`ERR a row may have ${COLUMNS_MAX} values`);
    return this.columns.includes(name) ? this.columns.indexOf(name) : this.columns.push(name) - 1;
  }

  load(identifier: string | undefined, name: string | undefined): void {
    if (this.#isGrouped) throw new SearchError('ERR LOAD cannot be applied after projectors or reducers');
    const column = this.place(name);
    if (identifier === undefined) return void (this.restColumn = column);
    const own = identifier === '__key' ? 'key' : identifier === '__score' ? 'score' : undefined;
    const loaded: Loaded | undefined = own ? { kind: own } : propertyOf(identifier, name!, this.#schema, this.#query);
    if (loaded !== undefined) this.loaded.set(column, loaded);
  }

  /** Loads a field of the schema, and after LOAD * any field, that a step names. */
  readonly columnOf = (given: string): number => {
    const name = bare(given);
    const isStored = this.restColumn >= 0 || this.#schema.fields.some((field) => field.name === name);
    if (!this.columns.includes(name) && isStored && !this.#isGrouped) this.load(name, name);
    if (!this.columns.includes(name)) throw new SearchError(`ERR Property ${shown(name)} not loaded nor in pipeline`);
    return this.columns.indexOf(name);
  };

  group(names: readonly string[], reductions: ReadonlyArray<readonly [string, string[], string]>): void {
    const columns = names.map(this.columnOf);
    const reducers: Reducer[] = reductions.map(([name, given]) => reducerOf(name, given, this.columnOf));
    this.steps.push(grouping(columns, reducers));
    this.#isGrouped = true;
    this.columns = [...names.map(bare), ...reductions.map(([, , alias]) => alias)];
    if (new Set(this.columns).size < this.columns.length || this.columns.length > COLUMNS_MAX)
      throw new SearchError('ERR GROUPBY has a property more than once, or too many');
  }
}

/** Adds to the plan, once the query is known: its options may come last. */
type Planner = (plan: Plan) => void;

function groupFrom(words: Words): Planner {
  const names = words.list('GROUPBY');
  const reductions: Array<readonly [string, string[], string]> = [];
  while (words.takes('REDUCE')) {
    const [name, given] = [words.next('REDUCE'), words.list('REDUCE')];
    const alias = words.takes('AS')
      ? words.next('AS')
      : `__generated_alias${name}${given.map(bare).join()}`.toLowerCase();
    reductions.push([name.toUpperCase(), given, alias]);
  }
  return (plan) => plan.group(names, reductions);
}

function sortFrom(words: Words): Planner {
  const list = new Words(words.list('SORTBY'));
  const keys: Array<readonly [name: string, isDescending: boolean]> = [];
  while (!list.isOver) keys.push([list.next('SORTBY'), list.takesOneOf(['ASC', 'DESC']) === 'DESC']);
  return (plan) =>
    plan.steps.push(sorting(keys.map(([name, isDescending]) => ({ column: plan.columnOf(name), isDescending }))));
}

function loadFrom(words: Words): Planner {
  if (words.takes('*')) return (plan) => plan.load(undefined, undefined);
  const names = namesFrom(words, 'LOAD');
  return (plan) => names.forEach(([identifier, name]) => plan.load(bare(identifier), name ?? bare(identifier)));
}

function applyFrom(words: Words): Planner {
  const text = words.next('APPLY');
  const name = words.takes('AS') ? words.next('AS') : text;
  return (plan) => plan.steps.push(applying(compileExpression(text, plan), text.length, plan.place(name)));
}

/** `given` begins with the query. Throws a SearchError. */
export function aggregateRequestOf(given: readonly string[], schema: Schema): AggregateRequest {
  const words = new Words(given);
  const text = words.next('the query');
  const options = new CommonOptions(schema);
  const planners: Planner[] = [];
  const limit = (offset: number, count: number): number =>
    planners.push((plan) => plan.steps.push(limiting(offset, count)));
  /** A SORTBY has had neither MAX nor LIMIT so far. */
  let isUnlimited = false;
  let scorer = 'BM25';
  while (!words.isOver) {
    if (planners.length > STEPS_MAX) throw new SearchError(`ERR FT.AGGREGATE may have ${STEPS_MAX} steps`);
    if (words.takes('LOAD')) planners.push(loadFrom(words));
    else if (words.takes('ADDSCORES')) planners.push((plan) => plan.load('__score', '__score'));
    else if (words.takes('SCORER')) scorer = words.next('SCORER');
    else if (words.takes('APPLY')) planners.push(applyFrom(words));
    else if (words.takes('FILTER')) {
      const test = words.next('FILTER');
      planners.push((plan) => plan.steps.push(filtering(compileExpression(test, plan), test.length)));
    } else if (words.takes('GROUPBY')) {
      planners.push(groupFrom(words));
      isUnlimited = false;
    } else if (words.takes('SORTBY')) {
      planners.push(sortFrom(words));
      isUnlimited = !words.takes('MAX');
      if (!isUnlimited) limit(0, words.integer('MAX'));
    } else if (words.takes('LIMIT')) {
      limit(words.integer('LIMIT'), words.integer('LIMIT'));
      isUnlimited = false;
    } else options.take(words);
  }
  if (isUnlimited) limit(0, SORTED_ROWS_DEFAULT);
  const query = options.query(text, schema);
  const plan = new Plan(schema, query, options.parameters);
  for (const planner of planners) planner(plan);
  const { columns, loaded, restColumn, steps } = plan;
  // redis-py 7 adds SCORER TFIDF to every aggregation. The scorer makes no difference unless scores are loaded.
  const hasScores = [...loaded.values()].some(({ kind }) => kind === 'score');
  new Words([scorer]).oneOf('SCORER', hasScores ? SCORERS : [...SCORERS, 'TFIDF']);
  return { query, timeoutMs: options.timeoutMs, givesArrays: options.dialect >= 3, loaded, restColumn, steps, columns };
}
