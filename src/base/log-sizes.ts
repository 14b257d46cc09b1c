// Approximate sizes of a log's parts, to decide how much may be cut: a sample every SAMPLE_BYTES instead of a number
// for each entry. What must hold: samples rise in index and in bytes.
import { MiB } from './limits.ts';

const SAMPLE_BYTES = 1 * MiB;

interface Sample {
  readonly index: number;
  /** Bytes of all entries up to this one, counted from an arbitrary origin. */
  readonly bytes: number;
}

export class LogSizes {
  #samples: Sample[];
  #lastIndex: number;
  #bytes = 0;

  /** Starts an empty log that begins after `baseIndex`. */
  constructor(baseIndex: number) {
    this.#samples = [{ index: baseIndex, bytes: 0 }];
    this.#lastIndex = baseIndex;
  }

  /** Adds the entry at `index`, which replaces any entries from there on. */
  add(index: number, bytes: number): void {
    if (index <= this.#lastIndex) this.#truncate(index - 1);
    this.#lastIndex = index;
    this.#bytes += bytes;
    if (this.#bytes - this.#last.bytes >= SAMPLE_BYTES) this.#samples.push({ index, bytes: this.#bytes });
  }

  cut(to: number): void {
    const first = this.#samples.findIndex((sample) => sample.index > to);
    const kept = first < 0 ? [] : this.#samples.slice(first);
    const before = this.#samples[(first < 0 ? this.#samples.length : first) - 1];
    this.#samples = [{ index: to, bytes: before?.bytes ?? 0 }, ...kept];
  }

  /** Returns the highest sampled index with at least `bytes` after it, or the base if there are fewer. */
  keeping(bytes: number): number {
    for (let at = this.#samples.length - 1; at > 0; at--) {
      const sample = this.#samples[at]!;
      if (this.#bytes - sample.bytes >= bytes) return sample.index;
    }
    return this.#samples[0]!.index;
  }

  /** Returns the bytes of entries after `index`, to about SAMPLE_BYTES. */
  behind(index: number): number {
    const sample = this.#samples.findLast((one) => one.index <= index) ?? this.#samples[0]!;
    return this.#bytes - sample.bytes;
  }

  get #last(): Sample {
    return this.#samples[this.#samples.length - 1]!;
  }

  #truncate(to: number): void {
    while (this.#samples.length > 1 && this.#last.index > to) this.#samples.pop();
    // Bytes between the last sample and `to` are no longer counted: less than SAMPLE_BYTES.
    this.#bytes = this.#last.bytes;
    this.#lastIndex = to;
  }
}
