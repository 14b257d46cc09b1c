// Helpers of the stream commands.
import type { Args } from '../../resp/args.ts';
import type { Reply } from '../../resp/reply.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { ValueType } from '../../store/keyspace/types.ts';
import type { CommandContext } from '../context.ts';
import { Errors } from '../errors.ts';
import type { EntryCursor } from './entries.ts';
import { compareIds, decrement, type Id, IdText, increment, newId, parseId } from './ids.ts';
import { bigintAt } from './layout.ts';
import type { Streams } from './streams.ts';

export const badId = 'ERR Invalid stream ID specified as stream command argument';
export const tooLarge = 'ERR Elements are too large to be stored';
const badStart = 'ERR invalid start ID for the interval';
const badEnd = 'ERR invalid end ID for the interval';
const OPEN = 0x28;
/** Most entries that Redis 7.0 gives a client that has waited, without COUNT. */
const WAITED_COUNT = 1000;

const text = new IdText();

export function streamsOf(keyspace: Keyspace): Streams {
  return keyspace.values(ValueType.stream) as Streams;
}

/** Replies WRONGTYPE if the key holds another type. */
export function isStream(context: CommandContext, key: Handle): boolean {
  if (context.keyspace.type(key) === ValueType.stream) return true;
  context.reply.error(Errors.wrongType);
  return false;
}

/** Returns the stream at argument 1 for a write, or 0 if it is missing. Replies WRONGTYPE and returns undefined. */
export function streamToWrite(context: CommandContext, key = context.lookupWrite(1)): Handle | undefined {
  return key === 0 || isStream(context, key) ? key : undefined;
}

/** Returns undefined for an invalid id; `-` and `+` are invalid too. */
export function idAt(args: Args, i: number): Id | undefined {
  const id = newId();
  return parseId(args.bytes, args.start(i), args.end(i), id, false, true) ? id : undefined;
}

/** Returns undefined if one is invalid. */
export function idsAt(args: Args, first: number, end = args.count): Id[] | undefined {
  const ids: Id[] = [];
  for (let i = first; i < end; i++) {
    const id = idAt(args, i);
    if (id === undefined) return undefined;
    ids.push(id);
  }
  return ids;
}

/** Returns an interval's end, which `(` excludes, or an error text. */
export function boundAt(args: Args, i: number, isEnd: boolean): Id | string {
  const { bytes } = args;
  const start = args.start(i);
  const end = args.end(i);
  const isOpen = end - start > 1 && bytes[start] === OPEN;
  const id = newId();
  if (!parseId(bytes, isOpen ? start + 1 : start, end, id, isEnd, isOpen)) return badId;
  if (!isOpen || (isEnd ? decrement(id) : increment(id))) return id;
  return isEnd ? badEnd : badStart;
}

export function replyId(reply: Reply, words: Uint32Array, at: number): void {
  text.write(words, at);
  reply.bulk(text.bytes, text.start, text.end);
}

export function idText(words: Uint32Array, at: number): string {
  text.write(words, at);
  return Buffer.from(text.bytes.subarray(text.start, text.end)).toString('latin1');
}

/** Replies 64 bits, signed. */
export function replyNumber(reply: Reply, words: Uint32Array, at: number): void {
  reply.bigInteger(bigintAt(words, at));
}

/** Replies the cursor's entry. The caller adds `more` items to it. */
export function replyEntry(reply: Reply, cursor: EntryCursor, more = 0): void {
  reply.array(2 + more);
  replyId(reply, cursor.id, 0);
  const texts = 2 * cursor.fields;
  reply.array(texts);
  for (let i = 0; i < texts; i++) {
    const { valueBytes, valueStart, valueEnd } = cursor.nextText();
    reply.bulk(valueBytes, valueStart, valueEnd);
  }
}

/** Replies up to `count` entries between two ids; `isBackwards`: from the last on. */
export function replyRange(
  { keyspace, reply }: CommandContext,
  key: Handle,
  start: Id,
  end: Id,
  count: number,
  isBackwards: boolean,
): void {
  const arrayAt = reply.beginArray();
  const cursor = streamsOf(keyspace).seek(key, isBackwards ? end : start, isBackwards);
  let replied = 0;
  while (cursor.valid && replied < count) {
    if (isBackwards ? compareIds(cursor.id, 0, start, 0) < 0 : compareIds(cursor.id, 0, end, 0) > 0) break;
    replyEntry(reply, cursor);
    replied++;
    if (isBackwards) cursor.previous();
    else cursor.next();
  }
  reply.endArray(arrayAt, replied);
}

/** Returns the most entries for a client that has waited. `count`: its COUNT, or 0. */
export function countAfterWait({ hasRedis8Forms }: CommandContext, count: number): number {
  return count > 0 ? count : hasRedis8Forms ? Infinity : WAITED_COUNT;
}

/** Begins the reply for `count` streams. */
export function beginStreams({ reply }: CommandContext, count: number): void {
  if (reply.protocol === 3) reply.map(count);
  else reply.array(count);
}

export function nameStream(reply: Reply, bytes: Uint8Array, start: number, end: number): void {
  if (reply.protocol === 2) reply.array(2);
  reply.bulk(bytes, start, end);
}

/** Ends a change of a stream in which nothing has changed but what was stated as an effect. */
export function endUnchanged(context: CommandContext, key: Handle): void {
  streamsOf(context.keyspace).endQuietly(context.db, key);
  context.effects?.addFor(context, key);
}
