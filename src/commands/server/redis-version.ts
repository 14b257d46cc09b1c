// Versions of Redis that Holdfast reports. Clients choose their features by them.
import type { Old } from '../../old/old.ts';

/** Version in INFO and HELLO: the highest whose commands are here, except those that docs/compatibility.md lists. */
export const REDIS_VERSION = '8.8.0';

/**
 * Version that scripts see in old logs, which must replay alike. RDB files name it too, since they are written for the
 * oldest server that can load their values.
 */
export const BASE_REDIS_VERSION = '7.0.15';

export const redisVersionInScripts = (old: Old): string => (old.scriptsSeeRedis7 ? BASE_REDIS_VERSION : REDIS_VERSION);
