// Command XREAD.
import type { Handle } from '../../store/keyspace/database.ts';
import { ValueType } from '../../store/keyspace/types.ts';
import type { CommandContext } from '../context.ts';
import { family, type CommandSpec } from '../spec.ts';
import { compareIds, copyId, decrement, ID_MAX, type Id, increment, newId } from './ids.ts';
import { LAST_ID } from './layout.ts';
import { streamReadGroupCommands } from './read-group.ts';
import { isSign, parseRead, readWaits, pushStreams, type ReadOptions } from './read-options.ts';
import { badId, beginStreams, countAfterWait, idAt, isStream, nameStream, replyRange, streamsOf } from './values.ts';

const noGroupId =
  'ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.';

/** Returns the id after which each stream is read. Replies an error if one is invalid. */
function idsKnown(context: CommandContext, { idsAt, keysAt }: ReadOptions): Id[] | undefined {
  const { args, keyspace, reply } = context;
  const ids: Id[] = [];
  for (let i = idsAt; i < args.count; i++) {
    const key = context.lookupRead(i - idsAt + keysAt);
    if (key !== 0 && !isStream(context, key)) return undefined;
    let id = idAt(args, i);
    if (isSign(args, i, '$')) {
      id = newId();
      const streams = streamsOf(keyspace);
      if (key !== 0) copyId(streams.words(key), streams.root(key) + LAST_ID, id, 0);
    }
    if (isSign(args, i, '+') && !context.old.readLacksPlusId) id = beforeLast(context, key);
    if (id === undefined) {
      reply.error(isSign(args, i, '>') ? noGroupId : badId);
      return undefined;
    }
    ids.push(id);
  }
  return ids;
}

/** Returns the id before the last entry's; 0-0 if there is no entry. */
function beforeLast({ keyspace }: CommandContext, key: Handle): Id {
  const id = newId();
  const cursor = key === 0 ? undefined : streamsOf(keyspace).seek(key, ID_MAX, true);
  if (cursor?.valid !== true) return id;
  id.set(cursor.id);
  decrement(id);
  return id;
}

/** Returns whether an entry follows this id. */
function hasMore({ keyspace }: CommandContext, key: Handle, id: Id): boolean {
  const cursor = streamsOf(keyspace).seek(key, ID_MAX, true);
  return cursor.valid && compareIds(cursor.id, 0, id, 0) > 0;
}

function handleRead(context: CommandContext): void {
  const { args, reply } = context;
  const options = parseRead(args, false, context);
  if (typeof options === 'string') return reply.error(options);
  const ids = idsKnown(context, options);
  if (ids === undefined) return;
  const found: { readonly at: number; readonly key: Handle; readonly id: Id }[] = [];
  ids.forEach((id, i) => {
    const key = context.lookupRead(options.keysAt + i);
    if (key !== 0 && hasMore(context, key, id)) found.push({ at: options.keysAt + i, key, id });
  });
  if (found.length === 0) {
    if (options.blockMs < 0 || !context.mayWait) reply.nullArray();
    else if (!context.expiredSeen) waitForMore(context, options, ids);
    return;
  }
  beginStreams(context, found.length);
  for (const { at, id, key } of found) {
    nameStream(reply, args.bytes, args.start(at), args.end(at));
    increment(id);
    replyRange(context, key, id, ID_MAX, options.count === 0 ? Infinity : options.count, false);
  }
}

/**
 * Waits until a stream gets an entry, and then replies all streams that have some. A client goes on from `$` in a stream
 * that the reply leaves out, and would never see its entries.
 */
function waitForMore(
  context: CommandContext,
  { blockMs, count, idsAt, keysAt }: ReadOptions,
  ids: readonly Id[],
): void {
  const { args } = context;
  const names = Array.from({ length: idsAt - keysAt }, (_, i) => args.copy(keysAt + i));
  const wantsLast = names.map((_, i) => isSign(args, idsAt + i, '+'));
  /** Returns stream i if it has new entries, or 0. */
  const grown = (later: CommandContext, i: number): Handle => {
    const key = later.lookupReadOf(names[i]!, 0, names[i]!.length);
    return key !== 0 && later.keyspace.type(key) === ValueType.stream && hasMore(later, key, ids[i]!) ? key : 0;
  };
  context.waitsHere = {
    keys: names.map((name) => Buffer.from(name).toString('latin1')),
    timeoutMs: blockMs,
    tryRead: (later, changed) => {
      // A flush wakes the read too. Redis counts no miss then, since it runs the command again only if the key exists.
      if (later.db.find(names[changed]!, 0, names[changed]!.length) === 0) return false;
      const first = grown(later, changed);
      if (first === 0) return false;
      const found = names
        .map((name, i) => ({ name, i, key: i === changed ? first : grown(later, i) }))
        .filter(({ key }) => key !== 0);
      beginStreams(later, found.length);
      for (const { name, i, key } of found) {
        nameStream(later.reply, name, 0, name.length);
        const start = newId();
        start.set(wantsLast[i]! ? beforeLast(later, key) : ids[i]!);
        increment(start);
        replyRange(later, key, start, ID_MAX, countAfterWait(later, count), false);
      }
      return true;
    },
  };
}

const command = family({ group: 'stream', categories: ['stream'] });

export const streamReadCommands: readonly CommandSpec[] = [
  command('xread', {
    usage: '[COUNT count] [BLOCK milliseconds] STREAMS key... id...',
    arity: -4,
    flags: ['readonly', 'blocking', 'movablekeys'],
    keysFrom: pushStreams,
    keysBehind: { keyword: 'STREAMS', from: 1 },
    keyFlags: ['RO', 'access'],
    since: '5.0.0',
    summary: 'The entries of streams behind those that are known',
    complexity: 'O(log(N)+M) a stream, with N blocks in it and M entries returned',
    waitsWhen: (args) => readWaits(args, false),
    handler: handleRead,
  }),
  ...streamReadGroupCommands,
];
