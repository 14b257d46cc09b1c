// Record of a cluster in the object store, and what a founder needs to know of the objects beside it
// (src/snapshots/archive/cluster-records.ts).
import { greatest } from './extremes.ts';
import type { ClusterLabel } from './inquiry.ts';

export interface ClusterRecord extends ClusterLabel {
  readonly clusterId: string;
  /** Id of the cluster that this one has replaced. */
  readonly predecessor?: string | undefined;
  /**
   * Id of the cluster whose backup `holdfast restore` has made this one from, until an operator says that this one
   * replaces it. It stands in place of `predecessor`, so that older releases take this cluster for no successor either.
   */
  readonly copyOf?: string | undefined;
  /** Incarnations of the founders, if `holdfast start` founded it. */
  readonly founders?: readonly string[] | undefined;
  /** True if an operator has ordered that this cluster takes the predecessor's place. The old nodes then stop serving. */
  readonly isOrdered?: boolean | undefined;
  /** Place in the order of foundings: higher than in any record that the founder found in the store. */
  readonly serial?: number | undefined;
  /**
   * Last archived index of the predecessor at the founding, by its id. If the predecessor had no backup, the clusters
   * before it are listed too, back to the first that had one. A cluster that had archived nothing is left out.
   */
  readonly predecessorIndexes?: Readonly<Record<string, number>> | undefined;
}

/**
 * Times are modification times, which a copy of the store does not keep. They stand in only for the fields that the
 * record of an older release lacks, so only `isFoundedLater` and `hasGrownSince` may read them.
 */
export interface StoredCluster {
  readonly id: string;
  readonly record: ClusterRecord | undefined;
  readonly recordedMs: number;
  /** True if an operator has declared that it replaces nothing (holdfast disown). */
  readonly isDisowned?: boolean;
  /** True if it has a segment of its log, or a snapshot. */
  readonly hasData: boolean;
  /** True if it has a snapshot, or its log from the first entry. */
  readonly isRestorable: boolean;
  /** Newest entry in its segments and snapshots, and the time of the newest of these. */
  readonly lastIndex: number;
  readonly modifiedMs: number;
}

/** Record of a cluster, with the time at which it was last written. */
export type Recorded = Pick<StoredCluster, 'record' | 'recordedMs'>;

/** Returns the id of the cluster that this one has replaced, or is a copy of. */
export const parentOf = (record: ClusterRecord | undefined): string | undefined =>
  record?.predecessor ?? record?.copyOf;

/** Most clusters in `predecessorIndexes`, which keeps a record small. Those left out count as grown. */
const PREDECESSORS_MAX = 100;

/** Returns the fields that place a new cluster after those that are in the store now. */
export function placeAfter(
  stored: readonly StoredCluster[],
  predecessor: string | undefined,
): Pick<ClusterRecord, 'serial' | 'predecessorIndexes'> {
  const serials = stored.map(({ record }) => record?.serial ?? 0);
  const serial = greatest(serials, 0) + 1;
  if (predecessor === undefined) return { serial };
  const byId = new Map(stored.map((one) => [one.id, one]));
  const line = new Set<StoredCluster>();
  for (let one = byId.get(predecessor); one !== undefined && !line.has(one);) {
    line.add(one);
    one = one.isRestorable ? undefined : byId.get(one.record?.predecessor ?? '');
  }
  const archived = [...line].filter(({ hasData }) => hasData).slice(0, PREDECESSORS_MAX);
  return { serial, predecessorIndexes: Object.fromEntries(archived.map(({ id, lastIndex }) => [id, lastIndex])) };
}

/** Returns true if the first cluster was founded after the second. */
export function isFoundedLater(cluster: Recorded, other: Recorded): boolean {
  const [serial, otherSerial] = [cluster.record?.serial, other.record?.serial];
  if (serial === undefined || otherSerial === undefined) return cluster.recordedMs > other.recordedMs;
  return serial > otherSerial;
}

/** Returns the index at which an earlier cluster's archive ended at this founding; undefined: the record does not say. */
export function indexAtFounding({ record }: Recorded, earlierId: string): number | undefined {
  const indexes = record?.predecessorIndexes;
  return indexes && (Object.hasOwn(indexes, earlierId) ? indexes[earlierId] : 0);
}

/** Returns true if a cluster has archived more since the founding of one that descends from it. */
export function hasGrownSince(cluster: StoredCluster, successor: Recorded): boolean {
  const index = indexAtFounding(successor, cluster.id);
  return index === undefined ? cluster.modifiedMs > successor.recordedMs : cluster.lastIndex > index;
}
