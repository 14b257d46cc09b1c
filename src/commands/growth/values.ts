// Bounds on the memory of whole values.
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import type { Handle } from '../../store/keyspace/types.ts';
import { allocated, elementsBytes } from './sizes.ts';

/** Returns the most memory that a copy of the key's value takes. Goes through all elements. */
export function copyBytes(keyspace: Keyspace, key: Handle): number {
  const length = keyspace.packedLength(key);
  if (length !== undefined) return allocated(length);
  const values = keyspace.values(keyspace.type(key));
  let textBytes = 0;
  for (const { start, end } of values.elements(key)) textBytes += end - start;
  return elementsBytes(values.count(key), textBytes);
}
