// Accepts clients, decides which commands are refused, and is the engine's host: finds the session that each reply
// belongs to. Owns the sessions. LocalCommands runs reads and session commands, NodePort node-wide ones.
//
// Invariants:
// - Input of a client can close only its own connection.
// - A read runs only after `engine.reads` has admitted it, with the time given then.
import type { MemberAddress } from '../base/configuration.ts';
import { INLINE_BYTES_MAX, MULTIBULK_COUNT_MAX } from '../base/limits.ts';
import type { ClientEvents, ClientSocket } from '../base/interfaces/client-listener.ts';
import type { MemberVersion } from '../base/interfaces/link.ts';
import type { Logger } from '../base/interfaces/logger.ts';
import { refusalOf } from '../commands/acl/refusals.ts';
import { Errors } from '../commands/errors.ts';
import type { ServerApi, SessionApi } from '../commands/api.ts';
import { otherDatabaseFault, slotOf } from '../commands/slots.ts';
import type { CommandSpec } from '../commands/spec.ts';
import type { CommandTable } from '../commands/table.ts';
import type { EngineHost } from '../engine/engine-options.ts';
import type { Engine } from '../engine/engine.ts';
import type { Args } from '../resp/args.ts';
import { RequestDecoder } from '../resp/decoder.ts';
import { GuardedReply } from '../resp/guarded-reply.ts';
import { ReplyPool, ReplyTooLong } from '../resp/reply-pool.ts';
import type { Reply } from '../resp/reply.ts';
import type { Keyspace } from '../store/keyspace/keyspace.ts';
import { applyListener, guarded, listenerFaultsOf, type ListenerFaults } from './apply-listener.ts';
import { tlsPortOf } from './config/directives.ts';
import { Eviction } from './eviction.ts';
import { Expiry } from './expiry.ts';
import type { SessionView, ServerHost, ServerOptions } from './host.ts';
import { CommandWatch } from './info/command-watch.ts';
import { holdsBefore } from './info/metrics-source.ts';
import { Stats } from './info/stats.ts';
import { Maintenance } from './maintenance.ts';
import { MemoryGate } from './memory-gate.ts';
import { NodePort } from './node-port.ts';
import { PeerQuestions } from './peer-questions.ts';
import { makePubSub, makeTracking, subscribedFault } from './pubsub/client-feeds.ts';
import type { PubSub } from './pubsub/pubsub.ts';
import type { Tracking } from './pubsub/tracking.ts';
import { Replicas } from './replicas/replicas.ts';
import { Accounts } from './sessions/accounts.ts';
import { BlockedClients } from './sessions/blocked-clients.ts';
import { ClientMemory, OUTPUT_ALLOWANCE_BYTES } from './sessions/client-memory.ts';
import { Admission } from './sessions/admission.ts';
import { InputScheduler } from './sessions/input-scheduler.ts';
import { LocalCommands } from './sessions/local-commands.ts';
import { Session } from './sessions/session.ts';
import { Sessions } from './sessions/sessions.ts';

/** First machine version whose members understand messages between engines. */
const PEER_ENGINES_SINCE = 3;

export class Server implements EngineHost, ClientEvents, ServerHost {
  readonly options: ServerOptions;
  readonly table: CommandTable;
  readonly stats = new Stats();
  readonly replyPool = new ReplyPool(() => this.clientMemory.replyBytesMax);
  readonly log: Logger;
  readonly sessions = new Sessions();
  readonly #admission: Admission = new Admission(this);
  readonly clientMemory: ClientMemory;
  readonly blocked: BlockedClients = new BlockedClients(this);
  readonly pubsub: PubSub<SessionView>;
  readonly questions: PeerQuestions;
  readonly tracking: Tracking<SessionView>;
  readonly #bySocket = new Map<ClientSocket, Session>();
  #engine: Engine | undefined;
  #maintenance: Maintenance | undefined;
  /** Set by `attach`. */
  #faults!: ListenerFaults;
  /** Set by `attach`. */
  expiry!: Expiry;
  memory!: MemoryGate<Session>;
  readonly node: NodePort;
  readonly accounts: Accounts;
  readonly local: LocalCommands;
  readonly watch: CommandWatch;
  readonly replicas: Replicas;
  #nextSession = 1;
  /** Writer for the reply of the record being applied, and its client. */
  readonly #reply = new GuardedReply((thrown) => this.failed(this.#answered!, thrown));
  #answered: Session | undefined;
  #dirty: Session[] = [];
  #resuming: Session[] = [];
  #lastCronMs = 0;
  isCronPaused = false;
  readonly inputScheduler: InputScheduler<Session>;
  #stopped = false;

  constructor(options: ServerOptions) {
    this.options = options;
    this.table = options.table;
    this.log = options.logger;
    this.local = new LocalCommands(this);
    this.pubsub = makePubSub(this);
    this.questions = new PeerQuestions(options.clock, (to, bytes) => this.engine.requests.toEngine(to, bytes));
    this.tracking = makeTracking(this);
    this.watch = new CommandWatch(this);
    this.replicas = new Replicas(this);
    this.node = new NodePort(this);
    this.accounts = new Accounts(this);
    this.clientMemory = new ClientMemory(this, options.machineBytes ?? Infinity);
    this.inputScheduler = new InputScheduler(
      options.clock,
      (session) => this.guard(session, () => session.resume()),
      () => this.flush(),
    );
  }

  /** Call it once, before anything else. */
  attach(engine: Engine): void {
    this.#engine = engine;
    engine.machine.scripting.stats = this.stats;
    engine.isShortOfReplicas = () => !this.node.group.hasReplicasToWrite;
    const { clock, config, entropy } = this.options;
    this.#faults = listenerFaultsOf(this);
    engine.machine.listener = applyListener(this, this.#faults);
    this.accounts.attached();
    const eviction = new Eviction(engine, entropy, clock, config, () => this.flush());
    this.expiry = new Expiry(engine, entropy, clock, () => config.values['active-expire-effort']);
    this.memory = new MemoryGate(eviction, (session) => this.resumeSoon(session));
    this.#maintenance = new Maintenance(
      engine,
      this.expiry,
      eviction,
      clock,
      () => this.stats.commands,
      () => this.node.snapshots.wantsCheckpoint,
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

  monotonicMs(): number {
    return this.options.clock.monotonicMs();
  }

  stop(): void {
    this.#stopped = true;
  }

  // --- clients (ClientEvents)

  connected(socket: ClientSocket): void {
    if (!this.#admission.admits(socket)) return;
    const session = new Session(this, this.#nextSession++, socket);
    this.#admission.entering(session);
    this.sessions.set(session.id, session);
    this.#bySocket.set(socket, session);
  }

  data(socket: ClientSocket, chunk: Uint8Array): void {
    this.engine.catchUp();
    this.stats.inputBytes += chunk.length;
    this.stats.reads++;
    this.inputScheduler.open();
    const session = this.#bySocket.get(socket);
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
    const client = { client: session.socket.remoteAddr, id: session.id };
    if (thrown instanceof ReplyTooLong)
      this.log.warn({ ...client, reason: thrown.message }, 'closing a client whose reply is too long');
    else
      this.log.error(
        { ...client, error: thrown instanceof Error ? thrown.stack : String(thrown) },
        'a connection failed inside and is closed: please report this',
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
    this.log.warn({ detail: text }, 'trouble with the client port');
  }

  closed(socket: ClientSocket): void {
    const session = this.#bySocket.get(socket);
    if (session === undefined) return;
    session.closing = true;
    this.#bySocket.delete(socket);
    this.sessions.delete(session.id);
    this.blocked.closed(session.id);
    this.#silence(session);
    this.accounts.loggedOut(session);
    this.#admission.left(session);
    this.clientMemory.left(session);
  }

  /** Ends subscriptions, tracking, MONITOR and replication. */
  #silence(session: SessionView): void {
    this.pubsub.local.removeAll(session);
    this.tracking.stop(session);
    this.watch.monitors.remove(session);
    this.replicas.left(session);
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
    const now = this.monotonicMs();
    if (softBytes === 0 || bytes <= softBytes) session.overSoftLimitSinceMs = 0;
    else session.overSoftLimitSinceMs ||= now;
    const isSoftOver = session.overSoftLimitSinceMs > 0 && now - session.overSoftLimitSinceMs > softSeconds * 1000;
    return isSoftOver || (hardBytes > 0 && bytes > hardBytes);
  }

  /** Returns whether the session is sent more than replies. */
  #listens(session: Session): boolean {
    return this.pubsub.isSubscribed(session) || this.watch.monitors.has(session) || this.replicas.has(session);
  }

  // --- checks before a command runs

  /** Returns the error of a command that must not run. */
  refusal(session: Session, spec: CommandSpec | undefined, args: Args): string | undefined {
    if (session.isGuest || spec?.group === 'holdfast') {
      const turnedAway = this.#admission.look(session, spec);
      if (turnedAway !== undefined) return turnedAway;
    }
    if (spec === undefined) return this.#admission.closesForHttp(session, args) ? '' : this.table.unknownFault(args);
    const arity = this.table.argumentsFault(spec, args);
    if (arity !== undefined) return arity;
    const { account, authenticated } = session;
    if (!(authenticated && account.isFree) && !spec.flags.includes('no_auth')) {
      if (!authenticated && !this.accounts.isOpen) {
        if (!this.accounts.knowsUsers) return Errors.loading;
        this.accounts.looksAgain(session);
        return Errors.noAuth;
      }
      // Linearizable reads are judged when they run.
      if (
        !account.isFree &&
        (spec.class !== 'read' || session.transaction.active || session.readConsistency.kind !== 'linearizable')
      ) {
        const refused = refusalOf(account, this.table, spec, args, 'toplevel', this.accounts.scopeOf(session));
        if (refused !== undefined) {
          if (!this.accounts.knowsUsers) return Errors.loading;
          if (!this.accounts.looksAgain(session))
            this.accounts.refused(session.id, account, refused, session.transaction.active ? 'multi' : 'toplevel');
          return refused.text;
        }
      }
    }
    if (session.transaction.active && spec.insideExec === 'refuse')
      return 'ERR Command not allowed inside a transaction';
    if (this.pubsub.isSubscribed(session)) {
      const fault = subscribedFault(session, this.table.fullName(spec));
      if (fault !== undefined) return fault;
    }
    if (spec.class !== 'session' && (this.watch.monitors.has(session) || this.replicas.has(session)))
      return "ERR Replica can't interact with the keyspace";
    const elsewhere = this.node.shards.clusterEnabled ? otherDatabaseFault(spec, args) : undefined;
    if (elsewhere !== undefined) return elsewhere;
    if ((this.engine.loading || this.node.group.held.isHolding) && !this.#runsWhileLoading(spec))
      return this.#loadingError;
    if ((spec.machineVersion ?? 0) > this.engine.machine.version)
      return this.engine.logVersion.refusal(spec.machineVersion!, this.table.fullName(spec));
    const later = spec.laterOptions;
    if (later !== undefined && later.machineVersion > this.engine.machine.version) {
      const option = later.find(args);
      if (option !== undefined)
        return this.engine.logVersion.refusal(later.machineVersion, `${this.table.fullName(spec)} ${option}`);
    }
    const { transaction } = session;
    if (spec.class !== 'write') {
      const runsWrites =
        spec.class === 'session' &&
        (spec.name === 'exec' ? transaction.hasWrite && !transaction.aborted : spec.flags.includes('write'));
      return runsWrites ? this.#writeRefusal(session, spec, args) : undefined;
    }
    const refused = this.#writeRefusal(session, spec, args);
    if (refused !== undefined) return refused;
    // EXEC checks the syntax of queued commands, as in Redis.
    return transaction.active ? undefined : spec.validate?.(args);
  }

  /**
   * Refuses publications while loading: this node doesn't know yet which members it reaches, and their subscribers
   * would miss them.
   */
  #runsWhileLoading({ flags }: CommandSpec): boolean {
    return flags.includes('loading') && (!flags.includes('may_replicate') || this.node.group.others.length === 0);
  }

  get #loadingError(): string {
    const held = holdsBefore(this.node.group.held);
    return held === undefined ? Errors.loading : `LOADING ${held}`;
  }

  #writeRefusal(session: Session, spec: CommandSpec, args: Args): string | undefined {
    const {
      engine,
      options: {
        config: { values },
      },
    } = this;
    if (engine.logFailure !== undefined && engine.leader === 0) {
      const { reason, isLasting } = engine.logFailure;
      return `MISCONF the log of this node cannot be written (${reason}); it takes no writes until ${isLasting ? 'it is mended and restarted' : 'there is room on its disk'}`;
    }
    // Only clients in cluster mode send READONLY, to a supposed replica. One that writes here doesn't know the new
    // leader yet.
    const redirects = values['follower-writes'] !== 'forward' || (this.node.shards.clusterEnabled && session.readonly);
    if (redirects && !engine.isLeader && engine.leader !== 0) {
      const leader = this.node.group.member(engine.leader);
      if (values['follower-writes'] === 'error' || leader === undefined)
        return "READONLY You can't write against a read only replica.";
      return `MOVED ${slotOf(spec, args)} ${leader.host}:${session.socket.isTls ? tlsPortOf(values, leader.clientPort) : leader.clientPort}`;
    }
    if (engine.gracefulStop.refusesWrites) return Errors.stopping;
    if (spec.essential !== true) {
      // Scripts lack the `write` flag: they may read, and learn of this when they write.
      if ((spec.name === 'exec' || spec.flags.includes('write')) && !this.node.group.hasReplicasToWrite)
        return Errors.noReplicas;
      if (engine.logQuota.isFull) return Errors.logFull;
    }
    return this.memory.refusal(session, spec, args);
  }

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
    if (found !== undefined) this.guard(found, () => found.fail(sequence, error));
  }

  /** Returns the session whose EXEC is running. */
  session(session: number): SessionApi | undefined {
    const found = this.sessions.get(session);
    if (found !== undefined) found.inExec = true;
    return found;
  }

  server(): ServerApi {
    return this.node;
  }

  membersChanged(members: readonly MemberAddress[]): void {
    this.node.group.membersChanged(members);
  }

  peersMet(others: readonly MemberVersion[]): void {
    const engines = others.filter(({ machineVersion }) => machineVersion >= PEER_ENGINES_SINCE).map(({ id }) => id);
    this.pubsub.connected(engines);
    this.questions.connected(engines);
  }

  fromEngine(from: number, payload: Uint8Array): void {
    guarded(() => this.questions.told(from, payload) || this.pubsub.told(from, payload), this.#faults.ofChanges);
    this.flush();
  }

  applied(): void {
    const { machine } = this.engine;
    if (machine.bootstrapped) machine.listener?.watch(machine.keyspace);
    guarded(() => this.pubsub.applied(), this.#faults.ofChanges);
    this.accounts.cron();
  }

  stateChanged(): void {
    this.blocked.compare(this.monotonicMs());
    this.blocked.reads.stateChanged();
    this.node.shards.stateChanged();
    this.node.roles.stateChanged();
    for (const session of this.sessions.values()) this.resumeSoon(session);
    this.flush();
  }

  uncongested(): void {
    for (const session of this.sessions.values()) this.resumeSoon(session);
    this.flush();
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

  /** Resumes waiting sessions, then sends all replies. */
  flush(): void {
    this.memory.open();
    this.blocked.reads.serve();
    this.blocked.settle();
    if (this.#resuming.length > 0) this.inputScheduler.open();
    while (this.#resuming.length > 0) {
      const resuming = this.#resuming;
      this.#resuming = [];
      for (const session of resuming) {
        session.resuming = false;
        this.guard(session, () => session.process());
      }
    }
    guarded(() => this.watch.monitors.send(), this.#faults.ofWatch);
    const dirty = this.#dirty;
    if (dirty.length === 0) return;
    this.#dirty = [];
    for (const session of dirty) {
      session.dirty = false;
      this.guard(session, () => session.flush());
    }
  }

  // --- time

  #scheduleCron(): void {
    this.options.clock.after(1000 / this.options.config.values.hz, () => {
      if (this.#stopped) return;
      if (!this.isCronPaused) this.#cron();
      this.#scheduleCron();
    });
  }

  #cron(): void {
    const now = this.monotonicMs();
    this.stats.sample(now - this.#lastCronMs);
    this.#lastCronMs = now;
    const { values } = this.options.config;
    this.#maintenance!.cron(now);
    this.node.cron(now);
    this.accounts.cron();
    this.#admission.cron(now);
    this.clientMemory.cron();
    this.blocked.cron(now);
    this.pubsub.cron(now);
    this.tracking.trim();
    this.replicas.cron(now);
    this.watch.latency.took('aof-fsync-always', this.engine.timings.takeSlowestSyncMs());
    if (values.timeout > 0) {
      for (const session of this.sessions.values()) {
        const isQuiet = now - session.lastActiveMs > values.timeout * 1000 && session.order.pendingWrites === 0;
        if (isQuiet && !this.blocked.has(session.id) && !this.#listens(session)) session.close();
      }
    }
    this.flush();
  }
}
