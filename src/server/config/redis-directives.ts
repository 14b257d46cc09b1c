// Judges directives of Redis (up to 8.12) and Valkey (up to 9.2) that Holdfast lacks, since existing files are full of
// them. Each declares which of its values are harmless. Those are ignored, and any other is refused with the reason.
//
// What must hold:
// - A value is harmless if it asks for less than Holdfast does (appendonly no), is a default that nobody chose, or changes
//   nothing on which a client or an operator could rely.
// - CONFIG SET accepts only harmless values. A file may also have those of REFUSED_AT_RUN_TIME, and the node logs them.
import type { DirectiveName } from './directives.ts';

/** Directives whose every value is harmless, by the reason. */
const ALWAYS_HARMLESS: readonly string[] = [
  // Memory, threads and scheduling are tuned here by other means, and no reply depends on them.
  `active-defrag-cycle-max active-defrag-cycle-min active-defrag-cycle-us active-defrag-ignore-bytes
  active-defrag-max-scan-fields active-defrag-threshold-lower active-defrag-threshold-upper activedefrag disable-thp
  dynamic-hz events-per-io-thread io-threads-always-active io-threads-client-types io-threads-do-reads
  jemalloc-bg-thread loading-process-events-interval-bytes lookahead max-new-connections-per-cycle
  max-new-tls-connections-per-cycle maxmemory-eviction-tenacity min-io-threads-avoid-copy-reply
  min-string-size-avoid-copy-reply min-string-size-avoid-copy-reply-threaded mptcp prefetch-batch-max-size
  tcp-keepalive-probes tls-session-cache-size tls-session-cache-timeout`,
  // These choose among encodings that Holdfast lacks.
  `hash-max-template-entries hash-min-template-entries hash-rdb-load-max-template-entries
  hash-rdb-load-min-template-entries hash-rdb-load-template-disassembly-threshold list-max-ziplist-entries
  list-max-ziplist-value`,
  // The log keeps every acknowledged write with its time and a checksum, however Redis would write or load its files.
  `aof-disable-auto-gc aof-integrity-check aof-load-corrupt-tail-max-size aof-load-truncated
  aof-offload-write-timeout aof-replication-offset aof-rewrite-incremental-fsync aof-timestamp-enabled
  auto-aof-rewrite-min-size auto-aof-rewrite-percentage bio-aof-offload-enabled forkless-infrastructure-enabled
  forkless-policy rdb-save-incremental-fsync rdb-version-check rdbchecksum rdbcompression shutdown-on-sigint
  shutdown-on-sigterm stop-writes-on-bgsave-error`,
  // Members replicate by Raft and compare their data, so they stay equal however Redis's replication would be tuned.
  `dual-channel-replication-enabled lua-replicate-commands primaryauth primaryuser propagation-error-behavior
  repl-backlog-size repl-backlog-ttl repl-compression repl-compression-max-latency repl-disable-tcp-nodelay
  repl-diskless-load repl-diskless-sync repl-diskless-sync-delay repl-diskless-sync-max-replicas repl-mptcp
  repl-rdb-channel repl-throttling-enabled replica-full-sync-buffer-limit replica-ignore-disk-write-errors
  replica-ignore-maxmemory replica-lazy-flush slave-ignore-maxmemory slave-lazy-flush`,
  // There is no cluster bus: elections and moves of slots lose no write, whatever their timing.
  `cluster-allow-replica-migration cluster-announce-bus-port cluster-blacklist-ttl cluster-bus-port-protected-mode
  cluster-config-file cluster-config-save-behavior cluster-link-sendbuf-limit cluster-manual-failover-timeout
  cluster-message-gossip-perc cluster-migration-barrier cluster-node-timeout cluster-ping-interval cluster-port
  cluster-replica-validity-factor cluster-slave-validity-factor cluster-slot-migration-handoff-max-lag-bytes
  cluster-slot-migration-log-max-len cluster-slot-migration-max-archived-tasks
  cluster-slot-migration-sync-buffer-drain-timeout cluster-slot-migration-write-pause-timeout
  slot-migration-max-failover-repl-bytes`,
  // Holdfast always does what the stricter value asks for.
  `extended-redis-compatibility hash-seed latency-tracking sanitize-dump-payload tls-auto-reload-interval`,
  // These allow or tune something whose use is an error here, or that another directive must first turn on.
  `array-slice-size array-sparse-kmax array-sparse-kmin backup-sealed-ttl backupdirname enable-module-command
  enable-protected-configs enable-script-debug hotkeys-sampling-percentage hotkeys-window-seconds
  lua-enable-deprecated-api lua-enable-insecure-api oom-score-adj-values priority-preemptive-poll-interval-us
  rdma-bind rdma-completion-vector rdma-rx-size syslog-facility syslog-ident tls-alt-key-file-pass
  tls-client-key-file-pass vset-force-single-threaded-execution`,
  // These concern only how redis-server presents and debugs itself.
  `always-show-logo cluster-announce-human-nodename crash-log-enabled crash-memcheck-enabled debug-context
  enable-debug-assert ignore-warnings off-cpu-tracking proc-title-template set-proc-title use-exit-on-panic
  watchdog-period`,
].flatMap((names) => names.split(/\s+/));

/** Ignored directives whose value is a password. */
export const IGNORED_SECRETS: ReadonlySet<string> = new Set([
  'primaryauth',
  'tls-alt-key-file-pass',
  'tls-client-key-file-pass',
]);

interface Refusal {
  /** Harmless values, in lower case. */
  readonly unless: RegExp;
  readonly why: string;
}

const NEVER = /$^/;
/** Files of the modules of Redis and Valkey whose commands are built in. The module's arguments may follow. */
const BUILT_IN_MODULE =
  /(^|\/)((lib)?(rejson|redisjson|redisearch|redisbloom)|libjson|libsearch|libvalkey_bloom)\.(so|dylib)( |$)/;
const SCRIPT_CACHE: Refusal = {
  unless: /^0$/,
  why: 'the cache of EVAL is limited by its number of scripts, not by bytes',
};
const SECOND_CERTIFICATE: Refusal = { unless: /^$/, why: 'a node has one certificate, in tls-cert-file' };
const TEST_DELAY: Refusal = { unless: /^0$/, why: 'saving and loading cannot be slowed down for tests' };
/** Directives that can promise something about data, clients or security. */
const REFUSED: Readonly<Record<string, Refusal>> = {
  'bitmap-default-roaring': { unless: /^no$/, why: 'a bitmap is a string, and takes memory up to its highest bit' },
  'client-default-resp': { unless: /^2$/, why: 'a connection starts in RESP2, and HELLO selects the protocol' },
  'cluster-replica-priority': { unless: /^0$/, why: 'use leader-priority, where the highest number is preferred' },
  'hotkeys-top-k': { unless: /^0$/, why: 'hot keys are tracked only after HOTKEYS START, as in Redis' },
  'import-mode': { unless: /^no$/, why: 'keys always expire' },
  'key-load-delay': TEST_DELAY,
  'lazyexpire-nested-arbitrary-keys': { unless: /^yes$/, why: 'the leader decides when an expired key is deleted' },
  loadmodule: {
    unless: BUILT_IN_MODULE,
    why: 'only the modules for JSON, search and Bloom filters are built in, and no other can be loaded',
  },
  'maxclients-reserved': { unless: /^0$/, why: 'all clients share maxclients, whatever their address' },
  'maxmemory-eval-scripts': SCRIPT_CACHE,
  'maxmemory-scripts': SCRIPT_CACHE,
  'preload-file': { unless: /^$/, why: 'a node loads no file of Redis at its start; use holdfast import' },
  'priority-subnets': { unless: /^$/, why: 'all clients are served alike, whatever their address' },
  'rdb-key-save-delay': TEST_DELAY,
  'rdma-port': { unless: /^0$/, why: 'clients connect over TCP or a Unix socket' },
  'rename-command': { unless: NEVER, why: 'commands cannot be renamed; restrict them with ACL SETUSER' },
  'req-res-logfile': { unless: /^$/, why: 'requests and replies are not written to a file' },
  'tls-alt-cert-file': SECOND_CERTIFICATE,
  'tls-alt-key-file': SECOND_CERTIFICATE,
  'tls-auth-clients-user': {
    unless: /^(off)?$/,
    why: 'clients log in with AUTH or HELLO, regardless of the name in their certificate',
  },
  'tls-expected-peer-name': { unless: /^$/, why: 'members prove by cluster-secret that they belong to the cluster' },
  'tls-groups': { unless: /^$/, why: 'the groups for the key exchange are those of Node.js' },
  'tls-groups-mode': { unless: /^permissive$/, why: 'a client without a post-quantum key exchange is accepted too' },
  'tls-replication': { unless: /^no$/, why: 'use tls-cluster yes, which covers replication between nodes' },
  unixsocketgroup: { unless: /^$/, why: "the Unix socket has the process's group" },
};

const ANNOUNCED_ADDRESS: Refusal = { unless: /^$/, why: 'use cluster-announce-ip' };
const NO_FAILOVER: Refusal = {
  unless: /^no$/,
  why: 'every voter can be elected; leader-priority says which is preferred',
};
const PRIORITY: Refusal = {
  unless: /^100$/,
  why: 'every voter can be elected; use leader-priority, where the highest number is preferred',
};
const STALE_DATA: Refusal = {
  unless: /^yes$/,
  why: 'each connection chooses: its reads can be stale only after READONLY or HOLDFAST READ',
};
const CPU_LIST: Refusal = { unless: /^$/, why: 'a node does not bind its threads to processors; use taskset' };
const CLIENT_CERTIFICATE: Refusal = { unless: /^$/, why: 'a node presents tls-cert-file as a client too' };
const NO_SUCH_STATISTICS: Refusal = { unless: /^(no|0)$/, why: 'INFO does not have these statistics' };
const NO_AOF = 'there is no append-only file, and the log is in dir';
/**
 * Directives for Redis's replicas and cluster, and for a node's files, process and diagnostics. A value that has no effect
 * endangers no data, and many stand in working files of Redis, so it does not keep a node from starting.
 */
const REFUSED_AT_RUN_TIME: Readonly<Record<string, Refusal>> = {
  'aof-rewrite-cpulist': CPU_LIST,
  aof_rewrite_cpulist: CPU_LIST,
  appenddirname: { unless: /^appendonlydir$/, why: NO_AOF },
  appendfilename: { unless: /^appendonly\.aof$/, why: NO_AOF },
  'bgsave-cpulist': CPU_LIST,
  bgsave_cpulist: CPU_LIST,
  'bind-source-addr': { unless: /^$/, why: 'the system chooses the address of outgoing connections' },
  'bio-cpulist': CPU_LIST,
  bio_cpulist: CPU_LIST,
  'cluster-allow-pubsubshard-when-down': {
    unless: /^yes$/,
    why: 'use close-when-unavailable to turn clients away from a node that cannot serve',
  },
  'cluster-allow-reads-when-down': {
    unless: /^no$/,
    why: 'without a majority, a node answers only connections that have sent READONLY or HOLDFAST READ',
  },
  'cluster-announce-client-ipv4': ANNOUNCED_ADDRESS,
  'cluster-announce-client-ipv6': ANNOUNCED_ADDRESS,
  'cluster-announce-client-port': { unless: /^0$/, why: 'use cluster-announce-port' },
  'cluster-announce-client-tls-port': { unless: /^0$/, why: 'use cluster-announce-tls-port' },
  'cluster-databases': { unless: /^1$/, why: 'cluster mode has only database 0' },
  'cluster-replica-no-failover': NO_FAILOVER,
  'cluster-slave-no-failover': NO_FAILOVER,
  'cluster-compatibility-sample-ratio': NO_SUCH_STATISTICS,
  'config-rewrite-source-aware': { unless: /^no$/, why: 'CONFIG REWRITE has only one way to write the file' },
  dbfilename: { unless: /^dump\.rdb$/, why: 'snapshots go to the object store; use holdfast snapshot export' },
  'hide-user-data-from-log': { unless: /^no$/, why: 'a log line about lost data may name a key' },
  'key-memory-histograms': NO_SUCH_STATISTICS,
  'latency-tracking-info-percentiles': {
    unless: /^50(\.0+)? 99(\.0+)? 99\.90*$/,
    why: 'INFO always has the percentiles 50, 99 and 99.9',
  },
  'locale-collate': { unless: /^(c|c\.utf-?8|posix)?$/, why: 'SORT and scripts compare strings by their bytes' },
  'log-timestamp-format': { unless: /^(legacy|iso8601)$/, why: 'log lines have their time in ISO 8601' },
  'oom-score-adj': { unless: /^no$/, why: 'a node keeps the score that its service manager gives it' },
  pidfile: { unless: /^$/, why: 'a node stays in the foreground, and writes no such file' },
  'rdb-del-sync-files': { unless: /^no$/, why: 'a node always has the data on its disk; see disk-encryption' },
  'replica-announced': { unless: /^yes$/, why: 'SENTINEL lists every member that has data' },
  'replica-priority': PRIORITY,
  'replica-serve-stale-data': STALE_DATA,
  'server-cpulist': CPU_LIST,
  server_cpulist: CPU_LIST,
  'slave-priority': PRIORITY,
  'slave-serve-stale-data': STALE_DATA,
  'slowlog-entry-max-argc': { unless: /^32$/, why: 'an entry always keeps 32 arguments' },
  'slowlog-entry-max-string-len': { unless: /^128$/, why: 'an entry always keeps 128 bytes of an argument' },
  'socket-mark-id': { unless: /^0$/, why: 'sockets get no mark' },
  'stream-stats': NO_SUCH_STATISTICS,
  'syslog-enabled': { unless: /^no$/, why: 'log lines go to standard output or to logfile' },
  'tls-client-cert-file': CLIENT_CERTIFICATE,
  'tls-client-key-file': CLIENT_CERTIFICATE,
  'tls-dh-params-file': { unless: /^$/, why: 'the parameters for the key exchange are those of Node.js' },
};

/**
 * Other values that a file may have for directives that are fixed here or take different ones: Holdfast does at least
 * as much.
 */
const ALSO_TAKEN: Readonly<Partial<Record<DirectiveName, RegExp>>> = {
  activerehashing: /^no$/,
  'aof-use-rdb-preamble': /^yes$/,
  appendfsync: /^everysec$/,
  appendonly: /^no$/,
  daemonize: /^yes$/,
  'log-format': /^(legacy|logfmt)$/,
  'replica-read-only': /^yes$/,
  save: /^\d+( \d+)+$/,
  supervised: /^auto$/,
};

export type Fate = { readonly kind: 'passed over' | 'unknown' } | { readonly kind: 'refused'; readonly why: string };

/** Names of Redis's directives that Holdfast lacks, and that a file may have all the same. */
export const passedOverNames = (): string[] => [
  ...ALWAYS_HARMLESS,
  ...Object.keys(REFUSED),
  ...Object.keys(REFUSED_AT_RUN_TIME),
];

const KNOWN: ReadonlySet<string> = new Set(passedOverNames());

function fateBy(refusals: Readonly<Record<string, Refusal>>, name: string, args: readonly string[]): Fate {
  const lower = name.toLowerCase();
  if (!KNOWN.has(lower)) return { kind: 'unknown' };
  const refusal = refusals[lower];
  return refusal === undefined || refusal.unless.test(args.join(' ').toLowerCase())
    ? { kind: 'passed over' }
    : { kind: 'refused', why: refusal.why };
}

/** Judges a directive in a file, the environment or the command line. */
export const fateOf = (name: string, args: readonly string[]): Fate => fateBy(REFUSED, name, args);

/** Judges a directive in CONFIG SET. */
export const fateAtRunTime = (name: string, value: string): Fate =>
  fateBy({ ...REFUSED, ...REFUSED_AT_RUN_TIME }, name, [value]);

/** Returns whether CONFIG GET repeats the value that the configuration gives to an ignored directive. */
export const isRepeated = (lowerName: string): boolean => lowerName !== 'loadmodule' && !IGNORED_SECRETS.has(lowerName);

export function isAlsoTaken(name: DirectiveName, args: readonly string[]): boolean {
  return ALSO_TAKEN[name]?.test(args.join(' ').toLowerCase()) === true;
}

/** Stock files have `replica-read-only yes`, but a client that sets it expects followers to refuse writes. */
export const isAlsoTakenAtRunTime = (name: DirectiveName, value: string): boolean =>
  name !== 'replica-read-only' && isAlsoTaken(name, [value]);
