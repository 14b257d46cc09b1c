// Records that tell the clusters in an object store apart, since a restored cluster has a new id.
//
//   cluster-ID/cluster.json   format 1: {"format": 1, "clusterId": …, "name": …, "shard": …, "predecessor"?: …,
//                             "copyOf"?: …, "founders"?: […], "isOrdered"?: true, "serial"?: …,
//                             "predecessorIndexes"?: {ID: …}}
//   cluster-ID/disowned       empty: an operator has declared that this cluster replaces nothing.
//
// Valid: the format is known, the id is the folder's, and every field has its type. `holdfast start` writes the record
// before the cluster exists; the snapshotter writes it for other clusters, and again when their names change or a
// lifecycle rule has expired it (../snapshotter/record-keeper.ts). It is never encrypted: clusters with other keys must
// read it, and it outlives every key. Records of older releases lack `serial` and `predecessorIndexes`.
import { isCount, isRecord } from '../../base/checks.ts';
import {
  type ClusterRecord,
  hasGrownSince,
  indexAtFounding,
  parentOf,
  placeAfter,
  type Recorded,
  type StoredCluster,
} from '../../base/cluster-record.ts';
import { OperationalError } from '../../base/errors.ts';
import { greatest } from '../../base/extremes.ts';
import { type ClusterLabel, isIncarnation, isLabel, mayBeSame } from '../../base/inquiry.ts';
import { listAll, type ObjectStore, readObject } from '../../base/interfaces/object-store.ts';
import { KiB } from '../../base/limits.ts';
import { listEnds } from './catalog-ends.ts';
import { clusterFolder, eachCluster, listClusters } from './catalog.ts';

const FORMAT = 1;
const RECORD_BYTES_MAX = 64 * KiB;

const keyOf = (clusterId: string): string => `${clusterFolder(clusterId)}cluster.json`;

export const disownedKey = (clusterId: string): string => `${clusterFolder(clusterId)}disowned`;

export const isDisowned = async (store: ObjectStore, clusterId: string): Promise<boolean> =>
  (await store.head(disownedKey(clusterId))) !== undefined;

export const recordText = (record: ClusterRecord): string => `${JSON.stringify({ format: FORMAT, ...record })}\n`;

export async function writeClusterRecord(store: ObjectStore, record: ClusterRecord): Promise<void> {
  await store.put(keyOf(record.clusterId), [Buffer.from(recordText(record))]);
}

const areIndexes = (value: unknown): value is Record<string, number> =>
  isRecord(value) && Object.values(value).every(isCount);

/** Returns undefined unless the bytes are a valid record of this cluster. */
export function recordFrom(bytes: Uint8Array, clusterId: string): ClusterRecord | undefined {
  let file: unknown;
  try {
    file = JSON.parse(new TextDecoder().decode(bytes));
  } catch (thrown) {
    if (!(thrown instanceof SyntaxError)) throw thrown;
  }
  if (!isRecord(file) || file['format'] !== FORMAT || file['clusterId'] !== clusterId) return undefined;
  const { predecessor, copyOf, founders, serial, predecessorIndexes } = file;
  if (!isLabel(file) || (predecessor !== undefined && typeof predecessor !== 'string')) return undefined;
  if (copyOf !== undefined && typeof copyOf !== 'string') return undefined;
  if (founders !== undefined && !(Array.isArray(founders) && founders.every(isIncarnation))) return undefined;
  if (serial !== undefined && !isCount(serial)) return undefined;
  if (predecessorIndexes !== undefined && !areIndexes(predecessorIndexes)) return undefined;
  const ordered = file['isOrdered'] === true ? { isOrdered: true } : {};
  return {
    clusterId,
    name: file.name,
    shard: file.shard,
    predecessor,
    copyOf,
    founders,
    ...ordered,
    serial,
    predecessorIndexes,
  };
}

export async function readRecord(store: ObjectStore, clusterId: string): Promise<Recorded> {
  const key = keyOf(clusterId);
  const info = await store.head(key);
  if (info === undefined) return { record: undefined, recordedMs: 0 };
  const record = info.bytes > RECORD_BYTES_MAX ? undefined : recordFrom(await readObject(store, key), clusterId);
  if (record !== undefined) return { record, recordedMs: info.modifiedMs };
  throw new OperationalError(
    'OBJECT_DAMAGED',
    `${key} in ${store.location} is damaged, or of a later release; without that object its cluster counts as unnamed`,
  );
}

/** Returns undefined for a damaged record too. It is for another cluster's record, whose damage must stop nothing. */
export async function intactRecord(store: ObjectStore, clusterId: string): Promise<ClusterRecord | undefined> {
  try {
    return (await readRecord(store, clusterId)).record;
  } catch (thrown) {
    if (thrown instanceof OperationalError && thrown.code === 'OBJECT_DAMAGED') return undefined;
    throw thrown;
  }
}

/** Returns false for a cluster that has only its record, as after an interrupted founding. */
export async function hasBackup(store: ObjectStore, clusterId: string): Promise<boolean> {
  for await (const { key } of listAll(store, clusterFolder(clusterId), { limit: 3 }))
    if (key !== keyOf(clusterId) && key !== disownedKey(clusterId)) return true;
  return false;
}

/**
 * Reads the record of each cluster, and calls `onRead` with its id and whether an operator has ordered it to take the
 * place of `clusterId`. A damaged record is thrown only at the end, so that it hides no other.
 */
export async function findSuccessors(
  store: ObjectStore,
  clusterId: string,
  onRead: (id: string, isSuccessor: boolean) => void,
): Promise<void> {
  let damage: OperationalError | undefined;
  for await (const id of eachCluster(store)) {
    try {
      const { record } = await readRecord(store, id);
      onRead(id, record?.isOrdered === true && record.predecessor === clusterId);
    } catch (thrown) {
      if (!(thrown instanceof OperationalError) || thrown.code !== 'OBJECT_DAMAGED') throw thrown;
      damage ??= thrown;
    }
  }
  if (damage !== undefined) throw damage;
}

/** Returns the ids of the clusters that have replaced this one, and of those that have replaced them in turn. */
export async function descendantsOf(store: ObjectStore, clusterId: string): Promise<string[]> {
  const records: Array<ClusterRecord | undefined> = [];
  for await (const id of eachCluster(store)) records.push(await intactRecord(store, id));
  const line = new Set([clusterId]);
  // The loop also visits what it adds.
  for (const id of line)
    for (const record of records)
      if (record?.predecessor === id && !(await isDisowned(store, record.clusterId))) line.add(record.clusterId);
  return [...line].slice(1);
}

const lastIndexOf = ({ snapshots, segments }: Awaited<ReturnType<typeof listEnds>>): number =>
  greatest([...snapshots.map(({ index }) => index), ...segments.map(({ lastIndex }) => lastIndex)], 0);

/** Lists the clusters that may have this label. Those without a record may be anybody's. */
export async function storedClusters(store: ObjectStore, label: ClusterLabel): Promise<StoredCluster[]> {
  const clusters: StoredCluster[] = [];
  const foreign: Recorded[] = [];
  for (const id of await listClusters(store)) {
    const { record, recordedMs } = await readRecord(store, id);
    const disowned = parentOf(record) !== undefined && (await isDisowned(store, id));
    if (record !== undefined && !mayBeSame(record, label)) {
      if (!disowned) foreign.push({ record, recordedMs });
      continue;
    }
    const { snapshots, segments } = await listEnds(store, id);
    const hasData = snapshots.length + segments.length > 0;
    if (record === undefined && !hasData) continue;
    clusters.push({
      id,
      record,
      recordedMs,
      isDisowned: disowned,
      hasData,
      isRestorable: snapshots.length > 0 || segments[0]?.firstIndex === 1,
      lastIndex: lastIndexOf({ snapshots, segments }),
      modifiedMs: greatest(
        [...snapshots, ...segments].map(({ modifiedMs }) => modifiedMs),
        0,
      ),
    });
  }
  // A cluster without this very label belongs to whoever has replaced it. The loop also visits what it appends.
  for (const successor of foreign) {
    const at = clusters.findIndex((one) => one.id === successor.record?.predecessor && !hasGrownSince(one, successor));
    const own = clusters[at]?.record;
    if (at >= 0 && (own?.name !== label.name || own.shard !== label.shard)) foreign.push(clusters.splice(at, 1)[0]!);
  }
  return clusters;
}

export interface Naming {
  /** Record that the store has now; undefined: the cluster has nothing to say, and needs none. */
  readonly record: ClusterRecord | undefined;
  /** True if the store had lost the known record, and has it again. */
  readonly wasLost: boolean;
}

/**
 * Gives a running cluster its record, or its present label. `known` is the record as it was last seen in the store; it
 * takes the place of one that is missing, or that was made up anew by a snapshotter that had never seen it.
 */
export async function nameCluster(store: ObjectStore, wanted: ClusterRecord, known?: ClusterRecord): Promise<Naming> {
  const { record: stored } = await readRecord(store, wanted.clusterId);
  const wasLost = known !== undefined && (stored === undefined || lacksOrigin(stored, known));
  const record = wasLost ? await renewed(store, known) : stored;
  // A snapshotter whose configuration lacks a name must not take it away.
  const name = wanted.name || stored?.name || (record?.name ?? '');
  const shard = wanted.shard || stored?.shard || (record?.shard ?? '');
  if (!wasLost && stored?.name === name && stored.shard === shard) return { record: stored, wasLost };
  const base = record ?? (await madeUp(store, wanted));
  if (base === undefined) return { record, wasLost };
  const next = { ...base, name, shard };
  await writeClusterRecord(store, next);
  return { record: next, wasLost };
}

/** Lets a restored copy take the place of the cluster that it was made from, whose archive it stands for as it is now. */
export async function makeSuccessor(store: ObjectStore, { copyOf, ...copy }: ClusterRecord): Promise<ClusterRecord> {
  const successor = { ...copy, predecessor: copyOf };
  const record = { ...successor, predecessorIndexes: (await placeIn(store, successor)).predecessorIndexes };
  await writeClusterRecord(store, record);
  return record;
}

/**
 * Returns a record for a cluster whose own is not known; undefined if there is nothing to say. The record stands for the
 * predecessor's archive as it is now. A store without a backup of the cluster is new to it, and gets no claim.
 */
async function madeUp(store: ObjectStore, wanted: ClusterRecord): Promise<ClusterRecord | undefined> {
  const hasRunHere = wanted.founders !== undefined && (await hasBackup(store, wanted.clusterId));
  if (!hasRunHere && wanted.name === '' && wanted.shard === '' && parentOf(wanted) === undefined) return undefined;
  const record = { ...wanted, ...(await placeIn(store, wanted)) };
  return hasRunHere ? record : { ...record, founders: undefined, isOrdered: undefined };
}

/** Returns true if the stored record was made up: it says less, or stands for more of the predecessor's archive. */
function lacksOrigin(stored: ClusterRecord, known: ClusterRecord): boolean {
  if (stored.founders === undefined && known.founders !== undefined) return true;
  if (parentOf(stored) === undefined && parentOf(known) !== undefined) return true;
  const { predecessor } = known;
  if (predecessor === undefined) return false;
  const endOf = (record: ClusterRecord): number | undefined => indexAtFounding({ record, recordedMs: 0 }, predecessor);
  return stored.predecessor === undefined || (endOf(stored) ?? 0) > (endOf(known) ?? Infinity);
}

/**
 * Returns a lost record as it may be written again. It gives up its claim to replace a predecessor that has gone on:
 * this cluster may be a trial whose object `disowned` expires too, and the claim would then stop that predecessor.
 */
async function renewed(store: ObjectStore, record: ClusterRecord): Promise<ClusterRecord> {
  if (record.isOrdered !== true || record.predecessor === undefined) return record;
  const endIndex = indexAtFounding({ record, recordedMs: 0 }, record.predecessor);
  // The record of an older release does not say where that archive ended.
  if (endIndex === undefined) return record;
  const hasGoneOn = lastIndexOf(await listEnds(store, record.predecessor)) > endIndex;
  return hasGoneOn ? { ...record, isOrdered: undefined } : record;
}

/** Returns no fields if another cluster's record is damaged: that must not keep this cluster from getting its name. */
async function placeIn(store: ObjectStore, record: ClusterRecord): Promise<Partial<ClusterRecord>> {
  try {
    return placeAfter(await storedClusters(store, record), record.predecessor);
  } catch (thrown) {
    if (thrown instanceof OperationalError && thrown.code === 'OBJECT_DAMAGED') return {};
    throw thrown;
  }
}
