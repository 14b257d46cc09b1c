// Turns a key into the commands that create it in another server.
import { MiB } from '../../base/limits.ts';
import type { StreamWay } from '../../commands/dump/ambiguous-payloads.ts';
import { payloadForAnyServer, payloadOf } from '../../commands/dump/payload.ts';
import type { Arg } from '../../commands/effects/effects.ts';
import { hashesOf, isDatedHash } from '../../commands/hash/values.ts';
import { hasParts, partsOf } from '../../commands/parts/cut.ts';
import { copyOf, PART_BYTES, PAUSE } from '../../commands/parts/part.ts';
import { entryCommands, isAmbiguousStream } from '../../commands/stream/ambiguous-streams.ts';
import { isItem } from '../../commands/string/items.ts';
import { trailerCommand } from '../../commands/string/propagation.ts';
import { hasMinusZero } from '../../commands/zset/values.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { NO_EXPIRY } from '../../store/keyspace/record.ts';
import { ValueType } from '../../store/keyspace/types.ts';
import type { TypeValues } from '../../store/keyspace/value-type.ts';

/** Most elements in one of Redis's commands; larger values take several. */
const PART_ELEMENTS = 256;

type ArgList = readonly Arg[];

export interface NamedKey {
  /** Text is latin1. */
  readonly name: Arg;
  /** 0: the key does not exist. */
  readonly handle: Handle;
}

/** Holdfast, with all that a client can observe. A large value goes in parts. */
export interface HoldfastReceiver {
  readonly kind: 'holdfast';
  readonly id: PartsId;
  readonly partBytes?: number;
}

/** Receiver of a key. Each understands, or may run, other commands. */
export type KeyReceiver =
  /** Redis or Valkey, if it has the key's features. A value goes whole, whatever its size. */
  | { readonly kind: 'redis'; readonly streamWay: StreamWay }
  /** Consumer of the change stream: gets what Redis 8.8 gets, but a string as SET. */
  | { readonly kind: 'consumer' }
  | HoldfastReceiver
  /** Holdfast through a user's login, so RESTORE is the last resort. Without `id` nothing goes in parts. */
  | { readonly kind: 'import'; readonly id: PartsId | undefined };

/**
 * Name of a hidden value, in at most 128 bytes. Values that may wait for their installs at the same time need different
 * ids, such as their ordinals in the record. Part 0 replaces what an earlier attempt has left under its id.
 */
type PartsId = string | number;

export const keyAt = (keyspace: Keyspace, handle: Handle): NamedKey => ({
  name: copyOf(keyspace.keySpan(handle)),
  handle,
});

/**
 * Yields the commands that give the key its present state at the receiver, in place of any key of that name. The
 * keyspace must not change until the last one is taken; key-in-parts.ts has no such limit.
 *
 * A value in parts is many HOLDFAST PART (`isPart`), and then HOLDFAST INSTALL. Parts change nothing that a client can
 * see, and depend on no key and no selected database. So the commands of one record may be cut into several steps:
 * first all its parts, in their order, in any number of steps that leave the position before the record; then one step
 * with the installs and all other commands, in their order, which moves the position. After a break the record is sent
 * again from its first part.
 */
export function wholeKeyCommands(keyspace: Keyspace, key: NamedKey, to: KeyReceiver): Iterable<ArgList> {
  const h = key.handle;
  if (h === 0) return [['DEL', key.name]];
  switch (to.kind) {
    case 'redis':
      return forRedis(keyspace, key, to.streamWay);
    case 'consumer':
      return isSetWhole(keyspace, h) ? byTypeCommands(keyspace, key) : forRedis(keyspace, key, 'short');
    case 'holdfast':
      return forHoldfast(keyspace, key, to);
    case 'import':
      if (to.id === undefined || !isLarge(keyspace, h)) return byTypeCommands(keyspace, key);
      return inParts(keyspace, key, to.id);
  }
}

const isSetWhole = (keyspace: Keyspace, h: Handle): boolean => keyspace.values(keyspace.type(h)).isSetWhole === true;

function forRedis(keyspace: Keyspace, key: NamedKey, streamWay: StreamWay): Iterable<ArgList> {
  const { name, handle: h } = key;
  if (streamWay === 'commands' && isAmbiguousStream(keyspace, h)) return byEntries(keyspace, key);
  const deadlineMs = keyspace.expiryMs(h);
  if (isDatedHash(keyspace, h))
    return [['DEL', name], ...datedHash(keyspace, name, h), ...expiryCommands(name, deadlineMs)];
  const payload = streamWay === 'short' ? payloadForAnyServer(keyspace, h, 'plain') : payloadOf(keyspace, h, 'plain');
  return [['RESTORE', name, deadlineMs === NO_EXPIRY ? 0 : deadlineMs, payload, 'REPLACE', 'ABSTTL']];
}

/** The deadline comes last: a master would delete the key at once if it has passed, and XADD would create another. */
function* byEntries(keyspace: Keyspace, { name, handle: h }: NamedKey): Generator<ArgList> {
  yield ['RESTORE', name, 0, payloadOf(keyspace, h, 'without-entries'), 'REPLACE'];
  for (const commands of entryCommands(keyspace, h, name)) yield* commands;
  yield* expiryCommands(name, keyspace.expiryMs(h));
}

const expiryCommands = (name: Arg, deadlineMs: number): readonly ArgList[] =>
  deadlineMs === NO_EXPIRY ? [] : [['PEXPIREAT', name, deadlineMs]];

/** Serves hashes whose fields have deadlines: Redis and Valkey have different payloads for them. */
function datedHash(keyspace: Keyspace, name: Arg, h: Handle): readonly ArgList[] {
  const hashes = hashesOf(keyspace);
  const fields: Arg[] = [];
  const dated = new Map<number, Uint8Array[]>();
  for (hashes.walk(h); hashes.next();) {
    const deadlineMs = hashes.deadline();
    const field = copyOf(hashes.field());
    fields.push(field, copyOf(hashes.value()));
    if (deadlineMs === 0) continue;
    const others = dated.get(deadlineMs);
    if (others === undefined) dated.set(deadlineMs, [field]);
    else others.push(field);
  }
  return [
    ['HSET', name, ...fields],
    ...Array.from(dated, ([deadlineMs, names]) => ['HPEXPIREAT', name, deadlineMs, 'FIELDS', names.length, ...names]),
  ];
}

/** A value that does not go in parts is one command. A memcached item gets one more. */
function* forHoldfast(keyspace: Keyspace, key: NamedKey, to: HoldfastReceiver): Generator<ArgList> {
  const h = key.handle;
  if (goesInParts(keyspace, h, to)) yield* inParts(keyspace, key, to.id, to.partBytes);
  else if (isSetWhole(keyspace, h)) yield* byTypeCommands(keyspace, key);
  else {
    // RESTORE reads the deadline 0 as none.
    const deadlineMs = keyspace.expiryMs(h) === NO_EXPIRY ? 0 : Math.max(1, keyspace.expiryMs(h));
    yield ['RESTORE', key.name, deadlineMs, payloadOf(keyspace, h), 'REPLACE', 'ABSTTL'];
  }
  yield* trailerCommands(keyspace, h);
}

export const trailerCommands = (keyspace: Keyspace, h: Handle): readonly ArgList[] =>
  isItem(keyspace, h) ? [trailerCommand(keyspace, h)] : [];

/** Lowest speed at which values are cut on a busy machine. */
const CUT_BYTES_PER_MS = (4 * MiB) / 1000;

/** Returns the longest time that cutting values of this memory may take. */
export const cutMs = (bytes: number): number => Math.floor(bytes / CUT_BYTES_PER_MS);

export const isPart = (args: ArgList): boolean => args[0] === 'HOLDFAST' && args[1] === 'PART';

/** Returns whether the value travels in parts. A long key is in every part, so it raises the limit. */
export const isLarge = (keyspace: Keyspace, h: Handle, partBytes = PART_BYTES): boolean =>
  keyspace.memoryUsage(h) > partBytes + 2 * keyspace.keyLength(h) && hasParts(keyspace, h);

export const goesInParts = (keyspace: Keyspace, h: Handle, to: HoldfastReceiver): boolean =>
  isLarge(keyspace, h, to.partBytes) && !needsPayload(keyspace, h);

/** A tree of few members would stay a listpack if it came in parts, and lose a score of −0. RESTORE keeps its form. */
function needsPayload(keyspace: Keyspace, h: Handle): boolean {
  if (keyspace.type(h) !== ValueType.zset) return false;
  let bytes = 0;
  for (const { start, end } of keyspace.values(ValueType.zset).elements(h))
    if ((bytes += end - start) > PART_BYTES) return false;
  return hasMinusZero(keyspace, h);
}

/** Yields a command or PAUSE for each part. Returns the command that installs them. */
export function* partCommands(
  keyspace: Keyspace,
  { name: key, handle: h }: NamedKey,
  id: PartsId,
  partBytes = PART_BYTES,
): Generator<ArgList, ArgList> {
  let count = 0;
  for (const part of partsOf(keyspace, h, partBytes + keyspace.keyLength(h)))
    yield part === PAUSE ? PAUSE : ['HOLDFAST', 'PART', key, id, count++, ...part];
  return ['HOLDFAST', 'INSTALL', key, id, count, keyspace.expiryMs(h)];
}

function* inParts(keyspace: Keyspace, key: NamedKey, id: PartsId, partBytes?: number): Generator<ArgList> {
  for (const commands = partCommands(keyspace, key, id, partBytes); ;) {
    const { done, value } = commands.next();
    if (value !== PAUSE) yield value;
    if (done === true) return;
  }
}

/**
 * Yields the commands of the value's type, such as SET and HSET; RESTORE only if they cannot create it. A large value
 * is visible before it is whole, or is one command.
 */
function* byTypeCommands(keyspace: Keyspace, { name: key, handle: h }: NamedKey): Generator<ArgList> {
  const expiryMs = keyspace.expiryMs(h);
  const values = keyspace.values(keyspace.type(h));
  if (values.addedBy !== undefined && values.isSetWhole === true) {
    yield [
      values.addedBy,
      key,
      ...Array.from(values.elements(h), copyOf),
      ...(expiryMs === NO_EXPIRY ? [] : ['PXAT', expiryMs]),
    ];
    return;
  }
  // HSET and ZADD only add to an existing key.
  yield ['DEL', key];
  if (values.addedBy === undefined || values.isSentWhole?.(h) === true)
    yield ['RESTORE', key, 0, payloadOf(keyspace, h)];
  else yield* parts([values.addedBy, key], values, h);
  yield* expiryCommands(key, expiryMs);
}

/** Returns commands that begin with `head`, and add all elements of the value. */
export function* parts(head: ArgList, values: TypeValues, h: Handle): Generator<ArgList> {
  let args: Arg[] = [...head];
  let bytes = 0;
  let places = 0;
  for (const element of values.elements(h)) {
    args.push(copyOf(element));
    bytes += element.end - element.start;
    places++;
    if (places % values.partsOfElement !== 0) continue;
    if (places < PART_ELEMENTS * values.partsOfElement && bytes < PART_BYTES) continue;
    yield args;
    args = [...head];
    bytes = places = 0;
  }
  if (places > 0) yield args;
}
