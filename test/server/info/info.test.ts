import { describe, expect, test } from 'vitest';
import { MACHINE_VERSION } from '../../../src/engine/machine/machine.ts';
import { shardsFields } from '../../../src/features/shards/server/info.ts';
import { ALONE } from '../../../src/features/standby/machine/state.ts';
import { standbyFields } from '../../../src/features/standby/server/info.ts';
import type { InfoSource } from '../../../src/server/info/info-source.ts';
import { buildInfo, humanBytes } from '../../../src/server/info/info.ts';
import { EventCounts } from '../../../src/server/info/stats.ts';
import { besideBoth } from '../../commands/beside-redis.ts';
import { AS_REDIS_8 } from '../../commands/dialects.ts';

const SNAPSHOTS = {
  lastSaveMs: 1_600_000_000_999,
  changes: 17,
  saving: true,
  lastOk: false,
  lastSaveSeconds: 4,
  currentSaveSeconds: 2,
  index: 90,
  timeMs: 1_600_000_000_999,
  snapshotterState: 'writing',
  archiveLagSeconds: 3,
  restartSeconds: 12.5,
  replaySeconds: 2.25,
  backup: {
    verification: 'ok' as const,
    verificationSeconds: 7,
    restorableFromSeconds: 5,
    restorableToSeconds: 9,
    successor: '',
  },
};

const LOG = { bytes: 900, bytesMax: 1000, isFull: true, waitsFor: 'follower n3', entriesBehind: 70, bytesBehind: 800 };

const NO_SIZES = { binsOf: () => [], datedHashes: 0 };

const source: InfoSource = {
  server: {
    mode: 'standalone',
    isMaster: true,
    clusterEnabled: false,
    ioThreads: 1,
    listeners: { bind: ['*', '-::*'], port: 6379, tlsPort: 6380, unixPath: '' },
    hasRedis8Forms: false,
    modules: [{ name: 'search', version: 21_000 }],
    holdfastVersion: '0.1.0',
    os: 'Linux 6.1 x86_64',
    archBits: 64,
    processId: 7,
    runId: 'a'.repeat(40),
    tcpPort: 6379,
    tls: { serial: '0AFF', expiresInSeconds: 86_400 },
    wallMs: 1_700_000_000_123,
    uptimeMs: 90_061_000,
    hz: 10,
    executable: '/usr/bin/node',
    configFile: '/etc/holdfast.conf',
    zone: 'eu-west-1a',
    nodeVersion: '20.20.0',
    droppedLogLines: 0,
  },
  clients: {
    connected: 2,
    maxClients: 10_000,
    maxInputBuffer: 1,
    maxOutputBuffer: 2,
    blocked: 0,
    subscribed: 0,
    watching: 0,
    active: 1,
    watchedKeys: 0,
    budget: { limitBytes: 0, usedBytes: 0, waiting: 0 },
    blockingKeys: 0,
    groupBlockingKeys: 0,
  },
  threads: [
    { clients: 1, reads: 2, writes: 3 },
    { clients: 1, reads: 10, writes: 11 },
  ],
  memory: {
    usedBytes: 1_500_000,
    allocatedBytes: 1_500_000,
    peakBytes: 1_000_000,
    peakAtMs: 1_700_000_000_000,
    residentBytes: 3_000_000,
    reservedBytes: 2_000_000,
    startupBytes: 500_000,
    overheadBytes: 600_000,
    systemBytes: 2 ** 34,
    maxMemoryBytes: 0,
    policy: 'noeviction',
    ceilingBytes: 0,
    lowestCeiling: { bytes: 0, member: '' },
    usualCeilingBytes: 0,
    scriptCeilingBytes: 0,
    clientBytes: 9,
    lazyFreeing: { pending: 1, done: 2 },
    logBufferBytes: 10,
    scriptBytes: 20,
    libraryBytes: 30,
    cachedScripts: 0,
    functions: 0,
    libraries: 0,
  },
  persistence: { loading: false, logWritable: true, snapshots: SNAPSHOTS, log: LOG },
  stats: {
    connectionsReceived: 3,
    commandsProcessed: 4,
    opsPerSecond: 1.6,
    inputBytes: 5,
    outputBytes: 6,
    inputKbps: 0.125,
    outputKbps: 2,
    rejectedConnections: 0,
    expiredFields: 5,
    expiredFieldsByLeader: 4,
    expiredKeys: 7,
    expiredKeysFound: 3,
    evictedKeys: 8,
    evictedScripts: 0,
    events: new EventCounts(),
    tracksHotKeys: false,
    evictedClients: 0,
    channels: 15,
    patterns: 16,
    shardChannels: 17,
    tracking: { clients: 1, keys: 2, items: 3, prefixes: 4 },
    keyspaceHits: 9,
    keyspaceMisses: 10,
    errorReplies: 11,
    readsProcessed: 12,
    writesProcessed: 13,
    engineStallMsMax: 14.5,
    consensusStallMsMax: 0,
  },
  cpu: { systemSeconds: 1.25, userSeconds: 2 },
  raft: {
    nodeId: 'n1',
    clusterId: '9f3a5c1e07b2d864',
    state: 'leader',
    leaderId: 'n1',
    leaderAddr: '127.0.0.1:6379',
    master: { host: '127.0.0.1', port: 6379 },
    leaderSilentMs: 0,
    linkAgeMs: 0,
    votes: true,
    term: 3,
    commitIndex: 41,
    appliedIndex: 40,
    voters: 3,
    learners: 0,
    changing: false,
    poison: { at: { index: 41, record: 3 }, isStopped: true, reason: 'n2 cannot be asked', refused: 1 },
    poisonCommand: 'bitfield of ann, 4000 bytes',
    divergedAt: 38,
    divergedAfter: 31,
    diverged: ['n3', 'n1'],
    outvoted: ['n3'],
    isOut: true,
    canServe: false,
    clockAheadMs: -12,
    machineVersion: 1,
    waitsFor: ['n2', 'n3'],
    heldBy: ['n1'],
    previousSecretUsers: ['n2', 'snapshotter@10.0.0.4'],
    unencryptedPeers: ['n2', 'n3'],
    lastIndex: 42,
    offset: 42,
    log: { firstIndex: 7, bytes: 12_345 },
    replicas: [
      { host: '10.0.0.2', port: 6380, rejoining: false, connected: true, matchIndex: 41, lagMs: 1500 },
      { host: '10.0.0.3', port: 6381, rejoining: false, connected: false, matchIndex: -1, lagMs: 0 },
    ],
    rejoining: [],
    connected: 2,
    witnesses: [],
    health: [],
  },
  features: [
    {
      section: 'raft',
      fields: () => [
        ['once_ids', 2],
        ['once_bytes', 64],
      ],
    },
    {
      section: 'following',
      own: { title: 'Following', after: 'raft', byDefault: true },
      fields: () => standbyFields({ state: ALONE, nowMs: 0, backlogBytes: 0 }),
    },
    {
      section: 'shards',
      own: { title: 'Shards', after: 'cluster', byDefault: false },
      fields: () => shardsFields({ own: undefined, crossSlot: [] }),
    },
  ],
  replicas: [{ address: '10.0.0.9:50000', port: 6400, isOnline: true, behindBytes: 14 }],
  errors: new Map([
    ['WRONGTYPE', 2],
    ['ERR', 5],
  ]),
  commands: [
    {
      name: 'get',
      calls: 4,
      usec: 10,
      rejected: 0,
      failed: 1,
      slow: undefined,
      buckets: [
        [1, 1],
        [2, 3],
        [8, 4],
      ],
    },
    { name: 'set', calls: 0, usec: 0, rejected: 0, failed: 0, slow: undefined, buckets: [] },
  ],
  databases: [
    { number: 0, keys: 3, expires: 1, averageTtlMs: 1000.4, sizes: NO_SIZES },
    { number: 1, keys: 0, expires: 0, averageTtlMs: 0, sizes: NO_SIZES },
  ],
  writes: [{ step: 'fsync', entries: 3, meanUs: 100.25, p50Us: 90, p99Us: 400, share: 0.5 }],
};

const titles = (text: string): string[] => [...text.matchAll(/^# (.*)\r$/gm)].map((match) => match[1]!);
const field = (text: string, name: string): string | undefined => new RegExp(`^${name}:(.*)\r$`, 'm').exec(text)?.[1];
const DEFAULT = [
  'Server',
  'Clients',
  'Memory',
  'Persistence',
  'Threads',
  'Stats',
  'Replication',
  'Raft',
  'Following',
  'CPU',
  'Hotkeys',
  'Modules',
  'Errorstats',
  'Cluster',
  'Keyspace',
];
const ALL = [
  ...DEFAULT.slice(0, 12),
  'Commandstats',
  'Errorstats',
  'Latencystats',
  'Cluster',
  'Shards',
  'Keyspace',
  'Writelatency',
];

describe('sections', () => {
  test.each<[string[], string[]]>([
    [[], DEFAULT],
    [['default'], DEFAULT],
    [
      ['CPU', 'memory'],
      ['Memory', 'CPU'],
    ],
    [['commandstats'], ['Commandstats']],
    [
      ['default', 'COMMANDSTATS'],
      [...DEFAULT.slice(0, 12), 'Commandstats', ...DEFAULT.slice(12)],
    ],
    [['all'], ALL],
    [['everything'], ALL],
    [['nonsense'], []],
    [['nonsense', 'raft'], ['Raft']],
  ])('%j', (sections, expected) => {
    expect(titles(buildInfo(source, sections))).toEqual(expected);
  });

  test('sections are apart by one empty line, every line ends with CR LF', () => {
    expect(buildInfo(source, ['cluster', 'keyspace'])).toBe(
      '# Cluster\r\ncluster_enabled:0\r\n\r\n# Keyspace\r\ndb0:keys=3,expires=1,avg_ttl=1000\r\n',
    );
    expect(buildInfo(source, ['nonsense'])).toBe('');
  });
});

describe('fields', () => {
  test('Raft, exactly', () => {
    expect(buildInfo(source, ['raft'])).toBe(
      [
        '# Raft',
        'raft_node_id:n1',
        'raft_cluster_id:9f3a5c1e07b2d864',
        'raft_state:leader',
        'raft_leader_id:n1',
        'raft_leader_addr:127.0.0.1:6379',
        'raft_term:3',
        'raft_commit_index:41',
        'raft_applied_index:40',
        'raft_last_index:42',
        'raft_log_first_index:7',
        'raft_log_bytes:12345',
        'raft_voters:3',
        'raft_learners:0',
        'raft_members_connected:2',
        'raft_members_changing:0',
        'raft_members_rejoining:',
        'raft_members_log_only:',
        'raft_held_at:41 3',
        'raft_held_command:bitfield of ann, 4000 bytes',
        'raft_held_reason:n2 cannot be asked',
        'raft_refused_records:1',
        'raft_dropped_out:1',
        'raft_diverged_at:38',
        'raft_diverged_after:31',
        'raft_members_diverged:n1,n3',
        'raft_members_outvoted:n3',
        'can_serve:0',
        'waiting_reason:',
        'clock_ahead_ms:-12',
        'machine_version:1',
        `machine_version_max:${MACHINE_VERSION}`,
        'machine_version_waits_for:n2,n3',
        'machine_version_held_by:n1',
        'previous_secret_users:n2,snapshotter@10.0.0.4',
        'unencrypted_peers:n2,n3',
        'once_ids:2',
        'once_bytes:64',
        '',
      ].join('\r\n'),
    );
  });

  test('replication: a leader lists its replicas, a follower its master', () => {
    const leader = buildInfo(source, ['replication']);
    expect(field(leader, 'role')).toBe('master');
    expect(field(leader, 'connected_slaves')).toBe('1');
    expect(field(leader, 'slave0')).toBe('ip=10.0.0.2,port=6380,state=online,offset=41,lag=1');
    expect(field(leader, 'slave1')).toBe('ip=10.0.0.3,port=6381,state=offline,offset=0,lag=0');
    const [replica] = source.raft.replicas;
    const forgetful = {
      ...source,
      raft: { ...source.raft, replicas: [{ ...replica!, rejoining: true }], rejoining: ['n2'] },
    };
    expect(field(buildInfo(forgetful, ['replication']), 'slave0')).toBe(
      'ip=10.0.0.2,port=6380,state=rejoining,offset=41,lag=1',
    );
    expect(field(buildInfo(forgetful, ['raft']), 'raft_members_rejoining')).toBe('n2');
    const server = { ...source.server, isMaster: false };
    const follower = buildInfo(
      { ...source, server, raft: { ...source.raft, state: 'follower', master: { host: '::1', port: 6380 } } },
      ['replication'],
    );
    expect([field(follower, 'role'), field(follower, 'master_host'), field(follower, 'master_port')]).toEqual([
      'slave',
      '::1',
      '6380',
    ]);
    expect(field(follower, 'connected_slaves')).toBe('0');
    const lost = buildInfo(
      { ...source, server, raft: { ...source.raft, state: 'candidate', leaderId: '', master: { host: '', port: 0 } } },
      ['replication'],
    );
    expect([field(lost, 'master_link_status'), field(lost, 'master_host')]).toEqual(['down', '']);
  });

  test('persistence: the snapshots, in Redis’s names and our own', () => {
    const text = buildInfo(source, ['persistence']);
    const names = [
      'rdb_changes_since_last_save',
      'rdb_bgsave_in_progress',
      'rdb_last_save_time',
      'rdb_last_bgsave_status',
      'rdb_last_bgsave_time_sec',
      'rdb_current_bgsave_time_sec',
      'aof_rewrite_in_progress',
      'aof_current_rewrite_time_sec',
      'snapshot_index',
      'snapshot_time',
      'snapshotter_state',
      'archive_lag_seconds',
    ];
    expect(names.map((name) => field(text, name))).toEqual([
      '17',
      '1',
      '1600000000',
      'err',
      '4',
      '2',
      '1',
      '2',
      '90',
      '1600000000',
      'writing',
      '3',
    ]);
    const log = [
      'log_disk_bytes',
      'log_disk_bytes_max',
      'log_full',
      'log_waits_for',
      'log_entries_behind',
      'log_bytes_behind',
    ];
    expect(log.map((name) => field(text, name))).toEqual(['900', '1000', '1', 'follower n3', '70', '800']);
  });

  test('versions, memory, statistics', () => {
    const text = buildInfo(source, ['all']);
    expect(field(text, 'redis_version')).toBe('8.8.0');
    expect(field(text, 'module')).toMatch(/^name=search,ver=21000,api=1,/);
    expect(field(text, 'holdfast_version')).toBe('0.1.0');
    expect(field(text, 'uptime_in_days')).toBe('1');
    expect(field(text, 'server_time_usec')).toBe('1700000000123000');
    expect(field(text, 'used_memory_human')).toBe('1.43M');
    expect([field(text, 'engine_stall_max_ms'), field(text, 'consensus_stall_max_ms')]).toEqual(['14.50', '0.00']);
    expect(field(text, 'used_memory_peak')).toBe('1500000');
    expect(field(text, 'mem_fragmentation_ratio')).toBe('2.00');
    expect(field(text, 'errorstat_ERR')).toBe('count=5');
    expect(field(text, 'cmdstat_get')).toBe('calls=4,usec=10,usec_per_call=2.50,rejected_calls=0,failed_calls=1');
    expect(field(text, 'cmdstat_set')).toBeUndefined();
    expect(text.indexOf('errorstat_ERR')).toBeLessThan(text.indexOf('errorstat_WRONGTYPE'));
    expect(field(text, 'latency_percentiles_usec_get')).toBe('p50=2.000,p99=8.000,p99.9=8.000');
    expect(field(text, 'listener2')).toBe('name=tls,bind=*,bind=-::*,port=6380');
    expect(field(text, 'io_threaded_reads_processed')).toBe('10');
    expect(field(text, 'db1')).toBeUndefined();
    expect(field(text, 'write_fsync')).toBe('entries=3,mean=100.3,p50=90.0,p99=400.0,share=0.500');
  });

  test.each([
    [0, '0B'],
    [1023, '1023B'],
    [1024, '1.00K'],
    [941_088, '919.03K'],
    [25_276_502_016, '23.54G'],
  ])('%i bytes are %s', (bytes, text) => {
    expect(humanBytes(bytes)).toBe(text);
  });
});

besideBoth('INFO', [], (redis, dialect) => {
  /** Not measured here. docs/compatibility.md names them. */
  const MISSING =
    /^(atomicvar_api|gcc_version|active_defrag_\w+|(total|current)_active_defrag_time|rdb_saves|rdb_last_load_\w+|\w+_repl_(in|out)put_bytes|instantaneous_\w+_repl_kbps|expired_stale_perc|expired_time_cap_reached_count|expire_cycle_cpu_milliseconds|(total|current)_eviction_exceeded_time|used_cpu_\w+_main_thread)$/;
  const MISSING_NEWER = /eventloop_|^(?:mem_cluster_slot_migration_|rdb_saves_|total_client_processing_events$)/;
  const isMissing = (name: string): boolean => MISSING.test(name) || MISSING_NEWER.test(name);

  test('the same sections and fields in the same order, ours behind and between', async () => {
    const theirs = await redis().one('info', 'everything');
    const server = { ...source.server, hasRedis8Forms: dialect === AS_REDIS_8 };
    const ours = buildInfo({ ...source, server, errors: new Map(), commands: [], databases: [] }, ['everything']);
    const common = (list: string[], other: string[]): string[] => list.filter((one) => other.includes(one));
    expect(common(titles(ours), titles(theirs))).toEqual(titles(theirs));
    const names = (text: string): string[] =>
      [...text.matchAll(/^([a-z0-9_]+):/gm)].map((match) => match[1]!).filter((name) => !name.startsWith('cmdstat_'));
    expect(common(names(ours), names(theirs))).toEqual(names(theirs).filter((name) => !isMissing(name)));
    expect(names(theirs).filter(isMissing)).toHaveLength(dialect === AS_REDIS_8 ? 34 : 23);
  });
});
