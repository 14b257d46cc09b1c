// Finds, among the clusters in an object store, the one that a new cluster would be the successor of.
//
// What must hold:
// - [none-overlooked] A cluster that may have acknowledged a write is never overlooked, even if nothing of it was
//   archived, unless an operator has disowned it.
// - [archive-covers-moment] A time means a predecessor only if that cluster's own archive covers it, and the named
//   cluster's archive does not.
import type { RestorableSpan } from '../../base/backup-state.ts';
import { hasGrownSince, indexAtFounding, isFoundedLater, type StoredCluster } from '../../base/cluster-record.ts';
import { OperationalError } from '../../base/errors.ts';
import type { Job } from '../../base/job.ts';
import type { Moment } from '../../base/moment.ts';
import type { Backups } from './start-options.ts';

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
const wasCalledOff = (cluster: StoredCluster, all: readonly StoredCluster[]): boolean =>
  cluster.record?.isOrdered === true &&
  all.some((other) => other.id === cluster.record?.predecessor && hasGrownSince(other, cluster));

/** Returns true for a founding that was interrupted: its founders are still empty, or belong to another cluster. */
export const isAbandoned = (cluster: StoredCluster, all: readonly StoredCluster[], empty: readonly string[]): boolean =>
  !cluster.hasData &&
  (lacksMajority(cluster, empty) ||
    wasCalledOff(cluster, all) ||
    all.some(
      (other) => (other.hasData || isFoundedLater(other, cluster)) && lacksMajority(cluster, other.record?.founders),
    ));

/** Returns false for a cluster that is no part of any line: an interrupted founding, or one that was disowned. */
const counts = (cluster: StoredCluster, stored: readonly StoredCluster[], empty: readonly string[]): boolean =>
  cluster.isDisowned !== true && !isAbandoned(cluster, stored, empty);

/**
 * Returns the clusters that count, and the abandoned foundings that they descend from. A founding may turn out to be
 * abandoned only after the next one has named it as its predecessor, and it still links that one to those before it.
 */
function linked(stored: readonly StoredCluster[], empty: readonly string[]): StoredCluster[] {
  const found = new Set(stored.filter((cluster) => counts(cluster, stored, empty)));
  // The loop also visits what it adds.
  for (const { record } of found) {
    const before = stored.find(({ id }) => id === record?.predecessor);
    if (before !== undefined && before.isDisowned !== true && !wasCalledOff(before, stored)) found.add(before);
  }
  return [...found];
}

/** `empty`: incarnations of nodes that have never had a data directory. */
export function descentOf(stored: readonly StoredCluster[], empty: readonly string[]): Descent {
  const clusters = linked(stored, empty);
  const ends = clusters.filter((cluster) => !isContinued(cluster.id, cluster, clusters));
  const [last] = ends;
  if (clusters.length === 0) return { kind: 'none' };
  if (last === undefined || ends.length > 1) return { kind: 'several', ids: ends.map(({ id }) => id) };
  return { kind: 'one', last, source: sourceOf(last, clusters) };
}

/** Returns true if an order to replace this cluster has been carried out. It must not act a second time. */
export const wasReplaced = (id: string, stored: readonly StoredCluster[], empty: readonly string[]): boolean =>
  stored.some((one) => one.record?.isOrdered === true && one.record.predecessor === id && counts(one, stored, empty));

/**
 * Returns the cluster, among the named one and its predecessors, that served at a time. So an operator who has restored
 * the wrong moment can choose another. The index of an entry always means the named cluster, and so does a time after
 * the beginning of its archive. Throws an OperationalError if no archive covers an earlier time.
 */
export function* servingAt(
  moment: Moment,
  named: StoredCluster,
  stored: readonly StoredCluster[],
  backups: Pick<Backups, 'span'>,
  timeText: (timeMs: number) => string,
): Job<StoredCluster> {
  const predecessorOf = ({ record }: StoredCluster): StoredCluster | undefined =>
    stored.find(({ id }) => id === record?.predecessor);
  if (moment.kind === 'index' || predecessorOf(named) === undefined) return named;
  const { timeMs } = moment;
  const own = yield* backups.span(named.id);
  if (own !== undefined && own.fromMs <= timeMs) return named;
  const texts = [spanText(named, own, timeText)];
  const seen = new Set([named]);
  for (let later = named, one = predecessorOf(later); one && !seen.has(one); later = one, one = predecessorOf(one)) {
    seen.add(one);
    // Whatever a cluster has archived after it was replaced is no part of the named cluster's past.
    const span = yield* backups.span(one.id, indexAtFounding(later, one.id));
    if (span !== undefined && span.fromMs <= timeMs && timeMs <= span.toMs) return one;
    texts.push(`before it, ${spanText(one, span, timeText)}`);
    if (span !== undefined && span.toMs < timeMs) break;
  }
  throw new OperationalError(
    'SNAPSHOT',
    `no backup covers ${timeText(timeMs)}: ${texts.join('; ')}. Name a time in one of these spans. ` +
      `The span of an earlier cluster has that cluster's data, and none of the writes to cluster ${named.id}`,
  );
}

const spanText = (
  { id }: StoredCluster,
  span: RestorableSpan | undefined,
  timeText: (timeMs: number) => string,
): string =>
  span === undefined
    ? `cluster ${id} has nothing that can be restored (see holdfast snapshot list --cluster ${id})`
    : `the backup of cluster ${id} reaches from ${timeText(span.fromMs)} to ${timeText(span.toMs)}`;

/** Returns true for a cluster that `holdfast start` has founded, and that has ended before it had a backup. */
const leftNoBackup = ({ record, isRestorable }: StoredCluster): boolean =>
  !isRestorable && record?.founders !== undefined;

/**
 * Returns true if a successor of the cluster `id` stands for all of `archive`. An archive that grew after its
 * restore is a line of its own: its cluster went on, or a volume of it came back. But a successor without a backup
 * offers no other state to choose.
 */
function isContinued(id: string, archive: StoredCluster, clusters: readonly StoredCluster[]): boolean {
  const rest = clusters.filter((cluster) => cluster.id !== id);
  const successorsOf = (of: string): StoredCluster[] => rest.filter(({ record }) => record?.predecessor === of);
  return successorsOf(id).some(
    (next) =>
      !hasGrownSince(archive, next) ||
      (leftNoBackup(next) && (successorsOf(next.id).length === 0 || isContinued(next.id, archive, rest))),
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
      (other === own || other.record?.predecessor === own.id || isFoundedLater(other, own)) &&
      other.record?.founders?.includes(first) !== true &&
      counts(other, stored, empty),
  );
}

/**
 * Goes back over clusters that ended before their first snapshot, to the backup that they began with. It never goes
 * behind an operator's restore, which may have left writes out on purpose.
 */
function sourceOf(cluster: StoredCluster, others: readonly StoredCluster[]): StoredCluster | undefined {
  const { record, hasData } = cluster;
  if (!leftNoBackup(cluster)) return cluster;
  if (record?.isOrdered === true || record?.copyOf !== undefined) return cluster;
  // No cluster begins empty over archived writes, even if they cannot be restored.
  const own = hasData ? cluster : undefined;
  if (record?.predecessor === undefined) return own;
  const rest = others.filter((other) => other !== cluster);
  const before = rest.find(({ id }) => id === record.predecessor);
  return before === undefined ? cluster : (sourceOf(before, rest) ?? own);
}
