// Ends the connections that are still open after shutdown-delay, so that their clients reconnect through the load
// balancer. Otherwise their next writes would go unanswered, and many libraries pass that on to the application.
//
// A command that crosses the close on the wire is lost, so a connection is closed when its client is least likely to
// send one: in a pause just after a reply. Those that never pause, or never speak, are closed after PATIENCE_MS.
//
// What must hold: a command that has run is answered before its connection ends. A library that sends unanswered
// commands again therefore repeats none.
import type { ServerHost } from '../host.ts';
import { SessionMode } from './session-modes.ts';
import type { SessionView } from './session-view.ts';

type Host = Pick<ServerHost, 'flush' | 'monotonicMs' | 'options' | 'sessions' | 'snapshots'>;

const POLL_MS = 10;
const PATIENCE_MS = 1000;
/** Replicas and monitors write nothing, and should see the last writes. */
const MODES_KEPT = SessionMode.monitor | SessionMode.replica;

/** Calls back once all connections are closed, or after `waitMs`. */
export function drain(server: Host, waitMs: number, done: () => void): void {
  const beganMs = server.monotonicMs();
  // A snapshotter stays, since the stop waits for its reports.
  const sessions = Array.from(server.sessions.values()).filter(
    ({ id, modes }) => (modes & MODES_KEPT) === 0 && !server.snapshots.isReporter(id),
  );
  /** Time of the last input of each session that was quiet at the last tick. */
  const quietAfterMs = new Map<SessionView, number>();
  const isPausing = (session: SessionView): boolean => {
    if (!session.isQuiet || session.lastActiveMs <= beganMs) return false;
    const wasQuiet = quietAfterMs.get(session) === session.lastActiveMs;
    quietAfterMs.set(session, session.lastActiveMs);
    return wasQuiet;
  };
  const check = (): void => {
    const spentMs = server.monotonicMs() - beganMs;
    const isDue = spentMs >= Math.min(PATIENCE_MS, waitMs / 2);
    const open = sessions.filter(({ id }) => server.sessions.has(id));
    for (const session of open) if (isDue || isPausing(session)) session.drain();
    server.flush();
    if (open.length > 0 && spentMs < waitMs) server.options.clock.after(POLL_MS, check);
    else done();
  };
  check();
}
