// Digest of strings, computed from the bytes of keys and values alone, for readers of files that have no records. Must
// equal the result of record-digest.ts, so that each checks the other.
import { viewOf } from '../../base/kept-view.ts';
import { Int64 } from '../memory/integer.ts';
import { DIGEST_CHUNK_BYTES, digestHead, Lanes, seedForChunk, seedForKey } from './digest.ts';
import { stringEncoding } from './string-encoding.ts';
import { Encoding, typeAndEncodingOf, ValueType } from './types.ts';

const INT_BYTES = 8;

export class StringDigest {
  /** Sum over all strings added. */
  low = 0;
  high = 0;
  readonly #lanes = new Lanes();
  readonly #int = new Int64();
  /** Buffer that the lanes copy to; its contents are not used. */
  readonly #words = new Uint32Array(DIGEST_CHUNK_BYTES / 4);
  /** State of the current string: its key's lanes, and the chunks added so far. */
  #keyLow = 0;
  #keyHigh = 0;
  #chunks = 0;

  /** Adds a string in the encoding that SET would choose; `expiryMs` is its deadline or NO_EXPIRY. */
  add(
    key: Uint8Array,
    kStart: number,
    kEnd: number,
    value: Uint8Array,
    vStart: number,
    vEnd: number,
    expiryMs: number,
  ): void {
    const encoding = stringEncoding(value, vStart, vEnd, this.#int);
    const length = encoding === Encoding.int ? INT_BYTES : vEnd - vStart;
    this.#begin(key, kStart, kEnd, encoding, length, expiryMs);
    if (encoding === Encoding.int) {
      seedForChunk(this.#lanes, this.#keyLow, this.#keyHigh, 0);
      this.#lanes.word(this.#int.low);
      this.#lanes.word(this.#int.high);
      this.#close(INT_BYTES);
    } else
      for (let at = vStart; at < vEnd; at += DIGEST_CHUNK_BYTES)
        this.addChunk(value, at, Math.min(vEnd, at + DIGEST_CHUNK_BYTES));
  }

  /** Begins a string of `length` bytes, long enough to be raw. `addChunk` adds its value. */
  beginLong(key: Uint8Array, kStart: number, kEnd: number, length: number, expiryMs: number): void {
    this.#begin(key, kStart, kEnd, Encoding.raw, length, expiryMs);
  }

  /** Adds the next DIGEST_CHUNK_BYTES of the value; fewer at its end. */
  addChunk(value: Uint8Array, start: number, end: number): void {
    seedForChunk(this.#lanes, this.#keyLow, this.#keyHigh, this.#chunks++);
    this.#take(value, start, end);
    this.#close(end - start);
  }

  #begin(key: Uint8Array, kStart: number, kEnd: number, encoding: Encoding, length: number, expiryMs: number): void {
    const lanes = this.#lanes;
    seedForKey(lanes);
    this.#take(key, kStart, kEnd);
    lanes.close(kEnd - kStart);
    this.#keyLow = lanes.low;
    this.#keyHigh = lanes.high;
    this.#chunks = 0;
    digestHead(lanes, this.#keyLow, this.#keyHigh, typeAndEncodingOf(ValueType.string, encoding), length, expiryMs);
    this.#add();
  }

  #close(length: number): void {
    this.#lanes.close(length);
    this.#add();
  }

  #add(): void {
    this.low = (this.low + this.#lanes.low) | 0;
    this.high = (this.high + this.#lanes.high) | 0;
  }

  #take(source: Uint8Array, start: number, end: number): void {
    const view = viewOf(source) ?? new DataView(source.buffer, source.byteOffset, source.length);
    for (let at = start; at < end; at += DIGEST_CHUNK_BYTES)
      this.#lanes.written(view, at, Math.min(DIGEST_CHUNK_BYTES, end - at), this.#words, 0);
  }
}
