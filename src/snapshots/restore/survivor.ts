// Restores a cluster from the disk of its one surviving node: the state at the end of its log, or earlier.
//
// What must hold:
// - Entries of a given archive count, since they were committed. The node's log continues it only if it has the
//   archive's last entry: otherwise its entries from there on come from a leader that lost.
// - Entries behind the node's last known commit are included: each may have been acknowledged. An operator who does not
//   want them gives a target.
// - No entry in between is ever skipped.
import { assert } from '../../base/assert.ts';
import { type ConfigurationAt, decodeConfiguration } from '../../base/configuration.ts';
import { entryIndex, entryKind, entryTimeMs } from '../../base/entry.ts';
import { errorText, OperationalError } from '../../base/errors.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import type { LogBase } from '../../base/log-base.ts';
import type { Moment } from '../../base/moment.ts';
import type { MachineDefinition } from '../../engine/machine/definition.ts';
import { digestText, type Machine } from '../../engine/machine/machine.ts';
import type { Seed } from '../archive/stored-snapshot.ts';
import { decodeSidecar } from '../format/sidecar.ts';
import { finished } from './promised-jobs.ts';
import type { ReplayReport } from './replay.ts';
import { isBehindTarget, Replayer } from './replayer.ts';
import {
  END,
  isAtOrBefore,
  type Origin,
  OutOfReach,
  type ReplayObserver,
  type Restore,
  type Restored,
  type RestoreEvents,
  startOf,
} from './restore.ts';
import { emptyStart, seedStart, type Start } from './sources.ts';

/** Log of a node that is no longer running. */
export interface SurvivingLog {
  /** Directory of the log, for messages. */
  readonly place: string;
  readonly base: LogBase;
  readonly lastIndex: number;
  /** Index of the last entry that the node knew to be committed. */
  readonly commit: number;
  term(index: number): number | undefined;
  entry(index: number): Uint8Array;
  behind(index: number): number;
}

export interface SurvivorOptions {
  readonly log: SurvivingLog;
  /** Snapshots on the node's disk, newest first. */
  readonly seeds: readonly Seed[];
  readonly archive: Restore | undefined;
  readonly definition: MachineDefinition;
  readonly logger: Logger;
  /** Must be the archive's too: a machine that the archive has loaded goes on reporting there. */
  readonly report: ReplayReport;
  /** Observer of the applied entries; the same as the archive's, if there is one. */
  readonly observer?: ReplayObserver;
}

export interface Survived {
  readonly machine: Machine;
  readonly digest: string;
  /** Snapshot or archive that it began from, in words. */
  readonly from: string;
  readonly entriesReplayed: number;
  /** First entry behind the target. */
  readonly next: Restored['next'];
  /** Further facts that the operator must know. */
  readonly remarks: readonly string[];
}

/** State from which the node's log continues. */
interface Begun {
  readonly machine: Machine;
  readonly from: string;
  readonly next?: Restored['next'];
}

/** Cuts a target to the archive's end; the rest comes from the node's log. */
const within = (target: Moment, reachesTo: number): Moment =>
  target.kind === 'index' && target.index > reachesTo ? END : target;

export class Survivor {
  readonly #options: SurvivorOptions;
  readonly #replayer: Replayer;
  readonly #remarks = new Set<string>();
  readonly #observesAll: boolean;
  #isFromArchive = false;

  constructor(options: SurvivorOptions) {
    const { archive, logger, report } = options;
    assert(archive === undefined || archive.report === report, 'a survivor and its archive share one report');
    this.#options = options;
    this.#observesAll = options.observer !== undefined && options.observer.from === undefined;
    this.#replayer = new Replayer(logger, { report });
  }

  /** Restores the state at the target; undefined: at the end. */
  async run(target: Moment | undefined, events: RestoreEvents): Promise<Survived> {
    const archived = await this.#fromArchive(target ?? END, events);
    this.#isFromArchive = archived !== undefined;
    const start = archived ?? (await this.#fromDisk(target, events));
    const { machine, from } = start;
    const startIndex = machine.appliedIndex;
    const next = start.next ?? this.#replay(machine, target, events);
    if (!machine.bootstrapped)
      throw new OperationalError(
        'SNAPSHOT',
        `${this.#options.log.place}: that point is before the start of the cluster's log`,
      );
    if (target?.kind === 'index' && machine.appliedIndex < target.index) {
      throw new OperationalError(
        'SNAPSHOT',
        `the surviving log ends at entry ${machine.appliedIndex}, before ${target.index}; choose an earlier entry`,
      );
    }
    return {
      machine,
      digest: digestText(machine.digest()),
      from,
      entriesReplayed: machine.appliedIndex - startIndex,
      next,
      remarks: [...this.#remarks],
    };
  }

  /** Returns the members at the end, for the machine that `run` restored; undefined as in Restore. */
  async members(restored: Machine): Promise<ConfigurationAt | undefined> {
    const { log, archive } = this.#options;
    let newest = this.#isFromArchive ? await archive?.members(restored) : restored.configuration;
    const term = log.term(restored.appliedIndex);
    // If the log has another entry at this index, its later entries were never committed.
    if (term !== undefined && term !== restored.appliedTerm) return newest;
    for (
      let index = Math.max(restored.appliedIndex, log.base.index, newest?.index ?? 0) + 1;
      index <= log.lastIndex;
      index++
    ) {
      const entry = log.entry(index);
      const configuration = decodeConfiguration(entryKind(entry), entry);
      if (configuration !== undefined) newest = { index, configuration };
    }
    return newest;
  }

  /**
   * Restores from the archive. undefined: there is none, it is unusable, or it ends before the log while a snapshot on
   * the disk does not.
   */
  async #fromArchive(target: Moment, events: RestoreEvents): Promise<Begun | undefined> {
    const { archive, log, seeds } = this.#options;
    if (archive === undefined) return undefined;
    try {
      const reachesTo = await this.#reachOf(archive);
      if (reachesTo < log.base.index && seeds.some(({ index }) => index >= log.base.index)) {
        this.#remarks.add(`the archive ends at entry ${reachesTo}, before this log begins: it is not needed`);
        return undefined;
      }
      const { machine, next } = await this.#replayArchive(archive, within(target, reachesTo), events);
      return { machine, next, from: `the archive, to entry ${machine.appliedIndex}` };
    } catch (thrown) {
      if (!(thrown instanceof OperationalError)) throw thrown;
      const start = thrown instanceof OutOfReach ? await this.#fromSeedAndArchive(archive, target, events) : undefined;
      if (start === undefined) this.#remarks.add(`the archive is not used: ${thrown.message}`);
      return start;
    }
  }

  /**
   * Replays the archive on a snapshot of this disk, such as `restore/` in place of a damaged first snapshot. undefined:
   * the archive leads from there neither to the target nor to the node's log.
   */
  async #fromSeedAndArchive(archive: Restore, target: Moment, events: RestoreEvents): Promise<Begun | undefined> {
    const { observer } = this.#options;
    for (const seed of this.#orderedSeeds()) {
      const name = `the snapshot of entry ${seed.index} on this disk`;
      const origin = { index: seed.index, load: this.#startOf(seed, events).load };
      try {
        const { state } = decodeSidecar(await seed.source.sidecar());
        if (!isAtOrBefore(state, startOf(target, observer) ?? target)) continue;
        const reachesTo = await this.#reachOf(archive, origin);
        const isUseful = this.#continuesFrom(reachesTo) || (await archive.hasArchived(target, Infinity));
        if (reachesTo === seed.index || !isUseful) return undefined;
        const { machine, next } = await this.#replayArchive(archive, within(target, reachesTo), events, origin);
        return { machine, next, from: `${name} and the archive, to entry ${machine.appliedIndex}` };
      } catch (thrown) {
        this.#remarks.add(`the archive cannot be replayed from ${name}: ${errorText(thrown)}`);
        // A later snapshot would hide the history that the node's log has before it.
        if (this.#observesAll) return undefined;
      }
    }
    return undefined;
  }

  /** Returns the index at which the archive ends, or has its first gap. */
  #reachOf(archive: Restore, origin?: Origin): Promise<number> {
    return archive.plan(END, origin).then(
      ({ reachesTo }) => reachesTo,
      (thrown: unknown) => this.#noteGap(thrown),
    );
  }

  /** Replays up to the target, or up to a gap from which the node's log continues. */
  async #replayArchive(archive: Restore, target: Moment, events: RestoreEvents, origin?: Origin): Promise<Restored> {
    try {
      return await archive.run(target, events, origin);
    } catch (thrown) {
      const index = this.#noteGap(thrown);
      if (!this.#continuesFrom(index)) throw thrown;
      return this.#replayArchive(archive, { kind: 'index', index }, events, origin);
    }
  }

  /** Returns false if the node's log begins after this entry, or a snapshot on its disk is newer than both. */
  #continuesFrom(index: number): boolean {
    const { log, seeds } = this.#options;
    return index >= log.base.index && seeds.every((seed) => seed.index <= Math.max(index, log.lastIndex));
  }

  /**
   * Returns the last entry before the gap that an error reports; throws other errors. An observer of everything gives
   * up an archive with a gap, since the disk's history may begin earlier.
   */
  #noteGap(thrown: unknown): number {
    if (!(thrown instanceof OutOfReach) || thrown.gapAfter === undefined || this.#observesAll) throw thrown;
    this.#remarks.add(`the archive has a gap after entry ${thrown.gapAfter}`);
    return thrown.gapAfter;
  }

  /** Returns the snapshots to try, newest first. An observer of everything needs the oldest, or a whole log. */
  #orderedSeeds(): readonly Seed[] {
    const { log, seeds } = this.#options;
    if (!this.#observesAll) return seeds;
    return log.base.index === 0 ? [] : seeds.toReversed();
  }

  #startOf(seed: Seed, events: RestoreEvents): Start {
    return seedStart(seed, this.#options.definition, (done, total) => events.progress('loading', done, total));
  }

  async #fromDisk(target: Moment | undefined, events: RestoreEvents): Promise<Begun> {
    const { log, observer, definition } = this.#options;
    const start = startOf(target, observer) ?? target ?? END;
    const starts = this.#orderedSeeds()
      .filter(({ index }) => index >= log.base.index && (start.kind === 'time' || index <= start.index))
      .map((seed) => this.#startOf(seed, events));
    if (log.base.index === 0) starts.push(emptyStart(definition));
    const isEarlyEnough = ({ appliedIndex: index, timeMs }: Machine): boolean =>
      index === 0 || isAtOrBefore({ index, timeMs }, start);
    const machine = await finished(this.#replayer.load(starts, isEarlyEnough));
    if (machine !== undefined) {
      const index = machine.appliedIndex;
      return {
        machine,
        from: index === 0 ? 'the first entry of the log' : `the snapshot of entry ${index} on this disk`,
      };
    }
    const errors = Array.from(this.#replayer.damage, ([name, reason]) => `${name}: ${reason}`);
    const why =
      errors.length === 0 ? 'there is none on this disk' : `none on this disk can be loaded (${errors.join('; ')})`;
    const archived =
      this.#remarks.size === 0
        ? '; name the object store of the cluster as well, if it has one'
        : `; ${[...this.#remarks].join('; ')}`;
    throw new OperationalError(
      'SNAPSHOT',
      `${log.place} begins after entry ${log.base.index}, so that point needs a snapshot of that entry or a ` +
        `later one, and ${why}${archived}`,
    );
  }

  /** Applies the node's log up to the target, and returns the first entry behind it. */
  #replay(machine: Machine, target: Moment | undefined, events: RestoreEvents): Restored['next'] {
    const { log } = this.#options;
    const from = machine.appliedIndex;
    if (from >= log.lastIndex) {
      if (from > log.lastIndex)
        this.#remarks.add(`the log on this disk ends at entry ${log.lastIndex}, and adds nothing`);
      return undefined;
    }
    const term = log.term(from);
    if (term === undefined) {
      this.#remarks.add(
        `the log on this disk begins after entry ${log.base.index}, which leaves a gap from entry ${from}: it ` +
          'adds nothing',
      );
      return undefined;
    }
    if (term !== machine.appliedTerm) {
      this.#remarks.add(
        `the log on this disk differs from the archive at entry ${from}: its entries from there on were never ` +
          'committed, and are left out',
      );
      return undefined;
    }
    const total = log.behind(from);
    const sink = this.#options.observer?.begin(machine);
    for (let index = from + 1; index <= log.lastIndex; index++) {
      const entry = log.entry(index);
      if (target !== undefined && isBehindTarget(entry, target))
        return { index: entryIndex(entry), timeMs: entryTimeMs(entry) };
      if (this.#replayer.apply(machine, entry, log.place, sink))
        events.progress('replaying', total - log.behind(index), total);
    }
    return undefined;
  }
}
