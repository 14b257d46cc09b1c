// Commands that add, read and delete entries.
import type { Args } from '../../resp/args.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import { integerClamped } from '../arguments.ts';
import { refusesLength } from '../common/longest.ts';
import type { CommandContext } from '../context.ts';
import { Audience, type Arg } from '../effects/effects.ts';
import { eventThenDel } from '../effects/events.ts';
import { asSent, byHandler, argList } from '../effects/propagation.ts';
import { Errors, wrongArity } from '../errors.ts';
import { family, ONE_KEY, type CommandSpec } from '../spec.ts';
import { streamDeleteCommands } from './delete.ts';
import { streamGroupCommands } from './group-commands.ts';
import { capEntriesRead } from './groups.ts';
import { addingEntry } from './growth.ts';
import { idempotenceCommands, identityOf, refusesDuplicate, remember } from './idempotence.ts';
import {
  compareIds,
  copyId,
  ID_MAX,
  ID_MIN,
  type Id,
  IdForm,
  increment,
  isZeroId,
  newId,
  setMilliseconds,
} from './ids.ts';
import { streamInfoCommands } from './info.ts';
import { ADDED, bigintAt, DELETED_ID, STREAM_ENTRY_BYTES_MAX, LAST_ID, setBigint } from './layout.ts';
import { streamReadCommands } from './read.ts';
import { entryBytes } from './streams.ts';
import { trimByPolicy, trimKeepingReferences } from './trim.ts';
import { type Dialect, OF_CLIENT, OF_IMPORT, parseTrimOptions, trimOf, type TrimOptions } from './trim-options.ts';
import {
  badId,
  boundAt,
  endUnchanged,
  idAt,
  idsAt,
  idText,
  isStream,
  replyId,
  replyRange,
  streamsOf,
  tooLarge,
} from './values.ts';

const zeroId = 'ERR The ID specified in XADD must be greater than 0-0';
const exhausted = 'ERR The stream has exhausted the last possible ID, unable to add more items';
const smallId = 'ERR The ID specified in XADD is equal or smaller than the target stream top item';

/** Returns errors as text. */
function parseAdd(args: Args, dialect: Dialect): TrimOptions | string {
  const options = parseTrimOptions(args, true, dialect);
  if (typeof options === 'string') return options;
  const texts = args.count - options.at - 1;
  if (texts < 2 || texts % 2 === 1) return wrongArity('xadd');
  if (options.idForm === IdForm.whole && isZeroId(options.id!, 0)) return zeroId;
  return entryBytes(args, options.at + 1) > STREAM_ENTRY_BYTES_MAX ? tooLarge : options;
}

/** Completes a new entry's id. Returns false unless it is above `last`, the stream's last id. */
function settleId(id: Id, form: IdForm, last: Id, nowMs: number): boolean {
  if (form === IdForm.none) setMilliseconds(id, nowMs);
  const isOpen = form !== IdForm.whole;
  const isSameMs = id[0] === last[0] && id[1] === last[1];
  // The client chose the milliseconds, and no sequence is left.
  if (form === IdForm.withoutSequence && isSameMs && last[2] === 0xffff_ffff && last[3] === 0xffff_ffff) return false;
  if (isOpen && (isSameMs || form === IdForm.none) && compareIds(id, 0, last, 0) <= 0) {
    copyId(last, 0, id, 0);
    increment(id);
  }
  return compareIds(id, 0, last, 0) > 0;
}

/** A copy does as its source has done, which may be older or a redis-server: the next entries and trims depend on it. */
const isCopy = (context: CommandContext): boolean => context.isImported || context.isFromCluster;

function purgeAbove(context: CommandContext, key: Handle, lastId: Id): void {
  if (isCopy(context) || context.old.deletedEntriesStayAboveLastId) return;
  streamsOf(context.keyspace).purgeAbove(lastId);
  context.effects?.addBookkeeping(context, key, 'PURGE', [idText(lastId, 0)]);
}

/** Ids of the running XADD: the stream's last one, and that of the new entry. */
const last = newId();
const added = newId();

function handleAdd(context: CommandContext): void {
  const { args, db, keyspace, reply, settings } = context;
  const options = parseAdd(args, context);
  if (typeof options === 'string') return reply.error(options);
  const streams = streamsOf(keyspace);
  const key = context.lookupWrite(1);
  if (key !== 0 && !isStream(context, key)) return;
  if (key === 0 && !options.createsStream) return reply.null();
  const { identityAt, policy = 'KEEPREF' } = options;
  const identity = identityAt === 0 ? undefined : identityOf(args, identityAt, options.at + 1);
  if (identity !== undefined && key !== 0 && options.idForm === IdForm.none && refusesDuplicate(context, key, identity))
    return;
  if (key === 0) last.fill(0);
  else copyId(streams.words(key), streams.root(key) + LAST_ID, last, 0);
  if (compareIds(last, 0, ID_MAX, 0) === 0) return reply.error(exhausted);
  if (key !== 0 && refusesLength(context, streams.count(key) + 1)) return;
  // TIME may be ahead of log time. A consumer that reads from such a time on must not miss this entry.
  const nowMs = Math.max(context.nowMs, Math.floor(context.clock.lastUs / 1000));
  copyId(options.id ?? ID_MIN, 0, added, 0);
  if (!settleId(added, options.idForm, last, nowMs)) return reply.error(smallId);
  let h = key;
  if (key === 0) h = streams.createAs(db, args, 1, settings);
  else streams.begin(db, key);
  if (streams.hasBlockAbove(last)) purgeAbove(context, h, last);
  const entries = settings['stream-node-max-entries'];
  streams.append(added, args, options.at + 1, { bytes: settings['stream-node-max-bytes'], entries }, context.old);
  const trim = options.strategy === 'none' ? undefined : trimOf(context, options);
  const entry = (): Arg[] => [idText(added, 0), ...argList(args, options.at + 1)];
  let trimmed = 0;
  if (trim !== undefined && policy === 'KEEPREF') trimmed = trimKeepingReferences(context, h, trim, entry);
  else context.effects?.add(context, ['XADD', args.view(1), ...entry()]);
  if (identity !== undefined) remember(context, h, identity, added);
  if (trim !== undefined && policy !== 'KEEPREF') trimmed = trimByPolicy(context, h, trim, policy);
  streams.end(db, h);
  if (trimmed > 0) context.effects?.notify(context, h, 't', 'xtrim');
  context.dirty++;
  replyId(reply, added, 0);
}

function handleTrim(context: CommandContext): void {
  const { args, db, keyspace, reply } = context;
  const options = parseTrimOptions(args, false, context);
  if (typeof options === 'string') return reply.error(options);
  const key = context.lookupWrite(1);
  if (key === 0) return reply.integer(0);
  if (!isStream(context, key)) return;
  const streams = streamsOf(keyspace);
  const trim = trimOf(context, options);
  const { policy = 'KEEPREF' } = options;
  if (policy === 'KEEPREF' && !streams.trims(key, trim)) return reply.integer(0);
  streams.begin(db, key);
  const deleted =
    policy === 'KEEPREF' ? trimKeepingReferences(context, key, trim) : trimByPolicy(context, key, trim, policy);
  if (policy === 'KEEPREF' || deleted > 0) streams.end(db, key);
  else endUnchanged(context, key);
  context.dirty += deleted;
  reply.integer(deleted);
}

function handleDelete(context: CommandContext): void {
  const { args, db, keyspace, reply } = context;
  const key = context.lookupWrite(1);
  if (key === 0) return reply.integer(0);
  if (!isStream(context, key)) return;
  const ids = idsAt(args, 2);
  if (ids === undefined) return reply.error(badId);
  const streams = streamsOf(keyspace);
  const found = ids.findIndex((id) => streams.has(key, id));
  if (found < 0) return reply.integer(0);
  streams.begin(db, key);
  let deleted = 0;
  for (const id of ids.slice(found)) if (streams.remove(id)) deleted++;
  streams.end(db, key);
  context.dirty += deleted;
  reply.integer(deleted);
}

function handleLength(context: CommandContext): void {
  const key = context.lookupRead(1);
  if (key === 0) context.reply.integer(0);
  else if (isStream(context, key)) context.reply.integer(streamsOf(context.keyspace).count(key));
}

function handleRange(context: CommandContext, isBackwards: boolean): void {
  const { args, reply } = context;
  const start = boundAt(args, isBackwards ? 3 : 2, false);
  if (typeof start === 'string') return reply.error(start);
  const end = boundAt(args, isBackwards ? 2 : 3, true);
  if (typeof end === 'string') return reply.error(end);
  let count = Infinity;
  for (let i = 4; i < args.count; i += 2) {
    if (!args.is(i, 'COUNT') || i + 1 === args.count) return reply.error(Errors.syntax);
    count = integerClamped(args, i + 1);
    if (Number.isNaN(count)) return reply.error(Errors.notInteger);
  }
  const key = context.lookupRead(1);
  if (key === 0) return reply.array(0);
  if (!isStream(context, key)) return;
  if (count <= 0) return reply.nullArray();
  replyRange(context, key, start, end, count, isBackwards);
}

interface SetId {
  readonly id: Id;
  /** Entries ever added; undefined: unchanged. */
  added: bigint | undefined;
  deletedId: Id;
}

function parseSetId(args: Args): SetId | string {
  const id = idAt(args, 2);
  if (id === undefined) return badId;
  const parsed: SetId = { id, added: undefined, deletedId: ID_MIN };
  for (let i = 3; i < args.count; i += 2) {
    const hasMore = i + 1 < args.count;
    if (hasMore && args.is(i, 'ENTRIESADDED')) {
      parsed.added = args.integer64(i + 1);
      if (parsed.added === undefined) return Errors.notInteger;
      if (parsed.added < 0n) return 'ERR entries_added must be positive';
    } else if (hasMore && args.is(i, 'MAXDELETEDID')) {
      const deletedId = idAt(args, i + 1);
      if (deletedId === undefined) return badId;
      if (compareIds(id, 0, deletedId, 0) < 0)
        return 'ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id';
      parsed.deletedId = deletedId;
    } else return Errors.syntax;
  }
  return parsed;
}

/**
 * Lowers a replica's max-deleted-entry-id before the last id goes below it, to `id`, which Redis 7.2 and later would
 * otherwise refuse. It can be above ours, since a trim by ACKED propagates as XDEL.
 */
function prepareReplicas(context: CommandContext, key: Handle, id: Id): void {
  const { args, effects, keyspace } = context;
  // MAXDELETEDID ignores 0-0. A stream whose last id is 0-0 has no entries to send.
  if (isZeroId(id, 0)) return effects?.addWhole(context, key, Audience.redis);
  const streams = streamsOf(keyspace);
  const [words, at] = [streams.words(key), streams.root(key) + DELETED_ID];
  const lowered = isZeroId(words, at) ? '0-1' : compareIds(words, at, id, 0) < 0 ? idText(words, at) : idText(id, 0);
  effects?.add(context, ['XSETID', args.view(1), idText(ID_MAX, 0), 'MAXDELETEDID', lowered], Audience.redis);
}

function handleSetId(context: CommandContext): void {
  const { args, db, keyspace, reply } = context;
  const parsed = parseSetId(args);
  if (typeof parsed === 'string') return reply.error(parsed);
  const key = context.lookupWrite(1);
  if (key === 0) return reply.error(Errors.noSuchKey);
  if (!isStream(context, key)) return;
  const streams = streamsOf(keyspace);
  const { added, deletedId, id } = parsed;
  const words = streams.words(key);
  const root = streams.root(key);
  const isBelowDeleted = compareIds(id, 0, words, root + DELETED_ID) < 0;
  if (isBelowDeleted && !isCopy(context) && !context.old.xsetidGoesBelowDeletedId)
    return reply.error('ERR The ID specified in XSETID is smaller than current max_deleted_entry_id');
  const length = streams.count(key);
  if (length > 0) {
    if (compareIds(id, 0, streams.seek(key, ID_MAX, true).id, 0) < 0)
      return reply.error('ERR The ID specified in XSETID is smaller than the target stream top item');
    if (added !== undefined && added < length)
      return reply.error('ERR The entries_added specified in XSETID is smaller than the target stream length');
  }
  streams.begin(db, key);
  const movesBack = compareIds(id, 0, words, root + LAST_ID) < 0;
  if (movesBack || isBelowDeleted) prepareReplicas(context, key, id);
  context.effects?.add(context, ['XSETID', args.view(1), ...argList(args, 2)]);
  if (movesBack) purgeAbove(context, key, id);
  copyId(id, 0, words, root + LAST_ID);
  if (added !== undefined) {
    if (added < bigintAt(words, root + ADDED)) capEntriesRead(context, key, added);
    setBigint(words, root + ADDED, added);
  }
  if (!isZeroId(deletedId, 0)) copyId(deletedId, 0, words, root + DELETED_ID);
  streams.endUnwatched(db, key);
  context.dirty++;
  reply.ok();
}

const errorOf = (parsed: object | string): string | undefined => (typeof parsed === 'string' ? parsed : undefined);

const command = family({ group: 'stream', categories: ['stream'], keys: ONE_KEY, since: '5.0.0' });

export const streamCommands: readonly CommandSpec[] = [
  command('xadd', {
    usage:
      'key [NOMKSTREAM] [KEEPREF|DELREF|ACKED] [IDMPAUTO pid|IDMP pid iid] [(MAXLEN|MINID) [=|~] threshold [LIMIT count]] (*|id) (field value)...',
    arity: -5,
    flags: ['write', 'denyoom', 'fast'],
    keyFlags: ['RW', 'update'],
    summary: 'Adds an entry at the end of a stream',
    complexity: 'O(1), and O(N) to trim N entries',
    // The gate can't tell an import from a client, so it refuses only what both get an error for.
    validate: (args) => errorOf(parseAdd(args, OF_IMPORT)) && errorOf(parseAdd(args, OF_CLIENT)),
    grows: addingEntry,
    propagates: byHandler,
    events: eventThenDel('t', 'xadd'),
    handler: handleAdd,
  }),
  command('xdel', {
    usage: 'key id...',
    arity: -3,
    flags: ['write', 'fast'],
    keyFlags: ['RW', 'delete'],
    summary: 'Deletes entries by their ids',
    complexity: 'O(log(N)) an entry, with N blocks in the stream',
    grows: 'never',
    propagates: asSent,
    events: eventThenDel('t', 'xdel'),
    handler: handleDelete,
  }),
  command('xtrim', {
    usage: 'key (MAXLEN|MINID) [=|~] threshold [LIMIT count] [KEEPREF|DELREF|ACKED]',
    arity: -4,
    flags: ['write'],
    keyFlags: ['RW', 'delete'],
    summary: 'Deletes the oldest entries of a stream',
    complexity: 'O(N) where N is the number of entries deleted, which go by whole blocks',
    validate: (args) => errorOf(parseTrimOptions(args, false, OF_CLIENT)),
    grows: 'never',
    propagates: byHandler,
    events: eventThenDel('t', 'xtrim'),
    handler: handleTrim,
  }),
  command('xsetid', {
    usage: 'key last-id [ENTRIESADDED entries-added:int] [MAXDELETEDID max-deleted-id]',
    arity: -3,
    flags: ['write', 'denyoom', 'fast'],
    keyFlags: ['RW', 'update'],
    summary: 'Sets the last id of a stream',
    validate: (args) => errorOf(parseSetId(args)),
    grows: 'carried',
    propagates: byHandler,
    events: eventThenDel('t', 'xsetid'),
    handler: handleSetId,
  }),
  command('xlen', {
    usage: 'key',
    arity: 2,
    flags: ['readonly', 'fast'],
    keyFlags: ['RO'],
    summary: 'The number of entries in a stream',
    handler: handleLength,
  }),
  command('xrange', {
    usage: 'key start end [COUNT count]',
    arity: -4,
    flags: ['readonly'],
    keyFlags: ['RO', 'access'],
    summary: 'The entries of a range of ids',
    complexity: 'O(log(N)+M) with N blocks in the stream and M entries returned',
    handler: (context) => handleRange(context, false),
  }),
  command('xrevrange', {
    usage: 'key end start [COUNT count]',
    arity: -4,
    flags: ['readonly'],
    keyFlags: ['RO', 'access'],
    summary: 'The entries of a range of ids, the last one first',
    complexity: 'O(log(N)+M) with N blocks in the stream and M entries returned',
    handler: (context) => handleRange(context, true),
  }),
  ...streamDeleteCommands,
  ...idempotenceCommands,
  ...streamReadCommands,
  ...streamGroupCommands,
  ...streamInfoCommands,
];
