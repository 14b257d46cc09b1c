// Keeps the newest changes of keys, in blocks outside the JavaScript heap. Hot: runs for every write while a consumer
// follows.
//
// Layout of a change, little-endian; it lives only in memory, and between processes of one release:
//    0  u32  length of the change
//    4  u32  record: number of its record in the entry, counted from 1, so that index and record are the place behind it
//    8  f64  index of the entry
//   16  f64  log time
//   24  f64  size of the key's value afterwards
//   32  i32  database; -1: all
//   36  words: user, event, key, type, value. Each is an i32 length and its bytes; ABSENT and AS_SET have none.
//       Then the command in RESP up to the end, if there is one.
//
// What must hold:
// - Blocks cover one range of the log without a hole: each begins where the one before it ends.
// - A record is in one block, whole, or not visible at all.
import { KiB } from '../../base/limits.ts';
import { isBefore, type LogPlace } from '../../base/log-place.ts';
import type { ChangesStart } from '../../commands/changes.ts';
import { copyViewed, type FrameBuffer } from '../../resp/frame-buffer.ts';

export const At = { record: 4, index: 8, timeMs: 16, size: 24, db: 32, words: 36 } as const;
/** Length of a word that is not there. */
export const ABSENT = -1;
/** Length of a value that is the third word of the command. */
export const AS_SET = -2;

const BLOCK_BYTES = 64 * KiB;
/** Length up to which a loop copies faster than a call into the runtime. */
const LOOP_BYTES_MAX = 32;

/** All changes between two places of the log. */
export interface Page {
  readonly from: LogPlace;
  readonly to: LogPlace;
  readonly bytes: Uint8Array;
}

interface Block {
  readonly from: LogPlace;
  /** Log time that no change before `from` exceeds. */
  readonly afterMs: number;
  bytes: Uint8Array;
  /** End of the last whole record. */
  end: number;
}

export const viewOf = (bytes: Uint8Array): DataView => new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

export const behindWord = (view: DataView, at: number): number => at + 4 + Math.max(0, view.getInt32(at, true));

export const placeAt = (view: DataView, at: number): LogPlace => ({
  index: view.getFloat64(at + At.index, true),
  record: view.getUint32(at + At.record, true),
});

/** Returns the rest of a page, from `start` on. */
export function restOf({ from, to, bytes }: Page, start: ChangesStart): Page {
  const view = viewOf(bytes);
  let at = 0;
  if ('timeMs' in start) {
    while (at < bytes.length && view.getFloat64(at + At.timeMs, true) < start.timeMs) at += view.getUint32(at, true);
    const first = at === bytes.length ? to : { index: placeAt(view, at).index, record: 0 };
    return { from: isBefore(first, from) ? from : first, to, bytes: bytes.subarray(at) };
  }
  for (; at < bytes.length; at += view.getUint32(at, true)) {
    const index = view.getFloat64(at + At.index, true);
    if (index > start.index || (index === start.index && view.getUint32(at + At.record, true) > start.record)) break;
  }
  return { from: start, to, bytes: bytes.subarray(at) };
}

export class ChangeBuffer {
  readonly #bytesMax: () => number;
  readonly #blockBytes: number;
  readonly #blocks: Block[];
  #last: Block;
  #view: DataView;
  /** Write offset in the last block. The open record lies between the block's end and here. */
  #at = 0;
  #changeAt = 0;
  /** Offset of the last whole change in the last block. */
  #wholeAt = 0;
  /** Memory of a dropped block, for the next one: the garbage collector would free it late. */
  #spare: Uint8Array | undefined;
  usedBytes: number;

  /** `afterMs`: log time at `from`. */
  constructor(from: LogPlace, afterMs: number, bytesMax: () => number, blockBytes = BLOCK_BYTES) {
    this.#bytesMax = bytesMax;
    this.#blockBytes = blockBytes;
    this.#last = { from, afterMs, bytes: new Uint8Array(blockBytes), end: 0 };
    this.#blocks = [this.#last];
    this.#view = viewOf(this.#last.bytes);
    this.usedBytes = blockBytes;
  }

  get from(): LogPlace {
    return this.#blocks[0]!.from;
  }

  /** Size of the open record. */
  get openBytes(): number {
    return this.#at - this.#last.end;
  }

  has(start: ChangesStart): boolean {
    return begins(this.#blocks[0]!, start);
  }

  /** Returns whether the block of `start` is full. */
  isSealed(start: ChangesStart): boolean {
    return !begins(this.#last, start);
  }

  /**
   * Returns the changes from `start` to the end of its block; they are valid until the next write. `end` is the place
   * that apply has reached, and `start` must be neither behind it nor before the buffer.
   */
  page(start: ChangesStart, end: LogPlace): Page {
    const blocks = this.#blocks;
    let low = 0;
    for (let high = blocks.length - 1; low < high;) {
      const middle = (low + high + 1) >>> 1;
      if (begins(blocks[middle]!, start)) low = middle;
      else high = middle - 1;
    }
    const { from, bytes, end: length } = blocks[low]!;
    return restOf({ from, to: blocks[low + 1]?.from ?? end, bytes: bytes.subarray(0, length) }, start);
  }

  /** Begins a change. Its words must follow, in the order of the layout, and then `endChange`. */
  beginChange(index: number, record: number, timeMs: number, db: number, size: number): void {
    this.#changeAt = this.#at;
    const at = this.#reserve(At.words);
    const view = this.#view;
    view.setUint32(at + At.record, record, true);
    view.setFloat64(at + At.index, index, true);
    view.setFloat64(at + At.timeMs, timeMs, true);
    view.setFloat64(at + At.size, size, true);
    view.setInt32(at + At.db, db, true);
  }

  /** Writes ABSENT or AS_SET. */
  mark(length: number): void {
    const at = this.#reserve(4);
    this.#view.setInt32(at, length, true);
  }

  /** Writes latin1. */
  text(text: string): void {
    const { length } = text;
    const at = this.#word(length);
    const { bytes } = this.#last;
    if (length > KiB) Buffer.from(bytes.buffer).write(text, at, 'latin1');
    else for (let i = 0; i < length; i++) bytes[at + i] = text.charCodeAt(i);
  }

  span(from: Uint8Array, start: number, end: number): void {
    let at = this.#word(end - start);
    const { bytes } = this.#last;
    if (end - start > LOOP_BYTES_MAX) bytes.set(new Uint8Array(from.buffer, from.byteOffset + start, end - start), at);
    else for (let i = start; i < end; i++) bytes[at++] = from[i]!;
  }

  /** Writes a command's name in lower case. */
  lowerCase(from: Uint8Array, start: number, end: number): void {
    let at = this.#word(end - start);
    const { bytes } = this.#last;
    for (let i = start; i < end; i++) bytes[at++] = from[i]! >= 0x41 && from[i]! <= 0x5a ? from[i]! | 0x20 : from[i]!;
  }

  /** Writes the command, behind the last word. */
  command(frames: FrameBuffer, start: number, end: number): void {
    const at = this.#reserve(end - start);
    copyViewed(frames, start, end, this.#last.bytes, this.#view, at);
  }

  endChange(): void {
    this.#view.setUint32(this.#changeAt, this.#at - this.#changeAt, true);
  }

  /** Makes the changes since the last call visible. */
  endRecord(): void {
    if (this.#at === this.#last.end) return;
    this.#last.end = this.#at;
    this.#wholeAt = this.#changeAt;
  }

  #word(length: number): number {
    const at = this.#reserve(4 + length);
    this.#view.setInt32(at, length, true);
    return at + 4;
  }

  #reserve(length: number): number {
    if (this.#at + length > this.#last.bytes.length) this.#moveOn(length);
    this.#at += length;
    return this.#at - length;
  }

  /** Moves the open record into new memory with room for `more` bytes, and drops the oldest blocks. */
  #moveOn(more: number): void {
    const old = this.#last;
    const needed = this.openBytes + more;
    let bytes: Uint8Array;
    if (needed > this.#blockBytes) bytes = new Uint8Array(needed + this.openBytes + KiB);
    else {
      bytes = this.#spare ?? new Uint8Array(this.#blockBytes);
      this.#spare = undefined;
    }
    bytes.set(old.bytes.subarray(old.end, this.#at));
    this.#at -= old.end;
    this.#changeAt -= old.end;
    this.usedBytes += bytes.length;
    if (old.end === 0) {
      this.usedBytes -= old.bytes.length;
      old.bytes = bytes;
    } else {
      const afterMs = this.#view.getFloat64(this.#wholeAt + At.timeMs, true);
      this.#last = { from: placeAt(this.#view, this.#wholeAt), afterMs, bytes, end: 0 };
      this.#blocks.push(this.#last);
    }
    this.#view = viewOf(bytes);
    while (this.usedBytes > this.#bytesMax() && this.#blocks.length > 1) {
      const dropped = this.#blocks.shift()!.bytes;
      this.usedBytes -= dropped.length;
      if (dropped.length === this.#blockBytes) this.#spare = dropped;
    }
  }
}

/** Returns whether no change from `start` on lies before the block. */
const begins = ({ from, afterMs }: Block, start: ChangesStart): boolean =>
  'timeMs' in start ? afterMs < start.timeMs : !isBefore(start, from);
