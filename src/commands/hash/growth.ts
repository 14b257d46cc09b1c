// Bounds on the growth of hashes.
import { ValueType } from '../../store/keyspace/types.ts';
import { indexesOf } from '../definitions.ts';
import type { Gauge } from '../growth/gauge.ts';
import { allocated, roundingBytes, tableGainBytes } from '../growth/sizes.ts';
import { addingBytes, unpackingBytes } from '../growth/values.ts';
import { writingFloat } from '../string/growth.ts';
import { hashesOf } from './values.ts';

/** Longest text of a 64-bit integer. */
const INTEGER_BYTES_MAX = 20;

const indexing = (gauge: Gauge): number =>
  indexesOf(gauge)?.ofArguments(gauge, ValueType.hash, 1, 2, gauge.args.count, 1) ?? 0;

function adding(gauge: Gauge, valueBytesMax: number): number {
  const [key, added] = [gauge.findOf(ValueType.hash, 1), (gauge.args.count - 2) >>> 1];
  const entriesMax = gauge.settings['hash-max-listpack-entries'];
  return addingBytes(gauge, ValueType.hash, key, added, entriesMax, valueBytesMax) + indexing(gauge);
}

/** Bounds a write of the fields and values from argument 2 on. */
export const settingFields = (gauge: Gauge): number => adding(gauge, gauge.settings['hash-max-listpack-value']);

/** Bounds a write of a number, whose text may be too long for a packed hash. */
export const settingInteger = (gauge: Gauge): number =>
  adding(
    gauge,
    gauge.settings['hash-max-listpack-value'] < INTEGER_BYTES_MAX ? -1 : gauge.settings['hash-max-listpack-value'],
  );

export const settingFloat = (gauge: Gauge): number => adding(gauge, -1) + writingFloat();

/** Bounds a write of deadlines. Only a table has them, and each field that gets one moves to a longer record. */
export function settingDeadlines(gauge: Gauge): number {
  const { args, keyspace } = gauge;
  const key = gauge.findOf(ValueType.hash, 1);
  if (key === 0) return 0;
  const deadlinesBytes = tableGainBytes(gauge.db.countBound(key));
  if (keyspace.packedLength(key) !== undefined) return deadlinesBytes + unpackingBytes(gauge, ValueType.hash, key);
  let [bytes, longest] = [deadlinesBytes, 0];
  for (let i = 2; i < args.count; i++) {
    const value = hashesOf(keyspace).find(key, args.bytes, args.start(i), args.end(i));
    const length = value === undefined ? 0 : args.length(i) + value.end - value.start;
    bytes += roundingBytes(length);
    longest = Math.max(longest, length);
  }
  gauge.borrow(allocated(longest));
  return bytes;
}

/** Bounds HSETEX, which may give its fields a deadline. */
export function settingDatedFields(gauge: Gauge): number {
  const key = gauge.findOf(ValueType.hash, 1);
  return adding(gauge, -1) + (key === 0 ? 0 : tableGainBytes(gauge.db.countBound(key)));
}
