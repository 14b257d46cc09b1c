// /metrics: names and types of Redis's exporter, labels that hold whatever users send, and the files in config/ that
// build on them.
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, onTestFinished, test } from 'vitest';
import { removeWhole } from '../../../src/platform/remove-whole.ts';
import { metricsSource } from '../../../src/server/info/metrics-source.ts';
import { MetricsText } from '../../../src/server/info/metrics-text.ts';
import { metricsText } from '../../../src/server/info/metrics.ts';
import { ManualNode } from '../manual-node.ts';

const root = fileURLToPath(new URL('../../..', import.meta.url));
const rulesFile = path.join(root, 'config/prometheus-alerts.yml');
const hasPromtool = spawnSync('promtool', ['--version']).status === 0;
const NO_PROMTOOL = 'promtool is not installed (Debian: prometheus)';
const metricsOf = ({ server }: ManualNode): string => metricsText(metricsSource(server));

function busyNode(): ManualNode {
  const node = ManualNode.leader('--maxmemory', '100mb');
  const client = node.connect();
  client.send('SET a 1', 'GET a', 'GET missing', 'CONFIG GET port', 'NOSUCH "x"', 'SET a');
  node.commitAll();
  node.clock.pass(100);
  node.answerStatus(true);
  return node;
}

test('the names of the exporter, from what INFO says', () => {
  const text = metricsOf(busyNode());
  for (const line of [
    'redis_up 1',
    'redis_connected_clients 1',
    'redis_memory_max_bytes 104857600',
    'holdfast_memory_limit_bytes 104857600',
    'redis_keyspace_hits_total 1',
    'redis_keyspace_misses_total 1',
    'redis_commands_total{cmd="get"} 2',
    'redis_commands_total{cmd="config|get"} 1',
    'redis_commands_rejected_calls_total{cmd="set"} 1',
    'redis_db_keys{db="db0"} 1',
    'redis_aof_last_write_status 1',
    'redis_commands_latencies_usec_count{cmd="get"} 2',
    'holdfast_family_duration_seconds_count{family="string"} 3',
    'holdfast_family_duration_seconds_bucket{family="string",le="+Inf"} 3',
    'holdfast_raft_leader 1',
    'holdfast_raft_apply_lag_entries 0',
    'holdfast_ready 1',
  ])
    expect(text.split('\n'), line).toContain(line);
  expect(text).toMatch(/^redis_instance_info\{role="master",redis_version="8\.8\.0",/m);
  expect(text).toContain('# TYPE redis_keyspace_hits_total counter\n');
  // Each family once, with its samples behind it.
  const heads = [...text.matchAll(/^# TYPE (\S+)/gm)].map(([, name]) => name);
  expect(new Set(heads).size).toBe(heads.length);
  expect(text).not.toContain('undefined');
  expect(text).not.toMatch(/^redis_\S+ NaN$/m);
});

test('a database without keys has 0 of them, as with the exporter, and is not in INFO', () => {
  const node = busyNode();
  const samples = [...metricsOf(node).matchAll(/^redis_(db_\w+)\{db="db(\d+)"\} (\d+)$/gm)].map(
    ([, name, db, value]) => `${name} ${db}: ${value}`,
  );
  const none = Array.from({ length: 15 }, (_, i) => i + 1);
  expect(samples).toEqual([
    'db_keys 0: 1',
    ...none.map((db) => `db_keys ${db}: 0`),
    'db_keys_expiring 0: 0',
    ...none.map((db) => `db_keys_expiring ${db}: 0`),
    'db_avg_ttl_seconds 0: 0',
  ]);
  const client = node.connect();
  client.send('INFO keyspace');
  expect(client.take()).toMatch(/# Keyspace\r\ndb0:[^\r]*\r\n\r\n$/);
});

test('a node that follows says whom, and one without a leader is not ready', () => {
  const node = ManualNode.follower();
  expect(metricsOf(node)).toMatch(/^redis_master_link_up\{master_host="127\.0\.0\.1",master_port="\d+"\} 1$/m);
  expect(metricsOf(node)).toMatch(/^redis_master_last_io_seconds_ago\{master_host=.*\} 0$/m);
  expect(metricsOf(node)).toMatch(/^redis_slave_priority 100$/m);
  node.state('follower', 0, 3);
  const text = metricsOf(node);
  expect(text).toContain('\nholdfast_ready 0\n');
  expect(text).toContain('\nholdfast_raft_leader_known 0\n');
});

test('whatever a label holds stays in it', () => {
  const text = new MetricsText();
  text.family('a', 'gauge', 'two\nlines', [{ labels: { err: 'x"} 1\nredis_up 0 \\' }, value: Infinity }]);
  expect(String(text)).toBe('# HELP a two\\nlines\n# TYPE a gauge\na{err="x\\"} 1\\nredis_up 0 \\\\"} +Inf\n');
});

test('promtool reads it, and has nothing to say of our own names', (context) => {
  if (!hasPromtool) return context.skip(NO_PROMTOOL);
  const { stderr, stdout } = spawnSync('promtool', ['check', 'metrics'], {
    input: metricsOf(busyNode()),
    encoding: 'utf8',
  });
  // The exporter's names break some rules of Prometheus.
  expect(`${stdout}${stderr}`.split('\n').filter((line) => line !== '' && !line.startsWith('redis_'))).toEqual([]);
});

test('the dashboard and the alerts ask for metrics that are there', () => {
  const sources = [
    'server/info/redis-metrics',
    'server/info/holdfast-metrics',
    'server/info/consensus-metrics',
    'features/standby/server/info',
    'features/once/feature',
  ]
    .map((file) => fs.readFileSync(path.join(root, `src/${file}.ts`), 'utf8'))
    .join('\n');
  const declared = new Set(
    [...metricsOf(busyNode()).matchAll(/^# TYPE (\S+)/gm), ...sources.matchAll(/'((?:redis|holdfast)_\w+)'/g)].map(
      ([, name]) => name,
    ),
  );
  const tierFigures = fs.readFileSync(path.join(root, 'src/features/tier/server/figures.ts'), 'utf8');
  for (const [, name] of tierFigures.matchAll(/'(tier_\w+)', 'gauge'/g)) declared.add(`holdfast_${name}`);
  for (const file of ['prometheus-alerts.yml', 'grafana-dashboard.json']) {
    const text = fs.readFileSync(path.join(root, 'config', file), 'utf8');
    const asked = [...text.matchAll(/\b((?:redis|holdfast)_[a-z_]+)/g)].map(([, name = '']) =>
      name.replace(/_(bucket|sum|count)$/, ''),
    );
    expect(asked.length, file).toBeGreaterThan(15);
    expect(
      [...new Set(asked)].filter((name) => !declared.has(name)),
      file,
    ).toEqual([]);
  }
});

/** For each alert: series that have it fire, and when they do. */
const FIRES: Readonly<Record<string, { readonly series: Readonly<Record<string, string>>; readonly at: string }>> = {
  HoldfastNodeDown: { series: { up: '1 0x9', holdfast_build_info: '1 _x9' }, at: '5m' },
  HoldfastNoLeader: { series: { holdfast_raft_leader_known: '1 0x9' }, at: '3m' },
  HoldfastCannotServe: { series: { holdfast_can_serve: '1 0x9', holdfast_raft_leader_known: '1x9' }, at: '3m' },
  HoldfastNotReady: { series: { holdfast_ready: '0x20' }, at: '12m' },
  HoldfastMemberRejoining: { series: { holdfast_raft_members_rejoining: '1x20' }, at: '12m' },
  HoldfastRecordHeld: { series: { holdfast_record_held: '1x9' }, at: '3m' },
  HoldfastDiverged: { series: { holdfast_diverged: '1x9' }, at: '1m' },
  HoldfastDroppedOut: { series: { holdfast_dropped_out: '1x9' }, at: '7m' },
  HoldfastRecordRefused: { series: { holdfast_refused_records: '0 1x9' }, at: '5m' },
  HoldfastRecordCut: { series: { holdfast_cut_records_total: '0 1x9' }, at: '5m' },
  HoldfastPoppedElementsLost: { series: { holdfast_kept_elements_lost_total: '0 1x9' }, at: '5m' },
  HoldfastFollowerMissing: {
    series: {
      holdfast_raft_members_connected: '2x9',
      'holdfast_raft_members{role="voter"}': '3x9',
      holdfast_raft_leader: '1x9',
    },
    at: '5m',
  },
  HoldfastMemberSick: { series: { 'holdfast_member_trouble{member="n2",trouble="stuck-engine"}': '1x9' }, at: '2m' },
  HoldfastSlowSyncs: { series: { 'holdfast_member_sync_seconds{member="n2"}': '0.3x9' }, at: '4m' },
  HoldfastMemberLags: { series: { 'holdfast_member_lag_entries{member="n2"}': '5000x9' }, at: '4m' },
  HoldfastFollowLinkDown: { series: { holdfast_follow_link_up: '0x9' }, at: '4m' },
  HoldfastFollowBehind: { series: { holdfast_follow_lag_seconds: '60x9' }, at: '4m' },
  HoldfastFollowNoWholeCopy: { series: { holdfast_follow_restorable_timestamp_seconds: '1700000000x9' }, at: '1m' },
  HoldfastFollowFenced: { series: { 'holdfast_follow_role{role="fenced"}': '1x9' }, at: '1m' },
  HoldfastFollowNotFenced: { series: { holdfast_follow_fencing: '1x20' }, at: '12m' },
  HoldfastLogNotWritable: { series: { holdfast_log_writable: '0x9' }, at: '1m' },
  HoldfastLogNearLimit: { series: { holdfast_log_limit_bytes: '100x9', holdfast_log_bytes: '80x9' }, at: '5m' },
  HoldfastLogFull: { series: { holdfast_log_full: '1x9' }, at: '5m' },
  HoldfastArchiveBehind: { series: { holdfast_archive_lag_seconds: '500x9' }, at: '8m' },
  HoldfastSnapshotterSilent: { series: { holdfast_snapshotter_up: '0x20' }, at: '12m' },
  HoldfastSnapshotFailed: { series: { redis_rdb_last_bgsave_status: '0x9', holdfast_ready: '1x9' }, at: '8m' },
  HoldfastSnapshotOld: {
    series: { holdfast_snapshot_age_seconds: '9000x20', redis_rdb_changes_since_last_save: '5x20' },
    at: '12m',
  },
  HoldfastSuccessorFound: { series: { holdfast_successor_found: '1x9' }, at: '3m' },
  HoldfastBackupVerificationFailed: { series: { holdfast_backup_verification_ok: '0x9' }, at: '7m' },
  // Time begins at 0 here, so the verification lies a day before the test.
  HoldfastBackupNotVerified: { series: { holdfast_backup_verification_timestamp_seconds: '-86400x1570' }, at: '26h5m' },
  HoldfastMemoryNearLimit: {
    series: { redis_memory_used_bytes: '95x9', holdfast_memory_limit_bytes: '100x9' },
    at: '8m',
  },
  HoldfastTierFull: { series: { holdfast_tier_full: '1x9' }, at: '3m' },
  HoldfastCertificateExpires: { series: { holdfast_tls_certificate_left_seconds: '86400x9' }, at: '1m' },
  HoldfastClockWrong: { series: { holdfast_clock_ahead_seconds: '-3x9' }, at: '3m' },
  HoldfastApplyLag: { series: { holdfast_raft_apply_lag_entries: '5000x9' }, at: '6m' },
  HoldfastElections: { series: { holdfast_raft_term: '1+1x20' }, at: '15m' },
  HoldfastEngineBusy: { series: { holdfast_engine_busy_seconds_total: '0+59x20' }, at: '15m' },
  HoldfastUpgradeHeld: {
    series: {
      holdfast_machine_version_held: '1x1500',
      holdfast_machine_version: '3x1500',
      holdfast_machine_version_max: '4x1500',
    },
    at: '24h10m',
  },
  HoldfastUpgradeUnfinished: {
    series: { holdfast_machine_version: '3x400', holdfast_machine_version_max: '4x400' },
    at: '6h10m',
  },
};

test('each alert fires when it should, and none for a node that is well', (context) => {
  const alerts = [...fs.readFileSync(rulesFile, 'utf8').matchAll(/- alert: (\w+)/g)].map(([, name = '']) => name);
  expect(alerts).toEqual(Object.keys(FIRES));
  if (!hasPromtool) return context.skip(NO_PROMTOOL);
  const seriesOf = (name: string): string =>
    `${name.replace(/\}?$/, name.includes('{') ? ',' : '{')}job="holdfast",instance="a:1"}`;
  const healthy = metricsOf(busyNode())
    .split('\n')
    .filter(
      (line) => line !== '' && !line.startsWith('#') && !/_(bucket|sum|count)\{|NaN|members_connected/.test(line),
    );
  const tests = [
    ...Object.entries(FIRES).map(([alertname, { series, at }]) => ({
      name: alertname,
      interval: '1m',
      input_series: Object.entries(series).map(([name, values]) => ({ series: seriesOf(name), values })),
      promql_expr_test: [
        {
          expr: `count(ALERTS{alertname="${alertname}",alertstate="firing"})`,
          eval_time: at,
          exp_samples: [{ labels: '{}', value: 1 }],
        },
      ],
    })),
    {
      name: 'a node that is well',
      interval: '1m',
      input_series: [
        { series: 'up{job="holdfast",instance="a:1"}', values: '1x90' },
        { series: seriesOf('holdfast_raft_members_connected'), values: '3x90' },
        ...healthy.map((line) => {
          const at = line.lastIndexOf(' ');
          return { series: seriesOf(line.slice(0, at)), values: `${line.slice(at + 1)}x90` };
        }),
      ],
      promql_expr_test: [{ expr: 'ALERTS{alertname!="HoldfastSnapshotterSilent"}', eval_time: '80m', exp_samples: [] }],
    },
  ];
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-alerts-'));
  onTestFinished(() => removeWhole(dir));
  // JSON is YAML.
  fs.writeFileSync(
    path.join(dir, 'test.yml'),
    JSON.stringify({ rule_files: [rulesFile], evaluation_interval: '1m', tests }),
  );
  const run = spawnSync('promtool', ['test', 'rules', path.join(dir, 'test.yml')], { encoding: 'utf8' });
  expect(`${run.stdout}${run.stderr}`).toMatch(/SUCCESS\s*$/);
  expect(spawnSync('promtool', ['check', 'rules', rulesFile]).status).toBe(0);
});
