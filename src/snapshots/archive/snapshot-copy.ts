// Copies one snapshot to a store that no cluster uses. The copy has the keys of the original (catalog.ts), so every
// command reads it as it reads a backup.
//
// What must hold:
// - The manifest is stored last, once the parts were read back. So a copy that is interrupted is no snapshot, and the
//   same command completes it.
// - Nothing is deleted, and no sound copy is overwritten.
// - Nothing is written to a store with a cluster's log: its retention would delete the copy, or a founding restore it.
import { OperationalError } from '../../base/errors.ts';
import type { ObjectStore } from '../../base/interfaces/object-store.ts';
import { encodeManifest, type SnapshotManifest, type SnapshotPart } from '../format/manifest.ts';
import { COPY_FLAG, eachCluster, manifestKeyOf, readSnapshots, segmentsFrom, verifyParts } from './catalog.ts';
import { isSnapshotError, type SoundSnapshot } from './stored-snapshot.ts';

export interface CopyTarget {
  readonly store: ObjectStore;
  /** Id of the key with which that store encrypts; null: none. */
  readonly encryptionKeyId: string | null;
}

/** Reports the bytes of the parts that have been copied or read back so far. */
export type CopyProgress = (phase: 'copying' | 'checking', bytes: number) => void;

/** Returns the id of a cluster that archives its log in this store, if there is one. */
export async function archivingCluster(store: ObjectStore): Promise<string | undefined> {
  for await (const id of eachCluster(store)) for await (const _segment of segmentsFrom(store, id, 0, 1)) return id;
  return undefined;
}

/** Returns the manifest of the copy, and whether the target had a sound one already. */
export async function copySnapshot(
  source: ObjectStore,
  snapshot: SoundSnapshot,
  target: CopyTarget,
  progress: CopyProgress,
): Promise<{ readonly manifest: SnapshotManifest; readonly wasThere: boolean }> {
  const earlier = await soundCopy(target.store, snapshot, progress);
  if (earlier !== undefined) return { manifest: earlier, wasThere: true };
  const manifest = { ...snapshot.manifest, encryptionKeyId: target.encryptionKeyId };
  let done = 0;
  async function* content({ key, bytes, sha256 }: SnapshotPart): AsyncGenerator<Uint8Array> {
    for await (const chunk of await source.get(key, { bytes, sha256 })) {
      progress('copying', (done += chunk.length));
      yield chunk;
    }
  }
  try {
    // The largest part goes last: the retention may delete the original meanwhile, and an open download often survives.
    for (const part of manifest.parts.toSorted((a, b) => a.bytes - b.bytes))
      await target.store.put(part.key, content(part), { bytes: part.bytes, wantsHash: false });
  } catch (thrown) {
    if (!isSnapshotError(thrown) || (await source.head(manifestKeyOf(manifest))) !== undefined) throw thrown;
    throw new OperationalError(
      'SNAPSHOT',
      `the snapshot at index ${manifest.index} was deleted from ${source.location} while it was copied, perhaps by ` +
        'the retention; make one that is not thinned out with holdfast snapshot create, and run this again',
      { cause: thrown },
    );
  }
  await readBack(target.store, manifest, progress);
  await target.store.put(snapshot.folder + COPY_FLAG, []);
  await target.store.put(manifestKeyOf(manifest), [encodeManifest(manifest)]);
  return { manifest, wasThere: false };
}

/** Returns the manifest of an earlier copy, unless that is incomplete or damaged. */
async function soundCopy(
  store: ObjectStore,
  { folder, manifest: { clusterId, index } }: SoundSnapshot,
  progress: CopyProgress,
): Promise<SnapshotManifest | undefined> {
  const found = (await readSnapshots(store, clusterId, { fromIndex: index })).find((one) => one.folder === folder);
  if (found?.lacksKey === true)
    throw new OperationalError(
      'ENCRYPTION_KEY',
      `${store.location} has a copy of this snapshot already, which these keys cannot read (${found.fault}); give ` +
        'its keys with --to-key-file, or choose another place',
    );
  if (found?.manifest === undefined) return undefined;
  try {
    await readBack(store, found.manifest, progress);
    return found.manifest;
  } catch (thrown) {
    if (!isSnapshotError(thrown)) throw thrown;
    return undefined;
  }
}

function readBack(store: ObjectStore, manifest: SnapshotManifest, progress: CopyProgress): Promise<void> {
  let done = 0;
  return verifyParts(store, manifest, (bytes) => progress('checking', (done += bytes)));
}
