// What functions and operations cost where their arguments are long: a budget of steps must end whatever is done with
// them in about the same time. SCRIPT_COSTS=1 prints the seconds that a whole budget of 500 million steps would take.
import { expect, test } from 'vitest';
import { Budget, BudgetError, STEPS_DEFAULT } from '../../../src/commands/lua/budget.ts';
import { compile } from '../../../src/commands/lua/compile.ts';
import { LuaState } from '../../../src/commands/lua/state.ts';
import type { LuaFunction } from '../../../src/commands/lua/values.ts';
import { environmentOf } from '../../../src/commands/scripting/globals.ts';
import { TODAY } from '../../../src/old/old.ts';

const STEPS = 500_000;
/**
 * Some 10 ms are usual, and the first turns of a function many times slower. Where length was free, it took a minute or
 * more.
 */
const SECONDS_MAX = 3;

const SETUP = `local big, same = ('abcdefgh'):rep(2^17), ('abcdefgh'):rep(2^17 - 1) .. 'abcdefgh' local near = ('abcdefgh'):rep(2^17 - 1) .. 'abcdefgx'
local digits, blanks, mid, late = ('1'):rep(2^20) .. 'x', (' '):rep(2^20), ('a'):rep(2^16), ('a'):rep(2^16) .. 'b' local needle = 'b' .. ('a'):rep(2^14)
local t, list, gone, words = {}, {}, {}, {} for i = 1, 7000 do list[i] = i gone['k' .. i] = i words[i] = mid .. i % 7 end for i = 1, 6999 do gone['k' .. i] = nil end
big:byte() same:byte() near:byte()\n`;
const BODIES: readonly string[] = [
  'local a = big == same',
  'local a = big < near',
  'rawequal(big, same)',
  't[big] = 1 local a = t[same]',
  'rawget(t, same)',
  'local a = pcall(function() return digits + 1 end)',
  'tonumber(digits)',
  'tonumber(blanks)',
  'tonumber(digits, 7)',
  'mid:find(needle, 1, true)',
  'late:find(needle, 1, true)',
  "('a'):find(late)",
  "mid:find('[' .. late .. ']')",
  "mid:find('.-b')",
  "mid:find('(a*)%1b')",
  "('a'):gsub('a', late)",
  "('a'):gsub('', ('%0'):rep(9999))",
  'big:upper()',
  'big:reverse()',
  "('%q'):format(mid)",
  "('%%'):rep(9999):format()",
  "(' '):rep(1e6):byte(-1)",
  'big:byte(1, 7000)',
  'unpack(list)',
  "select('#', unpack(list))",
  'next(gone)',
  'for k in pairs(gone) do end',
  'table.insert(list, 1, 1) table.remove(list, 1)',
  'table.sort(words)',
  'table.concat(words)',
  'table.maxn(gone)',
  'cjson.encode(late)',
  'cjson.encode(gone)',
  'cjson.encode(list)',
  'pcall(cjson.decode, digits)',
  'cmsgpack.pack(list)',
  'cmsgpack.pack(gone)',
  'struct.size((" "):rep(2^16))',
  'pcall(struct.unpack, "s", big)',
  'redis.sha1hex(big)',
  "redis.error_reply(('\\n'):rep(2^16) .. 'x')",
  'loadstring("x", big)',
  'string.dump(function() end)',
  'local s = big .. t[1] s:byte(1)',
];

test('a step takes about as long however long the arguments are', { tags: 'timed' }, () => {
  const slow: string[] = [];
  for (const body of BODIES) {
    const budget = new Budget();
    const state = new LuaState(environmentOf(TODAY).scriptLibrary, budget, () => 0.5);
    const [loop] = compile(`${SETUP}t[1] = 'x' return function() while true do ${body} end end`, '=x').run(state);
    budget.steps = STEPS;
    const before = process.cpuUsage();
    expect(() => state.call(loop as LuaFunction), body).toThrow(BudgetError);
    const { user, system } = process.cpuUsage(before);
    const seconds = (user + system) / 1e6;
    if (process.env['SCRIPT_COSTS'] !== undefined)
      console.log(`${((seconds * STEPS_DEFAULT) / (STEPS - budget.steps)).toFixed(1).padStart(8)} s  ${body}`);
    if (seconds > SECONDS_MAX) slow.push(`${seconds.toFixed(1)} s: ${body}`);
  }
  expect(slow).toEqual([]);
});
