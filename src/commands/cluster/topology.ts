// Members as clients of Redis Cluster and Redis Sentinel see them: a shard, with the leader as its master.
import type { SlotRange } from '../../base/slot-ranges.ts';

export interface ShardNode {
  /** 40 hex digits: unique, and the same on every node. */
  readonly id: string;
  readonly name: string;
  /** Host that clients should dial; '': the one that they have dialled. */
  readonly host: string;
  readonly ip: string;
  /** '': none is announced. */
  readonly hostname: string;
  /** True if the member has announced any part of its address. */
  readonly isAnnounced: boolean;
  /** Port for the asking client: TLS or plain. */
  readonly port: number;
  /** 0: none. */
  readonly plainPort: number;
  readonly tlsPort: number;
  readonly peerPort: number;
  readonly isSelf: boolean;
  readonly isMaster: boolean;
  readonly isVoter: boolean;
  /** loading: connected, but without the whole state, so clients are not sent there. */
  readonly health: 'online' | 'loading' | 'fail';
  /** Time since its last message; -1 if there was none. */
  readonly silentMs: number;
  /** Newest log index that it is known to have; -1 if unknown. */
  readonly matchIndex: number;
}

export interface Shard {
  readonly epoch: number;
  /** False while there is no leader: `master` is then a substitute (TopologyApi.describe). */
  readonly isLed: boolean;
  /** True if, moreover, the answering node cannot serve: no client should be sent to the substitute. */
  readonly isDeadEnd?: boolean;
  readonly master: ShardNode;
  readonly replicas: readonly ShardNode[];
  readonly slots: readonly SlotRange[];
  /** Number of its slots that are closed until the other shards have answered. */
  readonly closedSlots?: number;
}

/** Master as INFO sentinel shows it. Without a leader, the address is that of the last one. */
export interface WatchedMaster {
  readonly name: string;
  readonly isLed: boolean;
  readonly host: string;
  readonly port: number;
  /** Number of the other members with data. */
  readonly replicas: number;
}

/** Values of `redis_mode` in INFO. */
export type ServerMode = 'standalone' | 'cluster' | 'sentinel';

export interface RoleApi {
  /** True if this node names itself a master: it leads, or follower-role is master. */
  readonly isMaster: boolean;
  /** Returns `isMaster` to a session that may rely on it: one that is told false is closed once this node leads. */
  roleFor(session: { readonly id: number }): boolean;
  /** Returns the mode of the port by which this session came in. */
  modeOf(session: { readonly id: number } | undefined): ServerMode;
}

export interface TopologyApi {
  /** Name of this cluster among the shards; '' if it is the only one. */
  readonly name: string;
  readonly clusterEnabled: boolean;
  readonly masterName: string;
  readonly ownId: string;
  /** 40 hex digits, the same on every node. */
  readonly shardId: string;
  /**
   * next: calls back once there is a leader. After a long wait it names this node as the master, which makes commands
   * wait for a leader. last: calls back at once, if need be with the last leader. Addresses are those for Sentinel's
   * clients, while `describeAll` gives those for cluster mode.
   */
  describe(session: { readonly id: number }, leader: 'next' | 'last', done: (shard: Shard) => void): void;
  /** Calls back with all shards, this one first, once those that are electing a leader have one, or after a long wait. */
  describeAll(session: { readonly id: number }, done: (shards: readonly Shard[]) => void): void;
}
