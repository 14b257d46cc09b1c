// Checks the tools around the tests, whose failures would otherwise be silent: tests that run twice or never, new
// scripts that nothing checks, and a cache that is not used or is stale.
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { cacheCode, withCodeCache } from '../e2e/lib/code-cache.ts';
import { tempDir } from '../lib/temp-dir.ts';

const ROOT = path.join(import.meta.dirname, '../..');

const node = (args: readonly string[], env = process.env) =>
  spawnSync(process.execPath, args, { cwd: ROOT, encoding: 'utf8', env });

test('each test file belongs to exactly one project', () => {
  const { stdout } = node(['node_modules/vitest/vitest.mjs', 'list', '--filesOnly']);
  const present = fs
    .readdirSync(path.join(ROOT, 'test'), { withFileTypes: true })
    .filter(({ name }) => name !== 'programs')
    .flatMap((entry) => {
      const at = path.join('test', entry.name);
      if (!entry.isDirectory()) return [at];
      return fs
        .readdirSync(path.join(ROOT, at), { recursive: true, encoding: 'utf8' })
        .map((name) => path.join(at, name));
    })
    .filter((file) => file.endsWith('.test.ts'));
  expect(stdout.match(/test\/\S+\.test\.ts/g)?.sort()).toEqual(present.sort());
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
