// Committed log of a cluster, tailed from outside, for example by the snapshotter. Real:
// src/log/peers/peer-log-feed.ts, over the peer port of any member that answers. Tests have their own.
//
// What must hold:
// - Entries come once each, in order, without gaps, and are committed: none is ever taken back.
// - Each entry was checked: its CRC, its index, and the order of terms and times.
// - Losing a member is no error: the feed continues with another one where it stopped.

export interface FeedBatch {
  /**
   * Sealed entries (src/base/entry.ts), consecutive, at least one. They belong to the reader: nothing else writes to
   * them.
   */
  readonly entries: readonly Uint8Array[];
  /** Commit index that the member knew when it answered; never below the last of `entries`. */
  readonly commitIndex: number;
}

/** State of the member that the feed is connected to, as of its last answer. */
export interface FeedStatus {
  readonly nodeName: string;
  readonly leader: boolean;
  /** First index that is still in the member's log. */
  readonly firstIndex: number;
  readonly commitIndex: number;
}

export interface LogFeed {
  /** Cluster id; '' until a member has answered, unless it was given at the start. */
  readonly clusterId: string;
  /**
   * Yields committed entries from `from` on, then each new one; waits for unreachable members, however long. Ends only
   * after close(). One iteration at a time. Throws OperationalError:
   * - LOG_CUT if no member that could be asked still has `from` in its log; the text names the first index that is
   *   there (also `status().firstIndex`);
   * - PEER if members answer but refuse this feed (another secret or cluster), or if what they send is not their log.
   */
  entries(from: number): AsyncIterable<FeedBatch>;
  /** Returns undefined while no member answers. */
  status(): FeedStatus | undefined;
  /** Ends the running iteration, if any, and the connection. */
  close(): void;
}
