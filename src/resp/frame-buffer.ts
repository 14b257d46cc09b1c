// Buffer that commands are written into as RESP frames, one behind the other, without an allocation for each. Hot:
// indexes typed arrays directly.
import { arbitraryBytes } from '../base/bytes.ts';
import { viewOf } from '../base/kept-view.ts';
import { KiB, MiB } from '../base/limits.ts';
import type { Args } from './args.ts';

const LINE_END = 0x0a0d;
const DIGIT_0 = 0x30;
const ROOM_MIN = 4 * KiB;
/** Largest room that `clear` keeps. */
const ROOM_KEPT = MiB;
/** Lengths up to which a loop over bytes, or over words, copies faster than a call into the runtime. */
const LOOP_BYTES_MAX = 128;
const LOOP_WORD_BYTES_MAX = 512;
/** Most bytes of an argument's head and line end. */
const ARG_OVERHEAD_BYTES = 16;
const BILLION = 1e9;

/** Bytes that can be read four at a time. */
export interface Viewed {
  readonly bytes: Uint8Array;
  readonly view: DataView;
}

const digitsOf = (value: number): number => {
  let digits = 1;
  for (let bound = 10; value >= bound; bound *= 10) digits++;
  return digits;
};

export class FrameBuffer {
  bytes: Uint8Array;
  view: DataView;
  length = 0;

  constructor(room = ROOM_MIN) {
    this.bytes = new Uint8Array(room);
    this.view = new DataView(this.bytes.buffer);
  }

  clear(): void {
    this.length = 0;
    if (this.bytes.length > ROOM_KEPT) this.#take(new Uint8Array(ROOM_MIN));
  }

  /** Begins a frame. That many arguments must follow. */
  frame(argCount: number): void {
    this.#reserve(ARG_OVERHEAD_BYTES);
    this.#head(0x2a, argCount);
  }

  span(from: Uint8Array, start: number, end: number): void {
    this.#reserve(end - start + ARG_OVERHEAD_BYTES);
    this.#head(0x24, end - start);
    this.#copy(from, start, end);
    this.#endLine();
  }

  /** Writes an argument in latin1. */
  text(text: string): void {
    const { length } = text;
    this.#reserve(length + ARG_OVERHEAD_BYTES);
    this.#head(0x24, length);
    const { bytes, length: at } = this;
    if (length > LOOP_BYTES_MAX) Buffer.from(bytes.buffer).write(text, at, 'latin1');
    else for (let i = 0; i < length; i++) bytes[at + i] = text.charCodeAt(i);
    this.length += length;
    this.#endLine();
  }

  number(value: number): void {
    if (!Number.isSafeInteger(value) || value < 0) return this.text(String(value));
    this.#reserve(2 * ARG_OVERHEAD_BYTES);
    const digits = digitsOf(value);
    this.#head(0x24, digits);
    // Two halves, so that the digits come from 32-bit divisions.
    const high = Math.floor(value / BILLION);
    if (high > 0) this.#digits(high, digits - 9);
    this.#digits(value - high * BILLION, Math.min(digits, 9));
    this.#endLine();
  }

  /** Writes a whole frame. Text is latin1. */
  command(args: ReadonlyArray<string | number | Uint8Array>): void {
    this.frame(args.length);
    for (const arg of args) this.arg(arg);
  }

  arg(arg: string | number | Uint8Array): void {
    if (typeof arg === 'string') this.text(arg);
    else if (typeof arg === 'number') this.number(arg);
    else this.span(arg, 0, arg.length);
  }

  /** Does what `span` does, faster. */
  viewedSpan({ view }: Viewed, start: number, end: number): void {
    this.#reserve(end - start + ARG_OVERHEAD_BYTES);
    this.#head(0x24, end - start);
    this.#copyWords(view, start, end);
    this.#endLine();
  }

  /** Writes argument `i`. */
  argument({ bytes, starts, ends }: Args, i: number): void {
    const view = viewOf(bytes);
    const start = starts[i]!;
    const end = ends[i]!;
    if (view === undefined) return this.span(bytes, start, end);
    this.#reserve(end - start + ARG_OVERHEAD_BYTES);
    this.#head(0x24, end - start);
    this.#copyWords(view, start, end);
    this.#endLine();
  }

  /** Appends frames of another buffer. */
  append({ view }: Viewed, start: number, end: number): void {
    this.#reserve(end - start);
    this.#copyWords(view, start, end);
  }

  /** Leaves room for bytes that the caller writes itself, and returns its offset. */
  skip(length: number): number {
    this.#reserve(length);
    this.length += length;
    return this.length - length;
  }

  /** Appends text that is no argument, in latin1. */
  rawText(text: string): void {
    this.#reserve(text.length);
    for (let i = 0; i < text.length; i++) this.bytes[this.length + i] = text.charCodeAt(i);
    this.length += text.length;
  }

  /** Appends bytes that are no argument. */
  raw(from: Uint8Array, start: number, end: number): void {
    this.#reserve(end - start);
    this.#copy(from, start, end);
  }

  #copy(from: Uint8Array, start: number, end: number): void {
    const { bytes } = this;
    let at = this.length;
    // Not `subarray`, which is slow on a Buffer.
    if (end - start > LOOP_BYTES_MAX) bytes.set(new Uint8Array(from.buffer, from.byteOffset + start, end - start), at);
    else for (let i = start; i < end; i++) bytes[at++] = from[i]!;
    this.length += end - start;
  }

  #copyWords(from: DataView, start: number, end: number): void {
    const { view, length: at } = this;
    const length = end - start;
    this.length = at + length;
    if (length > LOOP_WORD_BYTES_MAX) this.bytes.set(new Uint8Array(from.buffer, from.byteOffset + start, length), at);
    else if (length < 4) for (let i = 0; i < length; i++) view.setUint8(at + i, from.getUint8(start + i));
    else {
      // The last word overlaps the one before it.
      const last = length - 4;
      for (let i = 0; i < last; i += 4) view.setInt32(at + i, from.getInt32(start + i, true), true);
      view.setInt32(at + last, from.getInt32(start + last, true), true);
    }
  }

  #head(sign: number, count: number): void {
    const at = this.length;
    if (count < 10) {
      this.view.setInt32(at, sign | ((DIGIT_0 + count) << 8) | (LINE_END << 16), true);
      this.length = at + 4;
    } else if (count < 100) {
      const tens = (count / 10) | 0;
      this.view.setInt32(at, sign | ((DIGIT_0 + tens) << 8) | ((DIGIT_0 + count - 10 * tens) << 16), true);
      this.length = at + 3;
      this.#endLine();
    } else this.#longHead(sign, count);
  }

  #longHead(sign: number, count: number): void {
    this.bytes[this.length++] = sign;
    this.#digits(count, digitsOf(count));
    this.#endLine();
  }

  /** `value` is below 2^31. */
  #digits(value: number, digits: number): void {
    const { bytes, length: start } = this;
    for (let at = start + digits - 1, rest = value | 0; at >= start; at--, rest = (rest / 10) | 0)
      bytes[at] = DIGIT_0 + (rest % 10);
    this.length += digits;
  }

  #endLine(): void {
    this.view.setUint16(this.length, LINE_END, true);
    this.length += 2;
  }

  #reserve(more: number): void {
    if (this.length + more > this.bytes.length) this.#grow(more);
  }

  #grow(more: number): void {
    const { length } = this;
    const larger = arbitraryBytes(2 * length + more + ROOM_MIN);
    larger.set(this.bytes.subarray(0, length));
    this.#take(larger);
  }

  #take(bytes: Uint8Array): void {
    this.bytes = bytes;
    this.view = new DataView(bytes.buffer);
  }
}
