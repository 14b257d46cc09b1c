// Reference to a snapshot, as in Raft's snapshot message: JSON, {"key", "sha256"}, name of the manifest in the object
// store and its checksum. Valid if both are present and well-formed. A peer that is asked for its newest snapshot adds
// "index" and "term" of the last entry.
//
// "digest" is optional: it lets a follower check a state that it had to rebuild. A leader
// that has rebuilt its own state has no manifest to name, and offers the key "unstored" with a checksum of zeros.
import { isCount } from '../base/checks.ts';
import { OperationalError } from '../base/errors.ts';
import type { SnapshotReference } from '../base/interfaces/link.ts';
import type { PublishedRecord } from '../commands/holdfast/publishing.ts';

export interface ManifestReference {
  readonly key: string;
  /** Checksum as 64 hex digits. */
  readonly sha256: string;
  /** Digest of the state. */
  readonly digest?: string;
}

const UNSTORED = { manifestKey: 'unstored', manifestSha256: '0'.repeat(64) };

export function encodeReference({
  manifestKey,
  manifestSha256,
  digest,
}: Pick<PublishedRecord, 'manifestKey' | 'manifestSha256'> & { readonly digest?: string | undefined }): Uint8Array {
  return new TextEncoder().encode(JSON.stringify({ key: manifestKey, sha256: manifestSha256, digest }));
}

/** Returns the reference to a state of which no snapshot is stored. */
export const unstoredReference = (digest?: string): Uint8Array => encodeReference({ ...UNSTORED, digest });

export const isUnstored = (reference: Uint8Array): boolean => decodeReference(reference)?.key === UNSTORED.manifestKey;

/** Returns undefined for invalid bytes. */
export function decodeReference(bytes: Uint8Array): ManifestReference | undefined {
  try {
    const { key, sha256, digest } = JSON.parse(new TextDecoder().decode(bytes)) as Partial<
      Record<keyof ManifestReference, unknown>
    >;
    if (typeof key !== 'string' || typeof sha256 !== 'string' || !/^[0-9a-f]{64}$/.test(sha256)) return undefined;
    return { key, sha256, ...(typeof digest === 'string' && { digest }) };
  } catch {
    return undefined;
  }
}

/** Decodes a reference; throws OperationalError for invalid bytes. */
export function namedManifest(reference: Uint8Array): ManifestReference {
  const named = decodeReference(reference);
  if (named === undefined) throw new OperationalError('SNAPSHOT', 'this release cannot read the snapshot reference');
  return named;
}

/** Encodes the newest snapshot that this node gives out, for a peer that asks. */
export function encodeNewest({ index, term, reference }: SnapshotReference): Uint8Array {
  return new TextEncoder().encode(JSON.stringify({ index, term, ...namedManifest(reference) }));
}

/** Returns undefined for bytes without a valid snapshot. */
export function decodeNewest(bytes: Uint8Array): SnapshotReference | undefined {
  const named = decodeReference(bytes);
  if (named === undefined) return undefined;
  const { index, term } = JSON.parse(new TextDecoder().decode(bytes)) as {
    readonly index?: unknown;
    readonly term?: unknown;
  };
  if (!isCount(index) || index === 0 || !isCount(term)) return undefined;
  return { index, term, reference: new TextEncoder().encode(JSON.stringify(named)) };
}
