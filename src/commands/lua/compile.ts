// Compiles Lua to JavaScript. A chunk can run many times, in any state.
import type { Budget } from './budget.ts';
import { ChunkCode } from './code.ts';
import { LuaSyntaxError, shownName } from './lexer.ts';
import { parse } from './parser.ts';
import { passingCalls, type Uses } from './passing.ts';
import { RUNTIME } from './runtime.ts';
import { TAIL_DEPTH, type LuaState } from './state.ts';
import { writeFunction } from './statements.ts';
import type { LuaFunction, LuaValue } from './values.ts';

export { LuaSyntaxError };

/** Steps per byte of source for the parser, and per call or operation for V8. */
const BYTE_STEPS = 20;
const SITE_STEPS = 400;

export interface LuaChunk {
  readonly main: LuaFunction;
  /** Returns all results. */
  run(state: LuaState, ...args: LuaValue[]): readonly LuaValue[];
}

/**
 * Throws a LuaSyntaxError with Lua's message. `chunkName`: see values.ts. `isExact`: for runs with exact budgets, since
 * charges are compiled in. `budget`: pays for compiling. `uses`: for a chunk that the host runs itself, with frozen
 * globals; see passing.ts.
 */
export function compile(source: string, chunkName: string, isExact = true, budget?: Budget, uses?: Uses): LuaChunk {
  budget?.work(source.length * BYTE_STEPS);
  const main = link(source, chunkName, isExact, budget, uses);
  return { main, run: (state, ...args) => state.call(main, ...args) };
}

function link(source: string, chunkName: string, isExact: boolean, budget?: Budget, uses?: Uses): LuaFunction {
  const node = parse(source, chunkName);
  const chunk = new ChunkCode(shownName(chunkName), source.includes('coroutine'), isExact);
  // A suspended coroutine has registers that no stack counts.
  if (uses !== undefined && !chunk.isResumable) chunk.passing = passingCalls(node, uses);
  const text = writeFunction(chunk, node);
  budget?.work(chunk.sites.length * SITE_STEPS);
  const constants = [
    ...chunk.sites.map((_, i) => `s${i} = sites[${i}]`),
    ...chunk.shapes.map((_, i) => `k${i} = shapes[${i}]`),
  ];
  const code = `"use strict"; const { ${Object.keys(RUNTIME).join(', ')} } = runtime${constants.map((constant) => `, ${constant}`).join('')};\nreturn ${text};`;
  // The code has only the compiler's own names and quoted constants (code.ts).
  // eslint-disable-next-line @typescript-eslint/no-implied-eval
  const factory = new Function('runtime', 'sites', 'shapes', 'TAIL_DEPTH', code) as (
    ...given: unknown[]
  ) => LuaFunction;
  return factory(RUNTIME, chunk.sites, chunk.shapes, TAIL_DEPTH);
}
