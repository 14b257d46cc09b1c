// Finds, among the clusters in an object store, the one that a new cluster would be the successor of.
//
// What must hold:
// - [none-overlooked] A cluster that may have acknowledged a write is never overlooked, even if nothing of it was
//   archived.
import type { StoredCluster } from '../../base/cluster-record.ts';
import type { Moment } from '../../base/moment.ts';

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

/** Returns true for an ordered recovery after which the cluster that it was to replace has gone on. */
const wasCalledOff = ({ record, recordedMs }: StoredCluster, all: readonly StoredCluster[]): boolean =>
  record?.isOrdered === true && all.some(({ id, modifiedMs }) => id === record.predecessor && modifiedMs > recordedMs);

/** Returns true for a founding that was interrupted: its founders are still empty, or belong to another cluster. */
export const isAbandoned = (cluster: StoredCluster, all: readonly StoredCluster[], empty: readonly string[]): boolean =>
  !cluster.hasData &&
  (lacksMajority(cluster, empty) ||
    wasCalledOff(cluster, all) ||
    all.some(
      (other) =>
        (other.hasData || other.recordedMs > cluster.recordedMs) && lacksMajority(cluster, other.record?.founders),
    ));

/** `empty`: incarnations of nodes that have never had a data directory. */
export function descentOf(stored: readonly StoredCluster[], empty: readonly string[]): Descent {
  const clusters = stored.filter((cluster) => !isAbandoned(cluster, stored, empty));
  const ends = clusters.filter(({ id, modifiedMs }) => !isContinued(id, modifiedMs, clusters));
  const [last] = ends;
  if (clusters.length === 0) return { kind: 'none' };
  if (last === undefined || ends.length > 1) return { kind: 'several', ids: ends.map(({ id }) => id) };
  return { kind: 'one', last, source: sourceOf(last, clusters) };
}

/** Returns true if an order to replace this cluster has been carried out. It must not act a second time. */
export const wasReplaced = (id: string, stored: readonly StoredCluster[], empty: readonly string[]): boolean =>
  stored.some(
    (one) => one.record?.isOrdered === true && one.record.predecessor === id && !isAbandoned(one, stored, empty),
  );

/**
 * Returns the cluster, among this one and its predecessors, that served at a time. So an operator who has restored the
 * wrong moment can choose another. The index of an entry always means the named cluster.
 */
export function servingAt(moment: Moment, id: string, stored: readonly StoredCluster[]): StoredCluster | undefined {
  const cluster = stored.find((one) => one.id === id);
  const predecessor = cluster?.record?.predecessor;
  if (predecessor === undefined || moment.kind === 'index' || moment.timeMs >= cluster!.recordedMs) return cluster;
  const rest = stored.filter((one) => one !== cluster);
  return servingAt(moment, predecessor, rest) ?? cluster;
}

/** Returns true for a cluster that `holdfast start` has founded, and that has ended before it had a backup. */
const leftNoBackup = ({ record, isRestorable }: StoredCluster): boolean =>
  !isRestorable && record?.founders !== undefined;

/**
 * Returns true if a successor stands for an archive that last grew at `modifiedMs`. An archive that grew after its
 * restore is a line of its own: its cluster went on, or a volume of it came back. But a successor without a backup
 * offers no other state to choose.
 */
function isContinued(id: string, modifiedMs: number, clusters: readonly StoredCluster[]): boolean {
  const rest = clusters.filter((cluster) => cluster.id !== id);
  const successorsOf = (of: string): StoredCluster[] => rest.filter(({ record }) => record?.predecessor === of);
  return successorsOf(id).some(
    (next) =>
      next.recordedMs >= modifiedMs ||
      (leftNoBackup(next) && (successorsOf(next.id).length === 0 || isContinued(next.id, modifiedMs, rest))),
  );
}

/**
 * Returns a cluster that was founded after the one with the record `own`, and may have served. `first` is the
 * incarnation that made the first directory of the founding in question: a record that names it was written before that,
 * however late it has reached the store. `own` itself is returned if an operator's restore was founded again.
 */
export function foundedAfter(
  own: StoredCluster,
  first: string,
  stored: readonly StoredCluster[],
  empty: readonly string[],
): StoredCluster | undefined {
  return stored.find(
    (other) =>
      (other === own || other.record?.predecessor === own.id || other.recordedMs > own.recordedMs) &&
      other.record?.founders?.includes(first) !== true &&
      !isAbandoned(other, stored, empty),
  );
}

/**
 * Goes back over clusters that ended before their first snapshot, to the backup that they began with. It never goes
 * behind an operator's restore, which may have left writes out on purpose.
 */
function sourceOf(cluster: StoredCluster, others: readonly StoredCluster[]): StoredCluster | undefined {
  const { record, hasData } = cluster;
  if (!leftNoBackup(cluster)) return cluster;
  if (record?.isOrdered === true) return cluster;
  if (record?.predecessor === undefined) return hasData ? cluster : undefined;
  const rest = others.filter((other) => other !== cluster);
  const before = rest.find(({ id }) => id === record.predecessor);
  return before === undefined ? cluster : sourceOf(before, rest);
}
