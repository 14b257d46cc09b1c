// Command XREADGROUP: new entries of a group and with CLAIM idle ones, or those that the consumer has not acknowledged.
//
// What must hold: a group's deliveries, and the consumers that wait for them, are state of the machine.
import type { Args } from '../../resp/args.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import { ValueType } from '../../store/keyspace/types.ts';
import { BTreeCursor } from '../../store/memory/btree-cursor.ts';
import { waitFor } from '../blocking.ts';
import type { CommandContext } from '../context.ts';
import { noEvents } from '../effects/events.ts';
import { byHandler } from '../effects/propagation.ts';
import { family, type CommandSpec } from '../spec.ts';
import {
  findGroup,
  type GroupPlaces,
  noKeyOrGroup,
  type OpenGroup,
  propagateConsumer,
  propagatePending,
  propagatePosition,
} from './groups.ts';
import { readingGroup } from './growth.ts';
import { claimableFromMs, idleEntries } from './idle.ts';
import { compareIds, copyId, ID_MAX, type Id, increment, newId } from './ids.ts';
import { countRead } from './lag.ts';
import { CONSUMER_PENDING, GROUP_LAST_ID, GROUP_PENDING, LAST_ID, limitDeliveries } from './layout.ts';
import { isSign, parseRead, readWaits, pushStreams, type ReadOptions, unbalanced } from './read-options.ts';
import { badId, beginStreams, countAfterWait, idAt, isStream, nameStream, replyEntry, replyId } from './values.ts';

const meaningless = (sign: string): string =>
  `ERR The ${sign} ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by specifying a proper ID, or use the > ID to get new messages. The ${sign} ID would just return an empty result set.`;
const keyGone = 'UNBLOCKED the stream key no longer exists';
const groupGone = 'NOGROUP the consumer group this client was blocked on no longer exists';

const noSource = (context: CommandContext, key: number, group: number): string =>
  `${noKeyOrGroup(context, key, group)} in XREADGROUP with GROUP option`;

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
  const key = context.lookupWriteCounted(at);
  if (key !== 0 && !isStream(context, key)) return undefined;
  const group = key === 0 ? undefined : findGroup(context, key, groupAt);
  const id = idAt(args, i);
  // The highest possible id means `>`.
  const isNew = isSign(args, i, '>') || (id !== undefined && compareIds(id, 0, ID_MAX, 0) === 0);
  const after = isNew ? undefined : id;
  if (group === undefined) return noSource(context, at, groupAt);
  if (isSign(args, i, '$')) return meaningless('$');
  if (isSign(args, i, '+') && !context.old.readLacksPlusId) return meaningless('+');
  return !isNew && after === undefined ? badId : { at, group, after };
}

/** Returns whether there are undelivered entries. */
function hasNew({ at, key, own, streams }: OpenGroup): boolean {
  const cursor = streams.seek(key, ID_MAX, true);
  return cursor.valid && compareIds(cursor.id, 0, own, at + GROUP_LAST_ID) > 0;
}

/** Part of a stream that the client gets. `entries`: new ones or its history. `claims`: idle ones before these. */
const Yield = { nothing: 0, entries: 1, claims: 2 } as const;

function handleReadGroup(context: CommandContext): void {
  const { args, nowMs, reply } = context;
  const options = parseRead(args, true, context);
  if (typeof options === 'string') return reply.error(options);
  if (context.comeKey !== 0) return serveWaiting(context, options);
  const { count, idsAt } = options;
  // Keep one byte a stream, since a command may name millions. The choice of streams is made before any delivery.
  const yields = new Uint8Array(args.count - idsAt);
  let found = 0;
  let claims = options.claimMs >= 0;
  let dueMs = Infinity;
  for (let i = idsAt; i < args.count; i++) {
    const source = sourceAt(context, options, i);
    if (source === undefined) return;
    if (typeof source === 'string') return reply.error(source);
    // Reading a history turns CLAIM off for the following streams too, as in Redis.
    claims &&= source.after === undefined;
    if (source.after === undefined && !hasNew(source.group)) {
      const fromMs = claims ? claimableFromMs(context, source.group, options.claimMs) : Infinity;
      dueMs = Math.min(dueMs, fromMs);
      if (fromMs > nowMs) continue;
    }
    yields[i - idsAt] = claims ? Yield.claims : Yield.entries;
    found++;
  }
  if (found > 0) beginStreams(context, found);
  for (let i = idsAt; i < args.count; i++) {
    const source = sourceAt(context, options, i) as Source;
    if (yields[i - idsAt] === Yield.nothing) source.group.noteAttempt(context, placesOf(options, source));
    else give(context, options, source, count === 0 ? Infinity : count, yields[i - idsAt] === Yield.claims);
  }
  if (found === 0 && (options.blockMs < 0 || !waitForMore(context, options, dueMs))) reply.nullArray();
}

const placesOf = ({ groupAt }: ReadOptions, { at }: Source): GroupPlaces => ({
  key: at,
  group: groupAt,
  consumer: groupAt + 1,
});

/** Returns false if the client can't wait. `dueMs`: the time from which it could claim an entry. */
function waitForMore(context: CommandContext, options: ReadOptions, dueMs: number): boolean {
  const { blockMs, claimMs, groupAt, idsAt, keysAt } = options;
  if (!waitFor(context, ValueType.stream, keysAt, idsAt, blockMs)) return false;
  context.waits = {
    ...context.waits!,
    group: context.args.latin1(groupAt),
    ...(claimMs < 0 ? {} : { claimMs, dueMs }),
  };
  return true;
}

/** Serves a client whose key has changed or gone, or whose time to claim may have come. */
function serveWaiting(context: CommandContext, options: ReadOptions): void {
  const { keyspace, reply } = context;
  const at = context.comeKey;
  const key = context.lookupWriteCounted(at);
  if (context.old.lostStreamUnblocksReader && (key === 0 || keyspace.type(key) !== ValueType.stream))
    return reply.error(keyGone);
  if (key !== 0 && !isStream(context, key)) return;
  const group = key === 0 ? undefined : findGroup(context, key, options.groupAt);
  if (group === undefined)
    return reply.error(key === 0 || context.hasRedis8Forms ? noSource(context, at, options.groupAt) : groupGone);
  const claims = options.claimMs >= 0;
  const isBehind =
    compareIds(group.words, group.root + LAST_ID, group.own, group.at + GROUP_LAST_ID) > 0 &&
    (context.old.deletedEntriesWakeReader || hasNew(group));
  const dueMs = isBehind ? 0 : claims ? claimableFromMs(context, group, options.claimMs) : Infinity;
  if (dueMs > context.nowMs) {
    waitForMore(context, options, dueMs);
    return;
  }
  beginStreams(context, 1);
  give(context, options, { at, group, after: undefined }, countAfterWait(context, options.count), claims);
}

/** Consumer that gets entries of one stream. */
interface Receiver {
  readonly group: OpenGroup;
  readonly places: GroupPlaces;
  readonly consumer: Handle;
}

const NO_ENTRIES = new Uint32Array(0);

/** Delivers and replies the entries of one stream. */
function give(context: CommandContext, options: ReadOptions, source: Source, count: number, claims: boolean): void {
  const { args, reply } = context;
  const { after, at, group } = source;
  nameStream(reply, args.bytes, args.start(at), args.end(at));
  group.begin(context.db);
  const places = placesOf(options, source);
  const idle = claims ? idleEntries(context, group, context.nowMs - options.claimMs, count) : NO_ENTRIES;
  const isPending = after !== undefined || !options.isAcknowledged;
  const isActive = idle.length > 0 || (after === undefined && isPending);
  const receiver = { group, places, consumer: group.seenConsumer(context, places.consumer, isActive) };
  let given: number;
  if (after === undefined) {
    const arrayAt = reply.beginArray();
    for (const entry of idle) claim(context, receiver, entry);
    given = idle.length + deliverNew(context, receiver, count - idle.length, isPending, claims);
    reply.endArray(arrayAt, given);
  } else given = deliverAgain(context, receiver, after, count);
  // Otherwise the entries' own commands create the consumer on replicas.
  if (given === 0 || !isPending) propagateConsumer(context, places);
  if (after === undefined) propagatePosition(context, group, places);
  group.end(context);
  if (after === undefined) context.dirty++;
}

const start = newId();

/** Replies an idle entry, with its idle time and earlier deliveries, and delivers it. */
function claim(context: CommandContext, receiver: Receiver, entry: Handle): void {
  const { nowMs, reply } = context;
  const { form, key, streams } = receiver.group;
  copyId(form.words(entry), form.at(entry), start, 0);
  replyEntry(reply, streams.seek(key, start, false), 2);
  reply.integer(nowMs - form.timeOf(entry));
  reply.bigInteger(form.countOf(entry));
  redeliver(context, receiver, entry);
}

function redeliver(context: CommandContext, { group, places, consumer }: Receiver, entry: Handle): void {
  const count = limitDeliveries(group.form.countOf(entry) + 1n, context.old);
  group.form.deliver(group.words, group.root, group.handle, entry, consumer, context.nowMs, count);
  propagatePending(context, group, places, entry);
}

/** Returns how many. `claims`: entries have the form of claimed ones, with zeros for idle time and deliveries. */
function deliverNew(
  context: CommandContext,
  { group, places, consumer }: Receiver,
  count: number,
  isPending: boolean,
  claims: boolean,
): number {
  const { nowMs, reply } = context;
  const { at, form, key, own, root, streams, words } = group;
  let given = 0;
  copyId(own, at + GROUP_LAST_ID, start, 0);
  if (increment(start)) {
    group.change(() => {
      const cursor = streams.seek(key, start, false);
      for (; cursor.valid && given < count; cursor.next(), given++) {
        const { id } = cursor;
        countRead(group, id, context.old);
        copyId(id, 0, own, at + GROUP_LAST_ID);
        replyEntry(reply, cursor, claims ? 2 : 0);
        if (claims) {
          reply.integer(0);
          reply.integer(0);
        }
        if (!isPending) continue;
        // Already pending if XGROUP SETID has moved the group back.
        let entry = form.pending.size(own, at + GROUP_PENDING) === 0 ? 0 : form.findPending(group.handle, id, 0);
        if (entry === 0) entry = form.addPending(words, root, group.handle, consumer, id, 0, nowMs, 1n);
        else form.deliver(words, root, group.handle, entry, consumer, nowMs, 1n);
        propagatePending(context, group, places, entry);
      }
    });
  }
  return given;
}

/** Delivers pending entries after an id again. Returns how many still exist. */
function deliverAgain(context: CommandContext, receiver: Receiver, after: Id, count: number): number {
  const { reply } = context;
  const { consumer, group } = receiver;
  const { form, key, streams } = group;
  const arrayAt = reply.beginArray();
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
      redeliver(context, receiver, entry);
      delivered++;
    } else {
      // The entry was deleted meanwhile.
      reply.array(2);
      replyId(reply, start, 0);
      reply.nullArray();
    }
  }
  reply.endArray(arrayAt, given);
  return delivered;
}

function error(args: Args): string | undefined {
  const options = parseRead(args, true);
  // The handler words that error, since the gate does not know the forms.
  return typeof options === 'string' && options !== unbalanced ? options : undefined;
}

const command = family({ group: 'stream', categories: ['stream'] });

export const streamReadGroupCommands: readonly CommandSpec[] = [
  command('xreadgroup', {
    usage:
      'GROUP group consumer [COUNT count] [BLOCK milliseconds] [CLAIM min-idle-time:int] [NOACK] STREAMS key... id...',
    arity: -7,
    flags: ['write', 'blocking', 'movablekeys'],
    keysFrom: pushStreams,
    keysBehind: { keyword: 'STREAMS', from: 4 },
    keyFlags: ['RO', 'access'],
    since: '5.0.0',
    summary: 'Gives a consumer of a group new entries of streams, or those that it has not acknowledged',
    complexity: 'O(log(N)+M) a stream, with N blocks in it and M entries returned',
    waitsWhen: (args) => readWaits(args, true),
    validate: error,
    grows: readingGroup,
    propagates: byHandler,
    events: noEvents,
    handler: handleReadGroup,
  }),
];
