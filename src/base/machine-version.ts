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

/** Returns why this build does not work with a program whose newest version is this, or undefined if it does. */
export function whyTooOld(what: string, version: number): string | undefined {
  if (!isBelowFloor(version)) return undefined;
  const previous = `0.${MACHINE_VERSION_FLOOR}`;
  return (
    `${what} runs machine version ${version}, and release 0.${MACHINE_VERSION} works only beside release ${previous} ` +
    `or later: upgrade all nodes to ${previous} first, or stop them all and start them on 0.${MACHINE_VERSION}`
  );
}

/** First version in which commands have the results of Redis 8.8 where those of 7.0 differ. */
export const REDIS_8_MACHINE_VERSION = 9;

/** First version with the corrections that job queues need: whole scripts, a rising TIME, no lost expiry events. */
export const QUEUES_MACHINE_VERSION = 11;

/** First version with the search of Redis 8.8: languages, suggestions, typed arrays in JSON, approximate vectors. */
export const WIDER_SEARCH_MACHINE_VERSION = 12;

/** First version in which no result depends on the shape of a tree, and the members compare their digests. */
export const AGREEMENT_MACHINE_VERSION = 13;

/** First version with the setting `admin-scope`, and in which a record of settings can carry a password too. */
export const ADMIN_SCOPE_MACHINE_VERSION = 14;

/** First version whose leaders all give the clients of followers turns at a watched key. No outcome depends on it. */
export const FAIR_TURNS_MACHINE_VERSION = 14;

/** First version with the setting `reliable-pops`, and in which the value of a setting can be a text. */
export const RELIABLE_POPS_MACHINE_VERSION = 15;

/** First machine version whose releases are numbered by it. All earlier builds call themselves 0.1.0. */
const NUMBERED_SINCE = 10;

/** Names the releases that run a machine version. */
export const releasesRunning = (version: number): string =>
  version < NUMBERED_SINCE ? 'a later release' : `release 0.${version} or later`;

/** Returns why this build cannot open data of this machine version, or undefined if it can. `what` is the subject. */
export function whyTooNew(what: string, version: number): string | undefined {
  if (version <= MACHINE_VERSION) return undefined;
  return (
    `${what} needs machine version ${version}, and this release runs ${MACHINE_VERSION}: a later release wrote it; ` +
    `install ${releasesRunning(version)}`
  );
}
