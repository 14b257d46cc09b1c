// Commands that give a stock redis-server the same result, from the same data: the original if its outcome depends on
// nothing else, or one that states the outcome. Without a rule, the new values of the changed keys are sent.
//
// What must hold: no command sent depends on a clock, on chance, or on an expired key.
import { parseStringOptions, stringOptions } from '../../commands/arguments.ts';
import type { CommandContext, Repeated } from '../../commands/context.ts';
import { payloadOf } from '../../commands/dump/payload.ts';
import { hashesOf, isDatedHash } from '../../commands/hash/values.ts';
import { RdbStream } from '../../commands/stream/layout.ts';
import { stringsOf } from '../../commands/string/values.ts';
import type { Args } from '../../resp/args.ts';
import type { ByteSpan, Handle } from '../../store/keyspace/database.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { NO_EXPIRY } from '../../store/keyspace/record.ts';
import { ValueType } from '../../store/keyspace/types.ts';
import { RDB_VERSION } from '../../store/rdb/format.ts';
import { payloadVersion } from '../../store/rdb/payload-footer.ts';
import type { ChangedKey } from './changes.ts';

type Words = readonly Repeated[];

/** Commands whose outcome depends only on their arguments and the one key that they change. */
const OF_ONE_KEY = new Set(
  `append bitfield decr decrby geoadd hdel hmset hset incr incrby linsert lpop lpush lpushx lrem lset ltrim pfadd rpop rpush
  rpushx sadd setbit setrange srem xack xdel xgroup xsetid zadd zincrby zpopmax zpopmin zrem zremrangebyrank zremrangebyscore
  bf.add bf.insert bf.loadchunk bf.madd bf.reserve`.split(/\s+/),
);
/** Commands whose outcome depends on several keys. They change none that has expired. */
const OF_SEVERAL_KEYS = new Set([
  'copy',
  'lmove',
  'move',
  'mset',
  'msetnx',
  'rename',
  'renamenx',
  'rpoplpush',
  'smove',
]);

export const wordsOf = (args: Args, from = 0, to = args.count): Uint8Array[] =>
  Array.from({ length: to - from }, (_, i) => args.view(from + i));

export function find(keyspace: Keyspace, { db, name }: ChangedKey): Handle {
  const bytes = Buffer.from(name, 'latin1');
  return keyspace.database(db).find(bytes, 0, bytes.length);
}

/** Returns commands that create the key as it is. */
export function wholeKey(keyspace: Keyspace, { name }: ChangedKey, h: Handle): readonly Words[] {
  if (h === 0) return [['DEL', name]];
  const deadlineMs = keyspace.expiryMs(h);
  if (!isDatedHash(keyspace, h))
    return [
      ['RESTORE', name, deadlineMs === NO_EXPIRY ? 0 : deadlineMs, payloadOf(keyspace, h, true), 'REPLACE', 'ABSTTL'],
    ];
  return [
    ['DEL', name],
    ...datedHash(keyspace, name, h),
    ...(deadlineMs === NO_EXPIRY ? [] : [['PEXPIREAT', name, deadlineMs]]),
  ];
}

/** Serves hashes whose fields have deadlines: Redis and Valkey have different payloads for them. */
function datedHash(keyspace: Keyspace, name: string, h: Handle): readonly Words[] {
  const hashes = hashesOf(keyspace);
  const fields: Repeated[] = [];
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

const copyOf = ({ bytes, start, end }: ByteSpan): Uint8Array => bytes.slice(start, end);

const isBloomFilter = (keyspace: Keyspace, h: Handle): boolean => h !== 0 && keyspace.type(h) === ValueType.bloom;

/** Returns SET for the current value. `key` is the position of the key, here and in `deadline`. */
function setString({ args, keyspace }: CommandContext, h: Handle, keepsDeadline: boolean, key = 1): Words {
  const { bytes, start, end } = stringsOf(keyspace).span(h);
  const deadlineMs = keyspace.expiryMs(h);
  const words = ['SET', args.view(key), bytes.subarray(start, end)];
  if (keepsDeadline) return [...words, 'KEEPTTL'];
  return deadlineMs === NO_EXPIRY ? words : [...words, 'PXAT', deadlineMs];
}

function hasWord(args: Args, word: string, from: number): boolean {
  for (let i = from; i < args.count; i++) if (args.is(i, word)) return true;
  return false;
}

function deadline({ args, keyspace }: CommandContext, h: Handle, key = 1): Words {
  const deadlineMs = keyspace.expiryMs(h);
  return deadlineMs === NO_EXPIRY ? ['PERSIST', args.view(key)] : ['PEXPIREAT', args.view(key), deadlineMs];
}

/** Makes the deadline absolute. Undefined if replicas may not know the payload. */
function restored({ args, keyspace }: CommandContext, h: Handle): Words | undefined {
  if (payloadVersion(args.bytes, args.end(3)) > RDB_VERSION || isDatedHash(keyspace, h)) return undefined;
  const rdbType = args.bytes[args.start(3)];
  if (rdbType === RdbStream.version4 || rdbType === RdbStream.version5) return undefined;
  const deadlineMs = keyspace.expiryMs(h);
  const words = [...wordsOf(args, 0, 2), deadlineMs === NO_EXPIRY ? 0 : deadlineMs, ...wordsOf(args, 3)];
  return deadlineMs === NO_EXPIRY || hasWord(args, 'ABSTTL', 4) ? words : [...words, 'ABSTTL'];
}

/**
 * States the field's new value, since a replica may still have a field that has expired here. Undefined if the hash has
 * deadlines, which HSET would remove.
 */
function setField({ args, keyspace }: CommandContext, h: Handle): Words | undefined {
  if (hashesOf(keyspace).hasDeadlines(h)) return undefined;
  const { bytes, start, end } = hashesOf(keyspace).find(h, args.bytes, args.start(2), args.end(2))!;
  return ['HSET', args.view(1), args.view(2), bytes.subarray(start, end)];
}

/** States the value or deadline that a memcached client has set. Flags and cas have no command. */
function ofMemcached(context: CommandContext, h: Handle): Words | undefined {
  const { args } = context;
  if (args.is(1, 'FLUSH')) return undefined;
  return ['FETCH', 'REMOVE', 'FLAGS'].some((name) => args.is(1, name))
    ? deadline(context, h, 2)
    : setString(context, h, false, 2);
}

/** Returns a command that states the outcome for `h`, the only changed key; undefined without a rule. */
function outcome(context: CommandContext, name: string, h: Handle): Words | undefined {
  const { args } = context;
  switch (name) {
    case 'set':
      return setString(context, h, parseStringOptions(args, 3, 'set') && stringOptions.keepTtl);
    case 'incrbyfloat':
      return setString(context, h, true);
    case 'getset':
    case 'increx':
    case 'psetex':
    case 'setex':
    case 'setnx':
      return setString(context, h, false);
    case 'expire':
    case 'expireat':
    case 'getex':
    case 'persist':
    case 'pexpire':
    case 'pexpireat':
      return deadline(context, h);
    case 'restore':
      return restored(context, h);
    case 'memcached':
      return ofMemcached(context, h);
    case 'hsetnx':
      return ['HSET', ...wordsOf(args, 1)];
    case 'hincrby':
    case 'hincrbyfloat':
      return setField(context, h);
    default:
      return undefined;
  }
}

export interface ReplicaCommand {
  readonly words: Words;
  /** The command needs no other key than the changed one. */
  readonly isOfOneKey: boolean;
}

/** Returns what repeats the command that has changed these keys; undefined without a rule. */
export function commandForReplica(context: CommandContext, keys: readonly ChangedKey[]): ReplicaCommand | undefined {
  const { args, keyspace } = context;
  const name = args.latin1(0).toLowerCase();
  // Redis can't copy a Bloom filter.
  if (name === 'copy' && keys.some((key) => isBloomFilter(keyspace, find(keyspace, key)))) return undefined;
  if (OF_SEVERAL_KEYS.has(name)) return { words: wordsOf(args), isOfOneKey: false };
  if (name === 'blmove') return { words: ['LMOVE', ...wordsOf(args, 1, 5)], isOfOneKey: false };
  if (name === 'brpoplpush') return { words: ['RPOPLPUSH', ...wordsOf(args, 1, 3)], isOfOneKey: false };
  if (keys.length !== 1) return undefined;
  if (OF_ONE_KEY.has(name)) return { words: wordsOf(args), isOfOneKey: true };
  const h = find(keyspace, keys[0]!);
  const words = h === 0 ? undefined : outcome(context, name, h);
  return words && { words, isOfOneKey: true };
}
