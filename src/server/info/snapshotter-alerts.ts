// Warns of snapshotters whose configuration goes against the cluster's policy for its backup.
import type { Alert } from '../../base/alert.ts';
import type { Snapshots } from '../snapshots.ts';

export function snapshotterAlerts(snapshots: Pick<Snapshots, 'objectors'>): Alert[] {
  const [keyless, keeping] = [snapshots.objectors('keys').join(', '), snapshots.objectors('retention').join(', ')];
  const alerts: Alert[] = [];
  if (keyless !== '')
    alerts.push({
      name: 'backup-keys-missing',
      severity: 'critical',
      member: '',
      text: `The backup is encrypted, so these store nothing for lack of an object-store-key-file: ${keyless}`,
      advice: 'Give them the keys; to end the encryption, run CONFIG SET backup-encryption no',
    });
  if (keeping !== '')
    alerts.push({
      name: 'retention-differs',
      severity: 'warning',
      member: '',
      text: `These delete nothing, since their snapshot-retention is longer than the cluster's: ${keeping}`,
      advice: 'Remove that line from their configuration, or give the cluster their value by CONFIG SET',
    });
  return alerts;
}
