// Connection of the snapshotter to its cluster: publishes snapshots, reports progress, and receives orders. Real:
// src/client/resp-publisher.ts, over a client connection (HOLDFAST PUBLISH and HOLDFAST SNAPSHOTTER).
import type { BackupPolicy, Objection } from '../backup-policy.ts';
import type { BackupState } from '../backup-state.ts';

/** Rest before a snapshot that only shortens a restart, as a multiple of the time that the last snapshot took. */
export const RESTART_REST_FACTOR = 9;
/** Interval between reports while a node or the snapshotter waits for the archive in order to stop. */
export const STOP_REPORT_MS = 50;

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

export type SnapshotterState =
  'idle' | 'starting' | 'following' | 'writing' | 'verifying' | 'stalled' | 'waiting for the object store';

/** Progress for INFO and the log. */
export interface SnapshotterProgress {
  readonly state: SnapshotterState;
  /** Last entries that the snapshotter has applied, has archived, and knows to be committed. */
  readonly appliedIndex: number;
  readonly archivedIndex: number;
  readonly commitIndex: number;
  /** First entry of the segment that ends at `archivedIndex`; 0: there is none, or the log was not reached yet. */
  readonly segmentIndex: number;
  /** See SnapshotterIdentity. */
  readonly rank: number;
  /** Delay of the archive in ms; 0 if it has everything. */
  readonly archiveLagMs: number;
  /**
   * Bytes written or verified of the current snapshot, and its total (0: not known). During a write, the total is
   * the previous snapshot's size, and 0 once that is exceeded.
   */
  readonly bytesDone: number;
  readonly bytesTotal: number;
  /** Bytes of log since the last snapshot. */
  readonly logBytes: number;
  /** Index after which the leader should write a checkpoint record; 0: none is needed. */
  readonly checkpointBehind: number;
  /** Entry that somebody wants in a snapshot, by the orders of any node; 0: none. */
  readonly wantedIndex: number;
  /** Newest snapshot that the log has confirmed; its index is 0 if there is none. */
  readonly snapshotIndex: number;
  readonly snapshotMs: number;
  readonly snapshotBytes: number;
  /** Present problem, or empty. */
  readonly fault: string;
  /** Absent if the snapshotter idles, has not read it yet, or works on a node's own folder. */
  readonly backup?: BackupState | undefined;
  /**
   * Last entry that a restore from the store alone would have. Absent if the snapshotter follows no `archiveIndex`: it
   * idles, has given up, works on a node's own folder, or is of release 0.17.1 or earlier.
   */
  readonly restorableIndex?: number | undefined;
  /** True if the snapshotter has stored or found encrypted objects. */
  readonly isEncrypted?: boolean;
  /** True if the snapshotter has no keys, and has not heard that it needs some. */
  readonly mayStorePlain?: boolean;
  readonly objection?: Objection | undefined;
}

/** Snapshotter that reports to a node. */
export interface OtherSnapshotter {
  readonly name: string;
  readonly rank: number;
  /** False if it idles, or has a fault. */
  readonly isWorking: boolean;
  readonly silentMs: number;
  /** Age of the oldest entry that it has not archived. */
  readonly lagMs: number;
  /** Newest segment of its archive. */
  readonly segment?: { readonly firstIndex: number; readonly lastIndex: number };
}

export interface SnapshotterOrders {
  /** Absent if no other one reports. */
  readonly others?: readonly OtherSnapshotter[];
  /** Entry that the next snapshot must include, since someone asked for one; 0: nobody waits. */
  readonly snapshotIndexMin: number;
  /**
   * Entry that the next snapshot should include, since disks are filling or a restart would take too long. Unlike
   * one that was asked for, such a snapshot may be thinned out. Absent if there is no hurry.
   */
  readonly dueIndex?: number;
  /** True if the time of a restart is the only reason for `dueIndex`. */
  readonly isForRestart?: boolean;
  /** Log between two snapshots that every member has room for. Absent if that is unknown. */
  readonly logBytesMax?: number;
  /** Index of the newest published snapshot, at which a search of the store begins. Absent if there is none. */
  readonly publishedIndex?: number;
  /** Entry that a stopping node wants archived at once. Absent unless such a node relies on the snapshotters. */
  readonly archiveIndex?: number;
  /** Absent from nodes of release 0.17.1. */
  readonly policy?: BackupPolicy | undefined;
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
