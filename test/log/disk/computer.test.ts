// The evidence for the apply marks, on real files, real shared memory and real mounts.
import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { type Doubt, EngineMarks, openApplyMarks } from '../../../src/log/disk/apply-marks.ts';
import { needs } from '../../lib/needs.ts';
import { tempDir } from '../../lib/temp-dir.ts';

const NO_MEMORY = '/no/such/folder';

/** Runs a process that answers everything before `index`, and returns the doubt of its start. */
function run(dir: string, incarnation: string, index: number, sharedMemory?: string): Doubt | undefined {
  const { marks, forEngine } = openApplyMarks(dir, incarnation, 0, sharedMemory);
  new EngineMarks(forEngine).shown(index, 0);
  for (const fd of [forEngine.fd, forEngine.slot?.fd]) if (fd !== undefined) fs.closeSync(fd);
  return marks.doubt;
}

/** Returns a new folder that has a file system mounted by these arguments of mount(8). */
function mounted(...args: readonly string[]): { readonly dir: string; readonly mountAgain: () => void } {
  // A `tempDir` would be removed while it is still mounted.
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-mount-'));
  const mount = (): unknown => execFileSync('mount', [...args, dir]); // at most 3
  const unmount = (): unknown => execFileSync('umount', [dir]);
  mount();
  onTestFinished(() => void [unmount(), fs.rmdirSync(dir)]);
  return { dir, mountAgain: () => void [unmount(), mount()] };
}

test('the memo tells a current file from an older one in its place', (context) => {
  needs(context, 'Linux');
  const [dir, incarnation] = [tempDir(), randomUUID()];
  run(dir, incarnation, 5);
  const older = fs.readFileSync(path.join(dir, 'applying'));
  expect(run(dir, incarnation, 9)).toBeUndefined();
  fs.writeFileSync(path.join(dir, 'applying'), older);
  expect(run(dir, incarnation, 9)).toMatch(/lacks its last writes/);
  expect(run(dir, incarnation, 9)).toBeUndefined();
});

describe('with mounts', () => {
  test('without a memo, a bind mount keeps the marks, and a copy or a new mount does not', (context) => {
    needs(context, 'loop mounts');
    const image = path.join(tempDir(), 'volume.img');
    execFileSync('mkfs.ext4', ['-q', image, '8M']);
    const volume = mounted('-o', 'loop', image);
    const start = (dir: string): unknown => run(dir, 'a', 5, NO_MEMORY);
    start(volume.dir);
    expect(start(volume.dir)).toBeUndefined();
    volume.mountAgain();
    expect(start(volume.dir)).toMatch(/the mount is new/);
    expect(start(mounted('--bind', volume.dir).dir)).toBeUndefined();
    const copy = path.join(volume.dir, 'copy');
    fs.mkdirSync(copy);
    fs.copyFileSync(path.join(volume.dir, 'applying'), path.join(copy, 'applying'));
    expect(start(copy)).toMatch(/the mount is new/);
  });

  test.for<[string, (file: string) => void]>([
    ['is a link', (file) => fs.symlinkSync(`${file}.target`, file)],
    ['others may write', (file) => [fs.writeFileSync(file, ''), fs.chmodSync(file, 0o666)]],
    ['belongs to another user', (file) => [fs.writeFileSync(file, ''), fs.chownSync(file, 1, 1)]],
    ['has no room', (file) => fs.writeFileSync(`${file}.filler`, Buffer.alloc(1 << 20))],
  ])('a node starts without a memo if the shared file %s', ([, spoil], context) => {
    needs(context, 'loop mounts');
    const memory = mounted('-ttmpfs', '-osize=1m', 'tmpfs').dir;
    spoil(path.join(memory, 'holdfast-0'));
    const { forEngine } = openApplyMarks(tempDir(), 'a', 0, memory);
    fs.closeSync(forEngine.fd);
    expect(forEngine.slot).toBeUndefined();
  });
});
