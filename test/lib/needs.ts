// Decides whether this machine has what a test needs beyond Node.js and POSIX. test/tidy/portable.test.ts checks that
// the tests ask here.
import fs from 'node:fs';
import path from 'node:path';
import type { TestContext } from 'vitest';
import { hasDirectIo, runsPrograms, tempRoot } from './temp-root.ts';

const isLinux = process.platform === 'linux';

/** Returns the path of a program in PATH, or undefined. */
export const findProgram = (name: string): string | undefined =>
  (process.env['PATH'] ?? '')
    .split(path.delimiter)
    .map((folder) => path.resolve(folder, name))
    .find((file) => fs.existsSync(file));

const program = (name: string) => () => findProgram(name) !== undefined || `${name} is not installed`;

/** Each check returns true, or the reason to skip the test. */
const CHECKS = {
  Linux: () => isLinux || 'this test is about Linux',
  procfs: () => (isLinux && fs.existsSync('/proc/self/status')) || "this system lacks Linux's /proc",
  O_DIRECT: () => hasDirectIo(tempRoot()) || `${tempRoot()} has no O_DIRECT; TMPDIR may name a directory that has`,
  'executable files': () =>
    runsPrograms(tempRoot()) || `${tempRoot()} runs no programs; TMPDIR may name a directory that does`,
  'loopback range': () => isLinux || 'only Linux has loopback addresses beyond 127.0.0.1 by default',
  'loop mounts': () =>
    (process.getuid?.() === 0 &&
      fs.existsSync('/dev/loop-control') &&
      ['mkfs.ext4', 'fsfreeze'].every((name) => findProgram(name) !== undefined)) ||
    'this test needs root, loop devices, mkfs.ext4 and fsfreeze',
  flock: program('flock'),
  perl: program('perl'),
  prlimit: program('prlimit'),
  redis_exporter: program('prometheus-redis-exporter'),
  ss: program('ss'),
} satisfies Record<string, () => true | string>;

export type Need = keyof typeof CHECKS;

/** Lets a test leave out a single step. A test that is pointless without the step calls `needs` instead. */
export const has = (need: Need): boolean => CHECKS[need]() === true;

/** Skips the running test, with the reason, unless this machine has all that it needs. */
export function needs(context: Pick<TestContext, 'skip'>, ...all: readonly Need[]): void {
  for (const need of all) {
    const result = CHECKS[need]();
    if (result !== true) context.skip(result);
  }
}
