// FT.HYBRID as a question. Both searches show the same moment. With shards, each search's best of all shards are found
// before they are fused.
//
// Places decide the scores of RRF, so ties matter. Redis gives them to the older document, which nodes can't agree on.
// Here the shorter key wins, and then the smaller: that is Redis's order for keys that are numbered as they are written.
import type { Reply } from '../../../../resp/reply.ts';
import type { Schema } from '../../machine/schema.ts';
import type { Row } from '../aggregate/expression.ts';
import { replyFields } from '../aggregate/replies.ts';
import { bestRows, inOrder, type RankedRow } from '../aggregate/rows.ts';
import { type Table, tableAfter } from '../aggregate/steps.ts';
import { numberText } from '../content.ts';
import type { IndexCursors } from '../cursors.ts';
import type { Ordinal } from '../index/store.ts';
import type { Pace, Work } from '../pace.ts';
import { asJson } from '../packing.ts';
import { hasTokens } from '../query/matchers.ts';
import {
  type Answer,
  catchUp,
  type Inquiry,
  itemsOf,
  type Part,
  type Question,
  type Site,
  totalOf,
} from '../question.ts';
import { byDistance, type Offer } from '../select.ts';
import { type HybridRequest, hybridRequestOf, type Side } from './request.ts';

/**
 * Time past its TIMEOUT in which a search may still end, with a warning. Clients give a few milliseconds, since Redis then
 * warns and answers in part.
 */
const GRACE_MS = 1000;
/** A smaller index gives no such warning: only a pause of the node can make its search late. */
const WARNING_DOCUMENTS_MIN = 100;

/** Row that the search with this position in `sides` has found. */
type Found = readonly [side: number, row: RankedRow];

/** The part's total counts all documents of the index. */
function inquire(site: Site, { plan, sides }: HybridRequest): Inquiry<Part<Found>> {
  const lengthOf = (ordinal: Ordinal): string => {
    const { start, end } = site.index.keys.spanOf(ordinal);
    return String.fromCharCode(Math.min(end - start, 0xff));
  };
  const [text, vector] = sides;
  // A search that only filters adds no score.
  const needsScores = hasTokens(text.query.condition) || text.query.condition.kind === 'all';
  const byScore: Offer<number> = (ranking, ordinal, score) => {
    const rank = needsScores ? -score : 0;
    if (rank <= ranking.rankMax) ranking.offer(ordinal, rank, lengthOf(ordinal), score);
  };
  const both = [
    bestRows(site, plan, { ...text, needsScores, offer: byScore, isByScore: true }),
    bestRows(site, plan, { ...vector, needsScores: false, offer: byDistance(vector.query, lengthOf) }),
  ];
  function* joined(ends: ReadonlyArray<Work<Part<RankedRow>>>): Work<Part<Found>> {
    const items: Found[] = [];
    for (const [side, end] of ends.entries()) for (const row of (yield* end).items) items.push([side, row]);
    return { total: site.index.size, items };
  }
  return {
    isCurrent: () => both.every((each) => each.isCurrent()),
    *refresh() {
      for (const each of both) yield* each.refresh();
      yield* catchUp(both, site.pace);
    },
    end: () => joined(both.map((each) => each.end())),
    close: () => both.forEach((each) => each.close()),
  };
}

/** Turns a rank into a score that is higher for better documents; from 0 to 1 for the distances of unit vectors. */
function scoreOf({ query: { nearest } }: Side, rank: number): number {
  if (nearest === undefined) return 0 - rank;
  return nearest.nearness.field.vector!.metric === 'L2' ? 1 / (1 + rank) : 1 - rank / 2;
}

/** Returns one row for each document of the lists, the best first. */
function* fused(lists: readonly RankedRow[][], { fusion, plan, sides }: HybridRequest, pace: Pace): Work<Row[]> {
  const scoreColumns = [...plan.loaded].flatMap(([column, { kind }]) => (kind === 'score' ? column : []));
  const byKey = new Map<string, RankedRow>();
  for (const [i, side] of sides.entries())
    for (const [place, [rank, text, key, own]] of lists[i]!.entries()) {
      const score = scoreOf(side, rank);
      const share =
        fusion.method === 'RRF' ? 1 / (fusion.constant + place + 1) : score * (i === 0 ? fusion.alpha : fusion.beta);
      const [before = 0, , , row = own] = byKey.get(key) ?? [];
      if (side.column !== undefined) row[side.column] = score;
      for (const column of scoreColumns) row[column] = share - before;
      byKey.set(key, [before - share, text, key, row]);
      if (pace.spend(30)) yield;
    }
  return (yield* inOrder([...byKey.values()], pace)).map((item) => item[3]);
}

function replyFused(reply: Reply, { columns, rows, total }: Table, elapsedMs: number, timeoutMs: number): void {
  reply.map(4);
  reply.simple('total_results');
  reply.integer(total);
  reply.simple('results');
  reply.array(rows.length);
  for (const row of rows) replyFields(reply, columns, row);
  reply.simple('warnings');
  const isLate = elapsedMs > timeoutMs;
  reply.array(Number(isLate));
  if (isLate) reply.simple('Timeout limit was reached (VSIM)');
  reply.simple('execution_time');
  reply.doubleText(numberText(elapsedMs));
}

/** WITHCURSOR gives a cursor for each search, and leaves the fusion to the client, as in Redis. */
function* withCursors(
  lists: readonly RankedRow[][],
  request: HybridRequest,
  cursors: IndexCursors,
  pace: Pace,
): Work<Answer> {
  const openers: Array<() => number> = [];
  for (const [i, side] of request.sides.entries()) {
    const rows = lists[i]!.map(([rank, , key]) => [key, scoreOf(side, rank)]);
    openers.push(
      yield* cursors.prepare({ columns: ['__key', '__score'], rows, total: rows.length }, request.cursor!, pace),
    );
  }
  return (reply) => {
    const ids = openers.map((open) => open());
    reply.map(2);
    for (const [i, name] of ['SEARCH', 'VSIM'].entries()) {
      reply.simple(name);
      reply.integer(ids[i]!);
    }
  };
}

/** Throws a SearchError. */
export function hybridQuestion(
  args: readonly string[],
  schema: Schema,
  cursors: IndexCursors,
  monotonicMs: () => number,
): Question<Found> {
  const beganMs = monotonicMs();
  const request = hybridRequestOf(args, schema);
  const { columns, steps } = request.plan;
  return {
    timeoutMs: request.timeoutMs + GRACE_MS,
    packing: asJson(),
    inquire: (site) => inquire(site, request),
    *answer(parts, surroundings) {
      const { pace } = surroundings;
      const lists: RankedRow[][] = [[], []];
      for (const [side, row] of itemsOf(parts)) lists[side]!.push(row);
      for (const [i, { wanted }] of request.sides.entries())
        lists[i] = (yield* inOrder(lists[i]!, pace)).slice(0, wanted);
      if (request.cursor !== undefined) return yield* withCursors(lists, request, cursors, pace);
      const rows = yield* fused(lists, request, pace);
      const table = yield* tableAfter(steps, { columns, rows, total: rows.length }, surroundings);
      const timeoutMs = totalOf(parts) < WARNING_DOCUMENTS_MIN ? Infinity : request.timeoutMs;
      return (reply) => replyFused(reply, table, monotonicMs() - beganMs, timeoutMs);
    },
  };
}
