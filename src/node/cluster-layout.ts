// Derives the members from the configuration. A member's raft id is its place among the sorted names, the same on every
// node, whatever the order in `peers`.
import { createHash } from 'node:crypto';
import { OperationalError } from '../base/errors.ts';
import type { ClusterLabel } from '../base/inquiry.ts';
import { type DataDirIdentity, type DataDirMember, readIdentity } from '../log/disk/identity-file.ts';
import { clientPortOf, peerPortOf, type ConfigValues } from '../server/config/directives.ts';
import type { RestoredMember } from '../snapshots/format/restore-files.ts';

export interface Member {
  readonly id: number;
  readonly name: string;
  readonly host: string;
  readonly peerPort: number;
  readonly clientPort: number;
}

/** Returns this node alone if `peers` is empty. */
export function membersOf(values: Readonly<ConfigValues>): Member[] {
  const self = values['node-id'];
  const { peers } = values;
  if (peers.length === 0) {
    return [{ id: 1, name: self, host: '127.0.0.1', peerPort: peerPortOf(values), clientPort: clientPortOf(values) }];
  }
  const members = numbered(
    peers.map(({ id, host, peerPort, clientPort }) => ({
      name: id,
      host,
      peerPort,
      clientPort: clientPort ?? clientPortOf(values),
    })),
  );
  if (!members.some(({ name }) => name === self)) {
    throw new OperationalError(
      'CONFIG',
      `node-id: this node is ${self}, but peers names only ${members.map(({ name }) => name).join(', ')}; every node must be in peers, itself included`,
    );
  }
  return members;
}

export function numbered(members: ReadonlyArray<Omit<Member, 'id'>>): Member[] {
  return members.toSorted((a, b) => (a.name < b.name ? -1 : 1)).map((member, i) => ({ id: i + 1, ...member }));
}

export function storedMembers(members: readonly Member[]): DataDirMember[] {
  return members.map(({ id, name, host, peerPort, clientPort }) => ({ id, name, host, port: peerPort, clientPort }));
}

export const labelOf = (values: Readonly<ConfigValues>): ClusterLabel => ({
  name: values['cluster-name'],
  shard: values.shard,
});

export function membersIn({ members }: DataDirIdentity): RestoredMember[] {
  return members.map(({ name, host, port, clientPort }) => ({ name, host, peerPort: port, clientPort }));
}

/** Returns undefined if the data directory has no readable identity. */
export function identityIn({ dir }: Readonly<ConfigValues>): DataDirIdentity | undefined {
  try {
    return readIdentity(dir);
  } catch {
    return undefined;
  }
}

/** Returns the members of this cluster's first start, from the data directory or else `peers`. */
export function firstMembers(values: Readonly<ConfigValues>, clusterId: string): readonly RestoredMember[] | undefined {
  const identity = identityIn(values);
  if (identity?.clusterId === clusterId) return membersIn(identity);
  return identity === undefined && values.peers.length > 0 ? membersOf(values) : undefined;
}

/**
 * Returns members whose ids are certain, for a log that names none. `peers` may have been edited since the first start,
 * and its ids with it, so it counts only if the cluster's id was derived from it.
 */
export function knownMembers(values: Readonly<ConfigValues>, clusterId: string): readonly DataDirMember[] {
  const identity = identityIn(values);
  if (identity !== undefined) return identity.clusterId === clusterId ? identity.members : [];
  const members = membersOf(values);
  return derivedClusterId(members) === clusterId ? members : [];
}

/** Returns the cluster id if none is configured: the same on every node with the same members. */
export function derivedClusterId(members: readonly Member[]): string {
  const text = members.map((member) => `${member.name}=${member.host}:${member.peerPort}`).join(',');
  return createHash('sha256').update(text).digest('hex').slice(0, 16);
}

/** Returns whether the directory began with a restored state that has overruled the node's own requirepass. */
export const guardsDefaultIn = (values: Readonly<ConfigValues>): boolean =>
  identityIn(values)?.bootstrap['guardsDefault'] === true;
