// Copy of a document that a command changes, so that an error leaves the key as it was. It is a gap buffer: changes go
// from the last match to the first, which keeps the positions of the remaining matches valid, and moves each byte only
// once for each level.
import { ByteWriter } from '../../../base/byte-writer.ts';
import { JsonError, JsonErrors } from './errors.ts';
import { type Matches, NO_ENTRY } from './matches.ts';
import { type Meter, Ticks, UNMETERED } from './meter.ts';
import { countAt, DOCUMENT_BYTES_MAX, endOf, setContainerHead, type Value } from './packed.ts';

const NOTHING = new Uint8Array(0);

export class Draft {
  /** The document is bytes[0, gapStart) and bytes[gapEnd, length) of this buffer. */
  readonly #buffer = new ByteWriter();
  #gapStart = 0;
  #gapEnd = 0;
  #meter = UNMETERED;
  isChanged = false;

  /** Returns the copy, on which the matches for `splice` must be found. */
  open({ bytes, at }: Value, meter: Meter): Value {
    const end = endOf(bytes, at);
    meter.spend((end - at) * meter.prices.copied);
    this.clear();
    this.#buffer.put(bytes, at, end);
    this.#gapStart = this.#gapEnd = end - at;
    this.#meter = meter;
    return { bytes: this.#buffer.bytes, at: 0 };
  }

  clear(): void {
    this.#buffer.clear();
    this.isChanged = false;
  }

  /** Returns bytes in which the value at `at` is whole, until the next change. No earlier value may have changed. */
  reveal(at: number): Uint8Array {
    const end = endOf(this.#buffer.bytes, at);
    if (end > this.#gapStart) this.#moveGap(end);
    return this.#buffer.bytes;
  }

  /** Replaces a match. */
  replace(matches: Matches, entry: number, value: Uint8Array): void {
    const at = matches.at(entry);
    this.splice(matches, matches.parentOf(entry), at, endOf(this.#buffer.bytes, at), value, 0);
  }

  /** Removes a match from its container. */
  remove(matches: Matches, entry: number): void {
    const end = endOf(this.#buffer.bytes, matches.at(entry));
    this.splice(matches, matches.parentOf(entry), matches.itemAt(entry), end, NOTHING, -1);
  }

  /** Replaces [start, end) of the container at this entry, which thereby gains `added` items. */
  splice(matches: Matches, container: number, start: number, end: number, bytes: Uint8Array, added: number): void {
    const buffer = this.#buffer;
    const growth = bytes.length - (end - start);
    const length = buffer.length - (this.#gapEnd - this.#gapStart);
    if (length + growth > DOCUMENT_BYTES_MAX) throw new JsonError(JsonErrors.tooLarge);
    this.#meter.spend(4 * Ticks.value + bytes.length * this.#meter.prices.copied);
    this.#moveGap(end);
    if (growth > this.#gapEnd - end) this.#widenGap(growth + (length >>> 3));
    buffer.bytes.set(bytes, start);
    this.#gapStart = start + bytes.length;
    for (let above = container; above !== NO_ENTRY; above = matches.parentOf(above)) {
      this.#meter.spend(Ticks.value);
      const at = matches.at(above);
      const count = countAt(buffer.bytes, at) + (above === container ? added : 0);
      setContainerHead(buffer.bytes, at, endOf(buffer.bytes, at) + growth, count);
    }
    this.isChanged = true;
  }

  #moveGap(to: number): void {
    const { bytes } = this.#buffer;
    const distance = to - this.#gapStart;
    if (this.#gapEnd > this.#gapStart) {
      this.#meter.spend(Math.abs(distance) * this.#meter.prices.copied);
      if (distance > 0) bytes.copyWithin(this.#gapStart, this.#gapEnd, this.#gapEnd + distance);
      else bytes.copyWithin(this.#gapEnd + distance, to, this.#gapStart);
    }
    this.#gapStart = to;
    this.#gapEnd += distance;
  }

  #widenGap(more: number): void {
    const end = this.#buffer.skip(more);
    this.#buffer.bytes.copyWithin(this.#gapEnd + more, this.#gapEnd, end);
    this.#gapEnd += more;
  }

  /** Returns the document as it is now. */
  close(): Uint8Array {
    return this.reveal(0).subarray(0, this.#gapStart);
  }
}
