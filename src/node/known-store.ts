// Remembers in the data directory which folder a node has as its object store. If that folder is missing later, its
// volume is not mounted. A new folder in its place would get snapshots, the log would be compacted up to them, and the
// volume would hide them when it returns.
import fs from 'node:fs';
import path from 'node:path';
import { replaceSynced } from '../platform/fsync.ts';

const fileIn = (dir: string): string => path.join(dir, 'store-path');

const isNoted = (dir: string, folder: string): boolean =>
  fs.existsSync(fileIn(dir)) && fs.readFileSync(fileIn(dir), 'utf8') === path.resolve(folder);

/** A folder inside the data directory counts as the node's own, and may be set aside with its other files. */
const isInside = (dir: string, folder: string): boolean =>
  path.resolve(folder).startsWith(path.resolve(dir) + path.sep);

/** Returns true if the node in `dir` must wait for this folder instead of creating it. */
export const isKnownStore = (dir: string, folder: string): boolean => !isInside(dir, folder) && isNoted(dir, folder);

export function noteStore(dir: string, folder: string): void {
  if (isInside(dir, folder) || isNoted(dir, folder)) return;
  replaceSynced(fileIn(dir), `${fileIn(dir)}.new`, path.resolve(folder));
}
