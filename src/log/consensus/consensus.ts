// Consensus side of a node: feeds the Raft core with ticks, peers' messages, proposals and completed writes, and
// carries out each Ready in its order. node-state.ts says what the node may do at any moment.
//
// What must hold:
// - [cell-first] The commit index stands in the shared cell before any message or reply carries it. A lease that is
//   given up leaves the cell before any message says so.
// - [halted-is-silent] After the log store has failed, or the node has stopped, it sends, writes and acknowledges
//   nothing, and the shared cell shows no lease.
// - [applied-for-observers] Observers get only entries that this node has applied.
import { assert, must } from '../../base/assert.ts';
import { copyBytes } from '../../base/bytes.ts';
import type { ConfigurationAt } from '../../base/configuration.ts';
import { EntryKind } from '../../base/entry.ts';
import type { Trouble } from '../../base/health.ts';
import type { Inquiry, MemberView } from '../../base/inquiry.ts';
import type { ApplyHistory } from '../../base/interfaces/apply-marks.ts';
import type { EngineMessage, PoisonState } from '../../base/interfaces/link.ts';
import type { ObserverTransport } from '../../base/interfaces/observers.ts';
import type { PeerIdentity } from '../../base/interfaces/transport.ts';
import { COMMITTED_MESSAGE_BYTES_MAX } from '../../base/limits.ts';
import type { LogBase } from '../../base/log-base.ts';
import { isSamePlace, type LogPlace } from '../../base/log-place.ts';
import type { RecordDescription } from '../../base/record-envelope.ts';
import { STOPPING, type HandshakeRefusal } from '../../base/refusals/handshake.ts';
import { RaftNode } from '../raft/raft.ts';
import { MessageType, type Message, type Ready } from '../raft/types.ts';
import { Absence, refuseIfLogIsNeeded } from './absence.ts';
import { CachedLog } from './cached-log.ts';
import { CommitNotifier } from './commit-notifier.ts';
import type { ConsensusOptions } from './consensus-options.ts';
import { Delivery } from './delivery.ts';
import { Departures } from './departures.ts';
import { LeaderNotifier } from './leader-notifier.ts';
import { LeaderReturn } from './leader-return.ts';
import { LeadershipTransfer } from './leadership-transfer.ts';
import { LogFeedServer } from './log-feed.ts';
import { LogMaintenance } from './log-maintenance.ts';
import { encodeLogStart } from './log-start.ts';
import { LogWriter } from './log-writer.ts';
import { MemberNews } from './member-news.ts';
import { MembershipChanges } from './membership-changes.ts';
import type { NodeState } from './node-state.ts';
import { OwnDisk } from './own-disk.ts';
import { PeerAdmission } from './peer-admission.ts';
import {
  decodePeerMessage,
  encodeEngineMessage,
  encodeForward,
  encodePoisonMessage,
  encodeRaftHead,
  raftBody,
} from './peer-message.ts';
import { engineBase, PoisonRecords } from './poison-records.ts';
import { ProposalIndex } from './proposal-index.ts';
import { ProposalQueue } from './proposal-queue.ts';
import { initialState, raftConfig } from './raft-config.ts';
import { ReadRequests } from './read-requests.ts';
import { Sickness } from './sickness.ts';
import { promiseValue } from './stored-promise.ts';
import { TransferRequests } from './transfer-requests.ts';

export class Consensus {
  readonly #options: ConsensusOptions;
  readonly #state: NodeState;
  readonly #raft: RaftNode;
  readonly #log: CachedLog;
  readonly #writer: LogWriter;
  readonly #delivery: Delivery;
  readonly #peers: PeerAdmission;
  readonly #handover: LeadershipTransfer;
  readonly #transfers: TransferRequests;
  readonly #memberNews: MemberNews;
  readonly #changes: MembershipChanges;
  readonly #commitNotifier: CommitNotifier;
  readonly #leaderNotifier: LeaderNotifier;
  readonly #feed: LogFeedServer | undefined;
  readonly #proposals: ProposalIndex;
  readonly #queue: ProposalQueue;
  readonly #reads: ReadRequests;
  readonly #maintenance: LogMaintenance;
  readonly #poison: PoisonRecords | undefined;
  /** Poison record with its description, which is cached. */
  #described: { readonly at: LogPlace; readonly command: RecordDescription | undefined } | undefined;
  readonly #departures: Departures;
  readonly #absence: Absence;
  readonly #sickness: Sickness;
  readonly #return: LeaderReturn;
  /** Commit index in the shared cell. Only `#publish` raises it. */
  #commit = 0;
  #draining = false;
  #inputDepth = 0;

  constructor(options: ConsensusOptions) {
    this.#options = options;
    const state = (this.#state = initialState(options));
    const guard = (input: () => void): void => this.#guard(input);
    const log = (this.#log = new CachedLog(options.store, () => this.#raft, options.discard, state.data === 'none'));
    const raft = (this.#raft = new RaftNode(raftConfig(options, state, log, (node) => this.#peers.hasData(node))));
    const writer = (this.#writer = new LogWriter({
      log,
      state,
      guard,
      send: (message) => this.#send(message),
      failed: (reason) => this.#logFailed(reason),
    }));
    log.refusals.settledIndex = () => Math.min(raft.commit, raft.persistedIndex);
    this.#departures = new Departures(options.store, raft.configuration);
    this.#memberNews = new MemberNews({ localAddress: (member) => member, ...options, raft });
    this.#peers = new PeerAdmission(options, {
      raft,
      state,
      writer,
      memberNews: this.#memberNews,
      healthOf: (node) => this.#sickness.reportOf(node),
      placementOf: (node) => this.#return.reportOf(node),
    });
    const { id, link, clock, logger } = options;
    const isConnected = (node: number): boolean => this.#peers.isConnected(node);
    const proposals = (this.#proposals = new ProposalIndex(link));
    this.#queue = new ProposalQueue(raft, link, proposals);
    this.#reads = new ReadRequests(raft, options, guard, () => this.#logTimeMs());
    const disk = new OwnDisk(options.store);
    this.#absence = new Absence(options, {
      disk,
      state,
      leads: () => raft.role === 'leader',
      changed: () => this.#stateChanged(),
    });
    this.#maintenance = new LogMaintenance(options, {
      disk,
      handOver: (target, done) => this.#handover.transfer(target, done),
      log,
      raft,
      isConnected,
      memberName: (node) => this.#peers.name(node),
      persist: (values) => {
        writer.rememberAll(values);
        writer.persist();
      },
      delivered: () => this.#delivery.index,
    });
    this.#changes = new MembershipChanges({
      id,
      raft,
      clock,
      logger,
      isConnected,
      unreachable: options.unreachable,
      electionMs: options.electionTicks * options.tickMs,
      leaveMs: options.leaveMs ?? 0,
      surplusChanged: (isSurplus) => link.send({ type: 'surplus', isSurplus }),
      isLogged: (node) => this.#peers.isLogged(node),
      done: (request, error) => link.send({ type: 'members-changed', id: request, error }),
    });
    this.#leaderNotifier = new LeaderNotifier({ id, raft, state, link, isConnected });
    const commitNotifier = (this.#commitNotifier = new CommitNotifier(raft, clock, guard));
    const { logClock } = this.#peers.clocks;
    this.#delivery = new Delivery(options, { log, logClock, state, proposals, commitNotifier });
    this.#feed = options.observers && this.#makeFeed(options.observers);
    this.#poison = options.marks && this.#makePoisonRecords(options.marks);
    this.#handover = new LeadershipTransfer({
      id,
      raft,
      clock,
      timeoutMs: 2 * options.electionTicks * options.tickMs,
      isConnected,
      isWell: (node) => this.#sickness.isWell(node),
      claimOf: (node) => this.#return.claimOf(node),
      isHalted: () => state.isHalted,
    });
    this.#sickness = new Sickness(options, { raft, handover: this.#handover, peers: this.#peers });
    this.#transfers = this.#makeTransferRequests();
    this.#return = this.#makeLeaderReturn(disk);
  }

  #makeLeaderReturn(disk: OwnDisk): LeaderReturn {
    const hasRoom = (): boolean => disk.roomBytes >= disk.worthBytes && !this.#maintenance.isNearLimit;
    return new LeaderReturn(this.#options, {
      raft: this.#raft,
      handover: this.#handover,
      transfers: this.#transfers,
      peers: this.#peers,
      isWell: (node) => this.#sickness.isWell(node),
      wouldStay: () => this.#state.mayServe && hasRoom() && !this.#changes.isSurplus,
    });
  }

  #makeTransferRequests(): TransferRequests {
    return new TransferRequests(this.#options, {
      raft: this.#raft,
      handover: this.#handover,
      guard: (input) => this.#guard(input),
      connectedMember: (node) => this.#memberNews.members.find(({ id }) => id === node && this.#peers.isConnected(id)),
    });
  }

  #makeFeed(observers: ObserverTransport): LogFeedServer {
    const { link, clock, logger, snapshotBytesPerSecond } = this.#options;
    const state = this.#state;
    return new LogFeedServer({
      log: this.#log,
      observers,
      link,
      snapshotBytesPerSecond,
      clock,
      logger,
      commit: () => this.#committedForOthers,
      // A node that may not serve applies no more entries, so its observers must go to another member.
      leadership: () => {
        const hasLeader = this.#raft.leader !== 0 && state.mayServe;
        return { leads: hasLeader && this.#raft.role === 'leader', hasLeader };
      },
      isHalted: () => state.isHalted,
      hasData: state.data !== 'none',
    });
  }

  /** Log time of the last entry in this node's log. */
  get lastEntryMs(): number {
    return this.#raft.lastTimeMs;
  }

  get #poisonState(): PoisonState {
    const { at, reason } = this.#poison?.state ?? { at: undefined, reason: '' };
    if (at === undefined) this.#described = undefined;
    return {
      at,
      reason,
      isStopped: this.#poison?.isStopped === true,
      command: at && this.#describe(at),
      refused: this.#log.refusals.all.length,
    };
  }

  /** Caches the description: it is asked for many times a second, and the entry may be hundreds of megabytes on disk. */
  #describe(at: LogPlace): RecordDescription | undefined {
    if (this.#described === undefined || !isSamePlace(this.#described.at, at))
      this.#described = { at: { index: at.index, record: at.record }, command: this.#log.describe(at) };
    return this.#described.command;
  }

  #makePoisonRecords(marks: ApplyHistory): PoisonRecords {
    const { id, clock, logger, transport, retryPauseMs } = this.#options;
    return new PoisonRecords({
      id,
      raft: this.#raft,
      marks,
      refusals: this.#log.refusals,
      clock,
      logger,
      memberName: (node) => this.#peers.name(node),
      canAsk: (node) => this.#peers.isLogged(node),
      isRejoining: (node) => this.#peers.isRejoining(node),
      hasLostMember: (since) => this.#departures.since(since),
      send: (to, message) => {
        if (this.#peers.isConnected(to)) transport.send(to, encodePoisonMessage(message), []);
      },
      isHandover: (place) => this.#describe(place)?.isHandover === true,
      readIndex: (done) => this.#reads.ask(done, this.#now()),
      delivered: () => this.#delivery.index,
      released: () => this.#deliver(),
      retryPauseMs,
    });
  }

  start(): void {
    const { link, transport } = this.#options;
    link.onMessage((message) => {
      if (this.#state.isAway && refuseIfLogIsNeeded(link, message)) return;
      if (this.#state.phase !== 'failed') this.#guard(() => this.#fromEngine(message));
      else if (message.type === 'shutdown' || message.type === 'status') this.#fromEngine(message);
    });
    this.#feed?.start();
    transport.start({
      admit: (peer) => this.#admit(peer),
      connected: (peer) => this.#connections(() => this.#peers.connected(peer)),
      disconnected: (nodeId) => this.#connections(() => this.#disconnected(nodeId)),
      message: (from, head, body) => this.#guard(() => this.#fromPeer(from, head, body)),
      refused: (nodeId, refusal) => this.#guard(() => this.#peers.refused(nodeId, refusal)),
    });
    this.#memberNews.start();
    this.#maintenance.start();
    if (!this.#log.refusals.isEmpty) this.#notifyRefused();
    this.#publish();
    this.#drain();
    // A single voter need not wait for anyone.
    if (this.#raft.isSingleVoter) this.#guard(() => this.#raft.campaign());
    this.#scheduleTick();
  }

  /** Answers a node that starts or hangs, and adds it if it `joins`. Returns undefined once this node has stopped. */
  inquire({ from, incarnation }: Inquiry, joins: boolean): MemberView | undefined {
    if (this.#state.isHalted) return undefined;
    const leads = this.#raft.role === 'leader' && !this.#state.isAway;
    let refusal = '';
    if (joins && leads)
      this.#guard(() => {
        const added = this.#changes.join(from);
        if (typeof added === 'string') refusal = added;
        else this.#peers.logNew(added, incarnation);
      });
    const { index, configuration } = this.#memberNews.addresses.newest;
    const members = configuration.members.map(this.#options.localAddress ?? ((member) => member));
    const asker = members.find(({ name }) => name === from.name);
    const askerIncarnation = (asker && this.#peers.logged(asker.id)) ?? '';
    const isHealthyWithoutAsker = leads && this.#sickness.isHealthyWithout(asker?.id ?? 0);
    const committed = { index, configuration: { ...configuration, members } };
    return { leads, committed, askerIncarnation, refusal, isHealthyWithoutAsker };
  }

  /** Raft core, read only by tests and the simulation. */
  get raft(): RaftNode {
    return this.#raft;
  }

  /** State of this node, read only by tests and the simulation. */
  get state(): NodeState {
    return this.#state;
  }

  /** Trouble of this node, read only by tests and the simulation. */
  get trouble(): Trouble {
    return this.#sickness.trouble;
  }

  /** Decisions on records that end nodes, read only by the simulation. */
  get poison(): PoisonRecords | undefined {
    return this.#poison;
  }

  #scheduleTick(): void {
    this.#options.clock.after(this.#options.tickMs, () => {
      if (this.#state.isHalted) return;
      this.#absence.tick();
      if (this.#state.mayTick)
        this.#guard(() => {
          this.#raft.tick(this.#now());
          this.#peers.tick();
          this.#memberNews.tick();
          this.#changes.tick();
          this.#maintenance.tick();
          this.#poison?.tick();
          if (this.#state.phase === 'running') this.#sickness.tick(this.#state.mayDeliver ? this.#delivery.index : 0);
          if (this.#state.phase === 'running') this.#return.tick();
          this.#feed?.committed();
        });
      this.#scheduleTick();
    });
  }

  #now(): number {
    return this.#options.clock.monotonicMs();
  }

  /**
   * Runs an input through the core, then everything that follows from it. Inputs nest when one drops a connection. Only
   * the outermost has the outputs handled, since its state is half updated until it returns.
   */
  #guard(input: () => void): void {
    if (this.#state.isHalted) return;
    this.#inputDepth++;
    try {
      input();
    } finally {
      this.#inputDepth--;
    }
    if (this.#inputDepth > 0) return;
    if (this.#queue.isWaiting) this.#queue.proceed(this.#now());
    this.#drain();
  }

  // --- inputs

  #connections(change: () => void): void {
    this.#guard(() => {
      change();
      this.#leaderNotifier.notify();
    });
  }

  #disconnected(node: number): void {
    this.#sickness.received(node, undefined);
    this.#return.disconnected(node);
    this.#peers.disconnected(node);
  }

  #fromEngine(message: EngineMessage): void {
    const { link, transport } = this.#options;
    switch (message.type) {
      case 'propose':
        this.#queue.add(message, this.#now());
        return;
      case 'forward': {
        const code = this.#peers.forwardRefusal(message.leader, message.term);
        if (code !== undefined) link.send({ type: 'forward-failed', id: message.id, code });
        else transport.send(message.leader, encodeForward(message.id, message.term, message.count), [message.records]);
        return;
      }
      case 'forward-refused':
      case 'to-engine':
        transport.send(message.to, ...encodeEngineMessage(message)); // at most 2: head and body
        // A publication waits until its receiver has applied as much as this node, and its publisher waits for that.
        this.#raft.sendCommit(message.to);
        return;
      case 'read-index':
        this.#reads.ask(message.id, this.#now());
        return;
      case 'published':
        this.#maintenance.published({ ...message.snapshot, isInStore: message.isInStore === true });
        return;
      case 'chunk':
        this.#feed?.chunkRead(message.id, message.answer);
        return;
      case 'limit-log':
        this.#maintenance.limit(message.bytes);
        return;
      case 'placement':
        return this.#return.place(message.placement);
      case 'stopping':
        return this.#return.stopping();
      case 'snapshot-needs':
        this.#maintenance.keepRoomFor(message.needs);
        return;
      case 'log-version':
      case 'readiness':
        this.#peers.fromEngine(message);
        return;
      case 'restored':
        this.#restored(message.base, message.configuration);
        if (message.snapshot !== undefined) this.#maintenance.loaded(message.snapshot);
        return;
      case 'restore-failed':
        this.#raft.restoreFailed(message.index);
        return;
      case 'drop': {
        const { marks } = this.#options;
        const base = marks === undefined ? this.#log.base : engineBase(marks, this.#log);
        const mayDrop = this.#raft.unload(message.index);
        if (mayDrop) this.#state.transitionToLoading();
        link.send({ type: 'may-drop', base: mayDrop ? base : undefined });
        return;
      }
      case 'out':
        this.#raft.setOut(message.isOut);
        return;
      case 'unload':
        this.#raft.giveUpState();
        this.#state.transitionToUnloaded();
        this.#stateChanged();
        link.send({ type: 'unloaded' });
        return;
      case 'read-again': {
        const entries = this.#log.peek(message.from, this.#delivery.index, COMMITTED_MESSAGE_BYTES_MAX);
        link.send({ type: 'reread', entries: entries.map(({ bytes }) => copyBytes(bytes, 0, bytes.length)) });
        return;
      }
      case 'applied':
        this.#delivery.applied(message.bytes);
        this.#deliver();
        this.#feed?.committed();
        return;
      case 'transfer':
      case 'ask-transfer':
      case 'holding':
        return this.#transfers.fromEngine(message);
      case 'change-members':
        this.#changes.request(message.id, message.change);
        return;
      case 'refuse-record':
        link.send({ type: 'members-changed', id: message.id, error: this.#poison?.refuseByOperator(message.at) });
        return;
      case 'status':
        link.send(this.#peers.status(message.id, this.#commit, this.#maintenance.state(), this.#poisonState));
        return;
      case 'shutdown':
        this.#shutdown();
        return;
    }
  }

  #fromPeer(from: number, head: Uint8Array, body: readonly Uint8Array[]): void {
    if (this.#peers.isRegistering(from)) return;
    const { id, link, logger } = this.#options;
    const decoded = decodePeerMessage(from, id, head, body);
    if (typeof decoded === 'string') {
      logger.warn(
        { peer: this.#peers.name(from), fault: decoded },
        'a peer sent a message that cannot be read; it is ignored',
      );
      return;
    }
    this.#peers.heardFrom(from);
    switch (decoded.kind) {
      case 'raft':
        if (!this.#state.mayStep || !this.#absence.hasRoomFor(decoded.message)) return;
        if (this.#peers.meeting.holdsBack(decoded.message)) return;
        if (decoded.message.type === MessageType.heartbeatResponse) this.#maintenance.answered(from, decoded.room);
        this.#raft.step(decoded.message, this.#now());
        if (decoded.message.type === MessageType.preVote) this.#peers.sendMembers(from);
        return;
      case 'forward':
        this.#commitNotifier.forwarded(from);
        link.send({
          type: 'forwarded',
          from,
          id: decoded.id,
          term: decoded.term,
          count: decoded.count,
          records: decoded.records,
        });
        return;
      case 'engine':
        link.send(decoded.message);
        return;
      case 'configuration':
        this.#memberNews.update(decoded.at);
        return;
      case 'self':
        this.#sickness.received(from, decoded.health);
        this.#return.received(from, decoded.placement);
        return this.#peers.receive(from, decoded);
      case 'member':
        this.#peers.receive(from, decoded);
        return;
      case 'poison':
        this.#poison?.receive(from, decoded.message);
        return;
      case 'transfer':
        return this.#transfers.receive(from, decoded.message);
      case 'snapshot':
        this.#maintenance.receive(from, decoded.snapshot);
        return;
    }
  }

  #admit(peer: PeerIdentity): HandshakeRefusal | undefined {
    if (this.#state.isHalted) return STOPPING;
    const refusal = this.#peers.refusal(peer);
    if (refusal === undefined) this.#guard(() => this.#peers.welcome(peer));
    return refusal;
  }

  // --- outputs

  #drain(): void {
    if (this.#draining) return;
    this.#draining = true;
    this.#options.transport.cork?.();
    try {
      this.#handleReadies();
      if (this.#state.isHalted) return;
      this.#state.assertCoreAgrees(this.#raft);
      if (this.#writer.hasValues) this.#writer.persist();
      this.#publish();
      if (this.#raft.holdsCommit && this.#commitNotifier.held()) this.#handleReadies();
      this.#reads.timeRound();
      this.#feed?.committed();
      this.#membersMoved();
    } finally {
      this.#draining = false;
      this.#options.transport.uncork?.();
    }
  }

  #handleReadies(): void {
    while (!this.#state.isHalted && this.#raft.hasReady()) this.#handleReady(this.#raft.ready());
  }

  /** Acts on newly committed configurations. A node that was removed or replaced stops, once its last messages are sent. */
  #membersMoved(): void {
    this.#memberNews.committed();
    this.#changes.settle();
    const { removal } = this.#memberNews;
    const { phase, membership } = this.#state;
    if (phase !== 'running' || (removal === undefined && membership !== 'replaced')) return;
    const { logger } = this.#options;
    if (removal === undefined)
      logger.warn({}, 'the cluster has replaced this data directory: this node stops, and rejoins at its next start');
    else
      logger.warn(
        { reason: removal },
        'this node was removed from the cluster and is stopping; its data directory cannot be used again',
      );
    this.#stop(removal ?? 'its data directory was replaced');
  }

  #handleReady(ready: Ready): void {
    // A lease given up must be out of the cell before anything else happens.
    if (ready.softState !== undefined) this.#roleChanged(ready.softState);
    for (const member of ready.forgetful ?? []) this.#peers.forgot(member);
    if (ready.configurations !== undefined) this.#writer.rememberAll(this.#memberNews.changed(ready.configurations));
    if (ready.promiseMs !== undefined) this.#writer.rememberAll(promiseValue(ready.promiseMs));
    this.#publish(ready.commit);
    for (const message of ready.messages) this.#send(message);
    if (ready.restore !== undefined) this.#options.link.send({ type: 'restore', snapshot: ready.restore });
    if (ready.reset !== undefined) {
      this.#peers.reset(ready.reset.index);
      this.#writer.rememberAll(this.#log.refusals.reset());
      this.#writer.rememberAll(this.#departures.writtenFrom(0));
      this.#writer.reset(ready.reset, must(ready.hardState));
    }
    if (ready.hardState !== undefined || ready.entries.length > 0 || this.#writer.hasValues) this.#append(ready);
    else this.#writer.sendAfterWrites(ready.messagesAfterPersist);
    this.#peers.committed(ready.commit);
    for (const state of ready.readStates) this.#reads.answer(state.context, state.index, state.timeMs);
    for (const context of ready.readFailures) this.#reads.fail(context);
    this.#deliver();
  }

  /** Writes a Ready's entries, together with all that must be remembered about them. */
  #append({ entries, hardState, promiseMs, messagesAfterPersist }: Ready): void {
    const writer = this.#writer;
    this.#peers.appended(entries);
    writer.rememberAll(this.#departures.writtenFrom(entries[0]?.index ?? Infinity));
    for (const entry of entries)
      if (entry.kind === EntryKind.membership) writer.rememberAll(this.#departures.appended(entry));
    const refusals = this.#log.refusals.appended(entries, this.#log.base.index);
    writer.rememberAll(refusals);
    writer.append(entries, hardState, messagesAfterPersist, () => {
      if (promiseMs !== undefined) this.#raft.promiseStored(promiseMs);
      const last = entries.at(-1);
      if (last === undefined) return;
      this.#proposals.persisted(entries, this.#now());
      this.#raft.persisted(last.term, last.index);
    });
    // The refused records are read from the log, and these entries may contain them.
    if (refusals.length > 0) this.#notifyRefused();
  }

  /** Continues from the engine's restored state, unless the engine has meanwhile got further by the log. */
  #restored(base: LogBase, configuration: ConfigurationAt | undefined): void {
    const state = this.#state;
    const wasWaiting = !state.mayDeliver;
    const accepted = wasWaiting || base.index > this.#delivery.index;
    this.#raft.restored(base, configuration);
    this.#publish(base.index);
    if (accepted) {
      // A replay of the log could repeat the difference, so later starts begin behind it.
      if (state.data === 'unloaded') this.#options.marks?.skip(this.#delivery.index);
      if (wasWaiting) state.transitionToLoaded();
      this.#delivery.skipTo(base.index);
      this.#poison?.restored(base.index);
    }
    this.#options.link.send({ type: 'installed', index: base.index, accepted });
    this.#stateChanged();
    // A single node gets no other event that would deliver the next entries.
    this.#deliver();
    if (wasWaiting && this.#raft.isSingleVoter) this.#raft.campaign();
  }

  #send(message: Message): void {
    assert(!this.#state.isHalted, '[halted-is-silent] a node that has halted sends nothing');
    const commit = message.type === MessageType.readIndexResponse ? message.index : message.commit;
    assert(commit <= this.#commit, () => `[cell-first] commit index ${commit} is sent, and ${this.#commit} published`);
    if (message.to === this.#options.id) {
      this.#raft.step(message, this.#now());
      return;
    }
    // The snapshot stands for membership entries that the log after it lacks.
    if (message.type === MessageType.snapshot) this.#peers.sendMembers(message.to);
    // The follower's read waits until the commit index reaches it.
    if (message.type === MessageType.readIndexResponse) this.#raft.sendCommit(message.to);
    const filled = this.#filled(message);
    const room = message.type === MessageType.heartbeatResponse ? this.#maintenance.roomReport : undefined;
    this.#options.transport.send(message.to, encodeRaftHead(filled, room), raftBody(filled));
  }

  /** Adds to a message what the Raft core does not know. */
  #filled(message: Message): Message {
    if (message.type === MessageType.readIndexResponse) return { ...message, timeMs: this.#logTimeMs() };
    if (message.type !== MessageType.snapshot || this.#raft.hasData(message.to)) return message;
    return { ...message, reference: encodeLogStart(this.#raft, message.index, message.reference) };
  }

  /** Returns the leader's time for judging expiry: never behind the log. */
  #logTimeMs(): number {
    return Math.max(this.#peers.clocks.logClock.nowMs(), this.#raft.lastTimeMs);
  }

  /** Writes the lease, the term and the leader to the shared cell, and raises its commit index to `commit`. */
  #publish(commit = 0): void {
    const { role, term, leader } = this.#raft;
    const state = this.#state;
    const leading = role === 'leader';
    const lease = leading && state.mayHoldLease ? this.#raft.leaseUntilMs() : 0;
    this.#commit = Math.max(this.#commit, commit);
    this.#options.cell.publish(
      Number.isFinite(lease) && lease > 0 ? lease : 0,
      term,
      this.#commit,
      state.isAway || !this.#raft.hasData(leader) ? 0 : leader,
      leading && state.mayServe,
    );
  }

  /** Shows a change of what this node may do: in the shared cell, and only then to the engine. */
  #stateChanged(): void {
    this.#publish();
    this.#leaderNotifier.notify();
  }

  #roleChanged(state: NonNullable<Ready['softState']>): void {
    this.#publish();
    this.#peers.roleChanged();
    this.#proposals.notifyPlaces();
    this.#options.logger.info(
      { role: state.role, term: state.term, leader: state.leader === 0 ? 'none' : this.#peers.name(state.leader) },
      'raft state changed',
    );
    this.#leaderNotifier.notify();
    if (state.role === 'leader') this.#peers.lead();
  }

  /**
   * Last entry for observers. An entry that is not applied here may hold a record that no node can apply, which must
   * not get into an archive or a snapshot.
   */
  get #committedForOthers(): number {
    const { marks } = this.#options;
    return marks === undefined ? this.#commit : Math.min(this.#commit, marks.appliedIndex);
  }

  /** Hands committed entries to the engine, up to a poison record. */
  #deliver(): void {
    this.#delivery.deliver(Math.min(this.#commit, this.#poison?.deliverTo ?? Infinity));
  }

  /** Gives the engine the refused records, so that it refuses the same commands from now on. */
  #notifyRefused(): void {
    this.#options.link.send({ type: 'refused-records', records: this.#log.refusedRecords() });
  }

  #logFailed(reason: string): void {
    this.#state.transitionToFailed();
    this.#stateChanged();
    this.#options.logger.error(
      { reason },
      'the log cannot be written: this node stops acknowledging writes and gives up leadership; repair the ' +
        'disk or free some space, then restart the node',
    );
    this.#options.link.send({ type: 'log-failed', reason, isLasting: true });
    this.#changes.giveUp();
    this.#options.transport.close();
  }

  // --- operator

  /** Hands leadership over if another member can take it, then stops. */
  #shutdown(): void {
    const state = this.#state;
    if (state.phase === 'handingOver' || state.phase === 'closing') return;
    const target = !state.isAway && this.#raft.role === 'leader' ? this.#handover.bestTarget() : 0;
    if (target === 0) return this.#stop('');
    state.transitionToHandingOver();
    this.#handover.handOver(target, () => this.#stop(''));
  }

  #stop(reason: string): void {
    if (!this.#state.isHalted) this.#state.transitionToClosing(reason);
    this.#close();
  }

  #close(): void {
    const state = this.#state;
    const { clock, store, transport, link } = this.#options;
    if (state.phase === 'stopped') return;
    // Waits for writes under way: nothing would be lost, but a clean log opens faster.
    if (state.phase === 'closing' && !this.#writer.isIdle && store.waitsForRoom === undefined) {
      clock.after(1, () => this.#close());
      return;
    }
    this.#publish();
    state.transitionToStopped();
    transport.close();
    store.close();
    link.send({ type: 'stopped', reason: state.stopReason });
  }
}
