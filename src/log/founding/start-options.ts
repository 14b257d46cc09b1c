// Settings and surroundings of a node that starts with an empty directory. Real: src/node/start. Simulated:
// test/simulation/founding.
import type { BackupProtection } from '../../base/backup-policy.ts';
import type { RestorableSpan } from '../../base/backup-state.ts';
import type { ClusterRecord, StoredCluster } from '../../base/cluster-record.ts';
import type { MemberAddress } from '../../base/configuration.ts';
import type { BackupPoint, ClusterLabel, Founding, Inquiry, NodeAddress, InquiryAnswer } from '../../base/inquiry.ts';
import type { Clock } from '../../base/interfaces/clock.ts';
import type { Job } from '../../base/job.ts';
import type { Moment } from '../../base/moment.ts';
import type { RecoveryOrder, RestoreChoices } from '../../base/recovery-order.ts';

/** Contents of a new data directory. */
export interface NewMember {
  /** founds: as a voter. joins: as a new learner. rejoins: in place of a lost directory, without a vote at first. */
  readonly way: 'founds' | 'joins' | 'rejoins';
  readonly clusterId: string;
  readonly members: readonly MemberAddress[];
  /** True if the members have changed since the founding, so that only the log can tell who votes. */
  readonly isLate: boolean;
  readonly founding?: Founding;
  /** Id of the cluster that this one has replaced on an operator's order. */
  readonly replaces?: string | undefined;
}

/** Object store that outlives the nodes' disks. All jobs throw an OperationalError if it fails. */
export interface Backups {
  readonly location: string;
  /** Time without a new object after which the archive of a cluster that takes writes would have grown. */
  readonly quietMs: number;
  /** Lists the clusters that may have this node's label. */
  list(): Job<readonly StoredCluster[]>;
  record(record: ClusterRecord): Job;
  /**
   * Returns the first and the last log time of a cluster's backup, which may have gaps. Objects with entries after
   * `lastIndex` do not count. Undefined: nothing can be restored.
   */
  span(clusterId: string, lastIndex?: number): Job<RestorableSpan | undefined>;
  /** Returns the log time at the end of a cluster's archive, at a cost that hardly depends on its size. */
  lastArchivedMs(clusterId: string): Job<number | undefined>;
  /**
   * Restores a cluster's state at a moment, or at the end of its archive, for the next `create`. Refuses a moment that
   * the archive does not reach, and the state of a standby, a fenced cluster or a shard. `protection` repeats another
   * founder's result; without it, the store is searched for later settings and users.
   */
  restore(
    clusterId: string,
    moment: Moment | undefined,
    choices?: RestoreChoices,
    protection?: BackupProtection,
  ): Job<BackupPoint>;
  /**
   * Returns the ids of the clusters whose records say that an operator has ordered them to take this one's place. Never
   * throws, since a node with data must start although its store is down: it then returns those found so far.
   */
  successorsOf(clusterId: string): Job<readonly string[]>;
  /** Returns true if a cluster has a segment or a snapshot in the store. A text says why there is no answer. */
  hasArchived(clusterId: string): Job<boolean | string>;
  /** Returns true if an operator has declared that a cluster replaces nothing. A text says why there is no answer. */
  isDisowned(clusterId: string): Job<boolean | string>;
}

/** Directory that a node keeps while it waits to enter another cluster. */
export interface FormerNode {
  readonly clusterId: string;
  /** Id of the cluster that keeps it from serving; undefined: the node's own recovery order does. */
  readonly successor: string | undefined;
  /** Ends the wait without a new directory: the node starts anew with this one. It must not answer as empty after that. */
  resume(): void;
  /** Does what `Backups.restore` does, from this directory and the archive; undefined: to the end of its log. */
  restore(moment: Moment | undefined, choices: RestoreChoices): Job<BackupPoint>;
}

export interface StartOptions {
  readonly self: NodeAddress;
  /** All nodes in the configuration, this one included. */
  readonly peers: readonly NodeAddress[];
  /** Number of founders. */
  readonly size: number;
  readonly label: ClusterLabel;
  /** Id of the only cluster that this node may enter; '': any. */
  readonly clusterId: string;
  readonly mayRestore: boolean;
  /** Ids in replaces-cluster: an operator has said that these clusters are gone, and that this one takes their place. */
  readonly replaced: readonly string[];
  readonly order?: RecoveryOrder | undefined;
  readonly former?: FormerNode | undefined;
  /** Output of holdfast restore in the directory: the id that it has given the new cluster, and the state. */
  readonly restored: { readonly clusterId: string; readonly backup: BackupPoint } | undefined;
  /** Incarnation that the directory will have; it is on disk. */
  readonly incarnation: string;
  /** Returns why no cluster may be founded with this node; '': no reason. */
  readonly objection: () => string;
  /** Returns a text that names Redis's files in the directory, and says what to do; '': there are none. */
  readonly redisFiles: () => string;
  readonly backups: Backups | undefined;
  readonly clock: Clock;
  /** Formats a log time as restore-to-moment takes it. */
  readonly timeText: (timeMs: number) => string;
  /** Calls back once, in a later turn, with the node's answer or why there is none. */
  readonly ask: (to: NodeAddress, inquiry: Inquiry, done: (answer: InquiryAnswer | string) => void) => void;
  /** Makes the data directory, or throws an OperationalError. The node must not answer as empty after that. */
  readonly create: (member: NewMember) => void;
  /** Reports why the node still has no directory, again and again. */
  readonly waits: (reason: string) => void;
}
