// Growing buffer outside the JavaScript heap, for bytes whose length is not known ahead. Hot: indexes typed arrays
// directly.
import { KiB } from './limits.ts';

const FIRST_BYTES = 256;
/** Largest buffer that `clear` keeps, so that one large value does not hold its memory for good. */
const KEPT_BYTES_MAX = 256 * KiB;
/** Longest copy that a loop does faster than a native call with its view. */
const LOOP_BYTES_MAX = 48;

export class ByteWriter {
  /** Replaced whenever it grows. */
  bytes: Buffer = Buffer.allocUnsafeSlow(FIRST_BYTES);
  length = 0;

  clear(): this {
    this.length = 0;
    if (this.bytes.length > KEPT_BYTES_MAX) this.bytes = Buffer.allocUnsafeSlow(FIRST_BYTES);
    return this;
  }

  /** Appends `count` bytes for the caller to fill. Returns their position. */
  skip(count: number): number {
    const at = this.length;
    this.length += count;
    if (this.length <= this.bytes.length) return at;
    const larger = Buffer.allocUnsafeSlow(Math.max(this.length, 2 * this.bytes.length));
    this.bytes.copy(larger, 0, 0, at);
    this.bytes = larger;
    return at;
  }

  byte(value: number): void {
    const at = this.skip(1);
    this.bytes[at] = value;
  }

  put(source: Uint8Array, start = 0, end = source.length): void {
    let at = this.skip(end - start);
    const { bytes } = this;
    if (end - start > LOOP_BYTES_MAX) bytes.set(source.subarray(start, end), at);
    else for (let i = start; i < end; i++) bytes[at++] = source[i]!;
  }

  latin1(text: string): void {
    let at = this.skip(text.length);
    const { bytes } = this;
    if (text.length > LOOP_BYTES_MAX) bytes.write(text, at, 'latin1');
    else for (let i = 0; i < text.length; i++) bytes[at++] = text.charCodeAt(i);
  }

  uint32(value: number): void {
    const at = this.skip(4);
    this.bytes.writeUInt32LE(value, at);
  }

  double(value: number): void {
    const at = this.skip(8);
    this.bytes.writeDoubleLE(value, at);
  }

  /** Returns the bytes so far, which later writes may change. */
  view(): Buffer {
    return this.bytes.subarray(0, this.length);
  }
}

/** Compares bytes[start, end) with latin1, like memcmp and then by length. */
export function compareWithText(bytes: Uint8Array, start: number, end: number, text: string): number {
  const length = Math.min(end - start, text.length);
  for (let i = 0; i < length; i++)
    if (bytes[start + i] !== text.charCodeAt(i)) return bytes[start + i]! - text.charCodeAt(i);
  return end - start - text.length;
}
