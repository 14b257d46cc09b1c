// Opening of a node's log: reads every segment from the first that counts to the last, checks every byte, and returns
// the state of the log. Owns the rules for whole, torn and damaged logs; formats: wal-segment.ts and wal-frame.ts.
//
// Whole: segments follow one another in their places; all but the last end in a seal; frame numbers rise by one from
// the first to the last; entries follow one another from the base on and their terms do not fall; each frame names the
// last entry. An empty segment for later use may follow the last one in use.
//
// Any bytes may follow the last frame except the segment's salt: the file may have been another segment before.
//
// Torn tail or damage: a frame is synced before the next one begins, so a crash tears only the last frame, which was
// never reported persisted. If its salt is on disk, it is wiped and reported. A frame that does not verify but has a
// whole frame after it was synced once: that is damage, like every other broken rule. Then nothing is changed, for this
// node may have acknowledged what follows; the caller decides (data-dir.ts sets a damaged log aside, and the node
// rejoins without a vote). Damage to the last frame can't be told from a tear; docs/consistency.md says so.
import * as fs from 'node:fs';
import { assert } from '../../base/assert.ts';
import { copyBytes } from '../../base/bytes.ts';
import { ENTRY_HEADER_BYTES, entryError, entryIndex, entryTerm } from '../../base/entry.ts';
import { errorText } from '../../base/errors.ts';
import { KiB, MiB } from '../../base/limits.ts';
import type { LogBase } from '../../base/log-base.ts';
import { LogShape } from '../../base/log-shape.ts';
import { readUint32 } from '../../base/uint.ts';
import { writeAll } from '../../platform/write-all.ts';
import { EntryPlaces } from './entry-places.ts';
import { isKeyError, type LogKeys } from './log-keys.ts';
import { SealedFile, SegmentReader } from './segment-reader.ts';
import {
  FRAME_ALIGNMENT,
  FRAME_HEADER_BYTES,
  FrameFlag,
  SALT_AT,
  frameBytes,
  headBytesAt,
  readHead,
} from './wal-frame.ts';
import type { FrameHead, FrameState } from './wal-frame.ts';
import {
  SEGMENT_HEADER_BYTES,
  damaged,
  openError,
  openSegment,
  removeUnfinished,
  segmentPath,
  segmentPlaces,
} from './wal-segment.ts';
import type { LogIdentity, Segment } from './wal-segment.ts';

export interface RecoveredLog {
  /** Segments in order; the last is the one that is written. */
  readonly segments: readonly Segment[];
  /** Reader's descriptor for the segments before the last. */
  readonly sealed: SealedFile;
  /** Empty segment after the last, ready for use. */
  readonly prepared: Segment | undefined;
  readonly state: FrameState;
  readonly frameNumber: number;
  readonly shape: LogShape;
  readonly places: EntryPlaces;
  readonly values: Map<string, Uint8Array>;
  /** Description of a torn frame that was wiped, for the operator. */
  readonly tornTail: string | undefined;
}

const WINDOW_BYTES = 1 * MiB;
/**
 * Segments at the end of a log to which its opening may write: an empty one, the last with a frame, and the one before.
 */
const OPEN_SEGMENTS = 3;
/** Bytes that hold the first frame of most segments. */
const FIRST_FRAME_BYTES = 64 * KiB;

/**
 * Returns the whole frame at `at`, or undefined. `use` gets its entries with their offsets, even if a later one does
 * not verify.
 */
function frameAt(
  reader: SegmentReader,
  segment: Segment,
  at: number,
  use?: (entry: Uint8Array, offset: number) => void,
): FrameHead | undefined {
  const headBytes = headBytesAt(reader.bytes(segment, at, FRAME_HEADER_BYTES), segment.salt);
  if (headBytes === undefined || at + headBytes > segment.bytes) return undefined;
  const head = readHead(reader.bytes(segment, at, headBytes));
  if (head === undefined || at + headBytes + head.bodyBytes > segment.bytes) return undefined;
  let offset = at + headBytes;
  for (let i = 0; i < head.entryCount; i++) {
    const length = head.table[2 * i]!;
    const stored = reader.bytes(segment, offset, length);
    const entry = segment.form.decode(stored);
    if (entry === undefined || entryError(entry) !== undefined || entryIndex(entry) !== head.firstIndex + i)
      return undefined;
    if (readUint32(stored, 0) !== head.table[2 * i + 1]) return undefined;
    use?.(entry, offset);
    offset += length;
  }
  return head;
}

/**
 * Returns the offset of the next salt of the segment at or after `from`, or undefined. Only its own frames contain it.
 */
function nextSalt(reader: SegmentReader, segment: Segment, from: number): number | undefined {
  const salt = Buffer.from(segment.salt);
  for (let at = from; at + salt.length <= segment.bytes;) {
    const window = reader.bytes(segment, at, Math.min(WINDOW_BYTES, segment.bytes - at));
    assert(window.length >= salt.length, () => `${segment.path} ends at byte ${at + window.length}`);
    const found = Buffer.from(window.buffer, window.byteOffset, window.length).indexOf(salt);
    if (found >= 0) return at + found;
    // The salt may cross the end of this window.
    at += window.length - salt.length + 1;
  }
  return undefined;
}

/**
 * Returns the offset of the first whole frame after `from`, or undefined. Checks every place where a frame may begin.
 */
function frameBehind(reader: SegmentReader, segment: Segment, from: number): number | undefined {
  let at = nextSalt(reader, segment, from + FRAME_ALIGNMENT);
  while (at !== undefined) {
    const start = at - SALT_AT;
    if (start > from && start % FRAME_ALIGNMENT === 0 && frameAt(reader, segment, start) !== undefined) return start;
    at = nextSalt(reader, segment, at + 1);
  }
  return undefined;
}

/** Rebuilds the log, frame by frame. */
class Recovery {
  readonly places = new EntryPlaces();
  readonly values = new Map<string, Uint8Array>();
  /** Shape of the log, from the first entry that the segments hold; `recover` cuts it to the base. */
  shape: LogShape | undefined;
  state: FrameState | undefined;
  frameNumber = 0;
  lastFrame: { readonly segment: Segment; readonly at: number; readonly bytes: number } | undefined;

  /** Reads the frames of `segment` and sets its `end`. Returns whether they end in a seal. */
  read(segment: Segment, reader: SegmentReader): boolean {
    for (;;) {
      const at = segment.end;
      const entries: FoundEntry[] = [];
      const head = frameAt(reader, segment, at, (entry, offset) => {
        entries.push({ header: copyBytes(entry, 0, ENTRY_HEADER_BYTES), bytes: entry.length, offset });
      });
      if (head === undefined) return false;
      this.#add(segment, at, head, entries);
      segment.end = at + frameBytes(head);
      this.lastFrame = { segment, at, bytes: frameBytes(head) };
      if ((head.flags & FrameFlag.seal) !== 0) return true;
    }
  }

  #add(segment: Segment, at: number, head: FrameHead, entries: readonly FoundEntry[]): void {
    const check = (holds: boolean, what: () => string): void => {
      if (!holds) throw damaged(segment.path, `the frame at byte ${at}: ${what()}`);
    };
    const complete = (head.flags & FrameFlag.complete) !== 0;
    check(this.shape !== undefined || complete, () => `it is number ${head.number}, and the log before it is missing`);
    check(
      this.shape === undefined || head.number === this.frameNumber + 1,
      () => `it is number ${head.number} after number ${this.frameNumber}`,
    );
    this.frameNumber = head.number;
    if ((head.flags & FrameFlag.emptied) !== 0) {
      this.shape = new LogShape(head.base);
      this.places.clear();
    }
    if (this.shape !== undefined && entries.length > 0 && head.firstIndex <= this.shape.base.index) {
      // Frame that rewrites the log from before the first segment we still have: all that was read so far is void.
      this.shape = undefined;
      this.places.clear();
    }
    const shape = (this.shape ??= new LogShape(startOf(head)));
    if (complete) this.values.clear();
    for (const [name, value] of head.values) this.values.set(name, value);
    if (entries.length > 0) {
      const follows =
        head.firstIndex > shape.base.index &&
        head.firstIndex > head.base.index &&
        head.firstIndex <= shape.lastIndex + 1;
      check(
        follows,
        () =>
          `entry ${head.firstIndex} does not follow a log of [${shape.firstIndex}, ${shape.lastIndex}] after ` +
          `${head.base.index}`,
      );
    }
    let term = shape.term(head.firstIndex - 1) ?? 0;
    for (const [i, { header, bytes, offset }] of entries.entries()) {
      const index = head.firstIndex + i;
      check(entryTerm(header) >= term, () => `entry ${index} of term ${entryTerm(header)} after term ${term}`);
      term = entryTerm(header);
      shape.appended(header, bytes);
      this.places.add(index, segment, offset);
    }
    const ends = shape.lastIndex === head.lastIndex && shape.lastTerm === head.lastTerm;
    check(
      ends,
      () =>
        `the last entry is ${shape.lastIndex} of term ${shape.lastTerm}, it says ${head.lastIndex} of term ${head.lastTerm}`,
    );
    this.state = head;
  }
}

interface FoundEntry {
  readonly header: Uint8Array;
  readonly bytes: number;
  readonly offset: number;
}

/** Returns the position that the first frame of the first segment continues from. The term is 0 if it is not known. */
function startOf(head: FrameHead): LogBase {
  const index = head.entryCount > 0 ? head.firstIndex - 1 : head.lastIndex;
  if (index === head.base.index) return head.base;
  return { index, term: head.entryCount > 0 ? 0 : head.lastTerm, timeMs: 0 };
}

/**
 * Returns how many of the first segments have no entries that count. A cut leaves them for later removal; they are not
 * read, which would delay the start of the node.
 */
function voidSegments(segments: readonly Segment[], sealed: SealedFile): number {
  const reader = new SegmentReader(sealed, FIRST_FRAME_BYTES);
  const heads = segments.map((segment) => frameAt(reader, segment, SEGMENT_HEADER_BYTES));
  const base = heads.findLast((head) => head !== undefined)?.base.index ?? 0;
  return Math.max(
    0,
    heads.findLastIndex((head) => {
      if (head === undefined || (head.flags & FrameFlag.complete) === 0) return false;
      // Last entry that this frame keeps from the segments before it.
      return (head.entryCount > 0 ? head.firstIndex - 1 : head.lastIndex) <= base;
    }),
  );
}

function recover(
  dir: string,
  segments: readonly Segment[],
  sealed: SealedFile,
  reader: SegmentReader,
  recovery = new Recovery(),
): Omit<RecoveredLog, 'tornTail' | 'sealed'> & { readonly recovery: Recovery } {
  for (let i = voidSegments(segments, sealed); i < segments.length; i++) {
    const segment = segments[i]!;
    if (recovery.read(segment, reader)) continue;
    const behind = segments.slice(i + 1);
    const used = behind.find((one) => nextSalt(reader, one, SEGMENT_HEADER_BYTES) !== undefined);
    if (used !== undefined || behind.length > 1) {
      throw damaged(
        segment.path,
        `the frame at byte ${segment.end} does not verify, and the log continues in ` +
          `${(used ?? behind.at(-1))?.path}`,
      );
    }
    const { shape, state, frameNumber, places, values } = recovery;
    if (shape === undefined || state === undefined)
      throw damaged(segment.path, `there is no complete frame at byte ${segment.end}`);
    if (state.base.index < shape.base.index) {
      throw damaged(
        dir,
        `it begins after entry ${state.base.index}, but the entries up to ${shape.base.index} are missing`,
      );
    }
    shape.cut(state.base);
    return {
      segments: segments.slice(0, i + 1),
      prepared: behind[0],
      state,
      frameNumber,
      shape,
      places,
      values,
      recovery,
    };
  }
  throw damaged(dir, `${segments.at(-1)?.path ?? 'its first segment'} is sealed, and the segment after it is missing`);
}

/** Returns a description of a torn frame after the last whole one, or undefined. Throws if a whole frame follows it. */
function tornTail(segment: Segment, reader: SegmentReader): string | undefined {
  if (nextSalt(reader, segment, segment.end) === undefined) return undefined;
  const whole = frameBehind(reader, segment, segment.end);
  if (whole !== undefined) {
    throw damaged(
      segment.path,
      `the frame at byte ${segment.end} does not verify, and a valid frame follows at byte ${whole}`,
    );
  }
  return `${segment.path}: the frame at byte ${segment.end} does not verify, and no valid frame follows`;
}

/**
 * Wipes a torn tail. Writes the last frame again and syncs it: after a failed sync, after which nothing is written, it
 * may be in the page cache alone.
 */
function settle(recovery: Recovery, active: Segment, torn: boolean): void {
  const { lastFrame } = recovery;
  assert(lastFrame !== undefined, 'a log must have a frame');
  const bytes = Buffer.alloc(lastFrame.bytes);
  const read = fs.readSync(lastFrame.segment.fd, bytes, 0, bytes.length, lastFrame.at);
  writeAll(lastFrame.segment.fd, bytes.subarray(0, read), lastFrame.at);
  fs.fdatasyncSync(lastFrame.segment.fd);
  if (!torn) return;
  const zeros = Buffer.alloc(Math.min(WINDOW_BYTES, active.bytes - active.end));
  for (let at = active.end; at < active.bytes; at += zeros.length)
    writeAll(active.fd, zeros.subarray(0, active.bytes - at), at);
  fs.fdatasyncSync(active.fd);
}

/**
 * Opens the log in `dir` after checking all of it. Throws OperationalError: LOG_DAMAGED names what does not verify,
 * DATA_DIR means a log of another node or release, ENCRYPTION_KEY a key that is not among `keys`, LOG_WRITE a disk that
 * refuses the first write.
 */
export function recoverLog(dir: string, identity: LogIdentity, keys: LogKeys): RecoveredLog {
  if (!fs.existsSync(dir)) throw damaged(dir, 'the directory is missing');
  const segments: Segment[] = [];
  const sealed = new SealedFile();
  try {
    const found = segmentPlaces(dir);
    if (found.length === 0) throw damaged(dir, 'there is no segment in it');
    for (const [i, place] of found.entries()) {
      if (place !== found[0]! + i) throw damaged(dir, `${segmentPath(dir, found[0]! + i)} is missing`);
      segments.push(openSegment(dir, place, identity, keys));
      if (i < found.length - OPEN_SEGMENTS) sealed.seal(segments[i]!);
    }
    const reader = new SegmentReader(sealed, WINDOW_BYTES);
    const { recovery, ...log } = recover(dir, segments, sealed, reader);
    const active = log.segments.at(-1)!;
    const torn = tornTail(active, reader);
    settle(recovery, active, torn !== undefined);
    removeUnfinished(dir);
    for (const segment of log.segments) if (segment !== active) sealed.seal(segment);
    return { ...log, sealed, tornTail: torn };
  } catch (thrown) {
    sealed.close();
    for (const { fd } of segments) if (fd !== -1) fs.closeSync(fd);
    throw openError(dir, thrown);
  }
}

export interface InspectedLog extends Pick<
  RecoveredLog,
  'sealed' | 'state' | 'shape' | 'places' | 'values' | 'tornTail'
> {
  /** Description of the damage that ends the readable log. */
  readonly damage: string | undefined;
}

/**
 * Reads what it can of the log in `dir`, damaged or not, which no process may have open. Changes nothing. Throws if
 * nothing can be read.
 */
export function inspectLog(dir: string, keys: LogKeys): InspectedLog {
  const segments: Segment[] = [];
  const sealed = new SealedFile();
  const recovery = new Recovery();
  let damage: unknown;
  let torn: string | undefined;
  try {
    const found = segmentPlaces(dir);
    for (const [i, place] of found.entries()) {
      if (place !== found[0]! + i) throw damaged(dir, `${segmentPath(dir, found[0]! + i)} is missing`);
      segments.push(openSegment(dir, place, 'anybody', keys));
      sealed.seal(segments[i]!);
    }
  } catch (thrown) {
    // A missing key is no damage: with it, the segment could be read.
    if (isKeyError(thrown)) {
      sealed.close();
      throw thrown;
    }
    damage = openError(dir, thrown);
  }
  try {
    const reader = new SegmentReader(sealed, WINDOW_BYTES);
    torn = tornTail(recover(dir, segments, sealed, reader, recovery).segments.at(-1)!, reader);
  } catch (thrown) {
    damage ??= openError(dir, thrown);
  }
  const { shape, state, places, values } = recovery;
  if (shape === undefined || state === undefined || state.base.index < shape.base.index) {
    sealed.close();
    throw damage instanceof Error ? damage : damaged(dir, 'there is no complete frame in it');
  }
  if (state.base.index > shape.base.index) shape.cut(state.base);
  return {
    sealed,
    state,
    shape,
    places,
    values,
    tornTail: torn,
    damage: damage === undefined ? undefined : errorText(damage),
  };
}
