// Idempotent adds: XADD's options IDMP and IDMPAUTO, and the commands XCFGSET and XIDMPRECORD. producer-form.ts stores
// the receipts. Their changes are quiet: Redis has no event for them. They propagate only to other clusters, since stock
// replicas take no writes.
import { REPLICATED_SETTING_RANGES } from '../../base/replicated-settings.ts';
import { xxh128 } from '../../base/xxh3.ts';
import type { Args } from '../../resp/args.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import type { ByteSpan, Handle } from '../../store/keyspace/types.ts';
import { integerClamped, spanAt } from '../arguments.ts';
import type { CommandContext } from '../context.ts';
import { Audience } from '../effects/effects.ts';
import { noEvents } from '../effects/events.ts';
import { byHandler, argList } from '../effects/propagation.ts';
import { Errors } from '../errors.ts';
import { family, ONE_KEY, type CommandSpec } from '../spec.ts';
import { addingReceipt } from './growth.ts';
import { compareIds, type Id } from './ids.ts';
import { addOne, IDMP_ADDED, IDMP_DUPLICATES, RECEIPT_ID, STREAM_ENTRY_BYTES_MAX } from './layout.ts';
import { badId, endUnchanged, idAt, idText, replyId, streamsOf, streamToWrite, tooLarge } from './values.ts';

/** Expired receipts that each new one drops, so that they cannot pile up while an import holds expiry back. */
const DROPPED_BY_ADD = 2;

/** Producer and its own id for an entry. */
export interface Identity {
  readonly producer: ByteSpan;
  readonly ownId: ByteSpan;
}

/** Returns what IDMP or IDMPAUTO at argument `at` names. The entry's fields begin at `from`. */
export function identityOf(args: Args, at: number, from: number): Identity {
  return { producer: spanAt(args, at + 1), ownId: args.is(at, 'IDMP') ? spanAt(args, at + 2) : contentId(args, from) };
}

/** Hashes an entry whatever the order of its fields, to the same bytes as Redis, whose dumps contain such ids. */
function contentId(args: Args, from: number): ByteSpan {
  let [sumLow, sumHigh, xorLow, xorHigh] = [0n, 0n, 0n, 0n];
  const length = Buffer.alloc(8);
  for (let i = from; i < args.count; i += 2) {
    length.writeUInt32LE(args.length(i));
    const pair = Buffer.concat([args.view(i), length, args.view(i + 1)]);
    const [low, high] = xxh128(pair, 0, pair.length);
    sumLow += low;
    sumHigh += high;
    xorLow ^= low;
    xorHigh ^= high;
  }
  const mixed = (sum: bigint, xor: bigint): bigint => BigInt.asUintN(64, sum ^ ((xor << 1n) | (xor >> 63n)));
  const bytes = Buffer.alloc(16);
  bytes.writeBigUInt64LE(mixed(sumLow, xorHigh), 0);
  bytes.writeBigUInt64LE(mixed(sumHigh, xorLow), 8);
  return { bytes, start: 0, end: bytes.length };
}

const bytesOf = ({ bytes, start, end }: ByteSpan): Uint8Array => bytes.subarray(start, end);

/**
 * Drops up to `max` receipts that have expired at this time, the oldest first, within a change: those of one producer,
 * or of all. Returns how many.
 */
export function forgetReceipts(keyspace: Keyspace, key: Handle, timeMs: number, max: number, name?: ByteSpan): number {
  const streams = streamsOf(keyspace);
  const { producers } = streams.form;
  const [words, root] = [streams.words(key), streams.root(key)];
  if (name === undefined) return producers.dropExpired(words, root, timeMs, max);
  const producer = producers.findProducer(words, root, name);
  let dropped = 0;
  for (let isLeft = producer !== 0; isLeft && dropped < max; dropped++) {
    if (!producers.hasExpired(words, root, producer, timeMs)) break;
    isLeft = producers.dropFirst(words, root, producer);
  }
  return dropped;
}

/** Does what `forgetReceipts` does, and states it. */
function forget(context: CommandContext, key: Handle, timeMs: number, max: number, name?: ByteSpan): void {
  const dropped = forgetReceipts(context.keyspace, key, timeMs, max, name);
  if (dropped > 0)
    context.effects?.addBookkeeping(context, key, 'FORGET', [timeMs, dropped, ...(name ? [bytesOf(name)] : [])]);
}

/**
 * Drops the producer's expired receipts, within a change, and returns the one asked for; 0: none. The source of an
 * import has judged the time itself.
 */
function liveReceipt(context: CommandContext, key: Handle, { producer, ownId }: Identity): Handle {
  const streams = streamsOf(context.keyspace);
  forget(context, key, context.overMs, Infinity, producer);
  return streams.form.producers.findReceipt(streams.words(key), streams.root(key), producer, ownId);
}

/**
 * Replies the earlier entry's id and returns true if the stream has had this entry. An import sends `*` only for an
 * entry that its source has had, so that is never added.
 */
export function refusesDuplicate(context: CommandContext, key: Handle, identity: Identity): boolean {
  const { db, keyspace, reply } = context;
  const streams = streamsOf(keyspace);
  const { producers } = streams.form;
  streams.begin(db, key);
  const receipt = liveReceipt(context, key, identity);
  const isDuplicate = receipt !== 0 || context.isImported;
  if (isDuplicate) {
    addOne(streams.words(key), streams.root(key) + IDMP_DUPLICATES);
    context.effects?.addBookkeeping(context, key, 'DUPLICATE', []);
  }
  endUnchanged(context, key);
  if (receipt !== 0) replyId(reply, producers.words(receipt), producers.at(receipt) + RECEIPT_ID);
  else if (isDuplicate) reply.null();
  return isDuplicate;
}

/** Drops a receipt of the same id, within a change. Only an import has one: its source has dropped it, and all before. */
function dropRepeated(keyspace: Keyspace, key: Handle, { producer, ownId }: Identity): void {
  const streams = streamsOf(keyspace);
  const { producers } = streams.form;
  const [words, root] = [streams.words(key), streams.root(key)];
  while (producers.findReceipt(words, root, producer, ownId) !== 0)
    producers.dropFirst(words, root, producers.findProducer(words, root, producer));
}

/** Adds a receipt, within a change. */
export function addReceipt(keyspace: Keyspace, key: Handle, identity: Identity, id: Id): void {
  const streams = streamsOf(keyspace);
  const [words, root] = [streams.words(key), streams.root(key)];
  dropRepeated(keyspace, key, identity);
  streams.form.producers.add(words, root, identity.producer, identity.ownId, id, 0);
  addOne(words, root + IDMP_ADDED);
}

/** Adds a receipt in place of some expired ones, within a change, and states it. */
export function remember(context: CommandContext, key: Handle, identity: Identity, id: Id): void {
  const { effects, keyspace, nowMs } = context;
  dropRepeated(keyspace, key, identity);
  forget(context, key, nowMs, DROPPED_BY_ADD);
  addReceipt(keyspace, key, identity, id);
  effects?.addBookkeeping(context, key, 'RECEIPT', [
    bytesOf(identity.producer),
    bytesOf(identity.ownId),
    idText(id, 0),
  ]);
}

/** Returns the stream at argument 1. Replies an error if there is none. */
function existingStream(context: CommandContext): Handle | undefined {
  const key = streamToWrite(context);
  if (key !== 0) return key;
  context.reply.error(Errors.noSuchKey);
  return undefined;
}

/** Returns the entry's id, or an error text. */
function parseRecord(args: Args): Id | string {
  const id = idAt(args, 4);
  if (id === undefined) return badId;
  if (args.length(2) === 0) return 'ERR producer ID must be non-empty';
  if (args.length(3) === 0) return 'ERR idempotent ID must be non-empty';
  return Math.max(args.length(2), args.length(3)) > STREAM_ENTRY_BYTES_MAX ? tooLarge : id;
}

function handleRecord(context: CommandContext): void {
  const { args, db, keyspace, reply } = context;
  const id = parseRecord(args);
  if (typeof id === 'string') return reply.error(id);
  const key = existingStream(context);
  if (key === undefined) return;
  const streams = streamsOf(keyspace);
  const { producers } = streams.form;
  if (!streams.has(key, id)) return reply.error('ERR No such message in stream');
  const identity = { producer: spanAt(args, 2), ownId: spanAt(args, 3) };
  streams.begin(db, key);
  const receipt = context.isImported ? 0 : liveReceipt(context, key, identity);
  if (receipt === 0) {
    remember(context, key, identity, id);
    context.dirty++;
  }
  endUnchanged(context, key);
  if (receipt === 0 || compareIds(id, 0, producers.words(receipt), producers.at(receipt) + RECEIPT_ID) === 0)
    reply.ok();
  else reply.error('ERR IID already exists for this producer with a different stream ID');
}

const LIMITS = [
  { keyword: 'IDMP-DURATION', unit: 'seconds', ...REPLICATED_SETTING_RANGES['stream-idmp-duration'] },
  { keyword: 'IDMP-MAXSIZE', unit: 'entries', ...REPLICATED_SETTING_RANGES['stream-idmp-maxsize'] },
] as const;

/** Returns the values in the order of LIMITS, undefined where none is given. Returns errors as text. */
function parseLimits(args: Args): (number | undefined)[] | string {
  if (args.count === 2) return 'ERR At least one parameter must be specified';
  const values = LIMITS.map((): number | undefined => undefined);
  for (let i = 2; i < args.count; i += 2) {
    const which = LIMITS.findIndex(({ keyword }) => args.is(i, keyword));
    if (which < 0 || i + 1 === args.count) return Errors.syntax;
    const { keyword, unit, min, max } = LIMITS[which]!;
    if (values[which] !== undefined) return `ERR ${keyword} specified multiple times`;
    const value = integerClamped(args, i + 1);
    if (Number.isNaN(value)) return Errors.notInteger;
    if (value < min || value > max) return `ERR ${keyword} must be between ${min} and ${max} ${unit}`;
    values[which] = value;
  }
  return values;
}

/** New limits drop all receipts. The same limits keep them, so that every producer can set them when it starts. */
function handleLimits(context: CommandContext): void {
  const { args, db, keyspace, reply } = context;
  const key = existingStream(context);
  if (key === undefined) return;
  const limits = parseLimits(args);
  if (typeof limits === 'string') return reply.error(limits);
  const streams = streamsOf(keyspace);
  const { producers } = streams.form;
  const [words, root] = [streams.words(key), streams.root(key)];
  const [oldSeconds, oldSize] = [producers.seconds(words, root), producers.size(words, root)];
  const [seconds = oldSeconds, size = oldSize] = limits;
  if (seconds !== oldSeconds || size !== oldSize) {
    streams.begin(db, key);
    producers.dropExpired(words, root, Infinity, Infinity);
    producers.setLimits(words, root, seconds, size);
    streams.endQuietly(db, key);
    context.effects?.addFor(context, key, argList(args), Audience.holdfast);
    context.dirty++;
  }
  reply.ok();
}

const command = family({
  group: 'stream',
  categories: ['stream'],
  keys: ONE_KEY,
  keyFlags: ['RW', 'update'],
});

export const idempotenceCommands: readonly CommandSpec[] = [
  command('xcfgset', {
    usage: 'key [IDMP-DURATION idmp-duration:int] [IDMP-MAXSIZE idmp-maxsize:int]',
    arity: -2,
    flags: ['write', 'fast'],
    since: '8.6.0',
    summary: 'Sets for how long a stream remembers idempotent adds, and how many',
    complexity: 'O(1), and O(N) to forget N adds if a limit changes',
    grows: 'never',
    propagates: byHandler,
    events: noEvents,
    handler: handleLimits,
  }),
  command('xidmprecord', {
    usage: 'key pid iid stream-id',
    arity: 5,
    flags: ['write', 'denyoom', 'fast'],
    since: '8.6.2',
    summary: 'Remembers an existing entry as an idempotent add',
    complexity: 'O(log(N)) with N adds remembered',
    grows: addingReceipt,
    propagates: byHandler,
    events: noEvents,
    handler: handleRecord,
  }),
];
