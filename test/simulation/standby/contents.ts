// Digests what clients can see of a keyspace: values, and the deadlines of keys and fields. The keyspace's own digest
// would not do between clusters, since it also covers how a value is laid out.
import { createHash } from 'node:crypto';
import { hashesOf } from '../../../src/commands/hash/values.ts';
import { DatasetDigest } from '../../../src/commands/server/debug-digest.ts';
import type { Handle } from '../../../src/store/keyspace/database.ts';
import type { Keyspace } from '../../../src/store/keyspace/keyspace.ts';
import { type ByteSpan, ValueType } from '../../../src/store/keyspace/types.ts';

export const textOf = ({ bytes, start, end }: ByteSpan): string =>
  Buffer.from(bytes.buffer, bytes.byteOffset + start, end - start).toString('latin1');

function valueText(keyspace: Keyspace, h: Handle): string {
  const type = keyspace.type(h);
  if (type === ValueType.string || type === ValueType.list)
    return Array.from(keyspace.values(type).elements(h), textOf).join();
  if (type !== ValueType.hash) return new DatasetDigest(keyspace).valueAlone(h);
  const hashes = hashesOf(keyspace);
  const fields: string[] = [];
  for (hashes.walk(h); hashes.next();)
    fields.push(`${textOf(hashes.field())}=${textOf(hashes.value())} until ${hashes.deadline()}`);
  return fields.sort().join();
}

export class Contents {
  /** Keys of database 0, as of the last `update`. */
  keys = new Map<string, { readonly version: number; readonly hash: number }>();
  digest = 0;

  /** Reads only the keys that have changed since the last call. */
  update(keyspace: Keyspace): this {
    const db = keyspace.database(0);
    const before = this.keys;
    this.keys = new Map();
    this.digest = 0;
    for (let position = 0; position < db.size; position++) {
      const h = db.at(position);
      const [key, version] = [keyspace.keyText(h), keyspace.keyVersion(h)];
      let known = before.get(key);
      if (known?.version !== version) {
        const text = [key, keyspace.typeName(h), keyspace.expiryMs(h), valueText(keyspace, h)].join(' ');
        known = { version, hash: createHash('sha1').update(text, 'latin1').digest().readUIntLE(0, 5) };
      }
      this.keys.set(key, known);
      this.digest += known.hash;
    }
    return this;
  }
}
