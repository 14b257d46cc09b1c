// Scripts that never end, each in another way: what counts towards the budget must go with the time that it takes, or
// one of them holds up every node for far longer than another. SCRIPT_COSTS=1 prints what a step takes in each.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { AFTER_WRITE_FACTOR } from '../../../src/base/record-budgets.ts';
import { OneNode } from '../one-node.ts';

const STEPS = 1_000_000;
/** Many times what most take: machines differ, and the first turns are slow. */
const STEP_NANOSECONDS_MAX = 1000;

const LOOPS: readonly string[] = [
  '',
  'i = i + 1',
  't[#t + 1] = 1',
  't[i % 1000] = i',
  't["k" .. (i % 1000)] = i',
  'local u = {1, 2, 3}',
  'local u = {a = 1, b = 2}',
  'redis.call("ping")',
  'redis.call("get", "a")',
  'redis.call("set", "a", "b")',
  'redis.call("incr", "c")',
  'redis.call("exists", "none")',
  'redis.call("dbsize")',
  'redis.call("lrange", "l", 0, -1)',
  'redis.call("zrange", "z", 0, -1, "withscores")',
  'redis.call("sort", "l")',
  'redis.call("copy", "z", "z2", "replace")',
  'redis.call("zunionstore", "z3", 1, "z")',
  'redis.call("dump", "l")',
  'redis.call("restore", "l2", 0, redis.call("dump", "l"), "replace")',
  'redis.call("lrem", "l", 0, "none")',
  'redis.call("zscan", "z", 0)',
  'redis.call("memory", "usage", "z", "samples", 0)',
  'redis.call("blpop", "none", 0)',
  'os.clock()',
  'redis.call("keys", "*")',
  'redis.call("setbit", "far", 2^24, 1) redis.call("del", "far")',
  'redis.call("setrange", "far", 2^21, "x") redis.call("del", "far")',
  'redis.call("bitfield", "far", "set", "u8", 2^24, 1) redis.call("del", "far")',
  'pcall(redis.call, "nocommand")',
  'redis.pcall("hget", "a", "x")',
  'pcall(redis.call, "hget", "a", "x")',
  'pcall(error, "x")',
  'pcall(function() local x = nil + 1 end)',
  'string.format("%d %s %5.2f", 1, "x", 2.5)',
  '("hello world"):find("o w")',
  '("hello world"):gsub("o", "0")',
  '("x"):rep(100)',
  'tostring({})',
  'tostring(i + 0.5)',
  'local s = i + 0.5 .. ""',
  'tonumber("12.5")',
  'local u = {} for j = 1, 10 do u[j] = 10 - j end table.sort(u)',
  'unpack({1, 2, 3})',
  'math.sin(i)',
  'math.random()',
  'setmetatable({}, {__index = function() end})',
  'cjson.encode({a = 1, b = {1, 2, 3}})',
  'cjson.decode("[1,2,[3]]")',
  'cmsgpack.pack({1, 2, 3})',
  'struct.pack("HH", 1, 2)',
  'bit.band(1, 3)',
  'redis.sha1hex("x")',
  'loadstring("return 1")',
  'coroutine.wrap(function() end)()',
  'for k, v in pairs({1, 2, 3}) do end',
  'redis.log(redis.LOG_WARNING, "x")',
];

let node: OneNode;
beforeAll(async () => {
  node = await OneNode.start();
  await node.connect().wire([
    ['CONFIG', 'SET', 'script-steps-max', STEPS],
    ['RPUSH', 'l', ...Array.from({ length: 100 }, (_, i) => i)],
    ['ZADD', 'z', ...Array.from({ length: 300 }, (_, i) => [i, `m${i}`]).flat()],
  ]);
});
afterAll(() => node.stop());

test('however a script runs away, a step takes about as long', { tags: 'timed' }, async () => {
  const slow: string[] = [];
  for (const body of LOOPS) {
    const before = process.cpuUsage();
    const [reply] = await node.connect().wire([['EVAL', `local t, i = {}, 0 while true do i = i + 1 ${body} end`, 0]]);
    const { user, system } = process.cpuUsage(before);
    expect(reply, body).toMatch(/^-ERR Script used up its budget of (steps|memory) /);
    const nanoseconds =
      ((user + system) * 1000) / (reply!.includes('were undone') ? AFTER_WRITE_FACTOR * STEPS : STEPS);
    if (process.env['SCRIPT_COSTS'] !== undefined)
      console.log(`${nanoseconds.toFixed(1).padStart(8)} ns  ${reply!.slice(30, 36)}  ${body}`);
    if (nanoseconds > STEP_NANOSECONDS_MAX) slow.push(`${Math.round(nanoseconds)} ns: ${body}`);
  }
  expect(slow).toEqual([]);
});

test('a source that takes long to compile is refused', async () => {
  const source = `return 1 --${'x'.repeat(2 * 1024 * 1024)}`;
  const replies = await node.connect().wire([
    ['EVAL', source, 0],
    ['SCRIPT', 'LOAD', source],
    ['FUNCTION', 'LOAD', `#!lua name=a\n${source}`],
  ]);
  expect(replies).toEqual(Array(3).fill('-ERR a script or library may have 2 MiB: pass data as arguments\r\n'));
});

test('calls in scripts count for INFO, on the node of the client', async () => {
  const script =
    'redis.call("SET", "counted", 1) redis.pcall("LPUSH", "counted", 1) redis.pcall("SUBSCRIBE", "x") return redis.call("GETDEL", "counted")';
  const [, , , stats, errors] = await node.connect().wire([
    ['CONFIG', 'RESETSTAT'],
    ['EVAL', script, 0],
    ['EVAL', 'return redis.call("NONE")', 0],
    ['INFO', 'commandstats'],
    ['INFO', 'errorstats'],
  ]);
  expect(stats).toMatch(/cmdstat_lpush:calls=1,.*rejected_calls=0,failed_calls=1\b/);
  expect(stats).toMatch(/cmdstat_subscribe:calls=0,.*rejected_calls=1,failed_calls=0\b/);
  expect(stats).toMatch(/cmdstat_getdel:calls=1,.*rejected_calls=0,failed_calls=0\b/);
  expect(errors).toContain('errorstat_WRONGTYPE:count=1\r\n');
  // The one that was caught, and the one that is the reply.
  expect(errors).toContain('errorstat_ERR:count=2\r\n');
});

test('a reply has a limit, however often a table holds itself', async () => {
  const itself = 'local t = {} for i = 1, 10000 do t[i] = t end ';
  const replies = await node.connect().wire([
    ['EVAL', `${itself}return t`, 0],
    ['EVAL', `${itself}return cjson.encode(t)`, 0],
    ['EVAL', `${itself}return cmsgpack.pack(t)`, 0],
    ['EVAL', `${itself}cjson.encode_max_depth(1e9) return cjson.encode(t)`, 0],
    ['EVAL', 'local s, t = ("x"):rep(2^20), {} for i = 1, 600 do t[i] = s end return t', 0],
    ['EVAL', 'return {err = ("x"):rep(2^20)}', 0],
    ['EVAL', 'error(("x"):rep(2^20), 0)', 0],
  ]);
  expect(replies[0]).toBe("-ERR a script's reply has at most 512 MiB\r\n");
  for (const spent of replies.slice(1, 4)) expect(spent).toMatch(/^-ERR Script used up its budget of (steps|memory) /);
  expect(replies[4]).toBe(replies[0]);
  for (const error of replies.slice(5)) expect(error.length).toBeLessThan(70_000);
});
