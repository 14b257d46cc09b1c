// Log of a stopped node, read without changing a byte: everything that is still readable, even if it is damaged.
//
// What must hold: entries are returned from the base on without a gap, each checked. The log ends at the first damage,
// and `damage` says so.
import { must } from '../../base/assert.ts';
import { ENTRY_BYTES_MAX, KiB } from '../../base/limits.ts';
import type { LogBase } from '../../base/log-base.ts';
import { effectiveEntry, REFUSALS, refusalsFrom, type PoisonRefusal } from '../../base/poison-refusals.ts';
import type { LogKeys } from './log-keys.ts';
import { readEntry, SegmentReader } from './segment-reader.ts';
import { inspectLog, type InspectedLog } from './wal-recovery.ts';

const READ_BYTES = 256 * KiB;

export class SurvivingLogFile {
  /** Directory of the log. */
  readonly place: string;
  readonly base: LogBase;
  readonly lastIndex: number;
  readonly lastTerm: number;
  /** Last entry that the node knew to be committed. */
  readonly commit: number;
  /** Description of a torn write at the end, which was never acknowledged. */
  readonly tornTail: string | undefined;
  /** Reason why the rest can't be read. */
  readonly damage: string | undefined;
  readonly #found: InspectedLog;
  readonly #reader: SegmentReader;
  readonly #refusals: readonly PoisonRefusal[];

  /** Throws OperationalError if nothing can be read. */
  constructor(place: string, keys: LogKeys) {
    const found = inspectLog(place, keys);
    this.#found = found;
    this.#reader = new SegmentReader(found.sealed, READ_BYTES);
    this.#refusals = refusalsFrom(found.values.get(REFUSALS));
    this.place = place;
    this.base = found.shape.base;
    this.lastIndex = found.shape.lastIndex;
    this.lastTerm = found.shape.lastTerm;
    this.commit = found.state.hardState.commit;
    this.tornTail = found.tornTail;
    this.damage = found.damage;
  }

  term(index: number): number | undefined {
    return this.#found.shape.term(index);
  }

  entry(index: number): Uint8Array {
    const entry = must(
      readEntry(this.#reader, this.#found.places.find(index), index, ENTRY_BYTES_MAX),
      () => `entry ${index} exceeds the maximum entry size`,
    );
    return effectiveEntry(entry, this.#refusals);
  }

  behind(index: number): number {
    return this.#found.shape.behind(index);
  }

  close(): void {
    this.#found.sealed.close();
  }
}
