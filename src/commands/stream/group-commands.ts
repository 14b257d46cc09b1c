// Commands XGROUP, XACK and XPENDING.
import type { Args } from '../../resp/args.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import { BTreeCursor } from '../../store/memory/btree-cursor.ts';
import { integerClamped, printed } from '../arguments.ts';
import { Steps } from '../common/visits.ts';
import { replyHelp, replyUnknownSubcommand } from '../connection/commands.ts';
import type { CommandContext } from '../context.ts';
import { eventThenDel, noEvents } from '../effects/events.ts';
import { asSent, byHandler, argList } from '../effects/propagation.ts';
import { Errors } from '../errors.ts';
import { family, ONE_KEY, type CommandSpec } from '../spec.ts';
import { claimCommands } from './claim.ts';
import { findGroup, noKeyOrGroup, noSuchGroup, type OpenGroup, propagateConsumer } from './groups.ts';
import { addingRecord } from './growth.ts';
import { compareIds, copyId, type Id, newId, parseId } from './ids.ts';
import {
  ADDED,
  bigintAt,
  CONSUMER_PENDING,
  GROUP_CONSUMERS,
  GROUP_LAST_ID,
  GROUP_PENDING,
  GROUP_READ,
  LAST_ID,
  setBigint,
} from './layout.ts';
import { isSign } from './read-options.ts';
import { releaseCommands } from './release.ts';
import { badId, boundAt, idAt, idsAt, isStream, replyId, streamsOf } from './values.ts';

const noStream =
  'ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM option to create an empty stream automatically.';
const badRead = 'ERR value for ENTRIESREAD must be positive or -1';

/** Error for a subcommand with wrong arguments. */
export const subcommandSyntax = (args: Args): string =>
  `ERR unknown subcommand or wrong number of arguments for '${printed(args, 1).slice(0, 128)}'. Try ${printed(args, 0).toUpperCase()} HELP.`;

interface GroupOptions {
  createsStream: boolean;
  read: bigint;
}

/** Parses the options after the id of XGROUP CREATE and SETID. Returns errors as text. */
function parseOptions(args: Args, isCreate: boolean): GroupOptions | string {
  const options: GroupOptions = { createsStream: false, read: -1n };
  for (let i = 5; i < args.count; i++) {
    if (isCreate && args.is(i, 'MKSTREAM')) options.createsStream = true;
    else if (args.is(i, 'ENTRIESREAD') && i + 1 < args.count) {
      const read = args.integer64(++i);
      if (read === undefined) return Errors.notInteger;
      if (read < -1n) return badRead;
      options.read = read;
    } else return subcommandSyntax(args);
  }
  return options;
}

/** Returns the subcommand's stream. `mayLack`: returns 0 for a missing key instead of replying an error. */
function streamOf(context: CommandContext, mayLack: boolean): Handle | undefined {
  const key = context.lookupWrite(2);
  if (key !== 0) return isStream(context, key) ? key : undefined;
  if (mayLack) return 0;
  context.reply.error(noStream);
  return undefined;
}

/** Returns the subcommand's group. Replies an error if there is none. */
function groupOf(context: CommandContext): OpenGroup | undefined {
  const key = streamOf(context, false);
  if (key === undefined) return undefined;
  const group = findGroup(context, key, 3);
  if (group === undefined) context.reply.error(noSuchGroup(context, 2, 3));
  return group;
}

/** Moves the group. It can't have read more than was added, but another cluster's count is taken as it is. */
function setGroup(context: CommandContext, group: OpenGroup, id: Id, read: bigint): void {
  const added = bigintAt(group.words, group.root + ADDED);
  const isCapped = read > added && !context.old.entriesReadMayExceedAdded && !context.isFromCluster;
  group.change(() => {
    copyId(id, 0, group.own, group.at + GROUP_LAST_ID);
    setBigint(group.own, group.at + GROUP_READ, isCapped ? added : read);
  });
  if (!isCapped) return;
  const sent = argList(context.args, 0);
  const capped = sent.map((arg, i) => (i > 5 && context.args.is(i - 1, 'ENTRIESREAD') ? String(added) : arg));
  context.effects?.addFor(context, group.key, capped);
}

function lastIdOf({ keyspace }: CommandContext, key: Handle): Id {
  const id = newId();
  const streams = streamsOf(keyspace);
  if (key !== 0) copyId(streams.words(key), streams.root(key) + LAST_ID, id, 0);
  return id;
}

function handleCreate(context: CommandContext): void {
  const { args, db, keyspace, reply } = context;
  const options = parseOptions(args, true);
  if (typeof options === 'string') return reply.error(options);
  const key = streamOf(context, options.createsStream);
  if (key === undefined) return;
  if (args.count > 8) return reply.error(subcommandSyntax(args));
  const id = isSign(args, 4, '$') ? lastIdOf(context, key) : idAt(args, 4);
  if (id === undefined) return reply.error(badId);
  if (key !== 0 && findGroup(context, key, 3) !== undefined)
    return reply.error('BUSYGROUP Consumer Group name already exists');
  const streams = streamsOf(keyspace);
  let h = key;
  if (key === 0) h = streams.createAs(db, args, 2, context.settings);
  else streams.begin(db, key);
  streams.form.groups.addGroup(streams.words(h), streams.root(h), args.bytes, args.start(3), args.end(3));
  setGroup(context, findGroup(context, h, 3)!, id, options.read);
  if (key === 0) streams.end(db, h);
  else streams.endUnwatched(db, h);
  context.dirty++;
  reply.ok();
}

function handleSetId(context: CommandContext): void {
  const { args, db, reply } = context;
  const options = parseOptions(args, false);
  if (typeof options === 'string') return reply.error(options);
  const group = groupOf(context);
  if (group === undefined) return;
  if (args.count !== 5 && args.count !== 7) return reply.error(subcommandSyntax(args));
  let id = newId();
  if (isSign(args, 4, '$')) id = lastIdOf(context, group.key);
  else if (!parseId(args.bytes, args.start(4), args.end(4), id, false, false)) return reply.error(badId);
  group.begin(db);
  setGroup(context, group, id, options.read);
  group.end(context);
  context.dirty++;
  reply.ok();
}

function handleDestroy(context: CommandContext): void {
  const { db, reply } = context;
  const key = streamOf(context, false);
  if (key === undefined) return;
  const group = findGroup(context, key, 3);
  if (group === undefined) return reply.integer(0);
  group.begin(db);
  group.streams.cutGroup(group.handle);
  group.end(context);
  context.dirty++;
  reply.integer(1);
}

function handleCreateConsumer(context: CommandContext): void {
  const { db, reply } = context;
  const group = groupOf(context);
  if (group === undefined) return;
  if (group.findConsumer(context, 4) !== 0) return reply.integer(0);
  group.begin(db);
  group.seenConsumer(context, 4, false);
  propagateConsumer(context, { key: 2, group: 3, consumer: 4 });
  group.end(context);
  reply.integer(1);
}

function handleDeleteConsumer(context: CommandContext): void {
  const { db, reply } = context;
  const group = groupOf(context);
  if (group === undefined) return;
  const consumer = group.findConsumer(context, 4);
  if (consumer === 0) return reply.integer(0);
  const { form } = group;
  const pending = form.pending.size(form.words(consumer), form.at(consumer) + CONSUMER_PENDING);
  context.visit(pending * 2 * Steps.change);
  group.begin(db);
  form.removeConsumer(group.words, group.root, group.handle, consumer);
  group.end(context);
  context.dirty++;
  reply.integer(pending);
}

function handleAck(context: CommandContext): void {
  const { args, db, reply } = context;
  const key = context.lookupWriteCounted(1);
  if (key !== 0 && !isStream(context, key)) return;
  const group = key === 0 ? undefined : findGroup(context, key, 2);
  if (group === undefined) return reply.integer(0);
  const ids = idsAt(args, 3);
  if (ids === undefined) return reply.error(badId);
  let acknowledged = 0;
  for (const id of ids) {
    const entry = group.form.findPending(group.handle, id, 0);
    if (entry === 0) continue;
    group.begin(db);
    group.form.removePending(group.words, group.root, group.handle, entry);
    acknowledged++;
  }
  group.end(context);
  context.dirty += acknowledged;
  reply.integer(acknowledged);
}

interface PendingRange {
  readonly start: Id;
  readonly end: Id;
  readonly count: number;
  readonly idleMs: number;
  /** Position of the consumer; 0: all. */
  readonly consumerAt: number;
}

/** Returns undefined if no range is given, and errors as text. */
function parsePending(args: Args): PendingRange | string | undefined {
  if (args.count === 3) return undefined;
  if (args.count < 6 || args.count > 9) return Errors.syntax;
  const hasIdle = args.is(3, 'IDLE');
  const idleMs = hasIdle ? integerClamped(args, 4) : 0;
  if (Number.isNaN(idleMs)) return Errors.notInteger;
  if (hasIdle && args.count < 8) return Errors.syntax;
  const at = hasIdle ? 5 : 3;
  const count = integerClamped(args, at + 2);
  if (Number.isNaN(count)) return Errors.notInteger;
  const start = boundAt(args, at, false);
  if (typeof start === 'string') return start;
  const end = boundAt(args, at + 1, true);
  if (typeof end === 'string') return end;
  return { start, end, count, idleMs, consumerAt: at + 3 < args.count ? at + 3 : 0 };
}

function handlePending(context: CommandContext): void {
  const { args, reply } = context;
  const range = parsePending(args);
  if (typeof range === 'string') return reply.error(range);
  const key = context.lookupRead(1);
  if (key !== 0 && !isStream(context, key)) return;
  const group = key === 0 ? undefined : findGroup(context, key, 2);
  if (group === undefined) return reply.error(noKeyOrGroup(context, 1, 2));
  if (range === undefined) summarize(context, group);
  else listPending(context, group, range);
}

function summarize({ reply }: CommandContext, { at, form, own }: OpenGroup): void {
  const size = form.pending.size(own, at + GROUP_PENDING);
  reply.array(4);
  reply.integer(size);
  if (size === 0) {
    reply.null();
    reply.null();
    return reply.nullArray();
  }
  const cursor = new BTreeCursor();
  for (const rank of [0, size - 1]) {
    form.pending.seekRank(own, at + GROUP_PENDING, rank, cursor);
    replyId(reply, form.words(cursor.handle), form.at(cursor.handle));
  }
  const arrayAt = reply.beginArray();
  let consumers = 0;
  for (form.consumers.seekRank(own, at + GROUP_CONSUMERS, 0, cursor); cursor.valid; cursor.next()) {
    const pending = form.pending.size(form.words(cursor.handle), form.at(cursor.handle) + CONSUMER_PENDING);
    if (pending === 0) continue;
    reply.array(2);
    form.replyConsumer(reply, cursor.handle);
    reply.bulkInteger(pending);
    consumers++;
  }
  reply.endArray(arrayAt, consumers);
}

function listPending(
  context: CommandContext,
  group: OpenGroup,
  { consumerAt, count, end, idleMs, start }: PendingRange,
): void {
  const { nowMs, reply } = context;
  const { form } = group;
  const consumer = consumerAt === 0 ? 0 : group.findConsumer(context, consumerAt);
  if (consumerAt !== 0 && consumer === 0) return reply.array(0);
  const owner = consumer === 0 ? group.handle : consumer;
  const arrayAt = reply.beginArray();
  let listed = 0;
  const cursor = new BTreeCursor();
  form.pending.seek(
    form.words(owner),
    form.at(owner) + (consumer === 0 ? GROUP_PENDING : CONSUMER_PENDING),
    start,
    0,
    false,
    cursor,
  );
  for (; cursor.valid && listed < count; cursor.next()) {
    const entry = cursor.handle;
    if (compareIds(form.words(entry), form.at(entry), end, 0) > 0) break;
    context.visit(Steps.element);
    const idle = nowMs - form.timeOf(entry);
    const isReleased = form.consumerOf(entry) === 0;
    if (idleMs !== 0 && idle < idleMs && !isReleased) continue;
    reply.array(4);
    replyId(reply, form.words(entry), form.at(entry));
    form.replyConsumer(reply, form.consumerOf(entry));
    reply.integer(isReleased ? -1 : Math.max(0, idle));
    reply.bigInteger(form.countOf(entry));
    listed++;
  }
  reply.endArray(arrayAt, listed);
}

const HELP = [
  'CREATE <key> <groupname> <id|$> [option]',
  '    Make a group that begins behind this entry. Options are:',
  '    * MKSTREAM',
  '      Make the stream too, if there is none.',
  '    * ENTRIESREAD entries_read',
  '      How many entries the group counts as read.',
  'CREATECONSUMER <key> <groupname> <consumer>',
  '    Make a consumer of the group.',
  'DELCONSUMER <key> <groupname> <consumer>',
  '    Delete a consumer, and what is pending for it.',
  'DESTROY <key> <groupname>',
  '    Delete a group.',
  'SETID <key> <groupname> <id|$> [ENTRIESREAD entries_read]',
  '    Have the group go on behind this entry.',
];

const command = family({ group: 'stream', categories: ['stream'], since: '5.0.0' });

export const streamGroupCommands: readonly CommandSpec[] = [
  command('xgroup', {
    arity: -2,
    categories: [],
    summary: 'Commands about the groups of a stream',
    complexity: 'Depends on subcommand.',
    outsideLog: { concerns: 'connection', catchesUp: false },
    handler: replyUnknownSubcommand,
    subcommands: [
      command('create', {
        usage: 'key group (id|$) [MKSTREAM] [ENTRIESREAD entries-read:int]',
        arity: -5,
        flags: ['write', 'denyoom'],
        keys: { first: 2, last: 2, step: 1 },
        keyFlags: ['RW', 'insert'],
        summary: 'Makes a group',
        grows: addingRecord,
        propagates: asSent,
        events: eventThenDel('t', 'xgroup-create'),
        handler: handleCreate,
      }),
      command('createconsumer', {
        usage: 'key group consumer',
        arity: 5,
        flags: ['write', 'denyoom'],
        keys: { first: 2, last: 2, step: 1 },
        keyFlags: ['RW', 'insert'],
        since: '6.2.0',
        summary: 'Makes a consumer of a group',
        grows: addingRecord,
        propagates: byHandler,
        events: noEvents,
        handler: handleCreateConsumer,
      }),
      command('delconsumer', {
        usage: 'key group consumer',
        arity: 5,
        flags: ['write'],
        keys: { first: 2, last: 2, step: 1 },
        keyFlags: ['RW', 'delete'],
        summary: 'Deletes a consumer of a group',
        complexity: 'O(N*log(M)) with N entries pending for the consumer and M for the group',
        grows: 'never',
        propagates: asSent,
        events: eventThenDel('t', 'xgroup-delconsumer'),
        handler: handleDeleteConsumer,
      }),
      command('destroy', {
        usage: 'key group',
        arity: 4,
        flags: ['write'],
        keys: { first: 2, last: 2, step: 1 },
        keyFlags: ['RW', 'delete'],
        summary: 'Deletes a group',
        complexity: 'O(N) with N consumers in it',
        grows: 'never',
        propagates: asSent,
        events: eventThenDel('t', 'xgroup-destroy'),
        handler: handleDestroy,
      }),
      command('help', {
        arity: 2,
        flags: ['loading', 'stale'],
        summary: 'The subcommands of XGROUP',
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: ({ reply }) => replyHelp(reply, 'xgroup', HELP),
      }),
      command('setid', {
        usage: 'key group (id|$) [ENTRIESREAD entries-read:int]',
        arity: -5,
        flags: ['write'],
        keys: { first: 2, last: 2, step: 1 },
        keyFlags: ['RW', 'update'],
        summary: 'Sets where a group goes on',
        grows: 'never',
        propagates: asSent,
        events: eventThenDel('t', 'xgroup-setid'),
        handler: handleSetId,
      }),
    ],
  }),
  command('xack', {
    usage: 'key group id...',
    arity: -4,
    flags: ['write', 'fast'],
    keys: ONE_KEY,
    keyFlags: ['RW', 'update'],
    summary: 'Says that entries are dealt with: they are pending no more',
    complexity: 'O(log(N)) an id, with N entries pending',
    grows: 'never',
    propagates: asSent,
    events: noEvents,
    handler: handleAck,
  }),
  command('xpending', {
    usage: 'key group [[IDLE min-idle-time:int] start end count [consumer]]',
    arity: -3,
    flags: ['readonly'],
    keys: ONE_KEY,
    keyFlags: ['RO', 'access'],
    summary: 'The entries that were delivered and not acknowledged',
    complexity: 'O(log(N)+M) with N entries pending and M looked at',
    handler: handlePending,
  }),
  ...claimCommands,
  ...releaseCommands,
];
