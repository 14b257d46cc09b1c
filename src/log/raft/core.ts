// State of one Raft node, shared by the files that hold its rules (election, follower, replication, reads). Only
// src/log/raft touches it; others use RaftNode. This file owns what is common to all roles: terms, timers, the outbox,
// stepping down.
//
// What must hold:
// - The term never goes back; the vote changes at most once in a term, from none to a member.
// - leadership is present exactly while the role is leader.
// - A node that has heard a leader gives no vote, its own included, for electionTicks ticks (the promise behind the
//   lease), unless that leader consented (transfer). ticksSinceLeader counts them, even if term or leader changed
//   since.
import { assert } from '../../base/assert.ts';
import type { LogBase } from '../../base/log-base.ts';
import { ConfigurationHistory } from './membership.ts';
import type { Leadership } from './leadership.ts';
import { RaftLog } from './log.ts';
import { makeMessage } from './message.ts';
import type { MessageFields } from './message.ts';
import { VotePromise } from './promise.ts';
import type { Quorum } from './quorum.ts';
import { ForwardedReads } from './read-only.ts';
import type { Entry, Message, NodeId, RaftConfig, ReadState, Role, SnapshotOffer } from './types.ts';
import { MessageType } from './types.ts';

/**
 * Messages with promises that must survive a crash. Requests for votes are among them (etcd sends them at once): a
 * candidate that crashed before its term was on disk could campaign in that term again with a shorter log, and count
 * votes given for the longer one.
 */
const AFTER_PERSIST: ReadonlySet<MessageType> = new Set([
  MessageType.appendResponse,
  MessageType.vote,
  MessageType.voteResponse,
]);

export class RaftCore {
  readonly config: RaftConfig;
  readonly id: NodeId;
  readonly log: RaftLog;
  /** Configurations in the log, unstable tail included. */
  readonly configurations: ConfigurationHistory;
  configurationsToHand = false;
  /** Every member except this node, learners included. */
  others: readonly NodeId[] = [];
  readonly muted = new Set<NodeId>();
  readonly forwarded: ForwardedReads;
  readonly promise: VotePromise;

  term: number;
  vote: NodeId;
  role: Role = 'follower';
  leader: NodeId = 0;
  leadership: Leadership | undefined;
  /** Answers to this node's candidacy, the first of each voter. */
  readonly votes = new Map<NodeId, boolean>();
  rejoining: boolean;
  /** True while the state that precedes the log is being loaded: this node could not lead yet. */
  loading: boolean;
  /** True while this node's data may differ from the others'. It leads only if no other member can win. */
  isOut = false;
  /** True while this node is sick, or was lately. Other members with data lead before it. */
  standsLast = false;
  /** Members, perhaps this node too, that could not serve clients yet. Ready members lead before them. */
  readonly unready = new Set<NodeId>();
  /** Election timeouts that this node, not being ready, has let pass for others. */
  timeoutsLeft = 0;
  /** Members that are not expected to win an election: the last leader, and candidates refused since for their logs. */
  readonly unlikely = new Set<NodeId>();

  /**
   * Ticks since the role began, a leader was heard or a vote was given; on a leader, since the last check of the
   * quorum.
   */
  electionElapsed = 0;
  /** Election timeout, drawn anew whenever role or term changes. */
  electionTimeout = 0;
  heartbeatElapsed = 0;
  ticksSinceLeader: number;
  /** Ticks without voting or campaigning, because a promise given before a restart may still hold. */
  voteBlockedTicks: number;
  /** Latest time seen. */
  nowMs = -Infinity;
  /**
   * Highest index that a heartbeat may commit: up to here this log agrees with the leader's. To a member that lost its
   * log, heartbeats may speak of the lost one. Infinity on members with a whole log.
   */
  heartbeatCommitMax: number;

  /** Snapshot that this node offers, as leader, to followers that are too far behind. */
  offer: SnapshotOffer | undefined;
  /** Snapshot that the driver restores, and the leader that asked for it last. */
  restoring:
    { readonly index: number; readonly from: NodeId; readonly term: number; readonly context: number } | undefined;
  restoreToHand: SnapshotOffer | undefined;
  resetToHand: LogBase | undefined;

  messages: Message[] = [];
  messagesAfterPersist: Message[] = [];
  readStates: ReadState[] = [];
  readFailures: number[] = [];
  forgetful: NodeId[] = [];
  ignoredMessages = 0;

  constructor(config: RaftConfig) {
    const { electionTicks, heartbeatTicks, tickMs, leaseDriftMs, storage } = config;
    assert(config.id >= 1, 'a node must have an id');
    assert(heartbeatTicks >= 1 && electionTicks > heartbeatTicks, 'an election timeout must span several heartbeats');
    assert(
      leaseDriftMs >= 0 && leaseDriftMs < (electionTicks - 1) * tickMs,
      'the lease must be longer than its drift bound',
    );
    assert(
      config.inflightMessagesMax >= 1 && config.inflightBytesMax >= 1,
      'at least one append must be allowed in flight',
    );
    this.config = config;
    this.id = config.id;
    this.configurations = new ConfigurationHistory(config.configurations);
    assert(this.configurations.current.index <= storage.lastIndex, 'a configuration must be in the log');
    this.#countOthers();
    this.term = storage.hardState.term;
    this.vote = storage.hardState.vote;
    this.rejoining = config.rejoining;
    this.loading = config.loading === true;
    const { commit } = storage.hardState;
    this.log = new RaftLog(storage, config.rejoining ? Math.min(commit, storage.lastIndex) : commit);
    assert(
      this.log.lastTerm <= this.term || config.rejoining,
      "the log has an entry from a term later than the node's",
    );
    this.heartbeatCommitMax = config.rejoining ? 0 : Infinity;
    this.ticksSinceLeader = electionTicks;
    this.promise = new VotePromise(config);
    // A leader of the previous release reads no promise, and counts on a whole election timeout.
    const unstoredTicks = (config.restarted || config.rejoining) && !this.isSingleVoter ? electionTicks : 0;
    this.voteBlockedTicks = Math.max(unstoredTicks, this.promise.earlierTicks);
    this.forwarded = new ForwardedReads(config.random);
    this.#restartTimers();
  }

  get quorum(): Quorum {
    return this.configurations.quorum;
  }

  get isSingleVoter(): boolean {
    return this.quorum.every((voters) => voters.length === 1 && voters[0] === this.id);
  }

  /** Returns true when votes and acknowledgements of this member do not count. */
  isMuted(id: NodeId): boolean {
    return this.muted.has(id) || this.leadership?.progress.get(id)?.isForgetful === true;
  }

  isVoter(id: NodeId): boolean {
    return this.configurations.isVoter(id);
  }

  hasData(id: NodeId): boolean {
    return this.config.hasData?.(id) ?? true;
  }

  /** Appends entries, replacing everything from the first of them on. Configurations are in force at once. */
  append(entries: readonly Entry[]): void {
    this.log.append(entries);
    if (this.configurations.append(entries, this.log.commit)) this.configurationChanged();
  }

  configurationChanged(): void {
    this.configurationsToHand = true;
    this.#countOthers();
    this.leadership?.follow(this.others, this.configurations.current.index, this.config);
  }

  #countOthers(): void {
    this.others = this.configurations.members.filter((id) => id !== this.id);
  }

  get keepsPromise(): boolean {
    return this.ticksSinceLeader < this.config.electionTicks;
  }

  /**
   * Has the disk follow this node's timeout. A single voter that leads promises nothing, and its election has shown that
   * no other lease is left, so its next start need not wait.
   */
  reviewPromise(): void {
    const { promise } = this;
    if (this.term === 0) return;
    if (this.isSingleVoter) {
      if (this.role === 'leader') promise.store(0);
    } else if (this.voteBlockedTicks > 0) promise.lengthen();
    else promise.store(promise.ownMs);
  }

  send(type: MessageType, to: NodeId, fields: MessageFields = {}): void {
    const message = makeMessage(type, this.id, to, this.term, fields);
    if (AFTER_PERSIST.has(type)) this.messagesAfterPersist.push(message);
    else this.messages.push(message);
  }

  ignore(): void {
    this.ignoredMessages++;
  }

  /** Renews the promise to the leader. */
  onLeaderContact(): void {
    this.electionElapsed = 0;
    this.timeoutsLeft = 0;
    this.ticksSinceLeader = 0;
  }

  setLeader(leader: NodeId): void {
    if (leader === this.leader) return;
    this.leader = leader;
    if (leader !== 0) {
      this.unlikely.clear();
      this.unlikely.add(leader);
    }
    for (const context of this.forwarded.takeAll()) this.readFailures.push(context);
  }

  becomeFollower(term: number, leader: NodeId): void {
    const lost = this.leadership;
    this.leadership = undefined;
    // The lease of a former leader ended with its leadership: its vote has nothing left to protect.
    if (lost !== undefined) this.ticksSinceLeader = this.config.electionTicks;
    this.role = 'follower';
    this.startTerm(term);
    this.setLeader(leader);
    if (lost === undefined) return;
    for (const read of lost.reads.takeAll()) this.failRead(read.from, read.context);
  }

  failRead(from: NodeId, context: number): void {
    if (from === this.id) this.readFailures.push(context);
    else this.send(MessageType.readIndexResponse, from, { context, reject: true });
  }

  /** Enters or restarts `term`: resets timers and received votes; in a new term this node's vote is free. */
  startTerm(term: number): void {
    assert(term >= this.term, () => `term ${this.term} can't go back to ${term}`);
    if (term !== this.term) {
      this.term = term;
      this.vote = 0;
      if (this.heartbeatCommitMax !== Infinity) this.heartbeatCommitMax = 0;
      // The first promise shares the write of the first term.
      this.reviewPromise();
    }
    this.votes.clear();
    this.#restartTimers();
  }

  /** Stops trusting this node's log, and heartbeats that speak of its contents. */
  distrustSelf(): void {
    this.rejoining = true;
    this.heartbeatCommitMax = 0;
    if (this.role !== 'follower') this.becomeFollower(this.term, 0);
  }

  #restartTimers(): void {
    this.electionElapsed = 0;
    this.heartbeatElapsed = 0;
    this.electionTimeout = this.config.electionTicks + this.config.random(this.config.electionTicks);
  }
}
