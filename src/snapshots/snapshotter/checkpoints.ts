// Finds the checkpoint records that a snapshot waits for: one to be made at, and the next, which holds the leader's
// digest of the first. The leader writes them on request (SnapshotterProgress).
import { ENTRY_HEADER_BYTES, entryIndex, EntryKind, entryKind, entryRecordCount } from '../../base/entry.ts';
import { RecordKind, RecordView } from '../../engine/machine/record-codec.ts';

/** Time after which a fault is reported if the log has not taken a requested checkpoint, or a publish. */
export const LATE_MS = 30_000;

export const lateError = (behind: number): string =>
  `a snapshot is waiting for a log checkpoint after entry ${behind}: check that the cluster has a ` +
  'leader with a majority, and that the leader runs this release';

const view = new RecordView();

function hasCheckpoint(entry: Uint8Array): boolean {
  if (entryKind(entry) !== EntryKind.commands) return false;
  let at = ENTRY_HEADER_BYTES;
  for (let left = entryRecordCount(entry); left > 0 && at < entry.length; left--) {
    view.read(entry, at, entry.length);
    if (view.kind === RecordKind.checkpoint) return true;
    at = view.end;
  }
  return false;
}

export class AwaitedCheckpoint {
  #behind = 0;
  /** First entry with an awaited record that has arrived; 0: none. */
  #arrived = 0;
  /** Monotonic clock since when the machine is past `#behind` without a checkpoint record; undefined: not yet. */
  #lateSinceMs: number | undefined;

  /** Index behind which a checkpoint record is awaited; 0: none. */
  get behind(): number {
    return this.#behind;
  }

  ask(behind: number): void {
    this.#behind = behind;
    this.#arrived = 0;
    this.#lateSinceMs = undefined;
  }

  end(): void {
    this.ask(0);
  }

  /** Returns the index of the last of these new entries with an awaited record; 0: none. */
  seen(entries: readonly Uint8Array[]): number {
    if (this.#behind === 0) return 0;
    const entry = entries.findLast((each) => entryIndex(each) > this.#behind && hasCheckpoint(each));
    if (entry === undefined) return 0;
    if (this.#arrived === 0) this.#lateSinceMs = undefined;
    this.#arrived ||= entryIndex(entry);
    return entryIndex(entry);
  }

  /**
   * Returns a fault if the record is late although everything before the request is applied; else an empty text. One
   * that has arrived is not late while it waits for a snapshot to be written.
   */
  errorOf(appliedIndex: number, nowMs: number): string {
    if (this.#behind === 0 || appliedIndex < Math.max(this.#behind, this.#arrived)) return '';
    this.#lateSinceMs ??= nowMs;
    return nowMs - this.#lateSinceMs < LATE_MS ? '' : lateError(this.#behind);
  }
}
