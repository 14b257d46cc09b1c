// On Windows every way to start Holdfast says to use WSL, before it installs, builds or opens anything.
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { startCluster } from '../../src/cli/embedded/index.ts';
import { tempDir } from '../lib/temp-dir.ts';

const ROOT = path.join(import.meta.dirname, '../..');
const MESSAGE = 'Windows cannot run Holdfast: use WSL (`wsl --install`), and install Node.js and Holdfast inside it';
const AS_WINDOWS = "data:text/javascript,Object.defineProperty(process, 'platform', { value: 'win32' })";

const { scripts, bin } = JSON.parse(fs.readFileSync(path.join(ROOT, 'package.json'), 'utf8')) as {
  scripts: Record<string, string>;
  bin: Record<string, string>;
};

test.each([
  ['npm start', scripts['start']!],
  ['npm test', scripts['test']!],
  ['npm install', scripts['prepare']!],
  ['the holdfast command', `node ${bin['holdfast']} serve`],
])('%s prints one line, and no stack trace', (_, command) => {
  // The copy has neither sources nor npm, so a script that went on could start nothing.
  const dir = tempDir();
  for (const name of ['scripts', 'package.json'])
    fs.cpSync(path.join(ROOT, name), path.join(dir, name), { recursive: true });
  const args = ['--import', AS_WINDOWS, ...command.split(' ').slice(1)];
  const run = spawnSync(process.execPath, args, { cwd: dir, env: { PATH: dir }, encoding: 'utf8' });
  expect(run).toMatchObject({ status: 1, stdout: '', stderr: `holdfast: ${MESSAGE}\n` });
  expect(fs.readdirSync(dir).sort()).toEqual(['package.json', 'scripts']);
});

test('an embedded cluster is refused with the same words', async () => {
  const platform = vi.spyOn(process, 'platform', 'get').mockReturnValue('win32');
  onTestFinished(() => platform.mockRestore());
  await expect(startCluster()).rejects.toThrow(MESSAGE);
});
