// Commit news for followers, before entries carry the commit: at once for peers whose clients wait on it, for others
// after a moment. Owns the times of forwarded writes, and the timer.
import type { Clock } from '../../base/interfaces/clock.ts';
import type { RaftNode } from '../raft/raft.ts';

/** Time that followers may wait for entries to carry a commit; no longer than an entry takes. */
const COMMIT_NEWS_MS = 1;
/** Time after a forwarded write in which a peer hears of commits at once: it answers clients by its own apply. */
const FORWARDING_MS = 100;

export class CommitNotifier {
  readonly #raft: RaftNode;
  readonly #clock: Clock;
  /** Runs an input through the core, then everything that follows from it. */
  readonly #guard: (input: () => void) => void;
  /** Time at which each peer last forwarded writes to this node. */
  readonly #forwardedAtMs = new Map<number, number>();
  #due = false;

  constructor(raft: RaftNode, clock: Clock, guard: (input: () => void) => void) {
    this.#raft = raft;
    this.#clock = clock;
    this.#guard = guard;
  }

  forwarded(peer: number): void {
    this.#forwardedAtMs.set(peer, this.#clock.monotonicMs());
  }

  /** Tells followers of a commit that the core holds back; returns true if there are messages to send. */
  held(): boolean {
    const since = this.#clock.monotonicMs() - FORWARDING_MS;
    let toldAny = false;
    for (const [peer, atMs] of this.#forwardedAtMs) {
      if (atMs < since) continue;
      this.#raft.tellCommit(peer);
      toldAny = true;
    }
    if (!this.#due) {
      this.#due = true;
      this.#clock.after(COMMIT_NEWS_MS, () => {
        this.#due = false;
        this.#guard(() => this.#raft.tellCommit());
      });
    }
    return toldAny;
  }
}
