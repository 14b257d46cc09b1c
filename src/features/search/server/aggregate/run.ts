// FT.AGGREGATE as a question. The sweep runs the first steps, up to a GROUPBY or a SORTBY with its LIMIT, so that few
// rows are kept and sent between shards. The asked node runs the others.
//
// What must hold: every node gives the same result. Rows begin in the order of their keys, or of their distances for KNN,
// and the groups of a sweep in that of their values.
import type { Schema } from '../../machine/schema.ts';
import { ArgReader } from '../../machine/arg-reader.ts';
import type { IndexCursors } from '../cursors.ts';
import type { Work } from '../pace.ts';
import { asJson } from '../packing.ts';
import type { Query } from '../query/tree.ts';
import { type Inquiry, itemsOf, type Part, type Question, type Site, type Surroundings, totalOf } from '../question.ts';
import { CommonOptions } from '../request.ts';
import { byDistance } from '../select.ts';
import { type Grouping, Groups, type SavedGroup } from './groups.ts';
import { replyRows } from './replies.ts';
import { Pipeline, Plan } from './request.ts';
import { bestRows, firstRows, inOrder, type RankedRow } from './rows.ts';
import { type RowStep, type AggregateStep, type Table, tableAfter } from './steps.ts';
import { Tally } from './tally.ts';

/** Most steps that run in the sweep, where a row can't pause between them. */
const SWEPT_STEPS_MAX = 8;

/** Beginning of a pipeline. */
interface Head<Item = RankedRow | SavedGroup> {
  readonly laterSteps: readonly AggregateStep[];
  inquire(site: Site): Inquiry<Part<Item>>;
  join(parts: ReadonlyArray<Part<Item>>, surroundings: Surroundings): Work<Omit<Table, 'columns'>>;
}

const joiningRows = (countMax: number): Head<RankedRow>['join'] =>
  function* (parts, { pace }) {
    const items = parts.length === 1 ? parts[0]!.items : yield* inOrder(itemsOf(parts), pace);
    return { total: Math.min(totalOf(parts), countMax), rows: items.slice(0, countMax).map((item) => item[3]) };
  };

const joiningGroups = (grouping: Grouping): Head<SavedGroup>['join'] =>
  function* (parts, surroundings) {
    const groups = new Groups(grouping, surroundings);
    for (const { items } of parts) yield* groups.merge(items);
    const rows = yield* groups.rows();
    return { total: rows.length, rows };
  };

function headOf(query: Query, plan: Plan): Head<RankedRow> | Head<SavedGroup> {
  if (query.nearest !== undefined) {
    const [wanted, { needsScores }] = [query.nearest.count, plan];
    return {
      laterSteps: plan.steps,
      inquire: (site) => bestRows(site, plan, { query, needsScores, wanted, offer: byDistance(query) }),
      join: joiningRows(wanted),
    } satisfies Head<RankedRow>;
  }
  const [steps, laterSteps] = [new Array<RowStep>(), [...plan.steps]];
  while (laterSteps[0]?.kind === 'row' && steps.length < SWEPT_STEPS_MAX) steps.push(laterSteps.shift() as RowStep);
  const [next] = laterSteps;
  if (next?.kind === 'group' && !next.reducers.some(({ needsOrder }) => needsOrder)) {
    laterSteps[0] = { kind: 'sort', keys: next.columns.map((_, column) => ({ column, isDescending: false })) };
    return {
      laterSteps,
      inquire: (site: Site) => new Tally(site, plan, query, steps, next),
      join: joiningGroups(next),
    };
  }
  const keys = next?.kind === 'sort' ? next.keys : [];
  if (next?.kind === 'sort') laterSteps.shift();
  const [limit] = laterSteps;
  const wanted = limit?.kind === 'limit' ? limit.offset + limit.count : Infinity;
  return {
    laterSteps,
    inquire: (site: Site) => firstRows(site, plan, { query, steps, keys, wanted }),
    join: joiningRows(Infinity),
  };
}

/** `given` begins with the query. Throws a SearchError. */
export function aggregateQuestion(
  given: readonly string[],
  schema: Schema,
  cursors: IndexCursors,
): Question<RankedRow | SavedGroup> {
  const args = new ArgReader(given);
  const text = args.next('the query');
  const [options, pipeline] = [new CommonOptions(schema), new Pipeline()];
  while (!args.isOver) if (!pipeline.takes(args)) options.take(args);
  const query = options.query(text, schema);
  const plan = pipeline.addTo(new Plan(schema, query, options));
  const head: Head = headOf(query, plan);
  return {
    timeoutMs: options.timeoutMs,
    packing: asJson(),
    inquire: (site) => head.inquire(site),
    *answer(parts, surroundings) {
      const joined = yield* head.join(parts, surroundings);
      const table = yield* tableAfter(head.laterSteps, { ...joined, columns: plan.columns }, surroundings);
      if (pipeline.cursor === undefined) return (reply) => replyRows(reply, table);
      const open = yield* cursors.prepare(table, pipeline.cursor, surroundings.pace);
      return (reply) => cursors.read(reply, open());
    },
  };
}
