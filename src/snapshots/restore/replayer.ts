// Chooses the state that a replay begins with, falls back to another if that is damaged, and applies the log to it.
// Restores, rebuilds and `snapshot verify` all do so here; the replay of older changes brings its own list of states.
// Written as jobs, so that the simulation runs it.
//
// What must hold:
// - A snapshot or segment that was found damaged is never chosen again, so every fallback ends.
// - Nothing is applied after a checkpoint that does not match, unless the report ignores checkpoints.
// - One machine is in memory at a time.
import { entryIndex, entryTimeMs } from '../../base/entry.ts';
import { errorText } from '../../base/errors.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import type { Job } from '../../base/job.ts';
import type { Moment } from '../../base/moment.ts';
import type { ApplySink } from '../../engine/machine/apply-sink.ts';
import type { Machine } from '../../engine/machine/machine.ts';
import { type Catalog, type SegmentChain, segmentChain, type StoredSegment } from '../archive/catalog.ts';
import { DamagedSegment, damageOf } from '../archive/stored-segment.ts';
import { isSnapshotError, type SoundSnapshot, soundSnapshots } from '../archive/stored-snapshot.ts';
import { applyEntry, ReplayReport, upkeep } from './replay.ts';
import type { ReadSegment, Start } from './sources.ts';

/** Number of entries between two rounds of upkeep, and reports of progress. */
const SLICE_ENTRIES = 200;

export function isBehindTarget(entry: Uint8Array, target: Moment): boolean {
  return target.kind === 'index' ? entryIndex(entry) > target.index : entryTimeMs(entry) > target.timeMs;
}

/** Returns whether a snapshot's file is damaged or missing. The disk's error may be the cause of another. */
const isLostFile = (thrown: unknown): boolean =>
  isSnapshotError(thrown) ||
  (thrown instanceof Error && ((thrown as NodeJS.ErrnoException).code === 'ENOENT' || isLostFile(thrown.cause)));

/** First entry behind a target. */
export interface NextEntry {
  readonly index: number;
  readonly timeMs: number;
}

export interface Choice {
  /** Index of the state from outside the store that is used if no snapshot is; 0: the empty state. */
  readonly originIndex: number;
  readonly isAllowed: (snapshot: SoundSnapshot) => boolean;
  /** Chooses the oldest snapshot instead of the newest, and none if the archive has the log's first entry. */
  readonly wantsOldest?: boolean;
}

/** State to begin with, and the segments that lead from it to the target. */
export interface Route {
  readonly start: Start;
  readonly segments: readonly StoredSegment[];
}

export interface Replaying {
  readonly target: Moment;
  readonly read: ReadSegment;
  /** True if no entry behind a target's index is read, so that damage there does not count. */
  readonly endsAtTarget?: boolean;
  /** Returns the sink for the entries that are about to be applied to this machine. */
  readonly observe?: ((machine: Machine) => ApplySink) | undefined;
  /** Called now and then with the bytes of the segments that were read, and those of all. */
  readonly onBytes?: (bytes: number, total: number) => void;
}

export interface Replayed<Taken extends Route> {
  readonly machine: Machine;
  readonly route: Taken;
  readonly entries: number;
  readonly next: NextEntry | undefined;
}

export class Replayer {
  /** Reasons by the names of damaged starts and the keys of damaged segments. */
  readonly damage = new Map<string, string>();
  readonly report: ReplayReport;
  readonly #logger: Logger;
  readonly #waitsForDisk: boolean;

  /** `waitsForDisk`: the caller can try again, so a snapshot on this disk is passed over only if it is lost for good. */
  constructor(logger: Logger, { waitsForDisk = false, report = new ReplayReport(logger) } = {}) {
    this.#waitsForDisk = waitsForDisk;
    this.#logger = logger;
    this.report = report;
  }

  /** Returns the snapshots that are not known to be damaged, newest first. */
  snapshots(catalog: Catalog): SoundSnapshot[] {
    return soundSnapshots(catalog).filter(({ folder }) => !this.damage.has(folder));
  }

  /** Returns the segments that continue this entry, without those that are known to be damaged. */
  chain(catalog: Catalog, afterIndex: number): SegmentChain {
    return segmentChain(this.#segments(catalog), afterIndex);
  }

  #segments({ segments }: Catalog): StoredSegment[] {
    return segments.filter(({ key }) => !this.damage.has(key));
  }

  /** Returns the snapshot to begin with, or none for the origin, and the archive from there on. */
  choose(
    catalog: Catalog,
    { originIndex, isAllowed, wantsOldest = false }: Choice,
  ): SegmentChain & { readonly snapshot: SoundSnapshot | undefined } {
    const allowed = this.snapshots(catalog).filter(isAllowed);
    const oldest = (): SoundSnapshot | undefined =>
      this.#segments(catalog).some(({ firstIndex }) => firstIndex === 1) ? undefined : allowed.at(-1);
    const snapshot = wantsOldest ? oldest() : allowed[0];
    return { snapshot, ...this.chain(catalog, snapshot?.index ?? originIndex) };
  }

  /** Follows the route that `plan` returns. Plans again whenever that leads to a damaged snapshot or segment. */
  *follow<Taken extends Route>(plan: () => Job<Taken>, replaying: Replaying): Job<Replayed<Taken>> {
    for (;;) {
      const replayed = yield* this.despiteDamage(() => this.#followOnce(plan, replaying));
      if (replayed !== undefined) return replayed;
    }
  }

  /** Returns undefined if the start is damaged. */
  *#followOnce<Taken extends Route>(plan: () => Job<Taken>, replaying: Replaying): Job<Replayed<Taken> | undefined> {
    const route = yield* plan();
    const machine = yield* this.load([route.start]);
    if (machine === undefined) return undefined;
    const from = machine.appliedIndex;
    try {
      const next = yield* this.replay(machine, route.segments, replaying);
      return { machine, route, entries: machine.appliedIndex - from, next };
    } catch (thrown) {
      machine.abandon();
      throw thrown;
    }
  }

  /** Repeats a job, each time without the segment that it has found damaged. */
  *despiteDamage<Result>(attempt: () => Job<Result>): Job<Result> {
    for (;;) {
      try {
        return yield* attempt();
      } catch (thrown) {
        if (!(thrown instanceof DamagedSegment)) throw thrown;
        const { key, message } = thrown;
        this.#logger.warn({ segment: key, reason: message }, 'an archived segment is damaged: trying without it');
        this.damage.set(key, message);
      }
    }
  }

  /** Loads the first of the starts that is sound, and whose state is wanted. undefined: none is. */
  *load(starts: Iterable<Start>, isWanted: (machine: Machine) => boolean = () => true): Job<Machine | undefined> {
    for (const start of starts) {
      this.report.reset();
      try {
        const machine = yield* start.load(this.report);
        if (isWanted(machine)) return machine;
        machine.abandon();
      } catch (thrown) {
        this.passOver(start, thrown);
      }
    }
    return undefined;
  }

  /** Notes that a start is damaged. Throws the error if it has another cause, such as a store that is away. */
  passOver({ kind, name }: Pick<Start, 'kind' | 'name'>, thrown: unknown): void {
    const isTransient = kind === 'stored' ? !isSnapshotError(thrown) : this.#waitsForDisk && !isLostFile(thrown);
    if (kind === 'origin' || isTransient) throw thrown;
    const reason = errorText(thrown);
    this.damage.set(name, reason);
    if (kind === 'stored')
      this.#logger.warn(
        { folder: name, reason },
        'a snapshot in the object store cannot be loaded: trying an older one',
      );
    else this.#logger.error({ snapshot: name, reason }, 'a snapshot on this disk cannot be read: it is ignored');
  }

  /**
   * Applies segments up to the target, and returns the first entry behind it. Throws DamagedSegment if one is damaged
   * or does not continue the machine's log.
   */
  *replay(machine: Machine, segments: readonly StoredSegment[], replaying: Replaying): Job<NextEntry | undefined> {
    const { target, read, endsAtTarget = false, observe, onBytes } = replaying;
    const total = segments.reduce((sum, { storedBytes }) => sum + storedBytes, 0);
    const sink = observe?.(machine);
    let next: NextEntry | undefined;
    let bytes = 0;
    const isOver = (): boolean =>
      next !== undefined || (endsAtTarget && target.kind === 'index' && machine.appliedIndex >= target.index);
    for (const segment of segments) {
      if (isOver()) break;
      try {
        yield* read(segment, (entry) => {
          bytes += entry.length;
          if (entryIndex(entry) <= machine.appliedIndex) return true;
          if (isBehindTarget(entry, target)) next = { index: entryIndex(entry), timeMs: entryTimeMs(entry) };
          else if (this.apply(machine, entry, segment.key, sink)) onBytes?.(bytes, total);
          return !isOver();
        });
      } catch (thrown) {
        throw damageOf(segment.key, thrown);
      }
      onBytes?.(bytes, total);
    }
    return next;
  }

  /** Applies the next entry. Returns true after each slice of entries. `where` begins the text of an error. */
  apply(machine: Machine, entry: Uint8Array, where: string, sink?: ApplySink): boolean {
    applyEntry(machine, entry, where, sink);
    this.report.check();
    if (machine.appliedIndex % SLICE_ENTRIES !== 0) return false;
    upkeep(machine);
    return true;
  }
}
