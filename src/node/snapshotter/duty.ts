// Decides which nodes run a snapshotter. With a configured object-store, every node does unless told otherwise. If each
// node has only its own folder, one serves the cluster: the leader starts it once no other one reports without a fault, and any
// node starts the first one for a SAVE. If the silence lasts, the followers take the leader's snapshotter for hung, and
// start theirs.
//
// What must hold: such a cluster always gets a snapshotter again, whichever node is lost. Of two that work, one ends,
// but not in the middle of a snapshot: the leader's stays, or else that with the first name. Two do no harm meanwhile:
// the log decides which snapshot counts.
import type { Clock, Timer } from '../../base/interfaces/clock.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import type { Snapshots } from '../../server/snapshots.ts';

const POLL_MS = 1000;
/** Polls without a snapshotter before a follower starts one. Counted, not timed, since this node may have been paused. */
const FOLLOWER_POLLS = 30;

export interface DutyOptions {
  readonly begin: () => { stop(): void };
  /** Name for the nodes. */
  readonly name: string;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly snapshots: Pick<
    Snapshots,
    'isUntended' | 'isAskedInVain' | 'hasHeardAny' | 'working' | 'isSaving' | 'ownSnapshotter'
  >;
  /** Returns the name that the leader's snapshotter has, or would have; undefined: no leader is known. */
  readonly leaderName: () => string | undefined;
}

export class SnapshotterDuty {
  readonly #options: DutyOptions;
  #running: { stop(): void } | undefined;
  #timer: Timer | undefined;
  #untendedPolls = 0;

  constructor(options: DutyOptions) {
    this.#options = options;
  }

  start(isOwnStore: boolean): void {
    if (isOwnStore) this.#reconcile();
    else this.#running = this.#options.begin();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#running?.stop();
  }

  #reconcile(): void {
    const { begin, name, clock, logger, snapshots, leaderName } = this.#options;
    const leader = leaderName();
    this.#untendedPolls = snapshots.isUntended && leader !== undefined ? this.#untendedPolls + 1 : 0;
    if (this.#running === undefined) {
      // Reports come to the client port. If none ever came, it may be closed to the other members.
      const mayStandIn = snapshots.hasHeardAny && this.#untendedPolls > FOLLOWER_POLLS;
      if (snapshots.isAskedInVain || (name === leader ? this.#untendedPolls > 0 : mayStandIn)) this.#running = begin();
    } else if (
      name !== leader &&
      !snapshots.isSaving(name) &&
      snapshots.working.some((other) => other === leader || other < name)
    ) {
      logger.info({}, 'another snapshotter tails the log: stopping the one on this node');
      this.#running.stop();
      this.#running = undefined;
    }
    snapshots.ownSnapshotter = this.#running === undefined ? undefined : name;
    this.#timer = clock.after(POLL_MS, () => this.#reconcile());
  }
}
