// Stand-in for segment 0, which the allocator never makes. A reader of pinned values gets copies of blocks in it, so
// it addresses them by handles like all others. The word before each copy has its length.
//
// What must hold: a copy keeps its handle during its slice, and views of the segment stay readable when it grows.
import { KiB } from '../../base/limits.ts';
import { type Handle, SEGMENT_BYTES, type Segments, UNIT_BYTES } from './segments.ts';

const BYTES_MIN = 64 * KiB;
/** Handle of the first copy of a slice. */
const FIRST_COPY: Handle = 1;

export class CopySegment {
  bytes = new Uint8Array(0);
  usedBytes = 0;
  readonly #segments: Segments;
  #words = new Uint32Array(0);
  #doubles = new Float64Array(0);

  constructor(segments: Segments) {
    this.#segments = segments;
  }

  /** Runs `slice` with this as segment 0, which begins empty. */
  use<Result>(slice: () => Result): Result {
    const { bytes, words, doubles } = this.#segments;
    const before = [bytes[0]!, words[0]!, doubles[0]!] as const;
    this.usedBytes = 0;
    this.#install();
    try {
      return slice();
    } finally {
      [bytes[0], words[0], doubles[0]] = before;
    }
  }

  /** Returns room for a copy. `length` is a multiple of UNIT_BYTES. */
  allocate(length: number): Handle {
    const h = this.usedBytes / UNIT_BYTES + FIRST_COPY;
    const end = h * UNIT_BYTES + length;
    if (end > this.bytes.length) this.#grow(end);
    this.#words[(h << 1) - 1] = length;
    this.usedBytes = end;
    return h;
  }

  #grow(end: number): void {
    if (end > SEGMENT_BYTES) throw new RangeError('one step needs more than 64 MiB of changed blocks');
    const buffer = new ArrayBuffer(Math.min(SEGMENT_BYTES, Math.max(BYTES_MIN, 2 * end)));
    const bytes = new Uint8Array(buffer);
    bytes.set(this.bytes.subarray(0, this.usedBytes));
    [this.bytes, this.#words, this.#doubles] = [bytes, new Uint32Array(buffer), new Float64Array(buffer)];
    this.#install();
  }

  #install(): void {
    const { bytes, words, doubles } = this.#segments;
    [bytes[0], words[0], doubles[0]] = [this.bytes, this.#words, this.#doubles];
  }
}
