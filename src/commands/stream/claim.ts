// Commands XCLAIM and XAUTOCLAIM, which give pending entries to another consumer.
import type { Args } from '../../resp/args.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import { BTreeCursor } from '../../store/memory/btree-cursor.ts';
import { integerClamped, printed } from '../arguments.ts';
import { Steps } from '../common/visits.ts';
import type { CommandContext } from '../context.ts';
import { noEvents } from '../effects/events.ts';
import { byHandler } from '../effects/propagation.ts';
import { Errors } from '../errors.ts';
import { family, ONE_KEY, type CommandSpec } from '../spec.ts';
import { groupToWrite, type OpenGroup, propagatePending, propagatePosition } from './groups.ts';
import { claimingIdle, claimingIds } from './growth.ts';
import { compareIds, copyId, ID_MIN, type Id, newId } from './ids.ts';
import { GROUP_LAST_ID, GROUP_PENDING, limitDeliveries } from './layout.ts';
import { isTime } from './reader.ts';
import { badId, boundAt, idAt, idText, replyEntry, replyId } from './values.ts';

const CONSUMER_AT = 3;
const PLACES = { key: 1, group: 2, consumer: CONSUMER_AT };
/** Pending entries that XAUTOCLAIM checks per entry of COUNT. */
const ATTEMPTS = 10;
/** Largest COUNT: `integerClamped` returns one more for all larger numbers. */
const COUNT_MAX = Number.MAX_SAFE_INTEGER - 1;

interface Claim {
  readonly ids: Id[];
  idleMsMin: number;
  /** −1: now. */
  deliveredMs: number;
  /** Number of deliveries; negative: one more than before. */
  count: bigint;
  isForced: boolean;
  isIdOnly: boolean;
  lastId: Id;
}

/** Parses XCLAIM's arguments from the idle time on. Returns errors as text. */
function parseClaim(args: Args, nowMs: number): Claim | string {
  const claim: Claim = {
    ids: [],
    idleMsMin: integerClamped(args, 4),
    deliveredMs: -1,
    count: -1n,
    isForced: false,
    isIdOnly: false,
    lastId: ID_MIN,
  };
  if (Number.isNaN(claim.idleMsMin)) return 'ERR Invalid min-idle-time argument for XCLAIM';
  let i = 5;
  for (; i < args.count; i++) {
    const id = idAt(args, i);
    if (id === undefined) break;
    claim.ids.push(id);
  }
  for (; i < args.count; i++) {
    const hasMore = i + 1 < args.count;
    if (args.is(i, 'FORCE')) claim.isForced = true;
    else if (args.is(i, 'JUSTID')) claim.isIdOnly = true;
    else if (hasMore && (args.is(i, 'IDLE') || args.is(i, 'TIME'))) {
      const isIdle = args.is(i, 'IDLE');
      const value = integerClamped(args, ++i);
      if (Number.isNaN(value)) return `ERR Invalid ${isIdle ? 'IDLE' : 'TIME'} option argument for XCLAIM`;
      claim.deliveredMs = isIdle ? nowMs - value : value;
    } else if (hasMore && args.is(i, 'RETRYCOUNT')) {
      const count = args.integer64(++i);
      if (count === undefined) return 'ERR Invalid RETRYCOUNT option argument for XCLAIM';
      claim.count = count;
    } else if (hasMore && args.is(i, 'LASTID')) {
      const id = idAt(args, ++i);
      if (id === undefined) return badId;
      claim.lastId = id;
    } else return `ERR Unrecognized XCLAIM option '${printed(args, i)}'`;
  }
  return claim;
}

function handleClaim(context: CommandContext): void {
  const { args, db, nowMs, reply } = context;
  const group = groupToWrite(context);
  if (group === undefined) return;
  const claim = parseClaim(args, nowMs);
  if (typeof claim === 'string') return reply.error(claim);
  group.noteAttempt(context, PLACES);
  const { lastId } = claim;
  const isAhead = compareIds(lastId, 0, group.own, group.at + GROUP_LAST_ID) > 0;
  if (isAhead) {
    group.begin(db);
    group.change(() => copyId(lastId, 0, group.own, group.at + GROUP_LAST_ID));
  }
  // The clock of an import's source may be ahead of this cluster's.
  const mayBeAhead = context.isImported && !context.old.importedClaimTimeIsCapped;
  if (!isTime(claim.deliveredMs) || (claim.deliveredMs > nowMs && !mayBeAhead)) claim.deliveredMs = nowMs;
  const changesBefore = context.dirty;
  const arrayAt = reply.beginArray();
  let claimed = 0;
  for (const id of claim.ids) if (claimOne(context, group, claim, id)) claimed++;
  reply.endArray(arrayAt, claimed);
  if (isAhead && context.dirty === changesBefore) context.dirty++;
  if (isAhead) propagatePosition(context, group, PLACES);
  group.end(context);
}

/** States that a deleted entry is no longer pending. */
function propagateGone(context: CommandContext, id: Id): void {
  const { args, effects } = context;
  effects?.add(context, ['XACK', args.view(PLACES.key), args.view(PLACES.group), idText(id, 0)]);
}

/** Gives an entry to the consumer and replies it. Returns false if it can't. */
function claimOne(context: CommandContext, group: OpenGroup, claim: Claim, id: Id): boolean {
  const { db, nowMs } = context;
  const { form, handle, root, streams, words } = group;
  let entry = form.findPending(handle, id, 0);
  if (!streams.has(group.key, id)) {
    if (entry !== 0) {
      group.begin(db);
      form.removePending(words, root, handle, entry);
      context.dirty++;
      propagateGone(context, id);
    }
    return false;
  }
  if (entry === 0 && !claim.isForced) return false;
  if (entry !== 0 && !isIdle(group, entry, claim, nowMs)) return false;
  group.begin(db);
  const consumer = group.seenConsumer(context, CONSUMER_AT, true);
  // An entry that becomes pending here counts as delivered once.
  if (entry === 0) entry = form.addPending(words, root, handle, consumer, id, 0, nowMs, 1n);
  const count = claim.count >= 0n ? claim.count : form.countOf(entry) + (claim.isIdOnly ? 0n : 1n);
  form.deliver(words, root, handle, entry, consumer, claim.deliveredMs, limitDeliveries(count, context.old));
  context.dirty++;
  propagatePending(context, group, PLACES, entry);
  replyClaimed(context, group, id, claim.isIdOnly);
  return true;
}

function replyClaimed({ reply }: CommandContext, { key, streams }: OpenGroup, id: Id, isIdOnly: boolean): void {
  if (isIdOnly) return replyId(reply, id, 0);
  streams.seek(key, id, false);
  replyEntry(reply, streams.cursor);
}

interface AutoClaim {
  readonly idleMsMin: number;
  readonly start: Id;
  count: number;
  isIdOnly: boolean;
}

function parseAutoClaim(args: Args): AutoClaim | string {
  const idleMsMin = integerClamped(args, 4);
  if (Number.isNaN(idleMsMin)) return 'ERR Invalid min-idle-time argument for XAUTOCLAIM';
  const start = boundAt(args, 5, false);
  if (typeof start === 'string') return start;
  const claim: AutoClaim = { idleMsMin, start, count: 100, isIdOnly: false };
  for (let i = 6; i < args.count; i++) {
    if (args.is(i, 'COUNT') && i + 1 < args.count) {
      claim.count = integerClamped(args, ++i);
      if (!(claim.count > 0 && claim.count <= COUNT_MAX)) return 'ERR COUNT must be > 0';
    } else if (args.is(i, 'JUSTID')) claim.isIdOnly = true;
    else return Errors.syntax;
  }
  return claim;
}

/** Range of XAUTOCLAIM: entries to claim, entries deleted from the stream, and the next pending one. */
interface Reach {
  claimed: number;
  gone: number;
  readonly next: Id;
  /** No pending entry follows. */
  isEnd: boolean;
}

function handleAutoClaim(context: CommandContext): void {
  const { args, db, nowMs, reply } = context;
  const claim = parseAutoClaim(args);
  if (typeof claim === 'string') return reply.error(claim);
  const group = groupToWrite(context);
  if (group === undefined) return;
  const { form, handle, root, streams, words } = group;
  group.noteAttempt(context, PLACES);
  const reach = reachOf(context, group, claim);
  const id = newId();
  reply.array(3);
  replyId(reply, reach.next, 0);
  reply.array(reach.claimed);
  if (reach.claimed + reach.gone > 0) group.begin(db);
  const consumer = reach.claimed > 0 ? group.seenConsumer(context, CONSUMER_AT, true) : 0;
  eachPending(group, claim.start, reach, (entry) => {
    copyId(form.words(entry), form.at(entry), id, 0);
    if (!isIdle(group, entry, claim, nowMs) || !streams.has(group.key, id)) return;
    const count = limitDeliveries(form.countOf(entry) + (claim.isIdOnly ? 0n : 1n), context.old);
    form.deliver(words, root, handle, entry, consumer, nowMs, count);
    propagatePending(context, group, PLACES, entry);
    replyClaimed(context, group, id, claim.isIdOnly);
  });
  reply.array(reach.gone);
  if (reach.gone > 0) removeGone(context, group, claim.start, reach);
  context.dirty += reach.claimed + reach.gone;
  group.end(context);
}

/** Returns whether an entry has been idle long enough. A released one always has. */
const isIdle = ({ form }: OpenGroup, entry: Handle, { idleMsMin }: Claim | AutoClaim, nowMs: number): boolean =>
  idleMsMin <= 0 || form.consumerOf(entry) === 0 || nowMs - form.timeOf(entry) >= idleMsMin;

/** Visits pending entries of the range. `visit` must not remove them. */
function eachPending(
  { at, form, own }: OpenGroup,
  start: Id,
  { isEnd, next }: Reach,
  visit: (entry: Handle) => void,
): void {
  const cursor = new BTreeCursor();
  for (form.pending.seek(own, at + GROUP_PENDING, start, 0, false, cursor); cursor.valid; cursor.next()) {
    const entry = cursor.handle;
    if (!isEnd && compareIds(form.words(entry), form.at(entry), next, 0) >= 0) return;
    visit(entry);
  }
}

function reachOf(context: CommandContext, group: OpenGroup, claim: AutoClaim): Reach {
  const { nowMs } = context;
  const { at, form, key, own, streams } = group;
  const reach: Reach = { claimed: 0, gone: 0, next: newId(), isEnd: true };
  const cursor = new BTreeCursor();
  const id = reach.next;
  let attempts = claim.count * ATTEMPTS;
  form.pending.seek(own, at + GROUP_PENDING, claim.start, 0, false, cursor);
  for (; cursor.valid && attempts > 0 && reach.claimed + reach.gone < claim.count; cursor.next(), attempts--) {
    const entry = cursor.handle;
    copyId(form.words(entry), form.at(entry), id, 0);
    context.visit(Steps.entrySearch);
    if (!streams.has(key, id)) reach.gone++;
    else if (isIdle(group, entry, claim, nowMs)) reach.claimed++;
  }
  reach.isEnd = !cursor.valid;
  if (cursor.valid) copyId(form.words(cursor.handle), form.at(cursor.handle), id, 0);
  else id.fill(0);
  return reach;
}

/** Replies and removes pending entries that the stream has deleted. */
function removeGone(context: CommandContext, group: OpenGroup, start: Id, reach: Reach): void {
  const { at, form, handle, key, own, root, streams, words } = group;
  const { reply } = context;
  const cursor = new BTreeCursor();
  const id = newId();
  copyId(start, 0, id, 0);
  for (let left = reach.gone; left > 0;) {
    form.pending.seek(own, at + GROUP_PENDING, id, 0, false, cursor);
    // A removal changes the tree: search it again.
    for (; ; cursor.next()) {
      const entry = cursor.handle;
      copyId(form.words(entry), form.at(entry), id, 0);
      if (streams.has(key, id)) continue;
      replyId(reply, id, 0);
      form.removePending(words, root, handle, entry);
      propagateGone(context, id);
      left--;
      break;
    }
  }
}

const command = family({ group: 'stream', categories: ['stream'], keys: ONE_KEY, flags: ['write', 'fast'] });

export const claimCommands: readonly CommandSpec[] = [
  command('xclaim', {
    usage:
      'key group consumer min-idle-time:int id... [IDLE ms:int] [TIME unix-time-milliseconds] [RETRYCOUNT count] [FORCE] [JUSTID] [LASTID lastid]',
    arity: -6,
    keyFlags: ['RW', 'update'],
    since: '5.0.0',
    summary: 'Makes pending entries those of another consumer',
    complexity: 'O(log(N)) an id, with N entries pending',
    grows: claimingIds,
    propagates: byHandler,
    events: noEvents,
    handler: handleClaim,
  }),
  command('xautoclaim', {
    usage: 'key group consumer min-idle-time:int start [COUNT count] [JUSTID]',
    arity: -6,
    keyFlags: ['RW', 'delete'],
    since: '6.2.0',
    summary: 'Makes entries that have been pending for long those of another consumer',
    complexity: 'O(log(N)+M) with N entries pending and M looked at, ten times COUNT at most',
    validate: (args) => {
      const claim = parseAutoClaim(args);
      return typeof claim === 'string' ? claim : undefined;
    },
    grows: claimingIdle,
    propagates: byHandler,
    events: noEvents,
    handler: handleAutoClaim,
  }),
];
