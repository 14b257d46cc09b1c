// Leader's view of one follower, and how much it may send (etcd: tracker/progress.go, inflights.go).
//  probe      unknown where the logs agree: one append at a time, the next after an answer to it or to a heartbeat
//  replicate  the logs agree up to match: appends are pipelined, as many as the inflight limits allow
//  snapshot   entries it needs were removed from the leader's log: it is offered a snapshot, and no entries until it
//             has that
import { KiB, MiB } from '../../base/limits.ts';

export type ProgressState = 'probe' | 'replicate' | 'snapshot';

export interface ProgressLimits {
  readonly inflightBytesMax: number;
  readonly inflightMessagesMax: number;
}

/** Bytes that a follower may take a whole round to receive, before its silence counts. */
const BYTES_PER_ROUND = 4 * MiB;
/** Bytes under way that postpone by a tick the moment when a follower counts as stuck: the link may be slow. */
const STUCK_BYTES_PER_TICK = 256 * KiB;
/** Number of times that retries double the patience. */
const PATIENCE_DOUBLINGS_MAX = 6;

interface Inflight {
  readonly lastIndex: number;
  readonly bytes: number;
}

/** Appends that carry entries and are not answered, oldest first. */
export class Inflights {
  readonly #limits: ProgressLimits;
  #items: Inflight[] = [];
  #bytes = 0;

  constructor(limits: ProgressLimits) {
    this.#limits = limits;
  }

  get count(): number {
    return this.#items.length;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get full(): boolean {
    return this.#items.length >= this.#limits.inflightMessagesMax || this.#bytes >= this.#limits.inflightBytesMax;
  }

  add(lastIndex: number, bytes: number): void {
    this.#items.push({ lastIndex, bytes });
    this.#bytes += bytes;
  }

  /** Removes the appends up to `index`, which the follower has received. */
  freeTo(index: number): void {
    let freed = 0;
    for (const item of this.#items) {
      if (item.lastIndex > index) break;
      this.#bytes -= item.bytes;
      freed++;
    }
    if (freed > 0) this.#items.splice(0, freed);
  }

  clear(): void {
    this.#items = [];
    this.#bytes = 0;
  }
}

export class Progress {
  state: ProgressState = 'probe';
  /** Index up to which the follower's disk holds the same log as ours. Only a reset moves it back. match < next. */
  match = 0;
  /** First index of the next append. */
  next: number;
  /** True when the follower answered anything since the last check of the quorum. */
  recentActive = false;
  /** Commit index that the follower can know from our messages. Lowered when an append is known to be lost. */
  sentCommit = 0;
  /**
   * Number that appends carry and answers repeat. A reset raises it, so that acknowledgements of an earlier incarnation
   * never count; doubted() raises it to tell new answers from late ones.
   */
  epoch = 0;
  /**
   * Last acknowledged index when the epoch began: the follower gives each answer of this epoch with these entries on
   * disk, or has lost them.
   */
  #matchAtEpoch = 0;
  /** True when the follower lost acknowledged entries: it counts in no quorum until it is reset. */
  isForgetful = false;
  /** Newest heartbeat round that the follower answered. */
  ackedRound = 0;
  /** True for a voter whose answer was among those that made the last quorum. Rounds for reads go only to these. */
  isPrompt = false;
  /** First round whose answers count: earlier ones may come from an earlier incarnation. */
  countedRoundMin = 1;
  /** Time on the leader's clock until which the follower has promised to give no vote. */
  promisedUntilMs = -Infinity;
  /** Newest tick's round whose answer was checked for silence. */
  silenceRound = 0;
  /**
   * Index of the snapshot that the follower restores, in state 'snapshot'; 0 when none was offered or it could not use
   * it.
   */
  pendingSnapshot = 0;
  #ticksWithoutNews = 0;
  readonly inflights: Inflights;
  #flowPaused = false;
  /** Tick's rounds answered since the last answer to an append, or since the last retry. */
  #silentRounds = 0;
  #retries = 0;
  /** Size of the append that probes. */
  #probeBytes = 0;

  constructor(next: number, limits: ProgressLimits) {
    this.next = next;
    this.inflights = new Inflights(limits);
  }

  get paused(): boolean {
    return this.state === 'snapshot' || this.#flowPaused;
  }

  resume(): void {
    this.#flowPaused = false;
  }

  /** Records an answer to an append, whether accepted or refused: messages get through. */
  spoke(): void {
    this.#silentRounds = 0;
    this.#retries = 0;
  }

  /**
   * Records an answer to a tick's round without an answer to an append since the last one. Returns true once an append
   * must count as lost: at once for a small one, later for many bytes, and ever later as retries go unanswered.
   */
  silent(): boolean {
    this.#silentRounds++;
    const bytes = this.state === 'replicate' ? this.inflights.bytes : this.#probeBytes;
    const patience = (1 + Math.floor(bytes / BYTES_PER_ROUND)) * 2 ** this.#retries;
    if (this.#silentRounds < patience) return false;
    this.#silentRounds = 0;
    this.#retries = Math.min(this.#retries + 1, PATIENCE_DOUBLINGS_MAX);
    return true;
  }

  /**
   * Counts ticks without progress; `last` is the end of the leader's log. Fetching a snapshot counts as progress,
   * however long it takes.
   */
  tick(last: number): void {
    this.#ticksWithoutNews = this.match >= last || this.state === 'snapshot' ? 0 : this.#ticksWithoutNews + 1;
  }

  /** Returns true when the follower has long accepted no entries: it refuses them, or its disk hangs. */
  isStuck(ticksMax: number): boolean {
    return this.#ticksWithoutNews > ticksMax + Math.max(this.inflights.bytes, this.#probeBytes) / STUCK_BYTES_PER_TICK;
  }

  becomeProbe(): void {
    this.#become('probe', this.match + 1);
  }

  becomeReplicate(): void {
    this.#become('replicate', this.match + 1);
  }

  becomeSnapshot(): void {
    this.#become('snapshot', this.next);
  }

  #become(state: ProgressState, next: number): void {
    this.state = state;
    this.next = next;
    this.pendingSnapshot = 0;
    this.sentCommit = Math.min(this.sentCommit, next - 1);
    this.#flowPaused = false;
    this.#probeBytes = 0;
    this.inflights.clear();
  }

  /**
   * Records an append of `count` entries with `bytes` in all. While replicating, the one that reaches the inflight
   * limit is the last until an answer.
   */
  sent(count: number, bytes: number): void {
    if (this.state === 'replicate') {
      if (count > 0) {
        this.next += count;
        this.inflights.add(this.next - 1, bytes);
      }
      this.#flowPaused = this.inflights.full;
    } else {
      this.#probeBytes = bytes;
      if (count > 0) this.#flowPaused = true;
    }
  }

  /** Records that the follower has everything up to `index`. Returns false when that was known. */
  acknowledged(index: number): boolean {
    if (index <= this.match) return false;
    this.match = index;
    this.#ticksWithoutNews = 0;
    this.next = Math.max(this.next, index + 1);
    this.#flowPaused = false;
    return true;
  }

  /**
   * Handles a refused append after an acknowledged entry. Mostly the refusal is late or duplicated: returns true to ask
   * again in a new epoch. If refused again, the entry is lost: returns false.
   */
  doubted(rejected: number, epoch: number): boolean {
    if (rejected <= this.#matchAtEpoch) {
      this.isForgetful = true;
      return false;
    }
    this.epoch = epoch;
    this.#matchAtEpoch = this.match;
    this.becomeProbe();
    return true;
  }

  /**
   * Handles a refused append after `rejected`, which is beyond `match`; the logs may agree at `hint`. Returns false
   * when the refusal is stale.
   */
  refused(rejected: number, hint: number): boolean {
    if (this.state === 'snapshot') return false;
    if (this.state === 'replicate') {
      this.next = this.match + 1;
    } else {
      if (this.next - 1 !== rejected) return false;
      this.next = Math.max(Math.min(rejected, hint + 1), this.match + 1);
    }
    this.sentCommit = Math.min(this.sentCommit, this.next - 1);
    this.#flowPaused = false;
    return true;
  }

  /** Returns true when a message with `commit` would let the follower commit more than it was told. */
  wantsCommit(commit: number): boolean {
    return this.state === 'replicate' && Math.min(commit, this.match) > this.sentCommit;
  }

  /** Forgets every answer of the member, which was replaced. */
  reset(next: number, epoch: number, round: number): void {
    this.match = 0;
    this.sentCommit = 0;
    this.recentActive = false;
    this.epoch = epoch;
    this.#matchAtEpoch = 0;
    this.isForgetful = false;
    this.spoke();
    this.forgetRounds(round);
    this.#become('probe', next);
  }

  /** Ignores answers to `round` and all before it. */
  forgetRounds(round: number): void {
    this.ackedRound = 0;
    this.isPrompt = false;
    this.promisedUntilMs = -Infinity;
    this.countedRoundMin = round + 1;
  }
}
