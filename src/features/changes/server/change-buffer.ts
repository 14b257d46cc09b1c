// Keeps the newest changes of keys, in blocks outside the JavaScript heap. Hot: runs for every write while a consumer
// reads.
//
// Layout of a change, little-endian; it lives only in memory, and between processes of one release:
//    0  u32  length of the change
//    4  u32  record: number of its record in the entry, counted from 1, so that index and record are the place behind it
//    8  f64  index of the entry
//   16  f64  log time
//   24  f64  size of the key's value afterwards
//   32  i32  database; -1: all
//   36  u32  length of the key
//   40  u32  offset of the command in the change
//   44  u32  offset of the type's name in the change
//   48  u32  bits of `Has`
//   52  in RESP, as a consumer gets them: user, event, key, command, type, value. A null takes no bytes, since its form
//       depends on the consumer's protocol.
//
// What must hold:
// - Blocks cover one range of the log without a hole: each begins where the one before it ends.
// - A record is in one block, whole, or not visible at all.
import { KiB } from '../../../base/limits.ts';
import { isBefore, type LogPlace } from '../../../base/log-place.ts';
import { FrameBuffer } from '../../../resp/frame-buffer.ts';
import type { ChangesStart } from '../machine/command.ts';

export const At = {
  record: 4,
  index: 8,
  timeMs: 16,
  size: 24,
  db: 32,
  keyLength: 36,
  commandAt: 40,
  typeAt: 44,
  has: 48,
  fields: 52,
} as const;
/** Fields that a change has. `valueInSet`: its value is the third argument of its command. */
export const Has = { user: 1, key: 2, command: 4, value: 8, valueInSet: 16 } as const;

const BLOCK_BYTES = 64 * KiB;
/** Least room in which a block takes another record. */
const SLACK_BYTES = KiB;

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
  readonly frames: FrameBuffer;
  /** End of the last whole record. */
  end: number;
}

export const viewOf = (bytes: Uint8Array): DataView => new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

export const commandAt = (view: DataView, at: number): number => at + view.getUint32(at + At.commandAt, true);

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
  /** Offset of the newest change in the last block. */
  #changeAt = 0;
  /** Memory of the blocks before the last. */
  #sealedBytes = 0;

  /** `afterMs`: log time at `from`. */
  constructor(from: LogPlace, afterMs: number, bytesMax: () => number, blockBytes = BLOCK_BYTES) {
    this.#bytesMax = bytesMax;
    this.#blockBytes = blockBytes;
    this.#last = { from, afterMs, frames: new FrameBuffer(blockBytes), end: 0 };
    this.#blocks = [this.#last];
  }

  get usedBytes(): number {
    return this.#sealedBytes + this.#last.frames.bytes.length;
  }

  get from(): LogPlace {
    return this.#blocks[0]!.from;
  }

  /** Size of the open record. */
  get openBytes(): number {
    return this.#last.frames.length - this.#last.end;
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
    const { from, frames, end: length } = blocks[low]!;
    return restOf({ from, to: blocks[low + 1]?.from ?? end, bytes: frames.bytes.subarray(0, length) }, start);
  }

  /** Begins a change. The caller writes its fields to the returned buffer, and calls `endChange`. */
  beginChange(index: number, record: number, timeMs: number, db: number, size: number): FrameBuffer {
    const { frames } = this.#last;
    const at = (this.#changeAt = frames.skip(At.fields));
    const { view } = frames;
    view.setUint32(at + At.record, record, true);
    view.setFloat64(at + At.index, index, true);
    view.setFloat64(at + At.timeMs, timeMs, true);
    view.setFloat64(at + At.size, size, true);
    view.setInt32(at + At.db, db, true);
    return frames;
  }

  /** The offsets are those in the buffer that `beginChange` has returned. */
  endChange(has: number, keyLength: number, commandStart: number, typeStart: number): void {
    const { view, length } = this.#last.frames;
    const at = this.#changeAt;
    view.setUint32(at, length - at, true);
    view.setUint32(at + At.keyLength, keyLength, true);
    view.setUint32(at + At.commandAt, commandStart - at, true);
    view.setUint32(at + At.typeAt, typeStart - at, true);
    view.setUint32(at + At.has, has, true);
  }

  /** Drops the changes of the open record behind its first `openBytes`. */
  shortenRecord(openBytes: number): void {
    this.#last.frames.length = this.#last.end + openBytes;
  }

  /** Makes the changes since the last call visible. */
  endRecord(): void {
    const last = this.#last;
    const { openBytes } = this;
    if (openBytes === 0) return;
    // The record's newest change may have been dropped, but its first has the same place and time.
    this.#changeAt = last.end;
    last.end += openBytes;
    // A block doubles for a record that does not fit, and the next record is mostly as large as this one.
    if (last.end + openBytes + SLACK_BYTES > this.#blockBytes) this.#beginBlock();
  }

  /** Drops the oldest blocks, and uses the memory of one again: the garbage collector would free it late. */
  #beginBlock(): void {
    const { bytes, view } = this.#last.frames;
    let spare: FrameBuffer | undefined;
    this.#sealedBytes += bytes.length;
    while (this.#sealedBytes + this.#blockBytes > this.#bytesMax() && this.#blocks.length > 1) {
      spare = this.#blocks.shift()!.frames;
      this.#sealedBytes -= spare.bytes.length;
    }
    const frames = spare?.bytes.length === this.#blockBytes ? spare : new FrameBuffer(this.#blockBytes);
    frames.length = 0;
    const afterMs = view.getFloat64(this.#changeAt + At.timeMs, true);
    this.#last = { from: placeAt(view, this.#changeAt), afterMs, frames, end: 0 };
    this.#blocks.push(this.#last);
  }
}

/** Returns whether no change from `start` on lies before the block. */
const begins = ({ from, afterMs }: Block, start: ChangesStart): boolean =>
  'timeMs' in start ? afterMs < start.timeMs : !isBefore(start, from);
