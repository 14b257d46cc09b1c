// List commands that look for elements by walking, at a cost of O(N).
import type { Args } from '../../resp/args.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import { integerClamped } from '../arguments.ts';
import { refusesLength } from '../common/longest.ts';
import type { CommandContext } from '../context.ts';
import { eventThenDel } from '../effects/events.ts';
import { asSent } from '../effects/propagation.ts';
import { Errors } from '../errors.ts';
import { firstKeyIsAbsent } from '../no-change.ts';
import { family, ONE_KEY, type CommandSpec } from '../spec.ts';
import { inserting, replacing, rewrittenByRemoval } from './growth.ts';
import { ELEMENT_BYTES_MAX } from './reader.ts';
import { blockFill, elementTooLong, isList, listsOf, replyElement } from './values.ts';

const rankZero =
  "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to start from the end of the list";
const negativeCount = "ERR COUNT can't be negative";
const negativeMaxlen = "ERR MAXLEN can't be negative";
const notNegatable = 'ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807';

/** Returns whether argument `i` is −2^63, which Redis 8 refuses where the sign gives a direction. */
const isRefusedMinimum = ({ args, old }: CommandContext, i: number): boolean =>
  !old.listsTakeLowestInteger && Number.isNaN(args.integer(i)) && args.integer64(i) === -(2n ** 63n);

function elementError(args: Args, i: number): string | undefined {
  return args.count > i && args.length(i) > ELEMENT_BYTES_MAX ? elementTooLong : undefined;
}

/** Returns the list at argument 1. Replies `absent` or WRONGTYPE, and returns 0, if there is none. */
function lookupList(context: CommandContext, absent: (context: CommandContext) => void): Handle {
  const key = context.lookupRead(1);
  if (key === 0) {
    absent(context);
    return 0;
  }
  return isList(context, key) ? key : 0;
}

function handleLlen(context: CommandContext): void {
  const key = lookupList(context, ({ reply }) => reply.integer(0));
  if (key !== 0) context.reply.integer(listsOf(context.keyspace).count(key));
}

function handleLindex(context: CommandContext): void {
  const { args, reply } = context;
  const key = lookupList(context, () => reply.null());
  if (key === 0) return;
  const index = integerClamped(args, 2);
  if (Number.isNaN(index)) return reply.error(Errors.notInteger);
  const lists = listsOf(context.keyspace);
  if (lists.seek(key, index)) replyElement(context, lists);
  else reply.null();
}

/** Converts arguments 2 and 3, which must be numbers (`rangeError`). */
function rangeOf(context: CommandContext, size: number): { from: number; count: number } {
  const { args } = context;
  let from = integerClamped(args, 2);
  let to = integerClamped(args, 3);
  if (from < 0) from = Math.max(0, size + from);
  if (to < 0) to = size + to;
  to = Math.min(to, size - 1);
  return { from, count: Math.max(0, to - from + 1) };
}

function rangeError(args: Args): string | undefined {
  return Number.isNaN(integerClamped(args, 2)) || Number.isNaN(integerClamped(args, 3)) ? Errors.notInteger : undefined;
}

function handleLrange(context: CommandContext): void {
  const { args, reply, keyspace } = context;
  const error = rangeError(args);
  if (error !== undefined) return reply.error(error);
  const key = lookupList(context, () => reply.array(0));
  if (key === 0) return;
  const lists = listsOf(keyspace);
  const { from, count } = rangeOf(context, lists.count(key));
  reply.array(count);
  if (count > 0) lists.seek(key, from);
  for (let left = count; left > 0; left--) {
    replyElement(context, lists);
    lists.next();
  }
}

function handleLtrim(context: CommandContext): void {
  const { args, db, reply, keyspace } = context;
  const error = rangeError(args);
  if (error !== undefined) return reply.error(error);
  const key = context.lookupWrite(1);
  if (key === 0) return reply.ok();
  if (!isList(context, key)) return;
  const lists = listsOf(keyspace);
  const size = lists.count(key);
  const { from, count } = rangeOf(context, size);
  reply.ok();
  if (count === size) return;
  context.dirty += size - count;
  if (count === 0) return db.remove(key);
  lists.seek(key, from + count);
  lists.beginHere(db, key, blockFill(context));
  lists.removeMany(size - from - count);
  lists.seek(key, 0);
  lists.removeMany(from);
  lists.end(db, key);
}

function handleLset(context: CommandContext): void {
  const { args, db, reply, keyspace } = context;
  const error = elementError(args, 3);
  if (error !== undefined) return reply.error(error);
  const key = context.lookupWrite(1);
  if (key === 0) return reply.error(Errors.noSuchKey);
  if (!isList(context, key)) return;
  const index = integerClamped(args, 2);
  if (Number.isNaN(index)) return reply.error(Errors.notInteger);
  const lists = listsOf(keyspace);
  if (!lists.seek(key, index)) return reply.error(Errors.outOfRangeIndex);
  lists.beginHere(db, key, blockFill(context));
  lists.replace(args.bytes, args.start(3), args.end(3));
  lists.end(db, key);
  context.dirty++;
  reply.ok();
}

function insertError(args: Args): string | undefined {
  return args.is(2, 'AFTER') || args.is(2, 'BEFORE') ? elementError(args, 4) : Errors.syntax;
}

function handleLinsert(context: CommandContext): void {
  const { args, db, reply, keyspace } = context;
  const error = insertError(args);
  if (error !== undefined) return reply.error(error);
  const isBehind = args.is(2, 'AFTER');
  const key = context.lookupWrite(1);
  if (key === 0) return reply.integer(0);
  if (!isList(context, key)) return;
  const lists = listsOf(keyspace);
  lists.seek(key, 0);
  if (!lists.find(args.bytes, args.start(3), args.end(3), false)) return reply.integer(-1);
  if (refusesLength(context, lists.count(key) + 1)) return;
  lists.beginHere(db, key, blockFill(context));
  lists.insert(isBehind, args.bytes, args.start(4), args.end(4));
  lists.end(db, key);
  context.dirty++;
  reply.integer(lists.count(key));
}

function handleLrem(context: CommandContext): void {
  const { args, db, reply, keyspace } = context;
  const { bytes } = args;
  const wanted = integerClamped(args, 2);
  if (Number.isNaN(wanted)) return reply.error(Errors.notInteger);
  if (isRefusedMinimum(context, 2)) return reply.error(notNegatable);
  const key = context.lookupWrite(1);
  if (key === 0) return reply.integer(0);
  if (!isList(context, key)) return;
  const lists = listsOf(keyspace);
  const [start, end] = [args.start(3), args.end(3)];
  const fromTail = wanted < 0;
  const most = wanted === 0 ? Infinity : Math.abs(wanted);
  let removed = 0;
  lists.seek(key, fromTail ? -1 : 0);
  while (removed < most && lists.find(bytes, start, end, fromTail)) {
    // Begin a change only if there is an element to remove.
    if (removed++ === 0) lists.beginHere(db, key, blockFill(context));
    if (fromTail) lists.removeBackwards();
    else lists.remove();
  }
  if (removed > 0) lists.end(db, key);
  context.dirty += removed;
  reply.integer(removed);
}

interface Search {
  rank: number;
  /** -1: no COUNT, so the reply is a single position. */
  count: number;
  /** Most elements to compare; 0: no limit. */
  compared: number;
}

function parseSearch(context: CommandContext): Search | string {
  const { args } = context;
  const search: Search = { rank: 1, count: -1, compared: 0 };
  for (let i = 3; i < args.count; i += 2) {
    const isLast = i + 1 === args.count;
    if (isLast || !(args.is(i, 'RANK') || args.is(i, 'COUNT') || args.is(i, 'MAXLEN'))) return Errors.syntax;
    const value = integerClamped(args, i + 1);
    if (args.is(i, 'RANK')) {
      if (Number.isNaN(value)) return Errors.notInteger;
      if (isRefusedMinimum(context, i + 1)) return notNegatable;
      if (value === 0) return rankZero;
      search.rank = value;
    } else if (args.is(i, 'COUNT')) {
      if (!(value >= 0)) return negativeCount;
      search.count = value;
    } else {
      if (!(value >= 0)) return negativeMaxlen;
      search.compared = value;
    }
  }
  return search;
}

function handleLpos(context: CommandContext): void {
  const { args, reply, keyspace } = context;
  const search = parseSearch(context);
  if (typeof search === 'string') return reply.error(search);
  const isMany = search.count >= 0;
  const key = lookupList(context, () => (isMany ? reply.array(0) : reply.null()));
  if (key === 0) return;
  const lists = listsOf(keyspace);
  const size = lists.count(key);
  const fromTail = search.rank < 0;
  const most = isMany ? search.count || Infinity : 1;
  const last = search.compared === 0 ? size : Math.min(size, search.compared);
  const arrayAt = isMany ? reply.beginArray() : 0;
  let matches = 0;
  let found = 0;
  lists.seek(key, fromTail ? -1 : 0);
  for (let i = 0; found < most && lists.find(args.bytes, args.start(2), args.end(2), fromTail, last - i); i++) {
    i += lists.passed;
    if (++matches >= Math.abs(search.rank)) {
      reply.integer(fromTail ? size - 1 - i : i);
      found++;
    }
    if (fromTail) lists.previous();
    else lists.next();
  }
  if (isMany) reply.endArray(arrayAt, found);
  else if (found === 0) reply.null();
}
const ofPosition = 'O(N) where N is the distance from the nearer end';

const command = family({ group: 'list', categories: ['list'], keys: ONE_KEY, since: '1.0.0' });

export const listElementCommands: readonly CommandSpec[] = [
  command('llen', {
    usage: 'key',
    arity: 2,
    flags: ['readonly', 'fast'],
    keyFlags: ['RO'],
    summary: 'Returns the length of a list',
    handler: handleLlen,
  }),
  command('lindex', {
    usage: 'key index:int',
    arity: 3,
    flags: ['readonly'],
    keyFlags: ['RO', 'access'],
    summary: 'Returns the element at an index of a list',
    complexity: ofPosition,
    handler: handleLindex,
  }),
  command('lrange', {
    usage: 'key start:int stop:int',
    arity: 4,
    flags: ['readonly'],
    keyFlags: ['RO', 'access'],
    summary: 'Returns a range of the elements of a list',
    complexity: 'O(S+N) where S is the distance of the first from the nearer end and N the number of elements returned',
    handler: handleLrange,
  }),
  command('lpos', {
    usage: 'key element [RANK rank:int] [COUNT num-matches:int] [MAXLEN len:int]',
    arity: -3,
    flags: ['readonly'],
    keyFlags: ['RO', 'access'],
    since: '6.0.6',
    summary: 'Returns the indexes of elements that match',
    complexity: 'O(N) where N is the length of the list, or MAXLEN',
    handler: handleLpos,
  }),
  command('ltrim', {
    usage: 'key start:int stop:int',
    arity: 4,
    flags: ['write'],
    keyFlags: ['RW', 'delete'],
    summary: 'Leaves a range of a list, and takes the other elements out',
    complexity: 'O(N) where N is the number of elements taken out',
    validate: rangeError,
    grows: 'never',
    propagates: asSent,
    events: eventThenDel('l', 'ltrim'),
    changesNothing: firstKeyIsAbsent,
    handler: handleLtrim,
  }),
  command('lset', {
    usage: 'key index:int element',
    arity: 4,
    flags: ['write', 'denyoom'],
    keyFlags: ['RW', 'update'],
    summary: 'Sets the element at an index of a list',
    complexity: ofPosition,
    validate: (args) => elementError(args, 3),
    grows: replacing,
    propagates: asSent,
    events: eventThenDel('l', 'lset'),
    handler: handleLset,
  }),
  command('linsert', {
    usage: 'key (BEFORE|AFTER) pivot element',
    arity: 5,
    flags: ['write', 'denyoom'],
    keyFlags: ['RW', 'insert'],
    since: '2.2.0',
    summary: 'Puts an element before or after another one',
    complexity: 'O(N) where N is the number of elements before that one',
    validate: insertError,
    grows: inserting,
    propagates: asSent,
    events: eventThenDel('l', 'linsert'),
    handler: handleLinsert,
  }),
  command('lrem', {
    usage: 'key count element',
    arity: 4,
    flags: ['write'],
    keyFlags: ['RW', 'delete'],
    summary: 'Takes elements out of a list that match',
    complexity: 'O(N) where N is the length of the list',
    grows: 'never',
    copies: rewrittenByRemoval,
    propagates: asSent,
    events: eventThenDel('l', 'lrem'),
    changesNothing: firstKeyIsAbsent,
    handler: handleLrem,
  }),
];
