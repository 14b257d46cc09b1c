// Derives alerts from what one node knows: its INFO fields, and the members' health. alerts.ts gathers those of all
// members. docs/monitoring.md lists them.
import type { Alert } from '../../base/alert.ts';
import { isBelowFloor } from '../../base/machine-version.ts';
import { humanBytes } from './info.ts';
import type { MemberHealth } from './member-health.ts';

/** Sections of INFO that the rules read. */
export const ALERT_SECTIONS = ['server', 'memory', 'persistence', 'raft', 'tier', 'search', 'following'];

const DAY_SECONDS = 86_400;
/** Entries by which a member may be behind: a fraction of a second under full load. */
const LAG_ENTRIES_MAX = 1000;

/** Alert with its condition. The texts are made in any case, so they must bear missing fields. */
type Rule = readonly [isOn: boolean, name: string, severity: Alert['severity'], text: string, advice: string];

const alertsOf = (member: string, rules: readonly Rule[]): Alert[] =>
  rules.flatMap(([isOn, name, severity, text, advice]) => (isOn ? { name, severity, member, text, advice } : []));

interface Fields {
  readonly text: (name: string) => string;
  readonly number: (name: string) => number;
  readonly size: (name: string) => string;
}

function spanText(seconds: number): string {
  const units = [
    [DAY_SECONDS, 'day'],
    [3600, 'hour'],
    [60, 'minute'],
  ] as const;
  const [size, unit] = units.find(([least]) => seconds >= least) ?? [];
  if (size === undefined) return `${Math.max(0, Math.round(seconds))} s`;
  const whole = Math.floor(seconds / size);
  return `${whole} ${unit}${whole === 1 ? '' : 's'}`;
}

/**
 * `whyUnavailable`: reason why the node cannot serve, if it cannot. `waitsForStore`: it lacks nothing but a snapshot from
 * the object store. A missing leader and unapplied entries are then only consequences, and raise no alert.
 */
export function infoAlerts(
  info: ReadonlyMap<string, string | number>,
  whyUnavailable?: string,
  waitsForStore = false,
): Alert[] {
  const text = (name: string): string => String(info.get(name) ?? '');
  const number = (name: string): number => Number(text(name));
  const fields: Fields = { text, number, size: (name) => humanBytes(number(name)) };
  const names = (name: string): string[] => text(name).split(',').filter(Boolean);
  const node = text('raft_node_id');
  const service = serviceRules(node, fields, waitsForStore);
  // The rules for service name a cause, which says more than the verdict.
  const isUnexplained = whyUnavailable !== undefined && !service.some(([isOn]) => isOn);
  const advice = 'Send its clients to another member meanwhile';
  return [
    ...alertsOf(node, [
      ...service,
      [isUnexplained, 'unavailable', 'critical', `${node} cannot serve: ${whyUnavailable}`, advice],
      ...storageRules(node, fields),
      ...machineRules(node, fields, waitsForStore),
    ]),
    ...names('raft_members_diverged').map((name) => divergence(name, names('raft_members_outvoted').includes(name))),
    ...names('raft_members_rejoining').map(rejoining),
    ...alertsOf('', [...backupRules(fields), ...standbyRules(fields), ...clusterRules(fields)]),
  ];
}

const divergence = (member: string, isOutvoted: boolean): Alert => ({
  name: isOutvoted ? 'outvoted' : 'diverged',
  severity: 'critical',
  member,
  text: isOutvoted
    ? `A majority has found the data of ${member} to be wrong, so its clients may have got wrong replies`
    : `The data of ${member} have differed from the other members'`,
  advice: `${isOutvoted ? 'Check its machine and report' : 'Report'} it, then send HOLDFAST DIVERGENCE CLEAR there`,
});

const rejoining = (member: string): Alert => ({
  name: 'rejoining',
  severity: 'warning',
  member,
  text: `${member} has lost its log, and has not rejoined yet`,
  advice: 'Keep the other members running; if this lasts, check its disk',
});

const capitalised = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

function serviceRules(node: string, { text, number }: Fields, waitsForStore: boolean): Rule[] {
  const isOut = text('raft_dropped_out') === '1';
  const isHeld = text('raft_held_at') !== '';
  const isLoading = text('loading') === '1' && !isOut && !isHeld && !waitsForStore;
  const isWaiting = isLoading && text('raft_leader_id') !== '' && text('waiting_reason') !== '';
  const isUnraised = isWaiting && isBelowFloor(number('machine_version'));
  return [
    [
      text('aof_last_write_status') === 'err',
      'log-not-writable',
      'critical',
      `The log of ${node} cannot be written`,
      'Check its disk',
    ],
    [
      waitsForStore,
      'waits-for-store',
      'critical',
      `${node} has no data, and waits for a snapshot from the object store`,
      "Check the object store; the node's log says how it fails",
    ],
    [
      text('raft_leader_id') === '' && !waitsForStore,
      'no-leader',
      'critical',
      `${node} knows no leader, so its writes wait`,
      // A missing majority is always a waiting reason.
      capitalised(isOut ? '' : text('waiting_reason')) ||
        "An election takes a few seconds; if this lasts, read the members' logs",
    ],
    [
      isHeld,
      'poison-record',
      'critical',
      `${node} has stopped before a poison record, which crashed a process: ${text('raft_held_command')}`,
      'See raft_held_reason in INFO raft',
    ],
    [
      isOut,
      'dropped-out',
      'critical',
      `${node} has dropped out: ${text('waiting_reason')}`,
      'Send its clients to another member meanwhile',
    ],
    [
      isUnraised,
      'below-floor',
      'critical',
      `${node} serves no data: ${text('waiting_reason')}`,
      'Finish that upgrade before you restart another member',
    ],
    [
      isLoading && !isUnraised,
      'loading',
      'warning',
      `${node} is loading its data`,
      'If this lasts, its log says what it waits for',
    ],
  ];
}

function storageRules(node: string, { text, number, size }: Fields): Rule[] {
  const isLogFull = text('log_full') === '1';
  const isTierFull = text('tier_full') === '1';
  const logBytesMax = number('log_disk_bytes_max');
  const waits = `it waits for ${text('log_waits_for')}`;
  return [
    [
      isLogFull,
      'log-full',
      'critical',
      `The log of ${node} is full at ${size('log_disk_bytes')}, and writes are refused: ${waits}`,
      'Check the disks and the snapshots',
    ],
    [
      !isLogFull && logBytesMax > 0 && number('log_disk_bytes') > 0.75 * logBytesMax,
      'log-near-limit',
      'warning',
      `The log of ${node} uses ${size('log_disk_bytes')} of ${size('log_disk_bytes_max')}: ${waits}`,
      'Check the snapshots, or raise log-disk-bytes-max',
    ],
    [
      isTierFull,
      'tier-full',
      'warning',
      `The tier of ${node} takes no more values, so they stay in memory`,
      'Free some space on its disk, or see its log for an error',
    ],
    [
      !isTierFull && number('tier_resident_bytes') > 1.1 * number('tier_memory_bytes'),
      'tier-memory',
      'warning',
      `Data that cannot go cold take ${size('tier_resident_bytes')} on ${node}, more than tier-memory`,
      'Raise tier-memory, and memory-limit with it',
    ],
    [
      number('search_indexes_failed') > 0,
      'index-failed',
      'critical',
      `Search indexes have failed on ${node} (${number('search_indexes_failed')}), most likely for lack of memory`,
      'Its log says why; add memory, or drop an index',
    ],
  ];
}

function machineRules(node: string, { text, number }: Fields, waitsForStore: boolean): Rule[] {
  const certificate = 'tls_server_cert_expires_in_seconds';
  const aheadMs = number('clock_ahead_ms');
  const unapplied = number('raft_commit_index') - number('raft_applied_index');
  return [
    [
      text(certificate) !== '' && number(certificate) < 14 * DAY_SECONDS,
      'certificate',
      'warning',
      `The TLS certificate of ${node} expires in ${spanText(number(certificate))}`,
      'Replace the file, and the node reloads it',
    ],
    [
      Math.abs(aheadMs) > 1000,
      'clock',
      'warning',
      `The clock of ${node} is ${spanText(Math.abs(aheadMs) / 1000)} ${aheadMs > 0 ? 'ahead' : 'behind'}`,
      'Run NTP on every machine',
    ],
    [
      unapplied > LAG_ENTRIES_MAX && !waitsForStore,
      'apply-lag',
      'warning',
      `${unapplied} log entries wait to be applied on ${node}`,
      'If this lasts, give it more CPU',
    ],
    [
      text('previous_secret_users') !== '',
      'previous-secret',
      'warning',
      `Still connected to ${node} by the previous cluster-secret: ${text('previous_secret_users')}`,
      'Give them the new secret',
    ],
    [
      text('unencrypted_peers') !== '',
      'peer-in-clear',
      'warning',
      `Connected to ${node} without encryption: ${text('unencrypted_peers')}`,
      'Upgrade them, and give them the cluster-secret',
    ],
  ];
}

function backupRules({ text, number }: Fields): Rule[] {
  const verification = text('backup_verification_status');
  const unverifiedSeconds = number('server_time_usec') / 1e6 - number('backup_verification_time');
  const successor = text('successor_cluster_id');
  return [
    [
      successor !== '',
      'successor',
      'critical',
      `The object store shows that cluster ${successor} has replaced this one, whose nodes will not serve after a restart`,
      `If that was a trial, stop it, and run holdfast disown ${successor}; otherwise stop this cluster`,
    ],
    [
      text('rdb_last_bgsave_status') === 'err',
      'snapshot-failed',
      'critical',
      'The last snapshot or upload of the log has failed',
      'HOLDFAST SNAPSHOTS says why',
    ],
    [
      verification === 'err',
      'verification-failed',
      'critical',
      'The last verification of the backup failed',
      'HOLDFAST SNAPSHOTS says why; remove the cause, and run holdfast snapshot verify again',
    ],
    [
      verification === 'ok' && unverifiedSeconds > 2 * DAY_SECONDS,
      'verification-overdue',
      'warning',
      `The backup has not been verified for ${spanText(unverifiedSeconds)}`,
      'Run holdfast snapshot verify every night',
    ],
    [
      text('snapshotter_state') === 'silent',
      'snapshotter-silent',
      'warning',
      'The snapshotter has stopped reporting',
      'Read the log of its node',
    ],
    [
      number('archive_lag_seconds') > 120,
      'archive-lag',
      'warning',
      `The archive is ${spanText(number('archive_lag_seconds'))} behind`,
      'Check the object store',
    ],
  ];
}

function standbyRules({ text, number }: Fields): Rule[] {
  const primary = text('follow_primary');
  return [
    [
      text('follow_role') === 'fenced',
      'fenced',
      'critical',
      `This cluster was replaced by ${primary}, and refuses writes`,
      'Send its clients there',
    ],
    [
      text('cut_over_to') !== '',
      'cut-over',
      'warning',
      `The data of this cluster were cut over to ${text('cut_over_to')}, so it refuses writes`,
      'Send its clients there and stop it, or go back by HOLDFAST WRITABLE',
    ],
    [
      text('follow_link') === 'down',
      'standby-link-down',
      'critical',
      `The link to the primary at ${primary} is down: ${text('follow_problem') || 'no answer'}`,
      'Check the primary and the network',
    ],
    [
      text('follow_link') === 'copying',
      'standby-copying',
      'warning',
      `This cluster is loading a copy of its primary, and serves ${text('follow_data') === 'whole' ? 'old data' : 'no keys'}`,
      'Wait for the copy',
    ],
    [
      number('follow_lag_seconds') > 30,
      'standby-lag',
      'warning',
      `This cluster is ${spanText(number('follow_lag_seconds'))} behind its primary`,
      'See follow_problem in INFO following',
    ],
    [
      text('follow_fencing') !== '',
      'not-fenced',
      'warning',
      `The replaced primary at ${text('follow_fencing')} has not been reached, and may take writes`,
      'Keep clients away from it',
    ],
  ];
}

function clusterRules({ text, number, size }: Fields): Rule[] {
  // A cache that may evict any key is meant to be full.
  const refusesAt = text('maxmemory_policy').startsWith('allkeys-') ? 0 : number('maxmemory');
  const ceilingBytes = number('memory_ceiling_lowest') || Infinity;
  const usualBytes = number('memory_ceiling_lowest_usual') || Infinity;
  const memoryBytesMax = Math.min(refusesAt || Infinity, usualBytes);
  const isAtFloor = !isBelowFloor(number('machine_version'));
  const isNear = (bytes: number): boolean => number('used_memory') > 0.9 * bytes;
  return [
    [
      isNear(ceilingBytes) && !isNear(memoryBytesMax),
      'memory',
      'warning',
      `Fragmentation or connections on ${text('memory_ceiling_lowest_member')} have lowered the memory ceiling to ${size('memory_ceiling_lowest')}, and the data use ${size('used_memory')}`,
      'Wait until it has defragmented, or close connections; if this recurs, give it more memory',
    ],
    [
      isNear(memoryBytesMax),
      'memory',
      'warning',
      `The data use ${size('used_memory')} of ${humanBytes(memoryBytesMax)}`,
      'Delete data, or raise the limit',
    ],
    [
      number('cluster_pause_left_ms') > 0,
      'paused',
      'warning',
      `${text('cluster_pause') === 'all' ? 'All commands' : 'Writes'} are paused on all members, for ${spanText(number('cluster_pause_left_ms') / 1000)} more`,
      'CLIENT UNPAUSE on any member ends that',
    ],
    [
      number('raft_refused_records') > 0,
      'refused-records',
      'warning',
      `Commands have crashed nodes, and were refused (${number('raft_refused_records')})`,
      "Please report them; the nodes' logs name them",
    ],
    [
      text('machine_version_held_by') !== '' && isAtFloor,
      'upgrade-held',
      'warning',
      'The upgrade can still be taken back, so some corrections wait',
      'Run holdfast upgrade --finish',
    ],
    [
      text('machine_version_waits_for') !== '' && isAtFloor,
      'upgrade-unfinished',
      'warning',
      `The upgrade waits for ${text('machine_version_waits_for')}`,
      'Upgrade or start these members',
    ],
  ];
}

export function healthAlerts({ name, health, lagEntries = 0 }: MemberHealth): Alert[] {
  const { trouble = 'none', syncMs = 0, engineMs = 0 } = health ?? {};
  return alertsOf(name, [
    [
      trouble === 'slow-disk',
      'slow-disk',
      'critical',
      `The syncs of ${name} take ${syncMs} ms, much longer than those of a majority`,
      'Find out what keeps its disk busy, or replace the disk',
    ],
    [
      trouble === 'hung-disk',
      'hung-disk',
      'critical',
      `A sync of ${name} has been pending for ${spanText(syncMs / 1000)}`,
      'Check its disk, and whether its file system is frozen',
    ],
    [
      trouble === 'stuck-engine',
      'stuck-engine',
      'critical',
      `The thread that runs commands on ${name} has been stuck for ${spanText(engineMs / 1000)}`,
      'Check whether a disk of its data or its tier hangs, or is frozen; if none is, restart it',
    ],
    [
      trouble === 'long-read',
      'long-read',
      'warning',
      `A read has stalled ${name} for ${spanText(engineMs / 1000)}`,
      'Look for it in SLOWLOG there once it has ended',
    ],
    [
      lagEntries > LAG_ENTRIES_MAX,
      'member-lag',
      'warning',
      `${name} lacks ${lagEntries} committed log entries`,
      'If this lasts, check its disk and its network',
    ],
  ]);
}
