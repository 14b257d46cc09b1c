// Writes INFO and the metrics of a witness. Names mean what they mean on a member with data; those that describe data
// or clients are absent.
import type { MemberState } from '../../base/interfaces/link.ts';
import { MACHINE_VERSION } from '../../base/machine-version.ts';
import type { ConsensusStatus, WitnessEngine } from '../../log/consensus/witness-engine.ts';
import { droppedLogLines } from '../../platform/log-output.ts';
import { residentBytes } from '../../platform/resident-bytes.ts';
import { writeBuildInfo, writeConsensusMetrics, writeDroppedLogLines } from '../../server/info/consensus-metrics.ts';
import { healthFields, healthOfMembers } from '../../server/info/member-health.ts';
import { MetricsText } from '../../server/info/metrics-text.ts';
import type { TlsFacts } from '../../server/info/process-facts.ts';
import { NO_LEADER, whyNoMajority, whyNoVote } from '../../server/info/waiting.ts';
import { VERSION } from '../version.ts';

export interface WitnessState {
  readonly name: string;
  readonly clusterId: string;
  readonly runId: string;
  readonly uptimeMs: number;
  readonly tls: TlsFacts | undefined;
  readonly engine: Pick<WitnessEngine, 'logFailure' | 'state'>;
  readonly status: ConsensusStatus;
}

type Field = readonly [name: string, value: string | number];

const EVERY_SECTION = ['default', 'all', 'everything'];

const leaderOf = ({ engine, status }: WitnessState): MemberState | undefined =>
  status.members.find(({ id }) => id === engine.state.leader);

const namesOf = (members: readonly MemberState[]): string => members.map(({ name }) => name).join(',');

const countOf = ({ members }: ConsensusStatus, role: MemberState['role']): number =>
  members.filter((member) => member.role === role).length;

const connectedOf = ({ members }: ConsensusStatus): number => members.filter(({ connected }) => connected).length;

export const waitingReasonOf = ({ engine, status }: WitnessState): string | undefined =>
  engine.state.leader === 0 ? whyNoMajority(status.members) : undefined;

/** Returns why this member does not follow a leader as a voter. */
export function whyNoVoter(state: WitnessState): string | undefined {
  const { name, engine, status } = state;
  if (engine.logFailure !== undefined) return `the log of this node cannot be written: ${engine.logFailure.reason}`;
  return (
    waitingReasonOf(state) ??
    whyNoVote(status.members.find((member) => member.name === name)) ??
    (engine.state.leader === 0 ? NO_LEADER : undefined)
  );
}

function serverSection({ name, runId, uptimeMs, status }: WitnessState): Field[] {
  return [
    ['process_id', process.pid],
    ['run_id', runId],
    ['server_time_usec', `${Date.now()}000`],
    ['uptime_in_seconds', Math.floor(uptimeMs / 1000)],
    ['availability_zone', status.members.find((member) => member.name === name)?.placement?.zone ?? ''],
    ['holdfast_version', VERSION],
    ['node_version', process.version],
    ['member_data', 'no'],
    ['dropped_log_lines', droppedLogLines()],
  ];
}

function persistenceSection({ engine, status: { log, members } }: WitnessState): Field[] {
  const laggard = members.find(({ id }) => id === log.heldBy);
  return [
    ['aof_last_write_status', engine.logFailure === undefined ? 'ok' : 'err'],
    ['log_full', Number(log.isFull)],
    ['log_waits_for', laggard === undefined ? 'snapshot' : `follower ${laggard.name}`],
    ['log_entries_behind', log.heldEntries],
    ['log_bytes_behind', log.heldBytes],
  ];
}

function raftSection(state: WitnessState): Field[] {
  const { name, clusterId, engine, status } = state;
  const leader = leaderOf(state);
  return [
    ['raft_node_id', name],
    ['raft_cluster_id', clusterId],
    ['raft_state', engine.state.role],
    ['raft_leader_id', leader?.name ?? ''],
    ['raft_leader_addr', leader === undefined ? '' : `${leader.host}:${leader.clientPort}`],
    ['raft_term', engine.state.term],
    ['raft_commit_index', status.commitIndex],
    ['raft_last_index', status.lastIndex],
    ['raft_log_first_index', status.firstIndex],
    ['raft_log_bytes', status.log.bytes],
    ['raft_voters', countOf(status, 'voter')],
    ['raft_learners', countOf(status, 'learner')],
    ['raft_members_connected', connectedOf(status)],
    ['raft_members_changing', Number(status.changing)],
    ['raft_members_rejoining', namesOf(status.members.filter(({ rejoining }) => rejoining))],
    ['raft_members_log_only', namesOf(status.members.filter(({ hasData }) => !hasData))],
    ['waiting_reason', waitingReasonOf(state) ?? ''],
    ['machine_version_max', MACHINE_VERSION],
    ['previous_secret_users', status.previousSecretUsers.join(',')],
    ['unencrypted_peers', status.unencryptedPeers.join(',')],
    ...healthFields(healthOfMembers(status.members, status.commitIndex)),
    ...status.members.map(({ name: member, id, host, peerPort, clientPort }, i): Field => [
      `raft_member${i}`,
      `name=${member},id=${id},host=${host},peer_port=${peerPort},port=${clientPort}`,
    ]),
  ];
}

const SECTIONS: Readonly<Record<string, (state: WitnessState) => Field[]>> = {
  Server: serverSection,
  Memory: () => [['used_memory_rss', residentBytes()]],
  Persistence: persistenceSection,
  Raft: raftSection,
};

/** `wanted`: names of sections in lower case; none means all. */
export function infoText(state: WitnessState, wanted: readonly string[]): string {
  const wantsAll = wanted.length === 0 || wanted.some((name) => EVERY_SECTION.includes(name));
  return Object.entries(SECTIONS)
    .filter(([title]) => wantsAll || wanted.includes(title.toLowerCase()))
    .map(([title, fieldsOf]) => [`# ${title}`, ...fieldsOf(state).map((field) => field.join(':')), ''].join('\r\n'))
    .join('\r\n');
}

/** Returns the error for commands that need data, with a member that has them. */
export function refusalText(state: WitnessState): string {
  const other = leaderOf(state) ?? state.status.members.find(({ hasData, connected }) => hasData && connected);
  const advice = other === undefined ? 'a member with data' : `${other.name} at ${other.host}:${other.clientPort}`;
  return `LOGONLY this member has the log only, and answers only INFO: use ${advice}`;
}

export function metricsText({ name, tls, engine, status }: WitnessState): string {
  const text = new MetricsText();
  writeBuildInfo(text, { version: VERSION, node_version: process.version, node: name }, tls);
  writeConsensusMetrics(text, {
    state: engine.state.role,
    knowsLeader: engine.state.leader !== 0,
    term: engine.state.term,
    commitIndex: status.commitIndex,
    voters: countOf(status, 'voter'),
    learners: countOf(status, 'learner'),
    connected: connectedOf(status),
    rejoining: status.members.filter(({ rejoining }) => rejoining).length,
    health: healthOfMembers(status.members, status.commitIndex),
    hasData: false,
    isLogWritable: engine.logFailure === undefined,
    log: status.log,
  });
  writeDroppedLogLines(text, droppedLogLines());
  text.one('redis_memory_used_rss_bytes', 'gauge', 'Resident memory of this process', residentBytes());
  return text.toString();
}
