// Digests of a database's strings above BIG_BYTES, which have a buffer of their own. They take long to compute and are
// needed only at checkpoints, so a change leaves them to be computed later, bit by bit. The sums are kept, so that
// subtracting one needs no second pass. The rest of such a string's record is in the table's own sum.
//
// What must hold: `low` and `high` depend only on the values, not on how much was computed before they are needed.
import { BIG_BYTES } from '../memory/allocator.ts';
import { DIGEST_CHUNK_BYTES, digestChunks, Lanes, seedForChunk } from './digest.ts';
import type { Records } from './record.ts';
import type { Handle } from './types.ts';

/** Digest of one string. `low` and `high` include chunks [0, done). */
interface LongDigest {
  readonly keyLow: number;
  readonly keyHigh: number;
  length: number;
  done: number;
  low: number;
  high: number;
}

export class LongDigests {
  readonly #records: Records;
  readonly #lanes = new Lanes();
  /**
   * Digests by the number of the value's buffer. A loaded string is in the table's own sum until its whole value
   * changes.
   */
  #all = new Map<number, LongDigest>();
  /** True if another object may have the same map, which is then copied before a string changes. */
  #isShared = false;
  /** Digest of the value that is being changed; the value may come back in another buffer. */
  #changing: LongDigest | undefined;
  #isOwed = false;

  constructor(records: Records) {
    this.#records = records;
  }

  /**
   * Subtracts chunks [from, to) of a value, which are about to change or go. Returns false if the value's digest is not
   * kept here.
   */
  take(h: Handle, from: number, to: number): boolean {
    if (!this.#isLong(h)) return false;
    this.#unshare();
    const number = this.#records.external(h);
    const digest = this.#all.get(number);
    if (digest === undefined) return false;
    this.#all.delete(number);
    if (from > 0 || to < digestChunks(digest.length)) {
      this.#changing = digest;
      this.#count(digest, number, from, Math.min(to, digest.done), -1);
    }
    return true;
  }

  /**
   * Adds the same chunks after the change, or a whole new value. The key must have been digested last. Returns false if
   * the value does not belong here.
   */
  put(h: Handle, from: number, to: number): boolean {
    if (!this.#isLong(h)) return false;
    this.#unshare();
    const records = this.#records;
    const length = records.length(h);
    const number = records.external(h);
    const isEnd = to === digestChunks(length);
    const { keyLow, keyHigh } = records.digests;
    const digest =
      this.#changing ?? (from === 0 && isEnd ? { keyLow, keyHigh, length, done: 0, low: 0, high: 0 } : undefined);
    if (digest === undefined) return false;
    this.#changing = undefined;
    this.#all.set(number, digest);
    digest.length = length;
    if (isEnd) digest.done = Math.min(digest.done, from);
    else if (from <= digest.done) {
      this.#count(digest, number, from, to, 1);
      digest.done = Math.max(digest.done, to);
    }
    this.#isOwed = true;
    return true;
  }

  clear(): void {
    this.#all = new Map();
  }

  copyFrom(other: LongDigests): void {
    this.#all = other.#all;
    this.#isOwed = other.#isOwed;
    this.#changing = undefined;
    this.#isShared = other.#isShared = true;
  }

  #unshare(): void {
    if (this.#isShared) this.#all = new Map(Array.from(this.#all, ([number, digest]) => [number, { ...digest }]));
    this.#isShared = false;
  }

  get isOwed(): boolean {
    return this.#isOwed;
  }

  /** Computes up to `budget` chunks. Returns the budget left. */
  computeSome(budget: number): number {
    if (!this.#isOwed) return budget;
    let left = budget;
    for (const [number, digest] of this.#all) {
      const to = Math.min(digestChunks(digest.length), digest.done + left);
      left -= to - digest.done;
      this.#count(digest, number, digest.done, to, 1);
      digest.done = to;
      if (left === 0) return 0;
    }
    this.#isOwed = false;
    return left;
  }

  /** Adds all digests to the lanes; computes what is missing. */
  addTo(lanes: Lanes): void {
    this.computeSome(Infinity);
    for (const { low, high } of this.#all.values()) lanes.seed(lanes.low + low, lanes.high + high);
  }

  #isLong(h: Handle): boolean {
    return this.#records.isExternal(h) && this.#records.length(h) > BIG_BYTES;
  }

  #count(digest: LongDigest, number: number, from: number, to: number, sign: 1 | -1): void {
    const lanes = this.#lanes;
    const words = this.#records.memory.bigWords[number]!;
    for (let chunk = from; chunk < to; chunk++) {
      const bytes = Math.min(DIGEST_CHUNK_BYTES, digest.length - chunk * DIGEST_CHUNK_BYTES);
      seedForChunk(lanes, digest.keyLow, digest.keyHigh, chunk);
      lanes.bytes(words, (chunk * DIGEST_CHUNK_BYTES) >>> 2, bytes);
      lanes.close(bytes);
      digest.low = (digest.low + sign * lanes.low) | 0;
      digest.high = (digest.high + sign * lanes.high) | 0;
    }
  }
}
