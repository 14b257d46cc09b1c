// The lock on a directory where commands are missing: whoever takes it by one way keeps out those who come by another,
// and a kill ends it.
import fs from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, test, vi } from 'vitest';
import { lockDirectory } from '../../../src/log/disk/directory-lock.ts';
import { type ChildScript, startScript } from '../../lib/child-script.ts';
import { findProgram, needs } from '../../lib/needs.ts';
import { tempDir } from '../../lib/temp-dir.ts';

const HOLDS = `
import { lockDirectory } from './src/log/disk/directory-lock.ts';
lockDirectory(process.argv[2], process.argv[3]);
console.log('locked');
setInterval(() => {}, 1000);
`;

/** Makes a command the only program in PATH. */
function offerOnly(command: string, file: string): void {
  const dir = tempDir();
  fs.symlinkSync(file, join(dir, command));
  vi.stubEnv('PATH', dir);
}

/** Expects that another process holds the lock until it is killed. */
async function expectHeldBy(holder: ChildScript, dir: string, platform?: string): Promise<void> {
  expect(() => lockDirectory(dir, platform)).toThrow(`${dir} is in use by process ${holder.pid}; stop it first`);
  await holder.kill('SIGKILL');
  const unlock = lockDirectory(dir, platform);
  expect(() => lockDirectory(dir, platform), 'a second time in this process').toThrow('is in use by process');
  unlock();
  lockDirectory(dir, platform)();
}

afterEach(() => void vi.unstubAllEnvs());

// The platform 'linux' selects the commands, also on a system whose open(2) takes the lock.
for (const [held, tried] of [
  ['flock', 'flock'],
  ['flock', 'perl'],
  ['perl', 'flock'],
  ['perl', 'perl'],
] as const) {
  test(`held by ${held}, refused by ${tried}, free again after kill -9`, async (context) => {
    if (held === 'flock' || tried === 'flock') needs(context, 'flock');
    if (held === 'perl' || tried === 'perl') needs(context, 'perl');
    const [heldFile, triedFile] = [findProgram(held)!, findProgram(tried)!];
    const dir = tempDir();
    offerOnly(held, heldFile);
    const holder = startScript(HOLDS, [dir, 'linux']);
    await holder.lines(1);
    offerOnly(tried, triedFile);
    await expectHeldBy(holder, dir, 'linux');
  });
}

test('the way that this system takes keeps out a second process', async () => {
  const dir = tempDir();
  const holder = startScript(HOLDS, [dir]);
  await holder.lines(1);
  await expectHeldBy(holder, dir);
});

test('the error says what to install if neither command is there', () => {
  vi.stubEnv('PATH', tempDir());
  expect(() => lockDirectory(tempDir(), 'linux')).toThrow(/neither flock nor perl was found; install flock/);
});

test('no command is needed where open(2) takes the lock, as on macOS', () => {
  const dir = tempDir();
  vi.stubEnv('PATH', tempDir());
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
