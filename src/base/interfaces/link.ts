// Link between a node's two threads: the engine (clients, keyspace, replies) and consensus (Raft, peers, log). They
// share no objects; all messages pass here. Real: shared rings and a port (src/platform/thread-link.ts).
// Simulated: test/simulation, where either side can stall alone.
//
// What must hold:
// - Messages arrive in the order sent, each exactly once, while both threads live.
// - A Uint8Array that was given to `send` is not touched again.

import type { ConfigurationAt, MemberAddress } from '../configuration.ts';
import type { Health } from '../health.ts';
import type { LogBase } from '../log-base.ts';
import type { MajorityClocks } from '../log-clock.ts';
import type { LogPlace } from '../log-place.ts';
import type { Placement } from '../placement.ts';
import type { RecordDescription } from '../record-envelope.ts';
import type { ForwardCode, ForwardFailure } from '../refusals/forward.ts';
import type { ChunkAnswer, ChunkRequest } from './snapshot-chunks.ts';

/** Reference to a snapshot, the state after the entry at `index`. Only the code that restores it reads `reference`. */
export interface SnapshotReference {
  readonly index: number;
  readonly term: number;
  readonly reference: Uint8Array;
}

/** Message from the engine to consensus. */
export type EngineMessage =
  /**
   * Proposes a batch as one entry with an open header (src/base/entry.ts), only for this node as leader of `term`.
   * Answered by `committed` or `refused`; by `appended` first if role or term changes before that.
   */
  | { readonly type: 'propose'; readonly id: number; readonly term: number; readonly entry: Uint8Array }
  /** Sends records of this node's clients to `leader`, the leader of `term`. Answered only if refused. */
  | {
      readonly type: 'forward';
      readonly id: number;
      readonly leader: number;
      readonly term: number;
      readonly count: number;
      readonly records: Uint8Array;
    }
  /** Refuses, as the leader's engine, a batch that a peer forwarded. */
  | {
      readonly type: 'forward-refused';
      readonly to: number;
      readonly id: number;
      readonly term: number;
      readonly code: ForwardCode;
    }
  /** Asks for a read index. Answered by `read-state` or `read-failed`. */
  | { readonly type: 'read-index'; readonly id: number }
  /**
   * Reports entries up to `index` as applied, and makes room in the apply window. `bytes` sums `heldBytesOf` over the
   * entries since the last report. Not sent for every entry.
   */
  | { readonly type: 'applied'; readonly index: number; readonly bytes: number }
  /** Says whether this node could serve clients as soon as it led. Sent when it first could, then at each change. */
  | { readonly type: 'readiness'; readonly isReady: boolean }
  /** Says whether this member has dropped out. It then leads only if no other one can, and hands over at once. */
  | { readonly type: 'out'; readonly isOut: boolean }
  /**
   * Gives up the data of a member that has dropped out. Answered by `unloaded`. Until the next `restored` no entry is
   * delivered, and later starts begin from a snapshot of the last delivered entry or a later one.
   */
  | { readonly type: 'unload' }
  /** Hands over to `target`, or with 0 to any member, if this node leads. Answered by `transferred`, like the next two. */
  | { readonly type: 'transfer'; readonly id: number; readonly target: number }
  /** Has the leader hand over, whichever member that is. */
  | { readonly type: 'ask-transfer'; readonly id: number; readonly target: number }
  /** Answers `hold-for-transfer`: the engine proposes nothing until that transfer has ended. */
  | { readonly type: 'holding'; readonly id: number; readonly ticket: number }
  /**
   * Reports that a record publishing this snapshot was applied: the log may be cut up to there. `isInStore`: this node
   * found it in a configured object store, and not only on its own disk.
   */
  | { readonly type: 'published'; readonly snapshot: SnapshotReference; readonly isInStore?: boolean }
  /**
   * Reports that the engine has restored a snapshot: the one that `restore` asked for, or the one that this node starts
   * from. Answered by `installed`. `snapshot` names it if followers can be given it too.
   */
  | {
      readonly type: 'restored';
      readonly base: LogBase;
      readonly configuration: ConfigurationAt | undefined;
      readonly snapshot?: SnapshotReference | undefined;
    }
  | { readonly type: 'restore-failed'; readonly index: number }
  /** Asks to drop the machine's data, to make room for the snapshot at `index`. Answered by `may-drop`. */
  | { readonly type: 'drop'; readonly index: number }
  /** Asks for entries that were delivered before, to rebuild dropped data. Answered by `reread`. */
  | { readonly type: 'read-again'; readonly from: number }
  | { readonly type: 'status'; readonly id: number }
  /** Answers `chunk-asked`. */
  | { readonly type: 'chunk'; readonly id: number; readonly answer: ChunkAnswer }
  /** Limits the size of the log on this node's disk; 0 allows as much as there is room for. */
  | { readonly type: 'limit-log'; readonly bytes: number }
  /** Changes this member's priority and zone. */
  | { readonly type: 'placement'; readonly placement: Placement }
  /** Reports that this node will stop soon, so the leadership must not return to it. */
  | { readonly type: 'stopping' }
  /** Sent now and then by a node that keeps snapshots on the log's disk. */
  | { readonly type: 'snapshot-needs'; readonly needs: SnapshotNeeds }
  /**
   * Changes the members. Answered by `members-changed` once the change is complete, has certainly not begun, or has an
   * unknown outcome.
   */
  | { readonly type: 'change-members'; readonly id: number; readonly change: MemberChange }
  /** Refuses the poison record before which nodes have stopped, as an operator asked. Answered by `members-changed`. */
  | { readonly type: 'refuse-record'; readonly id: number; readonly at: LogPlace }
  /** Reports the log's machine version, as of the entries applied: peers that cannot run it are refused. */
  | { readonly type: 'log-version'; readonly version: number }
  /** Sends a payload to another member's engine, which receives it as `from-engine`: once, several times, or never. */
  | { readonly type: 'to-engine'; readonly to: number; readonly payload: Uint8Array }
  | { readonly type: 'shutdown' };

/** Change of members that an operator asks for. */
export type MemberChange =
  /** move: gives a member another address. */
  | {
      readonly kind: 'add' | 'move';
      readonly name: string;
      readonly host: string;
      readonly peerPort: number;
      readonly clientPort: number;
    }
  /** isForced: removes the member even while its replacement still learns, or if one member with data is left. */
  | { readonly kind: 'remove'; readonly name: string; readonly isForced?: boolean }
  | { readonly kind: 'resize'; readonly size: number };

/** Committed entry for the engine: its bytes, or the number of the engine's own proposal that has them. */
export interface CommittedEntry {
  readonly index: number;
  readonly term: number;
  readonly timeMs: number;
  /** Number of the engine's proposal, or 0. */
  readonly proposal: number;
  /** Sealed entry; empty if `proposal` names it and the entry was not changed. */
  readonly bytes: Uint8Array;
  /**
   * Monotonic times at which consensus received the engine's own proposal, had it on disk, and saw it committed; else
   * 0.
   */
  readonly takenMs: number;
  readonly persistedMs: number;
  readonly committedMs: number;
}

export interface MemberState extends MemberAddress {
  /** leaving: a voter until the current change of members is complete. */
  readonly role: 'voter' | 'learner' | 'leaving';
  /** Id of the data directory that the member is known by; empty if it never connected. */
  readonly incarnation: string;
  readonly match: number;
  /**
   * True if the member has lost its log or a part of it: it does not count in any majority until it is admitted again.
   */
  readonly rejoining: boolean;
  readonly connected: boolean;
  /** Reason why the member is not connected, if known. */
  readonly absence?: string | undefined;
  /** True if this node has no log, and waits until it has met this founder, and the founder has met all others. */
  readonly isAwaited?: boolean;
  /** True if the member has just restarted, and takes no part in elections yet. Known only of this node. */
  readonly isVoteBlocked?: boolean;
  /** True if the member could serve clients if it led. */
  readonly ready: boolean;
  /** False for a witness. */
  readonly hasData: boolean;
  /** Milliseconds since the last message from it; −1 if there was none. */
  readonly silentMs: number;
  /** Last report of a connected member. */
  readonly health?: Health | undefined;
  /** Last that the member has reported since this node's start, if it has a priority or a zone. */
  readonly placement?: Placement | undefined;
}

export interface MemberVersion {
  readonly id: number;
  readonly name: string;
  /** Newest machine version of the member's build; 0 while it is not connected. */
  readonly machineVersion: number;
  /** True if the member is connected, and has machine-version-hold. */
  readonly holdsVersion?: boolean;
  /** False for a witness: it has no engine. */
  readonly hasData?: boolean;
  readonly isLearner?: boolean;
}

/** Wish for a snapshot that frees the members' disks. */
export interface SnapshotWish {
  /** Last entry of the newest snapshot that consensus knows. A later one may be published, and not yet found here. */
  readonly afterIndex: number;
  /** False if only a minority of the members is short of space, so that writes will go on without the snapshot. */
  readonly isUrgent: boolean;
}

/** Facts from which the disk space for the next snapshot, and for the archive up to it, is estimated. */
export interface SnapshotNeeds {
  /** Likely size of a snapshot at entry `index`. */
  readonly snapshotBytes: number;
  readonly index: number;
  readonly archivedIndex: number;
  /** True from the start of a snapshot until members should have fetched it, and deleted an older one. */
  readonly isSaving: boolean;
  /** True if the cluster's one snapshotter works on this disk, so that no log is freed without room here. */
  readonly hasSnapshotter: boolean;
}

/** Size of this node's log on disk, and what keeps it from being cut. */
export interface LogState {
  readonly bytes: number;
  /** Limit of `bytes`; 0: none. */
  readonly bytesMax: number;
  /** True if the log has reached its limit, or the disks are nearly full: as leader, this node accepts no more writes. */
  readonly isFull: boolean;
  /** Raft id of the follower that still needs the log; 0 if only the lack of a newer snapshot keeps it. */
  readonly heldBy: number;
  /** Index up to which the log could be cut if no margin were kept, and the entries and bytes behind it. */
  readonly heldAt: number;
  readonly heldEntries: number;
  readonly heldBytes: number;
}

/** State of records that end every process that applies them (src/log/consensus/poison-records.ts). */
export interface PoisonState {
  /** Record that ended a process, here or on another member, and is not decided on. */
  readonly at: LogPlace | undefined;
  /** True if this node applies nothing from that record's entry on. */
  readonly isStopped: boolean;
  readonly command?: RecordDescription | undefined;
  /** Reason why the members have not decided yet; '' if they have, or if there is nothing to decide. */
  readonly reason: string;
  /** Number of refused records that the log still holds. */
  readonly refused: number;
}

/** Message from consensus to the engine. */
export type ConsensusMessage =
  | { readonly type: 'state'; readonly role: RaftRole; readonly leader: number; readonly term: number }
  /**
   * Gives a proposal's index in the log, which may still lose it. Sent before `state` reports a change of role or term.
   */
  | { readonly type: 'appended'; readonly id: number; readonly term: number; readonly index: number }
  | { readonly type: 'refused'; readonly id: number; readonly reason: string }
  | { readonly type: 'forward-failed'; readonly id: number; readonly code: ForwardFailure }
  /** Passes on records from a peer's clients, for this node as leader of `term`. */
  | {
      readonly type: 'forwarded';
      readonly from: number;
      readonly id: number;
      readonly term: number;
      readonly count: number;
      readonly records: Uint8Array;
    }
  | { readonly type: 'committed'; readonly entries: readonly CommittedEntry[] }
  /**
   * Asks for a restored snapshot, beside the machine that serves, since this node is too far behind for the log.
   * Answered by `restored` or `restore-failed`.
   */
  | { readonly type: 'restore'; readonly snapshot: SnapshotReference }
  /** Asks for a chunk of a snapshot that this node may have. Answered by `chunk`. */
  | { readonly type: 'chunk-asked'; readonly id: number; readonly request: ChunkRequest }
  /**
   * Says whether the restored machine takes over. If `accepted`, the next committed entry is the one after `index`;
   * else the machine is not needed.
   */
  | { readonly type: 'installed'; readonly index: number; readonly accepted: boolean }
  /**
   * With `base`, the data may be dropped. Until the next `restored`, no entry is delivered, this node stands for no
   * election, and its log can be replayed from `base` on.
   */
  | { readonly type: 'may-drop'; readonly base: LogBase | undefined }
  | { readonly type: 'unloaded' }
  /** Sealed entries from the index of `read-again` on, at least one. */
  | { readonly type: 'reread'; readonly entries: readonly Uint8Array[] }
  /** Lists the refused records that the log still holds, envelopes included. Sent again after every change. */
  | { readonly type: 'refused-records'; readonly records: readonly Uint8Array[] }
  /** Reports that the log on this node's disk has reached its limit, or is below it again. */
  | { readonly type: 'log-room'; readonly isFull: boolean }
  /**
   * Bytes of writes that the disks can still take, and whether a snapshot should free the logs. Sent at each tick while
   * space is short, and once with Infinity after that.
   */
  | {
      readonly type: 'disk-room';
      readonly bytes: number;
      /** Bytes that writes which only delete may take, even if others have less room. */
      readonly deletionBytes?: number;
      readonly wish?: SnapshotWish | undefined;
    }
  | { readonly type: 'read-state'; readonly id: number; readonly index: number; readonly timeMs: number }
  | { readonly type: 'read-failed'; readonly id: number }
  /** Announces a transfer that another member has asked for. Answered by `holding`. */
  | { readonly type: 'hold-for-transfer'; readonly ticket: number }
  | { readonly type: 'transferred'; readonly id: number; readonly error: string | undefined }
  | {
      readonly type: 'status';
      readonly id: number;
      /** First and last index in this node's log. */
      readonly firstIndex: number;
      readonly lastIndex: number;
      readonly commitIndex: number;
      /** Newest committed entry on this node's disk. A majority of others may commit an entry before it is there. */
      readonly syncedIndex: number;
      readonly log: LogState;
      readonly members: readonly MemberState[];
      /** True while a change of members is under way, as far as this node knows. */
      readonly changing: boolean;
      readonly poison: PoisonState;
      /** Members and snapshotters that are connected by this node's previous cluster secret. */
      readonly previousSecretUsers: readonly string[];
      /** Members and snapshotters whose connections are not encrypted, although this node has a cluster secret. */
      readonly unencryptedPeers: readonly string[];
    }
  /** Lists the members. Sent before any other message, and after every change. */
  | { readonly type: 'members'; readonly members: readonly MemberAddress[] }
  /** Tells whether this member is beyond the cluster's size, and will be removed. Sent after every change. */
  | { readonly type: 'surplus'; readonly isSurplus: boolean }
  /** Lists the versions of the other members. Sent after every change of members or connections. */
  | { readonly type: 'versions'; readonly others: readonly MemberVersion[] }
  /** Gives the clocks of a majority. Sent about once a second for each peer. */
  | { readonly type: 'clocks'; readonly majority: MajorityClocks }
  | { readonly type: 'members-changed'; readonly id: number; readonly error: string | undefined }
  | { readonly type: 'from-engine'; readonly from: number; readonly payload: Uint8Array }
  /** Reports that consensus has stopped; the process ends with this text (empty: a clean stop). */
  | { readonly type: 'stopped'; readonly reason: string }
  /**
   * Reports that the log can't be written: nothing is acknowledged any more. The node still serves reads at the levels
   * that allow it.
   */
  | ({ readonly type: 'log-failed' } & LogFailure)
  /** Ends a log-failed that is not lasting: the log can be written again. */
  | { readonly type: 'log-mended' };

export interface LogFailure {
  readonly reason: string;
  /** False if the disk is full: the node goes on by itself once there is room. */
  readonly isLasting: boolean;
}

export type RaftRole = 'follower' | 'precandidate' | 'candidate' | 'leader';

export interface EngineLink {
  send(message: EngineMessage): void;
  /** Sends `propose` with a copy of the entry. */
  propose(id: number, term: number, entry: Uint8Array): void;
  /**
   * With false, committed entries may wait for the next `poll`, or for a message of another type. With true, those that
   * wait are delivered at once.
   */
  wakesForEntries(wakes: boolean): void;
  /** Delivers received messages at once, in order, without waiting for the event loop. */
  poll(): void;
  onMessage(handler: (message: ConsensusMessage) => void): void;
}

export interface ConsensusLink {
  send(message: ConsensusMessage): void;
  onMessage(handler: (message: EngineMessage) => void): void;
}
