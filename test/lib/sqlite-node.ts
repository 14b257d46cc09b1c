// Finds a Node.js with SQLite for tests of SQLite files: this one, the one named by OTHER_NODE, or /opt/node24.
import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';

const MAIN = fileURLToPath(new URL('../../src/cli/main.ts', import.meta.url));
export const program =
  process.getBuiltinModule('node:sqlite') === undefined
    ? (process.env['OTHER_NODE'] ?? '/opt/node24/bin/node')
    : process.execPath;

function run(...args: readonly string[]): string {
  const { status, stderr, stdout } = spawnSync(program, args, { encoding: 'utf8' });
  if (status !== 0) throw new Error(`${args.join(' ')} ended with ${status}: ${stderr}`);
  return stdout;
}

const can = spawnSync(
  program,
  ['-p', 'process.features.typescript && process.getBuiltinModule("node:sqlite") !== undefined'],
  { encoding: 'utf8' },
);

/** The reason to skip SQLite tests, or undefined. */
export const sqliteMissing =
  can.stdout?.trim() === 'true' ? undefined : `${program} is not there, or has no SQLite; OTHER_NODE may name another`;

/** Runs the holdfast command from its sources. */
export const holdfast = (...args: readonly string[]): string => run(MAIN, ...args);

/** Runs a query, and returns each row as a list of values. */
export function select(file: string, sql: string): unknown[][] {
  const code = `const rows = new (require('node:sqlite').DatabaseSync)(process.argv[1], { readOnly: true }).prepare(process.argv[2]).all();
    console.log(JSON.stringify(rows.map((row) => Object.values(row))));`;
  return JSON.parse(run('-e', code, file, sql)) as unknown[][];
}

export const hex = (text: string): string => Buffer.from(text).toString('hex').toUpperCase();
