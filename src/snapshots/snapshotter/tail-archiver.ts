// Archives the end of the log for a clean stop, in the place of a snapshotter that has stopped its other work. It loads
// no snapshot and waits for no turn, so it works alike whether that snapshotter worked, idled or was still starting.
//
// What must hold:
// - `restorableIndex` never names an entry that a restore from the store alone would lack.
// - An archived entry counts only once it, or a later one, was found in this log (same-log.ts). Nothing is added to the
//   archive until its last entry was found there.
// - Other snapshotters may store the same entries meanwhile, which does no harm: segments may overlap.
import { must } from '../../base/assert.ts';
import { entryIndex, entryTerm, entryTimeMs } from '../../base/entry.ts';
import { errorText, OperationalError } from '../../base/errors.ts';
import type { LogFeed } from '../../base/interfaces/log-feed.ts';
import { STOP_REPORT_MS, type SnapshotterProgress } from '../../base/interfaces/publisher.ts';
import { readRecentCatalog } from '../archive/catalog-ends.ts';
import { readCatalog, segmentChain } from '../archive/catalog.ts';
import { DamagedSegment } from '../archive/stored-segment.ts';
import { soundSnapshots } from '../archive/stored-snapshot.ts';
import type { LogPlace } from '../restore/replay.ts';
import { Archiver } from './archiver.ts';
import { ChangeSignal, Retries } from './change-signal.ts';
import { isCut, lastPlace, SameLog } from './same-log.ts';
import type { SnapshotterOptions } from './snapshotter-options.ts';

/** Longest pause before a failing store is asked again. A stop has only seconds. */
const PAUSE_MS_MAX = 500;
/** Longest wait for a member to name its commit index. All members may have stopped already. */
const ASK_MS_MAX = 1500;
const BEFORE_LOG: LogPlace = { index: 0, term: 0, timeMs: 0 };

/** Work that a stopped snapshotter hands over. */
export interface UnfinishedWork {
  readonly progress: SnapshotterProgress;
  /** Entries that it has received and not stored. No member may be left to send them again. */
  readonly entries: readonly Uint8Array[];
  /** See RunMemory. */
  readonly damaged: Set<string>;
  readonly publishedIndex: number;
}

export interface TailState {
  /** See SnapshotterProgress. */
  readonly restorableIndex: number;
  /** True while a stopping node without a snapshotter of its own relies on this one. */
  readonly isAwaited: boolean;
  /** Reason why the archive does not grow, or empty. */
  readonly fault: string;
  /** True if that fault cannot pass, so that waiting is of no use. */
  readonly hasFailed: boolean;
}

export class TailArchiver {
  readonly #options: SnapshotterOptions;
  readonly #work: UnfinishedWork;
  readonly #signal: ChangeSignal;
  /** Present attempt: it ends if the archive turns out to be damaged, or to end before the log begins. */
  #attempt: { readonly signal: ChangeSignal; readonly retries: Retries; readonly feed: LogFeed } | undefined;
  /** Archiver of that attempt, once the archive is known to be of this log. */
  #archiver: Archiver | undefined;
  /** Last archived entry that was found in the log, while the end of the archive was not. */
  #provenIndex = 0;
  #wantedIndex = 0;
  #isAwaited = false;
  #failure = '';

  constructor(options: SnapshotterOptions, work: UnfinishedWork) {
    this.#options = options;
    this.#work = work;
    this.#signal = new ChangeSignal(options.clock);
  }

  get state(): TailState {
    return {
      restorableIndex: Math.max(
        this.#work.progress.restorableIndex ?? 0,
        this.#archiver?.lastIndex ?? this.#provenIndex,
      ),
      isAwaited: this.#isAwaited,
      fault: this.#failure || (this.#attempt?.retries.fault ?? ''),
      hasFailed: this.#failure !== '',
    };
  }

  /** Stores the entries up to this committed one at once. */
  want(index: number): void {
    this.#wantedIndex = Math.max(this.#wantedIndex, index);
    this.#archiver?.flush(index);
  }

  /** Returns the commit index of a member, or the last one that was known if no member answers. Waits if none was known. */
  async askCommitIndex(): Promise<number> {
    const { commitIndex: known } = this.#work.progress;
    const feed = this.#options.openFeed();
    const timer = known === 0 ? undefined : this.#options.clock.after(ASK_MS_MAX, () => feed.close());
    try {
      for await (const { commitIndex } of feed.entries(Math.max(1, known))) return commitIndex;
      return known;
    } catch (thrown) {
      if (!(thrown instanceof OperationalError)) throw thrown;
      // A member whose log is cut has named its commit index all the same.
      return Math.max(known, feed.status()?.commitIndex ?? 0);
    } finally {
      timer?.cancel();
      feed.close();
    }
  }

  /** Archives and reports until `stop`. Calls `onReport` each time that the nodes were asked for their orders. */
  async run(onReport: (state: TailState) => void): Promise<void> {
    try {
      await Promise.all([this.#archive(), this.#report(onReport)]);
    } catch (thrown) {
      if (!this.#signal.stopped) throw thrown;
    }
  }

  stop(): void {
    this.#signal.stop();
    this.#endAttempt();
  }

  #endAttempt(): void {
    this.#attempt?.signal.stop();
    this.#attempt?.feed.close();
  }

  /** Reports as idle, so that another snapshotter takes over, and follows the orders of nodes that stop. */
  async #report(onReport: (state: TailState) => void): Promise<never> {
    for (;;) {
      const { restorableIndex, fault: error, hasFailed } = this.state;
      const last = this.#archiver?.last;
      const progress: SnapshotterProgress = {
        ...this.#work.progress,
        ...(last && { segmentIndex: last.firstIndex, archivedIndex: last.lastIndex }),
        state: 'idle',
        bytesDone: 0,
        bytesTotal: 0,
        checkpointBehind: 0,
        fault: error,
        restorableIndex,
        // Nodes must neither wait for an archive that has failed, nor take its end for restorable.
        ...(hasFailed && { restorableIndex: undefined, segmentIndex: 0 }),
      };
      const orders = await this.#options.publisher.report(progress).catch((thrown: unknown) => {
        if (!(thrown instanceof OperationalError)) throw thrown;
      });
      this.#isAwaited = orders?.archiveIndex !== undefined;
      this.want(orders?.archiveIndex ?? 0);
      onReport(this.state);
      await this.#signal.sleep(STOP_REPORT_MS);
    }
  }

  async #archive(): Promise<void> {
    const { clock, logger, openFeed, store } = this.#options;
    const { damaged } = this.#work;
    for (let isFirst = true; ; isFirst = false) {
      this.#signal.check();
      const signal = new ChangeSignal(clock);
      this.#attempt = { signal, retries: new Retries(signal, logger, PAUSE_MS_MAX), feed: openFeed() };
      try {
        return await this.#continueArchive(isFirst);
      } catch (thrown) {
        if (!(thrown instanceof OperationalError)) throw thrown;
        if (thrown instanceof DamagedSegment && !damaged.has(thrown.key)) damaged.add(thrown.key);
        // Another snapshotter may have archived, published and cut the log since the listing.
        else if (!isCut(thrown) || !isFirst) {
          this.#failure = isCut(thrown)
            ? `${store.location} has no snapshot yet that the nodes' log continues; start the cluster again, and run SAVE`
            : errorText(thrown);
          return;
        }
      } finally {
        this.#endAttempt();
      }
    }
  }

  /** Finds the end of the archive and stores the log behind it. Only the first attempt lists just the newest objects. */
  async #continueArchive(isFirst: boolean): Promise<void> {
    const { store, clusterId, logger, policy, rules } = this.#options;
    const { damaged, publishedIndex, entries: held } = this.#work;
    const { signal, retries, feed } = must(this.#attempt);
    const catalog = await retries.run('listing the object store', () =>
      isFirst ? readRecentCatalog(store, clusterId, publishedIndex) : readCatalog(store, clusterId),
    );
    const snapshot = soundSnapshots(catalog)[0]?.manifest ?? BEFORE_LOG;
    const sound = catalog.segments.filter(({ key }) => !damaged.has(key));
    const { segments } = segmentChain(sound, snapshot.index);
    const intervalMs = rules.archiveIntervalMs;
    const archiver = new Archiver(
      { clusterId, store, signal, retries, logger, intervalMs, damaged, policy },
      segments,
      snapshot.index,
    );
    // A snapshotter that has archived some of this log has compared the two.
    for (let isProven = (this.#work.progress.restorableIndex ?? 0) > 0; !isProven;) {
      const place =
        (await this.#placeWithin(archiver, snapshot)) ??
        (await retries.run('finding the end of the archive', () => lastPlace(store, segments, snapshot)));
      await new SameLog(place).prove(feed, `the backup in ${store.location} of cluster ${clusterId}`);
      signal.check();
      this.#provenIndex = place.index;
      isProven = place.index >= archiver.lastIndex;
      // The two logs may part behind that entry, so a later write needs a proof of its own.
      while (!isProven && this.#wantedIndex <= place.index) await signal.sleep(STOP_REPORT_MS);
    }
    this.#archiver = archiver;
    archiver.flush(this.#wantedIndex);
    const pump = async (): Promise<void> => {
      const next = held.findIndex((entry) => entryIndex(entry) === archiver.receivedIndex + 1);
      if (next >= 0) await archiver.add(held.slice(next));
      archiver.flush(archiver.receivedIndex);
      for await (const { entries } of feed.entries(archiver.receivedIndex + 1)) await archiver.add(entries);
    };
    await Promise.race([archiver.run(), pump()]);
  }

  /**
   * Returns the archived entry to compare with the log if the archive goes beyond the wanted entry. Its last one would
   * not do: another node may have archived more than the members that still run know to be committed.
   */
  async #placeWithin(archiver: Archiver, snapshot: LogPlace): Promise<LogPlace | undefined> {
    const index = this.#wantedIndex;
    if (index === 0 || index >= archiver.lastIndex) return undefined;
    if (index <= snapshot.index) return snapshot;
    for await (const entry of archiver.read(index))
      return { index, term: entryTerm(entry), timeMs: entryTimeMs(entry) };
    return undefined;
  }
}
