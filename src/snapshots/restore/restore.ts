// Restores a cluster's state after a given entry, or at a given time, from its object store: loads the newest snapshot
// before the target, and replays the archived log up to it.
//
// What must hold:
// - The result is exactly the log's prefix up to the target. For a time: every entry whose log time is not later.
// - An unreachable target gives an error that says how far the store reaches, never a nearby state. A time behind the
//   archive means its end, and the result says so.
// - Damaged snapshots and segments are passed over if others lead to the same state.
import { assert } from '../../base/assert.ts';
import { type ConfigurationAt, decodeConfiguration } from '../../base/configuration.ts';
import { entryIndex, entryKind, entryTimeMs } from '../../base/entry.ts';
import { OperationalError } from '../../base/errors.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import type { ObjectStore } from '../../base/interfaces/object-store.ts';
import type { JointBackup } from '../../commands/machine-part.ts';
import { dropParts } from '../../commands/parts/hidden.ts';
import type { ApplySink } from '../../engine/machine/apply-sink.ts';
import { digestText, Machine, type MachineReport, type MachineState } from '../../engine/machine/machine.ts';
import { type Catalog, hasManifest, readCatalog, segmentChain, type StoredSegment } from '../archive/catalog.ts';
import { DamagedSegment, damageOf, openSegment } from '../archive/stored-segment.ts';
import {
  isSnapshotError,
  loadSnapshot,
  type MachineMaking,
  soundSnapshots,
  type SoundSnapshot,
  sourceOf,
} from '../archive/stored-snapshot.ts';
import { readSegmentHeader, ARCHIVE_HEADER_BYTES, type SegmentHeader } from '../format/archive-segments.ts';
import type { SnapshotManifest } from '../format/manifest.ts';
import { decodeSidecar } from '../format/sidecar.ts';
import { applyEntry, ReplayReport, upkeep } from './replay.ts';

/** Number of entries between upkeep and reports of progress. */
const SLICE_ENTRIES = 200;

export type RestoreTarget =
  { readonly kind: 'index'; readonly index: number } | { readonly kind: 'time'; readonly timeMs: number };

/** Target behind everything in the archive. */
export const END: RestoreTarget = { kind: 'time', timeMs: Number.MAX_SAFE_INTEGER };

export function isBehindTarget(entry: Uint8Array, target: RestoreTarget): boolean {
  return target.kind === 'index' ? entryIndex(entry) > target.index : entryTimeMs(entry) > target.timeMs;
}

/** Observer of the entries that a restore applies. */
export interface ReplayObserver {
  /** First moment or entry to observe; undefined: everything within reach. */
  readonly from: RestoreTarget | undefined;
  /**
   * Returns the sink for a machine that is still before `from`. Called again with another machine if an object was
   * damaged.
   */
  begin(machine: Machine): ApplySink;
}

export interface RestorePlan {
  readonly target: RestoreTarget;
  /** Snapshot to load; undefined: replay from the first entry. */
  readonly snapshot: SoundSnapshot | undefined;
  /** Segments from the snapshot to the target. */
  readonly segments: readonly StoredSegment[];
  /** Index at which the archive ends, or has its first gap. */
  readonly reachesTo: number;
}

export interface RestoreEvents {
  /** Reports bytes done, of the snapshot or of the segments. */
  progress(phase: 'loading' | 'replaying', done: number, total: number): void;
}

/** Chooses and loads the state that a replay begins with: a stored snapshot, or else the origin, without manifest. */
export interface RestoreStarts extends StartRules {
  readonly load: (manifest: SnapshotManifest | undefined, report: MachineReport) => Promise<Machine>;
}

interface StartRules {
  /** Index of a state from outside the store, such as a node's `restore/`; 0: the empty state. */
  readonly originIndex: number;
  readonly isAllowed: (index: number) => boolean;
}

const ANY_START: StartRules = { originIndex: 0, isAllowed: () => true };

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
  readonly next: { readonly index: number; readonly timeMs: number } | undefined;
  /** True if the target time is behind the last archived entry. */
  readonly endsEarly: boolean;
}

export class Restore {
  readonly #store: ObjectStore;
  readonly #clusterId: string;
  readonly #making: MachineMaking & { readonly report: ReplayReport };
  readonly #logger: Logger;
  readonly #observer: ReplayObserver | undefined;
  readonly #timeText: (ms: number) => string;
  /** Keys of damaged segments and folders of damaged snapshots. */
  readonly #damaged = new Set<string>();

  /** `timeText`: formats a log time for people. */
  constructor(
    store: ObjectStore,
    clusterId: string,
    definition: MachineMaking['definition'],
    logger: Logger,
    timeText: (ms: number) => string,
    observer?: ReplayObserver,
  ) {
    this.#timeText = timeText;
    this.#observer = observer;
    this.#store = store;
    this.#clusterId = clusterId;
    this.#making = { definition, report: new ReplayReport(logger) };
    this.#logger = logger;
  }

  async plan(target: RestoreTarget, starts = ANY_START): Promise<RestorePlan> {
    return this.#plan(await readCatalog(this.#store, this.#clusterId), target, starts);
  }

  /** Returns true once the store has everything up to the target, or up to the entry `lastIndex`. */
  async hasArchived(target: RestoreTarget, lastIndex: number): Promise<boolean> {
    const catalog = await readCatalog(this.#store, this.#clusterId);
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

  async run(target: RestoreTarget, events: RestoreEvents, starts = this.#storedStarts(events)): Promise<Restored> {
    const catalog = await readCatalog(this.#store, this.#clusterId);
    for (;;) {
      const plan = await this.#plan(catalog, target, starts);
      const machine = await this.#load(plan, starts);
      const restored = machine === undefined ? undefined : await this.#replay(machine, plan, events);
      if (restored !== undefined) return restored;
    }
  }

  /**
   * Returns the members at the end of the archive, not at the target: a cluster that goes back in time keeps today's
   * machines. undefined: the members never changed, and the log names none.
   */
  async members(restored: Machine): Promise<ConfigurationAt | undefined> {
    const catalog = await readCatalog(this.#store, this.#clusterId);
    const newest = (await this.#newestState(catalog, restored.appliedIndex)) ?? {
      index: restored.appliedIndex,
      configuration: restored.configuration,
    };
    for (;;) {
      try {
        return (await this.#lastConfiguration(catalog, newest.index)) ?? newest.configuration;
      } catch (thrown) {
        if (!(thrown instanceof DamagedSegment)) throw thrown;
        this.#leaveOut(thrown);
      }
    }
  }

  /** Returns the state in the sidecar of the newest readable snapshot behind this entry. */
  async #newestState(
    catalog: Catalog,
    afterIndex: number,
  ): Promise<Pick<MachineState, 'index' | 'configuration'> | undefined> {
    for (const { manifest, folder } of soundSnapshots(catalog)) {
      if (manifest.index <= afterIndex || this.#damaged.has(folder)) continue;
      try {
        return decodeSidecar(await sourceOf(this.#store, manifest).sidecar()).state;
      } catch (thrown) {
        this.#passOver(folder, thrown);
      }
    }
    return undefined;
  }

  async #lastConfiguration(catalog: Catalog, afterIndex: number): Promise<ConfigurationAt | undefined> {
    let last: ConfigurationAt | undefined;
    for (const segment of segmentChain(
      catalog.segments.filter(({ key }) => !this.#damaged.has(key)),
      afterIndex,
    ).segments) {
      try {
        const entries = await openSegment(this.#store, this.#clusterId, segment);
        for (let step = await entries.next(); step.done !== true; step = await entries.next()) {
          const configuration = decodeConfiguration(entryKind(step.value), step.value);
          if (configuration !== undefined && entryIndex(step.value) > afterIndex)
            last = { index: entryIndex(step.value), configuration };
        }
      } catch (thrown) {
        throw damageOf(segment.key, thrown);
      }
    }
    return last;
  }

  /** Plans without segments whose headers are damaged. */
  async #plan(catalog: Catalog, target: RestoreTarget, starts: StartRules): Promise<RestorePlan> {
    for (;;) {
      try {
        return await this.#planOnce(catalog, target, starts);
      } catch (thrown) {
        if (!(thrown instanceof DamagedSegment)) throw thrown;
        this.#leaveOut(thrown);
      }
    }
  }

  async #planOnce(catalog: Catalog, target: RestoreTarget, starts: StartRules): Promise<RestorePlan> {
    const segments = catalog.segments.filter(({ key }) => !this.#damaged.has(key));
    const sound = soundSnapshots(catalog).filter(
      ({ folder, index }) => starts.isAllowed(index) && !this.#damaged.has(folder),
    );
    const start = startOf(target, this.#observer);
    const earlier = sound.filter(({ manifest }) => isAtOrBefore(manifest, start ?? target));
    const snapshot = start === undefined ? oldestStart(segments, earlier) : earlier[0];
    const chain = segmentChain(segments, snapshot?.index ?? starts.originIndex);
    const { lastIndex } = chain;
    if (snapshot === undefined && (lastIndex === 0 || !starts.isAllowed(starts.originIndex)))
      throw this.#outOfReach(catalog, start ?? target, sound.at(-1));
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

  #outOfReach({ snapshots }: Catalog, target: RestoreTarget, oldest: SoundSnapshot | undefined): OutOfReach {
    const unreadable = snapshots.filter((one) => hasManifest(one) && one.manifest === undefined);
    const newest = unreadable.at(-1);
    const why =
      newest === undefined
        ? ''
        : `; ${unreadable.length} snapshots there cannot be used, the newest because: ${newest.fault ?? ''}`;
    if (oldest === undefined)
      return new OutOfReach(
        `${this.#what} has no usable snapshot and no log from the beginning`,
        `check --from, --cluster and --key-file${why}`,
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

  #leaveOut({ key, message }: DamagedSegment): void {
    this.#logger.warn({ segment: key, reason: message }, 'an archived segment is damaged: trying without it');
    this.#damaged.add(key);
  }

  #storedStarts(events: RestoreEvents): RestoreStarts {
    const { definition } = this.#making;
    return {
      ...ANY_START,
      load: async (manifest, report) =>
        manifest === undefined
          ? new Machine(definition, report, () => 0)
          : loadSnapshot(this.#store, manifest, { definition, report }, (done, total) =>
              events.progress('loading', done, total),
            ),
    };
  }

  /** Loads the plan's snapshot. undefined: it is damaged, and the next plan leaves it out. */
  async #load({ snapshot }: RestorePlan, { load }: RestoreStarts): Promise<Machine | undefined> {
    if (snapshot === undefined) return load(undefined, this.#making.report);
    try {
      return await load(snapshot.manifest, this.#making.report);
    } catch (thrown) {
      this.#passOver(snapshot.folder, thrown);
      return undefined;
    }
  }

  /** Leaves a damaged snapshot out of later plans; throws other errors. */
  #passOver(folder: string, thrown: unknown): void {
    if (!isSnapshotError(thrown)) throw thrown;
    this.#logger.warn(
      { folder, reason: thrown.message },
      'a snapshot in the object store cannot be loaded: trying an older one',
    );
    this.#damaged.add(folder);
  }

  /** Replays the plan's segments. undefined: one is damaged, and the next plan leaves it out. */
  async #replay(machine: Machine, plan: RestorePlan, events: RestoreEvents): Promise<Restored | undefined> {
    const { target } = plan;
    const total = plan.segments.reduce((sum, { storedBytes }) => sum + storedBytes, 0);
    const from = machine.appliedIndex;
    const sink = this.#observer?.begin(machine);
    let next: Restored['next'];
    let bytes = 0;
    for (const segment of plan.segments) {
      try {
        const before = bytes;
        next = await replaySegment(machine, segment, target, {
          store: this.#store,
          clusterId: this.#clusterId,
          report: this.#making.report,
          sink,
          onBytes: (read) => events.progress('replaying', (bytes = before + read), total),
        });
      } catch (thrown) {
        machine.abandon();
        const damage = damageOf(segment.key, thrown);
        if (!(damage instanceof DamagedSegment)) throw thrown;
        this.#leaveOut(damage);
        return undefined;
      }
      if (next !== undefined) break;
    }
    if (!machine.bootstrapped)
      throw new OutOfReach("that point is before the start of the cluster's log", 'choose a later one');
    const endsEarly = target.kind === 'time' && next === undefined;
    return {
      machine,
      plan,
      digest: digestText(machine.digest()),
      entriesReplayed: machine.appliedIndex - from,
      next,
      endsEarly,
    };
  }
}

export interface SegmentReplay {
  readonly store: ObjectStore;
  readonly clusterId: string;
  readonly report: ReplayReport;
  readonly sink?: ApplySink | undefined;
  /** Called now and then, and at the end, with the bytes read of the segment. */
  readonly onBytes?: (bytes: number) => void;
}

/**
 * Applies a segment up to the target, and returns the first entry behind it. Throws if the segment is damaged or does
 * not continue the machine's log.
 */
export async function replaySegment(
  machine: Machine,
  segment: StoredSegment,
  target: RestoreTarget,
  { store, clusterId, report, sink, onBytes }: SegmentReplay,
): Promise<Restored['next']> {
  const entries = await openSegment(store, clusterId, segment);
  let bytes = 0;
  try {
    for (let step = await entries.next(); step.done !== true; step = await entries.next()) {
      const entry = step.value;
      bytes += entry.length;
      if (entryIndex(entry) <= machine.appliedIndex) continue;
      if (isBehindTarget(entry, target)) return { index: entryIndex(entry), timeMs: entryTimeMs(entry) };
      applyEntry(machine, entry, segment.key, sink);
      report.check();
      if (machine.appliedIndex % SLICE_ENTRIES !== 0) continue;
      upkeep(machine);
      onBytes?.(bytes);
    }
  } finally {
    await entries.return?.();
  }
  onBytes?.(bytes);
  return undefined;
}

/** Returns the latest state from which a machine may start; undefined: the earliest possible. */
export function startOf(
  target: RestoreTarget | undefined,
  observer: ReplayObserver | undefined,
): RestoreTarget | undefined {
  if (observer === undefined) return target;
  const { from } = observer;
  // Entries of that very moment must still be ahead of the machine.
  return from?.kind === 'index'
    ? { kind: 'index', index: from.index - 1 }
    : from && { kind: 'time', timeMs: from.timeMs - 1 };
}

export const isAtOrBefore = (
  { index, timeMs }: Pick<MachineState, 'index' | 'timeMs'>,
  target: RestoreTarget,
): boolean => (target.kind === 'index' ? index <= target.index : timeMs <= target.timeMs);

/** Returns the oldest snapshot; undefined if the archive has the log's first entry. */
function oldestStart(segments: readonly StoredSegment[], sound: readonly SoundSnapshot[]): SoundSnapshot | undefined {
  return segments.some(({ firstIndex }) => firstIndex === 1) ? undefined : sound.at(-1);
}

/** Prepares a restored machine for a new cluster, whose members are in restore.json. */
export function beginNewCluster(machine: Machine, backup?: JointBackup): void {
  for (const part of machine.parts.all) part.beginCluster?.(backup);
  machine.configuration = undefined;
  machine.endTransfer();
  dropParts(machine.keyspace, () => true);
}
