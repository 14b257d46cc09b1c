// Versions of Redis that Holdfast reports. Clients choose their features by them.

/** Version in INFO and HELLO: the highest whose commands are here, except those that docs/compatibility.md lists. */
export const REDIS_VERSION = '8.8.0';

/**
 * Version that scripts see in old logs, which must replay alike. RDB files name it too, since they are written for the
 * oldest server that can load their values.
 */
export const BASE_REDIS_VERSION = '7.0.15';

/** First machine version whose scripts see REDIS_VERSION. */
const REDIS_8_SINCE = 5;

export const redisVersionInScripts = (machineVersion: number): string =>
  machineVersion >= REDIS_8_SINCE ? REDIS_VERSION : BASE_REDIS_VERSION;
