// Bounds on the memory of whole values, and on what an element costs its collection.
import { ValueType, type Handle } from '../../store/keyspace/types.ts';
import { PACKED_BYTES_MAX } from '../../store/keyspace/value-kinds.ts';
import type { Footprint, ValueOutput } from '../../store/keyspace/value-type.ts';
import { Steps } from '../common/visits.ts';
import { indexesOf } from '../definitions.ts';
import type { Gauge } from './gauge.ts';
import { allocated, carriedBytes, elementsBytes, roundingBytes, SPLIT_BYTES, tableGainBytes } from './sizes.ts';

/** Memory of a value besides what its footprint counts: the first pages and nodes of its tables and trees. */
const ROOTED_BYTES = 2048;

/** Counts the parts of a value in RDB format, which is the same on every node. */
export class Tally implements ValueOutput {
  readonly isFull = false;
  strings = 0;
  numbers = 0;
  textBytes = 0;

  /** Returns the most memory of a value with these parts. */
  bytesFor({ stringBytes, numberBytes, bytesPerByte, bytesMax = Infinity }: Footprint): number {
    const { numbers, strings, textBytes } = this;
    const bytes =
      numbers * numberBytes + strings * stringBytes + allocated(textBytes * bytesPerByte, strings + numbers);
    return ROOTED_BYTES + Math.min(bytes, bytesMax);
  }

  addString(length: number): void {
    this.strings++;
    this.textBytes += length;
  }

  byte(): void {
    this.numbers++;
  }

  length(): void {
    this.numbers++;
  }

  integer(): void {
    this.numbers++;
  }

  double(): void {
    this.numbers++;
  }

  wideLength(): void {
    this.numbers++;
  }

  uint64(): void {
    this.numbers++;
  }

  bytes(_bytes: Uint8Array, start: number, end: number): void {
    this.numbers++;
    this.textBytes += end - start;
  }

  string(_bytes: Uint8Array, start: number, end: number): void {
    this.addString(end - start);
  }

  stringFrom(at: number, _bytes: Uint8Array, start: number, end: number): number {
    this.addString(end - start - at);
    return 0;
  }
}

/** Returns the most memory that a copy of the key's value takes. Goes through all elements. */
export function copyBytes(gauge: Gauge, key: Handle): number {
  const { keyspace } = gauge;
  const length = keyspace.packedLength(key);
  if (length !== undefined) return allocated(length);
  const tally = new Tally();
  const values = keyspace.values(keyspace.type(key));
  for (let at = values.write(key, 0, tally); at !== 0;) at = values.write(key, at, tally);
  gauge.visit((tally.strings + tally.numbers) * Steps.element);
  return tally.bytesFor(keyspace.definition(key).footprint);
}

/** Returns what the indexes add if the key at argument `i` gets this value, which may be 0. */
export const indexedBytes = (gauge: Gauge, i: number, source: Handle, db = gauge.db): number =>
  source === 0 ? 0 : (indexesOf(gauge, db)?.ofValue(gauge, i, source) ?? 0);

/** Returns the memory that a collection's table, and a sorted set's tree, take at once for one more element. */
const gainBytes = (type: ValueType, count: number): number =>
  tableGainBytes(count) + (type === ValueType.zset ? SPLIT_BYTES : 0);

/** Bounds the change of a packed value into a rooted one. Reads no cold value. */
export function unpackingBytes(gauge: Gauge, type: ValueType, key: Handle): number {
  const length = key === 0 ? 0 : gauge.keyspace.packedLength(key);
  if (length === undefined) return 0;
  const count = key === 0 ? 0 : gauge.db.countBound(key);
  gauge.borrow(allocated(length));
  return elementsBytes(count, 0) + roundingBytes(length, count) + gainBytes(type, count);
}

/**
 * Bounds adding `added` elements, whose texts are among the arguments from 2 on, to a hash, set or sorted set. `key` may
 * be 0. Reads no cold value.
 */
export function addingBytes(
  gauge: Gauge,
  type: ValueType,
  key: Handle,
  added: number,
  entriesMax: number,
  valueBytesMax: number,
): number {
  const { args, db, keyspace } = gauge;
  const count = key === 0 ? 0 : db.countBound(key);
  const length = key === 0 ? 0 : keyspace.packedLength(key);
  if (length === undefined) {
    // The places for a table's order move when they double.
    gauge.borrow(tableGainBytes(count + added));
    return gainBytes(type, count);
  }
  const nextLength = length + carriedBytes(args);
  let staysPacked = count + added <= entriesMax && nextLength <= PACKED_BYTES_MAX;
  for (let i = 2; staysPacked && i < args.count; i++) staysPacked = args.length(i) <= valueBytesMax;
  if (!staysPacked) return unpackingBytes(gauge, type, key);
  gauge.borrow(allocated(length));
  return roundingBytes(nextLength);
}

/** Members of a result that is to be stored as a set or a sorted set. */
export class Members {
  count = 0;
  textBytes = 0;

  add(length: number): void {
    this.count++;
    this.textBytes += length;
  }

  /** Returns the result's memory. A small result is copied from a table or tree into a packed value. */
  storedBytes(gauge: Gauge, memberBytes: number): number {
    if (this.count === 0) return 0;
    gauge.visit(this.count * Steps.element);
    const bytes = ROOTED_BYTES + gauge.surely(elementsBytes(this.count, this.textBytes, memberBytes));
    gauge.borrow(Math.min(bytes, PACKED_BYTES_MAX));
    return bytes;
  }
}
