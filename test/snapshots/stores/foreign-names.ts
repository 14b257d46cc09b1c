// Names for the tests of what a store removes: some of Holdfast's own, and others that only look like them.

const SNAPSHOT = 'snapshots/0000000000000001-0123456789abcdef/';
const SEGMENT = 'log/0000000000000001-0000000000000001.segment';

/** Returns the key of a segment. Keys sort by their numbers. */
export const ownKey = (n = 1): string => `cluster-c/log/0000000000000001-${String(n).padStart(16, '0')}.segment`;

/** Returns keys below the root of a store that its cluster must never remove. `snapshot`: folder of one of its own. */
export function foreignKeys(clusterId: string, snapshot = `cluster-${clusterId}/${SNAPSHOT}`): string[] {
  const cluster = `cluster-${clusterId}/`;
  const nestedStores = ['team/', 'cluster-team/', cluster, `${cluster}snapshots/`, snapshot];
  return [
    'payroll/2026.xlsx',
    'doctor-notes',
    'doctor-0123456789abcdef.txt',
    'team/doctor-0123456789abcdef',
    `${cluster}notes.txt`,
    `${cluster}${SEGMENT}.bak`,
    `${cluster}log/1-1.segment`,
    `${cluster}log/9999999999999999-0000000000000001.segment`,
    `${cluster}snapshots/0000000000000001-abc/data.rdb`,
    `cluster-${clusterId}.bak/${SEGMENT}`,
    `${snapshot}notes.txt`,
    `${snapshot}data.rdb.gz`,
    `${snapshot}old/data.rdb`,
    ...nestedStores.map((root) => `${root}${cluster}${SNAPSHOT}data.rdb`),
    `team/${cluster}${SEGMENT}`,
  ];
}
