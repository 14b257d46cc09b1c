// Writes the metrics that every member has, with data or as a witness: its build, Raft, and the log's size.
import type { LogState } from '../../base/interfaces/link.ts';
import { MACHINE_VERSION } from '../../base/machine-version.ts';
import { type MemberHealth, writeHealthMetrics } from './member-health.ts';
import type { Labels, MetricsText } from './metrics-text.ts';
import type { TlsFacts } from './process-facts.ts';

export interface ConsensusMetrics {
  readonly state: string;
  readonly knowsLeader: boolean;
  readonly term: number;
  readonly commitIndex: number;
  readonly voters: number;
  readonly learners: number;
  readonly connected: number;
  readonly rejoining: number;
  readonly health: readonly MemberHealth[];
  readonly hasData: boolean;
  readonly isLogWritable: boolean;
  readonly log: Pick<LogState, 'bytes' | 'bytesMax' | 'isFull'>;
}

export function writeBuildInfo(text: MetricsText, labels: Labels, tls: TlsFacts | undefined): void {
  text.family('holdfast_build_info', 'gauge', 'Versions of the running build', [{ labels, value: 1 }]);
  text.one('holdfast_machine_version_max', 'gauge', 'Highest machine version that this build can run', MACHINE_VERSION);
  text.one(
    'holdfast_tls_certificate_left_seconds',
    'gauge',
    'Time until the TLS certificate of the client port expires',
    tls?.expiresInSeconds,
  );
}

export function writeDroppedLogLines(text: MetricsText, lines: number): void {
  text.one('holdfast_dropped_log_lines_total', 'counter', 'Log lines that the log output did not take', lines);
}

export function writeConsensusMetrics(text: MetricsText, raft: ConsensusMetrics): void {
  const gauge = (name: string, help: string, value: number | boolean): void =>
    text.one(name, 'gauge', help, Number(value));
  gauge('holdfast_member_data', '1 if this member has the data, 0 if it is a witness', raft.hasData);
  gauge('holdfast_raft_leader', '1 if this node is the leader', raft.state === 'leader');
  gauge('holdfast_raft_leader_known', '1 if this node knows the leader', raft.knowsLeader);
  gauge('holdfast_raft_term', 'Raft term; it rises with each election', raft.term);
  gauge('holdfast_raft_commit_index', 'Index of the last committed log entry', raft.commitIndex);
  text.family('holdfast_raft_members', 'gauge', 'Members, by role', [
    { labels: { role: 'voter' }, value: raft.voters },
    { labels: { role: 'learner' }, value: raft.learners },
  ]);
  gauge('holdfast_raft_members_connected', 'Members that this node reaches, itself included', raft.connected);
  gauge('holdfast_raft_members_rejoining', 'Members that lost their log and have not rejoined yet', raft.rejoining);
  writeHealthMetrics(text, raft.health);
  gauge('holdfast_log_writable', "1 if this node's log can be written", raft.isLogWritable);
  gauge('holdfast_log_bytes', "Size of this node's log on disk", raft.log.bytes);
  gauge('holdfast_log_limit_bytes', 'log-disk-bytes-max; 0: no limit', raft.log.bytesMax);
  gauge(
    'holdfast_log_full',
    '1 if the log is at its limit, or the disks are nearly full: as leader this node refuses writes',
    raft.log.isFull,
  );
}
