// Command XINFO.
import type { Args } from '../../resp/args.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import { BTreeCursor } from '../../store/memory/btree-cursor.ts';
import { integerClamped } from '../arguments.ts';
import { replyHelp, replyUnknownSubcommand } from '../connection/commands.ts';
import type { CommandContext } from '../context.ts';
import { Errors } from '../errors.ts';
import { family, NO_KEYS, type CommandSpec } from '../spec.ts';
import { subcommandSyntax } from './group-commands.ts';
import { findGroup, noSuchGroup } from './groups.ts';
import { ID_MAX, ID_MIN } from './ids.ts';
import { type GroupNumbers, lagOf } from './lag.ts';
import {
  ADDED,
  bigintAt,
  BLOCKS,
  CONSUMER_PENDING,
  DELETED_ID,
  FIRST_ID,
  GROUP_CONSUMERS,
  GROUP_LAST_ID,
  GROUP_PENDING,
  GROUP_READ,
  GROUP_WORDS,
  GROUPS,
  IDMP_ADDED,
  IDMP_DUPLICATES,
  LAST_ID,
  NEVER,
  PRODUCERS,
  RECEIPTS,
} from './layout.ts';
import { isStream, replyEntry, replyId, replyNumber, replyRange, streamsOf } from './values.ts';

const COUNT_DEFAULT = 10;
/** Blocks for which `radix-tree-nodes` counts one node. Logs replay by this, so it stays if the tree changes. */
const BLOCKS_PER_NODE = 40;

/** Returns the stream at argument 2. Replies an error if there is none. */
function streamOf(context: CommandContext): Handle | undefined {
  const key = context.lookupRead(2);
  if (key !== 0) return isStream(context, key) ? key : undefined;
  context.reply.error(Errors.noSuchKey);
  return undefined;
}

function handleConsumers(context: CommandContext): void {
  const { nowMs, reply } = context;
  const key = streamOf(context);
  if (key === undefined) return;
  const group = findGroup(context, key, 3);
  if (group === undefined) return reply.error(noSuchGroup(context, 2, 3));
  const { at, form, own } = group;
  const hasActiveTime = !context.old.consumersLackActiveTime;
  const cursor = new BTreeCursor();
  reply.array(form.consumers.size(own, at + GROUP_CONSUMERS));
  for (form.consumers.seekRank(own, at + GROUP_CONSUMERS, 0, cursor); cursor.valid; cursor.next()) {
    const words = form.words(cursor.handle);
    const consumer = form.at(cursor.handle);
    reply.map(hasActiveTime ? 4 : 3);
    reply.bulkText('name');
    form.replyConsumer(reply, cursor.handle);
    reply.bulkText('pending');
    reply.integer(form.pending.size(words, consumer + CONSUMER_PENDING));
    reply.bulkText('idle');
    reply.integer(Math.max(0, nowMs - form.seenMsOf(cursor.handle)));
    if (!hasActiveTime) continue;
    const activeMs = form.activeMsOf(cursor.handle);
    reply.bulkText('inactive');
    reply.integer(activeMs === NEVER ? NEVER : Math.max(0, nowMs - activeMs));
  }
}

/** Replies the number of unread entries; null: unknown. */
function replyLag({ old, reply }: CommandContext, group: GroupNumbers): void {
  const lag = lagOf(group, old);
  if (lag === undefined) reply.null();
  else reply.bigInteger(lag);
}

function replyRead({ reply }: CommandContext, own: Uint32Array, at: number): void {
  if (bigintAt(own, at + GROUP_READ) === -1n) reply.null();
  else replyNumber(reply, own, at + GROUP_READ);
}

function handleGroups(context: CommandContext): void {
  const { keyspace, reply } = context;
  const key = streamOf(context);
  if (key === undefined) return;
  const streams = streamsOf(keyspace);
  const form = streams.form.groups;
  const words = streams.words(key);
  const root = streams.root(key);
  const cursor = new BTreeCursor();
  reply.array(form.names.size(words, root + GROUPS));
  for (form.names.seekRank(words, root + GROUPS, 0, cursor); cursor.valid; cursor.next()) {
    const own = form.words(cursor.handle);
    const at = form.at(cursor.handle);
    reply.map(6);
    reply.bulkText('name');
    form.replyName(reply, cursor.handle, GROUP_WORDS);
    reply.bulkText('consumers');
    reply.integer(form.consumers.size(own, at + GROUP_CONSUMERS));
    reply.bulkText('pending');
    reply.integer(form.pending.size(own, at + GROUP_PENDING));
    reply.bulkText('last-delivered-id');
    replyId(reply, own, at + GROUP_LAST_ID);
    reply.bulkText('entries-read');
    replyRead(context, own, at);
    reply.bulkText('lag');
    replyLag(context, { words, root, own, at });
  }
}

/** Returns how many items XINFO STREAM FULL lists; 0: without FULL. Returns errors as text. */
function parseFull(args: Args): number | string {
  if (args.count === 3) return 0;
  if ((args.count !== 4 && args.count !== 6) || !args.is(3, 'FULL')) return subcommandSyntax(args);
  if (args.count === 4) return COUNT_DEFAULT;
  if (!args.is(4, 'COUNT')) return subcommandSyntax(args);
  const count = integerClamped(args, 5);
  if (Number.isNaN(count)) return Errors.notInteger;
  return count === 0 ? Infinity : count < 0 ? COUNT_DEFAULT : count;
}

function handleStream(context: CommandContext): void {
  const { args, keyspace, reply } = context;
  const key = streamOf(context);
  if (key === undefined) return;
  const count = parseFull(args);
  if (typeof count === 'string') return reply.error(count);
  const streams = streamsOf(keyspace);
  const words = streams.words(key);
  const root = streams.root(key);
  // In the old forms, only a stream that uses what Redis 8.6 or 8.8 added has their fields: some clients refuse fields
  // that they don't know.
  const isOfRedis8 =
    context.hasRedis8Forms ||
    streams.form.producers.isUsed(words, root) ||
    (count > 0 && streams.form.groups.hasReleased(words, root));
  reply.map((count === 0 ? 10 : 9) + (isOfRedis8 ? 6 : 0));
  reply.bulkText('length');
  reply.integer(streams.count(key));
  reply.bulkText('radix-tree-keys');
  const blocks = streams.form.blocks.size(words, root + BLOCKS);
  reply.integer(blocks);
  reply.bulkText('radix-tree-nodes');
  // The real number depends on the tree's history, and a script or HOLDFAST ONCE may store the reply.
  if (context.old.xinfoCountsTreeNodes) reply.integer(streams.form.blocks.nodes(words, root + BLOCKS));
  else reply.integer(Math.ceil(blocks / BLOCKS_PER_NODE));
  reply.bulkText('last-generated-id');
  replyId(reply, words, root + LAST_ID);
  reply.bulkText('max-deleted-entry-id');
  replyId(reply, words, root + DELETED_ID);
  reply.bulkText('entries-added');
  replyNumber(reply, words, root + ADDED);
  reply.bulkText('recorded-first-entry-id');
  replyId(reply, words, root + FIRST_ID);
  if (isOfRedis8) replyProducers(context, words, root);
  if (count === 0) return replyEnds(context, key);
  reply.bulkText('entries');
  replyRange(context, key, ID_MIN, ID_MAX, count, false);
  reply.bulkText('groups');
  replyGroupsFully(context, key, count, isOfRedis8);
}

function replyProducers({ keyspace, reply }: CommandContext, words: Uint32Array, root: number): void {
  const form = streamsOf(keyspace).form.producers;
  reply.bulkText('idmp-duration');
  reply.integer(form.seconds(words, root));
  reply.bulkText('idmp-maxsize');
  reply.integer(form.size(words, root));
  reply.bulkText('pids-tracked');
  reply.integer(form.producers.size(words, root + PRODUCERS));
  reply.bulkText('iids-tracked');
  reply.integer(form.receipts.size(words, root + RECEIPTS));
  reply.bulkText('iids-added');
  replyNumber(reply, words, root + IDMP_ADDED);
  reply.bulkText('iids-duplicates');
  replyNumber(reply, words, root + IDMP_DUPLICATES);
}

function replyEnds({ keyspace, reply }: CommandContext, key: Handle): void {
  const streams = streamsOf(keyspace);
  reply.bulkText('groups');
  reply.integer(streams.form.groups.names.size(streams.words(key), streams.root(key) + GROUPS));
  for (const isLast of [false, true]) {
    reply.bulkText(isLast ? 'last-entry' : 'first-entry');
    const cursor = streams.seek(key, isLast ? ID_MAX : ID_MIN, isLast);
    if (cursor.valid) replyEntry(reply, cursor);
    else reply.null();
  }
}

function replyGroupsFully(context: CommandContext, key: Handle, count: number, isOfRedis8: boolean): void {
  const { keyspace, reply } = context;
  const streams = streamsOf(keyspace);
  const form = streams.form.groups;
  const words = streams.words(key);
  const root = streams.root(key);
  const cursor = new BTreeCursor();
  reply.array(form.names.size(words, root + GROUPS));
  for (form.names.seekRank(words, root + GROUPS, 0, cursor); cursor.valid; cursor.next()) {
    const own = form.words(cursor.handle);
    const at = form.at(cursor.handle);
    reply.map(isOfRedis8 ? 8 : 7);
    reply.bulkText('name');
    form.replyName(reply, cursor.handle, GROUP_WORDS);
    reply.bulkText('last-delivered-id');
    replyId(reply, own, at + GROUP_LAST_ID);
    reply.bulkText('entries-read');
    replyRead(context, own, at);
    reply.bulkText('lag');
    replyLag(context, { words, root, own, at });
    reply.bulkText('pel-count');
    reply.integer(form.pending.size(own, at + GROUP_PENDING));
    if (isOfRedis8) {
      reply.bulkText('nacked-count');
      reply.integer(form.releasedCount(cursor.handle));
    }
    reply.bulkText('pending');
    replyPending(context, own, at + GROUP_PENDING, count, true);
    reply.bulkText('consumers');
    replyConsumersFully(context, own, at, count);
  }
}

function replyConsumersFully(context: CommandContext, own: Uint32Array, at: number, count: number): void {
  const { keyspace, reply } = context;
  const form = streamsOf(keyspace).form.groups;
  const hasActiveTime = !context.old.consumersLackActiveTime;
  const cursor = new BTreeCursor();
  reply.array(form.consumers.size(own, at + GROUP_CONSUMERS));
  for (form.consumers.seekRank(own, at + GROUP_CONSUMERS, 0, cursor); cursor.valid; cursor.next()) {
    const words = form.words(cursor.handle);
    const consumer = form.at(cursor.handle);
    reply.map(hasActiveTime ? 5 : 4);
    reply.bulkText('name');
    form.replyConsumer(reply, cursor.handle);
    reply.bulkText('seen-time');
    reply.integer(form.seenMsOf(cursor.handle));
    if (hasActiveTime) {
      reply.bulkText('active-time');
      reply.integer(form.activeMsOf(cursor.handle));
    }
    reply.bulkText('pel-count');
    reply.integer(form.pending.size(words, consumer + CONSUMER_PENDING));
    reply.bulkText('pending');
    replyPending(context, words, consumer + CONSUMER_PENDING, count, false);
  }
}

/** Replies a tree's first pending entries. */
function replyPending(
  { keyspace, reply }: CommandContext,
  words: Uint32Array,
  at: number,
  count: number,
  withConsumer: boolean,
): void {
  const form = streamsOf(keyspace).form.groups;
  const cursor = new BTreeCursor();
  reply.array(Math.min(count, form.pending.size(words, at)));
  form.pending.seekRank(words, at, 0, cursor);
  for (let left = count; cursor.valid && left > 0; cursor.next(), left--) {
    const entry = cursor.handle;
    reply.array(withConsumer ? 4 : 3);
    replyId(reply, form.words(entry), form.at(entry));
    if (withConsumer) form.replyConsumer(reply, form.consumerOf(entry));
    reply.integer(form.timeOf(entry));
    reply.bigInteger(form.countOf(entry));
  }
}

const HELP = [
  'CONSUMERS <key> <groupname>',
  '    The consumers of a group.',
  'GROUPS <key>',
  '    The groups of a stream.',
  'STREAM <key> [FULL [COUNT <count>]',
  '    What there is to know of a stream, with FULL its groups and the first entries too.',
];

const command = family({
  group: 'stream',
  categories: ['stream'],
  keys: { first: 2, last: 2, step: 1 },
  since: '5.0.0',
});

export const streamInfoCommands: readonly CommandSpec[] = [
  command('xinfo', {
    arity: -2,
    keys: NO_KEYS,
    categories: [],
    summary: 'Commands that say what a stream is made of',
    complexity: 'Depends on subcommand.',
    outsideLog: { concerns: 'connection', catchesUp: false },
    handler: replyUnknownSubcommand,
    subcommands: [
      command('consumers', {
        usage: 'key group',
        arity: 4,
        flags: ['readonly'],
        keyFlags: ['RO', 'access'],
        summary: 'The consumers of a group',
        complexity: 'O(N) with N consumers',
        handler: handleConsumers,
      }),
      command('groups', {
        usage: 'key',
        arity: 3,
        flags: ['readonly'],
        keyFlags: ['RO', 'access'],
        summary: 'The groups of a stream',
        complexity: 'O(N) with N groups',
        handler: handleGroups,
      }),
      command('help', {
        arity: 2,
        flags: ['loading', 'stale'],
        keys: NO_KEYS,
        summary: 'The subcommands of XINFO',
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: ({ reply }) => replyHelp(reply, 'xinfo', HELP),
      }),
      command('stream', {
        usage: 'key [FULL [COUNT count]]',
        arity: -3,
        flags: ['readonly'],
        keyFlags: ['RO', 'access'],
        summary: 'What there is to know of a stream',
        complexity: 'O(1), and O(N) with FULL, which returns N entries',
        handler: handleStream,
      }),
    ],
  }),
];
