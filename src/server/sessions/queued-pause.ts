// Decides when a CLIENT PAUSE inside MULTI begins. Failover tools queue INFO behind it to learn the final offset, but a
// pause takes time to come into force, and EXEC cannot wait while it runs.
//
// What must hold: a command that shows data or the node's state runs behind a queued pause only once that is in force.
// The pause then begins before the EXEC. If that could change the transaction's outcome, the EXEC is refused instead.
import { denialOf } from '../../commands/acl/denials.ts';
import type { PauseRequest } from '../../commands/api.ts';
import { pauseRequestOf } from '../../commands/connection/client.ts';
import type { CommandSpec } from '../../commands/spec.ts';
import type { Args } from '../../resp/args.ts';
import type { ServerHost } from '../host.ts';
import type { SessionView } from './session-view.ts';

type Host = Pick<ServerHost, 'accounts' | 'options' | 'table'>;

const TOO_EARLY =
  'ERR commands behind CLIENT PAUSE would answer before the pause is in force, since this transaction also writes, ' +
  'watches keys, or has another PAUSE or UNPAUSE. Send them after EXEC';

/** Returns the pause that must be in force before this session's EXEC runs, or the error for that EXEC. */
export function pauseBeforeExec(server: Host, session: SessionView): PauseRequest | string | undefined {
  const { transaction } = session;
  if (transaction.aborted) return undefined;
  let request: PauseRequest | undefined;
  let isObserved = false;
  let orders = 0;
  for (const [spec, args] of transaction.commands()) {
    if (spec.name === 'pause' || spec.name === 'unpause') orders++;
    if (request !== undefined) isObserved ||= spec.class !== 'write' && spec.group !== 'connection';
    else if (spec.name === 'pause') request = acceptedRequest(server, session, spec, args);
  }
  if (!isObserved) return undefined;
  return orders > 1 || transaction.hasWrite || transaction.watchedCount > 0 ? TOO_EARLY : request;
}

/** Returns undefined for an invalid or forbidden pause, which gets its error when EXEC runs. */
function acceptedRequest(server: Host, session: SessionView, spec: CommandSpec, args: Args): PauseRequest | undefined {
  const { accounts, options, table } = server;
  const request = pauseRequestOf(args, options.clock.wallMs());
  const denial = denialOf(session.account, table, spec, args, 'multi', accounts.scopeOf(session));
  return typeof request !== 'string' && denial === undefined ? request : undefined;
}
