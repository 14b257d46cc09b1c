import { StringSpan } from '../../base/string-span.ts';
import type { Database } from '../../store/keyspace/database.ts';
import { ValueType, type ByteSpan } from '../../store/keyspace/types.ts';
import type { ValueTypeDefinition, ValueInput, ValueLoader } from '../../store/keyspace/value-type.ts';
import { RdbType } from '../../store/rdb/format.ts';
import { Strings } from './strings.ts';

/** Loads strings from RDB. Most keys are strings, so they are created many at a time. */
class StringLoader implements ValueLoader {
  readonly #value = new StringSpan();

  take(input: ValueInput): void {
    input.string(this.#value);
  }

  load(db: Database, key: ByteSpan, expiryMs: number, isDigestedElsewhere: boolean): void {
    const { bytes, start, end } = this.#value;
    db.loadString(key.bytes, key.start, key.end, bytes, start, end, expiryMs, isDigestedElsewhere);
  }
}

export const stringType: ValueTypeDefinition<Strings> = {
  type: ValueType.string,
  name: 'string',
  rdbTypes: [RdbType.string],
  footprint: { stringBytes: 0, numberBytes: 0, bytesPerByte: 1 },
  open: (internals) => new Strings(internals),
  reader: () => new StringLoader(),
};
