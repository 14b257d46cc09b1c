// Loads the data into the process of a command, from a backup or from a stopped node. Commands have no other way to do
// that (test/tidy/second-copy.test.ts).
//
// What must hold:
// - A node on the same machine keeps its CPU, and by memory-guard.ts its memory.
// - A refusal is final. A restore may take it for a damaged object, and go on from another one with fewer writes.
import type { ConfigurationAt } from '../base/configuration.ts';
import { OperationalError } from '../base/errors.ts';
import type { Logger } from '../base/interfaces/logger.ts';
import type { Moment } from '../base/moment.ts';
import type { MachineDefinition } from '../engine/machine/definition.ts';
import type { Machine } from '../engine/machine/machine.ts';
import { DEFINITION } from '../features/all.ts';
import type { StoreChoice } from '../node/store-options.ts';
import type { SurvivingNode } from '../node/surviving-node.ts';
import { takeOption } from '../platform/options.ts';
import { lowerPriority } from '../platform/priority.ts';
import { timeText } from '../platform/terminal.ts';
import type { Catalog, StoredSegment } from '../snapshots/archive/catalog.ts';
import type { SoundSnapshot } from '../snapshots/archive/stored-snapshot.ts';
import { finished } from '../snapshots/restore/promised-jobs.ts';
import { ReplayReport } from '../snapshots/restore/replay.ts';
import { Replayer } from '../snapshots/restore/replayer.ts';
import { type ReplayObserver, Restore, type Restored } from '../snapshots/restore/restore.ts';
import { emptyStart, segmentReader, storedStart } from '../snapshots/restore/sources.ts';
import { type Survived, Survivor } from '../snapshots/restore/survivor.ts';
import { MemoryGuard, type MemoryOrder } from './memory-guard.ts';

/** Estimated memory for each byte of a snapshot. */
const BYTES_PER_STORED = 1.5;

type Backup = Pick<StoreChoice, 'store' | 'clusterId'>;

/** Reports bytes done, of the snapshot or of the segments. */
export type Progress = (phase: 'loading' | 'replaying', done: number, total: number) => void;

export interface CopyOrder extends MemoryOrder {
  /** True if `fromStore` and `fromNode` go past checkpoints that the replay does not match, and warn of them. */
  readonly ignoresCheckpoints?: boolean;
  readonly logger: Logger;
  readonly observer?: ReplayObserver | undefined;
  readonly progress: Progress;
}

interface WithHistory {
  /** Reads the members at the end of the log; undefined: the log names none. */
  readonly members: () => Promise<ConfigurationAt | undefined>;
  /** Returns the newest listing of the backup, if there is one. */
  readonly catalog: () => Catalog | undefined;
}

/** Copy that its caller moves on, one segment at a time. */
export interface IncrementalCopy {
  readonly machine: Machine;
  /** Applies the segment's entries up to `lastIndex`. Throws DamagedSegment. */
  apply(segment: StoredSegment, lastIndex: number): Promise<void>;
}

/** Takes an option with `yes` or `no` out of the arguments. */
export function takeAnswer(args: string[], option: string): boolean {
  const answer = takeOption(args, option) ?? 'no';
  if (answer !== 'yes' && answer !== 'no')
    throw new OperationalError('CONFIG', `command line: --${option} must be yes or no, not '${answer}'`);
  return answer === 'yes';
}

export const takeIgnoreCheckpoints = (args: string[]): boolean => takeAnswer(args, 'ignore-checkpoints');

/** Returns the questions about a backup that load no data. */
export const surveyOf = ({ store, clusterId }: Backup, logger: Logger): Pick<Restore, 'plan' | 'hasArchived'> =>
  new Restore(store, clusterId, DEFINITION, logger, timeText);

export class SecondCopy {
  readonly #order: CopyOrder;
  readonly #definition: MachineDefinition;
  readonly #report: ReplayReport;
  readonly #guard: MemoryGuard;

  constructor(order: CopyOrder) {
    this.#order = order;
    this.#report = new ReplayReport(this.#logger, { ignoresCheckpoints: order.ignoresCheckpoints ?? false });
    this.#guard = new MemoryGuard(order);
    this.#definition = this.#guard.definition;
    lowerPriority();
  }

  fromStore(backup: Backup, target: Moment): Promise<Restored & WithHistory> {
    return this.#unlessRefused(async () => {
      const restoring = this.#restoreOf(backup);
      const restored = await restoring.run(target, {
        ...this.#events,
        planned: ({ snapshot }) => this.#admit(storedBytesOf(snapshot)),
      });
      this.#report.warnOfIgnored();
      return { ...restored, members: () => restoring.members(restored.machine), catalog: () => restoring.catalog };
    });
  }

  /** `target`: undefined for all that the node has. */
  fromNode(
    { identity: { clusterId }, log, seeds, store }: SurvivingNode,
    target: Moment | undefined,
  ): Promise<Survived & WithHistory> {
    return this.#unlessRefused(async () => {
      const { observer } = this.#order;
      const archive = store && this.#restoreOf({ store, clusterId });
      const options = { log, seeds, archive, definition: this.#definition, logger: this.#logger, report: this.#report };
      const survivor = new Survivor({ ...options, ...(observer && { observer }) });
      // Only the survivor knows which snapshot it takes, so that is admitted at its first bytes.
      this.#admit(0);
      const survived = await survivor.run(target, this.#events);
      this.#report.warnOfIgnored();
      return { ...survived, members: () => survivor.members(survived.machine), catalog: () => archive?.catalog };
    });
  }

  /** Loads this very snapshot, or the empty state. Returns the reason if the snapshot is damaged. */
  fromSnapshot({ store, clusterId }: Backup, snapshot: SoundSnapshot | undefined): Promise<IncrementalCopy | string> {
    return this.#unlessRefused(async () => {
      const { progress } = this.#events;
      this.#admit(storedBytesOf(snapshot));
      const start =
        snapshot === undefined
          ? emptyStart(this.#definition)
          : storedStart(store, snapshot, this.#definition, (done, total) => progress('loading', done, total));
      const replayer = new Replayer(this.#logger);
      const machine = await finished(replayer.load([start]));
      if (machine === undefined) return replayer.damage.get(start.name)!;
      const read = segmentReader(store, clusterId);
      const onBytes = (done: number, total: number): void => progress('replaying', done, total);
      const apply = async (segment: StoredSegment, index: number): Promise<void> =>
        void (await finished(replayer.replay(machine, [segment], { target: { kind: 'index', index }, read, onBytes })));
      return { machine, apply };
    });
  }

  #restoreOf({ store, clusterId }: Backup): Restore {
    const options = { observer: this.#order.observer, report: this.#report };
    return new Restore(store, clusterId, this.#definition, this.#logger, timeText, options);
  }

  async #unlessRefused<Result>(load: () => Promise<Result>): Promise<Result> {
    const result = await load().catch((thrown: unknown) => {
      throw this.#guard.refusal ?? thrown;
    });
    if (this.#guard.refusal !== undefined) throw this.#guard.refusal;
    return result;
  }

  /** Logger that is silent after a refusal, since sound objects are then reported as damaged. */
  get #logger(): Logger {
    const at =
      (level: keyof Logger): Logger['warn'] =>
      (fields, message) => {
        if (this.#guard.refusal === undefined) this.#order.logger[level](fields, message);
      };
    return { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') };
  }

  readonly #events: { readonly progress: Progress } = {
    progress: (phase, done, total) => {
      if (this.#guard.refusal !== undefined) throw this.#guard.refusal;
      if (phase === 'loading') this.#admit(total);
      this.#guard.check();
      this.#order.progress(phase, done, total);
    },
  };

  #admit(storedBytes: number): void {
    this.#guard.admit(Math.ceil(storedBytes * BYTES_PER_STORED));
  }
}

const storedBytesOf = (snapshot: SoundSnapshot | undefined): number =>
  snapshot?.manifest.parts.reduce((sum, { bytes }) => sum + bytes, 0) ?? 0;
