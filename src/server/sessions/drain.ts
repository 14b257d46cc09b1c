// Ends the connections that are still open after shutdown-delay, so that their clients reconnect through the load
// balancer. Otherwise their next writes would be refused, and libraries pass a refusal on to the application.
//
// What must hold: a command that has run is answered before its connection ends. A library that sends unanswered
// commands again therefore repeats none.
import type { ServerHost, SessionView } from '../host.ts';
import { SessionMode } from './session-modes.ts';

type Host = Pick<ServerHost, 'flush' | 'monotonicMs' | 'options' | 'sessions'>;

const LOOK_MS = 10;
/** Time for a client to read its last reply: bytes that it sends after the close cause a reset, which may lose it. */
const LINGER_MS = 100;
/** Replicas and monitors write nothing, and should see the last writes. */
const MODES_KEPT = SessionMode.monitor | SessionMode.replica;

const isAnswered = (session: SessionView): boolean =>
  session.order.idle && !session.isInTransaction && session.unsentBytes + session.socket.bufferedBytes === 0;

/** Calls back once all connections are closing, or after `waitMs`. */
export function drain(server: Host, waitMs: number, done: () => void): void {
  const deadlineMs = server.monotonicMs() + waitMs;
  const answeredAtMs = new Map<SessionView, number>();
  const look = (): void => {
    const nowMs = server.monotonicMs();
    let open = 0;
    for (const session of server.sessions.values()) {
      if (session.closing || session.closingWhenAnswered || (session.modes & MODES_KEPT) !== 0) continue;
      session.isDraining = true;
      if (!answeredAtMs.has(session) && isAnswered(session)) answeredAtMs.set(session, nowMs);
      if (nowMs - (answeredAtMs.get(session) ?? nowMs) >= LINGER_MS) session.closeAfterReply();
      else open++;
    }
    server.flush();
    if (open > 0 && nowMs < deadlineMs) server.options.clock.after(LOOK_MS, look);
    else done();
  };
  look();
}
