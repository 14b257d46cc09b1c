// The alerts of a cluster: which a node derives, and how it gathers those of members that answer, or do not.
import { expect, onTestFinished, test, vi } from 'vitest';
import type { Alert } from '../../../src/base/alert.ts';
import type { Health } from '../../../src/base/health.ts';
import { MACHINE_VERSION } from '../../../src/base/machine-version.ts';
import { infoAlerts } from '../../../src/server/info/alert-rules.ts';
import { GATHER_MS_MAX } from '../../../src/server/info/alerts.ts';
import { metricsSource, whyNotReady } from '../../../src/server/info/metrics-source.ts';
import { metricsText } from '../../../src/server/info/metrics.ts';
import { STORE_AWAY } from '../../../src/server/info/waiting.ts';
import { ManualNode } from '../manual-node.ts';

const NOW_SECONDS = 1_700_000_000;
const CALM = {
  server_time_usec: `${NOW_SECONDS}000000`,
  raft_node_id: 'n1',
  raft_leader_id: 'n1',
  log_disk_bytes: 10,
  log_disk_bytes_max: 100,
  log_waits_for: 'snapshot',
  used_memory: 5,
  clock_ahead_ms: -3,
  backup_verification_status: 'none',
};
const derived = (fields: object, whyUnavailable?: string): Alert[] =>
  infoAlerts(new Map(Object.entries({ ...CALM, ...fields })), whyUnavailable);
const verified = (status: string, ageSeconds: number): object => ({
  backup_verification_status: status,
  backup_verification_time: NOW_SECONDS - ageSeconds,
});
const brief = (alerts: readonly Alert[]): string[] => alerts.map(({ name, member }) => `${name} ${member}`.trim());

test.each([{}, verified('ok', 90_000), { follow_link: 'up', follow_lag_seconds: 0 }])('no alert for %j', (fields) => {
  expect(derived(fields)).toEqual([]);
});

test.each<[object, string, RegExp]>([
  [{ aof_last_write_status: 'err' }, 'critical log-not-writable n1', /cannot be written/],
  [{ raft_leader_id: '' }, 'critical no-leader n1', /knows no leader/],
  [{ raft_held_at: '4 0', raft_held_command: 'sort', loading: 1 }, 'critical poison-record n1', /: sort$/],
  [{ raft_dropped_out: 1, waiting_reason: 'why', loading: 1 }, 'critical dropped-out n1', /out: why$/],
  [{ raft_members_diverged: 'n2' }, 'critical diverged n2', /of n2 have differed/],
  [{ raft_members_diverged: 'n2', raft_members_outvoted: 'n2' }, 'critical outvoted n2', /of n2 to be wrong/],
  [{ raft_members_rejoining: 'n3' }, 'warning rejoining n3', /lost its log/],
  [{ loading: 1 }, 'warning loading n1', /loading/],
  [{ log_full: 1, log_disk_bytes: 100 }, 'critical log-full n1', /full at 100B/],
  [{ log_disk_bytes: 80 }, 'warning log-near-limit n1', /80B of 100B: it waits for snapshot/],
  [{ tier_full: 1, tier_resident_bytes: 20, tier_memory_bytes: 10 }, 'warning tier-full n1', /no more values/],
  [{ tier_resident_bytes: 20, tier_memory_bytes: 10 }, 'warning tier-memory n1', /take 20B/],
  [{ search_indexes_failed: 2 }, 'critical index-failed n1', /\(2\)/],
  [{ tls_server_cert_expires_in_seconds: 86_400 }, 'warning certificate n1', /in 1 day$/],
  [{ clock_ahead_ms: -5000 }, 'warning clock n1', /5 s behind/],
  [{ raft_commit_index: 1500, raft_applied_index: 100 }, 'warning apply-lag n1', /^1400 /],
  [{ previous_secret_users: 'n2' }, 'warning previous-secret n1', /: n2$/],
  [{ unencrypted_peers: 'n2' }, 'warning peer-in-clear n1', /without encryption: n2$/],
  [{ rdb_last_bgsave_status: 'err' }, 'critical snapshot-failed', /has failed/],
  [verified('err', 300_000), 'critical verification-failed', /verification of the backup failed/],
  [verified('ok', 300_000), 'warning verification-overdue', /for 3 days/],
  [{ successor_cluster_id: 'a1' }, 'critical successor', /cluster a1 has replaced this one/],
  [{ snapshotter_state: 'silent' }, 'warning snapshotter-silent', /stopped reporting/],
  [{ archive_lag_seconds: 130 }, 'warning archive-lag', /2 minutes behind/],
  [{ follow_role: 'fenced', follow_primary: 'w:1' }, 'critical fenced', /replaced by w:1/],
  [
    { follow_link: 'down', follow_primary: 'e:1', follow_problem: 'no' },
    'critical standby-link-down',
    /e:1 is down: no/,
  ],
  [{ follow_link: 'copying' }, 'warning standby-copying', /serves no keys/],
  [{ follow_lag_seconds: 90 }, 'warning standby-lag', /behind its primary/],
  [{ follow_fencing: 'e:1' }, 'warning not-fenced', /e:1 has not been reached/],
  [
    { used_memory: 95, maxmemory: 900, memory_ceiling_lowest: 100, memory_ceiling_lowest_usual: 100 },
    'warning memory',
    /95B of 100B/,
  ],
  [{ used_memory: 95, memory_ceiling_lowest: 90, memory_ceiling_lowest_usual: 100 }, 'warning memory', /95B of 100B/],
  [{ used_memory: 50, memory_ceiling_lowest: 50, memory_ceiling_lowest_usual: 100 }, 'warning memory', /lowered.* 50B/],
  [{ raft_refused_records: 1 }, 'warning refused-records', /refused/],
  [
    { loading: 1, waiting_reason: 'too old', machine_version: 12, machine_version_held_by: 'n1' },
    'critical below-floor n1',
    /serves no data: too old/,
  ],
  [{ loading: 1, waiting_reason: 'no snapshot', machine_version: MACHINE_VERSION }, 'warning loading n1', /loading/],
  [{ machine_version: MACHINE_VERSION, machine_version_held_by: 'n2' }, 'warning upgrade-held', /taken back/],
  [{ machine_version: MACHINE_VERSION, machine_version_waits_for: 'n2' }, 'warning upgrade-unfinished', /waits for n2/],
])('%j is the alert %s', (fields, expected, text) => {
  const alerts = derived(fields);
  expect(alerts.map(({ severity, name, member }) => `${severity} ${name} ${member}`.trim())).toEqual([expected]);
  expect(alerts[0]!.text).toMatch(text);
});

test('a node that cannot serve says why, unless another alert names the cause', () => {
  expect(derived({}, 'it is behind')).toMatchObject([{ name: 'unavailable', text: 'n1 cannot serve: it is behind' }]);
  expect(brief(derived({ raft_leader_id: '' }, 'no read index'))).toEqual(['no-leader n1']);
});

test('a node without a leader asks for a majority only if one is missing', () => {
  const adviceOf = (reason: string): string => derived({ raft_leader_id: '', waiting_reason: reason })[0]!.advice;
  expect(adviceOf('no majority: 1 of 3 voters can vote')).toBe('No majority: 1 of 3 voters can vote');
  expect(adviceOf('')).toMatch(/^An election takes a few seconds/);
});

test('a node that waits for its object store says so, and blames neither the majority nor the CPU', () => {
  ManualNode.startsBehind = 5000;
  onTestFinished(() => void (ManualNode.startsBehind = 0));
  const node = new ManualNode();
  const { engine, server } = node;
  const reason = (): string | undefined => /^waiting_reason:(.*)\r$/m.exec(server.info(undefined, ['raft']))?.[1];
  expect(reason()).toBe('');
  vi.spyOn(engine.snapshotInstall, 'waitsForStore', 'get').mockReturnValue(true);
  expect([reason(), whyNotReady(server)]).toEqual([STORE_AWAY, STORE_AWAY]);
  expect(brief(gather(node, { 2: [], 3: [] })()!)).toContain('waits-for-store n1');
  const info = new Map(Object.entries({ ...CALM, loading: 1, raft_leader_id: '', raft_commit_index: 5000 }));
  expect(brief(infoAlerts(info, 'no read index', true))).toEqual(['waits-for-store n1']);
});

/** Begins to gather, and gives the members' answers. Returns a function that has the list, once there is one. */
function gather(
  node: ManualNode,
  answers: Record<number, unknown>,
  hasStatus = true,
): () => readonly Alert[] | undefined {
  let list: readonly Alert[] | undefined;
  node.server.alerts.gather((alerts) => {
    expect(list).toBeUndefined();
    list = alerts;
  });
  if (hasStatus) node.answerStatus(true);
  for (const message of node.outbox.splice(0)) {
    if (message.type !== 'to-engine' || !(message.to in answers)) continue;
    const [, id, topic] = /^\["ask",(\d+),"(alerts|directives)"/.exec(Buffer.from(message.payload).toString()) ?? [];
    const answer = topic === 'alerts' ? answers[message.to] : '';
    const text = typeof answer === 'string' ? answer : JSON.stringify(answer);
    if (id !== undefined) node.server.fromEngine(message.to, Buffer.from(JSON.stringify(['answer', Number(id), text])));
  }
  return () => list;
}

const alert = (name: string, member: string, text = '', severity: Alert['severity'] = 'warning'): Alert => ({
  name,
  severity,
  member,
  text,
  advice: '',
});
const sick = (trouble: Health['trouble']): Health => ({ trouble, syncMs: 300, engineMs: 4000 });

test('a cluster that is well has no alert, and a witness owes no answer', () => {
  const node = ManualNode.leader();
  expect(gather(node, { 2: [], 3: [] })()).toEqual([]);
  node.witnesses = [3];
  node.server.questions.peersMet([{ id: 2, name: 'n2', machineVersion: MACHINE_VERSION }]);
  expect(gather(node, { 2: [] })()).toEqual([]);
});

test("an alert appears once and in the leader's words, the critical ones first", () => {
  const node = ManualNode.follower();
  node.states = { 3: { health: sick('slow-disk') } };
  const ofLeader = [alert('memory', '', 'by n2'), alert('slow-disk', 'n3', 'by n2', 'critical')];
  const list = gather(node, { 3: [alert('memory', '', 'by n3'), alert('clock', 'n3'), 7, null], 2: ofLeader });
  expect(list()).toEqual([ofLeader[1], ofLeader[0], alert('clock', 'n3')]);
});

test('a member that is silent, or answers nonsense, is an alert and hides no other', () => {
  const node = ManualNode.leader();
  const list = gather(node, { 3: [alert('clock', 'n3')] });
  expect(list()).toBeUndefined();
  node.clock.pass(GATHER_MS_MAX);
  expect(brief(list()!)).toEqual(['member-silent n2', 'clock n3']);
  expect(brief(gather(node, { 2: '', 3: '{' })()!)).toEqual(['member-silent n2', 'member-silent n3']);
});

test('a member that is down is one alert, and a cut between two others is named', () => {
  const node = ManualNode.leader();
  const cut = alert('disconnected', 'n3');
  expect(gather(node, { 2: [cut], 3: [] })()).toEqual([cut]);
  node.states = { 3: { connected: false, absence: 'ECONNREFUSED' } };
  node.server.questions.peersMet([{ id: 2, name: 'n2', machineVersion: MACHINE_VERSION }]);
  expect(gather(node, { 2: [cut] })()).toMatchObject([{ member: 'n3', text: 'n3 does not answer (ECONNREFUSED)' }]);
});

test('the peers report a member whose engine is stuck, and the leader one that lags', () => {
  const node = ManualNode.leader();
  for (let i = 0; i < 1100; i++) node.noop();
  node.states = { 2: { health: sick('stuck-engine') }, 3: { health: sick('hung-disk'), match: 2 } };
  const list = gather(node, { 3: [] });
  node.clock.pass(GATHER_MS_MAX);
  expect(brief(list()!)).toEqual(['stuck-engine n2', 'hung-disk n3', 'member-lag n3']);
  expect(node.server.info(undefined, ['raft'])).toContain(
    'member_health2:name=n3,trouble=hung-disk,sync_ms=300,engine_ms=4000,lag_entries=1100\r\n',
  );
  expect(metricsText(metricsSource(node.server)).split('\n')).toEqual(
    expect.arrayContaining([
      'holdfast_member_trouble{member="n2",trouble="stuck-engine"} 1',
      'holdfast_member_trouble{member="n2",trouble="slow-disk"} 0',
      'holdfast_member_engine_stall_seconds{member="n2"} 4',
      'holdfast_member_sync_seconds{member="n3"} 0.3',
      'holdfast_member_lag_entries{member="n3"} 1100',
    ]),
  );
});

test('a node whose consensus thread hangs says so in time, and blames no other member', () => {
  const node = ManualNode.leader();
  const list = gather(node, {}, false);
  node.clock.pass(GATHER_MS_MAX);
  expect(brief(list()!)).toEqual(['stuck-consensus n1']);
  node.answerStatus(true);
});

test('a node whose messages wait behind entries does not blame its consensus thread', () => {
  const node = ManualNode.leader();
  vi.spyOn(node.engine, 'hasBacklog', 'get').mockReturnValue(true);
  const list = gather(node, {}, false);
  node.clock.pass(GATHER_MS_MAX);
  expect(brief(list()!)).toEqual(['apply-waits n1']);
});

test('a full cache is no alert, unless its policy may refuse writes', () => {
  const full = (policy: string): Alert[] => derived({ used_memory: 99, maxmemory: 100, maxmemory_policy: policy });
  expect(['allkeys-lru', 'volatile-lru'].map((policy) => brief(full(policy)))).toEqual([[], ['memory']]);
});

test('syncs that are slow on all members alike are an alert once they have lasted', () => {
  const node = ManualNode.leader();
  node.states = { 1: { health: sick('none') } };
  expect(gather(node, { 2: [], 3: [] })()).toEqual([]);
  node.clock.pass(31_000);
  expect(brief(gather(node, { 2: [], 3: [] })()!)).toEqual(['slow-syncs n1']);
});
