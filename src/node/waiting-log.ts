// Logs why a node cannot serve: once when that has lasted a while, then seldom, and once more when it is over.
import type { Clock } from '../base/interfaces/clock.ts';
import type { Logger } from '../base/interfaces/logger.ts';

const LOOK_MS = 1000;
/** Time without a line: members never start at the same moment. */
const PATIENCE_MS = 5000;
/** Least time between lines if the reason has changed, and if it has not. */
const CHANGED_MS = 30_000;
const SAME_MS = 600_000;

/** `reasonNow` returns undefined while the node does not wait. */
export function logWaiting(clock: Clock, logger: Logger, reasonNow: () => string | undefined): void {
  let sinceMs: number | undefined;
  let told: { readonly reason: string; readonly atMs: number } | undefined;
  const look = (): void => {
    clock.after(LOOK_MS, look);
    const reason = reasonNow();
    const nowMs = clock.monotonicMs();
    if (reason === undefined) {
      if (told !== undefined) logger.info({}, 'this node reaches a majority again');
      sinceMs = told = undefined;
      return;
    }
    sinceMs ??= nowMs;
    const dueMs =
      told === undefined ? sinceMs + PATIENCE_MS : told.atMs + (told.reason === reason ? SAME_MS : CHANGED_MS);
    if (nowMs < dueMs) return;
    told = { reason, atMs: nowMs };
    logger.warn({ reason, seconds: Math.round((nowMs - sinceMs) / 1000) }, 'this node waits for a majority');
  };
  look();
}
