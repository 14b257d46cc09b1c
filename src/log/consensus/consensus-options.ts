// Options of consensus: this node's identity, its interfaces, and the times.
import type { Configuration, MemberAddress } from '../../base/configuration.ts';
import type { ApplyHistory, EngineActivity } from '../../base/interfaces/apply-marks.ts';
import type { Founder } from '../../base/inquiry.ts';
import type { Clock } from '../../base/interfaces/clock.ts';
import type { LeaseCellWriter } from '../../base/interfaces/lease-cell.ts';
import type { ConsensusLink } from '../../base/interfaces/link.ts';
import type { LogStore } from '../../base/interfaces/log-store.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import type { ObserverTransport } from '../../base/interfaces/observers.ts';
import type { Transport } from '../../base/interfaces/transport.ts';
import type { Placement } from '../../base/placement.ts';

export interface ConsensusOptions {
  readonly id: number;
  readonly incarnation: string;
  readonly rejoining: boolean;
  /** Initial configuration of the node; those in the log come first. */
  readonly configuration: Configuration;
  /**
   * Directories that the cluster was founded with, if this node knows. An operator's restore keeps its id when its
   * founding begins again, so a directory from the first attempt would otherwise be registered at first contact.
   * Without them, a node that has no log must meet the founders first (first-meeting.ts).
   */
  readonly founders?: readonly Pick<Founder, 'id' | 'incarnation'>[] | undefined;
  /** Returns the operator's own address for a member, if configured, instead of the log's. */
  readonly localAddress?: (member: MemberAddress) => MemberAddress;
  /** Called when a newer configuration is known to be committed. */
  readonly onMembers?: (configuration: Configuration) => void;
  /** Reason why no other node can reach this one, or undefined. */
  readonly unreachable?: string | undefined;
  readonly store: LogStore;
  readonly transport: Transport;
  /** Observers: they tail the log without being members. undefined: there are none. */
  readonly observers?: ObserverTransport | undefined;
  readonly link: ConsensusLink;
  /**
   * Record of how far this node has applied its log, and what ended it there. Without it no node ever stops before a
   * poison record, and none is refused.
   */
  readonly marks?: ApplyHistory | undefined;
  /** Returns what the engine has done since the last call. Without it a silent engine counts as computing. */
  readonly engineActivity?: (() => EngineActivity) | undefined;
  /** PoisonRecordsOptions.retryPauseMs; only the simulation shortens it. */
  readonly retryPauseMs?: number;
  /** Recycles at once the memory of an entry that nothing refers to any more. */
  readonly discard: (bytes: Uint8Array) => void;
  readonly clock: Clock;
  readonly cell: LeaseCellWriter;
  readonly logger: Logger;
  /** Returns a whole number in [0, bound), for election jitter. */
  readonly random: (bound: number) => number;
  readonly tickMs: number;
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
  readonly leaseDriftMs: number;
  readonly readConsistency: 'lease' | 'quorum';
  /** Bytes of log kept for followers (log-compactor.ts). */
  readonly logKeepBytes?: number;
  readonly logKeepBytesMax?: number;
  /** Limit on the chunks of snapshots for all observers together (chunk-server.ts). */
  readonly snapshotBytesPerSecond?: number;
  /** Bytes of log on disk at which this node, as leader, refuses writes; 0 or undefined: no limit. */
  readonly logDiskBytesMax?: number;
  /** Time that a member beyond the cluster's size gets to send its clients away before this node removes it. */
  readonly leaveMs?: number;
  /** Priority and zone at the start; the engine may change them. */
  readonly placement?: Placement | undefined;
  /** Wait before the leadership returns to a member (leader-return.ts); only the simulation shortens it. */
  readonly returnWaitMs?: number | undefined;
  /**
   * Gives the data directory a new incarnation, on disk, and returns it. Called when the log has lost acknowledged
   * entries. Before anything more is sent to peers, they must know this node by it, and as rejoining.
   */
  readonly rejoin: (reason: string) => string;
  /** Records beside the log that this node was readmitted: from now on it votes. */
  readonly onRejoined: () => void;
  /**
   * Records beside the log that a committed entry has replaced this data directory; the node then stops. Without this
   * option it goes on, and counts for nothing.
   */
  readonly onReplaced?: (() => void) | undefined;
}
