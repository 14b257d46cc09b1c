// Commands on single members: ZADD, ZINCRBY, ZREM, ZSCORE, ZRANK and variants, pops. Ranges are in ranges.ts, unions
// and the like in algebra.ts, random samples and ZSCAN in walk.ts.
import type { Args } from '../../resp/args.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import { ValueType } from '../../store/keyspace/types.ts';
import { integerClamped } from '../arguments.ts';
import { popFirst } from '../blocking.ts';
import type { CommandContext } from '../context.ts';
import { eventByEnd, eventThenDel, hasKeyword } from '../effects/events.ts';
import { asSent, byHandler } from '../effects/propagation.ts';
import { Errors, wrongArity } from '../errors.ts';
import { countedKeysAreAbsent, firstKeyIsAbsent } from '../no-change.ts';
import { beginKeeping, endKeeping } from '../pops/keeping.ts';
import { family, NO_KEYS, ONE_KEY, type CommandSpec } from '../spec.ts';
import { longFrom, parseScore } from './arguments.ts';
import {
  addingMembers,
  editZset,
  isZset,
  MEMBER_BYTES_MAX,
  memberTooLong,
  positiveRange,
  readZset,
  replyMember,
  zsetsOf,
} from './values.ts';

const notANumber = 'ERR resulting score is not a number (NaN)';
const nxWithXx = 'ERR XX and NX options at the same time are not compatible';
const exclusiveOptions = 'ERR GT, LT, and/or NX options at the same time are not compatible';
const oneIncrement = 'ERR INCR option supports a single increment-element pair';

/** Options of ZADD, set by `parseAdd`. Reused. */
class AddOptions {
  nx = false;
  xx = false;
  gt = false;
  lt = false;
  ch = false;
  incr = false;
  /** Position of the first score. */
  first = 2;
}

const options = new AddOptions();

/** Returns errors as text. */
function parseAdd(args: Args, isIncrement: boolean): string | undefined {
  options.nx = options.xx = options.gt = options.lt = options.ch = false;
  options.incr = isIncrement;
  let i = 2;
  for (; i < args.count; i++) {
    if (args.is(i, 'NX')) options.nx = true;
    else if (args.is(i, 'XX')) options.xx = true;
    else if (args.is(i, 'CH')) options.ch = true;
    else if (args.is(i, 'INCR')) options.incr = true;
    else if (args.is(i, 'GT')) options.gt = true;
    else if (args.is(i, 'LT')) options.lt = true;
    else break;
  }
  options.first = i;
  const rest = args.count - i;
  if (rest === 0 || rest % 2 !== 0) return Errors.syntax;
  if (options.nx && options.xx) return nxWithXx;
  if ((options.gt && options.nx) || (options.lt && options.nx) || (options.gt && options.lt)) return exclusiveOptions;
  if (options.incr && rest > 2) return oneIncrement;
  for (; i < args.count; i += 2) {
    if (Number.isNaN(parseScore(args, i))) return Errors.notFloat;
    if (args.length(i + 1) > MEMBER_BYTES_MAX) return memberTooLong;
  }
  return undefined;
}

function add(context: CommandContext, isIncrement: boolean): void {
  const { args, reply } = context;
  const error = parseAdd(args, isIncrement);
  if (error !== undefined) return reply.error(error);
  const key = context.lookupWrite(1);
  if (key !== 0 && !isZset(context, key)) return;
  if (options.incr) return addOneIncrement(context, key);
  const { bytes, starts, ends, count } = args;
  const { nx, xx, gt, lt } = options;
  const editor = editZset(context, 1, key);
  if (context.hasRedis8Forms) editor.expect((count - options.first) / 2);
  let added = 0;
  let updated = 0;
  for (let i = options.first; i < count; i += 2) {
    const score = parseScore(args, i);
    const start = starts[i + 1]!;
    const end = ends[i + 1]!;
    const old = editor.find(bytes, start, end);
    if (Number.isNaN(old)) {
      if (xx) continue;
      added++;
    } else {
      if (nx || (lt && score >= old) || (gt && score <= old) || score === old) continue;
      updated++;
    }
    editor.set(score, bytes, start, end);
  }
  editor.close();
  context.dirty += added + updated;
  reply.integer(options.ch ? added + updated : added);
}

function addOneIncrement(context: CommandContext, key: Handle): void {
  const { args, reply } = context;
  const { bytes } = args;
  const { first, nx, xx, gt, lt } = options;
  const start = args.start(first + 1);
  const end = args.end(first + 1);
  const editor = editZset(context, 1, key);
  const old = editor.find(bytes, start, end);
  const isNew = Number.isNaN(old);
  const score = isNew ? parseScore(args, first) : old + parseScore(args, first);
  if (isNew ? xx : nx) return reply.null();
  if (Number.isNaN(score)) return reply.error(notANumber);
  if (!isNew && ((lt && score >= old) || (gt && score <= old))) return reply.null();
  if (score !== old) {
    editor.set(score, bytes, start, end);
    editor.close();
    context.dirty++;
  }
  reply.double(score, context);
}

function handleZrem(context: CommandContext): void {
  const { args, reply } = context;
  const key = context.lookupWrite(1);
  if (key === 0) return reply.integer(0);
  if (!isZset(context, key)) return;
  const editor = editZset(context, 1, key);
  let removed = 0;
  for (let i = 2; i < args.count && editor.size > 0; i++) {
    const score = editor.find(args.bytes, args.start(i), args.end(i));
    if (Number.isNaN(score)) continue;
    if (args.count === 3) context.scriptPop?.removes(context.db.number, key, args, score);
    editor.remove();
    removed++;
  }
  editor.close();
  context.dirty += removed;
  reply.integer(removed);
}

function handleZcard(context: CommandContext): void {
  const view = readZset(context, 1);
  if (view !== undefined) context.reply.integer(view.size);
}

function handleZscore(context: CommandContext): void {
  const { args, reply } = context;
  const view = readZset(context, 1);
  if (view === undefined) return;
  const score = view.scoreOf(args.bytes, args.start(2), args.end(2));
  if (Number.isNaN(score)) reply.null();
  else reply.double(score, context);
}

function handleZmscore(context: CommandContext): void {
  const { args, reply } = context;
  const view = readZset(context, 1);
  if (view === undefined) return;
  reply.array(args.count - 2);
  for (let i = 2; i < args.count; i++) {
    const score = view.scoreOf(args.bytes, args.start(i), args.end(i));
    if (Number.isNaN(score)) reply.null();
    else reply.double(score, context);
  }
}

function rank(context: CommandContext, reverse: boolean): void {
  const { args, reply } = context;
  if (args.count > 4) return reply.error(wrongArity(reverse ? 'zrevrank' : 'zrank'));
  const withScore = args.count === 4;
  if (withScore && !args.is(3, 'WITHSCORE')) return reply.error(Errors.syntax);
  const view = readZset(context, 1);
  if (view === undefined) return;
  const at = view.rankOf(args.bytes, args.start(2), args.end(2));
  if (at < 0) return withScore ? reply.nullArray() : reply.null();
  if (withScore) reply.array(2);
  reply.integer(reverse ? view.size - 1 - at : at);
  if (withScore) reply.double(view.scoreOf(args.bytes, args.start(2), args.end(2)), context);
}

/** Removes and replies members from an end. The caller has written the array's head. */
export function popMembers(
  context: CommandContext,
  i: number,
  key: Handle,
  fromMax: boolean,
  count: number,
  nested: boolean,
): void {
  const { reply, keyspace } = context;
  const { view } = zsetsOf(keyspace);
  const kept = beginKeeping(context, key);
  view.open(key);
  const { size } = view;
  view.seek(fromMax ? size - 1 : 0);
  for (let n = 0; n < count; n++) {
    if (nested) reply.array(2);
    replyMember(context, view);
    kept?.add(view.memberBytes, view.memberStart, view.memberEnd);
    const { score } = view;
    reply.double(score, context);
    kept?.addScore(score);
    if (fromMax) view.previous();
    else view.next();
  }
  if (kept !== undefined) endKeeping(context, key, 'ZADD', count);
  const editor = editZset(context, i, key);
  editor.removeRanks(fromMax ? size - count : 0, count);
  editor.close();
  context.dirty += count;
}

function popCount(args: Args): number | string {
  if (args.count > 3) return Errors.syntax;
  if (args.count === 2) return -1;
  const count = integerClamped(args, 2);
  // Redis says the same of a text that is no number.
  return Number.isNaN(count) || count < 0 ? positiveRange : count;
}

function handlePop(context: CommandContext, fromMax: boolean): void {
  const { args, reply, keyspace } = context;
  const wanted = popCount(args);
  if (typeof wanted === 'string') return reply.error(wanted);
  const key = context.lookupWrite(1);
  if (key === 0) return reply.array(0);
  if (!isZset(context, key)) return;
  if (wanted === 0) return reply.array(0);
  const { view } = zsetsOf(keyspace);
  view.open(key);
  const count = Math.min(view.size, Math.abs(wanted));
  const nested = reply.protocol === 3 && wanted !== -1;
  reply.array(nested ? count : count * 2);
  popMembers(context, 1, key, fromMax, count, nested);
}

export interface MultiPop {
  readonly keys: number;
  readonly fromMax: boolean;
  readonly count: number;
}

/** Parses ZMPOP's arguments from the number of keys on. Returns errors as text. */
export function parseMultiPop(args: Args, countAt: number): MultiPop | string {
  const keys = longFrom(args, countAt, 1, 'ERR numkeys should be greater than 0');
  if (typeof keys === 'string') return keys;
  const where = countAt + 1 + keys;
  if (where >= args.count) return Errors.syntax;
  const fromMax = args.is(where, 'MAX');
  if (!fromMax && !args.is(where, 'MIN')) return Errors.syntax;
  if (args.count === where + 1) return { keys, fromMax, count: 1 };
  if (!args.is(where + 1, 'COUNT') || args.count === where + 2) return Errors.syntax;
  const count = longFrom(args, where + 2, 1, 'ERR count should be greater than 0');
  if (typeof count === 'string') return count;
  return args.count > where + 3 ? Errors.syntax : { keys, fromMax, count };
}

function handleZmpop(context: CommandContext): void {
  const { args, reply } = context;
  const parsed = parseMultiPop(args, 1);
  if (typeof parsed === 'string') return reply.error(parsed);
  if (!popFirst(context, ValueType.zset, 2, 2 + parsed.keys, (i, key) => popSome(context, i, key, parsed)))
    reply.nullArray();
}

/** Pops from the sorted set at argument `i` with ZMPOP's reply. */
export function popSome(context: CommandContext, i: number, key: Handle, { fromMax, count: wanted }: MultiPop): void {
  const { args, keyspace, reply } = context;
  const { view } = zsetsOf(keyspace);
  view.open(key);
  const count = Math.min(view.size, wanted);
  reply.array(2);
  reply.bulk(args.bytes, args.start(i), args.end(i));
  reply.array(count);
  popMembers(context, i, key, fromMax, count, true);
  context.effects?.add(context, [fromMax ? 'ZPOPMAX' : 'ZPOPMIN', args.view(i), count]);
}

const validatePop = (args: Args): string | undefined => {
  const count = popCount(args);
  return typeof count === 'string' ? count : undefined;
};

const command = family({ group: 'sorted-set', categories: ['sortedset'], keys: ONE_KEY });

export const zsetMemberCommands: readonly CommandSpec[] = [
  command('zadd', {
    usage: 'key [NX|XX] [GT|LT] [CH] [INCR] (score:double member)...',
    arity: -4,
    flags: ['write', 'denyoom', 'fast'],
    keyFlags: ['RW', 'update'],
    since: '1.2.0',
    summary: 'Adds members to a sorted set, or changes their scores',
    complexity: 'O(log(N)) for each member, where N is the number of members in the set',
    validate: (args) => parseAdd(args, false),
    grows: (gauge) => addingMembers(gauge, (gauge.args.count - 2) >>> 1),
    propagates: asSent,
    events: eventThenDel('z', (args) => (hasKeyword(args, 2, 'INCR') ? 'zincr' : 'zadd')),
    handler: (context) => add(context, false),
  }),
  command('zincrby', {
    usage: 'key increment:double member',
    arity: 4,
    flags: ['write', 'denyoom', 'fast'],
    keyFlags: ['RW', 'access', 'update'],
    repliesNumber: true,
    since: '1.2.0',
    summary: 'Adds to the score of a member',
    complexity: 'O(log(N)) where N is the number of members in the set',
    validate: (args) => parseAdd(args, true),
    grows: (gauge) => addingMembers(gauge, 1),
    propagates: asSent,
    events: eventThenDel('z', 'zincr'),
    handler: (context) => add(context, true),
  }),
  command('zrem', {
    usage: 'key member...',
    arity: -3,
    flags: ['write', 'fast'],
    keyFlags: ['RW', 'delete'],
    since: '1.2.0',
    summary: 'Removes members from a sorted set',
    complexity: 'O(M*log(N)) with N members in the set and M to be removed',
    grows: 'never',
    propagates: asSent,
    events: eventThenDel('z', 'zrem'),
    changesNothing: firstKeyIsAbsent,
    handler: handleZrem,
  }),
  command('zcard', {
    usage: 'key',
    arity: 2,
    flags: ['readonly', 'fast'],
    keyFlags: ['RO'],
    since: '1.2.0',
    summary: 'Returns the number of members in a sorted set',
    handler: handleZcard,
  }),
  command('zscore', {
    usage: 'key member',
    arity: 3,
    flags: ['readonly', 'fast'],
    keyFlags: ['RO', 'access'],
    since: '1.2.0',
    summary: 'Returns the score of a member',
    handler: handleZscore,
  }),
  command('zmscore', {
    usage: 'key member...',
    arity: -3,
    flags: ['readonly', 'fast'],
    keyFlags: ['RO', 'access'],
    since: '6.2.0',
    summary: 'Returns the scores of several members',
    complexity: 'O(N) where N is the number of members asked for',
    handler: handleZmscore,
  }),
  command('zrank', {
    usage: 'key member [WITHSCORE]',
    arity: -3,
    flags: ['readonly', 'fast'],
    keyFlags: ['RO', 'access'],
    since: '2.0.0',
    summary: 'Returns how many members of a sorted set stand before a member',
    complexity: 'O(log(N)) where N is the number of members in the set',
    handler: (context) => rank(context, false),
  }),
  command('zrevrank', {
    usage: 'key member [WITHSCORE]',
    arity: -3,
    flags: ['readonly', 'fast'],
    keyFlags: ['RO', 'access'],
    since: '2.0.0',
    summary: 'Returns how many members of a sorted set stand after a member',
    complexity: 'O(log(N)) where N is the number of members in the set',
    handler: (context) => rank(context, true),
  }),
  command('zpopmin', {
    usage: 'key [count]',
    arity: -2,
    flags: ['write', 'fast'],
    popsElements: true,
    keyFlags: ['RW', 'access', 'delete'],
    since: '5.0.0',
    summary: 'Removes and returns the members with the lowest scores',
    complexity: 'O(log(N)*M) with N members in the set and M to be popped',
    validate: validatePop,
    grows: 'never',
    propagates: asSent,
    events: eventThenDel('z', 'zpopmin'),
    changesNothing: firstKeyIsAbsent,
    handler: (context) => handlePop(context, false),
  }),
  command('zpopmax', {
    usage: 'key [count]',
    arity: -2,
    flags: ['write', 'fast'],
    popsElements: true,
    keyFlags: ['RW', 'access', 'delete'],
    since: '5.0.0',
    summary: 'Removes and returns the members with the highest scores',
    complexity: 'O(log(N)*M) with N members in the set and M to be popped',
    validate: validatePop,
    grows: 'never',
    propagates: asSent,
    events: eventThenDel('z', 'zpopmax'),
    changesNothing: firstKeyIsAbsent,
    handler: (context) => handlePop(context, true),
  }),
  command('zmpop', {
    usage: 'numkeys key... (MIN|MAX) [COUNT count]',
    arity: -4,
    flags: ['write', 'movablekeys'],
    popsElements: true,
    keys: NO_KEYS,
    keysCountedAt: 1,
    keyFlags: ['RW', 'access', 'delete'],
    since: '7.0.0',
    summary: 'Removes and returns members at one end of the first sorted set that is not empty',
    complexity: 'O(K) + O(M*log(N)) with K keys, N members in the set and M to be popped',
    validate: (args) => {
      const parsed = parseMultiPop(args, 1);
      return typeof parsed === 'string' ? parsed : undefined;
    },
    grows: 'never',
    propagates: byHandler,
    events: eventThenDel('z', eventByEnd(1, 'MIN', 'zpopmin', 'zpopmax')),
    changesNothing: countedKeysAreAbsent,
    handler: handleZmpop,
  }),
];
