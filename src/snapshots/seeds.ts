// Snapshots outside the object store, for a snapshotter whose store has none that the log continues.
import { errorText } from '../base/errors.ts';
import type { Logger } from '../base/interfaces/logger.ts';
import type { Machine } from '../engine/machine/machine.ts';
import { type Catalog, segmentChain } from './catalog.ts';
import type { Seed } from './snapshotter-options.ts';
import { loadMachine, type MachineMaking, soundSnapshots } from './stored-snapshot.ts';

/** Loads the first readable one that ends behind entry `behind`. */
export async function loadSeed(
  seeds: readonly Seed[],
  behind: number,
  making: MachineMaking,
  logger: Logger,
  onBytes: (bytes: number, total: number) => void,
): Promise<Machine | undefined> {
  for (const seed of seeds) {
    if (seed.index <= behind) continue;
    try {
      return await loadMachine(seed.source, seed, making, onBytes);
    } catch (thrown) {
      logger.error(
        { index: seed.index, reason: errorText(thrown) },
        'a snapshot on this disk cannot be read: it is ignored',
      );
    }
  }
  return undefined;
}

/** Returns the last index that the store leads to. */
export function reachOf(catalog: Catalog): number {
  return segmentChain(catalog.segments, soundSnapshots(catalog)[0]?.index ?? 0).lastIndex;
}
