// Operator's order to replace a cluster by a new one: the directives restore-to-moment and restore-from-survivor.
// src/node/recovery-order.ts reads it, and src/log/founding/starter.ts carries it out.
import type { Moment } from './moment.ts';

/** Words at the end of an order. */
export interface RestoreChoices {
  /** True if the restore goes past checkpoints that its replay does not match. */
  readonly ignoresCheckpoints: boolean;
  /** True if the users are exactly those of the moment, with the logins that were revoked since. */
  readonly hasUsersOfMoment?: boolean;
}

export interface RecoveryOrder extends RestoreChoices {
  /** Id of the cluster to replace. The order means nothing to any other. */
  readonly clusterId: string;
  /** Name of the member whose directory has the data; undefined: they come from the object store. */
  readonly survivor: string | undefined;
  /** Undefined, which needs a survivor: the end of its log. */
  readonly moment: Moment | undefined;
  /** The order as a line of the configuration, the same for all spellings of it. Nodes compare their orders by it. */
  readonly text: string;
}
