// Records that change the roster (roster.ts). src/features/shards/server/slots/roster-keeper.ts sends them.
//
// A shard's leader logs these for itself:
//   HANDOVER IDENTIFY id                 the id of this cluster
//   HANDOVER LEARN lines                 lines that other shards have, as JSON
//   HANDOVER ABSENT changes name 0|1     a shard without slots is silent, or answers again
//   HANDOVER SUCCEED                     this cluster takes its shard's place without a fence, as was ordered
//   HANDOVER REGROUP lines               restored copies begin a new set of shards
// A successor sends this to the cluster that it replaces:
//   HANDOVER FENCE name id successor
import { replyOutcome } from '../../../commands/common/reply-forms.ts';
import type { CommandContext } from '../../../commands/context.ts';
import { Errors } from '../../../commands/errors.ts';
import { holderOf, NOBODY } from './lines.ts';
import { NO_SHARDS, SHARDS_ONLY } from './link-commands.ts';
import { ownershipOf } from './part.ts';
import { CLUSTER_ID, parseLines, SHARD_NAME } from './record.ts';

/** Applies a step that a leader has logged. Returns an error text, or undefined for OK. */
export type StepHandler = (context: CommandContext) => string | void;

function identify(context: CommandContext): string | void {
  const { args, logTimeMs } = context;
  const ownership = ownershipOf(context);
  const { name, roster } = ownership;
  if (roster.id !== undefined) return;
  roster.id = args.latin1(3);
  if (roster.copy === undefined && !roster.isNew) ownership.learn([{ name, ids: [roster.id] }], logTimeMs);
}

function learn(context: CommandContext): string | void {
  const { args, logTimeMs } = context;
  const ownership = ownershipOf(context);
  const lines = parseLines(args.latin1(3));
  if (lines === undefined) return Errors.syntax;
  if (ownership.roster.id !== undefined) ownership.learn(lines, logTimeMs);
}

function absent(context: CommandContext): void {
  const { args } = context;
  const ownership = ownershipOf(context);
  if (args.integer(3) === ownership.changes) ownership.setAbsent(args.latin1(4), args.is(5, '1'));
}

function succeed(context: CommandContext): void {
  const { logTimeMs } = context;
  const ownership = ownershipOf(context);
  const { name, roster } = ownership;
  const { id, replacing } = roster;
  if (id === undefined || replacing === undefined) return;
  const holder = roster.holderOf(name);
  // The backup of an older release has no lines.
  if (holder === undefined && replacing.isForced) ownership.learn([{ name, ids: [replacing.id, id] }], logTimeMs);
  else if (holder === replacing.id && (replacing.isForced || holder === NOBODY))
    ownership.learn([roster.continued(name, id)], logTimeMs);
}

function regroup(context: CommandContext): string | void {
  const { args } = context;
  const ownership = ownershipOf(context);
  const lines = parseLines(args.latin1(3));
  if (lines === undefined) return Errors.syntax;
  const { id, copy, replacing } = ownership.roster;
  if (copy !== undefined && replacing === undefined && holderOf(lines, ownership.name) === id) ownership.regroup(lines);
}

export const ROSTER_STEPS: ReadonlyMap<string, readonly [argCount: number, step: StepHandler]> = new Map([
  ['IDENTIFY', [4, identify]],
  ['LEARN', [4, learn]],
  ['ABSENT', [6, absent]],
  ['SUCCEED', [3, succeed]],
  ['REGROUP', [4, regroup]],
]);

/** Gives this cluster's name to a successor, once. */
export function fence(context: CommandContext): string | undefined {
  const { args, isFromLink, logTimeMs } = context;
  const ownership = ownershipOf(context);
  if (!isFromLink) return SHARDS_ONLY;
  const { name, roster } = ownership;
  const successor = args.latin1(5);
  if (!CLUSTER_ID.test(successor)) return Errors.syntax;
  if (args.latin1(3) !== name || args.latin1(4) !== roster.id) return 'TRYAGAIN this is not the cluster to be replaced';
  if (roster.isNew || ownership.standing !== undefined)
    return roster.holderOf(name) === successor ? undefined : `ERR this cluster does not serve as shard ${name}`;
  ownership.learn([roster.continued(name, successor)], logTimeMs);
  return undefined;
}

const NOT_READY = 'TRYAGAIN this shard has yet to log its id';

function orderReplacement(context: CommandContext): string | undefined {
  const { args } = context;
  const ownership = ownershipOf(context);
  const { name, roster } = ownership;
  if (args.count === 3 && args.is(2, 'CANCEL')) return (roster.replacing = undefined);
  const isForced = args.count === 4;
  if (args.count > 4 || (isForced && !args.is(3, 'FORCE'))) return Errors.syntax;
  if (roster.id === undefined) return NOT_READY;
  if (ownership.standing === undefined) return `ERR this cluster is shard ${name} already`;
  const [id, holder] = [args.latin1(2), roster.holderOf(name)];
  if (holder === undefined ? !CLUSTER_ID.test(id) : holder !== id && holder !== NOBODY)
    return `ERR shard ${name} is ${holder === undefined ? 'no such cluster' : `the cluster ${holder}`}`;
  roster.replacing = { id: holder ?? id, isForced };
  return undefined;
}

/** HOLDFAST REPLACESHARD id [FORCE] | CANCEL */
export function replaceShard(context: CommandContext): void {
  replyOutcome(context.reply, ownershipOf(context).isSharded ? orderReplacement(context) : NO_SHARDS);
}

function remove(context: CommandContext): string | undefined {
  const { args, logTimeMs } = context;
  const ownership = ownershipOf(context);
  const { roster } = ownership;
  const [name, isForced] = [args.latin1(2), args.count === 4];
  if (args.count > 4 || (isForced && !args.is(3, 'FORCE')) || !SHARD_NAME.test(name)) return Errors.syntax;
  if (roster.id === undefined || roster.isNew) return NOT_READY;
  if (roster.holderOf(name) === NOBODY) return undefined;
  if (ownership.standing !== undefined) return `ERR this cluster does not serve as shard ${ownership.name}`;
  if (roster.holderOf(name) === undefined) return `ERR shard ${ownership.name} has no shard ${name} on its roster`;
  if (name !== ownership.name) {
    if (!isForced) return `ERR send this to shard ${name}, or add FORCE if that is lost`;
  } else if (!ownership.owned.isEmpty) return `ERR shard ${name} still has the slots ${ownership.owned.text}`;
  else if (ownership.taking !== undefined) return `ERR shard ${name} is taking slots from ${ownership.taking.from}`;
  ownership.learn([roster.continued(name, NOBODY)], logTimeMs);
  return undefined;
}

/** HOLDFAST REMOVESHARD name [FORCE] */
export function removeShard(context: CommandContext): void {
  replyOutcome(context.reply, ownershipOf(context).isSharded ? remove(context) : NO_SHARDS);
}
