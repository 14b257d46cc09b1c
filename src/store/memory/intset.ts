// Intsets, byte for byte as Redis writes them (its intset.c): integers in ascending order, all as wide as the widest.
//
//   0  width in bytes: 2, 4 or 8, little-endian, 4      4  count, little-endian, 4      8  the numbers, little-endian,
//                                                                                          signed
//
// An Intset is a view: its owner keeps the bytes, with room behind them for additions. Numbers are held as two 32-bit
// halves, as in Int64. What must hold: bytes that are opened are a whole intset, as `isIntset` checks. Hot: indexes
// typed arrays directly.
import type { Int64 } from './integer.ts';

const HEADER_BYTES = 8;
/** Size of an intset without numbers: the header. */
export const INTSET_EMPTY_BYTES = HEADER_BYTES;
const WIDTH_MAX = 8;

function uint32(bytes: Uint8Array, at: number): number {
  return (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)) >>> 0;
}

function writeUint32(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value;
  bytes[at + 1] = value >>> 8;
  bytes[at + 2] = value >>> 16;
  bytes[at + 3] = value >>> 24;
}

/** Returns the bytes that a number needs. */
function widthOf({ low, high }: Int64): number {
  const value = low | 0;
  if (high !== value >> 31) return 8;
  return value >= -32768 && value <= 32767 ? 2 : 4;
}

export function writeEmptyIntset(bytes: Uint8Array, at: number): void {
  writeUint32(bytes, at, 2);
  writeUint32(bytes, at + 4, 0);
}

export const intsetCount = (bytes: Uint8Array, start: number): number => uint32(bytes, start + 4);

export class Intset {
  bytes: Uint8Array = new Uint8Array(0);
  /** Start of the intset in `bytes`. */
  start = 0;
  #width = 2;
  count = 0;

  open(bytes: Uint8Array, start: number): void {
    this.bytes = bytes;
    this.start = start;
    this.#width = bytes[start]!;
    this.count = intsetCount(bytes, start);
  }

  get totalBytes(): number {
    return HEADER_BYTES + this.count * this.#width;
  }

  /** Returns the size of the intset once `value`, which must be missing, is added. */
  bytesWith(value: Int64): number {
    return HEADER_BYTES + (this.count + 1) * Math.max(this.#width, widthOf(value));
  }

  /** Reads the number at `position` into `value`. */
  read(position: number, value: Int64): void {
    const { bytes } = this;
    const width = this.#width;
    const at = this.start + HEADER_BYTES + position * width;
    const low = width === 2 ? ((bytes[at]! << 16) | (bytes[at + 1]! << 24)) >> 16 : uint32(bytes, at) | 0;
    value.low = low >>> 0;
    value.high = width === 8 ? uint32(bytes, at + 4) | 0 : low >> 31;
  }

  /** Returns the position of `value`; if it is missing, −1 − the position where it belongs. */
  find(value: Int64, scratch: Int64): number {
    if (widthOf(value) > this.#width) return value.high < 0 ? -1 : -1 - this.count;
    let from = 0;
    let to = this.count;
    while (from < to) {
      const middle = (from + to) >>> 1;
      this.read(middle, scratch);
      const order = scratch.high - value.high || scratch.low - value.low;
      if (order === 0) return middle;
      if (order < 0) from = middle + 1;
      else to = middle;
    }
    return -1 - from;
  }

  /** Inserts `value` before the number at `position`. There must be room for `bytesWith`. */
  insert(position: number, value: Int64, scratch: Int64): void {
    const width = widthOf(value);
    if (width > this.#width) this.#widen(width, scratch);
    const at = this.start + HEADER_BYTES + position * this.#width;
    this.bytes.copyWithin(at + this.#width, at, this.start + this.totalBytes);
    this.#write(position, value);
    this.#setCount(this.count + 1);
  }

  remove(position: number): void {
    const at = this.start + HEADER_BYTES + position * this.#width;
    this.bytes.copyWithin(at, at + this.#width, this.start + this.totalBytes);
    this.#setCount(this.count - 1);
  }

  #setCount(count: number): void {
    this.count = count;
    writeUint32(this.bytes, this.start + 4, count);
  }

  /** Rewrites all numbers with a larger width, the last one first, so that none is overwritten before it is read. */
  #widen(width: number, scratch: Int64): void {
    const before = this.#width;
    for (let position = this.count - 1; position >= 0; position--) {
      this.#width = before;
      this.read(position, scratch);
      this.#width = width;
      this.#write(position, scratch);
    }
    this.#width = width;
    writeUint32(this.bytes, this.start, width);
  }

  #write(position: number, value: Int64): void {
    const { bytes } = this;
    const at = this.start + HEADER_BYTES + position * this.#width;
    bytes[at] = value.low;
    bytes[at + 1] = value.low >>> 8;
    if (this.#width === 2) return;
    bytes[at + 2] = value.low >>> 16;
    bytes[at + 3] = value.low >>> 24;
    if (this.#width === WIDTH_MAX) writeUint32(bytes, at + 4, value.high);
  }
}

/** Checks bytes from outside: true if length, width and order agree. */
export function isIntset(bytes: Uint8Array, start: number, end: number, a: Int64, b: Int64): boolean {
  const length = end - start;
  if (length < HEADER_BYTES) return false;
  const width = uint32(bytes, start);
  if ((width !== 2 && width !== 4 && width !== WIDTH_MAX) || length !== HEADER_BYTES + uint32(bytes, start + 4) * width)
    return false;
  const set = new Intset();
  set.open(bytes, start);
  for (let position = 1; position < set.count; position++) {
    set.read(position - 1, a);
    set.read(position, b);
    if ((a.high - b.high || a.low - b.low) >= 0) return false;
  }
  return true;
}
