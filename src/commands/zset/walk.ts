// Commands ZSCAN and ZRANDMEMBER. A tree is scanned in the order of its hash table (store/memory/linear-hash-table.ts);
// a packed set comes whole.
import { formatDouble17 } from '../../base/double.ts';
import { shortestText } from '../../base/shortest-double.ts';
import { integerClamped } from '../arguments.ts';
import { drawDistinct, selectInOrder, SAMPLE_SIZE_MAX } from '../common/random-sample.ts';
import { Steps, visitMatch } from '../common/visits.ts';
import type { CommandContext } from '../context.ts';
import { Errors } from '../errors.ts';
import { invalidCursor, parseCursor, parseScanOptions } from '../keys/scan.ts';
import { family, ONE_KEY, type CommandSpec } from '../spec.ts';
import { ScoreText } from './score.ts';
import { readZset, replyMember, replyPair, replyPairsHead } from './values.ts';
import type { ZsetView } from './view.ts';

const outOfRange = 'ERR value is out of range';
const countRange = 'ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807';
/** LONG_MAX / 2. */
const PAIRS_MAX = 4611686018427387903n;

/** Steps of a script for finding where a page of ZSCAN begins and ends. */
const PAGE_STEPS = 200;

const packedScore = new ScoreText();

/** Replies a score as its text in Redis's listpack or, for a tree, as %.17g, which Redis 8.8 still uses here. */
function replyScoreText(context: CommandContext, view: ZsetView, score: number): void {
  if (view.isTree) {
    const whole = score | 0;
    if (whole === score && (whole !== 0 || !Object.is(score, -0))) return context.reply.bulkInteger(whole);
    return context.reply.bulkText(formatDouble17(score));
  }
  if (context.hasRedis8Forms) return context.reply.bulkText(shortestText(score));
  packedScore.write(score);
  context.reply.bulk(packedScore.bytes, 0, packedScore.end);
}

function handleZscan(context: CommandContext): void {
  const { args, reply } = context;
  const cursor = parseCursor(context, 2);
  if (Number.isNaN(cursor)) return reply.error(invalidCursor);
  const view = readZset(context, 1);
  if (view === undefined) return;
  if (view.size === 0) {
    reply.array(2);
    reply.bulkInteger(0);
    return reply.array(0);
  }
  const options = parseScanOptions(args, 'ZSCAN', context.old);
  if (typeof options === 'string') return reply.error(options);
  const { pattern, namesOnly } = options;
  const page =
    view.isTree && context.isInScript && !context.old.wholeZscanInScripts
      ? view.page(cursor, options.count)
      : undefined;
  reply.array(2);
  // The cursor precedes the members, so a first scan computes it.
  reply.bulkInteger(page?.cursor ?? view.scan(cursor, options.count));
  const arrayAt = reply.beginArray();
  let found = 0;
  const visit = (score: number): void => {
    const { memberBytes, memberStart, memberEnd } = view;
    if (pattern !== 0 && !visitMatch(context, pattern, memberBytes, memberStart, memberEnd)) return;
    reply.bulk(memberBytes, memberStart, memberEnd);
    if (!namesOnly) replyScoreText(context, view, score);
    found++;
  };
  context.visit(page === undefined ? view.size * Steps.element : PAGE_STEPS + page.entries.length * Steps.change);
  if (page === undefined) view.scan(cursor, options.count, visit);
  else
    for (const entry of page.entries) {
      view.loadEntry(entry);
      visit(view.scoreOfEntry(entry));
    }
  reply.endArray(arrayAt, namesOnly ? found : found * 2);
}

function replyPick(context: CommandContext, view: ZsetView, withScores: boolean): void {
  if (withScores) replyPair(context, view);
  else replyMember(context, view);
}

function replyHead(context: CommandContext, count: number, withScores: boolean): void {
  if (withScores) replyPairsHead(context, count);
  else context.reply.array(count);
}

/** Replies random members, which may repeat. */
function replyWithRepetition(context: CommandContext, view: ZsetView, count: number, withScores: boolean): void {
  replyHead(context, count, withScores);
  context.visit(count * (view.isTree ? Steps.lookup : view.size * Steps.packedEntry));
  for (let n = 0; n < count; n++) {
    view.seek(context.random.below(view.size));
    replyPick(context, view, withScores);
  }
}

/** Replies different random members. */
function replyDistinct(context: CommandContext, view: ZsetView, wanted: number, withScores: boolean): void {
  const { size } = view;
  const count = Math.min(wanted, size);
  replyHead(context, count, withScores);
  if (count * 3 < size) {
    drawDistinct(context.random, count, size, (rank) => {
      view.seek(rank);
      replyPick(context, view, withScores);
    });
    return;
  }
  let rank = 0;
  const next = (): void => (rank++ === 0 ? view.seek(0) : view.next());
  selectInOrder(context.random, count, size, next, () => replyPick(context, view, withScores));
}

function handleZrandmember(context: CommandContext): void {
  const { args, reply, random } = context;
  if (args.count === 2) {
    const view = readZset(context, 1);
    if (view === undefined) return;
    if (view.size === 0) return reply.null();
    view.seek(random.below(view.size));
    return replyMember(context, view);
  }
  const wide = args.integer64(2);
  if (wide === undefined) return reply.error(Errors.notInteger);
  if (wide === -(2n ** 63n)) return reply.error(countRange);
  const withScores = args.count === 4;
  if (args.count > 4 || (withScores && !args.is(3, 'WITHSCORES'))) return reply.error(Errors.syntax);
  if (withScores && (wide > PAIRS_MAX || wide < -PAIRS_MAX)) return reply.error(outOfRange);
  const view = readZset(context, 1);
  if (view === undefined) return;
  const count = integerClamped(args, 2);
  if (view.size === 0 || count === 0) return reply.array(0);
  if (count < -SAMPLE_SIZE_MAX) return reply.error(outOfRange);
  if (count < 0) replyWithRepetition(context, view, -count, withScores);
  else replyDistinct(context, view, count, withScores);
}

const command = family({
  group: 'sorted-set',
  categories: ['sortedset'],
  keys: ONE_KEY,
  flags: ['readonly'],
  keyFlags: ['RO', 'access'],
});

export const zsetWalkCommands: readonly CommandSpec[] = [
  command('zrandmember', {
    usage: 'key [count [WITHSCORES]]',
    arity: -2,
    since: '6.2.0',
    summary: 'Returns random members of a sorted set',
    complexity: 'O(N*log(M)) with N members returned and M in the set',
    handler: handleZrandmember,
  }),
  command('zscan', {
    usage: 'key cursor [MATCH pattern] [COUNT count] [NOSCORES]',
    arity: -3,
    since: '2.8.0',
    summary: 'Returns members and scores, some at a time',
    complexity: 'O(1) for a call, O(N) for the whole walk',
    handler: handleZscan,
  }),
];
