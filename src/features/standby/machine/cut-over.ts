// Subcommands of HOLDFAST for the source of a live export or import: CUTOVER for that process, WRITABLE for operators.
// A cut-over pauses writes while the target catches up, and then has them refused for good.
//
// What must hold:
// - FINISH succeeds only if one pause has lasted since BEGIN, so the target lacks no write that a client was told of.
// - Until FINISH, nothing outlasts the pause. Writes therefore resume by themselves if the process is killed.
// - Each order may be repeated, since its reply can be lost. A BEGIN that may still be under way needs a new id.
import { replyOutcome } from '../../../commands/common/reply-forms.ts';
import type { CommandContext } from '../../../commands/context.ts';
import { noEvents } from '../../../commands/effects/events.ts';
import { changesNoKey } from '../../../commands/effects/propagation.ts';
import { Errors } from '../../../commands/errors.ts';
import { CLUSTER_PAUSE } from '../../../commands/pause/cluster-pause.ts';
import { type CommandSpec, family } from '../../../commands/spec.ts';
import type { Args } from '../../../resp/args.ts';
import { clusterRoleOf } from './part.ts';
import { isClusterId, isTargetName } from './state.ts';

/** Elements that return later would never reach the target. */
const POPS_KEPT = 'KEPT popped elements are still unconfirmed';
const INTERRUPTED = 'ERR the pause of this cut-over has ended, so clients may have written';
const STANDBY = 'ERR this cluster is a standby, and its primary would go on taking writes: cut over from the primary';

export const CUT_OVER_HELP = ['WRITABLE', '    Take writes again after the cut-over of holdfast export or import.'];

/** Syntax: BEGIN id milliseconds | RENEW id milliseconds | FINISH id target | CANCEL id. */
function syntaxError(args: Args): string | undefined {
  if (!isClusterId(args.latin1(3))) return Errors.syntax;
  if (args.count === 4 && args.is(2, 'CANCEL')) return undefined;
  if (args.count !== 5) return Errors.syntax;
  if (args.is(2, 'FINISH')) return isTargetName(args.latin1(4)) ? undefined : Errors.syntax;
  if (!args.is(2, 'BEGIN') && !args.is(2, 'RENEW')) return Errors.syntax;
  return args.integer(4) > 0 ? undefined : Errors.notInteger;
}

function cutOver(context: CommandContext): string | undefined {
  const { args, keptPops, logTimeMs } = context;
  const [clusterRole, pause] = [clusterRoleOf(context), context.parts.get(CLUSTER_PAUSE)];
  const id = args.latin1(3);
  const [isPaused, isFinished] = [pause.present?.cutOver === id, clusterRole.state.cutOver?.id === id];
  if (args.is(2, 'CANCEL')) {
    if (isPaused) pause.endCutOver();
    if (isFinished) clusterRole.setCutOver(undefined);
    return undefined;
  }
  if (isFinished) return undefined;
  if (!context.role.isPrimary && !context.role.isFenced) return STANDBY;
  if (!isPaused && !args.is(2, 'BEGIN')) return INTERRUPTED;
  if (args.is(2, 'FINISH')) {
    // An earlier cut-over keeps its id, so that this one cannot cancel it.
    clusterRole.setCutOver({ id: clusterRole.state.cutOver?.id ?? id, target: args.latin1(4) });
    pause.endCutOver();
    return undefined;
  }
  pause.begin('write', args.integer(4), id);
  return args.is(2, 'BEGIN') && keptPops?.drains(logTimeMs) === false ? POPS_KEPT : undefined;
}

// The flag `write` is left out: it would give these commands to users with @write.
const command = family({
  group: 'holdfast',
  since: '0.18.0',
  class: 'write',
  essential: true,
  insideExec: 'refuse',
  flags: ['admin', 'noscript', 'no_multi'],
  grows: 'never',
  propagates: changesNoKey,
  events: noEvents,
});

export const cutOverSubcommands: readonly CommandSpec[] = [
  command('cutover', {
    usage: 'action id [arg]',
    arity: -4,
    summary: 'Stops the writes of this cluster for an export or import',
    validate: syntaxError,
    handler: (context) => replyOutcome(context.reply, syntaxError(context.args) ?? cutOver(context)),
  }),
  command('writable', {
    arity: 2,
    summary: 'Lets this cluster take writes again after the cut-over of an export or import',
    handler: (context) => {
      const clusterRole = clusterRoleOf(context);
      clusterRole.setCutOver(undefined);
      // A standby, or a cluster that was replaced, still takes none.
      replyOutcome(context.reply, clusterRole.writeRefusal);
    },
  }),
];
