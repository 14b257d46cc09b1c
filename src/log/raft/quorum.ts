// Quorums. A quorum is a list of majorities that must all agree: one for a plain configuration, two (old and new
// voters) for a joint one (Raft thesis 4.3). All agreements are decided here. For a muted member the caller's callback
// returns no value, so it counts in the size but not in the agreement. Without any voter, as on a new node that waits
// for the log, there is no agreement.
import type { NodeId } from './types.ts';

export type Quorum = readonly (readonly NodeId[])[];

export type VoteResult = 'won' | 'lost' | 'pending';

export function majoritySize(voters: number): number {
  return Math.floor(voters / 2) + 1;
}

/**
 * Returns the largest v such that a quorum of voters has a value ≥ v: the index that may be committed, the newest
 * answered round, the end of the promises behind a lease. An empty majority beside another requires nothing (etcd:
 * quorum/majority.go). −Infinity without any voter.
 */
export function quorumValue(quorum: Quorum, valueOf: (id: NodeId) => number): number {
  let lowest = Infinity;
  for (const voters of quorum) {
    if (voters.length === 0) continue;
    // Counts instead of sorting: there are few voters, and this runs several times for each entry.
    let highest = -Infinity;
    for (const id of voters) {
      const value = valueOf(id);
      if (value <= highest) continue;
      let reached = 0;
      for (const other of voters) if (valueOf(other) >= value) reached++;
      if (reached >= majoritySize(voters.length)) highest = value;
    }
    lowest = Math.min(lowest, highest);
  }
  return lowest === Infinity ? -Infinity : lowest;
}

export function quorumHas(quorum: Quorum, holds: (id: NodeId) => boolean): boolean {
  let asked = false;
  for (const voters of quorum) {
    if (voters.length === 0) continue;
    asked = true;
    let count = 0;
    for (const id of voters) if (holds(id)) count++;
    if (count < majoritySize(voters.length)) return false;
  }
  return asked;
}

/**
 * Counts votes; `voteOf` returns undefined for a voter that has not answered. 'lost' as soon as some majority is out of
 * reach, or without any voter.
 */
export function voteResult(quorum: Quorum, voteOf: (id: NodeId) => boolean | undefined): VoteResult {
  if (quorumHas(quorum, (id) => voteOf(id) === true)) return 'won';
  return quorumHas(quorum, (id) => voteOf(id) !== false) ? 'pending' : 'lost';
}

export function quorumMembers(quorum: Quorum): NodeId[] {
  return [...new Set(quorum.flat())].sort((a, b) => a - b);
}
