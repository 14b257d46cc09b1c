// Says why a member has no majority, or does not count towards one, and what an operator can do. The log, the probes,
// INFO and errors to clients all use these words.
//
// What must hold: a text is one line of ASCII without "=", since client libraries split INFO's values at that sign.
import type { MemberState } from '../../base/interfaces/link.ts';

export const NO_LEADER = 'no leader is known: there is no majority, or an election is in progress';
export const STORE_AWAY = 'this node waits for a snapshot from the object store, which does not answer or fails';

const counts = ({ connected, rejoining }: MemberState): boolean => connected && !rejoining;

function absenceOf({ name, connected, absence = 'not connected', rejoining }: MemberState): string {
  return `${name} (${[...(rejoining ? ['rejoining'] : []), ...(connected ? [] : [absence])].join('; ')})`;
}

function adviceOf(voters: readonly MemberState[], needed: number): string {
  const intact = voters.filter(({ rejoining }) => !rejoining);
  if (intact.length >= needed)
    return (
      'Start the missing members, or repair the names, network or settings by which this node reaches them; if they ' +
      'are lost for good, use restore-from-survivor or holdfast restore --from-node'
    );
  const sources = intact.filter(({ hasData }) => hasData).map(({ name }) => name);
  return (
    'Too many members have lost their logs to be taken in again: the data must come from restore-from-survivor or ' +
    `holdfast restore --from-node${sources.length === 0 ? '' : ` with the directory of ${sources.join(' or ')}`}, or from a backup`
  );
}

function whyNoFirstElection(members: readonly MemberState[]): string | undefined {
  const awaited = members.filter(({ isAwaited }) => isAwaited === true);
  if (awaited.length === 0) return undefined;
  // A founder that is connected mostly waits for the same missing one.
  const absent = awaited.filter(({ connected }) => !connected).map(absenceOf);
  const missing = absent.length > 0 ? absent : awaited.map(({ name }) => `${name} (it has not met all the others)`);
  return (
    `this node has no log yet, and a new cluster begins only once all its founders have met. Missing: ${missing.join(', ')}. ` +
    'Start every founder after holdfast init, and let each reach all others. If a directory is refused because it ' +
    'was made again, empty it and run holdfast init --rejoin yes. If a founder will never run, make the cluster ' +
    'again without it'
  );
}

/** Returns undefined if enough voters are connected to elect a leader. `members` include this node. */
export function whyNoMajority(members: readonly MemberState[]): string | undefined {
  // A reason for a refusal is a peer's own text.
  return (whyNoFirstElection(members) ?? whyTooFew(members))?.replace(/[^ -<>-~]/g, ' ');
}

function whyTooFew(members: readonly MemberState[]): string | undefined {
  const voters = members.filter(({ role }) => role === 'voter');
  const needed = Math.floor(voters.length / 2) + 1;
  const present = voters.filter(counts).length;
  if (voters.length === 0 || present >= needed) return undefined;
  const missing = voters.filter((voter) => !counts(voter)).map(absenceOf);
  return (
    `no majority: ${present} of ${voters.length} voters can vote, and ${needed} must. ` +
    `Missing: ${missing.join(', ')}. ${adviceOf(voters, needed)}`
  );
}

/** Returns undefined if the member is a voter whose vote counts. */
export function whyNoVote(self: MemberState | undefined): string | undefined {
  if (self === undefined) return 'this node is not among the members that it knows of';
  if (self.rejoining) return 'this member is rejoining: it votes once a majority has taken it in again';
  if (self.role === 'learner') return 'this member is a learner: it votes once it has caught up';
  if (self.role === 'leaving') return 'this member is being removed';
  return self.isVoteBlocked === true ? 'this member has just restarted: it votes after an election timeout' : undefined;
}
