// LUA_PROGRAMS and LUA_SEED choose how many programs, and which: LUA_PROGRAMS=20000 npx vitest run
// test/commands/lua/random-programs.test.ts
import { describe, expect, test } from 'vitest';
import { Budget } from '../../../src/commands/lua/budget.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { luaMissing, luaSkipped, outputOfOurs, outputsOfLua } from './lua51.ts';
import { randomProgram } from './random-programs.ts';

const COUNT = Number(process.env['LUA_PROGRAMS'] ?? 600);
const SEED = Number(process.env['LUA_SEED'] ?? freshSeed(2 ** 31));
/** Those that once differed. */
const REGRESSIONS: readonly number[] = [45, 379];
const STEPS = 20_000_000;

describe.skipIf(luaMissing !== undefined)(`random programs print what they print on lua5.1${luaSkipped}`, () => {
  test(`${COUNT} from seed ${SEED}`, { timeout: 240_000 + COUNT * 100 }, () => {
    const seeds = [...REGRESSIONS, ...Array.from({ length: COUNT }, (_, i) => SEED + i)];
    const programs = seeds.map(randomProgram);
    const theirs = outputsOfLua(programs);
    expect(theirs).toHaveLength(programs.length);
    for (const [i, program] of programs.entries())
      expect(outputOfOurs(program, new Budget(STEPS)), `seed ${seeds[i]}:\n${program}`).toBe(theirs[i]);
  });
});
