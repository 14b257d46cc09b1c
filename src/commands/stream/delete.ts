// Commands XDELEX and XACKDEL, which delete entries with regard to the groups (references.ts).
import type { Args } from '../../resp/args.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import { integerClamped } from '../arguments.ts';
import type { CommandContext } from '../context.ts';
import { noEvents } from '../effects/events.ts';
import { byHandler } from '../effects/propagation.ts';
import { Errors } from '../errors.ts';
import { family, ONE_KEY, type CommandSpec } from '../spec.ts';
import { findGroup, type OpenGroup } from './groups.ts';
import type { Id } from './ids.ts';
import { type Policy, policyAt, References } from './references.ts';
import { badId, endUnchanged, idsAt, idText, streamsOf, streamToWrite } from './values.ts';

/** Reply for each id. */
const Outcome = { missing: -1, deleted: 1, kept: 2 } as const;
type Outcome = (typeof Outcome)[keyof typeof Outcome];

interface Deletion {
  readonly policy: Policy;
  /** Position and number of the ids. */
  readonly idsAt: number;
  readonly count: number;
}

/** Parses from argument `from` on. Returns errors as text. */
function parseDeletion(args: Args, from: number): Deletion | string {
  let policy: Policy | undefined;
  let at = 0;
  let count = 0;
  for (let i = from; i < args.count; i++) {
    if (args.is(i, 'IDS') && i + 1 < args.count) {
      count = integerClamped(args, i + 1);
      at = i + 2;
      if (!(count > 0)) return 'ERR Number of IDs must be a positive integer';
      if (count > args.count - at) return 'ERR The `numids` parameter must match the number of arguments';
      i += 1 + count;
    } else {
      policy = policy === undefined ? policyAt(args, i) : undefined;
      if (policy === undefined) return Errors.syntax;
    }
  }
  return at === 0 ? 'ERR IDS option is required' : { policy: policy ?? 'KEEPREF', idsAt: at, count };
}

/** `isAck`: argument 2 is a group, and only its pending entries are acknowledged and deleted. */
function handleDeletion(context: CommandContext, isAck: boolean): void {
  const { args, reply } = context;
  const key = streamToWrite(context, isAck ? context.lookupWriteCounted(1) : context.lookupWrite(1));
  if (key === undefined) return;
  const deletion = parseDeletion(args, isAck ? 3 : 2);
  if (typeof deletion === 'string') return reply.error(deletion);
  const group = isAck && key !== 0 ? findGroup(context, key, 2) : undefined;
  if (key === 0 || (isAck && group === undefined)) {
    reply.array(deletion.count);
    for (let i = 0; i < deletion.count; i++) reply.integer(Outcome.missing);
    return;
  }
  const ids = idsAt(args, deletion.idsAt, deletion.idsAt + deletion.count);
  if (ids === undefined) return reply.error(badId);
  deleteEntries(context, key, ids, deletion.policy, group);
}

function deleteEntries(
  context: CommandContext,
  key: Handle,
  ids: readonly Id[],
  policy: Policy,
  group: OpenGroup | undefined,
): void {
  const { args, db, effects, keyspace, reply } = context;
  const streams = streamsOf(keyspace);
  const references = new References(context, key, policy);
  let deleted = 0;
  let acknowledged = 0;
  const outcomeOf = (id: Id): Outcome => {
    if (group !== undefined) {
      const entry = group.form.findPending(group.handle, id, 0);
      if (entry === 0) return Outcome.missing;
      group.form.removePending(group.words, group.root, group.handle, entry);
      acknowledged++;
      effects?.add(context, ['XACK', args.view(1), args.view(2), idText(id, 0)]);
    }
    if (!references.admits(id)) return Outcome.kept;
    if (!streams.remove(id)) return group === undefined ? Outcome.missing : Outcome.deleted;
    deleted++;
    effects?.add(context, ['XDEL', args.view(1), idText(id, 0)]);
    return Outcome.deleted;
  };
  streams.begin(db, key);
  reply.array(ids.length);
  for (const id of ids) reply.integer(outcomeOf(id));
  if (deleted + acknowledged + references.removed === 0) return endUnchanged(context, key);
  if (deleted > 0) streams.end(db, key);
  else streams.endUnwatched(db, key);
  context.dirty += group === undefined ? deleted : acknowledged;
  if (deleted > 0) effects?.notify(context, key, 't', 'xdel');
}

const command = family({
  group: 'stream',
  categories: ['stream'],
  keys: ONE_KEY,
  flags: ['write', 'fast'],
  since: '8.2.0',
  complexity: 'O(log(N)) an id, and with DELREF or ACKED as much for each group',
});

export const streamDeleteCommands: readonly CommandSpec[] = [
  command('xdelex', {
    usage: 'key [KEEPREF|DELREF|ACKED] (IDS numids:int id...)',
    arity: -5,
    keyFlags: ['RW', 'delete'],
    summary: 'Deletes entries, with a choice about the groups that refer to them',
    grows: 'never',
    propagates: byHandler,
    events: noEvents,
    handler: (context) => handleDeletion(context, false),
  }),
  command('xackdel', {
    usage: 'key group [KEEPREF|DELREF|ACKED] (IDS numids:int id...)',
    arity: -6,
    keyFlags: ['RW', 'update', 'delete'],
    summary: 'Acknowledges pending entries and deletes them',
    grows: 'never',
    propagates: byHandler,
    events: noEvents,
    handler: (context) => handleDeletion(context, true),
  }),
];
