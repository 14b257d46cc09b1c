// Raft core of one node: ticks, messages and proposals in, a Ready out. A function of its inputs: no sockets, files,
// timers, promises or clocks. The model is etcd-io/raft (asynchronous storage writes) and the Raft thesis (Ongaro,
// 2014). The rules are in the files beside this one: election, follower, replication, reads, transfer.
//
// Deviations from etcd/raft, all on the side of caution:
// - Requests for real votes leave after the candidate's own vote is on disk (core.ts says why).
// - The promise behind the lease has its own counter (core.ticksSinceLeader), so a lost leader or a higher term does
//   not void it. It binds the node's own vote as well: campaign() is refused while it lasts.
// - Each follower names the length of its promise, stores it, and gives no vote for that long after a restart.
// - The lease counts from the send time of the heartbeat round that a quorum answered, not from the answers' arrival.
// - Appends carry an epoch that answers repeat, so a replaced member never inherits acknowledgements.
// - A member that lost acknowledged entries is detected (progress.ts, follower.ts) instead of being probed forever.
// - A change of commit alone is not a change of HardState: it is persisted with entries, term or vote.
// - A commit index without entries is sent at match, so it may overtake entries, and gets no answer. Lost appends are
//   detected by silence.
// - Snapshots go by reference: a follower answers when it has fetched and restored one, however long that takes.
// - Numbers of rounds and reads replace etcd's opaque contexts.
// - A round for reads goes only to a quorum, and a follower's request for a read index counts as its answer (reads.ts).
// - A configuration is in force from its append on, as in the thesis (etcd: from its application), and the leader
//   always ends a joint one at once.
// - A witness campaigns last, and hands over as soon as it can (election.ts, transfer.ts). So does a member that is out.
import { assert } from '../../base/assert.ts';
import type { Configuration, ConfigurationAt } from '../../base/configuration.ts';
import { ENTRY_HEADER_BYTES } from '../../base/entry.ts';
import type { LogBase } from '../../base/log-base.ts';
import { advanceChange, proposeChange } from './change.ts';
import { RaftCore } from './core.ts';
import { campaign, comesLast, handleVoteRequest, handleVoteResponse, tickElection } from './election.ts';
import { acceptLeader, handleAppend, handleHeartbeat, handleTimeoutNow } from './follower.ts';
import { messageError } from './message.ts';
import {
  committedInTerm,
  followerRead,
  handleReadIndexResponse,
  leaderRead,
  leaseUntilMs,
  startRound,
  trustsLease,
} from './reads.ts';
import {
  appendEntry,
  broadcastAppend,
  handleAppendResponse,
  handleHeartbeatResponse,
  probeIfBehind,
  maybeCommit,
  sendHeldCommit,
  tickLeader,
} from './replication.ts';
import { handleSnapshot, handleSnapshotResponse, offerSnapshot, restored, restoreFailed, unload } from './snapshot.ts';
import { abortTransfer, beginTransfer } from './transfer.ts';
import type {
  ChangeResult,
  ConfigurationChange,
  Entry,
  HardState,
  Message,
  NodeId,
  ProposeResult,
  RaftConfig,
  RaftStatus,
  Ready,
  Role,
  SnapshotOffer,
} from './types.ts';
import { MessageType } from './types.ts';

export class RaftNode {
  readonly #core: RaftCore;
  /** Hard state in the last Ready. */
  #readyHardState: HardState;
  #readySoftState: { readonly role: Role; readonly leader: NodeId; readonly term: number };
  #readyCommit = 0;

  constructor(config: RaftConfig) {
    this.#core = new RaftCore(config);
    this.#readyHardState = this.#hardState();
    this.#readySoftState = this.#softState();
  }

  get id(): NodeId {
    return this.#core.id;
  }

  get role(): Role {
    return this.#core.role;
  }

  get term(): number {
    return this.#core.term;
  }

  /** Leader's id; 0 when not known. */
  get leader(): NodeId {
    return this.#core.leader;
  }

  get commit(): number {
    return this.#core.log.commit;
  }

  /** Position before the first entry of the log. */
  get base(): LogBase {
    return this.#core.log.base;
  }

  get lastIndex(): number {
    return this.#core.log.lastIndex;
  }

  get persistedIndex(): number {
    return this.#core.log.persistedIndex;
  }

  get lastTimeMs(): number {
    return this.#core.log.lastTimeMs;
  }

  /** True when this leader has committed an entry of its term: it then knows everything that is committed. */
  get committedInTerm(): boolean {
    const { leadership } = this.#core;
    return leadership !== undefined && committedInTerm(this.#core, leadership);
  }

  /** Returns entries [from, to], unstable tail included: at least one, and as many as fit `bytesMax`. */
  entries(from: number, to: number, bytesMax: number): readonly Entry[] {
    return this.#core.log.entries(from, to, bytesMax);
  }

  entryTerm(index: number): number | undefined {
    return this.#core.log.term(index);
  }

  /** Advances the timers, at least tickMs after the previous tick. `nowMs` is monotonic. */
  tick(nowMs: number): void {
    const core = this.#core;
    this.#observe(nowMs);
    for (const context of core.forwarded.tick(core.config.electionTicks)) core.readFailures.push(context);
    if (core.leadership === undefined) tickElection(core);
    else tickLeader(core, core.leadership);
    core.reviewPromise();
    this.#advance();
  }

  /**
   * Handles a message from a peer, or this node's own from messagesAfterPersist. Never throws for anything that a peer
   * may send.
   */
  step(m: Message, nowMs: number): void {
    this.#observe(nowMs);
    this.#step(m);
    this.#advance();
  }

  #step(m: Message): void {
    const core = this.#core;
    if (!isAddressedProperly(core, m) || messageError(m) !== undefined) {
      core.ignore();
      return;
    }
    if (m.type === MessageType.vote || m.type === MessageType.preVote) {
      handleVoteRequest(core, m);
      return;
    }
    const isFromLeader =
      m.type === MessageType.append || m.type === MessageType.heartbeat || m.type === MessageType.snapshot;
    if (m.type === MessageType.preVoteResponse && !m.reject) {
      // A granted pre-vote repeats the term that this node asked for, the next one.
      if (m.term === core.term + 1) handleVoteResponse(core, m);
      return;
    }
    if (m.term > core.term) {
      core.becomeFollower(m.term, isFromLeader ? m.from : 0);
    } else if (m.term < core.term) {
      // Tell the leader of an older term about ours: it would never hear of it from a node that can't win an election.
      if (isFromLeader) core.send(MessageType.heartbeatResponse, m.from);
      return;
    }
    dispatch(core, m);
  }

  /** Seals and appends an entry. The core owns the buffer from here on. */
  propose(entry: Uint8Array, nowMs: number): ProposeResult {
    const core = this.#core;
    assert(entry.length >= ENTRY_HEADER_BYTES, 'an entry must begin with its header');
    this.#observe(nowMs);
    const { leadership } = core;
    if (leadership === undefined) return { ok: false, reason: 'not-leader' };
    if (leadership.transferee !== 0) return { ok: false, reason: 'transferring' };
    const uncommitted = leadership.uncommitted.bytes;
    if (uncommitted > 0 && uncommitted + entry.length > core.config.uncommittedBytesMax) {
      return { ok: false, reason: 'uncommitted-limit' };
    }
    const index = appendEntry(core, leadership, entry);
    broadcastAppend(core, leadership);
    return { ok: true, term: core.term, index };
  }

  /** Begins a change of members; only a leader can, and only one change at a time. Done when `configurationSettled`. */
  proposeChange(change: ConfigurationChange, nowMs: number): ChangeResult {
    this.#observe(nowMs);
    const { leadership } = this.#core;
    if (leadership === undefined) return { ok: false, reason: 'not-leader' };
    const result = proposeChange(this.#core, leadership, change);
    this.#advance();
    return result;
  }

  /** Configurations since the newest committed one, or an earlier one; ascending. */
  get configurations(): readonly ConfigurationAt[] {
    return this.#core.configurations.list;
  }

  /** Configuration in force, committed or not. */
  get configuration(): Configuration {
    return this.#core.configurations.current.configuration;
  }

  get committedConfiguration(): ConfigurationAt {
    return this.#core.configurations.committed(this.#core.log.commit);
  }

  get configurationSettled(): boolean {
    return this.#core.configurations.isSettled(this.#core.log.commit);
  }

  get isSingleVoter(): boolean {
    return this.#core.isSingleVoter;
  }

  /** Offers a committed snapshot to followers whose next entry was removed from the log. The newest offer counts. */
  offerSnapshot(offer: SnapshotOffer): void {
    offerSnapshot(this.#core, offer);
  }

  /**
   * Records that the driver has the state up to `base`: from the snapshot in Ready.restore, or from another that it
   * knows to be committed. Unless the log has that entry, it is reset to begin after `base`. `configuration` is the
   * newest one up to `base`; undefined: the group still has its first.
   */
  restored(base: LogBase, configuration?: ConfigurationAt): void {
    restored(this.#core, base, configuration);
  }

  /** Returns true if the driver may drop its state for the snapshot in Ready.restore. Then it is `loading` again. */
  unload(index: number): boolean {
    return unload(this.#core, index);
  }

  /** Sets whether this member is out: its data may differ from the others'. */
  setOut(isOut: boolean): void {
    this.#core.isOut = isOut;
  }

  /** Sets whether this node lets the other members with data stand for election first. */
  setStandsLast(standsLast: boolean): void {
    this.#core.standsLast = standsLast;
  }

  /** True if this node lets the others stand first: it was sick lately, is out, or is a witness. */
  get comesLast(): boolean {
    return comesLast(this.#core);
  }

  get isTransferring(): boolean {
    return (this.#core.leadership?.transferee ?? 0) !== 0;
  }

  /** Records that a member that is out has given its data up. It is `loading` until the next `restored`. */
  giveUpState(): void {
    assert(this.#core.isOut, 'only a member that is out gives up its state in any role');
    this.#core.loading = true;
  }

  /** Records that the driver can't get the snapshot in Ready.restore; the leader will offer one again. */
  restoreFailed(index: number): void {
    restoreFailed(this.#core, index);
  }

  /**
   * Asks for an index at or above everything committed before now. The answer comes in Ready.readStates or
   * readFailures.
   */
  readIndex(context: number, nowMs: number): void {
    const core = this.#core;
    this.#observe(nowMs);
    if (core.leadership === undefined) followerRead(core, context);
    else leaderRead(core, core.leadership, core.id, context);
  }

  /** Number of the round for which reads wait, if only a bare quorum was asked; otherwise 0. */
  get narrowRound(): number {
    return this.#core.leadership?.narrowRound ?? 0;
  }

  /** Asks all members, if a narrow round is still unanswered. Optional: the next tick's round does the same. */
  widenRound(nowMs: number): void {
    const { leadership } = this.#core;
    this.#observe(nowMs);
    if (leadership !== undefined && leadership.narrowRound !== 0) startRound(this.#core, leadership);
  }

  /** True for a while after a start: this node keeps a promise that it may have given before, and does not vote. */
  get isVoteBlocked(): boolean {
    return this.#core.voteBlockedTicks > 0;
  }

  /** True while this node's log is distrusted: see `setRejoining`. */
  get rejoining(): boolean {
    return this.#core.rejoining;
  }

  /** True until the next `restored`, if RaftConfig.loading was set, or after `unload` or `giveUpState`. */
  get loading(): boolean {
    return this.#core.loading;
  }

  /** Starts an election now instead of at the timeout. Returns false when this node may not. */
  campaign(): boolean {
    return campaign(this.#core, false);
  }

  /** Sets whether this member could serve clients if it led. Members count as ready until told otherwise. */
  setReady(id: NodeId, isReady: boolean): void {
    if (isReady) this.#core.unready.delete(id);
    else this.#core.unready.add(id);
  }

  isReady(id: NodeId): boolean {
    return !this.#core.unready.has(id);
  }

  /** Returns false for a witness. */
  hasData(id: NodeId): boolean {
    return this.#core.hasData(id);
  }

  /**
   * Hands leadership to `to` once it has the whole log; gives up after an election timeout. Returns false when it can't
   * begin.
   */
  transferLeadership(to: NodeId): boolean {
    const core = this.#core;
    const { leadership } = core;
    if (leadership === undefined || !beginTransfer(core, leadership, to)) return false;
    probeIfBehind(core, leadership, to);
    return true;
  }

  /**
   * Sets the muted members, such as those that are being replaced. They still get entries and count in the size of
   * quorums, but their acknowledgements and votes do not count. A node that mutes itself only follows.
   */
  setMuted(ids: readonly NodeId[]): void {
    const core = this.#core;
    const changed = [...[...core.muted].filter((id) => !ids.includes(id)), ...ids.filter((id) => !core.muted.has(id))];
    if (changed.length === 0) return;
    for (const id of changed) if (!core.muted.delete(id)) core.muted.add(id);
    if (core.muted.has(core.id) && core.role !== 'follower') core.becomeFollower(core.term, 0);
    const { leadership } = core;
    if (leadership === undefined) return;
    for (const id of changed) leadership.progress.get(id)?.forgetRounds(leadership.round);
    if (core.muted.has(leadership.transferee)) abortTransfer(leadership);
    if (maybeCommit(core, leadership)) broadcastAppend(core, leadership);
    this.#advance();
  }

  /**
   * Forgets the vote and the acknowledgements of a member that has another log now, and probes it from scratch. Answers
   * still on their way don't count.
   */
  resetProgress(id: NodeId): void {
    this.#core.votes.delete(id);
    const { leadership, log } = this.#core;
    const progress = leadership?.progress.get(id);
    if (leadership === undefined || progress === undefined) return;
    progress.reset(log.lastIndex + 1, leadership.nextEpoch(), leadership.round);
    if (leadership.transferee === id) abortTransfer(leadership);
  }

  /**
   * Probes a member whose connection broke, as messages may be lost. Optional: the answer to a heartbeat would reveal
   * it later.
   */
  unreachable(id: NodeId): void {
    const progress = this.#core.leadership?.progress.get(id);
    progress?.spoke();
    if (progress?.state === 'replicate') progress.becomeProbe();
  }

  /**
   * Sets whether this node's log is distrusted. After readmission the node does not vote in the current term: it may
   * have voted before it lost its log.
   */
  setRejoining(rejoining: boolean): void {
    const core = this.#core;
    if (core.rejoining && !rejoining) {
      core.voteBlockedTicks = Math.max(core.voteBlockedTicks, core.config.electionTicks);
      if (core.vote === 0) core.vote = core.leader === 0 ? core.id : core.leader;
    }
    if (rejoining) core.distrustSelf();
    else core.rejoining = false;
  }

  /**
   * Records that the write of a Ready ending with this entry, and every earlier write, is on disk. Called for each
   * Ready with entries, or for the last of several written together.
   */
  persisted(term: number, index: number): void {
    const core = this.#core;
    if (!core.log.persisted(term, index) || core.leadership === undefined) return;
    if (maybeCommit(core, core.leadership)) broadcastAppend(core, core.leadership);
    this.#advance();
  }

  /** Records that the write of Ready.promiseMs is on disk. */
  promiseStored(ms: number): void {
    this.#core.promise.stored(ms);
  }

  /**
   * Returns until when (monotonic ms) this leader may serve reads without a round; −Infinity without a lease. The
   * driver publishes it before it sends the messages of the next Ready.
   */
  leaseUntilMs(): number {
    const { leadership } = this.#core;
    if (leadership === undefined || !trustsLease(this.#core)) return -Infinity;
    return leaseUntilMs(this.#core, leadership);
  }

  /** True when a follower has not been notified of a commit: sendCommit is due soon. */
  get holdsCommit(): boolean {
    return this.#core.leadership?.commitHeld === true;
  }

  /** Sends the commit index to a follower, or with 0 to all, unless entries have carried it. */
  sendCommit(to: NodeId = 0): void {
    const { leadership } = this.#core;
    if (leadership !== undefined) sendHeldCommit(this.#core, leadership, to);
  }

  hasReady(): boolean {
    const core = this.#core;
    return (
      core.messages.length > 0 ||
      core.messagesAfterPersist.length > 0 ||
      core.readStates.length > 0 ||
      core.readFailures.length > 0 ||
      core.forgetful.length > 0 ||
      core.restoreToHand !== undefined ||
      core.resetToHand !== undefined ||
      core.promise.toHand !== undefined ||
      core.configurationsToHand ||
      core.log.hasEntriesToHand ||
      core.log.commit !== this.#readyCommit ||
      this.#voteChanged() ||
      this.#softStateChanged()
    );
  }

  /** Returns all pending work. Several Readies may be under way at once; their writes must end in order. */
  ready(): Ready {
    const core = this.#core;
    const entries = core.log.handOver();
    const hardState = this.#hardState();
    const { resetToHand: reset, restoreToHand: restore } = core;
    const writesHardState =
      reset !== undefined ||
      this.#voteChanged() ||
      (entries.length > 0 && hardState.commit !== this.#readyHardState.commit);
    const softState = this.#softStateChanged() ? this.#softState() : undefined;
    const ready: Ready = {
      softState,
      hardState: writesHardState ? hardState : undefined,
      reset,
      promiseMs: core.promise.toHand,
      restore,
      configurations: core.configurationsToHand ? core.configurations.list : undefined,
      entries,
      messages: core.messages,
      messagesAfterPersist: core.messagesAfterPersist,
      commit: core.log.commit,
      readStates: core.readStates,
      readFailures: core.readFailures,
      forgetful: core.forgetful.length === 0 ? undefined : core.forgetful,
    };
    if (writesHardState) this.#readyHardState = hardState;
    if (softState !== undefined) this.#readySoftState = softState;
    this.#readyCommit = core.log.commit;
    core.resetToHand = undefined;
    core.promise.toHand = undefined;
    core.configurationsToHand = false;
    core.restoreToHand = undefined;
    core.messages = [];
    core.messagesAfterPersist = [];
    core.readStates = [];
    core.readFailures = [];
    core.forgetful = [];
    return ready;
  }

  isMuted(id: NodeId): boolean {
    return this.#core.isMuted(id);
  }

  status(): RaftStatus {
    const core = this.#core;
    const { leadership, log } = core;
    return {
      id: core.id,
      role: core.role,
      term: core.term,
      leader: core.leader,
      vote: core.vote,
      commit: log.commit,
      lastIndex: log.lastIndex,
      persistedIndex: log.persistedIndex,
      lastTimeMs: log.lastTimeMs,
      rejoining: core.rejoining,
      transferee: leadership?.transferee ?? 0,
      uncommittedBytes: leadership?.uncommitted.bytes ?? 0,
      ignoredMessages: core.ignoredMessages,
      configuration: this.configuration,
      configurationIndex: core.configurations.current.index,
      peers: core.others.map((id) => {
        const progress = leadership?.progress.get(id);
        return {
          id,
          voter: this.configuration.voters.includes(id),
          match: progress === undefined || progress.isForgetful ? 0 : progress.match,
          next: progress?.next ?? 0,
          state: progress?.state ?? 'unknown',
          pendingSnapshot: progress?.pendingSnapshot ?? 0,
          muted: core.isMuted(id),
          recentActive: progress?.recentActive ?? false,
        };
      }),
    };
  }

  #advance(): void {
    const { leadership } = this.#core;
    if (leadership !== undefined) advanceChange(this.#core, leadership);
  }

  #observe(nowMs: number): void {
    if (nowMs > this.#core.nowMs) this.#core.nowMs = nowMs;
  }

  #hardState(): HardState {
    return { term: this.#core.term, vote: this.#core.vote, commit: this.#core.log.commit };
  }

  #voteChanged(): boolean {
    return this.#core.term !== this.#readyHardState.term || this.#core.vote !== this.#readyHardState.vote;
  }

  #softState(): { readonly role: Role; readonly leader: NodeId; readonly term: number } {
    return { role: this.#core.role, leader: this.#core.leader, term: this.#core.term };
  }

  #softStateChanged(): boolean {
    const { role, leader, term } = this.#readySoftState;
    return role !== this.#core.role || leader !== this.#core.leader || term !== this.#core.term;
  }
}

/**
 * Accepts messages for this node; from itself only its own vote. Senders need not be members: their log may be ahead of
 * this one (thesis 4.1). Answers of non-members count in no quorum.
 */
function isAddressedProperly(core: RaftCore, m: Message): boolean {
  return m.to === core.id && m.from >= 1 && (m.from !== core.id || m.type === MessageType.voteResponse);
}

function dispatch(core: RaftCore, m: Message): void {
  switch (m.type) {
    case MessageType.append:
      if (acceptLeader(core, m)) handleAppend(core, m);
      return;
    case MessageType.heartbeat:
      if (acceptLeader(core, m)) handleHeartbeat(core, m);
      return;
    case MessageType.snapshot:
      if (acceptLeader(core, m)) handleSnapshot(core, m);
      return;
    case MessageType.snapshotResponse:
      if (core.leadership !== undefined) handleSnapshotResponse(core, core.leadership, m);
      return;
    case MessageType.appendResponse:
      if (core.leadership !== undefined) handleAppendResponse(core, core.leadership, m);
      return;
    case MessageType.heartbeatResponse:
      if (core.leadership !== undefined) handleHeartbeatResponse(core, core.leadership, m);
      return;
    case MessageType.preVoteResponse:
    case MessageType.voteResponse:
      handleVoteResponse(core, m);
      return;
    case MessageType.timeoutNow:
      handleTimeoutNow(core, m);
      return;
    case MessageType.readIndex:
      if (core.leadership === undefined) core.failRead(m.from, m.context);
      else leaderRead(core, core.leadership, m.from, m.context);
      return;
    case MessageType.readIndexResponse:
      handleReadIndexResponse(core, m);
      return;
    default:
      core.ignore();
  }
}
