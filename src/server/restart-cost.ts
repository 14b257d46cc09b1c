// Estimates how long this node would take to get its data back after a crash: it starts, loads the published snapshot,
// and applies the log behind it again. Asks for a snapshot once that replay would exceed restart-replay-seconds.
//
// What must hold:
// - A replay is measured in processor time, so a busy host or a hung disk asks for no snapshot. The measure is local
//   to this node, and never enters the machine.
// - Snapshots for this reason take at most a tenth of the time. The duration of the last one is read from the log, so
//   it outlives restarts of the nodes and takeovers by other snapshotters.
import { RESTART_REST_FACTOR } from '../base/interfaces/publisher.ts';
import { MiB } from '../base/limits.ts';
import type { Machine } from '../engine/machine/machine.ts';

/** Time of apply after which the processor's share is sampled. A sample takes a few system calls. */
const SAMPLE_MS = 50;
/** Checkpoints that are remembered. Beyond that every second one is forgotten, which overestimates a little. */
const CHECKPOINTS_MAX = 4096;
/** Load that is assumed beside the measured one, since a small snapshot says little about the speed of a large one. */
const ASSUMED_LOAD: Load = { bytes: 16 * MiB, ms: 400 };
/** Beginning of a replay that takes twice as long as it did in service, since V8 has not optimised its code yet. */
const COLD_MS = 1000;

export interface RestartCostHost {
  readonly machine: () => Pick<Machine, 'appliedIndex' | 'timeMs'> & {
    readonly publishing: { readonly newest: { readonly index: number; readonly timeMs: number } | undefined };
  };
  /** Returns the time that this process has spent applying entries, by the monotonic clock. */
  readonly applyMs: () => number;
  /** See ServerOptions. */
  readonly processorShare: () => number;
  readonly startMs: number;
  readonly logTimeMs: () => number;
  /** Returns restart-replay-seconds in milliseconds; 0: no limit. */
  readonly replayMsMax: () => number;
}

interface Load {
  readonly bytes: number;
  readonly ms: number;
}

interface Checkpoint {
  readonly index: number;
  /** Log time of its entry. */
  readonly timeMs: number;
  /** Processor time that apply had taken until then. */
  readonly spentMs: number;
}

export class RestartCost {
  readonly #host: RestartCostHost;
  /** Processor time of apply since the start of the process, up to the last sample. */
  #spentMs = 0;
  /** Value of `applyMs` at the last sample. */
  #sampledMs = 0;
  /** Places at which a snapshot may have been made, in order. The first is the last one at or before the published. */
  #checkpoints: Checkpoint[] = [{ index: 0, timeMs: 0, spentMs: 0 }];
  #lastLoad: Load = { bytes: 0, ms: 0 };

  constructor(host: RestartCostHost) {
    this.#host = host;
  }

  /** Call it when the machine has applied a checkpoint, or has been replaced by a snapshot. */
  noteCheckpoint(): void {
    const { appliedIndex: index, timeMs } = this.#host.machine();
    if (index <= this.#checkpoints.at(-1)!.index) return;
    this.#sample();
    this.#checkpoints.push({ index, timeMs, spentMs: this.#spentMs });
    if (this.#checkpoints.length > CHECKPOINTS_MAX) this.#checkpoints = this.#checkpoints.filter((_, i) => i % 2 === 0);
  }

  /** Notes how long this node has taken to load an RDB file of this size. */
  noteLoad(bytes: number, ms: number): void {
    this.#lastLoad = { bytes, ms };
  }

  /** Returns the expected time of a restart from a snapshot of this size. */
  restartMs(snapshotBytes: number): number {
    const msPerByte = (this.#lastLoad.ms + ASSUMED_LOAD.ms) / (this.#lastLoad.bytes + ASSUMED_LOAD.bytes);
    const replayMs = this.replayMs();
    // Entries that this process applied while it was cold itself were measured with their warm-up.
    const warmUpMs = Math.min(COLD_MS, replayMs, this.#base().spentMs);
    return this.#host.startMs + snapshotBytes * msPerByte + replayMs + warmUpMs;
  }

  /** Returns the processor time that the entries behind the published snapshot have taken. */
  replayMs(): number {
    if (this.#host.applyMs() - this.#sampledMs >= SAMPLE_MS) this.#sample();
    return this.#spentMs - this.#base().spentMs;
  }

  /** Returns true if the replay is too long, and the last snapshot was followed by enough rest. */
  isSnapshotDue(): boolean {
    const { replayMsMax, machine, logTimeMs } = this.#host;
    if (this.replayMs() <= replayMsMax() || replayMsMax() === 0) return false;
    const published = machine().publishing.newest;
    const base = this.#base();
    // A node that has never been at that snapshot's entry does not know when it began.
    if (published?.index !== base.index) return true;
    return logTimeMs() - published.timeMs >= RESTART_REST_FACTOR * (published.timeMs - base.timeMs);
  }

  #sample(): void {
    const applyMs = this.#host.applyMs();
    this.#spentMs += (applyMs - this.#sampledMs) * this.#host.processorShare();
    this.#sampledMs = applyMs;
  }

  /** Returns the checkpoint from which a restart would replay, and forgets the earlier ones. */
  #base(): Checkpoint {
    const publishedIndex = this.#host.machine().publishing.newest?.index ?? 0;
    while ((this.#checkpoints[1]?.index ?? Infinity) <= publishedIndex) this.#checkpoints.shift();
    return this.#checkpoints[0]!;
  }
}
