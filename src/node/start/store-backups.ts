// Gives a starting node its object store, and the data in its former directory (src/log/founding/start-options.ts).
import fs from 'node:fs';
import path from 'node:path';
import type { BackupProtection } from '../../base/backup-policy.ts';
import type { RestorableSpan } from '../../base/backup-state.ts';
import type { ClusterRecord, StoredCluster } from '../../base/cluster-record.ts';
import { errorText, OperationalError } from '../../base/errors.ts';
import type { BackupPoint } from '../../base/inquiry.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import type { ObjectStore } from '../../base/interfaces/object-store.ts';
import { begun, type Job } from '../../base/job.ts';
import type { Moment } from '../../base/moment.ts';
import type { RestoreChoices } from '../../base/recovery-order.ts';
import { storeAddressOf } from '../../base/store-address.ts';
import { RESTORING } from '../../log/disk/empty-dir.ts';
import type { Backups, FormerNode } from '../../log/founding/start-options.ts';
import type { ConfigValues } from '../../server/config/directives.ts';
import { labelOf } from '../cluster-layout.ts';
import { loggerOptionsOf } from '../consensus-start.ts';
import { knownLogins } from '../known-logins.ts';
import type { RestoreOrder } from '../restore-thread.ts';
import type { NodeStore } from '../store-options.ts';
import { startThread } from '../workers.ts';

/** Time for which a start with data waits for each answer of the store. */
const ANSWER_MS_MAX = 5000;

/** Returns the job that waits for a promise. `doing` begins the text of its error. */
const awaited = <Result>(doing: string, promise: Promise<Result>): Job<Result> =>
  begun(
    (done) =>
      void promise.then(done, (thrown) => done(new OperationalError('SNAPSHOT', `${doing}: ${errorText(thrown)}`))),
  );

/** Does not block this thread, since a share may hang. */
const exists = (folder: string): Promise<boolean> =>
  new Promise((resolve) => fs.access(folder, (error) => resolve(error === null)));

/** Rejects if `ask` takes too long. It calls `answered` to have the time begin anew. */
async function inTime<Result>(ask: (answered: () => void) => Promise<Result>): Promise<Result> {
  // The code is loaded before the time runs: a busy machine must not pass for a store that is down.
  await Promise.all([import('../../snapshots/archive/cluster-records.ts'), import('../store-options.ts')]);
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(new Error(`no answer within ${ANSWER_MS_MAX} ms`)), ANSWER_MS_MAX);
    ask(() => timer.refresh())
      .finally(() => clearTimeout(timer))
      .then(resolve, reject);
  });
}

export class StoreBackups implements Backups {
  readonly location: string;
  readonly quietMs: number;
  readonly #values: ConfigValues;
  readonly #store: NodeStore;
  readonly #logger: Logger;
  readonly #dir: string;
  /** Questions whose answers have not been taken yet, by their names. */
  readonly #questions = new Map<string, Promise<boolean | string>>();

  /** `dir`: the directory in which the new node is made. */
  constructor(values: ConfigValues, logger: Logger, dir = values.dir) {
    this.#values = values;
    this.#logger = logger;
    this.#dir = dir;
    this.#store = { url: values['object-store'], keyFile: values['object-store-key-file'], isOwn: false };
    this.location = storeAddressOf(values['object-store']);
    this.quietMs = (2 * values['archive-interval-seconds'] + 1) * 1000;
  }

  list(): Job<readonly StoredCluster[]> {
    return awaited(
      'no cluster is founded until the object store shows that it has no backup of it',
      this.#with(async (store) =>
        (await import('../../snapshots/archive/cluster-records.ts')).storedClusters(store, labelOf(this.#values)),
      ),
    );
  }

  record(record: ClusterRecord): Job {
    return awaited(
      'no cluster is founded until its name is in the object store',
      this.#with(async (store) =>
        (await import('../../snapshots/archive/cluster-records.ts')).writeClusterRecord(store, record),
      ),
    );
  }

  span(clusterId: string, lastIndex?: number): Job<RestorableSpan | undefined> {
    const read = async (store: ObjectStore): Promise<RestorableSpan | undefined> => {
      const { readCatalog } = await import('../../snapshots/archive/catalog.ts');
      const { archivedSpan } = await import('../../snapshots/archive/restorable-span.ts');
      return archivedSpan(store, await readCatalog(store, clusterId), lastIndex);
    };
    return awaited(`the backup of cluster ${clusterId} cannot be read`, this.#with(read, this.#store.keyFile));
  }

  lastArchivedMs(clusterId: string): Job<number | undefined> {
    const read = async (store: ObjectStore): Promise<number | undefined> =>
      (await import('../../snapshots/archive/restorable-span.ts')).lastArchivedMs(store, clusterId);
    return awaited(`the backup of cluster ${clusterId} cannot be read`, this.#with(read, this.#store.keyFile));
  }

  /** Loads the store's code only now: most starts do not need it. Records are not encrypted. */
  async #with<Result>(use: (store: ObjectStore) => Promise<Result>, keyFile = ''): Promise<Result> {
    const { url } = this.#store;
    const where = (await import('../../snapshots/stores/object-store-url.ts')).parseObjectStoreUrl(url);
    // Opening would create the folder, and a volume that is not mounted would pass for an empty store.
    if (where.kind === 'directory' && !(await exists(where.path)))
      throw new OperationalError('OBJECT_STORE_UNREACHABLE', `${url} does not exist; mount or create it`);
    const store = await (await import('../store-options.ts')).openNodeStore({ ...this.#store, keyFile }, this.#logger);
    try {
      return await use(store);
    } finally {
      store.close();
    }
  }

  successorsOf(clusterId: string): Job<readonly string[]> {
    return begun((done) => void this.#findSuccessors(clusterId).then(done));
  }

  async #findSuccessors(clusterId: string): Promise<string[]> {
    const found: string[] = [];
    try {
      await inTime((answered) =>
        this.#with(async (store) =>
          (await import('../../snapshots/archive/cluster-records.ts')).findSuccessors(store, clusterId, (id, is) => {
            if (is) found.push(id);
            answered();
          }),
        ),
      );
    } catch (thrown) {
      if (found.length === 0)
        this.#logger.warn(
          { reason: errorText(thrown) },
          'the object store cannot tell whether this cluster was replaced; the node starts',
        );
    }
    return [...found];
  }

  hasArchived(clusterId: string): Job<boolean | string> {
    return this.#ask(`archived ${clusterId}`, async (store) =>
      (await import('../../snapshots/archive/catalog.ts')).hasArchived(store, clusterId),
    );
  }

  isDisowned(clusterId: string): Job<boolean | string> {
    return this.#ask(`disowned ${clusterId}`, async (store) =>
      (await import('../../snapshots/archive/cluster-records.ts')).isDisowned(store, clusterId),
    );
  }

  /**
   * Takes up a question that has timed out, in place of a new one. So a slow store gets to answer, and a mount that
   * hangs does not take one thread after another.
   */
  #ask(name: string, read: (store: ObjectStore) => Promise<boolean>): Job<boolean | string> {
    const question = this.#questions.get(name) ?? this.#with(read).catch(errorText);
    this.#questions.set(name, question);
    const answer = inTime(() => question).then((given) => {
      this.#questions.delete(name);
      return given;
    });
    return begun((done) => void answer.then(done, (thrown) => done(errorText(thrown))));
  }

  restore(
    clusterId: string,
    moment: Moment | undefined,
    choices: RestoreChoices = { ignoresCheckpoints: false },
    protection?: BackupProtection,
  ): Job<BackupPoint> {
    const order = { store: this.#store, clusterId, moment, choices, ...placeOf(this.#values, this.#dir) };
    return awaited(`the backup of cluster ${clusterId} is not restored`, restoreAside({ ...order, protection }));
  }
}

const placeOf = (values: ConfigValues, dir: string): Pick<RestoreOrder, 'folder' | 'logger' | 'logins' | 'tier'> => ({
  tier:
    values['tier-dir'] === ''
      ? undefined
      : {
          dir: values['tier-dir'],
          limits: { diskBytesMax: values['tier-disk-max'] || Infinity, diskReserve: values['tier-disk-reserve'] },
        },
  folder: path.resolve(dir, RESTORING),
  logger: loggerOptionsOf(values),
  logins: knownLogins(values),
});

/** Returns the data of this cluster in the configured directory, whose successor is made in `successorDir`. */
export function formerData(
  values: ConfigValues,
  clusterId: string,
  successorDir: string,
): Pick<FormerNode, 'clusterId' | 'restore'> {
  const { dir, 'object-store': url, 'object-store-key-file': keyFile } = values;
  const store = { url: url || path.resolve(dir, 'objects'), keyFile, isOwn: url === '' };
  const order = { store, clusterId, survivor: path.resolve(dir), ...placeOf(values, successorDir) };
  return {
    clusterId,
    restore: (moment, choices) =>
      awaited(
        `cluster ${clusterId} is not restored from ${values['node-id']}`,
        restoreAside({ ...order, moment, choices }),
      ),
  };
}

async function restoreAside(order: RestoreOrder): Promise<BackupPoint> {
  await using worker = startThread('restore-thread', order);
  const outcome = await new Promise<BackupPoint | string>((resolve, reject) => {
    worker.once('message', resolve).once('error', reject);
    worker.once('exit', (code) => resolve(`its thread exited with code ${code}`));
  });
  if (typeof outcome === 'string') throw new OperationalError('SNAPSHOT', outcome);
  return outcome;
}
