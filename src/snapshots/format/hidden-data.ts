// Stores the hidden databases (src/store/keyspace/hidden.ts) in a snapshot's RDB file, where no other reader takes them
// for keys.
//
// Layout: if any hidden database has keys, AUX fields named `holdfast-hidden` follow the last visible key. Their values,
// joined, are another RDB file with the hidden databases under their own numbers. Redis and Valkey skip such fields.
import { KiB } from '../../base/limits.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { RdbReader } from '../../store/rdb/reader.ts';
import type { RdbReadOptions } from '../../store/rdb/report.ts';
import { type KeySource, RdbWriter } from '../../store/rdb/writer.ts';

const HIDDEN_FIELD = 'holdfast-hidden';
/** Fields have one length, so that the snapshot's bytes do not depend on how the writer cut its chunks. */
const FIELD_BYTES = 64 * KiB;

export function* hiddenFields(keys: KeySource): Generator<readonly [string, Uint8Array], void, void> {
  if (keys.databases.length === 0) return;
  let rest: Uint8Array = new Uint8Array(0);
  for (const chunk of new RdbWriter(keys, { aux: [], chunkBytes: FIELD_BYTES }).chunks()) {
    rest = Buffer.concat([rest, chunk]);
    for (; rest.length > FIELD_BYTES; rest = rest.subarray(FIELD_BYTES))
      yield [HIDDEN_FIELD, rest.subarray(0, FIELD_BYTES)];
  }
  yield [HIDDEN_FIELD, rest];
}

export class HiddenReader {
  readonly name = HIDDEN_FIELD;
  readonly #keyspace: Keyspace;
  readonly #batches: RdbReadOptions['batches'];
  #reader: RdbReader | undefined;

  constructor(keyspace: Keyspace, batches: RdbReadOptions['batches']) {
    this.#keyspace = keyspace;
    this.#batches = batches;
  }

  take(chunk: Uint8Array): void {
    const keyspace = this.#keyspace;
    this.#reader ??= new RdbReader(keyspace, { databases: keyspace.allDatabases, batches: this.#batches });
    this.#reader.feed(chunk);
  }

  get waitingBytes(): number {
    return this.#reader?.waitingBytes ?? 0;
  }

  /** Throws if the fields are no whole file. */
  end(): void {
    this.#reader?.end();
  }
}
