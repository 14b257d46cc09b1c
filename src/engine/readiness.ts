// Readiness of this node: it could serve at once as leader, having applied nearly everything that it knows to be
// committed. Consensus is notified of each change, and prefers ready members as leaders.
import type { LeaseCellReader } from '../base/interfaces/lease-cell.ts';
import type { EngineLink } from '../base/interfaces/link.ts';
import type { Machine } from './machine/machine.ts';

/** Largest lag of apply behind the commit index to become ready (NEAR_MS), and to stay so (FAR_MS). */
const NEAR_MS = 1000;
const FAR_MS = 5000;

export interface ReadinessOptions {
  readonly machine: Machine;
  readonly cell: LeaseCellReader;
  readonly link: EngineLink;
}

export class Readiness {
  readonly #options: ReadinessOptions;
  isReady = false;
  /** Commit index that was the newest at #sinceMs (monotonic) and was not applied at the last check. */
  #awaited = 0;
  #sinceMs = -Infinity;

  constructor(options: ReadinessOptions) {
    this.#options = options;
  }

  /** Updates the state; called several times a second. */
  tick(isLoading: boolean, nowMs: number): void {
    const { machine, cell } = this.#options;
    cell.load();
    const isLevel = machine.appliedIndex >= cell.commit;
    const lagMs = isLevel ? 0 : nowMs - this.#sinceMs;
    const hasArrived = machine.appliedIndex >= this.#awaited;
    if (hasArrived) {
      this.#awaited = cell.commit;
      this.#sinceMs = nowMs;
    }
    if (isLoading || lagMs > FAR_MS) this.#set(false);
    else if (hasArrived && lagMs <= NEAR_MS) this.#set(true);
  }

  #set(isReady: boolean): void {
    if (isReady === this.isReady) return;
    this.isReady = isReady;
    this.#options.link.send({ type: 'readiness', isReady });
  }
}
