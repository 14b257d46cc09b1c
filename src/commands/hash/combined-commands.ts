// Commands HGETDEL, HGETEX and HSETEX of Redis 8.0, which combine access to fields with their deadlines or deletion.
import type { Args } from '../../resp/args.ts';
import type { CommandContext } from '../context.ts';
import { noEvents, setFieldsEvents } from '../effects/events.ts';
import { byHandler } from '../effects/propagation.ts';
import { wrongArity } from '../errors.ts';
import { family, ONE_KEY, type CommandSpec } from '../spec.ts';
import { pairsError, setPairs } from './commands.ts';
import { fieldDeadline, fieldsError, TIME_FORMS, type TimeForm } from './field-arguments.ts';
import { FieldChange } from './field-change.ts';
import { asFields } from './propagation.ts';
import { dropRunOut, findField, isHash } from './values.ts';

const oneTime = 'ERR Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be specified';
const oneCondition = 'ERR Only one of FXX or FNX arguments can be specified';
const noTime = 'ERR missing expire time';
const wrongNumber = 'ERR invalid number of fields';
const FIELDS_MAX = 2n ** 31n - 1n;

/** Recognizes EX, PX, EXAT and PXAT. */
function timeAt(args: Args, i: number): TimeForm | undefined {
  const option = ['EX', 'PX', 'EXAT', 'PXAT'].find((word) => args.is(i, word));
  return option === undefined ? undefined : TIME_FORMS[option];
}

/** Replies the value or null. Returns whether the field exists. */
function replyField(context: CommandContext, key: number, i: number): boolean {
  const span = findField(context, key, i);
  if (span === undefined) context.reply.null();
  else context.reply.bulk(span.bytes, span.start, span.end);
  return span !== undefined;
}

function handleGetdel(context: CommandContext): void {
  const { args, reply } = context;
  const error = fieldsError(args, 2);
  if (error !== undefined) return reply.error(error);
  const key = context.lookupWrite(1);
  if (key !== 0 && !isHash(context, key)) return;
  reply.array(args.count - 4);
  const change = new FieldChange(context, key);
  for (let i = 4; i < args.count; i++) if (replyField(context, key, i)) change.remove(i);
  change.end();
}

/** Returns the position of FIELDS, or an error text. */
function getexFields(args: Args, nowMs: number): number | string {
  const form = timeAt(args, 2);
  const at = form !== undefined ? 4 : args.is(2, 'PERSIST') ? 3 : 2;
  const deadlineMs = form === undefined ? 0 : fieldDeadline(args, 3, form, nowMs, 'hgetex');
  return typeof deadlineMs === 'string' ? deadlineMs : (fieldsError(args, at) ?? at);
}

function handleGetex(context: CommandContext): void {
  const { args, reply, nowMs } = context;
  const fields = getexFields(args, nowMs);
  if (typeof fields === 'string') return reply.error(fields);
  const form = timeAt(args, 2);
  const deadlineMs = form === undefined ? 0 : (fieldDeadline(args, 3, form, nowMs, 'hgetex') as number);
  const key = context.lookupWrite(1);
  if (key !== 0 && !isHash(context, key)) return;
  reply.array(args.count - fields - 2);
  const change = new FieldChange(context, key);
  for (let i = fields + 2; i < args.count; i++) {
    if (!replyField(context, change.key, i)) continue;
    if (form !== undefined) change.setDeadline(i, deadlineMs);
    else if (fields === 3 && change.deadline(i) !== 0) change.persist(i);
  }
  change.end();
}

interface SetOptions {
  /** Position of the first field. */
  first: number;
  /** Deadline of all fields; 0: none; undefined: each keeps its own. */
  deadlineMs: number | undefined;
  condition: 'FXX' | 'FNX' | undefined;
}

function parseSetex(args: Args, nowMs: number, machineVersion: number): SetOptions | string {
  const options: SetOptions = { first: 0, deadlineMs: 0, condition: undefined };
  let hasTime = false;
  for (let i = 2; i < args.count; i++) {
    const form = timeAt(args, i);
    if (args.is(i, 'FIELDS')) {
      if (i + 3 >= args.count) return wrongArity('hsetex');
      const count = args.integer64(i + 1);
      if (count === undefined || count < 1n || count > FIELDS_MAX) return wrongNumber;
      if (2n * count !== BigInt(args.count - i - 2)) return wrongArity('hsetex');
      options.first = i + 2;
      return pairsError(args, machineVersion, options.first) ?? options;
    }
    if (form !== undefined || args.is(i, 'KEEPTTL')) {
      if (hasTime) return oneTime;
      hasTime = true;
      options.deadlineMs = undefined;
      if (form === undefined) continue;
      if (++i === args.count) return noTime;
      const deadlineMs = fieldDeadline(args, i, form, nowMs, 'hsetex');
      if (typeof deadlineMs === 'string') return deadlineMs;
      // 0 would mean no deadline, but time 0 is long past.
      options.deadlineMs = Math.max(1, deadlineMs);
    } else if (args.is(i, 'FXX') || args.is(i, 'FNX')) {
      if (options.condition !== undefined) return oneCondition;
      options.condition = args.is(i, 'FXX') ? 'FXX' : 'FNX';
    } else return `ERR unknown argument: ${args.latin1(i).slice(0, 128)}`;
  }
  return wrongArity('hsetex');
}

/** Returns the position of the first field of a valid HSETEX. No time can be the word FIELDS. */
function firstSetField(args: Args): number {
  let i = 2;
  while (!args.is(i, 'FIELDS')) i++;
  return i + 2;
}

function handleSetex(context: CommandContext): void {
  const { args, reply, db, nowMs } = context;
  const options = parseSetex(args, nowMs, context.machineVersion);
  if (typeof options === 'string') return reply.error(options);
  const { first, deadlineMs, condition } = options;
  const key = context.lookupWrite(1);
  if (key !== 0 && !isHash(context, key)) return;
  const places = Array.from({ length: (args.count - first) / 2 }, (_, n) => first + 2 * n);
  if (
    condition !== undefined &&
    places.some((i) => (findField(context, key, i) === undefined) === (condition === 'FXX'))
  )
    return reply.integer(0);
  dropRunOut(context, key, first, 2);
  const before = new FieldChange(context, key);
  const kept = deadlineMs === undefined ? places.map((i) => before.deadline(i) ?? 0) : [];
  setPairs(context, key, first);
  const change = new FieldChange(context, db.find(args.bytes, args.start(1), args.end(1)));
  places.forEach((i, n) => {
    const nextMs = deadlineMs ?? kept[n]!;
    // A field given twice may be gone already.
    if (nextMs !== 0 && change.deadline(i) !== undefined) change.setDeadline(i, nextMs);
  });
  change.endUnstated(deadlineMs !== undefined);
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
    machineVersion: 3,
    summary: 'Returns the values of fields of a hash and deletes the fields',
    validate: (args) => fieldsError(args, 2),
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
    machineVersion: 3,
    summary: 'Returns the values of fields of a hash and sets or removes their deadlines',
    validate: (args) => {
      const fields = getexFields(args, 0);
      return typeof fields === 'string' ? fields : undefined;
    },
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
    machineVersion: 3,
    summary: 'Sets fields of a hash, with a deadline',
    validate: (args) => {
      const options = parseSetex(args, 0, Infinity);
      return typeof options === 'string' ? options : undefined;
    },
    propagates: asFields(firstSetField),
    events: setFieldsEvents,
    handler: handleSetex,
  }),
];
