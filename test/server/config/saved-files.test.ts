// Text files with the line ends and byte-order marks of other systems give the same as clean ones.
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { takeSecret } from '../../../src/cli/password.ts';
import { passwordOf } from '../../../src/client/resp-client.ts';
import { loadConfig } from '../../../src/node/load-config.ts';
import { readEncryptionKeys } from '../../../src/platform/encryption-keys.ts';
import { Config } from '../../../src/server/config/config.ts';
import { MemoryFiles } from '../memory-files.ts';

function onDisk(text: string): string {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-saved-'));
  onTestFinished(() => fs.rmSync(dir, { recursive: true }));
  fs.writeFileSync(path.join(dir, 'file'), text);
  return path.join(dir, 'file');
}

describe.each<[string, string, readonly string[]]>([
  ['CR alone', '', ['\r']],
  ['a byte-order mark and CR LF', '\uFEFF', ['\r\n']],
  ['mixed line ends', '', ['\r', '\n', '\r\n']],
])('with %s', (_, bom, ends) => {
  const saved = (...lines: readonly string[]): string =>
    bom + lines.map((line, i) => line + ends[i % ends.length]!).join('');

  test('a configuration and its includes have all their lines, and errors name the right one', () => {
    const files = new MemoryFiles({
      '/h.conf': saved('# a node', 'requirepass pw', 'include more.conf'),
      '/more.conf': saved('# more', 'timeout 7'),
      '/bad.conf': saved('# a node', 'timeout 7', 'nonsense'),
    });
    expect(loadConfig(files, '/h.conf', []).values).toMatchObject({ requirepass: 'pw', timeout: 7 });
    expect(() => loadConfig(files, '/bad.conf', [])).toThrow('/bad.conf:3:');
  });

  test('CONFIG REWRITE replaces a line in its place', () => {
    const files = new MemoryFiles({ '/h.conf': saved('# a node', 'timeout 7', 'requirepass pw') });
    const config = new Config(loadConfig(files, '/h.conf', []), files);
    config.apply({ local: { timeout: 8 }, replicated: [], passedOver: [] });
    expect(config.rewrite()).toBeUndefined();
    expect(files.textOf('/h.conf').split(ends[0]!)).toEqual(['# a node', 'timeout 8', 'requirepass pw', '']);
  });

  test('an aclfile has all its users', () => {
    const usersOf = (text: string): readonly string[] =>
      loadConfig(new MemoryFiles({ '/users': text }), undefined, ['--aclfile', '/users']).users;
    const lines = ['user ada on >pässword +get', 'user default on >root +@all'];
    expect(usersOf(saved(...lines))).toEqual(usersOf(lines.join('\n')));
  });

  test('a key file has all its keys', () => {
    const file = onDisk(saved('# keys', `old ${'0'.repeat(64)} # until May`, `new ${'1'.repeat(64)}`));
    expect(readEncryptionKeys(file).ids).toEqual(['old', 'new']);
  });

  test('a password file gives its first line', async () => {
    const password = await takeSecret(['--password-file', onDisk(saved('pw', 'a note'))], '');
    expect(passwordOf({ password: password! })).toBe('pw');
  });
});
