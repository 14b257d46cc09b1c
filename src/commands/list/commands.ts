// List commands on the ends. Those on the middle are in elements.ts.
import { arbitraryBytes } from '../../base/bytes.ts';
import { KiB } from '../../base/limits.ts';
import type { Args } from '../../resp/args.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import { ValueType } from '../../store/keyspace/types.ts';
import { copyInto } from '../../store/memory/bytes.ts';
import { integerClamped } from '../arguments.ts';
import { popFirst } from '../blocking.ts';
import { refusesLength } from '../common/longest.ts';
import type { CommandContext } from '../context.ts';
import { eventByEnd, eventThenDel, lmoveEvents, rpoplpushEvents } from '../effects/events.ts';
import { asSent, byHandler } from '../effects/propagation.ts';
import { Errors, wrongArity } from '../errors.ts';
import { countedKeysAreAbsent, firstKeyIsAbsent } from '../no-change.ts';
import { keepMove } from '../pops/keeping.ts';
import { family, NO_KEYS, ONE_KEY, type CommandSpec } from '../spec.ts';
import { movingByEnd, movingTail, pushing } from './growth.ts';
import { asLmove, asRpoplpush } from './propagation.ts';
import { ELEMENT_BYTES_MAX } from './reader.ts';
import { blockFill, elementTooLong, endAt, isList, listsOf, popElements, pushAt } from './values.ts';

const positiveRange = 'ERR value is out of range, must be positive';
const noKeys = 'ERR numkeys should be greater than 0';
const noCount = 'ERR count should be greater than 0';

function elementsError(args: Args): string | undefined {
  for (let i = 2; i < args.count; i++) if (args.length(i) > ELEMENT_BYTES_MAX) return elementTooLong;
  return undefined;
}

function handlePush(context: CommandContext, atHead: boolean, onlyExisting: boolean): void {
  const { args, db, keyspace, reply } = context;
  const { bytes, starts, ends, count } = args;
  const error = elementsError(args);
  if (error !== undefined) return reply.error(error);
  const lists = listsOf(keyspace);
  const key = context.lookupWrite(1);
  if (key !== 0 && !isList(context, key)) return;
  if (key === 0 && onlyExisting) return reply.integer(0);
  if (key !== 0 && refusesLength(context, lists.count(key) + count - 2)) return;
  let h = key;
  if (key === 0) h = lists.create(db, bytes, starts[1]!, ends[1]!, blockFill(context));
  else lists.begin(db, key, blockFill(context));
  for (let i = 2; i < count; i++) lists.push(atHead, bytes, starts[i]!, ends[i]!);
  lists.end(db, h);
  context.dirty += count - 2;
  reply.integer(lists.count(h));
}

function handlePop(context: CommandContext, atHead: boolean): void {
  const { args, keyspace, reply } = context;
  if (args.count > 3) return reply.error(wrongArity(atHead ? 'lpop' : 'rpop'));
  const withCount = args.count === 3;
  const wanted = withCount ? integerClamped(args, 2) : 1;
  if (!(wanted >= 0)) return reply.error(positiveRange);
  const key = context.lookupWrite(1);
  if (key === 0) return withCount ? reply.nullArray() : reply.null();
  if (!isList(context, key)) return;
  const count = Math.min(wanted, listsOf(keyspace).count(key));
  if (withCount) reply.array(count);
  if (count > 0) popElements(context, key, atHead, count);
}

export interface MultiPop {
  readonly keys: number;
  readonly atHead: boolean;
  readonly count: number;
}

/** Parses LMPOP's arguments from the number of keys on. Returns errors as text. */
export function parseMultiPop(args: Args, countAt: number): MultiPop | string {
  const keys = integerClamped(args, countAt);
  if (!(keys > 0)) return noKeys;
  const endsAt = countAt + 1 + keys;
  const atHead = endsAt < args.count ? endAt(args, endsAt) : undefined;
  if (atHead === undefined) return Errors.syntax;
  if (args.count === endsAt + 1) return { keys, atHead, count: 1 };
  if (args.count < endsAt + 3 || !args.is(endsAt + 1, 'COUNT')) return Errors.syntax;
  const count = integerClamped(args, endsAt + 2);
  if (!(count > 0)) return noCount;
  return args.count === endsAt + 3 ? { keys, atHead, count } : Errors.syntax;
}

function handleLmpop(context: CommandContext): void {
  const { args, reply } = context;
  const parsed = parseMultiPop(args, 1);
  if (typeof parsed === 'string') return reply.error(parsed);
  if (!popFirst(context, ValueType.list, 2, 2 + parsed.keys, (i, key) => popSome(context, i, key, parsed)))
    reply.nullArray();
}

/** Pops from the list at argument `i` with LMPOP's reply. */
export function popSome(context: CommandContext, i: number, key: Handle, { atHead, count: wanted }: MultiPop): void {
  const { args, keyspace, reply } = context;
  const count = Math.min(wanted, listsOf(keyspace).count(key));
  reply.array(2);
  reply.bulk(args.bytes, args.start(i), args.end(i));
  reply.array(count);
  popElements(context, key, atHead, count);
  context.effects?.add(context, [atHead ? 'LPOP' : 'RPOP', args.view(i), count]);
}

function handleMove(context: CommandContext, fromHead: boolean, toHead: boolean): void {
  const from = context.lookupWrite(1);
  if (from === 0) context.reply.null();
  else moveElement(context, from, fromHead, toHead);
}

/** Room for the element that moves, unless it is long. A new buffer costs as much as the rest of the move. */
const shortElement = new Uint8Array(4 * KiB);

/** Implements LMOVE. `from` is the value at argument 1. */
export function moveElement(context: CommandContext, from: Handle, fromHead: boolean, toHead: boolean): void {
  const { args, db, keyspace, reply } = context;
  const lists = listsOf(keyspace);
  if (!isList(context, from)) return;
  const to = context.lookupWrite(2);
  if (to !== 0 && !isList(context, to)) return;
  if (to !== 0 && to !== from && refusesLength(context, lists.count(to) + 1)) return;
  const fill = blockFill(context);
  lists.seek(from, fromHead ? 0 : -1);
  const span = lists.element();
  const length = span.end - span.start;
  const element = length <= shortElement.length ? shortElement : arbitraryBytes(length);
  copyInto(span.bytes, span.start, span.end, element, 0);
  keepMove(context, from, pushAt(fromHead), element, length);
  if (from === to) {
    lists.beginHere(db, from, fill);
    lists.remove();
    lists.push(toHead, element, 0, length);
    lists.end(db, from);
  } else {
    let h = to;
    if (to === 0) h = lists.create(db, args.bytes, args.start(2), args.end(2), fill);
    else lists.begin(db, to, fill);
    lists.push(toHead, element, 0, length);
    lists.end(db, h);
    lists.seek(from, fromHead ? 0 : -1);
    lists.beginHere(db, from, fill);
    lists.remove();
    lists.end(db, from);
  }
  context.dirty++;
  reply.bulk(element, 0, length);
}

function handleLmove(context: CommandContext): void {
  const { args } = context;
  const fromHead = endAt(args, 3);
  const toHead = endAt(args, 4);
  if (fromHead === undefined || toHead === undefined) return context.reply.error(Errors.syntax);
  handleMove(context, fromHead, toHead);
}

const command = family({ group: 'list', categories: ['list'], keys: ONE_KEY });

export const listCommands: readonly CommandSpec[] = [
  command('lpush', {
    usage: 'key element...',
    arity: -3,
    flags: ['write', 'denyoom', 'fast'],
    keyFlags: ['RW', 'insert'],
    since: '1.0.0',
    summary: 'Puts elements at the head of a list, one after another',
    complexity: 'O(N) where N is the number of elements given',
    validate: elementsError,
    grows: pushing,
    propagates: asSent,
    events: eventThenDel('l', 'lpush'),
    handler: (context) => handlePush(context, true, false),
  }),
  command('rpush', {
    usage: 'key element...',
    arity: -3,
    flags: ['write', 'denyoom', 'fast'],
    keyFlags: ['RW', 'insert'],
    since: '1.0.0',
    summary: 'Puts elements at the tail of a list',
    complexity: 'O(N) where N is the number of elements given',
    validate: elementsError,
    grows: pushing,
    propagates: asSent,
    events: eventThenDel('l', 'rpush'),
    handler: (context) => handlePush(context, false, false),
  }),
  command('lpushx', {
    usage: 'key element...',
    arity: -3,
    flags: ['write', 'denyoom', 'fast'],
    keyFlags: ['RW', 'insert'],
    since: '2.2.0',
    summary: 'Puts elements at the head of a list, if there is one',
    complexity: 'O(N) where N is the number of elements given',
    validate: elementsError,
    grows: pushing,
    propagates: asSent,
    events: eventThenDel('l', 'lpush'),
    changesNothing: firstKeyIsAbsent,
    handler: (context) => handlePush(context, true, true),
  }),
  command('rpushx', {
    usage: 'key element...',
    arity: -3,
    flags: ['write', 'denyoom', 'fast'],
    keyFlags: ['RW', 'insert'],
    since: '2.2.0',
    summary: 'Puts elements at the tail of a list, if there is one',
    complexity: 'O(N) where N is the number of elements given',
    validate: elementsError,
    grows: pushing,
    propagates: asSent,
    events: eventThenDel('l', 'rpush'),
    changesNothing: firstKeyIsAbsent,
    handler: (context) => handlePush(context, false, true),
  }),
  command('lpop', {
    usage: 'key [count]',
    arity: -2,
    flags: ['write', 'fast'],
    popsElements: true,
    keyFlags: ['RW', 'access', 'delete'],
    since: '1.0.0',
    summary: 'Takes the first elements of a list and returns them',
    complexity: 'O(N) where N is the number of elements returned',
    grows: 'never',
    propagates: asSent,
    events: eventThenDel('l', 'lpop'),
    changesNothing: firstKeyIsAbsent,
    handler: (context) => handlePop(context, true),
  }),
  command('rpop', {
    usage: 'key [count]',
    arity: -2,
    flags: ['write', 'fast'],
    popsElements: true,
    keyFlags: ['RW', 'access', 'delete'],
    since: '1.0.0',
    summary: 'Takes the last elements of a list and returns them',
    complexity: 'O(N) where N is the number of elements returned',
    grows: 'never',
    propagates: asSent,
    events: eventThenDel('l', 'rpop'),
    changesNothing: firstKeyIsAbsent,
    handler: (context) => handlePop(context, false),
  }),
  command('lmpop', {
    usage: 'numkeys key... (LEFT|RIGHT) [COUNT count]',
    arity: -4,
    flags: ['write', 'movablekeys'],
    popsElements: true,
    keys: NO_KEYS,
    keysCountedAt: 1,
    keyFlags: ['RW', 'access', 'delete'],
    since: '7.0.0',
    summary: 'Takes elements from the first list that there is and returns them',
    complexity: 'O(N+M) where N is the number of keys and M the number of elements returned',
    validate: (args) => {
      const parsed = parseMultiPop(args, 1);
      return typeof parsed === 'string' ? parsed : undefined;
    },
    grows: 'never',
    propagates: byHandler,
    events: eventThenDel('l', eventByEnd(1, 'LEFT', 'lpop', 'rpop')),
    changesNothing: countedKeysAreAbsent,
    handler: handleLmpop,
  }),
  command('rpoplpush', {
    usage: 'source:key destination:key',
    arity: 3,
    flags: ['write', 'denyoom'],
    onlyMoves: true,
    popsElements: true,
    keys: { first: 1, last: 2, step: 1 },
    keyFlags: ['RW', 'access', 'delete', '/', 'RW', 'insert'],
    since: '1.2.0',
    summary: 'Moves the last element of a list to the head of another and returns it',
    grows: movingTail,
    propagates: asRpoplpush,
    events: rpoplpushEvents,
    changesNothing: firstKeyIsAbsent,
    handler: (context) => handleMove(context, false, true),
  }),
  command('lmove', {
    usage: 'source:key destination:key (LEFT|RIGHT) (LEFT|RIGHT)',
    arity: 5,
    flags: ['write', 'denyoom'],
    onlyMoves: true,
    popsElements: true,
    keys: { first: 1, last: 2, step: 1 },
    keyFlags: ['RW', 'access', 'delete', '/', 'RW', 'insert'],
    since: '6.2.0',
    summary: 'Moves an element from an end of a list to an end of another and returns it',
    grows: movingByEnd,
    propagates: asLmove,
    events: lmoveEvents,
    changesNothing: firstKeyIsAbsent,
    handler: handleLmove,
  }),
];
