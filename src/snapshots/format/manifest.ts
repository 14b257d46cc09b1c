// Manifest of a snapshot: written last, it names the other objects and makes them a snapshot. It is written only after
// the snapshot was loaded again with a matching digest, so a valid manifest means a verified snapshot.
//
// Format, version 2: JSON in UTF-8, {"format":2,"crc32":"8 hex digits","snapshot":{…}}, fields in the order of
// SnapshotManifest below, no white space. crc32 covers the bytes of the value of "snapshot".
//
// Valid: encoding the decoded content gives the same bytes, so a change of any byte is detected.
import { isCount, isRecord } from '../../base/checks.ts';
import { crc32Hex } from '../../base/crc32.ts';
import { OperationalError, errorText } from '../../base/errors.ts';
import { objectKeyError } from '../../base/interfaces/object-store.ts';
import { assertNotSealed } from './sealed.ts';

export const MANIFEST_FORMAT_VERSION = 2;
/** Longest valid manifest. */
export const MANIFEST_BYTES_MAX = 1024 * 1024;

export interface SnapshotPart {
  /** Kind of part: "data" (the RDB file) or "state" (the sidecar). */
  readonly name: string;
  readonly key: string;
  /** Length and SHA-256 (hex) of the content, before encryption. */
  readonly bytes: number;
  readonly sha256: string;
}

export interface SnapshotManifest {
  readonly clusterId: string;
  /** Index of the last entry in the snapshot. */
  readonly index: number;
  readonly term: number;
  /** Log time at that entry. */
  readonly timeMs: number;
  readonly machineVersion: number;
  /** Digest of the machine, 16 hex digits: the log's checkpoint record holds the same. */
  readonly digest: string;
  /** Wall clock of the snapshotter. */
  readonly createdMs: number;
  readonly release: string;
  /** Id of the key that encrypts the parts; null: none. */
  readonly encryptionKeyId: string | null;
  readonly parts: readonly SnapshotPart[];
}

export function encodeManifest(manifest: SnapshotManifest): Uint8Array {
  const error = manifestError(manifest);
  if (error !== undefined) throw new OperationalError('SNAPSHOT', `invalid manifest: ${error}`);
  const { clusterId, index, term, timeMs, machineVersion, digest, createdMs, release, encryptionKeyId } = manifest;
  const parts = manifest.parts.map(({ name, key, bytes, sha256 }) => ({ name, key, bytes, sha256 }));
  const snapshot = JSON.stringify({
    clusterId,
    index,
    term,
    timeMs,
    machineVersion,
    digest,
    createdMs,
    release,
    encryptionKeyId,
    parts,
  });
  const crc = crc32Hex(Buffer.from(snapshot, 'utf8'));
  return Buffer.from(`{"format":${MANIFEST_FORMAT_VERSION},"crc32":"${crc}","snapshot":${snapshot}}`, 'utf8');
}

/** Decodes a manifest. Throws OBJECT_DAMAGED with a text that begins with `where`. */
export function decodeManifest(bytes: Uint8Array, where: string): SnapshotManifest {
  let file: unknown;
  assertNotSealed(bytes, where);
  try {
    file = JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(bytes));
  } catch (thrown) {
    throw damaged(where, errorText(thrown));
  }
  if (!isRecord(file)) throw damaged(where, 'it is not a JSON object');
  if (file['format'] !== MANIFEST_FORMAT_VERSION) {
    throw new OperationalError(
      'OBJECT_DAMAGED',
      `${where} has format ${JSON.stringify(file['format'])}, this release reads format ${MANIFEST_FORMAT_VERSION}; use the release that wrote it`,
    );
  }
  const manifest = file['snapshot'];
  const error = manifestError(manifest);
  if (error !== undefined) throw damaged(where, error);
  if (!Buffer.from(encodeManifest(manifest as SnapshotManifest)).equals(bytes))
    throw damaged(where, 'its checksum does not match');
  return manifest as SnapshotManifest;
}

function damaged(where: string, what: string): OperationalError {
  return new OperationalError('OBJECT_DAMAGED', `${where} is not a valid manifest (${what}); use another snapshot`);
}

const isHex =
  (digits: number) =>
  (x: unknown): boolean =>
    typeof x === 'string' && x.length === digits && /^[0-9a-f]+$/.test(x);
const isText = (x: unknown): boolean => typeof x === 'string' && x !== '' && x.length <= 200;
const isKey = (x: unknown): boolean => typeof x === 'string' && objectKeyError(x) === undefined;

const FIELDS: Readonly<Record<Exclude<keyof SnapshotManifest, 'parts'>, (x: unknown) => boolean>> = {
  clusterId: isText,
  index: (x) => isCount(x) && x !== 0,
  term: isCount,
  timeMs: isCount,
  machineVersion: isCount,
  digest: isHex(16),
  createdMs: isCount,
  release: isText,
  encryptionKeyId: (x) => x === null || isText(x),
};
const PART_FIELDS: Readonly<Record<keyof SnapshotPart, (x: unknown) => boolean>> = {
  name: isText,
  key: isKey,
  bytes: isCount,
  sha256: isHex(64),
};

function manifestError(x: unknown): string | undefined {
  if (!isRecord(x)) return 'there is no snapshot in it';
  for (const [name, isRight] of Object.entries(FIELDS))
    if (!isRight(x[name])) return `${name} is ${JSON.stringify(x[name])}`;
  const parts: unknown = x['parts'];
  if (!Array.isArray(parts) || parts.length === 0) return 'it has no parts';
  for (const part of parts as unknown[]) {
    if (!isRecord(part)) return 'a part is not an object';
    for (const [name, isRight] of Object.entries(PART_FIELDS))
      if (!isRight(part[name])) return `${name} of a part is ${JSON.stringify(part[name])}`;
  }
  return undefined;
}
