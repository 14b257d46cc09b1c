// Makes a second copy of the data, as it was at a past moment, from the object store.
//
// What must hold: a node on the same machine keeps its memory and its CPU. The copy is refused, or given up, before it
// takes the last memory.
import os from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { OperationalError } from '../../base/errors.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import { MiB } from '../../base/limits.ts';
import type { Machine } from '../../engine/machine/machine.ts';
import { DEFINITION } from '../../features/all.ts';
import type { StoreChoice } from '../../node/store-options.ts';
import { dieFirstWithoutMemory, spareBytes } from '../../platform/spare-memory.ts';
import { sizeText, timeText } from '../../platform/terminal.ts';
import { type ReplayObserver, Restore, type RestorePlan } from '../../snapshots/restore/restore.ts';
import type { RestoreTarget } from '../../snapshots/restore/replayer.ts';

/** Memory that is left to the other processes of the machine. */
const LEFT_BYTES = 128 * MiB;
/** Memory of a replay without data. */
const BASE_BYTES = 64 * MiB;
/** Estimated memory for each byte of a snapshot. */
const BYTES_PER_STORED = 1.5;
const MEMORY_EVERY_MS = 50;
const ARCHIVE_EVERY_MS = 500;
/** Three times the default of archive-interval-seconds. */
export const ARCHIVE_WAIT_MS = 30_000;

export interface PastOrder {
  readonly target: RestoreTarget;
  /** Last entry that the cluster has committed; undefined: unknown. */
  readonly liveIndex: number | undefined;
  /** Longest wait for the archive to reach the target or `liveIndex`. */
  readonly waitMs: number;
  /** Memory that the copy may take; undefined: what the machine can spare. */
  readonly bytesMax?: number | undefined;
  readonly observer?: ReplayObserver;
  readonly logger: Logger;
  readonly progress: (phase: 'waiting' | 'loading' | 'replaying', done: number, total: number) => void;
}

export interface PastState {
  readonly machine: Machine;
  /** False if the cluster may have written more before the target than the archive has. */
  readonly isComplete: boolean;
}

export async function pastState({ store, clusterId }: StoreChoice, order: PastOrder): Promise<PastState> {
  const { bytesMax, liveIndex, logger, observer, progress, target, waitMs } = order;
  os.setPriority(Math.max(os.getPriority(), os.constants.priority.PRIORITY_BELOW_NORMAL));
  dieFirstWithoutMemory();
  const restoring = new Restore(store, clusterId, DEFINITION, logger, timeText, observer);
  const startedMs = performance.now();
  while (liveIndex !== undefined && !(await restoring.hasArchived(target, liveIndex))) {
    const waitedMs = performance.now() - startedMs;
    if (waitedMs >= waitMs) break;
    progress('waiting', waitedMs, waitMs);
    await sleep(ARCHIVE_EVERY_MS);
  }
  const room = new Room(bytesMax);
  room.admit(await restoring.plan(target));
  const { machine, endsEarly } = await restoring.run(target, {
    progress: (phase, done, total) => {
      room.check();
      progress(phase, done, total);
    },
  });
  return { machine, isComplete: !endsEarly || machine.appliedIndex >= (liveIndex ?? Infinity) };
}

export const archiveEndText = ({ appliedIndex, timeMs }: Machine): string =>
  `the archive ends at entry ${appliedIndex} of ${timeText(timeMs)}`;

class Room {
  readonly #bytesMax: number | undefined;
  readonly #startBytes = process.memoryUsage.rss();
  #checkedMs = 0;

  constructor(bytesMax: number | undefined) {
    this.#bytesMax = bytesMax;
  }

  get #takenBytes(): number {
    return process.memoryUsage.rss() - this.#startBytes;
  }

  get #leftBytes(): number {
    return this.#bytesMax === undefined ? spareBytes() - LEFT_BYTES : this.#bytesMax - this.#takenBytes;
  }

  admit({ snapshot }: RestorePlan): void {
    const stored = snapshot?.manifest.parts.reduce((sum, { bytes }) => sum + bytes, 0) ?? 0;
    const needed = BASE_BYTES + Math.ceil(stored * BYTES_PER_STORED);
    const left = Math.max(0, this.#leftBytes);
    if (needed > left) throw this.#refusal(`it needs about ${sizeText(needed)}, and may take ${sizeText(left)}`);
  }

  /** Catches what the estimate misses: data that compress well, or that the log adds. */
  check(): void {
    const nowMs = performance.now();
    if (nowMs - this.#checkedMs < MEMORY_EVERY_MS) return;
    this.#checkedMs = nowMs;
    if (this.#leftBytes < 0) throw this.#refusal(`it was given up at ${sizeText(this.#takenBytes)}`);
  }

  #refusal(why: string): OperationalError {
    const advice =
      this.#bytesMax === undefined ? 'run holdfast key on a machine with more free memory' : 'raise --memory';
    return new OperationalError('LIMIT', `there is no room for a second copy of the data: ${why}; ${advice}`);
  }
}
