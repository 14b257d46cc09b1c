// Reads hashes from RDB. A listpack exactly as Holdfast would write it is taken over; other packed forms are rebuilt.
import { copyBytes } from '../../base/bytes.ts';
import { StringSpan } from '../../base/string-span.ts';
import type { Database } from '../../store/keyspace/database.ts';
import { type ByteSpan, Encoding, type Handle, ValueType } from '../../store/keyspace/types.ts';
import { PACKED_BYTES_MAX } from '../../store/keyspace/value-kinds.ts';
import { type ReadOptions, ValueError, type ValueInput, type ValueReader } from '../../store/keyspace/value-type.ts';
import { type PackedForm, PackedPairs } from '../../store/memory/packed-pairs.ts';
import { HashBuilder } from './builder.ts';
import { DatedHashReader, isDated } from './dated.ts';
import { type Hashes, RdbHash } from './hashes.ts';
import { TEMPLATE_TYPES, TemplateHashReader } from './templates.ts';

const PACKED_FORMS: Readonly<Record<number, PackedForm>> = {
  [RdbHash.zipmap]: 'zipmap',
  [RdbHash.ziplist]: 'ziplist',
  [RdbHash.listpack]: 'listpack',
};
const NOT_BEGUN = -1;

export class HashReader implements ValueReader {
  readonly #plain: PlainHashReader;
  readonly #dated: DatedHashReader;
  readonly #compact: TemplateHashReader;
  #reader: ValueReader;

  constructor(hashes: Hashes, options: ReadOptions) {
    const builder = new HashBuilder(hashes, options);
    this.#plain = new PlainHashReader(builder, options);
    this.#dated = new DatedHashReader(builder, options);
    this.#compact = new TemplateHashReader(hashes, options);
    this.#reader = this.#plain;
  }

  begin(db: Database, key: ByteSpan, rdbType: number): void {
    this.#reader = isDated(rdbType) ? this.#dated : TEMPLATE_TYPES.includes(rdbType) ? this.#compact : this.#plain;
    this.#reader.begin(db, key, rdbType);
  }

  read(input: ValueInput): boolean {
    return this.#reader.read(input);
  }

  end(): Handle {
    return this.#reader.end();
  }
}

class PlainHashReader implements ValueReader {
  readonly #builder: HashBuilder;
  readonly #entriesPackedMax: number;
  readonly #pairs = new PackedPairs();
  readonly #field = new StringSpan();
  readonly #value = new StringSpan();
  #db: Database | undefined;
  #key: ByteSpan = this.#field;
  #type = 0;
  #left = NOT_BEGUN;
  /** Key that was taken over whole; 0 if it has no fields. */
  #whole: Handle = 0;
  #isBuilt = false;

  constructor(builder: HashBuilder, { settings, isExact }: ReadOptions) {
    this.#builder = builder;
    this.#entriesPackedMax = isExact ? Infinity : settings['hash-max-listpack-entries'];
  }

  begin(db: Database, key: ByteSpan, rdbType: number): void {
    this.#db = db;
    this.#key = key;
    this.#type = rdbType;
    this.#left = NOT_BEGUN;
    this.#whole = 0;
    this.#isBuilt = false;
  }

  read(input: ValueInput): boolean {
    const form = PACKED_FORMS[this.#type];
    if (form !== undefined) {
      if (form === 'listpack') input.listpack(this.#value);
      else input.string(this.#value);
      this.#readPacked(form, this.#value);
      return true;
    }
    if (this.#left === NOT_BEGUN) {
      this.#left = input.length();
      if (this.#left > 0) this.#beginFields(this.#left);
    } else {
      input.string(this.#field);
      input.string(this.#value);
      this.#builder.add(this.#field, this.#value);
      this.#left--;
    }
    return this.#left === 0;
  }

  end(): Handle {
    return this.#isBuilt ? this.#builder.end() : this.#whole;
  }

  #beginFields(count: number): void {
    this.#builder.begin(this.#db!, this.#key, count);
    this.#isBuilt = true;
  }

  #readPacked(form: PackedForm, { bytes, start, end }: ByteSpan): void {
    const pairs = this.#pairs;
    const error = pairs.open(form, bytes, start, end);
    if (error !== undefined) throw new ValueError(`a hash in ${error}`);
    if (pairs.count === 0) return;
    if (pairs.count <= this.#entriesPackedMax && end - start <= PACKED_BYTES_MAX && pairs.isCanonical) {
      if (pairs.hasDuplicates) throw new ValueError('a hash that has a field twice');
      const key = this.#key;
      this.#whole = this.#db!.createPacked(
        key.bytes,
        key.start,
        key.end,
        ValueType.hash,
        Encoding.listpack,
        bytes,
        start,
        end,
      );
      return;
    }
    this.#beginFields(pairs.count);
    let field: ByteSpan | undefined;
    pairs.forEach((entry, from, to) => {
      if (field === undefined) {
        field = { bytes: copyBytes(entry, from, to), start: 0, end: to - from };
        return;
      }
      this.#builder.add(field, { bytes: entry, start: from, end: to });
      field = undefined;
    });
  }
}
