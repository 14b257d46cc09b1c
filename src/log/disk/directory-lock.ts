// Lock on a directory against a second process. The file LOCK in it holds the owner's pid, for messages only.
//
// The lock is flock(2) on the directory itself, which can't be removed while it is locked. It belongs to an open file,
// so it ends with the process, however that ends, and a second opener in the same process is refused like any other.
// Node has no call for it, so there are two ways:
// - open(2) of macOS and the BSDs can take the lock (O_EXLOCK).
// - A command takes the lock on our open directory, which it shares as our child process, and ends; the lock stays
//   while we have the directory open. The command is flock(1), of util-linux or busybox, or else perl.
// All of them take the same lock, so each way excludes the others.
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { join } from 'node:path';
import { errorText, OperationalError } from '../../base/errors.ts';
import { writeFile } from '../../platform/create.ts';
import { helperEnvironment } from '../../platform/helper-environment.ts';
import { refuse } from './identity-file.ts';

/** Flag of open(2), the same on all these systems; missing in Node's constants. */
const O_EXLOCK = 0x20;
const OPEN_LOCKS: ReadonlySet<string> = new Set(['darwin', 'freebsd', 'openbsd', 'netbsd']);

/** Commands that lock their descriptor 3. Exit code 0: locked; 1 without any output: another process has the lock. */
const COMMANDS: ReadonlyArray<readonly [string, ...string[]]> = [
  ['flock', '-x', '-n', '3'],
  [
    'perl',
    '-MErrno=EWOULDBLOCK',
    '-e',
    'open(my $dir, "<&=", 3) or die "$!\\n"; exit 0 if flock($dir, 2 | 4); exit 1 if $! == EWOULDBLOCK; die "$!\\n"',
  ],
];

/** Thrown inside this file when another process has the lock. */
const IN_USE = new Error('in use');

/**
 * Takes the lock, or throws an error that names its owner. Returns a function that releases it. `platform` is for
 * tests.
 */
export function lockDirectory(dir: string, platform: string = process.platform): () => void {
  const pidPath = join(dir, 'LOCK');
  let fd: number | undefined;
  try {
    fd = OPEN_LOCKS.has(platform) ? openLocked(dir) : undefined;
    if (fd === undefined) {
      fd = fs.openSync(dir, 'r');
      lockByCommand(dir, fd);
    }
    writePid(pidPath);
    const held = fd;
    return () => {
      fs.rmSync(pidPath, { force: true });
      fs.closeSync(held);
    };
  } catch (thrown) {
    if (fd !== undefined) fs.closeSync(fd);
    if (thrown === IN_USE)
      throw refuse(`${dir} is in use by ${holder(pidPath)}; stop it first, or give this node a directory of its own`);
    throw thrown instanceof OperationalError ? thrown : refuse(`${dir} cannot be locked: ${errorText(thrown)}`, thrown);
  }
}

function writePid(path: string): void {
  try {
    writeFile(path, `${process.pid}\n`, { access: 'group' });
  } catch (thrown) {
    // On a read-only file system the lock is enough; messages then can't name its owner.
    if ((thrown as NodeJS.ErrnoException).code !== 'EROFS') throw thrown;
  }
}

/** Returns undefined if this file system can't lock directories by opening them. */
function openLocked(dir: string): number | undefined {
  try {
    return fs.openSync(dir, fs.constants.O_RDONLY | fs.constants.O_NONBLOCK | O_EXLOCK);
  } catch (thrown) {
    const { code } = thrown as NodeJS.ErrnoException;
    // EWOULDBLOCK is the same number.
    if (code === 'EAGAIN') throw IN_USE;
    if (code === 'EOPNOTSUPP' || code === 'ENOTSUP' || code === 'EINVAL') return undefined;
    throw thrown;
  }
}

function lockByCommand(dir: string, fd: number): void {
  for (const [command, ...args] of COMMANDS) {
    const { error, status, signal, stderr } = spawnSync(command, args, {
      stdio: ['ignore', 'ignore', 'pipe', fd],
      encoding: 'utf8',
      env: helperEnvironment(),
    });
    if ((error as NodeJS.ErrnoException | undefined)?.code === 'ENOENT') continue;
    if (error !== undefined) throw error;
    if (status === 0) return;
    if (status === 1 && stderr === '') throw IN_USE;
    throw new Error(
      `${command} exited with ${signal ?? status}${stderr === '' ? '' : `: ${stderr.trim()}`}; check whether ` +
        'the directory is on a network file system',
    );
  }
  const names = COMMANDS.map(([command]) => command).join(' nor ');
  throw refuse(
    `${dir} cannot be locked: neither ${names} was found; install flock (package util-linux) or ` + 'add it to PATH',
  );
}

function holder(pidPath: string): string {
  try {
    return `process ${fs.readFileSync(pidPath, 'utf8').trim()}`;
  } catch {
    // The owner has not written its pid yet.
    return 'another process';
  }
}
