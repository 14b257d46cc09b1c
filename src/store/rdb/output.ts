// Fills chunks with the bytes of an RDB file, and adds each full one to the CRC. A chunk that was taken belongs to the
// taker. Hot: indexes typed arrays directly.
import { Crc64 } from '../../base/crc64.ts';
import { KiB } from '../../base/limits.ts';
import { copyInto } from '../memory/bytes.ts';
import { CHECKSUM_BYTES, CHUNK_BYTES, COPY_BYTES, StringForm } from './format.ts';

const LENGTH_BYTES_MAX = 9;
const FIRST_CHUNK_BYTES = 4 * KiB;
const FIRST_PAYLOAD_BYTES = 256;

export class RdbOutput {
  /** Full chunks. */
  readonly ready: Uint8Array[] = [];
  /** Includes chunks that were taken. */
  written = 0;
  readonly #crc = new Crc64();
  readonly #isSummed: boolean;
  readonly #chunkBytes: number;
  #chunk: Uint8Array;
  #at = 0;

  /** Without `isSummed`, `end` and `checksum` are of no use. */
  constructor(chunkBytes = CHUNK_BYTES, isSummed = true, firstChunkBytes = chunkBytes) {
    this.#isSummed = isSummed;
    this.#chunkBytes = chunkBytes;
    this.#chunk = new Uint8Array(firstChunkBytes);
  }

  /**
   * Returns an output for a writer that fills one chunk between two commands. Its first chunks are small, since code
   * that is not compiled yet is ten times as slow.
   */
  static forSlices(chunkBytes: number): RdbOutput {
    return new RdbOutput(chunkBytes, true, Math.min(chunkBytes, FIRST_CHUNK_BYTES));
  }

  /** Returns an output for one value. Most values are small, and a whole chunk would cost far more than writing one. */
  static forPayload(): RdbOutput {
    return new RdbOutput(2 * COPY_BYTES, true, FIRST_PAYLOAD_BYTES);
  }

  get isFull(): boolean {
    return this.ready.length > 0;
  }

  /** Number of bytes so far, with those of the open chunk. */
  get position(): number {
    return this.written + this.#at;
  }

  byte(value: number): void {
    this.#reserve(1);
    this.#chunk[this.#at++] = value;
  }

  /** Writes a length below 2^32. */
  length(value: number): void {
    this.#reserve(LENGTH_BYTES_MAX);
    const chunk = this.#chunk;
    if (value < 0x40) chunk[this.#at++] = value;
    else if (value < 0x4000) {
      chunk[this.#at++] = 0x40 | (value >>> 8);
      chunk[this.#at++] = value;
    } else {
      chunk[this.#at++] = 0x80;
      for (let shift = 24; shift >= 0; shift -= 8) chunk[this.#at++] = value >>> shift;
    }
  }

  /** Writes a 64-bit length, given in two halves. */
  wideLength(high: number, low: number): void {
    if (high === 0) return this.length(low);
    this.#reserve(LENGTH_BYTES_MAX);
    const chunk = this.#chunk;
    chunk[this.#at++] = 0x81;
    for (const half of [high, low]) for (let shift = 24; shift >= 0; shift -= 8) chunk[this.#at++] = half >>> shift;
  }

  /** Writes bytes without their length. */
  bytes(source: Uint8Array, start: number, end: number): void {
    for (let from = start; from < end; from += COPY_BYTES) {
      const length = Math.min(COPY_BYTES, end - from);
      this.#reserve(length);
      copyInto(source, from, from + length, this.#chunk, this.#at);
      this.#at += length;
    }
  }

  string(source: Uint8Array, start: number, end: number): void {
    this.length(end - start);
    this.bytes(source, start, end);
  }

  /**
   * Writes a string from its byte `at` on, until it ends or a chunk is full. Returns the next `at`, or 0 at the end.
   */
  stringFrom(at: number, source: Uint8Array, start: number, end: number): number {
    if (at === 0) this.length(end - start);
    for (let from = start + at; from < end; from += COPY_BYTES) {
      if (from > start + at && this.isFull) return from - start;
      this.bytes(source, from, Math.min(end, from + COPY_BYTES));
    }
    return 0;
  }

  text(value: string): void {
    const bytes = Buffer.from(value, 'latin1');
    this.string(bytes, 0, bytes.length);
  }

  /** Writes a string that is a 32-bit integer. */
  integer(value: number): void {
    this.#reserve(5);
    const chunk = this.#chunk;
    const size = value >= -128 && value <= 127 ? 1 : value >= -32768 && value <= 32767 ? 2 : 4;
    chunk[this.#at++] = 0xc0 | (size === 1 ? StringForm.int8 : size === 2 ? StringForm.int16 : StringForm.int32);
    for (let i = 0; i < size; i++) chunk[this.#at++] = value >>> (8 * i);
  }

  /** Writes a whole number from 0 to 2^53. */
  uint64(value: number): void {
    this.#reserve(8);
    const high = Math.floor(value / 0x1_0000_0000);
    for (let shift = 0; shift < 32; shift += 8) this.#chunk[this.#at++] = value >>> shift;
    for (let shift = 0; shift < 32; shift += 8) this.#chunk[this.#at++] = high >>> shift;
  }

  double(value: number): void {
    this.#reserve(8);
    SCRATCH_DOUBLE[0] = value;
    for (let i = 0; i < 8; i++) this.#chunk[this.#at++] = SCRATCH_BYTES[i]!;
  }

  end(): void {
    this.#reserve(CHECKSUM_BYTES);
    this.#crc.update(this.#chunk, 0, this.#at);
    this.#crc.write(this.#chunk, this.#at);
    this.#at += CHECKSUM_BYTES;
    this.#hand();
  }

  get checksum(): string {
    return this.#crc.text();
  }

  #reserve(size: number): void {
    if (this.#at + size > this.#chunk.length) this.endChunk(size);
  }

  /** Makes the open chunk ready, however full it is. The next has room for `size` bytes at least. */
  endChunk(size = 0): void {
    if (this.#isSummed) this.#crc.update(this.#chunk, 0, this.#at);
    this.#hand();
    this.#chunk = new Uint8Array(Math.max(size, Math.min(2 * this.#chunk.length, this.#chunkBytes)));
    this.#at = 0;
  }

  #hand(): void {
    this.written += this.#at;
    this.ready.push(this.#chunk.subarray(0, this.#at));
  }
}

const SCRATCH_DOUBLE = new Float64Array(1);
const SCRATCH_BYTES = new Uint8Array(SCRATCH_DOUBLE.buffer);
