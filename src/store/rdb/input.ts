// Buffer between the chunks of an RDB file, which have any size, and its parser. The parser reads units (`begin`). If a
// unit is incomplete, `EndOfInput` is thrown, and the parser reads the unit again from its beginning after the next
// chunk.
// Keeps only the current unit, so memory is bounded by the longest key and string. Adds up the CRC of the bytes read.
// Hot: indexes typed arrays directly.
import { Crc64 } from '../../base/crc64.ts';
import { latin1Of } from '../../base/latin1.ts';
import { KiB } from '../../base/limits.ts';
import { INTEGER_TEXT_BYTES, StringSpan } from '../../base/string-span.ts';
import { type Old, TODAY } from '../../old/old.ts';
import { withBacklens } from '../memory/ambiguous-entries.ts';
import { Int64 } from '../memory/integer.ts';
import { RdbError } from './error.ts';
import { CHECKSUM_BYTES, LZF_RATIO_MAX, STRING_BYTES_MAX, StringForm } from './format.ts';
import { decompressLzf } from './lzf.ts';

export class EndOfInput extends Error {}
/** Shared by all inputs, since recording a stack trace takes longer than reading a small payload. */
const END_OF_INPUT = new EndOfInput('the unit goes on in the next chunk');

/** Smallest buffer for the rest of a unit. */
const KEPT_BYTES_MIN = 64 * KiB;
/** Largest buffer that is kept when it is empty. */
const KEPT_BYTES_MAX = 1024 * KiB;
/** Largest factor by which the buffer grows. */
const GROWTH = 8;
const TWO_32 = 0x1_0000_0000;

export class RdbInput {
  #bytes: Uint8Array = new Uint8Array(0);
  #at = 0;
  #end = 0;
  /** Start of the current unit, and its length as far as known. */
  #unit = 0;
  #needed = 0;
  /** Position of #bytes[0] in the file. */
  #base = 0;
  /** End of the bytes that are in the CRC. */
  #summed = 0;
  /** Own buffer for the rest of a unit; empty if there is none. */
  #kept: Uint8Array = new Uint8Array(0);
  /** Undefined if the caller adds up the CRC. */
  readonly #crc: Crc64 | undefined;
  readonly #takesShortBacklens: boolean;
  readonly #int = new Int64();
  /** View of `#bytes`, which lasts from its first use until `rest`. */
  #view: DataView | undefined;

  constructor(isSummedHere: boolean, old: Old = TODAY) {
    this.#takesShortBacklens = !old.restoreRefusesShortBacklens;
    this.#crc = isSummedHere ? new Crc64() : undefined;
  }

  /** Position in the file. */
  get offset(): number {
    return this.#base + this.#at;
  }

  get unitOffset(): number {
    return this.#base + this.#unit;
  }

  /** Bytes not read yet. */
  get left(): number {
    return this.#end - this.#at;
  }

  /**
   * Adds a chunk, which must not change until `rest`. Returns false if the current unit is still known to be
   * incomplete.
   */
  add(chunk: Uint8Array): boolean {
    const before = this.#end - this.#unit;
    if (before === 0) {
      this.#bytes = chunk;
      this.#end = chunk.length;
      this.#unit = this.#at = this.#summed = 0;
    } else {
      if (this.#kept.length - this.#end < chunk.length) this.#grow(chunk.length);
      this.#kept.set(chunk, this.#end);
      this.#end += chunk.length;
    }
    return this.#end - this.#unit >= this.#needed;
  }

  /** Copies what there is of the current unit, so that the chunk is free again. */
  rest(): void {
    this.#view = undefined;
    this.#sum(this.#unit);
    this.#base += this.#unit;
    const size = this.#end - this.#unit;
    const room = this.#kept.length;
    if (this.#bytes !== this.#kept || this.#unit > 0) {
      const rest = this.#bytes.subarray(this.#unit, this.#end);
      if (room < size || (room > KEPT_BYTES_MAX && room > 4 * size))
        this.#kept = new Uint8Array(Math.max(KEPT_BYTES_MIN, size));
      this.#kept.set(rest);
      this.#bytes = this.#kept;
    }
    this.#end = size;
    this.#unit = this.#at = this.#summed = 0;
  }

  begin(): void {
    this.#unit = this.#at;
    this.#needed = 0;
  }

  byte(): number {
    this.#need(1);
    return this.#bytes[this.#at++]!;
  }

  latin1(length: number): string {
    this.#need(length);
    const at = this.#take(length);
    return latin1Of(this.#bytes, at, at + length);
  }

  /** Reads bytes without a length in front. */
  bytes(length: number, span: StringSpan): void {
    this.#need(length);
    span.bytes = this.#bytes;
    span.start = this.#take(length);
    span.end = this.#at;
  }

  skip(length: number): void {
    this.#need(length);
    this.#at += length;
  }

  /** Skips the next bytes if they are these, and returns whether they were. */
  skipIf(expected: Uint8Array): boolean {
    this.#need(expected.length);
    const isNext = expected.every((byte, i) => this.#bytes[this.#at + i] === byte);
    if (isNext) this.#at += expected.length;
    return isNext;
  }

  length(): number {
    const offset = this.offset;
    const first = this.byte();
    if (first >= 0xc0) throw new RdbError(`a length is expected, not 0x${first.toString(16)}`, offset);
    return this.#lengthAfter(first);
  }

  /** Reads a length beyond 2^53 into two words, the high one first. */
  wideLength(words: Uint32Array, at: number): void {
    const from = this.#at;
    const value = this.length();
    const isWide = this.#bytes[from] === 0x81;
    words[at] = isWide ? this.#bigEndian(from + 1) : 0;
    words[at + 1] = isWide ? this.#bigEndian(from + 5) : value;
  }

  /** Reads a signed number, as Redis writes times. Not exact beyond 2^53. */
  int64(): number {
    this.#need(8);
    const low = this.#uint32(this.#at);
    const high = this.#uint32(this.#at + 4) | 0;
    this.#at += 8;
    return high * TWO_32 + low;
  }

  int32(): number {
    this.#need(4);
    return this.#uint32(this.#take(4)) | 0;
  }

  double(): number {
    this.#need(8);
    const bytes = this.#bytes;
    this.#view ??= new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    return this.#view.getFloat64(this.#take(8), true);
  }

  string(span: StringSpan): void {
    this.stringUpTo(STRING_BYTES_MAX, span);
  }

  listpack(span: StringSpan): void {
    this.string(span);
    const converted = this.#takesShortBacklens ? withBacklens('long', span.bytes, span.start, span.end) : undefined;
    if (converted !== undefined) [span.bytes, span.start, span.end] = [converted, 0, converted.length];
  }

  /** Reads a string and returns 0. If it is longer, reads only its length and returns that; the bytes follow. */
  stringUpTo(bytesMax: number, span: StringSpan): number {
    const offset = this.offset;
    const first = this.byte();
    if (first >= 0xc0) {
      this.#formedString(first & 0x3f, span, offset);
      return 0;
    }
    const length = this.#lengthAfter(first);
    checkLength(length, offset);
    if (length > bytesMax) return length;
    this.bytes(length, span);
    return 0;
  }

  /** Skips a string without unpacking it. Returns its length. */
  passString(): number {
    this.#need(1);
    if (this.#bytes[this.#at] !== (0xc0 | StringForm.lzf)) {
      this.string(this.#skipped);
      return this.#skipped.length;
    }
    this.#at++;
    const [packed, length] = [this.length(), this.length()];
    this.skip(packed);
    return Math.min(length, packed * LZF_RATIO_MAX);
  }

  skipString(): void {
    this.string(this.#skipped);
  }

  readonly #skipped = new StringSpan();

  /** Returns the CRC at the end in hexadecimal, or undefined if the writer left it out. */
  checksum(): string | undefined {
    this.#need(CHECKSUM_BYTES);
    this.#sum(this.#at);
    const at = this.#take(CHECKSUM_BYTES);
    this.#summed = this.#at;
    const low = this.#uint32(at);
    const high = this.#uint32(at + 4);
    if (low === 0 && high === 0) return undefined;
    if (this.#crc !== undefined && !this.#crc.matches(this.#bytes, at)) return 'wrong';
    return high.toString(16).padStart(8, '0') + low.toString(16).padStart(8, '0');
  }

  #formedString(form: number, span: StringSpan, offset: number): void {
    if (form === StringForm.lzf) {
      this.#compressedString(span, offset);
      return;
    }
    if (form > StringForm.int32) throw new RdbError(`a string of an unknown form (${form})`, offset);
    const size = 1 << form;
    this.#need(size);
    const at = this.#take(size);
    let value = 0;
    for (let i = 0; i < size; i++) value |= this.#bytes[at + i]! << (8 * i);
    const shift = 32 - 8 * size;
    this.#int.set((value << shift) >> shift);
    span.bytes = span.integerText;
    span.end = INTEGER_TEXT_BYTES;
    span.start = this.#int.format(span.integerText, INTEGER_TEXT_BYTES);
  }

  #compressedString(span: StringSpan, offset: number): void {
    const packed = this.length();
    const length = this.length();
    checkLength(packed, offset);
    checkLength(length, offset);
    this.#need(packed);
    const at = this.#take(packed);
    if (length > packed * LZF_RATIO_MAX)
      throw new RdbError('a compressed string that is too long for what it is packed in', offset);
    if (span.unpacked.length < length || span.unpacked.length > Math.max(length, KEPT_BYTES_MAX))
      span.unpacked = new Uint8Array(length);
    if (!decompressLzf(this.#bytes, at, at + packed, span.unpacked, length))
      throw new RdbError('a compressed string that is damaged', offset);
    span.bytes = span.unpacked;
    span.start = 0;
    span.end = length;
  }

  #lengthAfter(first: number): number {
    if (first < 0x40) return first;
    if (first < 0x80) return ((first & 0x3f) << 8) | this.byte();
    if (first > 0x81) throw new RdbError(`a length of an unknown form (0x${first.toString(16)})`, this.offset - 1);
    let value = 0;
    for (let i = first === 0x80 ? 4 : 8; i > 0; i--) value = value * 256 + this.byte();
    return value;
  }

  #bigEndian(at: number): number {
    const bytes = this.#bytes;
    return ((bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!) >>> 0;
  }

  #uint32(at: number): number {
    const bytes = this.#bytes;
    return (bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)) >>> 0;
  }

  #take(length: number): number {
    const at = this.#at;
    this.#at = at + length;
    return at;
  }

  #need(length: number): void {
    if (this.#at + length <= this.#end) return;
    this.#needed = this.#at + length - this.#unit;
    this.#at = this.#unit;
    throw END_OF_INPUT;
  }

  #sum(to: number): void {
    if (to > this.#summed) this.#crc?.update(this.#bytes, this.#summed, to);
    this.#summed = to;
  }

  /**
   * Enlarges the buffer for one more chunk. It reaches the unit's length in few steps, since outgrown buffers stay until
   * they are collected; but not in one, since a damaged file may state any length.
   */
  #grow(chunkBytes: number): void {
    const size = this.#end + chunkBytes;
    // The unit's last chunk goes beyond its end, and must not cost a copy of a long unit.
    const slackBytes = Math.max(chunkBytes, this.#needed > KEPT_BYTES_MAX ? KEPT_BYTES_MAX : KEPT_BYTES_MIN);
    let room = Math.max(size, this.#needed + slackBytes);
    while (room > GROWTH * size) room = Math.ceil(room / GROWTH);
    const grown = new Uint8Array(room);
    grown.set(this.#kept.subarray(0, this.#end));
    this.#kept = grown;
    this.#bytes = grown;
  }
}

function checkLength(length: number, offset: number): void {
  if (length > STRING_BYTES_MAX)
    throw new RdbError(`a string of ${length} bytes; ${STRING_BYTES_MAX} are the most`, offset);
}
