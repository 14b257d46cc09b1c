// Loads the data into the process of a command, from a backup or from a stopped node. Commands have no other way to do
// that (test/tidy/second-copy.test.ts).
//
// What must hold:
// - A node on the same machine keeps its memory and its CPU. The copy is refused, or given up, before it takes the last
//   memory. If memory runs out all the same, the kernel kills this process first.
// - A refusal is final. A restore may take it for a damaged object, and go on from another one with fewer writes.
import type { ConfigurationAt } from '../base/configuration.ts';
import { OperationalError } from '../base/errors.ts';
import type { Logger } from '../base/interfaces/logger.ts';
import { MiB } from '../base/limits.ts';
import { SPARE_BYTES_MIN } from '../base/memory-needs.ts';
import type { Moment } from '../base/moment.ts';
import type { MachineDefinition } from '../engine/machine/definition.ts';
import type { Machine } from '../engine/machine/machine.ts';
import { DEFINITION } from '../features/all.ts';
import type { StoreChoice } from '../node/store-options.ts';
import type { SurvivingNode } from '../node/surviving-node.ts';
import { definitionWith } from '../node/tiers.ts';
import { takeOption } from '../platform/options.ts';
import { lowerPriority } from '../platform/priority.ts';
import { dieFirstWithoutMemory, spareBytes } from '../platform/spare-memory.ts';
import { sizeText, timeText } from '../platform/terminal.ts';
import type { StoredSegment } from '../snapshots/archive/catalog.ts';
import type { SoundSnapshot } from '../snapshots/archive/stored-snapshot.ts';
import { finished } from '../snapshots/restore/promised-jobs.ts';
import { ReplayReport } from '../snapshots/restore/replay.ts';
import { Replayer } from '../snapshots/restore/replayer.ts';
import { type ReplayObserver, Restore, type Restored } from '../snapshots/restore/restore.ts';
import { emptyStart, segmentReader, storedStart } from '../snapshots/restore/sources.ts';
import { type Survived, Survivor } from '../snapshots/restore/survivor.ts';
import { takeSize } from './size-option.ts';

/** Memory of a replay without data. */
const BASE_BYTES = 64 * MiB;
/** Estimated memory for each byte of a snapshot. */
const BYTES_PER_STORED = 1.5;
const MEMORY_EVERY_MS = 50;
/** Share of `--memory` that values may take with `--tier-dir`. The rest is for the keys. */
const HOT_SHARE = 1 / 4;

type Backup = Pick<StoreChoice, 'store' | 'clusterId'>;

/** Reports bytes done, of the snapshot or of the segments. */
export type Progress = (phase: 'loading' | 'replaying', done: number, total: number) => void;

export interface CopyOrder {
  /** Memory that the copy may take; undefined: what the machine can spare. */
  readonly bytesMax: number | undefined;
  /** Directory for the values that do not fit in memory; null if the command has such an option and got none. */
  readonly tierDir?: string | null;
  /** True if `fromStore` and `fromNode` go past checkpoints that the replay does not match, and warn of them. */
  readonly ignoresCheckpoints?: boolean;
  readonly logger: Logger;
  readonly observer?: ReplayObserver | undefined;
  readonly progress: Progress;
  /** Text that ends a refusal, for a user who has no command line. */
  readonly advice?: string | undefined;
}

interface WithMembers {
  /** Reads the members at the end of the log; undefined: the log names none. */
  readonly members: () => Promise<ConfigurationAt | undefined>;
}

/** Copy that its caller moves on, one segment at a time. */
export interface IncrementalCopy {
  readonly machine: Machine;
  /** Applies the segment's entries up to `lastIndex`. Throws DamagedSegment. */
  apply(segment: StoredSegment, lastIndex: number): Promise<void>;
}

/** Takes `--memory SIZE` and `--tier-dir DIR` out of the arguments, for a command that keeps no key's handle. */
export const takeMemoryAndTier = (args: string[]): Pick<CopyOrder, 'bytesMax' | 'tierDir'> => ({
  bytesMax: takeSize(args, 'memory'),
  tierDir: takeOption(args, 'tier-dir') ?? null,
});

/** Takes `--ignore-checkpoints yes` or `no` out of the arguments. */
export function takeIgnoreCheckpoints(args: string[]): boolean {
  const answer = takeOption(args, 'ignore-checkpoints') ?? 'no';
  if (answer !== 'yes' && answer !== 'no')
    throw new OperationalError('CONFIG', `command line: --ignore-checkpoints must be yes or no, not '${answer}'`);
  return answer === 'yes';
}

/** Returns the questions about a backup that load no data. */
export const surveyOf = ({ store, clusterId }: Backup, logger: Logger): Pick<Restore, 'plan' | 'hasArchived'> =>
  new Restore(store, clusterId, DEFINITION, logger, timeText);

export class SecondCopy {
  readonly #order: CopyOrder;
  readonly #definition: MachineDefinition;
  readonly #report: ReplayReport;
  readonly #startBytes = process.memoryUsage.rss();
  /** Size of the largest snapshot that was found to fit. */
  #admittedBytes = -1;
  #checkedMs = -Infinity;
  #refusal: OperationalError | undefined;

  constructor(order: CopyOrder) {
    this.#order = order;
    this.#report = new ReplayReport(this.#logger, { ignoresCheckpoints: order.ignoresCheckpoints ?? false });
    this.#definition = definitionWith(order.tierDir ?? undefined);
    const { tier } = this.#definition;
    if (tier !== undefined) tier.memoryBytes = Math.min(tier.memoryBytes, HOT_SHARE * (order.bytesMax ?? Infinity));
    lowerPriority();
    dieFirstWithoutMemory();
  }

  fromStore(backup: Backup, target: Moment): Promise<Restored & WithMembers> {
    return this.#unlessRefused(async () => {
      const restoring = this.#restoreOf(backup);
      const restored = await restoring.run(target, {
        ...this.#events,
        planned: ({ snapshot }) => this.#admit(storedBytesOf(snapshot)),
      });
      this.#report.warnOfIgnored();
      return { ...restored, members: () => restoring.members(restored.machine) };
    });
  }

  /** `target`: undefined for all that the node has. */
  fromNode(
    { identity: { clusterId }, log, seeds, store }: SurvivingNode,
    target: Moment | undefined,
  ): Promise<Survived & WithMembers> {
    return this.#unlessRefused(async () => {
      const { observer } = this.#order;
      const archive = store && this.#restoreOf({ store, clusterId });
      const options = { log, seeds, archive, definition: this.#definition, logger: this.#logger, report: this.#report };
      const survivor = new Survivor({ ...options, ...(observer && { observer }) });
      // Only the survivor knows which snapshot it takes, so that is admitted at its first bytes.
      this.#admit(0);
      const survived = await survivor.run(target, this.#events);
      this.#report.warnOfIgnored();
      return { ...survived, members: () => survivor.members(survived.machine) };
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
      throw this.#refusal ?? thrown;
    });
    if (this.#refusal !== undefined) throw this.#refusal;
    return result;
  }

  /** Logger that is silent after a refusal, since sound objects are then reported as damaged. */
  get #logger(): Logger {
    const at =
      (level: keyof Logger): Logger['warn'] =>
      (fields, message) => {
        if (this.#refusal === undefined) this.#order.logger[level](fields, message);
      };
    return { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') };
  }

  readonly #events: { readonly progress: Progress } = {
    progress: (phase, done, total) => {
      if (this.#refusal !== undefined) throw this.#refusal;
      if (phase === 'loading') this.#admit(total);
      this.#check();
      this.#order.progress(phase, done, total);
    },
  };

  get #takenBytes(): number {
    return Math.max(0, process.memoryUsage.rss() - this.#startBytes);
  }

  /** Memory for a whole copy. It includes what is taken already, since a copy is freed before the next is loaded. */
  get #roomBytes(): number {
    return this.#order.bytesMax ?? spareBytes() - SPARE_BYTES_MIN + this.#takenBytes;
  }

  #admit(storedBytes: number): void {
    if (storedBytes <= this.#admittedBytes) return;
    const { tier } = this.#definition;
    const neededBytes = BASE_BYTES + Math.min(Math.ceil(storedBytes * BYTES_PER_STORED), tier?.memoryBytes ?? Infinity);
    const roomBytes = Math.max(0, this.#roomBytes);
    if (neededBytes > roomBytes)
      this.#refuse(`it needs about ${sizeText(neededBytes)}, and may take ${sizeText(roomBytes)}`);
    this.#admittedBytes = storedBytes;
  }

  /** Catches what the estimate misses: small keys, data that the log adds, and a node that grows meanwhile. */
  #check(): void {
    const nowMs = performance.now();
    if (nowMs - this.#checkedMs < MEMORY_EVERY_MS) return;
    this.#checkedMs = nowMs;
    const takenBytes = this.#takenBytes;
    if (takenBytes > this.#roomBytes) this.#refuse(`it was given up at ${sizeText(takenBytes)}`);
  }

  #refuse(why: string): never {
    const { bytesMax } = this.#order;
    const advice =
      this.#order.advice ??
      (bytesMax === undefined
        ? 'run the command where more memory is free, or let it take a certain amount with --memory SIZE'
        : 'raise --memory');
    const orTier = this.#order.tierDir === null ? ', or keep the values on a disk with --tier-dir DIR' : '';
    const text = `there is no room for a second copy of the data: ${why}; ${advice}${orTier}`;
    this.#refusal = new OperationalError('LIMIT', text);
    throw this.#refusal;
  }
}

const storedBytesOf = (snapshot: SoundSnapshot | undefined): number =>
  snapshot?.manifest.parts.reduce((sum, { bytes }) => sum + bytes, 0) ?? 0;
