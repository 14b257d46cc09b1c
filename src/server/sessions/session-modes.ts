// Modes that a connection has chosen, such as no replies, and the initial state, which RESET restores.
import type { SessionView, ServerHost } from '../host.ts';
import { LINEARIZABLE } from './waiting-reads.ts';

/** Returns whether the client wants no reply to this command. Ends a mode that holds for one command. */
export function takeSilence(session: SessionView): boolean {
  if (session.replyMode === 'on') return false;
  if (session.replyMode === 'skip-next' || session.replyMode === 'skip') session.replyMode = 'on';
  return true;
}

export function resetSession(session: SessionView, server: ServerHost): void {
  server.pubsub.local.removeAll(session);
  server.tracking.stop(session);
  server.watch.monitors.remove(session);
  session.transaction.discard();
  session.replyMode = 'on';
  session.db = 0;
  session.name = '';
  session.protocol = 2;
  session.readConsistency = LINEARIZABLE;
  session.readonly = false;
  session.noEvict = false;
  session.noTouch = false;
  server.accounts.loggedOut(session);
  session.account = server.engine.machine.users.default;
  session.authenticated = server.accounts.isOpen;
}
