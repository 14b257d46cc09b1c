// Commands on whole databases. SYNC and ASYNC mean the same, since a flush frees whole segments.
import type { Args } from '../../resp/args.ts';
import type { CommandContext } from '../context.ts';
import { DEFINITIONS } from '../definitions.ts';
import { noEvents } from '../effects/events.ts';
import { ofDatabases } from '../effects/propagation.ts';
import { Errors } from '../errors.ts';
import { family, type CommandSpec } from '../spec.ts';
import { parseSwapdb } from './swapdb-arguments.ts';

const isFlushMode = (args: Args, i: number): boolean => args.is(i, 'SYNC') || args.is(i, 'ASYNC');

function validateFlush(args: Args): string | undefined {
  return args.count === 1 || (args.count === 2 && isFlushMode(args, 1)) ? undefined : Errors.syntax;
}

/**
 * Drops the indexes with the keys, as Redis does. A shard keeps them for the other shards' keys, and a standby does
 * what its primary sends.
 */
function dropDefinitions(context: CommandContext): void {
  if (!context.slots.isPartial && !context.isOwnRecord) context.parts.get(DEFINITIONS).clear(context);
}

/** Steps of a script for emptying a database. Its keys are freed later. */
const FLUSH_STEPS = 80;

function handleFlushdb(context: CommandContext): void {
  const error = validateFlush(context.args);
  if (error !== undefined) return context.reply.error(error);
  context.dirty += context.db.size;
  context.visit(FLUSH_STEPS);
  context.db.clear();
  if (context.db.number === 0) dropDefinitions(context);
  // Keys that were arriving from another shard are gone, and that shard still needs them.
  context.slots.flushed();
  context.reply.ok();
}

function handleFlushall(context: CommandContext): void {
  const { args, reply, keyspace } = context;
  const error = validateFlush(args);
  if (error !== undefined) return reply.error(error);
  for (let number = 0; number < keyspace.databases; number++) context.dirty += keyspace.database(number).size;
  context.visit(keyspace.databases * FLUSH_STEPS);
  keyspace.flushAll();
  dropDefinitions(context);
  context.slots.flushed();
  reply.ok();
}

function handleSwapdb(context: CommandContext): void {
  const { args, reply, keyspace } = context;
  const parsed = parseSwapdb(args, keyspace.databases);
  if (typeof parsed === 'string') return reply.error(parsed);
  const [first, second] = parsed;
  const { number } = context.db;
  if (first !== second) keyspace.swap(first, second);
  // Later commands of a transaction or script use the database that now has this number, as in Redis.
  if (!context.old.swapdbFollowsSelectedData) context.db = keyspace.database(number);
  context.dirty++;
  reply.ok();
}

const command = family({ group: 'server', categories: ['keyspace', 'dangerous'], since: '1.0.0' });

export const databaseCommands: readonly CommandSpec[] = [
  command('dbsize', {
    arity: 1,
    flags: ['readonly', 'fast'],
    categories: ['keyspace'],
    summary: 'Returns the number of keys in the database',
    handler: (context) => context.reply.integer(context.db.size),
  }),
  command('flushall', {
    usage: '[ASYNC|SYNC]',
    arity: -1,
    flags: ['write'],
    reach: 'flush',
    summary: 'Removes all keys from all databases',
    complexity: 'O(N) where N is the number of keys in all databases',
    validate: validateFlush,
    grows: 'never',
    propagates: ofDatabases,
    events: noEvents,
    handler: handleFlushall,
  }),
  command('flushdb', {
    usage: '[ASYNC|SYNC]',
    arity: -1,
    flags: ['write'],
    reach: 'flush',
    summary: 'Removes all keys from the database',
    complexity: 'O(N) where N is the number of keys in the database',
    validate: validateFlush,
    grows: 'never',
    propagates: ofDatabases,
    events: noEvents,
    handler: handleFlushdb,
  }),
  command('swapdb', {
    usage: 'index1:int index2:int',
    arity: 3,
    flags: ['write', 'fast'],
    since: '4.0.0',
    summary: 'Exchanges the contents of two databases',
    grows: 'never',
    propagates: ofDatabases,
    events: noEvents,
    handler: handleSwapdb,
  }),
];
