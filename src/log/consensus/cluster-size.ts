// Rules for the size of a cluster: the number of members that it should have, witnesses included. Nodes may add
// themselves while it has fewer (holdfast start), and the leader removes members while it has more.
import type { Configuration, MemberAddress } from '../../base/configuration.ts';
import { byName } from '../../base/inquiry.ts';
import type { ConfigurationChange } from '../raft/types.ts';

export const sizeOf = ({ size, members }: Configuration): number => size ?? members.length;

/** Returns the change with this size, which the log states only where it differs from the number of members. */
export const withSize = (change: ConfigurationChange, size: number): ConfigurationChange =>
  size === change.voters.length + change.learners.length ? change : { ...change, size };

/**
 * Returns the members beyond the size, the first to go first: those with data and the highest names, since a
 * StatefulSet shrinks from its end.
 */
export function surplusOf(configuration: Configuration, hasData: (id: number) => boolean): MemberAddress[] {
  const { members } = configuration;
  const lastFirst = members.filter(({ id }) => hasData(id)).sort((a, b) => byName(b, a));
  return lastFirst.slice(0, Math.max(0, members.length - sizeOf(configuration)));
}
