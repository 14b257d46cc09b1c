// Entry point of the thread in which `holdfast start` restores a backup, or a survivor's data, into files. The data's
// memory ends with the thread, before the node loads them, and the main thread answers probes meanwhile.
import fs from 'node:fs';
import path from 'node:path';
import { parentPort, workerData } from 'node:worker_threads';
import { must } from '../base/assert.ts';
import type { BackupProtection } from '../base/backup-policy.ts';
import { errorText, OperationalError } from '../base/errors.ts';
import type { BackupPoint } from '../base/inquiry.ts';
import type { Logger } from '../base/interfaces/logger.ts';
import type { ObjectStore } from '../base/interfaces/object-store.ts';
import type { Moment } from '../base/moment.ts';
import type { RestoreChoices } from '../base/recovery-order.ts';
import { digestText, type Machine } from '../engine/machine/machine.ts';
import { DataFiles } from '../log/disk/data-files.ts';
import { readIdentity } from '../log/disk/identity-file.ts';
import { LogKeys } from '../log/disk/log-keys.ts';
import { createDirectory } from '../platform/create.ts';
import { syncPath, writeSynced } from '../platform/fsync.ts';
import { flushLog } from '../platform/log-output.ts';
import { type LoggerOptions, PinoLogger } from '../platform/logger.ts';
import { routeLookups } from '../platform/names/lookups.ts';
import { timeText } from '../platform/terminal.ts';
import { SnapshotWriter } from '../snapshots/format/machine-snapshot.ts';
import { RestoreFile } from '../snapshots/format/restore-files.ts';
import { seedsIn } from '../snapshots/install/snapshot-files.ts';
import { type History, laterDecisions } from '../snapshots/restore/later-history.ts';
import { ReplayReport } from '../snapshots/restore/replay.ts';
import { beginNewCluster, END, Restore, type RestoreEvents } from '../snapshots/restore/restore.ts';
import { defaultGuardOf, type KnownLogins } from '../snapshots/restore/restored-users.ts';
import { Survivor } from '../snapshots/restore/survivor.ts';
import { type NodeStore, openNodeStore } from './store-options.ts';
import { chooseLog, reachOf } from './surviving-node.ts';
import { definitionWith, type TierDiskLimits } from './tiers.ts';

export interface RestoreOrder {
  readonly store: NodeStore;
  readonly clusterId: string;
  /** Undefined: the end of the archive, or of the survivor's log. */
  readonly moment: Moment | undefined;
  readonly choices: RestoreChoices;
  readonly logins: KnownLogins;
  /** See BackupPoint; undefined: the later history is read. */
  readonly protection?: BackupProtection | undefined;
  /** Data directory of a surviving node, which this process has locked. */
  readonly survivor?: string;
  readonly folder: string;
  /** The node's tier, if it has one. */
  readonly tier: { readonly dir: string; readonly limits: TierDiskLimits } | undefined;
  readonly logger: Omit<LoggerOptions, 'thread'>;
}

/** Restored state, and the places that have what came after it. */
type Source = { readonly machine: Machine } & Pick<History, 'store' | 'catalog' | 'log' | 'seeds'>;

const SILENT: RestoreEvents = { progress: () => undefined };

async function fromStore(
  { store, clusterId, moment, tier }: RestoreOrder,
  logger: Logger,
  report: ReplayReport,
): Promise<Source> {
  const opened = await openNodeStore(store, logger);
  const restoring = new Restore(opened, clusterId, definitionWith(tier?.dir, tier?.limits), logger, timeText, {
    report,
  });
  const { machine, endsEarly } = await restoring.run(moment ?? END, SILENT);
  if (moment?.kind !== 'time' || !endsEarly || machine.timeMs >= moment.timeMs)
    return { machine, store: opened, catalog: restoring.catalog };
  const end = new Date(machine.timeMs).toISOString();
  throw new OperationalError(
    'SNAPSHOT',
    `its archive ends at ${end}, before that moment, and may lack later writes. To do without them, name ${end}; ` +
      "to take them from a member's log, use restore-from-survivor",
  );
}

async function fromSurvivor(dir: string, order: RestoreOrder, logger: Logger, report: ReplayReport): Promise<Source> {
  const { store, clusterId, moment } = order;
  const definition = definitionWith(order.tier?.dir, order.tier?.limits);
  const keys = LogKeys.of(store.keyFile);
  const { log, account } = chooseLog(dir, readIdentity(dir), keys);
  const opened = store.isOwn && !fs.existsSync(store.url) ? undefined : await openNodeStore(store, logger);
  const archive = opened && new Restore(opened, clusterId, definition, logger, timeText, { report });
  const seeds = seedsIn(dir, clusterId, new DataFiles(keys), logger);
  const survivor = new Survivor({ log, seeds, archive, definition, logger, report });
  const { machine, from, remarks } = await survivor.run(moment, SILENT);
  logger.warn(
    { from, report: [...account, ...reachOf(log), ...remarks].join('; ') },
    "the data of the new cluster are restored from this node's directory",
  );
  return { machine, store: opened, catalog: archive?.catalog, log, seeds };
}

async function restore(order: RestoreOrder): Promise<BackupPoint> {
  const { clusterId, survivor, folder, logins } = order;
  const { ignoresCheckpoints, hasUsersOfMoment = false } = order.choices;
  const logger = new PinoLogger({ ...order.logger, thread: 'engine' });
  const report = new ReplayReport(logger, { ignoresCheckpoints });
  const { machine, ...history } = await (survivor === undefined
    ? fromStore(order, logger, report)
    : fromSurvivor(survivor, order, logger, report));
  report.warnOfIgnored();
  const kind = machine.parts.all.find((part) => part.dependentKind !== undefined)?.dependentKind;
  if (kind !== undefined)
    throw new OperationalError(
      'CONFIG',
      `it was ${kind}, so other clusters may have its writes now, and an operator must decide: run holdfast restore --cluster ${clusterId} --at ${machine.appliedIndex} --dir NEW. To begin empty, use another prefix in object-store`,
    );
  const openPlain = (): Promise<ObjectStore> => openNodeStore({ ...order.store, keyFile: '' }, logger);
  const later =
    order.protection === undefined
      ? await laterDecisions(
          machine,
          { ...history, clusterId, openPlain },
          { hasUsersOfMoment, logins, timeText },
          logger,
        )
      : { protection: order.protection, users: [] };
  beginNewCluster(machine, undefined, later);
  fs.rmSync(folder, { recursive: true, force: true });
  createDirectory(folder);
  const writer = new SnapshotWriter(machine, Date.now());
  writeSynced(path.join(folder, path.basename(RestoreFile.rdb)), 'wx', writer.chunks());
  writeSynced(path.join(folder, path.basename(RestoreFile.sidecar)), 'wx', [writer.sidecar()]);
  syncPath(folder);
  const { appliedIndex, appliedTerm: term, timeMs } = machine;
  const point = { clusterId, index: appliedIndex, term, timeMs, digest: digestText(machine.digest()) };
  return {
    ...point,
    ...defaultGuardOf(machine),
    protection: later.protection,
    ...(later.users.length > 0 && { hasLaterUsers: true }),
  };
}

routeLookups();
void restore(workerData as RestoreOrder)
  .catch(errorText)
  // The parent terminates this thread, and its queued log lines, when it has the outcome.
  .finally(flushLog)
  .then((outcome) => must(parentPort).postMessage(outcome));
