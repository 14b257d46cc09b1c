// Commands that create a key in another server.
import { KiB } from '../../base/limits.ts';
import type { Repeated as Word } from '../../commands/context.ts';
import { payloadOf } from '../../commands/dump/payload.ts';
import { isItem, trailerOf } from '../../commands/memcached/items.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import { ItemMark } from '../../store/keyspace/item.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import type { TypeValues } from '../../store/keyspace/value-type.ts';

/** Limits for one command; larger values take several. */
const PART_ELEMENTS = 256;
const PART_BYTES = 256 * KiB;

/** Returns commands that create the key, in place of an existing one. */
export function* commandsOfKey(keyspace: Keyspace, h: Handle): Generator<readonly Word[]> {
  const key = copyOf(keyspace.keySpan(h));
  const expiryMs = keyspace.expiryMs(h);
  const values = keyspace.values(keyspace.type(h));
  if (values.addedBy !== undefined && values.isSetWhole === true) {
    yield [
      values.addedBy,
      key,
      ...Array.from(values.elements(h), copyOf),
      ...(expiryMs === -1 ? [] : ['PXAT', expiryMs]),
    ];
    return;
  }
  // HSET and ZADD only add to an existing key.
  yield ['DEL', key];
  if (values.addedBy === undefined || values.isSentWhole?.(h) === true)
    yield ['RESTORE', key, 0, payloadOf(keyspace, h)];
  else yield* parts([values.addedBy, key], values, h);
  if (expiryMs !== -1) yield ['PEXPIREAT', key, expiryMs];
}

/** Returns the commands that give another Holdfast an item's flags and stale mark, once it has the value. */
export function commandsOfFlags(keyspace: Keyspace, h: Handle): ReadonlyArray<readonly Word[]> {
  if (!isItem(keyspace, h)) return [];
  const { flags, marks } = trailerOf(keyspace, h, false);
  const stale = (marks & ItemMark.stale) === 0 ? [] : ['I'];
  return flags === 0 && stale.length === 0
    ? []
    : [['MEMCACHED', 'FLAGS', copyOf(keyspace.keySpan(h)), `F${flags}`, ...stale]];
}

/** Returns commands that begin with `head`, and add all elements of the value. */
export function* parts(head: readonly Word[], values: TypeValues, h: Handle): Generator<readonly Word[]> {
  let words: Word[] = [...head];
  let bytes = 0;
  let places = 0;
  for (const element of values.elements(h)) {
    words.push(copyOf(element));
    bytes += element.end - element.start;
    places++;
    if (places % values.partsOfElement !== 0) continue;
    if (places < PART_ELEMENTS * values.partsOfElement && bytes < PART_BYTES) continue;
    yield words;
    words = [...head];
    bytes = places = 0;
  }
  if (places > 0) yield words;
}

function copyOf({
  bytes,
  start,
  end,
}: {
  readonly bytes: Uint8Array;
  readonly start: number;
  readonly end: number;
}): Uint8Array {
  return bytes.slice(start, end);
}
