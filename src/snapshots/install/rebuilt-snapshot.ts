// Rebuilds the state at which a node's log begins, from an older snapshot and the archive. Logs are compacted behind the
// newest snapshot, so if all nodes restart after it was damaged or lost, none has the data to write another.
//
// What must hold: the result has the index, term and time of the log's base, and has matched every checkpoint on the way.
import { OperationalError } from '../../base/errors.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import type { ObjectStore } from '../../base/interfaces/object-store.ts';
import type { LogBase } from '../../base/log-base.ts';
import type { MachineDefinition } from '../../engine/machine/definition.ts';
import type { Machine, MachineReport } from '../../engine/machine/machine.ts';
import { OutOfReach, Restore, type RestoreStarts } from '../restore.ts';

export interface RebuildSources extends Pick<RestoreStarts, 'originIndex' | 'load'> {
  readonly store: ObjectStore;
  readonly clusterId: string;
  readonly definition: MachineDefinition;
  readonly logger: Logger;
  /** Entry that would crash this node, so the replay must begin behind it. */
  readonly fatalIndex?: number;
  /** Takes over after the rebuild. Before, it would blame this node for a wrong checkpoint in the archive, and exit. */
  readonly report: MachineReport;
}

export async function rebuildSnapshot(base: LogBase, sources: RebuildSources): Promise<Machine> {
  const { store, clusterId, definition, logger, fatalIndex = 0, report, originIndex, load } = sources;
  let isRebuilt = false;
  const starts: RestoreStarts = {
    originIndex,
    isAllowed: (index) => index >= fatalIndex && index < base.index,
    load: (manifest, replayReport) =>
      load(manifest, {
        handlerThrew: (...facts) => (isRebuilt ? report : replayReport).handlerThrew(...facts),
        diverged: (...facts) => (isRebuilt ? report : replayReport).diverged(...facts),
      }),
  };
  const { machine } = await new Restore(store, clusterId, definition, logger, String)
    .run({ kind: 'index', index: base.index }, { progress: () => {} }, starts)
    .catch((thrown: unknown) => {
      if (!(thrown instanceof OutOfReach)) throw thrown;
      throw new OperationalError('SNAPSHOT', `it does not lead to entry ${base.index}: ${thrown.fact}`);
    });
  // A cluster that was made anew with the same members has the same id, and often the same terms, but not the same times.
  if (machine.appliedTerm !== base.term || machine.timeMs !== base.timeMs) {
    machine.abandon();
    throw new OperationalError(
      'SNAPSHOT',
      `entry ${base.index} has term ${machine.appliedTerm} and time ${machine.timeMs} there, not ${base.term} and ` +
        `${base.timeMs}; it belongs to another log`,
    );
  }
  isRebuilt = true;
  return machine;
}
