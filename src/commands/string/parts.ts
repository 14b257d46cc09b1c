// Commands on parts of strings: APPEND, SETRANGE, GETRANGE and STRLEN.
import type { Args } from '../../resp/args.ts';
import { integerClamped } from '../arguments.ts';
import type { CommandContext } from '../context.ts';
import { eventThenDel } from '../effects/events.ts';
import { asSent } from '../effects/propagation.ts';
import { Errors } from '../errors.ts';
import type { Gauge } from '../growth/gauge.ts';
import { family, ONE_KEY, type CommandSpec } from '../spec.ts';
import { appending, lengthening } from './growth.ts';
import { areReversed, isString, setTo, stringsOf } from './values.ts';

function handleStrlen(context: CommandContext): void {
  const key = context.lookupRead(1);
  if (key === 0) return context.reply.integer(0);
  if (isString(context, key)) context.reply.integer(stringsOf(context.keyspace).length(key));
}

function handleGetrange(context: CommandContext): void {
  const { args, reply } = context;
  let start = integerClamped(args, 2);
  let last = integerClamped(args, 3);
  if (Number.isNaN(start) || Number.isNaN(last)) return reply.error(Errors.notInteger);
  const key = context.lookupRead(1);
  if (key === 0) return reply.bulk(args.bytes, 0, 0);
  if (!isString(context, key)) return;
  const span = stringsOf(context.keyspace).span(key);
  const length = span.end - span.start;
  // Negative offsets in the wrong order give an empty string, even if clamping would make both 0.
  if (areReversed(context, 2, start, last)) return reply.bulk(span.bytes, span.start, span.start);
  if (start < 0) start = Math.max(0, length + start);
  if (last < 0) last = Math.max(0, length + last);
  last = Math.min(last, length - 1);
  if (start > last) return reply.bulk(span.bytes, span.start, span.start);
  reply.bulk(span.bytes, span.start + start, span.start + last + 1);
}

function handleAppend(context: CommandContext): void {
  const { args, reply, keyspace } = context;
  const key = context.lookupWrite(1);
  if (key === 0) {
    setTo(context, 2, -1);
    return reply.integer(args.length(2));
  }
  if (!isString(context, key)) return;
  const length = stringsOf(keyspace).length(key) + args.length(2);
  if (length > context.settings['proto-max-bulk-len']) return reply.error(Errors.stringTooLong);
  context.db.append(key, args.bytes, args.start(2), args.end(2));
  context.dirty++;
  reply.integer(length);
}

function validateSetrange(args: Args): string | undefined {
  const offset = integerClamped(args, 2);
  if (Number.isNaN(offset)) return Errors.notInteger;
  return offset < 0 ? Errors.offsetOutOfRange : undefined;
}

function setrangeGrowth(gauge: Gauge): number {
  const written = gauge.args.length(3);
  return written === 0 ? 0 : lengthening(gauge, integerClamped(gauge.args, 2) + written);
}

function handleSetrange(context: CommandContext): void {
  const { args, reply, keyspace, db } = context;
  const error = validateSetrange(args);
  if (error !== undefined) return reply.error(error);
  const offset = integerClamped(args, 2);
  const { bytes, starts, ends } = args;
  let key = context.lookupWrite(1);
  if (key !== 0 && !isString(context, key)) return;
  const written = args.length(3);
  if (written === 0) return reply.integer(key === 0 ? 0 : stringsOf(keyspace).length(key));
  if (offset + written > context.settings['proto-max-bulk-len']) return reply.error(Errors.stringTooLong);
  if (key === 0) key = db.setStringRaw(bytes, starts[1]!, ends[1]!, bytes, 0, 0, -1);
  key = db.setRange(key, offset, bytes, starts[3]!, ends[3]!);
  context.dirty++;
  reply.integer(stringsOf(keyspace).length(key));
}

const command = family({ group: 'string', categories: ['string'], keys: ONE_KEY });

export const stringPartCommands: readonly CommandSpec[] = [
  command('append', {
    usage: 'key value',
    arity: 3,
    flags: ['write', 'denyoom', 'fast'],
    keyFlags: ['RW', 'insert'],
    since: '2.0.0',
    summary: 'Adds bytes at the end of a string',
    complexity: 'O(1) amortised',
    grows: appending,
    propagates: asSent,
    events: eventThenDel('$', 'append'),
    handler: handleAppend,
  }),
  command('getrange', {
    usage: 'key start:int end:int',
    arity: 4,
    flags: ['readonly'],
    keyFlags: ['RO', 'access'],
    since: '2.4.0',
    summary: 'Returns a part of the string at a key',
    complexity: 'O(N) where N is the length of the part',
    handler: handleGetrange,
  }),
  command('substr', {
    usage: 'key start:int end:int',
    arity: 4,
    flags: ['readonly'],
    keyFlags: ['RO', 'access'],
    since: '1.0.0',
    summary: 'Older name of GETRANGE',
    complexity: 'O(N) where N is the length of the part',
    handler: handleGetrange,
  }),
  command('setrange', {
    usage: 'key offset:int value',
    arity: 4,
    flags: ['write', 'denyoom'],
    keyFlags: ['RW', 'update'],
    since: '2.2.0',
    summary: 'Overwrites a part of a string, lengthening it with zero bytes as needed',
    complexity: 'O(1) for short values, otherwise O(N) where N is the length of the value',
    validate: validateSetrange,
    grows: setrangeGrowth,
    propagates: asSent,
    events: eventThenDel('$', 'setrange'),
    handler: handleSetrange,
  }),
  command('strlen', {
    usage: 'key',
    arity: 2,
    ignoresValues: true,
    flags: ['readonly', 'fast'],
    keyFlags: ['RO'],
    since: '2.2.0',
    summary: 'Returns the length of the string at a key',
    handler: handleStrlen,
  }),
];
