// Temporary directories for tests, and copies of a log as a crash would leave it.
import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { afterEach, type TestContext } from 'vitest';
import { EntryKind, makeEntry, sealEntry } from '../../src/base/entry.ts';
import type { LogAppend, LogStore } from '../../src/base/interfaces/log-store.ts';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { readFiles } from './read-files.ts';
import { tempRoot } from './temp-root.ts';

const made: string[] = [];

/** Returns a new directory, in memory if possible, which is removed after the test. */
export function tempDir(): string {
  const dir = fs.mkdtempSync(join(tempRoot(), 'holdfast-test-'));
  made.push(dir);
  return dir;
}

afterEach(() => {
  for (const dir of made.splice(0)) removeWhole(dir);
});

/** Runs `test` on its own file system of `size`, in mount's notation. Skips the test if none can be mounted. */
export async function onSmallDisk(
  context: TestContext,
  size: string,
  test: (dir: string) => Promise<void>,
): Promise<void> {
  const dir = tempDir();
  try {
    execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${size}`, 'tmpfs', dir], { stdio: 'pipe' });
  } catch (thrown) {
    context.skip(`a tmpfs cannot be mounted here (needs root): ${String(thrown)}`);
  }
  try {
    await test(dir);
  } finally {
    execFileSync('umount', ['-l', dir]);
  }
}

/** Returns a sealed entry. Its bytes are not zeros by default, because zeros look like a torn write. */
export function sealed(index: number, term: number, bytes: number, fill = index & 0xff || 1): Uint8Array {
  const entry = makeEntry(EntryKind.commands, 1, 1, 1_700_000_000_000 + index, new Uint8Array(bytes).fill(fill));
  sealEntry(entry, term, index, 0);
  return entry;
}

/** Resolves when the append is persisted, rejects with its error. */
export function appended(log: LogStore, append: LogAppend): Promise<void> {
  return new Promise((resolve, reject) => {
    log.append(append, (error) => (error === undefined ? resolve() : reject(error)));
  });
}

/**
 * Runs `check` on a log's directory, and retries if a segment was just created, renamed or removed. The thread pool can
 * still do that after the log is closed.
 */
function steadily<T>(check: () => T): T {
  for (;;) {
    try {
      return check();
    } catch (thrown) {
      if (!['ENOENT', 'ENOTEMPTY'].includes((thrown as NodeJS.ErrnoException).code ?? '')) throw thrown;
    }
  }
}

/** Copies the log's directory as it is now, which is what a killed process would leave. */
export function copyLog(from: string, toDir: string): string {
  const to = join(toDir, 'log');
  steadily(() => {
    fs.rmSync(to, { recursive: true, force: true });
    fs.cpSync(from, to, { recursive: true });
  });
  return to;
}

/** Returns the bytes of all files of the log in `path`. */
export const allBytes = (path: string): Buffer => Buffer.concat([...readFiles(path).values()]);

/** Paths of the segments of the log in `path`, in order. */
export const segmentsOf = (path: string): string[] =>
  fs
    .readdirSync(path)
    .filter((name) => name.endsWith('.log'))
    .sort()
    .map((name) => join(path, name));

/**
 * Returns the offsets of the frames in a segment. It searches for the salt, so it does not depend on the log's reader.
 */
export function framesIn(segment: string): number[] {
  const bytes = fs.readFileSync(segment);
  const salt = bytes.subarray(24, 32);
  const frames: number[] = [];
  for (let at = bytes.indexOf(salt, 4096); at >= 0; at = bytes.indexOf(salt, at + 1)) frames.push(at - 8);
  return frames;
}

/** Returns the offset after the last non-zero byte. */
export function usedBytes(segment: string): number {
  const bytes = fs.readFileSync(segment);
  let end = bytes.length;
  while (end > 0 && bytes[end - 1] === 0) end--;
  return end;
}

/** Zeroes bytes [from, to), like a write that did not reach the disk. */
export function wipe(path: string, from: number, to: number): void {
  const fd = fs.openSync(path, 'r+');
  fs.writeSync(fd, Buffer.alloc(to - from), 0, to - from, from);
  fs.closeSync(fd);
}

export function flipBit(path: string, byte: number, bit: number): void {
  const fd = fs.openSync(path, 'r+');
  const one = Buffer.alloc(1);
  fs.readSync(fd, one, 0, 1, byte);
  one[0]! ^= 1 << bit;
  fs.writeSync(fd, one, 0, 1, byte);
  fs.closeSync(fd);
}
