// Changes of members, on the leader (Raft thesis 4.1 to 4.3). A change that keeps the voters (learners come and go) is
// one entry; any other begins with a joint configuration, which the leader ends as soon as it is committed.
//
// What must hold:
// - A change begins only when the newest configuration is committed and not joint, and an entry of this term is
//   committed. Otherwise two leaders could each have a change under way without knowing of the other's: the flaw of the
//   single-server change.
// - A leader that is no longer a voter leads until the entry that says so is committed, and counts itself in no quorum.
import { encodeConfiguration } from '../../base/configuration.ts';
import { entering, isJoint, leaving } from './membership.ts';
import type { RaftCore } from './core.ts';
import type { Leadership } from './leadership.ts';
import { committedInTerm } from './reads.ts';
import { appendEntry, broadcastAppend } from './replication.ts';
import { bestSuccessor } from './transfer.ts';
import type { ChangeResult, ConfigurationChange } from './types.ts';
import { MessageType } from './types.ts';

export function proposeChange(core: RaftCore, leadership: Leadership, change: ConfigurationChange): ChangeResult {
  const { configurations, log } = core;
  if (leadership.transferee !== 0) return { ok: false, reason: 'transferring' };
  if (!configurations.isSettled(log.commit) || !committedInTerm(core, leadership))
    return { ok: false, reason: 'change-under-way' };
  const { configuration } = configurations.current;
  const index = appendEntry(core, leadership, encodeConfiguration(entering(configuration, change)));
  broadcastAppend(core, leadership);
  return { ok: true, term: core.term, index };
}

/** Continues a change after every input: ends a committed joint configuration, or steps down as a removed leader. */
export function advanceChange(core: RaftCore, leadership: Leadership): void {
  const { current } = core.configurations;
  if (current.index > core.log.commit || !committedInTerm(core, leadership)) return;
  if (isJoint(current.configuration)) {
    // The log must not grow during a transfer: end the joint configuration later, or leave it to the next leader.
    if (leadership.transferee !== 0) return;
    appendEntry(core, leadership, encodeConfiguration(leaving(current.configuration)));
    broadcastAppend(core, leadership);
  } else if (!core.isVoter(core.id)) {
    stepDown(core, leadership);
  }
}

/** Steps down as a removed member. The best successor, if any, campaigns at once; no lease outlives this. */
function stepDown(core: RaftCore, leadership: Leadership): void {
  const successor = bestSuccessor(core, leadership, core.log.commit);
  if (successor !== 0) core.send(MessageType.timeoutNow, successor);
  core.becomeFollower(core.term, 0);
}
