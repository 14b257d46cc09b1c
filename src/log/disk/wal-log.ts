// Log store in segments of its own format (interface: src/base/interfaces/log-store.ts). Owns the directory log/ while
// it is open. Formats: wal-frame.ts and wal-segment.ts; checks at opening: wal-recovery.ts; making and removing
// segments: segment-pool.ts.
//
// What must hold:
// - An append is one frame, written after the last one and synced before it is reported. The next append begins after
//   that.
// - After the first failure of a write or sync, nothing is written or reported persisted again. Later appends stay
//   readable from memory until the process ends.
// - A write to a full disk does not count as a failure: all appends wait until there is room. A sync without room does.
// - An append that finds no free file descriptor waits for one.
// - A segment is sealed, and the seal synced, before the next one gets its first frame. That frame holds everything
//   that the log knows (hard state, base, named values), so earlier segments may go once their entries are cut.
// - The base of a cut is synced before a segment is removed for it; the oldest goes first.
//
// An append holds its thread for one write past the page cache (wal-direct.ts), or for a write and an fdatasync. The
// consensus driver sends to its peers before it appends, so their syncs run at the same time. `done` comes in the
// next tick: after append() and its caller have returned, before any other event, in order, and without the turn of the
// event loop that setImmediate would cost. The thread pool writes a big append in slices, each synced, so that
// heartbeats pass between them; later appends queue, and are read from memory meanwhile.
import * as fs from 'node:fs';
import { assert, must } from '../../base/assert.ts';
import { copyBytes } from '../../base/bytes.ts';
import { freeBytesOf } from '../../base/disk-reserve.ts';
import { ENTRY_HEADER_BYTES, entryIndex, entryTimeMs } from '../../base/entry.ts';
import { OperationalError, errorText } from '../../base/errors.ts';
import { ENTRY_BYTES_MAX, KiB, MiB, LOG_SEGMENT_BYTES } from '../../base/limits.ts';
import { LOG_START, type LogBase } from '../../base/log-base.ts';
import { LogShape } from '../../base/log-shape.ts';
import type { DiskSpace, HardState, LogAppend, LogStore } from '../../base/interfaces/log-store.ts';
import { isOutOfDescriptors } from '../../platform/open-files.ts';
import { writeAll } from '../../platform/write-all.ts';
import { encoded, type EntryForm } from './entry-form.ts';
import type { EntryPlaces } from './entry-places.ts';
import { LogKeys } from './log-keys.ts';
import { SegmentPool } from './segment-pool.ts';
import { readEntry, SegmentReader, type SealedFile } from './segment-reader.ts';
import { DIRECT_BLOCK_BYTES, DirectWriter } from './wal-direct.ts';
import { FRAME_HEADER_BYTES, FrameFlag, NO_VALUES, aligned, bareFrame, headBytesOf, writeHead } from './wal-frame.ts';
import type { FrameState } from './wal-frame.ts';
import { recoverLog } from './wal-recovery.ts';
import type { RecoveredLog } from './wal-recovery.ts';
import { SEGMENT_HEADER_BYTES, createLogDirectory, isOutOfRoom } from './wal-segment.ts';
import type { LogIdentity, Segment } from './wal-segment.ts';

/** Size of a log's first segment, which is made at once. */
const FIRST_SEGMENT_BYTES = 1 * MiB;
/** Largest append that is written at once; the thread pool writes larger ones in slices. */
const UNSLICED_BYTES_MAX = 8 * MiB;
const SLICE_BYTES = 4 * MiB;
const READ_BYTES = 256 * KiB;
/** Interval between tries of an append that finds no free file descriptor. */
const DESCRIPTOR_WAIT_MS = 100;
/** Interval between checks for room on a full disk. */
const ROOM_WAIT_MS = 250;

/** Functions called where a test may inject a fault, by throwing. Empty in production. */
export interface LogFailpoints {
  readonly beforeSync?: () => void;
  readonly beforeSeal?: () => void;
}

export interface WalLogOptions {
  readonly path: string;
  readonly identity: LogIdentity;
  /** Keys for encrypted segments; undefined: nothing is encrypted, and encrypted segments can't be read. */
  readonly keys?: LogKeys;
  /** Called once, at the first failure, before the failed append's `done`; never from inside append(). */
  readonly onFatal?: (error: OperationalError) => void;
  /** Called when a segment can't be made ahead or removed: nothing is lost, and the log tries again. */
  readonly onTrouble?: (text: string) => void;
  readonly failpoints?: LogFailpoints;
  readonly segmentBytes?: number;
}

export interface WalLog extends LogStore {
  /** Description of a torn frame at the log's end that was wiped, for the operator's log. */
  readonly tornTail: string | undefined;
  /** True when all segments of past cuts and resets are removed. */
  readonly isTrimmed: boolean;
}

/** Append on its way to disk. */
interface Job {
  readonly entries: readonly Uint8Array[];
  readonly values: ReadonlyMap<string, Uint8Array>;
  readonly flags: number;
  readonly done: (error?: Error) => void;
  /** State of the log once this is written. */
  readonly state: FrameState;
  readonly what: string;
}

/** Failpoint `log-fsync-error-after N`: the first `count` appends succeed, all later ones fail like a failed sync. */
export function failAfterSyncs(count: number): LogFailpoints {
  let left = count;
  return {
    beforeSync: () => {
      if (left-- <= 0) throw new Error(`failpoint: log fsync error after ${count}`);
    },
  };
}

/** Failpoint `log-fsync-ms N`: every sync takes so much longer, as on a disk that is busy or about to fail. */
export function delaySyncs(ms: number): LogFailpoints {
  const never = new Int32Array(new SharedArrayBuffer(4));
  return { beforeSync: () => void Atomics.wait(never, 0, 0, ms) };
}

/**
 * Creates an empty log that begins after `base` in the new directory `path`: whole or not at all, durable on return.
 */
export function createWalLog(path: string, identity: LogIdentity, base: LogBase = LOG_START): void {
  createLogDirectory(path, identity, FIRST_SEGMENT_BYTES, (first) => {
    const hardState = { term: base.term, vote: 0, commit: base.index };
    const state = { hardState, lastIndex: base.index, lastTerm: base.term, base };
    writeAll(first.fd, bareFrame(first.salt, 1, FrameFlag.complete, state), first.end);
  });
}

/** Opens the log after checking all of it; throws like recoverLog. */
export function openWalLog(options: WalLogOptions): WalLog {
  const keys = options.keys ?? LogKeys.none;
  return new SegmentedLog(recoverLog(options.path, options.identity, keys), { ...options, keys });
}

class SegmentedLog implements WalLog {
  readonly tornTail: string | undefined;
  readonly #path: string;
  readonly #onFatal: ((error: OperationalError) => void) | undefined;
  readonly #onTrouble: ((text: string) => void) | undefined;
  readonly #failpoints: LogFailpoints;
  readonly #keys: LogKeys;
  readonly #segmentBytes: number;
  readonly #pool: SegmentPool;
  readonly #sealed: SealedFile;
  /** Hard state, shape and values of the log, including appends handed over after a failure. */
  #hardState: HardState;
  #shape: LogShape;
  readonly #values: Map<string, Uint8Array>;
  /** Segment that is written. From here to #writtenValues, fields reflect the frames on disk, not waiting appends. */
  #active: Segment;
  readonly #places: EntryPlaces;
  #frameNumber: number;
  #written: FrameState;
  readonly #writtenValues: Map<string, Uint8Array>;
  /** First failure; never unset. */
  #failure: OperationalError | undefined;
  /** Waiting appends; the first is being written in slices. */
  readonly #queue: Job[] = [];
  /** Entries that are not on disk yet (or, after a failure, never will be), by index. */
  readonly #pending = new Map<number, Uint8Array>();
  #head = new Uint8Array(4 * KiB);
  /** Writer past the page cache; undefined if the file system has no such writes. */
  readonly #direct: DirectWriter | undefined;
  #closed = false;
  /** True while appends wait for a file descriptor, once that was reported. */
  #wantsDescriptor = false;
  #waitsForRoom: string | undefined;

  constructor(found: RecoveredLog, options: WalLogOptions & { readonly keys: LogKeys }) {
    this.tornTail = found.tornTail;
    this.#path = options.path;
    this.#onFatal = options.onFatal;
    this.#onTrouble = options.onTrouble;
    this.#failpoints = options.failpoints ?? {};
    this.#keys = options.keys;
    this.#hardState = found.state.hardState;
    this.#shape = found.shape;
    this.#values = found.values;
    this.#active = found.segments.at(-1)!;
    this.#sealed = found.sealed;
    this.#places = found.places;
    this.#frameNumber = found.frameNumber;
    this.#written = found.state;
    this.#writtenValues = new Map(found.values);
    this.#direct = DirectWriter.open(this.#active.path);
    this.#segmentBytes = options.segmentBytes ?? LOG_SEGMENT_BYTES;
    this.#pool = new SegmentPool(options, this.#segmentBytes, found);
    this.#trim();
  }

  get hardState(): HardState {
    return this.#hardState;
  }
  get base(): LogBase {
    return this.#shape.base;
  }
  get firstIndex(): number {
    return this.#shape.firstIndex;
  }
  get lastIndex(): number {
    return this.#shape.lastIndex;
  }
  get isTrimmed(): boolean {
    return this.#pool.isTrimmed;
  }
  get waitsForRoom(): string | undefined {
    return this.#waitsForRoom;
  }

  term(index: number): number | undefined {
    return this.#shape.term(index);
  }

  meta(name: string): Uint8Array | undefined {
    return this.#values.get(name);
  }

  read(from: number, to: number, bytesMax: number): Uint8Array[] {
    const within = from >= this.firstIndex && from <= to && to <= this.lastIndex;
    assert(within, () => `read of [${from}, ${to}] in [${this.firstIndex}, ${this.lastIndex}]`);
    const entries: Uint8Array[] = [];
    let bytes = 0;
    const reader = new SegmentReader(this.#sealed, from === to ? ENTRY_HEADER_BYTES : Math.min(bytesMax, READ_BYTES));
    for (let index = from; index <= to; index++) {
      const bytesLeft = entries.length === 0 ? ENTRY_BYTES_MAX : bytesMax - bytes;
      const entry = this.#pending.get(index) ?? readEntry(reader, this.#places.find(index), index, bytesLeft);
      if (entry === undefined || entry.length > bytesLeft) break;
      bytes += entry.length;
      entries.push(entry);
    }
    return entries;
  }

  append(append: LogAppend, done: (error?: Error) => void): void {
    assert(!this.#closed, 'append to a closed log');
    const { entries } = append;
    this.#shape.assertFits(entries);
    if (append.hardState !== undefined) this.#hardState = append.hardState;
    const values = this.#remember(append.meta);
    for (const entry of entries) this.#shape.appended(entry);
    const what =
      entries.length === 0 ? 'an append' : `the append of entries ${entryIndex(entries[0]!)} to ${this.lastIndex}`;
    this.#take({ entries, values, flags: 0, done, state: this.#state(), what });
  }

  cut(to: number): void {
    assert(
      to >= this.base.index && to <= this.lastIndex,
      () => `compaction up to ${to} of a log [${this.firstIndex}, ${this.lastIndex}]`,
    );
    if (to === this.base.index) return;
    this.#shape.cut({ index: to, term: this.term(to)!, timeMs: entryTimeMs(this.read(to, to, 0)[0]!) });
    // Segments may go once the frame with the new base is synced.
    this.#take({
      entries: [],
      values: NO_VALUES,
      flags: 0,
      done: () => undefined,
      state: this.#state(),
      what: `compaction up to ${to}`,
    });
  }

  reset(
    base: LogBase,
    hardState: HardState,
    done: (error?: Error) => void,
    meta?: ReadonlyMap<string, Uint8Array>,
  ): void {
    assert(!this.#closed, 'reset of a closed log');
    this.#hardState = hardState;
    this.#shape = new LogShape(base);
    const what = `the reset to a snapshot at ${base.index}`;
    this.#take({
      entries: [],
      values: this.#remember(meta),
      flags: FrameFlag.emptied,
      done,
      state: this.#state(),
      what,
    });
  }

  cutKeeping(bytes: number): number {
    return this.#shape.cutKeeping(bytes);
  }

  behind(index: number): number {
    return this.#shape.behind(index);
  }

  #remember(meta: ReadonlyMap<string, Uint8Array> | undefined): ReadonlyMap<string, Uint8Array> {
    if (meta === undefined) return NO_VALUES;
    const values = new Map<string, Uint8Array>();
    for (const [name, value] of meta) values.set(name, copyBytes(value));
    for (const [name, value] of values) this.#values.set(name, value);
    return values;
  }

  #state(): FrameState {
    return { hardState: this.#hardState, lastIndex: this.lastIndex, lastTerm: this.#shape.lastTerm, base: this.base };
  }

  /** Writes the job now if it is small and none waits; otherwise queues it. */
  #take(job: Job): void {
    if (this.#failure === undefined && (this.#queue.length > 0 || bytesOf(job.entries) > UNSLICED_BYTES_MAX)) {
      this.#queueUp(job);
      return;
    }
    let failedNow = false;
    if (this.#failure === undefined) {
      try {
        this.#write(job);
      } catch (thrown) {
        if (isOutOfDescriptors(thrown) || isOutOfRoom(thrown)) return this.#queueUp(job);
        this.#fail(thrown, job.what);
        failedNow = true;
      }
    }
    const failure = this.#failure;
    if (failure !== undefined) this.#keepPending(job);
    // Node.js makes an AsyncResource for each queueMicrotask, and none for this.
    process.nextTick(() => {
      if (failedNow) this.#reportFatal();
      job.done(failure);
    });
  }

  #queueUp(job: Job): void {
    this.#keepPending(job);
    this.#queue.push(job);
    if (this.#queue.length === 1) void this.#writeQueue();
  }

  #keepPending({ entries }: Job): void {
    for (const entry of entries) this.#pending.set(entryIndex(entry), entry);
  }

  /** Writes and syncs the job's frame. */
  #write(job: Job): void {
    this.#makeRoom(job);
    const { fd, path, end: at, form } = this.#active;
    const stored = job.entries.map((entry) => encoded(form, entry));
    const buffers = [this.#headOf(job, stored), ...stored];
    const bytes = bytesOf(buffers);
    // Direct writes must not extend the file; the page cache handles that.
    const fits = at + bytes + DIRECT_BLOCK_BYTES <= this.#active.bytes;
    const isDone = fits && this.#direct?.write(path, buffers, at, aligned(at + bytes)) === true;
    if (!isDone) {
      const written = fs.writevSync(fd, buffers, at);
      if (written < bytes) writeAll(fd, Buffer.concat(buffers).subarray(written), at + written);
    }
    this.#failpoints.beforeSync?.();
    if (!isDone) fs.fdatasyncSync(fd);
    this.#wrote(job, stored, at + bytes);
  }

  /** Writes the frame of a big job in slices, on the thread pool. */
  async #writeSlowly(job: Job): Promise<void> {
    this.#makeRoom(job);
    const { fd, end: at, form } = this.#active;
    const stored: Uint8Array[] = [];
    for (const entry of job.entries) stored.push(await encodedSlowly(form, entry));
    let end = at;
    for (const buffer of [copyBytes(this.#headOf(job, stored)), ...stored]) {
      for (let start = 0; start < buffer.length;) {
        const slice = buffer.subarray(start, start + SLICE_BYTES);
        const written = await onPool<number>((done) => fs.write(fd, slice, 0, slice.length, end, done));
        start += written;
        end += written;
        if (slice.length === SLICE_BYTES) await onPool<void>((done) => fs.fdatasync(fd, done));
      }
    }
    this.#failpoints.beforeSync?.();
    await onPool<void>((done) => fs.fdatasync(fd, done));
    this.#wrote(job, stored, end);
  }

  /** Starts the next segment if the frame does not fit into the active one, or that has an old key. */
  #makeRoom({ entries, values }: Job): void {
    const { form, end, bytes } = this.#active;
    const frameBytes = aligned(
      headBytesOf(entries.length, values) + bytesOf(entries) + entries.length * form.extraBytes,
    );
    const hasRoom = end + frameBytes + FRAME_HEADER_BYTES <= bytes || end === SEGMENT_HEADER_BYTES;
    if (!hasRoom || !this.#keys.isCurrent(form)) this.#roll();
  }

  /** Returns the head of the next frame, valid until the one after it. */
  #headOf(job: Pick<Job, 'flags' | 'state' | 'values'>, stored: readonly Uint8Array[]): Uint8Array {
    const { salt, end } = this.#active;
    const isFirst = end === SEGMENT_HEADER_BYTES;
    const values = isFirst ? new Map([...this.#writtenValues, ...job.values]) : job.values;
    const headBytes = headBytesOf(stored.length, values);
    if (headBytes > this.#head.length) this.#head = new Uint8Array(2 * headBytes);
    const head = this.#head.subarray(0, headBytes);
    writeHead(
      head,
      salt,
      this.#frameNumber + 1,
      job.flags | (isFirst ? FrameFlag.complete : 0),
      job.state,
      stored,
      values,
    );
    return head;
  }

  /** Seals the active segment and switches to the next. */
  #roll(): void {
    const next = this.#pool.next();
    const { fd, end } = this.#active;
    try {
      this.#failpoints.beforeSeal?.();
      writeAll(fd, this.#headOf({ flags: FrameFlag.seal, state: this.#written, values: NO_VALUES }, []), end);
      fs.fdatasyncSync(fd);
    } catch (thrown) {
      this.#pool.halt();
      // The next segment exists already, so this can't be tried again: the new error has no code that would allow it.
      throw new Error(errorText(thrown), { cause: thrown });
    }
    this.#frameNumber++;
    this.#sealed.seal(this.#active);
    this.#active = next;
  }

  #wrote(job: Job, stored: readonly Uint8Array[], end: number): void {
    const active = this.#active;
    this.#wantsDescriptor = false;
    this.#waitsForRoom = undefined;
    this.#frameNumber++;
    this.#written = job.state;
    for (const [name, value] of job.values) this.#writtenValues.set(name, value);
    active.end = aligned(end);
    active.bytes = Math.max(active.bytes, active.end);
    if ((job.flags & FrameFlag.emptied) !== 0) this.#places.clear();
    let offset = end - bytesOf(stored);
    for (let i = 0; i < stored.length; i++) {
      this.#places.add(entryIndex(job.entries[i]!), active, offset);
      offset += stored[i]!.length;
    }
    this.#pool.used(active);
    this.#trim();
  }

  /** Removes segments without entries after the base. */
  #trim(): void {
    for (let oldest = this.#pool.oldest; oldest !== this.#active; oldest = this.#pool.oldest) {
      const last = this.#places.lastIn(oldest);
      if (last !== undefined && last > this.#written.base.index) return;
      this.#places.drop(oldest);
      this.#pool.removeOldest();
    }
  }

  async #writeQueue(): Promise<void> {
    for (let job = this.#queue[0]; job !== undefined; job = this.#queue[0]) {
      try {
        await this.#writeSlowly(job);
      } catch (thrown) {
        if (isOutOfDescriptors(thrown) || isOutOfRoom(thrown)) {
          await (isOutOfRoom(thrown) ? this.#room(thrown) : this.#descriptors(thrown));
          if (this.#closed) break;
          continue;
        }
        this.#fail(thrown, job.what);
        break;
      }
      if (this.#closed) break;
      for (const entry of job.entries) {
        if (this.#pending.get(entryIndex(entry)) === entry) this.#pending.delete(entryIndex(entry));
      }
      // Stays in the queue until `done` returns, so that appends from there go to its end.
      job.done();
      this.#queue.shift();
    }
    const jobs = this.#queue.splice(0);
    if (this.#closed) {
      this.#pool.close();
      return;
    }
    if (this.#failure === undefined) return;
    this.#reportFatal();
    for (const job of jobs) job.done(this.#failure);
  }

  /** Waits for a file descriptor. Files are opened before any write to them, so the append can start over. */
  async #descriptors(error: unknown): Promise<void> {
    if (!this.#wantsDescriptor)
      this.#onTrouble?.(
        `${this.#path}: ${errorText(error)}. Writes wait until this process may open a file again: raise ulimit -n, or lower maxclients`,
      );
    this.#wantsDescriptor = true;
    await new Promise((resolve) => setTimeout(resolve, DESCRIPTOR_WAIT_MS));
  }

  /**
   * Waits until there is room for a whole segment: with less the disk would be full again at once. Segments that were
   * just being made or removed may give the append what it needs with less room, so it gets one more try after that.
   */
  async #room(error: unknown): Promise<void> {
    this.#waitsForRoom ??= `${this.#path}: ${errorText(error)}`;
    const wasBusy = this.#pool.isBusy;
    for (let hasRoom = false; !hasRoom && !this.#closed;) {
      await new Promise((resolve) => setTimeout(resolve, ROOM_WAIT_MS));
      if (wasBusy && !this.#pool.isBusy) return;
      // If the disk can't report its room, let the append try: its error gives the reason.
      hasRoom = await fs.promises.statfs(this.#path).then(
        (disk) => freeBytesOf(disk) >= this.#segmentBytes,
        () => true,
      );
    }
  }

  #fail(thrown: unknown, what: string): void {
    const text =
      `${this.#path}: ${what} failed: ${errorText(thrown)}. This node stops acknowledging writes; repair the ` +
      'disk or free space on it, then restart';
    this.#failure = new OperationalError('LOG_WRITE', text, { cause: thrown });
  }

  #reportFatal(): void {
    if (this.#failure !== undefined) this.#onFatal?.(this.#failure);
  }

  sizeBytes(): number {
    return this.#pool.sizeBytes();
  }

  space(): DiskSpace | undefined {
    const disk = this.#pool.space();
    if (disk === undefined) return undefined;
    const waitingBytes = this.#queue.reduce((sum, { entries }) => sum + bytesOf(entries), 0);
    return { ...disk, freeBytes: disk.freeBytes - waitingBytes };
  }

  /** Closes the log. A job being written in slices is finished first, without a call of its `done`. */
  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#direct?.close();
    if (this.#queue.length === 0) this.#pool.close();
  }
}

/** Encodes an entry, letting other events run between the steps. */
async function encodedSlowly(form: EntryForm, entry: Uint8Array): Promise<Uint8Array> {
  let stored: Uint8Array | undefined;
  for (stored of form.encode(entry)) if (stored === undefined) await new Promise((resolve) => setImmediate(resolve));
  return must(stored);
}

function onPool<T>(start: (done: (error: Error | null, result?: T) => void) => void): Promise<T> {
  return new Promise((resolve, reject) =>
    start((error, result) => (error === null ? resolve(result as T) : reject(error))),
  );
}

function bytesOf(entries: readonly Uint8Array[]): number {
  let bytes = 0;
  for (const entry of entries) bytes += entry.length;
  return bytes;
}
