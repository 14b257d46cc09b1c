// Logs why a node cannot serve: once when that has lasted a while, then seldom, and once more when it is over.
import type { Clock } from '../base/interfaces/clock.ts';
import type { Logger } from '../base/interfaces/logger.ts';

const POLL_MS = 1000;
/** Time without a line: members never start at the same moment. */
const PATIENCE_MS = 5000;
/** Least time between lines if the reason has changed, and if it has not. */
const CHANGED_MS = 30_000;
const SAME_MS = 600_000;

/** `reasonNow` returns undefined while the node does not wait. */
export function logWaiting(clock: Clock, logger: Logger, reasonNow: () => string | undefined): void {
  let sinceMs: number | undefined;
  let logged: { readonly reason: string; readonly atMs: number } | undefined;
  const check = (): void => {
    clock.after(POLL_MS, check);
    const reason = reasonNow();
    const nowMs = clock.monotonicMs();
    if (reason === undefined) {
      if (logged !== undefined) logger.info({}, 'this node reaches a majority again');
      sinceMs = logged = undefined;
      return;
    }
    sinceMs ??= nowMs;
    const dueMs =
      logged === undefined ? sinceMs + PATIENCE_MS : logged.atMs + (logged.reason === reason ? SAME_MS : CHANGED_MS);
    if (nowMs < dueMs) return;
    logged = { reason, atMs: nowMs };
    logger.warn({ reason, seconds: Math.round((nowMs - sinceMs) / 1000) }, 'this node waits for a majority');
  };
  check();
}
