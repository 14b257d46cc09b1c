// Members of a cluster as its clients must reach them, for CLUSTER SLOTS, SENTINEL and the like. Clusters send each
// other these reports as JSON, so the names of their fields never change.
import { hostSeenAt } from '../base/endpoint.ts';
import type { Job } from '../base/job.ts';
import type { SlotRange } from '../base/slot-ranges.ts';
import type { MemberRole } from '../commands/api.ts';
import type { ShardNode } from '../commands/cluster/topology.ts';
import type { Announced } from './announced.ts';
import type { Connection } from './links/connection.ts';

export interface ReportedMember extends Pick<
  ShardNode,
  'name' | 'host' | 'peerPort' | 'health' | 'matchIndex' | 'silentMs'
> {
  /** Raft id. */
  readonly id: number;
  readonly role: MemberRole;
  /** Client ports; 0: none. */
  readonly plainPort: number;
  readonly tlsPort: number;
  /** Addresses for clients. Nodes use `host` and the ports above. */
  readonly announced?: Announced;
  /** Present while its disk or its engine is in trouble. */
  readonly isSick?: boolean;
}

export interface ClusterReport {
  readonly name: string;
  readonly clusterId: string;
  /** Raft ids of the member that made the report, and of the leader that it knew; 0: none. */
  readonly reporter: number;
  readonly leader: number;
  readonly term: number;
  readonly members: readonly ReportedMember[];
  /** Machine version of its log. Older releases do not say. */
  readonly machineVersion?: number;
}

export interface SlotShare {
  readonly slots: readonly SlotRange[];
  /** Number of these that are closed until the other clusters have answered. */
  readonly closedSlots: number;
}

/** Clusters that share the slots with this one. */
export interface OtherClusters {
  /** Opens a connection with all rights to a member, if possible the leader. */
  connect(name: string): Job<Connection>;
  /** Name of this cluster among them. */
  readonly name: string;
  /** True while one of them is electing a leader. */
  isSeeking(): boolean;
  /** Asks them anew, and waits a short time for their answers. */
  refresh(): Job;
  all(): ReadonlyArray<SlotShare & { readonly report: ClusterReport; readonly isLed: boolean }>;
}

/** Replaces loopback addresses in a report that came from `host`: those members run on that machine. */
export function seenAt<Report extends ClusterReport>(report: Report, host: string): Report {
  return { ...report, members: report.members.map((one) => ({ ...one, host: hostSeenAt(one.host, host) })) };
}
