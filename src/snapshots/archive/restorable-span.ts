// Finds the span of time that a backup can restore, from its catalog and the segments at both ends. Only a
// verification finds damage in between.
import type { RestorableSpan } from '../../base/backup-state.ts';
import { EntryKind, entryKind, entryTimeMs } from '../../base/entry.ts';
import type { ObjectStore } from '../../base/interfaces/object-store.ts';
import { ARCHIVE_HEADER_BYTES, readSegment, readSegmentHeader } from '../format/archive-segments.ts';
import { listEnds } from './catalog-ends.ts';
import { type Catalog, segmentChain, type StoredSegment } from './catalog.ts';
import { isSnapshotError, soundSnapshots } from './stored-snapshot.ts';

/**
 * Returns the span that includes the newest snapshot, and has no gap. Moments before a gap may be restorable too.
 * Undefined: there is neither a readable snapshot nor a readable log from its first entry.
 */
export async function restorableSpan(store: ObjectStore, catalog: Catalog): Promise<RestorableSpan | undefined> {
  const snapshots = soundSnapshots(catalog);
  const [newest] = snapshots;
  const newestIndex = newest?.index ?? 0;
  const leadsToNewest = (index: number): boolean => segmentChain(catalog.segments, index).lastIndex >= newestIndex;
  const fromMs =
    (leadsToNewest(0) ? await unlessDamaged(bootstrapMs(store, catalog)) : undefined) ??
    lastOf(snapshots, ({ index }) => leadsToNewest(index))?.manifest.timeMs;
  if (fromMs === undefined) return undefined;
  const last = segmentChain(catalog.segments, newestIndex).segments.at(-1);
  const lastMs = last && (await unlessDamaged(lastTimeMs(store, last)));
  return { fromMs, toMs: Math.max(fromMs, newest?.manifest.timeMs ?? 0, lastMs ?? 0) };
}

/** Returns the first and the last time of the objects up to `lastIndex`, whatever gaps lie between them. */
export async function archivedSpan(
  store: ObjectStore,
  whole: Catalog,
  lastIndex = Infinity,
): Promise<RestorableSpan | undefined> {
  const catalog = {
    snapshots: whole.snapshots.filter(({ index }) => index <= lastIndex),
    segments: whole.segments.filter((segment) => segment.lastIndex <= lastIndex),
  };
  const span = await restorableSpan(store, catalog);
  const fromMs = (await unlessDamaged(bootstrapMs(store, catalog))) ?? soundSnapshots(catalog).at(-1)?.manifest.timeMs;
  if (span === undefined || fromMs === undefined) return undefined;
  const last = catalog.segments.at(-1);
  const lastMs = last && (await unlessDamaged(lastTimeMs(store, last)));
  return { fromMs, toMs: Math.max(span.toMs, lastMs ?? 0) };
}

/** Returns the log time at the end of a cluster's archive, in a few requests. Undefined: there is no readable end. */
export async function lastArchivedMs(store: ObjectStore, clusterId: string): Promise<number | undefined> {
  const last = (await listEnds(store, clusterId)).segments.at(-1);
  return last && unlessDamaged(lastTimeMs(store, last));
}

/** Returns the last item that passes a test, by bisection: all that pass come first. */
function lastOf<Item>(items: readonly Item[], passes: (item: Item) => boolean): Item | undefined {
  let [low, high] = [0, items.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (passes(items[middle]!)) low = middle + 1;
    else high = middle;
  }
  return items[low - 1];
}

/** Returns the time of the bootstrap entry, if the archive has it. The few entries before it have the time 0. */
async function bootstrapMs(store: ObjectStore, catalog: Catalog): Promise<number | undefined> {
  for (const { key } of segmentChain(catalog.segments, 0).segments) {
    const { entries } = await readSegment(await store.get(key), key);
    for await (const entry of entries) if (entryKind(entry) === EntryKind.bootstrap) return entryTimeMs(entry);
  }
  return undefined;
}

async function lastTimeMs(store: ObjectStore, { key }: StoredSegment): Promise<number> {
  const body = await store.get(key, { range: { from: 0, to: ARCHIVE_HEADER_BYTES } });
  return (await readSegmentHeader(body, key)).lastTimeMs;
}

/** Returns undefined if a segment is damaged or just deleted, which makes the span shorter. */
async function unlessDamaged(reading: Promise<number | undefined>): Promise<number | undefined> {
  try {
    return await reading;
  } catch (thrown) {
    if (!isSnapshotError(thrown)) throw thrown;
    return undefined;
  }
}
