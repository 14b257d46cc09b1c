// Directives for a standby and its primary.
import { MiB } from '../../base/limits.ts';
import { memory, text } from '../../server/config/config-kinds.ts';

const options = { group: 'network', runtime: true } as const;

export const standbyDirectives = {
  'standby-user': text('', {
    ...options,
    scope: 'compared',
    refusedName: 'follow-user',
    docs: "User that this node logs in as at the cluster's primary or its standbys (holdfast standby); empty: default.",
  }),
  'standby-password': text('', {
    ...options,
    scope: 'compared',
    refusedName: 'follow-password',
    sensitive: true,
    docs: 'The password of standby-user; empty: no login.',
  }),
  'standby-backlog-bytes': memory(256 * MiB, MiB, Number.MAX_SAFE_INTEGER, {
    ...options,
    scope: 'node',
    refusedName: 'follow-backlog-bytes',
    docs: 'Memory for the newest changes while this cluster has a standby. A standby that is further behind needs a new copy.',
  }),
};
