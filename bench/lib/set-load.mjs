// Compiles and runs set-load.c, the load of SETs whose clients can wait for two disks.
import { execFile, execFileSync } from 'node:child_process';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

const SOURCE = fileURLToPath(new URL('set-load.c', import.meta.url));

/** @typedef {{ port: number, clients: number, pipeline: number, ms: number, waits: boolean }} SetLoad */

/**
 * Compiles the generator into a folder. Returns the function that runs it, and resolves to the numbers that it prints.
 * @param {string} folder
 * @returns {(load: SetLoad) => Promise<number[]>}
 */
function compile(folder) {
  const program = path.join(folder, 'set-load');
  execFileSync('cc', ['-O2', '-Wall', '-o', program, SOURCE]);
  return async ({ port, clients, pipeline, ms, waits }) => {
    const running = promisify(execFile)(program, [port, clients, pipeline, ms, Number(waits)].map(String));
    const { stdout, stderr } = await running;
    process.stderr.write(stderr);
    return stdout.split(' ').map(Number);
  };
}

/**
 * Returns the function that runs one load whose clients wait for each pipeline. `rpsToEnd` includes the pipelines that
 * were under way when the time was up.
 * @param {string} folder
 * @returns {(load: SetLoad) => Promise<{ sets: number, rps: number, rpsToEnd: number }>}
 */
export function compileSetLoad(folder) {
  const run = compile(folder);
  return async (load) => {
    const [inTime = 0, sets = 0, elapsedMs = 0] = await run(load);
    return { sets, rps: (inTime * 1000) / load.ms, rpsToEnd: (sets * 1000) / elapsedMs };
  };
}

/**
 * Returns the function that runs one load whose clients send as fast as TCP lets them.
 * @param {string} folder
 * @returns {(load: Pick<SetLoad, 'port' | 'clients' | 'ms'>) => Promise<{ rps: number, slowestOfMean: number, errors: number, closed: number }>}
 */
export function compileFlood(folder) {
  const run = compile(folder);
  return async (load) => {
    const [sets = 0, slowest = 0, errors = 0, closed = 0] = await run({ ...load, pipeline: 0, waits: false });
    return {
      rps: (sets * 1000) / load.ms,
      slowestOfMean: (slowest * load.clients) / Math.max(1, sets),
      errors,
      closed,
    };
  };
}
