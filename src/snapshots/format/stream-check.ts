// Loads a snapshot's RDB file while it passes, before its sidecar is known. Keys are dropped in batches, and only their
// digests are kept. SnapshotRestore.endStreamed then compares those with the sidecar.
//
// What must hold: the result is used only for a snapshot that `canBeStreamed`.
import type { MachineDefinition } from '../../engine/machine/definition.ts';
import type { MachineState } from '../../engine/machine/machine.ts';
import { Lanes } from '../../store/keyspace/digest.ts';
import { Keyspace } from '../../store/keyspace/keyspace.ts';
import { RdbReader } from '../../store/rdb/reader.ts';
import type { RdbReport } from '../../store/rdb/report.ts';
import { HiddenReader } from './hidden-data.ts';
import type { Sidecar } from './sidecar.ts';

/** Facts of a cluster's keyspace that never change. */
export type KeyspaceShape = Pick<MachineState, 'databases' | 'hashKey'>;

export interface StreamedFile {
  readonly report: RdbReport;
  /** Number of keys and sum of their digests, for each database, hidden ones included. */
  readonly databases: ReadonlyArray<{ readonly keys: number; readonly low: number; readonly high: number }>;
}

/** Returns false if the sidecar has encodings or flags of keys: they are in the digest, and come after the keys. */
export const canBeStreamed = ({ enlarged, items }: Sidecar): boolean => enlarged.length === 0 && items.length === 0;

export class StreamCheck {
  readonly #keyspace: Keyspace;
  readonly #hidden: HiddenReader;
  readonly #reader: RdbReader;

  constructor({ types }: MachineDefinition, { databases, hashKey }: KeyspaceShape, batchBytes: number) {
    const keyspace = new Keyspace({ databases, hashKey, types });
    const batches = { bytes: batchBytes, take: () => keyspace.forgetBatch() };
    this.#keyspace = keyspace;
    this.#hidden = new HiddenReader(keyspace, batches);
    this.#reader = new RdbReader(keyspace, { lastFields: this.#hidden, batches });
  }

  /** Memory of the keys that are loaded. */
  get usedBytes(): number {
    return this.#keyspace.usedBytes;
  }

  /** Bytes of a value that is loaded, by a copy, only once it is whole. */
  get waitingBytes(): number {
    return this.#reader.waitingBytes + this.#hidden.waitingBytes;
  }

  feed(chunk: Uint8Array): void {
    this.#reader.feed(chunk);
  }

  /** Throws if the file is not whole. */
  end(): StreamedFile {
    const report = this.#reader.end();
    this.#hidden.end();
    const databases = this.#keyspace.allDatabases.map((database) => {
      const lanes = new Lanes();
      database.digestTo(lanes);
      return { keys: database.size + database.forgottenKeys, low: lanes.low, high: lanes.high };
    });
    return { report, databases };
  }

  /** Gives the memory back, whether or not `end` was reached. */
  close(): void {
    this.#keyspace.abandon();
  }
}
