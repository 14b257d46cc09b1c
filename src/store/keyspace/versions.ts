// Modification versions for WATCH: they tell which log record changed a key last. A version is
//   ((index mod 2^32) * 2^16 + record) * 2 + absent      < 2^49, compared for equality only
// An absent key has no record that could hold its version, so 4096 buckets by hash hold one each. A bucket changes when
// one of its keys is created, when a key that has, had or gets a deadline is changed, and when a key without a deadline
// is removed. A watched absent key that was created and removed thus has another version. Deleting a key that was
// already past its deadline when it was watched changes nothing, as in Redis. Keys of one bucket share its version,
// which can only abort a record needlessly, and does so on every node alike (src/engine/machine/watches.ts). FLUSHDB
// and SWAPDB leave the versions alone.
//
// The index wraps after 2^32 entries, which are ten days at 5,000 a second. That is safe for two reasons:
// - Only versions after the *horizon* are told apart: the last checkpoint, but at most `span` = 2^29 entries ago. All
//   older ones are *settled*, and count as one.
// - No key or bucket keeps a version that is older than 3 × span (version-sweep.ts). An EXEC relies on its versions
//   only if they were read after the horizon, so these are at most 4 × span old. The age of a version, its distance
//   from the present index modulo 8 × span, is therefore exact.
import { assert } from '../../base/assert.ts';
import { BATCH_RECORDS_MAX } from '../../base/limits.ts';

/** Number of buckets for absent keys. */
export const VERSION_BUCKETS = 4096;
const BUCKETS = VERSION_BUCKETS;
const RECORDS = 0x1_0000;
const ABSENT = 1;
/** Bits of the log index in a version. */
export const VERSION_BITS = 32;
/** Number of spans after which the index wraps. */
const SPANS = 8;

assert(BATCH_RECORDS_MAX < RECORDS, 'the number of a record in its entry has 16 bits');

export const isAbsentVersion = (version: number): boolean => version % 2 === ABSENT;

const indexOf = (version: number): number => Math.floor(version / (RECORDS * 2));

export class Versions {
  /** Index of the log entry being applied, modulo `period`, and the record's number in it. */
  index = 0;
  record = 0;
  /** Number of entries after which the index wraps. */
  readonly period: number;
  /** Age, in entries, at which a version is settled even without a checkpoint. */
  readonly span: number;
  /** Set by the journal: `stampAbsent` notes the versions that it replaces. */
  isNoting = false;
  /** Length of these notes, which are pairs of a bucket and its version. A record makes at most one for each bucket. */
  noted = 0;
  readonly #notes: number[] = [];
  readonly #mask: number;
  readonly #buckets = new Float64Array(BUCKETS).fill(ABSENT);

  /** `bits`: tests take a few, so that versions wrap often. */
  constructor(bits = VERSION_BITS) {
    this.period = (1 << (bits - 2)) * 4;
    this.span = this.period / SPANS;
    this.#mask = (this.period - 1) | 0;
    assert(bits <= VERSION_BITS && this.span >= 1, () => `a version has ${bits} bits of the index`);
  }

  begin(index: number, record: number): void {
    assert(record >= 0 && record < RECORDS, () => `record number ${record} has 16 bits`);
    this.index = this.wrapped(index);
    this.record = record;
  }

  /** Gives all buckets the version of this entry, and all keys that are stored before the next `begin`. */
  resetTo(index: number): void {
    this.begin(index, 0);
    this.#buckets.fill(this.ofRecord(this.index, 0) + ABSENT);
  }

  /** Returns the index modulo `period`. */
  wrapped(index: number): number {
    return (index & this.#mask) >>> 0;
  }

  /** Returns the last entry whose versions are settled at entry `nowIndex`. */
  horizon(nowIndex: number, checkpointIndex: number): number {
    return Math.max(checkpointIndex, nowIndex - this.span);
  }

  /**
   * Returns 0 or 1 for a settled version, by whether its key is absent, and any other version as it is. The first
   * record of an entry whose index wraps to 0 has these two versions as well, so it passes for settled.
   */
  settled(version: number, nowIndex: number, horizon: number): number {
    return this.wrapped(nowIndex - indexOf(version)) < nowIndex - horizon ? version : version % 2;
  }

  /** Returns whether a version with this index is older than any horizon from entry `nowIndex` on. */
  isStale(versionIndex: number, nowIndex: number): boolean {
    return this.wrapped(nowIndex - versionIndex) > this.span;
  }

  /** Returns the index that replaces a stale one: the newest that is settled for certain. */
  renewedIndex(nowIndex: number): number {
    return this.wrapped(nowIndex - this.span);
  }

  renewBuckets(nowIndex: number): void {
    const renewed = this.ofRecord(this.renewedIndex(nowIndex), 0) + ABSENT;
    for (let bucket = 0; bucket < BUCKETS; bucket++)
      if (this.isStale(indexOf(this.#buckets[bucket]!), nowIndex)) this.#buckets[bucket] = renewed;
  }

  /**
   * Changes the version of absent keys with this hash: one of them may have been created, or will be absent with
   * another history than before.
   */
  stampAbsent(hash: number, database: number): void {
    const bucket = (hash ^ database) & (BUCKETS - 1);
    const version = (this.index * RECORDS + this.record) * 2 + ABSENT;
    if (this.isNoting && this.#buckets[bucket] !== version) {
      this.#notes[this.noted++] = bucket;
      this.#notes[this.noted++] = this.#buckets[bucket]!;
    }
    this.#buckets[bucket] = version;
  }

  /** Gives the buckets the versions that they had when `noted` had this value. */
  undoTo(noted: number): void {
    for (; this.noted > noted; this.noted -= 2)
      this.#buckets[this.#notes[this.noted - 2]!] = this.#notes[this.noted - 1]!;
  }

  ofAbsent(hash: number, database: number): number {
    return this.#buckets[(hash ^ database) & (BUCKETS - 1)]!;
  }

  ofBucket(bucket: number): number {
    return this.#buckets[bucket]!;
  }

  setBucket(bucket: number, version: number): void {
    this.#buckets[bucket] = version;
  }

  ofRecord(index: number, record: number): number {
    return (index * RECORDS + record) * 2;
  }
}
