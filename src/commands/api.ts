// Interfaces to the connection and the node, for session and read commands, never for write handlers. Declared here
// because commands may not import src/server, which implements them.
import type { Alert } from '../base/alert.ts';
import type { Health } from '../base/health.ts';
import type { MemberChange } from '../base/interfaces/link.ts';
import type { AdminScope } from '../base/replicated-settings.ts';
import type { LogPlace } from '../base/log-place.ts';
import type { Placement } from '../base/placement.ts';
import type { Registry } from '../base/registry.ts';
import type { Args } from '../resp/args.ts';
import type { Reply } from '../resp/reply.ts';
import type { AccountApi } from './acl/api.ts';
import type { RoleApi, TopologyApi } from './cluster/topology.ts';
import type { CommandDeclaration } from './declaration.ts';
import type { PublishedRecord } from './holdfast/publishing.ts';
import type { Migration } from './keys/migration.ts';
import type { PauseMode } from './pause/cluster-pause.ts';
import type { MemoryFigures } from './server/memory-figures.ts';
import type { ReplicaApi } from './server/replica-api.ts';
import type {
  CommandHistogram,
  CommandLogApi,
  CommandLogType,
  HotKeysApi,
  LatencyApi,
  SlotUsageApi,
} from './server/watching.ts';
import type { CommandTable } from './table.ts';

export type ReadConsistency =
  | { readonly kind: 'linearizable' }
  | { readonly kind: 'bounded'; readonly stalenessMs: number }
  | { readonly kind: 'causal'; readonly index: number }
  | { readonly kind: 'eventual' };

/** Set by CLIENT SETINFO; '' if not given. */
export interface ClientLibrary {
  name: string;
  version: string;
}

export type ReplyMode = 'on' | 'off' | 'skip-next' | 'skip';

export interface ClientInfo {
  readonly id: number;
  readonly addr: string;
  readonly laddr: string;
  readonly fd: number;
  readonly name: string;
  readonly ageSeconds: number;
  readonly idleSeconds: number;
  /** Flag letters as in CLIENT LIST. */
  readonly flags: string;
  readonly db: number;
  readonly multi: number;
  readonly watch: number;
  readonly queryBufferBytes: number;
  readonly queryBufferFreeBytes: number;
  readonly argvBytes: number;
  readonly multiBytes: number;
  readonly outputBufferBytes: number;
  readonly outputListLength: number;
  readonly outputListBytes: number;
  readonly totalBytes: number;
  readonly lastCommand: string;
  readonly user: string;
  readonly library: Readonly<ClientLibrary>;
  readonly capabilities: string;
  readonly protocol: 2 | 3;
  readonly type: 'normal' | 'master' | 'replica' | 'pubsub';
  readonly channels: number;
  readonly patterns: number;
  readonly shardChannels: number;
  /** 0: the engine thread owns the socket. */
  readonly ioThread: number;
  readonly traffic: Readonly<ClientTraffic>;
  /** Commands that have ended, without the calls of scripts. */
  readonly commandsDone: number;
  /** Connection that gets its invalidation messages. 0: this one; -1: tracking is off. */
  readonly redirect: number;
}

/** Counters of a connection since it began. */
export interface ClientTraffic {
  inputBytes: number;
  outputBytes: number;
  reads: number;
  /** Accepted commands, and the pipelines in which they were dispatched. */
  commands: number;
  pipelines: number;
}

export const ENDPOINT_TYPES = ['internal-ip', 'internal-fqdn', 'external-ip', 'external-fqdn', 'none'] as const;

/** Set by CLIENT MAINT_NOTIFICATIONS ON. */
export interface MaintenanceWish {
  /** Kind of address by which the client reached this node; none: it wants no other address. */
  readonly endpointType: (typeof ENDPOINT_TYPES)[number];
  /** Database that was selected at the time. */
  readonly db: number;
}

export interface SessionApi {
  /** Number of the session on this node and in records. Clients never see it. */
  readonly id: number;
  /** Answer to CLIENT ID, unique in the cluster. */
  readonly clientId: number;
  readonly info: ClientInfo;
  authenticated: boolean;
  /** The client is a node of another cluster, and has proved the cluster-secret. */
  readonly isLink: boolean;
  name: string;
  db: number;
  /** Also changes the reply that is being written: HELLO answers in the new version. */
  protocol: 2 | 3;
  noEvict: boolean;
  noTouch: boolean;
  readonly library: ClientLibrary;
  /** Letters of what CLIENT CAPA has announced. */
  capabilities: string;
  maintenance: MaintenanceWish | undefined;
  readConsistency: ReadConsistency;
  /** Set by READONLY, which also makes readConsistency eventual. */
  readonly: boolean;
  replyMode: ReplyMode;
  readonly inMulti: boolean;
  /** HOLDFAST ATOMIC EXEC has ended this session's last transaction. */
  readonly wasAtomic: boolean;
  /** EXEC runs this session's queue: commands must reply at once and can't defer. */
  readonly inExec: boolean;
  /** Reply that the client gets even with CLIENT REPLY OFF. Not available inside EXEC. */
  readonly unsilencedReply: Reply;
  /**
   * Runs `start` for a command that replies later. The session's next commands wait for `finish`, which `start` may
   * call itself.
   */
  defer(start: (finish: () => void) => void): void;
  /** Writer for a deferred reply, for use before `finish`. Discards everything if the session is closed. */
  readonly deferredReply: Reply;
  beginMulti(): void;
  /** Forgets the queue and the watched keys. */
  discardMulti(): void;
  /** Runs the queue. The reply comes once it is applied or, if it only reads, may be read. */
  exec(): void;
  /** Returns a function that takes back what the running EXEC does to the session from now on (src/commands/undo.ts). */
  saveForExec(): () => void;
  /** Returns what the other nodes have answered, just before the running EXEC, to one of its PUBSUB commands. */
  countedByOthers(wanted: SubscriptionQuery): CountsOrError | undefined;
  /** Watches the running command's keys, from argument `first` on, and replies. */
  watch(first: number): void;
  unwatch(): void;
  /** Resets monitor, tracking, reply mode, database, name, protocol and login. */
  reset(): void;
  /** Sends all replies first. */
  closeAfterReply(): void;
  /** Log index of its last write or of the newest state that it has read: HOLDFAST INDEX. */
  readonly lastIndex: number;
}

export interface TrackingChoice {
  /** Connection that gets the invalidation messages; 0: this one. */
  readonly redirect: number;
  /** Tracks all keys with these prefixes, not those that the connection has read. */
  readonly isBroadcast: boolean;
  readonly prefixes: readonly string[];
  readonly isOptIn: boolean;
  readonly isOptOut: boolean;
  /** Leaves out the connection's own changes. */
  readonly isNoLoop: boolean;
}

export interface Tracked extends TrackingChoice {
  /** CLIENT CACHING was sent for the next command. */
  readonly caches: boolean;
  /** The connection of `redirect` is gone. */
  readonly isBroken: boolean;
}

export interface TrackingApi<S = SessionApi> {
  /** Undefined while tracking is off. */
  of(session: S): Tracked | undefined;
  start(session: S, choice: TrackingChoice): void;
  stop(session: S): void;
  choose(session: S, caches: boolean): void;
}

/** shard: made by SSUBSCRIBE. */
export type SubscriptionKind = 'channel' | 'pattern' | 'shard';

export interface WatchApi {
  readonly logs: Readonly<Record<CommandLogType, CommandLogApi>>;
  readonly hotKeys: HotKeysApi;
  readonly slotUsage: SlotUsageApi;
  readonly latency: LatencyApi;
  /** Returns those of these commands and their subcommands, or of all called. */
  histograms(names?: readonly string[]): readonly CommandHistogram[];
  /** Sends the connection every command that this node's clients run. */
  monitor(session: SessionApi): void;
  /**
   * Starts to time a command that stalls its connection; the returned function ends this. The time counts as the
   * command's own.
   */
  holdsUp(running: {
    readonly args: Args;
    readonly command: CommandDeclaration | undefined;
    readonly session: SessionApi;
  }): () => void;
}

/** Publish and subscribe. Names are latin1, to hold any bytes. */
export interface PubSubApi {
  /** Returns the connection's number of subscriptions: channels and patterns together, or shard channels. */
  subscribe(session: SessionApi, kind: SubscriptionKind, name: string): number;
  unsubscribe(session: SessionApi, kind: SubscriptionKind, name: string): number;
  /** Returns them oldest first. */
  subscriptions(session: SessionApi, kind: SubscriptionKind): readonly string[];
  isSubscribed(session: SessionApi): boolean;
  /** Publishes on all nodes. Replies with the number of their subscribers, which may take a while. */
  publishAndReply(
    session: SessionApi,
    reply: Reply,
    kind: PublicationKind,
    channel: Uint8Array,
    message: Uint8Array,
  ): void;
  /** Returns this node's number of subscribers for each name. */
  count(wanted: SubscriptionQuery): SubscriptionCounts;
  /** Asks all other members that are connected. */
  countOthers(wanted: SubscriptionQuery, done: (counts: CountsOrError) => void): void;
}

export type SubscriptionCounts = ReadonlyMap<string, number>;

/** Other members' counts, or the error reply that names those which did not answer. */
export type CountsOrError = SubscriptionCounts | string;

export type PublicationKind = 'channel' | 'shard';

export interface SubscriptionQuery {
  readonly kind: SubscriptionKind;
  readonly names?: readonly string[];
  readonly glob?: string;
}

/** Condition of CLIENT LIST or KILL, named as its option. A negated one is the option with NOT- before it. */
export type ClientCondition = { readonly isNegated: boolean } & (
  | { readonly name: 'ID'; readonly value: readonly number[] }
  | { readonly name: 'DB' | 'MAXAGE' | 'IDLE'; readonly value: number }
  | {
      readonly name: 'TYPE' | 'USER' | 'ADDR' | 'LADDR' | 'IP' | 'NAME' | 'LIB-NAME' | 'LIB-VER' | 'FLAGS' | 'CAPA';
      readonly value: string;
    }
);

/** A client must meet all conditions. */
export type ClientFilter = readonly ClientCondition[];

/** Line of CLIENT LIST, without its line feed. */
export interface ClientLine {
  readonly id: number;
  readonly text: string;
}

/** Writes a command's reply once its result is known, which may be after the handler has returned. */
export type LateReply<Result> = (reply: Reply, result: Result) => void;

export interface RaftStatus {
  readonly nodeName: string;
  readonly clusterId: string;
  readonly role: 'follower' | 'precandidate' | 'candidate' | 'leader';
  readonly leaderName: string;
  /** Client address of the leader, host:port; '' if unknown. */
  readonly leaderAddr: string;
  readonly term: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly lastIndex: number;
  /** Newest committed index that is known to be on this node's own disk. */
  readonly syncedIndex: number;
  /** Replication offset of `lastIndex`. The two differ once stock replicas have replicated from this node. */
  readonly offset: number;
  readonly changing: boolean;
  readonly members: readonly RaftMemberStatus[];
}

/** leaving: votes until the change that is under way ends. */
export type MemberRole = 'voter' | 'learner' | 'leaving';

export interface GroupMember extends Omit<RaftMemberStatus, 'shown'> {
  /** Raft id. */
  readonly id: number;
  readonly peerPort: number;
  /** Incarnation of its data directory; '' if this node has never been connected to it. */
  readonly incarnation: string;
}

export interface RaftMemberStatus {
  readonly name: string;
  readonly host: string;
  readonly clientPort: number;
  /** Address in ROLE and INFO replication, which the member may have announced. */
  readonly shown: { readonly host: string; readonly port: number };
  readonly role: MemberRole;
  /** Highest log index known to be on this member's disk; -1 if unknown: only the leader knows it. */
  readonly matchIndex: number;
  /** Has lost log entries, and counts towards no majority until it is taken in again. */
  readonly rejoining: boolean;
  readonly connected: boolean;
  /** True if the member has dropped out, since its data may differ: no client may be sent there. */
  readonly isOut?: boolean;
  readonly lagMs: number;
  /** False for a witness: no client may be sent there. */
  readonly hasData: boolean;
  /** Undefined if the member is not connected, or its release reports none. */
  readonly health?: Health | undefined;
  /** Undefined if the member has reported neither a priority nor a zone. */
  readonly placement?: Placement | undefined;
}

export interface SnapshotApi {
  readonly published: PublishedRecord | undefined;
  /** Time of the newest published snapshot, or of this node's start if there is none. */
  readonly lastSaveMs: number;
  /** Progress of the snapshotter. */
  readonly facts: ReadonlyArray<readonly [string, string | number]>;
  /**
   * Asks for a snapshot of all that is applied here. Returns an error text if one is under way or there is no
   * snapshotter.
   */
  request(): string | undefined;
  /** Calls back once a snapshot with all that the session asked for is published, or with an error text. */
  whenPublished(session: number, done: (error: string | undefined) => void): void;
  /** Takes the snapshotter's report and returns the requests to it, both JSON; undefined if the report is malformed. */
  report(json: string, session: number): string | undefined;
}

/**
 * Clients of all members. Each method calls `write` once: with `reply`, or later with another writer. A result that is
 * a text is an error.
 */
export interface ClientsApi {
  /** Returns undefined for a client of another node, or of an earlier boot. */
  byId(clientId: number): SessionApi | undefined;
  /** Leaves out the members that do not answer. */
  list(
    session: SessionApi,
    reply: Reply,
    filter: ClientFilter,
    hasRedis8Forms: boolean,
    write: LateReply<readonly ClientLine[]>,
  ): void;
  /** The result is the number of clients closed. The session itself is closed after its reply. */
  kill(session: SessionApi, reply: Reply, filter: ClientFilter, write: LateReply<number | string>): void;
  /** The result is 1 if the client was blocked, and otherwise 0. */
  unblock(session: SessionApi, reply: Reply, id: number, withError: boolean, write: LateReply<number | string>): void;
}

export interface PauseRequest {
  readonly mode: PauseMode;
  readonly durationMs: number;
  /** Concerns only this node's clients, whatever `admin-scope` is. */
  readonly isOfNode: boolean;
}

/** CLIENT PAUSE and CLIENT UNPAUSE. Both methods reply, perhaps later. */
export interface PauseApi {
  begin(session: SessionApi, reply: Reply, request: PauseRequest): void;
  /** Ends this node's own pause, and that of all members. */
  end(session: SessionApi, reply: Reply): void;
}

export interface AccessApi {
  /**
   * Returns the least idle seconds or, under LFU, the greatest frequency that the other members gave for a key (latin1)
   * of the session's running command. Undefined: none gave any.
   */
  ofOthers(session: SessionApi, db: number, key: string): number | undefined;
}

/** Raft group of this node. A callback with an `error` gets an error text, or undefined on success. */
export interface GroupApi {
  status(): RaftStatus;
  members(done: (members: readonly GroupMember[]) => void): void;
  /**
   * Waits until `replicas` other members have this session's writes on disk, or until the timeout (0: none). Calls back
   * with their number. With `needsOwnDisk` it also waits for this node's disk.
   */
  wait(
    session: SessionApi,
    replicas: number,
    timeoutMs: number,
    done: (count: number) => void,
    needsOwnDisk?: boolean,
  ): void;
  /** Hands leadership to `target`, by default to the member with the longest log. Calls back once another one leads. */
  transfer(target: string | undefined, done: (error: string | undefined) => void): void;
  /** Calls back once the change is committed. */
  change(change: MemberChange, done: (error: string | undefined) => void): void;
  /** Has a record refused that ends every node that applies it. Calls back once the refusal is in the log. */
  refuse(at: LogPlace, done: (error: string | undefined) => void): void;
  /** Raises the machine version in spite of machine-version-hold. Calls back once that is committed. */
  finishUpgrade(done: (error: string | undefined) => void): void;
}

export interface AlertsApi {
  /** Calls back with the alerts of the whole cluster, the critical ones first. Waits about a second at most. */
  gather(done: (alerts: readonly Alert[]) => void): void;
}

/** Orders of an operator to a member whose data have differed from the others'. Each returns its error, if any. */
export interface DivergenceApi {
  /** Has a member that has dropped out give up its data, and take those of the members that serve. */
  rejoin(): string | undefined;
  /** Ends the warnings about a divergence that is over. */
  clear(): string | undefined;
}

export interface ConfigApi {
  /** Scope in force: `node` in cluster mode, and until the log has the setting. */
  readonly adminScope: AdminScope;
  /** Value of `availability-zone`. */
  readonly zone: string;
  get(patterns: readonly string[], hasAllRights?: boolean): ReadonlyArray<readonly [string, string]>;
  /**
   * Checks all pairs, then applies the local ones and has the replicated ones logged. Calls back once all are in force,
   * or with an error text.
   */
  set(pairs: ReadonlyArray<readonly [string, string]>, done: (error: string | undefined) => void): void;
  /** Returns an error text for a faulty CONFIG SET, without doing any of it. */
  errorOf(pairs: ReadonlyArray<readonly [string, string]>): string | undefined;
  /** Returns an error text, or undefined once the file is written. */
  rewrite(): string | undefined;
  resetStats(): void;
}

export interface ShutdownApi {
  /** Hands over leadership, sends the clients' replies and stops. */
  request(aborted: () => void): void;
  /** Cancels pending requests and calls their `aborted`. Returns whether there was one. */
  abort(): boolean;
}

export interface DebugApi {
  setActiveExpire(enabled: boolean): void;
  /** Stops or resumes the node's periodic tasks. */
  pauseCron(isPaused: boolean): void;
  /** Writes and reads every value as in a snapshot. Returns what is wrong with the first that changes. */
  valuesError(): string | undefined;
}

export interface ModuleName {
  readonly name: string;
  /** 10,000 times the major version, plus 100 times the minor one. */
  readonly version: number;
}

export interface ServerApi {
  readonly version: string;
  readonly runId: string;
  readonly startedAtMs: number;
  readonly table: CommandTable;
  readonly modules: readonly ModuleName[];
  /** Objects that features offer to their own commands. */
  readonly apis: Registry<object>;
  readonly access: AccessApi;
  readonly accounts: AccountApi<SessionApi>;
  readonly alerts: AlertsApi;
  readonly clients: ClientsApi;
  readonly config: ConfigApi;
  readonly readMemory: { readonly hasFree: (bytes: number) => boolean };
  readonly debug: DebugApi;
  readonly group: GroupApi;
  readonly divergence: DivergenceApi;
  readonly pause: PauseApi;
  readonly pubsub: PubSubApi;
  readonly replicas: ReplicaApi<SessionApi>;
  readonly roles: RoleApi;
  readonly shutdown: ShutdownApi;
  readonly snapshots: SnapshotApi;
  readonly topology: TopologyApi;
  readonly tracking: TrackingApi;
  readonly watching: WatchApi;
  /** Reports a message that a client of this node publishes on a channel. */
  published(channel: Uint8Array, message: Uint8Array): void;
  wallMs(): number;
  monotonicMs(): number;
  after(delayMs: number, callback: () => void): void;
  /** Calls back with OK, NOKEY or an error text. */
  migrate(migration: Migration, done: (text: string) => void): void;
  /**
   * Returns the text for this session, or for another node where there is none. Sections: names, 'default', 'all' or
   * 'everything'.
   */
  info(session: SessionApi | undefined, sections: readonly string[]): string;
  memoryFigures(): MemoryFigures;
}
