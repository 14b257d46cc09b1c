// Stores the hidden databases (src/store/keyspace/hidden.ts) in a snapshot's RDB file, where no other reader takes them
// for keys.
//
// Layout: if any hidden database has keys, AUX fields named `holdfast-hidden` follow the last visible key. Their values,
// joined, are another RDB file with the hidden databases under their own numbers. Redis and Valkey skip such fields.
import type { Keyspace } from '../store/keyspace/keyspace.ts';
import { RdbReader } from '../store/rdb/reader.ts';
import { RdbWriter, type RdbWriteOptions } from '../store/rdb/writer.ts';

const HIDDEN_FIELD = 'holdfast-hidden';

export function* hiddenFields(
  keyspace: Keyspace,
  onKey: NonNullable<RdbWriteOptions['onKey']>,
): Generator<readonly [string, Uint8Array], void, void> {
  if (keyspace.hidden.isEmpty) return;
  const writer = new RdbWriter(keyspace, { aux: [], onKey, databases: keyspace.hidden.databases });
  for (const chunk of writer.chunks()) yield [HIDDEN_FIELD, chunk];
}

export class HiddenReader {
  readonly name = HIDDEN_FIELD;
  readonly #keyspace: Keyspace;
  #reader: RdbReader | undefined;

  constructor(keyspace: Keyspace) {
    this.#keyspace = keyspace;
  }

  take(chunk: Uint8Array): void {
    const keyspace = this.#keyspace;
    this.#reader ??= new RdbReader(keyspace, { databases: keyspace.allDatabases });
    this.#reader.feed(chunk);
  }

  /** Throws if the fields are no whole file. */
  end(): void {
    this.#reader?.end();
  }
}
