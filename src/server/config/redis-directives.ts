// Judges directives of Redis and Valkey that Holdfast lacks, since existing files are full of them. One without a
// meaning here is ignored; one that would change a promise is refused with the reason.
//
// What must hold: nothing is ignored on which a client or an operator could rely. A value may be ignored if it asks for
// less than Holdfast does (appendonly no), or is a default that nobody chose.
import type { DirectiveName } from './directives.ts';

/** Directives ignored whatever their value: of Redis up to 8.12 and Valkey up to 9.2, with older names. */
const MEANINGLESS = new Set(
  `active-defrag-cycle-max active-defrag-cycle-min active-defrag-cycle-us active-defrag-ignore-bytes
  active-defrag-max-scan-fields active-defrag-threshold-lower active-defrag-threshold-upper activedefrag
  always-show-logo aof-disable-auto-gc aof-integrity-check aof-load-corrupt-tail-max-size aof-load-truncated
  aof-offload-write-timeout aof-replication-offset aof-rewrite-cpulist aof-rewrite-incremental-fsync
  aof-timestamp-enabled aof_rewrite_cpulist appenddirname appendfilename array-slice-size array-sparse-kmax
  array-sparse-kmin auto-aof-rewrite-min-size auto-aof-rewrite-percentage backup-sealed-ttl backupdirname
  bgsave-cpulist bgsave_cpulist bind-source-addr bio-aof-offload-enabled bio-cpulist bio_cpulist
  cluster-allow-pubsubshard-when-down cluster-allow-reads-when-down cluster-allow-replica-migration
  cluster-announce-bus-port cluster-announce-client-ipv4 cluster-announce-client-ipv6 cluster-announce-client-port
  cluster-announce-client-tls-port cluster-announce-human-nodename cluster-blacklist-ttl
  cluster-bus-port-protected-mode cluster-compatibility-sample-ratio cluster-config-file cluster-config-save-behavior
  cluster-databases cluster-link-sendbuf-limit cluster-manual-failover-timeout cluster-message-gossip-perc
  cluster-migration-barrier cluster-node-timeout cluster-ping-interval cluster-port cluster-replica-no-failover
  cluster-replica-validity-factor cluster-slave-no-failover cluster-slave-validity-factor
  cluster-slot-migration-handoff-max-lag-bytes cluster-slot-migration-log-max-len
  cluster-slot-migration-max-archived-tasks cluster-slot-migration-sync-buffer-drain-timeout
  cluster-slot-migration-write-pause-timeout config-rewrite-source-aware crash-log-enabled crash-memcheck-enabled
  dbfilename debug-context disable-thp dual-channel-replication-enabled dynamic-hz enable-debug-assert
  enable-module-command enable-protected-configs enable-script-debug events-per-io-thread extended-redis-compatibility
  forkless-infrastructure-enabled forkless-policy hash-max-template-entries hash-min-template-entries
  hash-rdb-load-max-template-entries hash-rdb-load-min-template-entries hash-rdb-load-template-disassembly-threshold
  hash-seed hide-user-data-from-log hotkeys-sampling-percentage hotkeys-window-seconds ignore-warnings
  io-threads-always-active io-threads-client-types io-threads-do-reads jemalloc-bg-thread key-memory-histograms
  latency-tracking latency-tracking-info-percentiles list-max-ziplist-entries list-max-ziplist-value
  loading-process-events-interval-bytes locale-collate log-timestamp-format lookahead lua-enable-deprecated-api
  lua-enable-insecure-api lua-replicate-commands max-new-connections-per-cycle max-new-tls-connections-per-cycle
  maxmemory-eviction-tenacity min-io-threads-avoid-copy-reply min-string-size-avoid-copy-reply
  min-string-size-avoid-copy-reply-threaded mptcp off-cpu-tracking oom-score-adj oom-score-adj-values pidfile
  prefetch-batch-max-size primaryauth primaryuser priority-preemptive-poll-interval-us proc-title-template
  propagation-error-behavior rdb-del-sync-files rdb-save-incremental-fsync rdb-version-check rdbchecksum
  rdbcompression rdma-bind rdma-completion-vector rdma-rx-size repl-backlog-size repl-backlog-ttl repl-compression
  repl-compression-max-latency repl-disable-tcp-nodelay repl-diskless-load repl-diskless-sync repl-diskless-sync-delay
  repl-diskless-sync-max-replicas repl-mptcp repl-rdb-channel repl-throttling-enabled replica-announced
  replica-full-sync-buffer-limit replica-ignore-disk-write-errors replica-ignore-maxmemory replica-lazy-flush
  replica-priority replica-serve-stale-data sanitize-dump-payload server-cpulist server_cpulist set-proc-title
  shutdown-on-sigint shutdown-on-sigterm slave-ignore-maxmemory slave-lazy-flush slave-priority slave-serve-stale-data
  slot-migration-max-failover-repl-bytes slowlog-entry-max-argc slowlog-entry-max-string-len socket-mark-id
  stop-writes-on-bgsave-error stream-idmp-duration stream-idmp-maxsize stream-stats syslog-enabled syslog-facility
  syslog-ident tcp-keepalive-probes tls-alt-key-file-pass tls-auto-reload-interval tls-client-cert-file
  tls-client-key-file tls-client-key-file-pass tls-dh-params-file tls-session-cache-size tls-session-cache-timeout
  use-exit-on-panic vset-force-single-threaded-execution watchdog-period`.split(/\s+/),
);

/** Ignored directives whose value is a password. */
export const IGNORED_SECRETS: ReadonlySet<string> = new Set([
  'primaryauth',
  'tls-alt-key-file-pass',
  'tls-client-key-file-pass',
]);

interface Refusal {
  /** Values that ask for nothing special. */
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
export const passedOverNames = (): string[] => [...MEANINGLESS, ...Object.keys(REFUSED)];

export function fateOf(name: string, args: readonly string[]): Fate {
  const lower = name.toLowerCase();
  if (MEANINGLESS.has(lower)) return { kind: 'passed over' };
  const refusal = Object.hasOwn(REFUSED, lower) ? REFUSED[lower] : undefined;
  if (refusal === undefined) return { kind: 'unknown' };
  return refusal.unless.test(args.join(' ').toLowerCase())
    ? { kind: 'passed over' }
    : { kind: 'refused', why: refusal.why };
}

/** Returns whether CONFIG GET repeats the value that the configuration gives to an ignored directive. */
export const isRepeated = (lowerName: string): boolean => lowerName !== 'loadmodule' && !IGNORED_SECRETS.has(lowerName);

export function isAlsoTaken(name: DirectiveName, args: readonly string[]): boolean {
  return ALSO_TAKEN[name]?.test(args.join(' ').toLowerCase()) === true;
}
