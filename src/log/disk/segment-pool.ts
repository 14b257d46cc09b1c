// Segments of a log from the oldest to the one that is written, the empty next one, and spares: files of the same size
// from which next segments are made. Owns making and removing them; wal-log.ts owns their content.
//
// A segment that is cut off becomes a spare while there are few. Without any, one is written: in step with the segment
// in use if it is needed next, else while the log is quiet. Spares allow 1.25 times as many SETs at pipeline 16.
//
// What must hold: at most one segment follows the one that is written, and it is empty; the oldest is removed first;
// nothing new begins after `close`.
import * as fs from 'node:fs';
import { setTimeout as after } from 'node:timers/promises';
import { assert, must } from '../../base/assert.ts';
import { freeBytesOf } from '../../base/disk-reserve.ts';
import { errorText } from '../../base/errors.ts';
import type { DiskSpace } from '../../base/interfaces/log-store.ts';
import { MiB } from '../../base/limits.ts';
import { freeGradually } from '../../platform/free-gradually.ts';
import { syncPath, syncPathAside } from '../../platform/fsync.ts';
import { isOutOfDescriptors } from '../../platform/open-files.ts';
import type { LogKeys } from './log-keys.ts';
import type { SealedFile } from './segment-reader.ts';
import type { RecoveredLog } from './wal-recovery.ts';
import { SpareFile, spareNumber, sparePath, sparesIn, createSegment, segmentOf, segmentOfNow } from './wal-segment.ts';
import type { LogIdentity, Segment } from './wal-segment.ts';

/** Size of a segment that is made at once because the next one is not ready: a few milliseconds of writing. */
const HASTY_SEGMENT_BYTES = 1 * MiB;
/** Number of spares that are kept, and made if the log has needed as many before. */
const SPARES_MAX = 4;
/** Free disk space, in segments, required for making spares that are not needed next. */
const ROOM_SEGMENTS_MIN = 64;
/** Free disk space, in segments, below which a cut segment is removed: a spare's space is of no use to a snapshot. */
const KEEP_ROOM_SEGMENTS_MIN = 16;
/** Shares of the active segment that are full when a spare for the next one is begun, and when it must be ready. */
const BEGIN_SHARE = 0.25;
const READY_SHARE = 0.75;
/** Interval between checks whether a spare's next slice is due. */
const REST_MS = 5;

export interface SegmentPoolOptions {
  /** Directory of the log. */
  readonly path: string;
  readonly identity: LogIdentity;
  readonly keys: LogKeys;
  readonly onTrouble?: (text: string) => void;
}

export class SegmentPool {
  readonly #dir: string;
  readonly #identity: LogIdentity;
  readonly #keys: LogKeys;
  readonly #segmentBytes: number;
  /** Segments, oldest first; only the last is written, and has a descriptor of its own. */
  readonly #segments: Segment[];
  readonly #sealed: SealedFile;
  /** Bytes of the segments that are no longer written, until they are removed. */
  #fullBytes: number;
  #prepared: Segment | undefined;
  /** False while the name of #prepared may not be on disk. */
  #isNameSynced = false;
  /** Failure of a sync of the directory. Later syncs prove nothing, so no more segments are begun. */
  #syncFailure: Error | undefined;
  readonly #spares: string[];
  #lastSpareNumber: number;
  /** Number of segments begun, an estimate of how many a burst may need. */
  #begun = 0;
  #isSupplying = false;
  /** Bytes of the spare that is being written, or turned into a segment. */
  #makingBytes = 0;
  /** True once the log takes no more writes, so no segment is prepared. */
  #halted = false;
  /** Place of the segment during which no spare could be written. */
  #failedAt: number | undefined;
  /** Share of the active segment that is full; above 1 if the next one is late. */
  #usedShare = 0;
  /** Segments to remove, whose entries were cut. */
  readonly #leaving: Segment[] = [];
  /** True while the first of them is being removed. */
  #isRemoving = false;
  /** True after a segment could not be removed. */
  #stuck = false;
  readonly #onTrouble: ((text: string) => void) | undefined;
  /** Last failure to make a spare that was reported, until one is made. */
  #lastTrouble = '';
  #isSpaceKnown = true;
  #closed = false;

  constructor(
    options: SegmentPoolOptions,
    segmentBytes: number,
    { segments, prepared, sealed }: Pick<RecoveredLog, 'segments' | 'prepared' | 'sealed'>,
  ) {
    assert(segments.length > 0, 'a log must have a segment');
    this.#dir = options.path;
    this.#identity = options.identity;
    this.#keys = options.keys;
    this.#onTrouble = options.onTrouble;
    this.#segmentBytes = segmentBytes;
    this.#segments = [...segments];
    this.#sealed = sealed;
    this.#fullBytes = segments.slice(0, -1).reduce((sum, { bytes }) => sum + bytes, 0);
    this.#prepared = this.#ifCurrent(prepared);
    this.#spares = sparesIn(this.#dir, segmentBytes, options.keys);
    this.#lastSpareNumber = this.#spares.length === 0 ? 0 : spareNumber(must(this.#spares.at(-1)));
  }

  /** Removes an empty segment that was prepared for another key. */
  #ifCurrent(prepared: Segment | undefined): Segment | undefined {
    if (prepared === undefined || this.#keys.isCurrent(prepared.form)) return prepared;
    fs.closeSync(prepared.fd);
    fs.rmSync(prepared.path);
    return undefined;
  }

  get oldest(): Segment {
    return this.#segments[0]!;
  }

  get isTrimmed(): boolean {
    return this.#leaving.length === 0;
  }

  /** True while a segment is being made or removed. */
  get isBusy(): boolean {
    return this.#isSupplying || !this.isTrimmed;
  }

  /** Returns the next segment, made at once if it is not ready. */
  next(): Segment {
    if (this.#syncFailure !== undefined) throw this.#syncFailure;
    const full = must(this.#segments.at(-1));
    const prepared = this.#prepared;
    if (prepared !== undefined && !this.#isNameSynced) syncPath(this.#dir);
    const next = prepared ?? this.#makeNow(full.place + 1);
    this.#prepared = undefined;
    this.#segments.push(next);
    this.#begun++;
    this.#fullBytes += full.bytes;
    this.#usedShare = prepared === undefined ? Infinity : 0;
    this.#supply();
    return next;
  }

  #makeNow(place: number): Segment {
    const spare = this.#takeSpare();
    const form = this.#keys.makeForm();
    if (spare !== undefined) return segmentOfNow(spare, this.#segmentBytes, this.#dir, this.#identity, form, place);
    return createSegment(this.#dir, place, this.#identity, form, Math.min(this.#segmentBytes, HASTY_SEGMENT_BYTES));
  }

  /** Returns a spare that still exists: an operator who needs the space may have removed some. */
  #takeSpare(): string | undefined {
    let spare = this.#spares.shift();
    while (spare !== undefined && !fs.existsSync(spare)) spare = this.#spares.shift();
    return spare;
  }

  /** Makes a missing next segment in step with writes to `active`, so that the disk never has much to do at once. */
  used(active: Segment): void {
    if (this.#prepared !== undefined) return;
    this.#usedShare = Math.max(this.#usedShare, active.end / active.bytes);
    this.#supply();
  }

  // --- supply: the next segment, and spares

  get #isOpen(): boolean {
    return !this.#closed && !this.#halted && this.#syncFailure === undefined;
  }

  /** Bytes written to the log since this object was created, roughly. */
  get #writtenBytes(): number {
    return this.#begun * this.#segmentBytes + must(this.#segments.at(-1)).end;
  }

  /** Number of spares to have besides the next segment. */
  get #sparesWanted(): number {
    return Math.min(SPARES_MAX, this.#begun - 1);
  }

  /** True when there is nothing to make, or nothing yet. */
  get #isSupplied(): boolean {
    if (this.#prepared === undefined && this.#spares.length > 0) return false;
    if (this.#failedAt === must(this.#segments.at(-1)).place) return true;
    if (this.#prepared === undefined && this.#usedShare >= BEGIN_SHARE) return false;
    return this.#spares.length >= this.#sparesWanted;
  }

  #supply(): void {
    if (!this.#isSupplying && this.#isOpen && !this.#isSupplied) void this.#supplyAll();
  }

  async #supplyAll(): Promise<void> {
    this.#isSupplying = true;
    let making: SpareFile | undefined;
    try {
      while (this.#isOpen && !(making === undefined && this.#isSupplied)) {
        if (this.#prepared === undefined && this.#spares.length > 0) {
          const spare = this.#takeSpare();
          this.#makingBytes += this.#segmentBytes;
          if (spare !== undefined) await this.#prepare(spare).catch((thrown: unknown) => this.#putBack(spare, thrown));
          this.#makingBytes -= this.#segmentBytes;
          continue;
        }
        if (making === undefined) {
          if (this.#prepared !== undefined && !(await this.#hasRoomToSpare())) continue;
          this.#assertRoomForSpare();
          making = await SpareFile.create(
            sparePath(this.#dir, ++this.#lastSpareNumber),
            this.#segmentBytes,
            this.oldest.path,
          );
          continue;
        }
        if (!(await this.#sliceIsDue(making.share))) continue;
        const made = await making.writeNext();
        this.#makingBytes = made === undefined ? making.share * this.#segmentBytes : 0;
        if (made === undefined) continue;
        this.#spares.push(made);
        this.#lastTrouble = '';
        making = undefined;
      }
    } catch (thrown) {
      // The segment is then made at once when it is needed; if the cause persists, that fails the append.
      this.#failedAt = this.#segments.at(-1)?.place;
      const isNeeded = this.#syncFailure !== undefined || (this.#prepared === undefined && this.#spares.length === 0);
      const trouble =
        `${this.#dir}: the next segment cannot be preallocated: ${errorText(thrown)}. The log goes on in small ` +
        'segments; if those fail too, this node stops acknowledging writes';
      if (isNeeded && !this.#closed && trouble !== this.#lastTrouble) this.#onTrouble?.((this.#lastTrouble = trouble));
    } finally {
      await making?.abandon().catch(() => {});
      this.#makingBytes = 0;
      this.#isSupplying = false;
    }
  }

  /** A spare that took the last of the disk would fail the appends, spill files and snapshots that come meanwhile. */
  #assertRoomForSpare(): void {
    if ((this.space()?.freeBytes ?? Infinity) < 2 * this.#segmentBytes)
      throw new Error('ENOSPC: less than twice its size is free');
  }

  /** Checks the disk space for a spare that may never be needed. Without enough, the next segment checks again. */
  async #hasRoomToSpare(): Promise<boolean> {
    // The log may begin another segment during the check, and that one still needs its successor.
    const { place } = must(this.#segments.at(-1));
    const hasRoom = freeBytesOf(await fs.promises.statfs(this.#dir)) >= ROOM_SEGMENTS_MIN * this.#segmentBytes;
    if (!hasRoom) this.#failedAt = place;
    return hasRoom;
  }

  async #prepare(spare: string): Promise<void> {
    const place = (): number | undefined => (this.#isOpen ? must(this.#segments.at(-1)).place + 1 : undefined);
    // If the spare was a segment, its old name must be gone from disk before its header names another place.
    await this.#syncNames();
    const take = (segment: Segment): void => {
      this.#prepared = segment;
      this.#isNameSynced = false;
    };
    if (!(await segmentOf(spare, this.#segmentBytes, this.#dir, this.#identity, this.#keys.makeForm(), place, take)))
      return;
    const prepared = this.#prepared;
    await this.#syncNames();
    if (this.#prepared === prepared) this.#isNameSynced = true;
  }

  /** Keeps the spare after a lack of descriptors, which left it unchanged. */
  #putBack(spare: string, thrown: unknown): never {
    if (isOutOfDescriptors(thrown) && fs.existsSync(spare)) this.#spares.unshift(spare);
    throw thrown;
  }

  async #syncNames(): Promise<void> {
    try {
      await syncPathAside(this.#dir);
    } catch (thrown) {
      // A lack of descriptors prevents the sync from starting, so it is no failed sync.
      if (!isOutOfDescriptors(thrown))
        this.#syncFailure = thrown instanceof Error ? thrown : new Error(errorText(thrown));
      throw thrown;
    }
  }

  /**
   * Returns whether the next slice is due: at once if the spare is needed next and late, else after a pause without
   * writes to the log.
   */
  async #sliceIsDue(share: number): Promise<boolean> {
    if (this.#prepared === undefined && this.#usedShare >= BEGIN_SHARE + share * (READY_SHARE - BEGIN_SHARE))
      return true;
    const before = this.#writtenBytes;
    await after(REST_MS, undefined, { ref: false });
    return this.#writtenBytes === before;
  }

  /**
   * Stops making segments, as the log has failed for good. Recovery accepts only one empty segment after an unsealed
   * one.
   */
  halt(): void {
    this.#halted = true;
  }

  // --- segments that were cut off

  /** Removes the oldest segment, which must not be read any more. */
  removeOldest(): void {
    const oldest = must(this.#segments.shift());
    this.#sealed.release(oldest);
    if (this.#stuck) {
      this.#fullBytes -= oldest.bytes;
      return;
    }
    this.#leaving.push(oldest);
    void this.#removeAll();
  }

  /** Removes segments one at a time on the thread pool: freeing a file's blocks keeps a disk busy for a while. */
  async #removeAll(): Promise<void> {
    if (this.#isRemoving) return;
    this.#isRemoving = true;
    for (let segment = this.#leaving[0]; segment !== undefined && !this.#closed; segment = this.#leaving[0]) {
      try {
        await this.#remove(segment);
        this.#leaving.shift();
        this.#fullBytes -= segment.bytes;
      } catch (thrown) {
        this.#giveUp(segment, thrown);
      }
    }
    this.#isRemoving = false;
  }

  async #remove(segment: Segment): Promise<void> {
    const isFit = segment.bytes === this.#segmentBytes && !(this.#keys.encrypts && segment.form.keyId === undefined);
    const hasRoom = (this.space()?.freeBytes ?? Infinity) >= KEEP_ROOM_SEGMENTS_MIN * this.#segmentBytes;
    const isWanted = isFit && hasRoom && this.#spares.length < SPARES_MAX;
    if (isWanted && (await this.#keepAsSpare(segment))) return;
    // No blocks are freed while the file is open; if it can't be opened, all are freed at once.
    const file = await fs.promises.open(segment.path, 'r+').catch(() => undefined);
    try {
      await fs.promises.unlink(segment.path);
      const isClosed = (): boolean => this.#closed;
      if (file !== undefined) await freeGradually(segment.bytes, (length) => file.truncate(length), isClosed);
    } finally {
      await file?.close();
    }
    // There may be room for the next segment by now.
    this.#failedAt = undefined;
  }

  /** Returns false if the segment can't be renamed: a new name may need room on a full disk. */
  async #keepAsSpare(segment: Segment): Promise<boolean> {
    const spare = sparePath(this.#dir, ++this.#lastSpareNumber);
    try {
      await fs.promises.rename(segment.path, spare);
    } catch {
      return false;
    }
    this.#spares.push(spare);
    // There may be room for more by now.
    this.#failedAt = undefined;
    this.#supply();
    return true;
  }

  /** Keeps the segment and all after it, for the log has no gaps. The next start tries again. */
  #giveUp(segment: Segment, error: unknown): void {
    this.#onTrouble?.(`${segment.path} cannot be removed, so the log keeps its size: ${errorText(error)}`);
    this.#stuck = true;
    for (const { bytes } of this.#leaving) this.#fullBytes -= bytes;
    this.#leaving.splice(0);
  }

  /** Returns the size of the log, without spares. */
  sizeBytes(): number {
    return this.#fullBytes + must(this.#segments.at(-1)).bytes + (this.#prepared?.bytes ?? 0);
  }

  /** Returns undefined if the file system tells no size. Writes are then taken until an append fails. */
  space(): DiskSpace | undefined {
    let disk: fs.StatsFs;
    try {
      disk = fs.statfsSync(this.#dir);
    } catch (thrown) {
      if (this.#isSpaceKnown)
        this.#onTrouble?.(`${this.#dir}: the free space cannot be read, so the disk may fill: ${errorText(thrown)}`);
      this.#isSpaceKnown = false;
      return undefined;
    }
    this.#isSpaceKnown = true;
    if (disk.blocks === 0) return undefined;
    const active = must(this.#segments.at(-1));
    const sparesBytes = this.#spares.length * this.#segmentBytes;
    const preparedBytes = active.bytes - active.end + (this.#prepared?.bytes ?? 0) + sparesBytes + this.#makingBytes;
    // The log takes free space only in whole segments, of which those made at once are the smallest.
    const unitBytes = Math.min(this.#segmentBytes, HASTY_SEGMENT_BYTES);
    const freeBytes = Math.floor((disk.bavail * disk.bsize) / unitBytes) * unitBytes;
    return { totalBytes: disk.blocks * disk.bsize, freeBytes, preparedBytes, segmentBytes: this.#segmentBytes };
  }

  close(): void {
    this.#closed = true;
    fs.closeSync(must(this.#segments.at(-1)).fd);
    this.#sealed.close();
    if (this.#prepared !== undefined) fs.closeSync(this.#prepared.fd);
  }
}
