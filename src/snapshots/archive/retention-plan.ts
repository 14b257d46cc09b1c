// Plans which objects of a cluster's catalog (catalog.ts) the retention deletes.
//
// What must hold:
// - The newest published snapshot stays, and so does every segment with entries behind the oldest snapshot that stays.
// - Every moment in the window can be restored: there is a snapshot at or before it, and all segments from there on.
// - Deletions may stop anywhere: manifests go before their parts, snapshots before segments, old ones first.
// - Unpublished snapshots stay until they are old: their snapshotter may be about to publish them.
import { assert } from '../../base/assert.ts';
import {
  type Catalog,
  hasManifest,
  INTERIM_FLAG,
  MANIFEST,
  SCHEDULED_FLAG,
  segmentChain,
  type StoredSegment,
  type StoredSnapshot,
  storedBytesOf,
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
  /** Time and bytes of log after which a snapshot is due. Without them, interim snapshots are thinned like others. */
  readonly schedule?: { readonly intervalMs: number; readonly logBytes: number };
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
  const isBase = ({ manifest, index }: StoredSnapshot): boolean => manifest !== undefined && index <= publishedIndex;
  const bases = catalog.snapshots.filter(isBase);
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
  const keptBases = rules.windowMs === Infinity ? needed : thinned(needed, indexMin, catalog.segments, rules.schedule);
  const oldest = keptBases[0] ?? newest;
  const oldMs = (snapshot: StoredSnapshot): number =>
    hasManifest(snapshot) ? rules.windowMs + rules.unpublishedMs : rules.unpublishedMs;
  const isOld = (snapshot: StoredSnapshot): boolean =>
    snapshot.index < publishedIndex && nowMs - snapshot.modifiedMs > oldMs(snapshot);
  const stays = new Set(keptBases);
  const goneSnapshots = new Set(
    catalog.snapshots.filter((snapshot) => (isBase(snapshot) ? !stays.has(snapshot) : isOld(snapshot))),
  );
  // A snapshot with an unreadable manifest (its key may be missing from the key file) may be needed again, with the log
  // behind it.
  const unconfirmed = catalog.snapshots.find(
    (snapshot) => !goneSnapshots.has(snapshot) && hasManifest(snapshot) && snapshot.manifest === undefined,
  );
  // If no snapshot is as old as the window, the whole log from its first entry replaces one.
  const logBegins = startAt < 0 && segmentChain(catalog.segments, 0).lastIndex >= oldest.index;
  // While snapshots are too few, a node rebuilds a damaged one from the log's beginning, or from its `restore/`.
  const neededBehind =
    logBegins || indexes.length < rules.snapshotsMin ? 0 : Math.min(oldest.index, unconfirmed?.index ?? Infinity);
  const goneSegments = catalog.segments.filter(({ lastIndex }) => lastIndex <= neededBehind);
  const deletions = [
    ...[...goneSnapshots].flatMap(({ folder, objects }) => {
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
    kept: catalog.snapshots.filter((snapshot) => !goneSnapshots.has(snapshot)),
    reachesBackToMs: timeOf(oldest),
    warnings,
  };
}

/**
 * Returns the snapshots that stay: the oldest, those from `indexMin` on, those that somebody asked for, and enough
 * others that a restore replays at most about a day of log, or a snapshot's size of it. An interim snapshot stays only
 * where the schedule would have made one too, since a small one is followed by more log than its size within seconds.
 */
function thinned(
  snapshots: readonly StoredSnapshot[],
  indexMin: number,
  segments: readonly StoredSegment[],
  schedule: RetentionRules['schedule'],
): StoredSnapshot[] {
  const kept: StoredSnapshot[] = [];
  // The segments between the last kept snapshot and the present one. Both ends only move forward.
  let [from, to] = [0, 0];
  const isCovered = (snapshot: StoredSnapshot, last: StoredSnapshot): boolean => {
    const { folder, index, objects } = snapshot;
    const has = (flag: string): boolean => objects.some(({ key }) => key === folder + flag);
    if (index >= indexMin || !has(SCHEDULED_FLAG)) return false;
    while ((segments[from]?.lastIndex ?? Infinity) <= last.index) from++;
    while ((segments[to]?.firstIndex ?? Infinity) <= index) to++;
    const between = segmentChain(segments.slice(from, to), last.index);
    if (between.lastIndex < index) return false;
    const [gapMs, logBytes] = [timeOf(snapshot) - timeOf(last), storedBytesOf(between.segments)];
    if (gapMs >= THINNED_GAP_MS) return false;
    const isEarly = schedule !== undefined && gapMs < schedule.intervalMs && logBytes < schedule.logBytes;
    return logBytes <= storedBytesOf(objects) || (isEarly && has(INTERIM_FLAG));
  };
  for (const snapshot of snapshots) {
    const last = kept.at(-1);
    if (last === undefined || !isCovered(snapshot, last)) kept.push(snapshot);
  }
  return kept;
}

const timeOf = (snapshot: StoredSnapshot): number => snapshot.manifest?.timeMs ?? 0;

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
