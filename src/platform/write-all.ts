// Synchronous write to a position in a file.
import fs from 'node:fs';

/** Writes all of `bytes` at `at`; a single write may take fewer than it is given. */
export function writeAll(fd: number, bytes: Uint8Array, at: number): void {
  for (let written = 0; written < bytes.length;)
    written += fs.writeSync(fd, bytes, written, bytes.length - written, at + written);
}
