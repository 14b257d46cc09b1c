// Command XREADGROUP: new entries of a group, or those that the consumer has not acknowledged.
//
// What must hold: a group's deliveries, and the consumers that wait for them, are state of the machine.
import type { Args } from '../../resp/args.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import { ValueType } from '../../store/keyspace/types.ts';
import { BTreeCursor } from '../../store/memory/btree-cursor.ts';
import { waitFor } from '../blocking.ts';
import type { CommandContext } from '../context.ts';
import { family, type CommandSpec } from '../spec.ts';
import { findGroup, type GroupPlaces, noKeyOrGroup, type OpenGroup, repeatPending, repeatPosition } from './groups.ts';
import { compareIds, copyId, ID_MAX, type Id, increment, newId } from './ids.ts';
import { hasGapBehind, setDistance } from './lag.ts';
import { ADDED, addOne, CONSUMER_PENDING, GROUP_LAST_ID, GROUP_PENDING, GROUP_READ, LAST_ID } from './layout.ts';
import { isSign, parseRead, readWaits, pushStreams, type ReadOptions } from './read-options.ts';
import { badId, beginStreams, idAt, isStream, nameStream, replyEntry, replyId, WAITED_COUNT } from './values.ts';

const lastId =
  'ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by specifying a proper ID, or use the > ID to get new messages. The $ ID would just return an empty result set.';
const keyGone = 'UNBLOCKED the stream key no longer exists';
const groupGone = 'NOGROUP the consumer group this client was blocked on no longer exists';

interface Source {
  readonly at: number;
  readonly group: OpenGroup;
  /** Id after which the consumer's pending entries are read; undefined: read new entries. */
  readonly after: Id | undefined;
}

/** Returns the stream whose id is argument `i`, or an error text. Replies WRONGTYPE if it is no stream. */
function sourceAt(
  context: CommandContext,
  { groupAt, idsAt, keysAt }: ReadOptions,
  i: number,
): Source | string | undefined {
  const { args } = context;
  const at = i - idsAt + keysAt;
  const key = context.lookupWrite(at);
  if (key !== 0 && !isStream(context, key)) return undefined;
  const group = key === 0 ? undefined : findGroup(context, key, groupAt);
  const id = idAt(args, i);
  // The highest possible id means `>`.
  const isNew = isSign(args, i, '>') || (id !== undefined && compareIds(id, 0, ID_MAX, 0) === 0);
  const after = isNew ? undefined : id;
  if (group === undefined) return `${noKeyOrGroup(context, at, groupAt)} in XREADGROUP with GROUP option`;
  if (isSign(args, i, '$')) return lastId;
  return !isNew && after === undefined ? badId : { at, group, after };
}

/** Returns whether there are undelivered entries. */
function hasNew({ at, key, own, streams }: OpenGroup): boolean {
  const cursor = streams.seek(key, ID_MAX, true);
  return cursor.valid && compareIds(cursor.id, 0, own, at + GROUP_LAST_ID) > 0;
}

function handleReadGroup(context: CommandContext): void {
  const { args, reply } = context;
  const options = parseRead(args, true);
  if (typeof options === 'string') return reply.error(options);
  if (context.comeKey !== 0) return serveWaiting(context, options);
  const { count, idsAt } = options;
  // Keep one byte a stream, since a command may name millions. The choice of streams is made before any delivery.
  const hasSome = new Uint8Array(args.count - idsAt);
  let found = 0;
  for (let i = idsAt; i < args.count; i++) {
    const source = sourceAt(context, options, i);
    if (source === undefined) return;
    if (typeof source === 'string') return reply.error(source);
    if (source.after === undefined && !hasNew(source.group)) continue;
    hasSome[i - idsAt] = 1;
    found++;
  }
  if (found === 0) {
    if (options.blockMs < 0 || !waitForMore(context, options)) reply.nullArray();
    return;
  }
  beginStreams(context, found);
  for (let i = idsAt; i < args.count; i++)
    if (hasSome[i - idsAt] === 1)
      give(context, options, sourceAt(context, options, i) as Source, count === 0 ? Infinity : count);
}

/** Returns false if the client can't wait. */
function waitForMore(context: CommandContext, { blockMs, groupAt, idsAt, keysAt }: ReadOptions): boolean {
  if (!waitFor(context, ValueType.stream, keysAt, idsAt, blockMs)) return false;
  context.waits = { ...context.waits!, group: context.args.latin1(groupAt) };
  return true;
}

/** Serves a client whose key has changed or gone. */
function serveWaiting(context: CommandContext, options: ReadOptions): void {
  const { keyspace, reply } = context;
  const at = context.comeKey;
  const key = context.lookupWrite(at);
  if (key === 0 || keyspace.type(key) !== ValueType.stream) return reply.error(keyGone);
  const group = findGroup(context, key, options.groupAt);
  if (group === undefined) return reply.error(groupGone);
  // Entries deleted meanwhile count too, as in Redis.
  if (compareIds(group.words, group.root + LAST_ID, group.own, group.at + GROUP_LAST_ID) <= 0) {
    waitForMore(context, options);
    return;
  }
  beginStreams(context, 1);
  give(context, options, { at, group, after: undefined }, options.count === 0 ? WAITED_COUNT : options.count);
}

/** Delivers and replies the entries of one stream. */
function give(context: CommandContext, options: ReadOptions, { after, at, group }: Source, count: number): void {
  const { args, reply } = context;
  nameStream(reply, args.bytes, args.start(at), args.end(at));
  group.begin(context.db);
  const places = { key: at, group: options.groupAt, consumer: options.groupAt + 1 };
  const consumer = group.seenConsumer(context, places.consumer);
  const isPending = after !== undefined || !options.isAcknowledged;
  const given =
    after === undefined
      ? deliverNew(context, group, places, consumer, count, isPending)
      : deliverAgain(context, group, places, consumer, after, count);
  // Otherwise the entries' own commands create the consumer on replicas.
  if (given === 0 || !isPending)
    context.listener?.repeat?.([
      'XGROUP',
      'CREATECONSUMER',
      args.view(at),
      args.view(places.group),
      args.view(places.consumer),
    ]);
  if (!isPending) repeatPosition(context, group, places);
  group.end(context.db);
  context.dirty++;
}

const start = newId();

/** Returns how many. */
function deliverNew(
  context: CommandContext,
  group: OpenGroup,
  places: GroupPlaces,
  consumer: Handle,
  count: number,
  isPending: boolean,
): number {
  const { nowMs, reply } = context;
  const { at, form, key, own, root, streams, words } = group;
  const mark = reply.beginArray();
  let given = 0;
  copyId(own, at + GROUP_LAST_ID, start, 0);
  if (increment(start)) {
    group.change(() => {
      const cursor = streams.seek(key, start, false);
      for (; cursor.valid && given < count; cursor.next(), given++) {
        const { id } = cursor;
        if (own[at + GROUP_READ]! !== 0xffff_ffff && !hasGapBehind(words, root, id, 0)) addOne(own, at + GROUP_READ);
        else if (words[root + ADDED] !== 0 || words[root + ADDED + 1] !== 0)
          setDistance(words, root, id, 0, own, at + GROUP_READ);
        copyId(id, 0, own, at + GROUP_LAST_ID);
        replyEntry(reply, cursor);
        if (!isPending) continue;
        // Already pending if XGROUP SETID has moved the group back.
        let entry = form.pending.size(own, at + GROUP_PENDING) === 0 ? 0 : form.findPending(group.handle, id, 0);
        if (entry === 0) entry = form.addPending(words, root, group.handle, consumer, id, 0, nowMs, 1);
        else form.deliver(words, root, group.handle, entry, consumer, nowMs, 1);
        repeatPending(context, group, places, entry);
      }
    });
  }
  reply.endArray(mark, given);
  return given;
}

/** Delivers pending entries after an id again. Returns how many still exist. */
function deliverAgain(
  context: CommandContext,
  group: OpenGroup,
  places: GroupPlaces,
  consumer: Handle,
  after: Id,
  count: number,
): number {
  const { nowMs, reply } = context;
  const { form, key, root, streams, words } = group;
  const mark = reply.beginArray();
  let given = 0;
  let delivered = 0;
  copyId(after, 0, start, 0);
  increment(start);
  const entries = new BTreeCursor();
  form.pending.seek(form.words(consumer), form.at(consumer) + CONSUMER_PENDING, start, 0, false, entries);
  for (; entries.valid && given < count; entries.next(), given++) {
    const entry = entries.handle;
    copyId(form.words(entry), form.at(entry), start, 0);
    if (streams.has(key, start)) {
      replyEntry(reply, streams.cursor);
      form.deliver(words, root, group.handle, entry, consumer, nowMs, form.countOf(entry) + 1);
      repeatPending(context, group, places, entry);
      delivered++;
    } else {
      // The entry was deleted meanwhile.
      reply.array(2);
      replyId(reply, start, 0);
      reply.nullArray();
    }
  }
  reply.endArray(mark, given);
  return delivered;
}

function fault(args: Args): string | undefined {
  const options = parseRead(args, true);
  return typeof options === 'string' ? options : undefined;
}

const command = family({ group: 'stream', categories: ['stream'] });

export const streamReadGroupCommands: readonly CommandSpec[] = [
  command('xreadgroup', {
    usage:
      'GROUP group consumer [COUNT count] [BLOCK milliseconds] [CLAIM min-idle-time:int] [NOACK] STREAMS key... id...',
    arity: -7,
    flags: ['write', 'blocking', 'movablekeys'],
    keysFrom: pushStreams,
    keysBehind: { word: 'STREAMS', from: 4 },
    keyFlags: ['RO', 'access'],
    since: '5.0.0',
    machineVersion: 3,
    summary: 'Gives a consumer of a group new entries of streams, or those that it has not acknowledged',
    complexity: 'O(log(N)+M) a stream, with N blocks in it and M entries returned',
    waitsWhen: (args) => readWaits(args, true),
    validate: fault,
    handler: handleReadGroup,
  }),
];
