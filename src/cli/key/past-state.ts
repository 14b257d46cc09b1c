// Makes a second copy of the data, as it was at a past moment, once the archive has reached that moment.
import { setTimeout as sleep } from 'node:timers/promises';
import type { Moment } from '../../base/moment.ts';
import type { Machine } from '../../engine/machine/machine.ts';
import type { StoreChoice } from '../../node/store-options.ts';
import { timeText } from '../../platform/terminal.ts';
import { type CopyOrder, SecondCopy, surveyOf } from '../second-copy.ts';

const ARCHIVE_EVERY_MS = 500;
/** Three times the default of archive-interval-seconds. */
export const ARCHIVE_WAIT_MS = 30_000;

export interface PastOrder extends CopyOrder {
  readonly target: Moment;
  /** Last entry that the cluster has committed; undefined: unknown. */
  readonly liveIndex: number | undefined;
  /** Longest wait for the archive to reach the target or `liveIndex`. */
  readonly waitMs: number;
  readonly progress: (phase: 'waiting' | 'loading' | 'replaying', done: number, total: number) => void;
}

export interface PastState {
  readonly machine: Machine;
  /** False if the cluster may have written more before the target than the archive has. */
  readonly isComplete: boolean;
}

export async function pastState(choice: StoreChoice, order: PastOrder): Promise<PastState> {
  const { liveIndex, logger, progress, target, waitMs } = order;
  const survey = surveyOf(choice, logger);
  const startedMs = performance.now();
  while (liveIndex !== undefined && !(await survey.hasArchived(target, liveIndex))) {
    const waitedMs = performance.now() - startedMs;
    if (waitedMs >= waitMs) break;
    progress('waiting', waitedMs, waitMs);
    await sleep(ARCHIVE_EVERY_MS);
  }
  const { machine, endsEarly } = await new SecondCopy(order).fromStore(choice, target);
  return { machine, isComplete: !endsEarly || machine.appliedIndex >= (liveIndex ?? Infinity) };
}

export const archiveEndText = ({ appliedIndex, timeMs }: Machine): string =>
  `the archive ends at entry ${appliedIndex} of ${timeText(timeMs)}`;
