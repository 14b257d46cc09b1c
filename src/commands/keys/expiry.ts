// Deadlines of keys, in absolute milliseconds and fixed at apply. Unlike in Redis, those past 2^53 − 1 ms (the year
// 287396) are refused.
import type { Args } from '../../resp/args.ts';
import { deadline, deadlineError, keptDeadline, printed, SPAN_BASE_MS_MAX } from '../arguments.ts';
import type { CommandContext } from '../context.ts';
import { eventThenDel, expireEvent } from '../effects/events.ts';
import { asDeadline } from '../effects/propagation.ts';
import { firstKeyIsAbsent } from '../no-change.ts';
import { family, ONE_KEY, type CommandSpec } from '../spec.ts';

const NX = 1;
const XX = 2;
const GT = 4;
const LT = 8;

const nxWithOthers = 'ERR NX and XX, GT or LT options at the same time are not compatible';
const gtWithLt = 'ERR GT and LT options at the same time are not compatible';

/** Returns the options as bits, or an error text. */
function parseConditions(args: Args): number | string {
  let conditions = 0;
  for (let i = 3; i < args.count; i++) {
    if (args.is(i, 'NX')) conditions |= NX;
    else if (args.is(i, 'XX')) conditions |= XX;
    else if (args.is(i, 'GT')) conditions |= GT;
    else if (args.is(i, 'LT')) conditions |= LT;
    else return `ERR Unsupported option ${printed(args, i)}`;
  }
  if ((conditions & NX) !== 0 && conditions !== NX) return nxWithOthers;
  if ((conditions & (GT | LT)) === (GT | LT)) return gtWithLt;
  return conditions;
}

function validateExpire(args: Args, unitMs: number, baseMs: number, command: string): string | undefined {
  const conditions = parseConditions(args);
  return typeof conditions === 'string' ? conditions : deadlineError(deadline(args, 2, unitMs, baseMs), command);
}

/** Counts a key without a deadline as living for ever: GT never passes, LT always does. */
function conditionsHold(conditions: number, oldMs: number, whenMs: number): boolean {
  if ((conditions & NX) !== 0 && oldMs !== -1) return false;
  if ((conditions & XX) !== 0 && oldMs === -1) return false;
  if ((conditions & GT) !== 0 && (oldMs === -1 || whenMs <= oldMs)) return false;
  return (conditions & LT) === 0 || oldMs === -1 || whenMs < oldMs;
}

function handleExpire(context: CommandContext, unitMs: number, baseMs: number, command: string): void {
  const { args, reply, db } = context;
  const conditions = args.count === 3 ? 0 : parseConditions(args);
  if (typeof conditions === 'string') return reply.error(conditions);
  const asked = deadline(args, 2, unitMs, baseMs);
  const error = deadlineError(asked, command, context.old);
  if (error !== undefined) return reply.error(error);
  const whenMs = keptDeadline(asked);
  const key = context.lookupWrite(1);
  if (key === 0) return reply.integer(0);
  if (conditions !== 0 && !conditionsHold(conditions, context.keyspace.expiryMs(key), whenMs)) return reply.integer(0);
  if (whenMs <= context.overMs) db.remove(key);
  else db.setExpiry(key, whenMs);
  context.dirty++;
  reply.integer(1);
}

function handlePersist(context: CommandContext): void {
  const key = context.lookupWrite(1);
  if (key === 0 || context.keyspace.expiryMs(key) === -1) return context.reply.integer(0);
  context.db.setExpiry(key, -1);
  context.dirty++;
  context.reply.integer(1);
}

function handleTtl(context: CommandContext, unitMs: number, relative: boolean): void {
  const { reply } = context;
  const key = context.lookupPeek(1);
  if (key === 0) return reply.integer(-2);
  const expiryMs = context.keyspace.expiryMs(key);
  if (expiryMs === -1) return reply.integer(-1);
  const ms = relative ? Math.max(0, expiryMs - context.nowMs) : expiryMs;
  reply.integer(unitMs === 1 ? ms : Math.floor((ms + 500) / 1000));
}

const command = family({ group: 'generic', categories: ['keyspace'], keys: ONE_KEY, ignoresValues: true });

export const expiryCommands: readonly CommandSpec[] = [
  command('expire', {
    usage: 'key seconds [NX|XX|GT|LT]',
    arity: -3,
    flags: ['write', 'fast'],
    keyFlags: ['RW', 'update'],
    since: '1.0.0',
    summary: 'Sets the time to live of a key in seconds',
    validate: (args) => validateExpire(args, 1000, SPAN_BASE_MS_MAX, 'expire'),
    grows: 'carried',
    propagates: asDeadline,
    events: expireEvent,
    changesNothing: firstKeyIsAbsent,
    handler: (context) => handleExpire(context, 1000, context.nowMs, 'expire'),
  }),

  command('expireat', {
    usage: 'key unix-time-seconds [NX|XX|GT|LT]',
    arity: -3,
    flags: ['write', 'fast'],
    keyFlags: ['RW', 'update'],
    since: '1.2.0',
    summary: 'Sets the deadline of a key as a Unix time in seconds',
    validate: (args) => validateExpire(args, 1000, 0, 'expireat'),
    grows: 'carried',
    propagates: asDeadline,
    events: expireEvent,
    changesNothing: firstKeyIsAbsent,
    handler: (context) => handleExpire(context, 1000, 0, 'expireat'),
  }),

  command('pexpire', {
    usage: 'key milliseconds [NX|XX|GT|LT]',
    arity: -3,
    flags: ['write', 'fast'],
    keyFlags: ['RW', 'update'],
    since: '2.6.0',
    summary: 'Sets the time to live of a key in milliseconds',
    validate: (args) => validateExpire(args, 1, SPAN_BASE_MS_MAX, 'pexpire'),
    grows: 'carried',
    propagates: asDeadline,
    events: expireEvent,
    changesNothing: firstKeyIsAbsent,
    handler: (context) => handleExpire(context, 1, context.nowMs, 'pexpire'),
  }),

  command('pexpireat', {
    usage: 'key unix-time-milliseconds [NX|XX|GT|LT]',
    arity: -3,
    flags: ['write', 'fast'],
    keyFlags: ['RW', 'update'],
    since: '2.6.0',
    summary: 'Sets the deadline of a key as a Unix time in milliseconds',
    validate: (args) => validateExpire(args, 1, 0, 'pexpireat'),
    grows: 'carried',
    propagates: asDeadline,
    events: expireEvent,
    changesNothing: firstKeyIsAbsent,
    handler: (context) => handleExpire(context, 1, 0, 'pexpireat'),
  }),

  command('persist', {
    usage: 'key',
    arity: 2,
    flags: ['write', 'fast'],
    keyFlags: ['RW', 'update'],
    since: '2.2.0',
    summary: 'Removes the deadline of a key',
    grows: 'never',
    propagates: asDeadline,
    events: eventThenDel('g', 'persist'),
    changesNothing: firstKeyIsAbsent,
    handler: handlePersist,
  }),

  command('ttl', {
    usage: 'key',
    arity: 2,
    flags: ['readonly', 'fast'],
    keyFlags: ['RO', 'access'],
    since: '1.0.0',
    summary: 'Returns the time that a key has left, in seconds',
    handler: (context) => handleTtl(context, 1000, true),
  }),

  command('pttl', {
    usage: 'key',
    arity: 2,
    flags: ['readonly', 'fast'],
    keyFlags: ['RO', 'access'],
    since: '2.6.0',
    summary: 'Returns the time that a key has left, in milliseconds',
    handler: (context) => handleTtl(context, 1, true),
  }),

  command('expiretime', {
    usage: 'key',
    arity: 2,
    flags: ['readonly', 'fast'],
    keyFlags: ['RO', 'access'],
    since: '7.0.0',
    summary: 'Returns the deadline of a key as a Unix time in seconds',
    handler: (context) => handleTtl(context, 1000, false),
  }),

  command('pexpiretime', {
    usage: 'key',
    arity: 2,
    flags: ['readonly', 'fast'],
    keyFlags: ['RO', 'access'],
    since: '7.0.0',
    summary: 'Returns the deadline of a key as a Unix time in milliseconds',
    handler: (context) => handleTtl(context, 1, false),
  }),
];
