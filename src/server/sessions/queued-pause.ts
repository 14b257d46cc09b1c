// Decides when a CLIENT PAUSE inside MULTI begins. Failover tools queue INFO behind it to learn the final offset, but a
// pause takes time to come into force, and EXEC cannot wait while it runs.
//
// What must hold: a command that shows data or the node's state runs behind a queued pause only once that is in force.
// The pause then begins before the EXEC. If that could change the transaction's outcome, the EXEC is refused instead.
import { denialOf } from '../../commands/acl/denials.ts';
import type { PauseRequest } from '../../commands/api.ts';
import { pauseRequestOf } from '../../commands/connection/client.ts';
import type { ServerHost } from '../host.ts';
import type { SessionView } from './session-view.ts';

type Host = Pick<ServerHost, 'accounts' | 'options' | 'table'>;

const TOO_EARLY =
  'ERR commands behind CLIENT PAUSE would answer before the pause is in force, since this transaction also writes, ' +
  'watches keys, or has another PAUSE or UNPAUSE. Send them after EXEC';

/** Returns the pause that must be in force before this session's EXEC runs, or the error for that EXEC. */
export function pauseBeforeExec(server: Host, session: SessionView): PauseRequest | string | undefined {
  const { account, transaction } = session;
  if (!transaction.hasPause || transaction.aborted) return undefined;
  const { accounts, options, table } = server;
  let request: PauseRequest | undefined;
  const isObserved = transaction.some((spec, args) => {
    if (request !== undefined) return spec.class !== 'write' && spec.group !== 'connection';
    if (spec.name !== 'pause') return false;
    // An invalid or forbidden pause gets its error when EXEC runs.
    const asked = pauseRequestOf(args, options.clock.wallMs());
    const denial = denialOf(account, table, spec, args, 'multi', accounts.scopeOf(session));
    if (typeof asked !== 'string' && denial === undefined) request = asked;
    return false;
  });
  if (!isObserved) return undefined;
  let orders = 0;
  const hasSeveral = transaction.some(({ name }) => (name === 'pause' || name === 'unpause') && ++orders > 1);
  return hasSeveral || transaction.hasWrite || transaction.watchedCount > 0 ? TOO_EARLY : request;
}
