// Name and first slots of a shard, and its way to the others.
import type { SlotSet } from '../../../../base/slot-set.ts';
import type { Arg } from '../../../../server/links/connection.ts';
import type { ShardId } from '../../machine/lines.ts';

/** Way of the jobs to all other shards. Real: ../slot-wiring.ts. Text in commands is ASCII. */
export interface ShardNetwork {
  /** Returns the names of all other shards; undefined while they are not known yet. */
  names(): readonly string[] | undefined;
  /**
   * Sends a command to a member of that shard. Calls back once, later and within a limit, with the text of the reply.
   * An error begins with "-"; the command may then have been applied or not.
   */
  ask(shard: string, args: readonly Arg[], done: (reply: string) => void): void;
  /** Returns all other clusters that this node has heard of, copies and replaced ones too; undefined as for `names`. */
  clusters(): readonly ShardId[] | undefined;
  /** Does the same as `ask`, whether or not the cluster serves as its shard. */
  askCluster(cluster: ShardId, args: readonly Arg[], done: (reply: string) => void): void;
  /** Returns true if every seed has answered, or belongs to a known cluster. */
  hasAllSeeds(): boolean;
}

export interface ShardOptions {
  readonly name: string;
  /** Slots that the shard takes if its log has no slot state yet. */
  readonly firstSlots: SlotSet;
  /** True if it has addresses of other shards, which it then asks before it opens its first slots. */
  readonly hasSeeds?: boolean;
  readonly network: ShardNetwork;
  /** Returns the id of this cluster for the roster; the cluster id if absent. */
  readonly ownId?: () => string;
}
