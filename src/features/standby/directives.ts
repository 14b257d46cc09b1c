// Directives for a cluster that follows another, or is followed.
import { MiB } from '../../base/limits.ts';
import { memory, text } from '../../server/config/config-kinds.ts';

const options = { group: 'network', runtime: true } as const;

export const followDirectives = {
  'follow-user': text('', {
    ...options,
    docs: "User that this node logs in as at the cluster's primary or its followers (holdfast follow); empty: default.",
  }),
  'follow-password': text('', { ...options, sensitive: true, docs: 'The password of follow-user; empty: no login.' }),
  'follow-backlog-bytes': memory(256 * MiB, MiB, Number.MAX_SAFE_INTEGER, {
    ...options,
    docs: 'Memory for the newest changes while another cluster follows this one. One that is further behind needs a new copy.',
  }),
};
