// Directives that belong to no feature. Names and values are Redis's wherever Redis has the directive.
import { DATABASES_MAX, GiB, MiB } from '../../base/limits.ts';
import { RECORD_SECONDS_DEFAULT, SCRIPT_STEPS_DEFAULT } from '../../base/record-budgets.ts';
import { ADMIN_SCOPES, REPLY_FORMS } from '../../base/replicated-settings.ts';
import { accessDirectives, auditDirectives } from './access-directives.ts';
import { announceDirectives } from './announce-directives.ts';
import * as kinds from './config-kinds.ts';
import type { Directive, ValuesOf } from './config-kinds.ts';
import { encodingDirectives } from './encoding-directives.ts';
import { memberDirectives } from './member-directives.ts';
import { shutdownDirectives } from './shutdown-directives.ts';
import { snapshotDirectives } from './snapshot-directives.ts';
import { startDirectives } from './start-directives.ts';
import { tlsDirectives } from './tls-directives.ts';

const {
  bool,
  int,
  octal,
  memory,
  memoryOrPercent,
  oneOf,
  someOf,
  text,
  textList,
  fixed,
  list,
  bufferLimits,
  notificationClasses,
  peerList,
} = kinds;

const INT_MAX = 2 ** 31 - 1;
const SAFE_MAX = Number.MAX_SAFE_INTEGER;

const network = {
  bind: textList(['*', '-::*'], {
    group: 'network',
    scope: 'node',
    docs:
      'Addresses to listen on for clients. An address with a leading - is skipped if it is unavailable. * and ' +
      '::* mean all IPv4 and all IPv6 addresses.',
  }),
  port: int(6379, 0, 65535, {
    group: 'network',
    scope: 'node',
    docs: 'TCP port for clients. 0: no port if tls-port or unixsocket is set, otherwise a free port, which is logged.',
  }),
  ...tlsDirectives,
  ...announceDirectives,
  unixsocket: text('', { group: 'network', scope: 'node', docs: 'Path of a Unix socket for clients; empty: none.' }),
  unixsocketperm: octal(0, 0o777, {
    group: 'network',
    scope: 'node',
    docs: 'Permissions of the Unix socket, in octal; 0: set by the umask.',
  }),
  'http-port': int(0, 0, 65535, {
    group: 'network',
    scope: 'node',
    docs:
      'TCP port for HTTP, unencrypted; 0: none. It serves the console, which requires a login, and /metrics ' +
      '(Prometheus), /health, /ready, /leader and /voting, which do not.',
  }),
  'http-bind': textList(['127.0.0.1'], {
    group: 'network',
    scope: 'node',
    docs: 'Addresses to listen on for HTTP, written as in bind.',
  }),
  'http-names': textList([], {
    group: 'network',
    scope: 'node',
    docs:
      'Extra host names by which browsers may reach the console, such as that of a proxy. The names of this ' +
      'machine and of the members are always allowed.',
  }),
  'tcp-backlog': int(4096, 0, INT_MAX, {
    group: 'network',
    scope: 'node',
    docs:
      'Length of the queue of connections that wait to be accepted; the kernel may cap it (net.core.somaxconn). ' +
      'When it is full, a new connection waits a second.',
  }),
  'tcp-keepalive': int(300, 0, INT_MAX, {
    group: 'network',
    scope: 'node',
    runtime: true,
    docs: 'Idle seconds before a TCP keepalive probe is sent to a client; 0: never. A change applies to new connections.',
  }),
  timeout: int(0, 0, INT_MAX, {
    group: 'network',
    scope: 'node',
    runtime: true,
    docs: 'Idle seconds before a client is disconnected; 0: never.',
  }),
  'io-threads': int(1, 0, 128, {
    group: 'network',
    scope: 'node',
    docs:
      'Threads that read and write client sockets, in addition to the thread that runs commands; 0 or 1: that ' +
      'thread does the I/O itself. Useful with four or more cores.',
  }),
  maxclients: int(10_000, 1, 2 ** 32 - 1, {
    group: 'network',
    scope: 'node',
    runtime: true,
    docs: 'Maximum number of connected clients.',
  }),
  'protected-mode': bool(true, {
    group: 'network',
    scope: 'node',
    runtime: true,
    docs: 'Without requirepass, refuse clients that are not on this machine.',
  }),
  requirepass: text('', {
    group: 'network',
    scope: 'compared',
    runtime: true,
    sensitive: true,
    docs:
      'Password of the user default; empty: none. Set it on every node. CONFIG SET changes it on all nodes, and so ' +
      'does a restart with a changed line. A line that has become empty opens nothing.',
  }),
  aclfile: text('', {
    group: 'network',
    scope: 'node',
    docs:
      "File with users, in redis-server's format. A restart applies its changes on all nodes, and so does ACL LOAD; " +
      "ACL SAVE writes it. Alternatively, put lines 'user <name> <rules>' in this file.",
  }),
  ...accessDirectives,
  masteruser: text('', {
    group: 'network',
    scope: 'node',
    runtime: true,
    docs:
      "User that this node's tools log in as at the members, and its snapshotter if there is no cluster-secret; " +
      'empty: default, with requirepass. If default is restricted, name a user with +@all, ~* and &*.',
  }),
  masterauth: text('', {
    group: 'network',
    scope: 'node',
    runtime: true,
    sensitive: true,
    docs: 'The password of masteruser.',
  }),
  'acl-pubsub-default': oneOf('resetchannels', ['allchannels', 'resetchannels'], {
    group: 'network',
    scope: 'compared',
    runtime: true,
    docs: 'Whether users created through this node start with access to all channels or to none.',
  }),
  'acllog-max-len': int(128, 0, SAFE_MAX, {
    group: 'network',
    scope: 'node',
    runtime: true,
    docs: 'Maximum number of entries in ACL LOG.',
  }),
};

const clients = {
  'client-query-buffer-limit': memory(GiB, MiB, SAFE_MAX, {
    group: 'clients',
    scope: 'node',
    runtime: true,
    docs: 'Maximum bytes of input that a client has sent and that are not yet a complete command.',
  }),
  'client-output-buffer-limit': bufferLimits({
    group: 'clients',
    scope: 'node',
    runtime: true,
    docs:
      'Limits on unsent replies for a class of clients (normal, replica, pubsub). A client is disconnected at ' +
      'the hard limit, or after the given seconds above the soft limit. 0: no limit.',
  }),
  'repl-ping-replica-period': int(10, 1, INT_MAX, {
    group: 'clients',
    scope: 'node',
    runtime: true,
    aliases: ['repl-ping-slave-period'],
    docs: 'Seconds between PINGs to a redis-server that is a replica of this node.',
  }),
  'repl-timeout': int(60, 1, INT_MAX, {
    group: 'clients',
    scope: 'node',
    runtime: true,
    docs: 'Seconds of silence before such a replica is disconnected.',
  }),
  'maxmemory-clients': memoryOrPercent({
    group: 'clients',
    scope: 'node',
    runtime: true,
    docs:
      'Limit on the buffers (unsent replies and incomplete commands) of all clients together, in bytes or as a ' +
      'percentage of maxmemory. Above it, the client that uses most is disconnected. 0: only the budget that ' +
      'the memory limit leaves to connections applies.',
  }),
};

const storage = {
  dir: text('./', { group: 'storage', scope: 'node', docs: 'Data directory of this node.' }),
  'disk-encryption': bool(false, {
    group: 'storage',
    scope: 'compared',
    docs:
      'Encrypt the log in dir, and snapshots fetched from peers, with the newest key in object-store-key-file. ' +
      'Data written earlier stays as it is until the log is compacted.',
  }),
  databases: int(16, 1, DATABASES_MAX, {
    group: 'storage',
    scope: 'compared',
    docs: 'Number of databases. The same on every node.',
  }),
};

/** Directives that seed a new cluster, like the encodings. CONFIG SET changes them on all nodes at once. */
const replicatedMemory = { group: 'memory', scope: 'replicated', runtime: true } as const;

const memoryUse = {
  'memory-limit': memory(0, 0, SAFE_MAX, {
    group: 'memory',
    scope: 'node',
    runtime: true,
    docs:
      'Memory for this node and its snapshotter together. The node derives its ceiling for data from it, and writes ' +
      "get OOM above the lowest ceiling of all members. 0: the limit of the process's control group, if it has one.",
  }),
  maxmemory: memory(0, 0, SAFE_MAX, {
    ...replicatedMemory,
    docs:
      'Limit on the memory used by data. Above it, keys are evicted, or writes that need more memory are ' +
      'refused. 0: no limit.',
  }),
  'maxmemory-policy': oneOf(
    'noeviction',
    [
      'volatile-lru',
      'volatile-lfu',
      'volatile-random',
      'volatile-ttl',
      'allkeys-lru',
      'allkeys-lfu',
      'allkeys-random',
      'noeviction',
    ],
    {
      ...replicatedMemory,
      docs: 'Which keys are evicted. The leader chooses them, and replicates the deletions through the log.',
    },
  ),
  'maxmemory-samples': int(5, 1, INT_MAX, {
    ...replicatedMemory,
    docs: 'Keys sampled for each eviction.',
  }),
  'script-steps-max': int(SCRIPT_STEPS_DEFAULT, 1000, SAFE_MAX, {
    ...replicatedMemory,
    docs:
      'Maximum steps for the scripts of one command or transaction: loop iterations, calls, and elements ' +
      'that commands visit. After the first write it is four times as many. A script that exceeds it fails with an ' +
      'error, and its writes are undone.',
  }),
  'script-bytes-max': memory(GiB, MiB, SAFE_MAX, {
    ...replicatedMemory,
    docs:
      'Maximum bytes that one script may allocate in total, including memory that is freed again. A script ' +
      'gets no more than the smallest member can spare.',
  }),
  'busy-reply-threshold': int(5000, 0, SAFE_MAX, {
    group: 'memory',
    scope: 'node',
    runtime: true,
    aliases: ['lua-time-limit'],
    docs: 'Accepted for compatibility, and has no effect: a long script is stopped by script-steps-max.',
  }),
  'lfu-log-factor': int(10, 0, INT_MAX, {
    group: 'memory',
    scope: 'node',
    runtime: true,
    docs: 'How slowly the LFU counter grows.',
  }),
  'lfu-decay-time': int(1, 0, INT_MAX, {
    group: 'memory',
    scope: 'node',
    runtime: true,
    docs: 'Minutes after which an LFU counter is decremented; 0: every time it is read.',
  }),
  'stall-resolution-ms': int(20, 1, 1000, {
    group: 'memory',
    scope: 'node',
    docs:
      'Resolution of the measurement of event loop stalls; INFO may report a stall as up to this much shorter. ' +
      'Small values cost CPU.',
  }),
  hz: int(10, 1, 500, {
    group: 'memory',
    scope: 'node',
    runtime: true,
    docs: 'How many times per second the node runs background tasks: idle clients, expired keys and hash table growth.',
  }),
  'active-expire-effort': int(1, 1, 10, {
    group: 'memory',
    scope: 'node',
    runtime: true,
    docs: 'How much effort the leader spends on finding expired keys that are not accessed.',
  }),
  ...lazyFree([
    'lazyfree-lazy-eviction',
    'lazyfree-lazy-expire',
    'lazyfree-lazy-server-del',
    'lazyfree-lazy-user-del',
    'lazyfree-lazy-user-flush',
  ]),
};

function lazyFree<N extends string>(names: readonly N[]): Record<N, Directive<boolean>> {
  const docs = 'Accepted for compatibility, and has no effect: large values are always freed gradually.';
  return Object.fromEntries(
    names.map((name) => [name, bool(false, { group: 'memory', scope: 'node', runtime: true, docs })]),
  ) as Record<N, Directive<boolean>>;
}

const operation = {
  loglevel: oneOf('notice', ['debug', 'verbose', 'notice', 'warning', 'nothing'], {
    group: 'operation',
    scope: 'node',
    runtime: true,
    docs: 'How much is logged.',
  }),
  logfile: text('', { group: 'operation', scope: 'node', docs: 'File for log lines; empty: standard output.' }),
  'log-format': oneOf('text', ['text', 'json'], {
    group: 'operation',
    scope: 'node',
    docs: 'Format of log lines: text or JSON.',
  }),
  ...auditDirectives,
  ...shutdownDirectives,
  'notify-keyspace-events': notificationClasses({
    group: 'operation',
    scope: 'replicated',
    runtime: true,
    docs:
      'Keyspace notifications to publish: K for __keyspace@…, E for __keyevent@…, S, T, I and V for the channels ' +
      'that name fields, and the event classes; A is all but m, n, o and c. Empty: none.',
  }),
  'reply-forms': oneOf('redis-8', REPLY_FORMS, {
    group: 'operation',
    scope: 'replicated',
    runtime: true,
    docs:
      'Wording of replies that Redis has changed since 7.0, such as the digits of scores and the names of ' +
      'encodings.',
  }),
  'admin-scope': oneOf('cluster', ADMIN_SCOPES, {
    group: 'operation',
    scope: 'replicated',
    runtime: true,
    docs:
      'Members on which CLIENT LIST, CLIENT KILL by a filter and CLIENT PAUSE act: the node that gets the command, ' +
      'or the whole cluster. In cluster mode, all but CLIENT PAUSE act on one node.',
  }),
  'reliable-pops': kinds.keyPatterns({
    group: 'operation',
    scope: 'replicated',
    runtime: true,
    docs:
      'Pops whose elements return to their key unless the reply reaches the client, so that after a fault they may be ' +
      'delivered twice. auto: those of Sidekiq, Celery and RQ. A glob pattern: all pops of those keys; write auto ' +
      'beside it to have both. Several lines add up. none: no pops.',
  }),
  'tracking-table-max-keys': int(1_000_000, 0, SAFE_MAX, {
    group: 'operation',
    scope: 'node',
    runtime: true,
    docs: 'Maximum keys that this node tracks for CLIENT TRACKING; above it, the oldest are invalidated. 0: no limit.',
  }),
  'slowlog-log-slower-than': int(10_000, -1, SAFE_MAX, {
    aliases: ['commandlog-execution-slower-than'],
    group: 'operation',
    scope: 'node',
    runtime: true,
    docs:
      "A command that takes at least this many microseconds goes into its node's SLOWLOG; -1: disabled. Below " +
      '1000, every command is timed, which costs some CPU.',
  }),
  'slowlog-max-len': int(128, 0, SAFE_MAX, {
    aliases: ['commandlog-slow-execution-max-len'],
    group: 'operation',
    scope: 'node',
    runtime: true,
    docs: 'Maximum number of entries in SLOWLOG.',
  }),
  'commandlog-request-larger-than': int(1024 * 1024, -1, SAFE_MAX, {
    group: 'operation',
    scope: 'node',
    runtime: true,
    docs: "A request of at least this many bytes goes into its node's COMMANDLOG large-request; -1: disabled.",
  }),
  'commandlog-large-request-max-len': int(128, 0, SAFE_MAX, {
    group: 'operation',
    scope: 'node',
    runtime: true,
    docs: 'Maximum number of entries in COMMANDLOG large-request.',
  }),
  'commandlog-reply-larger-than': int(1024 * 1024, -1, SAFE_MAX, {
    group: 'operation',
    scope: 'node',
    runtime: true,
    docs: "A command whose reply has at least this many bytes goes into its node's COMMANDLOG large-reply; -1: disabled.",
  }),
  'commandlog-large-reply-max-len': int(128, 0, SAFE_MAX, {
    group: 'operation',
    scope: 'node',
    runtime: true,
    docs: 'Maximum number of entries in COMMANDLOG large-reply.',
  }),
  'cluster-slot-stats-enabled': someOf(['no'], ['no', 'yes', 'cpu', 'net', 'mem'], {
    group: 'operation',
    scope: 'node',
    runtime: true,
    docs: 'Metrics that CLUSTER SLOT-STATS keeps in cluster mode: cpu, net, or yes for both; mem has no effect. Every command is then timed, which costs some CPU.',
  }),
  'latency-monitor-threshold': int(0, 0, SAFE_MAX, {
    group: 'operation',
    scope: 'node',
    runtime: true,
    docs:
      'LATENCY records events that take at least this many milliseconds, and every command is then timed; 0: ' +
      'disabled.',
  }),
  'enable-debug-command': oneOf('no', ['no', 'yes', 'local'], {
    group: 'operation',
    scope: 'node',
    docs: 'Who may use DEBUG: nobody, everybody, or clients on this machine.',
  }),
  failpoint: list({
    group: 'operation',
    scope: 'node',
    hidden: true,
    docs: 'Injects a fault, for chaos tests: failpoint log-fsync-error-after N, or log-fsync-ms N.',
  }),
};

const cluster = {
  'node-id': text('n1', {
    group: 'cluster',
    scope: 'node',
    form: /^[A-Za-z0-9_-]{1,32}$/,
    expected: 'a name of up to 32 letters, digits, - and _',
    docs:
      "This node's name in peers. It cannot change once the node has data. Not set: the host name, or its first " +
      'label, if peers has a member of that name.',
  }),
  'cluster-id': text('', {
    group: 'cluster',
    scope: 'node',
    form: /^[A-Za-z0-9_-]{0,64}$/,
    expected: 'a name of up to 64 letters, digits, - and _',
    docs: 'Name of the cluster; nodes of another cluster are refused. Empty: chosen when the cluster is bootstrapped.',
  }),
  peers: peerList({
    group: 'cluster',
    scope: 'node',
    docs:
      'The members at bootstrap, including this node: name=host:peer-port, or name=host:peer-port/client-port. ' +
      'The client port is only announced: the node listens on port. Empty: a single-node cluster.',
  }),
  'peer-port': int(0, 0, 65535, {
    group: 'cluster',
    scope: 'node',
    docs: "TCP port for the other nodes; 0: this node's port in peers, otherwise port + 10000.",
  }),
  'peer-bind': textList(['127.0.0.1'], {
    group: 'cluster',
    scope: 'node',
    docs: 'Address to listen on for the other nodes; *: all of IPv4 and IPv6. Any address but loopback needs a cluster-secret.',
  }),
  'cluster-secret': text('', {
    group: 'cluster',
    scope: 'compared',
    sensitive: true,
    docs:
      'Secret with which the nodes authenticate each other. The same on every node. Several nodes with a password ' +
      'need one. Empty: a single node makes its own, in the file own-secret.conf in dir.',
  }),
  'cluster-secret-previous': text('', {
    group: 'cluster',
    scope: 'node',
    sensitive: true,
    docs:
      'While cluster-secret is being replaced by a rolling restart: the old one, which this node then speaks too. ' +
      'none: the cluster has had no secret. ' +
      'Remove it once previous_secret_users of INFO is empty on every node.',
  }),
  ...memberDirectives,
  ...startDirectives,
  'read-consistency': oneOf('quorum', ['quorum', 'lease'], {
    group: 'cluster',
    scope: 'node',
    docs:
      'How the leader confirms its leadership before a linearizable read. quorum: it asks a majority. lease: it ' +
      'saves that round trip, but reads can be stale if its clock stops, as in a suspended virtual machine.',
  }),
  'follower-writes': oneOf('forward', ['forward', 'moved', 'error'], {
    group: 'cluster',
    scope: 'compared',
    runtime: true,
    docs: 'What a follower does with a write: forward it, answer -MOVED, or refuse it.',
  }),
  'follower-role': oneOf('slave', ['slave', 'master'], {
    group: 'cluster',
    scope: 'compared',
    runtime: true,
    docs:
      'The role that a follower reports in INFO, ROLE and HELLO. Use master if StackExchange.Redis or ' +
      'valkey-glide reach the nodes through one host name: they write only to masters.',
  }),
  'min-replicas-to-write': int(0, 0, INT_MAX, {
    group: 'cluster',
    scope: 'compared',
    runtime: true,
    aliases: ['min-slaves-to-write'],
    docs:
      'Other members that must be connected for this node to accept writes from its clients. Every write needs a ' +
      'majority anyway; this can require more.',
  }),
  'min-replicas-max-lag': int(10, 0, INT_MAX, {
    group: 'cluster',
    scope: 'compared',
    runtime: true,
    aliases: ['min-slaves-max-lag'],
    docs: 'Maximum seconds since the last contact with such a member. 0: min-replicas-to-write is disabled.',
  }),
  'cluster-enabled': bool(false, {
    group: 'cluster',
    scope: 'replicated',
    runtime: true,
    docs:
      'For clients in cluster mode: CLUSTER shows the nodes as one shard with all slots, and the leader as its ' +
      'master. Multi-slot commands still work; only database 0 is available.',
  }),
  'sentinel-port': int(0, 0, 65535, {
    group: 'cluster',
    scope: 'node',
    docs:
      'A second client port, for clients that ask a Redis Sentinel for the master, usually 26379; 0: none. ' +
      'INFO and ROLE answer there as a Sentinel does. The client port also answers SENTINEL.',
  }),
  'sentinel-master-name': text('mymaster', {
    group: 'cluster',
    scope: 'compared',
    runtime: true,
    form: /^[A-Za-z0-9._-]{1,128}$/,
    expected: 'a name of up to 128 letters, digits, ., - and _',
    docs: 'The master name that Sentinel clients ask for. The same on every node.',
  }),
  'election-timeout-ms': int(500, 50, 60_000, {
    group: 'cluster',
    scope: 'node',
    docs: 'Time without contact from the leader before a follower starts an election. At least 5 × heartbeat-interval-ms.',
  }),
  'heartbeat-interval-ms': int(50, 5, 10_000, {
    group: 'cluster',
    scope: 'node',
    docs: 'Time between heartbeats of the leader.',
  }),
  'lease-drift-ms': int(50, 0, 10_000, {
    group: 'cluster',
    scope: 'node',
    docs: "Subtracted from the leader's lease to allow for clock drift.",
  }),
  'record-seconds-max': int(RECORD_SECONDS_DEFAULT, 0, 86_400, {
    group: 'cluster',
    scope: 'compared',
    docs:
      'Maximum CPU seconds for applying one command. When they are exceeded, the node exits, and the members ' +
      'decide whether to refuse the command. 0: no limit. The same on every node. Keep it at 40 or more, plus 16 for ' +
      'each 100 million of script-steps-max.',
  }),
  'disk-hang-seconds-max': int(30, 0, 86_400, {
    group: 'cluster',
    scope: 'node',
    docs:
      'Maximum seconds for one disk call. When they are exceeded, the node closes its connections and exits, but only ' +
      'if the leader reports that a majority is healthy without it. 0: no limit.',
  }),
  'uncertain-after-ms': int(5000, 100, 3_600_000, {
    group: 'cluster',
    scope: 'node',
    runtime: true,
    docs: 'Time after which a logged write whose outcome is still unknown is answered with UNCERTAIN.',
  }),
  'close-when-unavailable': bool(false, {
    group: 'cluster',
    scope: 'compared',
    runtime: true,
    docs:
      'Whether a member that cannot serve behaves as a Redis that is down: it closes its client ports, and closes ' +
      'connections instead of answering CLUSTERDOWN or UNCERTAIN. A write that a library then resends may count twice.',
  }),
};

const fixedTruths = {
  appendonly: fixed('yes', 'every write is in the replicated log before its reply'),
  appendfsync: fixed('always', 'every write is synced to disk on a majority before its reply'),
  'no-appendfsync-on-rewrite': fixed('no', 'every write is synced to disk on a majority before its reply'),
  'aof-use-rdb-preamble': fixed('no', 'the log holds commands, and snapshots are separate files'),
  save: fixed('', 'the replicated log provides persistence, so there are no timed RDB files'),
  activerehashing: fixed('yes', 'hash tables always grow in small steps'),
  daemonize: fixed('no', 'the process stays in the foreground, for a service manager to run'),
  supervised: fixed('no', 'systemd is notified whenever it sets NOTIFY_SOCKET'),
  replicaof: fixed('', 'nodes replicate through Raft: see peers', ['slaveof']),
  'replica-read-only': fixed('no', 'every node accepts writes: see follower-writes', ['slave-read-only']),
  'cluster-require-full-coverage': fixed('yes', 'every slot always belongs to a shard'),
};

export const coreDirectives = {
  ...cluster,
  ...network,
  ...clients,
  ...storage,
  ...snapshotDirectives,
  ...memoryUse,
  ...encodingDirectives,
  ...operation,
  ...fixedTruths,
};

export type CoreValues = ValuesOf<typeof coreDirectives>;

/** Returns the client port that others are told; 0: only a Unix socket. */
export function clientPortOf(values: Readonly<CoreValues>): number {
  return values.port === 0 ? values['tls-port'] : values.port;
}

export function peerPortOf(values: Readonly<CoreValues>): number {
  if (values['peer-port'] !== 0) return values['peer-port'];
  const self = values.peers.find((peer) => peer.id === values['node-id']);
  return self?.peerPort ?? clientPortOf(values) + 10_000;
}
