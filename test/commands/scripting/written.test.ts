// Scripts that were written to see one thing each, beside a live redis-server: replies, errors and what they leave
// behind are the same bytes.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { besideBoth } from '../beside-redis.ts';
import { AS_REDIS_8 } from '../dialects.ts';
import { OneNode } from '../one-node.ts';

type Arg = string | number;
interface Server {
  wire(commands: ReadonlyArray<readonly Arg[]>): Promise<string[]>;
}

const BEFORE: ReadonlyArray<readonly Arg[]> = [
  ['FLUSHALL'],
  ['SET', 's', '1'],
  ['HSET', 'h', 'f', 'v'],
  ['RPUSH', 'l', 'a', 'b', 'c'],
  ['ZADD', 'z', '1.5', 'm'],
  ['SADD', 'set', '1'],
];
const AFTER: ReadonlyArray<readonly Arg[]> = [
  ['GET', 's'],
  ['GET', 'x'],
  ['LRANGE', 'l', 0, -1],
  ['HGETALL', 'h'],
  ['DBSIZE'],
];

/** Scripts without keys and arguments. */
const SCRIPTS: Readonly<Record<string, readonly string[]>> = {
  'errors of redis.call': [
    'return redis.call("nosuch")',
    'return redis.call("get")',
    'return redis.call()',
    'return redis.call({})',
    'return redis.call("incr", "x", {})',
    'return redis.call(nil)',
    'return redis.call("set", "x", true)',
    'return redis.call("lpush", "s", "1")',
    'return redis.call("lpush", "s", "1")\n\n',
    '\n\nreturn redis.call("lpush", "s", "1")',
    'local function f() return redis.call("lpush", "s", "1") end\nreturn f()',
    'local function f()\nredis.call("lpush", "s", "1") end\nf() return 1',
    'return redis.call("config", "get", "maxmemory")',
    'return redis.call("multi")',
    'return redis.call("eval", "return 1", 0)',
    'return redis.call("blpop", "l", 0)',
    'return redis.call("config", "nosuch")',
    'return redis.call("incrby", "s", "a")',
    'redis.call("get", "x") redis.call("nosuch") redis.call("set", "x", 2)',
  ],
  'redis.pcall, pcall and errors as tables': [
    'return redis.pcall("nosuch")',
    'return redis.pcall()',
    'return redis.pcall("lpush", "s", "1")',
    'return redis.pcall("lpush", "s", "1").err',
    'return tostring(redis.pcall("lpush", "s", "1").ignore_error_stats_update)',
    'local ok, e = pcall(redis.call, "lpush", "s", "1") return {tostring(ok), type(e), e}',
    'local ok, e = pcall(error, {err="X y"}) return {tostring(ok), type(e), e}',
    'local ok, e = pcall(error, {1}) return {tostring(ok), type(e), e}',
    'local ok, e = pcall(error, "a") return {tostring(ok), e}',
    'local ok, e = pcall(function() error("a") end) return {tostring(ok), e}',
    'return {pcall(function(a, b) return a, b, 3 end, 1, 2)}',
    'return xpcall(function() error({err="a b"}) end, function(e) return type(e) end)',
    'return {xpcall(function() error("a") end, function(e) return "handled " .. e end)}',
    'error({err="My Err"})',
    'error({err="My Err", source="x", line=5})',
    'error({err="one"})',
    'error("plain")',
    'error("plain", 0)',
    'error("plain", 2)',
    'error(nil)',
    'error(5)',
    'error()',
    'error(redis.error_reply("MY error"))',
    'assert(false)',
    'assert(nil, "told")',
    'return redis.error_reply("x")',
    'return redis.error_reply("-x y")',
    'return redis.error_reply("-x")',
    'return redis.error_reply("My Err.")',
    'return redis.error_reply()',
    'return redis.error_reply(1)',
    'return redis.status_reply("FINE")',
    'return redis.status_reply(1)',
    'return {err="My Err."}',
    'return {err="one"}',
    'return {err="a\\r\\nb"}',
    'return {ok="a\\r\\nb"}',
  ],
  'the sandbox': [
    'return x',
    'x = 1',
    'local function f() x = 1 end f()',
    'return redis.x',
    'redis.x = 1',
    'return KEYS[1]',
    'KEYS[1] = "a" return KEYS',
    'KEYS = {} return KEYS',
    '_G.x = 1',
    'return _G.x',
    'return _G._G == _G',
    'string.x = 1',
    'return getmetatable("").__index == string',
    'getmetatable("").__index = nil',
    'getmetatable(_G).__index = nil',
    'return print',
    'return os',
    'return {next(os), type(os.clock()), type(next(os, "clock"))}',
    'os.clock = nil',
    'return os.time()',
    'return io',
    'return require',
    'return dofile',
    'return module',
    'return {type(load), type(loadstring), type(setfenv), type(getfenv), type(gcinfo), type(collectgarbage)}',
    'return loadstring("return 5")()',
    'return loadstring("return ")',
    'return string.dump(function() end):sub(1, 12)',
    'return loadstring(string.dump(function() return 1 end))()',
    'return {tostring(loadstring("\\27Lua")), select(2, loadstring("\\27Lua", "x"))}',
    'return string.dump(redis.call)',
    'return string.dump(1)',
    'return ("x"):rep(3)',
    'setmetatable(_G, {})',
    'rawset(_G, "x", 1)',
    'rawset(redis, "x", 1)',
    'table.insert(redis, 1)',
  ],
  'errors of the language': [
    'if',
    'return nil.x',
    'local a return a.x',
    'local a = {} return a.b.c',
    'return 1 + {}',
    'return "a" + 1',
    'return {} .. "a"',
    'return 1 < "2"',
    'return #5',
    'local a = 5 a()',
    'redis.nosuch()',
    'string.rep()',
    'return ("x"):rep({})',
    'table.sort({1, 2, 3}, function(a, b)\n error("in sort") end)',
    'return tonumber("z", 99)',
  ],
  'what a script returns': [
    'return',
    '',
    'return nil',
    'return true',
    'return false',
    'return 3.99',
    'return -3.99',
    'return 1e300',
    'return 0/0',
    'return -1/0',
    'return 2^53',
    'return 2^62',
    'return "a\\0b"',
    'return ""',
    'return {}',
    'return {1, 2, 3.9, "a", {ok="fine"}, {err="bad thing"}, nil, 4}',
    'return {{{}}, {1, {2}}}',
    'return {1, false, true}',
    'return {a=1}',
    'return {double=3.5}',
    'return {double="3.5"}',
    'return {big_number="123"}',
    'return {big_number="1\\r\\n3"}',
    'return {verbatim_string={format="txt", string="abc"}}',
    'return {verbatim_string={string="abc"}}',
    'return {map={a=1}}',
    'return {map={}}',
    'return {map={{1}}}',
    'return {set={a=true}}',
    'return function() end',
    'return cjson.null',
    'return {1, cjson.null, function() end, 3}',
    'return coroutine.create(function() end)',
    'return 1, 2',
  ],
  'what commands give a script': [
    'return redis.call("ping")',
    'return redis.call("ping", "a")',
    'return redis.call("echo", "a")',
    'return redis.call("get", "nosuch")',
    'return tostring(redis.call("get", "nosuch"))',
    'return type(redis.call("get", "s"))',
    'return type(redis.call("incr", "s"))',
    'return redis.call("set", "x", "1").ok',
    'return redis.call("set", "x", "1", "NX", "XX")',
    'return redis.call("hgetall", "h")',
    'return redis.call("lrange", "l", 0, -1)',
    'return #redis.call("lrange", "l", 0, -1)',
    'return redis.call("lrange", "nosuch", 0, -1)',
    'return redis.call("mget", "s", "nosuch", "s")',
    'return tostring(redis.call("mget", "s", "nosuch", "s")[2])',
    'return redis.call("zscore", "z", "m")',
    'return type(redis.call("zscore", "z", "m"))',
    'return redis.call("type", "z")',
    'return redis.call("sscan", "set", 0)',
    'return redis.call("zscan", "z", 0)',
    'return redis.call("hscan", "h", 0)',
    'return redis.call("object", "encoding", "s")',
    'return redis.call("blpop", "l", "1")',
    'return redis.call("xread", "block", 0, "streams", "x", "0")',
    'return redis.call("xread", "streams", "x", "0")',
    'redis.call("xadd", "x", "1-1", "f", "v") return redis.call("xread", "streams", "x", "0")',
  ],
  'commands that would wait': [
    ...['"l"', '"z"', '"nosuch"'].flatMap((key) => [
      ...['blpop', 'brpop', 'bzpopmin', 'bzpopmax'].map((name) => `return redis.call("${name}", ${key}, 0)`),
      `return redis.call("brpoplpush", ${key}, "l", 0)`,
      `return redis.call("blmove", ${key}, "l", "left", "right", 0)`,
      `return redis.call("blmpop", 0, 1, ${key}, "left")`,
      `return redis.call("bzmpop", 0, 1, ${key}, "min")`,
    ]),
    'return redis.call("blpop", "l", -1)',
    '#!lua flags=no-writes\nreturn redis.call("blpop", "l", 0)',
    ...['"0"', '"$"'].flatMap((id) =>
      [
        `"xread", "block", 0, "streams", "x", ${id}`,
        '"xreadgroup", "group", "g", "c", "block", 0, "streams", "x", ">"',
      ].map(
        (read) =>
          `redis.call("xadd", "x", "1-1", "f", "v") redis.call("xgroup", "create", "x", "g", ${id}) return redis.call(${read})`,
      ),
    ),
    ...['1, 0', '-1, 5', '"a", 0', '1, "a"', '1, -1', '1, "9223372036854775807"'].map(
      (given) => `return redis.call("wait", ${given})`,
    ),
  ],
  RESP3: [
    'redis.setresp(3) return redis.call("hgetall", "h")',
    'redis.setresp(3) return redis.call("hgetall", "h").map.f',
    'redis.setresp(3) return redis.call("smembers", "set")',
    'redis.setresp(3) return tostring(redis.call("smembers", "set").set["1"])',
    'redis.setresp(3) return redis.call("zscore", "z", "m")',
    'redis.setresp(3) return redis.call("zscore", "z", "m").double == 1.5',
    'redis.setresp(3) return type(redis.call("get", "nosuch"))',
    'redis.setresp(3) return redis.call("mget", "s", "nosuch", "s")',
    'redis.setresp(3) return {redis.call("get", "nosuch"), 1}',
    'redis.setresp(3) return true',
    'redis.setresp(3) return false',
    'redis.setresp(3) return {true, false}',
    'redis.setresp(3) redis.setresp(2) return redis.call("hgetall", "h")',
    'return redis.setresp(4)',
    'return redis.setresp()',
    'return redis.setresp("3")',
  ],
  'numbers as arguments': [
    ...['19.99', '1/3', '1e-5', '1.5e-7', '5e-324', '2^62', '-2^62', '2^62 + 1024', '5e18', '2^63', '1e23', '-1/0'].map(
      (number) => `return redis.call("echo", ${number})`,
    ),
    'return redis.call("incrby", "x", 1e17)',
    'return redis.call("incrby", "x", -tonumber("0"))',
    'redis.call("zadd", "z", 0.1, "m") return {redis.call("zscore", "z", "m"), {double=0.1}}',
    'return redis.call("set", "x", 1.5)',
    'redis.call("set", "x", 0.1) return redis.call("get", "x")',
    'redis.call("set", "x", 1e15) return redis.call("get", "x")',
    'redis.call("set", "x", 1e17) return redis.call("get", "x")',
    'redis.call("set", "x", 1e100) return redis.call("get", "x")',
    'redis.call("set", "x", 2^53 + 1) return redis.call("get", "x")',
    'redis.call("set", "x", 1/0) return redis.call("get", "x")',
    'redis.call("set", "x", 0/0) return redis.call("get", "x")',
    'redis.call("set", "x", -0.0) return redis.call("get", "x")',
    'redis.call("set", "x", 3.0) return redis.call("get", "x")',
    'redis.call("set", 5, 3.0) return redis.call("get", "5")',
  ],
  'the redis table': [
    'return {redis.sha1hex(""), redis.sha1hex("abc"), redis.sha1hex(5)}',
    'return redis.sha1hex()',
    'return redis.sha1hex(1, 2)',
    'return redis.log(redis.LOG_DEBUG, "hi")',
    'return redis.log("x")',
    'return redis.log(10, "x")',
    'return redis.log("a", "x")',
    'return redis.set_repl(redis.REPL_ALL)',
    'return redis.set_repl(9)',
    'return redis.set_repl()',
    'return redis.acl_check_cmd("set", "a")',
    'return redis.acl_check_cmd("nosuch", "a")',
    'return redis.acl_check_cmd("set", "a", "b")',
    'return redis.acl_check_cmd()',
    'return redis.breakpoint()',
    'return redis.debug("x")',
    'return redis.replicate_commands()',
    'return {redis.REPL_ALL, redis.REPL_AOF, redis.REPL_SLAVE, redis.REPL_REPLICA, redis.REPL_NONE}',
    'return {redis.LOG_DEBUG, redis.LOG_VERBOSE, redis.LOG_NOTICE, redis.LOG_WARNING}',
    'local names = {} for name in pairs(redis) do names[#names + 1] = name end table.sort(names) return names',
    'local names = {} for name in pairs(_G) do names[#names + 1] = name end table.sort(names) return names',
  ],
  databases: [
    'redis.call("select", 5) redis.call("set", "x", 1) return redis.call("dbsize")',
    'return redis.call("select", 99)',
    'return redis.call("select", "a")',
    'redis.call("select", 5) return redis.call("swapdb", 5, 0)',
    'return redis.call("flushall")',
    'return redis.call("move", "s", 3)',
  ],
  'the first line': [
    '#!lua\nreturn redis.call("get", "s")',
    '#!lua',
    '#!lua flags=no-writes\nreturn redis.call("get", "s")',
    '#!lua flags=no-writes\nreturn redis.call("set", "s", 2)',
    '#!lua flags=no-writes\nreturn redis.pcall("sort", "l")',
    '#!lua flags=no-writes,allow-stale\nreturn 1',
    '#!lua flags=nosuch\nreturn 1',
    '#!lua flags=\nreturn 1',
    '#!lua flags=no-writes,\nreturn 1',
    '#!lua name=a\nreturn 1',
    '#!lua  "flags=no-writes"\nreturn 1',
    '#!lua "flags=no-writes\nreturn 1',
    '#!perl\nreturn 1',
    '#!lua\nerror("second line")',
  ],
};

/** Whole commands. */
const COMMANDS: ReadonlyArray<readonly Arg[]> = [
  ['EVAL', 'return {KEYS, ARGV, #KEYS, #ARGV}', 2, 'a', 'b', 'c', 'd\0e'],
  ['EVAL', 'return {KEYS[1], KEYS[2], ARGV[1]}', 1, 'a'],
  ['EVAL', 'return 1', 'a'],
  ['EVAL', 'return 1', -1],
  ['EVAL', 'return 1', 1],
  ['EVAL', 'return 1', '99999999999999999999'],
  ['EVAL', 'return 1', '9999999999999999'],
  ['EVAL', 'return 1'],
  ['EVALSHA', 'e0e1f9fabfc9d4800c877a703b823ac0578ff8db', 0],
  ['EVAL', 'return 1', 0],
  ['EVALSHA', 'e0e1f9fabfc9d4800c877a703b823ac0578ff8db', 0],
  ['EVALSHA', 'E0E1F9FABFC9D4800C877A703B823AC0578FF8DB', 0],
  ['EVALSHA', 'E0E1F9FABFC9D4800C877A703B823AC0578FF8DB', 'x'],
  ['EVALSHA', 'e0e1', 0],
  ['EVALSHA', 'e0e1', 'x'],
  ['EVALSHA', 'f0e1f9fabfc9d4800c877a703b823ac0578ff8db', 'x'],
  ['SCRIPT', 'EXISTS', 'e0e1f9fabfc9d4800c877a703b823ac0578ff8db', 'E0E1F9FABFC9D4800C877A703B823AC0578FF8DB', 'x'],
  ['SCRIPT', 'FLUSH', 'x'],
  ['SCRIPT', 'FLUSH', 'ASYNC', 'x'],
  ['SCRIPT', 'FLUSH', 'SYNC'],
  ['SCRIPT', 'EXISTS', 'e0e1f9fabfc9d4800c877a703b823ac0578ff8db'],
  ['SCRIPT', 'LOAD', 'return 1'],
  ['SCRIPT', 'LOAD', 'return 1'],
  ['SCRIPT', 'LOAD', 'return ('],
  ['SCRIPT', 'LOAD', '#!lua flags=x\nreturn 1'],
  ['SCRIPT', 'LOAD'],
  ['SCRIPT', 'EXISTS'],
  ['SCRIPT', 'KILL'],
  ['SCRIPT', 'NOSUCH'],
  ['SCRIPT'],
  ['EVALSHA', 'e0e1f9fabfc9d4800c877a703b823ac0578ff8db', 0],
  ['EVAL_RO', 'return redis.call("get", KEYS[1])', 1, 's'],
  ['EVAL_RO', 'return redis.call("set", KEYS[1], 2)', 1, 's'],
  ['EVAL_RO', 'return redis.pcall("set", KEYS[1], 2)', 1, 's'],
  ['EVAL_RO', '#!lua\nreturn 1', 0],
  ['EVAL_RO', '#!lua flags=no-writes\nreturn 1', 0],
  ['EVALSHA_RO', 'e0e1f9fabfc9d4800c877a703b823ac0578ff8db', 0],
  ['MULTI'],
  ['SET', 'x', 1],
  ['EVAL', 'return redis.call("incr", "x")', 0],
  ['EVAL', 'return redis.call("nosuch")', 0],
  ['EVAL_RO', 'return redis.call("get", "x")', 0],
  ['SELECT', 3],
  ['EVAL', 'return redis.call("incr", "x")', 0],
  ['EXEC'],
  ['SELECT', 0],
  ['COMMAND', 'GETKEYS', 'EVAL', 'return 1', 2, 'a', 'b', 'c'],
  ['COMMAND', 'GETKEYS', 'EVAL', 'return 1', 0],
];

/** Matches the scripts whose results are those of Redis 8.8 with either reply form. */
const UNLIKE_REDIS_7 =
  /"(?:b[lrz]\w*(?:pop|move)\w*|block|wait)"|\bos\b|"incrby", "x", (?:1e17|-tonumber)|pairs\(_G\) do names/;

besideBoth('scripts', [], (oracle, dialect) => {
  let node: OneNode;
  let holdfast: Server;

  beforeAll(async () => {
    node = await OneNode.startAs(dialect);
    holdfast = node.connect();
  });
  afterAll(() => node.stop());

  const groups = Object.entries(SCRIPTS)
    .map(
      ([name, all]) => [name, all.filter((script) => dialect === AS_REDIS_8 || !UNLIKE_REDIS_7.test(script))] as const,
    )
    .filter(([, scripts]) => scripts.length > 0);

  test.each(groups)('%s', async (_, scripts) => {
    for (const script of scripts) {
      for (const protocol of [2, 3]) {
        const commands = [['HELLO', protocol], ...BEFORE, ['EVAL', script, 0], ...AFTER];
        const [ours, theirs] = await Promise.all([holdfast.wire(commands), oracle().wire(commands)]);
        expect.soft(ours.slice(1), `RESP${protocol}: ${script}`).toEqual(theirs.slice(1));
      }
    }
    await Promise.all([holdfast, oracle()].map((server) => server.wire([['HELLO', 2]])));
  });

  test('whole commands', async () => {
    await Promise.all([holdfast, oracle()].map((server) => server.wire(BEFORE)));
    for (const command of COMMANDS) {
      const [ours, theirs] = await Promise.all([holdfast.wire([command]), oracle().wire([command])]);
      expect.soft(ours, command.join(' ')).toEqual(theirs);
    }
  });
});
