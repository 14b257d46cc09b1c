// Reads the keys of an export's mirror, which has only database 0, by their names in latin1.
import { latin1Of } from '../../base/latin1.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import type { Handle } from '../../store/keyspace/types.ts';

/** Returns the key's handle, which lasts until the keyspace is relieved; 0 if it has no such key. */
export const find = (keyspace: Keyspace, name: string): Handle =>
  keyspace.database(0).find(Buffer.from(name, 'latin1'), 0, name.length);

/** Yields the names of all keys. The keyspace must not change meanwhile. */
export function* namesIn(keyspace: Keyspace): Generator<string> {
  const db = keyspace.database(0);
  for (let position = 0; position < db.size; position++) yield nameAt(keyspace, position);
}

export function nameAt(keyspace: Keyspace, position: number): string {
  const { bytes, start, end } = keyspace.keySpan(keyspace.database(0).at(position));
  return latin1Of(bytes, start, end);
}
