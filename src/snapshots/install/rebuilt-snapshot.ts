// Rebuilds the state at which a node's log begins, from an older snapshot and the archive. Logs are compacted behind the
// newest snapshot, so if all nodes restart after it was damaged or lost, none has the data to write another.
//
// What must hold: the result has the index, term and time of the log's base, and has matched every checkpoint on the way.
import { OperationalError } from '../../base/errors.ts';
import type { ObjectStore } from '../../base/interfaces/object-store.ts';
import type { LogBase } from '../../base/log-base.ts';
import type { Machine } from '../../engine/machine/machine.ts';
import { readCatalog, segmentChain } from '../catalog.ts';
import type { SnapshotManifest } from '../manifest.ts';
import type { ReplayReport } from '../replay.ts';
import { replaySegment } from '../restore.ts';
import { isSnapshotError, soundSnapshots } from '../stored-snapshot.ts';

export interface RebuildSources {
  readonly store: ObjectStore;
  readonly clusterId: string;
  /** Entry that would crash this node, so the replay must begin behind it; 0: none. */
  readonly fatalIndex: number;
  /** Receives the wrong checkpoints of the machines that `load` and `empty` make. */
  readonly report: ReplayReport;
  readonly load: (manifest: SnapshotManifest) => Promise<Machine>;
  readonly empty: () => Machine;
}

export async function rebuildSnapshot(base: LogBase, sources: RebuildSources): Promise<Machine> {
  const { store, clusterId, fatalIndex, report, load, empty } = sources;
  const { index } = base;
  const catalog = await readCatalog(store, clusterId);
  const segments = catalog.segments.filter(({ firstIndex }) => firstIndex <= index);
  const reasons = [`it does not lead to entry ${index} from a usable snapshot`];
  for (const start of [...soundSnapshots(catalog).filter((one) => one.index < index), undefined]) {
    const from = start?.index ?? 0;
    const chain = segmentChain(segments, from);
    if (from < fatalIndex || chain.lastIndex < index) break;
    let machine: Machine | undefined;
    try {
      machine = start === undefined ? empty() : await load(start.manifest);
      for (const segment of chain.segments)
        await replaySegment(machine, segment, { kind: 'index', index }, { store, clusterId, report });
      assertAtBase(machine, base);
      return machine;
    } catch (thrown) {
      if (machine?.bootstrapped === true) machine.keyspace.abandon();
      // An older snapshot is no help against a fault of the store or the archive.
      if (machine !== undefined || !isSnapshotError(thrown)) throw thrown;
      reasons.push(thrown.message);
    }
  }
  throw new OperationalError('SNAPSHOT', reasons.join('; '));
}

/** Compares the time too: a cluster that was made anew with the same members has the same id, and often the same terms. */
function assertAtBase(machine: Machine, { index, term, timeMs }: LogBase): void {
  if (!machine.bootstrapped)
    throw new OperationalError('SNAPSHOT', `entry ${index} is before the cluster's first state`);
  if (machine.appliedTerm === term && machine.timeMs === timeMs) return;
  throw new OperationalError(
    'SNAPSHOT',
    `entry ${index} has term ${machine.appliedTerm} and time ${machine.timeMs} there, not ${term} and ${timeMs}; ` +
      'it belongs to another log',
  );
}
