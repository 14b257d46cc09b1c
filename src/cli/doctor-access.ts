// Finds a node's directories and log files that other accounts can use. Holdfast creates none such, and changes none
// that it did not create.
import fs from 'node:fs';
import path from 'node:path';
import { OTHERS } from '../platform/create.ts';
import type { ConfigValues } from '../server/config/directives.ts';

/** `store`: location of the object store, which counts if it is a directory. */
export function openToOthers(values: Readonly<ConfigValues>, store: string | undefined): string[] {
  const named = [values.dir, values['tier-dir'], values.logfile, values['audit-log']].filter((name) => name !== '');
  const paths = [
    ...named.map((name) => path.resolve(name)),
    ...(store !== undefined && path.isAbsolute(store) ? [store] : []),
  ];
  return [...new Set(paths)].filter((one) => {
    // What this user cannot reach is for the other checks to report.
    if (!fs.existsSync(one)) return false;
    const stat = fs.statSync(one);
    return (stat.isDirectory() || stat.isFile()) && (stat.mode & OTHERS) !== 0;
  });
}
