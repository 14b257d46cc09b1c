// Compiles and runs set-load.c, the load of SETs whose clients can wait for two disks.
import { execFile, execFileSync } from 'node:child_process';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

const SOURCE = fileURLToPath(new URL('set-load.c', import.meta.url));

/** @typedef {{ port: number, clients: number, pipeline: number, ms: number, waits: boolean }} SetLoad */

/**
 * Compiles the generator into a folder. Returns the function that runs one load.
 * @param {string} folder
 * @returns {(load: SetLoad) => Promise<{ sets: number, rps: number }>}
 */
export function compileSetLoad(folder) {
  const program = path.join(folder, 'set-load');
  execFileSync('cc', ['-O2', '-Wall', '-o', program, SOURCE]);
  return async ({ port, clients, pipeline, ms, waits }) => {
    const { stdout } = await promisify(execFile)(program, [port, clients, pipeline, ms, Number(waits)].map(String));
    const [inTime, sets] = stdout.split(' ');
    return { sets: Number(sets), rps: (Number(inTime) * 1000) / ms };
  };
}
