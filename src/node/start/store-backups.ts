// Gives a node with an empty directory its object store (src/log/founding/start-options.ts).
import fs from 'node:fs';
import path from 'node:path';
import type { ClusterRecord, StoredCluster } from '../../base/cluster-record.ts';
import { errorText, OperationalError } from '../../base/errors.ts';
import type { BackupPoint } from '../../base/inquiry.ts';
import type { ObjectStore } from '../../base/interfaces/object-store.ts';
import { begun, type Job } from '../../base/job.ts';
import { RESTORING } from '../../log/disk/empty-dir.ts';
import type { Backups } from '../../log/founding/start-options.ts';
import type { ConfigValues } from '../../server/config/directives.ts';
import { labelOf } from '../cluster-layout.ts';
import { loggerOptionsOf } from '../consensus-start.ts';
import type { RestoreOrder } from '../restore-thread.ts';
import type { NodeStore } from '../store-options.ts';
import { startThread } from '../workers.ts';

/** Returns the job that waits for a promise. `doing` begins the text of its error. */
const awaited = <Result>(doing: string, promise: Promise<Result>): Job<Result> =>
  begun(
    (done) =>
      void promise.then(done, (thrown) => done(new OperationalError('SNAPSHOT', `${doing}: ${errorText(thrown)}`))),
  );

export class StoreBackups implements Backups {
  readonly location: string;
  readonly quietMs: number;
  readonly #values: ConfigValues;
  readonly #store: NodeStore;

  constructor(values: ConfigValues) {
    this.#values = values;
    this.#store = { url: values['object-store'], keyFile: values['object-store-key-file'], isOwn: false };
    this.location = values['object-store'];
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

  /** Loads the store's code only now: all nodes but one never need it. Records are not encrypted. */
  async #with<Result>(use: (store: ObjectStore) => Promise<Result>): Promise<Result> {
    const { url } = this.#store;
    const where = (await import('../../snapshots/stores/object-store-url.ts')).parseObjectStoreUrl(url);
    // Opening would create the folder, and a volume that is not mounted would pass for an empty store.
    if (where.kind === 'directory' && !fs.existsSync(where.path))
      throw new OperationalError('OBJECT_STORE_UNREACHABLE', `${url} does not exist; mount or create it`);
    const store = await (await import('../store-options.ts')).openNodeStore({ ...this.#store, keyFile: '' });
    try {
      return await use(store);
    } finally {
      store.close();
    }
  }

  restore(clusterId: string, index: number | undefined): Job<BackupPoint> {
    const values = this.#values;
    const folder = path.resolve(values.dir, RESTORING);
    const order = { store: this.#store, clusterId, index, folder, logger: loggerOptionsOf(values) };
    return awaited(`the backup of cluster ${clusterId} is not restored`, restoreAside(order));
  }
}

async function restoreAside(order: RestoreOrder): Promise<BackupPoint> {
  const worker = startThread('restore-thread', order);
  try {
    const outcome = await new Promise<BackupPoint | string>((resolve, reject) => {
      worker.once('message', resolve).once('error', reject);
      worker.once('exit', (code) => resolve(`its thread exited with code ${code}`));
    });
    if (typeof outcome === 'string') throw new OperationalError('SNAPSHOT', outcome);
    return outcome;
  } finally {
    await worker.terminate();
  }
}
