// Writer of snapshots from the serving machine, as the engine sees it. Implemented by src/snapshots/live/writer.ts.
import type { ChunkAnswer, ChunkRequest } from '../base/interfaces/snapshot-chunks.ts';

export interface LiveSnapshotWriter {
  /** Calls `done` with the answer, now or later. Returns false, and does nothing, for a stored snapshot. */
  answers(request: ChunkRequest, done: (answer: ChunkAnswer) => void): boolean;
  /** Called once an entry is applied. */
  endEntry(): void;
  /** Gives up the snapshot that is being written, if any. */
  abandon(reason: string): void;
}

/** State of the node that decides whether it writes a snapshot. */
export interface LiveSnapshotHost {
  /** True as soon as consensus leads. The message that says so may be queued behind entries that take long to apply. */
  readonly isElected: boolean;
  /** True while the node loads data or catches up. */
  readonly isBehind: boolean;
  /** True while the node's data may differ from the others'. */
  readonly isOut: boolean;
}
