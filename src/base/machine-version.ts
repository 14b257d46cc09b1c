// Machine version of this build. It stands apart from the machine, which consensus does not load.

/**
 * Newest version that this build can run; an entry that needs a later one stops the node. It is also the N of the
 * package's version 0.N.P (docs/development.md).
 */
export const MACHINE_VERSION = 18;

/**
 * Oldest version that is served, and that a peer, a shard or a standby must run: that of the previous release. Older
 * data open, and are raised to it.
 */
export const MACHINE_VERSION_FLOOR = 17;

export const isBelowFloor = (version: number): boolean => version < MACHINE_VERSION_FLOOR;

/** Returns whether a cluster of this version may have a member that does not know STARTTLS. */
export const mayLackStartTls = (version: number): boolean => version < 18;

/** Returns why this build does not work with a program whose newest version is this, or undefined if it does. */
export function whyTooOld(what: string, version: number): string | undefined {
  if (!isBelowFloor(version)) return undefined;
  const previous = `0.${MACHINE_VERSION_FLOOR}`;
  return (
    `${what} runs machine version ${version}, and release 0.${MACHINE_VERSION} works only beside release ${previous} ` +
    `or later: upgrade all nodes to ${previous} first, or stop them all and start them on 0.${MACHINE_VERSION}`
  );
}

/** Names the releases that run a machine version. */
export const releasesRunning = (version: number): string => `release 0.${version} or later`;

/** Returns why this build cannot open data of this machine version, or undefined if it can. `what` is the subject. */
export function whyTooNew(what: string, version: number): string | undefined {
  if (version <= MACHINE_VERSION) return undefined;
  return (
    `${what} needs machine version ${version}, and this release runs ${MACHINE_VERSION}: a later release wrote it; ` +
    `install ${releasesRunning(version)}`
  );
}
