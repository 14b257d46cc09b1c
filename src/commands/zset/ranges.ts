// Commands on ranges: ZRANGE and the commands that it replaced, counts, removals, ZRANGESTORE. Each range is first
// converted to ranks; LIMIT and reversal are arithmetic on them.
import type { Args } from '../../resp/args.ts';
import { FREED_AT_ONCE_MAX } from '../../store/keyspace/value-kinds.ts';
import { integerClamped } from '../arguments.ts';
import { changeSteps, Steps } from '../common/visits.ts';
import type { CommandContext } from '../context.ts';
import { storeEvents, eventThenDel } from '../effects/events.ts';
import { asSent, byHandler, wholeKeys } from '../effects/propagation.ts';
import { Errors } from '../errors.ts';
import type { Gauge } from '../growth/gauge.ts';
import { ZSET_MEMBER_BYTES } from '../growth/sizes.ts';
import { Members } from '../growth/values.ts';
import { firstKeyIsAbsent } from '../no-change.ts';
import { family, ONE_KEY, type CommandSpec, type Handler } from '../spec.ts';
import {
  type LexRange,
  notFloatRange,
  notLexRange,
  parseLexRange,
  parseScoreRange,
  type RankRange,
  ranksByIndex,
  ranksByLex,
  ranksByScore,
  type ScoreRange,
  type Searcher,
} from './arguments.ts';
import { clearPlace, editZset, gaugedZset, isZset, readZset, replyMembers, zsetLimits, zsetsOf } from './values.ts';
import type { ZsetView } from './view.ts';

const limitByRank = 'ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX';
const scoresByLex = 'ERR syntax error, WITHSCORES not supported in combination with BYLEX';

type RangeKind = 'rank' | 'score' | 'lex';

/** Properties that a command has before its options. */
interface RangeForm {
  /** Position of the source key, which the range's ends follow. */
  readonly key: number;
  readonly store: boolean;
  /** Undefined: chosen by an option. */
  readonly kind: RangeKind | undefined;
  readonly reverse: boolean | undefined;
}

interface RangeQuery {
  readonly kind: RangeKind;
  readonly reverse: boolean;
  readonly withScores: boolean;
  readonly offset: number;
  /** Negative: no limit. */
  readonly limit: number;
  /** Ends of a range by rank. */
  readonly start: number;
  readonly end: number;
  readonly scores: ScoreRange | undefined;
  readonly lex: LexRange | undefined;
}

/** Returns errors as text. */
function parseQuery(args: Args, form: RangeForm): RangeQuery | string {
  let { kind, reverse } = form;
  let withScores = false;
  let offset = 0;
  let limit = -1;
  for (let i = form.key + 3; i < args.count; i++) {
    if (!form.store && args.is(i, 'WITHSCORES')) withScores = true;
    else if (args.is(i, 'LIMIT') && i + 2 < args.count) {
      offset = integerClamped(args, i + 1);
      limit = integerClamped(args, i + 2);
      if (Number.isNaN(offset) || Number.isNaN(limit)) return Errors.notInteger;
      i += 2;
    } else if (reverse === undefined && args.is(i, 'REV')) reverse = true;
    else if (kind === undefined && args.is(i, 'BYLEX')) kind = 'lex';
    else if (kind === undefined && args.is(i, 'BYSCORE')) kind = 'score';
    else return Errors.syntax;
  }
  kind ??= 'rank';
  reverse ??= false;
  if (limit !== -1 && kind === 'rank') return limitByRank;
  if (withScores && kind === 'lex') return scoresByLex;
  const swapped = reverse && kind !== 'rank';
  const minAt = form.key + (swapped ? 2 : 1);
  const maxAt = form.key + (swapped ? 1 : 2);
  const scores = kind === 'score' ? parseScoreRange(args, minAt, maxAt) : undefined;
  if (kind === 'score' && scores === undefined) return notFloatRange;
  const lex = kind === 'lex' ? parseLexRange(args, minAt, maxAt) : undefined;
  if (kind === 'lex' && lex === undefined) return notLexRange;
  const start = kind === 'rank' ? integerClamped(args, minAt) : 0;
  const end = kind === 'rank' ? integerClamped(args, maxAt) : 0;
  if (Number.isNaN(start) || Number.isNaN(end)) return Errors.notInteger;
  return { kind, reverse, withScores, offset, limit, start, end, scores, lex };
}

/** Returns ranks in the set's own order. */
function ranksOf(context: Searcher, view: ZsetView, query: RangeQuery): RankRange {
  const { scores, lex, reverse, offset, limit } = query;
  if (scores === undefined && lex === undefined) {
    const ranks = ranksByIndex(view.size, query.start, query.end);
    return reverse ? { from: view.size - ranks.to, to: view.size - ranks.from } : ranks;
  }
  const { from, to } = scores !== undefined ? ranksByScore(view, scores) : ranksByLex(context, view, lex!);
  // A negative offset skips everything, as in Redis.
  const skipped = offset < 0 ? to - from : Math.min(offset, to - from);
  const left = to - from - skipped;
  const count = limit < 0 ? left : Math.min(limit, left);
  return reverse
    ? { from: to - skipped - count, to: to - skipped }
    : { from: from + skipped, to: from + skipped + count };
}

function handleRange(context: CommandContext, form: RangeForm): void {
  const { args, reply } = context;
  const query = parseQuery(args, form);
  if (typeof query === 'string') return reply.error(query);
  const view = readZset(context, form.key);
  if (view === undefined) return;
  const { from, to } = ranksOf(context, view, query);
  const count = to - from;
  if (form.store) return storeRange(context, view, query, from, to);
  view.seek(query.reverse ? to - 1 : from);
  replyMembers(context, view, count, query.withScores, query.reverse);
}

/** The destination may be the source, so its record is released last. */
function storeRange(
  context: CommandContext,
  view: ZsetView,
  { reverse, kind }: RangeQuery,
  from: number,
  to: number,
): void {
  const count = to - from;
  const old = clearPlace(context, count > 0);
  view.seek(reverse ? to - 1 : from);
  const editor = editZset(context, 1, 0);
  // For ranges by rank, Redis knows the length in advance and starts with a tree, which keeps the sign of −0, unlike a
  // listpack.
  if (kind === 'rank' && count > zsetLimits(context).entriesMax) editor.beginAsTree();
  for (let n = 0; n < count; n++) {
    const { score } = view;
    view.load();
    context.visit(Steps.change + changeSteps(view.memberEnd - view.memberStart));
    editor.set(score, view.memberBytes, view.memberStart, view.memberEnd);
    if (reverse) view.previous();
    else view.next();
  }
  editor.close();
  if (old !== 0) context.db.release(old);
  context.reply.integer(count);
}

function handleZcount(context: CommandContext): void {
  const range = parseScoreRange(context.args, 2, 3);
  if (range === undefined) return context.reply.error(notFloatRange);
  const view = readZset(context, 1);
  if (view === undefined) return;
  const { from, to } = ranksByScore(view, range);
  context.reply.integer(to - from);
}

function handleZlexcount(context: CommandContext): void {
  const range = parseLexRange(context.args, 2, 3);
  if (range === undefined) return context.reply.error(notLexRange);
  const view = readZset(context, 1);
  if (view === undefined) return;
  const { from, to } = ranksByLex(context, view, range);
  context.reply.integer(to - from);
}

/** Returns errors as text. */
function removalError(args: Args, kind: RangeKind): string | undefined {
  if (kind === 'score') return parseScoreRange(args, 2, 3) === undefined ? notFloatRange : undefined;
  if (kind === 'lex') return parseLexRange(args, 2, 3) === undefined ? notLexRange : undefined;
  return Number.isNaN(integerClamped(args, 2)) || Number.isNaN(integerClamped(args, 3)) ? Errors.notInteger : undefined;
}

function removalRanks(context: CommandContext, view: ZsetView, kind: RangeKind): RankRange {
  const { args } = context;
  if (kind === 'score') return ranksByScore(view, parseScoreRange(args, 2, 3)!);
  if (kind === 'lex') return ranksByLex(context, view, parseLexRange(args, 2, 3)!);
  return ranksByIndex(view.size, integerClamped(args, 2), integerClamped(args, 3));
}

/** Counts the members that a removal from a tree visits: those that go, or the others if most go, which are copied. */
function visitRemoval(context: CommandContext, view: ZsetView, { from, to }: RankRange): void {
  const visit = (first: number, end: number): void => {
    if (first < end) view.seek(first);
    for (let rank = first; rank < end; rank++, view.next()) {
      view.load();
      context.visit(2 * Steps.change + (view.memberEnd - view.memberStart) * Steps.digestedByte);
    }
  };
  if (to - from <= Math.max(FREED_AT_ONCE_MAX, view.size / 2)) return visit(from, to);
  visit(0, from);
  visit(to, view.size);
}

function handleRemoval(context: CommandContext, kind: RangeKind): void {
  const { args, reply, keyspace } = context;
  const error = removalError(args, kind);
  if (error !== undefined) return reply.error(error);
  const key = context.lookupWrite(1);
  if (key === 0) return reply.integer(0);
  if (!isZset(context, key)) return;
  const { view } = zsetsOf(keyspace);
  view.open(key);
  const { from, to } = removalRanks(context, view, kind);
  if (context.paysForVisits && view.isTree) visitRemoval(context, view, { from, to });
  const editor = editZset(context, 1, key);
  editor.removeRanks(from, to - from);
  editor.close();
  context.dirty += to - from;
  // Ranges of members are undefined if scores differ: propagate the ranks.
  if (to > from && kind === 'lex') context.effects?.add(context, ['ZREMRANGEBYRANK', args.view(1), from, to - 1]);
  reply.integer(to - from);
}

function rangeHandler(kind: RangeKind | undefined, reverse: boolean | undefined): Handler {
  const form: RangeForm = { key: 1, store: false, kind, reverse };
  return (context) => handleRange(context, form);
}

const STORE: RangeForm = { key: 2, store: true, kind: undefined, reverse: undefined };

function storeGrowth(gauge: Gauge): number {
  const query = parseQuery(gauge.args, STORE);
  if (typeof query === 'string') return 0;
  const view = gaugedZset(gauge, STORE.key);
  const { from, to } = ranksOf(gauge, view, query);
  const members = new Members();
  if (from < to) view.seek(from);
  for (let rank = from; rank < to; rank++, view.next()) {
    view.load();
    members.add(view.memberEnd - view.memberStart);
  }
  return members.storedBytes(gauge, ZSET_MEMBER_BYTES);
}

const command = family({ group: 'sorted-set', categories: ['sortedset'], keys: ONE_KEY });

export const zsetRangeCommands: readonly CommandSpec[] = [
  command('zrange', {
    usage: 'key start stop [BYSCORE|BYLEX] [REV] [LIMIT offset:int count] [WITHSCORES]',
    arity: -4,
    flags: ['readonly'],
    keyFlags: ['RO', 'access'],
    since: '1.2.0',
    summary: 'Returns members in a range of ranks, scores or members',
    complexity: 'O(log(N)+M) with N members in the set and M returned',
    handler: rangeHandler(undefined, undefined),
  }),
  command('zrangebylex', {
    usage: 'key min max [LIMIT offset:int count]',
    arity: -4,
    flags: ['readonly'],
    keyFlags: ['RO', 'access'],
    since: '2.8.9',
    summary: 'Returns members in a range of members',
    complexity: 'O(log(N)+M) with N members in the set and M returned',
    handler: rangeHandler('lex', false),
  }),
  command('zrangebyscore', {
    usage: 'key min:double max:double [WITHSCORES] [LIMIT offset:int count]',
    arity: -4,
    flags: ['readonly'],
    keyFlags: ['RO', 'access'],
    since: '1.0.5',
    summary: 'Returns members in a range of scores',
    complexity: 'O(log(N)+M) with N members in the set and M returned',
    handler: rangeHandler('score', false),
  }),
  command('zrevrange', {
    usage: 'key start:int stop:int [WITHSCORES]',
    arity: -4,
    flags: ['readonly'],
    keyFlags: ['RO', 'access'],
    since: '1.2.0',
    summary: 'Returns members in a range of ranks, counted and listed from the highest score',
    complexity: 'O(log(N)+M) with N members in the set and M returned',
    handler: rangeHandler('rank', true),
  }),
  command('zrevrangebylex', {
    usage: 'key max min [LIMIT offset:int count]',
    arity: -4,
    flags: ['readonly'],
    keyFlags: ['RO', 'access'],
    since: '2.8.9',
    summary: 'Returns members in a range of members, backwards',
    complexity: 'O(log(N)+M) with N members in the set and M returned',
    handler: rangeHandler('lex', true),
  }),
  command('zrevrangebyscore', {
    usage: 'key max:double min:double [WITHSCORES] [LIMIT offset:int count]',
    arity: -4,
    flags: ['readonly'],
    keyFlags: ['RO', 'access'],
    since: '2.2.0',
    summary: 'Returns members in a range of scores, backwards',
    complexity: 'O(log(N)+M) with N members in the set and M returned',
    handler: rangeHandler('score', true),
  }),
  command('zcount', {
    usage: 'key min:double max:double',
    arity: 4,
    flags: ['readonly', 'fast'],
    keyFlags: ['RO', 'access'],
    since: '2.0.0',
    summary: 'Returns how many members have scores in a range',
    complexity: 'O(log(N)) where N is the number of members in the set',
    handler: handleZcount,
  }),
  command('zlexcount', {
    usage: 'key min max',
    arity: 4,
    flags: ['readonly', 'fast'],
    keyFlags: ['RO', 'access'],
    since: '2.8.9',
    summary: 'Returns how many members are in a range of members',
    complexity: 'O(log(N)) where N is the number of members in the set',
    handler: handleZlexcount,
  }),
  command('zremrangebylex', {
    usage: 'key min max',
    arity: 4,
    flags: ['write'],
    keyFlags: ['RW', 'delete'],
    since: '2.8.9',
    summary: 'Removes the members in a range of members',
    complexity: 'O(log(N)*M) with N members in the set and M removed',
    validate: (args) => removalError(args, 'lex'),
    grows: 'never',
    propagates: byHandler,
    events: eventThenDel('z', 'zremrangebylex'),
    changesNothing: firstKeyIsAbsent,
    handler: (context) => handleRemoval(context, 'lex'),
  }),
  command('zremrangebyrank', {
    usage: 'key start:int stop:int',
    arity: 4,
    flags: ['write'],
    keyFlags: ['RW', 'delete'],
    since: '2.0.0',
    summary: 'Removes the members in a range of ranks',
    complexity: 'O(log(N)*M) with N members in the set and M removed',
    validate: (args) => removalError(args, 'rank'),
    grows: 'never',
    propagates: asSent,
    events: eventThenDel('z', 'zremrangebyrank'),
    changesNothing: firstKeyIsAbsent,
    handler: (context) => handleRemoval(context, 'rank'),
  }),
  command('zremrangebyscore', {
    usage: 'key min:double max:double',
    arity: 4,
    flags: ['write'],
    keyFlags: ['RW', 'delete'],
    since: '1.2.0',
    summary: 'Removes the members in a range of scores',
    complexity: 'O(log(N)*M) with N members in the set and M removed',
    validate: (args) => removalError(args, 'score'),
    grows: 'never',
    propagates: asSent,
    events: eventThenDel('z', 'zremrangebyscore'),
    changesNothing: firstKeyIsAbsent,
    handler: (context) => handleRemoval(context, 'score'),
  }),
  command('zrangestore', {
    usage: 'dst:key src:key min max [BYSCORE|BYLEX] [REV] [LIMIT offset:int count]',
    arity: -5,
    flags: ['write', 'denyoom'],
    keys: { first: 1, last: 2, step: 1 },
    keyFlags: ['OW', 'update', '/', 'RO', 'access'],
    since: '6.2.0',
    summary: 'Stores members in a range of ranks, scores or members under another key',
    complexity: 'O(log(N)+M) with N members in the set and M stored',
    validate: (args) => {
      const query = parseQuery(args, STORE);
      return typeof query === 'string' ? query : undefined;
    },
    grows: storeGrowth,
    propagates: wholeKeys,
    events: storeEvents('z', 'zrangestore'),
    handler: (context) => handleRange(context, STORE),
  }),
];
