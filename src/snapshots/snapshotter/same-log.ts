// Checks that the tailed log is the archive's. A cluster created anew under an old id, or whose nodes went back to
// earlier disks, has other entries at the same indexes. A snapshot of both would belong to no cluster, and nodes would
// cut their logs for it.
//
// What must hold: nothing is archived, published or deleted until the last archived entry was found in the log, with
// its term and log time. A log that was cut behind that entry cannot be compared, and is trusted.
import { must } from '../../base/assert.ts';
import { entryIndex, entryTerm, entryTimeMs } from '../../base/entry.ts';
import { OperationalError } from '../../base/errors.ts';
import type { FeedStatus, LogFeed } from '../../base/interfaces/log-feed.ts';
import type { ObjectStore } from '../../base/interfaces/object-store.ts';
import { type ArchivedSegment, damageOf } from '../archive/stored-segment.ts';
import { readSegmentHeader, ARCHIVE_HEADER_BYTES } from '../format/archive-segments.ts';
import type { LogPlace } from '../restore/replay.ts';

/** Time for which a log may end before the archive: a member that is merely behind has caught up by then. */
const SHORT_LOG_MS = 30_000;

/** Returns the place of the last archived entry, or the snapshot's if no segment follows. */
export async function lastPlace(
  store: ObjectStore,
  segments: readonly ArchivedSegment[],
  ofSnapshot: LogPlace,
): Promise<LogPlace> {
  const last = segments.at(-1);
  if (last === undefined) return ofSnapshot;
  try {
    const header = await readSegmentHeader(
      await store.get(last.key, { range: { from: 0, to: ARCHIVE_HEADER_BYTES } }),
      last.key,
    );
    return { index: header.lastIndex, term: header.lastTerm, timeMs: header.lastTimeMs };
  } catch (thrown) {
    throw damageOf(last.key, thrown);
  }
}

export class SameLog {
  /** Place of the last archived entry; its index is 0 if there is none. */
  readonly #last: LogPlace;
  #proven: boolean;
  /** Monotonic clock since when the log ends before that entry. */
  #shortSinceMs: number | undefined;

  constructor(last: LogPlace) {
    this.#last = last;
    this.#proven = last.index === 0;
  }

  get proven(): boolean {
    return this.#proven;
  }

  /**
   * Looks for the entry in the log; throws if another one has its index. Stays unproven if the feed ends first. `what`
   * begins the text.
   */
  async prove(feed: LogFeed, what: string): Promise<void> {
    if (this.#proven) return;
    try {
      for await (const { entries } of feed.entries(this.#last.index)) {
        this.#compare(must(entries[0]), what);
        this.#proven = true;
        return;
      }
    } catch (thrown) {
      if (!isCut(thrown)) throw thrown;
      // The log was cut for a snapshot that it has published itself: nothing is left to compare.
      this.#proven = true;
    }
  }

  #compare(entry: Uint8Array, what: string): void {
    const { index, term, timeMs } = this.#last;
    if (entryIndex(entry) === index && entryTerm(entry) === term && entryTimeMs(entry) === timeMs) return;
    throw new OperationalError(
      'SNAPSHOT',
      `${what} belongs to another log: entry ${index} has term ${term} and log time ${timeMs} there, but the ` +
        `nodes have term ${entryTerm(entry)} and log time ${entryTimeMs(entry)}. The cluster may have been ` +
        'recreated with the same id, or its nodes rolled back to an earlier state. Nothing is archived: give the ' +
        'new cluster its own object-store or cluster-id, or move the old folder away; holdfast restore can still ' +
        'read it',
    );
  }

  /** Returns a fault if the archive has been longer than the log for some time; else an empty text. */
  shortLog(status: FeedStatus | undefined, nowMs: number): string {
    const { index } = this.#last;
    if (this.#proven || status === undefined || status.commitIndex >= index) {
      this.#shortSinceMs = undefined;
      return '';
    }
    this.#shortSinceMs ??= nowMs;
    if (nowMs - this.#shortSinceMs < SHORT_LOG_MS) return '';
    return (
      `the archive ends at entry ${index}, but the log of ${status.nodeName} ends at ${status.commitIndex}: ` +
      'unless that node still waits for a snapshot or a leader, the archive belongs to another cluster with the same ' +
      'id, or the nodes were rolled back; nothing is archived'
    );
  }
}

export function isCut(thrown: unknown): boolean {
  return thrown instanceof OperationalError && thrown.code === 'LOG_CUT';
}
