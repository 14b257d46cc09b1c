// Works out how much data a node with a tier can hold. It has two ceilings: its disk, and the memory for what cannot go
// cold. Both are stated as sizes of all data, hot and cold, since that is the one figure in which all members agree.
import { MiB } from '../base/limits.ts';
import { TIER_DISK_SHARE } from '../base/memory-needs.ts';
import type { Keyspace } from '../store/keyspace/keyspace.ts';
import { SEGMENT_BYTES, SEGMENTS_MAX } from '../store/memory/segments.ts';
import type { Tier } from '../store/tier/tier.ts';

/** Ceiling that a member with a tier is nearest to. */
export type TierLimit = 'tier-disk' | 'tier-memory';

/** Share of the memory ceiling that `tier-memory` may take. The rest gives cooling, and then the other members, time. */
const MEMORY_SHARE = 0.85;
/** Most memory for hot values. Writes are refused when the segments are three quarters full. */
const MEMORY_BYTES_MAX = (SEGMENTS_MAX * SEGMENT_BYTES * 5) / 8;
/** Steps of a ceiling within a doubling. Each new value is sent to the other members, which store it. */
const STEPS = 64;

function roundedDown(bytes: number): number {
  let step = MiB;
  while (2 * STEPS * step <= bytes) step *= 2;
  return Math.max(MiB, Math.floor(bytes / step) * step);
}

/** Returns the memory above which values go cold. `ceilingBytes`: 0 for none; `otherBytes`: indexes and ids. */
export function tierMemoryOf(wantedBytes: number, ceilingBytes: number, otherBytes: number): number {
  const allowedBytes = ceilingBytes === 0 ? Infinity : Math.floor(MEMORY_SHARE * ceilingBytes) - otherBytes;
  return Math.max(Math.min(wantedBytes, MiB), Math.min(wantedBytes, allowedBytes, MEMORY_BYTES_MAX));
}

export const diskCeilingOf = ({ memoryBytes }: Tier, capacityBytes: number): number =>
  roundedDown(memoryBytes + TIER_DISK_SHARE * capacityBytes);

/**
 * Returns the data at which the memory is full, if cooling does not keep up; otherwise Infinity. A node that cools must
 * not state a ceiling just above its data, which would stop the cluster's writes while that node is down.
 */
export function residentCeilingOf(tier: Tier, keyspace: Keyspace, ceilingBytes: number, otherBytes: number): number {
  const { residentBytes, usedBytes } = keyspace;
  const roomBytes = ceilingBytes - otherBytes;
  if (ceilingBytes === 0 || residentBytes <= (tier.memoryBytes + roomBytes) / 2) return Infinity;
  const step = Math.max(MiB, roundedDown(ceilingBytes / STEPS));
  return ceilingBytes + Math.max(0, Math.floor((usedBytes - residentBytes) / step) * step);
}
