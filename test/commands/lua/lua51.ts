// Runs programs in Lua 5.1 itself, the oracle of these tests, and in our implementation.
import { spawnSync } from 'node:child_process';
import { typeName } from '../../../src/commands/lua/arguments.ts';
import { Budget } from '../../../src/commands/lua/budget.ts';
import { compile, LuaSyntaxError } from '../../../src/commands/lua/compile.ts';
import { makeLibrary } from '../../../src/commands/lua/libraries/all.ts';
import { toText } from '../../../src/commands/lua/libraries/base.ts';
import { LuaState } from '../../../src/commands/lua/state.ts';
import { LuaError, NOTHING } from '../../../src/commands/lua/values.ts';

/** Why tests against Lua are skipped, or undefined where it is installed. */
export const luaMissing: string | undefined =
  spawnSync('lua5.1', ['-v']).status === 0 ? undefined : 'lua5.1 is not installed';
export const luaSkipped = luaMissing === undefined ? '' : ` (skipped: ${luaMissing})`;

/** Returns what a program prints for `input`. Both are bytes (latin1). */
export function runLua(program: string, input = ''): string {
  const run = spawnSync('lua5.1', ['-e', 'assert(loadstring(io.read(tonumber(io.read("*l")))))()'], {
    input: Buffer.from(`${program.length}\n${program}${input}`, 'latin1'),
    maxBuffer: 1 << 30,
    timeout: 120_000,
  });
  if (run.status !== 0) throw new Error(`lua5.1 failed: ${run.stderr.toString('latin1').slice(0, 2000)}`);
  return run.stdout.toString('latin1');
}

/** Runs each program it reads, and prints its output and its error, then the separator. */
const DRIVER = `
local write, read, type, tostring, xpcall, loadstring = io.write, io.read, type, tostring, xpcall, loadstring
while true do
  local size = read("*l")
  if not size then break end
  local source = size == "0" and "" or read(tonumber(size))
  local run, message = loadstring(source, "=p")
  if run then
    local ok, value = pcall(run)
    message = not ok and (type(value) == "string" and value or type(value)) or nil
  end
  if message then write("error: ", message, "\\n") end
  write("\\1\\2\\1\\2")
end`;

/** Removes addresses from printed values, since they differ between runs. */
function withoutAddresses(text: string): string {
  return text.replace(/\b(table|function|userdata|thread): 0x[\da-f]+/g, '$1: 0x');
}

/**
 * Returns what lua5.1 prints for each program, including a final error. The programs share globals, and must not change
 * them.
 */
export function outputsOfLua(programs: readonly string[]): string[] {
  const output = runLua(DRIVER, programs.map((program) => `${program.length}\n${program}`).join(''));
  return output.split('\x01\x02\x01\x02').slice(0, -1).map(withoutAddresses);
}

/** Returns what our implementation prints for a program. */
export function outputOfOurs(program: string, budget = new Budget()): string {
  const lines: string[] = [];
  const library = makeLibrary({
    print: (state, ...args) => {
      // C writes a string up to its first byte 0.
      lines.push(`${args.map((arg) => toText(state, arg).split('\0', 1)[0]).join('\t')}\n`);
      return NOTHING;
    },
  });
  const state = new LuaState(library, budget, () => 0.5);
  try {
    compile(program, '=p').run(state);
  } catch (error) {
    if (error instanceof LuaSyntaxError) lines.push(`error: ${error.message}\n`);
    else if (error instanceof LuaError)
      lines.push(`error: ${typeof error.value === 'string' ? error.value : typeName(error.value)}\n`);
    else throw error;
  }
  return withoutAddresses(lines.join(''));
}
