// Says which values can go to the tier. cooling.ts chooses among them.
import { MiB } from '../../base/limits.ts';
import { BIG_BYTES } from '../memory/allocator.ts';
import { COLD_BYTES_MIN } from '../tier/tier.ts';
import type { KeyspaceContext } from './keyspace-context.ts';
import { Encoding, type Handle, ValueType } from './types.ts';

/** Largest hash or set that goes cold. A read of one field loads them all. */
const COLD_TABLE_BYTES_MAX = MiB;

/** True if a hot value is of a kind and a size that go cold. */
export function mayGoCold({ cold, fields, records }: KeyspaceContext, h: Handle): boolean {
  if (cold!.extents.isFull) return false;
  const bytesMin = cold!.tier.coolsAll ? 1 : COLD_BYTES_MIN;
  const kind = records.kind(h);
  if (kind !== undefined) {
    const bytes = records.rootBytes(h);
    if (kind !== fields) return kind.coolParts !== undefined && bytes >= bytesMin;
    return bytes >= bytesMin && bytes <= COLD_TABLE_BYTES_MAX && !records.hasRunOut(h, Infinity);
  }
  const [length, type] = [records.length(h), records.type(h)];
  const staysHot = type === ValueType.list || type === ValueType.zset || records.encoding(h) === Encoding.int;
  return length >= bytesMin && length <= BIG_BYTES && !staysHot;
}
