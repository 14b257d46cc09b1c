// Counts the members' digests of one checkpoint, and gives the verdict that the leader's next checkpoint carries.
//
// What must hold:
// - Only a majority of the voters with data can outvote a member, which then loses its data.
// - No digest is confirmed against a dissent without such a majority.
// - Silence delays a verdict only while a member is awaited, or while too few voters are there to commit it.
import { type Basis, isSameDigest } from '../../engine/machine/checkpoints.ts';
import type { Digest } from '../../store/keyspace/types.ts';

/**
 * - serves: the member has no reason to doubt its data.
 * - doubted: it has dropped out until a majority decides, and may be part of that majority.
 * - contradicted: its data differ from a digest that an older release has logged. It is part of no majority, and
 *   stops no leader, since members that replay a log alike can still lack the results that clients were given.
 * - abstains: it has given its data up.
 */
export const DATA_STATUSES = ['serves', 'doubted', 'contradicted', 'abstains'] as const;

export interface Ballot {
  readonly digest: Digest;
  readonly dataStatus: (typeof DATA_STATUSES)[number];
}

export interface Participant {
  readonly isVoter: boolean;
  readonly hasData: boolean;
  readonly isConnected: boolean;
  /** True while the member still has time to answer. */
  readonly isAwaited: boolean;
  readonly ballot: Ballot | undefined;
}

export interface Tally {
  readonly basis: Basis;
  readonly digest: Digest;
  /** True if the verdict makes a member drop out or come back, so that it should be logged at once. */
  readonly isUrgent: boolean;
}

const isMajority = (part: readonly unknown[], all: readonly unknown[]): boolean => 2 * part.length > all.length;

/** Returns undefined while the leader should log no checkpoint. `own` is its ballot. */
export function tally(own: Ballot, others: readonly Participant[]): Tally | undefined {
  const all = [{ isVoter: true, hasData: true, isConnected: true, isAwaited: false, ballot: own }, ...others];
  const voters = all.filter(({ isVoter }) => isVoter);
  const holders = voters.filter(({ hasData }) => hasData);
  const cast = all.flatMap(({ ballot }) => (ballot === undefined || ballot.dataStatus === 'abstains' ? [] : ballot));
  const verdict = (basis: Basis, digest: Digest): Tally => {
    // A member that serves changes its status by a mismatch, and one that has dropped out by a match.
    const changes = ({ dataStatus, digest: its }: Ballot): boolean =>
      (dataStatus === 'serves') !== isSameDigest(its, digest) || (basis === 'majority' && dataStatus !== 'serves');
    return { basis, digest, isUrgent: basis === 'undecided' || cast.some(changes) };
  };

  const shared = majorityDigest(holders);
  if (shared !== undefined) return verdict('majority', shared);
  if (own.dataStatus !== 'serves' || holders.some(({ isAwaited, ballot }) => isAwaited && ballot === undefined))
    return undefined;
  // A leader that is cut off would otherwise vouch for itself, in an entry that commits once the others are back.
  const isPresent = ({ isConnected, ballot }: Participant): boolean => isConnected || ballot !== undefined;
  if (!isMajority(voters.filter(isPresent), voters)) return undefined;
  if (cast.every(({ digest }) => isSameDigest(digest, own.digest))) return verdict('unopposed', own.digest);
  const allies = voters.filter((voter) => isAlly(voter, own.digest));
  return verdict(isMajority(allies, voters) ? 'disputed' : 'undecided', own.digest);
}

/** A witness counts even while it is down: its return could not end the wait, since it has no digest. */
function isAlly({ hasData, isConnected, ballot }: Participant, digest: Digest): boolean {
  if (ballot === undefined) return isConnected || !hasData;
  return (
    ballot.dataStatus === 'contradicted' || (ballot.dataStatus !== 'abstains' && isSameDigest(ballot.digest, digest))
  );
}

function majorityDigest(holders: readonly Participant[]): Digest | undefined {
  const digests = holders.flatMap(({ ballot }) =>
    ballot?.dataStatus === 'serves' || ballot?.dataStatus === 'doubted' ? ballot.digest : [],
  );
  const sharing = (digest: Digest): Digest[] => digests.filter((other) => isSameDigest(other, digest));
  return digests.find((digest) => isMajority(sharing(digest), holders));
}
