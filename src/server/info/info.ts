// Writes INFO with the names and order of Redis 8.8. Programs read these fields by name, so they exist even for things
// that Holdfast lacks (fork, AOF rewrite, replication backlog), with the value that Redis gives if there was none.
// Fields not measured here are left out: docs/compatibility.md, info-fields.
import { assert } from '../../base/assert.ts';
import { replicaPriority } from '../../commands/cluster/sentinel.ts';
import type { WatchedMaster } from '../../commands/cluster/topology.ts';
import { offsetOf } from '../../commands/server/admin.ts';
import { REDIS_VERSION } from '../../commands/server/redis-version.ts';
import { MACHINE_VERSION } from '../../engine/machine/machine.ts';
import { ValueType } from '../../store/keyspace/types.ts';
import type { InfoField } from '../service.ts';
import type { InfoSource } from './info-source.ts';
import { healthFields } from './member-health.ts';

/** Formats bytes as Redis's bytesToHuman does. */
export function humanBytes(bytes: number): string {
  if (bytes < 1024) return `${bytes}B`;
  const units = ['K', 'M', 'G', 'T', 'P'];
  let value = bytes / 1024;
  let unit = 0;
  while (value >= 1024 && unit < units.length - 1) {
    value /= 1024;
    unit++;
  }
  return `${value.toFixed(2)}${units[unit]!}`;
}

const ratio = (a: number, b: number): string => (b > 0 ? a / b : 0).toFixed(2);
const millis = (us: number): string => (us / 1000).toFixed(2);
const flag = (value: boolean): number => (value ? 1 : 0);

function serverSection({ server }: InfoSource): InfoField[] {
  const uptimeSeconds = Math.floor(server.uptimeMs / 1000);
  return [
    ['redis_version', REDIS_VERSION],
    ['redis_git_sha1', '00000000'],
    ['redis_git_dirty', 0],
    ['redis_build_id', '0000000000000000'],
    ['redis_mode', server.mode],
    ['os', server.os],
    ['arch_bits', server.archBits],
    ['monotonic_clock', 'POSIX clock_gettime'],
    ['multiplexing_api', 'libuv'],
    ['process_id', server.processId],
    ['process_supervised', 'no'],
    ['run_id', server.runId],
    ['tcp_port', server.tcpPort],
    ['server_time_usec', `${server.wallMs}000`],
    ['uptime_in_seconds', uptimeSeconds],
    ['uptime_in_days', Math.floor(uptimeSeconds / 86_400)],
    ['hz', server.hz],
    ['configured_hz', server.hz],
    ['lru_clock', Math.floor(server.wallMs / 1000) % 2 ** 24],
    ['executable', server.executable],
    ['config_file', server.configFile],
    ['io_threads_active', server.ioThreads > 1 ? 1 : 0],
    ['availability_zone', server.zone],
    ...listenerFields(server.listeners),
    ['holdfast_version', server.holdfastVersion],
    ['node_version', server.nodeVersion],
    ['member_data', 'yes'],
    ['dropped_log_lines', server.droppedLogLines],
    ...tlsFields(server),
  ];
}

/** Numbers the listeners by their kind, as Redis does. */
function listenerFields({ bind, port, tlsPort, unixPath }: InfoSource['server']['listeners']): InfoField[] {
  const binds = bind.map((address) => `,bind=${address}`).join('');
  const fields: InfoField[] = [];
  if (port > 0) fields.push(['listener0', `name=tcp${binds},port=${port}`]);
  if (unixPath !== '') fields.push(['listener1', `name=unix,bind=${unixPath}`]);
  if (tlsPort > 0) fields.push(['listener2', `name=tls${binds},port=${tlsPort}`]);
  return fields;
}

/** Uses Valkey's names. */
function tlsFields({ tls }: InfoSource['server']): InfoField[] {
  return tls === undefined
    ? []
    : [
        ['tls_server_cert_serial', tls.serial],
        ['tls_server_cert_expires_in_seconds', tls.expiresInSeconds],
      ];
}

function clientsSection({ clients, stats }: InfoSource): InfoField[] {
  return [
    ['connected_clients', clients.connected],
    ['cluster_connections', 0],
    ['maxclients', clients.maxClients],
    ['client_recent_max_input_buffer', clients.maxInputBuffer],
    ['client_recent_max_output_buffer', clients.maxOutputBuffer],
    ['blocked_clients', clients.blocked],
    ['tracking_clients', stats.tracking.clients],
    ['pubsub_clients', clients.subscribed],
    ['watching_clients', clients.watching],
    ['clients_in_timeout_table', 0],
    ['active_clients', clients.active],
    ['total_watched_keys', clients.watchedKeys],
    ['total_blocking_keys', clients.blockingKeys],
    ['total_blocking_keys_on_nokey', clients.groupBlockingKeys],
    ['clients_budget', clients.budget.limitBytes],
    ['clients_budget_used', clients.budget.usedBytes],
    ['clients_budget_waiting', clients.budget.waiting],
  ];
}

function memorySection({ memory }: InfoSource): InfoField[] {
  const peak = Math.max(memory.peakBytes, memory.usedBytes);
  const dataset = Math.max(0, memory.usedBytes - memory.overheadBytes);
  const scripts = memory.scriptBytes + memory.libraryBytes;
  const netBytes = Math.max(0, memory.usedBytes - memory.startupBytes);
  return [
    ['used_memory', memory.usedBytes],
    ['used_memory_human', humanBytes(memory.usedBytes)],
    ['used_memory_rss', memory.residentBytes],
    ['used_memory_rss_human', humanBytes(memory.residentBytes)],
    ['used_memory_peak', peak],
    ['used_memory_peak_human', humanBytes(peak)],
    ['used_memory_peak_time', Math.floor(memory.peakAtMs / 1000)],
    ['used_memory_peak_perc', `${ratio(memory.usedBytes * 100, peak)}%`],
    ['used_memory_overhead', memory.overheadBytes],
    ['used_memory_startup', memory.startupBytes],
    ['used_memory_dataset', dataset],
    ['used_memory_dataset_perc', `${ratio(Math.min(dataset, netBytes) * 100, netBytes)}%`],
    ['allocator_allocated', memory.allocatedBytes],
    ['allocator_active', memory.reservedBytes],
    ['allocator_resident', memory.reservedBytes],
    ['allocator_muzzy', 0],
    ['total_system_memory', memory.systemBytes],
    ['total_system_memory_human', humanBytes(memory.systemBytes)],
    ['used_memory_lua', 0],
    ['used_memory_vm_eval', 0],
    ['used_memory_lua_human', humanBytes(0)],
    ['used_memory_scripts_eval', memory.scriptBytes],
    ['number_of_cached_scripts', memory.cachedScripts],
    ['number_of_functions', memory.functions],
    ['number_of_libraries', memory.libraries],
    ['used_memory_vm_functions', 0],
    ['used_memory_vm_total', 0],
    ['used_memory_vm_total_human', humanBytes(0)],
    ['used_memory_functions', memory.libraryBytes],
    ['used_memory_scripts', scripts],
    ['used_memory_scripts_human', humanBytes(scripts)],
    ['maxmemory', memory.maxMemoryBytes],
    ['maxmemory_human', humanBytes(memory.maxMemoryBytes)],
    ['maxmemory_policy', memory.policy],
    ['memory_ceiling', memory.ceilingBytes],
    ['memory_ceiling_lowest', memory.lowestCeiling.bytes],
    ['memory_ceiling_lowest_member', memory.lowestCeiling.member],
    ['memory_ceiling_lowest_usual', memory.usualCeilingBytes],
    ['script_bytes_ceiling', memory.scriptCeilingBytes],
    ['allocator_frag_ratio', ratio(memory.reservedBytes, memory.allocatedBytes)],
    ['allocator_frag_bytes', memory.reservedBytes - memory.allocatedBytes],
    ['allocator_rss_ratio', ratio(memory.reservedBytes, memory.reservedBytes)],
    ['allocator_rss_bytes', 0],
    ['rss_overhead_ratio', ratio(memory.residentBytes, memory.reservedBytes)],
    ['rss_overhead_bytes', memory.residentBytes - memory.reservedBytes],
    ['mem_fragmentation_ratio', ratio(memory.residentBytes, memory.allocatedBytes)],
    ['mem_fragmentation_bytes', memory.residentBytes - memory.allocatedBytes],
    ['mem_not_counted_for_evict', 0],
    ['mem_replication_backlog', 0],
    ['mem_total_replication_buffers', 0],
    ['mem_replica_full_sync_buffer', 0],
    ['mem_clients_slaves', 0],
    ['mem_clients_normal', memory.clientBytes],
    ['mem_clients_normal_shared', 0],
    ['mem_clients_normal_unshared', 0],
    ['mem_cluster_links', 0],
    ['mem_aof_buffer', memory.logBufferBytes],
    ['mem_allocator', 'holdfast'],
    ['mem_overhead_db_hashtable_rehashing', 0],
    ['lazyfree_pending_objects', memory.lazyFreeing.pending],
    ['lazyfreed_objects', memory.lazyFreeing.done],
  ];
}

function persistenceSection({ persistence, memory }: InfoSource): InfoField[] {
  const { snapshots, log } = persistence;
  const status = persistence.logWritable ? 'ok' : 'err';
  return [
    ['loading', flag(persistence.loading)],
    ['async_loading', 0],
    ['current_cow_peak', 0],
    ['current_cow_size', 0],
    ['current_cow_size_age', 0],
    ['current_fork_perc', '0.00'],
    ['current_save_keys_processed', 0],
    ['current_save_keys_total', 0],
    ['rdb_changes_since_last_save', snapshots.changes],
    ['rdb_bgsave_in_progress', flag(snapshots.saving)],
    ['rdb_last_save_time', Math.floor(snapshots.lastSaveMs / 1000)],
    ['rdb_last_bgsave_status', snapshots.lastOk ? 'ok' : 'err'],
    ['rdb_last_bgsave_time_sec', snapshots.lastSaveSeconds],
    ['rdb_current_bgsave_time_sec', snapshots.currentSaveSeconds],
    ['rdb_last_cow_size', 0],
    ['aof_enabled', 1],
    // BGREWRITEAOF asks for a snapshot, which lets the log be cut.
    ['aof_rewrite_in_progress', flag(snapshots.saving)],
    ['aof_rewrite_scheduled', 0],
    ['aof_last_rewrite_time_sec', -1],
    ['aof_current_rewrite_time_sec', snapshots.currentSaveSeconds],
    ['aof_last_bgrewrite_status', 'ok'],
    ['aof_rewrites', 0],
    ['aof_rewrites_consecutive_failures', 0],
    ['aof_last_write_status', status],
    ['aof_last_cow_size', 0],
    ['module_fork_in_progress', 0],
    ['module_fork_last_cow_size', 0],
    ['aof_current_size', log.bytes],
    ['aof_base_size', 0],
    ['aof_pending_rewrite', 0],
    ['aof_buffer_length', memory.logBufferBytes],
    ['aof_pending_bio_fsync', 0],
    ['aof_delayed_fsync', 0],
    ['snapshot_index', snapshots.index],
    ['snapshot_time', Math.floor(snapshots.timeMs / 1000)],
    ['snapshotter_state', snapshots.snapshotterState],
    ['archive_lag_seconds', snapshots.archiveLagSeconds],
    ['restart_expected_seconds', snapshots.restartSeconds.toFixed(2)],
    ['restart_expected_replay_seconds', snapshots.replaySeconds.toFixed(2)],
    ['backup_verification_status', snapshots.backup.verification],
    ['backup_verification_time', snapshots.backup.verificationSeconds],
    ['backup_restorable_from', snapshots.backup.restorableFromSeconds],
    ['backup_restorable_to', snapshots.backup.restorableToSeconds],
    ['successor_cluster_id', snapshots.backup.successor],
    ['log_disk_bytes', log.bytes],
    ['log_disk_bytes_max', log.bytesMax],
    ['log_full', flag(log.isFull)],
    ['log_waits_for', log.waitsFor],
    ['log_entries_behind', log.entriesBehind],
    ['log_bytes_behind', log.bytesBehind],
  ];
}

function threadsSection({ threads }: InfoSource): InfoField[] {
  return threads.map(({ clients, reads, writes }, i) => [
    `io_thread_${i}`,
    `clients=${clients},reads=${reads},writes=${writes}`,
  ]);
}

function statsSection({ stats, threads }: InfoSource): InfoField[] {
  const { events } = stats;
  const ioThreads = threads.slice(1);
  return [
    ['total_connections_received', stats.connectionsReceived],
    ['total_commands_processed', stats.commandsProcessed],
    ['instantaneous_ops_per_sec', Math.round(stats.opsPerSecond)],
    ['total_net_input_bytes', stats.inputBytes],
    ['total_net_output_bytes', stats.outputBytes],
    ['instantaneous_input_kbps', stats.inputKbps.toFixed(2)],
    ['instantaneous_output_kbps', stats.outputKbps.toFixed(2)],
    ['rejected_connections', stats.rejectedConnections],
    ['sync_full', 0],
    ['sync_partial_ok', 0],
    ['sync_partial_err', 0],
    ['expired_subkeys', stats.expiredFields],
    ['expired_subkeys_active', stats.expiredFieldsByLeader],
    ['expired_keys', stats.expiredKeys],
    ['expired_keys_active', stats.expiredKeysFound],
    ['evicted_keys', stats.evictedKeys],
    ['evicted_clients', stats.evictedClients],
    ['evicted_scripts', stats.evictedScripts],
    ['cut_records', stats.events.cutRecords],
    ['undone_scripts', events.undoneScripts],
    ['unlogged_writes', events.unloggedWrites],
    ['stopped_tries', events.stoppedTries],
    ['missed_catch_ups', events.missedCatchUps],
    ['keyspace_hits', stats.keyspaceHits],
    ['keyspace_misses', stats.keyspaceMisses],
    ['pubsub_channels', stats.channels],
    ['pubsub_patterns', stats.patterns],
    ['pubsubshard_channels', stats.shardChannels],
    ['latest_fork_usec', 0],
    ['total_forks', 0],
    ['migrate_cached_sockets', 0],
    ['slave_expires_tracked_keys', 0],
    ['tracking_total_keys', stats.tracking.keys],
    ['tracking_total_items', stats.tracking.items],
    ['tracking_total_prefixes', stats.tracking.prefixes],
    ['unexpected_error_replies', 0],
    ['total_error_replies', stats.errorReplies],
    ['dump_payload_sanitizations', 0],
    ['total_reads_processed', stats.readsProcessed],
    ['total_writes_processed', stats.writesProcessed],
    ['io_threaded_reads_processed', ioThreads.reduce((sum, { reads }) => sum + reads, 0)],
    ['io_threaded_writes_processed', ioThreads.reduce((sum, { writes }) => sum + writes, 0)],
    ['io_threaded_total_prefetch_batches', 0],
    ['io_threaded_total_prefetch_entries', 0],
    ['client_query_buffer_limit_disconnections', events.inputLimitCloses],
    ['client_output_buffer_limit_disconnections', events.outputLimitCloses],
    ['reply_buffer_shrinks', 0],
    ['reply_buffer_expands', 0],
    ['avg_pipeline_length_sum', stats.commandsProcessed],
    ['avg_pipeline_length_cnt', events.pipelines],
    ['avg_pipeline_length', ratio(stats.commandsProcessed, events.pipelines)],
    ['slowlog_commands_count', events.slow.count],
    ['slowlog_commands_time_ms_max', millis(events.slow.longestUs)],
    ['slowlog_commands_time_ms_sum', millis(events.slow.sumUs)],
    ['acl_access_denied_auth', events.denied.auth],
    ['acl_access_denied_cmd', events.denied.command],
    ['acl_access_denied_key', events.denied.key],
    ['acl_access_denied_channel', events.denied.channel],
    ['acl_access_denied_tls_cert', 0],
    ['acl_access_denied_db', events.denied.database],
    ['pubsub_gap_disconnections', events.gapCloses],
    ['pubsub_publish_timeouts', events.publishTimeouts],
    ['engine_stall_max_ms', stats.engineStallMsMax.toFixed(2)],
    ['consensus_stall_max_ms', stats.consensusStallMsMax.toFixed(2)],
  ];
}

/**
 * Shows Raft in Redis's terms: the leader is the master. Offsets are log indexes, or bytes while stock replicas are
 * connected (src/server/replicas/replicas.ts).
 */
function replicationSection({ replicas: connected, raft, server }: InfoSource): InfoField[] {
  const fields: InfoField[] = [['role', server.isMaster ? 'master' : 'slave']];
  if (!server.isMaster) {
    const isUp = raft.leaderId !== '' && raft.state !== 'leader';
    const linkSeconds = raft.linkAgeMs === undefined ? -1 : Math.floor(raft.linkAgeMs / 1000);
    fields.push(
      ['master_host', raft.master.host],
      ['master_port', raft.master.port],
      ['master_link_status', isUp ? 'up' : 'down'],
      ['master_last_io_seconds_ago', isUp ? Math.floor(raft.leaderSilentMs / 1000) : -1],
      ['master_sync_in_progress', 0],
      ['slave_read_repl_offset', raft.lastIndex],
      ['slave_repl_offset', raft.appliedIndex],
      [isUp ? 'master_link_up_since_seconds' : 'master_link_down_since_seconds', linkSeconds],
      ['slave_priority', replicaPriority(raft.votes)],
      ['slave_read_only', 0],
      ['replica_announced', 1],
    );
  }
  const replicas = raft.state === 'leader' ? raft.replicas : [];
  fields.push(['connected_slaves', replicas.filter((replica) => replica.connected).length]);
  for (const [i, replica] of replicas.entries()) {
    const state = !replica.connected ? 'offline' : replica.rejoining ? 'rejoining' : 'online';
    const lagSeconds = Math.floor(replica.lagMs / 1000);
    fields.push([
      `slave${i}`,
      `ip=${replica.host},port=${replica.port},state=${state},offset=${offsetOf(raft, replica.matchIndex)},lag=${lagSeconds}`,
    ]);
  }
  fields.push(['stock_replicas', connected.length]);
  for (const [i, { address, behindBytes, isOnline, port }] of connected.entries()) {
    fields.push([
      `stock_replica${i}`,
      `addr=${address},port=${port},state=${isOnline ? 'online' : 'sync'},behind=${behindBytes}`,
    ]);
  }
  fields.push(
    ['master_failover_state', 'no-failover'],
    ['master_replid', server.runId],
    ['master_replid2', '0'.repeat(40)],
    ['master_repl_offset', raft.offset],
    ['second_repl_offset', -1],
    ['repl_backlog_active', 0],
    ['repl_backlog_size', 0],
    ['repl_backlog_first_byte_offset', 0],
    ['repl_backlog_histlen', 0],
  );
  return fields;
}

/** Agrees with SENTINEL MASTERS. A node has no TILT mode, and runs no scripts at a failover. */
function sentinelSection({ name, isLed, host, port, replicas }: WatchedMaster): InfoField[] {
  const counts = `slaves=${replicas},sentinels=${replicas + 1}`;
  return [
    ['sentinel_masters', 1],
    ['sentinel_tilt', 0],
    ['sentinel_tilt_since_seconds', -1],
    ['sentinel_total_tilt', 0],
    ['sentinel_running_scripts', 0],
    ['sentinel_scripts_queue_length', 0],
    ['sentinel_simulate_failure_flags', 0],
    ['master0', `name=${name},status=${isLed ? 'ok' : 'odown'},address=${host}:${port},${counts}`],
  ];
}

function raftSection({ raft }: InfoSource): InfoField[] {
  return [
    ['raft_node_id', raft.nodeId],
    ['raft_cluster_id', raft.clusterId],
    ['raft_state', raft.state],
    ['raft_leader_id', raft.leaderId],
    ['raft_leader_addr', raft.leaderAddr],
    ['raft_term', raft.term],
    ['raft_commit_index', raft.commitIndex],
    ['raft_applied_index', raft.appliedIndex],
    ['raft_last_index', raft.lastIndex],
    ['raft_log_first_index', raft.log.firstIndex],
    ['raft_log_bytes', raft.log.bytes],
    ['raft_voters', raft.voters],
    ['raft_learners', raft.learners],
    ['raft_members_connected', raft.connected],
    ['raft_members_changing', raft.changing ? 1 : 0],
    ['raft_members_rejoining', raft.rejoining.map(safeName).join(',')],
    ['raft_members_log_only', raft.witnesses.map(safeName).join(',')],
    ['raft_held_at', raft.poison.at === undefined ? '' : `${raft.poison.at.index} ${raft.poison.at.record}`],
    ['raft_held_command', safeName(raft.poisonCommand)],
    ['raft_held_reason', raft.poison.reason],
    ['raft_refused_records', raft.poison.refused],
    ['raft_dropped_out', flag(raft.isOut)],
    ['raft_diverged_at', raft.divergedAt],
    ['raft_diverged_after', raft.divergedAfter],
    ['raft_members_diverged', raft.diverged.map(safeName).toSorted().join(',')],
    ['raft_members_outvoted', raft.outvoted.map(safeName).toSorted().join(',')],
    ['can_serve', raft.canServe ? 1 : 0],
    ['waiting_reason', raft.waitingReason ?? ''],
    ['clock_ahead_ms', raft.clockAheadMs],
    ['machine_version', raft.machineVersion],
    ['machine_version_max', MACHINE_VERSION],
    ['machine_version_waits_for', raft.waitsFor.map(safeName).join(',')],
    ['machine_version_held_by', raft.heldBy.map(safeName).join(',')],
    ['previous_secret_users', raft.previousSecretUsers.join(',')],
    ['unencrypted_peers', raft.unencryptedPeers.join(',')],
    ...healthFields(raft.health),
  ];
}

function cpuSection({ cpu }: InfoSource): InfoField[] {
  return [
    ['used_cpu_sys', cpu.systemSeconds.toFixed(6)],
    ['used_cpu_user', cpu.userSeconds.toFixed(6)],
    ['used_cpu_sys_children', '0.000000'],
    ['used_cpu_user_children', '0.000000'],
  ];
}

/** Replaces characters that would break the lines and fields of INFO. */
const safeName = (name: string): string => name.replace(/[#:\n\r]/g, '_');

function commandStatsSection({ commands, server }: InfoSource): InfoField[] {
  return commands
    .filter(({ calls, rejected, failed }) => calls + rejected + failed > 0)
    .map(({ name, calls, usec, rejected, failed, slow }) => [
      `cmdstat_${safeName(name)}`,
      `calls=${calls},usec=${Math.round(usec)},usec_per_call=${ratio(usec, calls)},rejected_calls=${rejected},failed_calls=${failed}` +
        (slow !== undefined && server.hasRedis8Forms
          ? `,slowlog_count=${slow.count},slowlog_time_ms_sum=${millis(slow.sumUs)},slowlog_time_ms_max=${millis(slow.longestUs)}`
          : ''),
    ]);
}

function errorStatsSection({ errors }: InfoSource): InfoField[] {
  return [...errors]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, count]) => [`errorstat_${safeName(name)}`, `count=${count}`]);
}

const PERCENTILES = [50, 99, 99.9];

/** Shows each percentile as the upper limit of its bucket in LATENCY HISTOGRAM. */
function latencyStatsSection({ commands }: InfoSource): InfoField[] {
  return commands
    .filter(({ buckets }) => buckets.length > 0)
    .map(({ name, calls, buckets }) => {
      const usAt = (percent: number): number => buckets.find(([, within]) => within * 100 >= calls * percent)![0];
      const values = PERCENTILES.map((percent) => `p${percent}=${usAt(percent).toFixed(3)}`);
      return [`latency_percentiles_usec_${safeName(name)}`, values.join(',')];
    });
}

function keyspaceSection({ databases, server }: InfoSource): InfoField[] {
  return databases
    .filter(({ keys }) => keys > 0)
    .map(({ number, keys, expires, averageTtlMs, sizes }) => [
      `db${number}`,
      `keys=${keys},expires=${expires},avg_ttl=${Math.round(averageTtlMs)}` +
        (server.hasRedis8Forms ? `,subexpiry=${sizes.datedHashes}` : ''),
    ]);
}

const DISTRIBUTIONS = [
  [ValueType.string, 'strings_sizes'],
  [ValueType.list, 'lists_items'],
  [ValueType.set, 'sets_items'],
  [ValueType.zset, 'zsets_items'],
  [ValueType.hash, 'hashes_items'],
] as const;

/** Names a bin by its least size, such as 512, 1K or 16M. */
const binName = (from: number): string => humanBytes(from).replace(/B|\.00/, '');

function keySizesSection({ databases }: InfoSource): InfoField[] {
  return databases
    .filter(({ keys }) => keys > 0)
    .flatMap(({ number, sizes }) =>
      DISTRIBUTIONS.flatMap(([type, name]): InfoField[] => {
        const bins = sizes.binsOf(type).map(([from, keys]) => `${binName(from)}=${keys}`);
        return bins.length === 0 ? [] : [[`db${number}_distrib_${name}`, bins.join()]];
      }),
    );
}

/**
 * Shows microseconds; `share` is the step's part of the mean total. Counts only entries that this node proposed as
 * leader.
 */
function writeLatencySection({ writes }: InfoSource): InfoField[] {
  return writes.map(({ step, entries, meanUs, p50Us, p99Us, share }) => [
    `write_${step}`,
    `entries=${entries},mean=${meanUs.toFixed(1)},p50=${p50Us.toFixed(1)},p99=${p99Us.toFixed(1)},share=${share.toFixed(3)}`,
  ]);
}

interface Section {
  readonly name: string;
  readonly title: string;
  /** Part of INFO without arguments. */
  readonly byDefault: boolean;
  /** Shown only by name while the reply forms are those of Redis 7.0. */
  readonly isOfRedis8?: true;
  readonly fields: (source: InfoSource) => readonly InfoField[];
}

const SECTIONS: readonly Section[] = [
  { name: 'server', title: 'Server', byDefault: true, fields: serverSection },
  { name: 'clients', title: 'Clients', byDefault: true, fields: clientsSection },
  { name: 'memory', title: 'Memory', byDefault: true, fields: memorySection },
  { name: 'persistence', title: 'Persistence', byDefault: true, fields: persistenceSection },
  { name: 'threads', title: 'Threads', byDefault: true, fields: threadsSection },
  { name: 'stats', title: 'Stats', byDefault: true, fields: statsSection },
  { name: 'replication', title: 'Replication', byDefault: true, fields: replicationSection },
  { name: 'raft', title: 'Raft', byDefault: true, fields: raftSection },
  { name: 'cpu', title: 'CPU', byDefault: true, fields: cpuSection },
  {
    name: 'hotkeys',
    title: 'Hotkeys',
    byDefault: true,
    fields: ({ stats }) => [['hotkeys-tracking-active', flag(stats.tracksHotKeys)]],
  },
  {
    name: 'modules',
    title: 'Modules',
    byDefault: true,
    fields: ({ server }) =>
      server.modules.map(({ name, version }) => [
        'module',
        `name=${name},ver=${version},api=1,filters=0,usedby=[],using=[],options=[]`,
      ]),
  },
  { name: 'commandstats', title: 'Commandstats', byDefault: false, fields: commandStatsSection },
  { name: 'errorstats', title: 'Errorstats', byDefault: true, fields: errorStatsSection },
  { name: 'latencystats', title: 'Latencystats', byDefault: false, fields: latencyStatsSection },
  {
    name: 'cluster',
    title: 'Cluster',
    byDefault: true,
    fields: ({ server }) => [['cluster_enabled', flag(server.clusterEnabled)]],
  },
  { name: 'keyspace', title: 'Keyspace', byDefault: true, fields: keyspaceSection },
  // A program written for Redis 7.0 may take every line that begins with "db" for one of Keyspace.
  { name: 'keysizes', title: 'Keysizes', byDefault: true, isOfRedis8: true, fields: keySizesSection },
  { name: 'writelatency', title: 'Writelatency', byDefault: false, fields: writeLatencySection },
];

/**
 * Sections that a Sentinel has. On sentinel-port the others are shown only by name, or a monitor of both ports would
 * count each master and each key twice.
 */
const SENTINEL_SECTIONS: ReadonlySet<string> = new Set(['server', 'clients', 'stats', 'cpu', 'sentinel']);

/** Returns the core's sections with the features' fields, and the features' own sections among them. */
function sectionsOf({ features, sentinel }: InfoSource): Section[] {
  for (const { section, own } of features)
    assert(
      SECTIONS.some(({ name }) => name === (own?.after ?? section)),
      () => `INFO has no place for the fields of '${section}'`,
    );
  const ofPort: Section[] =
    sentinel === undefined
      ? []
      : [{ name: 'sentinel', title: 'Sentinel', byDefault: true, fields: () => sentinelSection(sentinel) }];
  return [...SECTIONS, ...ofPort].flatMap((core) => [
    {
      ...core,
      fields: (source) => [
        ...core.fields(source),
        ...features.flatMap((part) => (part.section === core.name ? part.fields() : [])),
      ],
    },
    ...features.flatMap((part) =>
      part.own?.after === core.name ? { ...part.own, name: part.section, fields: () => part.fields() } : [],
    ),
  ]);
}

/**
 * Returns the text of these sections, in upper or lower case. 'everything' means 'all', since modules are built in; no
 * name means 'default'. Unknown names add nothing.
 */
export function buildInfo(source: InfoSource, sections: readonly string[]): string {
  const wanted = new Set(sections.map((section) => section.toLowerCase()));
  const all = wanted.has('all') || wanted.has('everything');
  const defaults = sections.length === 0 || wanted.has('default');
  const isImplied = ({ name, byDefault, isOfRedis8 }: Section): boolean =>
    (all || (defaults && byDefault)) &&
    (isOfRedis8 !== true || source.server.hasRedis8Forms) &&
    (source.sentinel === undefined || SENTINEL_SECTIONS.has(name));
  return sectionsOf(source)
    .filter((section) => wanted.has(section.name) || isImplied(section))
    .map(
      ({ title, fields }) =>
        `# ${title}\r\n${fields(source)
          .map(([name, value]) => `${name}:${value}\r\n`)
          .join('')}`,
    )
    .join('\r\n');
}

export function infoFields(source: InfoSource, sections: readonly string[]): ReadonlyMap<string, string | number> {
  return new Map(
    sectionsOf(source)
      .filter(({ name }) => sections.includes(name))
      .flatMap(({ fields }) => fields(source)),
  );
}
