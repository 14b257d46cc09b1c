// Check behind DEBUG RELOAD and LOADAOF: every value must survive being written as in a snapshot and read back.
import { DatasetDigest } from '../server/debug-digest.ts';
import { payloadOf, PayloadReader, type PayloadSurroundings } from './payload.ts';

/** Describes the first value that changed. */
export function valuesError(node: PayloadSurroundings): string | undefined {
  const { keyspace } = node;
  const digest = new DatasetDigest(keyspace);
  const payloads = new PayloadReader();
  for (let number = 0; number < keyspace.databases; number++) {
    const db = keyspace.database(number);
    for (let position = 0; position < db.size; position++) {
      keyspace.relieve();
      const key = db.at(position);
      const payload = payloadOf(keyspace, key);
      let isSame = false;
      const error = payloads.read(payload, 0, payload.length, node, (copies, copy) => {
        isSame = new DatasetDigest(copies).valueAlone(copy) === digest.valueAlone(key);
      });
      if (!isSame)
        return `key ${JSON.stringify(keyspace.keyText(key))} of database ${number} ${error === undefined ? 'is another one once it is written and read' : `cannot be read: ${error}`}`;
    }
  }
  return undefined;
}
