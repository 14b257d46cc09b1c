// Space on this node's disk: how many bytes of clients' writes it can still take, and whether a leader's entries fit.
//
// What must hold:
// - [reserve-left] Writes within `roomBytes` leave the reserve (src/base/disk-reserve.ts), and the space for one more
//   snapshot if snapshots are kept on this disk.
// - [declines-early] A follower declines entries before its disk is full. It then still has space to begin its log anew
//   after a snapshot, and needs no operator. To its leader such entries look lost.
import { LEFT_BY_WRITES, LEFT_TO_LOG, reserveOn } from '../../base/disk-reserve.ts';
import type { SnapshotNeeds } from '../../base/interfaces/link.ts';
import type { DiskSpace, LogStore } from '../../base/interfaces/log-store.ts';
import { ENTRY_BYTES_MAX, LOG_SEGMENT_BYTES } from '../../base/limits.ts';

/** Room above which no write or backlog can use it up between two measurements, so that it counts as unlimited. */
export const AMPLE_BYTES = 2 * ENTRY_BYTES_MAX;
/** Copies of a write on a disk that also holds the snapshots: in the log, in the archive and in the next snapshot. */
const COPIES = 3;
/** Share of the reserve that a follower keeps for its own frames, such as a vote or the start of a new log. */
const FLOOR_SHARE = 1 / 64;
/** Share of a segment below which freeing the log is not worth a snapshot. */
const WORTH_SHARE = 1 / 8;

const UNKNOWN: DiskSpace = {
  totalBytes: Infinity,
  freeBytes: Infinity,
  preparedBytes: 0,
  segmentBytes: LOG_SEGMENT_BYTES,
};

/** Report of a follower to its leader. */
export interface RoomReport {
  /** Bytes of clients' writes that fit after entry `lastIndex`. */
  readonly roomBytes: number;
  readonly lastIndex: number;
  /** True if it declines entries, and would take them again after a snapshot. */
  readonly needsSnapshot: boolean;
  /** See SnapshotNeeds. */
  readonly hasSnapshotter: boolean;
  /** True if less than half of the reserve is left, so that not even deletions should be logged. */
  readonly lacksReserve: boolean;
}

export class OwnDisk {
  readonly #store: LogStore;
  #space = UNKNOWN;
  /** Bytes of entries taken since the last measurement. */
  #takenBytes = 0;
  /** Size of the entries that did not fit, and the term and base of the log at that time. */
  #declined: { readonly bytes: number; readonly term: number; readonly baseIndex: number } | undefined;
  /** Room before the present snapshot began to take its space. */
  #plan = { roomBytes: -Infinity, lastIndex: 0 };
  /** Set if snapshots are kept on this disk. */
  snapshotNeeds: SnapshotNeeds | undefined;
  /** Result of the last measurement; undefined while the room is ample. */
  report: RoomReport | undefined;

  constructor(store: LogStore) {
    this.#store = store;
  }

  get roomBytes(): number {
    return this.report?.roomBytes ?? Infinity;
  }

  get freeBytes(): number {
    return this.#space.freeBytes;
  }

  get segmentBytes(): number {
    return this.#space.segmentBytes;
  }

  /** Least log that is worth a snapshot. */
  get worthBytes(): number {
    return WORTH_SHARE * this.#space.segmentBytes;
  }

  get isDeclining(): boolean {
    return this.#declined !== undefined;
  }

  get #reserveBytes(): number {
    return reserveOn(this.#space.totalBytes, LEFT_BY_WRITES);
  }

  measure(): void {
    const store = this.#store;
    this.#space = store.space?.() ?? UNKNOWN;
    this.#takenBytes = 0;
    const { bytes, term, baseIndex } = this.#declined ?? { bytes: 0 };
    // Under another leader, or after a snapshot, the declined entries may never come again.
    if (this.#fits(bytes) || term !== store.hardState.term || baseIndex !== store.base.index)
      this.#declined = undefined;
    const room = this.#clientsRoom();
    const logBytes = room < AMPLE_BYTES ? store.behind(store.base.index) : 0;
    const report = {
      roomBytes: Math.max(0, Math.floor(room)),
      lastIndex: store.lastIndex,
      needsSnapshot: this.isDeclining && logBytes + bytes >= this.worthBytes,
      hasSnapshotter: this.snapshotNeeds?.hasSnapshotter === true && this.#isFreedBySnapshot(room, logBytes),
      lacksReserve: this.#space.freeBytes + this.#space.preparedBytes < this.#reserveBytes / 2,
    };
    this.report = room < AMPLE_BYTES ? report : undefined;
  }

  /** Returns false if other files have filled this disk: a snapshot would then not fit, or would leave no room. */
  #isFreedBySnapshot(room: number, logBytes: number): boolean {
    if (this.#space.freeBytes < reserveOn(this.#space.totalBytes, LEFT_TO_LOG)) return false;
    return COPIES * room >= -(this.#reserveBytes + this.#space.segmentBytes) && room + logBytes >= 2 * this.worthBytes;
  }

  /** Returns a negative number if more is needed than is free. */
  #clientsRoom(): number {
    const store = this.#store;
    const { freeBytes, preparedBytes, segmentBytes } = this.#space;
    const reserve = this.#reserveBytes;
    // Half of the reserve must be free for other files: a spill file can't use the log's preallocated segments.
    const free = freeBytes + Math.min(preparedBytes, reserve / 2) - reserve;
    if (this.snapshotNeeds === undefined) return free;
    const { snapshotBytes, index, archivedIndex, isSaving } = this.snapshotNeeds;
    // The log may preallocate its next segment at any moment, if that takes at most half of the free space.
    const nextSegment = Math.min(segmentBytes, Math.max(0, freeBytes / 2));
    const room = (free - nextSegment - snapshotBytes - store.behind(index) - store.behind(archivedIndex)) / COPIES;
    // A snapshot that is being stored uses the space that was kept for it, and takes none from the clients.
    const planned = isSaving ? this.#plan.roomBytes - store.behind(this.#plan.lastIndex) : -Infinity;
    if (planned > room) return Math.min(planned, room + snapshotBytes / COPIES);
    this.#plan = { roomBytes: room, lastIndex: store.lastIndex };
    return room;
  }

  /** Returns whether this follower takes entries of so many bytes. After it has declined some, it takes none for a while. */
  takes(bytes: number): boolean {
    if (this.#declined !== undefined) return false;
    // Entries that the log had already were counted too.
    if (!this.#fits(bytes)) this.measure();
    const { hardState, base } = this.#store;
    if (this.#fits(bytes)) this.#takenBytes += bytes;
    else this.#declined = { bytes, term: hardState.term, baseIndex: base.index };
    return this.#declined === undefined;
  }

  #fits(bytes: number): boolean {
    const { freeBytes, preparedBytes } = this.#space;
    const reserve = this.#reserveBytes;
    // A frame that is too large for the rest of its segment leaves that rest unused.
    const wasted = Math.min(bytes, reserve / 2);
    return freeBytes + preparedBytes - this.#takenBytes >= bytes + wasted + FLOOR_SHARE * reserve;
  }
}
