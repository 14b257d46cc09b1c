// Commands that change a hash. Hot paths index the argument offsets directly and create no strings.
import type { Args } from '../../resp/args.ts';
import { parseInteger64, parseSafeInteger } from '../../resp/args.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import { FIELD_AND_VALUE_BYTES_MAX } from '../../store/keyspace/field-table.ts';
import { PACKED_BYTES_MAX } from '../../store/keyspace/value-kinds.ts';
import { isInteger64 } from '../arguments.ts';
import { addLongDoubles, formatLongDouble, longDoubleZero, parseLongDouble } from '../common/float.ts';
import type { CommandContext } from '../context.ts';
import { eventsNameFields } from '../effects/effects.ts';
import { eventThenDel, fieldsAt, setFieldsEvents } from '../effects/events.ts';
import { asSent } from '../effects/propagation.ts';
import { Errors, longPair, wrongArity } from '../errors.ts';
import { firstKeyIsAbsent } from '../no-change.ts';
import { family, ONE_KEY, type CommandSpec } from '../spec.ts';
import { settingFields, settingFloat, settingInteger } from './growth.ts';
import { asField } from './propagation.ts';
import { dropRunOut, findField, hashesOf, isHash } from './values.ts';

/**
 * Begins a change of the key at argument 1, created if `key` is 0 with room for the arguments in [from, to). The
 * caller ends it with `hashes.end`.
 */
function begin(context: CommandContext, key: Handle, from: number, to: number): Handle {
  const { args, db, keyspace } = context;
  const hashes = hashesOf(keyspace);
  if (key !== 0) return hashes.begin(db, key);
  const { bytes, starts, ends } = args;
  let room = 0;
  for (let i = from; i < to; i++) room += hashes.entryBytes(bytes, starts[i]!, ends[i]!);
  if (room > PACKED_BYTES_MAX / 2 || (to - from) / 2 > context.settings['hash-max-listpack-entries']) room = 0;
  return hashes.create(db, bytes, starts[1]!, ends[1]!, room);
}

/** Converts a packed hash to a table if a text of `longest` bytes, or `total` more bytes, don't fit. */
function unpackFor(context: CommandContext, h: Handle, longest: number, total: number): Handle {
  const hashes = hashesOf(context.keyspace);
  if (!hashes.isPacked(h)) return h;
  const fits =
    longest <= context.settings['hash-max-listpack-value'] && hashes.packedBytes(h) + total <= PACKED_BYTES_MAX;
  return fits ? h : hashes.unpack(context.db, h);
}

/** Returns the number of new fields. */
export function setPairs(context: CommandContext, key: Handle, from: number, to = context.args.count): number {
  const { args, db, keyspace } = context;
  const hashes = hashesOf(keyspace);
  const { bytes, starts, ends } = args;
  const entriesMax = context.settings['hash-max-listpack-entries'];
  let longest = 0;
  let total = 0;
  for (let i = from; i < to; i++) {
    const length = ends[i]! - starts[i]!;
    if (length > longest) longest = length;
    total += length + 10;
  }
  const startsAsTable = key === 0 && longest > context.settings['hash-max-listpack-value'];
  let h = startsAsTable
    ? hashes.createTable(db, bytes, starts[1]!, ends[1]!)
    : unpackFor(context, begin(context, key, from, to), longest, total);
  // Redis 8 counts the pairs, although some may name the same field.
  if (to - from > 2 * entriesMax && context.hasRedis8Forms) h = hashes.unpack(db, h);
  let added = 0;
  for (let i = from; i < to; i += 2) {
    h = hashes.set(db, h, bytes, starts[i]!, ends[i]!, bytes, starts[i + 1]!, ends[i + 1]!, entriesMax);
    if (hashes.changed) added++;
  }
  hashes.end(db, h);
  return added;
}

/** Sets the field at argument 2 and keeps its deadline. Replies an error if field and value are too long together. */
function setField(context: CommandContext, key: Handle, text: Uint8Array, start: number, end: number): boolean {
  const { args, db, keyspace } = context;
  const total = args.length(2) + end - start;
  if (total > FIELD_AND_VALUE_BYTES_MAX) {
    context.reply.error(longPair(total, FIELD_AND_VALUE_BYTES_MAX));
    return false;
  }
  const h = unpackFor(context, begin(context, key, 0, 0), Math.max(args.length(2), end - start), total + 20);
  const entriesMax = context.settings['hash-max-listpack-entries'];
  const hashes = hashesOf(keyspace);
  const mayBeDated = hashes.hasDeadlines(h) && hashes.find(h, args.bytes, args.start(2), args.end(2)) !== undefined;
  const deadlineMs = mayBeDated ? hashes.foundDeadline() : 0;
  const next = hashes.set(db, h, args.bytes, args.start(2), args.end(2), text, start, end, entriesMax);
  if (deadlineMs !== 0) hashes.setDeadline(next, args.bytes, args.start(2), args.end(2), deadlineMs);
  hashes.end(db, next);
  context.dirty++;
  return true;
}

/** Checks that each field fits in a memory block with its value. */
export function pairsError(args: Args, from = 2, to = args.count): string | undefined {
  for (let i = from; i + 1 < to; i += 2) {
    const bytes = args.length(i) + args.length(i + 1);
    if (bytes > FIELD_AND_VALUE_BYTES_MAX) return longPair(bytes, FIELD_AND_VALUE_BYTES_MAX);
  }
  return undefined;
}

function handleHset(context: CommandContext, name: 'hset' | 'hmset'): void {
  const { args, reply } = context;
  const error = validatePairs(args, name);
  if (error !== undefined) return reply.error(error);
  const key = context.lookupWrite(1);
  if (key !== 0 && !isHash(context, key)) return;
  dropRunOut(context, key, 2, 2);
  const added = setPairs(context, key, 2);
  context.dirty += (args.count - 2) / 2;
  if (name === 'hset') reply.integer(added);
  else reply.ok();
}

const validatePairs = (args: Args, name: string): string | undefined =>
  args.count % 2 === 1 ? wrongArity(name) : pairsError(args);

function handleHsetnx(context: CommandContext): void {
  const { args, reply } = context;
  const error = pairsError(args);
  if (error !== undefined) return reply.error(error);
  const key = context.lookupWrite(1);
  if (key !== 0) {
    if (!isHash(context, key)) return;
    dropRunOut(context, key, 2, 2);
    if (hashesOf(context.keyspace).find(key, args.bytes, args.start(2), args.end(2)) !== undefined)
      return reply.integer(0);
  }
  setPairs(context, key, 2);
  context.dirty++;
  reply.integer(1);
}

function handleHdel(context: CommandContext): void {
  const { args, reply, db, keyspace } = context;
  const { bytes, starts, ends, count } = args;
  const hashes = hashesOf(keyspace);
  const key = context.lookupWrite(1);
  if (key === 0) return reply.integer(0);
  if (!isHash(context, key)) return;
  const hasRunOut = keyspace.hasRunOut(key, context.overMs);
  const places: number[] | undefined = eventsNameFields(context) ? [] : undefined;
  let deleted = 0;
  for (let i = 2; i < count; i++) {
    // Begin a change only if there is a field to delete.
    if ((deleted === 0 || hasRunOut) && findField(context, key, i) === undefined) continue;
    if (deleted === 0) hashes.begin(db, key);
    hashes.remove(key, bytes, starts[i]!, ends[i]!);
    if (!hashes.changed) continue;
    deleted++;
    places?.push(i);
    // As sent, the command would also delete expired fields, which stay here.
    if (hasRunOut) context.effects?.add(context, ['HDEL', args.view(1), args.view(i)]);
  }
  if (deleted > 0 && places !== undefined) context.effects?.noteFields(context, key, fieldsAt(args, places));
  if (deleted > 0) hashes.end(db, key);
  context.dirty += deleted;
  reply.integer(deleted);
}

const numberText = new Uint8Array(24);

function handleHincrby(context: CommandContext): void {
  const { args, reply } = context;
  if (!isInteger64(args, 3)) return reply.error(Errors.notInteger);
  const key = context.lookupWrite(1);
  if (key !== 0 && !isHash(context, key)) return;
  dropRunOut(context, key, 2, 1, 3);
  const span = findField(context, key, 2);
  const old = span === undefined ? 0 : parseSafeInteger(span.bytes, span.start, span.end);
  const sum = old + args.integer(3);
  if (Number.isSafeInteger(sum)) {
    const start = formatInteger(sum);
    if (setField(context, key, numberText, start, numberText.length)) reply.integer(sum);
    return;
  }
  const wide = span === undefined ? 0n : parseInteger64(span.bytes, span.start, span.end);
  if (wide === undefined) return reply.error(Errors.hashNotInteger);
  const wideSum = wide + args.integer64(3)!;
  if (wideSum !== BigInt.asIntN(64, wideSum)) return reply.error(Errors.overflow);
  const text = Buffer.from(wideSum.toString(), 'latin1');
  if (setField(context, key, text, 0, text.length)) reply.bigInteger(wideSum);
}

/** Writes the number at the end of `numberText`. Returns its start. */
function formatInteger(value: number): number {
  let at = numberText.length;
  let rest = Math.abs(value);
  do {
    const above = Math.floor(rest / 10);
    numberText[--at] = 0x30 + (rest - above * 10);
    rest = above;
  } while (rest > 0);
  if (value < 0) numberText[--at] = 0x2d;
  return at;
}

function handleHincrbyfloat(context: CommandContext): void {
  const { args, reply } = context;
  const by = parseLongDouble(args.bytes, args.start(3), args.end(3));
  if (by === undefined) return reply.error(Errors.notFloat);
  if (by.infinite) return reply.error(Errors.floatNanOrInfinity);
  const key = context.lookupWrite(1);
  if (key !== 0 && !isHash(context, key)) return;
  dropRunOut(context, key, 2, 1, 3);
  const span = findField(context, key, 2);
  const value = span === undefined ? longDoubleZero : parseLongDouble(span.bytes, span.start, span.end);
  if (value === undefined) return reply.error(Errors.hashNotFloat);
  const sum = addLongDoubles(value, by);
  if (sum === undefined) return reply.error(Errors.nanOrInfinity);
  const text = Buffer.from(formatLongDouble(sum), 'latin1');
  if (setField(context, key, text, 0, text.length)) reply.bulk(text, 0, text.length);
}

const command = family({ group: 'hash', categories: ['hash'], keys: ONE_KEY, since: '2.0.0' });

export const hashWriteCommands: readonly CommandSpec[] = [
  command('hdel', {
    usage: 'key field...',
    arity: -3,
    flags: ['write', 'fast'],
    keyFlags: ['RW', 'delete'],
    summary: 'Deletes fields of a hash',
    complexity: 'O(N) where N is the number of fields given',
    grows: 'never',
    propagates: asSent,
    events: eventThenDel('h', 'hdel'),
    changesNothing: firstKeyIsAbsent,
    handler: handleHdel,
  }),
  command('hincrby', {
    usage: 'key field increment:int',
    arity: 4,
    flags: ['write', 'denyoom', 'fast'],
    keyFlags: ['RW', 'access', 'update'],
    repliesNumber: true,
    summary: 'Adds a whole number to the number in a field of a hash',
    validate: (args) => (isInteger64(args, 3) ? undefined : Errors.notInteger),
    grows: settingInteger,
    propagates: asField,
    events: setFieldsEvents('hincrby'),
    handler: handleHincrby,
  }),
  command('hincrbyfloat', {
    usage: 'key field increment:double',
    arity: 4,
    flags: ['write', 'denyoom', 'fast'],
    keyFlags: ['RW', 'access', 'update'],
    repliesNumber: true,
    since: '2.6.0',
    summary: 'Adds a decimal number to the number in a field of a hash',
    grows: settingFloat,
    propagates: asField,
    events: setFieldsEvents('hincrbyfloat'),
    handler: handleHincrbyfloat,
  }),
  command('hmset', {
    usage: 'key (field value)...',
    arity: -4,
    flags: ['write', 'denyoom', 'fast'],
    keyFlags: ['RW', 'update'],
    summary: 'Sets fields of a hash; HSET does the same',
    complexity: 'O(N) where N is the number of fields set',
    validate: (args) => validatePairs(args, 'hmset'),
    grows: settingFields,
    propagates: asSent,
    events: setFieldsEvents('hset'),
    handler: (context) => handleHset(context, 'hmset'),
  }),
  command('hset', {
    usage: 'key (field value)...',
    arity: -4,
    flags: ['write', 'denyoom', 'fast'],
    keyFlags: ['RW', 'update'],
    summary: 'Sets fields of a hash',
    complexity: 'O(N) where N is the number of fields set',
    validate: (args) => validatePairs(args, 'hset'),
    grows: settingFields,
    propagates: asSent,
    events: setFieldsEvents('hset'),
    handler: (context) => handleHset(context, 'hset'),
  }),
  command('hsetnx', {
    usage: 'key field value',
    arity: 4,
    flags: ['write', 'denyoom', 'fast'],
    keyFlags: ['RW', 'insert'],
    summary: 'Sets a field of a hash, only if it does not exist',
    validate: pairsError,
    grows: settingFields,
    propagates: asField,
    events: setFieldsEvents('hset'),
    handler: handleHsetnx,
  }),
];
