// The cluster's rules for its backup, as each node tells them to the snapshotters that report to it.
import { isCount, isRecord } from './checks.ts';
import {
  type BackupSettingName,
  isBackupSetting,
  NO,
  type ReplicatedSettings,
  type SettingList,
  UNDECIDED,
  YES,
} from './replicated-settings.ts';

/** Values of `backup-encryption`, the strictest first. */
const ENCRYPTIONS = ['yes', 'auto', 'no'] as const;
export type BackupEncryption = (typeof ENCRYPTIONS)[number];

export interface BackupPolicy {
  /** The setting `snapshot-retention`, or UNDECIDED. Absent while the node's state may be outdated. */
  readonly retentionSeconds?: number | undefined;
  /** Longest retention of the members, while the setting is undecided. Absent unless all of them have named theirs. */
  readonly longestSeconds?: number | undefined;
  readonly encryption: BackupEncryption;
  /** False while the node has yet to learn whether the cluster encrypts. */
  readonly isSure: boolean;
  /** Last entry that the encryption takes into account. Absent if the node applies no more. */
  readonly appliedIndex?: number | undefined;
}

/** Reasons for which a snapshotter does not follow the policy: it has no keys, or its own retention is longer. */
export const OBJECTIONS = ['keys', 'retention'] as const;
export type Objection = (typeof OBJECTIONS)[number];

/** Returns the seconds for which a retention keeps history. */
export const keptSeconds = (retention: number): number => (retention === 0 ? Infinity : retention);

/** Returns whether a setting's value keeps more history than the one in force, or turns the encryption on again. */
export function protectsMore(name: string, value: number, inForce: ReplicatedSettings): boolean {
  if (name === 'backup-encryption') return value === YES && inForce[name] === NO;
  return (
    name === 'snapshot-retention' && inForce[name] !== UNDECIDED && keptSeconds(value) > keptSeconds(inForce[name])
  );
}

/** Returns a count that is higher for a value that protects the backup more. */
export const protectionRank = (name: BackupSettingName, value: number): number =>
  name === 'snapshot-retention' && value === 0 ? Number.MAX_SAFE_INTEGER : value - UNDECIDED;

/** Values of the backup's settings that a restored cluster keeps from after the restored moment. */
export type BackupProtection = Readonly<Partial<Record<BackupSettingName, number>>>;

export const FULL_PROTECTION: BackupProtection = { 'snapshot-retention': 0, 'backup-encryption': YES };

export const isBackupProtection = (value: unknown): value is BackupProtection =>
  isRecord(value) && Object.entries(value).every(([name, one]) => isBackupSetting(name) && isCount(one));

/** Returns the longest retention in the list, and an encryption that is on, unless the settings have as much. */
export function protectionBeyond(settings: ReplicatedSettings, values: SettingList): BackupProtection {
  const beyond: Partial<Record<BackupSettingName, number>> = {};
  for (const [name, value] of values) {
    if (!isBackupSetting(name) || !isCount(value) || (name === 'backup-encryption' && value !== YES)) continue;
    if (protectionRank(name, value) > protectionRank(name, beyond[name] ?? settings[name])) beyond[name] = value;
  }
  return beyond;
}

export function longestRetention(retentions: ReadonlyArray<number | undefined>): number | undefined {
  const known = retentions.filter((one) => one !== undefined);
  return known.includes(0) ? 0 : known.toSorted((a, b) => b - a)[0];
}

/** Returns the strictest of several members' policies, which differ while a change spreads. */
export function strictestPolicy(policies: readonly BackupPolicy[]): BackupPolicy | undefined {
  const isSure = policies.some((policy) => policy.isSure);
  const counted = policies.filter((policy) => policy.isSure === isSure);
  const encryption = ENCRYPTIONS.find((one) => counted.some((policy) => policy.encryption === one));
  if (encryption === undefined) return undefined;
  return {
    retentionSeconds: longestRetention(policies.map(({ retentionSeconds }) => retentionSeconds)),
    longestSeconds: longestRetention(policies.map(({ longestSeconds }) => longestSeconds)),
    encryption,
    isSure,
    appliedIndex: counted.flatMap(({ appliedIndex }) => appliedIndex ?? []).toSorted((a, b) => b - a)[0],
  };
}

/** Returns undefined for a value of another form. */
export function backupPolicyFrom(value: unknown): BackupPolicy | undefined {
  if (!isRecord(value)) return undefined;
  const { retentionSeconds, longestSeconds, isSure, appliedIndex } = value;
  const encryption = ENCRYPTIONS.find((one) => one === value['encryption']);
  if (encryption === undefined) return undefined;
  return {
    retentionSeconds: isCount(retentionSeconds) || retentionSeconds === UNDECIDED ? retentionSeconds : undefined,
    longestSeconds: isCount(longestSeconds) ? longestSeconds : undefined,
    encryption,
    isSure: isSure === true,
    appliedIndex: isCount(appliedIndex) ? appliedIndex : undefined,
  };
}
