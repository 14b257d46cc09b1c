// Tells the operator that a node or a snapshotter has stopped although the backup lacks writes.
import type { Logger } from '../../base/interfaces/logger.ts';

/** Exit code of such a stop. It differs from that of a failure, after which a supervisor should restart the process. */
export const UNARCHIVED_EXIT_CODE = 3;

/** `fault`: empty if nothing has failed, and only the time has run out. */
export function warnOfUnarchived(logger: Logger, archivedIndex: number, writtenIndex: number, fault: string): void {
  logger.warn(
    { archivedIndex, writtenIndex, reason: fault || 'the archive was not complete within shutdown-timeout' },
    "the backup lacks the last writes: keep the nodes' data directories until a snapshotter has archived them",
  );
}
