// Reads sets from RDB: intsets whole, others member by member.
import { copyBytes } from '../../base/bytes.ts';
import { StringSpan } from '../../base/string-span.ts';
import type { Database } from '../../store/keyspace/database.ts';
import { FIELD_AND_VALUE_BYTES_MAX } from '../../store/keyspace/field-table.ts';
import { type ByteSpan, Encoding, type Handle, ValueType } from '../../store/keyspace/types.ts';
import { PACKED_BYTES_MAX } from '../../store/keyspace/value-kinds.ts';
import { type ReadOptions, ValueError, type ValueInput, type ValueReader } from '../../store/keyspace/value-type.ts';
import { Int64, INTEGER_TEXT_BYTES_MAX } from '../../store/memory/integer.ts';
import { Intset, isIntset } from '../../store/memory/intset.ts';
import { isListpack, Listpack } from '../../store/memory/listpack.ts';
import { RdbSet, type Sets, type SetSettings, SNAPSHOT_SETTINGS } from './sets.ts';

const NOT_BEGUN = -1;

export class SetReader implements ValueReader {
  readonly #sets: Sets;
  readonly #settings: SetSettings;
  readonly #isExact: boolean;
  readonly #span = new StringSpan();
  readonly #ints = new Intset();
  readonly #list = new Listpack();
  readonly #text = new Uint8Array(INTEGER_TEXT_BYTES_MAX + 4);
  #db: Database | undefined;
  #key: Uint8Array = this.#text;
  #type = 0;
  #left = NOT_BEGUN;
  /** Set being built, or taken over whole. */
  #handle: Handle = 0;
  #whole: Handle = 0;

  constructor(sets: Sets, { isExact, settings }: ReadOptions) {
    this.#sets = sets;
    this.#isExact = isExact;
    this.#settings = isExact ? SNAPSHOT_SETTINGS : settings;
  }

  begin(db: Database, key: ByteSpan, rdbType: number): void {
    this.#db = db;
    this.#key = copyBytes(key.bytes, key.start, key.end);
    this.#type = rdbType;
    this.#left = NOT_BEGUN;
    this.#handle = 0;
    this.#whole = 0;
  }

  read(input: ValueInput): boolean {
    const span = this.#span;
    if (this.#type === RdbSet.intset) {
      input.string(span);
      this.#readInts(span);
      return true;
    }
    if (this.#type === RdbSet.listpack) {
      input.listpack(span);
      this.#readListpack(span);
      return true;
    }
    if (this.#left === NOT_BEGUN) this.#left = input.length();
    else {
      input.string(span);
      this.#add(span.bytes, span.start, span.end);
      this.#left--;
    }
    return this.#left === 0;
  }

  end(): Handle {
    const db = this.#db!;
    if (this.#handle === 0) return this.#whole;
    this.#sets.end(db, this.#handle);
    // `end` may have moved the record. A new key is the last in the order.
    return db.at(db.size - 1);
  }

  #readInts({ bytes, start, end }: ByteSpan): void {
    const [value, other] = [new Int64(), new Int64()];
    if (!isIntset(bytes, start, end, value, other) || end - start > PACKED_BYTES_MAX)
      throw new ValueError('a set in a damaged intset');
    const ints = this.#ints;
    ints.open(bytes, start);
    if (this.#isExact && ints.count > 0) {
      // Keep the bytes: an intset stays as wide as its widest number ever was.
      const key = this.#key;
      this.#whole = this.#db!.createPacked(key, 0, key.length, ValueType.set, Encoding.intset, bytes, start, end);
      return;
    }
    for (let position = 0; position < ints.count; position++) {
      ints.read(position, value);
      this.#add(this.#text, value.format(this.#text, this.#text.length), this.#text.length);
    }
  }

  #readListpack({ bytes, start, end }: ByteSpan): void {
    if (!isListpack(bytes, start, end)) throw new ValueError('a set in a damaged listpack');
    const list = this.#list;
    list.open(bytes, start, end - start);
    for (let p = list.first(); p !== 0; p = list.next(p)) {
      list.read(p);
      this.#add(list.valueBytes, list.valueStart, list.valueEnd);
    }
  }

  #add(member: Uint8Array, start: number, end: number): void {
    const sets = this.#sets;
    const db = this.#db!;
    const key = this.#key;
    if (end - start > FIELD_AND_VALUE_BYTES_MAX)
      throw new ValueError(`a member of ${end - start} bytes; ${FIELD_AND_VALUE_BYTES_MAX} are the most`);
    if (this.#handle === 0) {
      // A set written member by member was no intset, so an exact copy must not start as one.
      this.#handle = this.#isExact
        ? sets.createListpack(db, key, 0, key.length, end - start)
        : sets.create(db, key, 0, key.length, member, start, end);
    }
    this.#handle = sets.add(db, this.#handle, member, start, end, this.#settings);
    if (!sets.changed) throw new ValueError('a set that has a member twice');
  }
}
