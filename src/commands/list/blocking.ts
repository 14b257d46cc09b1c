// List commands that wait for an element.
import type { Args } from '../../resp/args.ts';
import { ValueType } from '../../store/keyspace/types.ts';
import {
  lookupAwaited,
  multiPopError,
  multiPopOrWait,
  popOrWait,
  shown,
  timeoutAt,
  timeoutError,
  waitFor,
} from '../blocking.ts';
import type { CommandContext } from '../context.ts';
import { eventByEnd, eventThenDel, lmoveEvents, rpoplpushEvents } from '../effects/events.ts';
import { byHandler } from '../effects/propagation.ts';
import { Errors } from '../errors.ts';
import { isKept } from '../pops/keeping.ts';
import { family, type CommandSpec } from '../spec.ts';
import { moveElement, parseMultiPop, popSome } from './commands.ts';
import { movingByEnd, movingTail } from './growth.ts';
import { asLmove, asRpoplpush } from './propagation.ts';
import { endAt, popElements, pushAt } from './values.ts';

function handlePop(context: CommandContext, atHead: boolean): void {
  popOrWait(context, ValueType.list, pushAt(atHead), (i, key) => {
    const { args, reply } = context;
    reply.array(2);
    reply.bulk(args.bytes, args.start(i), args.end(i));
    popElements(context, key, atHead, 1);
    context.effects?.add(context, [atHead ? 'LPOP' : 'RPOP', args.view(i)]);
  });
}

function handleMove(context: CommandContext, fromHead: boolean, toHead: boolean): void {
  const { args, reply } = context;
  const timeoutMs = timeoutAt(args, args.count - 1);
  if (typeof timeoutMs === 'string') return reply.error(timeoutMs);
  const from = lookupAwaited(context, 1);
  if (from === 0) {
    if (!waitFor(context, ValueType.list, 1, 2, timeoutMs)) reply.null();
    return;
  }
  const move = (): void => moveElement(context, from, fromHead, toHead);
  if (isKept(context, from)) shown(context, pushAt(fromHead), move)(1, from);
  else move();
}

function handleBlmove(context: CommandContext): void {
  const { args } = context;
  const fromHead = endAt(args, 3);
  const toHead = endAt(args, 4);
  if (fromHead === undefined || toHead === undefined) return context.reply.error(Errors.syntax);
  handleMove(context, fromHead, toHead);
}

function moveError(args: Args): string | undefined {
  return endAt(args, 3) === undefined || endAt(args, 4) === undefined ? Errors.syntax : timeoutError(args, 5);
}

const command = family({ group: 'list', categories: ['list'] });

export const blockingListCommands: readonly CommandSpec[] = [
  command('blpop', {
    usage: 'key... timeout:double',
    arity: -3,
    flags: ['write', 'noscript', 'blocking'],
    popsElements: true,
    keys: { first: 1, last: -2, step: 1 },
    keyFlags: ['RW', 'access', 'delete'],
    since: '2.0.0',
    summary: 'Takes the first element of the first list that there is, or waits for one',
    complexity: 'O(N) where N is the number of keys',
    validate: (args) => timeoutError(args, args.count - 1),
    grows: 'never',
    propagates: byHandler,
    events: eventThenDel('l', 'lpop'),
    handler: (context) => handlePop(context, true),
  }),
  command('brpop', {
    usage: 'key... timeout:double',
    arity: -3,
    flags: ['write', 'noscript', 'blocking'],
    popsElements: true,
    keys: { first: 1, last: -2, step: 1 },
    keyFlags: ['RW', 'access', 'delete'],
    since: '2.0.0',
    summary: 'Takes the last element of the first list that there is, or waits for one',
    complexity: 'O(N) where N is the number of keys',
    validate: (args) => timeoutError(args, args.count - 1),
    grows: 'never',
    propagates: byHandler,
    events: eventThenDel('l', 'rpop'),
    handler: (context) => handlePop(context, false),
  }),
  command('blmpop', {
    usage: 'timeout:double numkeys key... (LEFT|RIGHT) [COUNT count]',
    arity: -5,
    flags: ['write', 'blocking', 'movablekeys'],
    popsElements: true,
    keysCountedAt: 2,
    keyFlags: ['RW', 'access', 'delete'],
    since: '7.0.0',
    summary: 'Takes elements from the first list that there is, or waits for some',
    complexity: 'O(N+M) where N is the number of keys and M the number of elements returned',
    validate: (args) => multiPopError(args, parseMultiPop),
    grows: 'never',
    propagates: byHandler,
    events: eventThenDel('l', eventByEnd(2, 'LEFT', 'lpop', 'rpop')),
    handler: (context) =>
      multiPopOrWait(context, ValueType.list, parseMultiPop, ({ atHead }) => pushAt(atHead), popSome),
  }),
  command('brpoplpush', {
    usage: 'source:key destination:key timeout:double',
    arity: 4,
    flags: ['write', 'denyoom', 'noscript', 'blocking'],
    onlyMoves: true,
    popsElements: true,
    keys: { first: 1, last: 2, step: 1 },
    keyFlags: ['RW', 'access', 'delete', '/', 'RW', 'insert'],
    since: '2.2.0',
    summary: 'Moves the last element of a list to the head of another, or waits for one',
    validate: (args) => timeoutError(args, 3),
    grows: movingTail,
    propagates: asRpoplpush,
    events: rpoplpushEvents,
    handler: (context) => handleMove(context, false, true),
  }),
  command('blmove', {
    usage: 'source:key destination:key (LEFT|RIGHT) (LEFT|RIGHT) timeout:double',
    arity: 6,
    flags: ['write', 'denyoom', 'noscript', 'blocking'],
    onlyMoves: true,
    popsElements: true,
    keys: { first: 1, last: 2, step: 1 },
    keyFlags: ['RW', 'access', 'delete', '/', 'RW', 'insert'],
    since: '6.2.0',
    summary: 'Moves an element from an end of a list to an end of another, or waits for one',
    validate: moveError,
    grows: movingByEnd,
    propagates: asLmove,
    events: lmoveEvents,
    handler: handleBlmove,
  }),
];
