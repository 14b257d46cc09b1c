// Unions, intersections and differences of sorted and plain sets. The result is built outside the JavaScript heap
// (draft.ts); a destination may be one of the sources.
import type { Old } from '../../old/old.ts';
import type { Args } from '../../resp/args.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import { integerClamped } from '../arguments.ts';
import { Steps } from '../common/visits.ts';
import type { CommandContext } from '../context.ts';
import { storeEvents } from '../effects/events.ts';
import { wholeKeys } from '../effects/propagation.ts';
import { Errors } from '../errors.ts';
import { resultOf } from '../growth/algebra.ts';
import type { Gauge } from '../growth/gauge.ts';
import { ZSET_MEMBER_BYTES } from '../growth/sizes.ts';
import { family, ONE_KEY, type CommandSpec } from '../spec.ts';
import { longFrom, parseScore } from './arguments.ts';
import type { ZsetDraft } from './draft.ts';
import { type MemberSource, Sources } from './sources.ts';
import { clearPlace, editZset, replyMembers, zsetLimits, zsetsOf } from './values.ts';

const weightNotFloat = 'ERR weight value is not a float';
const negativeLimit = "ERR LIMIT can't be negative";

/** Most members of a stored union in a log with `storedUnionIsLimited`. */
const OLD_UNION_MEMBERS_MAX = 2 ** 24;
const unionTooLarge = `ERR a union of more than ${OLD_UNION_MEMBERS_MAX} members is stored once every node runs a release with machine version 2`;

type Operation = 'union' | 'inter' | 'diff';
type Aggregate = 'sum' | 'min' | 'max' | 'count';
type Result = 'reply' | 'store' | 'count';

interface Form {
  readonly name: string;
  readonly operation: Operation;
  readonly result: Result;
  /** Position of the number of keys, which the keys follow. */
  readonly countAt: number;
}

interface Query {
  /** Undefined: all are 1. */
  readonly weights: Float64Array | undefined;
  readonly aggregate: Aggregate;
  readonly withScores: boolean;
  /** Most members to count; 0: no limit. */
  readonly limit: number;
}

/** Returns errors as text. */
function parseKeyCount(args: Args, form: Form): number | string {
  const keys = integerClamped(args, form.countAt);
  if (Number.isNaN(keys)) return Errors.notInteger;
  if (keys < 1) return `ERR at least 1 input key is needed for '${form.name}' command`;
  return keys > args.count - form.countAt - 1 ? Errors.syntax : keys;
}

function parseAggregate(args: Args, i: number, old: Old): Aggregate | undefined {
  if (args.is(i, 'COUNT') && !old.aggregateLacksCount) return 'count';
  if (args.is(i, 'SUM')) return 'sum';
  if (args.is(i, 'MIN')) return 'min';
  return args.is(i, 'MAX') ? 'max' : undefined;
}

/** Parses the options after the keys. Returns errors as text. */
function parseOptions(args: Args, form: Form, keys: number, old: Old): Query | string {
  let weights: Float64Array | undefined;
  let aggregate: Aggregate | undefined = 'sum';
  let withScores = false;
  let limit: number | string = 0;
  const combines = form.operation !== 'diff' && form.result !== 'count';
  let i = form.countAt + 1 + keys;
  while (i < args.count) {
    const left = args.count - i;
    if (combines && left >= keys + 1 && args.is(i, 'WEIGHTS')) {
      weights = new Float64Array(keys);
      i++;
      for (let key = 0; key < keys; key++, i++) {
        weights[key] = parseScore(args, i);
        if (Number.isNaN(weights[key])) return weightNotFloat;
      }
    } else if (combines && left >= 2 && args.is(i, 'AGGREGATE')) {
      aggregate = parseAggregate(args, i + 1, old);
      if (aggregate === undefined) return Errors.syntax;
      i += 2;
    } else if (form.result === 'reply' && args.is(i, 'WITHSCORES')) {
      withScores = true;
      i++;
    } else if (form.result === 'count' && left >= 2 && args.is(i, 'LIMIT')) {
      limit = longFrom(args, i + 1, 0, negativeLimit);
      if (typeof limit === 'string') return limit;
      i += 2;
    } else return Errors.syntax;
  }
  return { weights, aggregate, withScores, limit };
}

const numberOr0 = (value: number): number => (Number.isNaN(value) ? 0 : value);

/** Returns what a source adds for a member. COUNT takes every score as 1. */
const weighted = (score: number, weight: number, aggregate: Aggregate): number =>
  aggregate === 'count' ? weight : score * weight;

function combine(a: number, b: number, aggregate: Aggregate): number {
  if (aggregate === 'sum' || aggregate === 'count') return numberOr0(a + b);
  if (aggregate === 'min') return b < a ? b : a;
  return b > a ? b : a;
}

/** Returns false for more than `membersMax` members. */
function unite(draft: ZsetDraft, sources: Sources, aggregate: Aggregate, membersMax: number): boolean {
  for (let i = 0; i < sources.count; i++) {
    const view = sources.view(i);
    for (view.seek(0); view.valid; view.next()) {
      const value = numberOr0(weighted(view.score, sources.weight(i), aggregate));
      sources.load(view);
      sources.countResult(view);
      const { memberBytes, memberStart, memberEnd } = view;
      const found = draft.find(memberBytes, memberStart, memberEnd);
      if (found !== 0) {
        draft.change(found, combine(draft.score(found), value, aggregate));
        continue;
      }
      if (draft.size === membersMax) return false;
      draft.put(value, memberBytes, memberStart, memberEnd);
    }
  }
  draft.sort();
  return true;
}

/**
 * Returns the score in the intersection of the first source's current member, already loaded; NaN if another source
 * lacks it.
 */
function scoreOfAll(
  score: number,
  first: MemberSource,
  sources: Sources,
  aggregate: Aggregate,
  spreadsNan = false,
): number {
  let value = numberOr0(weighted(score, sources.weight(0), aggregate));
  for (let i = 1; i < sources.count; i++) {
    const other = sources.handle(i) === sources.handle(0) ? score : sources.scoreIn(i, first);
    if (Number.isNaN(other)) return NaN;
    const term = weighted(other, sources.weight(i), aggregate);
    value = combine(value, spreadsNan ? term : numberOr0(term), aggregate);
  }
  return value;
}

function intersect(context: CommandContext, draft: ZsetDraft, sources: Sources, aggregate: Aggregate): void {
  // An import must get the scores that Redis has computed.
  const spreadsNan = context.old.intersectionSpreadsNan || context.isImported;
  const view = sources.view(0);
  for (view.seek(0); view.valid; view.next()) {
    const { score } = view;
    sources.load(view);
    const value = scoreOfAll(score, view, sources, aggregate, spreadsNan);
    if (Number.isNaN(value)) continue;
    sources.countResult(view);
    draft.add(value, view.memberBytes, view.memberStart, view.memberEnd);
  }
}

/** Counts up to `limit`; 0: all. */
function countIntersection(sources: Sources, limit: number): number {
  const view = sources.view(0);
  let count = 0;
  for (view.seek(0); view.valid; view.next()) {
    const { score } = view;
    sources.load(view);
    if (!Number.isNaN(scoreOfAll(score, view, sources, 'sum')) && ++count === limit) break;
  }
  return count;
}

function subtract(draft: ZsetDraft, sources: Sources): void {
  const own = sources.view(0);
  const isElsewhere = (): boolean => {
    for (let i = 1; i < sources.count; i++)
      if (sources.handle(i) === sources.handle(0) || !Number.isNaN(sources.scoreIn(i, own))) return true;
    return false;
  };
  for (own.seek(0); own.valid; own.next()) {
    const { score } = own;
    sources.load(own);
    if (isElsewhere()) continue;
    sources.countResult(own);
    draft.add(score, own.memberBytes, own.memberStart, own.memberEnd);
  }
}

/** Stores the draft at argument 1, replacing the old value. */
function store(context: CommandContext, draft: ZsetDraft, result: Handle): void {
  const { size } = draft;
  const { entriesMax, valueBytesMax } = zsetLimits(context);
  const old = clearPlace(context, size > 0);
  if (old !== 0) context.db.release(old);
  if (size > entriesMax || draft.bytesMax > valueBytesMax) draft.keep();
  else {
    const view = zsetsOf(context.keyspace).newView();
    view.open(result);
    const editor = editZset(context, 1, 0);
    context.visit(size * size * Steps.packedEntry);
    for (view.seek(0); view.valid; view.next()) {
      view.load();
      editor.set(view.score, view.memberBytes, view.memberStart, view.memberEnd);
    }
    editor.close();
  }
  context.reply.integer(size);
}

/** Puts the result into the draft. Returns false for a union of more than `membersMax` members. */
function fill(context: CommandContext, form: Form, sources: Sources, query: Query, membersMax: number): boolean {
  const { draft } = zsetsOf(context.keyspace);
  if (form.operation === 'union') return unite(draft, sources, query.aggregate, membersMax);
  if (form.operation === 'diff') subtract(draft, sources);
  else intersect(context, draft, sources, query.aggregate);
  return true;
}

function handle(context: CommandContext, form: Form): void {
  const { args, reply, db, keyspace } = context;
  const keys = parseKeyCount(args, form);
  if (typeof keys === 'string') return reply.error(keys);
  const sources = Sources.find(context, form.countAt + 1, keys);
  if (sources === undefined) return;
  const query = parseOptions(args, form, keys, context.old);
  if (typeof query === 'string') return reply.error(query);
  // Redis starts from the smallest set, which shows in infinities and rounding.
  sources.weigh(query.weights, form.operation !== 'diff');
  if (form.result === 'count') return reply.integer(countIntersection(sources, query.limit));
  const { draft } = zsetsOf(keyspace);
  if (form.result === 'store') {
    draft.begin(db, args.bytes, args.start(1), args.end(1));
    const membersMax = context.old.storedUnionIsLimited ? OLD_UNION_MEMBERS_MAX : Infinity;
    try {
      if (fill(context, form, sources, query, membersMax)) return store(context, draft, draft.finish());
      return reply.error(unionTooLarge);
    } finally {
      draft.drop();
    }
  }
  draft.begin(db, args.bytes, 0, 0, context.workingLimit);
  try {
    fill(context, form, sources, query, Infinity);
    const { view } = zsetsOf(keyspace);
    view.open(draft.finish());
    view.seek(0);
    replyMembers(context, view, view.size, query.withScores, false);
  } finally {
    draft.drop();
  }
}

/** Working memory for each member of a union that is sorted, and for each source. */
const SORTED_MEMBER_BYTES = 32;

function storeGrowth(gauge: Gauge, form: Form): number {
  const keys = parseKeyCount(gauge.args, form);
  if (typeof keys === 'string') return 0;
  const members = resultOf(gauge, form.operation, form.countAt + 1, form.countAt + 1 + keys);
  gauge.borrow((members.count + keys) * SORTED_MEMBER_BYTES);
  return members.storedBytes(gauge, ZSET_MEMBER_BYTES);
}

/** Checks only the number of keys: errors of type come before errors of options. */
const validate = (args: Args, form: Form): string | undefined => {
  const keys = parseKeyCount(args, form);
  return typeof keys === 'string' ? keys : undefined;
};

const UNION_COST = 'O(N)+O(M*log(M)) with N members in all sets and M in the result';
const INTER_COST = 'O(N*K)+O(M*log(M)) with N members in the smallest of K sets and M in the result';
const DIFF_COST = 'O(N*K)+O(M*log(M)) with N members in the first of K sets and M in the result';

const ZUNION: Form = { name: 'zunion', operation: 'union', result: 'reply', countAt: 1 };
const ZUNIONSTORE: Form = { name: 'zunionstore', operation: 'union', result: 'store', countAt: 2 };
const ZINTER: Form = { name: 'zinter', operation: 'inter', result: 'reply', countAt: 1 };
const ZINTERSTORE: Form = { name: 'zinterstore', operation: 'inter', result: 'store', countAt: 2 };
const ZINTERCARD: Form = { name: 'zintercard', operation: 'inter', result: 'count', countAt: 1 };
const ZDIFF: Form = { name: 'zdiff', operation: 'diff', result: 'reply', countAt: 1 };
const ZDIFFSTORE: Form = { name: 'zdiffstore', operation: 'diff', result: 'store', countAt: 2 };

const command = family({ group: 'sorted-set', categories: ['sortedset'] });

export const zsetAlgebraCommands: readonly CommandSpec[] = [
  command('zunion', {
    usage: 'numkeys key... [WEIGHTS weight:double...] [AGGREGATE (SUM|MIN|MAX|COUNT)] [WITHSCORES]',
    arity: -3,
    flags: ['readonly', 'movablekeys'],
    keysCountedAt: 1,
    keyFlags: ['RO', 'access'],
    since: '6.2.0',
    summary: 'Returns the union of sorted sets',
    complexity: UNION_COST,
    handler: (context) => handle(context, ZUNION),
  }),
  command('zunionstore', {
    usage: 'destination:key numkeys key... [WEIGHTS weight:double...] [AGGREGATE (SUM|MIN|MAX|COUNT)]',
    arity: -4,
    flags: ['write', 'denyoom', 'movablekeys'],
    keys: ONE_KEY,
    keysCountedAt: 2,
    keyFlags: ['OW', 'update', '/', 'RO', 'access'],
    since: '2.0.0',
    summary: 'Stores the union of sorted sets',
    complexity: UNION_COST,
    validate: (args) => validate(args, ZUNIONSTORE),
    grows: (gauge) => storeGrowth(gauge, ZUNIONSTORE),
    propagates: wholeKeys,
    events: storeEvents('z', 'zunionstore'),
    handler: (context) => handle(context, ZUNIONSTORE),
  }),
  command('zinter', {
    usage: 'numkeys key... [WEIGHTS weight:double...] [AGGREGATE (SUM|MIN|MAX|COUNT)] [WITHSCORES]',
    arity: -3,
    flags: ['readonly', 'movablekeys'],
    keysCountedAt: 1,
    keyFlags: ['RO', 'access'],
    since: '6.2.0',
    summary: 'Returns the intersection of sorted sets',
    complexity: INTER_COST,
    handler: (context) => handle(context, ZINTER),
  }),
  command('zinterstore', {
    usage: 'destination:key numkeys key... [WEIGHTS weight:double...] [AGGREGATE (SUM|MIN|MAX|COUNT)]',
    arity: -4,
    flags: ['write', 'denyoom', 'movablekeys'],
    keys: ONE_KEY,
    keysCountedAt: 2,
    keyFlags: ['OW', 'update', '/', 'RO', 'access'],
    since: '2.0.0',
    summary: 'Stores the intersection of sorted sets',
    complexity: INTER_COST,
    validate: (args) => validate(args, ZINTERSTORE),
    grows: (gauge) => storeGrowth(gauge, ZINTERSTORE),
    propagates: wholeKeys,
    events: storeEvents('z', 'zinterstore'),
    handler: (context) => handle(context, ZINTERSTORE),
  }),
  command('zintercard', {
    usage: 'numkeys key... [LIMIT limit:int]',
    arity: -3,
    flags: ['readonly', 'movablekeys'],
    keysCountedAt: 1,
    keyFlags: ['RO', 'access'],
    since: '7.0.0',
    summary: 'Returns how many members an intersection of sorted sets has',
    complexity: 'O(N*K) with N members in the smallest of K sets',
    handler: (context) => handle(context, ZINTERCARD),
  }),
  command('zdiff', {
    usage: 'numkeys key... [WITHSCORES]',
    arity: -3,
    flags: ['readonly', 'movablekeys'],
    keysCountedAt: 1,
    keyFlags: ['RO', 'access'],
    since: '6.2.0',
    summary: 'Returns what is in the first sorted set and in none of the others',
    complexity: DIFF_COST,
    handler: (context) => handle(context, ZDIFF),
  }),
  command('zdiffstore', {
    usage: 'destination:key numkeys key...',
    arity: -4,
    flags: ['write', 'denyoom', 'movablekeys'],
    keys: ONE_KEY,
    keysCountedAt: 2,
    keyFlags: ['OW', 'update', '/', 'RO', 'access'],
    since: '6.2.0',
    summary: 'Stores what is in the first sorted set and in none of the others',
    complexity: DIFF_COST,
    validate: (args) => validate(args, ZDIFFSTORE),
    grows: (gauge) => storeGrowth(gauge, ZDIFFSTORE),
    propagates: wholeKeys,
    events: storeEvents('z', 'zdiffstore'),
    handler: (context) => handle(context, ZDIFFSTORE),
  }),
];
