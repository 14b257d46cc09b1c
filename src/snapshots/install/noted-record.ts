// Keeps a copy of the cluster's record in the data directory, from which the snapshotter writes it again if the object
// store has lost it.
//
// Format of `cluster-record.json`: that of cluster.json (../archive/cluster-records.ts), with the store's location
// in the field `store`. Any other content, such as the record of the cluster that had this directory before, or one from
// another store, counts as no copy.
import fs from 'node:fs';
import path from 'node:path';
import type { ClusterRecord } from '../../base/cluster-record.ts';
import { errorText } from '../../base/errors.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import { replaceSynced } from '../../platform/fsync.ts';
import { recordFrom, recordText } from '../archive/cluster-records.ts';

export class NotedRecord {
  readonly #file: string;
  readonly #clusterId: string;
  readonly #logger: Logger;
  /** Location of the object store. */
  readonly #store: string;

  constructor(dir: string, clusterId: string, logger: Logger, store: string) {
    this.#file = path.join(dir, 'cluster-record.json');
    this.#clusterId = clusterId;
    this.#logger = logger;
    this.#store = store;
  }

  read(): ClusterRecord | undefined {
    try {
      const bytes = fs.readFileSync(this.#file);
      const record = recordFrom(bytes, this.#clusterId);
      return record && (JSON.parse(String(bytes)) as { store?: unknown }).store === this.#store ? record : undefined;
    } catch (thrown) {
      if ((thrown as NodeJS.ErrnoException).code !== 'ENOENT') this.#warn(thrown);
      return undefined;
    }
  }

  write(record: ClusterRecord): void {
    const noted = this.read();
    if (noted !== undefined && recordText(noted) === recordText(record)) return;
    const note = { ...record, store: this.#store };
    try {
      replaceSynced(this.#file, `${this.#file}.new`, recordText(note));
    } catch (thrown) {
      this.#warn(thrown);
    }
  }

  #warn(thrown: unknown): void {
    this.#logger.warn({ reason: errorText(thrown) }, "the note of the cluster's record cannot be used");
  }
}
