// Replies that a script has dropped do not use up its bytes. Those that it may have kept do.
import { describe, expect, test } from 'vitest';
import { KiB, MiB } from '../../../src/base/limits.ts';
import { commandFrame } from '../../../src/resp/frame.ts';
import { ManualNode } from '../../server/manual-node.ts';
import type { Arg } from '../../snapshots/any-command.ts';

const OUT_OF_BYTES = /^-ERR Script used up its budget of memory/;
const GET = "redis.call('GET', 'v')";
const MGET = "redis.call('MGET', 'v', 'v')";

function ask(node: ManualNode, ...args: Arg[]): string {
  const client = node.connect();
  client.sendBytes(commandFrame(args));
  while (node.commitAll().length > 0);
  return client.take();
}

/** Makes a node whose budget has room for 256 copies of the value `v`. */
function smallNode(...flags: string[]): ManualNode {
  const node = ManualNode.leader('--script-bytes-max', String(2 * MiB), ...flags);
  ask(node, 'SET', 'v', 'v'.repeat(8 * KiB));
  return node;
}

const loop = (before: string, turn: string, result = '1'): string =>
  `local t, n, last = {}, 0 ${before} for i = 1, 600 do ${turn} end return ${result}`;

test('a transfer that reads 1 MB for each of 1,200 items completes, unless it keeps what it reads', () => {
  const node = ManualNode.leader();
  ask(node, 'MSET', 'a', 100, 'b', 0, 'v', 'x'.repeat(1_000_000));
  const transfer = (turn: string): string => `redis.call('DECRBY', 'a', 100) local t, n = {}, 0
    for i = 1, 1200 do ${turn} end return redis.call('INCRBY', 'b', 100)`;
  expect(ask(node, 'EVAL', transfer(`n = n + #${GET}`), 0)).toBe(':100\r\n');
  ask(node, 'CONFIG', 'SET', 'script-bytes-max', 64 * MiB);
  expect(ask(node, 'EVAL', transfer(`t[i] = ${GET}`), 0)).toMatch(OUT_OF_BYTES);
});

describe('a script reads more than its budget', () => {
  test.each([
    ['', GET],
    ['', `local v = ${GET} if v and v ~= '' then t[i] = #v end`],
    ['', `local v = redis.pcall('GET', 'v') or '' n = n + v:len() + string.byte(v, 1)`],
    ['', `last = ${GET}`, '#{ last, n } - 1'],
    ['', `local from, to = string.find(${GET}, 'vv') n = n + to - from`],
    ['', `n = n + (tonumber(${GET}:sub(1, 20):match('%d+')) or 0)`],
    ['', `for word in ${GET}:gmatch('^x') do n = n + #word end`],
    ['', `redis.call('SET', 'copy', ${GET})`],
    ['', `for _, v in ipairs(${MGET}) do n = n + #v end`],
    ['', `local a, b = unpack(${MGET}) n = n + #a + #b`],
    ['', `n = n + #${MGET}[2]`],
    ['local call, len = redis.call, string.len', "n = n + len(call('GET', 'v'))"],
    [`local function get() return ${GET} end local function size(v) return #v end`, 'n = n + size(get())'],
  ])('%s %s', (before, turn, result = '1') => {
    expect(ask(smallNode(), 'EVAL', loop(before, turn, result), 0)).toBe(':1\r\n');
  });

  test('in a function', () => {
    const node = smallNode();
    const body = loop('', `n = n + #${GET}`);
    ask(node, 'FUNCTION', 'LOAD', `#!lua name=l\nredis.register_function('f', function() ${body} end)`);
    expect(ask(node, 'FCALL', 'f', 0)).toBe(':1\r\n');
  });

  test('until its steps are used up, which pay for the garbage', () => {
    const node = smallNode('--script-steps-max', '400000');
    expect(ask(node, 'EVAL', `for i = 1, 250 do ${GET} end return 1`, 0)).toBe(':1\r\n');
    expect(ask(node, 'EVAL', loop('', GET), 0)).toMatch(/^-ERR Script used up its budget of steps/);
  });
});

describe('a script that can still reach its replies is stopped', () => {
  const KEEP = 'local function keep(v) t[#t + 1] = v end';
  test.each([
    ['', `t[${GET}] = i`],
    ['', `table.insert(t, ${GET})`],
    ['', `t = { t, (${GET}) }`],
    ['', `last = ${GET} t[i] = n > 0 and 1 or last`],
    ['', `t[i] = last last = ${GET}`],
    ['', `local a, b = 1, ${GET} t[i] = b`],
    ["last = ''", `last = last .. ${GET}`],
    // V8's substrings refer to the whole string.
    ['', `t[i] = ${GET}:sub(1, 20)`],
    ['', `t[i] = string.match(${GET}, ('.'):rep(20))`],
    ['', `local _, _, part = ${GET}:find('(....................)') t[i] = part`],
    [`local function find(v) return v:find('(....................)') end`, `t[i] = { find(${GET}) }`],
    ['', `for part in ${GET}:gmatch(('.'):rep(20)) do t[i] = part break end`],
    ['', `t[i] = string.gmatch(${GET}, '.')`],
    ['', `t[i] = string.gmatch('', ${GET})`],
    ['', `t[i] = ${MGET}[1]`],
    ['', `for _, v in pairs(${MGET}) do t[i] = v end`],
    ['', `local _, reply = ipairs(${MGET}) t[i] = reply`],
    ['', `local _, v = assert(1, ${GET}) t[i] = v`],
    ['', `t[i] = { pcall(function() assert(unpack(redis.call('MGET', 'missing', 'v'))) end) }`],
    ['', `tostring(${MGET})`],
    ['', `local v = ${GET} t[i] = function() return v end`],
    ['', `local _, error = pcall(function() return _G[${GET}] end) t[i] = error`],
    [KEEP, `keep(${GET})`],
    [KEEP, `local len = keep len(${GET})`],
    [KEEP, `local string = { len = keep } string.len(${GET})`],
    [`${KEEP} local len = string.len len = keep`, `len(${GET})`],
    [KEEP, `local v = ${MGET} v.len = keep v:len()`],
    [KEEP, `for _ in keep, ${GET} do end`],
    ['local o = { len = function(_, v) t[#t + 1] = v end }', `o:len(${GET})`],
    ['local function keep(...) t[#t + 1] = ... end', `keep(${GET})`],
    ['local o = setmetatable({}, { __add = function(v) t[#t + 1] = v end })', `last = ${GET} + o`],
    ['local o = setmetatable({}, { __index = function(_, v) t[#t + 1] = v end })', `last = o[${GET}]`],
    [`local function get() return ${GET} end`, 'if i == 1 then get() else t[i] = get() end'],
    [`local function get() return ${GET} end`, 't[i] = { pcall(get) }'],
    [`local function get() return 1, ${GET} end`, 't[i] = { get() }'],
    [`local get = loadstring("local v = ${GET} return v")`, 't[i] = get()'],
    ['', `t[i] = coroutine.wrap(function() local v = ${GET} coroutine.yield() return #v end) t[i]()`],
    [`local function deep(d) local v = ${GET} return d > 0 and deep(d - 1) + #v or 0 end`, 'deep(600) break'],
  ])('%s %s', (before, turn) => {
    expect(ask(smallNode(), 'EVAL', loop(before, turn), 0)).toMatch(OUT_OF_BYTES);
  });

  test('also if each is in a variable of its own', () => {
    const locals = Array.from({ length: 150 }, (_, i) => `local v${i} = ${MGET}`).join(' ');
    expect(ask(smallNode(), 'EVAL', `${locals} return 1`, 0)).toMatch(OUT_OF_BYTES);
  });
});
