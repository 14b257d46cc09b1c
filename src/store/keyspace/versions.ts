// Modification versions for WATCH: they tell which log record changed a key last. A version is
//   ((index mod 2^32) * 2^16 + record) * 2 + absent      < 2^49, compared for equality only
// An absent key has no record that could hold its version, so 4096 buckets by hash hold one each. A bucket changes when
// one of its keys is created, when a key that has, had or gets a deadline is changed, and when a key without a deadline
// is removed. A watched absent key that was created and removed thus has another version. Deleting a key that was
// already past its deadline when it was watched changes nothing, as in Redis. Keys of one bucket share its version,
// which can only abort a record needlessly, and does so on every node alike (src/engine/machine/watches.ts). FLUSHDB
// and SWAPDB leave the versions alone.
import { assert } from '../../base/assert.ts';
import { BATCH_RECORDS_MAX } from '../../base/limits.ts';

/** Number of buckets for absent keys. */
export const VERSION_BUCKETS = 4096;
const BUCKETS = VERSION_BUCKETS;
const RECORDS = 0x1_0000;
const ABSENT = 1;

assert(BATCH_RECORDS_MAX < RECORDS, 'the number of a record in its entry has 16 bits');

/**
 * Returns the version as a snapshot keeps it: all versions up to entry `settledIndex` become one. `nowIndex` is an
 * index at or after the version's own, by less than 2^32.
 */
export function settledVersion(version: number, nowIndex: number, settledIndex: number): number {
  const age = (nowIndex - Math.floor(version / (RECORDS * 2))) >>> 0;
  return age < nowIndex - settledIndex ? version : version % 2;
}

export const isAbsentVersion = (version: number): boolean => version % 2 === ABSENT;

export class Versions {
  /** Index of the log entry being applied, modulo 2^32, and the record's number in it. */
  index = 0;
  record = 0;
  readonly #buckets = new Float64Array(BUCKETS).fill(ABSENT);

  begin(index: number, record: number): void {
    assert(record >= 0 && record < RECORDS, () => `record number ${record} has 16 bits`);
    this.index = index >>> 0;
    this.record = record;
  }

  /**
   * Changes the version of absent keys with this hash: one of them may have been created, or will be absent with
   * another history than before.
   */
  stampAbsent(hash: number, database: number): void {
    this.#buckets[(hash ^ database) & (BUCKETS - 1)] = (this.index * RECORDS + this.record) * 2 + ABSENT;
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
