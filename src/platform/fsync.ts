// Writes that are on disk when these functions return. All but syncPathAside and SlicedFile hold the thread until then.
import fs from 'node:fs';
import { dirname } from 'node:path';
import { KiB } from '../base/limits.ts';
import { createFile } from './create.ts';

/** Most bytes that a sync by others may have to wait for: a millisecond or two on a common disk. */
export const SLICE_BYTES = 256 * KiB;

/** Syncs a file's bytes, or a directory's entries. */
export function syncPath(path: string): void {
  const fd = fs.openSync(path, 'r');
  try {
    fs.fsyncSync(fd);
  } finally {
    fs.closeSync(fd);
  }
}

/** Syncs a file or directory on the thread pool. */
export async function syncPathAside(path: string): Promise<void> {
  const file = await fs.promises.open(path, 'r');
  try {
    await file.sync();
  } finally {
    await file.close();
  }
}

/**
 * Large file that is written to its end, on the thread pool. Synced a slice at a time: otherwise all of it would go to
 * the disk at once, and delay other syncs, above all those of the log. The caller syncs the last slice.
 */
export class SlicedFile {
  readonly #handle: Pick<fs.promises.FileHandle, 'write' | 'datasync'>;
  readonly #sliceBytes: number;
  #at: number;
  #unsyncedBytes = 0;

  /** Continues the file at `at`. */
  constructor(handle: Pick<fs.promises.FileHandle, 'write' | 'datasync'>, at = 0, sliceBytes = SLICE_BYTES) {
    this.#handle = handle;
    this.#sliceBytes = sliceBytes;
    this.#at = at;
  }

  async append(bytes: Uint8Array): Promise<void> {
    for (let from = 0; from < bytes.length;) {
      const { bytesWritten } = await this.#handle.write(
        bytes,
        from,
        Math.min(bytes.length - from, this.#sliceBytes - this.#unsyncedBytes),
        this.#at,
      );
      from += bytesWritten;
      this.#at += bytesWritten;
      this.#unsyncedBytes += bytesWritten;
      if (this.#unsyncedBytes < this.#sliceBytes) continue;
      await this.#handle.datasync();
      this.#unsyncedBytes = 0;
    }
  }
}

/** Writes and syncs a file, but not its name in the directory. `wx` refuses an existing file. */
export function writeSynced(path: string, flag: 'w' | 'wx', chunks: Iterable<Uint8Array | string>): void {
  const fd = createFile(path, flag);
  try {
    for (const chunk of chunks) fs.writeFileSync(fd, chunk);
    fs.fsyncSync(fd);
  } finally {
    fs.closeSync(fd);
  }
}

/** Replaces the file's contents atomically, by way of `temporary` in the same directory. */
export function replaceSynced(path: string, temporary: string, contents: string | Uint8Array): void {
  writeSynced(temporary, 'w', [contents]);
  fs.renameSync(temporary, path);
  syncPath(dirname(path));
}
