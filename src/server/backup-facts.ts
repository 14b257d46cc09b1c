// Turns the state of the backup, as a snapshotter has reported it, into fields of INFO and of HOLDFAST SNAPSHOTS.
import type { BackupState } from '../base/backup-state.ts';

export interface BackupInfo {
  /** `none`: the backup was never verified. `unknown`: no snapshotter has reported on a backup. */
  readonly verification: 'ok' | 'err' | 'none' | 'unknown';
  /** Unix times; 0: there is none. */
  readonly verificationSeconds: number;
  readonly restorableFromSeconds: number;
  readonly restorableToSeconds: number;
  /** Id of the cluster that has replaced this one, according to the store; empty: none. */
  readonly successor: string;
}

function statusOf(backup: BackupState | undefined): BackupInfo['verification'] {
  if (backup === undefined) return 'unknown';
  if (backup.verification === undefined) return 'none';
  return backup.verification.fault === '' ? 'ok' : 'err';
}

export const backupInfo = (backup: BackupState | undefined): BackupInfo => ({
  verification: statusOf(backup),
  verificationSeconds: Math.floor((backup?.verification?.timeMs ?? 0) / 1000),
  // Round up: a restore refuses a time before the span, and takes a time after it for its end.
  restorableFromSeconds: Math.ceil((backup?.span?.fromMs ?? 0) / 1000),
  restorableToSeconds: Math.ceil((backup?.span?.toMs ?? 0) / 1000),
  successor: backup?.successor ?? '',
});

export function backupFacts(backup: BackupState | undefined): ReadonlyArray<readonly [string, string | number]> {
  if (backup === undefined) return [];
  const { span, verification } = backup;
  return [
    ['restorable-from-ms', span?.fromMs ?? 0],
    ['restorable-to-ms', span?.toMs ?? 0],
    ['verification', statusOf(backup)],
    ['verification-ms', verification?.timeMs ?? 0],
    ['verification-fault', verification?.fault ?? ''],
  ];
}
