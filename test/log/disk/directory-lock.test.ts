// The lock on a directory where commands are missing: whoever takes it by one way keeps out those who come by another,
// and a kill ends it.
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { lockDirectory } from '../../../src/log/disk/directory-lock.ts';
import { startScript } from '../../lib/child-script.ts';
import { tempDir } from '../../lib/temp-dir.ts';

const HOLDS = `
import { lockDirectory } from './src/log/disk/directory-lock.ts';
lockDirectory(process.argv[2]);
console.log('locked');
setInterval(() => {}, 1000);
`;

const pathOf = (command: string): string =>
  execFileSync('sh', ['-c', `command -v ${command}`], { encoding: 'utf8' }).trim();
let paths: Record<'flock' | 'perl' | 'neither', string>;

beforeEach(() => {
  const dir = tempDir();
  paths = { flock: join(dir, 'flock'), perl: join(dir, 'perl'), neither: join(dir, 'neither') };
  for (const path of Object.values(paths)) fs.mkdirSync(path);
  for (const command of ['flock', 'perl'] as const) fs.symlinkSync(pathOf(command), join(paths[command], command));
});

afterEach(() => void vi.unstubAllEnvs());

for (const [held, tried] of [
  ['flock', 'flock'],
  ['flock', 'perl'],
  ['perl', 'flock'],
  ['perl', 'perl'],
] as const) {
  test(`held by ${held}, refused by ${tried}, free again after kill -9`, async () => {
    const dir = tempDir();
    vi.stubEnv('PATH', paths[held]);
    const holder = startScript(HOLDS, [dir]);
    await holder.lines(1);
    vi.stubEnv('PATH', paths[tried]);
    expect(() => lockDirectory(dir)).toThrow(`${dir} is in use by process ${holder.pid}; stop it first`);
    await holder.kill('SIGKILL');
    const unlock = lockDirectory(dir);
    expect(() => lockDirectory(dir), 'a second time in this process').toThrow('is in use by process');
    unlock();
    lockDirectory(dir)();
  });
}

test('the error says what to install if neither command is there', () => {
  vi.stubEnv('PATH', paths.neither);
  expect(() => lockDirectory(tempDir())).toThrow(/neither flock nor perl was found; install flock/);
});

test('no command is needed where open(2) takes the lock, as on macOS', () => {
  const dir = tempDir();
  vi.stubEnv('PATH', paths.neither);
  const { openSync } = fs;
  let isHeld = false;
  const open = vi.spyOn(fs, 'openSync').mockImplementation((path, flags, mode) => {
    if (path !== dir) return openSync(path, flags, mode);
    // O_EXLOCK and O_NONBLOCK, as <fcntl.h> of macOS has the first, and Node the second.
    expect(flags).toBe(0x20 | fs.constants.O_NONBLOCK);
    if (isHeld) throw Object.assign(new Error('resource temporarily unavailable'), { code: 'EAGAIN' });
    isHeld = true;
    return openSync(path, 'r');
  });
  try {
    const unlock = lockDirectory(dir, 'darwin');
    expect(() => lockDirectory(dir, 'darwin')).toThrow(`is in use by process ${process.pid}`);
    isHeld = false;
    unlock();
    lockDirectory(dir, 'darwin')();
  } finally {
    open.mockRestore();
  }
});
