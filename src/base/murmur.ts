// MurmurHash64A (Austin Appleby, public domain) on 32-bit halves. Not for hash tables with keys chosen by clients: it
// has no secret key.
import { readUint32 } from './uint.ts';

const M_LOW = 0x5bd1e995;
const M_HIGH = 0xc6a4a793;
const TWO_16 = 0x1_0000;

export class Murmur64 {
  /** Hash, as two signed 32-bit numbers. */
  low = 0;
  high = 0;

  hash(bytes: Uint8Array, start: number, end: number, seedLow: number, seedHigh = 0): void {
    this.#set(end - start, 0);
    this.#multiply();
    let low = this.low ^ seedLow;
    let high = this.high ^ seedHigh;
    let at = start;
    for (; at + 8 <= end; at += 8) {
      this.#set(readUint32(bytes, at) | 0, readUint32(bytes, at + 4) | 0);
      this.#multiply();
      this.#fold();
      this.#multiply();
      this.#set(low ^ this.low, high ^ this.high);
      this.#multiply();
      ({ low, high } = this);
    }
    for (let i = at; i < end; i++) {
      const shift = (i - at) * 8;
      if (shift < 32) low ^= bytes[i]! << shift;
      else high ^= bytes[i]! << (shift - 32);
    }
    this.#set(low, high);
    if (at < end) this.#multiply();
    this.#fold();
    this.#multiply();
    this.#fold();
  }

  #set(low: number, high: number): void {
    this.low = low;
    this.high = high;
  }

  /** Multiplies by M, modulo 2^64. */
  #multiply(): void {
    const { low, high } = this;
    // Upper half of low × M_LOW, 16 bits at a time, so that doubles hold every step exactly.
    const carry = Math.floor(((low >>> 16) * M_LOW + Math.floor(((low & 0xffff) * M_LOW) / TWO_16)) / TWO_16);
    this.high = (Math.imul(low, M_HIGH) + Math.imul(high, M_LOW) + carry) | 0;
    this.low = Math.imul(low, M_LOW);
  }

  /** h ^= h >> 47 */
  #fold(): void {
    this.low ^= this.high >>> 15;
  }
}
