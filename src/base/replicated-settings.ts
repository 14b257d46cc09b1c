// CONFIG parameters that apply reads. They are machine state: only a log record changes them (CONFIG SET becomes one),
// and they are part of the snapshot and the digest. The configuration gives their initial values when a cluster is
// bootstrapped, and a line that is changed later becomes a record too (src/server/config/changed-lines.ts).
//
// What must hold:
// - Every value is an integer within its range, as records, snapshots and the digest store it. Only `reliable-pops` is a
//   text.
// - Snapshots and the digest use the order of REPLICATED_SETTING_NAMES: only add names, at its end, and give each
//   its machine version in src/old/settings.ts.
// - The class has fields only: its keys are the settings.
// - A joint setting is UNDECIDED until the members' configurations have decided it together
//   (src/server/config/joint-settings.ts). Each node goes by its own value meanwhile, as in a log that lacks the setting.
// - SCRIPT_CEILING describes this cluster's members. It is no directive, and never goes to a standby or another shard,
//   so only `stateNamesAt` lists it.
import { hasAllEventClasses, hasSetting, isImpliedSetting } from '../old/settings.ts';
import { assert } from './assert.ts';
import {
  BULK_BYTES_DEFAULT,
  DATABASES_MAX,
  MiB,
  ONCE_BYTES_MAX,
  ONCE_REPLY_BYTES_MAX,
  RECORD_BYTES_MAX,
} from './limits.ts';
import { SCRIPT_STEPS_DEFAULT } from './record-budgets.ts';
import { NOTIFICATION_CLASSES_MAX, olderClassesOf } from './notification-classes.ts';

/** Default of both stream-idmp settings. Streams store it as 0, so it must never change. */
export const IDMP_DEFAULT = 100;

/** Longest value of `reliable-pops`, with its spaces. Each pop may be matched against all of it. */
export const RELIABLE_POPS_BYTES_MAX = 4096;
/** Keywords of `reliable-pops`: the pops of the known queue libraries, and no pops. Only the first takes patterns beside it. */
export const POPS_AUTO = 'auto';
export const POPS_NONE = 'none';

/** Value of a joint setting that the cluster has not decided. */
export const UNDECIDED = -1;

export class ReplicatedSettings {
  /** Longest string that APPEND and SETRANGE may make, in bytes. */
  'proto-max-bulk-len' = BULK_BYTES_DEFAULT;
  /** Number of fields, and length of a field or value, above which a hash leaves its packed form. */
  'hash-max-listpack-entries' = 512;
  'hash-max-listpack-value' = 64;
  /** Size of a list's chunks. Positive: elements. −1 to −5: 4, 8, 16, 32, 64 KiB. */
  'list-max-listpack-size' = -2;
  /** Chunks at each end of a list that stay uncompressed; 0: nothing is compressed. */
  'list-compress-depth' = 0;
  /** Number of members above which a set of integers leaves its intset form. */
  'set-max-intset-entries' = 512;
  'zset-max-listpack-entries' = 128;
  'zset-max-listpack-value' = 64;
  /** Size of a stream's packed block in bytes and entries; 0: no limit. */
  'stream-node-max-bytes' = 4096;
  'stream-node-max-entries' = 100;
  /** Bytes above which a HyperLogLog's sparse form becomes dense. */
  'hll-sparse-max-bytes' = 3000;
  /** Bytes of data above which the leader evicts keys, or refuses writes that need more; 0: no limit. */
  maxmemory = 0;
  /** Index in MAXMEMORY_POLICIES. */
  'maxmemory-policy' = 0;
  'maxmemory-samples' = 5;
  /**
   * Budgets of scripts: steps of one record until its first write (loops, calls, elements that commands visit, and the
   * like), and bytes of memory that one script allocates.
   */
  'script-steps-max' = SCRIPT_STEPS_DEFAULT;
  'script-bytes-max' = 1024 * MiB;
  /** Bits of notification-classes.ts. */
  'notify-keyspace-events' = 0;
  /** Seconds for which a new stream remembers idempotent adds, and how many of each producer. */
  'stream-idmp-duration' = IDMP_DEFAULT;
  'stream-idmp-maxsize' = IDMP_DEFAULT;
  /** Seconds for which HOLDFAST ONCE accepts an id; bytes of all ids with their replies; bytes of one kept reply. */
  'once-retention' = 600;
  'once-bytes-max' = 256 * MiB;
  'once-reply-bytes-max' = 4096;
  /** Index in REPLY_FORMS. */
  'reply-forms' = 0;
  'set-max-listpack-entries' = 128;
  'set-max-listpack-value' = 64;
  /** Index in NO_OR_YES. Apply does not read it, but all nodes must keep the same promise. */
  'search-approximate' = 0;
  /** Index in ADMIN_SCOPES. Apply does not read it, but all nodes must give a command the same reach. */
  'admin-scope' = 0;
  /**
   * Keywords and glob patterns that say which pops are kept, joined by single spaces; a character is a byte. POPS_AUTO
   * alone is stored as '', so that clusters, backups and shards that never had a value get it with their upgrade.
   */
  'reliable-pops' = '';
  /** Seconds of history that snapshotters keep; 0: all of it. Apply reads neither this nor the other joint settings. */
  'snapshot-retention' = UNDECIDED;
  /** Index in NO_OR_YES. The directive's `auto` is UNDECIDED. */
  'backup-encryption' = UNDECIDED;
  'memcached-database' = UNDECIDED;
  'memcached-maxmemory' = UNDECIDED;
  /** Index in NO_OR_YES. */
  'cluster-enabled' = UNDECIDED;
  /** Bytes that a script may allocate; 0: no limit of its own. The leader sets it. */
  'script-bytes-ceiling' = 0;
}

export const SCRIPT_CEILING = 'script-bytes-ceiling';

/** Eviction policies. Records and snapshots store an index: only add names, at the end. */
export const MAXMEMORY_POLICIES = [
  'noeviction',
  'volatile-lru',
  'volatile-lfu',
  'volatile-random',
  'volatile-ttl',
  'allkeys-lru',
  'allkeys-lfu',
  'allkeys-random',
] as const;
export type MaxmemoryPolicy = (typeof MAXMEMORY_POLICIES)[number];

/** Releases of Redis whose wording a right reply can have. Records and snapshots store an index. */
export const REPLY_FORMS = ['redis-7', 'redis-8'] as const;
const REDIS_8_FORMS = REPLY_FORMS.indexOf('redis-8');

export const hasRedis8Forms = (settings: Pick<ReplicatedSettings, 'reply-forms'>): boolean =>
  settings['reply-forms'] === REDIS_8_FORMS;

/** Members on which CLIENT LIST, CLIENT KILL and CLIENT PAUSE act. Records and snapshots store an index. */
export const ADMIN_SCOPES = ['node', 'cluster'] as const;
export type AdminScope = (typeof ADMIN_SCOPES)[number];

export const NO_OR_YES = ['no', 'yes'] as const;
export const NO = NO_OR_YES.indexOf('no');
export const YES = NO_OR_YES.indexOf('yes');

/** Settings whose first value comes from the configurations of all members, and not from the leader's alone. */
export const JOINT_SETTING_NAMES = [
  'snapshot-retention',
  'backup-encryption',
  'memcached-database',
  'memcached-maxmemory',
  'cluster-enabled',
] as const;
export type JointSettingName = (typeof JOINT_SETTING_NAMES)[number];

export const isJointSetting = (name: string): name is JointSettingName =>
  (JOINT_SETTING_NAMES as readonly string[]).includes(name);

/** First name in the record by which a leader decides joint settings. That record changes only undecided ones. */
export const JOINT_DECISION = 'joint-decision';

/** Settings that describe the cluster's own backup. A standby has a backup too, and may change these. */
export const BACKUP_SETTING_NAMES = ['snapshot-retention', 'backup-encryption'] as const;
export type BackupSettingName = (typeof BACKUP_SETTING_NAMES)[number];

export const isBackupSetting = (name: string): name is BackupSettingName =>
  (BACKUP_SETTING_NAMES as readonly string[]).includes(name);

export type ReplicatedSettingName = Exclude<keyof ReplicatedSettings, typeof SCRIPT_CEILING>;
export type IntegerSettingName = Exclude<ReplicatedSettingName, 'reliable-pops'>;

export type SettingValue = number | string;
/** Names and values, as records, the bootstrap entry and snapshots list them. */
export type SettingList = ReadonlyArray<readonly [string, SettingValue]>;

export const isTextSetting = (name: string): name is 'reliable-pops' => name === 'reliable-pops';

/** Sets a value whose name is known only at run time. */
export function assignSetting(settings: ReplicatedSettings, name: keyof ReplicatedSettings, value: SettingValue): void {
  assert(typeof value === typeof settings[name], () => `the setting ${name} cannot be a ${typeof value}`);
  (settings as Record<keyof ReplicatedSettings, SettingValue>)[name] = value;
}

/** Reads a value that another cluster has sent as text. */
export const settingFromText = (name: string, text: string): SettingValue =>
  isTextSetting(name) ? text : Number(text);

/** Keywords of the settings whose value is an index. */
export const REPLICATED_SETTING_KEYWORDS: Readonly<Partial<Record<ReplicatedSettingName, readonly string[]>>> = {
  'maxmemory-policy': MAXMEMORY_POLICIES,
  'reply-forms': REPLY_FORMS,
  'search-approximate': NO_OR_YES,
  'admin-scope': ADMIN_SCOPES,
  'backup-encryption': NO_OR_YES,
};

export const REPLICATED_SETTING_NAMES: readonly ReplicatedSettingName[] = [
  'proto-max-bulk-len',
  'hash-max-listpack-entries',
  'hash-max-listpack-value',
  'list-max-listpack-size',
  'list-compress-depth',
  'set-max-intset-entries',
  'zset-max-listpack-entries',
  'zset-max-listpack-value',
  'stream-node-max-bytes',
  'stream-node-max-entries',
  'hll-sparse-max-bytes',
  'maxmemory',
  'maxmemory-policy',
  'maxmemory-samples',
  'script-steps-max',
  'script-bytes-max',
  'notify-keyspace-events',
  'stream-idmp-duration',
  'stream-idmp-maxsize',
  'once-retention',
  'once-bytes-max',
  'once-reply-bytes-max',
  'reply-forms',
  'set-max-listpack-entries',
  'set-max-listpack-value',
  'search-approximate',
  'admin-scope',
  'reliable-pops',
  ...JOINT_SETTING_NAMES,
];

export interface ReplicatedSettingRange {
  readonly min: number;
  readonly max: number;
}

const INT_MAX = 2 ** 31 - 1;
const ANY_COUNT: ReplicatedSettingRange = { min: 0, max: Number.MAX_SAFE_INTEGER };

export const REPLICATED_SETTING_RANGES: Readonly<Record<IntegerSettingName, ReplicatedSettingRange>> = {
  // A string written in one piece must fit in a log record with its envelope.
  'proto-max-bulk-len': { min: MiB, max: RECORD_BYTES_MAX - MiB },
  'hash-max-listpack-entries': ANY_COUNT,
  'hash-max-listpack-value': ANY_COUNT,
  'list-max-listpack-size': { min: -(2 ** 31), max: INT_MAX },
  'list-compress-depth': { min: 0, max: INT_MAX },
  'set-max-intset-entries': ANY_COUNT,
  'zset-max-listpack-entries': ANY_COUNT,
  'zset-max-listpack-value': ANY_COUNT,
  'stream-node-max-bytes': ANY_COUNT,
  'stream-node-max-entries': ANY_COUNT,
  'hll-sparse-max-bytes': ANY_COUNT,
  maxmemory: ANY_COUNT,
  'maxmemory-policy': { min: 0, max: MAXMEMORY_POLICIES.length - 1 },
  'maxmemory-samples': { min: 1, max: INT_MAX },
  'script-steps-max': { min: 1000, max: Number.MAX_SAFE_INTEGER },
  'script-bytes-max': { min: MiB, max: Number.MAX_SAFE_INTEGER },
  'notify-keyspace-events': { min: 0, max: NOTIFICATION_CLASSES_MAX },
  'stream-idmp-duration': { min: 1, max: 86_400 },
  'stream-idmp-maxsize': { min: 1, max: 10_000 },
  'once-retention': { min: 1, max: 86_400 },
  'once-bytes-max': { min: 0, max: ONCE_BYTES_MAX },
  'once-reply-bytes-max': { min: 0, max: ONCE_REPLY_BYTES_MAX },
  'reply-forms': { min: 0, max: REPLY_FORMS.length - 1 },
  'set-max-listpack-entries': ANY_COUNT,
  'set-max-listpack-value': ANY_COUNT,
  'search-approximate': { min: 0, max: 1 },
  'admin-scope': { min: 0, max: ADMIN_SCOPES.length - 1 },
  'snapshot-retention': { min: UNDECIDED, max: INT_MAX },
  'backup-encryption': { min: UNDECIDED, max: YES },
  'memcached-database': { min: UNDECIDED, max: DATABASES_MAX - 1 },
  'memcached-maxmemory': { min: UNDECIDED, max: Number.MAX_SAFE_INTEGER },
  'cluster-enabled': { min: UNDECIDED, max: YES },
};

/** Older names that Redis accepts. */
export const REPLICATED_SETTING_ALIASES: Readonly<Record<string, ReplicatedSettingName>> = {
  'hash-max-ziplist-entries': 'hash-max-listpack-entries',
  'hash-max-ziplist-value': 'hash-max-listpack-value',
  'list-max-ziplist-size': 'list-max-listpack-size',
  'zset-max-ziplist-entries': 'zset-max-listpack-entries',
  'zset-max-ziplist-value': 'zset-max-listpack-value',
};

/** Returns the value without the parts that a log of this version cannot hold. */
export const settingValueAt = (machineVersion: number, name: string, value: SettingValue): SettingValue =>
  name === 'notify-keyspace-events' && typeof value === 'number' && !hasAllEventClasses(machineVersion)
    ? olderClassesOf(value)
    : value;

export function settingNamesAt(machineVersion: number): readonly ReplicatedSettingName[] {
  return REPLICATED_SETTING_NAMES.filter((name) => hasSetting(machineVersion, name));
}

/** Returns the settings in the snapshots and the digest of this version. */
export function stateNamesAt(machineVersion: number): ReadonlyArray<keyof ReplicatedSettings> {
  const names = settingNamesAt(machineVersion);
  return isScriptCeilingAt(machineVersion, SCRIPT_CEILING) ? [...names, SCRIPT_CEILING] : names;
}

export function isScriptCeilingAt(machineVersion: number, name: string): name is typeof SCRIPT_CEILING {
  return name === SCRIPT_CEILING && hasSetting(machineVersion, name);
}

/** Values of the settings that another cluster may leave out: it then behaves as with these. */
export const IMPLIED_SETTINGS: ReadonlyMap<string, SettingValue> = new Map(
  REPLICATED_SETTING_NAMES.filter(isImpliedSetting).map((name) => [name, new ReplicatedSettings()[name]]),
);

export function isSettingAt(machineVersion: number, name: string): name is ReplicatedSettingName {
  return isReplicatedSetting(name) && hasSetting(machineVersion, name);
}

export function isReplicatedSetting(name: string): name is ReplicatedSettingName {
  return (REPLICATED_SETTING_NAMES as readonly string[]).includes(name);
}

/** Returns the setting that CONFIG SET means by this name, in upper or lower case, or by an alias. */
export function replicatedSettingOf(name: string): ReplicatedSettingName | undefined {
  const lower = name.toLowerCase();
  if (isReplicatedSetting(lower)) return lower;
  return Object.hasOwn(REPLICATED_SETTING_ALIASES, lower) ? REPLICATED_SETTING_ALIASES[lower] : undefined;
}

/** Checks a value in a record that changes a setting, during apply. */
export function isReplicatedSettingValue(
  machineVersion: number,
  name: ReplicatedSettingName,
  value: SettingValue,
): boolean {
  if (!hasSetting(machineVersion, name) || settingValueAt(machineVersion, name, value) !== value) return false;
  if (isTextSetting(name)) return typeof value === 'string' && isPatternList(value);
  const { min, max } = REPLICATED_SETTING_RANGES[name];
  return typeof value === 'number' && Number.isSafeInteger(value) && value >= min && value <= max;
}

function isPatternList(text: string): boolean {
  return text === '' || (text.length <= RELIABLE_POPS_BYTES_MAX && !text.split(' ').includes(''));
}
