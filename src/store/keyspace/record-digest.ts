// Digest of a key's record: a function of key, type, encoding, deadline and value, and of nothing local to a node.
// Nodes and releases must agree on it, as on the hash function (digest.ts). Reads records, changes none.
import { assertLocal } from '../../base/assert.ts';
import type { Memory } from '../memory/allocator.ts';
import { SEGMENT_SHIFT } from '../memory/segments.ts';
import type { ColdValues } from '../tier/cold-values.ts';
import type { Stub } from '../tier/stubs.ts';
import { DIGEST_CHUNK_BYTES, digestChunks, digestHead, Lanes, seedForChunk, seedForKey } from './digest.ts';
import type { Handle } from './types.ts';
import { digestAtOnce, ROOT_BYTES_LOW, ROOT_DIGEST_HIGH, ROOT_DIGEST_LOW, type ValueKind } from './value-kinds.ts';

/** Part of Records (record.ts) that is read here. */
interface ReadableRecords {
  readonly memory: Memory;
  readonly cold: ColdValues | undefined;
  readonly valueWords: Uint32Array;
  readonly valueAt: number;
  typeAndEncoding(h: Handle): number;
  length(h: Handle): number;
  isCold(h: Handle): boolean;
  stub(h: Handle): Stub;
  kind(h: Handle): ValueKind | undefined;
  rootAt(h: Handle): number;
  rootWords(h: Handle): Uint32Array;
  expiryMs(h: Handle): number;
  keyLength(h: Handle): number;
  keyAt(h: Handle): number;
  locate(h: Handle): void;
  locateInline(h: Handle): void;
}

export class RecordDigests {
  readonly #records: ReadableRecords;
  /** Result of every method except `key`. */
  readonly sum = new Lanes();
  readonly #lanes = new Lanes();
  readonly #elements = new Lanes();
  /** Lanes of the key that was digested last. */
  keyLow = 0;
  keyHigh = 0;

  constructor(records: ReadableRecords) {
    this.#records = records;
  }

  of(h: Handle): void {
    this.part(h, 0, digestChunks(this.#records.length(h)));
  }

  /** Does what `of` does, but computes the digests of a rooted value's elements, or of a cold value, from scratch. */
  slow(h: Handle): void {
    const records = this.#records;
    const kind = records.kind(h);
    if (kind === undefined) {
      this.part(h, 0, 0);
      return this.#addChunks(h, records.length(h), 0, digestChunks(records.length(h)));
    }
    const elements = this.#elements;
    elements.seed(0, 0);
    const words = records.rootWords(h);
    const root = records.rootAt(h);
    digestAtOnce(kind, words, root, elements);
    const low = words[root + ROOT_DIGEST_LOW]!;
    const high = words[root + ROOT_DIGEST_HIGH]!;
    words[root + ROOT_DIGEST_LOW] = elements.low;
    words[root + ROOT_DIGEST_HIGH] = elements.high;
    this.of(h);
    words[root + ROOT_DIGEST_LOW] = low;
    words[root + ROOT_DIGEST_HIGH] = high;
  }

  /**
   * Digests the key and only chunks [from, to) of the value. A change confined to these chunks subtracts and adds this.
   */
  part(h: Handle, from: number, to: number): void {
    this.key(h);
    this.underKey(h, from, to);
  }

  /** Digests the key alone, the first half of `part`. */
  key(h: Handle): void {
    const records = this.#records;
    const lanes = this.#lanes;
    const length = records.keyLength(h);
    seedForKey(lanes);
    lanes.bytes(records.memory.words[h >>> SEGMENT_SHIFT]!, records.keyAt(h) >>> 2, length);
    lanes.close(length);
    this.keyLow = lanes.low;
    this.keyHigh = lanes.high;
  }

  /** Digests the rest of the record of that key, the second half of `part`. Reads no cold value. */
  underKey(h: Handle, from: number, to: number): void {
    const records = this.#records;
    const { sum } = this;
    const kind = records.kind(h);
    const length = records.length(h);
    this.#begin(h, kind?.digestedBytes ?? length);
    sum.seed(this.#lanes.low, this.#lanes.high);
    if (from >= to) return;
    // Only the count and the elements' sum count for a root, whatever its length.
    if (kind !== undefined) return this.#addChunks(h, ROOT_BYTES_LOW * 4, from, to);
    if (!records.isCold(h)) return this.#addChunks(h, length, from, to);
    assertLocal(from === 0 && to === digestChunks(length), 'a cold value is digested whole');
    const stub = records.stub(h);
    sum.seed(sum.low + records.cold!.sumLowOf(stub), sum.high + records.cold!.sumHighOf(stub));
  }

  /** Digests the chunks of a string or a packed value, without the rest of its record. */
  chunks(h: Handle): void {
    const length = this.#records.length(h);
    this.key(h);
    this.sum.seed(0, 0);
    this.#addChunks(h, length, 0, digestChunks(length));
  }

  #addChunks(h: Handle, digested: number, from: number, to: number): void {
    const records = this.#records;
    const lanes = this.#lanes;
    let { low, high } = this.sum;
    records.locate(h);
    for (let chunk = from; chunk < to; chunk++) {
      const at = chunk * DIGEST_CHUNK_BYTES;
      const bytes = Math.min(DIGEST_CHUNK_BYTES, digested - at);
      seedForChunk(lanes, this.keyLow, this.keyHigh, chunk);
      lanes.bytes(records.valueWords, (records.valueAt + at) >>> 2, bytes);
      lanes.close(bytes);
      low = (low + lanes.low) | 0;
      high = (high + lanes.high) | 0;
    }
    this.sum.seed(low, high);
  }

  /**
   * Does what `underKey` does, and writes the value of a string from `source` on the way: the copy costs nothing beside
   * the digest. The value must be inline, at most a chunk long, and its length already in the record.
   */
  writtenUnderKey(h: Handle, source: DataView, start: number): void {
    const records = this.#records;
    const lanes = this.#lanes;
    const length = records.length(h);
    this.#begin(h, length);
    const { low, high } = lanes;
    records.locateInline(h);
    if (length === 0) {
      this.sum.seed(low, high);
      return;
    }
    seedForChunk(lanes, this.keyLow, this.keyHigh, 0);
    lanes.written(source, start, length, records.valueWords, records.valueAt >>> 2);
    lanes.close(length);
    this.sum.seed(low + lanes.low, high + lanes.high);
  }

  /**
   * Overwrites a string's value by one of the same encoding and length, and leaves the difference of the digests in
   * `sum`.
   */
  exchangedUnderKey(h: Handle, source: DataView, start: number): void {
    const records = this.#records;
    const lanes = this.#lanes;
    const before = this.#elements;
    const length = records.length(h);
    records.locateInline(h);
    if (length === 0) {
      this.sum.seed(0, 0);
      return;
    }
    seedForChunk(lanes, this.keyLow, this.keyHigh, 0);
    before.seed(lanes.low, lanes.high);
    lanes.exchanged(source, start, length, records.valueWords, records.valueAt >>> 2, before);
    lanes.close(length);
    before.close(length);
    this.sum.seed(lanes.low - before.low, lanes.high - before.high);
  }

  /** Digests type, encoding, length and deadline, starting from the key's lanes. */
  #begin(h: Handle, length: number): void {
    const records = this.#records;
    digestHead(this.#lanes, this.keyLow, this.keyHigh, records.typeAndEncoding(h), length, records.expiryMs(h));
  }
}
