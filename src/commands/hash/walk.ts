// Commands HSCAN and HRANDFIELD. HSCAN's cursor is that of SCAN (commands/keys-scan.ts); a packed hash comes whole, as
// in Redis. Random samples use the order of fields, whatever the hash's form.
import type { Handle } from '../../store/keyspace/database.ts';
import { integerClamped } from '../arguments.ts';
import { drawDistinct, selectInOrder, SAMPLE_SIZE_MAX } from '../common/random-sample.ts';
import { searchSteps, Steps, visitMatch } from '../common/visits.ts';
import type { CommandContext } from '../context.ts';
import { Errors } from '../errors.ts';
import { invalidCursor, parseCursor, parseScanOptions, replyElements } from '../keys/scan.ts';
import { family, ONE_KEY, type CommandSpec } from '../spec.ts';
import { countFields, hashesOf, isHash, lookupHash, nextField, replyEmpty, replyNull } from './values.ts';

/** Random samples of expired fields before trying the fields in order. */
const TRIES_MAX = 1000;
const INT64_MAX = 9223372036854775807n;
const countOutOfRange = `ERR value is out of range, value must between -${INT64_MAX} and ${INT64_MAX}`;

function handleHscan(context: CommandContext): void {
  const { args, reply, keyspace } = context;
  const hashes = hashesOf(keyspace);
  const cursor = parseCursor(context, 2);
  if (Number.isNaN(cursor)) return reply.error(invalidCursor);
  const key = context.lookupRead(1);
  if (key === 0) {
    reply.array(2);
    reply.bulkInteger(0);
    return reply.array(0);
  }
  if (!isHash(context, key)) return;
  const options = parseScanOptions(args, 'HSCAN', context.old);
  if (typeof options === 'string') return reply.error(options);
  const { pattern, namesOnly } = options;
  replyElements(context, hashes, key, hashes.isPacked(key), cursor, options.count, () => {
    if (context.hasRunOut(key, hashes.deadline())) return 0;
    const field = hashes.field();
    if (pattern !== 0 && !visitMatch(context, pattern, field.bytes, field.start, field.end)) return 0;
    reply.bulk(field.bytes, field.start, field.end);
    if (namesOnly) return 1;
    const { bytes, start, end } = hashes.value();
    reply.bulk(bytes, start, end);
    return 2;
  });
}

function replyPick(context: CommandContext, withValue: boolean): void {
  const { reply, keyspace } = context;
  if (withValue && reply.protocol === 3) reply.array(2);
  const hashes = hashesOf(keyspace);
  const field = hashes.field();
  reply.bulk(field.bytes, field.start, field.end);
  if (!withValue) return;
  const { bytes, start, end } = hashes.value();
  reply.bulk(bytes, start, end);
}

function pick(context: CommandContext, key: Handle, position: number, withValue: boolean): void {
  const hashes = hashesOf(context.keyspace);
  hashes.walk(key, position);
  hashes.next();
  replyPick(context, withValue);
}

/** Requires at least one field that has not expired. */
function pickAny(context: CommandContext, key: Handle, withValue: boolean): void {
  const { keyspace, random } = context;
  const hashes = hashesOf(keyspace);
  const size = hashes.count(key);
  let position = random.below(size);
  // If nearly all fields have expired, take the next in order.
  for (let tries = 0; ; tries++) {
    if (context.isInScript) context.visit(Steps.lookup + 2 * searchSteps(context, key));
    hashes.walk(key, position);
    hashes.next();
    if (!context.hasRunOut(key, hashes.deadline())) return replyPick(context, withValue);
    position = tries < TRIES_MAX ? random.below(size) : (position + 1) % size;
  }
}

function handleHrandfield(context: CommandContext): void {
  const { args, reply } = context;
  if (args.count === 2) {
    const key = lookupHash(context, replyNull);
    if (key !== 0) pickAny(context, key, false);
    return;
  }
  const wanted = integerClamped(args, 2);
  if (Number.isNaN(wanted)) return reply.error(Errors.notInteger);
  const wide = args.integer64(2)!;
  if (wide < -INT64_MAX) return reply.error(countOutOfRange);
  if (args.count > 4 || (args.count === 4 && !args.is(3, 'WITHVALUES'))) return reply.error(Errors.syntax);
  const withValues = args.count === 4;
  if (withValues && (wide < -INT64_MAX / 2n || wide > INT64_MAX / 2n)) return reply.error(Errors.outOfRange);
  const key = lookupHash(context, replyEmpty);
  if (key === 0) return;
  const size = countFields(context, key);
  if (wanted < -SAMPLE_SIZE_MAX) return reply.error(Errors.outOfRange);
  const count = wanted < 0 ? -wanted : Math.min(wanted, size);
  reply.array(withValues && reply.protocol === 2 ? count * 2 : count);
  if (wanted < 0) for (let left = count; left > 0; left--) pickAny(context, key, withValues);
  else replyDistinct(context, key, count, size, withValues);
}

/** Replies different fields; all sets of `count` are equally likely. */
function replyDistinct(context: CommandContext, key: Handle, count: number, size: number, withValues: boolean): void {
  const hashes = hashesOf(context.keyspace);
  if (count * 3 < size && !hashes.isPacked(key) && size === hashes.count(key)) {
    drawDistinct(context.random, count, size, (position) => pick(context, key, position, withValues));
    return;
  }
  hashes.walk(key);
  selectInOrder(
    context.random,
    count,
    size,
    () => nextField(context, hashes, key),
    () => replyPick(context, withValues),
  );
}

const command = family({
  group: 'hash',
  categories: ['hash'],
  keys: ONE_KEY,
  flags: ['readonly'],
  keyFlags: ['RO', 'access'],
});

export const hashWalkCommands: readonly CommandSpec[] = [
  command('hrandfield', {
    usage: 'key [count [WITHVALUES]]',
    arity: -2,
    since: '6.2.0',
    summary: 'Returns random fields of a hash',
    complexity: 'O(N) where N is the number of fields returned',
    handler: handleHrandfield,
  }),
  command('hscan', {
    usage: 'key cursor [MATCH pattern] [COUNT count] [NOVALUES]',
    arity: -3,
    since: '2.8.0',
    summary: 'Returns fields of a hash with their values, some at a time',
    complexity: 'O(1) for a call, O(N) for the whole walk',
    handler: handleHscan,
  }),
];
