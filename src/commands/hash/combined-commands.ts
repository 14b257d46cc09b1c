// Commands HGETDEL, HGETEX and HSETEX of Redis 8.0, which combine access to fields with their deadlines or deletion.
import type { Args } from '../../resp/args.ts';
import type { CommandContext } from '../context.ts';
import { noEvents, setFieldsEvents } from '../effects/events.ts';
import { byHandler } from '../effects/propagation.ts';
import { family, ONE_KEY, type CommandSpec } from '../spec.ts';
import { pairsError, setPairs } from './commands.ts';
import { fieldsError } from './field-arguments.ts';
import { FieldChange } from './field-change.ts';
import { type FieldOptions, GETEX_SYNTAX, parseFieldOptions, SETEX_SYNTAX } from './field-options.ts';
import { settingDatedFields, settingDeadlines } from './growth.ts';
import { asFields } from './propagation.ts';
import { dropRunOut, findField, isHash, refuseArguments } from './values.ts';

/** Replies the value or null. Returns whether the field exists. */
function replyField(context: CommandContext, key: number, i: number): boolean {
  const span = findField(context, key, i);
  if (span === undefined) context.reply.null();
  else context.reply.bulk(span.bytes, span.start, span.end);
  return span !== undefined;
}

/** Deletes the expired ones among the fields [first, end), so that their event precedes the command's. */
function dropNamed(context: CommandContext, key: number, first: number, end: number): void {
  const { args, effects } = context;
  if (!context.old.hashGettersKeepExpiredFields)
    dropRunOut(context, key, first, 1, end, (i) => effects?.add(context, ['HDEL', args.view(1), args.view(i)]));
}

function handleGetdel(context: CommandContext): void {
  const { args, reply } = context;
  const error = fieldsError(args, 2);
  if (error !== undefined) return refuseArguments(context, error);
  const key = context.lookupWrite(1);
  if (key !== 0 && !isHash(context, key)) return;
  dropNamed(context, key, 4, args.count);
  reply.array(args.count - 4);
  const change = new FieldChange(context, key);
  for (let i = 4; i < args.count; i++) if (replyField(context, key, i)) change.remove(i);
  change.end();
}

function handleGetex(context: CommandContext): void {
  const options = parseFieldOptions(context, GETEX_SYNTAX);
  if (typeof options === 'string') return refuseArguments(context, options);
  const { first, end, deadlineMs, hasTimeFlag: persists } = options;
  const key = context.lookupWrite(1);
  if (key !== 0 && !isHash(context, key)) return;
  dropNamed(context, key, first, end);
  context.reply.array(end - first);
  const change = new FieldChange(context, key);
  for (let i = first; i < end; i++) {
    if (!replyField(context, change.key, i)) continue;
    if (deadlineMs !== undefined) change.setDeadline(i, deadlineMs);
    else if (persists && change.deadline(i) !== 0) change.persist(i);
  }
  change.end();
}

/** Requires a valid HSETEX. */
const setexPairs = (args: Args): FieldOptions => SETEX_SYNTAX.parse(args, 0) as FieldOptions;

function handleSetex(context: CommandContext): void {
  const { args, reply, db } = context;
  const options = parseFieldOptions(context, SETEX_SYNTAX);
  if (typeof options === 'string') return reply.error(options);
  const { first, end, fieldCondition: condition, hasTimeFlag: keepsDeadlines } = options;
  const error = pairsError(args, first, end);
  if (error !== undefined) return reply.error(error);
  // 0 means no deadline, but the time 0 is long past.
  const deadlineMs = options.deadlineMs === undefined ? 0 : Math.max(1, options.deadlineMs);
  const key = context.lookupWrite(1);
  if (key !== 0 && !isHash(context, key)) return;
  const places = Array.from({ length: (end - first) / 2 }, (_, n) => first + 2 * n);
  if (
    condition !== undefined &&
    places.some((i) => (findField(context, key, i) === undefined) === (condition === 'FXX'))
  )
    return reply.integer(0);
  dropRunOut(context, key, first, 2, end);
  const before = new FieldChange(context, key);
  const kept = keepsDeadlines ? places.map((i) => before.deadline(i) ?? 0) : [];
  setPairs(context, key, first, end);
  const change = new FieldChange(context, db.find(args.bytes, args.start(1), args.end(1)));
  places.forEach((i, n) => {
    const nextMs = kept[n] ?? deadlineMs;
    // A field given twice may be gone already.
    if (nextMs !== 0 && change.deadline(i) !== undefined) change.setDeadline(i, nextMs);
  });
  change.endUnstated(keepsDeadlines ? [] : places);
  context.dirty += places.length;
  reply.integer(1);
}

const command = family({
  group: 'hash',
  categories: ['hash'],
  keys: ONE_KEY,
  since: '8.0.0',
  complexity: 'O(N) where N is the number of fields given',
});

export const combinedFieldCommands: readonly CommandSpec[] = [
  command('hgetdel', {
    usage: 'key FIELDS numfields field...',
    arity: -5,
    flags: ['write', 'fast'],
    keyFlags: ['RW', 'access', 'delete'],
    summary: 'Returns the values of fields of a hash and deletes the fields',
    grows: 'never',
    propagates: byHandler,
    events: noEvents,
    handler: handleGetdel,
  }),
  command('hgetex', {
    usage:
      'key [EX seconds|PX milliseconds|EXAT unix-time-seconds|PXAT unix-time-milliseconds|PERSIST] FIELDS numfields field...',
    arity: -5,
    flags: ['write', 'fast'],
    keyFlags: ['RW', 'access', 'update'],
    summary: 'Returns the values of fields of a hash and sets or removes their deadlines',
    grows: settingDeadlines,
    propagates: byHandler,
    events: noEvents,
    handler: handleGetex,
  }),
  command('hsetex', {
    usage:
      'key [FNX|FXX] [EX seconds|PX milliseconds|EXAT unix-time-seconds|PXAT unix-time-milliseconds|KEEPTTL] FIELDS numfields (field value)...',
    arity: -6,
    flags: ['write', 'denyoom', 'fast'],
    keyFlags: ['RW', 'update'],
    summary: 'Sets fields of a hash, with a deadline',
    // The wording of other errors depends on `reply-forms`.
    validate: (args) => {
      const options = SETEX_SYNTAX.parse(args, 0);
      return typeof options === 'string' ? undefined : pairsError(args, options.first, options.end);
    },
    grows: settingDatedFields,
    propagates: asFields(setexPairs),
    events: setFieldsEvents('hset', setexPairs),
    handler: handleSetex,
  }),
];
