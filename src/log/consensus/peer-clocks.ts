// Wall clocks of the members, which tell each other once a second. They limit how far log time may go (log-clock.ts).
//
// What must hold:
// - [connected-clocks] A clock counts only while its member is connected. Delay of a message makes the member's clock
//   look behind, never ahead.
import { CLOCK_AHEAD_MS_MAX, LogClock, type MajorityClocks } from '../../base/log-clock.ts';
import type { Clock } from '../../base/interfaces/clock.ts';
import type { ConsensusLink } from '../../base/interfaces/link.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import type { RaftNode } from '../raft/raft.ts';

export class PeerClocks {
  /** Difference of each member's wall clock to this node's monotonic clock. */
  readonly #offsetsMs = new Map<number, number>();

  update(node: number, wallMs: number, monotonicMs: number): void {
    this.#offsetsMs.set(node, wallMs - monotonicMs);
  }

  lost(node: number): void {
    this.#offsetsMs.delete(node);
  }

  /** Returns undefined until enough members have told their clocks. */
  majority(voters: readonly number[], self: number): MajorityClocks | undefined {
    const needed = Math.floor(voters.length / 2);
    if (needed === 0) return { withThisMs: Infinity, ofOthersMs: -Infinity };
    const others = voters
      .filter((id) => id !== self)
      .flatMap((id) => this.#offsetsMs.get(id) ?? [])
      .sort((a, b) => b - a);
    const withThisMs = others[needed - 1];
    return withThisMs === undefined ? undefined : { withThisMs, ofOthersMs: others[needed] ?? -Infinity };
  }
}

/** Time for which this node's clock must differ before that is logged: messages may be late for a moment. */
const NOTICE_MS = 1500;

export interface ClockWatchOptions {
  readonly id: number;
  readonly raft: RaftNode;
  readonly link: ConsensusLink;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Limits the log clocks of both threads by the members' clocks, and warns the operator of a wrong clock. */
export class ClockWatch {
  /** Log clock of this thread. */
  readonly logClock: LogClock;
  readonly #options: ClockWatchOptions;
  readonly #peers = new PeerClocks();
  /** Monotonic time since which this node's clock differs; undefined while it does not. */
  #differsSinceMs: number | undefined;
  #isLogged = false;

  constructor(options: ClockWatchOptions) {
    this.#options = options;
    this.logClock = new LogClock(options.clock);
  }

  lost(node: number): void {
    this.#peers.lost(node);
  }

  update(node: number, wallMs: number): void {
    const { id, raft, clock, link } = this.#options;
    this.#peers.update(node, wallMs, clock.monotonicMs());
    const majority = this.#peers.majority(raft.configuration.voters, id);
    if (majority === undefined) return;
    this.logClock.follow(majority);
    link.send({ type: 'clocks', majority });
    this.#notice();
  }

  #notice(): void {
    const { clock, logger } = this.#options;
    const { aheadMs } = this.logClock;
    const nowMs = clock.monotonicMs();
    if (Math.abs(aheadMs) <= CLOCK_AHEAD_MS_MAX) {
      if (this.#isLogged) logger.warn({ aheadMs }, 'the clock of this node agrees with the others again');
      this.#isLogged = false;
      this.#differsSinceMs = undefined;
      return;
    }
    this.#differsSinceMs ??= nowMs;
    if (this.#isLogged || nowMs - this.#differsSinceMs < NOTICE_MS) return;
    this.#isLogged = true;
    logger.error(
      { aheadMs },
      'the clock of this node differs from those of a majority: correct it; until then this node uses their ' +
        'time to expire keys when it leads',
    );
  }
}
