// Keeps a copy of the cluster's record in the data directory, from which the snapshotter writes it again if the object
// store has lost it.
//
// Format of `cluster-record.json`: that of cluster.json (../archive/cluster-records.ts). Any other content, such as the
// record of the cluster that had this directory before, counts as no copy.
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

  constructor(dir: string, clusterId: string, logger: Logger) {
    this.#file = path.join(dir, 'cluster-record.json');
    this.#clusterId = clusterId;
    this.#logger = logger;
  }

  read(): ClusterRecord | undefined {
    try {
      return recordFrom(fs.readFileSync(this.#file), this.#clusterId);
    } catch (thrown) {
      if ((thrown as NodeJS.ErrnoException).code !== 'ENOENT') this.#warn(thrown);
      return undefined;
    }
  }

  write(record: ClusterRecord): void {
    const [noted, text] = [this.read(), recordText(record)];
    if (noted !== undefined && recordText(noted) === text) return;
    try {
      replaceSynced(this.#file, `${this.#file}.new`, text);
    } catch (thrown) {
      this.#warn(thrown);
    }
  }

  #warn(thrown: unknown): void {
    this.#logger.warn({ reason: errorText(thrown) }, "the note of the cluster's record cannot be used");
  }
}
