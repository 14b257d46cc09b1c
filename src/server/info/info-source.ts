// Gathers the values of INFO. info.ts puts them into Redis's words.
import type { PoisonState } from '../../base/interfaces/link.ts';
import { hasRedis8Forms } from '../../base/replicated-settings.ts';
import type { Users } from '../../commands/acl/users.ts';
import type { SessionApi } from '../../commands/api.ts';
import type { ServerMode, WatchedMaster } from '../../commands/cluster/topology.ts';
import { masterOf } from '../../commands/server/admin.ts';
import type { MemoryFigures } from '../../commands/server/memory-figures.ts';
import type { StockReplica } from '../../commands/server/replica-api.ts';
import type { KeySizes } from '../../store/keyspace/key-sizes.ts';
import { clientPortOf } from '../config/directives.ts';
import type { ServerHost } from '../host.ts';
import type { InfoPart } from '../service.ts';
import type { SnapshotInfo } from '../snapshots.ts';
import type { ClientCensus } from './client-counts.ts';
import { censusOf, clientsOf, type InfoClients } from './client-figures.ts';
import type { MemberHealth } from './member-health.ts';
import type { ProcessFacts, TlsFacts } from './process-facts.ts';
import type { EventCounts, SlowCalls, ThreadTraffic } from './stats.ts';
import { whyStranded } from '../snapshot-wait.ts';
import { STORE_AWAY } from './waiting.ts';

export interface InfoServer {
  readonly mode: ServerMode;
  /** True if the node leads, or names itself a master all the same. */
  readonly isMaster: boolean;
  readonly clusterEnabled: boolean;
  readonly modules: ReadonlyArray<{ readonly name: string; readonly version: number }>;
  readonly holdfastVersion: string;
  /** Such as "Linux 6.1.0 x86_64". */
  readonly os: string;
  readonly archBits: number;
  readonly processId: number;
  readonly runId: string;
  readonly tcpPort: number;
  /** Undefined if there is no tls-port. */
  readonly tls: TlsFacts | undefined;
  readonly wallMs: number;
  readonly uptimeMs: number;
  readonly hz: number;
  readonly executable: string;
  readonly configFile: string;
  readonly zone: string;
  readonly nodeVersion: string;
  readonly droppedLogLines: number;
  readonly ioThreads: number;
  /** Addresses for clients. A port of 0 and an empty path mean none. */
  readonly listeners: {
    readonly bind: readonly string[];
    readonly port: number;
    readonly tlsPort: number;
    readonly unixPath: string;
  };
  readonly hasRedis8Forms: boolean;
}

export interface InfoThread extends Readonly<ThreadTraffic> {
  readonly clients: number;
}

export interface InfoMemory extends MemoryFigures {
  readonly peakAtMs: number;
  /** Removed keys whose memory waits to be freed, and those already freed. */
  readonly lazyFreeing: { readonly pending: number; readonly done: number };
  readonly systemBytes: number;
  readonly maxMemoryBytes: number;
  readonly policy: string;
  /** Memory ceiling of this node, and the lowest of all members; 0: none. */
  readonly ceilingBytes: number;
  readonly lowestCeiling: { readonly bytes: number; readonly member: string };
  /** Lowest ceiling of all members without their fragmentation. */
  readonly usualCeilingBytes: number;
  /** Memory that a script may take; 0: `script-bytes-max`. */
  readonly scriptCeilingBytes: number;
  readonly cachedScripts: number;
  readonly functions: number;
  readonly libraries: number;
}

export interface InfoPersistence {
  readonly loading: boolean;
  readonly logWritable: boolean;
  readonly snapshots: SnapshotInfo;
  readonly log: {
    readonly bytes: number;
    /** 0: no limit. */
    readonly bytesMax: number;
    /** The log has reached its limit: as leader, this node refuses writes. */
    readonly isFull: boolean;
    /**
     * Obstacle to cutting the log: "snapshot", "object-store" (a published snapshot is not found there) or "follower
     * NAME".
     */
    readonly waitsFor: string;
    /** Entries and bytes after the index up to which the log could be cut. */
    readonly entriesBehind: number;
    readonly bytesBehind: number;
  };
}

export interface InfoStats {
  readonly connectionsReceived: number;
  readonly commandsProcessed: number;
  readonly opsPerSecond: number;
  readonly inputBytes: number;
  readonly outputBytes: number;
  readonly inputKbps: number;
  readonly outputKbps: number;
  readonly rejectedConnections: number;
  readonly expiredFields: number;
  readonly expiredFieldsByLeader: number;
  readonly expiredKeys: number;
  /** Expired keys that this node's search has found. */
  readonly expiredKeysFound: number;
  readonly evictedKeys: number;
  readonly evictedScripts: number;
  readonly events: Readonly<EventCounts>;
  readonly tracksHotKeys: boolean;
  readonly evictedClients: number;
  /** Channels and patterns that this node's clients are subscribed to. */
  readonly channels: number;
  readonly patterns: number;
  readonly shardChannels: number;
  /**
   * Client-side caching: clients, keys that they have read, the sum of these over all clients (`items`), and prefixes.
   */
  readonly tracking: {
    readonly clients: number;
    readonly keys: number;
    readonly items: number;
    readonly prefixes: number;
  };
  readonly keyspaceHits: number;
  readonly keyspaceMisses: number;
  readonly errorReplies: number;
  readonly readsProcessed: number;
  readonly writesProcessed: number;
  /** Longest stall of each thread's event loop, ms. */
  readonly engineStallMsMax: number;
  readonly consensusStallMsMax: number;
}

export interface InfoReplica {
  readonly host: string;
  readonly port: number;
  readonly connected: boolean;
  readonly rejoining: boolean;
  readonly matchIndex: number;
  readonly lagMs: number;
}

export interface InfoCpu {
  readonly systemSeconds: number;
  readonly userSeconds: number;
}

export interface InfoRaft {
  readonly nodeId: string;
  readonly clusterId: string;
  readonly state: 'follower' | 'precandidate' | 'candidate' | 'leader';
  /** '' if unknown. */
  readonly leaderId: string;
  /** Address for clients; '' if unknown. */
  readonly leaderAddr: string;
  /** Address that the leader announces; '' and 0 if unknown. */
  readonly master: { readonly host: string; readonly port: number };
  /** Time since the leader's last message. */
  readonly leaderSilentMs: number;
  /** Time for which this node has followed its leader, or has had none; undefined if it never knew one. */
  readonly linkAgeMs: number | undefined;
  /** False for a learner, and for a member that is rejoining. */
  readonly votes: boolean;
  readonly term: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly lastIndex: number;
  /** Offset of `lastIndex` in the stream for stock replicas. */
  readonly offset: number;
  /** First entry that the log still has, and the log's size on disk. */
  readonly log: { readonly firstIndex: number; readonly bytes: number };
  readonly voters: number;
  readonly learners: number;
  readonly changing: boolean;
  /** The log's version. It rises to this build's once the members in `waitsFor` run such a build too. */
  readonly machineVersion: number;
  readonly waitsFor: readonly string[];
  /** Members whose machine-version-hold keeps the log below this build's version. */
  readonly heldBy: readonly string[];
  /** Members, snapshotters and shards that are connected by this node's previous cluster secret. */
  readonly previousSecretUsers: readonly string[];
  /** Members and snapshotters whose connections are not encrypted, although this node has a cluster secret. */
  readonly unencryptedPeers: readonly string[];
  readonly poison: PoisonState;
  /** Checkpoint at which this node's data have differed, until an operator clears that; else 0. */
  readonly divergedAt: number;
  /** Last checkpoint before that at which they matched a majority's; 0 if that is not known. */
  readonly divergedAfter: number;
  /** Names of the members with such a note, this one included. */
  readonly diverged: readonly string[];
  /** Names of those of them that a majority has outvoted. */
  readonly outvoted: readonly string[];
  readonly isOut: boolean;
  /** Command of the poison record before which this node has stopped, with user and size; '' if none. */
  readonly poisonCommand: string;
  readonly canServe: boolean;
  /** Reason why this node has no majority. */
  readonly waitingReason?: string | undefined;
  /** Lead of this node's clock over those of a majority; negative: behind. */
  readonly clockAheadMs: number;
  /** Other members; known to the leader only. */
  readonly replicas: readonly InfoReplica[];
  /** Members that lost their log or a part of it and have not rejoined yet. */
  readonly rejoining: readonly string[];
  /** Number of members that this node reaches, itself included. */
  readonly connected: number;
  /** Names of the witnesses. */
  readonly witnesses: readonly string[];
  readonly health: readonly MemberHealth[];
}

export interface InfoCommandStat {
  /** Such as "get" or "config|get". */
  readonly name: string;
  readonly calls: number;
  readonly usec: number;
  readonly rejected: number;
  readonly failed: number;
  readonly slow: Readonly<SlowCalls> | undefined;
  /** Limits in µs, each with the number of calls that took no longer. */
  readonly buckets: ReadonlyArray<readonly [us: number, calls: number]>;
}

export interface InfoDatabase {
  readonly number: number;
  readonly keys: number;
  readonly expires: number;
  readonly averageTtlMs: number;
  readonly sizes: Pick<KeySizes, 'binsOf' | 'datedHashes'>;
}

export interface InfoSource {
  readonly server: InfoServer;
  readonly clients: InfoClients;
  readonly memory: InfoMemory;
  readonly persistence: InfoPersistence;
  /** The engine thread comes first. */
  readonly threads: readonly InfoThread[];
  readonly stats: InfoStats;
  readonly cpu: InfoCpu;
  readonly raft: InfoRaft;
  /** Undefined unless the client asks on sentinel-port. */
  readonly sentinel?: WatchedMaster | undefined;
  readonly replicas: readonly StockReplica[];
  /** Error replies by their prefix. */
  readonly errors: ReadonlyMap<string, number>;
  readonly commands: readonly InfoCommandStat[];
  /** Includes empty databases. */
  readonly databases: readonly InfoDatabase[];
  readonly writes: readonly InfoWriteStep[];
  readonly features: readonly InfoPart[];
}

/** Step of a write on the leader (src/engine/write-timings.ts). */
export interface InfoWriteStep {
  readonly step: string;
  readonly entries: number;
  readonly meanUs: number;
  readonly p50Us: number;
  readonly p99Us: number;
  readonly share: number;
}

/** Gathers each group of figures when it is first read, so a source must be used at once. */
class NodeFigures implements InfoSource {
  readonly #host: ServerHost;
  readonly #mode: ServerMode;
  readonly sentinel: WatchedMaster | undefined;
  readonly features: readonly InfoPart[];
  #ownFacts: ProcessFacts | undefined;
  #ownCensus: ClientCensus | undefined;
  #server: InfoServer | undefined;
  #memory: InfoMemory | undefined;
  #stats: InfoStats | undefined;
  #raft: InfoRaft | undefined;
  #commands: readonly InfoCommandStat[] | undefined;
  #databases: readonly InfoDatabase[] | undefined;

  constructor(host: ServerHost, session: SessionApi | undefined) {
    this.#host = host;
    this.#mode = host.roles.modeOf(session);
    this.sentinel =
      session !== undefined && this.#mode === 'sentinel' ? host.topology.watchedMaster(session) : undefined;
    this.features = host.services.flatMap(({ info = [] }) => info);
  }

  get #facts(): ProcessFacts {
    return (this.#ownFacts ??= this.#host.options.process());
  }

  get #census(): ClientCensus {
    return (this.#ownCensus ??= censusOf(this.#host));
  }

  get server(): InfoServer {
    return (this.#server ??= serverOf(this.#host, this.#facts, this.#mode));
  }

  get clients(): InfoClients {
    return clientsOf(this.#host, this.#census);
  }

  get memory(): InfoMemory {
    return (this.#memory ??= memoryOf(this.#host, this.#facts, this.#census));
  }

  get persistence(): InfoPersistence {
    const host = this.#host;
    return {
      loading: isLoading(host),
      logWritable: host.engine.logFailure === undefined,
      snapshots: host.snapshots.info(),
      log: logOf(host),
    };
  }

  get threads(): readonly InfoThread[] {
    return threadsOf(this.#host);
  }

  get stats(): InfoStats {
    return (this.#stats ??= statsOf(this.#host));
  }

  get cpu(): InfoCpu {
    return { systemSeconds: this.#facts.systemCpuSeconds, userSeconds: this.#facts.userCpuSeconds };
  }

  get raft(): InfoRaft {
    return (this.#raft ??= raftOf(this.#host));
  }

  get replicas(): readonly StockReplica[] {
    return this.#host.replicas.connected;
  }

  get errors(): ReadonlyMap<string, number> {
    return this.#host.stats.errorCodes;
  }

  get commands(): readonly InfoCommandStat[] {
    return (this.#commands ??= commandsOf(this.#host));
  }

  get databases(): readonly InfoDatabase[] {
    return (this.#databases ??= databasesOf(this.#host));
  }

  get writes(): readonly InfoWriteStep[] {
    return this.#host.engine.timings.figures();
  }
}

/** `session`: the client that asks; undefined for metrics. */
export const infoSource = (server: ServerHost, session?: SessionApi): InfoSource => new NodeFigures(server, session);

function serverOf(server: ServerHost, facts: ProcessFacts, mode: ServerMode): InfoServer {
  const { options, engine } = server;
  const { values } = options.config;
  return {
    mode,
    isMaster: server.roles.isMaster,
    modules: server.modules,
    clusterEnabled: server.topology.clusterEnabled,
    ioThreads: values['io-threads'],
    listeners: { bind: values.bind, port: values.port, tlsPort: values['tls-port'], unixPath: values.unixsocket },
    hasRedis8Forms: hasRedis8Forms(engine.machine.settings),
    holdfastVersion: options.version,
    os: facts.os,
    archBits: 64,
    processId: facts.pid,
    runId: options.runId,
    tcpPort: mode === 'sentinel' ? values['sentinel-port'] : clientPortOf(values),
    tls: options.tls?.(),
    wallMs: options.clock.wallMs(),
    uptimeMs: options.clock.wallMs() - server.startedAtMs,
    hz: values.hz,
    executable: facts.executable,
    configFile: options.config.file,
    zone: values['availability-zone'],
    nodeVersion: facts.nodeVersion,
    droppedLogLines: facts.droppedLogLines,
  };
}

function threadsOf({ options, stats }: ServerHost): InfoThread[] {
  const count = options.config.values['io-threads'];
  return Array.from({ length: count === 1 ? 1 : 1 + count }, (_, number) => ({
    ...stats.ofThread(number),
    clients: stats.clients.ofThread(number),
  }));
}

function logOf({ group, snapshots }: ServerHost): InfoPersistence['log'] {
  const { bytes, bytesMax, isFull, heldBy, heldAt, heldEntries, heldBytes } = group.log;
  // Consensus learns of a published snapshot when this node finds it in its object store.
  const isUnfound = heldBy === 0 && (snapshots.published?.index ?? 0) > heldAt;
  const waitsFor =
    heldBy > 0 ? `follower ${group.member(heldBy)?.name ?? heldBy}` : isUnfound ? 'object-store' : 'snapshot';
  return { bytes, bytesMax, isFull, waitsFor, entriesBehind: heldEntries, bytesBehind: heldBytes };
}

export function memoryOf(server: ServerHost, facts: ProcessFacts, census = censusOf(server)): InfoMemory {
  const { options, engine } = server;
  const { scripts, libraries } = engine.machine.scripting;
  const keyspace = engine.machine.bootstrapped ? engine.machine.keyspace : undefined;
  const usedBytes = (keyspace?.usedBytes ?? 0) + engine.derivedBytes - engine.vacantBytes;
  return {
    usedBytes,
    allocatedBytes: usedBytes - (keyspace === undefined ? 0 : keyspace.usedBytes - keyspace.residentBytes),
    peakBytes: Math.max(server.memoryPeak, usedBytes),
    peakAtMs: usedBytes > server.memoryPeak ? options.clock.wallMs() : server.memoryPeakAtMs,
    residentBytes: facts.rssBytes,
    reservedBytes: (keyspace?.reservedBytes ?? 0) + engine.derivedBytes + server.ceiling.room.derivedHoleBytes,
    startupBytes: 0,
    overheadBytes: engine.derivedBytes - engine.vacantBytes,
    lazyFreeing: keyspace?.lazyFreeing ?? { pending: 0, done: 0 },
    systemBytes: facts.systemBytes,
    maxMemoryBytes: options.config.maxmemory,
    policy: options.config.maxmemoryPolicy,
    ceilingBytes: server.ceiling.own.bytes,
    lowestCeiling: server.ceiling.lowest,
    usualCeilingBytes: server.ceiling.lowestUsualBytes,
    scriptCeilingBytes: engine.machine.settings['script-bytes-ceiling'],
    clientBytes: census.bytes,
    logBufferBytes: engine.unappliedBytes(),
    scriptBytes: scripts.bytes,
    libraryBytes: libraries.bytes,
    cachedScripts: scripts.size,
    functions: libraries.functionCount,
    libraries: libraries.size,
  };
}

function statsOf(server: ServerHost): InfoStats {
  const {
    engine,
    stats,
    local: { hits },
  } = server;
  const keyspace = engine.machine.bootstrapped ? engine.machine.keyspace : undefined;
  return {
    connectionsReceived: stats.connections,
    commandsProcessed: stats.commands,
    opsPerSecond: stats.commandRate.perSecond,
    inputBytes: stats.inputBytes,
    outputBytes: stats.outputBytes,
    inputKbps: stats.inputRate.perSecond / 1024,
    outputKbps: stats.outputRate.perSecond / 1024,
    rejectedConnections: stats.rejectedConnections,
    expiredFields: keyspace?.expiredFields ?? 0,
    expiredFieldsByLeader: keyspace?.expiredFieldsByLeader ?? 0,
    expiredKeys: keyspace?.expiredKeys ?? 0,
    evictedKeys: keyspace?.evictedKeys ?? 0,
    expiredKeysFound: server.expiry.foundKeys,
    evictedScripts: engine.machine.scripting.scripts.evicted,
    events: stats.events,
    tracksHotKeys: server.watching.hotKeys.isActive,
    evictedClients: stats.evictedClients,
    channels: server.pubsub.local.size('channel'),
    patterns: server.pubsub.local.size('pattern'),
    shardChannels: server.pubsub.local.size('shard'),
    tracking: server.tracking,
    keyspaceHits: hits.hits,
    keyspaceMisses: hits.misses,
    errorReplies: stats.errors,
    readsProcessed: stats.reads,
    writesProcessed: stats.writes,
    engineStallMsMax: server.stalls?.engine.stallMsMax ?? 0,
    consensusStallMsMax: server.stalls?.consensus.stallMsMax ?? 0,
  };
}

function raftOf({ availability, digests, divergence, engine, group, roles, services }: ServerHost): InfoRaft {
  const raft = group.status();
  const { note } = divergence;
  const own = note === undefined ? [] : [{ name: raft.nodeName, wasOutvoted: note.isOutvoted === true }];
  const diverged = [...own, ...digests.diverged];
  return {
    nodeId: raft.nodeName,
    clusterId: raft.clusterId,
    state: raft.role,
    leaderId: raft.leaderName,
    leaderAddr: raft.leaderAddr,
    master: masterOf(raft),
    leaderSilentMs: group.leaderSilentMs,
    linkAgeMs: roles.linkAgeMs,
    votes: raft.members.some(({ name, role, rejoining }) => name === raft.nodeName && role === 'voter' && !rejoining),
    term: raft.term,
    commitIndex: raft.commitIndex,
    appliedIndex: raft.appliedIndex,
    lastIndex: raft.lastIndex,
    offset: raft.offset,
    log: group.log,
    voters: raft.members.filter((member) => member.role === 'voter').length,
    learners: raft.members.filter((member) => member.role === 'learner').length,
    changing: raft.changing,
    poison: group.poison,
    poisonCommand: poisonCommand(group.poison, engine.machine.users),
    divergedAt: note?.index ?? 0,
    divergedAfter: note?.agreedIndex ?? 0,
    diverged: diverged.map(({ name }) => name),
    outvoted: diverged.filter(({ wasOutvoted }) => wasOutvoted).map(({ name }) => name),
    isOut: engine.isOut,
    canServe: availability.canServe,
    waitingReason:
      whyStranded({ services }) ??
      divergence.whyOut ??
      group.waitingReason ??
      engine.whyUnraised ??
      (engine.snapshotInstall.waitsForStore ? STORE_AWAY : undefined),
    clockAheadMs: engine.logClock.aheadMs,
    machineVersion: engine.machine.version,
    waitsFor: engine.logVersion.waitsFor().map(({ name }) => name),
    heldBy: engine.logVersion.heldBy,
    previousSecretUsers: [
      ...new Set([...group.previousSecretUsers, ...services.flatMap((one) => one.previousSecretUsers?.() ?? [])]),
    ],
    unencryptedPeers: group.unencryptedPeers,
    replicas: raft.members
      .filter((member) => member.name !== raft.nodeName && member.hasData)
      .map((m) => ({
        ...m.shown,
        connected: m.connected && m.isOut !== true,
        rejoining: m.rejoining,
        matchIndex: m.matchIndex,
        lagMs: m.lagMs,
      })),
    connected: raft.members.filter((m) => m.connected || m.name === raft.nodeName).length,
    health: group.health,
    witnesses: raft.members.filter((m) => !m.hasData).map((m) => m.name),
    rejoining: raft.members.filter((m) => m.rejoining).map((m) => m.name),
  };
}

function poisonCommand({ command }: PoisonState, users: Users): string {
  return command === undefined ? '' : `${command.command} of ${users.nameOf(command.user)}, ${command.bytes} bytes`;
}

function commandsOf({ stats, table }: ServerHost): InfoCommandStat[] {
  return Array.from(stats.byCommand, ([spec, { calls, usec, rejected, failed, slow, histogram }]) => ({
    name: table.fullName(spec),
    calls,
    usec,
    rejected,
    failed,
    slow,
    buckets: histogram?.buckets(calls) ?? [],
  }));
}

function databasesOf({ engine }: ServerHost): InfoDatabase[] {
  const { machine, logClock } = engine;
  if (!machine.bootstrapped) return [];
  const now = logClock.nowMs();
  const list: InfoDatabase[] = [];
  for (let number = 0; number < machine.keyspace.databases; number++) {
    const db = machine.keyspace.database(number);
    // A sample suffices: INFO must not walk a million keys.
    let ttlSum = 0;
    const sample = Math.min(db.volatileSize, 100);
    for (let i = 0; i < sample; i++) ttlSum += Math.max(0, machine.keyspace.expiryMs(db.volatileAt(i)) - now);
    list.push({
      number,
      keys: db.size,
      expires: db.volatileSize,
      averageTtlMs: sample === 0 ? 0 : Math.round(ttlSum / sample),
      sizes: db.sizes,
    });
  }
  return list;
}

/**
 * Returns whether reads are answered with LOADING. Libraries such as ioredis keep their commands back meanwhile. A node
 * without a majority answers CLUSTERDOWN instead, and may have nothing to load.
 */
function isLoading({ engine, group, table }: ServerHost): boolean {
  if (group.poison.isStopped || engine.isOut || (engine.loading && group.waitingReason === undefined)) return true;
  return engine.machine.role.refusalOf(table.lookupName('get')!)?.startsWith('LOADING ') === true;
}
