// Shared helpers for tests that send the same commands to this node and to a live redis-server.
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type NewerServer, REDIS_8, whyMissing } from '../../scripts/newer-servers.mjs';
import { freshSeed } from '../lib/seeds.ts';
import { AS_REDIS_7, AS_REDIS_8, type Dialect } from './dialects.ts';
import { Oracle, oracleMissing } from './oracle.ts';

type Tests = (oracle: () => Oracle) => void;

function beside(title: string, missing: string | undefined, start: () => Promise<Oracle>, tests: Tests): void {
  describe.skipIf(missing !== undefined)(missing === undefined ? title : `${title} (skipped: ${missing})`, () => {
    let oracle: Oracle;
    beforeAll(async () => {
      oracle = await start();
    });
    afterAll(() => oracle.stop());
    tests(() => oracle);
  });
}

/** Declares tests with their own redis-server, started with these options. They are skipped if it is missing. */
export function besideRedis(what: string, options: readonly string[], tests: Tests): void {
  beside(`${what}: the same replies as redis-server`, oracleMissing, () => Oracle.start(...options), tests);
}

/** Declares tests with a Redis 8 or Valkey 9 of their own; they are skipped, with the reason, where it is missing. */
export function besideNewer(server: NewerServer, what: string, options: readonly string[], tests: Tests): void {
  const start = (): Promise<Oracle> => Oracle.startOf(server.program, '--bind', '127.0.0.1', ...options);
  beside(`${what}: the same replies as ${server.name} ${server.version}`, whyMissing(server), start, tests);
}

/** Declares the tests twice: beside Redis 8.8, and for the old forms and older logs beside 7.0. */
export function besideBoth(
  what: string,
  options: readonly string[],
  tests: (oracle: () => Oracle, dialect: Dialect) => void,
): void {
  besideNewer(REDIS_8, what, options, (oracle) => tests(oracle, AS_REDIS_8));
  besideRedis(what, options, (oracle) => tests(oracle, AS_REDIS_7));
}

/** Declares one test per seed: the seeds that failed once, and `fresh` new ones. */
export function eachSeed(
  regressions: readonly number[],
  fresh: number,
  run: (seed: number) => Promise<void>,
  timeoutMs?: number,
): void {
  test.each([...regressions, ...Array.from({ length: fresh }, () => freshSeed())])('seed %i', run, timeoutMs);
}

/** Expects the reply to command i to equal redis-server's. On a difference it reports the preceding commands. */
export function expectSame(
  ours: string,
  theirs: string,
  seed: number,
  commands: ReadonlyArray<readonly (string | number)[]>,
  i: number,
): void {
  if (ours === theirs) return;
  const trail = commands.slice(Math.max(0, i - 12), i + 1).map((args) => JSON.stringify(args).slice(0, 200));
  expect(ours, `seed ${seed}, command ${i}, after\n${trail.join('\n')}\n`).toBe(theirs);
}
