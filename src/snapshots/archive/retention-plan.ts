// Plans which objects of a cluster's catalog (catalog.ts) the retention deletes.
//
// What must hold:
// - The newest published snapshot stays, and so does every segment with entries behind the oldest snapshot that stays.
// - Every moment in the window can be restored: there is a snapshot at or before it, and all segments from there on.
// - Deletions may stop anywhere: manifests go before their parts, snapshots before segments, old ones first.
// - Unpublished snapshots stay until they are old: their snapshotter may be about to publish them.
import { assert } from '../../base/assert.ts';
import type { ListedObject } from '../../base/interfaces/object-store.ts';
import {
  type Catalog,
  hasManifest,
  MANIFEST,
  SCHEDULED_FLAG,
  segmentChain,
  type StoredSegment,
  type StoredSnapshot,
} from './catalog.ts';

/** Longest time between two snapshots that thinning leaves. */
const THINNED_GAP_MS = 24 * 3_600_000;

export interface RetentionRules {
  /** Time before the newest snapshot, or before now if that is earlier, in which every moment can be restored. */
  readonly windowMs: number;
  /** Number of newest verified snapshots that always stay; at least 1. */
  readonly snapshotsMin: number;
  /** Age up to which unpublished snapshots are left alone. */
  readonly unpublishedMs: number;
}

export interface RetentionPlan {
  /** Keys in the order of deletion. */
  readonly deletions: readonly string[];
  readonly kept: readonly StoredSnapshot[];
  /** Log time from which on every moment can be restored; undefined: nothing is published. */
  readonly reachesBackToMs: number | undefined;
  readonly warnings: readonly string[];
}

/**
 * Plans what to delete. `publishedIndex`: index of the newest snapshot that the log has published (0: none). Up to
 * there any attempt with a valid manifest counts; later ones may still be published.
 */
export function planRetention(
  catalog: Catalog,
  publishedIndex: number,
  rules: RetentionRules,
  nowMs: number,
): RetentionPlan {
  assert(
    rules.snapshotsMin >= 1 && rules.windowMs >= 0 && rules.unpublishedMs >= 0,
    'retention must keep at least one snapshot',
  );
  const bases = catalog.snapshots.filter(({ manifest, index }) => manifest !== undefined && index <= publishedIndex);
  const newest = bases.at(-1);
  if (newest === undefined || newest.index !== publishedIndex) {
    const warnings =
      publishedIndex === 0
        ? []
        : [`the published snapshot at index ${publishedIndex} is missing or damaged: nothing is deleted`];
    return { deletions: [], kept: [...catalog.snapshots], reachesBackToMs: undefined, warnings };
  }
  // Count back from the newest snapshot if the clock is later: a clock that jumps ahead must not empty the store.
  const windowStartMs = Math.min(nowMs, timeOf(newest)) - rules.windowMs;
  // A restore to the window's start begins at the newest snapshot that is not younger than it.
  const startAt = bases.findLastIndex((snapshot) => timeOf(snapshot) <= windowStartMs);
  // Attempts at one index count once; the log may name any attempt at the newest index.
  const indexes = [...new Set(bases.map(({ index }) => index))];
  const indexMin = indexes.at(-Math.min(rules.snapshotsMin, indexes.length)) ?? 0;
  const firstKept = Math.max(
    0,
    Math.min(
      startAt,
      bases.findIndex(({ index }) => index >= indexMin),
    ),
  );
  const needed = bases.slice(firstKept);
  const keptBases = rules.windowMs === Infinity ? needed : thinned(needed, indexMin, catalog.segments);
  const oldest = keptBases[0] ?? newest;
  const oldMs = (snapshot: StoredSnapshot): number =>
    hasManifest(snapshot) ? rules.windowMs + rules.unpublishedMs : rules.unpublishedMs;
  const isOld = (snapshot: StoredSnapshot): boolean =>
    snapshot.index < publishedIndex && nowMs - snapshot.modifiedMs > oldMs(snapshot);
  const goneSnapshots = catalog.snapshots.filter((snapshot) =>
    bases.includes(snapshot) ? !keptBases.includes(snapshot) : isOld(snapshot),
  );
  // A snapshot with an unreadable manifest (its key may be missing from the key file) may be needed again, with the log
  // behind it.
  const unconfirmed = catalog.snapshots.find(
    (snapshot) => !goneSnapshots.includes(snapshot) && hasManifest(snapshot) && snapshot.manifest === undefined,
  );
  // If no snapshot is as old as the window, the whole log from its first entry replaces one.
  const logBegins = startAt < 0 && segmentChain(catalog.segments, 0).lastIndex >= oldest.index;
  // While snapshots are too few, a node rebuilds a damaged one from the log's beginning, or from its `restore/`.
  const neededBehind =
    logBegins || indexes.length < rules.snapshotsMin ? 0 : Math.min(oldest.index, unconfirmed?.index ?? Infinity);
  const goneSegments = catalog.segments.filter(({ lastIndex }) => lastIndex <= neededBehind);
  const deletions = [
    ...goneSnapshots.flatMap(({ folder, objects }) => {
      const keys = objects.map(({ key }) => key);
      return [...keys.filter((key) => key === folder + MANIFEST), ...keys.filter((key) => key !== folder + MANIFEST)];
    }),
    ...goneSegments.map(({ key }) => key),
  ];
  const warnings = warningsOf(catalog, oldest);
  assert(
    !bases.some(({ folder, index }) => index === publishedIndex && deletions.some((key) => key.startsWith(folder))),
    'the newest published snapshot must be kept',
  );
  return {
    deletions,
    kept: catalog.snapshots.filter((snapshot) => !goneSnapshots.includes(snapshot)),
    reachesBackToMs: timeOf(oldest),
    warnings,
  };
}

/**
 * Returns the snapshots that stay: the oldest, those from `indexMin` on, those that somebody asked for, and enough
 * others that a restore replays at most about a day of log, or a snapshot's size of it.
 */
function thinned(
  snapshots: readonly StoredSnapshot[],
  indexMin: number,
  segments: readonly StoredSegment[],
): StoredSnapshot[] {
  const kept: StoredSnapshot[] = [];
  let chain: readonly StoredSegment[] = [];
  const isCovered = (snapshot: StoredSnapshot, last: StoredSnapshot): boolean => {
    const { folder, index, objects } = snapshot;
    const between = chain.filter(({ firstIndex }) => firstIndex <= index);
    return (
      index < indexMin &&
      objects.some(({ key }) => key === folder + SCHEDULED_FLAG) &&
      (between.at(-1)?.lastIndex ?? last.index) >= index &&
      timeOf(snapshot) - timeOf(last) < THINNED_GAP_MS &&
      storedBytesOf(between) <= storedBytesOf(objects)
    );
  };
  for (const snapshot of snapshots) {
    const last = kept.at(-1);
    if (last !== undefined && isCovered(snapshot, last)) continue;
    kept.push(snapshot);
    chain = segmentChain(segments, snapshot.index).segments;
  }
  return kept;
}

const timeOf = (snapshot: StoredSnapshot): number => snapshot.manifest?.timeMs ?? 0;

const storedBytesOf = (objects: readonly ListedObject[]): number =>
  objects.reduce((sum, { storedBytes }) => sum + storedBytes, 0);

function warningsOf(catalog: Catalog, oldest: StoredSnapshot): string[] {
  const chain = segmentChain(catalog.segments, oldest.index);
  const warnings = chain.hasGap
    ? [
        `the archive has a gap after index ${chain.lastIndex}: later points in time cannot be restored until ` +
          'the next snapshot',
      ]
    : [];
  for (const snapshot of catalog.snapshots) {
    if (snapshot.fault !== undefined && hasManifest(snapshot))
      warnings.push(`snapshot ${snapshot.folder} is unusable: ${snapshot.fault}`);
  }
  return warnings;
}
