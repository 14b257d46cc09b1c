// Arguments of FT.AGGREGATE, most of which FT.HYBRID shares: the values that are loaded, the steps, and the cursor.
import type { Schema } from '../../machine/schema.ts';
import { SearchError, shown, ArgReader } from '../../machine/arg-reader.ts';
import type { Query } from '../query/tree.ts';
import { type CommonOptions, namesFrom, type Property, propertyOf } from '../request.ts';
import { compileExpression, type Names } from './expression.ts';
import type { SortKey } from './order.ts';
import { reducerOf } from './reducers.ts';
import type { AggregateStep } from './steps.ts';

const STEPS_MAX = 256;
const COLUMNS_MAX = 1024;
/** Rows that a SORTBY without MAX or LIMIT leaves, as in Redis. */
const SORTED_ROWS_DEFAULT = 10;

export type Loaded = Property | { readonly kind: 'key' | 'score' };

/** Longest time for which a cursor waits to be read, and the rows of a page, as in Redis. */
const [IDLE_MS_MAX, PAGE_ROWS_DEFAULT] = [300_000, 1000];

export interface CursorOptions {
  readonly count: number;
  readonly idleMs: number;
}

const bare = (name: string): string => name.replace(/^@/, '');

/** Gives the properties their columns, step by step. */
export class Plan implements Names {
  /** Values of a document's row, by their columns. */
  readonly loaded = new Map<number, Loaded>();
  /** Columns of a document's row that steps read or write. */
  readonly used = new Set<number>();
  readonly steps: AggregateStep[] = [];
  readonly givesArrays: boolean;
  readonly parameters: ReadonlyMap<string, string>;
  /** Names of the columns behind the last step. The one for LOAD * has none. */
  columns: Array<string | undefined> = [];
  /** Column with the names and values of LOAD *, in turn; −1: none. */
  restColumn = -1;
  readonly #schema: Schema;
  readonly #query: Query;
  /** Names besides the schema's that steps may use without LOAD. */
  readonly #implied: readonly string[];
  /** Rows are documents until the first GROUPBY. */
  #isGrouped = false;

  constructor(schema: Schema, query: Query, { dialect, parameters }: CommonOptions, implied: readonly string[] = []) {
    this.givesArrays = dialect >= 3;
    this.#implied = implied;
    this.#schema = schema;
    this.#query = query;
    this.parameters = parameters;
    for (const name of query.distances.keys()) this.load(name, name);
  }

  get needsScores(): boolean {
    return [...this.loaded.values()].some(({ kind }) => kind === 'score');
  }

  use(column: number): number {
    if (!this.#isGrouped) this.used.add(column);
    return column;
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
    const isStored =
      this.restColumn >= 0 || this.#implied.includes(name) || this.#schema.fields.some((field) => field.name === name);
    if (!this.columns.includes(name) && isStored && !this.#isGrouped) this.load(name, name);
    if (!this.columns.includes(name)) throw new SearchError(`ERR Property ${shown(name)} not loaded nor in pipeline`);
    return this.use(this.columns.indexOf(name));
  };

  group(names: readonly string[], reductions: ReadonlyArray<readonly [string, string[], string]>): void {
    const columns = names.map(this.columnOf);
    const reducers = reductions.map(([name, given]) => reducerOf(name, given, this.columnOf));
    this.steps.push({ kind: 'group', columns, reducers });
    this.#isGrouped = true;
    this.columns = [...names.map(bare), ...reductions.map(([, , alias]) => alias)];
    if (new Set(this.columns).size < this.columns.length || this.columns.length > COLUMNS_MAX)
      throw new SearchError('ERR GROUPBY has a property more than once, or too many');
  }

  /**
   * Adds a SORTBY. Redis makes one step of it and an earlier LIMIT that has no sort yet, and that step sorts first. The
   * sort stays in its place only if an APPLY behind the LIMIT computes one of its keys.
   */
  sort(keys: readonly SortKey[]): void {
    const { steps } = this;
    const stage = steps.slice(steps.findLastIndex(({ kind }) => kind === 'group') + 1);
    const first = stage.find(({ kind }) => kind !== 'row');
    const at = first === undefined || stage.some(({ kind }) => kind === 'sort') ? steps.length : steps.indexOf(first);
    const writesKey = (step: AggregateStep): boolean =>
      step.kind === 'row' && keys.some(({ column }) => column === step.column);
    steps.splice(steps.slice(at).some(writesKey) ? steps.length : at, 0, { kind: 'sort', keys });
  }
}

/** Adds to the plan, once the query is known: its options may come last. */
type Planner = (plan: Plan) => void;

function groupFrom(args: ArgReader): Planner {
  const names = args.list('GROUPBY');
  const reductions: Array<readonly [string, string[], string]> = [];
  while (args.takes('REDUCE')) {
    const [name, given] = [args.next('REDUCE'), args.list('REDUCE')];
    const alias = args.takes('AS')
      ? args.next('AS')
      : `__generated_alias${name}${given.map(bare).join()}`.toLowerCase();
    reductions.push([name.toUpperCase(), given, alias]);
  }
  return (plan) => plan.group(names, reductions);
}

function sortFrom(args: ArgReader): Planner {
  const list = new ArgReader(args.list('SORTBY'));
  const keys: Array<readonly [name: string, isDescending: boolean]> = [];
  while (!list.isOver) keys.push([list.next('SORTBY'), list.takesOneOf(['ASC', 'DESC']) === 'DESC']);
  if (keys.length > COLUMNS_MAX) throw new SearchError(`ERR SORTBY may name ${COLUMNS_MAX} properties`);
  return (plan) => plan.sort(keys.map(([name, isDescending]) => ({ column: plan.columnOf(name), isDescending })));
}

function loadFrom(args: ArgReader): Planner {
  if (args.takes('*')) return (plan) => plan.load(undefined, undefined);
  const names = namesFrom(args, 'LOAD');
  return (plan) => names.forEach(([identifier, name]) => plan.load(bare(identifier), name ?? bare(identifier)));
}

function rowStepFrom(args: ArgReader, option: 'APPLY' | 'FILTER'): Planner {
  const text = args.next(option);
  const name = option === 'FILTER' ? undefined : args.takes('AS') ? args.next('AS') : text;
  return (plan) => {
    const expression = compileExpression(text, plan);
    const column = name === undefined ? undefined : plan.use(plan.place(name));
    plan.steps.push({ kind: 'row', expression, size: text.length, column });
  };
}

function cursorFrom(args: ArgReader): CursorOptions {
  const cursor = { count: PAGE_ROWS_DEFAULT, idleMs: IDLE_MS_MAX };
  for (;;) {
    if (args.takes('COUNT')) cursor.count = args.integer('COUNT', 1);
    else if (args.takes('MAXIDLE')) cursor.idleMs = Math.min(IDLE_MS_MAX, args.integer('MAXIDLE', 1));
    else return cursor;
  }
}

/** Reads the steps, which may stand between other options. */
export class Pipeline {
  hasLoad = false;
  hasLimit = false;
  cursor: CursorOptions | undefined;
  readonly #planners: Planner[] = [];

  /** Returns false if the next option is none of a pipeline. */
  takes(args: ArgReader): boolean {
    const planners = this.#planners;
    if (planners.length > STEPS_MAX) throw new SearchError(`ERR FT.AGGREGATE may have ${STEPS_MAX} steps`);
    if (args.takes('LOAD')) {
      planners.push(loadFrom(args));
      this.hasLoad = true;
    } else if (args.takes('ADDSCORES')) planners.push((plan) => plan.load('__score', '__score'));
    else if (args.takes('APPLY')) planners.push(rowStepFrom(args, 'APPLY'));
    else if (args.takes('FILTER')) planners.push(rowStepFrom(args, 'FILTER'));
    else if (args.takes('GROUPBY')) planners.push(groupFrom(args));
    else if (args.takes('SORTBY')) {
      planners.push(sortFrom(args));
      if (args.takes('MAX')) this.limit(0, args.integer('MAX'));
    } else if (args.takes('LIMIT')) this.limit(args.integer('LIMIT'), args.integer('LIMIT'));
    else if (args.takes('WITHCURSOR')) this.cursor = cursorFrom(args);
    else return false;
    return true;
  }

  limit(offset: number, count: number): void {
    this.#planners.push((plan) => plan.steps.push({ kind: 'limit', offset, count }));
    this.hasLimit = true;
  }

  /** Throws a SearchError. */
  addTo(plan: Plan): Plan {
    for (const planner of this.#planners) planner(plan);
    if (plan.steps.findLast(({ kind }) => kind !== 'row')?.kind === 'sort')
      plan.steps.push({ kind: 'limit', offset: 0, count: SORTED_ROWS_DEFAULT });
    return plan;
  }
}
