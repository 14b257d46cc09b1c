// Logs before machine version 4 count steps and bytes by the prices of their time: where a script of theirs ended for
// want of budget or depth, it ends in the same place for ever. The numbers below are those of 1eb260c.
import { expect, test } from 'vitest';
import { Budget } from '../../../src/commands/lua/budget.ts';
import { compile } from '../../../src/commands/lua/compile.ts';
import { LuaState } from '../../../src/commands/lua/state.ts';
import { environmentOf } from '../../../src/commands/scripting/globals.ts';
import { oldAt } from '../../../src/old/old.ts';

const STEPS = 2 ** 40;
const BYTES = 2 ** 40;
const SETUP = `local s, long, t, n = 'hello world', ('abcd'):rep(1000), {}, 0 local same, list, m = ('abcd'):rep(999) .. 'abcd', {3, 1, 2}, {__add = function() return 1 end}
local object, deep = setmetatable({}, {__index = function(t, k) n = n + 1 return k < 1 and 0 or t[k - 1] end}), {{{1}, 2}, a = {b = 1.5}}\n`;

/** What is run, and the steps and bytes that it took. */
const USED: ReadonlyArray<readonly [body: string, steps: number, bytes: number]> = [
  ['for i = 1, 100 do n = n + i end', 120, 13988],
  ["for i = 1, 100 do t[i] = i t['k' .. i] = {i} end", 220, 44680],
  ['for i = 1, 100 do s = s .. i end', 120, 17391],
  ['for i = 1, 20 do local u = long .. i t[i] = u t[-i] = long end', 60, 253090],
  ['for i = 1, 50 do t[i] = s .. (i + 0.5) end', 3120, 17529],
  ['for i = 1, 50 do local u = {a = i, b = 2} local v = {1, 2, i} local w = {1, a = 2, [i + 5] = 3} end', 170, 57188],
  ['for i = 1, 50 do t[i] = function() return i end end', 70, 21588],
  ['for k, v in pairs({1, 2, a = 3}) do n = n + 1 end for i, v in ipairs(list) do n = n + v end', 27, 14260],
  ['for i = 1, 20 do if long == same then n = n + 1 end if long < same then n = n - 1 end t[long] = i end', 80, 14084],
  [
    "table.sort(list) table.insert(list, 1, 5) table.remove(list, 1) table.insert(list, 9) n = table.concat(list, ',') .. table.maxn(list)",
    38.75,
    14123,
  ],
  ['table.sort(list, function(a, b) return a > b end) table.foreach(list, function() end)', 23, 14244],
  [
    "n = long:find('da', 1, true) n = long:find('d.-a') n = s:match('(%w+) (%w+)') n = s:gsub('o', '0') n = s:gsub('%w+', string.upper)",
    389,
    14416,
  ],
  [
    "n = long:sub(5, 900) .. long:byte(1) .. long:reverse():upper():lower() .. ('x'):rep(100) .. string.char(65, 66) .. #long",
    528,
    63188,
  ],
  ["for w in long:gmatch('bc') do n = n + 1 end", 13054, 13988],
  ["n = string.format('%d %s %5.2f %q %g', 5, long, 2.5, s, 1e100)", 141, 18049],
  ["n = tostring(t) .. tostring(1.5) .. tostring(nil) .. tonumber('12') + tonumber('ff', 16)", 202, 14050],
  ["n = select('#', unpack(list)) + math.sin(1) + math.max(1, 2, 3) + math.floor(2.5) + math.random(5)", 189, 13988],
  ["pcall(error, 'x') pcall(function() local x = nil + 1 end) xpcall(error, function(e) return e end)", 922, 14244],
  ["n = loadstring('return 1 + 2')() n = load(function() return nil end)", 5221, 14716],
  ['t = setmetatable({}, m) n = t + t n = object[50]', 27, 14116],
  [
    `n = cjson.encode(deep) .. cjson.encode(list) .. cjson.encode(long) n = cjson.decode('{"a":[1,2,{"b":null}]}')`,
    1346,
    22444,
  ],
  ['n = cmsgpack.pack(deep, list, long) n = cmsgpack.unpack(cmsgpack.pack(deep))', 118, 18524],
  [
    "n = struct.pack('>HIs', 1, 2, long) n = struct.unpack('>H', 'abcd') n = struct.size('HH') n = bit.band(1, 3) + #bit.tohex(5)",
    30,
    14016,
  ],
  ["n = redis.sha1hex(long) n = redis.error_reply('x y') n = redis.status_reply('x')", 572, 13988],
  [
    'local c = coroutine.wrap(function() for i = 1, 10 do coroutine.yield(i) end end) for i = 1, 10 do n = n + c() end',
    142,
    16164,
  ],
  [
    'return 1 + n * 2 - n * 3 - n * 4 - n - n - n - n - n - n - n - n - n - n - n - n - n - n - n - n - n - n - n - n - n - n - n - n - n - n - n - n - n',
    29,
    13988,
  ],
];

/** Functions that call themselves until the stack is full, and how deep they came. */
const DEPTHS: ReadonlyArray<readonly [body: string, levels: number]> = [
  ['f = function() n = n + 1 f() end f()', 2321],
  ['f = function(a, b, c) n = n + 1 local d, e = 1, 2 return 1 + f(a, b, c) end f()', 1741],
  ['f = function(...) n = n + 1 f(...) end f(1, 2, 3)', 1160],
  [
    'f = function(...) n = n + 1 f(...) end f(unpack({0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23, 24, 25, 26, 27, 28, 29, 30, 31, 32, 33, 34, 35, 36, 37, 38, 39, 40, 41, 42, 43, 44, 45, 46, 47, 48, 49, 50, 51, 52, 53, 54, 55, 56, 57, 58, 59}))',
    331,
  ],
  ['f = function() n = n + 1 f(1, 2, 3, 4, 5, 6) end f()', 2321],
  ["f = function() n = n + 1 pcall(f) error('x') end f()", 436],
  ['f = function() n = n + 1 table.sort({1, 2}, f) end f()', 436],
  ["f = function() n = n + 1 string.gsub('a', 'a', f) end f()", 436],
  ["f = function() n = n + 1 loadstring('return ...')(f)() end f()", 1741],
  ['f = function() n = n + 1 return n * (n * (n * (n * (n * (n * (n * f())))))) end f()', 1392],
  ['f = function() n = n + 1 for x in f do end end f()', 697],
  ['f = function() n = n + 1 coroutine.wrap(f)() end f()', 217],
  ['n = 0 local x = object[1e9]', 435],
  [
    'f = function() n = n + 1 return n - 1 - 1 - 1 - 1 - 1 - 1 - 1 - 1 - 1 - 1 - 1 - 1 - 1 - 1 - 1 - 1 - 1 - 1 - 1 - 1 - 1 - 1 - 1 - 1 - 1 - 1 - 1 - 1 - 1 - 1 - 1 - f() end f()',
    870,
  ],
  [
    'f = function() n = n + 1 local a = list[list[list[list[list[list[list[list[list[list[list[list[1]]]]]]]]]]]] f() end f()',
    1741,
  ],
];

function run(body: string): { state: LuaState; results: readonly unknown[] } {
  const state = new LuaState(environmentOf(oldAt(3)).scriptLibrary, new Budget(STEPS, BYTES, false), () => 0.5);
  return { state, results: compile(SETUP + body, '@old', false).run(state) };
}

test('the budget that scripts of older logs use has not changed', () => {
  const used = USED.map(([body]) => {
    const { budget } = run(body).state;
    return [body, STEPS - budget.steps, BYTES - budget.bytes];
  });
  expect(used).toEqual(USED);
});

test('how deep functions go in older logs has not changed', () => {
  const reached = DEPTHS.map(([body]) => [
    body,
    run(`local f local ok, e = pcall(function() ${body} end) return n`).results[0],
  ]);
  expect(reached).toEqual(DEPTHS);
});
