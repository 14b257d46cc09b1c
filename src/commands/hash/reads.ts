// Commands that read a hash. They create no strings.
import type { Handle } from '../../store/keyspace/database.ts';
import type { CommandContext } from '../context.ts';
import { family, ONE_KEY, type CommandSpec } from '../spec.ts';
import { countFields, findField, hashesOf, isHash, lookupHash, nextField, replyEmpty, replyNull } from './values.ts';

const replyZero = ({ reply }: CommandContext): void => reply.integer(0);
const replyEmptyMap = ({ reply }: CommandContext): void => reply.map(0);

function replyField(context: CommandContext, key: Handle, i: number): void {
  const { reply } = context;
  const span = findField(context, key, i);
  if (span === undefined) reply.null();
  else reply.bulk(span.bytes, span.start, span.end);
}

function handleHget(context: CommandContext): void {
  const key = lookupHash(context, replyNull);
  if (key !== 0) replyField(context, key, 2);
}

function handleHmget(context: CommandContext): void {
  const key = context.lookupRead(1);
  if (key !== 0 && !isHash(context, key)) return;
  context.reply.array(context.args.count - 2);
  for (let i = 2; i < context.args.count; i++) replyField(context, key, i);
}

function handleHexists(context: CommandContext): void {
  const key = lookupHash(context, replyZero);
  if (key === 0) return;
  const span = findField(context, key, 2);
  context.reply.integer(span === undefined ? 0 : 1);
}

function handleHstrlen(context: CommandContext): void {
  const key = lookupHash(context, replyZero);
  if (key === 0) return;
  const span = findField(context, key, 2);
  context.reply.integer(span === undefined ? 0 : span.end - span.start);
}

function handleHlen(context: CommandContext): void {
  const key = lookupHash(context, replyZero);
  if (key !== 0) context.reply.integer(countFields(context, key));
}

/** Replies fields, values or both. The caller has written the header. */
function replyAll(context: CommandContext, key: Handle, fields: boolean, values: boolean): void {
  const { reply } = context;
  const hashes = hashesOf(context.keyspace);
  hashes.walk(key);
  while (nextField(context, hashes, key)) {
    if (fields) {
      const { bytes, start, end } = hashes.field();
      reply.bulk(bytes, start, end);
    }
    if (values) {
      const { bytes, start, end } = hashes.value();
      reply.bulk(bytes, start, end);
    }
  }
}

function handleHgetall(context: CommandContext): void {
  const key = lookupHash(context, replyEmptyMap);
  if (key === 0) return;
  context.reply.map(countFields(context, key));
  replyAll(context, key, true, true);
}

function handleHkeys(context: CommandContext, fields: boolean): void {
  const key = lookupHash(context, replyEmpty);
  if (key === 0) return;
  context.reply.array(countFields(context, key));
  replyAll(context, key, fields, !fields);
}

const command = family({ group: 'hash', categories: ['hash'], keys: ONE_KEY, since: '2.0.0' });

export const hashReadCommands: readonly CommandSpec[] = [
  command('hexists', {
    usage: 'key field',
    arity: 3,
    flags: ['readonly', 'fast'],
    keyFlags: ['RO'],
    summary: 'Tells whether a hash has a field',
    handler: handleHexists,
  }),
  command('hget', {
    usage: 'key field',
    arity: 3,
    flags: ['readonly', 'fast'],
    keyFlags: ['RO', 'access'],
    summary: 'Returns the value of a field of a hash',
    handler: handleHget,
  }),
  command('hgetall', {
    usage: 'key',
    arity: 2,
    flags: ['readonly'],
    keyFlags: ['RO', 'access'],
    summary: 'Returns all fields of a hash with their values',
    complexity: 'O(N) where N is the number of fields',
    handler: handleHgetall,
  }),
  command('hkeys', {
    usage: 'key',
    arity: 2,
    flags: ['readonly'],
    keyFlags: ['RO', 'access'],
    summary: 'Returns all fields of a hash',
    complexity: 'O(N) where N is the number of fields',
    handler: (context) => handleHkeys(context, true),
  }),
  command('hlen', {
    usage: 'key',
    arity: 2,
    flags: ['readonly', 'fast'],
    keyFlags: ['RO'],
    summary: 'Returns the number of fields of a hash',
    handler: handleHlen,
  }),
  command('hmget', {
    usage: 'key field...',
    arity: -3,
    flags: ['readonly', 'fast'],
    keyFlags: ['RO', 'access'],
    summary: 'Returns the values of several fields of a hash',
    complexity: 'O(N) where N is the number of fields given',
    handler: handleHmget,
  }),
  command('hstrlen', {
    usage: 'key field',
    arity: 3,
    flags: ['readonly', 'fast'],
    keyFlags: ['RO'],
    since: '3.2.0',
    summary: 'Returns the length of the value of a field of a hash',
    handler: handleHstrlen,
  }),
  command('hvals', {
    usage: 'key',
    arity: 2,
    flags: ['readonly'],
    keyFlags: ['RO', 'access'],
    summary: 'Returns all values of a hash',
    complexity: 'O(N) where N is the number of fields',
    handler: (context) => handleHkeys(context, false),
  }),
];
