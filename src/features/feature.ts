// Entry of a feature (docs/architecture.md, "Features").
import type { MachineFeature } from '../engine/machine/definition.ts';
import type { StartService } from '../server/host.ts';

export interface Feature extends MachineFeature {
  /** Imports its work on a node. Snapshotters and replays need only the machine, and save that memory. */
  readonly loadService?: () => Promise<{ readonly start: StartService }>;
}

export const loadServices = (features: readonly Feature[]): Promise<StartService[]> =>
  Promise.all(features.flatMap(({ loadService }) => loadService?.().then(({ start }) => start) ?? []));
