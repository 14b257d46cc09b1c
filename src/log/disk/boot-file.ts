// File `boot` in a data directory: the directory's incarnation, and the boot number of the last process that has
// applied its log. Records name their process by that number.
//
// The file is not synced. An outdated or damaged one names no process with unanswered records, which is safe. The
// incarnation guards against a file that an older build has left behind when it emptied the directory.
import * as fs from 'node:fs';
import { join } from 'node:path';
import { writeFile } from '../../platform/create.ts';

export const BOOT_FILE = 'boot';

/** Stores this process's boot number. Returns that of the previous one, if the directory has had one. */
export function exchangeBoot(dir: string, incarnation: string, boot: number): number | undefined {
  const file = join(dir, BOOT_FILE);
  const found = fs.existsSync(file) ? /^(\S+) (\d+)\n$/.exec(fs.readFileSync(file, 'latin1')) : null;
  writeFile(file, `${incarnation} ${boot}\n`);
  return found?.[1] === incarnation ? Number(found[2]) : undefined;
}
