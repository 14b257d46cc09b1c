// Rebuilds the state of a damaged snapshot from an older one and the archive. Logs are compacted behind the newest
// snapshot, so if all nodes restart after it was damaged, none has the data to write another.
//
// What must hold: the result has the index, term and digest that the damaged snapshot was written with.
import { OperationalError } from '../../base/errors.ts';
import type { ObjectStore } from '../../base/interfaces/object-store.ts';
import type { Machine } from '../../engine/machine/machine.ts';
import { readCatalog, segmentChain } from '../catalog.ts';
import type { SnapshotManifest } from '../manifest.ts';
import { replaySegment } from '../restore.ts';
import { isSnapshotError, matching, type SnapshotFacts, soundSnapshots } from '../stored-snapshot.ts';

export interface RebuildSources {
  readonly store: ObjectStore;
  readonly clusterId: string;
  readonly load: (manifest: SnapshotManifest) => Promise<Machine>;
  readonly empty: () => Machine;
}

export async function rebuildSnapshot(
  damaged: SnapshotFacts,
  { store, clusterId, load, empty }: RebuildSources,
): Promise<Machine> {
  const { index } = damaged;
  const catalog = await readCatalog(store, clusterId);
  const segments = catalog.segments.filter(({ firstIndex }) => firstIndex <= index);
  const reasons = [`it does not lead to entry ${index} from a usable snapshot`];
  for (const start of [...soundSnapshots(catalog).filter((one) => one.index < index), undefined]) {
    const chain = segmentChain(segments, start?.index ?? 0);
    if (chain.lastIndex < index) break;
    let machine: Machine | undefined;
    try {
      machine = start === undefined ? empty() : await load(start.manifest);
      for (const segment of chain.segments)
        await replaySegment(machine, segment, { kind: 'index', index }, { store, clusterId });
      return matching(machine, damaged);
    } catch (thrown) {
      if (machine?.bootstrapped === true) machine.keyspace.abandon();
      // An older snapshot is no help against a fault of the store or the archive.
      if (machine !== undefined || !isSnapshotError(thrown)) throw thrown;
      reasons.push(thrown.message);
    }
  }
  throw new OperationalError('SNAPSHOT', reasons.join('; '));
}
