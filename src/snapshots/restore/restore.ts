// Restores a cluster's state after a given entry, or at a given time, from its object store: loads the newest snapshot
// before the target, and replays the archived log up to it.
//
// What must hold:
// - The result is exactly the log's prefix up to the target. For a time: every entry whose log time is not later.
// - An unreachable target gives an error that says how far the store reaches, never a nearby state. A time behind the
//   archive means its end, and the result says so.
// - Damaged snapshots and segments are passed over if others lead to the same state.
import { assert } from '../../base/assert.ts';
import type { BackupProtection } from '../../base/backup-policy.ts';
import { type ConfigurationAt, decodeConfiguration } from '../../base/configuration.ts';
import { entryIndex, entryKind } from '../../base/entry.ts';
import { OperationalError } from '../../base/errors.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import type { ObjectStore } from '../../base/interfaces/object-store.ts';
import type { Job } from '../../base/job.ts';
import type { Moment } from '../../base/moment.ts';
import { assignSetting, isReplicatedSettingValue, isSettingAt } from '../../base/replicated-settings.ts';
import type { JointBackup } from '../../commands/machine-part.ts';
import { dropParts } from '../../commands/parts/hidden.ts';
import type { ApplySink } from '../../engine/machine/apply-sink.ts';
import type { MachineDefinition } from '../../engine/machine/definition.ts';
import { digestText, type Machine, type MachineState } from '../../engine/machine/machine.ts';
import { type Catalog, hasManifest, readCatalog, type StoredSegment } from '../archive/catalog.ts';
import { DamagedSegment, damageOf } from '../archive/stored-segment.ts';
import { soundSnapshots, type SoundSnapshot, sourceOf } from '../archive/stored-snapshot.ts';
import { readSegmentHeader, ARCHIVE_HEADER_BYTES, type SegmentHeader } from '../format/archive-segments.ts';
import { decodeSidecar } from '../format/sidecar.ts';
import { awaited, finished } from './promised-jobs.ts';
import { ReplayReport } from './replay.ts';
import { type NextEntry, Replayer } from './replayer.ts';
import { putUsers, type RestoredUser } from './restored-users.ts';
import { emptyStart, originStart, type ReadSegment, segmentReader, type Start, storedStart } from './sources.ts';

/** Target behind everything in the archive. */
export const END: Moment = { kind: 'time', timeMs: Number.MAX_SAFE_INTEGER };

/** Observer of the entries that a restore applies. */
export interface ReplayObserver {
  /** First moment or entry to observe; undefined: everything within reach. */
  readonly from: Moment | undefined;
  /**
   * Returns the sink for a machine that is still before `from`. Called again with another machine if an object was
   * damaged.
   */
  begin(machine: Machine): ApplySink;
}

export interface RestorePlan {
  readonly target: Moment;
  /** Snapshot to load; undefined: replay from the first entry. */
  readonly snapshot: SoundSnapshot | undefined;
  /** Segments from the snapshot to the target. */
  readonly segments: readonly StoredSegment[];
  /** Index at which the archive ends, or has its first gap. */
  readonly reachesTo: number;
}

export interface RestoreEvents {
  /** Takes each plan before its data are read. Throwing ends the restore. */
  planned?(plan: RestorePlan): void;
  /** Reports bytes done, of the snapshot or of the segments. */
  progress(phase: 'loading' | 'replaying', done: number, total: number): void;
}

/** State from outside the store that a replay must begin with, such as a node's `restore/`. */
export interface Origin {
  readonly index: number;
  readonly load: Start['load'];
}

/** Says that the store's sound objects do not lead to the target. */
export class OutOfReach extends OperationalError {
  readonly fact: string;
  /** Last entry before the gap in the archive, if a gap is the reason. */
  readonly gapAfter: number | undefined;

  /** `advice` is for those who chose the target. */
  constructor(fact: string, advice: string, gapAfter?: number) {
    super('SNAPSHOT', `${fact}; ${advice}`);
    this.fact = fact;
    this.gapAfter = gapAfter;
  }
}

export interface Restored {
  readonly machine: Machine;
  readonly plan: RestorePlan;
  readonly digest: string;
  readonly entriesReplayed: number;
  /** First entry behind the target, if the archive has one. */
  readonly next: NextEntry | undefined;
  /** True if the target time is behind the last archived entry. */
  readonly endsEarly: boolean;
}

export interface RestoreOptions {
  readonly observer?: ReplayObserver | undefined;
  /** Judges the checkpoints; absent: one that does not match ends the restore. */
  readonly report?: ReplayReport;
}

export class Restore {
  readonly report: ReplayReport;
  readonly #store: ObjectStore;
  readonly #clusterId: string;
  readonly #definition: MachineDefinition;
  readonly #replayer: Replayer;
  readonly #read: ReadSegment;
  readonly #observer: ReplayObserver | undefined;
  readonly #timeText: (ms: number) => string;
  /** Last listing of the backup. Its manifests need not be fetched again. */
  catalog: Catalog | undefined;

  /** `timeText`: formats a log time for people. */
  constructor(
    store: ObjectStore,
    clusterId: string,
    definition: MachineDefinition,
    logger: Logger,
    timeText: (ms: number) => string,
    { observer, report = new ReplayReport(logger) }: RestoreOptions = {},
  ) {
    this.report = report;
    this.#timeText = timeText;
    this.#observer = observer;
    this.#store = store;
    this.#clusterId = clusterId;
    this.#definition = definition;
    this.#replayer = new Replayer(logger, { report });
    this.#read = segmentReader(store, clusterId);
  }

  async #readCatalog(): Promise<Catalog> {
    this.catalog = await readCatalog(this.#store, this.#clusterId, { known: this.catalog?.snapshots ?? [] });
    return this.catalog;
  }

  async plan(target: Moment, origin?: Origin): Promise<RestorePlan> {
    const catalog = await this.#readCatalog();
    return finished(this.#replayer.despiteDamage(() => awaited(this.#plan(catalog, target, origin))));
  }

  /** Returns true once the store has everything up to the target, or up to the entry `lastIndex`. */
  async hasArchived(target: Moment, lastIndex: number): Promise<boolean> {
    const catalog = await this.#readCatalog();
    const [snapshot] = soundSnapshots(catalog);
    const end = catalog.segments.reduce((last, one) => Math.max(last, one.lastIndex), snapshot?.index ?? 0);
    if (end >= lastIndex) return true;
    if (target.kind === 'index') return end >= target.index;
    if (snapshot !== undefined && snapshot.manifest.timeMs > target.timeMs) return true;
    try {
      return await this.#hasEntryBehind(catalog.segments, target.timeMs);
    } catch (thrown) {
      // The plan decides whether it needs a damaged segment.
      if (thrown instanceof DamagedSegment) return true;
      throw thrown;
    }
  }

  async run(target: Moment, events: RestoreEvents, origin?: Origin): Promise<Restored> {
    const catalog = await this.#readCatalog();
    const observer = this.#observer;
    const planned = async (): Promise<RestorePlan & { readonly start: Start }> => {
      const plan = await this.#plan(catalog, target, origin);
      events.planned?.(plan);
      return { ...plan, start: this.#startOf(plan, origin, events) };
    };
    const { machine, route, entries, next } = await finished(
      this.#replayer.follow(() => awaited(planned()), {
        target,
        read: this.#read,
        observe: observer && ((each) => observer.begin(each)),
        onBytes: (done, total) => events.progress('replaying', done, total),
      }),
    );
    if (!machine.bootstrapped)
      throw new OutOfReach("that point is before the start of the cluster's log", 'choose a later one');
    const endsEarly = target.kind === 'time' && next === undefined;
    return { machine, plan: route, digest: digestText(machine.digest()), entriesReplayed: entries, next, endsEarly };
  }

  #startOf({ snapshot }: RestorePlan, origin: Origin | undefined, events: RestoreEvents): Start {
    if (snapshot === undefined) return origin === undefined ? emptyStart(this.#definition) : originStart(origin.load);
    if (origin !== undefined) return { kind: 'stored', name: snapshot.folder, load: origin.load };
    return storedStart(this.#store, snapshot, this.#definition, (done, total) =>
      events.progress('loading', done, total),
    );
  }

  /**
   * Returns the members at the end of the archive, not at the target: a cluster that goes back in time keeps today's
   * machines. undefined: the members never changed, and the log names none.
   */
  async members(restored: Machine): Promise<ConfigurationAt | undefined> {
    const catalog = await this.#readCatalog();
    const newest = (await this.#newestState(catalog, restored.appliedIndex)) ?? {
      index: restored.appliedIndex,
      configuration: restored.configuration,
    };
    const last = await finished(this.#replayer.despiteDamage(() => this.#lastConfiguration(catalog, newest.index)));
    return last ?? newest.configuration;
  }

  /** Returns the state in the sidecar of the newest readable snapshot behind this entry. */
  async #newestState(
    catalog: Catalog,
    afterIndex: number,
  ): Promise<Pick<MachineState, 'index' | 'configuration'> | undefined> {
    for (const { manifest, folder } of this.#replayer.snapshots(catalog)) {
      if (manifest.index <= afterIndex) continue;
      try {
        return decodeSidecar(await sourceOf(this.#store, manifest).sidecar()).state;
      } catch (thrown) {
        this.#replayer.passOver({ kind: 'stored', name: folder }, thrown);
      }
    }
    return undefined;
  }

  *#lastConfiguration(catalog: Catalog, afterIndex: number): Job<ConfigurationAt | undefined> {
    let last: ConfigurationAt | undefined;
    for (const segment of this.#replayer.chain(catalog, afterIndex).segments) {
      try {
        yield* this.#read(segment, (entry) => {
          const configuration = decodeConfiguration(entryKind(entry), entry);
          if (configuration !== undefined && entryIndex(entry) > afterIndex)
            last = { index: entryIndex(entry), configuration };
          return true;
        });
      } catch (thrown) {
        throw damageOf(segment.key, thrown);
      }
    }
    return last;
  }

  /** Throws DamagedSegment if it needs a header that is damaged. */
  async #plan(catalog: Catalog, target: Moment, origin: Origin | undefined): Promise<RestorePlan> {
    const start = startOf(target, this.#observer);
    const fitsOrigin = ({ index }: SoundSnapshot): boolean => origin === undefined || index === origin.index;
    const { snapshot, lastIndex, ...chain } = this.#replayer.choose(catalog, {
      originIndex: origin?.index ?? 0,
      isAllowed: (one) => fitsOrigin(one) && isAtOrBefore(one.manifest, start ?? target),
      wantsOldest: start === undefined,
    });
    if (snapshot === undefined && lastIndex === 0)
      throw this.#outOfReach(catalog, start ?? target, this.#replayer.snapshots(catalog).findLast(fitsOrigin));
    // Any object of a later entry, even a damaged one, shows that the log continued.
    const isCutShort = [
      ...catalog.segments.map((one) => one.lastIndex),
      ...catalog.snapshots.map(({ index }) => index),
    ].some((index) => index > lastIndex);
    if (target.kind === 'index' && lastIndex < target.index) {
      throw new OutOfReach(
        `${this.#what} ends at entry ${lastIndex}${isCutShort ? ', after which entries are missing' : ''}, ` +
          `before ${target.index}`,
        'choose an earlier entry',
        isCutShort ? lastIndex : undefined,
      );
    }
    if (target.kind === 'time' && isCutShort && !(await this.#hasEntryBehind(chain.segments, target.timeMs))) {
      throw new OutOfReach(
        `${this.#what} has a gap after entry ${lastIndex}: that time may be inside the gap`,
        `choose an earlier time, or entry ${lastIndex}`,
        lastIndex,
      );
    }
    const last = target.kind === 'index' ? target.index : await this.#lastSegmentIndex(chain.segments, target.timeMs);
    return {
      target,
      snapshot,
      segments: chain.segments.filter(({ firstIndex }) => firstIndex <= last),
      reachesTo: lastIndex,
    };
  }

  get #what(): string {
    return `the backup in ${this.#store.location} of cluster ${this.#clusterId}`;
  }

  #outOfReach({ snapshots }: Catalog, target: Moment, oldest: SoundSnapshot | undefined): OutOfReach {
    const unreadable = snapshots.filter((one) => hasManifest(one) && one.manifest === undefined);
    const newest = unreadable.at(-1);
    const why =
      newest === undefined
        ? ''
        : `; ${unreadable.length} snapshots there cannot be used, the newest because: ${newest.fault ?? ''}`;
    if (oldest === undefined)
      return new OutOfReach(
        `${this.#what} has no usable snapshot and no log from the beginning`,
        `check --store, --cluster and --key-file${why}`,
      );
    const { index, timeMs } = oldest.manifest;
    const wanted = target.kind === 'index' ? `entry ${target.index}` : this.#timeText(target.timeMs);
    return new OutOfReach(
      `${this.#what} begins at entry ${index} of ${this.#timeText(timeMs)}, after ${wanted}`,
      `choose a later one${why}`,
    );
  }

  /** Returns true if the chain continues behind this time, and so is complete up to it. */
  async #hasEntryBehind(segments: readonly StoredSegment[], timeMs: number): Promise<boolean> {
    const last = segments.at(-1);
    return last !== undefined && (await this.#header(last)).lastTimeMs > timeMs;
  }

  /** Returns an index in the last segment to read for this time. */
  async #lastSegmentIndex(segments: readonly StoredSegment[], timeMs: number): Promise<number> {
    let low = 0;
    let high = segments.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const segment = segments[middle];
      assert(segment !== undefined, 'the segment must be in the chain');
      if ((await this.#header(segment)).firstTimeMs <= timeMs) low = middle + 1;
      else high = middle;
    }
    // Include the next segment: it begins after the time, and shows which entry comes next.
    return segments[low]?.firstIndex ?? segments.at(-1)?.lastIndex ?? 0;
  }

  async #header({ key }: StoredSegment): Promise<SegmentHeader> {
    try {
      return await readSegmentHeader(await this.#store.get(key, { range: { from: 0, to: ARCHIVE_HEADER_BYTES } }), key);
    } catch (thrown) {
      throw damageOf(key, thrown);
    }
  }
}

/** Returns the latest state from which a machine may start; undefined: the earliest possible. */
export function startOf(target: Moment | undefined, observer: ReplayObserver | undefined): Moment | undefined {
  if (observer === undefined) return target;
  const { from } = observer;
  // Entries of that very moment must still be ahead of the machine.
  return from?.kind === 'index'
    ? { kind: 'index', index: from.index - 1 }
    : from && { kind: 'time', timeMs: from.timeMs - 1 };
}

export const isAtOrBefore = ({ index, timeMs }: Pick<MachineState, 'index' | 'timeMs'>, target: Moment): boolean =>
  target.kind === 'index' ? index <= target.index : timeMs <= target.timeMs;

/** Differences between a new cluster and the restored moment. */
export interface LaterDecisions {
  /** Later settings that protect the backup more than the restored machine's do. */
  readonly protection: BackupProtection;
  readonly users: readonly RestoredUser[];
}

/**
 * Prepares a restored machine for a new cluster, whose members are in restore.json. If its version lacks the settings
 * of `protection`, the members bring them into their joint decision (src/server/config/joint-settings.ts).
 */
export function beginNewCluster(
  machine: Machine,
  backup?: JointBackup,
  { protection, users }: LaterDecisions = { protection: {}, users: [] },
): void {
  putUsers(machine, users);
  const { settings, version } = machine;
  for (const [name, value] of Object.entries(protection))
    if (isSettingAt(version, name) && isReplicatedSettingValue(version, name, value))
      assignSetting(settings, name, value);
  for (const part of machine.parts.all) part.beginCluster?.(backup);
  machine.configuration = undefined;
  machine.endTransfer();
  dropParts(machine.keyspace, () => true);
}
