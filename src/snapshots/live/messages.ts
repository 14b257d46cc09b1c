// Requests by which a snapshotter pulls a snapshot from a serving node, as requests for chunks
// (src/base/interfaces/snapshot-chunks.ts). A release without them answers that it has not found the snapshot.
//
//  manifest key               part          answer
//  live/ATTEMPT/INDEX/ROLE    manifest      LiveStatus as JSON. The node begins at its first checkpoint after INDEX.
//                                           ROLE: `follower` if it must not lead, else `any`
//  live/ATTEMPT/INDEX/copy    manifest      the same, for a member that has no sound snapshot. The node must be past
//                                           INDEX, and begins without a checkpoint, which may need that member's vote
//  live/ATTEMPT               manifest      LiveStatus as JSON
//  live/ATTEMPT               data, state   the next bytes of the RDB file, then of the sidecar
//
// In place of a manifest's SHA-256, requests have that of the snapshotter's name. A part's length is not known ahead:
// `totalBytes` is the chunk's end in the last answer, and more in the others.
import { isCount, isRecord } from '../../base/checks.ts';
import { type Chunk, SNAPSHOT_CHUNK_BYTES_MAX } from '../../base/interfaces/snapshot-chunks.ts';
import { KiB } from '../../base/limits.ts';
import type { SnapshotHead } from '../archive/stored-snapshot.ts';

export type LiveStatus =
  /** The node writes a snapshot for another snapshotter. */
  | { readonly state: 'busy' }
  /** The node waits for a checkpoint after this entry. */
  | { readonly state: 'waiting'; readonly afterIndex: number }
  | { readonly state: 'writing'; readonly head: SnapshotHead };

export interface LiveKey {
  readonly attempt: string;
  /** Set in the first request only. */
  readonly begin?: { readonly afterIndex: number; readonly mayLead: boolean; readonly isCopy?: boolean };
}

const KEY = /^live\/([0-9a-f]{8,32})(?:\/(\d{1,15})\/(follower|any|copy))?$/;

export function encodeLiveKey({ attempt, begin }: LiveKey): string {
  if (begin === undefined) return `live/${attempt}`;
  const role = begin.mayLead ? 'any' : 'follower';
  return `live/${attempt}/${begin.afterIndex}/${begin.isCopy === true ? 'copy' : role}`;
}

export function decodeLiveKey(key: string): LiveKey | undefined {
  const [, attempt, index, role] = KEY.exec(key) ?? [];
  if (attempt === undefined) return undefined;
  if (index === undefined) return { attempt };
  const begin = { afterIndex: Number(index), mayLead: role !== 'follower', ...(role === 'copy' && { isCopy: true }) };
  return { attempt, begin };
}

/** Longest LiveStatus. */
export const STATUS_BYTES = KiB;

/** Yields the bytes of a part, for a snapshotter or a member that pulls it. */
export async function* pulledPart(
  read: (from: number, bytesMax: number) => Promise<Chunk>,
): AsyncGenerator<Uint8Array> {
  for (let from = 0, isEnded = false; !isEnded;) {
    const { bytes, totalBytes } = await read(from, SNAPSHOT_CHUNK_BYTES_MAX);
    from += bytes.length;
    isEnded = from >= totalBytes;
    yield bytes;
  }
}

export const encodeLiveStatus = (status: LiveStatus): Uint8Array => new TextEncoder().encode(JSON.stringify(status));

/** Returns undefined for a malformed one. */
export function decodeLiveStatus(bytes: Uint8Array): LiveStatus | undefined {
  let status: unknown;
  try {
    status = JSON.parse(new TextDecoder().decode(bytes));
  } catch (thrown) {
    if (!(thrown instanceof SyntaxError)) throw thrown;
  }
  return isStatus(status) ? status : undefined;
}

function isStatus(status: unknown): status is LiveStatus {
  if (!isRecord(status)) return false;
  const { state, afterIndex, head } = status;
  if (state === 'busy') return true;
  if (state === 'waiting') return isCount(afterIndex);
  return (
    state === 'writing' &&
    isRecord(head) &&
    ['index', 'term', 'timeMs', 'machineVersion'].every((name) => isCount(head[name])) &&
    typeof head['digest'] === 'string'
  );
}
