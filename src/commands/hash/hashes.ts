// Reads and changes hashes by their key's handle. Results of `find`, `set`, `remove` and the walk are valid until the
// next call that changes a key.
//
// Packed form: a listpack of field, value, field, value… in order of insertion. Table form:
// store/keyspace/field-table.ts. The order is replicated in both. As in Redis, a hash with more than `entriesMax`
// fields, or a field or value above a limit, leaves the packed form for good (`unpack`).
import { unreachable } from '../../base/assert.ts';
import { copyBytes } from '../../base/bytes.ts';
import type { Database } from '../../store/keyspace/database.ts';
import type { FieldTable } from '../../store/keyspace/field-table.ts';
import type { KeyspaceContext } from '../../store/keyspace/keyspace-context.ts';
import { PackedValue } from '../../store/keyspace/packed.ts';
import { type ByteSpan, Encoding, encodingName, type Handle, ValueType } from '../../store/keyspace/types.ts';
import type { ExpiryListener, RdbForm, TypeValues, ValueDigest, ValueOutput } from '../../store/keyspace/value-type.ts';
import { hasAmbiguousEntry } from '../../store/memory/ambiguous-entries.ts';
import { Listpack, LISTPACK_EMPTY_BYTES, writeEmptyListpack } from '../../store/memory/listpack.ts';

/** RDB types; `dated`, since Redis 7.4, has field deadlines. */
export const RdbHash = { elements: 4, zipmap: 9, ziplist: 13, listpack: 16, dated: 24 } as const;
const TWO_32 = 0x1_0000_0000;

export class Hashes implements TypeValues {
  /** The last `set` added a field, or the last `remove` removed one. */
  changed = false;
  readonly partsOfElement = 2;
  readonly addedBy = 'HSET';
  readonly #internals: KeyspaceContext;
  readonly #fields: FieldTable;
  readonly #packed: PackedValue;
  /** Second reader of the listpack, since reading one integer overwrites another's text. */
  readonly #values = new Listpack();
  readonly #span: ByteSpan = { bytes: new Uint8Array(0), start: 0, end: 0 };
  readonly #valueSpan: ByteSpan = { bytes: new Uint8Array(0), start: 0, end: 0 };
  // Position of the walk. Packed: place in the listpack. Table: record and place in the order.
  #walked: Handle = 0;
  #isPacked = false;
  #at = 0;
  #order = -1;
  /** Record found by the last `find`; 0 in a packed hash, which has no deadlines. */
  #found: Handle = 0;

  constructor(internals: KeyspaceContext) {
    this.#internals = internals;
    this.#fields = internals.fields;
    this.#packed = new PackedValue(internals);
    internals.records.kinds.register(ValueType.hash, Encoding.hashtable, this.#fields);
  }

  encodingName(h: Handle): string {
    return encodingName(this.#internals.records.encoding(h));
  }

  *elements(h: Handle, from = 0): Generator<ByteSpan, void, void> {
    for (this.walk(h, from); this.next();) {
      yield this.field();
      yield this.value();
    }
  }

  digest(h: Handle, digest: ValueDigest): void {
    for (this.walk(h); this.next();) {
      const value = this.#valueApart();
      const { bytes, start, end } = this.field();
      digest.addPair(bytes, start, end, value.bytes, value.start, value.end, this.deadline() !== 0);
    }
  }

  rdbType(h: Handle, form: RdbForm = 'stored'): number {
    if (!this.isPacked(h)) return this.hasDeadlines(h) ? RdbHash.dated : RdbHash.elements;
    return form !== 'stored' && hasAmbiguousEntry(this.#packed.open(h)) ? RdbHash.elements : RdbHash.listpack;
  }

  write(h: Handle, at: number, output: ValueOutput, form?: RdbForm): number {
    if (this.rdbType(h, form) === RdbHash.listpack) {
      const { bytes, start, totalBytes } = this.#packed.open(h);
      return output.stringFrom(at, bytes, start, start + totalBytes);
    }
    const earliestMs = this.earliestMs(h);
    if (at === 0) {
      if (earliestMs !== 0) output.uint64(earliestMs);
      output.length(this.count(h));
    }
    let position = at;
    for (this.walk(h, at); this.next();) {
      if (earliestMs !== 0) {
        const deadlineMs = this.deadline();
        const after = deadlineMs === 0 ? 0 : deadlineMs - earliestMs + 1;
        output.wideLength(Math.floor(after / TWO_32), after >>> 0);
      }
      const field = this.field();
      output.string(field.bytes, field.start, field.end);
      const value = this.value();
      output.string(value.bytes, value.start, value.end);
      position++;
      if (output.isFull) return position;
    }
    return 0;
  }

  isEnlarged(): boolean {
    return false;
  }

  enlarge(): void {
    unreachable(undefined, 'a reader keeps both forms of a hash');
  }

  adopt(db: Database, key: ByteSpan, from: Hashes, h: Handle): void {
    let to = this.create(db, key.bytes, key.start, key.end, 0);
    // The source already has the form that the settings ask for: use the same.
    if (!from.isPacked(h)) to = this.unpack(db, to);
    for (from.walk(h); from.next();) {
      const span = from.field();
      const field = copyBytes(span.bytes, span.start, span.end);
      const { bytes, start, end } = from.value();
      to = this.set(db, to, field, 0, field.length, bytes, start, end, Infinity);
      const deadlineMs = from.deadline();
      if (deadlineMs !== 0) this.setDeadline(to, field, 0, field.length, deadlineMs);
    }
    this.end(db, to);
  }

  count(h: Handle): number {
    return this.isPacked(h) ? this.#packed.open(h).count / 2 : this.#internals.records.rootCount(h);
  }

  isPacked(h: Handle): boolean {
    return this.#internals.records.encoding(h) === Encoding.listpack;
  }

  /** Counts fields that have not expired. */
  countAt(h: Handle, nowMs: number): number {
    const { records } = this.#internals;
    return this.isPacked(h) ? this.count(h) : this.#fields.countAt(records.rootWords(h), records.rootAt(h), nowMs);
  }

  /** Finds a value, even of an expired field. Reuses one object. */
  find(h: Handle, field: Uint8Array, start: number, end: number): ByteSpan | undefined {
    const span = this.#span;
    this.#found = 0;
    if (this.isPacked(h)) {
      const list = this.#packed.open(h);
      const p = list.find(list.first(), field, start, end, 1);
      if (p === 0) return undefined;
      return this.#text(list, list.next(p));
    }
    const { records } = this.#internals;
    const record = this.#fields.find(records.rootWords(h), records.rootAt(h), field, start, end);
    if (record === 0) return undefined;
    this.#found = record;
    this.#fields.valueSpan(record, span);
    return span;
  }

  /** Returns 0 for none. */
  foundDeadline(): number {
    return this.#found === 0 ? 0 : this.#fields.deadline(this.#found);
  }

  // Walk over the fields in order.

  /** Starts before the field at `position`. */
  walk(h: Handle, position = 0): void {
    this.#walked = h;
    this.#isPacked = this.isPacked(h);
    this.#order = position - 1;
    if (this.#isPacked) this.#at = position === 0 ? 0 : this.#packed.open(h).seek(position * 2 - 2);
  }

  /** Visits positions in the order of the table, like `LinearHashTable.scan`. Not for packed hashes. */
  scan(h: Handle, from: number, count: number, visit?: (position: number) => void): number {
    const { records } = this.#internals;
    return this.#fields.scan(records.rootWords(h), records.rootAt(h), from, count, visit);
  }

  /** Returns false at the end. */
  next(): boolean {
    const first = this.#order++ < 0;
    if (this.#isPacked) {
      const list = this.#packed.open(this.#walked);
      this.#at = first ? list.first() : list.next(list.next(this.#at));
      return this.#at !== 0;
    }
    const { records } = this.#internals;
    if (this.#order >= records.rootCount(this.#walked)) return false;
    this.#at = this.#fields.at(records.rootWords(this.#walked), records.rootAt(this.#walked), this.#order);
    return true;
  }

  /** Returns the current field, in the object that `value` reuses. */
  field(): ByteSpan {
    if (this.#isPacked) return this.#text(this.#packed.list, this.#at);
    this.#fields.fieldSpan(this.#at, this.#span);
    return this.#span;
  }

  /** Returns 0 for none. */
  deadline(): number {
    return this.#isPacked ? 0 : this.#fields.deadline(this.#at);
  }

  value(): ByteSpan {
    if (this.#isPacked) return this.#text(this.#packed.list, this.#packed.list.next(this.#at));
    this.#fields.valueSpan(this.#at, this.#span);
    return this.#span;
  }

  /** Returns the value in an object of its own, for use beside the field. */
  #valueApart(): ByteSpan {
    const span = this.#valueSpan;
    if (!this.#isPacked) {
      this.#fields.valueSpan(this.#at, span);
      return span;
    }
    const { list } = this.#packed;
    const values = this.#values;
    values.open(list.bytes, list.start, list.room);
    values.read(list.next(this.#at));
    span.bytes = values.valueBytes;
    span.start = values.valueStart;
    span.end = values.valueEnd;
    return span;
  }

  // Changes. Each returns the key's handle, which may be new. Start with `create` or `begin`, finish with `end`.

  /** Creates a missing key with an empty packed hash and room for `roomBytes` of entries. */
  create(db: Database, key: Uint8Array, start: number, end: number, roomBytes: number): Handle {
    const room = LISTPACK_EMPTY_BYTES + roomBytes;
    const h = db.create(key, start, end, ValueType.hash, Encoding.listpack, LISTPACK_EMPTY_BYTES, room);
    const { records } = this.#internals;
    records.locate(h);
    writeEmptyListpack(records.valueBytes, records.valueAt);
    return h;
  }

  /** Creates a missing key with an empty table. */
  createTable(db: Database, key: Uint8Array, start: number, end: number): Handle {
    return db.create(key, start, end, ValueType.hash, Encoding.hashtable, 0, 0);
  }

  begin(db: Database, h: Handle): Handle {
    db.beginChange(h);
    return h;
  }

  /** Deletes the key if no fields are left. */
  end(db: Database, h: Handle): void {
    const isPacked = this.isPacked(h);
    if (isPacked) this.#packed.open(h);
    const next = isPacked ? this.#packed.close(db, h) : h;
    db.endChange(next);
    if (this.count(next) === 0) db.remove(next);
  }

  /** Returns the size in a listpack. */
  entryBytes(source: Uint8Array, start: number, end: number): number {
    return this.#packed.list.entryBytes(source, start, end);
  }

  packedBytes(h: Handle): number {
    return this.#packed.open(h).totalBytes;
  }

  /** Converts to the table form. */
  unpack(db: Database, h: Handle): Handle {
    if (!this.isPacked(h)) return h;
    return db.convert(h, Encoding.hashtable, this.#fill);
  }

  set(
    db: Database,
    h: Handle,
    field: Uint8Array,
    fStart: number,
    fEnd: number,
    value: Uint8Array,
    vStart: number,
    vEnd: number,
    entriesMax: number,
  ): Handle {
    if (!this.isPacked(h)) {
      const { records } = this.#internals;
      this.changed = this.#fields.set(
        records.rootWords(h),
        records.rootAt(h),
        field,
        fStart,
        fEnd,
        value,
        vStart,
        vEnd,
      );
      return h;
    }
    const packed = this.#packed;
    const list = packed.open(h);
    const p = list.find(list.first(), field, fStart, fEnd, 1);
    this.changed = p === 0;
    if (p !== 0) return packed.replace(db, h, list.next(p), value, vStart, vEnd);
    const next = packed.reserve(db, h, list.entryBytes(field, fStart, fEnd) + list.entryBytes(value, vStart, vEnd));
    list.append(field, fStart, fEnd);
    list.append(value, vStart, vEnd);
    return list.count / 2 > entriesMax ? this.unpack(db, next) : next;
  }

  remove(h: Handle, field: Uint8Array, start: number, end: number): void {
    if (this.isPacked(h)) {
      const list = this.#packed.open(h);
      const p = list.find(list.first(), field, start, end, 1);
      this.changed = p !== 0;
      if (p !== 0) this.#packed.remove(p, 2);
      return;
    }
    const { records } = this.#internals;
    const words = records.rootWords(h);
    const root = records.rootAt(h);
    const record = this.#fields.find(words, root, field, start, end);
    this.changed = record !== 0;
    if (record !== 0) this.#fields.remove(words, root, record);
  }

  /** Sets (0: removes) the deadline of an existing field. Not for packed hashes. */
  setDeadline(h: Handle, field: Uint8Array, start: number, end: number, deadlineMs: number): void {
    const { records } = this.#internals;
    const [words, root] = [records.rootWords(h), records.rootAt(h)];
    this.#fields.setDeadline(words, root, this.#fields.find(words, root, field, start, end), deadlineMs);
  }

  hasDeadlines(h: Handle): boolean {
    return this.earliestMs(h) !== 0;
  }

  /** Returns 0 if no field has a deadline. */
  earliestMs(h: Handle): number {
    if (this.isPacked(h)) return 0;
    const { records } = this.#internals;
    const first = this.#fields.firstToRunOut(records.rootWords(h), records.rootAt(h));
    return first === 0 ? 0 : this.#fields.deadline(first);
  }

  /** HSET can't carry deadlines. */
  isSentWhole(h: Handle): boolean {
    return this.hasDeadlines(h);
  }

  /** Deletes up to `max` expired fields, and the key with the last one. Returns how many. */
  dropRunOut(db: Database, h: Handle, nowMs: number, max: number, listener?: ExpiryListener): number {
    if (!this.#internals.records.hasRunOut(h, nowMs)) return 0;
    const { records } = this.#internals;
    const [words, root] = [records.rootWords(h), records.rootAt(h)];
    let dropped = 0;
    db.beginChange(h);
    for (; dropped < max && this.#fields.hasRunOut(words, root, nowMs); dropped++) {
      const record = this.#fields.firstToRunOut(words, root);
      this.#fields.fieldSpan(record, this.#span);
      listener?.field(this.#span);
      this.#fields.remove(words, root, record);
    }
    this.end(db, h);
    return dropped;
  }

  readonly #fill = (h: Handle, next: Handle): void => {
    const { records } = this.#internals;
    const words = records.rootWords(next);
    const root = records.rootAt(next);
    const list = this.#packed.open(h);
    const values = this.#values;
    values.open(list.bytes, list.start, list.room);
    for (let p = list.first(); p !== 0;) {
      const v = list.next(p);
      list.read(p);
      values.read(v);
      this.#fields.set(
        words,
        root,
        list.valueBytes,
        list.valueStart,
        list.valueEnd,
        values.valueBytes,
        values.valueStart,
        values.valueEnd,
      );
      p = list.next(v);
    }
  };

  #text(list: Listpack, p: number): ByteSpan {
    list.read(p);
    const span = this.#span;
    span.bytes = list.valueBytes;
    span.start = list.valueStart;
    span.end = list.valueEnd;
    return span;
  }
}
