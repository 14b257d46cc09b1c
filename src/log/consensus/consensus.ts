// Consensus side of a node: feeds the Raft core with ticks, peers' messages, proposals and completed writes, and
// carries out each Ready in its order. Owns the order persist → send → publish.
//
// What must hold:
// - A Ready's `messagesAfterPersist` leave only after its entries and hard state, and all before them, are on disk.
// - The commit index stands in the shared cell before any message or reply carries it.
// - After the log store fails, this node sends, acknowledges and publishes nothing as leader again.
import { must } from '../../base/assert.ts';
import { copyBytes } from '../../base/bytes.ts';
import type { ConfigurationAt } from '../../base/configuration.ts';
import { EntryKind, entryRecordCount, entryTimeMs } from '../../base/entry.ts';
import { errorText } from '../../base/errors.ts';
import { isWitness } from '../../base/incarnation.ts';
import type { Inquiry, MemberView } from '../../base/inquiry.ts';
import type { ApplyHistory } from '../../base/interfaces/apply-marks.ts';
import type { CommittedEntry, EngineMessage, PoisonState } from '../../base/interfaces/link.ts';
import type { PeerIdentity } from '../../base/interfaces/transport.ts';
import { APPLY_WINDOW_BYTES, COMMITTED_MESSAGE_BYTES_MAX } from '../../base/limits.ts';
import type { LogBase } from '../../base/log-base.ts';
import { isSamePlace, type LogPlace } from '../../base/log-place.ts';
import type { RecordDescription } from '../../base/record-envelope.ts';
import { STOPPING, type HandshakeRefusal } from '../../base/refusals/handshake.ts';
import { RaftNode } from '../raft/raft.ts';
import { MessageType, type Entry, type Message, type Ready } from '../raft/types.ts';
import { Absence, refuseIfLogIsNeeded } from './absence.ts';
import { CachedLog } from './cached-log.ts';
import { CommitNotifier } from './commit-notifier.ts';
import type { ConsensusOptions } from './consensus-options.ts';
import { Departures, removesMember } from './departures.ts';
import { LeaderNotifier } from './leader-notifier.ts';
import { LeadershipTransfer } from './leadership-transfer.ts';
import { LogFeedServer } from './log-feed.ts';
import { LogMaintenance } from './log-maintenance.ts';
import { encodeLogStart } from './log-start.ts';
import { MemberNews } from './member-news.ts';
import { MembershipChanges } from './membership-changes.ts';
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
import { raftConfig } from './raft-config.ts';
import { ReadRequests } from './read-requests.ts';

const NO_BYTES = new Uint8Array(0);
/** First machine version whose members exchange messages about records that ended a process. */
const POISON_MACHINE_VERSION = 4;

export class Consensus {
  readonly #options: ConsensusOptions;
  readonly #raft: RaftNode;
  readonly #log: CachedLog;
  readonly #peers: PeerAdmission;
  readonly #handover: LeadershipTransfer;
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
  #delivered: number;
  /** True once the engine has the entry that removes this node. */
  #isRemovalDelivered = false;
  /** True from the engine's `unload` until it has restored the other members' data. */
  #isUnloaded = false;
  #unappliedBytes = 0;
  readonly #unappliedBytesMax: number;
  #commit = 0;
  /** Appends handed to the store and not completed; #heldMessages wait for the last of them. */
  #appendsInFlight = 0;
  #heldMessages: Message[] = [];
  #meta = new Map<string, Uint8Array>();
  #failed: string | undefined;
  readonly #absence: Absence;
  #stopping = false;
  #stopped = false;
  #draining = false;
  #inputDepth = 0;

  constructor(options: ConsensusOptions) {
    this.#options = options;
    const hasData = !isWitness(options.incarnation);
    this.#unappliedBytesMax = hasData ? APPLY_WINDOW_BYTES : COMMITTED_MESSAGE_BYTES_MAX;
    this.#log = new CachedLog(options.store, () => this.#raft, options.discard, !hasData);
    this.#delivered = options.store.base.index;
    this.#raft = new RaftNode(raftConfig(options, this.#log, (node) => this.#peers.hasData(node)));
    this.#log.refusals.settledIndex = () => Math.min(this.#raft.commit, this.#raft.persistedIndex);
    this.#departures = new Departures(options.store, this.#raft.configuration);
    this.#memberNews = new MemberNews({ localAddress: (member) => member, ...options, raft: this.#raft });
    this.#peers = new PeerAdmission(options, {
      raft: this.#raft,
      memberNews: this.#memberNews,
      remember: (name, value) => this.#meta.set(name, value),
      persist: (then) => this.#append([], undefined, undefined, then),
    });
    const { id, observers, link, clock, logger } = options;
    const isConnected = (node: number): boolean => this.#peers.isConnected(node);
    this.#proposals = new ProposalIndex(link);
    this.#queue = new ProposalQueue(this.#raft, link, this.#proposals);
    this.#reads = new ReadRequests(this.#raft, link, () => this.#logTimeMs());
    const disk = new OwnDisk(options.store);
    this.#absence = new Absence(options, {
      disk,
      leads: () => this.#raft.role === 'leader',
      changed: () => {
        this.#publish();
        this.#leaderNotifier.notify();
      },
    });
    this.#maintenance = new LogMaintenance(options, {
      disk,
      handOver: (target, done) => this.#handover.transfer(target, done),
      log: this.#log,
      raft: this.#raft,
      isConnected,
      memberName: (node) => this.#peers.name(node),
      persist: (meta) => this.#append([], undefined, meta, undefined),
      delivered: () => this.#delivered,
    });
    this.#changes = new MembershipChanges({
      id,
      raft: this.#raft,
      clock,
      logger,
      isConnected,
      unreachable: options.unreachable,
      electionMs: options.electionTicks * options.tickMs,
      leaveMs: options.leaveMs ?? 0,
      surplusChanged: (isSurplus) => link.send({ type: 'surplus', isSurplus }),
      isPinned: (node) => this.#peers.isPinned(node),
      done: (request, error) => link.send({ type: 'members-changed', id: request, error }),
    });
    const isAway = (): boolean => this.#isAway || this.#leadsWithoutData;
    this.#leaderNotifier = new LeaderNotifier({ id, raft: this.#raft, link, isConnected, isAway });
    this.#commitNotifier = new CommitNotifier(this.#raft, clock, (input) => this.#guard(input));
    this.#feed =
      observers === undefined
        ? undefined
        : new LogFeedServer({
            log: this.#log,
            observers,
            link,
            snapshotBytesPerSecond: options.snapshotBytesPerSecond,
            clock,
            logger,
            commit: () => this.#committedForOthers,
            // A node that is away or unloaded applies no more entries, so its observers must go to another member.
            leadership: () => {
              const hasLeader = this.#raft.leader !== 0 && !this.#isAway && !this.#isUnloaded;
              return { leads: hasLeader && this.#raft.role === 'leader', hasLeader };
            },
            isHalted: () => this.#halted,
            hasData,
          });
    this.#poison = options.marks === undefined ? undefined : this.#makePoisonRecords(options.marks);
    this.#handover = new LeadershipTransfer({
      id,
      raft: this.#raft,
      clock,
      timeoutMs: 2 * options.electionTicks * options.tickMs,
      isConnected,
      isHalted: () => this.#halted,
    });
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
      canAsk: (node) => this.#peers.isPinned(node) && this.#peers.versionOf(node) >= POISON_MACHINE_VERSION,
      isRejoining: (node) => this.#peers.isRejoining(node),
      hasLostMember: (since) => this.#departures.since(since),
      send: (to, message) => {
        if (this.#peers.versionOf(to) >= POISON_MACHINE_VERSION) transport.send(to, encodePoisonMessage(message), []);
      },
      isHandover: (place) => this.#describe(place)?.isHandover === true,
      readIndex: (done) => this.#reads.ask(done, this.#now()),
      delivered: () => this.#delivered,
      released: () => this.#deliver(),
      retryPauseMs,
    });
  }

  start(): void {
    const { link, transport } = this.#options;
    link.onMessage((message) => {
      if ((this.#failed !== undefined || this.#isAway) && refuseIfLogIsNeeded(link, message)) return;
      if (this.#failed === undefined) this.#guard(() => this.#fromEngine(message));
      else if (message.type === 'shutdown' || message.type === 'status') this.#fromEngine(message);
    });
    this.#feed?.start();
    transport.start({
      admit: (peer) => this.#admit(peer),
      connected: (peer) => this.#connections(() => this.#peers.connected(peer)),
      disconnected: (nodeId) => this.#connections(() => this.#peers.disconnected(nodeId)),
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

  /** Answers a node that starts, and adds it if it `joins`. Returns undefined once this node has stopped. */
  inquire({ from, incarnation }: Inquiry, joins: boolean): MemberView | undefined {
    if (this.#halted) return undefined;
    const leads = this.#raft.role === 'leader' && !this.#isAway;
    let refusal = '';
    if (joins && leads)
      this.#guard(() => {
        const added = this.#changes.join(from);
        if (typeof added === 'string') refusal = added;
        else this.#peers.pinNew(added, incarnation);
      });
    const { index, configuration } = this.#memberNews.addresses.newest;
    const members = configuration.members.map(this.#options.localAddress ?? ((member) => member));
    const asker = members.find(({ name }) => name === from.name);
    const askerIncarnation = (asker && this.#peers.logged(asker.id)) ?? '';
    return { leads, committed: { index, configuration: { ...configuration, members } }, askerIncarnation, refusal };
  }

  /** Raft core, read only by tests and the simulation. */
  get raft(): RaftNode {
    return this.#raft;
  }

  /** Decisions on records that end nodes, read only by the simulation. */
  get poison(): PoisonRecords | undefined {
    return this.#poison;
  }

  #scheduleTick(): void {
    this.#options.clock.after(this.#options.tickMs, () => {
      if (this.#halted) return;
      this.#absence.tick();
      if (!this.#absence.isPaused)
        this.#guard(() => {
          this.#raft.tick(this.#now());
          this.#peers.tick();
          this.#memberNews.tick();
          this.#changes.tick();
          this.#maintenance.tick();
          this.#poison?.tick();
          this.#feed?.committed();
        });
      this.#scheduleTick();
    });
  }

  get #isAway(): boolean {
    return this.#absence.isAway;
  }

  /** True while this node leads only to hand over. For its engine there is then no leader. */
  get #leadsWithoutData(): boolean {
    return this.#isUnloaded && this.#raft.role === 'leader';
  }

  get #halted(): boolean {
    return this.#failed !== undefined || this.#stopped;
  }

  #now(): number {
    return this.#options.clock.monotonicMs();
  }

  /**
   * Runs an input through the core, then everything that follows from it. Inputs nest when one drops a connection. Only
   * the outermost has the outputs handled, since its state is half updated until it returns.
   */
  #guard(input: () => void): void {
    if (this.#halted) return;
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
        link.send({ type: 'may-drop', base: this.#raft.unload(message.index) ? base : undefined });
        return;
      }
      case 'out':
        this.#raft.setOut(message.isOut);
        return;
      case 'unload':
        this.#raft.giveUpState();
        this.#isUnloaded = true;
        this.#leaderNotifier.notify();
        link.send({ type: 'unloaded' });
        return;
      case 'read-again': {
        const entries = this.#log.peek(message.from, this.#delivered, COMMITTED_MESSAGE_BYTES_MAX);
        link.send({ type: 'reread', entries: entries.map(({ bytes }) => copyBytes(bytes, 0, bytes.length)) });
        return;
      }
      case 'applied':
        this.#unappliedBytes -= message.bytes;
        this.#deliver();
        this.#feed?.committed();
        return;
      case 'transfer':
        this.#handover.transfer(message.target, (error) => link.send({ type: 'transferred', id: message.id, error }));
        return;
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
    if (this.#peers.isPinning(from)) return;
    const { id, link, logger } = this.#options;
    const decoded = decodePeerMessage(from, id, head, body);
    if (typeof decoded === 'string') {
      logger.warn(
        { peer: this.#peers.name(from), fault: decoded },
        'a peer sent a message that cannot be read; it is ignored',
      );
      return;
    }
    this.#peers.markActive(from);
    switch (decoded.kind) {
      case 'raft':
        if (!this.#absence.admits(decoded.message)) return;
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
      case 'member':
      case 'self':
        this.#peers.receive(from, decoded);
        return;
      case 'poison':
        this.#poison?.receive(from, decoded.message);
        return;
      case 'snapshot':
        this.#maintenance.receive(from, decoded.snapshot);
        return;
    }
  }

  #admit(peer: PeerIdentity): HandshakeRefusal | undefined {
    if (this.#halted) return STOPPING;
    const refusal = this.#peers.refusal(peer);
    if (refusal === undefined) this.#guard(() => this.#peers.welcome(peer));
    return refusal;
  }

  // --- outputs

  #drain(): void {
    if (this.#draining) return;
    this.#draining = true;
    try {
      while (!this.#halted && this.#raft.hasReady()) this.#handleReady(this.#raft.ready());
      if (!this.#halted && this.#meta.size > 0) this.#append([], undefined, undefined, undefined);
      if (!this.#halted) this.#publish();
      if (this.#raft.holdsCommit && !this.#halted && this.#commitNotifier.held()) {
        while (!this.#halted && this.#raft.hasReady()) this.#handleReady(this.#raft.ready());
      }
      this.#feed?.committed();
      this.#membersMoved();
    } finally {
      this.#draining = false;
    }
  }

  /** Acts on newly committed configurations. A node that was removed or replaced stops, once its last messages are sent. */
  #membersMoved(): void {
    if (this.#halted) return;
    this.#memberNews.committed();
    this.#changes.settle();
    const { removal } = this.#memberNews;
    if (this.#stopping || (removal === undefined && !this.#peers.isReplaced)) return;
    this.#stopping = true;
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
    if (ready.commit > this.#commit) this.#commit = ready.commit;
    if (ready.configurations !== undefined) this.#meta.set(...this.#memberNews.changed(ready.configurations)); // at most 2: name and value
    this.#publish();
    for (const message of ready.messages) this.#send(message);
    if (ready.restore !== undefined) this.#options.link.send({ type: 'restore', snapshot: ready.restore });
    if (ready.reset !== undefined) {
      this.#appendsInFlight++;
      this.#peers.reset(ready.reset.index);
      for (const [name, value] of this.#log.refusals.reset()) this.#meta.set(name, value);
      this.#log.reset(
        ready.reset,
        must(ready.hardState),
        (error) => this.#written(error, () => undefined),
        new Map(this.#meta),
      );
    }
    if (ready.hardState !== undefined || ready.entries.length > 0 || this.#meta.size > 0) {
      const after = ready.messagesAfterPersist;
      const last = ready.entries.at(-1);
      this.#append(ready.entries, ready.hardState, undefined, () => {
        if (last !== undefined) {
          this.#proposals.persisted(ready.entries, this.#now());
          this.#raft.persisted(last.term, last.index);
        }
        for (const message of after) this.#send(message);
      });
    } else if (this.#appendsInFlight > 0) {
      for (const message of ready.messagesAfterPersist) this.#heldMessages.push(message);
    } else {
      for (const message of ready.messagesAfterPersist) this.#send(message);
    }
    this.#peers.committed(ready.commit);
    for (const state of ready.readStates) this.#reads.answer(state.context, state.index, state.timeMs);
    for (const context of ready.readFailures) this.#reads.fail(context);
    this.#deliver();
  }

  #append(
    entries: readonly Entry[],
    hardState: Ready['hardState'],
    meta: ReadonlyMap<string, Uint8Array> | undefined,
    then: (() => void) | undefined,
  ): void {
    if (meta !== undefined) for (const [name, value] of meta) this.#meta.set(name, value);
    const hasRefusals = this.#noteAppended(entries);
    const all = this.#meta.size === 0 ? undefined : this.#meta;
    if (all !== undefined) this.#meta = new Map();
    const held = this.#heldMessages;
    this.#heldMessages = [];
    this.#appendsInFlight++;
    this.#log.append(
      {
        entries: entries.map((entry) => entry.bytes),
        hardState,
        meta: all,
      },
      entries,
      (error) => {
        this.#written(error, () => {
          then?.();
          for (const message of held) this.#send(message);
        });
      },
    );
    // The entries may contain the refused records.
    if (hasRefusals) this.#notifyRefused();
  }

  /** Adds to #meta what must be stored with these entries. Returns true if the refused records have changed. */
  #noteAppended(entries: readonly Entry[]): boolean {
    const all = this.#meta;
    this.#peers.appended(entries);
    for (const entry of entries) {
      if (entry.kind !== EntryKind.membership) continue;
      for (const [name, value] of this.#departures.appended(entry)) all.set(name, value);
    }
    const refusals = this.#log.refusals.appended(entries, this.#log.base.index);
    for (const [name, value] of refusals) all.set(name, value);
    return refusals.length > 0;
  }

  #written(error: Error | undefined, then: () => void): void {
    if (this.#halted) return;
    if (error !== undefined) {
      this.#logFailed(errorText(error));
      return;
    }
    this.#guard(() => {
      this.#appendsInFlight--;
      then();
      if (this.#appendsInFlight > 0) return;
      const waiting = this.#heldMessages;
      this.#heldMessages = [];
      for (const message of waiting) this.#send(message);
    });
  }

  /** Continues from the engine's restored state, unless the engine has meanwhile got further by the log. */
  #restored(base: LogBase, configuration: ConfigurationAt | undefined): void {
    const wasLoading = this.#raft.loading;
    const accepted = base.index > this.#delivered || (wasLoading && base.index === this.#delivered);
    this.#raft.restored(base, configuration);
    if (base.index > this.#commit) this.#commit = base.index;
    this.#publish();
    if (accepted) {
      if (this.#isUnloaded) this.#options.marks?.skip(this.#delivered);
      this.#isUnloaded = false;
      this.#delivered = base.index;
      this.#proposals.forget(base.index);
      this.#poison?.restored(base.index);
    }
    this.#options.link.send({ type: 'installed', index: base.index, accepted });
    this.#leaderNotifier.notify();
    // A single node gets no other event that would deliver the next entries.
    this.#deliver();
    if (wasLoading && this.#raft.isSingleVoter) this.#raft.campaign();
  }

  #send(message: Message): void {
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

  #publish(): void {
    const { role, term, leader } = this.#raft;
    const leading = role === 'leader';
    const isServing = !this.#halted && !this.#isAway && !this.#leadsWithoutData;
    const lease = leading && isServing && !this.#stopping ? this.#raft.leaseUntilMs() : 0;
    this.#options.cell.publish(
      Number.isFinite(lease) && lease > 0 ? lease : 0,
      term,
      this.#commit,
      this.#isAway || !this.#raft.hasData(leader) ? 0 : leader,
      leading && isServing,
    );
  }

  #roleChanged(state: {
    role: 'follower' | 'precandidate' | 'candidate' | 'leader';
    leader: number;
    term: number;
  }): void {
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

  /**
   * Hands committed entries to the engine, as far as its window allows. Stops before a poison record, and after this
   * node's removal: nobody asks a former member what it has told clients.
   */
  #deliver(): void {
    const to = Math.min(this.#commit, this.#poison?.deliverTo ?? Infinity);
    while (!this.#raft.loading && this.#delivered < to && this.#unappliedBytes < this.#unappliedBytesMax) {
      if (this.#isRemovalDelivered) return;
      const from = this.#delivered + 1;
      const entries = this.#log.peek(from, to, COMMITTED_MESSAGE_BYTES_MAX);
      const out: CommittedEntry[] = [];
      const committedMs = this.#proposals.isEmpty ? 0 : this.#now();
      for (const entry of entries) {
        this.#delivered = entry.index;
        this.#unappliedBytes += entry.bytes.length;
        const own = this.#proposals.committed(entry);
        const proposal = own?.id ?? 0;
        if (entry.kind === EntryKind.membership) this.#isRemovalDelivered = removesMember(entry, this.#options.id);
        this.#commitNotifier.committed(entryRecordCount(entry.bytes));
        out.push({
          index: entry.index,
          term: entry.term,
          timeMs: entryTimeMs(entry.bytes),
          proposal,
          bytes: proposal === 0 || this.#log.refusals.has(entry.index) ? entry.bytes : NO_BYTES,
          takenMs: own?.takenMs ?? 0,
          persistedMs: own?.persistedMs ?? 0,
          committedMs,
        });
        if (this.#isRemovalDelivered) break;
      }
      this.#options.link.send({ type: 'committed', entries: out });
    }
  }

  /** Gives the engine the refused records, so that it refuses the same commands from now on. */
  #notifyRefused(): void {
    this.#options.link.send({ type: 'refused-records', records: this.#log.refusedRecords() });
  }

  #logFailed(reason: string): void {
    this.#failed = reason;
    this.#options.cell.publish(0, this.#raft.term, this.#commit, 0, false);
    this.#options.logger.error(
      { reason },
      'the log cannot be written: this node stops acknowledging writes and gives up leadership; repair the ' +
        'disk or free some space, then restart the node',
    );
    this.#options.link.send({ type: 'state', role: 'follower', leader: 0, term: this.#raft.term });
    this.#options.link.send({ type: 'log-failed', reason, isLasting: true });
    this.#changes.giveUp();
    this.#options.transport.close();
  }

  // --- operator

  /** Hands leadership over if another member can take it, then stops. */
  #shutdown(): void {
    if (this.#stopping) return;
    this.#stopping = true;
    const target =
      this.#failed === undefined && !this.#isAway && this.#raft.role === 'leader' ? this.#handover.bestTarget() : 0;
    if (target === 0) {
      this.#stop('');
      return;
    }
    this.#handover.handOver(target, () => this.#stop(''));
  }

  #stop(reason: string): void {
    if (this.#stopped) return;
    // Waits for writes under way: nothing would be lost, but a clean log opens faster.
    if (this.#appendsInFlight > 0 && this.#failed === undefined && this.#options.store.waitsForRoom === undefined) {
      this.#options.clock.after(1, () => this.#stop(reason));
      return;
    }
    this.#publish();
    this.#stopped = true;
    this.#options.transport.close();
    this.#options.store.close();
    this.#options.link.send({ type: 'stopped', reason });
  }
}
