// Writer of RESP2 or RESP3 replies into a connection's output buffers. Owns the buffers it is filling; those that
// `take` returns belong to the socket until `recycle`. Indexes typed arrays directly.
//
// Pending bytes are in #full[0…], each up to its #fullEnds, then in #chunk[0, #at).
//
// What must hold:
// - All arguments are copied: values live in memory that the next command may change.
// - A position (from `position()` or `beginArray`) is valid until `take`, or until something before it is truncated.
// - A bulk that fits no pooled buffer gets one of its own size.
// - A reply beyond the pool's limit throws ReplyTooLong before it takes more memory. The replies before it do not count,
//   and neither do bytes for `raw`, which are in memory already.
import { assert } from '../base/assert.ts';
import type { ByteRanges } from '../base/byte-ranges.ts';
import { formatDouble, type ReplyForms } from '../base/double.ts';
import { MiB } from '../base/limits.ts';
import { withoutEnd } from '../base/trim-end.ts';
import { REPLY_CHUNK_BYTES_MAX, ReplyPool } from './reply-pool.ts';
import type { Reply } from './reply.ts';

const CR = 0x0d;
const LF = 0x0a;
/** CR and LF as a little-endian word. */
const CR_LF = CR | (LF << 8);
const DIGIT_0 = 0x30;
const MINUS = 0x2d;
const Type = {
  simple: 0x2b,
  error: 0x2d,
  integer: 0x3a,
  bulk: 0x24,
  array: 0x2a,
  null: 0x5f,
  double: 0x2c,
  boolean: 0x23,
  verbatim: 0x3d,
  bigNumber: 0x28,
  map: 0x25,
  set: 0x7e,
  push: 0x3e,
  attribute: 0x7c,
} as const;

/** Longest header: type byte, sign, 16 digits of a safe integer, CR LF. */
const HEADER_BYTES_MAX = 20;
/** Room that beginArray leaves for the header: type byte, ten digits, CR LF. */
const HOLE_BYTES = 13;
/** Length below which a loop copies faster than a view and `set`. */
const LOOP_COPY_BYTES_MAX = 32;
/** Length below which `bulks` copies a range itself: two digits are enough for it. */
const SLICE_BYTES_MAX = 100;
/** Longest text that is written char by char. */
const LOOP_TEXT_CHARS_MAX = 128;
/** Header of a bulk by its length, up to CR, as a word of four bytes; three of them count for lengths below ten. */
const BULK_HEADS = Uint32Array.from({ length: SLICE_BYTES_MAX }, (_, length) => {
  const digits =
    length < 10 ? DIGIT_0 + length : (DIGIT_0 + Math.floor(length / 10)) | ((DIGIT_0 + (length % 10)) << 8);
  return Type.bulk | (digits << 8) | (CR << (length < 10 ? 16 : 24));
});
const EMPTY = Buffer.alloc(0);

// A position is ((takes mod 2^3) * 2^20 + buffers filled) * 2^30 + offset: enough for 64 GiB of pooled buffers.
const POSITION_OFFSET = 2 ** 30;
const POSITION_INDEX = 2 ** 20;
const POSITION_TAKES = 2 ** 3;
/** Size of the chunks in which `raw` copies. */
const RAW_CHUNK_BYTES = 64 * MiB;

/** Part of a connection that `sendTo` needs; see src/base/interfaces/client-listener.ts. */
export interface ReplySocket {
  /** True if the buffers of all writes are free, even if their `done` has not been called yet. */
  readonly hasSentAll?: boolean;
  writeShort(bytes: Uint8Array, end: number): void;
  write(buffers: readonly Uint8Array[], done: () => void): void;
}

/**
 * Returns the text as Redis sends a formatted error: without line ends at its end, and with spaces for those within.
 */
export function errorLine(text: string): string {
  if (!/[\r\n]/.test(text)) return text;
  return withoutEnd(text, '\r\n').replace(/[\r\n]/g, ' ');
}

export class ReplyWriter implements Reply {
  /** Protocol of the connection; HELLO sets it. */
  protocol: 2 | 3 = 2;
  /** Number of error replies written; truncation does not reduce it. */
  errors = 0;
  readonly isDropped = false;
  /** Receives the text of every error reply, for INFO errorstats. */
  onError: ((text: string) => void) | undefined = undefined;

  readonly #pool: ReplyPool;
  #full: Buffer[] = [];
  #fullEnds: number[] = [];
  #fullBytes = 0;
  #chunk: Buffer = EMPTY;
  #at = 0;
  /** Positions of open arrays, the innermost last. */
  readonly #open: number[] = [];
  #takes = 0;
  /** Pending bytes that belong to earlier replies. */
  #earlierBytes = 0;

  constructor(pool: ReplyPool = new ReplyPool()) {
    this.#pool = pool;
  }

  /** Bytes written and not taken yet. */
  get pendingBytes(): number {
    return this.#fullBytes + this.#at;
  }

  /** Notes that all pending bytes belong to earlier replies. */
  beginReply(): void {
    this.#earlierBytes = this.#fullBytes + this.#at;
  }

  /** Memory held for these bytes. */
  get memoryBytes(): number {
    return this.#full.reduce((sum, chunk) => sum + chunk.length, this.#chunk.length);
  }

  /**
   * Returns everything written so far, in order; empty if nothing is pending. The writer does not touch these buffers
   * until `recycle`.
   */
  take(): Uint8Array[] {
    assert(this.#open.length === 0, 'no array is open when replies are taken');
    const taken: Uint8Array[] = [];
    for (let i = 0; i < this.#full.length; i++) taken.push(this.#full[i]!.subarray(0, this.#fullEnds[i]));
    if (this.#at > 0) taken.push(this.#chunk.subarray(0, this.#at));
    else this.#release(this.#chunk);
    if (this.#full.length > 0) {
      this.#full = [];
      this.#fullEnds = [];
      this.#fullBytes = 0;
    }
    this.#chunk = EMPTY;
    this.#at = this.#earlierBytes = 0;
    this.#takes = (this.#takes + 1) % POSITION_TAKES;
    return taken;
  }

  /** Frees all pending bytes at once. No reply may be half written. */
  discard(): void {
    this.truncate(this.#takes * POSITION_INDEX * POSITION_OFFSET);
    this.take();
  }

  sendTo(socket: ReplySocket): void {
    if (this.#full.length > 0 || this.#at > REPLY_CHUNK_BYTES_MAX) {
      let buffers = this.take();
      const recycle = (): void => {
        for (const buffer of buffers) this.recycle(buffer);
        buffers = [];
      };
      socket.write(buffers, recycle);
      // The socket calls back only after this turn's other replies, and no budget counts the buffers until then.
      if (socket.hasSentAll === true) recycle();
      return;
    }
    assert(this.#open.length === 0, 'no array is open when replies are sent');
    socket.writeShort(this.#chunk, this.#at);
    this.#release(this.#chunk);
    this.#chunk = EMPTY;
    this.#at = this.#earlierBytes = 0;
    this.#takes = (this.#takes + 1) % POSITION_TAKES;
  }

  /** Takes back a buffer that `take` returned. Call it once, when the socket is done with the buffer. */
  recycle(buffer: Uint8Array): void {
    this.#pool.give(buffer);
  }

  /** Returns the current position, for `truncate`. */
  position(): number {
    assert(this.#full.length < POSITION_INDEX, 'a reply has fewer buffers than a position can count');
    return (this.#takes * POSITION_INDEX + this.#full.length) * POSITION_OFFSET + this.#at;
  }

  /** Discards everything written since `position`, including open arrays. */
  truncate(position: number): void {
    const index = this.#bufferIndexOf(position);
    while (this.#full.length > index) {
      this.#release(this.#chunk);
      this.#chunk = this.#full.pop()!;
      this.#at = this.#fullEnds.pop()!;
      this.#fullBytes -= this.#at;
    }
    const offset = position % POSITION_OFFSET;
    assert(this.#full.length === index && offset <= this.#at, 'a position lies within what is written');
    while (this.#open.length > 0 && this.#open.at(-1)! >= position) this.#open.pop();
    this.#at = offset;
  }

  rewinder(): () => void {
    const position = this.position();
    return () => this.truncate(position);
  }

  ok(): void {
    const chunk = this.#room(5);
    const at = this.#at;
    chunk[at] = Type.simple;
    chunk[at + 1] = 0x4f;
    chunk[at + 2] = 0x4b;
    chunk[at + 3] = CR;
    chunk[at + 4] = LF;
    this.#at = at + 5;
  }

  simple(text: string): void {
    this.#line(Type.simple, text);
  }

  error(text: string): void {
    this.errors++;
    this.onError?.(text);
    this.#line(Type.error, errorLine(text));
  }

  integer(value: number): void {
    this.#header(Type.integer, value);
  }

  bigInteger(value: bigint): void {
    this.#line(Type.integer, value.toString());
  }

  bulk(bytes: Uint8Array, start: number, end: number): void {
    const length = end - start;
    const chunk = this.#room(length + HEADER_BYTES_MAX + 2);
    this.#header(Type.bulk, length);
    let at = this.#at;
    if (length < LOOP_COPY_BYTES_MAX) {
      for (let from = start; from < end; from++) chunk[at++] = bytes[from]!;
    } else {
      chunk.set(bytes.subarray(start, end), at);
      at += length;
    }
    chunk[at] = CR;
    chunk[at + 1] = LF;
    this.#at = at + 2;
  }

  bulks(slices: ByteRanges): void {
    const { bytes, words: allWords, where, starts, ends, count } = slices;
    for (let i = 0; i < count; i++) {
      const chunk = this.#chunk;
      const view = new DataView(chunk.buffer, chunk.byteOffset, chunk.length);
      const room = chunk.length - (HEADER_BYTES_MAX + 2);
      let at = this.#at;
      for (; i < count; i++) {
        const start = starts[i]!;
        const length = ends[i]! - start;
        if (length >= SLICE_BYTES_MAX || at + length > room) break;
        const words = allWords[where[i]!]!;
        view.setUint32(at, BULK_HEADS[length]!, true);
        at += length < 10 ? 3 : 4;
        chunk[at++] = LF;
        // The last word may write beyond the range; the bytes that follow overwrite that.
        for (let from = start >>> 2, to = at; to < at + length; from++, to += 4) view.setUint32(to, words[from]!, true);
        at += length;
        view.setUint16(at, CR_LF, true);
        at += 2;
      }
      this.#at = at;
      if (i < count) this.bulk(bytes[where[i]!]!, starts[i]!, ends[i]!);
    }
  }

  bulkText(text: string): void {
    this.#textBulk(Type.bulk, '', text);
  }

  bulkInteger(value: number): void {
    this.#room(2 * HEADER_BYTES_MAX);
    this.#header(Type.bulk, value < 0 ? digitsOf(-value) + 1 : digitsOf(value));
    const chunk = this.#chunk;
    const at = writeDecimal(chunk, this.#at, value);
    chunk[at] = CR;
    chunk[at + 1] = LF;
    this.#at = at + 2;
  }

  null(): void {
    if (this.protocol === 3) this.#line(Type.null, '');
    else this.#header(Type.bulk, -1);
  }

  nullArray(): void {
    if (this.protocol === 3) this.#line(Type.null, '');
    else this.#header(Type.array, -1);
  }

  array(count: number): void {
    this.#header(Type.array, count);
  }

  map(pairs: number): void {
    if (this.protocol === 3) this.#header(Type.map, pairs);
    else this.#header(Type.array, pairs * 2);
  }

  set(count: number): void {
    this.#header(this.protocol === 3 ? Type.set : Type.array, count);
  }

  push(count: number): void {
    this.#header(this.protocol === 3 ? Type.push : Type.array, count);
  }

  attribute(pairs: number): void {
    assert(this.protocol === 3, 'RESP2 has no attributes');
    this.#header(Type.attribute, pairs);
  }

  double(value: number, forms: ReplyForms): void {
    const whole = value | 0;
    if (whole === value && (whole !== 0 || !Object.is(value, -0))) {
      if (this.protocol === 3) this.#header(Type.double, whole);
      else this.bulkInteger(whole);
      return;
    }
    this.doubleText(formatDouble(value, forms));
  }

  doubleText(text: string): void {
    if (this.protocol === 3) this.#line(Type.double, text);
    else this.bulkText(text);
  }

  boolean(value: boolean): void {
    if (this.protocol === 3) this.#line(Type.boolean, value ? 't' : 'f');
    else this.#header(Type.integer, value ? 1 : 0);
  }

  verbatim(text: string, format: 'txt' | 'mkd'): void {
    if (this.protocol === 3) this.#textBulk(Type.verbatim, `${format}:`, text);
    else this.bulkText(text);
  }

  bigNumber(text: string): void {
    if (this.protocol === 3) this.#line(Type.bigNumber, text);
    else this.bulkText(text);
  }

  beginArray(): number {
    this.#room(HOLE_BYTES);
    const position = this.position();
    this.#at += HOLE_BYTES;
    this.#open.push(position);
    return position;
  }

  /**
   * Writes the header of an array into the room that beginArray left, and closes the gap behind it in the same buffer.
   */
  endArray(position: number, count: number): void {
    this.#endOpen(position, count, Type.array);
  }

  endSet(position: number, count: number): void {
    this.#endOpen(position, count, this.protocol === 3 ? Type.set : Type.array);
  }

  #endOpen(position: number, count: number, type: number): void {
    const index = this.#bufferIndexOf(position);
    const offset = position % POSITION_OFFSET;
    const isLast = index === this.#full.length;
    const innermost = this.#open.pop();
    assert(innermost === position && index <= this.#full.length, 'the array that ends is the last that was begun');
    const chunk = isLast ? this.#chunk : this.#full[index]!;
    const end = isLast ? this.#at : this.#fullEnds[index]!;
    assert(offset + HOLE_BYTES <= end, 'the array that ends is within what is written');
    chunk[offset] = type;
    const headerEnd = writeDecimal(chunk, offset + 1, count);
    chunk[headerEnd] = CR;
    chunk[headerEnd + 1] = LF;
    const gap = offset + HOLE_BYTES - (headerEnd + 2);
    chunk.copyWithin(headerEnd + 2, offset + HOLE_BYTES, end);
    if (isLast) {
      this.#at -= gap;
    } else {
      this.#fullEnds[index] = end - gap;
      this.#fullBytes -= gap;
    }
  }

  /** Copies bytes that are RESP already, such as a message encoded once for many subscribers. */
  raw(bytes: Uint8Array, start: number, end: number): void {
    for (let from = start; from < end; from += RAW_CHUNK_BYTES) {
      const to = Math.min(end, from + RAW_CHUNK_BYTES);
      if (this.#at + to - from > this.#chunk.length) this.#nextChunk(to - from);
      this.#chunk.set(bytes.subarray(from, to), this.#at);
      this.#at += to - from;
    }
  }

  /** Writes a short text as it is, one byte for each char. */
  rawText(text: string): void {
    const chunk = this.#room(text.length);
    const at = this.#at;
    for (let i = 0; i < text.length; i++) chunk[at + i] = text.charCodeAt(i);
    this.#at = at + text.length;
  }

  #bufferIndexOf(position: number): number {
    const high = Math.floor(position / POSITION_OFFSET);
    assert(Math.floor(high / POSITION_INDEX) === this.#takes, 'a position is used before the next take');
    return high % POSITION_INDEX;
  }

  /** Returns the current buffer, with room for `bytes` more. */
  #room(bytes: number): Buffer {
    if (this.#at + bytes <= this.#chunk.length) return this.#chunk;
    this.#pool.allow(this.pendingBytes - this.#earlierBytes + bytes);
    this.#nextChunk(bytes);
    return this.#chunk;
  }

  #nextChunk(bytesMin: number): void {
    assert(bytesMin <= POSITION_OFFSET, () => `a reply buffer of ${bytesMin} bytes is beyond what a position can hold`);
    if (this.#full.length === 0 && this.#at > 0 && this.#at + bytesMin <= REPLY_CHUNK_BYTES_MAX) {
      // Copying these few bytes costs less than sending two buffers.
      const larger = this.#pool.take(this.#at + bytesMin);
      larger.set(this.#chunk.subarray(0, this.#at));
      this.#release(this.#chunk);
      this.#chunk = larger;
      return;
    }
    if (this.#at > 0) {
      this.#full.push(this.#chunk);
      this.#fullEnds.push(this.#at);
      this.#fullBytes += this.#at;
    } else {
      this.#release(this.#chunk);
    }
    this.#chunk = this.#pool.take(this.#full.length === 0 ? bytesMin : Math.max(bytesMin, REPLY_CHUNK_BYTES_MAX));
    this.#at = 0;
  }

  #release(chunk: Buffer): void {
    if (chunk !== EMPTY) this.#pool.giveBack(chunk);
  }

  /** Writes a type byte and an integer. */
  #header(type: number, value: number): void {
    const chunk = this.#room(HEADER_BYTES_MAX);
    let at = this.#at;
    chunk[at] = type;
    if (value >= 0 && value < 10) {
      chunk[at + 1] = DIGIT_0 + value;
      at += 2;
    } else {
      at = writeDecimal(chunk, at + 1, value);
    }
    chunk[at] = CR;
    chunk[at + 1] = LF;
    this.#at = at + 2;
  }

  /**
   * Writes a type byte and a text. Chars up to U+00FF become one byte each, as Args.latin1 makes them; with any other
   * char the text is UTF-8.
   */
  #line(type: number, text: string): void {
    const isShort = text.length <= LOOP_TEXT_CHARS_MAX;
    const encoding = isShort || /[^\x00-\xff]/.test(text) ? 'utf8' : 'latin1';
    const chunk = this.#room((isShort ? text.length * 3 : Buffer.byteLength(text, encoding)) + 3);
    let at = this.#at;
    chunk[at++] = type;
    let i = 0;
    for (; isShort && i < text.length; i++) {
      const c = text.charCodeAt(i);
      if (c > 0xff) break;
      chunk[at + i] = c;
    }
    at += i === text.length ? i : chunk.write(text, at, encoding);
    chunk[at] = CR;
    chunk[at + 1] = LF;
    this.#at = at + 2;
  }

  /** Writes a bulk-like type with an ASCII prefix and a text in UTF-8. */
  #textBulk(type: number, prefix: string, text: string): void {
    const length = prefix.length + Buffer.byteLength(text);
    const chunk = this.#room(length + HEADER_BYTES_MAX + 2);
    this.#header(type, length);
    let at = this.#at;
    for (let i = 0; i < prefix.length; i++) chunk[at++] = prefix.charCodeAt(i);
    if (text.length === length - prefix.length && text.length <= LOOP_TEXT_CHARS_MAX) {
      for (let i = 0; i < text.length; i++) chunk[at++] = text.charCodeAt(i);
    } else {
      at += chunk.write(text, at, 'utf8');
    }
    chunk[at] = CR;
    chunk[at + 1] = LF;
    this.#at = at + 2;
  }
}

/** Returns the number of decimal digits of an integer ≥ 0. */
function digitsOf(value: number): number {
  if (value < 10) return 1;
  if (value < 100) return 2;
  if (value < 1000) return 3;
  if (value < 10_000) return 4;
  if (value < 100_000) return 5;
  if (value < 1e6) return 6;
  if (value < 1e7) return 7;
  let digits = 8;
  for (let limit = 1e8; value >= limit; limit *= 10) digits++;
  return digits;
}

/** Writes a safe integer and returns its end. */
function writeDecimal(chunk: Uint8Array, start: number, value: number): number {
  let at = start;
  let rest = value;
  if (rest < 0) {
    chunk[at++] = MINUS;
    rest = -rest;
  }
  const end = at + digitsOf(rest);
  let k = end;
  while (rest > 0x7fff_ffff) {
    const tenth = Math.floor(rest / 10);
    chunk[--k] = DIGIT_0 + (rest - tenth * 10);
    rest = tenth;
  }
  // With an int32 the compiler needs no floating point.
  for (let small = rest | 0; k > at;) {
    const tenth = (small / 10) | 0;
    chunk[--k] = DIGIT_0 + (small - tenth * 10);
    small = tenth;
  }
  return end;
}
