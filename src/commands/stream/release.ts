// Command XNACK. A released entry stays pending, has no consumer, and is the first that others can claim.
import type { Args } from '../../resp/args.ts';
import { integerClamped, printed } from '../arguments.ts';
import type { CommandContext } from '../context.ts';
import { ALL_BUT_HOLDFAST, Audience } from '../effects/effects.ts';
import { noEvents } from '../effects/events.ts';
import { byHandler, argList } from '../effects/propagation.ts';
import { Errors } from '../errors.ts';
import { family, ONE_KEY, type CommandSpec } from '../spec.ts';
import { groupToWrite, type OpenGroup } from './groups.ts';
import { claimingIds } from './growth.ts';
import type { Id } from './ids.ts';
import { DELIVERIES_MAX } from './layout.ts';
import { badId, idsAt, idText } from './values.ts';

const IDS_MAX = 2 ** 31 - 1;

interface Release {
  /** Returns an entry's new number of deliveries. */
  recount: (deliveries: bigint) => bigint;
  /** Position and number of the ids. */
  idsAt: number;
  count: number;
  /** Entries that are not pending become so. */
  isForced: boolean;
}

function parseMode(args: Args): Release['recount'] | undefined {
  if (args.is(3, 'SILENT')) return (deliveries) => (deliveries > 0n ? deliveries - 1n : 0n);
  if (args.is(3, 'FAIL')) return (deliveries) => deliveries;
  return args.is(3, 'FATAL') ? () => DELIVERIES_MAX : undefined;
}

/** Returns errors as text. */
function parseRelease(args: Args): Release | string {
  const recount = parseMode(args);
  if (recount === undefined) return 'ERR mode must be SILENT, FAIL, or FATAL';
  const release: Release = { recount, idsAt: 0, count: 0, isForced: false };
  for (let i = 4; i < args.count; i++) {
    const hasMore = i + 1 < args.count;
    if (args.is(i, 'FORCE')) release.isForced = true;
    else if (hasMore && args.is(i, 'IDS')) {
      release.count = integerClamped(args, i + 1);
      release.idsAt = i + 2;
      if (!(release.count > 0 && release.count <= IDS_MAX)) return 'ERR numids must be a positive integer';
      if (release.count > args.count - release.idsAt) return "ERR number of IDs doesn't match numids";
      i += 1 + release.count;
    } else if (hasMore && args.is(i, 'RETRYCOUNT')) {
      const deliveries = args.integer64(++i);
      if (deliveries === undefined) return Errors.notInteger;
      if (deliveries < 0n) return 'ERR Invalid RETRYCOUNT value, must be >= 0';
      release.recount = () => deliveries;
    } else return `ERR Unrecognized XNACK option '${printed(args, i)}'`;
  }
  return release.idsAt === 0 ? 'ERR syntax error, expected IDS keyword' : release;
}

function handleRelease(context: CommandContext): void {
  const { args, db, reply } = context;
  const group = groupToWrite(context, context.lookupWrite(1));
  if (group === undefined) return;
  const release = parseRelease(args);
  if (typeof release === 'string') return reply.error(release);
  const ids = idsAt(args, release.idsAt, release.idsAt + release.count);
  if (ids === undefined) return reply.error(badId);
  const { form, handle, key, root, streams, words } = group;
  let released = 0;
  for (const id of ids) {
    const entry = form.findPending(handle, id, 0);
    if (entry === 0 && !(release.isForced && streams.has(key, id))) continue;
    group.begin(db);
    const deliveries = release.recount(entry === 0 ? 0n : form.countOf(entry));
    if (entry === 0) form.addPending(words, root, handle, 0, id, 0, 0, deliveries);
    else form.deliver(words, root, handle, entry, 0, 0, deliveries);
    if (context.effects !== undefined) propagateReleased(context, group, id, deliveries);
    released++;
  }
  group.end(context);
  if (released > 0) context.effects?.addFor(context, key, argList(args), Audience.holdfast);
  context.dirty += released;
  reply.integer(released);
}

/** Gives the entry to the consumer with the empty name on other servers, which may not know XNACK. */
function propagateReleased(context: CommandContext, group: OpenGroup, id: Id, deliveries: bigint): void {
  const { args, effects } = context;
  const names = [args.view(1), args.view(2), ''];
  // XCLAIM would remove a deleted entry from the group, so that keeps its consumer there.
  const propagated = group.streams.has(group.key, id)
    ? ['XCLAIM', ...names, 0, idText(id, 0), 'TIME', 0, 'RETRYCOUNT', String(deliveries), 'FORCE', 'JUSTID']
    : ['XGROUP', 'CREATECONSUMER', ...names];
  effects?.addFor(context, group.key, propagated, ALL_BUT_HOLDFAST);
}

const command = family({ group: 'stream', categories: ['stream'], keys: ONE_KEY });

export const releaseCommands: readonly CommandSpec[] = [
  command('xnack', {
    usage: 'key group (SILENT|FAIL|FATAL) (IDS numids:int id...) [RETRYCOUNT count] [FORCE]',
    arity: -7,
    flags: ['write', 'fast'],
    keyFlags: ['RW', 'update'],
    since: '8.8.0',
    summary: 'Gives pending entries back to their group, for any consumer to claim',
    complexity: 'O(log(N)) an id, with N entries pending',
    grows: claimingIds,
    propagates: byHandler,
    events: noEvents,
    handler: handleRelease,
  }),
];
