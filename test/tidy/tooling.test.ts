// Checks the tools around the tests, whose failures would otherwise be silent: tests that run twice or never, new
// scripts that nothing checks, and a cache that is not used or is stale.
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { cacheCode, withCodeCache } from '../e2e/lib/code-cache.ts';
import { tempDir } from '../lib/temp-dir.ts';
import { testFiles, type Tier, tierOf } from '../lib/tiers.ts';

const ROOT = path.join(import.meta.dirname, '../..');

const node = (args: readonly string[], env = process.env) =>
  spawnSync(process.execPath, args, { cwd: ROOT, encoding: 'utf8', env });

/** Returns the files that Vitest would run in a tier, or without one. */
const listed = (tier?: Tier): string[] =>
  node(['node_modules/vitest/vitest.mjs', 'list', '--filesOnly'], { ...process.env, TEST_TIER: tier }).stdout.match(
    /test\/\S+\.test\.ts/g,
  ) ?? [];

test('each test file belongs to exactly one project', () => {
  expect(listed().sort()).toEqual(testFiles().sort());
});

test('each test file belongs to exactly one tier', () => {
  expect([...listed('quick'), ...listed('ci'), ...listed('all')].sort()).toEqual(testFiles().sort());
});

test('a new test file runs in CI, unless it is of the ecosystem or names another tier', () => {
  expect(tierOf('test/log/new.test.ts', '')).toBe('quick');
  expect(tierOf('test/log/new.test.ts', '', 3)).toBe('ci');
  expect(tierOf('test/e2e/new.test.ts', '')).toBe('ci');
  expect(tierOf('test/ecosystem/new.test.ts', '')).toBe('all');
  expect(tierOf('test/e2e/new.test.ts', '// Slow.\n// Tier: all\n')).toBe('all');
  expect(() => tierOf('test/e2e/new.test.ts', '// Tier: slow\n')).toThrow(/new\.test\.ts: .* not 'slow'/);
});

test('the scripts that are exempt from lint and type check exist, and are named one by one', () => {
  const { exclude } = JSON.parse(fs.readFileSync(path.join(ROOT, 'tsconfig.scripts.json'), 'utf8')) as {
    exclude: string[];
  };
  expect(exclude.filter((file) => !fs.statSync(path.join(ROOT, file), { throwIfNoEntry: false })?.isFile())).toEqual(
    [],
  );
});

test('a program starts from the code cache without a warning, and never from stale code', () => {
  const dist = tempDir();
  fs.mkdirSync(path.join(dist, 'cli'));
  fs.writeFileSync(path.join(dist, 'package.json'), '{"type":"module"}');
  const main = path.join(dist, 'cli/main.js');
  fs.writeFileSync(main, 'console.log((await import("./word.js")).word, String("import" in import.meta));');
  const write = (word: string): void =>
    fs.writeFileSync(path.join(dist, 'cli/word.js'), `export const word = '${word}';`);
  // Later releases use their own cache, and Node's loader.
  const isOwnLoader = process.version.startsWith('v20.');
  write('old');
  cacheCode(dist);
  expect(node([main], withCodeCache(process.env))).toMatchObject({ stdout: `old ${isOwnLoader}\n`, stderr: '' });
  write('new');
  expect(node([main], withCodeCache(process.env))).toMatchObject({ stdout: `new ${isOwnLoader}\n`, stderr: '' });
});
