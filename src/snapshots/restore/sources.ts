// States that a replay can begin with, and the archive that it goes on with, as jobs for replayer.ts.
import type { ObjectStore } from '../../base/interfaces/object-store.ts';
import type { Job } from '../../base/job.ts';
import type { MachineDefinition } from '../../engine/machine/definition.ts';
import { Machine, type MachineReport } from '../../engine/machine/machine.ts';
import type { StoredSegment } from '../archive/catalog.ts';
import { openSegment } from '../archive/stored-segment.ts';
import { loadMachine, loadSnapshot, type Seed, type SoundSnapshot } from '../archive/stored-snapshot.ts';
import { awaited } from './promised-jobs.ts';

export interface Start {
  /** A snapshot in the object store, a snapshot on this disk, or the origin, for which nothing can stand in. */
  readonly kind: 'stored' | 'seed' | 'origin';
  /** Folder of a stored snapshot; words for the others. */
  readonly name: string;
  readonly load: (report: MachineReport) => Job<Machine>;
}

/** Calls `take` with each checked entry of the segment, until it returns false. */
export type ReadSegment = (segment: StoredSegment, take: (entry: Uint8Array) => boolean) => Job;

type OnBytes = (bytes: number, total: number) => void;

export const originStart = (load: Start['load']): Start => ({
  kind: 'origin',
  name: 'the first entry of the log',
  load,
});

export const emptyStart = (definition: MachineDefinition): Start =>
  originStart((report) => awaited(Promise.resolve(new Machine(definition, report, () => 0))));

export const storedStart = (
  store: ObjectStore,
  { folder, manifest }: SoundSnapshot,
  definition: MachineDefinition,
  onBytes?: OnBytes,
): Start => ({
  kind: 'stored',
  name: folder,
  load: (report) => awaited(loadSnapshot(store, manifest, { definition, report }, onBytes)),
});

export const seedStart = (seed: Seed, definition: MachineDefinition, onBytes?: OnBytes): Start => ({
  kind: 'seed',
  name: `the snapshot of entry ${seed.index}`,
  load: (report) => awaited(loadMachine(seed.source, seed, { definition, report }, onBytes)),
});

/** `breathe` is awaited after each entry, for a caller whose thread has other work. */
export function segmentReader(store: ObjectStore, clusterId: string, breathe?: () => Promise<void>): ReadSegment {
  const read = async (segment: StoredSegment, take: (entry: Uint8Array) => boolean): Promise<void> => {
    const entries = await openSegment(store, clusterId, segment);
    for await (const entry of { [Symbol.asyncIterator]: () => entries }) {
      if (!take(entry)) return;
      await breathe?.();
    }
  };
  return (segment, take) => awaited(read(segment, take));
}
