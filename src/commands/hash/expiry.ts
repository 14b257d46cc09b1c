// Deadlines of fields: HEXPIRE, HTTL, HPERSIST and variants. Commands ignore a field past its deadline; the log deletes
// it (docs/guarantees.md). Setting a deadline converts a packed hash to a table.
import type { CommandContext } from '../context.ts';
import { noEvents } from '../effects/events.ts';
import { byHandler } from '../effects/propagation.ts';
import { family, ONE_KEY, type CommandSpec } from '../spec.ts';
import { fieldsError } from './field-arguments.ts';
import { FieldChange } from './field-change.ts';
import { type DeadlineCondition, expireSyntax, type FieldSyntax, parseFieldOptions } from './field-options.ts';
import { settingDeadlines } from './growth.ts';
import { findField, hashesOf, isHash, refuseArguments } from './values.ts';

const NO_FIELD = -2;
const NO_DEADLINE = -1;

const HEXPIRE = expireSyntax('hexpire');
const HEXPIREAT = expireSyntax('hexpireat');
const HPEXPIRE = expireSyntax('hpexpire');
const HPEXPIREAT = expireSyntax('hpexpireat');

/** Checks the condition. A field without a deadline (0) meets LT but not GT. */
function isMet(condition: DeadlineCondition | undefined, deadlineMs: number, nextMs: number): boolean {
  switch (condition) {
    case 'NX':
      return deadlineMs === 0;
    case 'XX':
      return deadlineMs !== 0;
    case 'GT':
      return deadlineMs !== 0 && nextMs > deadlineMs;
    case 'LT':
      return deadlineMs === 0 || nextMs < deadlineMs;
    case undefined:
      return true;
  }
}

/** Replies 1: deadline set; 2: deleted, as it has passed; 0: condition not met; −2: no such field. */
function handleExpire(context: CommandContext, syntax: FieldSyntax): void {
  const { reply } = context;
  const options = parseFieldOptions(context, syntax);
  if (typeof options === 'string') return refuseArguments(context, options);
  const { first, end, deadlineCondition: condition } = options;
  const deadlineMs = options.deadlineMs!;
  const key = context.lookupWrite(1);
  if (key !== 0 && !isHash(context, key)) return;
  reply.array(end - first);
  const change = new FieldChange(context, key);
  for (let i = first; i < end; i++) {
    const ownMs = change.deadline(i);
    if (ownMs === undefined) reply.integer(NO_FIELD);
    else if (!isMet(condition, ownMs, deadlineMs)) reply.integer(0);
    else reply.integer(change.setDeadline(i, deadlineMs) ? 1 : 2);
  }
  change.end();
}

/** Replies −2 for a missing field, −1 for one without a deadline. */
function handleTtl(context: CommandContext, unitMs: number, isMoment: boolean): void {
  const { args, reply, keyspace, nowMs } = context;
  const error = fieldsError(args, 2);
  if (error !== undefined) return refuseArguments(context, error);
  const key = context.lookupRead(1);
  if (key !== 0 && !isHash(context, key)) return;
  reply.array(args.count - 4);
  for (let i = 4; i < args.count; i++) {
    const deadlineMs = findField(context, key, i) === undefined ? undefined : hashesOf(keyspace).foundDeadline();
    if (deadlineMs === undefined) reply.integer(NO_FIELD);
    else if (deadlineMs === 0) reply.integer(NO_DEADLINE);
    else reply.integer(Math.ceil((deadlineMs - (isMoment ? 0 : nowMs)) / unitMs));
  }
}

function handlePersist(context: CommandContext): void {
  const { args, reply } = context;
  const error = fieldsError(args, 2);
  if (error !== undefined) return refuseArguments(context, error);
  const key = context.lookupWrite(1);
  if (key !== 0 && !isHash(context, key)) return;
  reply.array(args.count - 4);
  const change = new FieldChange(context, key);
  for (let i = 4; i < args.count; i++) {
    const deadlineMs = change.deadline(i);
    if (deadlineMs === undefined) reply.integer(NO_FIELD);
    else if (deadlineMs === 0) reply.integer(NO_DEADLINE);
    else {
      change.persist(i);
      reply.integer(1);
    }
  }
  change.end();
}

const command = family({
  group: 'hash',
  categories: ['hash'],
  keys: ONE_KEY,
  since: '7.4.0',
  complexity: 'O(N) where N is the number of fields given',
});

export const fieldExpiryCommands: readonly CommandSpec[] = [
  command('hexpire', {
    usage: 'key seconds [NX|XX|GT|LT] FIELDS numfields field...',
    arity: -6,
    flags: ['write', 'denyoom', 'fast'],
    keyFlags: ['RW', 'update'],
    summary: 'Has fields of a hash run out in so many seconds',
    grows: settingDeadlines,
    propagates: byHandler,
    events: noEvents,
    handler: (context) => handleExpire(context, HEXPIRE),
  }),
  command('hexpireat', {
    usage: 'key unix-time-seconds [NX|XX|GT|LT] FIELDS numfields field...',
    arity: -6,
    flags: ['write', 'denyoom', 'fast'],
    keyFlags: ['RW', 'update'],
    summary: 'Has fields of a hash run out at a time in seconds',
    grows: settingDeadlines,
    propagates: byHandler,
    events: noEvents,
    handler: (context) => handleExpire(context, HEXPIREAT),
  }),
  command('hexpiretime', {
    usage: 'key FIELDS numfields field...',
    arity: -5,
    flags: ['readonly', 'fast'],
    keyFlags: ['RO', 'access'],
    summary: 'Returns the time in seconds at which fields of a hash run out',
    handler: (context) => handleTtl(context, 1000, true),
  }),
  command('hpersist', {
    usage: 'key FIELDS numfields field...',
    arity: -5,
    flags: ['write', 'fast'],
    keyFlags: ['RW', 'update'],
    summary: 'Removes the deadlines of fields of a hash',
    grows: 'never',
    propagates: byHandler,
    events: noEvents,
    handler: handlePersist,
  }),
  command('hpexpire', {
    usage: 'key milliseconds [NX|XX|GT|LT] FIELDS numfields field...',
    arity: -6,
    flags: ['write', 'denyoom', 'fast'],
    keyFlags: ['RW', 'update'],
    summary: 'Has fields of a hash run out in so many milliseconds',
    grows: settingDeadlines,
    propagates: byHandler,
    events: noEvents,
    handler: (context) => handleExpire(context, HPEXPIRE),
  }),
  command('hpexpireat', {
    usage: 'key unix-time-milliseconds [NX|XX|GT|LT] FIELDS numfields field...',
    arity: -6,
    flags: ['write', 'denyoom', 'fast'],
    keyFlags: ['RW', 'update'],
    summary: 'Has fields of a hash run out at a time in milliseconds',
    grows: settingDeadlines,
    propagates: byHandler,
    events: noEvents,
    handler: (context) => handleExpire(context, HPEXPIREAT),
  }),
  command('hpexpiretime', {
    usage: 'key FIELDS numfields field...',
    arity: -5,
    flags: ['readonly', 'fast'],
    keyFlags: ['RO', 'access'],
    summary: 'Returns the time in milliseconds at which fields of a hash run out',
    handler: (context) => handleTtl(context, 1, true),
  }),
  command('hpttl', {
    usage: 'key FIELDS numfields field...',
    arity: -5,
    flags: ['readonly', 'fast'],
    keyFlags: ['RO', 'access'],
    summary: 'Returns the milliseconds that fields of a hash have left',
    handler: (context) => handleTtl(context, 1, false),
  }),
  command('httl', {
    usage: 'key FIELDS numfields field...',
    arity: -5,
    flags: ['readonly', 'fast'],
    keyFlags: ['RO', 'access'],
    summary: 'Returns the seconds that fields of a hash have left',
    handler: (context) => handleTtl(context, 1000, false),
  }),
];
