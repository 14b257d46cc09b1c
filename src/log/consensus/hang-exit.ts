// Decides when a node that hangs in a disk call ends itself, so that its clients go to another node. A thread of its own
// drives this (src/node/hang-watch-thread.ts), since the engine thread and the consensus thread can hang together.
//
// What must hold:
// - [one-call] Only the wait for a single call counts. Calls that are slow but return, and time in which the thread
//   computes, never add up to a hang.
// - [hang-in-ticks] The wait is counted in ticks, so a pause of the whole process adds nothing to it.
// - [leader-permits] The node ends only if, after the limit has passed, the leader has reported that a majority without
//   it is healthy. So a single node never ends, and neither do nodes whose disks all hang.
// - [still-hung] A call that has returned by the tick after that report ends nothing.

export const HANGING_PARTS = ['log-sync', 'consensus-thread', 'engine-thread', 'tier-call'] as const;
export type HangingPart = (typeof HANGING_PARTS)[number];

/** State of a part at a tick. */
export interface Sign {
  /** Number that changes whenever the part gets on. */
  readonly progress: number;
  /** True if the part has spent the last tick waiting for the system. */
  readonly isWaiting: boolean;
}

export interface HangExitOptions {
  readonly limitMs: number;
  readonly tickMs: number;
  /** Asks the other members, and calls `permit` if the leader reports a healthy majority without this node. */
  readonly ask: (permit: () => void) => void;
}

/** Interval between questions to the other members. */
export const ASK_MS = 2000;

interface Wait {
  readonly progress: number;
  ms: number;
  /** Value of `ms` at which the next question is due. */
  askAtMs: number;
  isPermitted: boolean;
}

export class HangExit {
  readonly #options: HangExitOptions;
  readonly #waits = new Map<HangingPart, Wait>();

  constructor(options: HangExitOptions) {
    this.#options = options;
  }

  /** Returns the part for which the node must end now, if any. */
  tick(signs: Readonly<Record<HangingPart, Sign>>): HangingPart | undefined {
    return HANGING_PARTS.find((part) => this.#mustEnd(part, signs[part]));
  }

  #mustEnd(part: HangingPart, { progress, isWaiting }: Sign): boolean {
    const { limitMs, tickMs, ask } = this.#options;
    const wait = this.#waits.get(part);
    if (wait?.progress !== progress) {
      this.#waits.set(part, { progress, ms: 0, askAtMs: limitMs, isPermitted: false });
      return false;
    }
    if (!isWaiting) return false;
    if (wait.isPermitted) return true;
    wait.ms += tickMs;
    if (wait.ms >= wait.askAtMs) {
      wait.askAtMs = wait.ms + ASK_MS;
      ask(() => (wait.isPermitted = true));
    }
    return false;
  }
}
