// Subcommands of HOLDFAST about the slots of a shard.
import { replyOutcome } from '../../../commands/common/reply-forms.ts';
import type { CommandContext } from '../../../commands/context.ts';
import { always } from '../../../commands/declaration.ts';
import { noEvents } from '../../../commands/effects/events.ts';
import { changesNoKey, wholeKeys } from '../../../commands/effects/propagation.ts';
import { family, type CommandSpec, type Handler } from '../../../commands/spec.ts';
import { NO_SHARDS } from './link-commands.ts';
import { isPaired, PAIRED } from './pairing.ts';
import { ownershipOf } from './part.ts';
import { removeShard, replaceShard } from './roster-steps.ts';
import { handover, nameAt, receive, receiveGrowth, slotsAt } from './steps.ts';

export const OWNERSHIP_HELP = [
  'SLOTS',
  '    The slots of this shard and its part in moves, as JSON.',
  'MOVESLOTS <shard> <slots>',
  '    Give these slots, such as 0-99,200, to that shard.',
  'MOVESLOTS CANCEL',
  '    Keep the slots that have not left yet.',
  'TAKESLOTS <slots>',
  '    Take slots that no shard has, without keys.',
  'TAKESLOTS CANCEL',
  '    Give up the slots that are not open yet.',
  'REPLACESHARD <cluster id> [FORCE]',
  '    Take the place of that cluster, which has the name of this shard.',
  'REPLACESHARD CANCEL',
  '    Withdraw a REPLACESHARD that has not taken effect.',
  'REMOVESHARD <shard> [FORCE]',
  '    Remove this shard, which must have no slots; or with FORCE another one that is lost.',
  'HANDOVER <step> [<arg> ...]',
  '    A step of a move (for shards).',
  'RECEIVE <to> <from> <attempt> <step> <kind> [<arg> ...]',
  '    Keys of slots that move (for shards).',
];

const INVALID_SLOTS = 'ERR slots are numbers from 0 to 16383 or ranges of them, such as 0-99,200';

function slots(context: CommandContext): void {
  const { logTimeMs, old, reply, role } = context;
  const { record } = ownershipOf(context);
  if (record === undefined) return reply.null();
  reply.bulkText(JSON.stringify({ ...record, timeMs: logTimeMs, isPaired: isPaired(role, old) || undefined }));
}

/** Refuses an operator's order while there is a standby. An order may still be withdrawn. */
const unlessPaired =
  (handler: Handler): Handler =>
  (context) => {
    const { args, old, reply, role } = context;
    const isWithdrawal = args.count === 3 && args.is(2, 'CANCEL') && !args.is(1, 'REMOVESHARD');
    if (isPaired(role, old) && !isWithdrawal) reply.error(PAIRED);
    else handler(context);
  };

function moveSlots(context: CommandContext): void {
  const { args, old, reply } = context;
  const ownership = ownershipOf(context);
  if (!ownership.isSharded) return reply.error(NO_SHARDS);
  if (args.count === 3 && args.is(2, 'CANCEL')) {
    ownership.cancel();
    return reply.ok();
  }
  if (args.count !== 4) return reply.error('ERR HOLDFAST MOVESLOTS takes a shard and slots, or CANCEL');
  const [to, wanted] = [nameAt(args, 2), slotsAt(args, 3)];
  if (to === undefined) return reply.error('ERR the name of a shard has up to 32 letters, digits, - and _');
  if (wanted === undefined || wanted.isEmpty) return reply.error(INVALID_SLOTS);
  replyOutcome(reply, ownership.order(to, wanted, !old.movesDoNotQueue));
}

function takeSlots(context: CommandContext): void {
  const { args, old, reply } = context;
  const ownership = ownershipOf(context);
  if (!ownership.isSharded) return reply.error(NO_SHARDS);
  const mayCancel = !old.claimsAreFinal;
  if (mayCancel && args.is(2, 'CANCEL')) {
    ownership.cancelClaim();
    return reply.ok();
  }
  const wanted = slotsAt(args, 2);
  replyOutcome(reply, wanted === undefined || wanted.isEmpty ? INVALID_SLOTS : ownership.claim(wanted, mayCancel));
}

const command = family({
  group: 'holdfast',
  flags: ['write', 'admin', 'noscript', 'no_multi'],
  insideExec: 'refuse',
  since: '0.1.0',
});

export const ownershipSubcommands: readonly CommandSpec[] = [
  command('slots', {
    arity: 2,
    class: 'read',
    flags: ['admin', 'noscript', 'no_multi'],
    summary: 'Returns the slots of this shard and the state of its moves, as JSON',
    handler: slots,
  }),
  command('moveslots', {
    usage: '(shard slots|CANCEL)',
    arity: -3,
    summary: 'Gives slots to another shard',
    grows: 'never',
    propagates: changesNoKey,
    events: noEvents,
    handler: unlessPaired(moveSlots),
  }),
  command('takeslots', {
    usage: '(slots|CANCEL)',
    arity: 3,
    summary: 'Takes slots that no shard has',
    grows: 'never',
    propagates: changesNoKey,
    events: noEvents,
    handler: unlessPaired(takeSlots),
  }),
  command('replaceshard', {
    usage: '(id [FORCE]|CANCEL)',
    arity: -3,
    summary: 'Takes the place of the cluster that has the name of this shard',
    grows: 'never',
    propagates: changesNoKey,
    events: noEvents,
    handler: unlessPaired(replaceShard),
  }),
  command('removeshard', {
    usage: 'shard [FORCE]',
    arity: -3,
    summary: 'Removes a shard',
    grows: 'never',
    propagates: changesNoKey,
    events: noEvents,
    handler: unlessPaired(removeShard),
  }),
  command('handover', {
    usage: 'step [arg...]',
    arity: -3,
    // A full log must not keep slots closed.
    essential: true,
    summary: 'Logs a step of a move of slots',
    grows: 'never',
    propagates: wholeKeys,
    events: noEvents,
    handler: handover,
  }),
  command('receive', {
    usage: 'to from attempt:int step:int kind [arg...]',
    arity: -7,
    flags: ['write', 'denyoom', 'admin', 'noscript', 'no_multi', 'skip_monitor'],
    actsAs: { restore: always },
    summary: 'Stores keys of slots that move here',
    complexity: 'O(N) where N is the size of the values',
    grows: receiveGrowth,
    propagates: wholeKeys,
    events: noEvents,
    handler: receive,
  }),
];
