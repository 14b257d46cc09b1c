// Reads directories that another process changes meanwhile: any name in a listing may be gone when it is opened.
import fs from 'node:fs';
import path from 'node:path';

/** Returns the result of `read`, or undefined if its file or directory does not exist. */
export function unlessGone<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (thrown) {
    if ((thrown as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw thrown;
  }
}

/**
 * Returns the sorted paths of the files below `dir`, which must exist. Skips a subdirectory that is removed during the
 * walk, where Node's recursive readdir throws.
 */
export function filesBelow(dir: string): string[] {
  return fs
    .readdirSync(dir, { withFileTypes: true })
    .flatMap((entry) => {
      const file = path.join(dir, entry.name);
      if (entry.isDirectory()) return unlessGone(() => filesBelow(file)) ?? [];
      return entry.isFile() ? [file] : [];
    })
    .sort();
}
