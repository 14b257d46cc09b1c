// Builds hashes from RDB field by field: as a table with `isExact`, else in the form that the settings choose.
import type { ReplicatedSettings } from '../../base/replicated-settings.ts';
import type { Database } from '../../store/keyspace/database.ts';
import { FIELD_AND_VALUE_BYTES_MAX } from '../../store/keyspace/field-table.ts';
import type { ByteSpan, Handle } from '../../store/keyspace/types.ts';
import { PACKED_BYTES_MAX } from '../../store/keyspace/value-kinds.ts';
import { type ReadOptions, ValueError } from '../../store/keyspace/value-type.ts';
import { LISTPACK_ENTRY_EXTRA_BYTES_MAX } from '../../store/memory/listpack.ts';
import type { Hashes } from './hashes.ts';

export class HashBuilder {
  readonly #hashes: Hashes;
  readonly #settings: ReplicatedSettings;
  readonly #isExact: boolean;
  #db: Database | undefined;
  #handle: Handle = 0;

  constructor(hashes: Hashes, { settings, isExact }: ReadOptions) {
    this.#hashes = hashes;
    this.#settings = settings;
    this.#isExact = isExact;
  }

  /** Starts a hash. `count` 0: unknown. */
  begin(db: Database, key: ByteSpan, count: number): void {
    this.#db = db;
    this.#handle = this.#hashes.create(db, key.bytes, key.start, key.end, 0);
    if (this.#isExact || count > this.#settings['hash-max-listpack-entries'])
      this.#handle = this.#hashes.unpack(db, this.#handle);
  }

  add(field: ByteSpan, value: ByteSpan): void {
    const hashes = this.#hashes;
    const db = this.#db!;
    const fieldBytes = field.end - field.start;
    const valueBytes = value.end - value.start;
    if (fieldBytes + valueBytes > FIELD_AND_VALUE_BYTES_MAX) {
      throw new ValueError(
        `a field and value of ${fieldBytes + valueBytes} bytes; ${FIELD_AND_VALUE_BYTES_MAX} are the most`,
      );
    }
    if (hashes.isPacked(this.#handle)) {
      const total = hashes.packedBytes(this.#handle) + fieldBytes + valueBytes + 2 * LISTPACK_ENTRY_EXTRA_BYTES_MAX;
      const fits =
        Math.max(fieldBytes, valueBytes) <= this.#settings['hash-max-listpack-value'] && total <= PACKED_BYTES_MAX;
      if (!fits) this.#handle = hashes.unpack(db, this.#handle);
    }
    const entriesMax = this.#settings['hash-max-listpack-entries'];
    this.#handle = hashes.set(
      db,
      this.#handle,
      field.bytes,
      field.start,
      field.end,
      value.bytes,
      value.start,
      value.end,
      entriesMax,
    );
    if (!hashes.changed) throw new ValueError('a hash that has a field twice');
  }

  addDated(field: ByteSpan, value: ByteSpan, deadlineMs: number): void {
    this.add(field, value);
    this.#handle = this.#hashes.unpack(this.#db!, this.#handle);
    this.#hashes.setDeadline(this.#handle, field.bytes, field.start, field.end, deadlineMs);
  }

  end(): Handle {
    const db = this.#db!;
    this.#hashes.end(db, this.#handle);
    // `end` may have moved the record. A new key is the last in the order.
    return db.at(db.size - 1);
  }
}
