// Writes the metrics that Redis's exporter for Prometheus (oliver006/redis_exporter) derives from INFO, so that its
// dashboards and alerts work with Holdfast. Names without a unit and counters without _total are the exporter's own.
import type { InfoReplica, InfoSource } from './info-source.ts';
import { infoFields } from './info.ts';
import type { MetricsSource } from './metrics-source.ts';
import { histogramSamples, type MetricsText, type Sample } from './metrics-text.ts';

/** Field of INFO → metric name after `redis_`; empty: the field's name. */
const GAUGES: Readonly<Record<string, string>> = {
  uptime_in_seconds: '',
  process_id: '',
  io_threads_active: '',
  hz: '',
  configured_hz: '',
  connected_clients: '',
  blocked_clients: '',
  maxclients: 'max_clients',
  tracking_clients: '',
  clients_in_timeout_table: '',
  client_recent_max_output_buffer: 'client_recent_max_output_buffer_bytes',
  client_recent_max_input_buffer: 'client_recent_max_input_buffer_bytes',
  allocator_active: 'allocator_active_bytes',
  allocator_allocated: 'allocator_allocated_bytes',
  allocator_resident: 'allocator_resident_bytes',
  allocator_frag_ratio: '',
  allocator_frag_bytes: '',
  allocator_rss_ratio: '',
  allocator_rss_bytes: '',
  used_memory: 'memory_used_bytes',
  used_memory_rss: 'memory_used_rss_bytes',
  used_memory_peak: 'memory_used_peak_bytes',
  used_memory_lua: 'memory_used_lua_bytes',
  used_memory_vm_eval: 'memory_used_vm_eval_bytes',
  used_memory_scripts_eval: 'memory_used_scripts_eval_bytes',
  used_memory_overhead: 'memory_used_overhead_bytes',
  used_memory_startup: 'memory_used_startup_bytes',
  used_memory_dataset: 'memory_used_dataset_bytes',
  number_of_cached_scripts: '',
  number_of_functions: '',
  number_of_libraries: '',
  used_memory_vm_functions: 'memory_used_vm_functions_bytes',
  used_memory_scripts: 'memory_used_scripts_bytes',
  used_memory_functions: 'memory_used_functions_bytes',
  used_memory_vm_total: 'memory_used_vm_total',
  maxmemory: 'memory_max_bytes',
  total_system_memory: 'total_system_memory_bytes',
  mem_fragmentation_ratio: '',
  mem_fragmentation_bytes: '',
  mem_clients_slaves: '',
  mem_clients_normal: '',
  mem_cluster_links: 'mem_cluster_links_bytes',
  mem_aof_buffer: 'mem_aof_buffer_bytes',
  mem_replication_backlog: 'mem_replication_backlog_bytes',
  mem_not_counted_for_evict: 'mem_not_counted_for_eviction_bytes',
  mem_total_replication_buffers: 'mem_total_replication_buffers_bytes',
  lazyfree_pending_objects: '',
  lazyfreed_objects: '',
  migrate_cached_sockets: 'migrate_cached_sockets_total',
  loading: 'loading_dump_file',
  async_loading: '',
  rdb_changes_since_last_save: '',
  rdb_bgsave_in_progress: '',
  rdb_last_save_time: 'rdb_last_save_timestamp_seconds',
  rdb_last_bgsave_status: '',
  rdb_last_bgsave_time_sec: 'rdb_last_bgsave_duration_sec',
  rdb_current_bgsave_time_sec: 'rdb_current_bgsave_duration_sec',
  rdb_last_cow_size: 'rdb_last_cow_size_bytes',
  aof_enabled: '',
  aof_rewrite_in_progress: '',
  aof_rewrite_scheduled: '',
  aof_last_rewrite_time_sec: 'aof_last_rewrite_duration_sec',
  aof_current_rewrite_time_sec: 'aof_current_rewrite_duration_sec',
  aof_last_cow_size: 'aof_last_cow_size_bytes',
  aof_current_size: 'aof_current_size_bytes',
  aof_base_size: 'aof_base_size_bytes',
  aof_pending_rewrite: '',
  aof_buffer_length: '',
  aof_pending_bio_fsync: '',
  aof_delayed_fsync: '',
  aof_last_bgrewrite_status: '',
  aof_last_write_status: '',
  module_fork_in_progress: '',
  module_fork_last_cow_size: '',
  pubsub_channels: '',
  pubsub_patterns: '',
  pubsubshard_channels: '',
  tracking_total_keys: '',
  tracking_total_items: '',
  tracking_total_prefixes: '',
  connected_slaves: '',
  repl_backlog_size: 'replication_backlog_bytes',
  repl_backlog_active: 'repl_backlog_is_active',
  repl_backlog_first_byte_offset: '',
  repl_backlog_histlen: 'repl_backlog_history_bytes',
  master_repl_offset: '',
  second_repl_offset: '',
  slave_expires_tracked_keys: '',
  slave_priority: '',
  sync_full: 'replica_resyncs_full',
  sync_partial_ok: 'replica_partial_resync_accepted',
  sync_partial_err: 'replica_partial_resync_denied',
  cluster_enabled: '',
};
const COUNTERS: Readonly<Record<string, string>> = {
  total_connections_received: 'connections_received_total',
  total_commands_processed: 'commands_processed_total',
  rejected_connections: 'rejected_connections_total',
  total_net_input_bytes: 'net_input_bytes_total',
  total_net_output_bytes: 'net_output_bytes_total',
  expired_keys: 'expired_keys_total',
  expired_subkeys: 'expired_subkeys_total',
  evicted_keys: 'evicted_keys_total',
  evicted_clients: 'evicted_clients_total',
  keyspace_hits: 'keyspace_hits_total',
  keyspace_misses: 'keyspace_misses_total',
  used_cpu_sys: 'cpu_sys_seconds_total',
  used_cpu_user: 'cpu_user_seconds_total',
  used_cpu_sys_children: 'cpu_sys_children_seconds_total',
  used_cpu_user_children: 'cpu_user_children_seconds_total',
  unexpected_error_replies: '',
  total_error_replies: '',
  dump_payload_sanitizations: '',
  total_reads_processed: '',
  total_writes_processed: '',
  io_threaded_reads_processed: '',
  io_threaded_writes_processed: '',
  reply_buffer_shrinks: 'reply_buffer_shrinks_total',
  reply_buffer_expands: 'reply_buffer_expands_total',
};
const SECTIONS = ['server', 'clients', 'memory', 'persistence', 'stats', 'replication', 'cpu', 'cluster'];

const numberOf = (value: string | number): number => (value === 'ok' ? 1 : value === 'err' ? 0 : Number(value));

export function writeRedisMetrics(text: MetricsText, source: MetricsSource): void {
  const { info } = source;
  const fields = infoFields(info, SECTIONS);
  text.one('redis_up', 'gauge', '1 if this node answers', 1);
  for (const [names, type] of [
    [GAUGES, 'gauge'],
    [COUNTERS, 'counter'],
  ] as const) {
    for (const [field, name] of Object.entries(names)) {
      const value = fields.get(field);
      text.one(
        `redis_${name === '' ? field : name}`,
        type,
        `${field} of INFO`,
        value === undefined ? undefined : numberOf(value),
      );
    }
  }
  text.one(
    'redis_start_time_seconds',
    'gauge',
    'Start time of this node, Unix time',
    Math.floor((info.server.wallMs - info.server.uptimeMs) / 1000),
  );
  text.one('redis_config_maxclients', 'gauge', 'The directive maxclients', info.clients.maxClients);
  text.one('redis_config_maxmemory', 'gauge', 'The directive maxmemory', info.memory.maxMemoryBytes);
  text.one('redis_config_io_threads', 'gauge', 'The directive io-threads', info.server.ioThreads);
  writeInstance(text, fields);
  writeReplication(text, info);
  writeCommands(text, source);
  text.family(
    'redis_errors_total',
    'counter',
    'Error replies by their first word',
    Array.from(info.errors, ([err, value]) => ({ labels: { err }, value })),
  );
  writeDatabases(text, info);
  writeSlowness(text, source);
}

function writeInstance(text: MetricsText, fields: ReadonlyMap<string, string | number>): void {
  const names = [
    'role',
    'redis_version',
    'redis_build_id',
    'redis_mode',
    'os',
    'maxmemory_policy',
    'tcp_port',
    'run_id',
    'process_id',
    'master_replid',
  ];
  text.family('redis_instance_info', 'gauge', 'Role and versions of this node', [
    { labels: Object.fromEntries(names.map((name) => [name, String(fields.get(name) ?? '')])), value: 1 },
  ]);
  if (fields.get('role') !== 'slave') return;
  const leader = { master_host: String(fields.get('master_host')), master_port: String(fields.get('master_port')) };
  text.family('redis_slave_info', 'gauge', 'The leader that this node follows', [
    { labels: { ...leader, read_only: String(fields.get('slave_read_only')) }, value: 1 },
  ]);
  text.family('redis_master_link_up', 'gauge', '1 if the leader is known', [
    { labels: leader, value: Number(fields.get('master_link_status') === 'up') },
  ]);
  text.family('redis_master_last_io_seconds_ago', 'gauge', "Seconds since the leader's last message; -1: no leader", [
    { labels: leader, value: Number(fields.get('master_last_io_seconds_ago')) },
  ]);
  text.family('redis_master_sync_in_progress', 'gauge', 'master_sync_in_progress of INFO', [
    { labels: leader, value: Number(fields.get('master_sync_in_progress')) },
  ]);
  text.family('redis_slave_repl_offset', 'gauge', 'Index of the last log entry applied on this node', [
    { labels: leader, value: Number(fields.get('slave_repl_offset')) },
  ]);
}

function writeReplication(text: MetricsText, { raft }: InfoSource): void {
  if (raft.state !== 'leader') return;
  const samples = (pick: (replica: InfoReplica) => number): Sample[] =>
    raft.replicas.map((replica) => ({
      labels: {
        slave_ip: replica.host,
        slave_port: String(replica.port),
        slave_state: !replica.connected ? 'offline' : replica.rejoining ? 'rejoining' : 'online',
      },
      value: pick(replica),
    }));
  text.family(
    'redis_connected_slave_offset_bytes',
    'gauge',
    "Index of this follower's last log entry (not a byte offset)",
    samples(({ matchIndex }) => Math.max(0, matchIndex)),
  );
  text.family(
    'redis_connected_slave_lag_seconds',
    'gauge',
    'Time since this follower was last heard from',
    samples(({ lagMs }) => Math.floor(lagMs / 1000)),
  );
}

function writeCommands(text: MetricsText, { info: { commands }, latencies }: MetricsSource): void {
  const samples = (pick: (command: InfoSource['commands'][number]) => number): Sample[] =>
    commands.map((command) => ({ labels: { cmd: command.name }, value: pick(command) }));
  text.family(
    'redis_commands_total',
    'counter',
    'Calls of each command',
    samples(({ calls }) => calls),
  );
  text.family(
    'redis_commands_duration_seconds_total',
    'counter',
    'Total time spent in each command',
    samples(({ usec }) => usec / 1e6),
  );
  text.family(
    'redis_commands_rejected_calls_total',
    'counter',
    'Calls of each command that were refused',
    samples(({ rejected }) => rejected),
  );
  text.family(
    'redis_commands_failed_calls_total',
    'counter',
    'Calls of each command that failed with an error',
    samples(({ failed }) => failed),
  );
  text.family(
    'redis_commands_latencies_usec',
    'histogram',
    'Latency of each command',
    latencies.flatMap(({ name, buckets, usec, calls }) => [
      ...histogramSamples({ cmd: name }, buckets, Math.round(usec), calls),
    ]),
  );
}

function writeDatabases(text: MetricsText, { databases }: InfoSource): void {
  const samples = (
    of: InfoSource['databases'],
    pick: (database: InfoSource['databases'][number]) => number,
  ): Sample[] => of.map((database) => ({ labels: { db: `db${database.number}` }, value: pick(database) }));
  text.family(
    'redis_db_keys',
    'gauge',
    'Keys of each database',
    samples(databases, ({ keys }) => keys),
  );
  text.family(
    'redis_db_keys_expiring',
    'gauge',
    'Keys with a TTL',
    samples(databases, ({ expires }) => expires),
  );
  // The exporter leaves out averages of empty databases.
  text.family(
    'redis_db_avg_ttl_seconds',
    'gauge',
    'Average TTL of the keys that have one',
    samples(
      databases.filter(({ keys }) => keys > 0),
      ({ averageTtlMs }) => averageTtlMs / 1000,
    ),
  );
}

function writeSlowness(text: MetricsText, { slowLog, spikes }: MetricsSource): void {
  text.one('redis_slowlog_length', 'gauge', 'Entries of SLOWLOG', slowLog.length);
  text.one('redis_slowlog_last_id', 'gauge', 'Id of the newest entry of SLOWLOG', slowLog.lastId);
  text.one(
    'redis_last_slow_execution_duration_seconds',
    'gauge',
    'How long the newest command in SLOWLOG took',
    slowLog.lastUs / 1e6,
  );
  text.family(
    'redis_latency_spike_last',
    'gauge',
    'Time of the last LATENCY spike, Unix time',
    spikes.map(({ name, atSeconds }) => ({ labels: { event_name: name }, value: atSeconds })),
  );
  text.family(
    'redis_latency_spike_duration_seconds',
    'gauge',
    'Duration of the last LATENCY spike',
    spikes.map(({ name, ms }) => ({ labels: { event_name: name }, value: ms / 1000 })),
  );
}
