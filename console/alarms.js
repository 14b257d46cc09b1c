// Derives a node's alarms from its INFO fields. docs/monitoring.md has the same list, with what to do.
import { bytes, count, span } from './format.js';

/** An alarm; lists have the most severe first. @typedef {{ kind: 'bad' | 'warn', text: string }} Alarm */

const DAY = 86_400;

/**
 * @param {import('./app.js').Status | undefined} status of this node; of another one only its fields are known
 * @param {Record<string, string>} info
 * @returns {Alarm[]}
 */
export function alarmsOf(status, info) {
  /** @param {string} name */
  const number = (name) => Number(info[name] ?? 0);
  /** @param {string} name */
  const text = (name) => info[name] ?? '';
  const lost = (status?.members ?? []).filter(
    (member) => member['name'] !== status?.node && !Number(member['connected']),
  );
  const [logBytes, logBytesMax] = [number('log_disk_bytes'), number('log_disk_bytes_max')];
  const memory = number('used_memory');
  const memoryMax = Math.min(number('maxmemory') || Infinity, number('memory_ceiling_lowest') || Infinity);
  const certificate = info['tls_server_cert_expires_in_seconds'];
  const behind = number('raft_commit_index') - number('raft_applied_index');
  const unverified = Date.now() / 1000 - number('backup_verification_time');
  /** @type {[boolean, Alarm['kind'], string][]} */
  const all = [
    [text('aof_last_write_status') === 'err', 'bad', 'The log of this node cannot be written: check its disk'],
    [text('raft_leader_id') === '', 'bad', 'No leader: writes wait until a majority of the nodes is up'],
    [
      text('log_full') === '1',
      'bad',
      `The log is full at ${bytes(logBytes)} and writes are refused: it waits for ${text('log_waits_for')}`,
    ],
    [
      text('raft_held_at') !== '',
      'bad',
      `This node has stopped before a poison record, which crashed a process: ${text('raft_held_command')}`,
    ],
    [text('raft_dropped_out') === '1', 'bad', `This node has dropped out: ${text('waiting_reason')}`],
    [
      text('raft_members_diverged') !== '',
      'bad',
      `The data of ${text('raft_members_diverged')} have differed from the other members': report it, then send HOLDFAST DIVERGENCE CLEAR there`,
    ],
    [
      text('follow_role') === 'fenced',
      'bad',
      `This cluster was replaced by ${text('follow_primary')}, and refuses writes`,
    ],
    [
      text('follow_link') === 'down',
      'bad',
      `The link to the primary at ${text('follow_primary')} is down: ${text('follow_problem') || 'no answer'}`,
    ],
    [
      text('follow_link') === 'copying',
      'warn',
      `This cluster is loading a copy of its primary, and serves ${text('follow_data') === 'whole' ? 'old data' : 'no keys'}`,
    ],
    [
      number('follow_lag_seconds') > 30,
      'warn',
      `This cluster is ${span(number('follow_lag_seconds'))} behind its primary`,
    ],
    [
      text('follow_fencing') !== '',
      'warn',
      `The replaced primary at ${text('follow_fencing')} has not been reached, and may take writes`,
    ],
    [text('loading') === '1', 'warn', 'This node is loading its data'],
    [
      lost.length > 0,
      'warn',
      `${lost.map((member) => member['name']).join(', ')} ${lost.length === 1 ? 'does' : 'do'} not answer; the ` +
        'other nodes keep serving',
    ],
    [
      text('raft_members_rejoining') !== '',
      'warn',
      `Lost its log, and has not rejoined yet: ${text('raft_members_rejoining')}`,
    ],
    [
      text('log_full') !== '1' && logBytesMax > 0 && logBytes > 0.75 * logBytesMax,
      'warn',
      `The log uses ${bytes(logBytes)} of ${bytes(logBytesMax)}: it waits for ${text('log_waits_for')}`,
    ],
    [memory > 0.9 * memoryMax, 'warn', `The data use ${bytes(memory)} of ${bytes(memoryMax)}`],
    [text('tier_full') === '1', 'warn', 'The disk of the tier takes no more values: they stay in memory'],
    [
      number('tier_resident_bytes') > 1.1 * number('tier_memory_bytes') && text('tier_full') !== '1',
      'warn',
      `Data that cannot go cold take ${bytes(number('tier_resident_bytes'))}, more than tier-memory`,
    ],
    [text('rdb_last_bgsave_status') === 'err', 'warn', 'The last snapshot failed: see the Snapshots page'],
    [
      text('backup_verification_status') === 'err',
      'warn',
      'The last verification of the backup failed: see the Snapshots page',
    ],
    [
      text('backup_verification_status') === 'ok' && unverified > 2 * DAY,
      'warn',
      `The backup has not been verified for ${span(unverified)}`,
    ],
    [text('snapshotter_state') === 'silent', 'warn', 'The snapshotter has stopped reporting: see the log of its node'],
    [
      number('archive_lag_seconds') > 120,
      'warn',
      `The archive is ${span(number('archive_lag_seconds'))} behind: check the object store`,
    ],
    [
      certificate !== undefined && Number(certificate) < 14 * DAY,
      'warn',
      `The TLS certificate expires in ${span(Number(certificate))}`,
    ],
    [
      Math.abs(number('clock_ahead_ms')) > 1000,
      'warn',
      `The clock of this machine is ${span(Math.abs(number('clock_ahead_ms')) / 1000)} ${number('clock_ahead_ms') > 0 ? 'ahead' : 'behind'}`,
    ],
    [behind > 1000, 'warn', `${count(behind)} log entries wait to be applied here`],
    [
      number('raft_refused_records') > 0,
      'warn',
      `${count(number('raft_refused_records'))} commands crashed nodes and were refused: please report them`,
    ],
    [
      text('machine_version_held_by') !== '',
      'warn',
      'The upgrade can still be taken back, and some corrections wait until you run holdfast upgrade --finish',
    ],
    [
      text('previous_secret_users') !== '',
      'warn',
      `Still connected by the previous cluster-secret: ${text('previous_secret_users')}`,
    ],
    [
      text('machine_version_waits_for') !== '',
      'warn',
      `Waiting for these members to be upgraded or started: ${text('machine_version_waits_for')}`,
    ],
  ];
  return all.flatMap(([isOn, kind, said]) => (isOn ? [{ kind, text: said }] : []));
}
