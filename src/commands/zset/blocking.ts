// Sorted-set commands that wait for a member.
import { ValueType } from '../../store/keyspace/types.ts';
import { multiPopError, multiPopOrWait, popOrWait, timeoutError } from '../blocking.ts';
import type { CommandContext } from '../context.ts';
import { eventByEnd, eventThenDel } from '../effects/events.ts';
import { byHandler } from '../effects/propagation.ts';
import { family, type CommandSpec } from '../spec.ts';
import { parseMultiPop, popMembers, popSome } from './commands.ts';

function handlePop(context: CommandContext, fromMax: boolean): void {
  popOrWait(context, ValueType.zset, 'ZADD', (i, key) => {
    const { args, reply } = context;
    reply.array(3);
    reply.bulk(args.bytes, args.start(i), args.end(i));
    popMembers(context, i, key, fromMax, 1, false);
    context.effects?.add(context, [fromMax ? 'ZPOPMAX' : 'ZPOPMIN', args.view(i)]);
  });
}

const command = family({ group: 'sorted-set', categories: ['sortedset'], keyFlags: ['RW', 'access', 'delete'] });

export const blockingZsetCommands: readonly CommandSpec[] = [
  command('bzpopmin', {
    usage: 'key... timeout:double',
    arity: -3,
    flags: ['write', 'noscript', 'blocking', 'fast'],
    popsElements: true,
    keys: { first: 1, last: -2, step: 1 },
    since: '5.0.0',
    summary: 'Takes the member with the lowest score from the first sorted set that there is, or waits for one',
    complexity: 'O(log(N)) with N members in the set',
    validate: (args) => timeoutError(args, args.count - 1),
    grows: 'never',
    propagates: byHandler,
    events: eventThenDel('z', 'zpopmin'),
    handler: (context) => handlePop(context, false),
  }),
  command('bzpopmax', {
    usage: 'key... timeout:double',
    arity: -3,
    flags: ['write', 'noscript', 'blocking', 'fast'],
    popsElements: true,
    keys: { first: 1, last: -2, step: 1 },
    since: '5.0.0',
    summary: 'Takes the member with the highest score from the first sorted set that there is, or waits for one',
    complexity: 'O(log(N)) with N members in the set',
    validate: (args) => timeoutError(args, args.count - 1),
    grows: 'never',
    propagates: byHandler,
    events: eventThenDel('z', 'zpopmax'),
    handler: (context) => handlePop(context, true),
  }),
  command('bzmpop', {
    usage: 'timeout:double numkeys key... (MIN|MAX) [COUNT count]',
    arity: -5,
    flags: ['write', 'blocking', 'movablekeys'],
    popsElements: true,
    keysCountedAt: 2,
    since: '7.0.0',
    summary: 'Takes members from the first sorted set that there is, or waits for some',
    complexity: 'O(K) + O(M*log(N)) with K keys, N members in the set and M to be popped',
    validate: (args) => multiPopError(args, parseMultiPop),
    grows: 'never',
    propagates: byHandler,
    events: eventThenDel('z', eventByEnd(2, 'MIN', 'zpopmin', 'zpopmax')),
    handler: (context) => multiPopOrWait(context, ValueType.zset, parseMultiPop, () => 'ZADD', popSome),
  }),
];
