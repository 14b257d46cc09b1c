import fs from 'node:fs';
import { filesBelow, unlessGone } from '../../src/platform/changing-files.ts';

/**
 * Returns the contents of the files below `dir`, by path, while a node may rename and remove them. A file that is gone
 * when its turn comes may have a new name, so the directory is then listed again.
 */
export function readFiles(dir: string, isWanted: (file: string) => boolean = () => true): Map<string, Buffer> {
  const contents = new Map<string, Buffer>();
  for (;;) {
    const unread = filesBelow(dir).filter((file) => !contents.has(file) && isWanted(file));
    for (const file of unread) unlessGone(() => contents.set(file, fs.readFileSync(file)));
    if (unread.every((file) => contents.has(file))) return contents;
  }
}
