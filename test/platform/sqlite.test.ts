// Which better-sqlite3 is loaded. `npm run test:install` tries the real package.
import fs from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { packagedSqlite } from '../../src/platform/sqlite.ts';
import { tempDir } from '../lib/temp-dir.ts';

/** Loads a package of this version whose class has this constructor. Returns also whether any of its code ran. */
function load(version: string, body = ''): { open: ReturnType<typeof packagedSqlite>; hasRun: boolean } {
  const dir = tempDir();
  const own = path.join(dir, 'node_modules/better-sqlite3');
  fs.mkdirSync(own, { recursive: true });
  fs.writeFileSync(path.join(own, 'package.json'), JSON.stringify({ version }));
  fs.writeFileSync(
    path.join(own, 'index.js'),
    `require('node:fs').writeFileSync(__dirname + '/ran', '');
    module.exports = class { constructor(file, options) { ${body} } close() {} };`,
  );
  return { open: packagedSqlite(path.join(dir, 'main.js')), hasRun: fs.existsSync(path.join(own, 'ran')) };
}

test('version 12 opens files, and never waits for a lock', () => {
  const { open, hasRun } = load('12.4.1', 'Object.assign(this, { file }, options)');
  expect(typeof open === 'string' ? open : open('a', true)).toEqual({ file: 'a', readonly: true, timeout: 0 });
  expect(hasRun).toBe(true);
});

test.each(['11.10.0', '13.0.0', '120.0.0'])('no code of version %s runs', (version) => {
  const { open, hasRun } = load(version);
  expect(open).toContain(`is not the installed version, ${version}: run npm install better-sqlite3@12`);
  expect(hasRun).toBe(false);
});

test('a package without its compiled part counts as none', () => {
  expect(load('12.4.1', 'throw new Error("no bindings")').open).toMatch(/does not load \(.*no bindings\): run npm/);
});

test('without the package, the message says how to install it', () => {
  expect(packagedSqlite(path.join(tempDir(), 'main.js'))).toContain('not installed: run npm install better-sqlite3@12');
});
