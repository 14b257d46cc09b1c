// Other members as this node sees them: who is let in, who is connected, whose votes count, and which membership
// entries the leader proposes. Owns the connections' state, the registered directories (rules in incarnations.ts) and
// this node's own membership (own-membership.ts).
//
// What must hold:
// - [registered-first] Nothing that a peer says is used before its data directory is registered on disk
//   (`isRegistering`).
// - [muted-exactly] Raft mutes exactly the directories that do not count, this node's own included. Only `#recount`
//   mutes and unmutes, and every change of the registrations or of the pending entries calls it.
// - [nothing-inherited] A member's votes and acknowledgements never count for another of its directories.
// - [replace-with-majority] A leader logs a replacement only while the other members could commit it.
import { least } from '../../base/extremes.ts';
import type { Health } from '../../base/health.ts';
import { isWitness } from '../../base/incarnation.ts';
import { INFLIGHT_BYTES_MAX } from '../../base/limits.ts';
import type { Clock } from '../../base/interfaces/clock.ts';
import type {
  ConsensusLink,
  ConsensusMessage,
  EngineMessage,
  PoisonState,
  LogState,
  MemberState,
  MemberVersion,
} from '../../base/interfaces/link.ts';
import type { LogStore } from '../../base/interfaces/log-store.ts';
import type { PeerIdentity, Transport } from '../../base/interfaces/transport.ts';
import type { ForwardFailure } from '../../base/refusals/forward.ts';
import type { HandshakeRefusal } from '../../base/refusals/handshake.ts';
import { quorumOf } from '../raft/membership.ts';
import { quorumHas } from '../raft/quorum.ts';
import type { RaftNode } from '../raft/raft.ts';
import type { Entry } from '../raft/types.ts';
import { FirstMeeting } from './first-meeting.ts';
import {
  encodeIncarnationChange,
  Incarnations,
  type IncarnationChange,
  type IncarnationsOptions,
} from './incarnations.ts';
import type { LogWriter } from './log-writer.ts';
import type { MemberNews } from './member-news.ts';
import { DATA_VOTERS_MIN } from './membership-changes.ts';
import type { NodeState } from './node-state.ts';
import { OwnMembership, type OwnMembershipOptions } from './own-membership.ts';
import { ClockWatch } from './peer-clocks.ts';
import {
  encodeMember,
  encodeSelfReport,
  type NamingReport,
  type PlacementReport,
  type SelfReport,
} from './peer-message.ts';

export interface PeerAdmissionOptions extends OwnMembershipOptions, Pick<IncarnationsOptions, 'founders'> {
  readonly incarnation: string;
  readonly store: LogStore;
  readonly transport: Transport;
  readonly link: ConsensusLink;
  readonly clock: Clock;
}

export interface PeerAdmissionHost {
  readonly raft: RaftNode;
  readonly state: NodeState;
  readonly memberNews: MemberNews;
  readonly writer: Pick<LogWriter, 'remember' | 'persist'>;
  readonly healthOf: (node: number) => Health | undefined;
  readonly placementOf: (node: number) => PlacementReport | undefined;
}

/** Bytes queued for the leader above which nothing more is forwarded to it. */
const FORWARD_QUEUE_BYTES_MAX = INFLIGHT_BYTES_MAX;
const REFUSAL_QUIET_MS = 60_000;
const REFUSALS_KEPT_MAX = 64;
/**
 * Ticks after which peers are notified of members again: such messages may get lost, or dropped while the receiver
 * registers this node.
 */
const TICKS_BETWEEN_NEWS = 20;
const NO_BODY: readonly Uint8Array[] = [];

export class PeerAdmission {
  readonly #options: PeerAdmissionOptions;
  readonly #host: PeerAdmissionHost;
  readonly #incarnations: Incarnations;
  readonly clocks: ClockWatch;
  readonly meeting: FirstMeeting;
  readonly #own: OwnMembership;
  readonly #connected = new Map<number, PeerIdentity>();
  /** Identity under which each peer was last let in, since the start. */
  readonly #welcomed = new Map<number, PeerIdentity>();
  /** Peers whose registration is being written to disk: their messages are dropped until then. */
  readonly #registering = new Set<number>();
  readonly #lastContactMs = new Map<number, number>();
  readonly #refusalsQuietUntilMs = new Map<string, number>();
  #ticks = 0;
  /** Nodes for which this leader has proposed a membership entry in this term. */
  #changesProposed = new Set<number>();
  /** Commit index of the last Ready, whose entries the store has been given. */
  #commit = 0;
  /** Machine version of the log, as far as the engine has applied it. Peers that can't run it are refused. */
  logVersion = 1;
  /** Member versions that the engine was last told, as JSON. */
  #versionsReported = '';

  constructor(options: PeerAdmissionOptions, host: PeerAdmissionHost) {
    this.#options = options;
    this.#host = host;
    this.clocks = new ClockWatch({ ...options, raft: host.raft });
    this.#incarnations = new Incarnations({
      ...options,
      addresses: host.memberNews.addresses,
      remember: (name, value) => host.writer.remember(name, value),
    });
    this.meeting = new FirstMeeting(options.founders !== undefined, { ...host, incarnations: this.#incarnations });
    this.#own = new OwnMembership(options, {
      ...host,
      incarnations: this.#incarnations,
      meeting: this.meeting,
      recount: () => this.#recount(),
    });
    host.raft.setReady(options.id, false);
    // A witness must not leave elections to members that it has not heard from.
    if (isWitness(options.incarnation))
      for (const { id } of host.raft.configuration.members) host.raft.setReady(id, false);
    this.#recount();
  }

  isConnected(node: number): boolean {
    return this.#connected.has(node);
  }

  /** Returns false for a witness. One that this node has never heard of counts as having data. */
  hasData(node: number): boolean {
    const present =
      node === this.#options.id ? this.#incarnations.ownIncarnation : this.#connected.get(node)?.incarnation;
    return !(present === undefined ? this.#incarnations.isWitness(node) : isWitness(present));
  }

  /** Returns why records are not forwarded to `to` as the leader of that term, or undefined. */
  forwardRefusal(to: number, inTerm: number): ForwardFailure | undefined {
    const { term, leader } = this.#host.raft;
    if (term !== inTerm || leader !== to || !this.isConnected(to)) return 'leader-gone';
    // The transport would drop the records silently, and their clients would be told UNCERTAIN.
    return this.#options.transport.queuedBytes(to) > FORWARD_QUEUE_BYTES_MAX ? 'queue-full' : undefined;
  }

  isRegistering(node: number): boolean {
    return this.#registering.has(node);
  }

  heardFrom(node: number): void {
    this.#lastContactMs.set(node, this.#now());
  }

  /** Returns the milliseconds since the last message from this member; -1 without any. */
  silentMs(node: number): number {
    const lastContactMs = this.#lastContactMs.get(node);
    return lastContactMs === undefined ? -1 : Math.round(this.#now() - lastContactMs);
  }

  /** Returns whether the peer is connected, and its acknowledgements count. */
  canHelp(node: number): boolean {
    return this.isConnected(node) && this.#counts(node);
  }

  /** Sends this node's report on itself to all peers. */
  reportToAll(): void {
    for (const peer of this.#connected.values()) this.#report(peer);
  }

  name(id: number): string {
    return this.#host.memberNews.name(id);
  }

  status(id: number, commitIndex: number, log: LogState, poison: PoisonState): ConsensusMessage {
    const { store, id: self } = this.#options;
    const incarnation = this.#incarnations.ownIncarnation;
    const { raft, state, memberNews, healthOf, placementOf } = this.#host;
    const {
      role,
      lastIndex,
      peers,
      configuration: { voters, learners },
    } = raft.status();
    const { awaited } = this.meeting;
    const members = memberNews.members.map((member): MemberState => {
      const part = voters.includes(member.id) ? 'voter' : learners.includes(member.id) ? 'learner' : 'leaving';
      if (member.id === self)
        return {
          ...member,
          role: part,
          incarnation,
          match: lastIndex,
          rejoining: state.isRejoining,
          connected: true,
          isVoteBlocked: raft.isVoteBlocked,
          ready: state.isReady,
          hasData: this.hasData(self),
          silentMs: 0,
          health: healthOf(self),
          placement: placementOf(self),
        };
      const peer = peers.find(({ id: other }) => other === member.id);
      const match = role === 'leader' ? (peer?.match ?? -1) : -1;
      return {
        ...member,
        role: part,
        incarnation: this.#incarnations.registered(member.id) ?? '',
        // The peer's own report counts too: until it hears that it was readmitted, it does not vote.
        match,
        rejoining: (peer?.muted ?? false) || this.#connected.get(member.id)?.rejoining === true,
        connected: this.isConnected(member.id),
        absence: this.#options.transport.absenceOf?.(member.id),
        ...(awaited.includes(member.id) && { isAwaited: true }),
        // Raft counts a member that it has never heard from as ready, to leave it the first election.
        ready: this.isConnected(member.id) && raft.isReady(member.id),
        hasData: this.hasData(member.id),
        silentMs: this.silentMs(member.id),
        health: healthOf(member.id),
        placement: placementOf(member.id),
      };
    });
    return {
      type: 'status',
      id,
      firstIndex: store.firstIndex,
      lastIndex,
      commitIndex,
      syncedIndex: Math.min(commitIndex, raft.persistedIndex),
      log,
      members,
      changing: !raft.configurationSettled,
      poison,
      previousSecretUsers: this.#options.transport.previousSecretUsers?.() ?? [],
      unencryptedPeers: this.#options.transport.unencryptedPeers?.() ?? [],
    };
  }

  /** Returns true when the log names the node's data directory, so its acknowledgements stand for that one. */
  isLogged(node: number): boolean {
    const peer = this.#connected.get(node);
    return peer !== undefined && !peer.rejoining && this.#incarnations.logged(node) === peer.incarnation;
  }

  /** Returns the incarnation that the log names for this node, or undefined. */
  logged(node: number): string | undefined {
    return this.#incarnations.logged(node);
  }

  /** Has the log name the directory of a member that was just added, so that it need not come as a replacement. */
  logNew(node: number, incarnation: string): void {
    this.#proposeMembership({ op: 'pin', node, incarnation });
  }

  isRejoining(node: number): boolean {
    return this.#connected.get(node)?.rejoining === true;
  }

  #now(): number {
    return this.#options.clock.monotonicMs();
  }

  /**
   * Proposes rejoining members and learners again, since a transfer may have refused the proposal. Repeats the news to
   * peers now and then.
   */
  tick(): void {
    const { raft } = this.#host;
    const isNewsDue = ++this.#ticks % TICKS_BETWEEN_NEWS === 0;
    for (const peer of this.#connected.values()) {
      if (isNewsDue) this.#announce(peer);
      // The first election waits for these reports.
      else if (this.meeting.isOn) this.#report(peer);
      if (!peer.rejoining && !raft.configuration.learners.includes(peer.nodeId)) continue;
      this.#reconcile(peer);
      if (peer.rejoining && raft.role === 'leader') this.#notifyTakenIn(peer);
    }
    this.#notifyVersions();
    this.#beginFirstTerm();
    // This node may have been the only member when it became the leader.
    if (raft.configuration.learners.length > 0 && raft.role === 'leader') this.#logSelf();
  }

  /**
   * Starts the first election of a new cluster as soon as this node may stand, and a majority is connected: there is no
   * earlier promise or timeout to wait for.
   */
  #beginFirstTerm(): void {
    const { raft } = this.#host;
    if (raft.term > 0) return;
    const { id } = this.#options;
    const { voters } = raft.configuration;
    const there = voters.filter((voter) => voter === id || (this.isConnected(voter) && !this.isRegistering(voter)));
    if (least(voters.filter((voter) => this.hasData(voter))) === id && 2 * there.length > voters.length)
      raft.campaign();
  }

  roleChanged(): void {
    this.#changesProposed = new Set();
  }

  lead(): void {
    for (const peer of this.#connected.values()) this.#reconcile(peer);
    this.#logSelf();
    this.#notifyVersions();
  }

  /** Tells the engine which machine versions the other members run, if that changed. */
  #notifyVersions(): void {
    const members = this.#host.memberNews.members.filter(({ id }) => id !== this.#options.id);
    const others = members.map(({ id, name }): MemberVersion => ({
      id,
      name,
      machineVersion: this.#connected.get(id)?.machineVersion ?? 0,
      ...(this.#connected.get(id)?.holdsVersion === true ? { holdsVersion: true } : {}),
      hasData: this.hasData(id),
      ...(this.#host.raft.configuration.learners.includes(id) ? { isLearner: true } : {}),
    }));
    const text = JSON.stringify(others);
    if (text === this.#versionsReported) return;
    this.#versionsReported = text;
    this.#options.link.send({ type: 'versions', others });
  }

  /** Records entries that are about to go to the store. */
  appended(entries: readonly Entry[]): void {
    // The first entry ends the wait for the founders.
    if (this.#incarnations.appended(entries) || this.#host.state.membership === 'barred') this.#recount();
  }

  /** Records that a snapshot up to `index` is about to replace the log. */
  reset(index: number): void {
    this.#incarnations.reset(index);
    this.#recount();
  }

  /** Handles the commit index of a Ready, once its entries have gone to the store. */
  committed(commit: number): void {
    this.#commit = commit;
    if (this.#incarnations.committed(commit)) this.#recount();
    this.#own.maybeEndRejoin(commit);
  }

  /** Tells Raft whose votes and acknowledgements count, after a change of what is known of the directories. */
  #recount(): void {
    const { raft, state } = this.#host;
    // A single voter has nobody to ask, and counts nobody else.
    if (raft.isSingleVoter) this.#incarnations.closeGap();
    const hasChanged = this.#own.review();
    const uncounted = [...this.#welcomed.keys()].filter((node) => !this.#counts(node));
    raft.setMuted([...uncounted, ...(state.mayLead ? [] : [this.#options.id])]);
    if (hasChanged) this.reportToAll();
  }

  /**
   * Returns true if the votes and acknowledgements of this peer count. A directory that still rejoins may know no term
   * at all, and would acknowledge a deposed leader's entries. So a report of its readmission is not enough: this node's
   * own log must be committed that far.
   */
  #counts(node: number): boolean {
    const peer = this.#welcomed.get(node);
    if (peer === undefined) return true;
    const known = this.#incarnations;
    return known.counts(node, peer.incarnation) && (!peer.rejoining || known.registeredAt(node) <= this.#commit);
  }

  /**
   * Tells a peer which data directories the members have: it may have missed a replacement, and would refuse that
   * member, even as its leader.
   */
  sendMembers(to: number): void {
    for (const member of this.#incarnations.report().namings) {
      this.#options.transport.send(to, encodeMember(member.node, member.incarnation, member.index), NO_BODY);
    }
  }

  /** Returns why this peer is refused. undefined lets it in; `welcome` must follow. */
  refusal(peer: PeerIdentity): HandshakeRefusal | undefined {
    const refusal = this.#incarnations.refusal(peer, this.logVersion) ?? this.#dataLoss(peer);
    if (refusal !== undefined) this.logRefusal(peer.nodeId, refusal.text, true);
    return refusal;
  }

  /** Returns why a member that had data may not rejoin as a witness, or undefined. */
  #dataLoss({ nodeId, incarnation, rejoining }: PeerIdentity): HandshakeRefusal | undefined {
    const before = this.#incarnations.registered(nodeId);
    if (!rejoining || !isWitness(incarnation) || before === undefined || isWitness(before)) return undefined;
    const left = this.#host.raft.configuration.voters.filter((id) => id !== nodeId && this.hasData(id));
    if (left.length >= DATA_VOTERS_MIN) return undefined;
    const text =
      `node ${this.name(nodeId)} had data and comes back with the log only, which would leave fewer than ` +
      `${DATA_VOTERS_MIN} members with data: let it rejoin with member-data yes, or remove it with --force and add it again`;
    return { code: 'too-few-with-data', text };
  }

  refused(nodeId: number, refusal: HandshakeRefusal): void {
    this.#host.memberNews.refused(refusal);
    if (refusal.code !== 'no-directory') this.logRefusal(nodeId, refusal.text, false);
    if (refusal.code !== 'replaced') return;
    const naming = { node: this.#options.id, incarnation: refusal.incarnation, index: refusal.index };
    if (this.#own.isConfirmedBy(nodeId, naming)) this.receive(nodeId, { kind: 'member', ...naming });
  }

  /** Logs a refusal once a minute: peers try again many times a second. */
  logRefusal(nodeId: number, reason: string, byUs: boolean): void {
    const key = `${nodeId} ${byUs} ${reason}`;
    const nowMs = this.#now();
    if (nowMs < (this.#refusalsQuietUntilMs.get(key) ?? 0)) return;
    if (this.#refusalsQuietUntilMs.size >= REFUSALS_KEPT_MAX) this.#refusalsQuietUntilMs.clear();
    this.#refusalsQuietUntilMs.set(key, nowMs + REFUSAL_QUIET_MS);
    const peer = this.name(nodeId);
    if (byUs) this.#options.logger.error({ peer, reason }, 'a peer is refused');
    else this.#options.logger.warn({ peer, reason }, 'a peer refuses this node');
  }

  /** Registers the peer's data directory on disk before any of its messages is used, and decides whether its votes count. */
  welcome(peer: PeerIdentity): void {
    if (this.#incarnations.meet(peer)) {
      this.#registering.add(peer.nodeId);
      this.#host.writer.persist(() => this.#registering.delete(peer.nodeId));
    }
    const before = this.#welcomed.get(peer.nodeId)?.incarnation;
    this.#welcomed.set(peer.nodeId, peer);
    // Votes and acknowledgements from another data directory must not count for this one.
    if (before !== undefined && before !== peer.incarnation) this.#host.raft.resetProgress(peer.nodeId);
    this.#recount();
  }

  /** Takes over the log's machine version or this node's readiness; notifies the other members of the latter. */
  fromEngine(message: Extract<EngineMessage, { type: 'log-version' | 'readiness' }>): void {
    if (message.type === 'log-version') {
      this.logVersion = message.version;
      return;
    }
    const { isReady } = message;
    this.#host.state.isReady = isReady;
    this.#host.raft.setReady(this.#options.id, isReady);
    this.reportToAll();
  }

  /** Handles a peer's report on itself, or on a member's data directory. */
  receive(from: number, news: SelfReport | NamingReport): void {
    const known = this.#incarnations;
    if (news.kind === 'member') known.attested(news);
    else {
      this.#learn(news.directories);
      this.meeting.heard(from, news.directories.isMeeting === true);
      this.clocks.update(from, news.wallMs);
      if (this.isConnected(from)) this.#host.raft.setReady(from, news.isReady);
    }
    this.#recount();
    this.#own.maybeEndRejoin(this.#commit);
  }

  #learn(report: SelfReport['directories']): void {
    const known = this.#incarnations;
    known.learn(report);
    const { gap } = report;
    if (gap !== undefined && this.#host.raft.entryTerm(gap.index) === gap.term) known.committed(gap.index);
  }

  connected(peer: PeerIdentity): void {
    this.#connected.set(peer.nodeId, peer);
    this.#own.admittedBy(peer.nodeId);
    this.#host.raft.setReady(peer.nodeId, false);
    this.heardFrom(peer.nodeId);
    this.#announce(peer);
    this.#notifyVersions();
    this.#reconcile(peer);
  }

  /** Notifies a peer of the members, their data directories, and the state of this node. */
  #announce(peer: PeerIdentity): void {
    this.#host.memberNews.meet(peer.nodeId);
    this.#report(peer);
  }

  #report({ nodeId: to }: PeerIdentity): void {
    const { id, transport, clock } = this.#options;
    const { hasGap, gapTo: index } = this.#incarnations;
    const term = hasGap ? this.#host.raft.entryTerm(index) : undefined;
    const directories = {
      ...this.#incarnations.report(),
      ...(term === undefined ? {} : { gap: { index, term } }),
      ...(this.meeting.isMeeting && { isMeeting: true }),
    };
    const { state, healthOf, placementOf } = this.#host;
    const report = encodeSelfReport(clock.wallMs(), state.isSuccessor, directories, healthOf(id), placementOf(id));
    transport.send(to, report, NO_BODY);
  }

  disconnected(nodeId: number): void {
    this.#connected.delete(nodeId);
    this.#host.raft.setReady(nodeId, false);
    this.clocks.lost(nodeId);
    this.#notifyVersions();
    this.#host.raft.unreachable(nodeId);
  }

  /**
   * Notifies a peer of the committed entry that readmitted it. After a snapshot that stands for the entry, neither side
   * would see it.
   */
  #notifyTakenIn({ nodeId, incarnation }: PeerIdentity): void {
    const known = this.#incarnations;
    if (known.counts(nodeId, incarnation))
      this.#options.transport.send(nodeId, encodeMember(nodeId, incarnation, known.registeredAt(nodeId)), NO_BODY);
  }

  /** Has the log name every peer's data directory, if this node leads. */
  #reconcile(peer: PeerIdentity): void {
    if (this.#host.raft.role !== 'leader') return;
    const logged = this.#incarnations.logged(peer.nodeId);
    if (peer.rejoining) {
      const isDue = !this.#changesProposed.has(peer.nodeId) || logged !== peer.incarnation;
      if (isDue && this.#mayCommitWithout(peer.nodeId)) {
        this.#host.raft.resetProgress(peer.nodeId);
        const before: Partial<IncarnationChange> = this.#incarnations.isWitness(peer.nodeId)
          ? { wasLogOnly: true }
          : {};
        this.#proposeMembership({ op: 'replace', node: peer.nodeId, incarnation: peer.incarnation, ...before });
      }
    } else if (logged === undefined && !this.#changesProposed.has(peer.nodeId)) {
      this.#proposeMembership({ op: 'pin', node: peer.nodeId, incarnation: peer.incarnation });
    }
  }

  /**
   * Returns true if the connected members could commit an entry without this one. Otherwise a replacing entry would only
   * mute the old directory, which may yet return and complete the majority.
   */
  #mayCommitWithout(node: number): boolean {
    const helps = (id: number): boolean => id === this.#options.id || this.canHelp(id);
    return quorumHas(quorumOf(this.#host.raft.configuration), (id) => id !== node && helps(id));
  }

  #proposeMembership(change: IncarnationChange): void {
    const result = this.#host.raft.propose(encodeIncarnationChange(change), this.#now());
    if (!result.ok) return;
    this.#changesProposed.add(change.node);
    if (change.op === 'replace') {
      this.#options.logger.warn(
        { peer: this.name(change.node), incarnation: change.incarnation },
        'a member asks to rejoin with a new data directory; it counts towards a majority once the others have ' +
          'agreed',
      );
    }
  }

  /** Handles the loss of acknowledged entries, on another member or on this node itself. */
  forgot(node: number): void {
    const { id, logger } = this.#options;
    if (node === id) return this.#own.beginRejoin(this.name(this.#host.raft.leader));
    logger.error(
      { peer: this.name(node) },
      'a member has lost entries that it had acknowledged: its disk lost synced data, or its directory is an ' +
        'old copy. It does not count towards a majority until it has rejoined, which is automatic',
    );
  }

  #logSelf(): void {
    const { id } = this.#options;
    const incarnation = this.#incarnations.ownIncarnation;
    if (
      this.#incarnations.logged(id) === incarnation ||
      this.#changesProposed.has(id) ||
      this.#host.raft.configuration.members.length === 1
    )
      return;
    this.#proposeMembership({ op: 'pin', node: id, incarnation });
  }
}
