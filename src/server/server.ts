// Puts the parts of the server together, accepts clients, and is the engine's host: finds the session that each reply
// belongs to. Owns the sessions. CommandGate decides which commands are refused; LocalCommands runs reads and session
// commands.
//
// Invariants:
// - Input of a client can close only its own connection.
// - A read runs only after `engine.reads` has admitted it, with the time given then.
import type { MemberAddress } from '../base/configuration.ts';
import type { ClientEvents, ClientSocket } from '../base/interfaces/client-listener.ts';
import type { MemberVersion } from '../base/interfaces/link.ts';
import type { Logger } from '../base/interfaces/logger.ts';
import type { NodeStalls } from '../base/interfaces/stall-meter.ts';
import { INLINE_BYTES_MAX, MULTIBULK_COUNT_MAX } from '../base/limits.ts';
import { Registry } from '../base/registry.ts';
import type { DebugApi, ModuleName, ServerApi, SessionApi } from '../commands/api.ts';
import { valuesError } from '../commands/dump/check.ts';
import { Errors } from '../commands/errors.ts';
import type { Migration } from '../commands/keys/migration.ts';
import type { MemoryFigures } from '../commands/server/memory-figures.ts';
import type { CommandTable } from '../commands/table.ts';
import type { EngineHost, EnginePolicy } from '../engine/engine-options.ts';
import type { Engine } from '../engine/engine.ts';
import { RequestDecoder } from '../resp/decoder.ts';
import { GuardedReply } from '../resp/guarded-reply.ts';
import { ReplyPool, ReplyTooLong } from '../resp/reply-pool.ts';
import type { Reply } from '../resp/reply.ts';
import type { Keyspace } from '../store/keyspace/keyspace.ts';
import { AccessReports } from './access-reports.ts';
import { DigestPoll } from './agreement/digest-poll.ts';
import { Healing } from './agreement/healing.ts';
import { guarded, listenerFaultsOf, type ListenerFaults, ServerListener } from './apply-listener.ts';
import { Availability } from './availability.ts';
import { ClientMoves } from './client-moves.ts';
import { logRoomOf } from './config/relations.ts';
import { JointSettings } from './config/joint-settings.ts';
import { RunningConfig } from './config/running-config.ts';
import { EffectStream } from './effects/effect-stream.ts';
import { enginePolicyOf } from './engine-policy.ts';
import { Eviction } from './eviction.ts';
import { Expiry } from './expiry.ts';
import type { ServerHost, ServerOptions } from './host.ts';
import { Alerts } from './info/alerts.ts';
import { ClusterStatus } from './info/cluster-status.ts';
import { CommandWatch } from './info/command-watch.ts';
import { infoSource, memoryOf } from './info/info-source.ts';
import { buildInfo } from './info/info.ts';
import { Stats } from './info/stats.ts';
import { LateApply } from './late-apply.ts';
import { Maintenance } from './maintenance.ts';
import { MemberProfiles } from './member-profiles.ts';
import { MemoryCeiling } from './memory-ceiling.ts';
import { MemoryGate } from './memory-gate.ts';
import { PeerQuestions } from './peer-questions.ts';
import { ReliablePops } from './pops/reliable-pops.ts';
import { makePubSub, makeTracking } from './pubsub/client-feeds.ts';
import { Gaps } from './pubsub/gaps.ts';
import type { PubSub } from './pubsub/pubsub.ts';
import type { Tracking } from './pubsub/tracking.ts';
import { ReadMemory } from './read-memory.ts';
import { RecordCuts } from './record-cuts.ts';
import { Replicas } from './replicas/replicas.ts';
import { RestartCost } from './restart-cost.ts';
import { Roles } from './roles.ts';
import { RoomGrants } from './room-grants.ts';
import { ScriptCeiling } from './script-ceiling.ts';
import { ActiveList, type ApplyObserver, type CommandCheck, type OtherProtocol, type Service } from './service.ts';
import { AccessQuestions } from './sessions/access-questions.ts';
import { Accounts } from './sessions/accounts.ts';
import { BlockedClients } from './sessions/blocked-clients.ts';
import { CatchUps } from './sessions/catch-up.ts';
import { nextSession } from './sessions/client-ids.ts';
import { ClientList } from './sessions/client-list.ts';
import { ClientMemory, OUTPUT_ALLOWANCE_BYTES } from './sessions/client-memory.ts';
import { ClientPause } from './sessions/client-pause.ts';
import { CommandGate } from './sessions/command-gate.ts';
import { ConnectionAdmission } from './sessions/connection-admission.ts';
import { Gates } from './sessions/gates.ts';
import { InputScheduler } from './sessions/input-scheduler.ts';
import { LocalCommands } from './sessions/local-commands.ts';
import { ReplyForecasts } from './sessions/reply-forecast.ts';
import { ReplyTurns } from './sessions/reply-turns.ts';
import { SessionMap } from './sessions/session-map.ts';
import { SessionMode } from './sessions/session-modes.ts';
import type { SessionView } from './sessions/session-view.ts';
import { Session } from './sessions/session.ts';
import { StalledWriters } from './sessions/stalled-writers.ts';
import { TurnAway } from './sessions/turn-away.ts';
import { WatchTurns } from './sessions/watch-turns.ts';
import { Shutdown } from './shutdown.ts';
import { SnapshotWait } from './snapshot-wait.ts';
import { REPLACE_TOPIC, Snapshots } from './snapshots.ts';
import { Topology } from './topology.ts';
import { VersionNews } from './version-news.ts';

export class Server implements EngineHost, ClientEvents, ServerHost {
  readonly options: ServerOptions;
  readonly table: CommandTable;
  readonly stats = new Stats();
  readonly replyPool = new ReplyPool(() =>
    Math.min(this.clientMemory.nextReplyBytesMax, this.readMemory.replyBytesMax),
  );
  readonly readMemory: ReadMemory = new ReadMemory(this);
  readonly log: Logger;
  readonly sessions = new SessionMap();
  readonly #versionNews = new VersionNews(this);
  readonly #admission: ConnectionAdmission = new ConnectionAdmission(this);
  readonly clientMemory: ClientMemory;
  readonly blocked: BlockedClients;
  readonly pops: ReliablePops;
  readonly pubsub: PubSub<SessionView>;
  readonly #gaps: Gaps = new Gaps(this);
  readonly questions: PeerQuestions;
  readonly tracking: Tracking<SessionView>;
  readonly #lateApply: LateApply = new LateApply(this);
  readonly #bySocket = new Map<ClientSocket, Session>();
  #engine: Engine | undefined;
  #maintenance: Maintenance | undefined;
  /** Set by `attach`. */
  #faults!: ListenerFaults;
  /** Set by `attach`. */
  #accessReports!: AccessReports;
  /** Set by `attach`. */
  expiry!: Expiry;
  policy!: EnginePolicy;
  memory!: MemoryGate<Session>;
  readonly version: string;
  readonly runId: string;
  readonly startedAtMs: number;
  memoryPeak = 0;
  memoryPeakAtMs: number;
  stalls: NodeStalls | undefined;
  readonly gate: CommandGate = new CommandGate(this, this.#admission);
  readonly clients: ClientList;
  readonly config: RunningConfig = new RunningConfig(this);
  readonly pause: ClientPause = new ClientPause(this);
  readonly catchUps: CatchUps = new CatchUps(this);
  readonly watchTurns: WatchTurns = new WatchTurns(this);
  readonly shutdown: Shutdown;
  readonly group: ClusterStatus;
  readonly profiles: MemberProfiles;
  readonly ceiling: MemoryCeiling = new MemoryCeiling(this);
  readonly scriptCeiling: ScriptCeiling = new ScriptCeiling(this);
  readonly #cuts: RecordCuts = new RecordCuts(this);
  readonly topology: Topology = new Topology(this);
  readonly apis = new Registry<object>();
  /** Set by `attach`. */
  services: readonly Service[] = [];
  readonly checks = new ActiveList<CommandCheck>();
  readonly gates: Gates = new Gates(this);
  readonly forecasts: ReplyForecasts = new ReplyForecasts(this);
  readonly replyTurns: ReplyTurns<Session> = new ReplyTurns(this, (session) => {
    this.inputScheduler.open();
    this.guard(session, () => session.input.run());
  });
  readonly observers = new ActiveList<ApplyObserver>();
  readonly availability: Availability;
  readonly turnAway: TurnAway = new TurnAway(this);
  readonly roles: Roles;
  readonly moves: ClientMoves;
  readonly snapshots: Snapshots;
  readonly restartCost: RestartCost;
  readonly divergence: Healing;
  readonly digests: DigestPoll;
  readonly access: AccessQuestions;
  readonly accounts: Accounts;
  readonly alerts: Alerts;
  readonly joint: JointSettings;
  readonly local: LocalCommands;
  readonly watching: CommandWatch;
  readonly effects: EffectStream;
  readonly replicas: Replicas;
  #lastSession: number | undefined;
  /** Writer for the reply of the record being applied, and its client. */
  readonly #reply = new GuardedReply((thrown) => this.failed(this.#answered!, thrown));
  #answered: Session | undefined;
  #dirty: Session[] = [];
  #resuming: Session[] = [];
  #lastCronMs = 0;
  #isCronPaused = false;
  readonly inputScheduler: InputScheduler<Session>;
  readonly writers: StalledWriters;
  #stopped = false;

  constructor(options: ServerOptions) {
    this.options = options;
    this.table = options.table;
    this.log = options.logger;
    this.local = new LocalCommands(this);
    this.questions = new PeerQuestions({
      clock: options.clock,
      log: this.log,
      boot: () => this.engine.origin.boot,
      send: (to, bytes) => this.engine.requests.toEngine(to, bytes),
      flush: () => this.flush(),
    });
    this.pubsub = makePubSub(this, this.#gaps);
    this.blocked = new BlockedClients(this);
    this.pops = new ReliablePops(this);
    this.clients = new ClientList(this);
    this.tracking = makeTracking(this);
    this.watching = new CommandWatch(this);
    this.effects = new EffectStream(
      () => this.engine.machine,
      () => this.monotonicMs(),
    );
    this.replicas = new Replicas(this);
    this.version = options.version;
    this.runId = options.runId;
    this.startedAtMs = this.memoryPeakAtMs = this.wallMs();
    this.shutdown = new Shutdown(options);
    this.group = new ClusterStatus(this, options.members);
    this.profiles = new MemberProfiles(this);
    this.availability = new Availability(this, {
      confirmed: () => this.turnAway.confirmed(),
      review: () => this.#reviewAvailability(),
    });
    this.roles = new Roles(this);
    this.moves = new ClientMoves(this);
    this.restartCost = new RestartCost({
      machine: () => this.engine.machine,
      applyMs: () => this.engine.applyTimes.entriesMs,
      processorShare: options.processorShare ?? (() => 1),
      startMs: options.startMs ?? 0,
      logTimeMs: () => this.engine.logClock.nowMs(),
      replayMsMax: () => 1000 * options.config.values['restart-replay-seconds'],
    });
    this.snapshots = new Snapshots({
      machine: () => this.engine.machine,
      hasObjectStore: options.config.hasObjectStore,
      startedAtMs: this.startedAtMs,
      monotonicMs: () => this.monotonicMs(),
      hasLeader: () => this.engine.leader !== 0,
      electionTimeoutMs: () => options.config.values['election-timeout-ms'],
      isLoading: () => this.engine.loading,
      // A witness gives no orders, so nobody knows the room on its disk.
      logBytesMax: () => (this.group.hasWitness ? 0 : logRoomOf(options.config.values)),
      wish: () => this.engine.logQuota.wish,
      restartCost: this.restartCost,
      policy: () => this.joint.backupPolicy,
    });
    this.questions.answerWith(REPLACE_TOPIC, (index) => void this.snapshots.replace(index));
    this.divergence = new Healing(this, this.#gaps, (index) => this.replaceSnapshot(index));
    this.digests = new DigestPoll(this, this.divergence);
    this.access = new AccessQuestions(this);
    this.accounts = new Accounts(this);
    this.alerts = new Alerts(this);
    this.joint = new JointSettings(this);
    this.clientMemory = new ClientMemory(this, options.machineBytes ?? Infinity);
    this.inputScheduler = new InputScheduler(
      options.clock,
      (session) => {
        this.engine.pollCommitted();
        this.guard(session, () => session.input.resume());
      },
      () => this.flush(),
    );
    this.writers = new StalledWriters(this);
  }

  /** Call it once, before anything else. */
  attach(engine: Engine): void {
    this.#engine = engine;
    this.services = [...this.options.services.map((start) => start(this)), this.pops, this.pause];
    engine.sink.onHeld = (record, lacksRoom) => this.pause.held.add(record, lacksRoom);
    engine.sink.ceilingError = () => this.ceiling.error;
    engine.sink.onCountedEmpty = () => this.#gaps.countedEmpty();
    engine.machine.scripting.stats = this.stats;
    engine.machine.onCut = this.#cuts.report;
    engine.machine.undo.onUndone = this.#cuts.reportUndone;
    engine.gracefulStop.beforeEnd = () => this.pubsub.leave();
    const { clock, config, entropy } = this.options;
    this.#faults = listenerFaultsOf(this);
    engine.machine.listener = new ServerListener(this, this.#faults);
    this.accounts.attached();
    this.pops.attached();
    const eviction = new Eviction(engine, entropy, clock, config, () => this.flush());
    const caches = this.services.flatMap(({ memoryLimit }) =>
      memoryLimit === undefined ? [] : new Eviction(engine, entropy, clock, memoryLimit, () => this.flush()),
    );
    const ceiling = new Eviction(engine, entropy, clock, this.ceiling.limit, () => this.flush());
    this.ceiling.renew();
    config.onChange(() => this.ceiling.renew());
    this.clientMemory.renew();
    config.onChange(() => this.clientMemory.renew());
    this.#accessReports = new AccessReports(this, [eviction, ...caches]);
    config.onChange(() => this.#accessReports.review());
    this.policy = enginePolicyOf(this, { eviction, caches, ceiling });
    this.services = [new RoomGrants(this, { eviction, caches, ceiling }), ...this.services, new SnapshotWait(this)];
    this.expiry = new Expiry(engine, entropy, clock, () => config.values['active-expire-effort']);
    this.memory = new MemoryGate(
      { eviction, caches, ceiling },
      () => this.ceiling.error,
      this.gates.heldBy('memory') as ReadonlySet<Session>,
      (session) => this.resumeSoon(session),
    );
    this.#maintenance = new Maintenance(
      engine,
      this.expiry,
      [eviction, ...caches, ceiling],
      clock,
      () => this.stats.commands,
      () => this.snapshots.wantsCheckpoint,
      this.digests,
      this.ceiling.room,
    );
    this.#lastCronMs = this.monotonicMs();
    this.#scheduleCron();
  }

  get engine(): Engine {
    return this.#engine!;
  }

  get keyspace(): Keyspace {
    return this.engine.machine.keyspace;
  }

  get modules(): readonly ModuleName[] {
    return this.engine.machine.definition.features.flatMap(({ modules = [] }) => modules);
  }

  wallMs(): number {
    return this.options.clock.wallMs();
  }

  monotonicMs(): number {
    return this.options.clock.monotonicMs();
  }

  /** Asks all members for a snapshot behind this index. The request may be lost. */
  replaceSnapshot(index: number): void {
    this.snapshots.replace(index);
    this.questions.tell(REPLACE_TOPIC, index);
  }

  stop(): void {
    this.#stopped = true;
    this.availability.stop();
    this.blocked.unclaimed.stop();
    for (const service of this.services) service.stop?.();
  }

  // --- clients (ClientEvents)

  connected(socket: ClientSocket): void {
    if (!this.#admission.admits(socket)) return;
    this.#lastSession = nextSession(this.engine.origin, this.#lastSession, this.sessions);
    const session = new Session(this, this.#lastSession, socket);
    this.#admission.entering(session);
    this.sessions.set(session.id, session);
    this.#bySocket.set(socket, session);
    this.clientMemory.entered(session);
  }

  get budgetBytes(): number {
    return this.clientMemory.budget.limitBytes;
  }

  /** Call it before a request on any port is read. */
  requested(): void {
    this.#lateApply.used();
  }

  data(socket: ClientSocket, chunk: Uint8Array): void {
    const session = this.#bySocket.get(socket);
    if (session) this.pops.deliveries.gotInput(session);
    this.requested();
    this.engine.serves();
    this.engine.pollCommitted();
    this.stats.inputBytes += chunk.length;
    this.stats.reads++;
    this.inputScheduler.open();
    if (session) this.guard(session, () => session.data(chunk));
  }

  /** Runs `run`. If it throws, closes only this client's connection. */
  guard(session: SessionView, run: () => void): void {
    try {
      run();
    } catch (thrown) {
      this.failed(session, thrown);
    }
  }

  failed(session: SessionView, thrown: unknown): void {
    if (session.closing) return;
    this.#silence(session);
    const client = { client: session.socket.remoteAddr, id: session.clientId };
    if (thrown instanceof ReplyTooLong)
      this.log.warn(
        { ...client, reason: thrown.message },
        'closing a client whose reply is too long; let its writes return less, or raise memory-limit',
      );
    else
      this.log.error(
        { ...client, error: thrown instanceof Error ? thrown.stack : String(thrown) },
        'internal error on a connection, which is closed: please report this',
      );
    session.close();
  }

  drained(socket: ClientSocket): void {
    this.#bySocket.get(socket)?.allowOutput(OUTPUT_ALLOWANCE_BYTES);
    this.flush();
  }

  ended(socket: ClientSocket): void {
    const session = this.#bySocket.get(socket);
    if (session === undefined) {
      socket.end();
      return;
    }
    session.inputEnded();
    this.flush();
  }

  trouble(text: string): void {
    this.log.warn({ detail: text }, 'error on the client port');
  }

  closed(socket: ClientSocket, error?: Error): void {
    const session = this.#bySocket.get(socket);
    if (session === undefined) return;
    session.socketClosed();
    this.#bySocket.delete(socket);
    this.sessions.delete(session.id);
    this.blocked.closed(session.id);
    this.pops.deliveries.closed(session, error !== undefined);
    this.#silence(session);
    session.releaseWatches();
    this.accounts.loggedOut(session);
    this.#admission.left(session);
    this.protocolOf(socket)?.disconnected();
    this.clientMemory.left(session);
    // Others may have waited for its turn at a watched key.
    if (this.#resuming.length > 0) this.flush();
  }

  /** Ends subscriptions, tracking, MONITOR and replication. */
  #silence(session: SessionView): void {
    this.pubsub.local.removeAll(session);
    this.tracking.stop(session);
    this.watching.monitors.remove(session);
    this.replicas.left(session);
  }

  protocolOf(socket: ClientSocket): OtherProtocol | undefined {
    return this.services.find(({ protocol }) => protocol?.has(socket))?.protocol;
  }

  newDecoder(): RequestDecoder {
    return new RequestDecoder({
      bulkBytesMax: this.engine.machine.settings['proto-max-bulk-len'],
      multibulkMax: MULTIBULK_COUNT_MAX,
      inlineMax: INLINE_BYTES_MAX,
      discard: (bytes) => this.engine.discard(bytes),
      queryBufferBytesMax: Math.min(this.options.config.values['client-query-buffer-limit'], 0x7fff_ffff),
    });
  }

  /** Returns whether this many unsent bytes exceed client-output-buffer-limit, at once or for too long. */
  isOverOutputLimit(session: Session, bytes: number): boolean {
    const limits = this.options.config.values['client-output-buffer-limit'];
    const { hardBytes, softBytes, softSeconds } = this.replicas.has(session)
      ? limits.replica
      : this.#listens(session)
        ? limits.pubsub
        : limits.normal;
    // Subscribers and monitors may have no limit of their own, so the room for all clients limits each.
    if (!session.noEvict && bytes > this.clientMemory.roomBytes) return true;
    if (hardBytes > 0 && bytes > hardBytes) return true;
    if (softBytes === 0 || bytes <= softBytes) {
      session.overSoftLimitSinceMs = 0;
      return false;
    }
    const now = this.monotonicMs();
    session.overSoftLimitSinceMs ||= now;
    return now - session.overSoftLimitSinceMs > softSeconds * 1000;
  }

  /** Returns whether the session is sent more than replies. */
  #listens(session: Session): boolean {
    return (session.modes & (SessionMode.subscribed | SessionMode.monitor | SessionMode.replica)) !== 0;
  }

  // --- ServerApi

  after(delayMs: number, callback: () => void): void {
    this.options.clock.after(delayMs, () => {
      callback();
      this.flush();
    });
  }

  published(channel: Uint8Array, message: Uint8Array): void {
    for (const service of this.services) service.published?.(channel, message);
  }

  migrate(migration: Migration, done: (text: string) => void): void {
    const settled = (text: string): void => {
      done(text);
      this.flush();
    };
    if (this.options.migrate === undefined) settled('ERR this node cannot connect to other servers');
    else this.options.migrate(migration, settled);
  }

  info(session: SessionApi | undefined, sections: readonly string[]): string {
    return buildInfo(infoSource(this, session), sections);
  }

  memoryFigures(): MemoryFigures {
    return memoryOf(this, this.options.process());
  }

  readonly debug: DebugApi = {
    setActiveExpire: (enabled) => void (this.expiry.active = enabled),
    pauseCron: (isPaused) => void (this.#isCronPaused = isPaused),
    valuesError: () => {
      const { keyspace, settings, old } = this.engine.machine;
      return valuesError({ keyspace, settings, old });
    },
  };

  // --- EngineHost

  beginReply(session: number, sequence: number, protocol: 2 | 3): Reply | undefined {
    const found = this.sessions.get(session);
    if (found === undefined) return undefined;
    try {
      const reply = found.beginReply(sequence, protocol);
      if (reply === undefined) return undefined;
      this.#answered = found;
      return this.#reply.guard(reply);
    } catch (thrown) {
      this.failed(found, thrown);
      return undefined;
    }
  }

  endReply(session: number, sequence: number): void {
    if (this.blocked.size > 0) this.blocked.answered(session);
    if (this.pops.withheld.has(session)) return;
    const found = this.sessions.get(session);
    try {
      found?.endReply(sequence);
    } catch (thrown) {
      this.failed(found!, thrown);
    }
  }

  waits(session: number, sequence: number, timeoutMs: number): void {
    this.blocked.waits(session, sequence, timeoutMs);
  }

  fail(session: number, sequence: number, error: string): void {
    // The write was applied after all, and its client is blocked: the reply comes later.
    if (this.blocked.has(session)) return;
    const found = this.sessions.get(session);
    if (found !== undefined) this.guard(found, () => found.fail(sequence, this.group.explain(error)));
  }

  /** Returns the session whose EXEC is running. */
  session(session: number): SessionApi | undefined {
    const found = this.sessions.get(session);
    if (found !== undefined) found.inExec = true;
    return found;
  }

  server(): ServerApi {
    return this;
  }

  handingOver(): () => void {
    const announceEnd = this.moves.handingOver();
    this.flush();
    return () => {
      announceEnd();
      this.flush();
    };
  }

  membersChanged(members: readonly MemberAddress[]): void {
    this.group.membersChanged(members);
    this.ceiling.findLowest();
  }

  surplusChanged(isSurplus: boolean): void {
    this.options.onSurplus?.(isSurplus);
  }

  peersMet(others: readonly MemberVersion[]): void {
    const engines = others
      .filter(({ machineVersion, hasData }) => machineVersion > 0 && hasData !== false)
      .map(({ id }) => id);
    this.pubsub.connected(engines, others);
    this.#gaps.peersMet(others);
    this.questions.peersMet(others);
    this.profiles.connected(engines);
    this.joint.ask(engines);
    this.#accessReports.connected(engines);
    this.digests.peersMet(others);
    this.blocked.processes.peersMet(others);
    for (const service of this.services) service.peersMet?.();
  }

  fromEngine(from: number, payload: Uint8Array): void {
    if (this.#accessReports.receive(payload)) return;
    const { pubsub, questions, watchTurns } = this;
    this.servePeer(
      () => watchTurns.receive(from, payload) || questions.receive(from, payload) || pubsub.receive(from, payload),
    );
  }

  servePeer(work: () => void): void {
    guarded(work, this.#faults.ofChanges);
    this.flush();
  }

  applied(): void {
    const { machine } = this.engine;
    if (machine.bootstrapped) machine.listener?.watch(machine.keyspace);
    this.#gaps.applied();
    guarded(() => this.pubsub.applied(), this.#faults.ofChanges);
    this.accounts.cron();
    for (const service of this.services) service.applied?.();
  }

  compared(): void {
    this.restartCost.noteCheckpoint();
    this.divergence.review();
  }

  dropped(): void {
    this.divergence.stopSaving();
    const { machine } = this.engine;
    machine.listener?.watch(machine.keyspace);
  }

  stateChanged(): void {
    this.#lateApply.used();
    this.blocked.processes.stateChanged();
    this.blocked.compare(this.monotonicMs());
    this.blocked.reads.stateChanged();
    this.availability.stateChanged();
    this.topology.stateChanged();
    this.#accessReports.review();
    for (const service of this.services) service.stateChanged?.();
    this.roles.stateChanged();
    this.gates.wakeAll();
    this.flush();
  }

  #reviewAvailability(): void {
    if (this.availability.isStalled) this.#giveUpCommands();
    else if (this.availability.isCutOff) this.engine.giveUpSentWrites();
    this.roles.stateChanged();
    this.turnAway.review();
    this.flush();
  }

  #giveUpCommands(): void {
    const { engine } = this;
    engine.giveUpWrites(engine.lateError);
    engine.reads.expire(true, engine.lateError);
    // Only the sessions still know the writes of an open entry, which may be waiting for the tier.
    for (const { id, order } of this.sessions.values())
      for (const sequence of order.owed) this.fail(id, sequence, Errors.uncertain);
  }

  stopped(reason: string): void {
    this.options.onStopped(reason);
  }

  // --- output

  markDirty(session: Session): void {
    if (session.dirty) return;
    session.dirty = true;
    this.#dirty.push(session);
  }

  /** Tries waiting commands at the next flush, never inside apply. */
  resumeSoon(session: Session): void {
    if (session.resuming) return;
    session.resuming = true;
    this.#resuming.push(session);
  }

  serveWokenReads(): void {
    this.accounts.judgeBlocked();
    this.blocked.reads.serve();
  }

  /** Resumes waiting sessions, then sends all replies. */
  flush(): void {
    // No client may see half a record. The engine flushes when apply ends or pauses.
    if (this.engine.machine.isApplying) return;
    this.ceiling.watchRoom();
    this.clientMemory.watchData();
    this.memory.open();
    for (const service of this.services) service.beforeFlush?.();
    this.serveWokenReads();
    this.blocked.settle();
    this.blocked.unclaimed.send();
    this.replyTurns.serve();
    this.writers.serve();
    if (this.#resuming.length > 0) this.inputScheduler.open();
    while (this.#resuming.length > 0) {
      const resuming = this.#resuming;
      this.#resuming = [];
      for (const session of resuming) {
        session.resuming = false;
        this.guard(session, () => session.input.run());
      }
    }
    guarded(() => this.watching.monitors.send(), this.#faults.ofWatch);
    const dirty = this.#dirty;
    if (dirty.length === 0) return;
    this.#dirty = [];
    const nowMs = this.monotonicMs();
    for (const session of dirty) {
      session.dirty = false;
      this.guard(session, () => session.flush(nowMs));
    }
  }

  // --- time

  #scheduleCron(): void {
    this.options.clock.after(1000 / this.options.config.values.hz, () => {
      if (this.#stopped) return;
      if (!this.#isCronPaused) this.#cron();
      this.#scheduleCron();
    });
  }

  #cron(): void {
    const now = this.monotonicMs();
    this.stats.sample(now - this.#lastCronMs);
    this.#lastCronMs = now;
    const { values } = this.options.config;
    this.divergence.cron(now);
    this.digests.cron(now);
    this.#maintenance!.cron(now);
    this.config.cron();
    this.#versionNews.cron();
    this.#accessReports.review();
    const { derivedBytes, vacantBytes } = this.engine;
    const usedBytes = this.engine.machine.bootstrapped ? this.keyspace.usedBytes + derivedBytes - vacantBytes : 0;
    if (usedBytes > this.memoryPeak) {
      this.memoryPeak = usedBytes;
      this.memoryPeakAtMs = this.wallMs();
    }
    if (this.snapshots.cron(now, (session) => this.sessions.has(session))) this.flush();
    if (this.options.config.keepsSnapshots && this.engine.machine.bootstrapped)
      this.engine.requests.keepRoomFor(this.snapshots.needs);
    this.group.cron(now);
    this.alerts.cron(now);
    this.writers.shares.cron(now);
    this.ceiling.cron(now);
    this.profiles.cron(now);
    this.scriptCeiling.cron();
    this.joint.cron(now);
    this.#cuts.cron();
    this.topology.cron(now);
    this.roles.cron();
    this.accounts.cron();
    this.#admission.cron(now);
    this.clientMemory.cron();
    this.readMemory.cron();
    this.blocked.cron(now);
    this.#gaps.cron(now);
    guarded(() => this.pubsub.cron(now), this.#faults.ofChanges);
    this.tracking.trim();
    this.replicas.cron(now);
    this.#lateApply.cron();
    for (const service of this.services) service.tick?.(now);
    this.watching.latency.took('aof-fsync-always', this.engine.timings.takeSlowestSyncMs());
    if (values.timeout > 0) {
      for (const session of this.sessions.values()) {
        const isQuiet = now - session.lastActiveMs > values.timeout * 1000 && session.order.pendingWrites === 0;
        const waits = this.blocked.has(session.id) || this.pause.has(session.id);
        if (!isQuiet || waits || this.#listens(session)) continue;
        // A client whose socket this node does not read only seems to be silent.
        if (session.input.waitsForNode && !session.isDeferred) session.lastActiveMs = now;
        else session.close();
      }
    }
    this.flush();
    this.gates.review(now);
  }
}
