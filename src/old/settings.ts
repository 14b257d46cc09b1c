// Machine versions in which replicated settings arrived. Whatever is not named here was in the first.
//
// In an older log a setting is no machine state: records that name it change nothing, and snapshots and the digest
// leave it out. So no line here may ever go.

const VERSIONS: ReadonlyMap<string, number> = new Map([
  ['maxmemory', 2],
  ['maxmemory-policy', 2],
  ['maxmemory-samples', 2],
  ['script-steps-max', 3],
  ['script-bytes-max', 3],
  ['notify-keyspace-events', 3],
  ['stream-idmp-duration', 5],
  ['stream-idmp-maxsize', 5],
  ['once-retention', 5],
  ['once-bytes-max', 5],
  ['once-reply-bytes-max', 5],
  ['reply-forms', 9],
  ['set-max-listpack-entries', 9],
  ['set-max-listpack-value', 9],
  ['script-bytes-ceiling', 11],
  ['search-approximate', 12],
  ['admin-scope', 14],
  ['reliable-pops', 15],
  ['snapshot-retention', 18],
  ['backup-encryption', 18],
  ['memcached-database', 18],
  ['memcached-maxmemory', 18],
  ['cluster-enabled', 18],
]);

export const settingVersion = (name: string): number => VERSIONS.get(name) ?? 1;

export const hasSetting = (version: number, name: string): boolean => version >= settingVersion(name);

/** Returns whether `notify-keyspace-events` can hold the letters that Redis 7.0 lacks. */
export const hasAllEventClasses = (version: number): boolean => version >= 9;

/** Returns whether the log can hold the changed lines of a member's configuration. */
export const hasLineEdits = (version: number): boolean => version >= 18;

/** Returns whether the setting gets its default when a primary's list of settings leaves it out. */
export const isImpliedSetting = (name: string): boolean => settingVersion(name) >= 9;
