// Commit news for followers, before entries carry the commit: at once for peers whose clients wait on it, for others
// after a moment. Owns the times of forwarded writes, and the timer.
import type { Clock } from '../../base/interfaces/clock.ts';
import type { RaftNode } from '../raft/raft.ts';

/** Time that followers wait for an entry to carry a commit, before they get a message of its own. */
const COMMIT_NEWS_MS = 1;
/**
 * Time that they wait after an entry of BUSY_RECORDS or more. So many clients write again at once, but need longer to
 * fill the next entry, and a message between two entries would cost every node a fifth more processor time.
 */
const BUSY_COMMIT_NEWS_MS = 8;
const BUSY_RECORDS = 8;
/** Time after a forwarded write in which a peer is notified of commits at once: it answers clients by its own apply. */
const FORWARDING_MS = 100;

export class CommitNotifier {
  readonly #raft: RaftNode;
  readonly #clock: Clock;
  /** Runs an input through the core, then everything that follows from it. */
  readonly #guard: (input: () => void) => void;
  /** Time at which each peer last forwarded writes to this node. */
  readonly #forwardedAtMs = new Map<number, number>();
  /** Newest commit index that was held back, and the time at which followers must be notified of it. */
  #commit = 0;
  #dueMs = 0;
  #timerRuns = false;
  #isBusy = false;

  constructor(raft: RaftNode, clock: Clock, guard: (input: () => void) => void) {
    this.#raft = raft;
    this.#clock = clock;
    this.#guard = guard;
  }

  forwarded(peer: number): void {
    this.#forwardedAtMs.set(peer, this.#clock.monotonicMs());
  }

  /** Notes the newest committed entry's number of records. */
  committed(records: number): void {
    this.#isBusy = records >= BUSY_RECORDS;
  }

  /** Notifies followers of a commit that the core holds back; returns true if there are messages to send. */
  held(): boolean {
    const nowMs = this.#clock.monotonicMs();
    let notifiedAny = false;
    for (const [peer, atMs] of this.#forwardedAtMs) {
      if (atMs < nowMs - FORWARDING_MS) continue;
      this.#raft.sendCommit(peer);
      notifiedAny = true;
    }
    if (this.#raft.commit !== this.#commit) {
      this.#commit = this.#raft.commit;
      this.#dueMs = nowMs + (this.#isBusy ? BUSY_COMMIT_NEWS_MS : COMMIT_NEWS_MS);
    }
    if (!this.#timerRuns) this.#wake(nowMs);
    return notifiedAny;
  }

  #wake(nowMs: number): void {
    this.#timerRuns = true;
    this.#clock.after(Math.max(COMMIT_NEWS_MS, this.#dueMs - nowMs), () => {
      const firedMs = this.#clock.monotonicMs();
      // A later commit came meanwhile, so an entry has carried the earlier one.
      if (firedMs < this.#dueMs) return this.#wake(firedMs);
      this.#timerRuns = false;
      this.#guard(() => this.#raft.sendCommit());
    });
  }
}
