// A file system of a few megabytes, for a test of disks that fill.
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, type TestContext } from 'vitest';
import { removeWhole } from '../../../src/platform/remove-whole.ts';
import { tempDir } from './cluster.ts';

/** Returns the mount point. Skips the test where it may not mount anything. */
export function smallDisk(context: TestContext, megabytes: number): string {
  const dir = path.join(tempDir(), 'small');
  onTestFinished(() => removeWhole(path.dirname(dir)));
  fs.mkdirSync(dir);
  const mount = spawnSync('mount', ['-t', 'tmpfs', '-o', `size=${megabytes}m`, 'tmpfs', dir], { encoding: 'utf8' });
  if (mount.status !== 0)
    context.skip(`a tmpfs cannot be mounted here: ${(mount.error?.message ?? mount.stderr).trim()}`);
  onTestFinished(() => void spawnSync('umount', ['-l', dir]));
  return dir;
}

export function resize(dir: string, megabytes: number): void {
  const remount = spawnSync('mount', ['-o', `remount,size=${megabytes}m`, dir], { encoding: 'utf8' });
  expect(remount.status, remount.stderr).toBe(0);
}
