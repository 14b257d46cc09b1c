// Decides, before a node with a data directory serves, whether that directory still has a future.
//
// What must hold:
// - [successor-has-begun] A node gives up its cluster only on an operator's order, or for a successor that has begun,
//   which means that it has had a leader. A founding that was called off must not stop the cluster that went on.
import { isRemovedFrom } from '../../base/configuration.ts';
import { isMemberAnswer, type InquiryAnswer } from '../../base/inquiry.ts';
import type { Job } from '../../base/job.ts';
import type { RecoveryOrder } from '../../base/recovery-order.ts';
import type { Backups } from './start-options.ts';

/**
 * removed: the cluster has removed this member. replaced: another cluster takes the place of this one, or has taken it.
 * current: the cluster has a leader. unknown: nobody who could tell has answered, so the node serves, and asks again.
 */
export type Fate = 'removed' | 'replaced' | 'current' | 'unknown';

export interface OwnDirectory {
  readonly clusterId: string;
  readonly nodeId: number;
  /** Asks all nodes that it knows, this one included. A text says why there is no answer. */
  readonly askAll: () => Job<ReadonlyArray<InquiryAnswer | string>>;
}

/** Returns the fate as far as the other nodes know it. */
export function* fateByPeers({ clusterId, nodeId, askAll }: OwnDirectory): Job<Fate> {
  const members = (yield* askAll()).filter(isMemberAnswer);
  if (members.some(({ leads, replaces }) => leads && replaces === clusterId)) return 'replaced';
  const own = members.filter((member) => member.clusterId === clusterId);
  if (own.some(({ committed }) => committed.index > 0 && isRemovedFrom(committed.configuration, nodeId)))
    return 'removed';
  return own.some(({ leads }) => leads) ? 'current' : 'unknown';
}

/** The store is asked only if no leader answers: a majority of old directories may have returned together. */
export function* fateAtStart(
  directory: OwnDirectory,
  order: RecoveryOrder | undefined,
  backups: Pick<Backups, 'hasSuccessor'> | undefined,
): Job<Fate> {
  if (order?.clusterId === directory.clusterId) return 'replaced';
  const fate = yield* fateByPeers(directory);
  if (fate !== 'unknown' || backups === undefined) return fate;
  return (yield* backups.hasSuccessor(directory.clusterId)) ? 'replaced' : 'unknown';
}
