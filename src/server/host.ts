// Interfaces through which the server's parts and features see it. server.ts implements them, and no part imports that.
import type { BackupPolicy, BackupProtection } from '../base/backup-policy.ts';
import type { MemberAddress } from '../base/configuration.ts';
import type { Endpoint } from '../base/endpoint.ts';
import type { ClientSocket } from '../base/interfaces/client-listener.ts';
import type { Clock } from '../base/interfaces/clock.ts';
import type { Entropy } from '../base/interfaces/entropy.ts';
import type { MemberState, PoisonState, LogState } from '../base/interfaces/link.ts';
import type { Logger } from '../base/interfaces/logger.ts';
import type { OpenSpill } from '../base/interfaces/spill-file.ts';
import type { NodeStalls } from '../base/interfaces/stall-meter.ts';
import type { TokenVerifier } from '../base/interfaces/tokens.ts';
import type { AccountApi, Denied, Where } from '../commands/acl/api.ts';
import type { Audit } from '../commands/acl/audited.ts';
import type { Scope, User } from '../commands/acl/user.ts';
import type {
  ClientLine,
  ClientsApi,
  DivergenceApi,
  GroupApi,
  GroupMember,
  PauseApi,
  ServerApi,
  SessionApi,
  WatchApi,
} from '../commands/api.ts';
import type { RoleApi, TopologyApi, WatchedMaster } from '../commands/cluster/topology.ts';
import type { ApplyListener, CommandContext, LocalWait } from '../commands/context.ts';
import type { CommandDeclaration } from '../commands/declaration.ts';
import type { Migration } from '../commands/keys/migration.ts';
import type { KeptPop } from '../commands/pops/saved.ts';
import type { ReplicaApi, StockReplica } from '../commands/server/replica-api.ts';
import type { CommandSpec, Wrapper } from '../commands/spec.ts';
import type { CommandTable } from '../commands/table.ts';
import type { Engine } from '../engine/engine.ts';
import type { Origin } from '../engine/machine/record-codec.ts';
import type { Watch } from '../engine/machine/watch-table.ts';
import type { Owner } from '../engine/previous-process.ts';
import type { Args } from '../resp/args.ts';
import type { RequestDecoder } from '../resp/decoder.ts';
import type { ReplyPool } from '../resp/reply-pool.ts';
import type { Reply } from '../resp/reply.ts';
import type { Keyspace } from '../store/keyspace/keyspace.ts';
import type { DivergenceNote, DivergenceStore } from './agreement/divergence-note.ts';
import type { Announced, Audience } from './announced.ts';
import type { OtherClusters, SlotShare } from './cluster-report.ts';
import type { Config } from './config/config.ts';
import type { EffectStream } from './effects/effect-stream.ts';
import type { Expiry } from './expiry.ts';
import type { MemberHealth } from './info/member-health.ts';
import type { ProcessFacts, TlsFacts } from './info/process-facts.ts';
import type { CommandStat, Stats } from './info/stats.ts';
import type { Usage } from './info/usage.ts';
import type { Dial } from './links/connection.ts';
import type { Outcome, PeerQuestions } from './peer-questions.ts';
import type { Deliveries } from './pops/deliveries.ts';
import type { PubSub } from './pubsub/pubsub.ts';
import type { Tracking } from './pubsub/tracking.ts';
import type { OpenReplayer } from './replayer.ts';
import type { ReplicaStream } from './replicas/stream.ts';
import type { ProcessMemory } from './resident-memory.ts';
import type { ActiveList, ApplyObserver, CommandCheck, ExecPreparer, OtherProtocol, Service } from './service.ts';
import type { ConnectionBudget } from './sessions/connection-budget.ts';
import type { ReplyForecasts } from './sessions/reply-forecast.ts';
import type { Blocked, SessionView } from './sessions/session-view.ts';
import type { QueuedCommands } from './sessions/transaction.ts';
import type { Snapshots } from './snapshots.ts';

/** Starts a feature's work on a node, before any entry is applied. */
export type StartService = (server: ServerHost) => Service;

export interface CatchUpWait {
  readonly session: Pick<SessionView, 'progressed'>;
  readonly deadlineMs: number;
}

export interface CatchUpsApi {
  /** Returns undefined if the command may run now. Otherwise the session is resumed when the wait has ended. */
  begin(session: CatchUpWait['session']): CatchUpWait | undefined;
  isUnderWay(wait: CatchUpWait): boolean;
  /** Runs `work` for a member's question once this node has caught up and has sent its replies, or has given up. */
  run(work: () => void): void;
}

export interface WatchTurnsApi {
  /** Notes that an EXEC is answered nil because of this watch. */
  lost(watch: Watch): void;
  /** Notes that a transaction with this watch has run. */
  won(watch: Watch): void;
  /** Notes that a watch is no longer `unchanged`. It may be called inside apply. */
  ended(session: SessionView, watch: Watch): void;
}

export interface ServerOptions {
  readonly config: Config;
  readonly table: CommandTable;
  readonly services: readonly StartService[];
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly logger: Logger;
  readonly nodeId: number;
  readonly clusterId: string;
  /** Members at the start; consensus reports changes. */
  readonly members: readonly MemberAddress[];
  readonly runId: string;
  readonly version: string;
  readonly process: () => ProcessFacts;
  /**
   * Returns the share of this thread's busy time since the last call in which it had a processor. Without it all busy
   * time counts as processor time.
   */
  readonly processorShare?: () => number;
  /** Processor time that this thread has taken to start, before it loads any data. */
  readonly startMs?: number;
  /** Memory for this process; connections get a share of it. */
  readonly machineBytes?: number;
  /** Bytes of writes under way above which writers take turns, for the simulation, whose writes are few and small. */
  readonly writeWindowBytes?: number | undefined;
  /** Returns the memory limit of the process's control group; 0: none. */
  readonly groupMemoryBytes?: () => number;
  /** Runs a full garbage collection, which alone gives a WebAssembly memory back. */
  readonly collectGarbage?: () => void;
  /** Without it, connections borrow memory by the formula alone. */
  readonly processMemory?: ProcessMemory;
  /** Limit of V8's heap, on which scripts allocate. Without it this node asks for no ceiling for scripts. */
  readonly heapBytes?: number;
  /** A snapshotter runs beside this node, or may do so later. */
  readonly hasSnapshotter?: boolean;
  /** Text that is the same for the same keys of the backup. Absent if this node has none. */
  readonly keyFingerprint?: string | undefined;
  /** Settings that the restore which began this cluster has kept from after its moment. */
  readonly protection?: BackupProtection | undefined;
  readonly tls?: (() => TlsFacts) | undefined;
  /** Returns whether this node's certificate is valid for the name or address. */
  readonly certifies?: (host: string) => boolean;
  /** Resolves a host name to its IP addresses. */
  readonly lookUp?: (host: string) => Promise<readonly string[]>;
  readonly audit?: Audit;
  readonly tokens?: TokenVerifier;
  /**
   * Random password of the default user that holds only at this process. MIGRATE needs it, and the snapshotter of a
   * node without a cluster-secret: a node does not learn the password that was set through another one.
   */
  readonly processPassword?: string;
  /** Runs MIGRATE and passes on its reply. A simulated node reaches no other servers. */
  readonly migrate?: (migration: Migration, done: (text: string) => void) => void;
  /** Connects to a node of another cluster. */
  readonly dial?: Dial | undefined;
  /** Returns the memory that this machine has free. Without it there is no limit. */
  readonly spareBytes?: () => number;
  /** Opens a file for the old blocks of a large value that is being copied. Without it they wait in memory. */
  readonly openSpill?: OpenSpill;
  /** Undefined if this node cannot replay the log. */
  readonly openReplayer?: OpenReplayer | undefined;
  /** Without it a divergence is forgotten at a restart, and the data that differ are not saved. */
  readonly divergence?: DivergenceStore;
  /** True if this node's log was empty at its start. */
  readonly startsEmpty?: boolean;
  /** A client asks for a clean stop. */
  readonly onShutdown: () => void;
  /** The cluster has more members than its size, and will remove this one; or that no longer holds. */
  readonly onSurplus?: (isSurplus: boolean) => void;
  /** The TCP ports for clients should open or close, under close-when-unavailable. They are open at first. */
  readonly onPorts?: (areOpen: boolean) => void;
  /** Consensus has stopped: on request if the reason is empty, else because this member was removed. */
  readonly onStopped: (reason: string) => void;
}

/** Runs commands that bypass the log. */
export interface LocalRunner {
  readonly runningArgs: Args;
  readonly runningSession: SessionView | undefined;
  readonly hits: { readonly hits: number; readonly misses: number };
  preparer: ExecPreparer | undefined;
  resetHits(): void;
  runRead(session: SessionView, spec: CommandSpec, args: Args, reply: Reply, timeMs: number, db: number): boolean;
  /** Runs a write as a read. Returns false, without a reply, if it needs the log. */
  runTry(session: SessionView, spec: CommandSpec, args: Args, reply: Reply, timeMs: number): boolean;
  runSession(session: SessionView, spec: CommandSpec, args: Args, reply: Reply): void;
  /** Runs a plain PUBLISH after the replies before it. The commands behind it go on meanwhile. */
  runInTurn(session: SessionView, spec: CommandSpec, bytes: Uint8Array, silent: boolean): void;
  /** Shows a waiting read the present state. Returns the result of `tryRead`. */
  retryRead(session: SessionView, reply: Reply, db: number, tryRead: (context: CommandContext) => boolean): boolean;
  runReadOnlyExec(session: SessionView, queued: QueuedCommands, reply: Reply, timeMs: number, db: number): boolean;
  meetsExpired(names: ReadonlyArray<{ readonly db: number; readonly key: Uint8Array }>, timeMs: number): boolean;
  prepareRetry(done: (error: string | undefined) => void): void;
}

/** Statistics for operators about the commands that run. */
export interface CommandWatcher extends WatchApi {
  /** Shortest duration worth reporting; Infinity: none is. */
  readonly leastMs: number;
  /** Shortest reply worth reporting; Infinity: none is. */
  readonly leastReplyBytes: number;
  readonly usage: Usage;
  readonly monitors: {
    readonly size: number;
    has(session: SessionView): boolean;
    remove(session: SessionView): void;
    /** Shows a session command that has run. */
    feedInTurn(session: SessionView, command: CommandDeclaration, args: Args): void;
    /** Shows a command at once. */
    feed(session: SessionView, command: CommandDeclaration, args: Args, db: number): void;
    /** Position for `takeBack`. */
    readonly position: number;
    takeBack(position: number): void;
  };
  /** Returns whether to time the next command. */
  times(stat: CommandStat, args: Args): boolean;
  /** Reports a command that was to be timed, was slow or has a long reply. `elapsedMs` is negative if not timed. */
  took(context: CommandContext, elapsedMs: number, replyBytes: number): void;
  /** Called before and after a command is applied. */
  starts(context: CommandContext): void;
  ran(context: CommandContext): void;
  /** Reads the directives again. */
  configured(): void;
}

/** Server, as its parts see it. Each part picks the members that it needs. */
export interface ServerHost extends ServerApi {
  readonly options: ServerOptions;
  readonly stats: Stats;
  readonly log: Logger;
  readonly replyPool: ReplyPool;
  readonly engine: Engine;
  readonly keyspace: Keyspace;
  readonly expiry: Expiry;
  readonly access: ServerApi['access'] & { stalls(session: SessionView, spec: CommandSpec, args: Args): boolean };
  readonly accounts: AccountApi<SessionApi> & {
    /** True while it is unknown whether the user default needs a password, although this node has data. */
    readonly awaitsPassword: boolean;
    refusedPassword(session: SessionApi, username: string, command: string): void;
    /** Returns whether a login must wait until this node knows the current users. */
    stalls(session: SessionView, args: Args): boolean;
    /** Returns whether the session's command waits for the current users, which may lift its refusal. */
    refreshesUsers(session: SessionView): boolean;
    writes(session: SessionView, sequence: number): void;
    scopeOf(session: SessionView): Scope;
    refused(session: number, user: User, refused: Denied, where: Where): void;
    loggedOut(session: SessionView): void;
    /** Changes the password on all nodes; '': none is needed. */
    setDefaultPassword(password: string, done: (error: string | undefined) => void): void;
    /** Reads requirepass again. */
    configured(): void;
  };
  readonly sessions: ReadonlyMap<number, SessionView>;
  readonly writers: {
    /** Returns whether a write of this size must wait for its turn at the log. */
    stalls(session: SessionView, bytes: number): boolean;
    isTooFarAhead(session: SessionView): boolean;
    admitted(session: SessionView, bytes: number): void;
  };
  readonly local: LocalRunner;
  readonly gate: {
    /** Returns the error of a command that must not run. */
    refusal(session: SessionView, spec: CommandSpec | undefined, args: Args): string | undefined;
    /** Does the same for the command inside wrappers. The id of the first, if any, is args.bytes[idStart, idEnd). */
    innerRefusal(
      session: SessionView,
      wrappers: readonly Wrapper[],
      spec: CommandSpec | undefined,
      args: Args,
      idStart: number,
      idEnd: number,
    ): string | undefined;
  };
  readonly group: GroupApi & {
    readonly poison: PoisonState;
    readonly previousSecretUsers: readonly string[];
    readonly unencryptedPeers: readonly string[];
    readonly log: LogState & { readonly firstIndex: number };
    readonly others: readonly MemberAddress[];
    readonly isAlone: boolean;
    /** Members as of the last status. */
    readonly lastMembers: readonly GroupMember[];
    readonly hasReplicasToWrite: boolean;
    readonly waitingReason: string | undefined;
    readonly leaderServes: boolean;
    readonly states: readonly MemberState[];
    readonly self: MemberState | undefined;
    readonly health: readonly MemberHealth[];
    explain(error: string): string;
    isLost(id: number, silentMs: number): boolean;
    readonly knownMembers: readonly GroupMember[];
    readonly leaderSilentMs: number;
    renew(then: () => void): void;
    member(id: number): MemberAddress | undefined;
  };
  readonly availability: {
    readonly canServe: boolean;
    readonly hasServed: boolean;
    readonly unavailableMs: number;
    readonly shouldBeAvoided: boolean;
    readonly isStalled: boolean;
    readonly isUnconfirmed: boolean;
    readonly leader: number;
    readonly whyUnavailable: string | undefined;
  };
  readonly turnAway: {
    gaveError(session: SessionView, text: string): void;
    closesFor(session: SessionView, error: string): boolean;
  };
  readonly snapshots: Snapshots;
  readonly joint: { readonly backupPolicy: BackupPolicy };
  readonly divergence: DivergenceApi & {
    readonly whyOut: string | undefined;
    readonly note: DivergenceNote | undefined;
  };
  readonly digests: {
    readonly diverged: ReadonlyArray<{ readonly name: string; readonly wasOutvoted: boolean }>;
    isOut(member: number): boolean;
  };
  readonly roles: RoleApi & { readonly linkAgeMs: number | undefined };
  readonly topology: TopologyApi & {
    others: OtherClusters | undefined;
    ownShare: () => SlotShare;
    watchedMaster(session: SessionApi): WatchedMaster;
  };
  readonly services: readonly Service[];
  readonly gates: {
    /** Returns the sessions that a gate holds, in order of arrival. */
    heldBy(name: string): ReadonlySet<SessionView>;
    /** Retries those sessions at the next flush. */
    wake(name: string): void;
    readonly counts: ReadonlyArray<readonly [name: string, sessions: number]>;
  };
  readonly checks: ActiveList<CommandCheck>;
  readonly observers: ActiveList<ApplyObserver>;
  readonly catchUps: CatchUpsApi;
  readonly watchTurns: WatchTurnsApi;
  readonly pause: PauseApi & {
    readonly size: number;
    has(session: number): boolean;
    stalls(session: SessionView, spec: CommandSpec, args: Args): boolean;
    awaitsLog(session: SessionView, spec: CommandSpec): boolean;
  };
  readonly pops: {
    kept: NonNullable<ApplyListener['kept']>;
    readonly deliveries: Pick<Deliveries, 'destroy' | 'end' | 'flushed'>;
    readonly withheld: { run(context: CommandContext, pop: () => void): void };
  };
  readonly blocked: {
    readonly size: number;
    has(session: number): boolean;
    closed(session: number): void;
    dismiss(session: number): void;
    unblock(session: number, withError: boolean, done: (answer: number | string) => void): void;
    endForbidden(isForbidden: (blocked: Blocked) => boolean): void;
    isOfLostMember(node: number): boolean;
    endWaitsOf(origin: Origin): void;
    readonly unclaimed: { run: NonNullable<ApplyListener['pops']>; putBack(pop: KeptPop, owner: Owner): void };
    readonly reads: {
      /** Waiting reads by "database:key". */
      readonly byKey: ReadonlyMap<string, unknown>;
      readonly areWoken: boolean;
      begin(blocked: Blocked, wait: LocalWait, writer: () => Reply): void;
      wake(session: number): void;
      slotsChanged(): void;
    };
  };
  readonly effects: EffectStream;
  /** Highest memory use of the keyspace seen so far. */
  readonly memoryPeak: number;
  /** Wall clock at `memoryPeak`. */
  readonly memoryPeakAtMs: number;
  /** Longest pauses of the two threads; undefined in a simulated node. */
  readonly stalls: NodeStalls | undefined;
  readonly forecasts: ReplyForecasts;
  readonly replyTurns: {
    readonly areTaken: boolean;
    stalls(session: SessionView, bytes: number): boolean;
    closed(session: SessionView): void;
  };
  readonly readMemory: { readonly hasFree: (bytes: number) => boolean };
  readonly clientMemory: {
    /** Length above which a reply is refused. */
    readonly replyBytesMax: number;
    readonly budget: ConnectionBudget;
    /** Number of connections that wait for the budget. */
    readonly waiting: number;
    count(session: SessionView, inputBytes: number): void;
    isOutputFull(session: SessionView, bytes: number): boolean;
    isOverrun(session: SessionView): boolean;
    closesForReplies(session: SessionView): boolean;
    grew(bytes: number): void;
    closesForOutput(session: SessionView, gathering?: number): boolean;
  };
  readonly memory: {
    refusal(session: SessionView, spec: CommandSpec, args: Args): string | undefined;
    stalls(session: SessionView, spec: CommandSpec, args: Args): boolean;
  };
  readonly ceiling: {
    /** 0: none. */
    readonly ownBytes: number;
    readonly own: { readonly bytes: number; readonly limit?: string; readonly usualBytes?: number };
    readonly lowest: { readonly bytes: number; readonly member: string };
    readonly lowestUsualBytes: number;
    readonly ownRoomBytes: number;
    budgetBytes(connectionBytes: number): number | undefined;
    readonly lowestRoomBytes: number;
    readonly heldBytes: number;
    readonly isInForce: boolean;
    readonly changesError: string;
    /** Longest reply that fits beside the data. */
    readonly ownReplyBytes: number;
    replyBytesBeside(dataBytes: number): number;
    /** Memory of the data and the indexes. */
    readonly residentBytes: number;
    readonly processBytesMax: number;
    readonly room: {
      readonly bytes: number;
      readonly marginBytes: number;
      readonly isExhausted: boolean;
      readonly areIndexesWasteful: boolean;
      readonly fitsConnection: boolean;
      derivedHoleBytes: number;
      connectionBytes: number;
    };
    /** Memory that this node can spare for a script; 0: all of `script-bytes-max`. */
    readonly ownScriptBytes: number;
    readonly isReached: boolean;
    readonly needsVacantBytes: boolean;
    isFullAt(ceilingBytes: number): boolean;
    copyError(dataBytes?: number): string | undefined;
    findLowest(): void;
  };
  readonly profiles: {
    of(id: number):
      | {
          readonly ceilingBytes?: number | undefined;
          readonly ceilingLimit?: string | undefined;
          readonly usualCeilingBytes?: number | undefined;
          readonly scriptBytes?: number | undefined;
          readonly announced?: Announced | undefined;
          readonly leaderlessMs?: number | undefined;
        }
      | undefined;
    endpoint(member: Pick<MemberAddress, 'id' | 'host' | 'clientPort'>, audience: Audience, isTls: boolean): Endpoint;
    isConnected(id: number): boolean;
    renewOwn(): void;
  };
  readonly pubsub: PubSub<SessionView>;
  readonly questions: PeerQuestions;
  readonly clients: ClientsApi & {
    /** Lists the clients of all members, whatever `admin-scope` is. The caller checks the rights. */
    listAll(): Promise<Outcome<readonly ClientLine[]>>;
  };
  readonly moves: {
    /** Announces a handover of leadership. Returns the function that announces its end. */
    handingOver(): () => void;
    beforeReply(session: SessionView, spec: CommandSpec): void;
  };
  readonly tracking: Tracking<SessionView>;
  readonly watching: CommandWatcher;
  readonly replicas: ReplicaApi<SessionView> & {
    has(session: SessionView): boolean;
    heldBytes(session: SessionView): number;
    offsetAt(lastIndex: number): number;
    readonly stream: ReplicaStream;
    readonly connected: readonly StockReplica[];
    watch(keyspace: Keyspace): void;
    readonly failed: (thrown: unknown) => void;
  };
  readonly inputScheduler: {
    open(): void;
    isOver(nowMs: number): boolean;
    leave(session: SessionView, isShort: boolean): void;
  };
  /** Returns the protocol of a client that does not speak RESP. */
  protocolOf(socket: ClientSocket): OtherProtocol | undefined;
  newDecoder(): RequestDecoder;
  isOverOutputLimit(session: SessionView, bytes: number): boolean;
  /** Closes a connection after a fault that concerns only its client. */
  failed(session: SessionView, thrown: unknown): void;
  /** Runs `run`. If it throws, closes only this client's connection. */
  guard(session: SessionView, run: () => void): void;
  /** Runs `work` for a member's message, and flushes. All members may get that message, so a fault must not end them. */
  servePeer(work: () => void): void;
  /** Answers the write with this error and nothing else. */
  fail(session: number, sequence: number, error: string): void;
  markDirty(session: SessionView): void;
  /** Tries waiting commands at the next flush, never inside apply. */
  resumeSoon(session: SessionView): void;
  /** Resumes waiting sessions, then sends all replies. */
  flush(): void;
}
