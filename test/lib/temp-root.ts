// Chooses the file system of the tests' temporary directories. Tests of the log sync thousands of times, which is
// fastest in memory. But /dev/shm is missing on macOS, has no O_DIRECT before Linux 6.6, and in Docker has 64 MiB and
// runs no programs. The tests then use the system's temporary directory.
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { GiB } from '../../src/base/limits.ts';

/** Room for eight workers: the largest tests of the log keep about 200 MiB each. */
export const FREE_BYTES_MIN = 2 * GiB;

/** Codes with which a system says that a directory lacks a feature. Any other error is a fault. */
const REFUSALS = ['ENOENT', 'EACCES', 'EPERM', 'EROFS', 'EINVAL', 'ENOTSUP'];

/** Runs `use` on a new executable file in `dir`. Returns false if the system refuses either. */
function allows(dir: string, use: (file: string) => void): boolean {
  let probe: string | undefined;
  try {
    probe = fs.mkdtempSync(path.join(dir, 'holdfast-probe-'));
    const file = path.join(probe, 'file');
    fs.writeFileSync(file, '', { mode: 0o700 });
    use(file);
    return true;
  } catch (thrown) {
    if (REFUSALS.includes((thrown as NodeJS.ErrnoException).code ?? '')) return false;
    throw thrown;
  } finally {
    if (probe !== undefined) fs.rmSync(probe, { recursive: true });
  }
}

/** Asks the system itself: with Holdfast's own probe, a bug in that probe would skip the tests that should find it. */
export function hasDirectIo(dir: string): boolean {
  const { O_DIRECT, O_RDWR } = fs.constants;
  return O_DIRECT !== undefined && allows(dir, (file) => fs.closeSync(fs.openSync(file, O_RDWR | O_DIRECT)));
}

export const runsPrograms = (dir: string): boolean => allows(dir, (file) => fs.accessSync(file, fs.constants.X_OK));

function hasRoom(dir: string): boolean {
  if (!fs.existsSync(dir)) return false;
  const { bavail, bsize } = fs.statfsSync(dir);
  return bavail * bsize >= FREE_BYTES_MIN;
}

/** Returns a path without links, as programs report it: the temporary directory of macOS lies behind one. */
export function chooseTempRoot(inMemory = '/dev/shm'): string {
  const isFit = hasRoom(inMemory) && hasDirectIo(inMemory) && runsPrograms(inMemory);
  return fs.realpathSync(isFit ? inMemory : os.tmpdir());
}

let chosen: string | undefined;

/** Returns the parent of this test file's temporary directories. The choice stays, so they share a file system. */
export const tempRoot = (): string => (chosen ??= chooseTempRoot());
