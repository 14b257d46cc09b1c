// Reads the ends of a cluster's catalog (catalog.ts), in a number of requests that hardly depends on its size. A store
// lists only forwards, but from any name on, and names sort by index.
import type { ObjectStore } from '../../base/interfaces/object-store.ts';
import type { SnapshotManifest } from '../format/manifest.ts';
import {
  type Catalog,
  foldersOf,
  hasManifest,
  listFolders,
  listSegments,
  readSnapshot,
  segmentChain,
  segmentsFrom,
  type SnapshotFolder,
  snapshotsFrom,
  type StoredSegment,
  type StoredSnapshot,
} from './catalog.ts';

/** Distances in entries at which the search for the segment with a given entry begins. No segment is as long as the last. */
const LOOK_BACK = [2 ** 8, 2 ** 12, 2 ** 16, 2 ** 20];

/**
 * Returns the last folders, about a page of them. Takes one request if less than a page lies behind the index `guess`.
 * Otherwise it takes steps that double until it has passed the end, and then bisects.
 */
async function lastFolders(store: ObjectStore, clusterId: string, guess: number): Promise<SnapshotFolder[]> {
  // The last full page has ended at the index `low`, and has covered `span` indexes. Nothing lies behind `high`.
  let [low, high, span, stride] = [0, Number.MAX_SAFE_INTEGER, 1, 0];
  for (let probe = guess; high - low > span; probe = low + Math.min(stride, Math.floor((high - low) / 2))) {
    const { prefix, after } = snapshotsFrom(clusterId, probe);
    const page = await store.list(prefix, { after });
    const folders = foldersOf(page.objects);
    if (page.next !== undefined) {
      low = folders.at(-1)?.index ?? probe;
      span = Math.max(1, low - (folders[0]?.index ?? low));
      stride = 2 * Math.max(stride, span);
    } else if (folders.length > 0 || probe === 0) return folders;
    else high = probe;
  }
  return listFolders(store, clusterId, { fromIndex: low });
}

/** Yields the folders, newest first. Only a caller that goes beyond the last page has all of them listed. */
async function* newestFolders(store: ObjectStore, clusterId: string, guess = 0): AsyncGenerator<SnapshotFolder> {
  const last = await lastFolders(store, clusterId, guess);
  yield* last.toReversed();
  const [oldest] = last;
  const all = await listFolders(store, clusterId);
  yield* all.filter(({ folder }) => oldest === undefined || folder < oldest.folder).reverse();
}

/**
 * Returns the newest snapshot with a valid manifest, if there is one, followed by the newer folders. `guess`: its likely
 * index, which only saves requests.
 */
export async function readNewestSnapshots(store: ObjectStore, clusterId: string, guess = 0): Promise<StoredSnapshot[]> {
  const snapshots: StoredSnapshot[] = [];
  for await (const folder of newestFolders(store, clusterId, guess)) {
    const snapshot = await readSnapshot(store, clusterId, folder);
    snapshots.push(snapshot);
    if (snapshot.manifest !== undefined) break;
  }
  return snapshots.reverse();
}

export async function readOldestManifest(store: ObjectStore, clusterId: string): Promise<SnapshotManifest | undefined> {
  for (const folder of await listFolders(store, clusterId)) {
    const { manifest } = await readSnapshot(store, clusterId, folder);
    if (manifest !== undefined) return manifest;
  }
  return undefined;
}

/**
 * Returns the segments with the entries behind `afterIndex`, and some before them. Where two snapshotters have stored
 * the same entries, it may miss a long segment that begins earlier and reaches beyond the end of all others. So a
 * caller for whom the archive ends too early lists all of it.
 */
export async function segmentsBehind(
  store: ObjectStore,
  clusterId: string,
  afterIndex: number,
  check?: () => void,
): Promise<StoredSegment[]> {
  let segments: StoredSegment[] = [];
  for (const entries of LOOK_BACK) {
    const fromIndex = Math.max(0, afterIndex - entries);
    segments = await listSegments(store, clusterId, { fromIndex, check });
    const chain = segmentChain(segments, afterIndex);
    if (fromIndex === 0 || (chain.lastIndex > afterIndex && !chain.hasGap)) break;
  }
  return segments;
}

/** Returns the part of the catalog that begins with the newest valid snapshot; all of it if there is none. */
export async function readRecentCatalog(store: ObjectStore, clusterId: string, guess: number): Promise<Catalog> {
  const snapshots = await readNewestSnapshots(store, clusterId, guess);
  return { snapshots, segments: await segmentsBehind(store, clusterId, snapshots[0]?.manifest?.index ?? 0) };
}

/**
 * Returns the newest folder with a manifest, the first segment, and the segments behind that folder. Reads no object,
 * so it needs no key.
 */
export async function listEnds(
  store: ObjectStore,
  clusterId: string,
): Promise<{ readonly snapshots: readonly SnapshotFolder[]; readonly segments: readonly StoredSegment[] }> {
  for await (const folder of newestFolders(store, clusterId)) {
    if (!hasManifest(folder)) continue;
    const behind = await segmentsBehind(store, clusterId, folder.index);
    for await (const first of segmentsFrom(store, clusterId, 0, 1))
      return { snapshots: [folder], segments: first.key === behind[0]?.key ? behind : [first, ...behind] };
    return { snapshots: [folder], segments: behind };
  }
  return { snapshots: [], segments: await listSegments(store, clusterId) };
}
