// Any number of texts, outside the JavaScript heap, for SORT.
import type { ByteSpan } from '../../store/keyspace/types.ts';

const FIRST_BYTES = 4096;
const FIRST_COUNT = 256;

export class Texts {
  count = 0;
  /** Bytes that `compare` has found equal. */
  comparedBytes = 0;
  #bytes = new Uint8Array(FIRST_BYTES);
  /** End of each text, where the next begins. */
  #ends = new Float64Array(FIRST_COUNT);
  #used = 0;
  readonly #span: ByteSpan = { bytes: this.#bytes, start: 0, end: 0 };

  add(bytes: Uint8Array, start: number, end: number): void {
    const used = this.#used + end - start;
    if (used > this.#bytes.length) {
      const larger = new Uint8Array(Math.max(used, 2 * this.#bytes.length));
      larger.set(this.#bytes.subarray(0, this.#used));
      this.#bytes = larger;
    }
    if (this.count === this.#ends.length) {
      const more = new Float64Array(2 * this.count);
      more.set(this.#ends);
      this.#ends = more;
    }
    this.#bytes.set(bytes.subarray(start, end), this.#used);
    this.#ends[this.count++] = used;
    this.#used = used;
  }

  /** Reuses one object. */
  at(i: number): ByteSpan {
    const span = this.#span;
    span.bytes = this.#bytes;
    span.start = i === 0 ? 0 : this.#ends[i - 1]!;
    span.end = this.#ends[i]!;
    return span;
  }

  /** Compares byte by byte. */
  compare(i: number, j: number): number {
    const bytes = this.#bytes;
    let a = i === 0 ? 0 : this.#ends[i - 1]!;
    let b = j === 0 ? 0 : this.#ends[j - 1]!;
    const [aEnd, bEnd] = [this.#ends[i]!, this.#ends[j]!];
    const from = a;
    while (a < aEnd && b < bEnd && bytes[a] === bytes[b]) {
      a++;
      b++;
    }
    this.comparedBytes += a - from;
    return a < aEnd && b < bEnd ? bytes[a]! - bytes[b]! : aEnd - a - (bEnd - b);
  }
}
