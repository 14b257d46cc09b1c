// Rebuilds the state at an entry from an older snapshot and the archive, when the snapshot of that entry is damaged or
// lost. Written as jobs, so that the simulation runs it.
//
// What must hold:
// - The result has the target's index and term, and its time or digest. It has matched every checkpoint on the way.
// - Damaged snapshots and segments are passed over if others lead to the same state.
// - One copy of the data is in memory at a time.
import { entryIndex } from '../../base/entry.ts';
import { OperationalError } from '../../base/errors.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import type { Job } from '../../base/job.ts';
import type { LogBase } from '../../base/log-base.ts';
import { digestText, type Machine, type MachineReport } from '../../engine/machine/machine.ts';
import { type Catalog, segmentChain, type StoredSegment } from '../archive/catalog.ts';
import { DamagedSegment, damageOf } from '../archive/stored-segment.ts';
import {
  isSnapshotError,
  partOf,
  soundSnapshots,
  type SnapshotFacts,
  type SoundSnapshot,
} from '../archive/stored-snapshot.ts';
import type { SnapshotManifest } from '../format/manifest.ts';
import { applyEntry, ReplayReport, upkeep } from './replay.ts';

/** Number of entries between two rounds of upkeep. */
const UPKEEP_EVERY = 200;

/** Cluster's backup in the object store. The jobs throw OperationalError. */
export interface Archive {
  /** Index of the state that the log began with, such as a node's `restore/`; 0: the empty state. */
  readonly originIndex: number;
  catalog(): Job<Catalog>;
  /** Loads a stored snapshot, or the origin if there is no manifest. */
  load(manifest: SnapshotManifest | undefined, report: MachineReport): Job<Machine>;
  /** Calls `take` with each checked entry of the segment, until it returns false. */
  read(segment: StoredSegment, take: (entry: Uint8Array) => boolean): Job;
}

/** A node knows the time at which its own log begins, and the digest of a snapshot that it is offered. */
export type RebuildTarget = LogBase | SnapshotFacts;

export interface RebuildOptions {
  readonly archive: Archive;
  readonly logger: Logger;
  /** Takes over after the rebuild. Before, it would blame this node for a wrong checkpoint in the archive, and exit. */
  readonly report: MachineReport;
  /** Bounds of the index at which the replay may begin. */
  readonly startIndexMin: number;
  readonly startIndexMax: number;
  /** Runs once the archive is known to reach the target, with the bytes that will be read. Throws to end the rebuild. */
  readonly prepare?: (bytes: number) => Job;
}

interface Plan {
  /** Undefined: begin with the origin. */
  readonly snapshot: SoundSnapshot | undefined;
  readonly segments: readonly StoredSegment[];
}

export class Rebuild {
  readonly #target: RebuildTarget;
  readonly #options: RebuildOptions;
  readonly #replayReport: ReplayReport;
  /** Keys of damaged segments and folders of damaged snapshots. */
  readonly #damaged = new Set<string>();
  #isDone = false;

  constructor(target: RebuildTarget, options: RebuildOptions) {
    this.#target = target;
    this.#options = options;
    this.#replayReport = new ReplayReport(options.logger);
  }

  *run(): Job<Machine> {
    const { archive, prepare } = this.#options;
    const catalog = yield* archive.catalog();
    for (;;) {
      const plan = this.#plan(catalog);
      if (prepare !== undefined) yield* prepare(bytesOf(plan));
      const machine = yield* this.#load(plan);
      if (machine === undefined) continue;
      try {
        for (const segment of plan.segments) yield* this.#replay(machine, segment);
        this.#checkResult(machine);
        this.#isDone = true;
        return machine;
      } catch (thrown) {
        machine.abandon();
        if (!(thrown instanceof DamagedSegment)) throw thrown;
        this.#options.logger.warn(
          { segment: thrown.key, reason: thrown.message },
          'an archived segment is damaged: trying without it',
        );
        this.#damaged.add(thrown.key);
      }
    }
  }

  #plan(catalog: Catalog): Plan {
    const { archive, startIndexMin, startIndexMax } = this.#options;
    const target = this.#target.index;
    const isAllowed = (index: number): boolean => index >= startIndexMin && index <= startIndexMax;
    const unreachable = (why: string): OperationalError =>
      new OperationalError('SNAPSHOT', `it does not lead to entry ${target}: ${why}`);
    const snapshot = soundSnapshots(catalog).find(
      ({ folder, index }) => isAllowed(index) && !this.#damaged.has(folder),
    );
    const startIndex = snapshot?.index ?? archive.originIndex;
    if (!isAllowed(startIndex)) throw unreachable('it has no snapshot that this node can begin with');
    const sound = catalog.segments.filter(({ key }) => !this.#damaged.has(key));
    const { segments, lastIndex } = segmentChain(sound, startIndex);
    if (lastIndex < target) {
      const hasGap = catalog.segments.some((segment) => segment.lastIndex > lastIndex);
      throw unreachable(`its log ends at entry ${lastIndex}${hasGap ? ', after which entries are missing' : ''}`);
    }
    return { snapshot, segments: startIndex < target ? segments.filter(({ firstIndex }) => firstIndex <= target) : [] };
  }

  /** Returns undefined if the snapshot is damaged; the next plan leaves it out. */
  *#load({ snapshot }: Plan): Job<Machine | undefined> {
    const { archive, logger, report } = this.#options;
    const current = (): MachineReport => (this.#isDone ? report : this.#replayReport);
    try {
      return yield* archive.load(snapshot?.manifest, {
        handlerThrew: (...facts) => current().handlerThrew(...facts),
        diverged: (...facts) => current().diverged(...facts),
      });
    } catch (thrown) {
      if (snapshot === undefined || !isSnapshotError(thrown)) throw thrown;
      logger.warn(
        { folder: snapshot.folder, reason: thrown.message },
        'a snapshot in the object store cannot be loaded: trying an older one',
      );
      this.#damaged.add(snapshot.folder);
      return undefined;
    }
  }

  *#replay(machine: Machine, segment: StoredSegment): Job {
    try {
      yield* this.#options.archive.read(segment, (entry) => {
        if (entryIndex(entry) <= machine.appliedIndex) return true;
        applyEntry(machine, entry, segment.key);
        this.#replayReport.check();
        if (machine.appliedIndex % UPKEEP_EVERY === 0) upkeep(machine);
        return machine.appliedIndex < this.#target.index;
      });
    } catch (thrown) {
      throw damageOf(segment.key, thrown);
    }
  }

  /** A cluster that was made anew with the same members has the same id, and often the same terms. */
  #checkResult(machine: Machine): void {
    const target = this.#target;
    const [own, wanted] =
      'digest' in target
        ? [`digest ${digestText(machine.digest())}`, `digest ${target.digest}`]
        : [`time ${machine.timeMs}`, `time ${target.timeMs}`];
    if (machine.appliedTerm === target.term && own === wanted) return;
    throw new OperationalError(
      'SNAPSHOT',
      `entry ${target.index} has term ${machine.appliedTerm} and ${own} there, not term ${target.term} and ` +
        `${wanted}; it belongs to another log`,
    );
  }
}

function bytesOf({ snapshot, segments }: Plan): number {
  const startBytes = snapshot === undefined ? 0 : partOf(snapshot.manifest, 'data').bytes;
  return segments.reduce((sum, { storedBytes }) => sum + storedBytes, startBytes);
}
