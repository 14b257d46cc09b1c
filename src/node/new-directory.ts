// Decides the contents of a new data directory, from the configuration and the snapshot that `holdfast restore` may
// have left there.
//
// What must hold: all nodes of a restored cluster begin with the same members, or not at all.
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { OperationalError } from '../base/errors.ts';
import type { DataDirInit } from '../log/disk/data-dir.ts';
import type { LoadedConfig } from '../server/config/config-file.ts';
import { type ConfigValues, peerPortOf } from '../server/config/directives.ts';
import { RestoreFile, type RestoredMember, type RestoreMeta } from '../snapshots/format/restore-files.ts';
import { readMeta } from '../snapshots/install/snapshot-files.ts';
import { derivedClusterId, type Member, membersOf, numbered, storedMembers } from './cluster-layout.ts';
import { lacksSecret, SECRET_NEEDED } from './own-secret.ts';
import { demandNoRedisFiles } from './redis-files.ts';

/** `foundedIn`: the directories that must not have Redis's files, unless it is a restore; none if the cluster exists. */
export function newDirectoryOf(loaded: LoadedConfig, foundedIn: readonly string[]): DataDirInit {
  const { values } = loaded;
  const restored = restoredMeta(path.resolve(values.dir), values['cluster-id']);
  if (restored === undefined) demandNoRedisFiles(foundedIn, loaded);
  const members = restored?.members === undefined ? membersOf(values) : restoredMembers(values, restored.members);
  const self = members.find((member) => member.name === values['node-id'])!;
  if (!values['member-data'] && members.length === 1) {
    throw new OperationalError(
      'CONFIG',
      'member-data: a witness cannot be a cluster by itself; name the other members in peers, or ' +
        'join a cluster with holdfast init --join',
    );
  }
  if (foundedIn.length > 0 && lacksSecret(loaded, members.length))
    throw new OperationalError('CONFIG', `cluster-secret: ${SECRET_NEEDED}`);
  return {
    hasData: values['member-data'],
    clusterId:
      restored?.clusterId ??
      (values['cluster-id'] || (members.length > 1 ? derivedClusterId(members) : randomBytes(8).toString('hex'))),
    nodeName: self.name,
    nodeId: self.id,
    members: storedMembers(members),
    bootstrap: guardsOf(restored),
    ...(restored === undefined
      ? {}
      : { logBase: { index: restored.index, term: restored.term, timeMs: restored.timeMs } }),
  };
}

/** Returns what a directory's `bootstrap` keeps of the backup that its cluster begins with. */
export const guardsOf = (backup?: Pick<RestoreMeta, 'guardsDefault' | 'protection'>): DataDirInit['bootstrap'] => ({
  ...(backup?.protection && { protection: backup.protection }),
  ...(backup?.guardsDefault === true && { guardsDefault: true }),
});

/** Returns the snapshot that the new cluster continues from, if `holdfast restore` made this directory. */
export function restoredMeta(dir: string, configured: string): RestoreMeta | undefined {
  const folder = path.join(dir, RestoreFile.folder);
  const meta = readMeta(folder);
  if (meta === undefined) {
    if (!fs.existsSync(folder)) return undefined;
    throw new OperationalError(
      'DATA_DIR',
      `${folder} has no restore.json: the restore, or its copy, did not finish, and this node would start ` +
        'empty; remove the directory, and run holdfast restore (or copy it) again',
    );
  }
  const { clusterId } = meta;
  if (configured !== '' && configured !== clusterId) {
    throw new OperationalError(
      'CONFIG',
      `cluster-id: it is ${configured}, but ${dir} was restored as the new cluster ${clusterId}; remove the ` +
        `directive, or set it to ${clusterId} on every node`,
    );
  }
  return meta;
}

/**
 * Returns the same members on every node: one that knew only itself would begin a second cluster with the same id.
 * Addresses in `peers` win, since members may have moved.
 */
export function restoredMembers(values: Readonly<ConfigValues>, restored: readonly RestoredMember[]): Member[] {
  const located = restored.filter(isLocated);
  const hasAddresses = located.length === restored.length && restored.length > 1;
  const isAsBefore = hasAddresses && values.peers.length === 0;
  const members = isAsBefore ? numbered(located) : membersOf(values);
  const expected = restored.flatMap(({ name }) => name ?? []).sort();
  const given = members.map(({ name }) => name);
  const self = members.find(({ name }) => name === values['node-id']);
  const isExpected = expected.length === 0 ? given.length === restored.length : given.join() === expected.join();
  if (self === undefined || !isExpected) {
    const what =
      self === undefined
        ? `node-id: this node is ${values['node-id']}`
        : `peers: this configuration names ${given.join(', ')}`;
    const whom =
      expected.length === 0 ? `${restored.length} member${restored.length === 1 ? '' : 's'}` : expected.join(', ');
    const advice = hasAddresses
      ? 'Name these in peers, or remove peers from the configuration: restore.json has their addresses.'
      : 'Name them in peers with their addresses, the same on every node.';
    throw new OperationalError(
      'CONFIG',
      `${what}, but ${path.resolve(values.dir)} was restored for ${whom}. ${advice} For other members, restore ` +
        'again with --nodes and their names',
    );
  }
  if (isAsBefore && self.peerPort !== peerPortOf(values)) {
    throw new OperationalError(
      'CONFIG',
      `peer-port: this node would listen on ${peerPortOf(values)}, but the other members expect ${self.name} ` +
        `on ${self.host}:${self.peerPort}, as before the restore; set peer-port, or name all members in peers ` +
        'with their addresses',
    );
  }
  return members;
}

const isLocated = (member: RestoredMember): member is Omit<Member, 'id'> =>
  [member.name, member.host, member.peerPort, member.clientPort].every((field) => field !== undefined);
