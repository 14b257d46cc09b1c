// Reads and changes sets by their key's handle. Results of `add`, `remove` and the walk are valid until the next call
// that changes a key.
//
// A set changes its form only downwards in this list:
// - intset: ascending integers, up to set-max-intset-entries;
// - listpack: up to set-max-listpack-entries members of set-max-listpack-value bytes, in order of insertion;
// - hashtable: the table form of a hash (store/keyspace/field-table.ts) without values.
//
// The order of members is replicated. Redis 7.0 has no listpack for sets, so `encodingName` and RDB call it a table.
import { hasRedis8Forms, type ReplicatedSettings } from '../../base/replicated-settings.ts';
import type { Database } from '../../store/keyspace/database.ts';
import type { FieldTable } from '../../store/keyspace/field-table.ts';
import type { KeyspaceContext } from '../../store/keyspace/keyspace-context.ts';
import { PackedValue } from '../../store/keyspace/packed.ts';
import { type ByteSpan, Encoding, encodingName, type Handle, ValueType } from '../../store/keyspace/types.ts';
import { PACKED_BYTES_MAX } from '../../store/keyspace/value-kinds.ts';
import type { TypeValues, ValueDigest, ValueOutput } from '../../store/keyspace/value-type.ts';
import { Int64, INTEGER_TEXT_BYTES_MAX } from '../../store/memory/integer.ts';
import { Intset, INTSET_EMPTY_BYTES, writeEmptyIntset } from '../../store/memory/intset.ts';
import {
  LISTPACK_EMPTY_BYTES,
  LISTPACK_ENTRY_EXTRA_BYTES_MAX,
  writeEmptyListpack,
} from '../../store/memory/listpack.ts';
import { SetDraft } from './set-draft.ts';

/** RDB types. */
export const RdbSet = { elements: 2, intset: 11, listpack: 20 } as const;

export type SetSettings = Readonly<
  Pick<
    ReplicatedSettings,
    'set-max-intset-entries' | 'set-max-listpack-entries' | 'set-max-listpack-value' | 'reply-forms'
  >
>;

/** Settings by which a snapshot's sets are read. It lists those with another form, so these must never change. */
export const SNAPSHOT_SETTINGS: SetSettings = {
  'set-max-intset-entries': 0,
  'set-max-listpack-entries': 128,
  'set-max-listpack-value': 64,
  'reply-forms': 0,
};

const fitsListpack = (settings: SetSettings, count: number, longestBytes: number): boolean =>
  count <= settings['set-max-listpack-entries'] && longestBytes <= settings['set-max-listpack-value'];

/** Most room that a new listpack gets for its first member. */
const FIRST_MEMBER_BYTES_MAX = 64;
const NOTHING = new Uint8Array(0);

export class Sets implements TypeValues {
  /** The last `add` added a member, or the last `remove` removed one. */
  changed = false;
  readonly partsOfElement = 1;
  readonly addedBy = 'SADD';
  readonly draft: SetDraft;
  readonly #internals: KeyspaceContext;
  readonly #fields: FieldTable;
  readonly #packed: PackedValue;
  readonly #ints = new Intset();
  readonly #int = new Int64();
  readonly #scratch = new Int64();
  readonly #text = new Uint8Array(INTEGER_TEXT_BYTES_MAX + 4);
  readonly #span: ByteSpan = { bytes: NOTHING, start: 0, end: 0 };
  // Position of the walk: set, form, place in the order, entry or record.
  #walked: Handle = 0;
  #form: Encoding = Encoding.intset;
  #order = -1;
  #at = 0;

  constructor(internals: KeyspaceContext) {
    this.#internals = internals;
    this.#fields = internals.fields;
    this.#packed = new PackedValue(internals);
    this.draft = new SetDraft(internals);
    internals.records.kinds.register(ValueType.set, Encoding.hashtable, this.#fields);
  }

  count(h: Handle): number {
    const { records } = this.#internals;
    switch (records.encoding(h)) {
      case Encoding.intset:
        return this.#openInts(h).count;
      case Encoding.listpack:
        return this.#packed.open(h).count;
      default:
        return records.rootCount(h);
    }
  }

  encodingName(h: Handle): string {
    return encodingName(this.encoding(h) === Encoding.intset ? Encoding.intset : Encoding.hashtable);
  }

  *elements(h: Handle, from = 0): Generator<ByteSpan, void, void> {
    for (let position = from; position < this.count(h); position++) {
      // Start anew: the caller may walk another set in between.
      this.walk(h, position);
      this.next();
      yield this.member();
    }
  }

  digest(h: Handle, digest: ValueDigest): void {
    for (this.walk(h); this.next();) {
      const { bytes, start, end } = this.member();
      digest.add(bytes, start, end);
    }
  }

  rdbType(h: Handle): number {
    return this.encoding(h) === Encoding.intset ? RdbSet.intset : RdbSet.elements;
  }

  write(h: Handle, at: number, output: ValueOutput): number {
    if (this.encoding(h) === Encoding.intset) {
      const { bytes, start, totalBytes } = this.#openInts(h);
      output.string(bytes, start, start + totalBytes);
      return 0;
    }
    if (at === 0) output.length(this.count(h));
    let position = at;
    for (this.walk(h, at); this.next();) {
      const { bytes, start, end } = this.member();
      output.string(bytes, start, end);
      position++;
      if (output.isFull) return position;
    }
    return 0;
  }

  isEnlarged(h: Handle): boolean {
    const encoding = this.encoding(h);
    return encoding !== Encoding.intset && this.#isReadAsListpack(h) !== (encoding === Encoding.listpack);
  }

  #isReadAsListpack(h: Handle): boolean {
    const count = this.count(h);
    for (this.walk(h); this.next();) {
      const { start, end } = this.member();
      if (!fitsListpack(SNAPSHOT_SETTINGS, count, end - start)) return false;
    }
    return true;
  }

  /** Makes a table of a listpack, or a listpack of a table: the set may have grown under higher thresholds. */
  enlarge(db: Database, h: Handle): void {
    this.begin(db, h);
    if (this.encoding(h) !== Encoding.hashtable) return db.endChange(this.unpack(db, h));
    let room = LISTPACK_EMPTY_BYTES;
    for (const { bytes, start, end } of this.elements(h)) room += this.#packed.list.entryBytes(bytes, start, end);
    db.endChange(room > PACKED_BYTES_MAX ? h : db.repack(h, Encoding.listpack, room, this.#fillListpack));
  }

  adopt(db: Database, key: ByteSpan, from: TypeValues, h: Handle, settings: ReplicatedSettings): void {
    let to = 0;
    for (const { bytes, start, end } of from.elements(h)) {
      if (to === 0) to = this.create(db, key.bytes, key.start, key.end, bytes, start, end);
      to = this.add(db, to, bytes, start, end, settings);
    }
    this.end(db, to);
  }

  encoding(h: Handle): Encoding {
    return this.#internals.records.encoding(h);
  }

  has(h: Handle, member: Uint8Array, start: number, end: number): boolean {
    const { records } = this.#internals;
    switch (records.encoding(h)) {
      case Encoding.intset:
        return this.#int.parse(member, start, end) && this.#openInts(h).find(this.#int, this.#scratch) >= 0;
      case Encoding.listpack: {
        const list = this.#packed.open(h);
        return list.find(list.first(), member, start, end, 0) !== 0;
      }
      default:
        return this.#fields.find(records.rootWords(h), records.rootAt(h), member, start, end) !== 0;
    }
  }

  // Walk over the members in order.

  /** Starts before the member at `position`. */
  walk(h: Handle, position = 0): void {
    this.#walked = h;
    this.#form = this.encoding(h);
    this.#order = position - 1;
    this.#at = 0;
    if (this.#form === Encoding.listpack && position > 0) this.#at = this.#packed.open(h).seek(position - 1);
  }

  /** Visits positions in the order of the table, like `LinearHashTable.scan`. Only for the table form. */
  scan(h: Handle, from: number, count: number, visit?: (position: number) => void): number {
    const { records } = this.#internals;
    return this.#fields.scan(records.rootWords(h), records.rootAt(h), from, count, visit);
  }

  /** Returns false at the end. */
  next(): boolean {
    const { records } = this.#internals;
    const first = this.#order++ < 0;
    switch (this.#form) {
      case Encoding.intset:
        return this.#order < this.#openInts(this.#walked).count;
      case Encoding.listpack: {
        const list = this.#packed.open(this.#walked);
        this.#at = first ? list.first() : list.next(this.#at);
        return this.#at !== 0;
      }
      default:
        if (this.#order >= records.rootCount(this.#walked)) return false;
        this.#at = this.#fields.at(records.rootWords(this.#walked), records.rootAt(this.#walked), this.#order);
        return true;
    }
  }

  /** Returns the current member. Reuses one object. */
  member(): ByteSpan {
    const span = this.#span;
    if (this.#form === Encoding.intset) {
      this.#openInts(this.#walked).read(this.#order, this.#int);
      span.bytes = this.#text;
      span.end = this.#text.length;
      span.start = this.#int.format(this.#text, span.end);
    } else if (this.#form === Encoding.listpack) {
      const { list } = this.#packed;
      list.read(this.#at);
      span.bytes = list.valueBytes;
      span.start = list.valueStart;
      span.end = list.valueEnd;
    } else this.#fields.fieldSpan(this.#at, span);
    return span;
  }

  // Changes. Start with `create` or `begin`, finish with `end`. A returned handle replaces the old one.

  /** Creates a missing key in the form for this first member, which the caller then adds. */
  create(
    db: Database,
    key: Uint8Array,
    kStart: number,
    kEnd: number,
    member: Uint8Array,
    start: number,
    end: number,
  ): Handle {
    if (!this.#int.parse(member, start, end))
      return this.createListpack(db, key, kStart, kEnd, Math.min(end - start, FIRST_MEMBER_BYTES_MAX));
    const { records } = this.#internals;
    const h = db.create(key, kStart, kEnd, ValueType.set, Encoding.intset, INTSET_EMPTY_BYTES, INTSET_EMPTY_BYTES + 8);
    records.locate(h);
    writeEmptyIntset(records.valueBytes, records.valueAt);
    return h;
  }

  /** Creates a missing key as a listpack, with room for a member of `bytes`. */
  createListpack(db: Database, key: Uint8Array, kStart: number, kEnd: number, bytes: number): Handle {
    const { records } = this.#internals;
    const room = LISTPACK_EMPTY_BYTES + bytes + LISTPACK_ENTRY_EXTRA_BYTES_MAX;
    const h = db.create(key, kStart, kEnd, ValueType.set, Encoding.listpack, LISTPACK_EMPTY_BYTES, room);
    records.locate(h);
    writeEmptyListpack(records.valueBytes, records.valueAt);
    return h;
  }

  begin(db: Database, h: Handle): Handle {
    db.beginChange(h);
    return h;
  }

  /** Deletes the key if no members are left. */
  end(db: Database, h: Handle): void {
    let next = h;
    if (this.encoding(h) === Encoding.intset) next = db.trimPacked(h, this.#openInts(h).totalBytes);
    else if (this.encoding(h) === Encoding.listpack) {
      this.#packed.open(h);
      next = this.#packed.close(db, h);
    }
    db.endChange(next);
    if (this.count(next) === 0) db.remove(next);
  }

  /** Converts to a table at once if so many members alone would not fit the form, as Redis 8 does. */
  expect(db: Database, h: Handle, count: number, settings: SetSettings): Handle {
    const countMax =
      this.encoding(h) === Encoding.intset ? settings['set-max-intset-entries'] : settings['set-max-listpack-entries'];
    return count > countMax ? this.unpack(db, h) : h;
  }

  /** Ignores a member that the set has. */
  add(db: Database, h: Handle, member: Uint8Array, start: number, end: number, settings: SetSettings): Handle {
    const { records } = this.#internals;
    let next = h;
    if (records.encoding(h) === Encoding.intset) {
      if (this.#int.parse(member, start, end)) {
        const ints = this.#openInts(h);
        const found = ints.find(this.#int, this.#scratch);
        this.changed = found < 0;
        if (found >= 0) return h;
        const bytes = ints.bytesWith(this.#int);
        if (ints.count < settings['set-max-intset-entries'] && bytes <= PACKED_BYTES_MAX)
          return this.#insertInt(db, h, -1 - found, bytes);
        // Redis 8 makes a table of a full intset, however small.
        if (hasRedis8Forms(settings)) next = this.unpack(db, h);
      }
      if (next === h) next = this.#leaveIntset(db, h, end - start, settings);
    }
    if (records.encoding(next) === Encoding.listpack) {
      const list = this.#packed.open(next);
      this.changed = list.find(list.first(), member, start, end, 0) === 0;
      if (!this.changed) return next;
      const bytes = list.totalBytes + end - start + LISTPACK_ENTRY_EXTRA_BYTES_MAX;
      if (fitsListpack(settings, list.count + 1, end - start) && bytes <= PACKED_BYTES_MAX)
        return this.#packed.append(db, next, member, start, end);
      next = this.unpack(db, next);
    }
    this.changed = this.#fields.set(records.rootWords(next), records.rootAt(next), member, start, end, NOTHING, 0, 0);
    return next;
  }

  /** Ignores a member that the set lacks. */
  remove(h: Handle, member: Uint8Array, start: number, end: number): void {
    const { records } = this.#internals;
    switch (records.encoding(h)) {
      case Encoding.intset: {
        const ints = this.#openInts(h);
        const found = this.#int.parse(member, start, end) ? ints.find(this.#int, this.#scratch) : -1;
        this.changed = found >= 0;
        if (found >= 0) this.#removeInt(h, found);
        return;
      }
      case Encoding.listpack: {
        const list = this.#packed.open(h);
        const p = list.find(list.first(), member, start, end, 0);
        this.changed = p !== 0;
        if (p !== 0) this.#packed.remove(p);
        return;
      }
      default: {
        const words = records.rootWords(h);
        const root = records.rootAt(h);
        const record = this.#fields.find(words, root, member, start, end);
        this.changed = record !== 0;
        if (record !== 0) this.#fields.remove(words, root, record);
      }
    }
  }

  removeAt(h: Handle, position: number): void {
    const { records } = this.#internals;
    this.changed = true;
    if (records.encoding(h) === Encoding.intset) this.#removeInt(h, position);
    else if (records.encoding(h) === Encoding.listpack) this.#packed.remove(this.#packed.open(h).seek(position));
    else {
      const words = records.rootWords(h);
      const root = records.rootAt(h);
      this.#fields.remove(words, root, this.#fields.at(words, root, position));
    }
  }

  /** Makes the draft the value of its key, which must be missing, in the form for its members. */
  keep(draft: SetDraft, db: Database, key: Uint8Array, kStart: number, kEnd: number, settings: SetSettings): void {
    const drafted = draft.handle;
    const count = this.count(drafted);
    const isPacked = draft.isOfIntegers
      ? count <= settings['set-max-intset-entries']
      : fitsListpack(settings, count, draft.longestBytes);
    if (!isPacked) return draft.keep();
    let h = 0;
    for (const { bytes, start, end } of this.elements(drafted)) {
      if (h === 0) h = this.create(db, key, kStart, kEnd, bytes, start, end);
      h = this.add(db, h, bytes, start, end, settings);
    }
    this.end(db, h);
  }

  /** Converts to the table form, within a change. */
  unpack(db: Database, h: Handle): Handle {
    return this.encoding(h) === Encoding.hashtable ? h : db.convert(h, Encoding.hashtable, this.#fill);
  }

  #openInts(h: Handle): Intset {
    const { records } = this.#internals;
    records.locate(h);
    this.#ints.open(records.valueBytes, records.valueAt);
    return this.#ints;
  }

  #insertInt(db: Database, h: Handle, position: number, bytes: number): Handle {
    const { low, high } = this.#int;
    const { records } = this.#internals;
    // Reserve an eighth more for further inserts.
    const room = bytes <= records.capacity(h) ? bytes : Math.min(PACKED_BYTES_MAX, bytes + (bytes >>> 3));
    const next = db.reservePacked(h, room);
    const ints = this.#openInts(next);
    this.#int.low = low;
    this.#int.high = high;
    ints.insert(position, this.#int, this.#scratch);
    records.setLength(next, ints.totalBytes);
    return next;
  }

  #removeInt(h: Handle, position: number): void {
    const ints = this.#openInts(h);
    ints.remove(position);
    this.#internals.records.setLength(h, ints.totalBytes);
  }

  /** Converts to the first form with room for a member of `bytes`. */
  #leaveIntset(db: Database, h: Handle, bytes: number, settings: SetSettings): Handle {
    const { count } = this.#openInts(h);
    const room = LISTPACK_EMPTY_BYTES + count * (INTEGER_TEXT_BYTES_MAX + 2);
    const longestBytes = count === 0 ? bytes : Math.max(bytes, this.#bytesAt(h, 0), this.#bytesAt(h, count - 1));
    if (!fitsListpack(settings, count + 1, longestBytes) || room > PACKED_BYTES_MAX) return this.unpack(db, h);
    return db.repack(h, Encoding.listpack, room, this.#fillListpack);
  }

  #bytesAt(h: Handle, position: number): number {
    this.walk(h, position);
    this.next();
    const { start, end } = this.member();
    return end - start;
  }

  readonly #fillListpack = (h: Handle, next: Handle): void => {
    const { records } = this.#internals;
    records.locate(next);
    writeEmptyListpack(records.valueBytes, records.valueAt);
    const list = this.#packed.open(next);
    for (this.walk(h); this.next();) {
      const { bytes, start, end } = this.member();
      list.append(bytes, start, end);
    }
    records.setLength(next, list.totalBytes);
  };

  readonly #fill = (h: Handle, next: Handle): void => {
    const { records } = this.#internals;
    const words = records.rootWords(next);
    const root = records.rootAt(next);
    for (this.walk(h); this.next();) {
      const { bytes, start, end } = this.member();
      this.#fields.set(words, root, bytes, start, end, NOTHING, 0, 0);
    }
  };
}
