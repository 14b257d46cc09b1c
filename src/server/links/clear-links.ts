// Links to other clusters that are not encrypted.
import type { Alert } from '../../base/alert.ts';

const ADVICE = {
  older: 'Upgrade the other cluster, or use TLS',
  'no-secret': 'Give both clusters the same cluster-secret, or set a standby-password, or use TLS',
  unknown: 'Upgrade the other cluster if it runs release 0.17; otherwise give both the same cluster-secret, or use TLS',
};

export const clearLinkAlert = (member: string, other: string, why: keyof typeof ADVICE = 'unknown'): Alert => ({
  name: 'link-in-clear',
  severity: 'warning',
  member,
  text: `The link between ${member} and ${other} is not encrypted`,
  advice: ADVICE[why],
});
