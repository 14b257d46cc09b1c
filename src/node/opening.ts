// Decides when a node opens its ports for clients. Clients that know all nodes by one name, or try them in turn, take
// an open port for a serving node. So a node in a cluster first applies everything committed before its start.
//
// What must hold: if no member can serve, the ports open anyway. Clients then learn why, as from a redis-server that is
// loading. A node that has stopped before a poison record opens them for the operator, who may have to decide on it.
// So does one whose leader keeps the data below the floor of the machine version.
import type { Clock } from '../base/interfaces/clock.ts';
import type { Logger } from '../base/interfaces/logger.ts';
import type { Engine } from '../engine/engine.ts';
import type { ReadTicket } from '../engine/reads.ts';

const POLL_MS = 20;
const NEWS_MS = 5000;

export interface OpeningOptions {
  readonly engine: Engine;
  readonly nodeId: number;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Time without another serving member after which the ports open anyway. */
  readonly patienceMs: number;
  /** Returns true while the node lacks a majority, which has a line of its own in the log. */
  readonly isWaiting?: () => boolean;
}

/** Calls `open` when the ports may open. */
export function whenServing(options: OpeningOptions, open: () => void): void {
  const { engine, clock, logger } = options;
  let isOver = false;
  const log = (): void => {
    if (isOver) return;
    if (options.isWaiting?.() !== true)
      logger.info(
        { applied: engine.machine.appliedIndex, committed: engine.commitIndex },
        'applying the log; the client ports open when this node can serve',
      );
    clock.after(NEWS_MS, log);
  };
  clock.after(NEWS_MS, log);
  check(options, () => {
    isOver = true;
    open();
  });
}

function check({ engine, nodeId, clock, patienceMs }: OpeningOptions, open: () => void): void {
  const { reads, requests } = engine;
  /** Read ticket for the first commit index that this node heard of. */
  let ticket: ReadTicket | undefined;
  /** Time since when no other member can serve in this node's place. */
  let neededSinceMs: number | undefined;
  // The answer follows all entries that consensus has handed over, so it may take long while these are applied.
  const ask = (): void =>
    requests.status(({ members, poison }) => {
      const nowMs = clock.monotonicMs();
      const hasLeader = engine.leader !== 0;
      const othersServe = hasLeader && members.some(({ id, ready }) => id !== nodeId && ready);
      // Only the leader takes HOLDFAST REFUSE, so no other member can stand in for one that has stopped before a poison
      // record.
      const isNeeded = !othersServe || (engine.isLeader && poison.isStopped);
      neededSinceMs = isNeeded ? (neededSinceMs ?? nowMs) : undefined;
      // The pause before the next try of the record runs already, and may be shorter than the patience.
      const isStuck = poison.isStopped && hasLeader && !othersServe;
      const read = (ticket ??= reads.take({ kind: 'linearizable' }, () => {
        // If no leader could tell the index, ask again.
        if (read.index < 0) ticket = undefined;
      }));
      const isCurrent = reads.mayServe(read) && !engine.logVersion.isBelowFloor;
      if (isCurrent || isStuck || engine.whyUnraised !== undefined || nowMs - (neededSinceMs ?? nowMs) > patienceMs)
        open();
      else clock.after(POLL_MS, ask);
    });
  ask();
}
