// Types of the Raft core, a function of its inputs: no sockets, files, timers, promises or clocks; time and randomness
// are arguments. The model is etcd-io/raft; raft.ts lists the deviations.
import type { Configuration, ConfigurationAt, MemberAddress } from '../../base/configuration.ts';
import type { LogBase } from '../../base/log-base.ts';

/** Raft id of a member, ≥ 1; 0 means none. */
export type NodeId = number;

export type Role = 'follower' | 'precandidate' | 'candidate' | 'leader';

/** Log entry. `bytes` is the whole sealed entry (src/base/entry.ts); the other fields repeat its header. */
export interface Entry {
  readonly term: number;
  readonly index: number;
  readonly kind: number;
  readonly bytes: Uint8Array;
}

export interface HardState {
  readonly term: number;
  readonly vote: NodeId;
  readonly commit: number;
}

export const MessageType = {
  append: 1,
  appendResponse: 2,
  heartbeat: 3,
  heartbeatResponse: 4,
  preVote: 5,
  preVoteResponse: 6,
  vote: 7,
  voteResponse: 8,
  timeoutNow: 9,
  readIndex: 10,
  readIndexResponse: 11,
  snapshot: 12,
  snapshotResponse: 13,
} as const;
export type MessageType = (typeof MessageType)[keyof typeof MessageType];

/**
 * Context of an append that only carries the commit index. Its answer would be no news to the leader, so the follower
 * acknowledges none. The leader ignores a refusal, since this is no epoch. A follower that has lost entries is found by
 * the next heartbeat or append.
 */
export const NEEDS_NO_ANSWER = 0xffff_ffff;

export interface Message {
  readonly type: MessageType;
  readonly from: NodeId;
  readonly to: NodeId;
  readonly term: number;
  /**
   * Log index; its meaning depends on the type.
   * - append: index before the first entry. appendResponse: last index that matches, or the refused one.
   * - heartbeat: last index that the follower has acknowledged in this term (0 from nodes that do not send it).
   * - vote, preVote: last index of the candidate. readIndexResponse: the read index. snapshot: last index in the
   *   snapshot.
   * - snapshotResponse: index of the snapshot that the follower restores or, if refused, could not restore.
   */
  readonly index: number;
  /**
   * append, heartbeat, snapshot: term at `index`. vote, preVote: term of the candidate's last entry. Refused
   * appendResponse: term at `hint`.
   */
  readonly logTerm: number;
  readonly entries: readonly Entry[];
  readonly commit: number;
  readonly reject: boolean;
  /** Refused appendResponse: index at which the follower's log may agree. */
  readonly hint: number;
  /**
   * Number that a response repeats from its request, so the driver carries this field in every type. Heartbeat: number
   * of the round, which renews the lease and confirms read indexes. readIndex: number of the request. Append, snapshot:
   * epoch of the leader's progress.
   */
  readonly context: number;
  /** vote: true for a leadership transfer, which overrides the promise that followers gave the leader. */
  readonly transfer: boolean;
  /**
   * Time in ms; its meaning depends on the type.
   * - readIndexResponse: the leader's log time, for judging expiry; filled in by the driver.
   * - heartbeatResponse: the follower's promise (promise.ts), from its receipt of the round. 0 renews no lease.
   */
  readonly timeMs: number;
  /** snapshot: how to find and check the snapshot; opaque to the core. */
  readonly reference: Uint8Array;
}

/** Reference to a snapshot of the state after the entry at `index`. */
export interface SnapshotOffer {
  readonly index: number;
  readonly term: number;
  readonly reference: Uint8Array;
}

/**
 * Work for the driver, which handles the fields in this order and never delays a Ready. Several may be under way; their
 * writes must end in order. The driver publishes leaseUntilMs() before any message leaves, for the lease may have been
 * revoked.
 */
export interface Ready {
  /** Present when leader, role or term changed since the last Ready. */
  readonly softState?: { readonly role: Role; readonly leader: NodeId; readonly term: number } | undefined;
  /**
   * Persist before `messagesAfterPersist` are sent. Present when term or vote changed; a new commit alone waits for
   * these or for entries.
   */
  readonly hardState?: HardState | undefined;
  /**
   * Position at which a restored snapshot ends: the log is now empty and begins after it. Persist before `entries`, in
   * one write with `hardState`.
   */
  readonly reset?: LogBase | undefined;
  /** Configurations in the log after this Ready, if they changed. Persist in one write with `entries` or `reset`. */
  readonly configurations?: readonly ConfigurationAt[] | undefined;
  /** Promise to persist, for RaftConfig.storedPromiseMs. The driver reports the write with RaftNode.promiseStored. */
  readonly promiseMs?: number | undefined;
  /** Snapshot to restore, one at a time. The driver reports the result with RaftNode.restored or restoreFailed. */
  readonly restore?: SnapshotOffer | undefined;
  /** Entries to persist, replacing everything from entries[0].index on. */
  readonly entries: readonly Entry[];
  /** Messages that may leave before `hardState` and `entries` are persisted (the leader's appends, heartbeats). */
  readonly messages: readonly Message[];
  /**
   * PERSIST BEFORE SEND: `hardState` and `entries` of this Ready and of all before it must be on disk before any of
   * these leaves (votes, append responses). A message addressed to this node goes back into step().
   */
  readonly messagesAfterPersist: readonly Message[];
  /** Commit index; never goes back. The entries are in the log (storage or the core's unstable tail). */
  readonly commit: number;
  /** Confirmed read indexes: serve each read once the applied index has reached its index. */
  readonly readStates: readonly ReadState[];
  /** Reads that can't get a read index (no leader, or leadership lost); the caller retries or fails them. */
  readonly readFailures: readonly number[];
  /**
   * Members found to have lost acknowledged entries. This node itself: it is now `rejoining`, and asks to be readmitted
   * before it sends anything else. Others, on a leader: they count in no quorum until readmitted.
   */
  readonly forgetful?: readonly NodeId[] | undefined;
}

export interface ReadState {
  readonly context: number;
  readonly index: number;
  /** Leader's log time; 0 when this node is the leader. */
  readonly timeMs: number;
}

/** Persisted (or handed-over) log, read synchronously. */
export interface RaftStorage {
  readonly hardState: HardState;
  /**
   * Position before the first entry. It may move up at any time, but never beyond entries that are committed and
   * reported persisted.
   */
  readonly base: LogBase;
  readonly lastIndex: number;
  /** Returns undefined before the base and after the last entry. */
  term(index: number): number | undefined;
  /** Returns entries [from, to]: at least one, and as many as fit `bytesMax`. */
  entries(from: number, to: number, bytesMax: number): readonly Entry[];
}

export interface RaftConfig {
  readonly id: NodeId;
  /** Configurations as last persisted (Ready.configurations); before that, the initial one at index 0. */
  readonly configurations: readonly ConfigurationAt[];
  readonly storage: RaftStorage;
  /**
   * Shortest time without a message from a leader before an election; each election draws from [electionTicks, 2 ×
   * electionTicks).
   */
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
  /** Milliseconds of a tick; the driver never ticks earlier than this after the previous tick. */
  readonly tickMs: number;
  /** Time subtracted from the lease because clocks run at different speeds. */
  readonly leaseDriftMs: number;
  readonly appendBytesMax: number;
  readonly inflightBytesMax: number;
  readonly inflightMessagesMax: number;
  readonly uncommittedBytesMax: number;
  /** Memory of the entries that a leader's disk lacks, above which commits wait for that disk. */
  readonly unsyncedBytesMax: number;
  /** Proof behind a read index: the lease if the leader holds one, or a quorum round unless it is the only voter. */
  readonly readConsistency: 'lease' | 'quorum';
  /**
   * Delays a new commit index until RaftNode.sendCommit, unless entries carry it first: under load that halves the
   * messages.
   */
  readonly holdsCommit?: boolean;
  /** True when this node has run before: it gives no vote for one election timeout (except as the only voter). */
  readonly restarted: boolean;
  /** Promise as last persisted (Ready.promiseMs), or 0: the node gives no vote for that long either. */
  readonly storedPromiseMs: number;
  /** True while this node's log is not trusted (replaced member): it neither campaigns nor votes. */
  readonly rejoining: boolean;
  /**
   * True while the driver loads the snapshot that precedes the log: the node votes and keeps its log, but does not
   * campaign before RaftNode.restored.
   */
  readonly loading?: boolean;
  /** Returns false for a witness, which leads only to pass entries on. Absent: all members have data. */
  readonly hasData?: (id: NodeId) => boolean;
  /** Returns a whole number in [0, bound). */
  readonly random: (bound: number) => number;
}

export type ProposeResult =
  | { readonly ok: true; readonly term: number; readonly index: number }
  | { readonly ok: false; readonly reason: 'not-leader' | 'transferring' | 'uncommitted-limit' };

/**
 * Requested voters and learners. `added` is the new member among them, if any; `moved` is a member with a new address.
 */
export interface ConfigurationChange {
  readonly voters: readonly NodeId[];
  readonly learners: readonly NodeId[];
  readonly added?: MemberAddress;
  readonly moved?: MemberAddress;
  readonly size?: number;
}

export type ChangeResult =
  | { readonly ok: true; readonly term: number; readonly index: number }
  /** 'change-under-way': another change is not finished, or no entry of this term is committed yet. */
  | { readonly ok: false; readonly reason: 'not-leader' | 'transferring' | 'change-under-way' };

export interface PeerStatus {
  readonly id: NodeId;
  /** True for voters of the current configuration, not of an outgoing one. */
  readonly voter: boolean;
  readonly match: number;
  readonly next: number;
  /**
   * 'unknown' unless this node leads. 'snapshot': the follower needs entries that were removed from this node's log.
   */
  readonly state: 'probe' | 'replicate' | 'snapshot' | 'unknown';
  /** Index of the snapshot that the follower restores, or 0. */
  readonly pendingSnapshot: number;
  /**
   * True when votes and acknowledgements of this member do not count: it is being replaced, or lost acknowledged
   * entries.
   */
  readonly muted: boolean;
  readonly recentActive: boolean;
}

export interface RaftStatus {
  readonly id: NodeId;
  readonly role: Role;
  readonly term: number;
  /** Leader's id; 0 when not known. */
  readonly leader: NodeId;
  readonly vote: NodeId;
  readonly commit: number;
  readonly lastIndex: number;
  /** Index up to which the log is on this node's disk. */
  readonly persistedIndex: number;
  readonly lastTimeMs: number;
  readonly rejoining: boolean;
  /** Member that is to take over leadership; 0 without a transfer. */
  readonly transferee: NodeId;
  readonly uncommittedBytes: number;
  /** Number of messages that no correct peer sends. */
  readonly ignoredMessages: number;
  /** Configuration in force, committed or not. */
  readonly configuration: Configuration;
  readonly configurationIndex: number;
  readonly peers: readonly PeerStatus[];
}
