// Lists the objects of a cluster in the object store. retention-plan.ts plans which of them to delete.
//
//   cluster-ID/cluster.json                             its name and predecessor (cluster-records.ts)
//   cluster-ID/verification.json                        result of the last verification (verification-record.ts)
//   cluster-ID/snapshots/INDEX-ATTEMPT/manifest.json    makes the folder a snapshot (src/snapshots/format/manifest.ts)
//   cluster-ID/snapshots/INDEX-ATTEMPT/…                the snapshot's parts
//   cluster-ID/snapshots/INDEX-ATTEMPT/scheduled        empty: nobody asked for the snapshot, so it may be thinned out
//   cluster-ID/snapshots/INDEX-ATTEMPT/interim          empty: it only shortens a restart, and is thinned out first
//   cluster-ID/snapshots/INDEX-ATTEMPT/copy             empty: it was copied here without its log (snapshot-copy.ts)
//   cluster-ID/log/FIRST-LAST.segment                   entries FIRST to LAST (../format/archive-segments.ts)
//
// INDEX, FIRST and LAST have 16 digits, so that names sort in the order of the log. ATTEMPT is random: two
// snapshotters, or one before and after a crash, never write to the same name, and no data are ever overwritten.
// Any other name in these folders is somebody else's, and no part of the catalog (src/base/store-layout.ts).
import { assert } from '../../base/assert.ts';
import { errorText } from '../../base/errors.ts';
import { listAll, readObject, severalAtOnce } from '../../base/interfaces/object-store.ts';
import type { ListedObject, ObjectStore } from '../../base/interfaces/object-store.ts';
import { SEGMENT_KEY, SNAPSHOT_KEY } from '../../base/store-layout.ts';
import { MANIFEST_BYTES_MAX, decodeManifest } from '../format/manifest.ts';
import type { SnapshotManifest, SnapshotPart } from '../format/manifest.ts';

export const MANIFEST = 'manifest.json';
export const SCHEDULED_FLAG = 'scheduled';
export const INTERIM_FLAG = 'interim';
export const COPY_FLAG = 'copy';
const DIGITS = 16;

const padded = (index: number): string => String(index).padStart(DIGITS, '0');
export const clusterFolder = (clusterId: string): string => `cluster-${clusterId}/`;

/** Returns the folder of a snapshot, with a slash at the end. `attempt`: random, hexadecimal. */
export function snapshotFolder(clusterId: string, index: number, attempt: string): string {
  assert(/^[0-9a-f]{8,32}$/.test(attempt), () => `attempt ${attempt}`);
  return `${clusterFolder(clusterId)}snapshots/${padded(index)}-${attempt}/`;
}

export function manifestKey(clusterId: string, index: number, attempt: string): string {
  return snapshotFolder(clusterId, index, attempt) + MANIFEST;
}

/** Returns the key of a manifest, which lies beside its parts. */
export function manifestKeyOf({ parts }: SnapshotManifest): string {
  const key = parts[0]?.key ?? '';
  return key.slice(0, key.lastIndexOf('/') + 1) + MANIFEST;
}

export function segmentKey(clusterId: string, firstIndex: number, lastIndex: number): string {
  return `${clusterFolder(clusterId)}log/${padded(firstIndex)}-${padded(lastIndex)}.segment`;
}

/** Folder of a snapshot as a listing shows it. */
export interface SnapshotFolder {
  /** Path of the folder, with a slash at the end. */
  readonly folder: string;
  readonly index: number;
  readonly objects: readonly ListedObject[];
  /** Time of the newest object, by the store's clock. */
  readonly modifiedMs: number;
}

export const storedBytesOf = (objects: readonly ListedObject[]): number =>
  objects.reduce((sum, { storedBytes }) => sum + storedBytes, 0);

export interface StoredSnapshot extends SnapshotFolder {
  readonly manifest: SnapshotManifest | undefined;
  /** Reason why there is no valid manifest. */
  readonly fault: string | undefined;
  /** The manifest is encrypted with a key that was not given. */
  readonly lacksKey?: boolean;
}

export interface StoredSegment extends ListedObject {
  readonly firstIndex: number;
  readonly lastIndex: number;
}

/** Segment that makes its key only when asked: a snapshotter keeps hundreds of thousands, and needs few of their keys. */
class ListedSegment implements StoredSegment {
  readonly #clusterId: string;
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly storedBytes: number;
  readonly modifiedMs: number;

  constructor(clusterId: string, firstIndex: number, lastIndex: number, { storedBytes, modifiedMs }: ListedObject) {
    this.#clusterId = clusterId;
    this.firstIndex = firstIndex;
    this.lastIndex = lastIndex;
    this.storedBytes = storedBytes;
    this.modifiedMs = modifiedMs;
  }

  get key(): string {
    return segmentKey(this.#clusterId, this.firstIndex, this.lastIndex);
  }
}

export interface Catalog {
  /** Sorted by index. */
  readonly snapshots: readonly StoredSnapshot[];
  /** Sorted by first index, then by last. They may overlap. */
  readonly segments: readonly StoredSegment[];
}

/** Yields the id of each cluster, at the cost of one request. */
export async function* eachCluster(store: ObjectStore): AsyncGenerator<string> {
  let after = '';
  for (;;) {
    const page = await store.list('cluster-', { after, limit: 1 });
    const key = page.objects[0]?.key;
    if (key !== undefined) {
      const folder = key.split('/')[0] ?? '';
      yield folder.slice('cluster-'.length);
      after = `${folder}/~`; // sorts after all keys of this cluster: no key has a ~
    } else if (page.next === undefined) return;
    // The page had only a foreign name, such as a console's marker for a folder. Keys of that folder may follow.
    else after = page.next;
  }
}

export async function listClusters(store: ObjectStore): Promise<string[]> {
  const found: string[] = [];
  for await (const id of eachCluster(store)) found.push(id);
  return found;
}

/** Returns true if the cluster has a segment, or else a manifest. Asks for a few names, whatever the archive's size. */
export async function hasArchived(store: ObjectStore, clusterId: string): Promise<boolean> {
  for await (const _segment of segmentsFrom(store, clusterId, 0, 1)) return true;
  for await (const { key } of listAll(store, `${clusterFolder(clusterId)}snapshots/`, { limit: 16 }))
    if (key === `${SNAPSHOT_KEY.exec(key)?.[1]}${MANIFEST}`) return true;
  return false;
}

export interface Reading {
  /** Lowest index of a snapshot, and of a segment's first entry. */
  readonly fromIndex?: number;
  /** Snapshots of an earlier reading. Manifests never change, so their valid ones are not fetched again. */
  readonly known?: readonly StoredSnapshot[];
  /** Called between requests, and may throw to end the reading. */
  readonly check?: (() => void) | undefined;
}

/** Takes a request for each page and each manifest. Routine work reads less: see catalog-ends.ts. */
export async function readCatalog(store: ObjectStore, clusterId: string, reading: Reading = {}): Promise<Catalog> {
  const snapshots = await readSnapshots(store, clusterId, reading);
  return { snapshots, segments: await listSegments(store, clusterId, reading) };
}

/** Returns the arguments of a listing of the snapshots from an index on. */
export function snapshotsFrom(clusterId: string, index: number): { readonly prefix: string; readonly after: string } {
  const prefix = `${clusterFolder(clusterId)}snapshots/`;
  return { prefix, after: prefix + padded(index) };
}

/** Groups the objects of a listing by their snapshots. */
export function foldersOf(listed: readonly ListedObject[]): SnapshotFolder[] {
  const folders: Array<{ folder: string; index: number; objects: ListedObject[]; modifiedMs: number }> = [];
  for (const object of listed) {
    const [, folder, index] = SNAPSHOT_KEY.exec(object.key) ?? [];
    if (folder === undefined) continue;
    if (folders.at(-1)?.folder !== folder) folders.push({ folder, index: Number(index), objects: [], modifiedMs: 0 });
    const last = folders.at(-1)!;
    last.objects.push(object);
    last.modifiedMs = Math.max(last.modifiedMs, object.modifiedMs);
  }
  return folders;
}

export async function listFolders(
  store: ObjectStore,
  clusterId: string,
  { fromIndex = 0, check }: Reading = {},
): Promise<SnapshotFolder[]> {
  const { prefix, after } = snapshotsFrom(clusterId, fromIndex);
  const objects: ListedObject[] = [];
  for await (const object of listAll(store, prefix, { after })) {
    check?.();
    objects.push(object);
  }
  return foldersOf(objects);
}

export async function readSnapshots(
  store: ObjectStore,
  clusterId: string,
  reading: Reading = {},
): Promise<StoredSnapshot[]> {
  const known = new Map(reading.known?.map((snapshot) => [snapshot.folder, snapshot]));
  return severalAtOnce(await listFolders(store, clusterId, reading), (folder) => {
    reading.check?.();
    return readSnapshot(store, clusterId, folder, known.get(folder.folder));
  });
}

/** Yields the segments that begin at `fromIndex` or later. `limit`: most objects on a page. */
export async function* segmentsFrom(
  store: ObjectStore,
  clusterId: string,
  fromIndex: number,
  limit?: number,
): AsyncGenerator<StoredSegment> {
  const prefix = `${clusterFolder(clusterId)}log/`;
  const after = prefix + padded(fromIndex);
  for await (const object of listAll(store, prefix, limit === undefined ? { after } : { after, limit })) {
    const [, first, last] = SEGMENT_KEY.exec(object.key) ?? [];
    if (first !== undefined) yield new ListedSegment(clusterId, Number(first), Number(last), object);
  }
}

export async function listSegments(
  store: ObjectStore,
  clusterId: string,
  { fromIndex = 0, check }: Reading = {},
): Promise<StoredSegment[]> {
  const segments: StoredSegment[] = [];
  for await (const segment of segmentsFrom(store, clusterId, fromIndex)) {
    check?.();
    segments.push(segment);
  }
  return segments;
}

/** `known`: the same folder in an earlier reading. */
export async function readSnapshot(
  store: ObjectStore,
  clusterId: string,
  { folder, index, objects, modifiedMs }: SnapshotFolder,
  known?: StoredSnapshot,
): Promise<StoredSnapshot> {
  const base = { folder, index, objects, modifiedMs };
  const entry = objects.find(({ key }) => key === folder + MANIFEST);
  if (entry === undefined)
    return { ...base, manifest: undefined, fault: 'it has no manifest: it is being written, or its writer crashed' };
  try {
    if (entry.storedBytes > 2 * MANIFEST_BYTES_MAX)
      return { ...base, manifest: undefined, fault: `${entry.key} has ${entry.storedBytes} bytes` };
    const isKnown = known?.objects.some(
      ({ key, storedBytes }) => key === entry.key && storedBytes === entry.storedBytes,
    );
    const manifest =
      (isKnown === true ? known?.manifest : undefined) ?? decodeManifest(await readObject(store, entry.key), entry.key);
    const error = snapshotError(manifest, clusterId, index, objects);
    return { ...base, manifest: error === undefined ? manifest : undefined, fault: error };
  } catch (thrown) {
    const { code } = thrown as { code?: string };
    // Other errors mean that the store failed, and say nothing about the snapshot.
    if (code !== 'OBJECT_DAMAGED' && code !== 'OBJECT_NOT_FOUND' && code !== 'ENCRYPTION_KEY') throw thrown;
    return { ...base, manifest: undefined, fault: errorText(thrown), lacksKey: code === 'ENCRYPTION_KEY' };
  }
}

function snapshotError(
  manifest: SnapshotManifest,
  clusterId: string,
  index: number,
  objects: readonly ListedObject[],
): string | undefined {
  if (manifest.clusterId !== clusterId) return `its manifest is for cluster ${manifest.clusterId}`;
  if (manifest.index !== index) return `its manifest is for index ${manifest.index}`;
  const there = new Set(objects.map(({ key }) => key));
  const missing = manifest.parts.find(({ key }) => !there.has(key));
  return missing === undefined ? undefined : `${missing.key} is missing`;
}

/** Checks the length and SHA-256 of every part. */
export async function verifyParts(
  store: ObjectStore,
  manifest: SnapshotManifest,
  onBytes: (bytes: number, part: SnapshotPart) => void = () => {},
): Promise<void> {
  for (const part of manifest.parts) {
    for await (const chunk of await store.get(part.key, { bytes: part.bytes, sha256: part.sha256 }))
      onBytes(chunk.length, part);
  }
}

/** Segments that continue the log from `afterIndex`, up to the first gap. */
export interface SegmentChain {
  readonly segments: readonly StoredSegment[];
  /** Index of their last entry; `afterIndex` if there are none. */
  readonly lastIndex: number;
  readonly hasGap: boolean;
}

export function segmentChain(segments: readonly StoredSegment[], afterIndex: number): SegmentChain {
  const chain: StoredSegment[] = [];
  let lastIndex = afterIndex;
  let highest = afterIndex;
  let best: StoredSegment | undefined;
  for (const segment of segments) {
    highest = Math.max(highest, segment.lastIndex);
    if (segment.firstIndex > lastIndex + 1 && best !== undefined) {
      chain.push(best);
      lastIndex = best.lastIndex;
      best = undefined;
    }
    if (segment.firstIndex > lastIndex + 1) continue; // behind a gap
    if (segment.lastIndex > (best?.lastIndex ?? lastIndex)) best = segment;
  }
  if (best !== undefined) {
    chain.push(best);
    lastIndex = best.lastIndex;
  }
  return { segments: chain, lastIndex, hasGap: highest > lastIndex };
}

export const isCopy = ({ folder, objects }: SnapshotFolder): boolean =>
  objects.some(({ key }) => key === folder + COPY_FLAG);

/** Returns true if the snapshot was complete once, even if its manifest is unreadable now. */
export const hasManifest = ({ folder, objects }: Pick<StoredSnapshot, 'folder' | 'objects'>): boolean =>
  objects.some(({ key }) => key === folder + MANIFEST);

/**
 * Deletes the objects of a retention plan, and may stop anywhere: a new plan continues. Snapshots go in order, and so
 * does the first segment. No restore can begin before the others then, so they go several at a time. `onDeleted` may
 * throw to stop.
 */
export async function deleteAll(
  store: ObjectStore,
  keys: readonly string[],
  onDeleted: (key: string) => void = () => {},
): Promise<void> {
  const remove = async (key: string): Promise<void> => {
    await store.delete(key);
    onDeleted(key);
  };
  const inOrder = keys.findLastIndex((key) => SNAPSHOT_KEY.test(key)) + 2;
  for (const key of keys.slice(0, inOrder)) await remove(key);
  await severalAtOnce(keys.slice(inOrder), remove);
}
