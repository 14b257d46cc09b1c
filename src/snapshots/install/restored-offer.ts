// Offers the snapshot in `restore/` (src/snapshots/format/restore-files.ts) to peers. A cluster just made by `holdfast
// restore` has published none yet, so a member whose copy is damaged has no other source.
import { createHash } from 'node:crypto';
import path from 'node:path';
import type { SnapshotReference } from '../../base/interfaces/link.ts';
import type { PublishedRecord } from '../../commands/holdfast/publishing.ts';
import { encodeReference } from '../../engine/snapshot-reference.ts';
import type { DataFiles } from '../../log/disk/data-files.ts';
import { manifestKey, snapshotFolder } from '../archive/catalog.ts';
import { encodeManifest, type SnapshotManifest, type SnapshotPart } from '../format/manifest.ts';
import { RestoreFile, type RestoreMeta } from '../format/restore-files.ts';
import { decodeSidecar } from '../format/sidecar.ts';
import type { GivenPlace } from './given-snapshots.ts';

/** Stands for the random number in a snapshotter's keys. */
const ATTEMPT = '0'.repeat(16);

export interface RestoredOffer {
  readonly snapshot: SnapshotReference;
  readonly manifest: SnapshotManifest;
  readonly manifestBytes: Uint8Array;
  readonly place: GivenPlace;
}

/** Nodes with the same files make the same offer, so a fetch may continue with another peer. */
export async function restoredOffer(
  dir: string,
  { clusterId, index, term, timeMs, digest }: RestoreMeta,
  files: DataFiles,
): Promise<RestoredOffer> {
  const place = { state: path.join(dir, RestoreFile.sidecar), data: path.join(dir, RestoreFile.rdb), files };
  const part = async (name: 'state' | 'data'): Promise<SnapshotPart> => {
    const hash = createHash('sha256');
    let bytes = 0;
    for await (const chunk of files.read(place[name])) {
      hash.update(chunk);
      bytes += chunk.length;
    }
    return { name, key: snapshotFolder(clusterId, index, ATTEMPT) + name, bytes, sha256: hash.digest('hex') };
  };
  const { machineVersion } = decodeSidecar(await files.readAll(place.state)).state;
  const parts = [await part('data'), await part('state')];
  const manifest: SnapshotManifest = {
    clusterId,
    index,
    term,
    timeMs,
    machineVersion,
    digest,
    createdMs: timeMs,
    release: 'restore',
    encryptionKeyId: null,
    parts,
  };
  const manifestBytes = encodeManifest(manifest);
  const manifestSha256 = createHash('sha256').update(manifestBytes).digest('hex');
  const named: PublishedRecord = {
    index,
    term,
    manifestKey: manifestKey(clusterId, index, ATTEMPT),
    manifestSha256,
    digest,
    timeMs,
  };
  return { snapshot: { index, term, reference: encodeReference(named) }, manifest, manifestBytes, place };
}
