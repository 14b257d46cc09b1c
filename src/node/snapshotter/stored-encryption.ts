// Finds out, without keys, whether a cluster's backup is encrypted. It reads the headers of the objects at both ends.
import { OperationalError } from '../../base/errors.ts';
import type { ObjectStore } from '../../base/interfaces/object-store.ts';
import { listEnds } from '../../snapshots/archive/catalog-ends.ts';
import { MANIFEST } from '../../snapshots/archive/catalog.ts';
import type { StoredEncryption } from '../../snapshots/snapshotter/policy-keeper.ts';
import { isEncryptedObject } from '../../snapshots/stores/encrypted-store.ts';

/** `store` must be opened without keys. */
export async function storedEncryption(store: ObjectStore, clusterId: string): Promise<StoredEncryption> {
  const { snapshots, segments } = await listEnds(store, clusterId);
  const keys = [segments.at(-1)?.key, ...snapshots.map(({ folder }) => folder + MANIFEST), segments[0]?.key];
  let found: StoredEncryption = 'empty';
  for (const key of new Set(keys.filter((one) => one !== undefined))) {
    try {
      if (await isEncryptedObject(store, key)) return 'encrypted';
      found = 'plain';
    } catch (thrown) {
      // Another snapshotter may have deleted the object since the listing.
      if (!(thrown instanceof OperationalError) || thrown.code !== 'OBJECT_NOT_FOUND') throw thrown;
    }
  }
  return found;
}
