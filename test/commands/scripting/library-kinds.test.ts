// Scripts of the kinds that job queues, locks, limiters and caches send, in the order in which they send them, beside a
// live redis-server. They are our own: what matters is what such scripts lean on.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { besideBoth } from '../beside-redis.ts';
import { OneNode } from '../one-node.ts';
import { UNDONE } from '../undo/client.ts';

type Arg = string | number | Uint8Array;

const RELEASE = 'if redis.call("get", KEYS[1]) == ARGV[1] then return redis.call("del", KEYS[1]) else return 0 end';
const EXTEND = `
if redis.call("exists", unpack(KEYS)) ~= #KEYS then return 0 end
for i, key in ipairs(KEYS) do
  if redis.call("get", key) ~= ARGV[1] then return 0 end
  redis.call("pexpire", key, ARGV[2])
end
return #KEYS`;
const FIXED_WINDOW = `
local count = redis.call("INCRBY", KEYS[1], ARGV[1])
if count == tonumber(ARGV[1]) then redis.call("PEXPIRE", KEYS[1], ARGV[2]) end
local left = redis.call("PTTL", KEYS[1])
return {count, left > 0 and left <= tonumber(ARGV[2]) and 1 or 0}`;
const SLIDING_WINDOW = `
local now, window, limit = tonumber(ARGV[1]), tonumber(ARGV[2]), tonumber(ARGV[3])
redis.call("ZREMRANGEBYSCORE", KEYS[1], 0, now - window)
local used = redis.call("ZCARD", KEYS[1])
if used < limit then
  redis.call("ZADD", KEYS[1], now, now .. "-" .. used)
  redis.call("PEXPIRE", KEYS[1], window)
  return {1, limit - used - 1}
end
local first = redis.call("ZRANGE", KEYS[1], 0, 0, "WITHSCORES")
return {0, tonumber(first[2]) + window - now}`;
const TOKEN_BUCKET = `
local state = redis.call("HMGET", KEYS[1], "tokens", "at")
local rate, capacity, now = tonumber(ARGV[1]), tonumber(ARGV[2]), tonumber(ARGV[3])
local tokens = tonumber(state[1]) or capacity
tokens = math.min(capacity, tokens + math.max(0, now - (tonumber(state[2]) or now)) * rate)
local allowed = tokens >= 1
if allowed then tokens = tokens - 1 end
redis.call("HSET", KEYS[1], "tokens", tokens, "at", now)
return {allowed and 1 or 0, tostring(tokens)}`;
/** Options come packed; a priority and a counter share a score, which needs all 53 bits. */
const ADD_JOB = `
local prefix, options = KEYS[1], cmsgpack.unpack(ARGV[1])
local id = options.id or tostring(redis.call("INCR", prefix .. "id"))
local key = prefix .. id
if redis.call("EXISTS", key) == 1 then
  redis.call("XADD", prefix .. "events", "MAXLEN", "~", 100, ARGV[3] .. "-" .. redis.call("HLEN", key), "event", "duplicated", "job", id)
  return id
end
local fields = {}
for _, name in ipairs({"name", "priority", "delay"}) do
  if options[name] then fields[#fields + 1] = name fields[#fields + 1] = options[name] end
end
redis.call("HMSET", key, "data", ARGV[2], unpack(fields))
if options.delay > 0 then
  redis.call("ZADD", prefix .. "delayed", (tonumber(ARGV[3]) + options.delay) * 0x1000 + 7, id)
elseif options.priority > 0 then
  local counter = redis.call("INCR", prefix .. "pc")
  redis.call("ZADD", prefix .. "prioritized", options.priority * 0x100000000 + counter % 0x100000000, id)
else
  redis.call("LPUSH", prefix .. "wait", id)
end
return id`;
const PROMOTE = `
local due = redis.call("ZRANGEBYSCORE", KEYS[1], 0, (tonumber(ARGV[1]) + 1) * 0x1000 - 1, "LIMIT", 0, 1000)
if #due > 0 then
  redis.call("ZREM", KEYS[1], unpack(due))
  for i = #due, 1, -1 do redis.call("LPUSH", KEYS[2], due[i]) end
end
local nextJob = redis.call("ZRANGE", KEYS[1], 0, 0, "WITHSCORES")
return {due, nextJob[2] and tostring(tonumber(nextJob[2]) / 0x1000) or false}`;
const FETCH = `
local id = redis.call("RPOPLPUSH", KEYS[1], KEYS[2])
if not id then
  local found = redis.call("ZPOPMIN", KEYS[3])
  if not found[1] then return {0, 0, 0} end
  id = found[1]
  redis.call("LPUSH", KEYS[2], id)
end
redis.call("SET", ARGV[1] .. id .. ":lock", ARGV[2], "PX", 30000)
return {redis.call("HGETALL", ARGV[1] .. id), id, 0}`;
const FINISH = `
if redis.call("GET", ARGV[1] .. ARGV[2] .. ":lock") ~= ARGV[3] then return -2 end
redis.call("DEL", ARGV[1] .. ARGV[2] .. ":lock")
if redis.call("LREM", KEYS[1], -1, ARGV[2]) == 0 then return -3 end
redis.call("ZADD", KEYS[2], ARGV[4], ARGV[2])
redis.call("HMSET", ARGV[1] .. ARGV[2], "result", ARGV[5], "finishedOn", ARGV[4])
return {redis.call("LLEN", KEYS[1]), cjson.decode(ARGV[5]).ok and "ok" or "failed"}`;
/** A retry set whose members are JSON: taken if due, and pushed with one field changed. */
const DEQUEUE_DUE = `
local jobs = redis.call("zrange", KEYS[1], "-inf", ARGV[1], "byscore", "limit", 0, 1)
if jobs[1] then
  redis.call("zrem", KEYS[1], jobs[1])
  local job = cjson.decode(jobs[1])
  redis.call("lpush", "queue:" .. job.queue, job.id)
  return job.id
end`;
const DONE_UNIQUE = `
if redis.call("LREM", KEYS[1], 0, ARGV[1]) == 0 then return redis.error_reply("NOT FOUND") end
if redis.call("ZREM", KEYS[2], ARGV[1]) == 0 then return redis.error_reply("NOT FOUND") end
local n = redis.call("INCR", KEYS[3])
if tonumber(n) == 1 then redis.call("EXPIREAT", KEYS[3], ARGV[2]) end
if redis.call("GET", KEYS[4]) == ARGV[1] then redis.call("DEL", KEYS[4]) end
return redis.status_reply("OK")`;
const INVALIDATE_BY_TAG = `
local removed = 0
for _, tag in ipairs(KEYS) do
  local cursor = "0"
  repeat
    local step = redis.call("SSCAN", tag, cursor, "COUNT", 100)
    cursor = step[1]
    for _, key in ipairs(step[2]) do removed = removed + redis.call("UNLINK", key) end
  until cursor == "0"
  redis.call("DEL", tag)
end
return removed`;

/** { name, priority, delay } as msgpackr and others pack it. */
function packed(fields: Readonly<Record<string, string | number>>): Uint8Array {
  const text = (value: string): number[] => [0xa0 | value.length, ...Buffer.from(value)];
  const parts = Object.entries(fields).flatMap(([name, value]) => [
    ...text(name),
    ...(typeof value === 'string' ? text(value) : [0xcd, value >> 8, value & 255]),
  ]);
  return Uint8Array.from([0x80 | Object.keys(fields).length, ...parts]);
}

const add = (fields: Readonly<Record<string, string | number>>): Arg[] => [
  'EVAL',
  ADD_JOB,
  1,
  'bull:q:',
  packed(fields),
  '{"a":1}',
  1000,
];
const fetch: readonly Arg[] = [
  'EVAL',
  FETCH,
  3,
  'bull:q:wait',
  'bull:q:active',
  'bull:q:prioritized',
  'bull:q:',
  'token',
];

const FLOWS: Readonly<Record<string, ReadonlyArray<readonly Arg[]>>> = {
  'a lock': [
    ['SET', 'lock', 'mine', 'NX', 'PX', 10000],
    ['EVAL', RELEASE, 1, 'lock', 'theirs'],
    ['EVAL', EXTEND, 1, 'lock', 'mine', 20000],
    ['EVAL', EXTEND, 2, 'lock', 'other', 'mine', 20000],
    ['EVAL', EXTEND, 1, 'lock', 'theirs', 1],
    ['EVAL', RELEASE, 1, 'lock', 'mine'],
    ['EVAL', RELEASE, 1, 'lock', 'mine'],
  ],
  'rate limits': [
    ...Array.from({ length: 4 }, () => ['EVAL', FIXED_WINDOW, 1, 'fixed', 2, 60000]),
    ...[1000, 1001, 1002, 1003, 1990, 2001, 2002].map((now) => ['EVAL', SLIDING_WINDOW, 1, 'sliding', now, 1000, 3]),
    ...[0, 0.1, 0.2, 0.25, 3.7, 3.8, 100].map((now) => ['EVAL', TOKEN_BUCKET, 1, 'bucket', 0.7, 2, now]),
  ],
  'a queue with priorities and delays': [
    add({ name: 'plain', priority: 0, delay: 0 }),
    add({ name: 'late', priority: 0, delay: 500 }),
    add({ name: 'urgent', priority: 1, delay: 0 }),
    add({ name: 'less', priority: 9, delay: 0 }),
    add({ name: 'again', priority: 1, delay: 0 }),
    add({ name: 'own', priority: 0, delay: 0, id: 'custom' }),
    add({ name: 'own', priority: 0, delay: 0, id: 'custom' }),
    ['ZRANGE', 'bull:q:prioritized', 0, -1, 'WITHSCORES'],
    ['ZRANGE', 'bull:q:delayed', 0, -1, 'WITHSCORES'],
    ['EVAL', PROMOTE, 2, 'bull:q:delayed', 'bull:q:wait', 1200],
    ['EVAL', PROMOTE, 2, 'bull:q:delayed', 'bull:q:wait', 1500],
    ...Array.from({ length: 7 }, () => fetch),
    ['EVAL', FINISH, 2, 'bull:q:active', 'bull:q:completed', 'bull:q:', 1, 'stranger', 2000, '{"ok":true}'],
    ['EVAL', FINISH, 2, 'bull:q:active', 'bull:q:completed', 'bull:q:', 1, 'token', 2000, '{"ok":true}'],
    ['LRANGE', 'bull:q:active', 0, -1],
    ['XRANGE', 'bull:q:events', '-', '+'],
    ['KEYS', 'bull:q:completed'],
    // This one fails after its writes, which only Redis keeps.
    ['EVAL', FINISH, 2, 'bull:q:active', 'bull:q:completed', 'bull:q:', 2, 'token', 2000, '{"ok":'],
  ],
  'jobs as JSON in a retry set': [
    ['ZADD', 'retry', 10, '{"queue":"mail","id":"j1"}', 20, '{"queue":"mail","id":"j2"}'],
    ['EVAL', DEQUEUE_DUE, 1, 'retry', 15],
    ['EVAL', DEQUEUE_DUE, 1, 'retry', 15],
    ['EVAL', DEQUEUE_DUE, 1, 'retry', 25],
    ['LRANGE', 'queue:mail', 0, -1],
  ],
  'a unique task that is done': [
    ['RPUSH', 'active', 't1'],
    ['ZADD', 'lease', 5, 't1'],
    ['SET', 'unique', 't1'],
    ['EVAL', DONE_UNIQUE, 4, 'active', 'lease', 'processed', 'unique', 't1', 99999999999],
    ['EVAL', DONE_UNIQUE, 4, 'active', 'lease', 'processed', 'unique', 't1', 99999999999],
    ['EXISTS', 'unique', 'processed'],
  ],
  'a cache with tags': [
    ['MSET', 'p:1', 'a', 'p:2', 'b', 'p:3', 'c'],
    ['SADD', 'tag:x', 'p:1', 'p:2', 'p:9'],
    ['EVAL', INVALIDATE_BY_TAG, 2, 'tag:x', 'tag:none'],
    ['DBSIZE'],
  ],
};

besideBoth('scripts of the kinds that libraries send', [], (oracle, dialect) => {
  let node: OneNode;
  let holdfast: { wire(commands: ReadonlyArray<readonly Arg[]>): Promise<string[]> };

  beforeAll(async () => {
    node = await OneNode.startAs(dialect);
    holdfast = node.connect();
  });
  afterAll(() => node.stop());

  test.each(Object.entries(FLOWS))('%s', async (_, flow) => {
    const commands = [['FLUSHALL'], ...flow];
    const [ours, theirs] = await Promise.all([holdfast.wire(commands), oracle().wire(commands)]);
    for (const [i, command] of commands.entries())
      expect.soft(ours[i]?.replace(` ${UNDONE}`, ''), `${i}: ${command.join(' ').slice(0, 300)}`).toBe(theirs[i]);
    // None of these is to fail for a reason of its own on both sides.
    expect(theirs.filter((reply) => reply.startsWith('-ERR user_script') && !reply.includes('Expected'))).toEqual([]);
  });
});
