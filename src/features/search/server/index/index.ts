// Contents of one index on this node. A change of a key only queues it; `settle` does the work, and can pause.
//
// What must hold: after `settle` has returned true, the index has exactly the keys of the keyspace that have not expired
// by the log's time, with their present values. Searches read it only then, and learn of each change as watchers.
import { ByteWriter } from '../../../../base/byte-writer.ts';
import { Crc64 } from '../../../../base/crc64.ts';
import { Murmur64 } from '../../../../base/murmur.ts';
import { sha1Latin1 } from '../../../../base/sha.ts';
import { hashesOf } from '../../../../commands/hash/values.ts';
import { NO_EXPIRY } from '../../../../store/keyspace/record.ts';
import type { ByteSpan, Handle, ValueType } from '../../../../store/keyspace/types.ts';
import { KeyedHash } from '../../../../store/memory/hash.ts';
import type { Meter } from '../../../json/machine/meter.ts';
import { typeOf } from '../../machine/catalog.ts';
import { FIELD_HEAP_BYTES } from '../../machine/growth.ts';
import { type Language, languageNamed } from '../../machine/languages.ts';
import type { FieldSchema, Schema } from '../../machine/schema.ts';
import type { Trainer } from '../cells/trainer.ts';
import type { Work } from '../pace.ts';
import type { Field } from './field.ts';
import { Keys, State } from './keys.ts';
import { NumberField } from './number-field.ts';
import { type Ordinal, Postings, type Store } from './store.ts';
import { type Analysis, TermField } from './term-field.ts';
import { stopwordsOf } from './text.ts';
import { type Data, documentMeter, fieldOf, readValues, scalarFrom, scalarText, Unfit } from './values.ts';
import { VectorField } from './vector-field.ts';
import { Stopwords } from './vocabulary.ts';

/** Running search. Both calls come inside apply, and must be quick. */
export interface IndexWatcher {
  /** Reports a document that has changed or gone. Its key can still be read. */
  left(ordinal: Ordinal): void;
  /** Reports a document that can be found from now on. */
  came(ordinal: Ordinal): void;
}

/** Length from which the native SHA-1 is faster than Murmur in JavaScript. */
const NATIVE_HASH_BYTES = 1024;

/** Fingerprint that equals no hash, so the next change of the document indexes the field again. */
const NOT_HASHED = 0.5;

export const heapBytesOf = ({ fields }: Schema): number => fields.length * FIELD_HEAP_BYTES;

export class Index {
  readonly schema: Schema;
  readonly type: ValueType;
  readonly store: Store;
  readonly data: Data;
  readonly keys: Keys;
  readonly fields: ReadonlyMap<string, Field>;
  readonly trainers: readonly Trainer[];
  readonly watchers = new Set<IndexWatcher>();
  /** Number of documents that searches find, and of those that are refused. */
  size = 0;
  refused = 0;
  /** This index's part of the store's `usedBytes`. */
  usedBytes: number;
  lastRefusal: { readonly key: string; readonly reason: string } | undefined;
  readonly #fields: readonly Field[];
  readonly #analysis: Analysis;
  /** Ordinals by the deadlines of `Keys.deadlineOf`. */
  readonly #deadlines: Postings;
  /** Values of the document that is being indexed, and their end for each field. */
  readonly #values = new ByteWriter();
  readonly #ends: number[];
  readonly #murmur = new Murmur64();
  /** Estimate of the rows that deleted documents have left, and that new ones will use. */
  #vacantBytes = 0;
  #updating: Work | undefined;

  constructor(schema: Schema, store: Store, data: Data) {
    this.schema = schema;
    this.type = typeOf(schema);
    this.store = store;
    this.data = data;
    this.usedBytes = heapBytesOf(schema);
    store.heapBytes += this.usedBytes;
    const hasher = new KeyedHash(data.keyspace.hashKey);
    const { language, splitsAtUnicode } = schema;
    this.keys = new Keys(store, hasher);
    this.#analysis = { hasher, stopwords: new Stopwords(stopwordsOf(schema), hasher), splitsAtUnicode, language };
    this.#deadlines = new Postings(store);
    this.#fields = schema.fields.map((field) => this.#newField(field));
    this.trainers = this.#fields.flatMap((field) => (field instanceof VectorField ? field.trainer : []));
    this.#ends = this.#fields.map(() => 0);
    this.fields = new Map(this.#fields.map((field) => [field.schema.name, field]));
  }

  #newField(schema: FieldSchema): Field {
    if (schema.type === 'NUMERIC' || schema.type === 'GEO') return new NumberField(this.store, schema);
    if (schema.type !== 'VECTOR') return new TermField(this.store, schema, this.#analysis);
    return new VectorField(this.store, schema, (ordinal) => fieldOf(this.data, this.keyOf(ordinal), schema.field)!);
  }

  /** Returns the document's key in the keyspace, or 0. */
  keyOf(ordinal: Ordinal): Handle {
    const { bytes, start, end } = this.keys.spanOf(ordinal);
    return this.data.keyspace.database(0).find(bytes, start, end);
  }

  /** Notes a change of a key with one of the prefixes. `isDocument`: it has the index's type now. */
  changed(key: ByteSpan, isDocument: boolean): void {
    const beforeBytes = this.store.usedBytes;
    const ordinal = this.keys.ordinalOf(key, isDocument);
    if (ordinal !== 0) this.#enqueue(ordinal);
    this.usedBytes += this.store.usedBytes - beforeBytes;
  }

  #enqueue(ordinal: Ordinal): void {
    const state = this.keys.stateOf(ordinal);
    if (state === State.queued) return;
    if (state === State.refused) this.refused--;
    if (state === State.found) {
      this.size--;
      if (this.watchers.size > 0) for (const watcher of this.watchers) watcher.left(ordinal);
    }
    this.keys.enqueue(ordinal);
  }

  /** Returns a document that has a deadline before this time, or 0. */
  expiringBefore(timeMs: number): Ordinal {
    if (this.#deadlines.size === 0) return 0;
    const first = this.#deadlines.seek(0, 0);
    return first.score < timeMs ? first.handle : 0;
  }

  /** Indexes what has changed or expired. Returns false if the slice is over first. */
  settle(): boolean {
    const beforeBytes = this.store.usedBytes;
    const isSettled = this.#updateAll();
    this.usedBytes += this.store.usedBytes - beforeBytes;
    const { tableBytes, vacantShare } = this.keys;
    this.#setVacant(
      vacantShare && vacantShare * this.#fields.reduce((sum, field) => sum + field.tableBytes, tableBytes),
    );
    return isSettled;
  }

  #setVacant(bytes: number): void {
    this.store.vacantBytes += Math.floor(bytes) - this.#vacantBytes;
    this.#vacantBytes = Math.floor(bytes);
  }

  /** Works on the cells of one field that needs it. Returns false if none does. The index must be settled. */
  train(roomBytes: () => number): boolean {
    const beforeBytes = this.store.usedBytes;
    const trainer = this.trainers.find((each) => each.hasWork(roomBytes));
    trainer?.work();
    this.usedBytes += this.store.usedBytes - beforeBytes;
    return trainer !== undefined;
  }

  #updateAll(): boolean {
    for (;;) {
      if (this.#updating === undefined) {
        if (!this.keys.hasQueued) {
          const expired = this.expiringBefore(this.data.timeMs);
          if (expired === 0) return true;
          this.#enqueue(expired);
        }
        if (this.store.pace.isDue) return false;
        this.#updating = this.#update(this.keys.dequeue());
      }
      if (this.#updating.next().done !== true) return false;
      this.#updating = undefined;
    }
  }

  *#update(ordinal: Ordinal): Work {
    const { keys } = this;
    const { keyspace, timeMs } = this.data;
    const fields = this.#fields;
    const key = this.keyOf(ordinal);
    const exists = key !== 0 && keyspace.type(key) === this.type && !keyspace.database(0).isExpired(key, timeMs);
    this.store.pace.spend(100 + 4 * this.watchers.size);
    this.#setDeadline(ordinal, exists ? this.#deadlineOf(key) : 0);
    let state: State = exists ? State.found : State.idle;
    let i = 0;
    try {
      // All values are copied before the first pause, since the key may change then.
      const meter = documentMeter(this.store.pace);
      if (exists) this.#analysis.language = this.#languageOf(key, meter);
      for (; exists && i < fields.length; i++) {
        readValues(this.data, key, fields[i]!.schema, this.#values, meter);
        this.#ends[i] = this.#values.length;
      }
      for (i = 0; exists && i < fields.length; i++) yield* this.#updateField(ordinal, i);
    } catch (thrown) {
      if (!(thrown instanceof Unfit)) throw thrown;
      this.lastRefusal = { key: keys.nameOf(ordinal), reason: `field ${fields[i]!.schema.name}: ${thrown.message}` };
      state = State.refused;
    }
    this.#values.clear();
    if (state !== State.found)
      for (const field of fields) if (field.fingerprintOf(ordinal) !== 0) yield* empty(field, ordinal);
    if (keys.stateOf(ordinal) === State.queued) return;
    keys.setState(ordinal, state);
    if (state === State.idle) keys.release(ordinal);
    else if (state === State.refused) this.refused++;
    else {
      this.size++;
      if (this.watchers.size > 0) for (const watcher of this.watchers) watcher.came(ordinal);
    }
  }

  /** A document that names no known language has that of the index, as in Redis. Throws Unfit. */
  #languageOf(key: Handle, meter: Meter): Language {
    const { language, languageSource } = this.schema;
    if (languageSource === undefined) return language;
    readValues(this.data, key, languageSource, this.#values, meter);
    const { bytes, length } = this.#values;
    const at = scalarFrom(bytes, 0, length);
    this.#values.clear();
    return (at < length ? languageNamed(scalarText(bytes, at)) : undefined) ?? language;
  }

  /** Leaves a field alone whose values have the same fingerprint, of 53 bits, as before. */
  *#updateField(ordinal: Ordinal, i: number): Work {
    const field = this.#fields[i]!;
    const { bytes } = this.#values;
    const [start, end] = [i === 0 ? 0 : this.#ends[i - 1]!, this.#ends[i]!];
    const language = field.schema.type === 'TEXT' ? this.#analysis.language : 0;
    const old = field.fingerprintOf(ordinal);
    const fingerprint = start === end ? 0 : this.#fingerprintOf(field, old, bytes, start, end) - language || 1;
    if (fingerprint === old) return;
    if (old !== 0) yield* field.remove(ordinal);
    field.setFingerprint(ordinal, fingerprint);
    if (fingerprint !== 0) yield* field.add(ordinal, bytes, start, end);
  }

  /** Does not pause, or a large key that changes often in another field would never be settled. */
  #fingerprintOf(field: Field, old: number, bytes: Uint8Array, start: number, end: number): number {
    this.store.pace.spend(10 + ((end - start) >>> 3));
    if (field instanceof VectorField) {
      // Most vectors are written once, and even a CRC would take a third of a fill. SHA-1 would take most of it.
      if (old === 0) return NOT_HASHED;
      const crc = new Crc64();
      crc.update(bytes, start, end);
      return (crc.high >>> 11) * 2 ** 32 + (crc.low >>> 0);
    }
    const murmur = this.#murmur;
    if (end - start < NATIVE_HASH_BYTES) murmur.hash(bytes, start, end, 0, 0);
    else murmur.hash(Buffer.from(sha1Latin1(bytes.subarray(start, end)), 'latin1'), 0, 16, 0, 0);
    return (murmur.high >>> 11) * 2 ** 32 + (murmur.low >>> 0);
  }

  /** Returns the next deadline of a key or of one of its fields; 0: none. */
  #deadlineOf(key: Handle): number {
    const { keyspace, timeMs } = this.data;
    const ownMs = keyspace.expiryMs(key);
    let firstMs = ownMs === NO_EXPIRY ? Infinity : ownMs;
    const hashes = hashesOf(keyspace);
    const fieldMs = this.schema.isJson ? 0 : hashes.earliestMs(key);
    if (fieldMs >= timeMs) firstMs = Math.min(firstMs, fieldMs);
    else if (fieldMs !== 0) {
      // The log has yet to delete an expired field.
      for (hashes.walk(key); hashes.next();)
        if (hashes.deadline() >= timeMs) firstMs = Math.min(firstMs, hashes.deadline());
      this.store.pace.spend(4 * hashes.count(key));
    }
    return firstMs === Infinity ? 0 : firstMs;
  }

  #setDeadline(ordinal: Ordinal, deadlineMs: number): void {
    const oldMs = this.keys.deadlineOf(ordinal);
    if (deadlineMs === oldMs) return;
    if (oldMs !== 0) this.#deadlines.remove(oldMs, ordinal);
    if (deadlineMs !== 0) this.#deadlines.add(deadlineMs, ordinal);
    this.keys.setDeadline(ordinal, deadlineMs);
  }

  /** Frees all memory. The index must have no further use. */
  *free(): Work {
    this.#updating?.return();
    this.#setVacant(0);
    for (const field of this.#fields) yield* field.free();
    yield* this.#deadlines.free();
    yield* this.keys.free();
    this.store.heapBytes -= heapBytesOf(this.schema);
  }
}

function* empty(field: Field, ordinal: Ordinal): Work {
  yield* field.remove(ordinal);
  field.setFingerprint(ordinal, 0);
}
