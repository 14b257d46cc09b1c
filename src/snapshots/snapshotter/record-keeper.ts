// Keeps the cluster's record in the object store (../archive/cluster-records.ts). The record is written once, so a
// lifecycle rule that expires old objects takes it away from a backup that is otherwise whole.
//
// What must hold:
// - The record comes back as it was last seen, also after a restart: each snapshotter beside a node keeps a note of it.
// - The configured label is applied only once after a start. Snapshotters whose configurations differ, as while a
//   cluster is renamed node by node, do not take turns in rewriting it.
// - A cluster from `holdfast restore` becomes a successor only if replaces-cluster names the cluster that it is a copy of.
//   That holds also for a copy that this cluster has replaced since, which has no snapshotter of its own any more.
// - A store that fails here disturbs neither archive nor retention.
import type { ClusterRecord } from '../../base/cluster-record.ts';
import { OperationalError } from '../../base/errors.ts';
import type { Founding } from '../../base/inquiry.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import type { ObjectStore } from '../../base/interfaces/object-store.ts';
import { hasBackup, intactRecord, makeSuccessor, nameCluster } from '../archive/cluster-records.ts';

/** Copy of the record that outlives the process. Real: src/snapshots/install/noted-record.ts. */
export interface RecordNote {
  read(): ClusterRecord | undefined;
  write(record: ClusterRecord): void;
}

/**
 * Returns what a data directory says of the cluster's origin, by its founding or by the id that `holdfast restore` has
 * restored. Neither tells where the predecessor's archive ended: a restore may have stopped before that.
 */
export function originOf(founding: Founding | undefined, restoredId?: string): Partial<ClusterRecord> {
  const parent = (founding?.replaces ?? founding?.backup?.clusterId ?? restoredId) || undefined;
  return {
    ...(founding === undefined || founding.isCopy === true ? { copyOf: parent } : { predecessor: parent }),
    founders: founding?.founders.map(({ incarnation }) => incarnation),
    ...(founding?.replaces !== undefined && { isOrdered: true }),
  };
}

export class RecordKeeper {
  readonly #store: ObjectStore;
  readonly #logger: Logger;
  readonly #note: RecordNote | undefined;
  readonly #replaced: readonly string[];
  /** True once the copies in this cluster's line are settled. The configuration changes only with a restart. */
  #isSettled = false;
  /** Record by the configuration and the data directory. Its label is empty once the store has had it. */
  #wanted: ClusterRecord;
  /** Record as it was last seen in the store. */
  #known: ClusterRecord | undefined;

  /** `store` must be opened without keys, since the clusters' records are not encrypted. `replaced`: replaces-cluster. */
  constructor(
    store: ObjectStore,
    wanted: ClusterRecord,
    logger: Logger,
    note?: RecordNote,
    replaced: readonly string[] = [],
  ) {
    this.#replaced = replaced;
    this.#store = store;
    this.#wanted = wanted;
    this.#logger = logger;
    this.#note = note;
    this.#known = note?.read();
  }

  /** Writes the record if the store lacks it. Returns false if the store has failed, which is logged. */
  async check(): Promise<boolean> {
    try {
      const { record: named, wasLost } = await nameCluster(this.#store, this.#wanted, this.#known);
      if (named === undefined) return true;
      const record = await this.#settled(named);
      const hasDroppedClaim = wasLost && this.#known?.isOrdered === true && record.isOrdered !== true;
      this.#wanted = { ...this.#wanted, name: '', shard: '' };
      this.#known = record;
      this.#note?.write(record);
      if (wasLost)
        this.#logger.warn(
          { store: this.#store.location },
          "the cluster's record was missing from the object store, and is written again",
        );
      if (hasDroppedClaim)
        this.#logger.warn(
          { predecessor: record.predecessor },
          "the cluster's record no longer claims to replace its predecessor, which has archived more since the recovery",
        );
      if (!this.#isSettled) await this.#settleEarlier(record);
      return true;
    } catch (thrown) {
      if (!(thrown instanceof OperationalError)) throw thrown;
      this.#logger.warn({ reason: thrown.message }, "the cluster's name is not in the object store yet: trying again");
      return false;
    }
  }

  /** Makes a copy a successor if an operator has said so. Warns once of a copy that shares its original's store. */
  async #settled(record: ClusterRecord): Promise<ClusterRecord> {
    const { copyOf } = record;
    if (copyOf === undefined) return record;
    if (this.#replaced.includes(copyOf)) return makeSuccessor(this.#store, record);
    if (!this.#isSettled && (await hasBackup(this.#store, copyOf)))
      this.#logger.warn(
        { original: copyOf },
        'this cluster comes from a restored copy, which does not replace its original in the object store: ' +
          `if that is gone for good, set replaces-cluster ${copyOf} and restart the nodes`,
      );
    return record;
  }

  /** Settles the clusters that this one has replaced, back to the first that replaces none. */
  async #settleEarlier({ clusterId, predecessor }: ClusterRecord): Promise<void> {
    const seen = new Set([clusterId]);
    for (let id = predecessor; id !== undefined && !seen.has(id);) {
      seen.add(id);
      const earlier = await intactRecord(this.#store, id);
      id = earlier && (await this.#settled(earlier)).predecessor;
    }
    this.#isSettled = true;
  }
}
