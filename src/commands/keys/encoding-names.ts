// Names of encodings in Redis 8.8. Where Holdfast stores a value otherwise, the name is that of a new value with the same
// contents there. It follows from replicated state alone, so scripts may see it.
import { Encoding, encodingName, type Handle, ValueType } from '../../store/keyspace/types.ts';
import type { CommandContext } from '../context.ts';
import { hashesOf, isDatedHash } from '../hash/values.ts';
import { blockFill, listsOf } from '../list/values.ts';
import { stringsOf } from '../string/values.ts';

/** Most bytes of a key and its string that Redis embeds in one cache line. */
const EMBEDDED_BYTES_MAX = 41;

/** Steps that a script pays for each field that is measured. */
const FIELD_STEPS = 10;

function hashFitsListpack(context: CommandContext, h: Handle): boolean {
  const { keyspace, settings } = context;
  const hashes = hashesOf(keyspace);
  if (hashes.count(h) > settings['hash-max-listpack-entries']) return false;
  context.steps += hashes.count(h) * FIELD_STEPS;
  for (const { start, end } of hashes.elements(h)) if (end - start > settings['hash-max-listpack-value']) return false;
  return true;
}

export function redis8EncodingName(context: CommandContext, h: Handle): string {
  const { keyspace } = context;
  const type = keyspace.type(h);
  if (type === ValueType.set) return encodingName(keyspace.encoding(h));
  if (type === ValueType.list && listsOf(keyspace).fitsListpack(h, blockFill(context))) return 'listpack';
  if (isDatedHash(keyspace, h) && hashFitsListpack(context, h)) return 'listpackex';
  const isEmbedded = type === ValueType.string && keyspace.encoding(h) === Encoding.embstr;
  if (isEmbedded && keyspace.keyLength(h) + stringsOf(keyspace).length(h) > EMBEDDED_BYTES_MAX) return 'raw';
  return keyspace.encodingName(h);
}
