// Places of the log's entries on disk. Owns the offsets, four bytes for each entry; wal-log.ts owns the segments.
// What must hold: runs rise in index without gaps, and each lies in one segment.
import { must } from '../../base/assert.ts';
import { rangeAt } from '../../base/ranges.ts';
import type { Segment } from './wal-segment.ts';

/** Entries [from, from + count), all in `segment`. */
interface Run {
  readonly segment: Segment;
  readonly from: number;
  count: number;
  /** Offsets in the segment. They never wrap: a segment ends one append after LOG_SEGMENT_BYTES, far below 4 GiB. */
  offsets: Uint32Array;
}

export interface EntryPlace {
  readonly segment: Segment;
  readonly offset: number;
}

const RUN_ENTRIES_MIN = 64;

export class EntryPlaces {
  #runs: Run[] = [];

  /** Records the place of the entry at `index`. It follows the others, or replaces all from there on. */
  add(index: number, segment: Segment, offset: number): void {
    let run = this.#runs.at(-1);
    if (run !== undefined && index < run.from + run.count) {
      this.#truncate(index);
      run = this.#runs.at(-1);
    }
    if (run === undefined || run.segment !== segment || index !== run.from + run.count) {
      run = { segment, from: index, count: 0, offsets: new Uint32Array(RUN_ENTRIES_MIN) };
      this.#runs.push(run);
    }
    if (run.count === run.offsets.length) {
      const grown = new Uint32Array(2 * run.count);
      grown.set(run.offsets);
      run.offsets = grown;
    }
    run.offsets[run.count++] = offset;
  }

  clear(): void {
    this.#runs = [];
  }

  find(index: number): EntryPlace {
    const run = must(rangeAt(this.#runs, index), () => `the position of entry ${index} is unknown`);
    const offset = index < run.from + run.count ? run.offsets[index - run.from] : undefined;
    return { segment: run.segment, offset: must(offset, () => `the position of entry ${index} is unknown`) };
  }

  /** Returns the last index in `segment`, or undefined without entries. */
  lastIn(segment: Segment): number | undefined {
    const run = this.#runs.findLast((one) => one.segment === segment);
    return run === undefined ? undefined : run.from + run.count - 1;
  }

  /** Forgets the entries in `segment`, the oldest. */
  drop(segment: Segment): void {
    this.#runs = this.#runs.filter((run) => run.segment !== segment);
  }

  #truncate(index: number): void {
    for (let last = this.#runs.at(-1); last !== undefined && last.from + last.count > index; last = this.#runs.at(-1)) {
      if (last.from < index) {
        last.count = index - last.from;
        return;
      }
      this.#runs.pop();
    }
  }
}
