// Refuses another cluster, a shard or a primary, whose log is below the floor of machine versions. Such a cluster tells
// only the version of its log, which may be held below that of its nodes.
import { isBelowFloor, MACHINE_VERSION, MACHINE_VERSION_FLOOR } from '../../base/machine-version.ts';

/** Returns why this build does not work with the cluster, if it does not. The earliest releases tell no version. */
export function whyClusterTooOld(what: string, version: number | undefined): string | undefined {
  if (version !== undefined && !isBelowFloor(version)) return undefined;
  return (
    `${what} has ${version === undefined ? 'an earlier machine version' : `machine version ${version}`}, and release ` +
    `0.${MACHINE_VERSION} works only beside version ${MACHINE_VERSION_FLOOR} or later: upgrade it, and finish its ` +
    `upgrade with holdfast upgrade --finish of release 0.${MACHINE_VERSION}`
  );
}
