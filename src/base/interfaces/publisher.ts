// Connection of the snapshotter to its cluster: publishes snapshots, reports progress, and receives orders. Real:
// src/node/resp-publisher.ts, over a client connection (HOLDFAST PUBLISH and HOLDFAST SNAPSHOTTER).

export interface PublishedSnapshot {
  /** Index of the last log entry in the snapshot. */
  readonly index: number;
  readonly term: number;
  readonly manifestKey: string;
  /** SHA-256 of the manifest, in hex. */
  readonly manifestSha256: string;
  /** Digest of the machine, 16 hex digits. */
  readonly digest: string;
}

export type SnapshotterState = 'starting' | 'following' | 'writing' | 'verifying' | 'waiting for the object store';

/** Progress for INFO and the log. */
export interface SnapshotterProgress {
  readonly state: SnapshotterState;
  /** Last entries that the snapshotter has applied, has archived, and knows to be committed. */
  readonly appliedIndex: number;
  readonly archivedIndex: number;
  readonly commitIndex: number;
  /** Delay of the archive in ms; 0 if it has everything. */
  readonly archiveLagMs: number;
  /** Bytes written or verified of the current snapshot, and its total (0: not known yet). */
  readonly bytesDone: number;
  readonly bytesTotal: number;
  /** Bytes of log since the last snapshot. */
  readonly logBytes: number;
  /** Index after which the leader should write a checkpoint record; 0: none is needed. */
  readonly checkpointBehind: number;
  /** Newest snapshot that the log has confirmed; its index is 0 if there is none. */
  readonly snapshotIndex: number;
  readonly snapshotMs: number;
  readonly snapshotBytes: number;
  readonly snapshotKeys: number;
  /** Present problem, or empty. */
  readonly fault: string;
}

export interface SnapshotterOrders {
  /** Entry that the next snapshot must include, since someone asked for one; 0: nobody waits. */
  readonly snapshotIndexMin: number;
}

export interface Publisher {
  /**
   * Publishes a snapshot through the log. 'stale': this one or a newer one is already published. Rejects if that failed
   * or its outcome is unknown; it may then be repeated.
   */
  publish(snapshot: PublishedSnapshot): Promise<'published' | 'stale'>;
  /** Reports progress and returns the orders. Rejects while no node can be reached. */
  report(progress: SnapshotterProgress): Promise<SnapshotterOrders>;
}
