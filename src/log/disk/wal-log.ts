// Log store in segments of its own format (interface: src/base/interfaces/log-store.ts). Owns the directory log/ while
// it is open. Formats: wal-frame.ts and wal-segment.ts; checks at opening: wal-recovery.ts; making and removing
// segments: segment-pool.ts.
//
// What must hold:
// - An append lies within one frame, which is synced before the append is reported. The next frame begins after that.
// - After the first failure of a write or sync, nothing is written or reported persisted again. Later appends stay
//   readable from memory until the process ends.
// - A write to a full disk does not count as a failure: all appends wait until there is room. A sync without room does.
// - An append that finds no free file descriptor waits for one.
// - A segment is sealed, and the seal synced, before the next one gets its first frame. That frame holds everything
//   that the log knows (hard state, base, named values), so earlier segments may go once their entries are cut.
// - The base of a cut is synced before a segment is removed for it; the oldest goes first.
//
// Appends are written in the next tick: after append() and its caller have returned, and before any other event. So all
// that one read of a socket has brought shares a frame (append-queue.ts), without the turn of the event loop that
// setImmediate would cost. The frame holds its thread for one write past the page cache (wal-direct.ts), or for a write
// and an fdatasync. The consensus driver sends to its peers before it appends, so their syncs run at the same time.
//
// Another thread writes large frames, in slices, and all frames while the disk is slow (sync-meter.ts). Later appends
// wait meanwhile, and are read from memory.
import * as fs from 'node:fs';
import { performance } from 'node:perf_hooks';
import { setTimeout as after } from 'node:timers/promises';
import { assert, must } from '../../base/assert.ts';
import { arbitraryBytes, copyBytes } from '../../base/bytes.ts';
import { freeBytesOf } from '../../base/disk-reserve.ts';
import { ENTRY_HEADER_BYTES, entryIndex, entryTimeMs } from '../../base/entry.ts';
import { OperationalError, errorText } from '../../base/errors.ts';
import { ENTRY_BYTES_MAX, KiB, MiB, LOG_SEGMENT_BYTES } from '../../base/limits.ts';
import { LOG_START, type LogBase } from '../../base/log-base.ts';
import { LogShape } from '../../base/log-shape.ts';
import type { DiskSpace, HardState, LogAppend, LogStore } from '../../base/interfaces/log-store.ts';
import { isOutOfDescriptors } from '../../platform/open-files.ts';
import { writeAll } from '../../platform/write-all.ts';
import { AppendQueue, type Batch, bytesOf, describeBatch, type Done } from './append-queue.ts';
import { encoded, type EntryForm } from './entry-form.ts';
import type { EntryPlaces } from './entry-places.ts';
import { LogKeys } from './log-keys.ts';
import { SegmentPool } from './segment-pool.ts';
import { readEntry, SegmentReader, type SealedFile } from './segment-reader.ts';
import { SyncMeter } from './sync-meter.ts';
import { writeOnPool, type WriteSynced } from './synced-writes.ts';
import { DIRECT_BLOCK_BYTES, DirectWriter } from './wal-direct.ts';
import { FRAME_HEADER_BYTES, FrameFlag, NO_VALUES, aligned, bareFrame, headBytesOf, writeHead } from './wal-frame.ts';
import type { FrameState } from './wal-frame.ts';
import { recoverLog } from './wal-recovery.ts';
import type { RecoveredLog } from './wal-recovery.ts';
import { SEGMENT_HEADER_BYTES, createLogDirectory, isOutOfRoom } from './wal-segment.ts';
import type { LogIdentity, Segment } from './wal-segment.ts';

/** Size of a log's first segment, which is made at once. */
const FIRST_SEGMENT_BYTES = 1 * MiB;
/** Most waiting bytes that this thread writes itself. */
const UNSLICED_BYTES_MAX = 8 * MiB;
const SLICE_BYTES = 4 * MiB;
const READ_BYTES = 256 * KiB;
/** Interval between tries of an append that finds no free file descriptor. */
const DESCRIPTOR_WAIT_MS = 100;
/** Interval between checks for room on a full disk. */
const ROOM_WAIT_MS = 250;
const FLAGS = { append: 0, cut: 0, reset: FrameFlag.emptied, seal: FrameFlag.seal } as const;

/** Functions called where a test may inject a fault, by throwing. Empty in production. */
export interface LogFailpoints {
  readonly beforeSync?: () => void;
  readonly beforeSeal?: () => void;
  /** Failpoint `log-fsync-ms N`: every sync takes so much longer, as on a disk that is busy or about to fail. */
  readonly syncDelayMs?: number;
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
  /** Writer for slow syncs and large frames. Without it only large frames leave the thread, for the thread pool. */
  readonly aside?: WriteSynced;
}

export interface WalLog extends LogStore {
  /** Description of a torn frame at the log's end that was wiped, for the operator's log. */
  readonly tornTail: string | undefined;
  /** True when all segments of past cuts and resets are removed. */
  readonly isTrimmed: boolean;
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
  readonly syncs = new SyncMeter();
  readonly #aside: WriteSynced | undefined;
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
  /** Writes that are not on disk yet or, after a failure, never will be. */
  readonly #queue = new AppendQueue();
  /** due: the queue is written in the next tick, or right now. aside: another thread writes its first batch. */
  #writing: 'no' | 'due' | 'aside' = 'no';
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
    this.#aside = options.aside;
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
    return this.#writing === 'no' && this.#pool.isTrimmed;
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
      const entry = this.#queue.entry(index) ?? readEntry(reader, this.#places.find(index), index, bytesLeft);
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
    this.#take('append', entries, values, done);
  }

  cut(to: number): void {
    assert(
      to >= this.base.index && to <= this.lastIndex,
      () => `compaction up to ${to} of a log [${this.firstIndex}, ${this.lastIndex}]`,
    );
    if (to === this.base.index) return;
    this.#shape.cut({ index: to, term: this.term(to)!, timeMs: entryTimeMs(this.read(to, to, 0)[0]!) });
    // Segments may go once the frame with the new base is synced.
    this.#take('cut', [], NO_VALUES, () => undefined);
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
    this.#take('reset', [], this.#remember(meta), done);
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

  #take(kind: Batch['kind'], entries: readonly Uint8Array[], values: Batch['values'], done: Done): void {
    this.#queue.add(kind, entries, values, this.#state(), done);
    if (this.#writing !== 'no') return;
    this.#writing = 'due';
    // Node.js makes an AsyncResource for each queueMicrotask, and none for this.
    process.nextTick(this.#writeQueue);
  }

  readonly #writeQueue = (): void => {
    const queue = this.#queue;
    while (!this.#closed && this.#failure === undefined) {
      const batch = queue.begin();
      if (batch === undefined) break;
      const isLong = queue.bytes > UNSLICED_BYTES_MAX || (this.syncs.isSlow && this.#aside !== undefined);
      if (isLong || !this.#tryToWrite(batch)) return void this.#writeAside(batch);
      if (this.#failure === undefined) this.#report(batch);
    }
    // Failed batches stay in the queue, to be read. Their waiters may append more.
    if (!this.#closed && this.#failure !== undefined)
      for (const batch of queue.all) while (batch.waiters.length > 0) batch.waiters.shift()!(this.#failure);
    this.#writing = 'no';
  };

  /** Returns false if the batch must wait for room or for a descriptor. */
  #tryToWrite(batch: Batch): boolean {
    try {
      this.#write(batch);
    } catch (thrown) {
      this.syncs.fail();
      if (isOutOfDescriptors(thrown) || isOutOfRoom(thrown)) return false;
      this.#fail(thrown, batch);
    }
    return true;
  }

  #report({ waiters }: Batch): void {
    this.#queue.end();
    for (const done of waiters) done();
  }

  /** Writes and syncs the batch's frame. */
  #write(batch: Batch): void {
    if (!this.#fits(batch)) this.#roll();
    const { fd, path, end: at, form } = this.#active;
    const stored = batch.entries.map((entry) => encoded(form, entry));
    const head = this.#headOf(batch, stored);
    const buffers = [head, ...stored];
    const bytes = head.length + storedBytes(batch, form);
    this.syncs.begin(performance.now());
    // Direct writes must not extend the file; the page cache handles that.
    const fits = at + bytes + DIRECT_BLOCK_BYTES <= this.#active.bytes;
    const isDone = fits && this.#direct?.write(path, buffers, at, aligned(at + bytes)) === true;
    if (!isDone) {
      const written = fs.writevSync(fd, buffers, at);
      if (written < bytes) writeAll(fd, Buffer.concat(buffers).subarray(written), at + written);
    }
    const { beforeSync, syncDelayMs } = this.#failpoints;
    beforeSync?.();
    if (syncDelayMs !== undefined) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, syncDelayMs);
    if (!isDone) fs.fdatasyncSync(fd);
    this.syncs.end(performance.now(), bytes);
    this.#wrote(batch, stored, at + bytes);
  }

  /** Has another thread write the batch, as often as it must wait for room or a descriptor, and then goes on. */
  async #writeAside(batch: Batch): Promise<void> {
    this.#writing = 'aside';
    let isWritten = false;
    while (!isWritten && !this.#closed && this.#failure === undefined) {
      try {
        await this.#writeInSlices(batch);
        isWritten = true;
      } catch (thrown) {
        this.syncs.fail();
        if (isOutOfRoom(thrown)) await this.#room(thrown);
        else if (isOutOfDescriptors(thrown)) await this.#descriptors(thrown);
        else this.#fail(thrown, batch);
      }
    }
    this.#writing = 'due';
    if (this.#closed) return this.#pool.close();
    if (isWritten) this.#report(batch);
    this.#writeQueue();
  }

  async #writeInSlices(batch: Batch): Promise<void> {
    if (!this.#fits(batch)) this.#roll();
    const { end: at, form } = this.#active;
    const stored: Uint8Array[] = [];
    for (const entry of batch.entries) stored.push(await encodedSlowly(form, entry));
    let end = at;
    for (const slice of slicesOf([this.#headOf(batch, stored), ...stored])) {
      const { length } = slice;
      await this.#syncAside(slice, end);
      end += length;
    }
    this.#failpoints.beforeSync?.();
    this.#wrote(batch, stored, end);
  }

  async #syncAside(bytes: Uint8Array<ArrayBuffer>, at: number): Promise<void> {
    const { length } = bytes;
    const { syncDelayMs } = this.#failpoints;
    this.syncs.begin(performance.now());
    if (syncDelayMs !== undefined) await after(syncDelayMs);
    await (this.#aside ?? writeOnPool)(this.#active.fd, bytes, at);
    this.syncs.end(performance.now(), length);
  }

  /** Returns false if the frame does not fit into the active segment, or that has an old key. */
  #fits(batch: Batch): boolean {
    const { form, end, bytes } = this.#active;
    const frameBytes = aligned(headBytesOf(batch.entries.length, batch.values) + storedBytes(batch, form));
    const hasRoom = end + frameBytes + FRAME_HEADER_BYTES <= bytes || end === SEGMENT_HEADER_BYTES;
    return hasRoom && this.#keys.isCurrent(form);
  }

  /** Returns the head of the next frame, valid until the one after it. */
  #headOf(
    frame: Pick<Batch, 'state' | 'values'> & { readonly kind: keyof typeof FLAGS },
    stored: readonly Uint8Array[],
  ): Uint8Array {
    const { salt, end } = this.#active;
    const isFirst = end === SEGMENT_HEADER_BYTES;
    const values = isFirst ? new Map([...this.#writtenValues, ...frame.values]) : frame.values;
    const headBytes = headBytesOf(stored.length, values);
    if (headBytes > this.#head.length) this.#head = new Uint8Array(2 * headBytes);
    const head = this.#head.subarray(0, headBytes);
    writeHead(
      head,
      salt,
      this.#frameNumber + 1,
      FLAGS[frame.kind] | (isFirst ? FrameFlag.complete : 0),
      frame.state,
      stored,
      values,
    );
    return head;
  }

  /**
   * Seals the active segment and switches to the next. It holds the thread even on a slow disk: the pool begins the
   * segment after the next at once, and recovery accepts only one empty segment behind an unsealed one.
   */
  #roll(): void {
    const next = this.#pool.next();
    const { fd, end } = this.#active;
    try {
      this.#failpoints.beforeSeal?.();
      writeAll(fd, this.#headOf({ kind: 'seal', state: this.#written, values: NO_VALUES }, []), end);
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

  #wrote(batch: Batch, stored: readonly Uint8Array[], end: number): void {
    const active = this.#active;
    this.#wantsDescriptor = false;
    this.#waitsForRoom = undefined;
    this.#frameNumber++;
    this.#written = batch.state;
    for (const [name, value] of batch.values) this.#writtenValues.set(name, value);
    active.end = aligned(end);
    active.bytes = Math.max(active.bytes, active.end);
    if (batch.kind === 'reset') this.#places.clear();
    let offset = end - storedBytes(batch, active.form);
    for (let i = 0; i < stored.length; i++) {
      this.#places.add(entryIndex(batch.entries[i]!), active, offset);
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

  /** Waits for a file descriptor. Files are opened before any write to them, so the append can start over. */
  async #descriptors(error: unknown): Promise<void> {
    if (!this.#wantsDescriptor)
      this.#onTrouble?.(
        `${this.#path}: ${errorText(error)}. Writes wait until this process may open a file again: raise ulimit -n, or lower maxclients`,
      );
    this.#wantsDescriptor = true;
    await after(DESCRIPTOR_WAIT_MS);
  }

  /**
   * Waits until there is room for a whole segment: with less the disk would be full again at once. Segments that were
   * just being made or removed may give the append what it needs with less room, so it gets one more try after that.
   */
  async #room(error: unknown): Promise<void> {
    this.#waitsForRoom ??= `${this.#path}: ${errorText(error)}`;
    const wasBusy = this.#pool.isBusy;
    for (let hasRoom = false; !hasRoom && !this.#closed;) {
      await after(ROOM_WAIT_MS);
      if (wasBusy && !this.#pool.isBusy) return;
      // If the disk can't report its room, let the append try: its error gives the reason.
      hasRoom = await fs.promises.statfs(this.#path).then(
        (disk) => freeBytesOf(disk) >= this.#segmentBytes,
        () => true,
      );
    }
  }

  #fail(thrown: unknown, batch: Batch): void {
    const text =
      `${this.#path}: ${describeBatch(batch)} failed: ${errorText(thrown)}. This node stops acknowledging writes; ` +
      'repair the disk or free space on it, then restart';
    this.#failure = new OperationalError('LOG_WRITE', text, { cause: thrown });
    this.#onFatal?.(this.#failure);
  }

  sizeBytes(): number {
    return this.#pool.sizeBytes();
  }

  space(): DiskSpace | undefined {
    const disk = this.#pool.space();
    if (disk === undefined) return undefined;
    return { ...disk, freeBytes: disk.freeBytes - this.#queue.bytes };
  }

  /**
   * Closes the log, and reports no further frame. A frame that another thread is writing is finished first. Writes
   * behind that one are dropped; otherwise those of this tick are still made.
   */
  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    const queue = this.#queue;
    while (this.#writing === 'due' && this.#failure === undefined && queue.bytes <= UNSLICED_BYTES_MAX) {
      const batch = queue.begin();
      if (batch === undefined || !this.#tryToWrite(batch)) break;
      queue.end();
    }
    this.#direct?.close();
    if (this.#writing !== 'aside') this.#pool.close();
  }
}

/** Returns the size of the batch's entries on disk. */
const storedBytes = ({ entries, bytes }: Batch, form: EntryForm): number => bytes + entries.length * form.extraBytes;

/** Copies the buffers, one after another, into slices that have memory of their own. */
function* slicesOf(buffers: readonly Uint8Array[]): Generator<Uint8Array<ArrayBuffer>> {
  let left = bytesOf(buffers);
  let slice = arbitraryBytes(Math.min(left, SLICE_BYTES));
  let filled = 0;
  for (const buffer of buffers)
    for (let from = 0; from < buffer.length;) {
      const part = buffer.subarray(from, from + slice.length - filled);
      slice.set(part, filled);
      from += part.length;
      filled += part.length;
      if (filled < slice.length) continue;
      left -= filled;
      filled = 0;
      yield slice;
      slice = arbitraryBytes(Math.min(left, SLICE_BYTES));
    }
}

/** Encodes an entry, letting other events run between the steps. */
async function encodedSlowly(form: EntryForm, entry: Uint8Array): Promise<Uint8Array> {
  let stored: Uint8Array | undefined;
  for (stored of form.encode(entry)) if (stored === undefined) await new Promise((resolve) => setImmediate(resolve));
  return must(stored);
}
