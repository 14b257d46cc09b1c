// Compares strings with a client's value or digest, for optimistic locks: DIGEST, DELEX, DELIFEQ and SET's conditions.
import { xxh3 } from '../../base/xxh3.ts';
import type { Args } from '../../resp/args.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import { ValueType } from '../../store/keyspace/types.ts';
import { type Comparison, comparisonAt } from '../arguments.ts';
import { Steps } from '../common/visits.ts';
import type { CommandContext } from '../context.ts';
import { delEvent } from '../effects/events.ts';
import { asDeletion } from '../effects/propagation.ts';
import { wrongArity } from '../errors.ts';
import { type CommandSpec, family, ONE_KEY } from '../spec.ts';
import { isString, stringsOf } from './values.ts';

const DIGEST_LENGTH = 16;
const badDigest = `ERR must be exactly ${DIGEST_LENGTH} hexadecimal characters`;
const notString = 'ERR Key should be of string type if conditions are specified';
const badCondition = 'ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE';
/** Steps of a script for the digest of a short string, which is computed with big integers. */
const DIGEST_STEPS = 100;

function digestOf(context: CommandContext, key: Handle): string {
  const { bytes, start, end } = stringsOf(context.keyspace).span(key);
  context.visit(DIGEST_STEPS + (end - start) * Steps.scannedByte);
  return xxh3(bytes, start, end).toString(16).padStart(DIGEST_LENGTH, '0');
}

function equalsArgument({ args, keyspace }: CommandContext, key: Handle, i: number): boolean {
  const { bytes, start, end } = stringsOf(keyspace).span(key);
  return end - start === args.length(i) && Buffer.compare(bytes.subarray(start, end), args.view(i)) === 0;
}

/**
 * Returns whether the string at `key` meets the comparison with argument `i`, or an error text. Only a digest's length
 * is checked, as in Redis.
 */
export function compare(context: CommandContext, key: Handle, comparison: Comparison, i: number): boolean | string {
  const { args } = context;
  if (!comparison.ofDigest) return equalsArgument(context, key, i) === comparison.wantsEqual;
  if (args.length(i) !== DIGEST_LENGTH) return badDigest;
  return args.is(i, digestOf(context, key).toUpperCase()) === comparison.wantsEqual;
}

function handleDigest(context: CommandContext): void {
  const key = context.lookupRead(1);
  if (key === 0) return context.reply.null();
  if (isString(context, key)) context.reply.bulkText(digestOf(context, key));
}

function deleteIf(context: CommandContext, key: Handle, isMet: boolean): void {
  if (isMet) {
    context.db.remove(key);
    context.dirty++;
  }
  context.reply.integer(Number(isMet));
}

const validateDelex = ({ count }: Args): string | undefined =>
  count === 2 || count === 4 ? undefined : wrongArity('delex');

function handleDelex(context: CommandContext): void {
  const { args, reply, keyspace } = context;
  const error = validateDelex(args);
  if (error !== undefined) return reply.error(error);
  const key = args.count === 2 ? context.lookupWrite(1) : context.lookupWriteCounted(1);
  if (key === 0 || args.count === 2) return deleteIf(context, key, key !== 0);
  if (keyspace.type(key) !== ValueType.string) return reply.error(notString);
  const comparison = comparisonAt(args, 2);
  const outcome = comparison === undefined ? badCondition : compare(context, key, comparison, 3);
  if (typeof outcome === 'string') reply.error(outcome);
  else deleteIf(context, key, outcome);
}

function handleDelifeq(context: CommandContext): void {
  const key = context.lookupWrite(1);
  if (key === 0 || isString(context, key)) deleteIf(context, key, key !== 0 && equalsArgument(context, key, 2));
}

const command = family({
  group: 'string',
  categories: ['string'],
  keys: ONE_KEY,
});

export const comparisonCommands: readonly CommandSpec[] = [
  command('digest', {
    usage: 'key',
    arity: 2,
    flags: ['readonly', 'fast'],
    keyFlags: ['RO', 'access'],
    since: '8.4.0',
    summary: 'Returns the digest of a string, for IFDEQ and IFDNE',
    complexity: 'O(N) where N is the length of the string',
    handler: handleDigest,
  }),

  command('delex', {
    usage: 'key [IFEQ value|IFNE value|IFDEQ digest|IFDNE digest]',
    arity: -2,
    flags: ['write', 'fast'],
    keyFlags: ['RW', 'delete', 'variable_flags'],
    keyFlagsFrom: (args) => [args.count > 2 && comparisonAt(args, 2) !== undefined ? 'RW' : 'RM', 'delete'],
    since: '8.4.0',
    summary: 'Deletes a key, or only a string that meets a condition',
    complexity: 'O(N) where N is the length of the string that is compared',
    validate: validateDelex,
    grows: 'never',
    propagates: asDeletion,
    events: delEvent,
    handler: handleDelex,
  }),

  command('delifeq', {
    usage: 'key value',
    arity: 3,
    flags: ['write', 'fast'],
    keyFlags: ['RM', 'delete'],
    since: '9.0.0',
    summary: 'Deletes a string if it equals a value',
    complexity: 'O(N) where N is the length of the value',
    grows: 'never',
    propagates: asDeletion,
    events: delEvent,
    handler: handleDelifeq,
  }),
];
