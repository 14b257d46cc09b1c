// Directives for the clean stop.
import { int, oneOf } from './config-kinds.ts';

export const shutdownDirectives = {
  'shutdown-delay': int(0, 0, 3600, {
    group: 'operation',
    scope: 'node',
    runtime: true,
    docs:
      'Seconds for which a node serves on after SIGTERM while /ready answers 503, so that a load balancer stops ' +
      'sending clients. The node then closes its connections between commands. A second signal ends the delay.',
  }),
  'shutdown-timeout': int(10, 0, 2 ** 31 - 1, {
    group: 'operation',
    scope: 'node',
    runtime: true,
    docs:
      'Seconds that a clean stop waits for the leadership transfer, for pending replies, and for the last writes ' +
      'to be archived. Clients get up to half of them to move to another node.',
  }),
  'shutdown-moves-clients': oneOf('safe', ['safe', 'all', 'no'], {
    group: 'operation',
    scope: 'compared',
    runtime: true,
    docs:
      'Which clients a clean stop first sends to another node. safe: those that survive a later crash of that node. ' +
      'all: node-redis and ioredis get its address too. no: for clients that cannot reach the addresses in peers.',
  }),
};

/** Shares of shutdown-timeout for moving the clients that can move, and then for closing the other connections. */
export const MOVE_SHARE = 1 / 2;
export const DRAIN_SHARE = 1 / 4;
/** Share of shutdown-timeout after which the stop gives up on the archive, so that the log is still closed cleanly. */
export const ARCHIVE_SHARE = 19 / 20;

/** Returns the longest time that a node behind a load balancer needs to be rid of its clients; 0 without a balancer. */
export function leaveMsOf(values: Readonly<Record<'shutdown-delay' | 'shutdown-timeout', number>>): number {
  const seconds = values['shutdown-delay'];
  return seconds === 0 ? 0 : 1000 * (seconds + (MOVE_SHARE + DRAIN_SHARE) * values['shutdown-timeout']);
}
