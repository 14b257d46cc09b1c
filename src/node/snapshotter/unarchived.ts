// Tells the operator that a node or a snapshotter has stopped although the backup lacks writes.
import type { Logger } from '../../base/interfaces/logger.ts';

/** Exit code of such a stop. A failure has another. */
export const UNARCHIVED_EXIT_CODE = 3;

/** `fault`: empty if nothing has failed, and only the time has run out. */
export function warnOfUnarchived(logger: Logger, archivedIndex: number, writtenIndex: number, fault: string): void {
  logger.warn(
    { archivedIndex, writtenIndex, reason: fault || 'the archive was not complete within shutdown-timeout' },
    "the backup lacks the last writes: keep the nodes' data directories until a snapshotter has archived them",
  );
}

/** Warns of a stop that can't tell whether the backup has the writes which earlier processes have acknowledged. */
export function warnOfUnchecked(logger: Logger, reason: string): void {
  logger.warn({ reason }, "the backup may lack the last writes: keep the nodes' data directories");
}
