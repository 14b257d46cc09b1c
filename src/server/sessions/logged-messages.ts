// Tells which commands may publish from the log. Such a message reaches other nodes by another way than a plain
// PUBLISH, and could overtake it. So the command waits until its connection's plain messages are delivered.
//
// A script counts only if its source or an argument has "publish", since a wait before every script would end the
// pipelining of a connection that also publishes.
import type { Scripting } from '../../commands/scripting/state.ts';
import type { CommandSpec } from '../../commands/spec.ts';
import type { Args } from '../../resp/args.ts';
import type { Transaction } from './transaction.ts';

const PUBLISH_PATTERN = /publish/i;

/** Returns whether a session command is a plain PUBLISH or SPUBLISH. */
export const isPublication = (spec: CommandSpec): boolean => spec.inTurn === true && spec.group === 'pubsub';

/** Returns undefined for a script that this node does not know: an earlier command may still bring it. */
function sourceOf({ name }: CommandSpec, args: Args, { libraries, scripts }: Scripting): string | undefined {
  const first = args.latin1(1);
  if (name === 'evalsha') return scripts.find(first.toLowerCase())?.source;
  return name === 'fcall' ? libraries.findFunction(first)?.library.source : first;
}

function commandMayPublish(spec: CommandSpec, args: Args, scripting: Scripting): boolean {
  if (spec.class !== 'write') return false;
  if (spec.reach !== 'script') return spec.group === 'pubsub';
  for (let i = 3; i < args.count; i++) if (args.is(i, 'PUBLISH') || args.is(i, 'SPUBLISH')) return true;
  const source = sourceOf(spec, args, scripting);
  return source === undefined || PUBLISH_PATTERN.test(source);
}

export function mayPublishFromLog(
  spec: CommandSpec,
  args: Args,
  transaction: Transaction,
  scripting: Scripting,
): boolean {
  if (!transaction.active) return commandMayPublish(spec, args, scripting);
  return (
    spec.name === 'exec' && transaction.some((queued, queuedArgs) => commandMayPublish(queued, queuedArgs, scripting))
  );
}
