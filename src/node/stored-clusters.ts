// Finds the cluster that a command means in an object store, or lists the clusters there for the operator to choose.
import type { ClusterRecord } from '../base/cluster-record.ts';
import { OperationalError } from '../base/errors.ts';
import { greatest } from '../base/extremes.ts';
import type { ClusterLabel } from '../base/inquiry.ts';
import type { ObjectStore } from '../base/interfaces/object-store.ts';
import { descentOf } from '../log/founding/descent.ts';
import { tableText, timeText } from '../platform/terminal.ts';
import { listClusters, readCatalog } from '../snapshots/archive/catalog.ts';
import { hasBackup, isDisowned, readRecord, storedClusters } from '../snapshots/archive/cluster-records.ts';
import { restorableSpan } from '../snapshots/archive/restorable-span.ts';

const COPY_OF = '(copy of';
const HEAD = ['cluster', 'name', 'shard', 'restorable from', 'to', 'last stored', 'replaces'];

export const isNamed = ({ name, shard }: ClusterLabel): boolean => name !== '' || shard !== '';

export interface ClusterWish {
  readonly label: ClusterLabel;
  /** False if the label only decides between several clusters. */
  readonly isRequired: boolean;
}

/**
 * Returns the only cluster with a backup, or the one that has the label now. `openPlain` opens the store without its
 * keys, since the clusters' records are not encrypted.
 */
export async function chooseCluster(
  store: ObjectStore,
  openPlain: () => Promise<ObjectStore>,
  { label, isRequired }: ClusterWish,
): Promise<string> {
  const ids: string[] = [];
  for (const id of await listClusters(store)) if (await hasBackup(store, id)) ids.push(id);
  const [only] = ids;
  if (only === undefined) throw new OperationalError('CONFIG', `${store.location} has no data of any cluster`);
  if (ids.length === 1 && !isRequired) return only;
  const plain = await openPlain();
  try {
    const labelled = await labelledCluster(plain, label);
    if (labelled !== undefined) return labelled;
    const rows: string[][] = [];
    for (const id of ids) rows.push(await rowOf(store, plain, id));
    const what = isRequired
      ? `no single current cluster with the name '${label.name}'${label.shard === '' ? '' : ` and the shard '${label.shard}'`}`
      : `several clusters (${ids.join(', ')})`;
    const advice = rows.some((row) => row.at(-1)!.startsWith(COPY_OF))
      ? '. If a copy was a trial, run holdfast disown with its id; otherwise set replaces-cluster on its nodes'
      : '';
    throw new OperationalError(
      'CONFIG',
      `${store.location} has ${what}; name one with --cluster${advice}\n\n${tableText([HEAD, ...rows])}`,
    );
  } finally {
    plain.close();
  }
}

/** Returns the cluster with this label that no other has replaced, as `holdfast start` finds it. */
async function labelledCluster(plain: ObjectStore, label: ClusterLabel): Promise<string | undefined> {
  if (!isNamed(label)) return undefined;
  const named = (await storedClusters(plain, label)).filter(
    ({ record }) => record?.name === label.name && record.shard === label.shard,
  );
  const descent = descentOf(named, []);
  return descent.kind === 'one' ? descent.last.id : undefined;
}

async function rowOf(store: ObjectStore, plain: ObjectStore, id: string): Promise<string[]> {
  const { name, shard, predecessor, copyOf } = await namesOf(plain, id);
  const catalog = await readCatalog(store, id);
  const span = await restorableSpan(store, catalog);
  const storedMs = greatest(
    [...catalog.snapshots, ...catalog.segments].map(({ modifiedMs }) => modifiedMs),
    0,
  );
  const times = [span?.fromMs ?? 0, span?.toMs ?? 0, storedMs].map((ms) => (ms === 0 ? '' : timeText(ms)));
  const origin = copyOf === undefined ? predecessor : `${COPY_OF} ${copyOf})`;
  const replaces = origin !== undefined && (await isDisowned(plain, id)) ? '(disowned)' : origin;
  // A name may hold characters that control a terminal.
  return [id, name, shard, ...times, replaces ?? ''].map((cell) => cell.replace(/\p{C}/gu, '?') || '-');
}

async function namesOf(plain: ObjectStore, id: string): Promise<Omit<ClusterRecord, 'clusterId'>> {
  try {
    return (await readRecord(plain, id)).record ?? { name: '', shard: '' };
  } catch (thrown) {
    if (!(thrown instanceof OperationalError) || thrown.code !== 'OBJECT_DAMAGED') throw thrown;
    return { name: '(its record is damaged)', shard: '' };
  }
}
