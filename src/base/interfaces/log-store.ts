// Log store: a node's Raft log and hard state on disk. Real: src/log/disk/wal-log.ts. Simulated: test/simulation.
//
// What must hold:
// - Once an append's callback reports success, its entries and hard state survive a crash of process and machine.
// - Appends persist in the order given; a crash leaves a prefix of them, each whole or absent.
// - After the first failure nothing is ever reported persisted again (a failed fsync is not retried).
// - Reads are synchronous, and see every append, cut and reset already handed over, persisted or not.
// - A log begins after its base, whose term stays known. A cut only moves the base up within the log. A crash may undo
//   a cut, but never a reset that was reported.

import type { LogBase } from '../log-base.ts';

/** Raft's persistent state besides the entries. */
export interface HardState {
  readonly term: number;
  /** Raft id of the node voted for in `term`; 0: none. */
  readonly vote: number;
  /** Commit index when this was written: a hint, never higher than the true one. */
  readonly commit: number;
}

export interface LogAppend {
  /** Hard state, written together with the entries; absent if unchanged. */
  readonly hardState?: HardState | undefined;
  /**
   * Sealed entries (src/base/entry.ts), consecutive. If the first index is not last + 1, they replace all entries from
   * it on.
   */
  readonly entries: readonly Uint8Array[];
  /** Small named values (cluster membership, peers' incarnations), written together with the entries. */
  readonly meta?: ReadonlyMap<string, Uint8Array> | undefined;
}

/** Space on the log's disk. */
export interface DiskSpace {
  readonly totalBytes: number;
  /** Bytes that any file may take, less those of appends that are not written yet. */
  readonly freeBytes: number;
  /** Bytes that the log has preallocated and not used. */
  readonly preparedBytes: number;
  /** Unit in which the log gives space back. */
  readonly segmentBytes: number;
}

/** Syncs of a log store since it was opened. A large append needs several, and appends may share one. */
export interface SyncCounts {
  readonly ended: number;
  /** Sum of the times of the ended syncs, less the time that a sound disk needs for their bytes. */
  readonly delayMs: number;
  /** True while a sync is under way; false while appends wait for something else, such as room. */
  readonly isPending: boolean;
}

export interface LogStore {
  /** Absent if the store does not measure them. */
  readonly syncs?: SyncCounts;
  readonly hardState: HardState;
  readonly base: LogBase;
  /** First index in the log, also if it is empty: base.index + 1. */
  readonly firstIndex: number;
  /** Last index in the log; firstIndex − 1 if it is empty. */
  readonly lastIndex: number;
  /** Returns the term of the entry at `index`, or of the base, or undefined if there is none. */
  term(index: number): number | undefined;
  /**
   * Returns sealed entries [from, to], as many as fit `bytesMax` but at least one. Each is checked against its CRC; a
   * mismatch throws OperationalError LOG_DAMAGED, which names the index.
   */
  read(from: number, to: number, bytesMax: number): Uint8Array[];
  meta(name: string): Uint8Array | undefined;
  /**
   * Appends. Calls `done` once, later, never from inside this call. An error means that neither this append nor any
   * later one is persisted.
   */
  append(append: LogAppend, done: (error?: Error) => void): void;
  /**
   * Removes the entries up to `to`, which must be in the log and committed and becomes the base. Readers see that at
   * once; the disk follows in short slices, and the space is given back.
   */
  cut(to: number): void;
  /**
   * Removes everything: the log is then empty and begins after `base`, the end of a snapshot. Written in order with the
   * appends, together with `hardState` and `meta`; `done` is as for an append.
   */
  reset(
    base: LogBase,
    hardState: HardState,
    done: (error?: Error) => void,
    meta?: ReadonlyMap<string, Uint8Array>,
  ): void;
  /**
   * Returns the highest index that may be cut so that about `bytes` of entries remain after it, or the base if there
   * are fewer.
   */
  cutKeeping(bytes: number): number;
  /** Returns the bytes of the entries after `index`, to about a MiB. */
  behind(index: number): number;
  /**
   * The reason why appends wait: the disk is full. They are written in order once there is room, and don't fail.
   * undefined if they don't wait.
   */
  readonly waitsForRoom?: string | undefined;
  /** Returns the bytes on disk. Cheap: called many times a second. */
  sizeBytes(): number;
  /** Measures the disk; undefined if it tells no size. Called many times a second. */
  space?(): DiskSpace | undefined;
  close(): void;
}
