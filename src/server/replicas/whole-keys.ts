// Commands that create a key in another server.
import { MiB } from '../../base/limits.ts';
import { payloadOf } from '../../commands/dump/payload.ts';
import { EFFECTS_SINCE, type Word } from '../../commands/effects/effects.ts';
import { hasParts, partsOf } from '../../commands/parts/cut.ts';
import { copyOf, PART_BYTES, PARTS_SINCE } from '../../commands/parts/part.ts';
import { isItem, trailerOf } from '../../commands/string/items.ts';
import { hasMinusZero } from '../../commands/zset/values.ts';
import { trailerCommand } from '../../features/memcached/machine/propagation.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import { ItemMark } from '../../store/keyspace/item.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { NO_EXPIRY } from '../../store/keyspace/record.ts';
import type { TypeValues } from '../../store/keyspace/value-type.ts';

/** Most elements in one of Redis's commands; larger values take several. */
const PART_ELEMENTS = 256;

/**
 * Yields the commands that recreate a key on a Holdfast of machine version 7 or later, with all that a client can
 * observe, in place of any key of that name. The keyspace must not change until the last one is taken.
 *
 * A small key is one command. A large one is many HOLDFAST PART (`isPart`), and then HOLDFAST INSTALL. A memcached item
 * gets one more command.
 *
 * Parts change nothing that a client can see, and depend on no key and no selected database. So the commands of one
 * record may be cut into several steps: first all its parts, in their order, in any number of steps that leave the
 * position before the record; then one step with the installs and all other commands, in their order, which moves the
 * position. After a break the record is sent again from its first part.
 *
 * `id` names the hidden value, in at most 128 bytes. Values that may wait for their installs at the same time need
 * different ids, such as their ordinals in the record. Part 0 replaces what an earlier attempt has left under its id.
 */
export function* wholeKeyCommands(
  keyspace: Keyspace,
  h: Handle,
  id: string | number,
  partBytes = PART_BYTES,
): Generator<readonly Word[]> {
  if (isLarge(keyspace, h, partBytes) && !needsPayload(keyspace, h)) yield* commandsInParts(keyspace, h, id, partBytes);
  else if (keyspace.values(keyspace.type(h)).isSetWhole === true) yield* commandsOfKey(keyspace, h);
  else {
    // RESTORE reads the deadline 0 as none.
    const deadlineMs = keyspace.expiryMs(h) === NO_EXPIRY ? 0 : Math.max(1, keyspace.expiryMs(h));
    yield ['RESTORE', copyOf(keyspace.keySpan(h)), deadlineMs, payloadOf(keyspace, h), 'REPLACE', 'ABSTTL'];
  }
  if (isItem(keyspace, h)) yield trailerCommand(keyspace, h, EFFECTS_SINCE);
}

/** Does what `wholeKeyCommands` does, in commands that a cluster of this machine version has. */
export function* keyForHoldfast(
  keyspace: Keyspace,
  machineVersion: number,
  h: Handle,
  id: string | number,
): Generator<readonly Word[]> {
  if (machineVersion >= PARTS_SINCE) yield* wholeKeyCommands(keyspace, h, id);
  else for (const commands of [commandsOfKey(keyspace, h), commandsOfFlags(keyspace, h)]) yield* commands;
}

/** Lowest speed at which values are cut into parts, on a busy machine. The node is silent meanwhile. */
const CUT_BYTES_PER_MS = (4 * MiB) / 1000;

/** Returns the longest time that cutting values of this memory may take. */
export const cutMs = (bytes: number): number => Math.floor(bytes / CUT_BYTES_PER_MS);

export const isPart = (words: readonly Word[]): boolean => words[0] === 'HOLDFAST' && words[1] === 'PART';

/** Returns whether the value travels in parts. A long key is in every part, so it raises the limit. */
export const isLarge = (keyspace: Keyspace, h: Handle, partBytes = PART_BYTES): boolean =>
  keyspace.memoryUsage(h) > partBytes + 2 * keyspace.keyLength(h) && hasParts(keyspace, h);

/** A tree of few members would stay a listpack if it came in parts, and lose a score of −0. RESTORE keeps its form. */
function needsPayload(keyspace: Keyspace, h: Handle): boolean {
  if (!hasMinusZero(keyspace, h)) return false;
  let bytes = 0;
  for (const { start, end } of keyspace.values(keyspace.type(h)).elements(h))
    if ((bytes += end - start) > PART_BYTES) return false;
  return true;
}

/** Yields HOLDFAST PART and INSTALL, whatever the value's size. They need no right to RESTORE. */
export function* commandsInParts(
  keyspace: Keyspace,
  h: Handle,
  id: string | number,
  partBytes = PART_BYTES,
): Generator<readonly Word[]> {
  const key = copyOf(keyspace.keySpan(h));
  let count = 0;
  for (const part of partsOf(keyspace, h, partBytes + key.length))
    yield ['HOLDFAST', 'PART', key, id, count++, ...part];
  yield ['HOLDFAST', 'INSTALL', key, id, count, keyspace.expiryMs(h)];
}

/**
 * Returns Redis's own commands that create the key, in place of an existing one. A large value is visible before it is
 * whole, or is one command: this is for small values, and for clusters below machine version 7.
 */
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
  return flags === 0 && (marks & ItemMark.stale) === 0 ? [] : [trailerCommand(keyspace, h, EFFECTS_SINCE - 1)];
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
