// HOLDFAST PAUSE: the records by which nodes carry CLIENT PAUSE and CLIENT UNPAUSE through the log.
import type { CommandContext } from '../context.ts';
import { noEvents } from '../effects/events.ts';
import { changesNoKey } from '../effects/propagation.ts';
import { family } from '../spec.ts';
import { CLUSTER_PAUSE, type PauseMode } from './cluster-pause.ts';

/** SYNC names its node. It also carries the log time, and so ends a pause whose deadline has come. */
export type PauseOrder = readonly ['END'] | readonly ['SYNC', node: number] | readonly [PauseMode, durationMs: number];

const NOT_FOR_CLIENTS = 'ERR HOLDFAST PAUSE is for the nodes themselves: use CLIENT PAUSE';

function apply({ args, isOwnRecord, parts, reply }: CommandContext): void {
  if (!isOwnRecord) return reply.error(NOT_FOR_CLIENTS);
  const pause = parts.get(CLUSTER_PAUSE);
  if (args.is(2, 'END')) pause.end();
  else if (args.is(2, 'SYNC')) pause.removeHolder(args.integer(3));
  else pause.begin(args.is(2, 'ALL') ? 'all' : 'write', args.integer(3));
  reply.ok();
}

const command = family({ group: 'holdfast', since: '0.18.0' });

export const pauseSubcommand = command('pause', {
  usage: 'action [arg...]',
  arity: -3,
  class: 'write',
  insideExec: 'refuse',
  flags: ['admin', 'noscript', 'no_multi'],
  essential: true,
  summary: 'Begins or ends a pause of clients on all members',
  validate: () => NOT_FOR_CLIENTS,
  grows: 'never',
  propagates: changesNoKey,
  events: noEvents,
  handler: apply,
});
