// Decides, before a node with a data directory serves, whether that directory still has a future.
//
// What must hold:
// - [successor-has-begun] A node gives up its cluster only on an operator's order, or for a successor that has begun,
//   which means that it has had a leader. A founding that was called off must not stop the cluster that went on.
// - [silence-is-no-answer] A node that has read the record of a successor serves only once the store has said that the
//   successor has archived nothing or was disowned, or the leader of its own cluster has answered.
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
  /** Called with the id of the successor, before the fate `replaced` is returned for it. */
  readonly replacedBy?: (successor: string) => void;
}

function replacedBy(directory: OwnDirectory, successor: string): Fate {
  directory.replacedBy?.(successor);
  return 'replaced';
}

/** Returns the fate as far as the other nodes know it. The store is asked only whether a successor was disowned. */
export function* fateByPeers(directory: OwnDirectory, backups: Pick<Backups, 'isDisowned'> | undefined): Job<Fate> {
  const { clusterId, nodeId, askAll } = directory;
  const members = (yield* askAll()).filter(isMemberAnswer);
  for (const { clusterId: id } of members.filter(({ leads, replaces }) => leads && replaces === clusterId))
    if (backups === undefined || (yield* backups.isDisowned(id)) !== true) return replacedBy(directory, id);
  const own = members.filter((member) => member.clusterId === clusterId);
  if (own.some(({ committed }) => committed.index > 0 && isRemovedFrom(committed.configuration, nodeId)))
    return 'removed';
  return own.some(({ leads }) => leads) ? 'current' : 'unknown';
}

/**
 * The store is asked only if no leader answers: a majority of old directories may have returned together. `pause` says
 * why the node waits, and ends when it is to ask again.
 */
export function* fateAtStart(
  directory: OwnDirectory,
  order: RecoveryOrder | undefined,
  backups: Pick<Backups, 'successorsOf' | 'hasArchived' | 'isDisowned'> | undefined,
  pause: (reason: string) => Job,
): Job<Fate> {
  if (order?.clusterId === directory.clusterId) return 'replaced';
  let fate = yield* fateByPeers(directory, backups);
  if (fate !== 'unknown' || backups === undefined) return fate;
  const successors = yield* backups.successorsOf(directory.clusterId);
  while (fate === 'unknown') {
    let doubt: string | undefined;
    for (const id of successors) {
      if ((yield* backups.isDisowned(id)) === true) continue;
      const answer = yield* backups.hasArchived(id);
      if (answer === true) return replacedBy(directory, id);
      if (answer !== false)
        doubt = `cluster ${id} was to replace this one, and the object store does not say whether it has begun: ${answer}`;
    }
    if (doubt === undefined) break;
    yield* pause(doubt);
    fate = yield* fateByPeers(directory, backups);
  }
  return fate;
}
