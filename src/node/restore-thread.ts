// Entry point of the thread in which `holdfast start` restores a backup into files. The data's memory ends with the
// thread, before the node loads them, and the main thread answers probes meanwhile.
import fs from 'node:fs';
import path from 'node:path';
import { parentPort, workerData } from 'node:worker_threads';
import { must } from '../base/assert.ts';
import { errorText, OperationalError } from '../base/errors.ts';
import type { BackupPoint } from '../base/inquiry.ts';
import { digestText } from '../engine/machine/machine.ts';
import { DEFINITION } from '../features/all.ts';
import { syncPath, writeSynced } from '../platform/fsync.ts';
import { type LoggerOptions, PinoLogger } from '../platform/logger.ts';
import { routeLookups } from '../platform/names/lookups.ts';
import { timeText } from '../platform/terminal.ts';
import { SnapshotWriter } from '../snapshots/format/machine-snapshot.ts';
import { RestoreFile } from '../snapshots/format/restore-files.ts';
import { beginNewCluster, END, Restore } from '../snapshots/restore/restore.ts';
import { type NodeStore, openNodeStore } from './store-options.ts';

export interface RestoreOrder {
  readonly store: NodeStore;
  readonly clusterId: string;
  /** Undefined: the end of the archive. */
  readonly index: number | undefined;
  readonly folder: string;
  readonly logger: Omit<LoggerOptions, 'thread'>;
}

async function restore(order: RestoreOrder): Promise<BackupPoint> {
  const { clusterId, index, folder } = order;
  const store = await openNodeStore(order.store);
  const logger = new PinoLogger({ ...order.logger, thread: 'engine' });
  const restoring = new Restore(store, clusterId, DEFINITION, logger, timeText);
  const { machine } = await restoring.run(index === undefined ? END : { kind: 'index', index }, {
    progress: () => undefined,
  });
  const kind = machine.parts.all.find((part) => part.dependentKind !== undefined)?.dependentKind;
  if (kind !== undefined)
    throw new OperationalError(
      'CONFIG',
      `it was ${kind}, so other clusters may have its writes now, and an operator must decide: run holdfast restore --cluster ${clusterId} --to-index ${machine.appliedIndex} --dir NEW. To begin empty, use another prefix in object-store`,
    );
  beginNewCluster(machine);
  fs.rmSync(folder, { recursive: true, force: true });
  fs.mkdirSync(folder, { mode: 0o700 });
  const writer = new SnapshotWriter(machine, Date.now());
  writeSynced(path.join(folder, path.basename(RestoreFile.rdb)), 'wx', writer.chunks());
  writeSynced(path.join(folder, path.basename(RestoreFile.sidecar)), 'wx', [writer.sidecar()]);
  syncPath(folder);
  const { appliedIndex, appliedTerm: term, timeMs } = machine;
  return { clusterId, index: appliedIndex, term, timeMs, digest: digestText(machine.digest()) };
}

routeLookups();
void restore(workerData as RestoreOrder)
  .catch(errorText)
  .then((outcome) => must(parentPort).postMessage(outcome));
