// Finds, among the clusters in an object store, the one that a new cluster would be the successor of.
//
// What must hold: a cluster that may have acknowledged a write is never overlooked, even if nothing of it was archived.
import type { StoredCluster } from '../../base/cluster-record.ts';

export type Descent =
  | { readonly kind: 'none' }
  /** `source`: the newest cluster of the line that has a backup; undefined: none has. */
  | { readonly kind: 'one'; readonly last: StoredCluster; readonly source: StoredCluster | undefined }
  | { readonly kind: 'several'; readonly ids: readonly string[] };

/** Returns true if so many of its founders are among these incarnations that the rest are no majority. */
function lacksMajority({ record }: StoredCluster, incarnations: readonly string[] = []): boolean {
  const founders = record?.founders ?? [];
  const left = founders.filter((founder) => !incarnations.includes(founder));
  return founders.length > 0 && 2 * left.length <= founders.length;
}

/** Returns true for a founding that was interrupted: its founders are still empty, or have founded another cluster. */
export const isAbandoned = (cluster: StoredCluster, all: readonly StoredCluster[], empty: readonly string[]): boolean =>
  !cluster.hasData &&
  (lacksMajority(cluster, empty) ||
    all.some(
      (other) =>
        (other.hasData || other.recordedMs > cluster.recordedMs) && lacksMajority(cluster, other.record?.founders),
    ));

/** `empty`: incarnations of nodes that have never had a data directory. */
export function descentOf(stored: readonly StoredCluster[], empty: readonly string[]): Descent {
  const clusters = stored.filter((cluster) => !isAbandoned(cluster, stored, empty));
  // A cluster that went on after it was restored elsewhere is a line of its own.
  const ends = clusters.filter(
    ({ id, modifiedMs }) =>
      !clusters.some(({ record, recordedMs }) => record?.predecessor === id && recordedMs >= modifiedMs),
  );
  const [last] = ends;
  if (clusters.length === 0) return { kind: 'none' };
  if (last === undefined || ends.length > 1) return { kind: 'several', ids: ends.map(({ id }) => id) };
  return { kind: 'one', last, source: sourceOf(last, clusters) };
}

/**
 * Goes back over clusters that ended before their first snapshot, to the backup that they began with. It never goes
 * behind an operator's restore, which may have left writes out on purpose.
 */
function sourceOf(cluster: StoredCluster, others: readonly StoredCluster[]): StoredCluster | undefined {
  const { record, isRestorable, hasData } = cluster;
  if (isRestorable || record?.founders === undefined) return cluster;
  if (record.predecessor === undefined) return hasData ? cluster : undefined;
  const rest = others.filter((other) => other !== cluster);
  const before = rest.find(({ id }) => id === record.predecessor);
  return before === undefined ? cluster : sourceOf(before, rest);
}
