// Runs the programs of test/programs, each in the language that its name ends in.
import { spawn } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { expect, type TestContext } from 'vitest';

export const PROGRAMS = path.join(import.meta.dirname, '../../programs');
const COMMANDS: Readonly<Record<string, readonly string[]>> = {
  '.mjs': [process.execPath],
  '.py': ['/usr/bin/python3'],
  '.php': ['php', '-d', 'zend.assertions=1', '-d', 'assert.exception=1'],
  '.rb': ['ruby', '-W0'],
  '.pl': ['perl'],
  '.lua': ['lua5.1'],
};

export const programsIn = (folder: string): string[] =>
  fs.readdirSync(path.join(PROGRAMS, folder)).filter((file) => path.extname(file) in COMMANDS);

/** Returns the folder whose package.json names the program's libraries. */
function packageOf(file: string): string {
  const folder = path.dirname(file);
  return fs.existsSync(path.join(PROGRAMS, folder, 'package.json')) ? folder : '.';
}

interface Outcome {
  readonly code: number | null;
  readonly output: string;
}

function run(file: string, variables: Readonly<Record<string, string>>): Promise<Outcome> {
  const [command, ...options] = COMMANDS[path.extname(file)]!;
  const env = { ...process.env, HOST: '127.0.0.1', ...variables };
  const child = spawn(command!, [...options, file], { cwd: PROGRAMS, env, stdio: ['ignore', 'pipe', 'pipe'] });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (data: Buffer) => (output += data.toString()));
  return new Promise((resolve, reject) =>
    child.once('error', reject).once('close', (code) => resolve({ code, output: output.trim() })),
  );
}

/** Expects the program to work. Skips the test if the program's library or language is not on this machine. */
export async function expectToWork(
  file: string,
  variables: Readonly<Record<string, string>>,
  context: TestContext,
): Promise<void> {
  const folder = packageOf(file);
  if (file.endsWith('.mjs') && !fs.existsSync(path.join(PROGRAMS, folder, 'node_modules')))
    context.skip(
      `its libraries are not installed: npm run test:ecosystem does it, or npm ci in ${path.join('test/programs', folder)}`,
    );
  const outcome = await run(file, variables).catch((error: NodeJS.ErrnoException) =>
    error.code === 'ENOENT' ? { code: 0, output: `skipped: ${error.message}` } : Promise.reject(error),
  );
  if (outcome.output.startsWith('skipped')) context.skip(outcome.output);
  expect(outcome, outcome.output).toEqual({ code: 0, output: expect.stringMatching(/^ok /m) as string });
}
