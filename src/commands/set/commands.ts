// Commands on named members. Random members and SSCAN are in random.ts, unions and the like in algebra.ts.
import type { Args } from '../../resp/args.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import { FIELD_AND_VALUE_BYTES_MAX } from '../../store/keyspace/field-table.ts';
import { Encoding, ValueType } from '../../store/keyspace/types.ts';
import type { CommandContext } from '../context.ts';
import { eventThenDel, setMoveEvents } from '../effects/events.ts';
import { asSent, jointly } from '../effects/propagation.ts';
import type { Gauge } from '../growth/gauge.ts';
import { allocated } from '../growth/sizes.ts';
import { addingBytes } from '../growth/values.ts';
import { firstKeyIsAbsent } from '../no-change.ts';
import { family, ONE_KEY, type CommandSpec } from '../spec.ts';
import type { Sets } from './sets.ts';
import { isSet, lookupSet, replyEmptySet, replyMember, replyZero, setsOf } from './values.ts';

const memberTooLong = `ERR a member of a set exceeds ${FIELD_AND_VALUE_BYTES_MAX} bytes`;

/** Checks that each member fits in a memory block. */
function membersError(args: Args): string | undefined {
  for (let i = 2; i < args.count; i++) if (args.length(i) > FIELD_AND_VALUE_BYTES_MAX) return memberTooLong;
  return undefined;
}

/** Bounds adding members to the set at argument `i`. An intset that gets a text may become a table. */
function addingMembers(gauge: Gauge, i: number, added: number): number {
  const { args, keyspace, settings } = gauge;
  const key = gauge.findOf(ValueType.set, i);
  const entriesMax = settings['set-max-intset-entries'];
  if (key !== 0 && keyspace.encoding(key) !== Encoding.intset)
    return addingBytes(
      gauge,
      ValueType.set,
      key,
      added,
      settings['set-max-listpack-entries'],
      settings['set-max-listpack-value'],
    );
  let areIntegers = true;
  for (let at = args.count - added; areIntegers && at < args.count; at++) areIntegers = !Number.isNaN(args.integer(at));
  // All numbers of an intset may become four times as wide.
  const wideningBytes = key === 0 ? 0 : allocated(3 * keyspace.packedLength(key)!);
  gauge.borrow(wideningBytes);
  return wideningBytes + addingBytes(gauge, ValueType.set, key, added, areIntegers ? entriesMax : 0, Infinity);
}

function createForSadd({ args, db, hasRedis8Forms, settings }: CommandContext, sets: Sets): Handle {
  const { bytes, starts, ends, count } = args;
  return hasRedis8Forms && count - 2 > settings['set-max-intset-entries']
    ? sets.createListpack(db, bytes, starts[1]!, ends[1]!, 0)
    : sets.create(db, bytes, starts[1]!, ends[1]!, bytes, starts[2]!, ends[2]!);
}

function handleSadd(context: CommandContext): void {
  const { args, db, keyspace, reply } = context;
  const { bytes, starts, ends, count } = args;
  const error = membersError(args);
  if (error !== undefined) return reply.error(error);
  const sets = setsOf(keyspace);
  const key = context.lookupWrite(1);
  if (key !== 0 && !isSet(context, key)) return;
  let from = 2;
  // Begin a change only if there is a new member.
  if (key !== 0) while (from < count && sets.has(key, bytes, starts[from]!, ends[from]!)) from++;
  if (from === count) return reply.integer(0);
  let h = key !== 0 ? sets.begin(db, key) : createForSadd(context, sets);
  if (context.hasRedis8Forms) h = sets.expect(db, h, count - 2, context.settings);
  let added = 0;
  for (let i = from; i < count; i++) {
    h = sets.add(db, h, bytes, starts[i]!, ends[i]!, context.settings);
    if (sets.changed) added++;
  }
  sets.end(db, h);
  context.dirty += added;
  reply.integer(added);
}

function handleSrem(context: CommandContext): void {
  const { args, db, keyspace, reply } = context;
  const { bytes, starts, ends, count } = args;
  const sets = setsOf(keyspace);
  const key = context.lookupWrite(1);
  if (key === 0) return reply.integer(0);
  if (!isSet(context, key)) return;
  let removed = 0;
  for (let i = 2; i < count; i++) {
    if (removed === 0) {
      if (!sets.has(key, bytes, starts[i]!, ends[i]!)) continue;
      sets.begin(db, key);
    }
    sets.remove(key, bytes, starts[i]!, ends[i]!);
    if (sets.changed) removed++;
  }
  if (removed > 0) sets.end(db, key);
  context.dirty += removed;
  reply.integer(removed);
}

function handleSmove(context: CommandContext): void {
  const { args, db, keyspace, reply } = context;
  const { bytes, starts, ends } = args;
  const sets = setsOf(keyspace);
  const from = context.lookupWrite(1);
  if (from === 0) return reply.integer(0);
  const to = context.lookupWrite(2);
  if (!isSet(context, from) || (to !== 0 && !isSet(context, to))) return;
  const isMember = sets.has(from, bytes, starts[3]!, ends[3]!);
  if (from === to) return reply.integer(isMember ? 1 : 0);
  if (!isMember) return reply.integer(0);
  sets.begin(db, from);
  sets.remove(from, bytes, starts[3]!, ends[3]!);
  sets.end(db, from);
  context.dirty++;
  if (to === 0 || !sets.has(to, bytes, starts[3]!, ends[3]!)) {
    const h = to !== 0 ? sets.begin(db, to) : sets.create(db, bytes, starts[2]!, ends[2]!, bytes, starts[3]!, ends[3]!);
    sets.end(db, sets.add(db, h, bytes, starts[3]!, ends[3]!, context.settings));
    context.dirty++;
  }
  reply.integer(1);
}

function handleSismember(context: CommandContext): void {
  const { args } = context;
  const key = lookupSet(context, replyZero);
  if (key !== 0)
    context.reply.integer(setsOf(context.keyspace).has(key, args.bytes, args.start(2), args.end(2)) ? 1 : 0);
}

function handleSmismember(context: CommandContext): void {
  const { args, reply } = context;
  const key = context.lookupRead(1);
  if (key !== 0 && !isSet(context, key)) return;
  const sets = setsOf(context.keyspace);
  reply.array(args.count - 2);
  for (let i = 2; i < args.count; i++)
    reply.integer(key !== 0 && sets.has(key, args.bytes, args.start(i), args.end(i)) ? 1 : 0);
}

function handleScard(context: CommandContext): void {
  const key = lookupSet(context, replyZero);
  if (key !== 0) context.reply.integer(setsOf(context.keyspace).count(key));
}

function handleSmembers(context: CommandContext): void {
  const key = lookupSet(context, replyEmptySet);
  if (key === 0) return;
  const sets = setsOf(context.keyspace);
  context.reply.set(sets.count(key));
  for (sets.walk(key); sets.next();) replyMember(context, sets);
}

const asSetMove = jointly((effects, { args }) => {
  for (const key of effects.keys.all) {
    const isSource = key.isNamed(key.db, args.bytes, args.start(1), args.end(1));
    effects.write(key, [isSource ? 'SREM' : 'SADD', args.view(isSource ? 1 : 2), args.view(3)]);
  }
});

const command = family({ group: 'set', categories: ['set'], keys: ONE_KEY, since: '1.0.0' });

export const setCommands: readonly CommandSpec[] = [
  command('sadd', {
    usage: 'key member...',
    arity: -3,
    flags: ['write', 'denyoom', 'fast'],
    keyFlags: ['RW', 'insert'],
    summary: 'Adds members to a set',
    complexity: 'O(N) where N is the number of members given',
    validate: membersError,
    grows: (gauge) => addingMembers(gauge, 1, gauge.args.count - 2),
    propagates: asSent,
    events: eventThenDel('s', 'sadd'),
    handler: handleSadd,
  }),
  command('srem', {
    usage: 'key member...',
    arity: -3,
    flags: ['write', 'fast'],
    keyFlags: ['RW', 'delete'],
    summary: 'Takes members out of a set',
    complexity: 'O(N) where N is the number of members given',
    grows: 'never',
    propagates: asSent,
    events: eventThenDel('s', 'srem'),
    changesNothing: firstKeyIsAbsent,
    handler: handleSrem,
  }),
  command('smove', {
    usage: 'source:key destination:key member',
    arity: 4,
    flags: ['write', 'fast'],
    keys: { first: 1, last: 2, step: 1 },
    keyFlags: ['RW', 'access', 'delete', '/', 'RW', 'insert'],
    summary: 'Moves a member from one set to another',
    grows: (gauge) => addingMembers(gauge, 2, 1),
    propagates: asSetMove,
    events: setMoveEvents,
    changesNothing: firstKeyIsAbsent,
    handler: handleSmove,
  }),
  command('sismember', {
    usage: 'key member',
    arity: 3,
    flags: ['readonly', 'fast'],
    keyFlags: ['RO'],
    summary: 'Tells whether a set has a member',
    handler: handleSismember,
  }),
  command('smismember', {
    usage: 'key member...',
    arity: -3,
    flags: ['readonly', 'fast'],
    keyFlags: ['RO', 'access'],
    since: '6.2.0',
    summary: 'Tells of each value given whether it is a member of a set',
    complexity: 'O(N) where N is the number of values given',
    handler: handleSmismember,
  }),
  command('scard', {
    usage: 'key',
    arity: 2,
    flags: ['readonly', 'fast'],
    keyFlags: ['RO'],
    summary: 'Returns the number of members of a set',
    handler: handleScard,
  }),
  command('smembers', {
    usage: 'key',
    arity: 2,
    flags: ['readonly'],
    keyFlags: ['RO', 'access'],
    summary: 'Returns all members of a set',
    complexity: 'O(N) where N is the number of members',
    handler: handleSmembers,
  }),
];
